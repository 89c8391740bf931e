//! Asks a Mac's own programs about its hardware. On Linux there is no answer, because callers read `/proc` and `/sys`.

use std::process::Command;

pub(crate) fn processor_model() -> Option<String> {
    output("/usr/sbin/sysctl", &["-n", "machdep.cpu.brand_string"])
}

pub(crate) fn boot_id() -> Option<String> {
    output("/usr/sbin/sysctl", &["-n", "kern.bootsessionuuid"])
}

pub(crate) fn firmware_id() -> Option<String> {
    let platform = output("/usr/sbin/ioreg", &["-rd1", "-c", "IOPlatformExpertDevice"])?;
    platform.lines().find(|line| line.contains("IOPlatformUUID")).map(str::to_owned)
}

/// Returns what the program prints, without the white space around it, unless that is empty.
fn output(program: &str, arguments: &[&str]) -> Option<String> {
    if !cfg!(target_os = "macos") {
        return None;
    }
    let output = Command::new(program).args(arguments).output().ok()?;
    let text = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    (!text.is_empty()).then_some(text)
}
