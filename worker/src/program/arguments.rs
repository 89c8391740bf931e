//! The command line, as plain data: nothing happens here.

use std::{num::NonZeroUsize, path::PathBuf, time::Duration};

use clap::{Args, Parser, Subcommand, ValueEnum};
use gpu::GpuChoice;
use job::drill::{self, Misbehaviour};
use program::{Certificates, parse_name};
use worker::alone::Compute;

/// Computes for a coordinator, and signs what it found
#[derive(Debug, Parser)]
#[command(name = "worker", version, max_term_width = 100, args_conflicts_with_subcommands = true)]
pub(crate) struct Arguments {
    /// Something else than joining a cluster.
    #[command(subcommand)]
    pub command: Option<Command>,
    /// How to join a cluster.
    #[command(flatten)]
    pub join: Join,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub(crate) enum Command {
    /// Compute a job alone on this machine, without a cluster and without a vote, and print the time of each phase
    Compute(Compute),
    /// List the GPUs of this machine: name, type, driver, which kernels they run and how fast
    Gpus(ListGpus),
    /// Measure each kernel on each engine of this machine, and how much of an adapter's integer peak it reaches
    Bench(Bench),
    /// Print a completion script for a shell
    Completions {
        /// Which shell
        shell: clap_complete::Shell,
    },
}

/// How to join a cluster.
#[expect(clippy::struct_field_names, reason = "it is the name of the flag")]
#[derive(Debug, Args)]
pub(crate) struct Join {
    /// The token that `coordinator token` printed: @FILE reads it from a file, and - from standard input, which keeps it out
    /// of the list of processes. A worker that was let in once needs none
    #[arg(long, env = "QUORATE_JOIN", value_name = "@FILE|-|TOKEN", hide_env_values = true)]
    pub join: Option<String>,
    /// Use the GPU for what has a kernel, and the processor for the rest. Without a name every hardware GPU is used (a
    /// software one where there is no other); `worker gpus` lists names and numbers. May be given several times
    #[arg(long, value_name = "NAME|INDEX", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    pub gpu: Vec<GpuChoice>,
    /// Have the GPU multiply long numbers even where the processor is faster
    #[arg(long, hide = true, requires = "gpu")]
    pub gpu_always: bool,
    /// Run programs that jobs bring, too, in quorate-sandbox, which lies beside this program: without files, without a network,
    /// and with no more memory than the job says
    #[arg(long, env = "QUORATE_WORKER_PROGRAMS")]
    pub programs: bool,
    /// Where the worker keeps its key and its outcomes [default: quorate/worker in the user's state folder]
    #[arg(long, env = "QUORATE_WORKER_STATE_DIR", value_name = "DIR")]
    pub state_dir: Option<PathBuf>,
    /// How many threads compute [default: all]
    #[arg(long, env = "QUORATE_THREADS", value_name = "N")]
    pub threads: Option<NonZeroUsize>,
    /// How much computing a crash may cost: a long computation keeps what it has finished after each such time. 0s: as
    /// often as there is something to keep
    #[arg(long, env = "QUORATE_CHECKPOINT_EVERY", default_value = "10s", value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub checkpoint_every: Duration,
    /// How long the worker goes on with its tasks after SIGTERM, without taking new ones. Ctrl-C or a second SIGTERM stops it at once
    #[arg(long, env = "QUORATE_DRAIN_FOR", default_value = "20s", value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub drain_for: Duration,
    /// The worker's name for people [default: the host's name]
    #[arg(long, env = "QUORATE_WORKER_NAME", value_parser = parse_name)]
    pub name: Option<String>,
    /// What it shows beside its key.
    #[command(flatten)]
    pub certificates: Certificates,
    #[arg(
        long,
        value_name = "KIND",
        help = format!(
            "A drill: misbehave on purpose, to watch the cluster outvote and correct this worker: {}",
            drill::forms()
        )
    )]
    pub misbehave: Option<Misbehaviour>,
    /// A load for the coordinator: so many workers in this process, each with a key and a connection of its own
    #[arg(long, value_name = "N", hide = true)]
    pub copies: Option<NonZeroUsize>,
    /// In an embedded cluster: with which GPUs. The program ends where there are none, and when standard input does
    #[arg(long, value_name = "GPUS", value_enum, hide = true, conflicts_with = "gpu")]
    pub embedded: Option<EmbeddedGpus>,
}

/// Which GPUs a worker of an embedded cluster opens.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub(crate) enum EmbeddedGpus {
    /// Those that are faster than the processor.
    Hardware,
    /// A software one as well, where there is no other.
    Any,
}

/// `gpus`.
#[derive(Debug, Args)]
pub(crate) struct ListGpus {
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

/// `bench`.
#[derive(Debug, Args)]
pub(crate) struct Bench {
    /// Which GPUs [default: every hardware GPU, or the software one where there is no other]
    #[arg(long, value_name = "NAME|INDEX")]
    pub gpu: Vec<GpuChoice>,
    /// How many threads of the processor [default: all]
    #[arg(long, env = "QUORATE_THREADS", value_name = "N")]
    pub threads: Option<NonZeroUsize>,
    /// The position of the digits: after so many hexadecimal digits of pi
    #[arg(long, default_value_t = 100_000_000, value_parser = clap::value_parser!(u64).range(..=10_000_000_000_000_000))]
    pub after: u64,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}
