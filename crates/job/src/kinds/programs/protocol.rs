//! Defines the requests that a worker sends to a sandbox, and the responses. A sandbox is a separate process
//! that reads requests from its standard input.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use wire::digest::Digest;

use super::{Bounds, Run};
use crate::capability::{Capability, SANDBOX};

/// The newest version of the sandbox rules: the environment that a program sees, the cost of each instruction and
/// the points at which a run is stopped. A task names its version and runs only on workers that support it.
pub const SANDBOX_RULES: u32 = 2;

/// The capability to run programs under a version of these rules.
pub static CAPABILITY: Capability =
    Capability { name: "programs", newest: SANDBOX_RULES, switch: Some(&SANDBOX) };

/// A request to execute runs of one program.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct SandboxRequest {
    /// The digest of the program.
    pub digest: Digest,
    /// `None` if the sandbox already has the program.
    pub program: Option<ProgramImage>,
    pub bounds: Bounds,
    /// If empty, the response is [`SandboxResponse::Compiled`].
    pub runs: Vec<RunInput>,
    pub data: Vec<DataFile>,
}

/// A read-only file in the program's `/data`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataFile {
    pub name: String,
    /// Where each of its pieces is on this machine.
    pub extents: Vec<FileExtent>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileExtent {
    pub path: PathBuf,
    pub offset: u64,
    pub length_bytes: usize,
}

/// A program as a sandbox receives it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum ProgramImage {
    /// WebAssembly, binary or text.
    Source(#[serde(with = "serde_bytes")] Vec<u8>),
    /// The bytes of [`SandboxResponse::Compiled`]. They are machine code and run unchecked, so they must
    /// never come from a job or a peer.
    Compiled(#[serde(with = "serde_bytes")] Vec<u8>),
    /// WebAssembly whose `prepare` must run first. The request has no runs, and the response is
    /// [`SandboxResponse::Prepared`].
    Unprepared(#[serde(with = "serde_bytes")] Vec<u8>),
}

/// The input of one run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunInput {
    pub arguments: Vec<String>,
    /// The run's standard input.
    #[serde(with = "serde_bytes")]
    pub input: Vec<u8>,
    /// The seed of the run's random numbers.
    pub seed: [u8; 32],
}

/// The response to a [`SandboxRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SandboxResponse {
    /// The result of each run, in order.
    Done(Vec<RunReport>),
    /// The program is invalid, or this machine cannot run it. Holds the reason as a sentence.
    Failed(String),
    /// The compiled program, for the worker's other sandboxes.
    Compiled(#[serde(with = "serde_bytes")] Vec<u8>),
    Prepared {
        /// The run of `prepare`.
        report: RunReport,
        /// The WebAssembly that starts in the prepared state, or `None` if `prepare` did not return.
        #[serde(with = "serde_bytes")]
        program: Option<Vec<u8>>,
    },
}

/// The result of a run, with diagnostics that are not voted on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunReport {
    pub run: Run,
    /// The number of instructions executed.
    pub instructions: u64,
    /// The largest size of the run's memory.
    pub memory_bytes: u64,
    /// The tail of the run's standard error.
    #[serde(with = "serde_bytes")]
    #[serde(rename = "errors")]
    pub stderr: Vec<u8>,
}
