//! The command line, as plain data: nothing happens here.

use std::{
    net::SocketAddr,
    num::{NonZeroU32, NonZeroU64},
    path::PathBuf,
    time::Duration,
};

use clap::{Args, Parser, Subcommand, ValueEnum};
use client::reach::WHICH;
pub use client::reach::{Reach, StateDir};
use job::Priority;
use program::{Address, parse_address, parse_name};
use wire::limits::{HEARTBEAT_MS_MAX, HEARTBEAT_MS_MIN, SHARE_MAX, SUSPICION_THRESHOLD_MAX};

use crate::room::Room;

/// Has several workers compute the same thing, and accepts what a majority of them signed
#[derive(Debug, Parser)]
#[command(name = "coordinator", version, max_term_width = 100)]
pub struct Arguments {
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// The commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a coordinator that workers join and clients ask
    Serve(Serve),
    /// Run a job to its end and write its results
    Submit(Submit),
    /// Follow a job that runs already to its end and write its results; or follow agreed values
    Watch(Watch),
    /// List the ready-made jobs, or print one
    Example(Example),
    /// Say whether a job can run, and estimate its memory and time; a job's program runs its first task twice
    Check(Check),
    /// Ask whether an expression is true: exit code 0 for true, 1 for false, 2 for anything else
    Ask(Ask),
    /// List the jobs of a coordinator
    Status(Status),
    /// List the workers of a coordinator
    Workers(Query),
    /// List the clients that a coordinator lets in
    Clients(Query),
    /// List the coordinators that share the ledger, or take one out
    Members(Members),
    /// Take workers that are gone off the list of workers; one that comes back is listed again
    Remove(Remove),
    /// Let a worker finish its tasks, and give it no new ones until `readmit`
    Drain(OneWorker),
    /// Give leases again to a worker that is drained or in quarantine
    Readmit(OneWorker),
    /// Set a client's share of the workers' time
    Share(Share),
    /// Write the results of a job that is over
    Result(ResultOf),
    /// Check a job's certificate, without any network: exit code 0 where it holds, 1 where it does not
    Verify(Verify),
    /// Stop a job
    Abandon(OneJob),
    /// Free the workers of a job until `resume`; decided tasks stay decided
    Pause(OneJob),
    /// Let a paused job go on
    Resume(OneJob),
    /// Remove the value of a job that is over; its report and its certificate stay
    Forget(Forget),
    /// Print a token with which a worker (or, with --client, a client) joins
    Token(TokenFor),
    /// Never again let a worker's or a client's key in
    Revoke(Revoke),
    /// Have the cluster agree on a small value, which stands under a key from then on
    Propose(Propose),
    /// Print the value that the cluster agreed on for a key
    Get(Get),
    /// Verify, show or export what a coordinator wrote down
    Ledger(Ledger),
    /// Copy everything that a coordinator needs to be itself again to a new folder, also while it runs
    Backup(Backup),
    /// Measure
    Bench(Bench),
    /// Put the vote under a virtual clock with liars and a bad network: show rounds, or run a campaign
    Simulate(Simulate),
    /// Open the page of the cluster in the browser, which `coordinator serve --http` serves
    Open,
    /// Show jobs, workers and coordinators in this terminal, as they change
    Top(Reach),
    /// Print a completion script for a shell
    Completions {
        /// Which shell
        shell: clap_complete::Shell,
    },
}

/// `serve`.
#[derive(Debug, Args)]
pub struct Serve {
    /// The address to listen on
    #[arg(long, env = "QUORATE_LISTEN", default_value = "127.0.0.1:7676", value_name = "IP:PORT", value_parser = parse_listen)]
    pub listen: SocketAddr,
    /// HOST:PORT under which workers reach it, for tokens [default: the address that it listens on, and its port]
    #[arg(long, env = "QUORATE_ADVERTISE", value_name = "HOST:PORT")]
    pub advertise: Option<Address>,
    /// How often each worker says that it is alive, from 100ms to 1m
    #[arg(long, env = "QUORATE_HEARTBEAT", default_value = "1s", value_name = "DURATION", value_parser = parse_heartbeat)]
    pub heartbeat: Duration,
    /// How sure it must be that a silent worker is gone before it is suspect, from 1 (one mistake in ten) to 16 (in 10^16)
    #[arg(long, env = "QUORATE_SUSPICION", default_value = "8", value_name = "PHI", value_parser = parse_suspicion)]
    pub suspicion: u8,
    /// How much room the results may take on the disk, as `500MB` or `2TB`: beyond it the oldest make room for newer ones
    #[arg(long, env = "QUORATE_KEEP", default_value = "20GB", value_name = "ROOM")]
    pub keep: Room,
    /// Show the cluster over HTTP at this address, as a page and an API, by the program `quorate-gateway` beside this one
    #[arg(long, value_name = "IP:PORT", conflicts_with = "standby_of")]
    pub http: Option<SocketAddr>,
    /// Share the ledger of other coordinators, so that none of them can stop the cluster: a token of `coordinator token --coordinator`,
    /// or @FILE, or - for standard input. After the first start it is needed no more
    #[arg(long, value_name = "@FILE|-|TOKEN")]
    pub join: Option<String>,
    /// With --join: have everything and decide nothing, as a standing backup; `coordinator members promote` gives it a vote later
    #[arg(long, requires = "join")]
    pub without_vote: bool,
    /// Go on without the other coordinators that shared the ledger: they are lost for good, or more than half of them
    #[arg(long, conflicts_with = "join")]
    pub alone: bool,
    /// Serve nobody yet: keep a copy current that `coordinator backup` made of this coordinator's state, to take its place
    #[arg(long, value_name = "HOST:PORT", conflicts_with_all = ["join", "alone"])]
    pub standby_of: Option<Address>,
    /// Where it keeps its state.
    #[command(flatten)]
    pub state: StateDir,
}

/// `submit`.
#[expect(
    clippy::struct_excessive_bools,
    reason = "each is a flag of the command line, and independent of the others"
)]
#[derive(Debug, Args)]
pub struct Submit {
    /// The job file, a list of expressions, `-` for standard input, or the name of a ready-made job (`coordinator example` lists them)
    pub job: PathBuf,
    /// The job's priority among your own jobs [default: that of the job file, or normal]
    #[arg(long, value_name = "low|normal|high")]
    pub priority: Option<Priority>,
    /// Where to write the results [default: results/NAME-OF-THE-JOB]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Print the job's id and leave; `result` fetches the results later
    #[arg(long)]
    pub detach: bool,
    /// Print one JSON object at the end
    #[arg(long)]
    pub json: bool,
    /// Use a cluster in this process, whatever coordinator there is
    #[arg(long)]
    pub embedded: bool,
    /// Workers of the embedded cluster [default: as many as the policy has replicas]
    #[arg(long, value_name = "N")]
    pub workers: Option<NonZeroU32>,
    /// A drill: one more worker in the embedded cluster, which is always wrong
    #[arg(long)]
    pub embedded_liar: bool,
    /// Leave this machine's GPUs alone: every worker of the embedded cluster computes on the processor
    #[arg(long)]
    pub no_gpu: bool,
    /// Which coordinator; none: the one that runs on this machine and has workers, else an embedded cluster.
    #[command(flatten)]
    pub reach: Reach,
}

/// `example`.
#[derive(Debug, Args)]
pub struct Example {
    /// Which to print; `submit` takes the same name
    pub name: Option<String>,
}

/// `check`.
#[derive(Debug, Args)]
pub struct Check {
    /// The job file, `-` for standard input, or the name of a ready-made job
    pub job: PathBuf,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

/// `ask`.
#[derive(Debug, Args)]
pub struct Ask {
    /// The expression, as in "2 * 2 * 2 * 2 == 16"
    #[arg(allow_hyphen_values = true)]
    pub expression: String,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    /// Use a cluster in this process, whatever coordinator there is
    #[arg(long)]
    pub embedded: bool,
    /// Which coordinator; none: the one that runs on this machine and has workers, else an embedded cluster.
    #[command(flatten)]
    pub reach: Reach,
}

/// `status`.
#[derive(Debug, Args)]
pub struct Status {
    /// Also the questions of `ask` that are over or just asked
    #[arg(long)]
    pub all: bool,
    /// Print JSON, which has them all
    #[arg(long)]
    pub json: bool,
    /// Which coordinator.
    #[command(flatten)]
    pub reach: Reach,
}

/// `workers` and `clients`.
#[derive(Debug, Args)]
pub struct Query {
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    /// Which coordinator.
    #[command(flatten)]
    pub reach: Reach,
}

/// `members`.
#[derive(Debug, Args)]
pub struct Members {
    /// What to do; without it they are listed
    #[command(subcommand)]
    pub what: Option<MembersWhat>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
    /// Which coordinator.
    #[command(flatten)]
    pub reach: Reach,
}

/// What can be done with the coordinators that share a ledger.
#[derive(Debug, Subcommand)]
pub enum MembersWhat {
    /// Take one out for good, whether it is there or lost
    Remove {
        /// Where it is, as `coordinator members` lists it
        #[arg(value_name = "HOST:PORT", value_parser = parse_address)]
        address: String,
        /// Which coordinator.
        #[command(flatten)]
        reach: Reach,
    },
    /// Make one the leader, for example before maintenance of the current leader
    Lead {
        /// Where it is, as `coordinator members` lists it
        #[arg(value_name = "HOST:PORT", value_parser = parse_address)]
        address: String,
        /// Which coordinator.
        #[command(flatten)]
        reach: Reach,
    },
    /// Give one a vote that joined without
    Promote {
        /// Where it is, as `coordinator members` lists it
        #[arg(value_name = "HOST:PORT", value_parser = parse_address)]
        address: String,
        /// Which coordinator.
        #[command(flatten)]
        reach: Reach,
    },
}

/// `propose`.
#[derive(Debug, Args)]
pub struct Propose {
    /// The key: a name of your choice, as `team/budget`; those that begin with `cluster/` are settings of the cluster
    pub key: String,
    /// The value: any short text
    #[arg(allow_hyphen_values = true)]
    pub value: String,
    /// Only if the key has this version now, and nobody was first; 0 where it has no value
    #[arg(long, value_name = "N")]
    pub if_version: Option<u64>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    /// Which coordinator.
    #[command(flatten)]
    pub reach: Reach,
}

/// `get`.
#[derive(Debug, Args)]
pub struct Get {
    /// The key
    pub key: String,
    /// If no coordinator leads, take the value from one that follows, though it may be old
    #[arg(long)]
    pub stale: bool,
    /// Print one JSON object, with the proof that the ledger has the value
    #[arg(long)]
    pub json: bool,
    /// Which coordinator.
    #[command(flatten)]
    pub reach: Reach,
}

/// `watch`.
#[derive(Debug, Args)]
pub struct Watch {
    /// The job's name, its id, or the first digits of that; with a `/` in it, how the keys of agreed values begin
    #[arg(value_name = "JOB|PREFIX", required_unless_present = "keys")]
    pub job: Option<String>,
    /// Follow the agreed values whose keys begin so, also without a `/`; an empty text: all
    #[arg(long, value_name = "PREFIX", conflicts_with_all = ["job", "out"])]
    pub keys: Option<String>,
    /// Where to write the results [default: results/NAME-OF-THE-JOB]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Print one JSON object, or one for each agreed value
    #[arg(long)]
    pub json: bool,
    /// Which coordinator.
    #[command(flatten)]
    pub reach: Reach,
}

/// `result`.
#[derive(Debug, Args)]
pub struct ResultOf {
    /// The job's name, its id, or the first digits of that
    pub job: String,
    /// Where to write the results [default: results/NAME-OF-THE-JOB]
    #[arg(long, value_name = "DIR")]
    pub out: Option<PathBuf>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    /// Which coordinator.
    #[command(flatten)]
    pub reach: Reach,
}

/// `verify`.
#[derive(Debug, Args)]
pub struct Verify {
    /// The certificate, as results/NAME/certificate.quorate
    pub file: PathBuf,
    /// Compare this file with the value that the certificate proves
    #[arg(long, value_name = "FILE")]
    pub value: Option<PathBuf>,
    /// Keys that you know, of workers or of the coordinator; trusted workers must make up the quorum of each task
    #[arg(long, value_name = "KEY", num_args = 1.., value_parser = parse_node)]
    pub trust: Vec<wire::identity::NodeId>,
    /// Compute every accepted task again, on this machine
    #[arg(long)]
    pub recheck: bool,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

/// `share`.
#[derive(Debug, Args)]
pub struct Share {
    /// The operator as `clients` lists it, or the first digits of a client's key; `owner` for the coordinator's own key. All clients of an
    /// operator have one share together
    pub client: String,
    /// The weight: a share of 3 gets three times as much as the default of 1
    #[arg(value_name = "N", value_parser = clap::value_parser!(u32).range(1..=i64::from(SHARE_MAX)))]
    pub weight: u32,
    /// Which coordinator.
    #[command(flatten)]
    pub reach: Reach,
}

/// `abandon`, `pause` and `resume`.
#[derive(Debug, Args)]
pub struct OneJob {
    /// The job's name, its id, or the first digits of that
    pub job: String,
    /// Which coordinator.
    #[command(flatten)]
    pub reach: Reach,
}

/// `forget`.
#[derive(Debug, Args)]
pub struct Forget {
    /// The job's name, its id, or the first digits of that
    pub job: String,
    /// Which coordinator.
    #[command(flatten)]
    pub reach: Reach,
}

/// `token`.
#[derive(Debug, Args)]
pub struct TokenFor {
    /// Who runs the workers that join with it: workers of one operator may fail together
    #[arg(long, value_name = "NAME", value_parser = parse_name, required_unless_present_any = ["list", "coordinator"])]
    pub operator: Option<String>,
    /// How long it may be used to join, as `24h` or `30days`
    #[arg(long, default_value = "24h", value_parser = humantime::parse_duration)]
    pub expires: Duration,
    /// For a client instead of a worker
    #[arg(long)]
    pub client: bool,
    /// For another coordinator, which will share the ledger and the key: give it only to your own machines
    #[arg(long, conflicts_with = "client")]
    pub coordinator: bool,
    /// HOST:PORT under which the coordinator is reached [default: what `serve` last said]
    #[arg(long, value_name = "HOST:PORT", value_parser = parse_address)]
    pub address: Option<String>,
    /// List the tokens that were printed here and have not expired, without their secrets
    #[arg(long, conflicts_with_all = ["operator", "client", "coordinator", "address"])]
    pub list: bool,
    /// Where the coordinator keeps its state.
    #[command(flatten)]
    pub state: StateDir,
}

/// `remove`.
#[derive(Debug, Args)]
pub struct Remove {
    /// The worker's name, or the first digits of its key
    #[arg(value_name = "NAME|KEY", required_unless_present = "gone")]
    pub worker: Option<String>,
    /// All workers that are gone
    #[arg(long, conflicts_with = "worker")]
    pub gone: bool,
    /// Which coordinator.
    #[command(flatten)]
    pub reach: Reach,
}

/// `drain` and `readmit`.
#[derive(Debug, Args)]
pub struct OneWorker {
    /// The worker's name, or the first digits of its key
    #[arg(value_name = "NAME|KEY")]
    pub worker: String,
    /// Which coordinator.
    #[command(flatten)]
    pub reach: Reach,
}

/// `revoke`.
#[derive(Debug, Args)]
pub struct Revoke {
    /// The key or its first digits, as `workers` and `clients` list it, the name of a worker, or the operator of a client
    #[arg(value_name = "KEY|NAME")]
    pub key: String,
    /// Which coordinator.
    #[command(flatten)]
    pub reach: Reach,
}

/// `backup`.
#[derive(Debug, Args)]
pub struct Backup {
    /// The folder to make
    #[arg(value_name = "DIR")]
    pub folder: PathBuf,
    /// Whose state it is.
    #[command(flatten)]
    pub state: StateDir,
}

/// `ledger`.
#[derive(Debug, Args)]
pub struct Ledger {
    /// What to do with it
    #[command(subcommand)]
    pub what: LedgerWhat,
}

/// What can be done with a ledger.
#[derive(Debug, Subcommand)]
pub enum LedgerWhat {
    /// Work out again every hash, signature and rule: exit code 0 if the ledger is sound, 1 if not
    Verify(LedgerVerify),
    /// Print entries, one a line
    Show(LedgerShow),
    /// Write all entries and signed heads to a file, one JSON object a line
    Export(LedgerExport),
    /// Print the last acknowledged signed head as JSON, also while a coordinator runs
    Head(LedgerHead),
    /// Prove that one head continues another: exit code 0 if it does, 1 if not
    Consistency(LedgerConsistency),
    /// Move old entries to files in a folder, from which all commands still read them
    Archive(LedgerArchive),
}

/// `ledger archive`.
#[derive(Debug, Args)]
pub struct LedgerArchive {
    /// The folder, usually on another disk
    #[arg(value_name = "DIR")]
    pub folder: PathBuf,
    /// Move what is older than this: a date in UTC (2026-06-30), a time (2026-06-30T12:00:00Z), or an age (90d)
    #[arg(long, default_value = "30d", value_name = "WHEN")]
    pub before: String,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    /// Where the ledger is.
    #[command(flatten)]
    pub state: StateDir,
}

/// `ledger verify`.
#[derive(Debug, Args)]
pub struct LedgerVerify {
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
    /// Where the ledger is.
    #[command(flatten)]
    pub state: StateDir,
}

/// `ledger show`.
#[derive(Debug, Args)]
pub struct LedgerShow {
    /// Only entries about this job: its name, its id, or the first digits of that
    #[arg(long, value_name = "JOB")]
    pub job: Option<String>,
    /// Begin at this position
    #[arg(long, value_name = "N", default_value = "0")]
    pub from: u64,
    /// Only the last so many
    #[arg(long, value_name = "N")]
    pub last: Option<u64>,
    /// Print one JSON object for each entry
    #[arg(long)]
    pub json: bool,
    /// Where the ledger is.
    #[command(flatten)]
    pub state: StateDir,
}

/// `ledger export`.
#[derive(Debug, Args)]
pub struct LedgerExport {
    /// The file to write, or `-` for standard output
    pub file: PathBuf,
    /// Where the ledger is.
    #[command(flatten)]
    pub state: StateDir,
}

/// `ledger head`.
#[derive(Debug, Args)]
pub struct LedgerHead {
    /// The file with the last head is lost, and the ledger is known to be the newest: write it anew
    #[arg(long)]
    pub restore: bool,
    /// Where the ledger is.
    #[command(flatten)]
    pub state: StateDir,
}

/// `ledger consistency`.
#[derive(Debug, Args)]
pub struct LedgerConsistency {
    /// The earlier head: a file that `ledger head` printed, a certificate, or a number of entries
    pub old: String,
    /// The later head, in the same way
    pub new: String,
    /// Where the ledger is.
    #[command(flatten)]
    pub state: StateDir,
}

/// `bench`.
#[derive(Debug, Args)]
pub struct Bench {
    /// What to measure
    #[command(subcommand)]
    pub what: BenchWhat,
}

/// What can be measured.
#[derive(Debug, Subcommand)]
pub enum BenchWhat {
    /// Verdicts a second and the latency of one verdict, over real QUIC on loopback
    Agreement(BenchAgreement),
}

/// `bench agreement`.
#[derive(Debug, Clone, Args)]
pub struct BenchAgreement {
    /// How many workers [default: 3]
    #[arg(long, default_value = "3", hide_default_value = true)]
    pub workers: NonZeroU32,
    /// How much is measured.
    #[command(flatten)]
    pub load: agreement::Load,
    /// Retired: an ordinary vote is measured
    #[arg(long)]
    pub sealed: bool,
    /// Keep the ledger on the disk, in the system's folder for temporary files, instead of in memory
    #[arg(long, conflicts_with = "coordinator")]
    pub durable: bool,
    /// Measure a cluster that runs already: a client token (@FILE, or -), or the coordinator's address where its state directory is
    #[arg(long, value_name = "HOST:PORT|@FILE|-|TOKEN", conflicts_with = "workers", help_heading = WHICH)]
    pub coordinator: Option<String>,
    /// Where the coordinator of --coordinator keeps its state.
    #[command(flatten)]
    pub state: StateDir,
    /// Measure also with other numbers of workers and other batches, and draw rates and latencies into this SVG file
    #[arg(long, value_name = "FILE", conflicts_with_all = ["only", "coordinator"])]
    pub plot: Option<PathBuf>,
    /// Print JSON
    #[arg(long)]
    pub json: bool,
}

/// `simulate`.
#[expect(clippy::struct_excessive_bools, reason = "flags of a command line")]
#[derive(Debug, Clone, Args)]
pub struct Simulate {
    /// How many workers [default: 7 for rounds, drawn for each world of a campaign]
    #[arg(long, value_name = "N")]
    pub nodes: Option<u32>,
    /// How many of them are faulty, each in a way that is drawn [default: 2 for rounds, drawn in a campaign]
    #[arg(long, value_name = "F")]
    pub faulty: Option<u32>,
    /// How many faulty workers the policy is to survive [default: --faulty, as far as there are nodes for it]
    #[arg(long, value_name = "F")]
    pub tolerate: Option<u32>,
    /// Each worker is, with this probability, one of those that tell the same lie
    #[arg(long, value_name = "P", conflicts_with = "faulty")]
    pub collude: Option<f64>,
    /// How many replicas of each task decide it, and no more [default: every worker votes in rounds, drawn in a campaign]
    #[arg(long, value_name = "N")]
    pub replicas: Option<u32>,
    /// Every worker votes on every task
    #[arg(long, conflicts_with = "replicas")]
    pub everybody: bool,
    /// Put colluding nodes in quarantine that are outvoted too often, as in a real cluster; without it the rate of wrong
    /// verdicts is that of counting heads
    #[arg(long, requires = "collude")]
    pub quarantine: bool,
    /// Compare the cost and the error of the policies, with 1, 10 and 35 percent of colluding nodes, in a model without a network
    #[arg(long, conflicts_with_all = ["faulty", "tolerate", "collude", "replicas", "everybody", "faults", "referendums", "rounds"])]
    pub policies: bool,
    /// How many tasks each policy decides
    #[arg(long, value_name = "N", requires = "policies", default_value_t = 1_000_000, value_parser = clap::value_parser!(u32).range(1..=1_000_000_000))]
    pub tasks: u32,
    /// Draw error against overhead into this SVG file
    #[arg(long, value_name = "FILE", requires = "policies")]
    pub plot: Option<PathBuf>,
    /// How many coordinators share the ledger; another one is elected now and then [default: 1 for rounds, drawn in a campaign]
    #[arg(long, value_name = "N")]
    pub coordinators: Option<u32>,
    /// What else goes wrong [default: none for rounds, all in a campaign]
    #[arg(long, value_enum)]
    pub faults: Option<SimulatedFaults>,
    /// The number from which everything is drawn: the same one gives the same worlds
    #[arg(long, default_value_t = 1)]
    pub seed: u64,
    /// How many rounds to show, one task after the other
    #[arg(long, default_value = "3", value_name = "N", conflicts_with = "referendums")]
    pub rounds: NonZeroU32,
    /// Run a campaign of so many votes, world after world, and print a table
    #[arg(long, value_name = "N")]
    pub referendums: Option<NonZeroU64>,
    /// Show every round of a campaign
    #[arg(long, requires = "referendums")]
    pub show: bool,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

/// What goes wrong in a simulation, beside the faulty workers.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum SimulatedFaults {
    /// Nothing: every message arrives, soon, once and in order
    None,
    /// Messages are lost, doubled, delayed and reordered; workers are cut off, one way or both
    Network,
    /// That, and workers crash, restart and stall, and the coordinator's clock jumps
    All,
}

fn parse_listen(text: &str) -> Result<SocketAddr, String> {
    let remedy = "it must be an IP address and a port, as in 127.0.0.1:7676, or 0.0.0.0:7676 for all addresses of this machine";
    text.trim().parse().map_err(|_| remedy.to_owned())
}

fn parse_heartbeat(text: &str) -> Result<Duration, String> {
    let bounds = Duration::from_millis(HEARTBEAT_MS_MIN)..=Duration::from_millis(HEARTBEAT_MS_MAX);
    let heartbeat = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    if bounds.contains(&heartbeat) {
        return Ok(heartbeat);
    }
    let [shortest, longest] = [bounds.start(), bounds.end()].map(|bound| humantime::format_duration(*bound));
    Err(format!("a heartbeat is from {shortest} to {longest}"))
}

fn parse_suspicion(text: &str) -> Result<u8, String> {
    let suspicion = text.parse().ok().filter(|phi| (1..=SUSPICION_THRESHOLD_MAX).contains(phi));
    suspicion.ok_or_else(|| format!("a suspicion is a whole number from 1 to {SUSPICION_THRESHOLD_MAX}"))
}

fn parse_node(text: &str) -> Result<wire::identity::NodeId, String> {
    let reason = "a key has 64 lowercase hexadecimal digits; `coordinator workers --json` prints them";
    wire::identity::NodeId::from_hex(text).ok_or_else(|| reason.to_owned())
}
