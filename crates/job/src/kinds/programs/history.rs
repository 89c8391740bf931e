//! Plans the jobs of earlier versions as they were planned then, and lets older workers run what they can.
//!
//! Version 2 of the sandbox rules added data files, inputs in pieces, chains and `prepare`. Version 2 of answers raised
//! the default of `instructions`, and made `prepare` run.

use super::{Bounds, Code, LongFiles, ProgramFiles, RunLayout, SANDBOX_RULES};
use crate::answers::Version;

/// The default of `instructions` in version 1 of answers.
const FIRST_INSTRUCTIONS_DEFAULT: u64 = 10_000_000_000;

pub(super) fn instructions_default(answers: Version) -> u64 {
    if answers.is_first() { FIRST_INSTRUCTIONS_DEFAULT } else { Bounds::default().instructions }
}

/// Returns the lowest version of the sandbox rules that has all that a job needs.
pub(super) fn rules_needed(files: &ProgramFiles, layout: RunLayout, answers: Version) -> u32 {
    let prepares =
        !answers.is_first() && [files.program()].into_iter().chain(files.check()).any(Code::may_prepare);
    let is_plain = !prepares && !layout.is_chain && *files.long() == LongFiles::default();
    if is_plain { 1 } else { SANDBOX_RULES }
}
