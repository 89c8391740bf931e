//! Tests the records and quarantines of single cores and cards, and the quarantine for a rare fault.

use job::policy::Policy;
use record::{
    ledger::Record,
    standing::{QuarantineReason, Quarantined},
    state::{dissents::DISSENT_MEMORY_MS, standings::FIRST_QUARANTINE_MS},
    units::{RecordedScreening, UnitsScreened},
};
use vote::{Input, Rejected, UNIT_BALLOTS_PERIOD_MS};
use wire::{
    domain::{Axis, Engine},
    identity::NodeId,
    ids::JobId,
    topology::CoreTopology,
    unit::{
        Unit::{self, Core, Gpu},
        UnitVerdict,
    },
};

use super::cluster::{FakeBehaviour, FakeHardware, JOB, VoteCluster};

/// A cluster of honest workers and one suspect.
struct Suspect {
    cluster: VoteCluster,
    id: NodeId,
    jobs: u8,
}

impl Suspect {
    fn among(honest: usize, engine: Engine, hardware: FakeHardware, seed: u64) -> Self {
        let mut cluster = VoteCluster::new(false, seed);
        cluster.engines = &[Engine::Cpu, Engine::Gpu];
        let id = cluster.add_with("suspect", FakeBehaviour::Honest, engine);
        cluster.worker(id).hardware = hardware;
        cluster.join(id);
        for number in 0..honest {
            cluster.add(&format!("operator {number}"), FakeBehaviour::Honest);
        }
        Self { cluster, id, jobs: 0 }
    }

    /// Runs a job to its end. Its id is not [`JOB`], whose tasks may be decided only once.
    fn run(&mut self, tasks: u64) {
        self.jobs += 1;
        let job = JobId([100 + self.jobs; 16]);
        self.cluster.submit_as(job, Policy::default(), tasks);
        self.cluster.run_until_idle();
        assert_eq!(self.cluster.machine.state().job(job).map(|job| job.accepted), Some(tasks));
    }

    fn held_units(&self) -> Vec<Unit> {
        self.cluster.machine.state().units().quarantined(&self.id).map(|(unit, _)| unit).collect()
    }

    /// The reasons of all quarantines of engines so far, which must be the suspect's.
    fn engine_quarantines(&self) -> Vec<QuarantineReason> {
        let reasons = self.cluster.records.iter().filter_map(|entry| match entry.record {
            Record::Quarantined(Quarantined { worker, reason, .. }) => {
                assert_eq!(worker, self.id, "an honest worker is in quarantine");
                Some(reason)
            }
            _ => None,
        });
        reasons.collect()
    }

    fn dissents(&self) -> u64 {
        self.cluster.machine.standing(&self.id).map_or(0, |known| known.dissents)
    }

    fn leases(&self) -> usize {
        self.cluster.leases.iter().filter(|(worker, ..)| *worker == self.id).count()
    }

    fn unit_entries(&self) -> usize {
        self.cluster.records.iter().filter(|entry| entry.record.is_about_units()).count()
    }

    fn fail_screening(&mut self, units: &[Unit]) {
        let failed = |unit: &Unit| RecordedScreening {
            unit: *unit,
            verdict: UnitVerdict::Fail,
            rounds: 9,
            wrong_rounds: 1,
        };
        let screened =
            UnitsScreened { job: JobId([1; 16]), worker: self.id, units: units.iter().map(failed).collect() };
        self.cluster.record(Record::UnitsScreened(screened));
        self.cluster.pass_ms(1);
    }
}

/// `is_wrong` takes the unit and the number of the worker's earlier answers.
fn hardware(units: &[Unit], is_wrong: fn(Option<Unit>, u64) -> bool) -> FakeHardware {
    FakeHardware { units: units.to_vec(), is_wrong, ..FakeHardware::default() }
}

const CORES: [Unit; 4] = [Core(0), Core(1), Core(2), Core(3)];
const CARDS: [Unit; 4] = [Gpu(0), Gpu(1), Gpu(2), Gpu(3)];

#[test]
fn bad_cards_are_held_and_the_others_go_on_working() {
    for seed in 0..5 {
        let mut suspect =
            Suspect::among(2, Engine::Gpu, hardware(&CARDS, |unit, _| unit != Some(Gpu(0))), seed);
        suspect.run(60);
        suspect.cluster.crash(true);
        let leases = suspect.leases();
        suspect.run(10);
        assert_eq!(suspect.held_units(), [Gpu(1), Gpu(2), Gpu(3)], "seed {seed}");
        assert_eq!(suspect.engine_quarantines(), [], "seed {seed}");
        assert!(suspect.leases() > leases);
    }
}

#[test]
fn the_only_card_is_held_as_an_engine_and_returns_by_itself() {
    let mut suspect = Suspect::among(3, Engine::Gpu, hardware(&[Gpu(0)], |_, _| true), 1);
    suspect.run(40);
    assert!(matches!(suspect.engine_quarantines()[..], [QuarantineReason::WrongInARow(3)]));
    assert_eq!(suspect.held_units(), []);
    let leases = suspect.leases();
    suspect.cluster.pass_ms(FIRST_QUARANTINE_MS);
    suspect.run(20);
    assert!(suspect.leases() > leases);
}

#[test]
fn a_rare_fault_of_one_core_holds_that_core_until_it_is_readmitted() {
    let is_wrong = |unit, earlier| unit == Some(Core(1)) && earlier % 20 == 1;
    let mut suspect = Suspect::among(2, Engine::Cpu, hardware(&CORES, is_wrong), 2);
    suspect.run(100);
    suspect.cluster.pass_ms(DISSENT_MEMORY_MS);
    assert_eq!(suspect.held_units(), [Core(1)]);
    assert_eq!(suspect.engine_quarantines(), []);
    let worker = suspect.id;
    let refused = suspect.cluster.handle(Input::UnitReadmitted { worker, unit: Core(0) });
    assert_eq!(refused, Err(Rejected::UnitNotQuarantined { worker, unit: Core(0) }));
    suspect.cluster.handle(Input::Readmitted { worker }).expect("a unit is in quarantine");
    assert_eq!(suspect.held_units(), []);
    let record = suspect.cluster.machine.state().units().get(&worker, Core(1)).expect("it has voted");
    let dissents = suspect.cluster.machine.standing(&worker).map(|standing| standing.dissents);
    assert_eq!(record.errors.as_ref().map(|errors| errors.dissents), dissents, "its errors stay on record");
}

#[test]
fn errors_on_several_cores_hold_the_cpu_and_no_core() {
    let mut suspect = Suspect::among(3, Engine::Cpu, hardware(&CORES, |_, earlier| earlier % 21 == 0), 3);
    suspect.run(120);
    assert!(matches!(suspect.engine_quarantines()[..], [QuarantineReason::ErrorRate { wrong: 3, .. }]));
    assert_eq!(suspect.held_units(), []);
}

#[test]
fn a_liar_cannot_hide_behind_a_unit() {
    // It blames a core that it has not named, a card, and a core that is already in quarantine.
    for (claim, held) in [(Core(9), vec![]), (Gpu(0), vec![]), (Core(1), vec![Core(1)])] {
        let liar = FakeHardware { claim: Some(claim), ..hardware(&[Core(0), Core(1), Gpu(0)], |_, _| true) };
        let mut suspect = Suspect::among(3, Engine::Cpu, liar, 4);
        suspect.run(20);
        suspect.cluster.pass_ms(1);
        suspect.run(20);
        assert!(matches!(suspect.engine_quarantines()[..], [QuarantineReason::WrongInARow(_)]), "{claim}");
        assert_eq!(suspect.held_units(), held);
        assert_eq!(suspect.unit_entries() > 0, !held.is_empty(), "{claim}");
    }
}

#[test]
fn three_dissents_within_the_memory_hold_a_worker_without_units() {
    for (pause_ms, quarantines) in [(DISSENT_MEMORY_MS / 2, 1), (DISSENT_MEMORY_MS / 2 + 1, 0)] {
        let mut suspect = Suspect::among(3, Engine::Cpu, hardware(&[], |_, earlier| earlier == 0), 5);
        for dissents in 1..=3 {
            suspect.cluster.pass_ms(pause_ms);
            suspect.cluster.crash(true);
            while suspect.dissents() < dissents {
                suspect.cluster.worker(suspect.id).hardware.answers = 0;
                suspect.run(20);
            }
        }
        assert_eq!(suspect.engine_quarantines().len(), quarantines);
        assert_eq!(suspect.unit_entries(), 0, "earlier versions can read this ledger");
    }
}

#[test]
fn a_rare_fault_does_not_hold_a_worker_that_a_job_needs() {
    let rare = || hardware(&[], |_, earlier| earlier % 10 == 0);
    // Two workers are a quorum, but could not settle a difference between them.
    let mut suspect = Suspect::among(2, Engine::Cpu, rare(), 6);
    suspect.run(100);
    assert!(suspect.dissents() >= 3);
    assert_eq!(suspect.engine_quarantines(), []);

    // The worker that would be the reserve is faulty too.
    let mut suspect = Suspect::among(3, Engine::Cpu, rare(), 6);
    let other = suspect.cluster.workers[1].key.node_id();
    suspect.cluster.worker(other).hardware = hardware(&[], |_, earlier| earlier % 10 == 5);
    // Disputes are decided last. In one long job they would follow each other, as a run of wrong answers.
    for _ in 0..20 {
        suspect.run(5);
    }
    assert!(suspect.dissents() >= 3);
    assert_eq!(suspect.engine_quarantines(), []);

    // The suspect has the only card, and another job waits for a ballot of each engine.
    let mut suspect = Suspect::among(3, Engine::Gpu, rare(), 6);
    let both_engines = Policy { distinct: vec![Axis::Engine], ..Policy::default() };
    suspect.cluster.submit_as(JobId([2; 16]), both_engines, 1_000);
    suspect.cluster.submit(Policy::default(), 1_000);
    while suspect.dissents() < 4 {
        assert!(suspect.cluster.deliver_one() && suspect.engine_quarantines().is_empty());
    }
}

#[test]
fn right_ballots_are_written_rarely_and_the_counts_add_up() {
    let is_wrong = |unit, earlier| unit == Some(Core(2)) && earlier == 42;
    let mut suspect = Suspect::among(2, Engine::Cpu, hardware(&CORES, is_wrong), 7);
    suspect.run(40);
    assert_eq!(suspect.unit_entries(), 0);
    suspect.run(40);
    assert_eq!(suspect.unit_entries(), 1, "only the dissent is written at once");
    suspect.cluster.pass_ms(3 * UNIT_BALLOTS_PERIOD_MS);
    assert_eq!(suspect.unit_entries(), 2);
    suspect.cluster.crash(true);
    let machine = &suspect.cluster.machine;
    let records = || machine.state().units().of_worker(&suspect.id);
    let ballots: u64 = records().map(|(_, record)| record.ballots).sum();
    assert_eq!(Some(ballots), machine.standing(&suspect.id).map(|standing| standing.ballots));
    assert!(records().filter(|(_, record)| record.errors.is_some()).map(|(unit, _)| unit).eq([Core(2)]));
}

#[test]
fn a_failed_audit_counts_against_the_unit() {
    let mut suspect = Suspect::among(4, Engine::Cpu, hardware(&CORES[..1], |_, _| false), 8);
    suspect.cluster.worker(suspect.id).behaviour = FakeBehaviour::GivesBadWitness;
    let auditing = job::policy::Auditing { mode: job::policy::Mode::Audited, audit: 0 };
    suspect.cluster.submit(Policy { auditing, ..Policy::default() }, 20);
    suspect.cluster.run();
    let machine = &suspect.cluster.machine;
    let failed_audits =
        machine.standing(&suspect.id).map(|standing| standing.engine(Engine::Cpu).failed_audits);
    let record = machine.state().units().get(&suspect.id, Core(0)).expect("it has failed an audit");
    assert_eq!(record.errors.as_ref().map(|errors| errors.dissents), failed_audits);
}

#[test]
fn an_engine_whose_units_are_all_held_gets_no_leases_until_one_is_readmitted() {
    let mut suspect = Suspect::among(1, Engine::Gpu, hardware(&CARDS[..2], |_, _| false), 9);
    suspect.fail_screening(&CARDS[..2]);
    suspect.cluster.crash(true);
    suspect.cluster.submit(Policy::default(), 3);
    suspect.cluster.run_until_idle();
    assert_eq!(suspect.leases(), 0);
    let waiting = suspect.cluster.waiting().expect("one worker is no quorum");
    assert!(
        waiting.ends_with("cores and cards were wrong), until `coordinator readmit` lifts it"),
        "{waiting}"
    );
    suspect
        .cluster
        .handle(Input::UnitReadmitted { worker: suspect.id, unit: Gpu(1) })
        .expect("it is in quarantine");
    suspect.cluster.run_until_idle();
    assert_eq!(suspect.cluster.machine.state().job(JOB).map(|job| job.accepted), Some(3));
    assert_eq!(suspect.held_units(), [Gpu(0)]);
}

#[test]
fn without_recording_no_entry_names_a_unit_and_the_engine_is_held() {
    let mut suspect = Suspect::among(3, Engine::Gpu, hardware(&CARDS, |unit, _| unit == Some(Gpu(1))), 10);
    suspect.run(1);
    suspect.cluster.handle(Input::UnitRecording { is_on: false }).expect("it is always valid");
    suspect.run(60);
    assert_eq!(suspect.engine_quarantines().len(), 1);
    suspect.cluster.pass_ms(2 * UNIT_BALLOTS_PERIOD_MS);
    assert_eq!(suspect.unit_entries(), 0);
}

#[test]
fn the_threads_of_a_core_count_their_dissents_together_and_are_held_and_readmitted_together() {
    let topology = CoreTopology::from_iter([(2, 1), (3, 1)]);
    // Each of the three threads is wrong once.
    let is_wrong = |_, earlier| [1, 22, 43].contains(&earlier);
    let mut suspect =
        Suspect::among(2, Engine::Cpu, FakeHardware { topology, ..hardware(&CORES, is_wrong) }, 2);
    suspect.run(100);
    assert_eq!(suspect.held_units(), CORES[1..]);
    assert_eq!(suspect.engine_quarantines(), []);
    suspect.cluster.handle(Input::UnitReadmitted { worker: suspect.id, unit: Core(2) }).expect("it is held");
    assert_eq!(suspect.held_units(), []);
}

#[test]
fn a_quarantine_spreads_to_the_threads_that_a_worker_names_later() {
    let mut suspect = Suspect::among(3, Engine::Cpu, hardware(&CORES[..2], |_, _| false), 1);
    suspect.fail_screening(&[Core(1)]);
    suspect.cluster.worker(suspect.id).hardware.topology.insert(1, 0);
    suspect.cluster.join(suspect.id);
    suspect.run(10);
    assert_eq!(suspect.held_units(), CORES[..2]);
    assert_eq!(suspect.leases(), 0);
    suspect.cluster.handle(Input::Readmitted { worker: suspect.id }).expect("they are held");
    assert_eq!(suspect.held_units(), []);
}
