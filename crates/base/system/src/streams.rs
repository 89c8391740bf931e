//! Examines the standard streams, and prepares a thread to write to them.

use crate::native::streams as native;

/// Returns whether standard output and standard error are known to lead to the same terminal, pipe or file.
pub fn have_one_destination() -> bool {
    native::have_one_destination()
}

/// Keeps the writes of this thread from suspending or killing the process. On Unix, a terminal may suspend a writer in the
/// background, and a file that reaches the limit of its size kills the writer.
pub fn write_without_signals() {
    native::write_without_signals();
}
