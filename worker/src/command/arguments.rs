//! Defines the command line as plain data, without side effects.

use std::{num::NonZeroUsize, path::PathBuf, time::Duration};

use clap::{Args, Parser, Subcommand, ValueEnum};
use cli::{
    TlsArgs,
    screening::{FindingsFormatArgs, parse_screening_time},
    worker_args::{JOIN_VARIABLE, WorkerArgs},
};
use gpu::{GpuChoice, screening::CardScreeningOptions};
use job::drill::Misbehaviour;
use worker::alone::Compute;

/// Compute tasks for a coordinator, and sign the results
#[derive(Debug, Parser)]
#[command(name = "worker", version, max_term_width = 100, args_conflicts_with_subcommands = true)]
pub(crate) struct WorkerArguments {
    /// Without a subcommand, the worker joins a cluster.
    #[command(subcommand)]
    pub command: Option<WorkerCommand>,
    #[command(flatten)]
    pub join: WorkerJoinArguments,
}

#[derive(Debug, Subcommand)]
pub(crate) enum WorkerCommand {
    /// Compute a job alone on this machine, without a cluster and without a vote, and print the time of each phase
    Compute(WorkerComputeArguments),
    /// List this machine's GPUs with their name, type, driver, supported kernels and speed
    Gpus(ListGpus),
    /// Benchmark each kernel on each engine of this machine, also relative to each adapter's peak integer
    /// rate
    Bench(WorkerBenchArguments),
    /// Test this machine's cores and cards for silent errors. Exits with 0 if all pass, 1 if one fails, and 3 if
    /// that is unknown
    Screen(WorkerScreenArguments),
    /// Print a completion script for a shell
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
}

/// The arguments for joining a cluster.
#[derive(Debug, Args)]
pub(crate) struct WorkerJoinArguments {
    /// The token that `coordinator token` printed. @FILE reads it from a file and - from standard input,
    /// which keeps it out of the process list. A worker that has joined before needs no token
    #[arg(long, env = JOIN_VARIABLE, value_name = "@FILE|-|TOKEN", hide_env_values = true)]
    pub join: Option<String>,
    /// Where the worker stores its key and outcomes [default: quorate/worker in the user's state directory]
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
    #[arg(long, value_name = "GPUS", value_enum, hide = true, conflicts_with = "gpu")]
    pub embedded: Option<EmbeddedGpuKind>,
    /// Add an embedded worker that is always wrong
    #[arg(long, hide = true, requires = "embedded")]
    pub embedded_liar: bool,
    /// Let the embedded workers take turns on all cores
    #[arg(long, hide = true, requires = "embedded")]
    pub embedded_turns: bool,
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

/// The arguments of `worker compute`.
#[derive(Debug, Args)]
pub(crate) struct WorkerComputeArguments {
    #[command(flatten)]
    pub alone: Compute,
    /// Compute on the GPU, and end with an error if it fails instead of going on with the CPU. Without a name,
    /// a hardware GPU is used, or a software one if there is no other
    #[arg(long, value_name = "NAME|INDEX", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    pub gpu: Option<GpuChoice>,
}

/// The arguments of `worker gpus`.
#[derive(Debug, Args)]
pub(crate) struct ListGpus {
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

/// The arguments of `worker bench`.
#[derive(Debug, Args)]
pub(crate) struct WorkerBenchArguments {
    /// The GPUs to measure [default: every hardware GPU, or a software one if there is no other]
    #[arg(long, value_name = "NAME|INDEX")]
    pub gpu: Vec<GpuChoice>,
    /// The number of CPU threads [default: all]
    #[arg(long, env = "QUORATE_THREADS", value_name = "N")]
    pub threads: Option<NonZeroUsize>,
    /// The position at which to extract digits, as the number of hexadecimal digits of pi to skip
    #[arg(long, default_value_t = 100_000_000, value_parser = clap::value_parser!(u64).range(..=10_000_000_000_000_000))]
    pub after: u64,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

/// The arguments of `worker screen`.
#[derive(Debug, Args)]
pub(crate) struct WorkerScreenArguments {
    /// How long to screen, at most a week
    #[arg(long = "for", default_value = "1m", value_name = "DURATION", value_parser = parse_screening_time)]
    pub duration: Duration,
    /// How much longer to wait for a slow unit, which is then unknown [default: 30s; up to --for 2s and without
    /// --gpu, the rest of 4s]
    #[arg(long, value_name = "DURATION", value_parser = parse_screening_time)]
    pub wait: Option<Duration>,
    /// Test cards too. Without a name, every hardware GPU is tested, or the software ones if there is no other. May be
    /// given several times
    #[arg(long, value_name = "NAME|INDEX", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    pub gpu: Vec<GpuChoice>,
    /// The share of each card's memory to test
    #[arg(long, value_name = "PERCENT", requires = "gpu", default_value_t = CardScreeningOptions::MEMORY_PERCENT_DEFAULT, value_parser = clap::value_parser!(u8).range(..=100))]
    pub gpu_memory: u8,
    /// The seed of the operands [default: a random one]
    #[arg(long, value_name = "N")]
    pub seed: Option<u32>,
    /// Run only this test, such as fma-f64x4
    #[arg(long, value_name = "NAME")]
    pub test: Option<String>,
    /// Run only this round, again and again
    #[arg(long, value_name = "N")]
    pub round: Option<u64>,
    #[command(flatten)]
    pub output: FindingsFormatArgs,
    /// A drill: plant a fault, such as faulty-unit=core1,lane=3,bit=0,once-in=1000000 or gpu-bit-flip
    #[arg(long, value_name = "DRILL")]
    pub misbehave: Option<Misbehaviour>,
}
