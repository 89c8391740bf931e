//! Tests that the machine rejects invalid inputs and bounds the number of workers that it tracks.

use job::policy::Policy;
use vote::{Input, Rejected};
use wire::{ballot::ReplicaId, domain::Engine, formula::Formula, topology::CoreTopology};

use crate::cluster::{FakeBehaviour, JOB, VoteCluster, truth};

#[test]
fn an_invalid_input_is_rejected_with_its_reason() {
    let mut cluster = VoteCluster::new(false, 1);
    let honest = cluster.add("a", FakeBehaviour::Silent);
    let other = cluster.add("b", FakeBehaviour::Silent);
    cluster.submit(Policy::default(), 1);
    let (_, replica, formula) =
        *cluster.leases.iter().find(|(worker, ..)| *worker == honest).expect("it was asked");
    let stolen = cluster.ballot(other, replica, formula, truth(0));
    assert!(matches!(cluster.cast(stolen), Err(Rejected::NotLeased { .. })));
    let unknown = ReplicaId { index: 99, ..replica };
    let ballot = cluster.ballot(honest, unknown, formula, truth(0));
    assert_eq!(cluster.cast(ballot), Err(Rejected::UnknownTask { job: JOB, index: 99 }));
    let ballot = cluster.ballot(honest, replica, Formula::ContinuedFraction, truth(0));
    assert!(matches!(cluster.cast(ballot), Err(Rejected::Domain { .. })));
    cluster.worker(honest).operator = "somebody else".to_owned();
    let ballot = cluster.ballot(honest, replica, formula, truth(0));
    assert!(matches!(cluster.cast(ballot), Err(Rejected::Domain { .. })));
    assert!(cluster.verdicts.is_empty());
    assert!(
        cluster.machine.job(JOB).and_then(|job| job.tally(0)).is_some_and(|tally| tally.ballots().is_empty())
    );
}

#[test]
fn disconnected_workers_are_evicted_when_too_many_are_known() {
    let mut machine =
        vote::Machine::new(vote::Config { workers_known_max: 10, ..vote::Config::default() }, [0; 32]);
    for number in 0..1000_u16 {
        let mut seed = [0; 32];
        seed[..2].copy_from_slice(&number.to_le_bytes());
        let worker = wire::identity::SecretKey::from_seed(&seed).node_id();
        let joined = Input::WorkerJoined {
            worker,
            operator: "x".to_owned(),
            engines: vec![wire::message::EngineIntroduction { engine: Engine::Cpu, device: String::new() }],
            slots: 1,
            capabilities: job::task::worker_capabilities(&[]),
            resumes: Vec::new(),
            units: Vec::new(),
            topology: CoreTopology::default(),
            continuity: vote::Continuity::default(),
        };
        machine.handle(joined, 0).expect("joining is always possible");
        machine.handle(Input::WorkerLost { worker }, 0).expect("it had joined");
    }
    assert!(machine.workers().count() <= 10);
}
