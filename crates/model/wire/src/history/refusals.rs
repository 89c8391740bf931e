//! Finds the codes of the refusals of versions up to 0.3, which send only a sentence.
//!
//! Those versions also recognise these two sentences in what later versions send, so both keep their wording.

use crate::refusal::{Refusal, RefusalCode};

/// Returns the refusal that a sentence without a code stands for.
#[must_use]
pub fn refusal_from_sentence(reason: String) -> Refusal {
    let code = if reason.starts_with("it needs ") && reason.contains(" of memory and this worker has ") {
        RefusalCode::InsufficientMemory
    } else if reason.starts_with("nothing was agreed on for `") {
        RefusalCode::NoValue
    } else {
        RefusalCode::Other
    };
    Refusal { code, reason }
}
