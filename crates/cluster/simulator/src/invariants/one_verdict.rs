//! Checks that each task is decided, logged and announced at most once, across all crashes.

use record::verdict::Verdict;

use super::{ObservedTask, SimTaskKey, Violation};

const INVARIANT: &str = "one verdict per task";

pub(super) fn check_written(
    task: SimTaskKey,
    record: &ObservedTask,
    verdict: &Verdict,
) -> Result<(), Violation> {
    match record.verdict() {
        None => Ok(()),
        Some(before) => Err(duplicate_verdict(task, before, verdict, "decided")),
    }
}

pub(super) fn check_announced(
    task: SimTaskKey,
    record: &ObservedTask,
    verdict: &Verdict,
) -> Result<(), Violation> {
    match &record.announced {
        None => Ok(()),
        Some(before) => Err(duplicate_verdict(task, before, verdict, "announced")),
    }
}

pub(super) fn check_synced(
    task: SimTaskKey,
    record: &ObservedTask,
    verdict: &Verdict,
) -> Result<(), Violation> {
    match &record.durable {
        None => Ok(()),
        Some(before) => Err(duplicate_verdict(task, before, verdict, "in the log")),
    }
}

fn duplicate_verdict(task: SimTaskKey, before: &Verdict, verdict: &Verdict, how: &str) -> Violation {
    let detail = format!("task {} was {before:?} and is {how} again as {verdict:?}", task.index);
    Violation { invariant: INVARIANT, detail }
}
