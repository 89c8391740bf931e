//! Injects crashes, stalls and partitions into workers and their links, and simulates the resulting timeouts
//! and reconnections.

use super::{Stopped, World, message::SimEvent};
use crate::{decider::SimDecider, scenario::WorkerFault};

/// The minimum and maximum delay before a worker tries to reconnect.
const RETRY_US: (u64, u64) = (200_000, 2_000_000);

impl<D: SimDecider> World<D> {
    pub(super) fn inject_fault(&mut self, number: u32, fault: WorkerFault) {
        let now_us = self.network.now_us();
        match fault {
            WorkerFault::Crash(restarts_after_us) => {
                let worker = &mut self.workers[number as usize];
                if !worker.is_running {
                    return;
                }
                worker.crash();
                self.counts.crashes += 1;
                let incarnation = worker.incarnation;
                self.network
                    .schedule(now_us + restarts_after_us, SimEvent::Restart { worker: number, incarnation });
                self.schedule_idle_timeout(number);
            }
            WorkerFault::Stall(for_us) => {
                let worker = &mut self.workers[number as usize];
                worker.stalled_until_us = worker.stalled_until_us.max(now_us + for_us);
                if for_us >= self.network.idle_timeout_us() {
                    self.schedule_idle_timeout(number);
                }
            }
            WorkerFault::Partition(direction, for_us) => {
                self.network.set_partition(number, direction, true);
                self.network.schedule(now_us + for_us, SimEvent::PartitionEnd { worker: number, direction });
            }
        }
    }

    /// Schedules the timeout at which the coordinator notices a silent worker.
    fn schedule_idle_timeout(&mut self, worker: u32) {
        if let Some(session) = self.sessions[worker as usize] {
            let at_us = self.network.now_us() + self.network.idle_timeout_us();
            self.network.schedule(at_us, SimEvent::IdleTimeout { worker, session });
        }
    }

    /// Closes a timed-out session at each end that still has it open.
    pub(super) fn on_idle_timeout(&mut self, number: u32, session: u64) -> Result<(), Stopped> {
        if self.workers[number as usize].session == Some(session) {
            self.link_down(number);
        }
        self.leave_deposed(number, session);
        if self.sessions[number as usize] == Some(session) {
            return self.worker_disconnected(number);
        }
        Ok(())
    }

    /// Closes the worker's end of its link and schedules a reconnection.
    pub(super) fn link_down(&mut self, number: u32) {
        self.workers[number as usize].session = None;
        self.schedule_reconnect(number);
    }

    fn schedule_reconnect(&mut self, number: u32) {
        let incarnation = self.workers[number as usize].incarnation;
        let (shortest_us, longest_us) = RETRY_US;
        let at_us = self.network.now_us() + self.rng.in_range(shortest_us..=longest_us);
        self.network.schedule(at_us, SimEvent::Connect { worker: number, incarnation });
    }

    pub(super) fn restart(&mut self, number: u32, incarnation: u32) {
        let worker = &mut self.workers[number as usize];
        if worker.incarnation == incarnation && !worker.is_running {
            worker.is_running = true;
            self.network.schedule(self.network.now_us(), SimEvent::Connect { worker: number, incarnation });
        }
    }

    pub(super) fn connect(&mut self, number: u32, incarnation: u32) -> Result<(), Stopped> {
        let worker = &self.workers[number as usize];
        if worker.incarnation != incarnation || !worker.is_running || worker.session.is_some() {
            return Ok(());
        }
        if worker.stalled_until_us > self.network.now_us() {
            self.network.schedule(worker.stalled_until_us, SimEvent::Connect { worker: number, incarnation });
            return Ok(());
        }
        if !self.up || !self.network.connect(number) {
            self.schedule_reconnect(number);
            return Ok(());
        }
        if let Some(deposed) = &mut self.deposed {
            // A worker has only one link, so its session with the deposed leader ends.
            deposed.sessions[number as usize] = None;
        }
        self.sessions_made += 1;
        let session = self.sessions_made;
        let worker = &mut self.workers[number as usize];
        worker.session = Some(session);
        self.worker_connected(number, session)?;
        self.resend_ballots(number);
        Ok(())
    }

    /// Stops fault injection: heals all partitions, wakes stalled workers and restarts crashed ones.
    pub(super) fn end_faults(&mut self) {
        let now_us = self.network.now_us();
        self.faults_ended = true;
        self.network.heal();
        for worker in &mut self.workers {
            worker.stalled_until_us = now_us;
            if !worker.is_running {
                self.network.schedule(
                    now_us,
                    SimEvent::Restart { worker: worker.number, incarnation: worker.incarnation },
                );
            }
        }
    }
}
