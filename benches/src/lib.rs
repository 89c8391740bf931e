//! Provides the shared parts of the benchmarks: runs competing implementations (contenders) alternately, each
//! in its own process, and computes medians and ratios of their times.
//!
//! Contenders alternate because a machine's speed drifts, so only times from the same round are comparable.
//! Each has its own process so that peak memory can be attributed to it.

pub mod arguments;
pub mod cluster;
pub mod contender;
pub mod executable;
pub mod gateway;
pub mod meter;
pub mod timing;
