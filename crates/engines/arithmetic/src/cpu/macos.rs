//! Asks a Mac's own programs about its hardware, because it has no `/proc`. On other systems there is no answer.

use std::process::Command;

/// Returns the value of a kernel variable.
#[must_use]
pub fn sysctl(name: &str) -> Option<String> {
    output("/usr/sbin/sysctl", &["-n", name])
}

/// Returns what the program prints, without the white space around it, unless that is empty.
#[must_use]
pub fn output(program: &str, arguments: &[&str]) -> Option<String> {
    if !cfg!(target_os = "macos") {
        return None;
    }
    let output = Command::new(program).args(arguments).output().ok()?;
    let text = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    (!text.is_empty()).then_some(text)
}
