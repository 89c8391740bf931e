//! Implements `quorate-gateway`, a client of the cluster that serves HTTP.
//!
//! The gateway holds no cluster state, so it can be restarted at any time.
//!
//! | module | job |
//! |---|---|
//! | `http` | accepts connections, checks the access key, and sends errors |
//! | `request` | reads bodies, uploads and conditions |
//! | `api` | defines the routes, their answers and the OpenAPI document |
//! | `cluster` | holds the connections to the coordinator, and a recent view of it |
//! | `results` | caches the files of finished jobs, and reads runs as they are accepted |
//! | `notifications` | reports job events to a command and to a trace collector |
//! | `page` | serves the page |
//! | `top` | is `coordinator top` |
#![forbid(unsafe_code)]

#[macro_use]
extern crate cli;

mod api;
mod cluster;
mod http;
mod notifications;
mod page;
mod request;
mod results;
mod top;

use std::{net::SocketAddr, path::PathBuf, process::ExitCode, sync::Arc, time::Duration};

use clap::{CommandFactory, FromArgMatches, Parser, Subcommand};
use cli::{
    interrupted, paths,
    replace_file::{FileSync, replace_file},
};
use client::{
    LiveTarget,
    exit::CommandError,
    reach::{GATEWAY_ADDRESS_FILE, GATEWAY_READING_ADDRESS_FILE, Reach},
};
use futures_util::FutureExt;
use transport::CertificateFiles;

use api::{
    inspection::{self, Inspector},
    state::ApiState,
};
use cluster::{ClusterHandle, counts::ActivityHistory};
use http::{
    acceptor,
    auth::{GatewayAuth, Rights},
};
use notifications::{EventSinks, traces::Traces};
use results::ResultCache;

/// How long in-flight responses may take at shutdown.
const SHUTDOWN_GRACE: Duration = Duration::from_secs(2);

const GATEWAY_EXAMPLES: &str = "Examples:
  # Serve the cluster of this machine's coordinator, for browsers on this machine
  quorate-gateway

  # Serve a remote cluster, for browsers that reach this machine as gate.example.org
  quorate-gateway --coordinator @client.token --listen 0.0.0.0:7680 --host gate.example.org

  # Run a script whenever a job ends or is disputed
  quorate-gateway --notify ./send-mail.sh";

const TOP_EXAMPLES: &str = "Examples:
  # Watch a remote cluster
  quorate-gateway top --coordinator @client.token";

/// Serve a cluster over HTTP: a web page, an API for scripts, and metrics
///
/// The gateway is a client of the cluster and holds none of its state, so you can restart it at any time. It
/// prints the page's address, which contains the access key. `coordinator serve --http` and
/// `coordinator peer --http` start a gateway for you. `coordinator open --read-only` prints the address with a
/// second key, which only reads.
#[derive(Debug, Parser)]
#[command(name = "quorate-gateway", version, max_term_width = 100, args_conflicts_with_subcommands = true)]
#[command(after_help = GATEWAY_EXAMPLES)]
struct GatewayArguments {
    /// Without a subcommand, the gateway serves HTTP.
    #[command(subcommand)]
    command: Option<GatewayCommand>,
    /// The address at which to serve HTTP
    #[arg(long, default_value = "127.0.0.1:7680", value_name = "IP:PORT")]
    listen: SocketAddr,
    /// A host name by which browsers may reach the gateway, in addition to IP addresses and `localhost`. May
    /// be given several times
    #[arg(long, value_name = "HOST")]
    host: Vec<String>,
    /// A program to run when a job ends, and when a job is first disputed. The variable `QUORATE_EVENT` then
    /// holds `ended` or `disputed`. `QUORATE_JOB`, `QUORATE_JOB_NAME`, `QUORATE_JOB_STATE`,
    /// `QUORATE_JOB_CONCLUSION`, `QUORATE_JOB_SENTENCE` and `QUORATE_JOB_DISPUTES` describe the job, and
    /// `QUORATE_QUARANTINED_UNITS` lists the cores and GPUs in quarantine
    #[arg(long, env = "QUORATE_NOTIFY", value_name = "PROGRAM")]
    notify: Option<PathBuf>,
    /// Never run a user's program on this machine. Without this flag, the API checks a job by running the
    /// first task of its program in the sandbox. With it, the check gives no estimate of the time
    #[arg(long, env = "QUORATE_NO_TRIAL_RUNS", value_parser = clap::builder::FalseyValueParser::new())]
    no_trial_runs: bool,
    /// Exit when standard input closes, which means that the parent process is gone
    #[arg(long, hide = true)]
    attached: bool,
    /// How to reach the coordinator.
    #[command(flatten)]
    reach: Reach,
}

#[derive(Debug, Subcommand)]
enum GatewayCommand {
    /// Show the jobs, workers and coordinators live in this terminal
    ///
    /// `coordinator top` runs this command.
    #[command(after_help = TOP_EXAMPLES)]
    Top {
        /// How to reach the coordinator.
        #[command(flatten)]
        reach: Reach,
    },
    /// Check a job or a certificate for the gateway that started this process
    #[command(name = inspection::CHILD_COMMAND, hide = true)]
    Inspect,
}

/// Runs the gateway with this process's arguments. `version` is the text of `--version`.
pub fn run(version: &'static str) -> ExitCode {
    let matches = GatewayArguments::command().version(version).get_matches();
    let arguments = GatewayArguments::from_arg_matches(&matches).unwrap_or_else(|error| error.exit());
    system::files::survive_long_files();
    paths::keep_temporary_files_on_disk();
    if arguments.command.is_none() {
        cli::console::decouple(cli::console::ConsoleUse::Node);
    }
    let served = if let Some(GatewayCommand::Inspect) = arguments.command {
        inspection::run_as_child()
    } else {
        let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build();
        runtime.map_err(CommandError::Runtime).and_then(|runtime| runtime.block_on(serve(arguments)))
    };
    cli::output::finish(match served {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            error.exit_code()
        }
    })
}

async fn serve(arguments: GatewayArguments) -> Result<(), CommandError> {
    let GatewayArguments { command, listen, host, notify, no_trial_runs, attached, reach } = arguments;
    if let Some(GatewayCommand::Top { reach }) = command {
        return top::run(ClusterHandle::new(LiveTarget::of(&reach)?));
    }
    let certificates = reach.state.certificates.files()?.map(CertificateFiles::from);
    if let Some(files) = &certificates {
        files.web_config().map_err(|error| CommandError::Input(error.to_string()))?;
    }
    let cluster = ClusterHandle::new(LiveTarget::of(&reach)?);
    acceptor::raise_file_limit();
    let listener = acceptor::listen(listen, if attached { 5 * SHUTDOWN_GRACE } else { SHUTDOWN_GRACE }).await;
    let listener =
        listener.map_err(|error| CommandError::Input(format!("cannot listen on {listen}: {error}")))?;
    let address = listener.local_addr().map_err(CommandError::Runtime)?;
    let folder = paths::state("gateway");
    // A certificate is valid for a host name, so the URL uses one if it can.
    let (scheme, shown) = match (&certificates, host.first()) {
        (Some(_), Some(name)) if !address.ip().is_loopback() => {
            ("https", format!("{name}:{}", address.port()))
        }
        (Some(_), _) => ("https", address.to_string()),
        (None, _) => ("http", address.to_string()),
    };
    let auth = GatewayAuth::open(&folder, host, address.port())?;
    let page = |rights| format!("{scheme}://{shown}/#{}", auth.key(rights));
    // `coordinator open` reads the URLs from these files. Only the owner can access the directory.
    for (file, rights) in
        [(GATEWAY_READING_ADDRESS_FILE, Rights::Reading), (GATEWAY_ADDRESS_FILE, Rights::All)]
    {
        let path = folder.join(file);
        match replace_file(&path, page(rights).as_bytes(), FileSync::Never) {
            Ok(()) => {}
            Err(error) if system::files::is_no_room(&error) => {
                eprintln!(
                    "warning: `coordinator open` will not find this gateway: cannot write {}: {error}",
                    path.display()
                );
            }
            Err(source) => return Err(CommandError::File { action: "write", path, source }),
        }
    }
    let shutdown = shutdown_requested(attached).boxed().shared();
    println!("the cluster at {}", page(Rights::All));
    // The exporter's HTTP client is blocking, and must not be created or dropped in an async context.
    let traces = tokio::task::block_in_place(Traces::from_environment)?.map(Arc::new);
    if notify.is_some() || traces.is_some() {
        let cluster = Arc::clone(&cluster);
        let listeners = EventSinks { command: notify, traces: traces.clone() };
        tokio::spawn(async move { notifications::report_events(&cluster, listeners).await });
    }
    let counts = Arc::new(ActivityHistory::default());
    let sampler = Arc::clone(&counts);
    let sampled_cluster = Arc::clone(&cluster);
    tokio::spawn(async move { sampler.run(&sampled_cluster).await });
    let routes = api::routes::router(ApiState {
        cluster,
        results: ResultCache::new()?,
        runs: Arc::default(),
        counts,
        votes: Arc::default(),
        fleet: Arc::default(),
        timelines: Arc::default(),
        job_work: Arc::default(),
        prefixes: Arc::default(),
        questions: Arc::default(),
        inspector: Arc::new(Inspector::new(!no_trial_runs)),
        auth,
    });
    tokio::select! {
        () = acceptor::serve(listener, certificates, routes, shutdown.clone()) => {}
        // Without this limit, a client that follows a job would delay the shutdown until the job ends.
        () = async { shutdown.await; tokio::time::sleep(SHUTDOWN_GRACE).await } => {}
    }
    if let Some(traces) = traces {
        tokio::task::block_in_place(|| traces.finish());
    }
    Ok(())
}

/// Waits for a signal or, if `attached`, for standard input to close. Signals count from this call on.
fn shutdown_requested(attached: bool) -> impl Future<Output = ()> {
    let signal = interrupted();
    async move {
        tokio::select! {
            () = signal => {}
            () = cli::detached(attached) => {}
        }
    }
}
