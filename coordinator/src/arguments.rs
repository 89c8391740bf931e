//! Defines the command line of `coordinator`. The doc comments on commands and flags are the text of
//! `--help`.

use std::{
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
    claims::ClaimMethod,
    digits::{ClaimedConstant, ConstantError},
};
use wire::limits::{DECIMALS_MAX, HEARTBEAT_MS_MAX, HEARTBEAT_MS_MIN, SHARE_MAX, SUSPICION_THRESHOLD_MAX};

use crate::tcp_args::TcpArgs;

/// The bounds of `--replace-after`. Peers report once a second, so a shorter time would replace healthy ones.
const REPLACE_AFTER_BOUNDS: RangeInclusive<Duration> = Duration::from_secs(1)..=Duration::from_hours(7 * 24);

/// Runs each computation on several workers and accepts the result that a majority signed
#[derive(Debug, Parser)]
#[command(name = "coordinator", version, max_term_width = 100)]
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
    /// Run a job to completion and write its results
    Submit(Submit),
    /// Ask whether an expression is true: exit code 0 for true, 1 for false, 2 for anything else
    Ask(Ask),
    /// Verify a certificate offline, or have a cluster verify a file of digits: exit code 0 if it holds, 1 if not
    Verify(Verify),
    /// Have workers test their cores and cards for silent errors: exit code 0 if all pass, 1 if one fails, else 3
    Screen(Screen),
    /// Check that a job can run and estimate its memory and time; a job's program runs its first task twice
    Check(Check),
    /// List the ready-made jobs, or print one
    Example(Example),
    /// List the jobs of a coordinator
    Status(Status),
    /// Follow a running job and write its results, or follow agreed values
    Watch(WatchArgs),
    /// Write the results of a finished job
    Result(ResultArgs),
    /// Open the cluster's web page, served by `coordinator serve --http`, in the browser
    Open {
        /// Open the page of this job, given by its name or id
        job: Option<String>,
    },
    /// Show a live view of jobs, workers and coordinators in this terminal
    Top(Reach),
    /// Free the workers of a job until `resume`; decided tasks stay decided
    Pause(OneJob),
    /// Resume a paused job
    Resume(OneJob),
    /// Stop one or more jobs
    Abandon(Abandon),
    /// Remove the value of a finished job; its report and certificate are kept
    Forget(Forget),
    /// Run a coordinator for workers and clients to connect to
    Serve(Serve),
    /// Compute, and be a coordinator whenever the cluster needs one; the same command for every machine
    Peer(Box<PeerArgs>),
    /// Print a join token for a worker (or, with --peer or --client, for those)
    Token(TokenArgs),
    /// List or manage the coordinators that share the ledger, and the peers
    Members(MembersArgs),
    /// Test the coordinator on this machine, for a scheduler: exit code 0 if it is alive, or with --ready, ready
    Probe(Probe),
    /// Copy a coordinator's state to a new directory, even while it runs
    Backup(Backup),
    /// Restart a cluster that has lost its majority for good, from the stopped member on this machine
    Recover(Recover),
    /// Verify, show or export a coordinator's ledger
    Ledger(LedgerArgs),
    /// List the workers of a coordinator
    Workers(WorkersArgs),
    /// List the clients that a coordinator admits
    Clients(Query),
    /// Let a worker finish its tasks, and give it no new ones until `readmit`
    Drain(OneWorker),
    /// Give tasks again to a drained or quarantined worker
    Readmit(Readmit),
    /// Remove disconnected workers from the list; a worker that reconnects is listed again
    Remove(Remove),
    /// Permanently ban a worker, client, peer or member
    Revoke(Revoke),
    /// Change the cluster's key, so that a lost machine and all earlier tokens give no rights
    RotateKey(Query),
    /// Set a client's share of the workers' time
    Share(Share),
    /// Have the cluster agree on a small value and store it under a key
    Propose(Propose),
    /// Print the value that the cluster agreed on for a key
    Get(Get),
    /// Delete a key and its agreed value
    Delete(Delete),
    /// Simulate the vote with lying workers and a bad network: show rounds, or run a campaign
    Simulate(Simulate),
    /// Run a benchmark
    Bench(BenchArgs),
    /// Print a completion script for a shell
    Completions {
        /// The shell to generate the script for
        shell: clap_complete::Shell,
    },
}

// The arguments that `serve` and `peer` share.
#[derive(Debug, Args)]
pub struct ServerArgs {
    /// The address to listen on
    #[arg(long, env = "QUORATE_LISTEN", default_value = "127.0.0.1:7676", value_name = "IP:PORT", value_parser = parse_listen)]
    pub listen: SocketAddr,
    /// The address that workers connect to, written into tokens [default: the address and port of --listen]
    #[arg(long, env = "QUORATE_ADVERTISE", value_name = "HOST:PORT")]
    pub advertise: Option<Address>,
    #[command(flatten)]
    pub tcp: TcpArgs,
    /// How often each worker sends a heartbeat, from 100ms to 1m
    #[arg(long, env = "QUORATE_HEARTBEAT", default_value = "1s", value_name = "DURATION", value_parser = parse_heartbeat)]
    pub heartbeat: Duration,
    /// The confidence required to suspect that a silent worker has failed, from 1 (one false alarm in ten) to
    /// 16 (one in 10^16)
    #[arg(long, env = "QUORATE_SUSPICION", default_value = "8", value_name = "PHI", value_parser = parse_suspicion)]
    pub suspicion: u8,
    /// The disk space for results, such as `500MB` or `2TB`; the oldest results are removed to stay below it
    #[arg(long, env = "QUORATE_KEEP", default_value = "20GB", value_name = "ROOM")]
    pub keep: ByteSize,
    /// Serve the cluster's web page and HTTP API at this address; needs `quorate-gateway` next to this
    /// executable
    #[arg(long, value_name = "IP:PORT")]
    pub http: Option<SocketAddr>,
    /// Remove a worker from the list when it has been gone for this long, unless it was ever found wrong
    #[arg(long, value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub remove_after: Option<Duration>,
    /// How many peers have a vote. Three survive the loss of one at a time, and five of two
    #[arg(long, env = "QUORATE_VOTERS", default_value = "3", value_name = "3|5", value_parser = parse_voters)]
    pub voters: u8,
    /// How long a peer that is a coordinator may stay away before another one takes its place, from 1s to 7days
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
    /// Share a ledger with other coordinators, so that the cluster survives the loss of one. Takes a token
    /// from `coordinator token --coordinator`, @FILE, or - for standard input. Only needed on the first start
    #[arg(long, value_name = "@FILE|-|TOKEN")]
    pub join: Option<String>,
    /// With --join: replicate the ledger without a vote, as a live backup; `coordinator members promote`
    /// grants the vote later
    #[arg(long, requires = "join")]
    pub without_vote: bool,
    /// Continue without the other coordinators of the group, after more than half of the group is permanently
    /// lost. Like `recover --yes`; acts again only after a start without it
    #[arg(long, conflicts_with = "join")]
    pub alone: bool,
    /// Run as a standby for the coordinator at this address: keep a copy made by `coordinator backup` up to
    /// date, ready to take over
    #[arg(long, value_name = "HOST:PORT", conflicts_with_all = ["join", "alone", "http", "attached", "await_all_workers"])]
    pub standby_of: Option<Address>,
    /// For a scheduler, which gives one command for every start: resume if there is a ledger, and otherwise wait
    /// until this file exists, and join with the token in it
    #[arg(long, value_name = "FILE", conflicts_with_all = ["join", "alone", "standby_of"])]
    pub join_file: Option<PathBuf>,
    /// With --join-file, on one coordinator only: found a cluster if there is no token, each of these coordinators
    /// answers that it waits for one too, and no node has called this address for five seconds
    #[arg(long, value_name = "HOST:PORT", num_args = 0.., requires = "join_file", value_parser = parse_address)]
    pub found_with: Option<Vec<String>>,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Args)]
pub struct Probe {
    /// Also require that the leader counts it as a voter that has caught up
    #[arg(long)]
    pub ready: bool,
    /// Where it listens
    #[arg(long, default_value = "127.0.0.1:7676", value_name = "HOST:PORT", value_parser = parse_address)]
    pub address: String,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Args)]
#[command(mut_arg("listen", |listen| listen.default_value("0.0.0.0:7676")))]
pub struct PeerArgs {
    /// Join a cluster with a token from `coordinator token --peer`, @FILE, or - for standard input. Only needed on the
    /// first start. Without it, a peer with an empty state directory founds a cluster
    #[arg(long, env = JOIN_VARIABLE, value_name = "@FILE|-|TOKEN", hide_env_values = true)]
    pub join: Option<String>,
    /// The name of a group of machines that may fail together, such as a rack; the voters are spread over the zones
    #[arg(long, env = "QUORATE_ZONE", value_name = "NAME", value_parser = parse_name)]
    pub zone: Option<String>,
    /// The role that this peer takes, and keeps also while it is away
    #[arg(long, env = "QUORATE_ROLE", value_enum, default_value = "auto")]
    pub role: RoleChoice,
    #[command(flatten)]
    pub server: ServerArgs,
    /// Continue with this peer's ledger, after more than half of the voters are permanently lost; the other peers
    /// return to it by themselves. Like `recover --yes`; acts again only after a start without it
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
    /// The leader chooses
    Auto,
    /// It always holds the ledger and a vote
    Voter,
    /// It always holds the ledger, and never votes
    Reserve,
    /// It never coordinates, and never receives the cluster's key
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
    /// The job file, a list of expressions, `-` for standard input, or the name of a ready-made job (`coordinator example` lists them)
    pub job: PathBuf,
    /// The job's priority among your own jobs [default: that of the job file, or normal]
    #[arg(long, value_name = "low|normal|high")]
    pub priority: Option<Priority>,
    /// Print the job's id and exit; `result` fetches the results later
    #[arg(long, conflicts_with = "brief")]
    pub detach: bool,
    /// Print one JSON object at the end
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub run: RunArgs,
}

/// The arguments that say where a job runs and where its results go.
#[expect(clippy::struct_excessive_bools, reason = "the bools are command-line flags")]
#[derive(Debug, Args)]
pub struct RunArgs {
    /// Where to write the results [default: results/NAME-OF-THE-JOB]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Leave the ballots to the certificate: write no ballots.json, and list none in report.json
    #[arg(long)]
    pub brief: bool,
    /// Use a cluster in this process, even if a coordinator is available
    #[arg(long)]
    pub embedded: bool,
    /// The number of workers in the embedded cluster [default: the policy's number of replicas]
    #[arg(long, value_name = "N")]
    pub workers: Option<NonZeroU32>,
    /// As a drill, add a worker that is always wrong to the embedded cluster
    #[arg(long)]
    pub embedded_liar: bool,
    /// Do not use this machine's GPUs: all workers of the embedded cluster compute on the CPU
    #[arg(long)]
    pub no_gpu: bool,
    #[command(flatten)]
    pub preference: GpuPreferenceArgs,
    /// Defaults to the local coordinator if it has workers, and otherwise to an embedded cluster.
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Screen {
    /// How long to screen, at most a week [default: 10m; with --idle, until Ctrl-C]
    #[arg(long = "for", value_name = "DURATION", value_parser = parse_screening_time)]
    pub duration: Option<Duration>,
    /// How much longer to wait for the reports; a worker without one is unknown
    #[arg(long, default_value = "30s", value_name = "DURATION", value_parser = parse_screening_time)]
    pub wait: Duration,
    /// Screen only the workers whose names match, such as 'rack7-*' or 'gpu[0-3]?'
    #[arg(long, value_name = "PATTERN")]
    pub names: Option<glob::Pattern>,
    /// Screen with the tasks of this job in place of the built-in tests
    #[arg(long, value_name = "FILE")]
    pub job: Option<PathBuf>,
    /// Screen only while no other job has work
    #[arg(long)]
    pub idle: bool,
    /// The seed of the operands [default: a random one]
    #[arg(long, value_name = "N")]
    pub seed: Option<u32>,
    #[command(flatten)]
    pub format: FindingsFormatArgs,
    /// Where to write the results [default: results/screening, or results/idle-screening]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Example {
    /// The job to print; `submit` accepts the same name
    pub name: Option<String>,
}

#[derive(Debug, Args)]
pub struct Check {
    /// The job file, `-` for standard input, or the name of a ready-made job
    pub job: PathBuf,
    /// Execute only this run of the job's program, counted from 1, and show its standard error
    #[arg(long, value_name = "N")]
    pub run: Option<u64>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

#[derive(Debug, Args)]
pub struct Ask {
    /// The expression, such as "2 * 2 * 2 * 2 == 16"
    #[arg(allow_hyphen_values = true)]
    pub expression: String,
    /// Multiply the budgets of work by this factor
    #[arg(long, value_name = "FACTOR", value_parser = clap::value_parser!(u32).range(1..=i64::from(wire::limits::WORK_FACTOR_MAX)))]
    pub work: Option<u32>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    /// Use a cluster in this process, even if a coordinator is available
    #[arg(long)]
    pub embedded: bool,
    /// Do not use this machine's GPUs in an embedded cluster
    #[arg(long)]
    pub no_gpu: bool,
    #[command(flatten)]
    pub preference: GpuPreferenceArgs,
    /// Defaults to the local coordinator if it has workers, and otherwise to an embedded cluster.
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Status {
    /// Also list older jobs, and finished and recent questions from `ask`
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
    /// List the cores and cards of all workers, or of one, with their errors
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
    /// List only the peers, with the spares; --json alone lists the members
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
    /// Remove a member, whether it is running or lost; a peer goes on as a spare
    Remove {
        /// The member's address, or a peer's name, as `coordinator members` lists it
        #[arg(value_name = "HOST:PORT", value_parser = MemberName::parse)]
        member: MemberName,
        #[command(flatten)]
        reach: Reach,
    },
    /// Make a member the leader, for example before maintenance of the current leader
    Lead {
        /// The member's address, or a peer's name, as `coordinator members` lists it
        #[arg(value_name = "HOST:PORT", value_parser = MemberName::parse)]
        member: MemberName,
        #[command(flatten)]
        reach: Reach,
    },
    /// Tell the peer or member on this machine where another member is, after all addresses have changed
    Find {
        /// The new address of a running member, or of several
        #[arg(value_name = "HOST:PORT", required = true, value_parser = parse_address)]
        addresses: Vec<String>,
        #[command(flatten)]
        state: StateDir,
    },
    /// Give a vote to a member that joined with --without-vote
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
    /// A key of your choice, such as `team/budget`; keys that begin with `cluster/` are cluster settings
    pub key: String,
    /// The value: any short text
    #[arg(allow_hyphen_values = true)]
    pub value: String,
    /// Set the value only if the key currently has this version; 0 means that it has no value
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
    /// A key that has a value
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
pub struct Get {
    /// The key
    pub key: String,
    /// If there is no leader, read from a follower, whose value may be out of date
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
    /// The job's name, id or id prefix; an argument that contains `/` is a key prefix of agreed values
    #[arg(value_name = "JOB|PREFIX", required_unless_present = "keys")]
    pub job: Option<String>,
    /// Follow the agreed values with this key prefix, which needs no `/`; an empty prefix follows all
    #[arg(long, value_name = "PREFIX", conflicts_with_all = ["job", "out"])]
    pub keys: Option<String>,
    /// Where to write the results [default: results/NAME-OF-THE-JOB]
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
    /// The job's name, id or id prefix
    pub job: String,
    /// Where to write the results [default: results/NAME-OF-THE-JOB]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
#[command(group = ArgGroup::new("claim").multiple(true).conflicts_with_all(["value", "trust", "recheck", "sample", "seed", "data"])
    .args(["constant", "decimals", "method", "strict", "out", "embedded", "workers", "embedded_liar", "no_gpu"]))]
pub struct Verify {
    /// The certificate, such as results/NAME/certificate.quorate, a folder of results, or a file of digits
    pub file: PathBuf,
    /// Compare this file with the value that the certificate proves
    #[arg(long, value_name = "FILE")]
    pub value: Option<PathBuf>,
    /// Trusted keys of workers or of the coordinator; trusted workers must make up the quorum of each task
    #[arg(long, value_name = "KEY", num_args = 1.., value_parser = parse_node)]
    pub trust: Vec<wire::identity::NodeId>,
    /// Recompute every accepted task on this machine
    #[arg(long)]
    pub recheck: bool,
    /// With --recheck: recompute only N blocks or tasks, drawn at random, and say what that would have caught
    #[arg(long, value_name = "N", requires = "recheck")]
    pub sample: Option<std::num::NonZeroU32>,
    /// Repeat the draw of an earlier --sample; a seed that the certificate's author could know proves nothing
    /// [default: random]
    #[arg(long, value_name = "SEED", requires = "sample")]
    pub seed: Option<u64>,
    /// A file that the certificate names only by digests, and that --recheck needs: a file of digits, a data
    /// file or folder, long inputs, a Python package or runtime. May be given several times
    #[arg(long, value_name = "FILE")]
    pub data: Vec<PathBuf>,
    /// Write the job file, the program or script, and the inputs that the certificate holds into this folder
    #[arg(long, value_name = "FOLDER")]
    pub extract: Option<PathBuf>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    /// The constant that the file should hold, such as pi, e or sqrt(2) [default: the one that its first digits name]
    #[arg(long, value_name = "NAME", value_parser = parse_constant, help_heading = CLAIM_HEADING)]
    pub constant: Option<ClaimedConstant>,
    /// The number of decimals that the file should have; later ones are not checked [default: all that it has]
    #[arg(long, value_name = "N", help_heading = CLAIM_HEADING)]
    #[arg(value_parser = clap::value_parser!(u64).range(1..=DECIMALS_MAX))]
    pub decimals: Option<u64>,
    /// `computation` computes every decimal, which also exposes a forgery; `window` searches by halving alone
    /// [default: cheapest]
    #[arg(long, value_name = "cheapest|window|computation", help_heading = CLAIM_HEADING)]
    pub method: Option<ClaimMethod>,
    /// Call a last digit wrong if it is rounded up, and any digit beyond a stated precision if it differs
    #[arg(long, help_heading = CLAIM_HEADING)]
    pub strict: bool,
    #[command(flatten, next_help_heading = CLAIM_HEADING)]
    pub run: RunArgs,
}

const CLAIM_HEADING: &str = "A file of digits";

fn parse_constant(text: &str) -> Result<ClaimedConstant, ConstantError> {
    text.split_whitespace().collect::<String>().to_ascii_lowercase().parse()
}

#[derive(Debug, Args)]
pub struct Share {
    /// An operator as `clients` lists it, a prefix of a client's key, or `owner` for the coordinator's own
    /// key. All clients of one operator use the same share
    pub client: String,
    /// The weight: a share of 3 gets three times as much as the default of 1
    #[arg(value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(SHARE_MAX)))]
    pub weight: u32,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Abandon {
    /// The job's name, id or id prefix
    pub job: String,
    /// More jobs to stop
    pub more: Vec<String>,
    #[command(flatten)]
    pub reach: Reach,
}

/// The arguments of `pause` and `resume`.
#[derive(Debug, Args)]
pub struct OneJob {
    /// The job's name, id or id prefix
    pub job: String,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Forget {
    /// The job's name, id or id prefix
    pub job: String,
    #[command(flatten)]
    pub reach: Reach,
}

#[expect(clippy::struct_excessive_bools, reason = "the bools are command-line flags")]
#[derive(Debug, Args)]
pub struct TokenArgs {
    /// The operator of the workers that join with this token; workers of one operator may fail together
    #[arg(long, value_name = "NAME", value_parser = parse_name, required_unless_present_any = ["list", "coordinator", "peer"])]
    pub operator: Option<String>,
    /// How long the token can be used to join, such as `24h` or `30days`
    #[arg(long, default_value = "24h", value_parser = humantime::parse_duration)]
    pub expires: Duration,
    /// Issue the token for a client instead of a worker
    #[arg(long)]
    pub client: bool,
    /// Issue the token for another coordinator, which will share the ledger and the key; use it only on your
    /// own machines
    #[arg(long, conflicts_with = "client")]
    pub coordinator: bool,
    /// Issue the token for a peer, which computes and may be given the ledger and the key; use it only on your own
    /// machines
    #[arg(long, conflicts_with_all = ["client", "coordinator"])]
    pub peer: bool,
    /// The coordinator's address, or a group's with commas between them [default: what `serve` last advertised]
    #[arg(long, value_name = "HOST:PORT", value_parser = parse_addresses)]
    pub address: Option<String>,
    /// List the unexpired tokens that were issued here, without their secrets
    #[arg(long, conflicts_with_all = ["operator", "client", "coordinator", "peer", "address"])]
    pub list: bool,
    #[command(flatten)]
    pub state: StateDir,
}

#[derive(Debug, Args)]
pub struct Remove {
    /// The worker's name, or a prefix of its key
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
    /// The worker's name, or a prefix of its key
    #[arg(value_name = "NAME|KEY")]
    pub worker: String,
    #[command(flatten)]
    pub reach: Reach,
}

#[derive(Debug, Args)]
pub struct Readmit {
    /// Release only this core or card, such as core1 or gpu0
    #[arg(long)]
    pub unit: Option<wire::unit::Unit>,
    #[command(flatten)]
    pub worker: OneWorker,
}

#[derive(Debug, Args)]
pub struct Revoke {
    /// A key or key prefix as `workers`, `clients` and `members` list it, a worker's or peer's name, a client's
    /// operator, or the HOST:PORT of a peer or member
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
    /// Do not ask
    #[arg(long)]
    pub yes: bool,
    /// Recover nothing, but end the warnings about kept entries and second clusters; the cluster keeps running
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
    /// Recheck every hash, signature and rule: exit code 0 if the ledger is sound, 1 if not
    Verify(LedgerVerify),
    /// Print entries, one per line
    Show(LedgerShow),
    /// Write all entries and signed heads to a file, one JSON object per line
    Export(LedgerExport),
    /// Print the last acknowledged signed head as JSON, even while a coordinator runs
    Head(LedgerHead),
    /// Prove that one head extends another: exit code 0 if it does, 1 if not
    Consistency(LedgerConsistency),
    /// Move old entries to an archive directory; all commands can still read them
    Archive(LedgerArchive),
}

#[derive(Debug, Args)]
pub struct LedgerArchive {
    /// The archive directory, usually on another disk
    #[arg(value_name = "DIR")]
    pub folder: PathBuf,
    /// Move entries older than this: a date in UTC (2026-06-30), a time (2026-06-30T12:00:00Z), or an age
    /// (90d)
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
    /// Show only entries about this job, given by name, id or id prefix
    #[arg(long, value_name = "JOB")]
    pub job: Option<String>,
    /// Begin at this position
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
    /// Recreate the lost head file from the ledger; use this only if the ledger is known to be the newest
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
    /// Measure verdicts per second and the latency of one verdict, over real QUIC on loopback
    Agreement(BenchAgreement),
}

#[derive(Debug, Clone, Args)]
pub struct BenchAgreement {
    /// The number of workers [default: 3]
    #[arg(long, default_value = "3", hide_default_value = true)]
    pub workers: NonZeroU32,
    #[command(flatten)]
    pub load: agreement::Load,
    /// Retired and ignored: the benchmark measures an ordinary vote
    #[arg(long)]
    pub sealed: bool,
    /// Store the ledger on disk, in the system's temporary directory, instead of in memory
    #[arg(long, conflicts_with = "coordinator")]
    pub durable: bool,
    /// Measure a running cluster: give a client token (@FILE, or -), or the coordinator's address if its
    /// state directory is on this machine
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
    /// The number of workers [default: 7 for rounds, random for each world of a campaign]
    #[arg(long, value_name = "N")]
    pub nodes: Option<u32>,
    /// The number of faulty workers, each with a random fault [default: 2 for rounds, random in a campaign]
    #[arg(long, value_name = "F")]
    pub faulty: Option<u32>,
    /// The number of faulty workers that the policy must tolerate [default: --faulty, if there are enough
    /// nodes]
    #[arg(long, value_name = "F")]
    pub tolerate: Option<u32>,
    /// The probability that a worker colludes; all colluding workers report the same wrong value
    #[arg(long, value_name = "P", conflicts_with = "faulty")]
    pub collude: Option<f64>,
    /// The fixed number of replicas per task [default: every worker votes in rounds, random in a campaign]
    #[arg(long, value_name = "N")]
    pub replicas: Option<u32>,
    /// Every worker votes on every task
    #[arg(long, conflicts_with = "replicas")]
    pub everybody: bool,
    /// Quarantine colluding nodes that are outvoted too often, as a real cluster does; without this flag the
    /// rate of wrong verdicts is that of a plain majority vote
    #[arg(long, requires = "collude")]
    pub quarantine: bool,
    /// Compare the cost and error rate of the policies with 1, 10 and 35 percent of colluding nodes, in a
    /// model without a network
    #[arg(long, conflicts_with_all = ["faulty", "tolerate", "collude", "replicas", "everybody", "faults", "referendums", "rounds"])]
    pub policies: bool,
    /// The number of tasks that each policy decides
    #[arg(long, value_name = "N", requires = "policies", default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000_000))]
    pub tasks: u32,
    /// Plot the error rate against the overhead in this SVG file
    #[arg(long, value_name = "FILE", requires = "policies")]
    pub plot: Option<PathBuf>,
    /// The number of coordinators that share the ledger; the leader changes from time to time [default: 1 for
    /// rounds, random in a campaign]
    #[arg(long, value_name = "N")]
    pub coordinators: Option<u32>,
    /// Additional faults to inject [default: none for rounds, all in a campaign]
    #[arg(long, value_enum)]
    pub faults: Option<SimulatedFaults>,
    /// The random seed; the same seed gives the same worlds
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// The number of rounds to show, one task each
    #[arg(long, default_value = "3", value_name = "N", conflicts_with = "referendums")]
    pub rounds: NonZeroU32,
    /// Run a campaign of N votes across many simulated worlds, and print a table
    #[arg(long, value_name = "N")]
    pub referendums: Option<NonZeroU64>,
    /// Run a campaign of N worlds in which peers choose their coordinators, and print a table
    #[arg(long, value_name = "N", conflicts_with_all = ["referendums", "nodes", "faulty", "tolerate", "collude", "replicas", "everybody", "quarantine", "policies", "tasks", "plot", "coordinators", "faults", "rounds"])]
    pub peer_worlds: Option<NonZeroU64>,
    /// Show every round or event of a campaign
    // A flag that conflicts with `--referendums`, such as `--peer-worlds`, lifts the requirement.
    #[arg(long, requires = "referendums")]
    pub show: bool,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

/// The faults that a simulation injects in addition to faulty workers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum SimulatedFaults {
    /// No faults: every message arrives promptly, once and in order
    None,
    /// Messages are lost, duplicated, delayed and reordered; workers are cut off in one or both directions
    Network,
    /// Network faults, plus workers that crash, restart and stall, and jumps of the coordinator's clock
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
