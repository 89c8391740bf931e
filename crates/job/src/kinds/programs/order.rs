//! What a sandbox is asked to do, and what it answers. A sandbox is a program of its own, which reads orders from its standard input.

use serde::{Deserialize, Serialize};
use wire::digest::Digest;

use super::{Bounds, Run};

/// By which rules programs run: what they find, what an instruction counts, where they are ended. A task names its version, and
/// runs only where that is known.
pub const RULES: u32 = 1;

/// Runs of one program.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Order {
    /// The digest of the program.
    pub digest: Digest,
    /// The program, unless the sandbox has it already.
    pub program: Option<Module>,
    pub bounds: Bounds,
    /// An order without runs is answered with [`Answer::Compiled`].
    pub runs: Vec<Input>,
}

/// A program as a sandbox receives it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Module {
    /// WebAssembly, binary or text.
    Source(#[serde(with = "serde_bytes")] Vec<u8>),
    /// The bytes of [`Answer::Compiled`]. They are machine code and run unchecked, so they must never come from a job or a peer.
    Compiled(#[serde(with = "serde_bytes")] Vec<u8>),
}

/// What one run is given.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Input {
    pub arguments: Vec<String>,
    /// What it reads from its standard input.
    #[serde(with = "serde_bytes")]
    pub input: Vec<u8>,
    /// From what its random numbers are made.
    pub seed: [u8; 32],
}

/// What came of an [`Order`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Answer {
    /// All of its runs, in order.
    Done(Vec<Told>),
    /// This machine cannot run them, or the program is none; and why, in a sentence.
    Failed(String),
    /// The compiled program, for the worker's other sandboxes.
    Compiled(#[serde(with = "serde_bytes")] Vec<u8>),
}

/// A run, and what is told of it beside what counts.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Told {
    pub run: Run,
    /// How many instructions it took.
    pub instructions: u64,
    /// The end of what it wrote to its standard error.
    #[serde(with = "serde_bytes")]
    pub errors: Vec<u8>,
}
