//! Checks that standings follow from the log alone, also across restarts. An engine that is wrong too often
//! is quarantined, gets no lease, and is not readmitted before its quarantine ends. Within the fault bound,
//! no honest worker is quarantined.

use std::collections::BTreeMap;

use record::{
    audit::AuditTally,
    ledger::{Decided, Entry, Record},
    standing::QuarantineReason,
    verdict::Verdict,
};
use vote::Machine;
use wire::{
    ballot::{Ballot, CountedBallot, ReplicaId},
    digest::Digest,
    domain::Engine,
};

use super::{SimTaskKey, Violation};
use crate::{
    scenario::{Quarantines, Scenario},
    values::{node_id, worker_name, worker_number},
};

const INVARIANT: &str = "standing follows from the ledger";
const NO_LEASE: &str = "who is in quarantine gets no lease";

/// The number of consecutive wrong answers that put an engine in quarantine.
const WRONG_IN_A_ROW: u32 = 3;
/// The number of wrong answers since the last quarantine that may put an engine in the next one.
const WRONG_SINCE_QUARANTINE: u32 = 3;
/// The duration of the first quarantine. Each later one is twice as long as the one before.
const FIRST_QUARANTINE_MS: u64 = 10 * 60 * 1000;
/// The maximum error of the coordinator's clock in an entry's timestamp.
const CLOCK_ERROR_MS_MAX: u64 = 2 * 120_000;

/// The standing of one engine of a worker, recounted from the log.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
struct ExpectedStanding {
    right: u64,
    wrong: u64,
    wrong_in_a_row: u32,
    wrong_since_quarantine: u32,
    equivocations: u64,
    in_quarantine: bool,
    quarantines: u32,
    /// The end of the quarantine.
    until_ms: u64,
    /// Whether the worker has equivocated since it was admitted or readmitted.
    has_equivocated: bool,
}

/// The standings of all workers, recounted from the log.
#[derive(Debug, Default)]
pub(super) struct ExpectedStandings {
    by_engine: BTreeMap<(u32, Engine), ExpectedStanding>,
    accepted: BTreeMap<SimTaskKey, Accepted>,
}

#[derive(Debug)]
struct Accepted {
    digest: Digest,
    /// The ballots as `((worker, replica number), digest)`, for comparison with late ballots.
    ballots: Vec<((u32, u32), Digest)>,
}

impl ExpectedStandings {
    fn entry_mut(&mut self, worker: u32, engine: Engine) -> &mut ExpectedStanding {
        self.by_engine.entry((worker, engine)).or_default()
    }

    fn answer(&mut self, worker: u32, engine: Engine, is_right: bool) {
        let standing = self.entry_mut(worker, engine);
        if is_right {
            standing.right += 1;
        } else {
            standing.wrong += 1;
        }
        if !standing.in_quarantine {
            standing.wrong_in_a_row = if is_right { 0 } else { standing.wrong_in_a_row + 1 };
            standing.wrong_since_quarantine += u32::from(!is_right);
        }
    }

    fn equivocate(&mut self, worker: u32, engine: Engine) {
        self.entry_mut(worker, engine).equivocations += 1;
        for engine in [Engine::Cpu, Engine::Gpu] {
            let standing = self.entry_mut(worker, engine);
            standing.has_equivocated |= !standing.in_quarantine;
        }
    }

    fn decided(&mut self, decided: &Decided, scenario: &Scenario) {
        let task = SimTaskKey { job: decided.job, index: decided.index };
        for [first, _] in &decided.equivocations {
            self.equivocate(worker_number(&first.ballot.worker), first.ballot.domain.engine);
        }
        let Verdict::Accepted(accepted) = &decided.verdict else { return };
        let ballots = || decided.ballots.iter().map(|counted| &counted.ballot.ballot);
        let audits = || decided.audits.iter().map(|counted| &counted.ballot.ballot);
        let cast = ballots().chain(audits());
        let cast =
            cast.map(|cast| ((worker_number(&cast.worker), cast.replica.number), cast.digest)).collect();
        self.accepted.insert(task, Accepted { digest: *accepted, ballots: cast });
        let audit_tally = scenario.policy.audit_rule().map(|rule| AuditTally::new(rule, ballots(), audits()));
        for cast in ballots() {
            let is_struck =
                audit_tally.as_ref().is_some_and(|audit_tally| audit_tally.is_disqualified(&cast.worker));
            let worker = worker_number(&cast.worker);
            self.answer(worker, cast.domain.engine, cast.digest == *accepted && !is_struck);
        }
    }

    /// Counts a late ballot. A different digest for a known replica is an equivocation.
    fn late(&mut self, counted: &CountedBallot) {
        let Ballot { replica, worker, digest, domain, audit, .. } = &counted.ballot.ballot;
        let task = SimTaskKey::of(replica);
        let worker = worker_number(worker);
        let Some(accepted) = self.accepted.get_mut(&task) else { return };
        let is_right = *digest == accepted.digest;
        let by = (worker, replica.number);
        match accepted.ballots.iter_mut().find(|(known, _)| *known == by) {
            None => {
                accepted.ballots.push((by, *digest));
                if audit.is_none() {
                    self.answer(worker, domain.engine, is_right);
                }
            }
            Some((_, before)) if before != digest => {
                *before = *digest;
                self.equivocate(worker, domain.engine);
            }
            Some(_) => {}
        }
    }

    pub(super) fn written(
        &mut self,
        record: &Record,
        at_ms: u64,
        scenario: &Scenario,
    ) -> Result<(), Violation> {
        match record {
            Record::Decided(decided) => self.decided(decided, scenario),
            Record::Late(counted) => self.late(counted),
            Record::Quarantined(quarantined) => {
                let worker = worker_number(&quarantined.worker);
                self.check_grounds(worker, quarantined.engine, quarantined.reason, scenario)?;
                let standing = self.entry_mut(worker, quarantined.engine);
                standing.in_quarantine = true;
                standing.wrong_since_quarantine = 0;
                standing.has_equivocated = false;
                standing.until_ms = at_ms + (FIRST_QUARANTINE_MS << standing.quarantines);
                standing.quarantines += 1;
            }
            Record::Readmitted { worker, engine } => {
                let worker = worker_number(worker);
                let standing = self.entry_mut(worker, *engine);
                if !standing.in_quarantine || at_ms + CLOCK_ERROR_MS_MAX < standing.until_ms {
                    let name = worker_name(worker);
                    let until_ms = standing.until_ms;
                    let detail = format!(
                        "{name} is readmitted at {at_ms} ms, but its quarantine ends at {until_ms} ms"
                    );
                    return Err(Violation { invariant: INVARIANT, detail });
                }
                standing.in_quarantine = false;
                standing.wrong_in_a_row = 0;
            }
            _ => {}
        }
        Ok(())
    }

    fn check_grounds(
        &mut self,
        worker: u32,
        engine: Engine,
        reason: QuarantineReason,
        scenario: &Scenario,
    ) -> Result<(), Violation> {
        let standing = *self.entry_mut(worker, engine);
        let has_grounds = !standing.in_quarantine
            && match reason {
                QuarantineReason::Equivocated => standing.has_equivocated,
                QuarantineReason::WrongInARow(answers) => {
                    standing.wrong_in_a_row == answers && answers >= WRONG_IN_A_ROW
                }
                QuarantineReason::ErrorRate { wrong, answers } => {
                    standing.wrong_since_quarantine >= WRONG_SINCE_QUARANTINE
                        && wrong == standing.wrong
                        && answers == standing.wrong + standing.right
                }
                // The vote gives no other reason.
                _ => false,
            };
        let is_honest = scenario.members.get(worker as usize).is_some_and(|m| !m.behaviour.is_faulty());
        let detail = if !has_grounds {
            format!(
                "{} is put in quarantine because {reason}, and the log has {standing:?}",
                worker_name(worker)
            )
        } else if is_honest && scenario.keeps_fault_bound() {
            format!("{} is honest, and is put in quarantine because {reason}", worker_name(worker))
        } else {
            return Ok(());
        };
        Err(Violation { invariant: INVARIANT, detail })
    }

    pub(super) fn check_lease(
        &self,
        worker: u32,
        engine: Engine,
        replica: &ReplicaId,
    ) -> Result<(), Violation> {
        if self.by_engine.get(&(worker, engine)).is_none_or(|standing| !standing.in_quarantine) {
            return Ok(());
        }
        let name = worker_name(worker);
        let index = replica.index;
        let detail = format!("{name} is in quarantine with its {engine}, and is leased task {index}");
        Err(Violation { invariant: NO_LEASE, detail })
    }

    /// Recounts from the log that survived a crash.
    pub(super) fn rebuild(&mut self, entries: &[Entry], scenario: &Scenario) -> Result<(), Violation> {
        *self = Self::default();
        entries.iter().try_for_each(|entry| self.written(&entry.record, entry.at_ms, scenario))
    }

    /// Checks that the machine's standings match the log.
    pub(super) fn check(&self, machine: &Machine, scenario: &Scenario) -> Result<(), Violation> {
        if scenario.quarantines == Quarantines::Disabled {
            return Ok(());
        }
        for ((worker, engine), plain) in &self.by_engine {
            let record = machine.standing(&node_id(*worker)).map(|standing| *standing.engine(*engine));
            let record = record.unwrap_or_default();
            let right = record.total.right;
            let wrong = record.total.wrong;
            let known = (right, wrong, record.equivocations, record.quarantine.is_some());
            let expected = (plain.right, plain.wrong, plain.equivocations, plain.in_quarantine);
            let is_due = plain.has_equivocated || plain.wrong_in_a_row >= WRONG_IN_A_ROW;
            if known != expected || (is_due && !plain.in_quarantine) {
                let name = worker_name(*worker);
                let detail = format!(
                    "for the {engine} of {name}, the machine has {record:?} but the log has {plain:?}"
                );
                return Err(Violation { invariant: INVARIANT, detail });
            }
        }
        Ok(())
    }
}
