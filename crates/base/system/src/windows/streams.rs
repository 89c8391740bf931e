//! Recognises the console. A process has at most one, and a write raises no signal.

use std::io::{self, IsTerminal as _};

pub(crate) fn have_one_destination() -> bool {
    io::stdout().is_terminal() && io::stderr().is_terminal()
}

pub(crate) fn write_without_signals() {}
