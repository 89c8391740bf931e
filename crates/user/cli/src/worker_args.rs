//! Declares the flags that say how a worker computes. `worker` takes them, and so does `coordinator peer`, which passes them
//! on to the worker that it starts.

use std::{ffi::OsString, num::NonZeroUsize, path::PathBuf, time::Duration};

use clap::{Arg, ArgMatches, Args, Command, FromArgMatches};
use job::drill::{self, Misbehaviour};

use crate::{byte_size::ByteSize, name::parse_name};

/// The environment variable that holds the value of `--join`.
pub const JOIN_VARIABLE: &str = "QUORATE_JOIN";
/// The environment variable that names the folder for machine code.
pub const CODE_CACHE_VARIABLE: &str = "QUORATE_CODE_CACHE";
/// The environment variable that gives the room in that folder, and its default.
pub const CODE_CACHE_ROOM_VARIABLE: &str = "QUORATE_CODE_CACHE_ROOM";
pub const CODE_CACHE_ROOM_DEFAULT: &str = "1GB";
/// The settings that both tables of the configuration file have. A peer takes them from `[coordinator]`.
pub(crate) const KEYS_OF_BOTH: [&str; 6] =
    ["state_dir", "tls_cert", "tls_key", "tls_ca", "log_format", "log"];

// Not a doc comment, because clap would print that as the description of the command.
#[derive(Debug, Args)]
#[expect(clippy::struct_excessive_bools, reason = "each is a flag")]
pub struct WorkerArgs {
    /// Compute on GPUs too. Each task goes to a GPU or to the CPU, whichever will finish it sooner. Without a
    /// value, the worker uses every hardware GPU, or a software GPU if there is no other. `worker gpus` lists
    /// the names and indices, and `--gpu=slurm` takes the GPUs that Slurm gave this process. May be given
    /// several times
    #[arg(long, value_name = "NAME|INDEX", num_args = 0..=1, require_equals = true, default_missing_value = "")]
    pub gpu: Vec<String>,
    #[command(flatten)]
    pub preference: GpuPreferenceArgs,
    /// How long a GPU stays open without work. The worker then closes it, so that it can sleep, and opens it again
    /// for the next long job
    #[arg(long, env = "QUORATE_GPU_IDLE", default_value = "3m", value_name = "DURATION", value_parser = parse_gpu_time)]
    pub gpu_idle: Duration,
    /// The same as --prefer-gpu
    #[arg(long, hide = true, requires = "gpu")]
    pub gpu_always: bool,
    /// Also run the programs and Python functions that jobs bring. They run in `quorate-sandbox`, which must
    /// be installed next to this executable. They reach neither the network nor this machine's files, and
    /// must stay within the job's memory limit
    #[arg(long, env = "QUORATE_WORKER_PROGRAMS")]
    pub programs: bool,
    /// With --programs, fetch data files only from the coordinator, and open no port for other workers
    #[arg(long, env = "QUORATE_WORKER_NO_FILE_SHARING")]
    pub no_file_sharing: bool,
    /// The same as --no-file-sharing
    #[arg(long, env = "QUORATE_WORKER_NO_PEERS")]
    pub no_peers: bool,
    /// With --programs, the directory in which compiled programs are kept. No other user may be able to write
    /// to it [default: quorate/code in the user's cache directory]
    #[arg(long, env = CODE_CACHE_VARIABLE, value_name = "DIR")]
    pub code_cache: Option<PathBuf>,
    /// How much disk space the compiled programs in --code-cache may take. With 0GB, none are kept
    #[arg(long, env = CODE_CACHE_ROOM_VARIABLE, default_value = CODE_CACHE_ROOM_DEFAULT, value_name = "SIZE")]
    pub code_cache_room: ByteSize,
    /// How many of the CPU's threads compute [default: all]
    #[arg(long, env = "QUORATE_THREADS", value_name = "N")]
    pub threads: Option<NonZeroUsize>,
    /// Compute at normal priority. Without this, the worker takes only the processor time that other programs
    /// leave
    #[arg(long, env = "QUORATE_WORKER_NORMAL_PRIORITY")]
    pub normal_priority: bool,
    /// How much memory all tasks together may take, including a GPU that shares the machine's memory. The
    /// worker takes only memory that is free, and leaves a tenth of the machine's, at most 2GB, to other programs.
    /// On a dedicated server, give the machine's size or more to use that reserve too [default: all but the reserve]
    #[arg(long, env = "QUORATE_WORKER_MEMORY", value_name = "SIZE")]
    pub memory: Option<ByteSize>,
    /// How often a long computation saves its progress. A crash loses at most this much work. With 0s, it
    /// saves at every opportunity
    #[arg(long, env = "QUORATE_CHECKPOINT_EVERY", default_value = "10s", value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub checkpoint_every: Duration,
    /// How much disk space the worker's answers, checkpoints and cached files may take. Beyond it, or on a
    /// nearly full disk, the oldest are deleted. What a task still needs is kept, even beyond this size
    #[arg(long, env = "QUORATE_WORKER_DISK_ROOM", default_value = "20GB", value_name = "SIZE")]
    pub disk_room: ByteSize,
    /// How long the worker goes on with its tasks after SIGTERM, without taking new ones. Ctrl-C or a second
    /// SIGTERM stops it at once
    #[arg(long, env = "QUORATE_DRAIN_FOR", default_value = "20s", value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub drain_for: Duration,
    /// Pause while this machine runs on battery, as `worker pause` does, and go on when it is plugged in
    #[arg(long, env = "QUORATE_PAUSE_ON_BATTERY")]
    pub pause_on_battery: bool,
    /// The name under which the worker appears in lists and results [default: the host name]
    #[arg(long, env = "QUORATE_WORKER_NAME", value_parser = parse_name)]
    pub name: Option<String>,
    #[arg(
        long,
        value_name = "KIND",
        help = format!(
            "Misbehave on purpose, to watch the cluster outvote and correct this worker. The drills are {}",
            drill::forms()
        )
    )]
    pub misbehave: Option<Misbehaviour>,
}

// The commands with an embedded cluster take these settings too.
#[derive(Debug, Clone, Copy, Args)]
pub struct GpuPreferenceArgs {
    /// Give the GPUs every task that they can compute, even if the CPU is faster. This applies to a worker
    /// with --gpu, and to an embedded cluster
    #[arg(long, env = "QUORATE_PREFER_GPU")]
    pub prefer_gpu: bool,
    #[command(flatten)]
    pub driving: GpuDrivingArgs,
}

// So do `worker compute` and `worker gpus`.
#[derive(Debug, Clone, Copy, Args)]
pub struct GpuDrivingArgs {
    /// Keep the desktop usable: give the GPUs their work in short dispatches, with a pause after each. They
    /// then compute at most half as fast
    #[arg(long, env = "QUORATE_GENTLE_GPU")]
    pub gentle_gpu: bool,
    /// How long a GPU's driver may take to answer. After that it counts as hung, and its process is ended
    #[arg(long, env = "QUORATE_GPU_TIMEOUT", default_value = GPU_TIMEOUT_DEFAULT, value_name = "DURATION", value_parser = parse_gpu_time)]
    pub gpu_timeout: Duration,
    /// Measure the GPUs anew, and neither read nor write the records of their speed in the user's cache directory
    #[arg(long, env = "QUORATE_NO_GPU_RECORDS")]
    pub no_gpu_records: bool,
}

/// A dispatch takes a tenth of a second, but a software adapter may share its cores with other work.
const GPU_TIMEOUT_DEFAULT: &str = "2m";

fn parse_gpu_time(text: &str) -> Result<Duration, String> {
    let timeout = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    let is_in_range = (Duration::from_secs(1)..=Duration::from_hours(24)).contains(&timeout);
    if is_in_range { Ok(timeout) } else { Err("it must be from 1s to 24h".to_owned()) }
}

impl Default for GpuDrivingArgs {
    fn default() -> Self {
        Self {
            gentle_gpu: false,
            no_gpu_records: false,
            gpu_timeout: parse_gpu_time(GPU_TIMEOUT_DEFAULT).expect("a valid default"),
        }
    }
}

impl GpuDrivingArgs {
    /// Returns the flags that give `worker` these settings.
    pub fn flags(self) -> impl Iterator<Item = String> {
        let timeout = format!("--gpu-timeout={}", humantime::format_duration(self.gpu_timeout));
        let switches =
            [self.gentle_gpu.then_some("--gentle-gpu"), self.no_gpu_records.then_some("--no-gpu-records")];
        switches.into_iter().flatten().map(str::to_owned).chain([timeout])
    }
}

fn declared() -> Command {
    WorkerArgs::augment_args(Command::new("worker"))
}

/// Returns the keys that only the table `[worker]` has.
pub(crate) fn keys() -> Vec<String> {
    let command = declared();
    command.get_arguments().map(|arg| arg.get_id().to_string()).chain(["join".to_owned()]).collect()
}

/// The values of [`WorkerArgs`] and of the log settings, from whichever source, as arguments for `worker`. Flatten it into a
/// command that has [`WorkerArgs`]; it declares no flag itself.
#[derive(Debug, Clone)]
pub struct ForwardedFlags(pub Vec<OsString>);

impl FromArgMatches for ForwardedFlags {
    fn from_arg_matches(matches: &ArgMatches) -> Result<Self, clap::Error> {
        let logs = [Arg::new("log").long("log"), Arg::new("log_format").long("log-format")];
        let mut flags = Vec::new();
        for arg in declared().args(logs).get_arguments() {
            let id = arg.get_id().as_str();
            let flag = format!("--{}", arg.get_long().unwrap_or(id));
            if !arg.get_action().takes_values() {
                flags.extend(matches.get_flag(id).then(|| flag.into()));
                continue;
            }
            for value in matches.try_get_raw(id).ok().flatten().into_iter().flatten() {
                let mut written = OsString::from(format!("{flag}="));
                written.push(value);
                flags.push(written);
            }
        }
        Ok(Self(flags))
    }

    fn update_from_arg_matches(&mut self, matches: &ArgMatches) -> Result<(), clap::Error> {
        *self = Self::from_arg_matches(matches)?;
        Ok(())
    }
}

impl Args for ForwardedFlags {
    fn augment_args(command: Command) -> Command {
        command
    }

    fn augment_args_for_update(command: Command) -> Command {
        command
    }
}
