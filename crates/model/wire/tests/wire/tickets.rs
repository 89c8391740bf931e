//! Tests that a ticket opens only unchanged, for its worker and in its cluster.

use wire::{
    ballot::ReplicaId,
    digest::Digest,
    domain::Engine,
    formula::Formula,
    identity::{NodeId, SecretKey},
    ids::{JobId, TaskId},
    limits::TICKET_BYTES_MAX,
    ticket::{SealedTicket, Ticket, TicketKey},
};

const WORKER: NodeId = NodeId([1; 32]);
const TICKET: Ticket = Ticket {
    replica: ReplicaId {
        job: JobId([0xff; 16]),
        index: u64::MAX,
        task: TaskId(Digest([0xff; 32])),
        number: u32::MAX,
    },
    engine: Engine::Gpu,
    formula: Formula::GaussLegendre,
    seat: u32::MAX,
};

fn key(seed: u8) -> TicketKey {
    TicketKey::of(&SecretKey::from_seed(&[seed; 32]))
}

#[test]
fn a_ticket_opens_only_for_its_worker_and_in_its_cluster() {
    let sealed = key(1).seal(WORKER, &TICKET);
    assert!(sealed.0.len() <= TICKET_BYTES_MAX);
    assert_eq!(key(1).open(WORKER, &sealed), Some(TICKET));
    assert_eq!(key(1).open(NodeId([2; 32]), &sealed), None);
    assert_eq!(key(2).open(WORKER, &sealed), None);
}

#[test]
fn a_ticket_with_a_changed_or_missing_byte_does_not_open() {
    let sealed = key(1).seal(WORKER, &TICKET);
    for position in 0..sealed.0.len() {
        let mut changed = sealed.clone();
        changed.0[position] ^= 1;
        assert_eq!(key(1).open(WORKER, &changed), None);
        assert_eq!(key(1).open(WORKER, &SealedTicket(sealed.0[..position].to_vec())), None);
    }
}
