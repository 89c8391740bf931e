//! Tells which cores this process may use, and keeps threads on them.

mod affinity;
pub mod cgroups;
pub mod cores;
