//! Reads the text of a job file as earlier releases did. Nothing here changes.

use std::sync::Arc;

use wire::history::RETIRED_KEYS;

use crate::{answers::Version, file::JobFileErrors, plan::Plan, spec::JobSpec};

/// Version 0.2 has no mark for a question. It takes every job file with this start for one.
const QUESTION_START: &str = "name = \"ask\"\nkind = \"expressions\"\n\n[expressions]\ncheck = [";

/// Returns whether a submission that does not say what it is, is a question.
#[must_use]
pub fn reads_as_question(text: &str) -> bool {
    text.starts_with(QUESTION_START)
}

/// Returns a job file that means the same as `text`, and that version 0.2 does not take for a question. A job with
/// this text also needs no mark in its entry, so that version reads its ledger and its certificate.
#[must_use]
pub fn unlike_a_question(text: String) -> String {
    if reads_as_question(&text) { text.replacen('\n', " \n", 1) } else { text }
}

/// Plans a new job for peers that know no later version of answers than `known`. Returns `None` if they plan it as
/// this release does, or refuse it or a part of it that this release takes.
#[must_use]
pub fn plan_for_version(spec: &JobSpec, file: Option<Arc<str>>, known: Version) -> Option<Plan> {
    let plan = Plan::with_version(spec, file, spec.work.kind().earlier_version(known)?).ok()?;
    (!plan.needs_later_version()).then_some(plan)
}

impl JobSpec {
    /// Parses a job file from a ledger or a certificate, which an earlier release may have accepted.
    ///
    /// # Errors
    /// As [`JobSpec::parse`], except that retired keys and ambiguous expressions are accepted.
    pub fn parse_recorded(text: &str) -> Result<Self, JobFileErrors> {
        Self::read(text, true)
    }

    /// Returns a warning that explains what replaces the retired keys of a valid job file, if it has any.
    #[must_use]
    pub fn retirement_warning(text: &str) -> Option<String> {
        // Most files have no such word, and need no second parse.
        if !RETIRED_KEYS.iter().any(|key| text.contains(key)) {
            return None;
        }
        Self::parse_recorded(text).ok()?.policy.retirement_warning()
    }
}
