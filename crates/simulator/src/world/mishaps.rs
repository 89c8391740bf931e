//! Injects crashes, stalls and partitions into workers and their links, and simulates the resulting timeouts
//! and reconnections.

use driver::Decider;

use super::{Stopped, World, message::Event};
use crate::scenario::Mishap;

/// The minimum and maximum delay before a worker tries to reconnect.
const RETRY_US: (u64, u64) = (200_000, 2_000_000);

impl<D: Decider> World<D> {
    pub(super) fn mishap(&mut self, number: u32, mishap: Mishap) {
        let now_us = self.network.now_us();
        match mishap {
            Mishap::Crash(restarts_after_us) => {
                let worker = &mut self.workers[number as usize];
                if !worker.runs {
                    return;
                }
                worker.crash();
                self.counts.crashes += 1;
                let life = worker.life;
                self.network.plan(now_us + restarts_after_us, Event::Restart { worker: number, life });
                self.fall_silent(number);
            }
            Mishap::Stall(for_us) => {
                let worker = &mut self.workers[number as usize];
                worker.stalled_until_us = worker.stalled_until_us.max(now_us + for_us);
                if for_us >= self.network.silence_us() {
                    self.fall_silent(number);
                }
            }
            Mishap::CutOff(direction, for_us) => {
                self.network.cut(number, direction, true);
                self.network.plan(now_us + for_us, Event::Lifted { worker: number, direction });
            }
        }
    }

    /// Schedules the timeout at which the coordinator notices a silent worker.
    fn fall_silent(&mut self, worker: u32) {
        if let Some(session) = self.sessions[worker as usize] {
            let at_us = self.network.now_us() + self.network.silence_us();
            self.network.plan(at_us, Event::Silence { worker, session });
        }
    }

    /// Closes a timed-out session at each end that still has it open.
    pub(super) fn silence(&mut self, number: u32, session: u64) -> Result<(), Stopped> {
        if self.workers[number as usize].session == Some(session) {
            self.link_down(number);
        }
        self.leave_deposed(number, session);
        if self.sessions[number as usize] == Some(session) {
            return self.worker_out(number);
        }
        Ok(())
    }

    /// Closes the worker's end of its link and schedules a reconnection.
    pub(super) fn link_down(&mut self, number: u32) {
        self.workers[number as usize].session = None;
        self.try_later(number);
    }

    fn try_later(&mut self, number: u32) {
        let life = self.workers[number as usize].life;
        let (shortest_us, longest_us) = RETRY_US;
        let at_us = self.network.now_us() + self.chance.among(shortest_us..=longest_us);
        self.network.plan(at_us, Event::Connect { worker: number, life });
    }

    pub(super) fn restart(&mut self, number: u32, life: u32) {
        let worker = &mut self.workers[number as usize];
        if worker.life == life && !worker.runs {
            worker.runs = true;
            self.network.plan(self.network.now_us(), Event::Connect { worker: number, life });
        }
    }

    pub(super) fn connect(&mut self, number: u32, life: u32) -> Result<(), Stopped> {
        let worker = &self.workers[number as usize];
        if worker.life != life || !worker.runs || worker.session.is_some() {
            return Ok(());
        }
        if worker.stalled_until_us > self.network.now_us() {
            self.network.plan(worker.stalled_until_us, Event::Connect { worker: number, life });
            return Ok(());
        }
        if !self.up || !self.network.connect(number) {
            self.try_later(number);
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
        self.worker_in(number, session)?;
        self.cast_again(number);
        Ok(())
    }

    /// Stops fault injection: heals all partitions, wakes stalled workers and restarts crashed ones.
    pub(super) fn calm(&mut self) {
        let now_us = self.network.now_us();
        self.is_calm = true;
        self.network.calm();
        for worker in &mut self.workers {
            worker.stalled_until_us = now_us;
            if !worker.runs {
                self.network.plan(now_us, Event::Restart { worker: worker.number, life: worker.life });
            }
        }
    }
}
