//! What must hold between entries: the log is founded first, a job is taken before anything happens to it, a task is decided
//! once, by ballots that suffice, of workers that were let in as what they say they are, and only who dissented is
//! corrected, once.

use std::{
    collections::{BTreeMap, BTreeSet, btree_map::Entry as Place},
    sync::Arc,
};

use job::{
    JobSpec,
    plan::Plan,
    policy::{Policy, Ways},
};
use record::{
    agreed::AgreedValues,
    ledger::{Decided, Entry, Record, Submitted, may_follow},
    verdict::Verdict,
};
use wire::{
    ballot::{CountedBallot, SignedBallot},
    digest::Digest,
    identity::NodeId,
    names::{JobId, TaskId},
};

use super::{enrolled::Enrolled, standing::Standings};

/// What the entries so far say, and how many of each kind there are.
#[derive(Debug, Default)]
pub(super) struct Rules {
    at_ms: u64,
    entries: u64,
    enrolled: Enrolled,
    standings: Standings,
    agreed: AgreedValues,
    jobs: BTreeMap<JobId, JobSoFar>,
    pub(super) accepted: u64,
    pub(super) undecided: u64,
    pub(super) failed: u64,
    pub(super) corrections: u64,
}

#[derive(Debug)]
struct JobSoFar {
    policy: Policy,
    /// Its tasks, until it is over, where winners are to differ in how they computed.
    plan: Option<Plan>,
    /// The decided tasks, each with its id and what was accepted.
    decided: BTreeMap<u64, (TaskId, Option<Digest>)>,
    /// Those who dissented, and whether they were corrected.
    dissenters: BTreeMap<(u64, NodeId), bool>,
    over: bool,
    /// Whether its value and its expression file were removed.
    forgotten: bool,
    positions: u64,
}

impl Rules {
    /// How many jobs there are.
    pub(super) fn jobs(&self) -> usize {
        self.jobs.len()
    }

    /// How many entries are about jobs.
    pub(super) fn job_entries(&self) -> u64 {
        self.jobs.values().map(|job| job.positions).sum()
    }

    /// What was found about each job: how many entries, and whether it is over.
    pub(super) fn rows(&self) -> impl Iterator<Item = (JobId, u64, bool)> {
        self.jobs.iter().map(|(job, so_far)| (*job, so_far.positions, so_far.over))
    }

    /// Whether the value of a job was removed, and its expression file may be.
    pub(super) fn is_forgotten(&self, job: JobId) -> bool {
        self.jobs.get(&job).is_some_and(|job| job.forgotten)
    }

    /// The number, from 0, of the entry that was taken last among those of its job.
    pub(super) fn number_in_job(&self, job: JobId) -> Option<u64> {
        self.jobs.get(&job)?.positions.checked_sub(1)
    }

    /// Takes the next entry; says what is wrong with it.
    pub(super) fn take(&mut self, entry: &Entry) -> Vec<String> {
        let mut faults = Vec::new();
        if !may_follow(self.at_ms, entry.at_ms) {
            faults.push("its time is before that of the entry above".to_owned());
        }
        self.at_ms = entry.at_ms;
        let is_founding = matches!(entry.record, Record::Founded { .. });
        if is_founding != (self.entries == 0) {
            faults.push("a ledger is founded by its first entry, and by no other".to_owned());
        }
        self.entries += 1;
        self.enrolled.take(&entry.record, &mut faults);
        self.standings.take(&entry.record, &mut faults);
        if let Record::Submitted(submitted) = &entry.record {
            self.submitted(submitted, &mut faults);
        }
        if let Record::Agreed(agreed) = &entry.record
            && let Err(error) = self.agreed.take(agreed, self.entries - 1, entry.at_ms)
        {
            faults.push(format!("a value is agreed on that could not be: {error}"));
        }
        if let Record::Forgotten { job, .. } = &entry.record {
            match self.jobs.get_mut(job) {
                Some(so_far) if so_far.over && !so_far.forgotten => so_far.forgotten = true,
                _ => faults.push(format!(
                    "the value of job {job} is removed, and that job was not over, or it was removed before"
                )),
            }
        }
        if let Some(job) = entry.record.job() {
            match self.jobs.get_mut(&job) {
                Some(so_far) => so_far.positions += 1,
                None => faults.push(format!("it is about job {job}, which was not submitted")),
            }
        }
        self.in_job(&entry.record, &mut faults);
        faults
    }

    fn submitted(&mut self, submitted: &Submitted, faults: &mut Vec<String>) {
        if !submitted.is_sound() {
            faults.push(format!("the id of job {} is not that of its text, file and nonce", submitted.job));
        }
        // The text needs its expression file for a plan, and none for its policy.
        if JobSpec::parse_recorded(&submitted.text).is_ok_and(|spec| !spec.policy.allows(&submitted.policy)) {
            faults.push("the policy is not the one that the job's text asks for".to_owned());
        }
        let so_far = JobSoFar {
            policy: submitted.policy.clone(),
            plan: None,
            decided: BTreeMap::new(),
            dissenters: BTreeMap::new(),
            over: false,
            forgotten: false,
            positions: 0,
        };
        match self.jobs.entry(submitted.job) {
            Place::Occupied(_) => faults.push(format!("job {} was submitted before", submitted.job)),
            Place::Vacant(place) => {
                place.insert(so_far);
            }
        }
    }

    /// Plans a job that was submitted, if the rule of its vote depends on that; `file` are the expressions that it names.
    pub(super) fn plan(&mut self, submitted: &Submitted, file: Option<&[u8]>) {
        if !submitted.policy.rests_on_ways() {
            return;
        }
        let file = file.and_then(|bytes| str::from_utf8(bytes).ok()).map(Arc::from);
        if let Some(so_far) = self.jobs.get_mut(&submitted.job) {
            so_far.plan = submitted.plan(file).ok().map(|(_, plan)| plan);
        }
    }

    fn in_job(&mut self, record: &Record, faults: &mut Vec<String>) {
        let Some(so_far) = record.job().and_then(|job| self.jobs.get_mut(&job)) else { return };
        match record {
            Record::Decided(decided) => {
                match &decided.verdict {
                    Verdict::Accepted(_) => self.accepted += 1,
                    Verdict::Undecided => self.undecided += 1,
                    Verdict::Failed(_) => self.failed += 1,
                }
                so_far.decided(decided, faults);
            }
            Record::Late(counted) => so_far.late(counted, faults),
            Record::Corrected { index, worker, accepted, .. } => {
                self.corrections += 1;
                let is_accepted =
                    so_far.decided.get(index).is_some_and(|(_, digest)| *digest == Some(*accepted));
                let dissenter = so_far.dissenters.get_mut(&(*index, *worker)).filter(|_| is_accepted);
                let worker = worker.short();
                match dissenter.map(|is_corrected| std::mem::replace(is_corrected, true)) {
                    Some(false) => {}
                    Some(true) => {
                        faults.push(format!("worker {worker} was corrected on task {index} before"));
                    }
                    None => faults.push(format!(
                        "worker {worker} is corrected on task {index} and did not dissent there"
                    )),
                }
            }
            Record::Over { state, .. } => {
                if !state.is_over() {
                    faults.push("a job is over in a state that is none of an end".to_owned());
                }
                so_far.plan = None;
                if std::mem::replace(&mut so_far.over, true) {
                    faults.push("the job was over before".to_owned());
                }
            }
            Record::Founded { .. }
            | Record::Enrolled(_)
            | Record::Submitted(_)
            | Record::Revoked { .. }
            | Record::ClientEnrolled { .. }
            | Record::Removed { .. }
            | Record::Quarantined(_)
            | Record::Readmitted { .. }
            | Record::Forgotten { .. }
            | Record::Agreed(_)
            | Record::Noted { .. }
            | Record::Tested(_)
            | Record::Located(_)
            | Record::SealBroken(_) => {}
        }
    }
}

impl JobSoFar {
    fn decided(&mut self, decided: &Decided, faults: &mut Vec<String>) {
        let accepted = match decided.verdict {
            Verdict::Accepted(digest) => Some(digest),
            Verdict::Undecided | Verdict::Failed(_) => None,
        };
        if self.decided.insert(decided.index, (decided.task, accepted)).is_some() {
            faults.push(format!("task {} was decided before", decided.index));
        }
        if self.over {
            faults.push(format!("task {} is decided after its job was over", decided.index));
        }
        let about_it = |signed: &SignedBallot| {
            let replica = signed.ballot.replica;
            (replica.job, replica.index, replica.task) == (decided.job, decided.index, decided.task)
        };
        let counted = decided.ballots.iter().chain(&decided.audits).map(|counted| &counted.ballot);
        if !counted.chain(decided.equivocations.iter().flatten()).all(about_it) {
            faults.push(format!("a ballot is not about task {}", decided.index));
        }
        let workers: Vec<NodeId> =
            decided.ballots.iter().map(|counted| counted.ballot.ballot.worker).collect();
        if !workers.is_sorted_by(|before, after| before < after) {
            faults.push("the ballots are not in the order of their workers' keys, each once".to_owned());
        }
        let ballots = || decided.ballots.iter().map(|counted| &counted.ballot.ballot);
        let audits = || decided.audits.iter().map(|counted| &counted.ballot.ballot);
        let numbers: BTreeSet<u32> = ballots().chain(audits()).map(|ballot| ballot.replica.number).collect();
        if numbers.len() < decided.ballots.len() + decided.audits.len() {
            faults.push("two ballots are for the same replica".to_owned());
        }
        let digests: BTreeSet<Digest> = ballots().map(|ballot| ballot.digest).collect();
        let is_rejected = audits().any(|ballot| !ballot.is_for_its_outcome());
        if ballots().any(|ballot| ballot.audit.is_some()) || audits().any(|ballot| ballot.audit.is_none()) {
            faults.push("an audit is among the ballots, or a ballot among the audits".to_owned());
        }
        match (digests.len() > 1 || is_rejected, decided.disputed) {
            (true, false) => {
                faults.push("ballots differ, and the verdict does not call that a dispute".to_owned());
            }
            (false, true) if decided.equivocations.is_empty() => {
                faults.push("nobody contradicts anybody, and the verdict calls that a dispute".to_owned());
            }
            _ => {}
        }
        if let Some(accepted) = accepted {
            self.suffices(decided, accepted, faults);
            let against = decided.ballots.iter().map(|counted| &counted.ballot.ballot);
            let against = against.filter(|ballot| ballot.digest != accepted);
            self.dissenters.extend(against.map(|ballot| ((decided.index, ballot.worker), false)));
        }
        check_accusations(decided, faults);
    }

    /// The rule of the vote. Where nobody can tell any more how a task could be computed, its winners need not differ in that.
    fn suffices(&self, decided: &Decided, accepted: Digest, faults: &mut Vec<String>) {
        if decided.quorum < self.policy.quorum {
            let (quorum, asked) = (decided.quorum, self.policy.quorum);
            faults.push(format!(
                "the verdict took a quorum of {quorum}, and the job's policy asks for {asked}"
            ));
        }
        let task = self.plan.as_ref().and_then(|plan| plan.task(decided.index));
        let bar = decided.bar(&self.policy, task.map_or(Ways::ONE, |task| task.ways()));
        let ballots = decided.ballots.iter().map(|counted| &counted.ballot.ballot);
        let audits = decided.audits.iter().map(|counted| &counted.ballot.ballot);
        if let Err(shortfall) = bar.winners(&accepted, ballots, audits, 0) {
            faults.push(shortfall.to_string());
        }
    }

    fn late(&mut self, counted: &CountedBallot, faults: &mut Vec<String>) {
        let ballot = &counted.ballot.ballot;
        let index = ballot.replica.index;
        match self.decided.get(&index) {
            None => faults.push(format!("a ballot is late for task {index}, which is not decided")),
            Some((task, _)) if *task != ballot.replica.task => {
                faults.push(format!("a late ballot is not about task {index}"));
            }
            Some((_, Some(accepted))) if *accepted != ballot.digest && ballot.audit.is_none() => {
                self.dissenters.entry((index, ballot.worker)).or_insert(false);
            }
            Some(_) => {}
        }
    }
}

/// Whoever contradicts itself is accused once, and has no vote.
fn check_accusations(decided: &Decided, faults: &mut Vec<String>) {
    let mut voters: BTreeSet<NodeId> =
        decided.ballots.iter().map(|counted| counted.ballot.ballot.worker).collect();
    for [first, second] in &decided.equivocations {
        let (first, second) = (&first.ballot, &second.ballot);
        let same = (first.worker, first.replica) == (second.worker, second.replica);
        if !same || first.digest == second.digest {
            faults.push("an equivocation is not two ballots of one worker for one replica".to_owned());
        }
        if !voters.insert(first.worker) {
            let worker = first.worker.short();
            faults.push(format!("worker {worker} equivocated, and is accused before or has a vote"));
        }
    }
}
