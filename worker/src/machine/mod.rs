//! Describes what this machine has for computing tasks: cores, GPUs and memory, and what tells it from others.

pub(crate) mod at_work;
pub mod awake;
pub mod card_records;
pub mod card_signs;
pub(crate) mod confinement;
pub(crate) mod core_stay;
pub mod gpus;
pub mod identity;
pub mod memory;
mod memory_limits;
pub(crate) mod process_limits;
pub mod scan_memory;

/// The stack of a thread that only looks after small files. The default would take 2 MiB of a limited address space.
pub const SMALL_STACK_BYTES: usize = 256 * 1024;
