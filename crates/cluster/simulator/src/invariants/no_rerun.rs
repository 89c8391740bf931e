//! Checks that a decided task is leased again only while the coordinator lacks its accepted outcome. A task
//! that ended without an accepted value is never leased again.

use record::verdict::Verdict;
use wire::ballot::ReplicaId;

use super::{SimTaskKey, Violation, WorldHistory};

pub(super) fn check(history: &WorldHistory, replica: &ReplicaId) -> Result<(), Violation> {
    let Some(seen) = history.task(SimTaskKey::of(replica)) else { return Ok(()) };
    let index = replica.index;
    let detail = match seen.verdict() {
        Some(Verdict::Accepted(_)) if seen.held => {
            format!("task {index} is leased again although it is accepted and its outcome is held")
        }
        Some(ended @ (Verdict::Undecided | Verdict::Failed(_))) => {
            format!("task {index} is leased again although it ended {ended:?}")
        }
        _ => return Ok(()),
    };
    Err(Violation { invariant: "what is decided is not computed again", detail })
}
