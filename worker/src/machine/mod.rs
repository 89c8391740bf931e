//! Describes what this machine has for computing tasks: GPUs and memory.

pub mod gpus;
pub mod memory;
