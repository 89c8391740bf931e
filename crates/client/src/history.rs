//! Copes with the coordinators of earlier releases.
//!
//! Such a coordinator ends the stream of a request that it does not know, without a response. That concerns disk usage,
//! health, members, a job's text, open votes, the ledger's head, its listing and its archive, and the log of a standby.
//! It also writes a job's report itself, and sends it in place of the entries.

use job::{answers::Version, plan::Plan};

use crate::exit::CommandError;

/// Returns the version of a job on a coordinator that names none in its results. Such a coordinator has no scans.
pub(crate) fn unnamed_version(own: &Plan) -> Version {
    if own.answer_version().has_scans() { Version::BEFORE_SCANS } else { own.answer_version() }
}

/// Returns the error for a stream that ends without a response.
pub(crate) fn unknown_request() -> CommandError {
    let reason =
        "the coordinator does not know this request: its version is older; upgrade it to this version";
    CommandError::Refused(reason.to_owned())
}

/// Explains the refusal of a job that this client has found valid, if the coordinator does not know its words.
pub(crate) fn explain_refusal(error: CommandError) -> CommandError {
    match error {
        CommandError::Refused(reason)
            if reason.contains("not an expression") || reason.contains("unknown key") =>
        {
            let advice = "this version takes the job, so the coordinator's is older; upgrade it";
            CommandError::Refused(format!("{reason}\n{advice}"))
        }
        other => other,
    }
}
