//! Defines the command line as plain data, without side effects.

use std::{num::NonZeroUsize, path::PathBuf, time::Duration};

use clap::{Args, Parser, Subcommand, ValueEnum};
use cli::{TlsArgs, parse_name};
use gpu::GpuChoice;
use job::drill::{self, Misbehaviour};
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
    #[arg(long, env = "QUORATE_JOIN", value_name = "@FILE|-|TOKEN", hide_env_values = true)]
    pub join: Option<String>,
    /// Use the GPU for tasks that have a kernel, and the CPU for the rest. Without a name, every hardware GPU
    /// is used, or a software one if there is no other. `worker gpus` lists names and indices. May be given
    /// several times
    #[arg(long, value_name = "NAME|INDEX", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    pub gpu: Vec<GpuChoice>,
    /// Multiply long integers on the GPU even if the CPU is faster
    #[arg(long, hide = true, requires = "gpu")]
    pub gpu_always: bool,
    /// Also run the programs that jobs supply. They run in quorate-sandbox, which must be installed next to
    /// this executable, without network access or this machine's files, and within the job's memory limit
    #[arg(long, env = "QUORATE_WORKER_PROGRAMS")]
    pub programs: bool,
    /// With --programs, fetch data files only from the coordinator, and open no port for other workers
    #[arg(long, env = "QUORATE_WORKER_NO_PEERS")]
    pub no_peers: bool,
    /// Where the worker stores its key and outcomes [default: quorate/worker in the user's state directory]
    #[arg(long, env = "QUORATE_WORKER_STATE_DIR", value_name = "DIR")]
    pub state_dir: Option<PathBuf>,
    /// The number of compute threads [default: all]
    #[arg(long, env = "QUORATE_THREADS", value_name = "N")]
    pub threads: Option<NonZeroUsize>,
    /// The interval between checkpoints of a long computation, which is the most work that a crash may lose.
    /// 0s writes a checkpoint at every opportunity
    #[arg(long, env = "QUORATE_CHECKPOINT_EVERY", default_value = "10s", value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub checkpoint_every: Duration,
    /// How long the worker may finish its tasks after SIGTERM, without taking new ones. Ctrl-C or a second
    /// SIGTERM stops it at once
    #[arg(long, env = "QUORATE_DRAIN_FOR", default_value = "20s", value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub drain_for: Duration,
    /// The worker's display name [default: the host name]
    #[arg(long, env = "QUORATE_WORKER_NAME", value_parser = parse_name)]
    pub name: Option<String>,
    #[arg(
        long,
        value_name = "KIND",
        help = format!(
            "A drill: misbehave on purpose, to watch the cluster outvote and correct this worker: {}",
            drill::forms()
        )
    )]
    pub misbehave: Option<Misbehaviour>,
    /// For load tests: run N workers in this process, each with its own key and connection
    #[arg(long, value_name = "N", hide = true)]
    pub copies: Option<NonZeroUsize>,
    /// Run as part of an embedded cluster, with these GPUs. The worker exits if there are none, or when
    /// standard input closes
    #[arg(long, value_name = "GPUS", value_enum, hide = true, conflicts_with = "gpu")]
    pub embedded: Option<EmbeddedGpuKind>,
    /// The certificates that the worker presents in addition to its key.
    #[command(flatten)]
    pub certificates: TlsArgs,
}

/// Which GPUs a worker of an embedded cluster opens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum EmbeddedGpuKind {
    /// Only hardware GPUs.
    Hardware,
    /// A software GPU too, if there is no other.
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
