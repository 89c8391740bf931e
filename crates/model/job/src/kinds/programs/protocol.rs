//! Defines the requests that a worker sends to a sandbox, and the responses. A sandbox is a separate process
//! that reads requests from its standard input.

use std::path::PathBuf;

use serde::{Deserialize, Serialize};
use wire::digest::Digest;

use super::{Bounds, OutputFile, Run, RunSetup};
use crate::capability::{Capability, SANDBOX};

/// The newest version of the sandbox rules: the environment that a program sees, the cost of each instruction and
/// the points at which a run is stopped. A task names its version and runs only on workers that support it.
pub const SANDBOX_RULES: u32 = 4;

/// The first rules under which a prepared state is kept apart from the machine code, and instantiation is free.
pub const RULES_WITH_STATES: u32 = 3;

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
    pub action: SandboxAction,
    pub bounds: Bounds,
    pub setup: RunSetup,
    pub runs: Vec<RunInput>,
    pub data: Vec<DataFile>,
    /// The file of the prepared state in which the runs start.
    pub state: Option<PathBuf>,
    /// `None` if machine code is neither read from the disk nor kept there.
    pub code_cache: Option<CodeCacheSettings>,
}

/// What a sandbox does with a program. The worker creates the files, and leaves them empty.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SandboxAction {
    /// Executes the runs. Without any, the response is [`SandboxResponse::Compiled`].
    Run,
    /// Writes the machine code into this file. The response is [`SandboxResponse::Stored`].
    CompileInto(PathBuf),
    /// Calls `prepare` with the input of the only run. If the report has a result, this file holds the new state.
    PrepareInto(PathBuf),
}

/// Where sandboxes keep machine code on the disk.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CodeCacheSettings {
    pub folder: PathBuf,
    pub room_bytes: u64,
    /// Identifies this machine among those that share the folder. The name of each of its files begins with this number,
    /// in 16 hexadecimal digits, and it reads no others.
    pub machine: u64,
}

/// A read-only file or folder that a program sees.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct DataFile {
    /// The absolute path at which the program finds it, such as `/data/weights.bin`.
    pub path: String,
    /// Whether it is a folder, whose bytes begin with a [`TreeIndex`](super::TreeIndex).
    pub is_tree: bool,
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
    /// A file of [`SandboxAction::CompileInto`], which is trusted likewise.
    CompiledFile(PathBuf),
    /// Under rules 2, WebAssembly whose `prepare` must run first. The request has no runs, and the response is
    /// [`SandboxResponse::Prepared`].
    Unprepared(#[serde(with = "serde_bytes")] Vec<u8>),
    /// A program as another sandbox has rewritten it, to be compiled with fuel into the cache. The response is
    /// [`SandboxResponse::Stored`].
    WithoutCounter(#[serde(with = "serde_bytes")] Vec<u8>),
}

/// The input of one run.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunInput {
    pub arguments: Vec<String>,
    /// The run's standard input.
    #[serde(with = "serde_bytes")]
    pub input: Vec<u8>,
    /// If set, the program also finds `input` as a read-only file at this absolute path, which is below `/input`.
    pub input_path: Option<String>,
    /// Further read-only files, by their paths from the working folder. Only the run of a check program has some.
    pub files: Vec<OutputFile>,
    /// The seed of the run's random numbers.
    pub seed: [u8; 32],
}

/// The response to a [`SandboxRequest`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum SandboxResponse {
    /// The result of each run, in order.
    Done(Vec<RunReport>),
    /// No machine can run the program. Holds the reason as a sentence.
    Failed(String),
    /// This machine could not run the program, and another may. Holds the reason as a sentence.
    Unable(String),
    /// The machine code has been written.
    Stored {
        /// Why it is not kept in the cache on the disk.
        cache_failure: Option<String>,
    },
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
    pub traces: RunTraces,
}

/// What a run did that its user may not expect.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the traces are independent")]
pub struct RunTraces {
    /// The run had an input, and read none of it, neither from standard input nor from its file.
    pub has_unread_input: bool,
    /// The run asked for random numbers.
    pub has_drawn_random: bool,
    /// The program's `prepare` asked for random numbers, so what it made of them is the same in every run.
    pub has_prepared_random: bool,
    /// A call failed or wrote less than it should, because the run had no room left for its files.
    pub has_filled_scratch: bool,
}
