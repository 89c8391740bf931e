//! Tells this CPU's name, and which vector instructions it has.

#[cfg(target_arch = "x86_64")]
pub mod features;
mod name;

pub use name::cpu_name;
