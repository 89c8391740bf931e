//! Defines the command line as plain data, without side effects.

use std::{num::NonZeroUsize, path::PathBuf, time::Duration};

use clap::{Args, Parser, Subcommand, ValueEnum};
use cli::{
    TlsArgs,
    screening::{FindingsFormatArgs, parse_screening_time},
    worker_args::{GpuDrivingArgs, JOIN_VARIABLE, WorkerArgs},
};
use gpu::{GpuChoice, screening::CardScreeningOptions};
use job::drill::Misbehaviour;
use worker::alone::Compute;

use crate::{
    help_examples as examples,
    owner::{pause::parse_length, search::WorkerChoice},
};

/// Compute tasks for a cluster, and sign the results
///
/// Without a subcommand, the worker joins a cluster and computes until you stop it. Its first start needs a
/// token, which `coordinator token --operator NAME` prints on the coordinator's machine.
#[derive(Debug, Parser)]
#[command(name = "worker", version, max_term_width = 100, args_conflicts_with_subcommands = true)]
#[command(after_help = examples::WORKER)]
pub(crate) struct WorkerArguments {
    /// Without a subcommand, the worker joins a cluster.
    #[command(subcommand)]
    pub command: Option<WorkerCommand>,
    #[command(flatten)]
    pub join: WorkerJoinArguments,
}

#[derive(Debug, Subcommand)]
pub(crate) enum WorkerCommand {
    /// Pause this machine's worker or peer, and free its cores and GPUs
    ///
    /// The worker keeps its checkpoints, and the command waits until it has stopped computing. The pause outlasts
    /// a restart, and replaces an earlier pause. A paused peer goes on coordinating.
    #[command(after_help = examples::PAUSE)]
    Pause(WorkerPauseArguments),
    /// Let this machine's worker or peer compute again after `worker pause`
    #[command(after_help = examples::RESUME)]
    Resume(WorkerChoice),
    /// Show what this machine's worker or peer computes, and what it has contributed
    #[command(after_help = examples::STATUS)]
    Status(WorkerStatusArguments),
    /// Compute a job on this machine alone, without a cluster or a vote
    ///
    /// The command prints the time of each phase. It writes no certificate, and writes the value only with
    /// --out.
    #[command(after_help = examples::COMPUTE)]
    Compute(WorkerComputeArguments),
    /// List this machine's GPUs, and what keeps a GPU from working
    ///
    /// The list has the name, type, driver and speed of each GPU, and says which families of kernels pass their
    /// tests on it.
    #[command(after_help = examples::GPUS)]
    Gpus(ListGpus),
    /// Measure the speed of this machine's CPU and GPUs
    ///
    /// The command times each kernel on the CPU and on each GPU. It also compares a GPU's rate with that
    /// GPU's peak rate of integer operations.
    #[command(after_help = examples::BENCH)]
    Bench(WorkerBenchArguments),
    /// Test this machine's cores and GPUs for silent errors
    ///
    /// The command needs no cluster. `coordinator screen` tests all workers of a cluster.
    ///
    /// The exit code is 0 if all cores and GPUs pass, 1 if one of them fails, and 3 if none fails but a
    /// verdict is unknown or the screening could not run.
    #[command(after_help = examples::SCREEN)]
    Screen(WorkerScreenArguments),
    /// Print a completion script for a shell
    #[command(after_help = examples::COMPLETIONS)]
    Completions {
        /// The shell to generate the script for
        shell: clap_complete::Shell,
    },
}

/// The arguments for joining a cluster.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub(crate) struct WorkerJoinArguments {
    /// Join a cluster with the token that `coordinator token` printed. `@FILE` reads the token from a file,
    /// and `-` from standard input, which keeps it out of the process list. Only the first start needs it
    #[arg(long, env = JOIN_VARIABLE, value_name = "@FILE|-|TOKEN", hide_env_values = true)]
    pub join: Option<String>,
    /// The directory in which the worker keeps its key and its answers. Each worker on a machine needs its
    /// own [default: quorate/worker in the user's state directory]
    #[arg(long, env = "QUORATE_WORKER_STATE_DIR", value_name = "DIR")]
    pub state_dir: Option<PathBuf>,
    #[command(flatten)]
    pub computing: WorkerArgs,
    /// For load tests: run N workers in this process, each with its own key and connection
    #[arg(long, value_name = "N", hide = true)]
    pub copies: Option<NonZeroUsize>,
    /// Drain when standard input has data, and exit when it closes
    #[arg(long, hide = true)]
    pub attached: bool,
    /// Run the --copies workers of an embedded cluster, with these GPUs, until standard input closes
    #[arg(long, value_name = "GPUS", value_enum, hide = true)]
    pub embedded: Option<EmbeddedGpuKind>,
    /// Only check that each --gpu matches an adapter
    #[arg(long, hide = true, requires = "gpu")]
    pub check_gpu: bool,
    /// Drive a GPU for the worker at the other end of standard input
    #[arg(long, hide = true)]
    pub card_process: bool,
    /// Add an embedded worker that is always wrong
    #[arg(long, hide = true, requires = "embedded")]
    pub embedded_liar: bool,
    /// Let the embedded workers take turns on all cores
    #[arg(long, hide = true, requires = "embedded")]
    pub embedded_turns: bool,
    /// Let the embedded workers hand witnesses to each other in memory
    #[arg(long, hide = true, requires = "embedded")]
    pub embedded_handover: bool,
    /// The certificates that the worker presents in addition to its key.
    #[command(flatten)]
    pub certificates: TlsArgs,
}

/// Which GPUs the workers of an embedded cluster open.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum EmbeddedGpuKind {
    /// Only hardware GPUs, while the cores have already begun.
    Hardware,
    /// A software GPU too, if there is no other. The workers join when the GPUs are open.
    Any,
}

/// The arguments of `worker pause`.
#[derive(Debug, Args)]
pub(crate) struct WorkerPauseArguments {
    /// End the pause after this time, such as 2h, even if the machine sleeps meanwhile [default: at `worker
    /// resume`]
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_length)]
    pub length: Option<Duration>,
    #[command(flatten)]
    pub worker: WorkerChoice,
}

/// The arguments of `worker status`.
#[derive(Debug, Args)]
pub(crate) struct WorkerStatusArguments {
    #[command(flatten)]
    pub worker: WorkerChoice,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

/// The arguments of `worker compute`.
#[derive(Debug, Args)]
pub(crate) struct WorkerComputeArguments {
    #[command(flatten)]
    pub alone: Compute,
    /// Compute on a GPU. If the GPU fails, the command ends with an error, and does not go on with the CPU.
    /// Without a value, it uses a hardware GPU, or a software GPU if there is no other
    #[arg(long, value_name = "NAME|INDEX", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    pub gpu: Option<GpuChoice>,
    #[command(flatten)]
    pub driving: GpuDrivingArgs,
}

/// The arguments of `worker gpus`.
#[derive(Debug, Args)]
pub(crate) struct ListGpus {
    #[command(flatten)]
    pub driving: GpuDrivingArgs,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

/// The arguments of `worker bench`.
#[derive(Debug, Args)]
pub(crate) struct WorkerBenchArguments {
    /// The GPU to measure. May be given several times [default: every hardware GPU, or a software GPU if
    /// there is no other]
    #[arg(long, value_name = "NAME|INDEX")]
    pub gpu: Vec<GpuChoice>,
    /// How many of the CPU's threads compute [default: all]
    #[arg(long, env = "QUORATE_THREADS", value_name = "N")]
    pub threads: Option<NonZeroUsize>,
    /// How many hexadecimal digits of pi to skip when the extraction of digits is measured
    #[arg(long, default_value_t = 100_000_000, value_parser = clap::value_parser!(u64).range(..=10_000_000_000_000_000))]
    pub after: u64,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

/// The arguments of `worker screen`.
#[derive(Debug, Args)]
pub(crate) struct WorkerScreenArguments {
    /// How long to test, at most a week
    #[arg(long = "for", default_value = "1m", value_name = "DURATION", value_parser = parse_screening_time)]
    pub duration: Duration,
    /// How long to wait for a slow core or GPU after the tests have ended. One that has not finished by then
    /// gets the verdict `unknown`. With a --for of at most 2s and without --gpu, the default is shorter, so
    /// that the command ends within 4 seconds [default: usually 30s]
    #[arg(long, value_name = "DURATION", value_parser = parse_screening_time)]
    pub wait: Option<Duration>,
    /// Test GPUs too. Without a value, the command tests every hardware GPU, or the software GPUs if there is
    /// no other. May be given several times
    #[arg(long, value_name = "NAME|INDEX", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    pub gpu: Vec<GpuChoice>,
    /// With --gpu, how many percent of each GPU's memory to test
    #[arg(long, value_name = "PERCENT", requires = "gpu", default_value_t = CardScreeningOptions::MEMORY_PERCENT_DEFAULT, value_parser = clap::value_parser!(u8).range(..=100))]
    pub gpu_memory: u8,
    /// The seed from which the tests draw their operands [default: a random one]
    #[arg(long, value_name = "N")]
    pub seed: Option<u32>,
    /// Run only this test, such as fma-f64x4
    #[arg(long, value_name = "NAME")]
    pub test: Option<String>,
    /// Repeat only this round. The report of a fault names the seed, test and round that reproduce it
    #[arg(long, value_name = "N")]
    pub round: Option<u64>,
    #[command(flatten)]
    pub output: FindingsFormatArgs,
    /// Plant a fault on purpose, to see how it is reported. Examples are
    /// `faulty-unit=core1,lane=3,bit=0,once-in=1000000` and `gpu-bit-flip`
    #[arg(long, value_name = "DRILL")]
    pub misbehave: Option<Misbehaviour>,
}
