//! Encodes tasks and exposes their properties. A task is the smallest part of a job that can be checked
//! alone, and its outcome is a pure function of its bytes.
//!
//! A [`TaskId`] is the digest of the task's canonical encoding, so every node derives the same id. Engine and
//! formula are not part of the task, because all of them must yield the same bytes.

use wire::{
    capability::Capabilities,
    codec::{self, DecodeError},
    digest::Digest,
    domain::Engine,
    formula::Formula,
    identity::NodeId,
    ids::TaskId,
    limits::{CHAIN_WITNESS_BYTES_MAX, TASK_BYTES_MAX},
};

use crate::{
    answers::{self, Version},
    capability::{Capability, Need, SANDBOX, Switch},
    kinds::{CLOSED_FORMS, KINDS, traits::DerivedFormulas},
    policy::TaskMethods,
};
pub use crate::{
    kinds::{
        Task,
        traits::{Execution, RequestedWork, TaskExtent, TaskSample, Weight},
    },
    policy::{AuditMethod, CHAIN_AUDIT_ERROR_LOG2},
};

/// Returns the capabilities of a worker of this release that has these switches on.
#[must_use]
pub fn worker_capabilities(switches: &[&Switch]) -> Capabilities {
    let of_kinds = KINDS.iter().flat_map(|kind| kind.capabilities).copied();
    let is_on = |capability: &&Capability| capability.switch.is_none_or(|switch| switches.contains(&switch));
    let enabled = of_kinds.chain([&answers::CAPABILITY]).filter(is_on);
    enabled.map(|capability| (capability.name, capability.newest)).collect()
}

/// Returns whether a worker with these capabilities was started with this switch.
#[must_use]
pub fn has_switch(worker: &Capabilities, switch: &Switch) -> bool {
    let mut of_kinds = KINDS.iter().flat_map(|kind| kind.capabilities);
    of_kinds.any(|capability| capability.switch == Some(switch) && worker.version(capability.name) > 0)
}

impl Task {
    /// Describes the task in a few words, such as `1,000,000 decimals of pi`, for a worker that does not know its job.
    #[must_use]
    pub fn subject(&self) -> String {
        self.kind().subject()
    }

    /// Returns whether the task is part of a search that one point may decide.
    #[must_use]
    pub fn may_end_early(&self) -> bool {
        self.kind().may_end_early()
    }

    /// Returns the work that the job adds if this is the task's outcome, for estimates.
    #[must_use]
    pub fn requested_work(&self, outcome: &crate::kinds::Outcome) -> Vec<RequestedWork> {
        self.kind().requested_work(outcome)
    }

    /// Returns the canonical encoding.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        codec::encode(self)
    }

    /// Decodes a canonical encoding of at most [`TASK_BYTES_MAX`] bytes.
    ///
    /// # Errors
    /// [`DecodeError`] if the bytes are not a canonical task.
    pub fn from_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode_canonical("task", bytes, TASK_BYTES_MAX)
    }

    /// Decodes a task of at most [`TASK_BYTES_MAX`] bytes without re-encoding it to check for canonical form.
    /// The caller must derive the task id from these same bytes. Tallies and verifiers compare a ballot's
    /// task id with the id from the job's plan, so a ballot on a non-canonical encoding never counts.
    ///
    /// # Errors
    /// [`DecodeError`] if the bytes are not a task.
    pub fn from_hashed_bytes(bytes: &[u8]) -> Result<Self, DecodeError> {
        codec::decode("task", bytes, TASK_BYTES_MAX)
    }

    #[must_use]
    pub fn id(&self) -> TaskId {
        TaskId::of_bytes(&self.to_bytes())
    }

    /// The formulas that can compute this task, fastest first.
    #[must_use]
    pub fn formulas(&self) -> &'static [Formula] {
        self.kind().formulas()
    }

    /// Says in whole sentences what an agreement of the formulas `used` leaves unchecked, beyond what their number says.
    #[must_use]
    pub fn formula_caveat(&self, used: &[Formula], answers: Version) -> Option<String> {
        match self.kind().derived_formulas() {
            Some(formulas) => formulas.caveat(used, answers),
            None => self.kind().formula_caveat(used),
        }
    }

    /// Returns the formulas that the task has in a job with this version of answers.
    #[must_use]
    pub fn formulas_in(&self, answers: Version) -> &'static [Formula] {
        match self.kind().derived_formulas() {
            Some(formulas) => formulas.in_version(answers),
            None => answers.formulas(self.formulas()),
        }
    }

    /// Returns whether the task's formulas count as one, because a user has given the same expression twice.
    #[must_use]
    pub fn repeats_formula(&self) -> bool {
        self.kind().derived_formulas().is_some_and(DerivedFormulas::are_repeated)
    }

    /// Like [`Version::last_gain`], and a closed form also gains by further rules.
    pub(crate) fn last_gain(&self, answers: Version) -> Option<(Version, u32)> {
        if self.gains_rules() {
            return Some(Version::ADDING_RULES).filter(|(version, _)| answers >= *version);
        }
        answers.last_gain(self.formulas())
    }

    pub(crate) fn gains_rules(&self) -> bool {
        self.kind().derived_formulas().is_some_and(DerivedFormulas::gains_rules)
    }

    /// Returns whether the task's text has a function that may take a long modular power. A card may compute those
    /// even without a kernel. Only the speed depends on this.
    #[must_use]
    pub fn may_have_long_powers(&self) -> bool {
        self.kind().may_have_long_powers()
    }

    /// Returns whether a card that works on this task probably computes only a few powers for it, and so needs many such
    /// tasks at once.
    #[must_use]
    pub fn shares_card(&self) -> bool {
        self.kind().shares_card()
    }

    /// The engines that can compute this task: always the CPU, and the GPU if a kernel exists.
    #[must_use]
    pub fn engines(&self) -> &'static [Engine] {
        self.kind().engines()
    }

    #[must_use]
    pub fn audits(&self) -> AuditMethod {
        if self.kind().has_audited_chains() { AuditMethod::Chains } else { self.kind().audits() }
    }

    /// Returns whether an auditor evaluates the whole task again, and takes only "composite" from a witness.
    /// [`CHAIN_AUDIT_ERROR_LOG2`] then bounds the error of each audit.
    #[must_use]
    pub fn is_evaluated_by_audits(&self) -> bool {
        self.kind().is_evaluated_by_audits()
    }

    /// Returns the digest under which nodes store and request a prover's witness for this outcome.
    ///
    /// Tasks that test different numbers may have the same outcome, so a witness of chains has the name of its task.
    #[must_use]
    pub fn witness_name(&self, outcome: Digest) -> Digest {
        if self.kind().has_audited_chains() { self.id().0 } else { outcome }
    }

    /// Returns the same task with the version that corrects its answers, or `None` if none does.
    #[must_use]
    pub fn upgraded(&self) -> Option<Self> {
        self.kind().upgraded()
    }

    /// The capabilities that a worker must have to compute the task.
    #[must_use]
    pub fn needs(&self) -> Vec<Need> {
        self.kind().needs()
    }

    /// Like [`Self::needs`], in a job with this version of answers. If the task gains a formula there, an earlier worker
    /// gets none of its formulas, because it could not decode a correction that names the new one.
    #[must_use]
    pub fn needs_in(&self, answers: Version) -> Vec<Need> {
        let mut needs = self.needs();
        needs.extend(self.last_gain(answers).map(|(_, least)| CLOSED_FORMS.at_least(least)));
        needs
    }

    /// Returns whether the task runs a user's code, so that its worker needs a sandbox.
    #[must_use]
    pub fn needs_sandbox(&self) -> bool {
        self.needs().iter().any(|need| need.is_behind(&SANDBOX))
    }

    /// Counts the methods that the task has in a job with this version of answers.
    #[must_use]
    pub fn methods(&self, answers: Version) -> TaskMethods {
        TaskMethods::of(self.formulas_in(answers), self.engines(), self.kind().audits())
    }

    /// Returns log2 of a proven bound on the probability that a wrong outcome passes one audit, if there is one.
    #[must_use]
    pub fn audit_error_log2(&self) -> Option<i32> {
        self.kind().audit_error_log2()
    }

    /// Returns whether an audit also compares some hexadecimal digits with a series that no formula of the task uses.
    #[must_use]
    pub fn audits_by_second_series(&self) -> bool {
        self.kind().audits_by_second_series()
    }

    #[must_use]
    pub fn execution(&self) -> Execution {
        self.kind().execution()
    }

    /// Returns smaller tasks of growing size, from which the time of this one with `formula` can be extrapolated.
    /// Empty if only its own progress tells its time.
    #[must_use]
    pub fn samples(&self, formula: Formula) -> Vec<TaskSample> {
        self.kind().samples(formula)
    }

    /// Returns `None` if no other task's time says anything about this one's.
    #[must_use]
    pub fn extent(&self) -> Option<TaskExtent> {
        self.kind().extent()
    }

    /// The only worker that may compute the task, if it asks a worker about itself.
    #[must_use]
    pub fn addressee(&self) -> Option<NodeId> {
        self.kind().addressee()
    }

    /// The pieces that a worker needs before it can compute the task.
    #[must_use]
    pub fn pieces(&self) -> &[Digest] {
        self.kind().pieces()
    }

    /// The maximum size of a correct outcome. A larger outcome is wrong without a vote.
    #[must_use]
    pub fn outcome_bytes_max(&self) -> u64 {
        self.kind().outcome_bytes_max()
    }

    #[must_use]
    pub fn witness_bytes_max(&self) -> u64 {
        if self.kind().has_audited_chains() {
            CHAIN_WITNESS_BYTES_MAX
        } else {
            self.kind().witness_bytes_max()
        }
    }

    /// The expected duration, which determines how many tasks a worker is leased in advance. A heavy task
    /// takes a second or more.
    #[must_use]
    pub fn weight(&self) -> Weight {
        self.kind().weight()
    }

    /// Returns whether the task is one of many and quick to recompute, so that its outcome need not be
    /// retained for long.
    #[must_use]
    pub fn is_cheap_to_recompute(&self) -> bool {
        self.kind().is_cheap_to_recompute()
    }
}
