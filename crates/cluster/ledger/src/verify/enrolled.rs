//! Checks that every ballot comes from an enrolled worker, and names an operator and an engine that this
//! worker was enrolled with.

use std::collections::BTreeMap;

use record::ledger::{Enrolment, Record};
use wire::{domain::FailureDomain, identity::NodeId, message::EngineIntroduction};

/// The enrolments in the entries read so far.
#[derive(Debug, Default)]
pub(super) struct Enrolled {
    /// Every combination of operator and engines that each worker has enrolled with.
    workers: BTreeMap<NodeId, Vec<(String, Vec<EngineIntroduction>)>>,
}

impl Enrolled {
    /// Checks the next record and appends any faults.
    pub(super) fn check_record(&mut self, record: &Record, faults: &mut Vec<String>) {
        match record {
            Record::Enrolled(enrolment) => self.enrol(enrolment, faults),
            Record::ClientEnrolled { client, .. } => Self::check_key("client", client, faults),
            _ => {}
        }
        for signed in record.ballots() {
            self.check("a ballot", signed.ballot.worker, &signed.ballot.domain, faults);
        }
        if let Record::Located(fault) = record {
            self.check("a located fault", fault.worker, &fault.domain, faults);
        }
    }

    pub(super) fn enrol(&mut self, enrolment: &Enrolment, faults: &mut Vec<String>) {
        let Enrolment { worker, operator, engines, .. } = enrolment;
        Self::check_key("worker", worker, faults);
        if engines.is_empty() {
            faults.push(format!("worker {} is enrolled without an engine", worker.short()));
        }
        let known = self.workers.entry(*worker).or_default();
        if !known.iter().any(|before| (&before.0, &before.1) == (operator, engines)) {
            known.push((operator.clone(), engines.clone()));
        }
    }

    /// Checks that the key is valid for enrolment.
    fn check_key(role: &str, key: &NodeId, faults: &mut Vec<String>) {
        let who = key.short();
        if !key.is_valid() {
            faults.push(format!("{role} {who} is enrolled with an invalid or weak key"));
        }
    }

    /// Checks that `worker` was enrolled with the operator and engine in `domain`. `what` names the record in
    /// messages.
    fn check(&self, what: &str, worker: NodeId, domain: &FailureDomain, faults: &mut Vec<String>) {
        let who = worker.short();
        let Some(known) = self.workers.get(&worker) else {
            return faults.push(format!("{what} is from worker {who}, which was not enrolled"));
        };
        let is_match = |(operator, engines): &(String, Vec<EngineIntroduction>)| {
            let of =
                |known: &EngineIntroduction| known.engine == domain.engine && *known.device == *domain.device;
            **operator == *domain.operator && engines.iter().any(of)
        };
        if !known.iter().any(is_match) {
            let operator = &domain.operator;
            let engine = domain.engine;
            let device = &domain.device;
            faults.push(format!(
                "{what} of worker {who} claims operator `{operator}` and {engine} on `{device}`, but it was never \
                 enrolled with those"
            ));
        }
    }
}
