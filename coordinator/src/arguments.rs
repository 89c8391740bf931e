//! Defines the command line of `coordinator`. The doc comments on commands and flags are the text of
//! `--help`, and `make manual` copies them to docs/reference.

use std::{
    ffi::OsString,
    net::SocketAddr,
    num::{NonZeroU32, NonZeroU64},
    ops::RangeInclusive,
    path::PathBuf,
    time::Duration,
};

use clap::{ArgGroup, Args, Parser, Subcommand, ValueEnum};
use cli::{
    Address, CommandGroup,
    byte_size::ByteSize,
    parse_address, parse_name,
    screening::{FindingsFormatArgs, parse_screening_time},
    worker_args::{ForwardedFlags, GpuPreferenceArgs, JOIN_VARIABLE, WorkerArgs},
};
use client::reach::{COORDINATOR_HEADING, parse_addresses};
pub use client::reach::{Reach, StateDir};
use job::{
    Priority,
    claims::{ClaimMethod, SpelledConstant},
    closed_form::ClosedFormError,
};
use wire::limits::{DECIMALS_MAX, HEARTBEAT_MS_MAX, HEARTBEAT_MS_MIN, SHARE_MAX, SUSPICION_THRESHOLD_MAX};

use crate::{help_examples as examples, tcp_args::TcpArgs};

/// The bounds of `--replace-after`. Peers report once a second, so a shorter time would replace healthy ones.
const REPLACE_AFTER_BOUNDS: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_hours(7 * 24);

/// Run each computation on several workers, and accept the result that a majority has signed
///
/// This executable is both the server (`serve`, `peer`) and the client that submits jobs and manages a
/// cluster. `coordinator COMMAND --help` explains a command, and ends with examples.
/// `coordinator help language` lists what a question may have, and `coordinator help language WORD` looks a word up.
#[derive(Debug, Parser)]
#[command(name = "coordinator", version, max_term_width = 100, after_help = examples::COORDINATOR)]
pub struct CoordinatorArgs {
    #[command(subcommand)]
    pub command: CoordinatorCommand,
}

/// The titles in `--help`. A command belongs to the group in which it stands in [`CoordinatorCommand`].
pub const COMMAND_GROUPS: &[CommandGroup] = &[
    CommandGroup { title: "Find something out", first: "submit" },
    CommandGroup { title: "Follow and manage jobs", first: "status" },
    CommandGroup { title: "Run a cluster", first: "serve" },
    CommandGroup { title: "Manage workers and clients", first: "workers" },
    CommandGroup { title: "Agree on small values", first: "propose" },
    CommandGroup { title: "Study the vote", first: "simulate" },
    CommandGroup { title: "Get help", first: "completions" },
];

#[derive(Debug, Subcommand)]
pub enum CoordinatorCommand {
    /// Run a job, wait for its end, and write its results
    ///
    /// The job goes to the coordinator that --coordinator names. Without that flag, it goes to this machine's
    /// coordinator or to the one used last, provided that the coordinator has workers. Otherwise the command
    /// starts an embedded cluster: a coordinator and workers on this machine, which end with the job.
    ///
    /// Ctrl-C leaves the job running on a coordinator. `coordinator watch` follows it again, and
    /// `coordinator abandon` stops it.
    #[command(after_help = examples::SUBMIT)]
    Submit(Submit),
    /// Ask whether a statement is true, or what value an expression has
    ///
    /// The command chooses a cluster as `submit` does, and prints the answer. It writes files only with --out.
    /// `coordinator help language` lists the functions and forms of expressions.
    ///
    /// The exit code is 0 if the answer is true, 1 if it is false, and 2 for every other answer. A list of
    /// hits or a number is neither true nor false, so a successful `find` or `count` also exits with 2.
    #[command(after_help = examples::ASK)]
    Ask(Ask),
    /// Print the decimals of a constant, such as pi or "exp(pi)"
    ///
    /// The command chooses a cluster as `submit` does. Two formulas must agree, unless the constant has only
    /// one. An embedded cluster computes a million decimals of pi or more only once, and audits them. The
    /// digits go to standard output, and the vote to standard error. The last decimal is truncated, not rounded.
    ///
    /// The exit code is 0 if the digits were accepted. Otherwise the command prints no digits.
    #[command(after_help = examples::DIGITS)]
    Digits(DigitsArgs),
    /// Verify a certificate, a report, a folder of results, or a file of digits
    ///
    /// A certificate, a report.html or a folder of results is verified on this machine, without a network. Of a
    /// report, only the certificate that it carries is checked. A file of digits
    /// is verified by a job, for which the command chooses a cluster as `submit` does.
    ///
    /// The exit code is 0 if the certificate holds or the digits are right, and 1 if not. It is 6 if this
    /// machine could not recompute a task for --recheck, which says nothing about the certificate.
    #[command(after_help = examples::VERIFY)]
    Verify(Verify),
    /// Test the cores and GPUs of all workers for silent errors
    ///
    /// A core or GPU that fails goes into quarantine, and gets no more tasks. Only the cluster's owner may
    /// start a screening. `worker screen` tests one machine without a cluster.
    ///
    /// The exit code is 0 if all cores and GPUs pass, 1 if one of them fails, and 3 if none fails but a
    /// verdict is unknown or the screening could not run.
    #[command(after_help = examples::SCREEN)]
    Screen(Screen),
    /// Check a job file, and estimate the job's memory and time
    ///
    /// The command needs no cluster. If the job has a program, the command runs the first task twice on this
    /// machine, and warns of what could make the job go wrong.
    #[command(after_help = examples::CHECK)]
    Check(Check),
    /// List the ready-made jobs, or print the file of one
    #[command(after_help = examples::EXAMPLE)]
    Example(Example),
    /// List the jobs, with their progress and what they wait for
    #[command(after_help = examples::STATUS)]
    Status(Status),
    /// Follow a running job, or the changes of agreed values
    ///
    /// When the job ends, the command writes its results as `submit` does.
    #[command(after_help = examples::WATCH)]
    Watch(WatchArgs),
    /// Write the results of a finished job, or the bound of a search
    #[command(after_help = examples::RESULT)]
    Result(ResultArgs),
    /// Open the cluster's web page in the browser
    ///
    /// The page must be served on this machine, by `serve --http`, `peer --http` or `quorate-gateway`.
    #[command(after_help = examples::OPEN)]
    Open {
        /// Open the page of this job, given by its name or id
        job: Option<String>,
        /// Open nothing, and print an address that you can give to others: its key only reads
        #[arg(long)]
        read_only: bool,
    },
    /// Show the jobs, workers and coordinators live in this terminal
    #[command(after_help = examples::TOP)]
    Top(Reach),
    /// Pause a job, and free its workers
    ///
    /// Tasks that are decided stay decided. `coordinator resume` continues the job.
    #[command(after_help = examples::PAUSE)]
    Pause(OneJob),
    /// Continue a paused job
    #[command(after_help = examples::RESUME)]
    Resume(OneJob),
    /// Stop jobs for good
    #[command(after_help = examples::ABANDON)]
    Abandon(Abandon),
    /// Delete the value of a finished job, to free disk space
    ///
    /// The coordinator keeps the job's report and certificate.
    #[command(after_help = examples::FORGET)]
    Forget(Forget),
    /// Run a coordinator, to which workers and clients connect
    ///
    /// The coordinator splits jobs into tasks, counts the workers' ballots, and records each verdict in its
    /// ledger. It computes nothing itself. By default only this machine can reach it; other machines need
    /// --listen, and a token from `coordinator token`.
    #[command(after_help = examples::SERVE)]
    Serve(Serve),
    /// Run a peer, which computes and also coordinates when it is chosen
    ///
    /// Run this command on each of your machines. The first peer founds the cluster, and the others join with
    /// a token. The peers choose among themselves who coordinates, and replace a coordinator that is lost.
    ///
    /// Any peer may receive the cluster's secret key, so let other people's machines join as workers.
    #[command(after_help = examples::PEER)]
    Peer(Box<PeerArgs>),
    /// Print a token with which a worker, client, peer or coordinator joins
    ///
    /// Run this command on a coordinator's machine. Without --client, --peer or --coordinator, the token
    /// admits workers. Any number of machines can join with one token until it expires, so keep it secret. A
    /// machine needs the token only once.
    #[command(after_help = examples::TOKEN)]
    Token(TokenArgs),
    /// List or manage the coordinators and peers of the cluster
    ///
    /// The members are the coordinators that share the ledger. Without a subcommand, the command lists the
    /// members and the peers.
    #[command(after_help = examples::MEMBERS)]
    Members(MembersArgs),
    /// Test whether the coordinator on this machine is alive or ready
    ///
    /// The command is meant for the health checks of a scheduler such as Kubernetes. The coordinator is alive
    /// if it answers, even without a leader. The exit code is 0 if the test succeeds.
    #[command(after_help = examples::PROBE)]
    Probe(Probe),
    /// Copy a coordinator's state to a new directory
    ///
    /// The coordinator may keep running. The copy holds the cluster's secret key, so guard it like the
    /// original.
    #[command(after_help = examples::BACKUP)]
    Backup(Backup),
    /// Restart a cluster that has lost its majority for good
    ///
    /// Stop the surviving member that has the longest ledger, and run this command on its machine. Then start
    /// that member as usual, and it leads.
    ///
    /// A recovery can lose the last decisions, because the survivor may lack them. The command therefore asks
    /// first. It changes nothing and exits with 2 if you decline, or if another member leads.
    #[command(after_help = examples::RECOVER)]
    Recover(Recover),
    /// Verify, show, export or archive the ledger
    ///
    /// The ledger is the coordinator's signed record of all its decisions. Run these commands on a
    /// coordinator's machine, or name a backup with --state-dir.
    #[command(after_help = examples::LEDGER)]
    Ledger(LedgerArgs),
    /// List the workers, with their state and how they have voted
    #[command(after_help = examples::WORKERS)]
    Workers(WorkersArgs),
    /// List the clients that may submit jobs
    #[command(after_help = examples::CLIENTS)]
    Clients(Query),
    /// Let a worker finish its tasks, and give it no new ones
    ///
    /// `coordinator readmit` gives the worker tasks again.
    #[command(after_help = examples::DRAIN)]
    Drain(OneWorker),
    /// Give tasks again to a drained, quarantined or resting worker
    #[command(after_help = examples::READMIT)]
    Readmit(Readmit),
    /// Remove disconnected workers from the list
    ///
    /// A worker that connects again is listed again. To shut a worker out, use `coordinator revoke`.
    #[command(after_help = examples::REMOVE)]
    Remove(Remove),
    /// Ban a worker, client, peer or member for good
    ///
    /// A member is also taken out of the group of coordinators. If a lost machine has held the cluster's key,
    /// run `coordinator rotate-key` next.
    #[command(after_help = examples::REVOKE)]
    Revoke(Revoke),
    /// Change the cluster's secret key
    ///
    /// Afterwards the old key gives no rights, and no earlier token admits a new machine. Machines that have
    /// joined follow by themselves, so revoke a lost machine first.
    #[command(after_help = examples::ROTATE_KEY)]
    RotateKey(Query),
    /// Set a client's share of the workers' time
    ///
    /// Clients get equal shares by default. A client may always use the time that others leave idle.
    #[command(after_help = examples::SHARE)]
    Share(Share),
    /// Store a small value under a key, once the cluster has agreed on it
    ///
    /// The value is recorded in the ledger, and needs no workers. With --if-version, the command is a
    /// compare-and-set. For a lock that ends with its holder, use `coordinator lock`.
    #[command(after_help = examples::PROPOSE)]
    Propose(Propose),
    /// Print the agreed value of a key
    #[command(after_help = examples::GET)]
    Get(Get),
    /// Delete a key and its agreed value
    #[command(after_help = examples::DELETE)]
    Delete(Delete),
    /// Run a command while holding a lock
    ///
    /// Those that wait for a lock get it in the order in which they asked. The command finds a number in
    /// `QUORATE_LOCK_NUMBER`, which is higher than that of every earlier holder. The lock ends with its holder:
    /// if no leader confirms it in time, the command is stopped before another holder gets the lock.
    ///
    /// The exit code is that of the command. It is 4 if the lock was lost, and 5 if --wait has run out.
    #[command(after_help = examples::LOCK)]
    Lock(Lock),
    /// List the locks with their holders and waiters, or end a holder
    ///
    /// Only the cluster's owner may end a holder. The holder stops its work at its next heartbeat. Its lock passes
    /// on once it has stopped, or its time to live is over.
    #[command(after_help = examples::LOCKS)]
    Locks(Locks),
    /// List the shards of a prefix with their owners and backups, or shard or free a prefix
    ///
    /// Under a sharded prefix, each key has one owner, who alone may change it. Programs become owners by
    /// joining the prefix, with the Python client or over HTTP.
    #[command(after_help = examples::SHARDS)]
    Shards(Shards),
    /// Simulate the vote with lying workers and a bad network
    ///
    /// The command needs no cluster. By default it shows a few rounds of voting in one simulated cluster.
    /// With --referendums, --fleets or --peer-worlds it runs a campaign: it simulates many random clusters,
    /// called worlds, and prints a table.
    ///
    /// The exit code is 1 if the simulation violates an invariant.
    #[command(after_help = examples::SIMULATE)]
    Simulate(Simulate),
    /// Measure the speed of the vote
    #[command(after_help = examples::BENCH)]
    Bench(BenchArgs),
    /// Print a completion script for a shell
    #[command(after_help = examples::COMPLETIONS)]
    Completions {
        /// The shell to generate the script for
        shell: clap_complete::Shell,
    },
}

// The arguments that `serve` and `peer` share.
#[derive(Debug, Args)]
pub struct ServerArgs {
    /// The UDP address to listen on. With 0.0.0.0 as its IP, other machines can connect
    #[arg(long, env = "QUORATE_LISTEN", default_value = "127.0.0.1:7676", value_name = "IP:PORT", value_parser = parse_listen)]
    pub listen: SocketAddr,
    /// The address at which other machines reach this coordinator, which is written into tokens. Without a
    /// port, the port of --listen applies. A member that listens on 0.0.0.0 and joins a group finds its own
    /// address [default: the address of --listen]
    #[arg(long, env = "QUORATE_ADVERTISE", value_name = "HOST:PORT")]
    pub advertise: Option<Address>,
    #[command(flatten)]
    pub tcp: TcpArgs,
    /// How often each worker sends a heartbeat, from 100ms to 1m. With more than 64 workers, the leader lengthens
    /// a short interval, up to 8s
    #[arg(long, env = "QUORATE_HEARTBEAT", default_value = "1s", value_name = "DURATION", value_parser = parse_heartbeat)]
    pub heartbeat: Duration,
    /// How sure the coordinator must be before it suspects that a silent worker has failed, from 1 (one false
    /// alarm in ten) to 16 (one in 10^16)
    #[arg(long, env = "QUORATE_SUSPICION", default_value = "8", value_name = "PHI", value_parser = parse_suspicion)]
    pub suspicion: u8,
    /// How much disk space the values of jobs may take, as an integer with kB, MB, GB or TB. Beyond that, the
    /// coordinator deletes the oldest values
    #[arg(long, env = "QUORATE_KEEP", default_value = "20GB", value_name = "ROOM")]
    pub keep: ByteSize,
    /// How much disk space this coordinator's ledger may take. Beyond that, its oldest entries expire for good. The
    /// agreed value `cluster/keep-ledger` sets this for all coordinators at once [default: nothing expires]
    #[arg(long, env = "QUORATE_KEEP_LEDGER", value_name = "ROOM", value_parser = crate::server::ledger_limit::parse_limit)]
    pub keep_ledger: Option<ledger::LedgerLimit>,
    /// Also serve the cluster's web page and HTTP API at this address. `quorate-gateway` must be installed
    /// next to this executable
    #[arg(long, value_name = "IP:PORT")]
    pub http: Option<SocketAddr>,
    /// Remove a worker from the list when it has been disconnected for this long. A worker that was ever
    /// found wrong stays listed
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub remove_after: Option<Duration>,
    /// How many peers have a vote among the coordinators. Three voters survive the loss of one at a time, and
    /// five survive the loss of two
    #[arg(long, env = "QUORATE_VOTERS", default_value = "3", value_name = "3|5", value_parser = parse_voters)]
    pub voters: u8,
    /// How long a coordinating peer may be away before another peer takes its place, from 1s to 7days
    #[arg(long, env = "QUORATE_REPLACE_AFTER", default_value = "15s", value_name = "DURATION", value_parser = parse_replace_after)]
    pub replace_after: Duration,
    /// Exit when standard input closes
    #[arg(long, hide = true)]
    pub attached: bool,
    /// For drills: give every task to every worker, wait for all ballots and quarantine nobody, so that each job
    /// names every wrong worker
    #[arg(long, hide = true)]
    pub await_all_workers: bool,
}

#[derive(Debug, Args)]
pub struct Serve {
    #[command(flatten)]
    pub server: ServerArgs,
    /// Join a group of coordinators that share one ledger, so that the cluster survives the loss of one. Give
    /// the token that `coordinator token --coordinator` printed. `@FILE` reads it from a file, and `-` from
    /// standard input. Only the first start needs it
    #[arg(long, value_name = "@FILE|-|TOKEN")]
    pub join: Option<String>,
    /// With --join, keep a live copy of the ledger, but do not vote. `coordinator members promote` gives the
    /// vote later
    #[arg(long, requires = "join")]
    pub without_vote: bool,
    /// Run `recover --yes` and then start, after the group has lost its majority for good. The flag acts
    /// again only after a start without it
    #[arg(long, conflicts_with = "join")]
    pub alone: bool,
    /// Run as a standby of the coordinator at this address. The state directory must be a copy from
    /// `coordinator backup`, which the standby keeps up to date. A standby never takes over by itself
    #[arg(long, value_name = "HOST:PORT", conflicts_with_all = ["join", "alone", "http", "attached", "await_all_workers"])]
    pub standby_of: Option<Address>,
    /// For a scheduler that uses the same command at every start. A coordinator that has a ledger resumes.
    /// One without a ledger waits until this file exists, and joins with the token in it
    #[arg(long, value_name = "FILE", conflicts_with_all = ["join", "alone", "standby_of"])]
    pub join_file: Option<PathBuf>,
    /// With --join-file, allow this coordinator to found the cluster, and name the other coordinators. It
    /// founds the cluster only if there is no token, each of the others answers that it waits for a token
    /// too, and no node has called this address for five seconds. Give this flag to one coordinator only
    #[arg(long, value_name = "HOST:PORT", num_args = 0.., requires = "join_file", value_parser = parse_address)]
    pub found_with: Option<Vec<String>>,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Args)]
pub struct Probe {
    /// Test whether the coordinator is ready: the leader must also count it as a voter that has caught up
    #[arg(long)]
    pub ready: bool,
    /// The address at which the coordinator listens
    #[arg(long, default_value = "127.0.0.1:7676", value_name = "HOST:PORT", value_parser = parse_address)]
    pub address: String,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Args)]
#[command(mut_arg("listen", |listen| listen.default_value("0.0.0.0:7676")))]
pub struct PeerArgs {
    /// Join a cluster with the token that `coordinator token --peer` printed. `@FILE` reads it from a file,
    /// and `-` from standard input. Only the first start needs it. Without a token, a peer with an empty
    /// state directory founds a new cluster
    #[arg(long, env = JOIN_VARIABLE, value_name = "@FILE|-|TOKEN", hide_env_values = true)]
    pub join: Option<String>,
    /// The name of a group of machines that may fail together, such as a rack. The leader spreads the voters
    /// over the zones
    #[arg(long, env = "QUORATE_ZONE", value_name = "NAME", value_parser = parse_name)]
    pub zone: Option<String>,
    /// The role of this peer. A peer with a fixed role keeps it even while it is away
    #[arg(long, env = "QUORATE_ROLE", value_enum, default_value = "auto")]
    pub role: RoleChoice,
    #[command(flatten)]
    pub server: ServerArgs,
    /// Run `recover --yes` and then start, after the cluster has lost its majority for good. The other peers
    /// return by themselves. The flag acts again only after a start without it
    #[arg(long)]
    pub alone: bool,
    #[command(flatten)]
    pub unfit: UnfitPeerArgs,
    // Before `worker`, because clap takes the values out of the matches as it fills the fields.
    #[command(flatten)]
    pub worker_flags: ForwardedFlags,
    #[command(flatten, next_help_heading = "The peer's worker")]
    pub worker: WorkerArgs,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum RoleChoice {
    /// The leader chooses the peer's role
    Auto,
    /// The peer always holds the ledger and a vote
    Voter,
    /// The peer always holds the ledger, and never votes
    Reserve,
    /// The peer never coordinates, and never receives the cluster's key
    Spare,
}

// The flags of `serve` that `peer` refuses with a reason.
#[derive(Debug, Args)]
pub struct UnfitPeerArgs {
    #[arg(long, hide = true)]
    pub without_vote: bool,
    #[arg(long, hide = true)]
    pub standby_of: Option<String>,
    #[arg(long, hide = true)]
    pub join_file: Option<String>,
    #[arg(long, hide = true, num_args = 0..)]
    pub found_with: Option<Vec<String>>,
}

#[derive(Debug, Args)]
pub struct Submit {
    /// A job file, a file with one expression on each line, a Python script, or the name of a ready-made job,
    /// which `coordinator example` lists. `-` reads standard input
    pub job: PathBuf,
    /// The job's priority among your own jobs [default: that of the job file, or normal]
    #[arg(long, value_name = "low|normal|high")]
    pub priority: Option<Priority>,
    /// Print the job's id, and do not wait for the job. `coordinator result` fetches the results later
    #[arg(long, conflicts_with = "brief")]
    pub detach: bool,
    /// Print one JSON object when the job ends
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub run: RunArgs,
}

/// The arguments that say where a job runs and where its results go.
#[expect(clippy::struct_excessive_bools, reason = "the bools are command-line flags")]
#[derive(Debug, Args)]
pub struct RunArgs {
    /// The folder to write the results to [default: results/NAME-OF-THE-JOB]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Write the ballots only into the certificate, and not into ballots.json and report.json
    #[arg(long)]
    pub brief: bool,
    /// Start an embedded cluster on this machine, even if a coordinator is available
    #[arg(long)]
    pub embedded: bool,
    /// The number of workers in the embedded cluster [default: as many as the job's policy needs, and at
    /// least 3]
    #[arg(long, value_name = "N")]
    pub workers: Option<NonZeroU32>,
    /// Add a worker that always lies to the embedded cluster, to watch the others outvote it
    #[arg(long)]
    pub embedded_liar: bool,
    /// Let the embedded cluster compute only on the CPU, and use no GPU
    #[arg(long)]
    pub no_gpu: bool,
    /// Let the embedded cluster use only this GPU. `worker gpus` lists the names and indices. May be given
    /// several times [default: every hardware GPU that no scheduler has left to other jobs]
    #[arg(long, value_name = "NAME|INDEX", num_args = 0..=1, require_equals = true, default_missing_value = "", conflicts_with = "no_gpu")]
    pub gpu: Vec<String>,
    #[command(flatten)]
    pub preference: GpuPreferenceArgs,
    /// Defaults to the local coordinator if it has workers, and otherwise to an embedded cluster.
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Screen {
    /// How long to test, at most a week [default: 10m, or until Ctrl-C with --idle]
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_screening_time)]
    pub duration: Option<Duration>,
    /// How long to wait for the workers' reports after the tests have ended. A worker that has not reported
    /// by then gets the verdict `unknown`
    #[arg(long, default_value = "30s", value_name = "DURATION", value_parser = parse_screening_time)]
    pub wait: Duration,
    /// Test only the workers whose names match this pattern, such as `rack7-*` or `gpu[0-3]?`
    #[arg(long, value_name = "PATTERN")]
    pub names: Option<glob::Pattern>,
    /// Test with the tasks of this job, in place of the built-in tests
    #[arg(long, value_name = "FILE")]
    pub job: Option<PathBuf>,
    /// Test only while no other job has work
    #[arg(long)]
    pub idle: bool,
    /// The seed from which the tests draw their operands [default: a random one]
    #[arg(long, value_name = "N")]
    pub seed: Option<u32>,
    #[command(flatten)]
    pub format: FindingsFormatArgs,
    /// The folder to write the results to [default: results/screening, or results/idle-screening with --idle]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Example {
    /// The ready-made job to print. Without a name, all are listed
    pub name: Option<String>,
}

#[derive(Debug, Args)]
pub struct Check {
    /// A job file, the name of a ready-made job, or one statement in quotes. `-` reads standard input
    pub job: PathBuf,
    /// Run the job's program only for its Nth run, counted from 1, and show what it writes to standard error
    #[arg(long, value_name = "N")]
    pub run: Option<u64>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub struct Ask {
    /// The statement or expression, in quotes, such as "2^10 == 1024"
    #[arg(allow_hyphen_values = true)]
    pub expression: String,
    /// Compare the sides to this many significant digits, up to 10,000, or show as many of a value, up to 1,000. The default is 100
    #[arg(long, value_name = "N", value_parser = client::question::parse_digits)]
    pub digits: Option<u32>,
    /// Allow this many times the usual amount of work, for an expression that is refused as too costly
    #[arg(long, value_name = "FACTOR", value_parser = clap::value_parser!(u32).range(1..=i64::from(wire::limits::WORK_FACTOR_MAX)))]
    pub work: Option<u32>,
    /// Keep the answer, its certificate and report.html in this folder [default: keep no files]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    /// Start an embedded cluster on this machine, even if a coordinator is available
    #[arg(long)]
    pub embedded: bool,
    /// Let the embedded cluster compute only on the CPU, and use no GPU
    #[arg(long)]
    pub no_gpu: bool,
    /// Let the embedded cluster use only this GPU. `worker gpus` lists the names and indices. May be given
    /// several times [default: every hardware GPU that no scheduler has left to other jobs]
    #[arg(long, value_name = "NAME|INDEX", num_args = 0..=1, require_equals = true, default_missing_value = "", conflicts_with = "no_gpu")]
    pub gpu: Vec<String>,
    #[command(flatten)]
    pub preference: GpuPreferenceArgs,
    /// Defaults to the local coordinator if it has workers, and otherwise to an embedded cluster.
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
#[command(mut_arg("out", |out| {
    out.help("Keep the certificate, the report and the value in this folder [default: keep no files]")
}))]
pub struct DigitsArgs {
    /// A real expression, in quotes, such as "pi^2/6"
    #[arg(allow_hyphen_values = true)]
    pub constant: String,
    /// How many digits to compute after the point, such as 5000, 1e6 or 10^6
    #[arg(value_parser = client::digits_request::parse_decimals, allow_negative_numbers = true)]
    pub decimals: u64,
    /// Another expression for the same number, which is computed as the second formula
    #[arg(long, value_name = "EXPRESSION", allow_hyphen_values = true)]
    pub equals: Option<String>,
    /// Compute a long value of pi by two whole formulas. Otherwise the embedded cluster computes it once, and audits it
    #[arg(long)]
    pub two_formulas: bool,
    /// Print one JSON object, with the vote and the digits
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub run: RunArgs,
}

#[derive(Debug, Args)]
pub struct Status {
    /// Also list older jobs, and the recent questions of `ask`
    #[arg(long)]
    pub all: bool,
    /// Print JSON, which always includes the older jobs and the questions
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct WorkersArgs {
    /// List the cores and GPUs with their errors, for all workers or for the one that you name
    #[arg(long, value_name = "NAME|KEY", num_args = 0..=1, default_missing_value = "")]
    pub units: Option<String>,
    #[command(flatten)]
    pub query: Query,
}

/// The arguments that `workers` and `clients` share.
#[derive(Debug, Args)]
pub struct Query {
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct MembersArgs {
    /// The action; by default the members are listed
    #[command(subcommand)]
    pub command: Option<MembersCommand>,
    /// List only the peers, including the spares. With --json and without this flag, only the members are
    /// listed
    #[arg(long)]
    pub peers: bool,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Subcommand)]
pub enum MembersCommand {
    /// Take a member out of the group of coordinators
    ///
    /// The member may be running or lost. A peer goes on as a spare, and may be chosen again.
    #[command(after_help = examples::MEMBERS_REMOVE)]
    Remove {
        /// The member's address, or a peer's name, as `coordinator members` lists it
        #[arg(value_name = "HOST:PORT", value_parser = MemberName::parse)]
        member: MemberName,
        #[command(flatten)]
        reach: Reach,
    },
    /// Make a member the leader
    ///
    /// Do this before you stop the current leader for maintenance.
    #[command(after_help = examples::MEMBERS_LEAD)]
    Lead {
        /// The member's address, or a peer's name, as `coordinator members` lists it
        #[arg(value_name = "HOST:PORT", value_parser = MemberName::parse)]
        member: MemberName,
        #[command(flatten)]
        reach: Reach,
    },
    /// Tell this machine where another member is
    ///
    /// You need this command only if all members have got new addresses, so that none knows where to call the
    /// others. Run it on a machine whose peer or coordinator is running.
    #[command(after_help = examples::MEMBERS_FIND)]
    Find {
        /// The new address of a running member. You may name several members
        #[arg(value_name = "HOST:PORT", required = true, value_parser = parse_address)]
        addresses: Vec<String>,
        #[command(flatten)]
        state: StateDir,
    },
    /// Give a vote to a member that joined with --without-vote
    #[command(after_help = examples::MEMBERS_PROMOTE)]
    Promote {
        /// The member's address, or a peer's name, as `coordinator members` lists it
        #[arg(value_name = "HOST:PORT", value_parser = MemberName::parse)]
        member: MemberName,
        #[command(flatten)]
        reach: Reach,
    },
}

/// How the operator names a member.
#[derive(Debug, Clone)]
pub enum MemberName {
    Address(String),
    Peer(String),
}

impl MemberName {
    fn parse(text: &str) -> Result<Self, String> {
        if text.contains(':') {
            parse_address(text).map(Self::Address).map_err(|error| error.to_string())
        } else {
            parse_name(text).map(Self::Peer)
        }
    }
}

#[derive(Debug, Args)]
pub struct Propose {
    /// A key of your choice, such as `team/budget`. Keys that begin with `cluster/` are settings of the
    /// cluster
    pub key: String,
    /// The value: any text of up to 16 KiB
    #[arg(allow_hyphen_values = true)]
    pub value: String,
    /// Store the value only if the key has this version. With 0, store it only if the key has no value
    #[arg(long, value_name = "N")]
    pub if_version: Option<u64>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Delete {
    /// The key to delete
    pub key: String,
    /// Delete the key only if it currently has this version
    #[arg(long, value_name = "N")]
    pub if_version: Option<u64>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Lock {
    /// The name of the lock. It has nothing to do with an agreed value of the same name
    pub key: String,
    /// Pass the lock on after this time without a heartbeat, from 1s to 1h [default: 10s]
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub ttl: Option<Duration>,
    /// Give up if the lock is not free within this time. With `0s`, do not wait at all
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub wait: Option<Duration>,
    /// The name that those who wait see as the holder [default: the host name and the process id]
    #[arg(long = "name", value_name = "NAME")]
    pub holder: Option<String>,
    /// Run the command as the guard of another `coordinator lock`, which has opened these descriptors
    #[arg(long, hide = true, num_args = 2)]
    pub guard: Option<Vec<i32>>,
    /// Become the command, which must end with the guard that writes its process id to this descriptor
    #[arg(long, hide = true)]
    pub tied_to: Option<i32>,
    /// The program to run, and its arguments
    #[arg(last = true, required = true, value_name = "COMMAND")]
    pub command: Vec<OsString>,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Locks {
    /// The name of a lock [default: all locks]
    pub lock: Option<String>,
    /// Make the holder stop, and then pass the lock on
    #[arg(long, requires = "lock")]
    pub end: bool,
    /// End the holder only if it has this number, and not one that has followed it
    #[arg(long, requires = "end")]
    pub number: Option<u64>,
    /// Pass the lock on at once, although the holder may still be at work
    #[arg(long, requires = "end")]
    pub risk_two_holders: bool,
    /// Print a JSON array with an object for each holder and waiter, or for the holder that was ended
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Shards {
    /// A prefix that ends with `/` [default: all sharded prefixes]
    pub prefix: Option<String>,
    /// Shard the prefix before anybody joins it. Only the cluster's owner may shard a prefix that has the
    /// keys of other clients
    #[arg(long, requires = "prefix")]
    pub create: bool,
    /// End the prefix's participants, and let any client change its keys again. The values stay
    #[arg(long, requires = "prefix", conflicts_with_all = ["create", "json"])]
    pub free: bool,
    /// Print a JSON array with an object for each shard
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Get {
    /// The key to read
    pub key: String,
    /// If the cluster has no leader, accept another coordinator's answer, which may be out of date
    #[arg(long)]
    pub stale: bool,
    /// Print one JSON object, with a proof that the value is in the ledger
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct WatchArgs {
    /// The job's name, its id, or the beginning of its id. An argument that contains `/` follows the agreed
    /// values whose keys begin with it
    #[arg(value_name = "JOB|PREFIX", required_unless_present = "keys")]
    pub job: Option<String>,
    /// Follow the agreed values whose keys begin with this prefix, which need not contain `/`. An empty
    /// prefix follows all keys
    #[arg(long, value_name = "PREFIX", conflicts_with_all = ["job", "out"])]
    pub keys: Option<String>,
    /// The folder to write the results to [default: results/NAME-OF-THE-JOB]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Print one JSON object, or one for each agreed value
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct ResultArgs {
    /// The job's name, its id, or the beginning of its id
    pub job: String,
    /// The folder to write the results to [default: results/NAME-OF-THE-JOB]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("claim").multiple(true).conflicts_with_all(["value", "trust", "recheck", "sample", "plain", "seed", "data"])
    .args(["constant", "decimals", "method", "strict", "out", "embedded", "workers", "embedded_liar", "no_gpu", "gpu"]))]
#[expect(clippy::struct_excessive_bools, reason = "the bools are command-line flags")]
pub struct Verify {
    /// A certificate such as results/NAME/certificate.quorate, a report.html, a folder of results, or a file of
    /// digits. `-` reads a certificate, a report or digits from standard input
    pub file: PathBuf,
    /// Also compare this file with the value that the certificate proves
    #[arg(long, value_name = "FILE")]
    pub value: Option<PathBuf>,
    /// The keys that you trust, of workers or of the coordinator. If you name workers, they alone must make
    /// up the quorum of each task
    #[arg(long, value_name = "KEY", num_args = 1.., value_parser = parse_node)]
    pub trust: Vec<wire::identity::NodeId>,
    /// Compute every accepted task again on this machine, so that you need not trust the workers
    #[arg(long)]
    pub recheck: bool,
    /// With --recheck, compute only N tasks or blocks of a range, drawn at random. The command says how many
    /// false ones the draw would have caught
    #[arg(long, value_name = "N", requires = "recheck")]
    pub sample: Option<std::num::NonZeroU32>,
    /// With --recheck, answer each expression with the slow reference evaluator alone. That also tests how a range
    /// was cut and joined. The command first says how long it may take
    #[arg(long, requires = "recheck", conflicts_with = "sample")]
    pub plain: bool,
    /// The seed of the draw, to repeat an earlier --sample. A draw proves nothing if the certificate's author
    /// could know its seed [default: random]
    #[arg(long, value_name = "SEED", requires = "sample")]
    pub seed: Option<u64>,
    /// Supply a file that the certificate names by its digest but does not contain: a file of digits, a data
    /// file or folder, long inputs, a Python package or the Python runtime. --recheck needs these files. May
    /// be given several times
    #[arg(long, value_name = "FILE")]
    pub data: Vec<PathBuf>,
    /// Copy the job file, the program or script, and the inputs out of the certificate into this folder
    #[arg(long, value_name = "FOLDER")]
    pub extract: Option<PathBuf>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    /// The constant that the file should hold, such as pi, sqrt(2) or "exp(pi)" [default: recognised from the file's
    /// first digits]
    #[arg(long, value_name = "NAME", value_parser = parse_constant, allow_hyphen_values = true, help_heading = CLAIM_HEADING)]
    pub constant: Option<SpelledConstant>,
    /// How many decimals the file should have. Later decimals are not checked, and a file with fewer is wrong
    /// [default: all that the file has]
    #[arg(long, value_name = "N", help_heading = CLAIM_HEADING)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=DECIMALS_MAX))]
    pub decimals: Option<u64>,
    /// How to check the digits. `cheapest` checks a constant such as pi by a window of hexadecimal digits at
    /// the file's end, which exposes accidents but not a forgery. `window` does the same, and also uses only
    /// windows to locate a wrong digit. `computation` computes every decimal, and so exposes a forgery too
    /// [default: cheapest]
    #[arg(long, value_name = "cheapest|window|computation", help_heading = CLAIM_HEADING)]
    pub method: Option<ClaimMethod>,
    /// Count a last digit as wrong if it is rounded up. Also count a differing digit as wrong if it lies
    /// beyond the precision that the file states
    #[arg(long, help_heading = CLAIM_HEADING)]
    pub strict: bool,
    /// Refuse the file if one of its long numbers is no known constant, and so cannot be checked
    #[arg(long, help_heading = CLAIM_HEADING)]
    pub all: bool,
    #[command(flatten, next_help_heading = CLAIM_HEADING)]
    pub run: RunArgs,
}

const CLAIM_HEADING: &str = "A file of digits";

/// A name may have capitals, as y-cruncher's `Log(2)` has.
fn parse_constant(text: &str) -> Result<SpelledConstant, ClosedFormError> {
    let named =
        text.to_ascii_lowercase().parse().ok().filter(|it: &SpelledConstant| it.constant.named().is_some());
    named.map_or_else(|| text.parse(), Ok)
}

#[derive(Debug, Args)]
pub struct Share {
    /// The client: an operator's name as `coordinator clients` lists it, the beginning of a client's key, or
    /// `owner` for the coordinator's own key. All clients of one operator split one share
    pub client: String,
    /// The share, from 1 to 1000. A client with 3 gets three times as much time as a client with the default
    /// of 1
    #[arg(value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(SHARE_MAX)))]
    pub weight: u32,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Abandon {
    /// The job's name, its id, or the beginning of its id
    pub job: String,
    /// More jobs to stop
    pub more: Vec<String>,
    #[command(flatten)]
    pub reach: Reach,
}

/// The arguments of `pause` and `resume`.
#[derive(Debug, Args)]
pub struct OneJob {
    /// The job's name, its id, or the beginning of its id
    pub job: String,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Forget {
    /// The job's name, its id, or the beginning of its id
    pub job: String,
    #[command(flatten)]
    pub reach: Reach,
}

#[expect(clippy::struct_excessive_bools, reason = "the bools are command-line flags")]
#[derive(Debug, Args)]
pub struct TokenArgs {
    /// The name of the person or organisation whose machines join with this token. Give each owner a name of
    /// their own, because a job can require that workers of different operators agree. Tokens for workers and
    /// clients need this flag
    #[arg(long, value_name = "NAME", value_parser = parse_name, required_unless_present_any = ["list", "coordinator", "peer"])]
    pub operator: Option<String>,
    /// How long machines can join with the token, such as `24h` or `30days`. Machines that have joined stay
    /// admitted
    #[arg(long, default_value = "24h", value_parser = humantime::parse_duration)]
    pub expires: Duration,
    /// Print a token for a client, which submits jobs from another machine
    #[arg(long)]
    pub client: bool,
    /// Print a token for another coordinator, which will receive the ledger and the cluster's secret key. Use
    /// it only on your own machines
    #[arg(long, conflicts_with = "client")]
    pub coordinator: bool,
    /// Print a token for a peer, which may receive the ledger and the cluster's secret key. Use it only on
    /// your own machines
    #[arg(long, conflicts_with_all = ["client", "coordinator"])]
    pub peer: bool,
    /// The coordinator's address to write into the token. For a group, separate the members' addresses with
    /// commas [default: the address that the coordinator last advertised]
    #[arg(long, value_name = "HOST:PORT", value_parser = parse_addresses)]
    pub address: Option<String>,
    /// List the tokens that were printed here and have not expired, without their secrets
    #[arg(long, conflicts_with_all = ["operator", "client", "coordinator", "peer", "address"])]
    pub list: bool,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Args)]
pub struct Remove {
    /// The worker's name, or the beginning of its key
    #[arg(value_name = "NAME|KEY", required_unless_present = "gone")]
    pub worker: Option<String>,
    /// Remove all disconnected workers
    #[arg(long, conflicts_with = "worker")]
    pub gone: bool,
    #[command(flatten)]
    pub reach: Reach,
}

/// The arguments of `drain` and `readmit`.
#[derive(Debug, Args)]
pub struct OneWorker {
    /// The worker's name, or the beginning of its key
    #[arg(value_name = "NAME|KEY")]
    pub worker: String,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Readmit {
    /// End the quarantine of only this core or GPU, such as core1 or gpu0
    #[arg(long)]
    pub unit: Option<wire::unit::Unit>,
    #[command(flatten)]
    pub worker: OneWorker,
}

#[derive(Debug, Args)]
pub struct Revoke {
    /// Whom to ban: the name of a worker or peer, the operator of a client, the address of a peer or member,
    /// or a key or its beginning. `workers`, `clients` and `members` list all of these
    #[arg(value_name = "KEY|NAME")]
    pub key: String,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Recover {
    /// Recover without asking for confirmation
    #[arg(long)]
    pub yes: bool,
    /// Do not recover. Only end the warnings that a recovery has left, about kept entries or a second
    /// cluster. The cluster keeps running
    #[arg(long)]
    pub acknowledge: bool,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Args)]
pub struct Backup {
    /// The directory to create
    #[arg(value_name = "DIR")]
    pub folder: PathBuf,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Args)]
pub struct LedgerArgs {
    #[command(subcommand)]
    pub command: LedgerCommand,
}

#[derive(Debug, Subcommand)]
pub enum LedgerCommand {
    /// Check every hash, signature and rule of the ledger
    ///
    /// The exit code is 0 if the ledger is sound, and 1 if not.
    #[command(after_help = examples::LEDGER_VERIFY)]
    Verify(LedgerVerify),
    /// Print the ledger's entries, one on each line
    #[command(after_help = examples::LEDGER_SHOW)]
    Show(LedgerShow),
    /// Write all entries and signed heads to a file, as lines of JSON
    #[command(after_help = examples::LEDGER_EXPORT)]
    Export(LedgerExport),
    /// Print the ledger's latest signed head as JSON
    ///
    /// The head is the ledger's size and root hash, and covers all that the coordinator has acknowledged.
    /// Save it on another machine, so that `ledger consistency` can later expose a ledger that was rolled
    /// back or rewritten. The coordinator may keep running.
    #[command(after_help = examples::LEDGER_HEAD)]
    Head(LedgerHead),
    /// Prove that a later head continues an earlier one
    ///
    /// The exit code is 0 if it does, and 1 if not.
    #[command(after_help = examples::LEDGER_CONSISTENCY)]
    Consistency(LedgerConsistency),
    /// Move old entries to an archive directory
    ///
    /// The coordinator may keep running, and all commands can still read the entries.
    #[command(after_help = examples::LEDGER_ARCHIVE)]
    Archive(LedgerArchive),
}

#[derive(Debug, Args)]
pub struct LedgerArchive {
    /// The archive directory, usually on another disk
    #[arg(value_name = "DIR")]
    pub folder: PathBuf,
    /// Move the entries that are older than this. Give an age (90d), a date in UTC (2026-06-30), or a time
    /// (2026-06-30T12:00:00Z)
    #[arg(long, default_value = "30d", value_name = "WHEN")]
    pub before: String,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Args)]
pub struct LedgerVerify {
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Args)]
pub struct LedgerShow {
    /// Show only the entries about this job, given by its name, its id, or the beginning of its id
    #[arg(long, value_name = "JOB")]
    pub job: Option<String>,
    /// Begin with the entry at this position
    #[arg(long, value_name = "N", default_value = "0")]
    pub from: u64,
    /// Show only the last N entries
    #[arg(long, value_name = "N")]
    pub last: Option<u64>,
    /// Print one JSON object for each entry
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Args)]
pub struct LedgerExport {
    /// The file to write, or `-` for standard output
    pub file: PathBuf,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Args)]
pub struct LedgerHead {
    /// Write a lost head file anew from the ledger. Do this only if you know that the ledger is up to date
    #[arg(long)]
    pub restore: bool,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Args)]
pub struct LedgerConsistency {
    /// The earlier head: a file that `ledger head` printed, a certificate, or a number of entries
    pub old: String,
    /// The later head, in any of the same forms
    pub new: String,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Args)]
pub struct BenchArgs {
    #[command(subcommand)]
    pub command: BenchCommand,
}

#[derive(Debug, Subcommand)]
pub enum BenchCommand {
    /// Measure verdicts per second, and the latency of one verdict
    ///
    /// The command starts a cluster on this machine, whose nodes talk QUIC over the loopback interface. The
    /// workers vote on trivial checks, so the figures show the cost of the agreement itself.
    #[command(after_help = examples::BENCH)]
    Agreement(BenchAgreement),
}

#[derive(Debug, Clone, Args)]
pub struct BenchAgreement {
    /// The number of workers [default: 3]
    #[arg(long, default_value = "3", hide_default_value = true)]
    pub workers: NonZeroU32,
    #[command(flatten)]
    pub load: agreement::Load,
    /// Has no effect, and is accepted only so that old scripts keep working
    #[arg(long)]
    pub sealed: bool,
    /// Keep the ledger on disk, in the system's temporary directory, and not in memory
    #[arg(long, conflicts_with = "coordinator")]
    pub durable: bool,
    /// Measure a running cluster. Give the coordinator's address if its state directory is on this machine,
    /// and otherwise a client token. `@FILE` reads the token from a file, and `-` from standard input
    #[arg(long, value_name = "HOST:PORT|@FILE|-|TOKEN", conflicts_with = "workers", help_heading = COORDINATOR_HEADING)]
    pub coordinator: Option<String>,
    /// Also measure other numbers of workers and batch sizes, and plot rates and latencies in this SVG file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["only", "coordinator"])]
    pub plot: Option<PathBuf>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    /// The state directory of the coordinator given by `--coordinator`.
    #[command(flatten)]
    pub state: StateDir,
}

#[expect(clippy::struct_excessive_bools, reason = "the bools are command-line flags")]
#[derive(Debug, Clone, Args)]
pub struct Simulate {
    /// The number of workers [default: 7, or random in a campaign]
    #[arg(long, value_name = "N")]
    pub nodes: Option<u32>,
    /// The number of faulty workers, each with a random fault [default: 2, or random in a campaign]
    #[arg(long, value_name = "F")]
    pub faulty: Option<u32>,
    /// The number of faulty workers that the policy must tolerate [default: that of --faulty, if there are
    /// enough workers]
    #[arg(long, value_name = "F")]
    pub tolerate: Option<u32>,
    /// The probability that a worker colludes. All colluding workers report the same wrong value
    #[arg(long, value_name = "P", conflicts_with = "faulty")]
    pub collude: Option<f64>,
    /// How many workers compute each task [default: every worker, or a random number in a campaign]
    #[arg(long, value_name = "N")]
    pub replicas: Option<u32>,
    /// Let every worker vote on every task
    #[arg(long, conflicts_with = "replicas")]
    pub everybody: bool,
    /// With --collude, quarantine workers that are outvoted too often, as a real cluster does. Without this
    /// flag, wrong verdicts are as frequent as in a plain majority vote
    #[arg(long, requires = "collude")]
    pub quarantine: bool,
    /// With --collude and --replicas, make the tasks long, and let the colluders use that time in this way
    #[arg(long, value_enum, requires_all = ["collude", "replicas", "referendums"], conflicts_with_all = ["nodes", "tolerate", "quarantine", "coordinators", "show"])]
    pub tactic: Option<SimulatedTactic>,
    /// Compare the cost and the error rate of several policies, when 1, 10 and 35 percent of the workers
    /// collude. This uses a model without a network
    #[arg(long, conflicts_with_all = ["faulty", "tolerate", "collude", "replicas", "everybody", "faults", "referendums", "rounds"])]
    pub policies: bool,
    /// With --policies, how many tasks each policy decides
    #[arg(long, value_name = "N", requires = "policies", default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000_000))]
    pub tasks: u32,
    /// With --policies, plot the error rate against the cost in this SVG file
    #[arg(long, value_name = "FILE", requires = "policies")]
    pub plot: Option<PathBuf>,
    /// The number of coordinators that share the ledger. Their leader changes from time to time [default: 1,
    /// or random in a campaign]
    #[arg(long, value_name = "N")]
    pub coordinators: Option<u32>,
    /// Which faults to inject besides the faulty workers [default: none, or all in a campaign]
    #[arg(long, value_enum)]
    pub faults: Option<SimulatedFaults>,
    /// The random seed. The same seed gives the same simulation
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// How many rounds to show. Each round decides one task
    #[arg(long, default_value = "3", value_name = "N", conflicts_with = "referendums")]
    pub rounds: NonZeroU32,
    /// Run a campaign of N votes across many simulated worlds, and print a table
    #[arg(long, value_name = "N")]
    pub referendums: Option<NonZeroU64>,
    /// Run a campaign of N worlds in which peers choose their coordinators, and print a table
    #[arg(long, value_name = "N", conflicts_with_all = ["referendums", "nodes", "faulty", "tolerate", "collude", "replicas", "everybody", "quarantine", "policies", "tasks", "plot", "coordinators", "faults", "rounds"])]
    pub peer_worlds: Option<NonZeroU64>,
    /// Run a campaign of N fleets, in which unequal machines come and go during long tasks, and print a table
    #[arg(long, value_name = "N", conflicts_with_all = ["referendums", "peer_worlds", "nodes", "faulty", "tolerate", "collude", "replicas", "everybody", "quarantine", "tactic", "policies", "tasks", "plot", "coordinators", "faults", "rounds", "show"])]
    pub fleets: Option<NonZeroU64>,
    /// Show every round or event of a campaign
    // A flag that conflicts with `--referendums`, such as `--peer-worlds`, lifts the requirement.
    #[arg(long, requires = "referendums")]
    pub show: bool,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

/// How simulated colluders try to win more tasks than chance gives them.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum SimulatedTactic {
    /// They answer at once
    AtOnce,
    /// They stall, to draw further workers to their tasks
    Stall,
    /// They leave and return, to collect tasks
    Return,
}

/// The faults that a simulation injects in addition to faulty workers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum SimulatedFaults {
    /// Every message arrives promptly, once and in order
    None,
    /// Messages are lost, duplicated, delayed and reordered, and workers are cut off in one or both
    /// directions
    Network,
    /// In addition to the network's faults, workers crash, restart and stall, and the coordinator's clock
    /// jumps
    All,
}

fn parse_listen(text: &str) -> Result<SocketAddr, String> {
    let remedy = "it must be an IP address and a port, as in 127.0.0.1:7676, or 0.0.0.0:7676 for all addresses of this machine";
    text.trim().parse().map_err(|_| remedy.to_owned())
}

fn parse_heartbeat(text: &str) -> Result<Duration, String> {
    let bounds = Duration::from_millis(HEARTBEAT_MS_MIN)..=Duration::from_millis(HEARTBEAT_MS_MAX);
    parse_duration_within(text, "heartbeat interval", &bounds)
}

fn parse_voters(text: &str) -> Result<u8, String> {
    let voters = text.parse().ok().filter(|voters| matches!(voters, 3 | 5));
    voters.ok_or_else(|| "the number of voters must be 3 or 5".to_owned())
}

fn parse_replace_after(text: &str) -> Result<Duration, String> {
    parse_duration_within(text, "time", &REPLACE_AFTER_BOUNDS)
}

fn parse_duration_within(
    text: &str,
    what: &str,
    bounds: &RangeInclusive<Duration>,
) -> Result<Duration, String> {
    let duration = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    if bounds.contains(&duration) {
        return Ok(duration);
    }
    let [shortest, longest] = [bounds.start(), bounds.end()].map(|bound| humantime::format_duration(*bound));
    Err(format!("the {what} must be from {shortest} to {longest}"))
}

fn parse_suspicion(text: &str) -> Result<u8, String> {
    let suspicion = text.parse().ok().filter(|phi| (1..=SUSPICION_THRESHOLD_MAX).contains(phi));
    suspicion.ok_or_else(|| format!("the threshold must be an integer from 1 to {SUSPICION_THRESHOLD_MAX}"))
}

fn parse_node(text: &str) -> Result<wire::identity::NodeId, String> {
    let reason = "a key has 64 lowercase hexadecimal digits; `coordinator workers --json` prints them";
    wire::identity::NodeId::from_hex(text).ok_or_else(|| reason.to_owned())
}
