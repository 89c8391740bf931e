//! Tests old ledgers: records of retired features still verify, and verdicts are judged by the rule that
//! their job requested.

use job::JobSpec;
use record::{
    ledger::{Decided, Entry, Record},
    standing::{QuarantineReason, Quarantined},
};
use wire::{
    ballot::CountedBallot,
    digest::Digest,
    domain::Engine,
    history::{BrokenSeal, FaultClass, FaultLocation, FaultyTerms, LocatedFault, Salt, TermRange, Tested},
    identity::NodeId,
    ids::JobId,
};

use crate::{
    fixtures::{ballot, decided, entry, key, outcome, submitted, task, worker},
    verify::{faults_of, only_fault},
};

const TRACE_POSITION: TermRange = TermRange { tree: 0, from: 561, to: 1_072 };

fn id(number: u8) -> NodeId {
    worker(number).node_id()
}

fn quarantined(job: JobId, by: u8, reason: QuarantineReason) -> Record {
    Record::Quarantined(Quarantined { worker: id(by), engine: Engine::Cpu, reason, job: Some(job) })
}

fn broken_seal(job: JobId) -> BrokenSeal {
    let ballot = ballot(job, 0, 3, outcome(0).0).sign(&worker(3));
    BrokenSeal { ballot, salt: Salt([2; 32]), commitment: Digest([1; 32]) }
}

/// Returns a task with two dissenters, and every kind of record that only old ledgers have.
fn old_ledger() -> Vec<Record> {
    let submitted = submitted(1);
    let job = submitted.job;
    let dissent = ballot(job, 0, 3, outcome(0).0);
    let faulty_terms = FaultyTerms { formula: dissent.domain.formula, range: TRACE_POSITION, trees: 1 };
    let fault = LocatedFault {
        worker: id(3),
        domain: dissent.domain,
        job,
        index: 0,
        task: task(0),
        accepted: outcome(0).0,
        winner: id(1),
        location: FaultLocation::Node {
            range: TRACE_POSITION,
            trees: 1,
            digests: [Digest([5; 32]), Digest([6; 32])],
        },
        class: Some(FaultClass::Deterministic),
        rounds: 9,
        bytes: 2_000,
        alike: vec![id(1), id(2)],
    };
    let mut answer = ballot(job, 0, 6, outcome(0).0);
    answer.replica.number = u32::MAX - 6;
    let counted = CountedBallot { ballot: answer.sign(&worker(6)).into(), compute_us: 5 };
    vec![
        Record::Submitted(submitted),
        Record::SealBroken(Box::new(broken_seal(job))),
        Record::Decided(decided(job, 0, &[1, 2, 5], &[3, 4])),
        Record::Located(Box::new(fault)),
        quarantined(job, 3, QuarantineReason::Lasting(faulty_terms)),
        quarantined(job, 4, QuarantineReason::BrokeSeal),
        Record::Tested(Tested { counted, accepted: outcome(0).0 }),
        quarantined(job, 6, QuarantineReason::Kind { worker: id(3), terms: faulty_terms }),
        Record::Readmitted { worker: id(6), engine: Engine::Cpu },
    ]
}

fn entries(records: Vec<Record>) -> Vec<Entry> {
    records.into_iter().map(entry).collect()
}

#[test]
fn retired_records_verify_and_their_ballots_are_checked() {
    assert_eq!(faults_of(&entries(old_ledger())), Vec::<String>::new());
    let mut forged = old_ledger();
    let mut broken = broken_seal(submitted(1).job);
    broken.ballot = broken.ballot.ballot.clone().sign(&key());
    forged[1] = Record::SealBroken(Box::new(broken));
    only_fault(entries(forged), "2: a ballot in it does not carry its worker's signature");
}

#[test]
fn quarantine_and_readmission_must_alternate() {
    let twice = |index: usize| {
        let mut records = old_ledger();
        records.insert(index, records[index].clone());
        entries(records)
    };
    only_fault(twice(4), "is put in quarantine, but was already in quarantine");
    only_fault(twice(8), "is readmitted, but was not in quarantine");
}

/// Returns verdicts for an adaptive job that allows 1% of faulty answers and 1% of wrong values. Its disputes
/// need a lead of two ballots.
fn with_verdicts(votes: &[(&[u8], &[u8])]) -> Vec<Entry> {
    let mut submitted = submitted(1);
    let text = "name = \"old\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"1 == 1\"]\n\
                [policy]\nadaptive = true\nerror = 0.01\nfaulty = 0.01\n";
    submitted.policy = JobSpec::parse_recorded(text).expect("an old job").policy;
    let job = submitted.job;
    let mut records = vec![Record::Submitted(submitted)];
    for (index, (agreeing, against)) in votes.iter().enumerate() {
        let quorum = u32::try_from(agreeing.len()).expect("few");
        records.push(Record::Decided(Decided { quorum, ..decided(job, index as u64, agreeing, against) }));
    }
    entries(records)
}

#[test]
fn a_dispute_needs_the_lead_that_its_old_policy_requires() {
    let valid = with_verdicts(&[(&[1, 2], &[]), (&[1], &[]), (&[1, 2, 4], &[3])]);
    assert_eq!(faults_of(&valid), Vec::<String>::new());
    only_fault(
        with_verdicts(&[(&[1, 2], &[3])]),
        "2 ballots agree and 1 do not, and the job's policy asks for a larger lead",
    );
}
