//! Asks the system about this machine.

pub use crate::memory_figures::{MachineMemory, MemoryBound};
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

/// Measures the memory of a Mac or a Windows PC. Linux has further limits, which the worker reads itself.
pub fn memory() -> Option<MachineMemory> {
    native::process::memory()
}
