//! Holds what version 0.2 read into the text of a job file. Nothing here changes.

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
