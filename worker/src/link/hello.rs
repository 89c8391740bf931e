//! Builds the hello with which a worker introduces itself.

use job::{capability::SANDBOX, task::worker_capabilities};
use screening::machine::cores;
use transport::Opening;
use wire::{
    ballot::ReplicaId,
    codec,
    limits::FRAME_BYTES_MAX,
    message::{Hello, Introduction, WorkerContinuity, WorkerIntroduction},
};

use crate::{config::WorkerConfig, machine::memory};

/// The work that a worker wants to go on with.
#[derive(Debug, Default)]
pub struct Resumption {
    /// The replicas that are running or uncounted. Those with a ticket come first.
    pub replicas: Vec<ReplicaId>,
    pub continuity: WorkerContinuity,
}

pub(super) fn opening(config: &WorkerConfig, resumption: Resumption) -> Opening {
    let introduction = WorkerIntroduction {
        units: config.units(),
        name: config.name.clone(),
        engines: config.engines(),
        build: WorkerConfig::build(),
        slots: config.slots(),
        resumes: resumption.replicas,
        memory_bytes: memory::offered_bytes(config.heavy_threads()),
        capabilities: worker_capabilities(config.sandboxes.is_some().then_some(&SANDBOX).as_slice()),
        wrong_cards: config.gpus.wrong_cards(),
        drops_caches: true,
        continuity: resumption.continuity,
        topology: cores::topology().clone(),
    };
    fit_into_frame(Hello::new(config.coordinator.credential.clone(), Introduction::Worker(introduction)))
}

/// Leaves out the last replicas, and then the oldest tickets, until the hello fits a frame. Only a machine with
/// hundreds of cores needs this.
fn fit_into_frame(hello: Hello) -> Opening {
    let mut opening = Opening::Control(hello);
    while codec::encode_message(&opening).len() > FRAME_BYTES_MAX
        && let Opening::Control(hello) = &mut opening
        && let Introduction::Worker(worker) = &mut hello.introduction
    {
        if worker.resumes.len() > worker.continuity.tickets.len() {
            worker.resumes.pop();
        } else if worker.continuity.tickets.pop().is_none() {
            break;
        }
    }
    opening
}

#[cfg(test)]
mod tests {
    use wire::{
        ids::{JobId, TaskId},
        limits::{CORES_MAX, RESUMES_MAX, TICKET_BYTES_MAX, TICKETS_MAX},
        ticket::SealedTicket,
        topology::CoreTopology,
        unit::{Unit, UnitIdentity},
    };

    use super::*;

    /// `other_bytes` stands for a machine's cards, topology and capabilities.
    fn fullest_hello(cores: usize, other_bytes: usize) -> WorkerIntroduction {
        let replica =
            ReplicaId { job: JobId([1; 16]), index: u64::MAX, task: TaskId::of_bytes(&[]), number: u32::MAX };
        let tickets = vec![SealedTicket(vec![7; TICKET_BYTES_MAX]); TICKETS_MAX];
        let introduction = WorkerIntroduction {
            units: (0..)
                .take(cores)
                .map(|core| UnitIdentity { unit: Unit::Core(core), card: None })
                .collect(),
            name: "a".repeat(other_bytes),
            engines: Vec::new(),
            build: WorkerConfig::build(),
            slots: 1,
            resumes: vec![replica; RESUMES_MAX],
            memory_bytes: None,
            capabilities: worker_capabilities(&[]),
            wrong_cards: Vec::new(),
            drops_caches: true,
            continuity: WorkerContinuity {
                process: Some(u64::MAX),
                tickets,
                follows_pace: true,
                paused: true,
            },
            topology: CoreTopology::default(),
        };
        let opening = fit_into_frame(Hello::new(None, Introduction::Worker(introduction)));
        assert!(codec::encode_message(&opening).len() <= FRAME_BYTES_MAX);
        match opening {
            Opening::Control(Hello { introduction: Introduction::Worker(worker), .. }) => worker,
            other => panic!("{other:?} is no worker's hello"),
        }
    }

    #[test]
    fn a_hello_fits_a_frame_and_keeps_its_tickets_on_the_largest_machine() {
        assert_eq!(fullest_hello(128, 1024).resumes.len(), RESUMES_MAX);
        let largest = fullest_hello(CORES_MAX, 24 * 1024);
        assert!((TICKETS_MAX..RESUMES_MAX).contains(&largest.resumes.len()), "{}", largest.resumes.len());
        assert_eq!(largest.continuity.tickets.len(), TICKETS_MAX);
    }
}
