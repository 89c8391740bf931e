//! Asks the system about this machine.

use crate::native;

pub fn host_name() -> Option<String> {
    sysinfo::System::host_name().ok()
}

/// Returns the processor's model on a Mac or a Windows PC.
pub fn processor_model() -> Option<String> {
    native::machine::processor_model()
}

/// Returns what tells a Mac or a Windows PC from a clone of its disk. On Linux only root may read the firmware's UUID.
pub fn firmware_id() -> Option<String> {
    native::machine::firmware_id()
}

/// Returns the random id that a Mac draws at each boot.
pub fn mac_boot_id() -> Option<String> {
    native::machine::boot_id()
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
