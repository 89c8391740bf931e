//! Asks the system about this machine.

use std::process::Command;

use sysinfo::{Product, System};

use crate::native;

pub fn host_name() -> Option<String> {
    System::host_name().ok()
}

/// Returns the processor's model on a Mac or a Windows PC. sysinfo would first open the performance counters of Windows.
pub fn processor_model() -> Option<String> {
    #[cfg(all(windows, target_arch = "x86_64"))]
    {
        const BRAND_LEAVES: [u32; 3] = [0x8000_0002, 0x8000_0003, 0x8000_0004];
        let leaves = BRAND_LEAVES.map(std::arch::x86_64::__cpuid);
        let words = leaves.iter().flat_map(|leaf| [leaf.eax, leaf.ebx, leaf.ecx, leaf.edx]);
        String::from_utf8(words.flat_map(u32::to_le_bytes).take_while(|byte| *byte != 0).collect()).ok()
    }
    #[cfg(not(all(windows, target_arch = "x86_64")))]
    output_on_mac("/usr/sbin/sysctl", &["-n", "machdep.cpu.brand_string"])
}

/// Returns what tells a Mac or a Windows PC from a clone of its disk. On Linux only root may read the firmware's UUID.
pub fn firmware_id() -> Option<String> {
    if cfg!(windows) {
        // Some boards all have the same UUID.
        return Some(format!("{} {}", Product::uuid().ok()?, host_name()?));
    }
    let platform = output_on_mac("/usr/sbin/ioreg", &["-rd1", "-c", "IOPlatformExpertDevice"])?;
    platform.lines().find(|line| line.contains("IOPlatformUUID")).map(str::to_owned)
}

/// Returns the random id that a Mac draws at each boot.
pub fn mac_boot_id() -> Option<String> {
    output_on_mac("/usr/sbin/sysctl", &["-n", "kern.bootsessionuuid"])
}

/// Returns what the program prints, without the white space around it, unless that is empty.
fn output_on_mac(program: &str, arguments: &[&str]) -> Option<String> {
    if !cfg!(target_os = "macos") {
        return None;
    }
    let output = Command::new(program).args(arguments).output().ok()?;
    let text = String::from_utf8_lossy(&output.stdout).trim().to_owned();
    (!text.is_empty()).then_some(text)
}

/// The usage of a limited kind of memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct MemoryBound {
    /// The bytes still available.
    pub free: u64,
    /// The bytes that this process uses.
    pub own: u64,
}

/// Returns the one limit on memory that macOS and Windows have. Linux has several, which the worker reads itself.
///
/// macOS offers all installed memory, because it compresses and swaps out what others use. Windows offers what it can
/// still commit, and fails an allocation beyond that.
pub fn memory() -> Option<MemoryBound> {
    native::process::free_and_own_bytes().map(|(free, own)| MemoryBound { free, own })
}
