//! Checks that an accepted value has ballots from a quorum of distinct workers, more than half of all counted
//! and outstanding ballots, and the required spread. Its certificate must show the same ballots.
//!
//! This also holds beyond the fault bound: too many liars may win, but never without the votes.

use std::collections::BTreeSet;

use job::policy::Electorate;
use record::{ledger::Decided, verdict::Verdict};
use vote::{Machine, tally::Tally};
use wire::domain::Axis;

use super::{ObservedTask, SimTaskKey, Violation, audits};
use crate::scenario::Scenario;

const INVARIANT: &str = "quorum and majority";

pub(super) fn check(
    task: SimTaskKey,
    record: &ObservedTask,
    decided: &Decided,
    scenario: &Scenario,
    machine: &Machine,
) -> Result<(), Violation> {
    let Verdict::Accepted(accepted) = &decided.verdict else { return Ok(()) };
    let index = task.index;
    // The history has at most one ballot per worker.
    let agreeing = || record.ballots().filter(|(_, digest)| digest == accepted).map(|(worker, _)| worker);
    let votes = agreeing().count();
    let all = record.ballots().count();
    let quorum = scenario.policy.quorum as usize;
    let fail = |detail: String| Err(Violation { invariant: INVARIANT, detail });
    let trial = audits::AuditRecount::of(record, accepted, scenario);
    if let Some(trial) = &trial {
        trial.check(index, quorum)?;
    }
    // If one worker computes alone, or a prover was struck out, the audits justify the verdict and no
    // majority is needed.
    let needs_majority = trial.as_ref().is_none_or(|trial| trial.needs_majority);
    if needs_majority && votes < quorum {
        return fail(format!("task {index} is accepted with {votes} ballots, and the quorum is {quorum}"));
    }
    let tally = machine.job(task.job).and_then(|job| job.tally(index));
    // A replica that recomputes the outcome after the verdict does not affect the vote. Replicas that share a seat
    // cast one ballot.
    let computing = |tally: &Tally| {
        let replicas = tally.outstanding().filter(|(_, issued)| issued.audit.is_none());
        replicas.map(|(_, issued)| issued.seat).collect::<BTreeSet<_>>().len()
    };
    let outstanding = tally.filter(|tally| tally.is_open()).map_or(0, computing);
    if needs_majority && 2 * votes <= all + outstanding {
        let detail = format!(
            "task {index} is accepted with {votes} of {all} ballots, and {outstanding} may still come"
        );
        return fail(detail);
    }
    if scenario.policy.electorate == Electorate::Sample && scenario.policy.distinct.contains(&Axis::Operator)
    {
        let signers: BTreeSet<u32> = match &trial {
            Some(trial) if !needs_majority => trial.signers.clone(),
            _ => agreeing().collect(),
        };
        let operators: BTreeSet<&str> = signers
            .into_iter()
            .filter_map(|worker| scenario.members.get(worker as usize))
            .map(|member| member.operator.as_str())
            .collect();
        if operators.len() < quorum {
            let count = operators.len();
            return fail(format!("task {index} is accepted by {count} operators, and {quorum} are required"));
        }
    }
    let written = decided.ballots.len();
    if written != all {
        return fail(format!("the log has {written} ballots on task {index}, and {all} were counted"));
    }
    let written = decided.audits.len();
    let observed = record.findings().len();
    if written != observed {
        return fail(format!("the log has {written} audits on task {index}, and {observed} were counted"));
    }
    // Inspect the certificate's ballots in the tally, without building the certificate.
    let Some((tally, decision)) = tally.and_then(|tally| Some((tally, tally.decision()?))) else {
        return fail(format!("task {index} is accepted without a certificate"));
    };
    let winning = tally.timely().filter(|signed| signed.ballot.digest == decision.accepted).count();
    let dissenting = tally.timely().count() - winning;
    if decision.accepted != *accepted || winning != votes || winning + dissenting != all {
        return fail(format!(
            "the certificate of task {index} has {winning} ballots for and {dissenting} against; {votes} of {all} were \
             cast for the accepted value"
        ));
    }
    Ok(())
}
