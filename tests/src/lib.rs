//! The harness of the end-to-end tests, which runs the real executables as processes.
//!
//! Nothing here sleeps. A test waits, always with a timeout, for a line of output, for a process to exit, or
//! for a command's response. Every process that a test starts is killed when its handle is dropped.

pub mod cluster;
pub mod digit_layouts;
pub mod executables;
pub mod group;
pub mod linearizability;
#[cfg(target_os = "linux")]
pub mod logind;
pub mod network;
pub mod partition;
pub mod peers;
pub mod poll;
pub mod process;
pub mod proxy;
pub mod relay;
pub mod slow_wire;
