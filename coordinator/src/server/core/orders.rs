//! Sends leases, cancellations and corrections to workers, packed into as few frames as possible.

use std::mem;

use driver::{Order, Orders, Peers};
use job::plan::Plan;
use wire::{
    ballot::ReplicaId,
    identity::NodeId,
    limits::{FRAME_BATCH_BYTES_MAX, FRAME_ITEMS_MAX, INLINE_TASK_BYTES_MAX},
    message::{CoordinatorMessage, Lease},
};

use super::{Core, connections::NodeConnections};

impl Peers<Lease> for NodeConnections {
    fn send(&mut self, worker: NodeId, orders: Orders<Lease>) {
        if let Some(connected) = self.worker(worker) {
            connected.send_or_close(frames(orders));
        }
    }
}

impl Core {
    /// Queues the orders that are due on the workers' connections.
    pub(super) fn send_orders(&mut self) {
        let now_ms = self.clock.now_ms();
        while self.driver.send_next(&mut self.connections, now_ms) {}
    }

    pub(super) fn lease(&mut self, worker: NodeId, mut lease: Lease) {
        let replica = lease.replica;
        let Some(record) = self.jobs.get(replica.job) else { return };
        if !self.stores.long_tasks.holds(replica.job, replica.index, replica.task) {
            let planned = record
                .definition
                .as_ref()
                .and_then(|definition| self.task_bytes(definition.leased_plan(), replica));
            let Some(bytes) = planned else { return };
            if bytes.len() <= INLINE_TASK_BYTES_MAX {
                lease.task = Some(bytes);
            } else {
                self.stores.long_tasks.hold(replica.job, replica.index, replica.task, bytes);
            }
        }
        self.driver.order(worker, Order::Lease(lease));
    }

    /// Encodes the task of a replica, with the digests of its inputs.
    fn task_bytes(&self, plan: &Plan, replica: ReplicaId) -> Option<Vec<u8>> {
        if !plan.names_inputs() {
            return plan.task_bytes(replica.index);
        }
        let job = self.driver.machine().job(replica.job)?;
        Some(plan.task_after(replica.index, |input| job.accepted_input(input))?.to_bytes())
    }
}

fn frames(orders: Orders<Lease>) -> Vec<CoordinatorMessage> {
    let Orders { mut leases, screenings, cancels, counted, corrections } = orders;
    let mut messages = Vec::new();
    while !leases.is_empty() {
        let rest = leases.split_off(leases_per_frame(&leases));
        messages.push(CoordinatorMessage::Lease(mem::replace(&mut leases, rest)));
    }
    messages.extend(
        screenings.into_iter().map(|(replica, order)| CoordinatorMessage::Screening { replica, order }),
    );
    for replicas in cancels.chunks(FRAME_ITEMS_MAX) {
        messages.push(CoordinatorMessage::Cancel { replicas: replicas.to_vec() });
    }
    for replicas in counted.chunks(FRAME_ITEMS_MAX) {
        messages.push(CoordinatorMessage::Counted { replicas: replicas.to_vec() });
    }
    let correct = |(replica, accepted)| CoordinatorMessage::Correct { replica, accepted };
    messages.extend(corrections.into_iter().map(correct));
    messages
}

/// Returns how many leases from the start of the slice fit into one frame, but at least one.
fn leases_per_frame(leases: &[Lease]) -> usize {
    let mut bytes = 0;
    let fits = |lease: &&Lease| {
        bytes += lease.task.iter().chain(&lease.compare_at).map(Vec::len).sum::<usize>();
        bytes <= FRAME_BATCH_BYTES_MAX
    };
    leases.iter().take(FRAME_ITEMS_MAX).take_while(fits).count().max(1)
}
