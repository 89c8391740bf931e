//! Describes the failure that a worker reports when a task exceeds its memory. The task itself is not at fault: a
//! worker with more memory can compute it.

use std::fmt;

/// The error for a task that needs more memory than the worker has.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("it needs {} of memory and this worker has {}", Size(*needed_bytes), Size(*available_bytes))]
pub struct TooLarge {
    /// The most memory that the task may use.
    pub needed_bytes: u64,
    /// The memory available for tasks when the worker is idle.
    pub available_bytes: u64,
}

/// The error for a task with a number that is too long for GMP on the worker's system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error(
    "one of its numbers needs {}, and on Windows a number holds at most {}; use Linux or macOS, or fewer digits",
    Size(bits.div_ceil(8)),
    Size(bits_max / 8)
)]
pub struct NumberTooLong {
    pub bits: u64,
    pub bits_max: u64,
}

/// Displays a number of bytes in MB or GB, rounded up.
struct Size(u64);

impl fmt::Display for Size {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        const MEGABYTE: u64 = 1_000_000;
        let megabytes = self.0.div_ceil(MEGABYTE);
        if megabytes < 1000 {
            return write!(f, "{megabytes} MB");
        }
        let tenths = self.0.div_ceil(100 * MEGABYTE);
        write!(f, "{}.{} GB", tenths / 10, tenths % 10)
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{history::refusal_from_sentence, refusal::RefusalCode};

    #[test]
    fn the_message_is_recognised_without_its_code() {
        let reason = TooLarge { needed_bytes: 1_870_000_000, available_bytes: 45_000_000 }.to_string();
        assert_eq!(reason, "it needs 1.9 GB of memory and this worker has 45 MB");
        assert_eq!(refusal_from_sentence(reason).code, RefusalCode::InsufficientMemory);
        assert_eq!(refusal_from_sentence("the computation panicked".to_owned()).code, RefusalCode::Other);
    }
}
