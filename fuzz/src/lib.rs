//! Defines fuzz targets for every decoder and parser that reads untrusted input from a peer, a file or a
//! user.
//!
//! A [`FuzzTarget`] is a function of bytes, with seeds from the project's encoders and a memory bound. The same
//! targets run as ordinary tests (`fuzz/tests/`), which mutate the seeds with [`mutation::Mutator`], and
//! under libFuzzer (`fuzz/libfuzzer/`). A target panics if an invariant is violated. For example, a canonical
//! encoding must decode and encode to the same bytes.
#![forbid(unsafe_code)]

pub mod mutation;
pub mod seeds;
pub mod targets;

mod memory;

pub use memory::MemoryBound;

/// The maximum input size: one frame with its length prefix. Longer inputs would exercise the same decoder
/// code.
pub const INPUT_BYTES_MAX: usize = wire::limits::FRAME_BYTES_MAX + transport::frame::LENGTH_BYTES;

/// The result of feeding an input to a target.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FuzzResult {
    Valid,
    /// The input was rejected with a displayable error.
    Refused,
}

/// A decoder or parser to fuzz.
#[derive(Debug, Clone, Copy)]
pub struct FuzzTarget {
    /// Also the name of the target's libFuzzer binary.
    pub name: &'static str,
    /// Processes one input, and panics if an invariant is violated.
    pub read: fn(&[u8]) -> FuzzResult,
    /// Returns the seed inputs, all of which are valid.
    pub seeds: fn() -> Vec<Vec<u8>>,
    /// The peak memory that one input may use.
    pub memory: MemoryBound,
}

#[must_use]
pub fn target(name: &str) -> Option<&'static FuzzTarget> {
    targets::ALL.iter().find(|target| target.name == name)
}
