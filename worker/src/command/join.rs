//! Runs the command that the arguments select, by default joining a cluster. Maps errors to the exit codes in
//! `cli::exit`.

use std::{num::NonZeroUsize, path::Path, process::ExitCode, sync::Arc, time::Duration};

use cli::{
    ExecutableInfo, IncompleteTlsArgs, Signal,
    console::{self, ConsoleUse},
    exit::{BROKEN, FILES, NEITHER, REFUSED},
    interrupted_again,
    known_coordinators::KnownCoordinators,
    next_signal, paths,
    secret::{self, SecretError},
    worker_args::GpuDrivingArgs,
};
use gpu::{GpuChoice, quiet_drivers};
use job::drill::{MachineFault, Misbehaviour};
use tokio::task::JoinSet;
use tokio_util::sync::CancellationToken;
use transport::{CertificateFiles, ConnectionConfig, task};
use wire::{
    token::{Role, Token, TokenError},
    unit::Unit,
};
use worker::{
    alone::{self, AloneError},
    config::{self, WorkerConfig},
    embedded::{CoreSharing, EmbeddedWorkers},
    machine::{
        awake::StayAwake,
        card_records::CardRecords,
        gpus::Gpus,
        identity::MachineIdentity,
        memory::{self, AddressSpaceTooSmall, MemoryLoan},
    },
    placement::{Placer, PlacerOptions},
    programs::{NoSandbox, Sandboxes},
    service::{self, WorkerError},
};

use crate::{
    arguments::{WorkerArguments, WorkerCommand, WorkerComputeArguments, WorkerJoinArguments},
    bench,
    gpus::{
        self, census,
        failure::CardFailure,
        finder::CardFinder,
        listing::AdapterListing,
        numbers::CardNumbers,
        pool::{Admission, GpuPool},
        slot::GpuOptions,
    },
    owner::{
        self,
        attendant::{Attendant, AttendedWorker},
    },
    rates::measure::MeasureError,
    screen, shared_cards, survey,
};

/// The worker's settings table and log level, and the defaults that are computed at run time.
pub(crate) const EXECUTABLE: ExecutableInfo = ExecutableInfo {
    table: "worker",
    log: "info",
    command_groups: &[],
    usage_tip: |_, _| None,
    computed_default: |key| match key {
        "state_dir" => Some(paths::state("worker").display().to_string()),
        "threads" => Some(config::threads_available().to_string()),
        "name" => Some(cli::host_name()),
        _ => None,
    },
};

/// An error that ends the process.
#[derive(Debug, thiserror::Error)]
pub(crate) enum WorkerExitError {
    /// There is no token, and no coordinator has admitted the worker before.
    #[error(
        "no coordinator has admitted this worker yet, so it needs a join token: write the line that `coordinator token \
         --operator NAME` prints into a file, and name it with --join \"@FILE\""
    )]
    NoToken,
    /// The token cannot be read from its file or from standard input.
    #[error(transparent)]
    Secret(#[from] SecretError),
    /// Only some of the certificate files were given.
    #[error(transparent)]
    Certificates(#[from] IncompleteTlsArgs),
    /// The token is invalid.
    #[error(transparent)]
    Token(#[from] TokenError),
    /// A requested GPU is missing or unusable.
    #[error("--gpu: {0}")]
    Gpu(#[from] CardFailure),
    /// User programs are enabled, but the sandbox is missing.
    #[error("--programs: {0}")]
    Programs(#[from] NoSandbox),
    #[error("--misbehave: this drill is about a GPU, and none is in service; add --gpu")]
    DrillNeedsGpu,
    #[error(transparent)]
    AddressSpace(#[from] AddressSpaceTooSmall),
    #[error(transparent)]
    Worker(#[from] WorkerError),
    #[error(transparent)]
    Alone(#[from] AloneError),
    #[error(transparent)]
    Measure(#[from] MeasureError),
    /// The async runtime cannot be started.
    #[error("cannot start: {0}")]
    Runtime(std::io::Error),
}

impl WorkerExitError {
    pub(crate) fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self {
            Self::NoToken
            | Self::Secret(SecretError::NoToken { .. })
            | Self::Token(_)
            | Self::Certificates(_)
            | Self::Gpu(_)
            | Self::DrillNeedsGpu
            | Self::Worker(WorkerError::DrillLacksUnit { .. })
            | Self::Programs(_)
            | Self::Measure(MeasureError::Card { .. } | MeasureError::OutOfReach(_)) => NEITHER,
            Self::Alone(error) => error.exit_code(),
            Self::Worker(WorkerError::Refused(_)) => REFUSED,
            Self::Worker(WorkerError::Hardware(_)) => BROKEN,
            Self::Secret(_)
            | Self::Worker(_)
            | Self::AddressSpace(_)
            | Self::Measure(_)
            | Self::Runtime(_) => FILES,
        })
    }
}

/// Runs the command.
///
/// # Errors
/// Returns a [`WorkerExitError`], which determines the exit code.
pub(crate) fn run(arguments: WorkerArguments) -> Result<ExitCode, WorkerExitError> {
    // These must run before any other thread exists.
    quiet_drivers();
    gpu::shader_cache::separate(&paths::shader_cache(), MachineIdentity::own().until_reboot);
    match arguments.command {
        // The worker reads what the process of a card prints.
        None if arguments.join.card_process => {}
        None => console::decouple(ConsoleUse::Node),
        Some(WorkerCommand::Compute(_) | WorkerCommand::Screen(_)) => console::decouple(ConsoleUse::Command),
        Some(_) => {}
    }
    let computes_throughout = matches!(
        arguments.command,
        Some(WorkerCommand::Compute(_) | WorkerCommand::Bench(_) | WorkerCommand::Screen(_))
    );
    let _awake = computes_throughout.then(StayAwake::begin);
    let ended = match arguments.command {
        Some(WorkerCommand::Pause(pause)) => Ok(owner::pause::pause(&pause.worker, pause.length)),
        Some(WorkerCommand::Resume(worker)) => Ok(owner::pause::resume(&worker)),
        Some(WorkerCommand::Status(status)) => Ok(owner::status::run(&status.worker, status.json)),
        Some(WorkerCommand::Compute(compute)) => compute_alone(&compute),
        Some(WorkerCommand::Gpus(gpus)) => Ok(survey::list_gpus(&gpus)?),
        Some(WorkerCommand::Bench(arguments)) => Ok(bench::run(&arguments)?),
        Some(WorkerCommand::Screen(arguments)) => Ok(screen::run(&arguments)),
        Some(WorkerCommand::Completions { shell }) => {
            print!("{}", EXECUTABLE.completions::<WorkerArguments>(shell));
            Ok(ExitCode::SUCCESS)
        }
        None if arguments.join.card_process => {
            gpus::child::run(arguments.join.computing.preference.driving)
                .map_err(WorkerExitError::Runtime)?;
            Ok(ExitCode::SUCCESS)
        }
        None if arguments.join.check_gpu => {
            let computing = &arguments.join.computing;
            census::list(&gpu_choices(&computing.gpu), computing.preference.driving).chosen?;
            Ok(ExitCode::SUCCESS)
        }
        None => return join(arguments.join),
    };
    gpus::process::wait_for_dropped();
    ended
}

fn gpu_choices(values: &[String]) -> Vec<GpuChoice> {
    values.iter().map(|text| text.parse().unwrap_or_else(|never| match never {})).collect()
}

fn compute_alone(arguments: &WorkerComputeArguments) -> Result<ExitCode, WorkerExitError> {
    let Some(choice) = &arguments.gpu else { return Ok(alone::run(&arguments.alone, None)?) };
    let listing = census::list(std::slice::from_ref(choice), arguments.driving);
    let options = GpuOptions {
        driving: arguments.driving,
        threads: arguments.alone.threads,
        records: card_records(arguments.driving, arguments.alone.threads),
        ..GpuOptions::default()
    };
    let adapter = listing.chosen_with_warnings()?.into_iter().next();
    let pool = GpuPool::of_one(
        adapter.ok_or_else(|| CardFailure::from(gpu::GpuError::NoAdapter(Vec::new())))?,
        options,
    )?;
    let pool: Arc<dyn Gpus> = Arc::new(pool);
    let ended = alone::run(&arguments.alone, Some(&pool));
    if let Some(records) = options.records {
        records.save();
    }
    Ok(ended?)
}

/// Returns `None` if the user wants no records, or has no home.
fn card_records(driving: GpuDrivingArgs, threads: Option<NonZeroUsize>) -> Option<&'static CardRecords> {
    let folder = paths::card_records().filter(|_| !driving.no_gpu_records)?;
    let threads = threads.unwrap_or_else(config::threads_available);
    let host = format!("{}, {threads} threads, gentle: {}", compute::engine::cpu_name(), driving.gentle_gpu);
    Some(CardRecords::open(&folder, commit::version!(), &host))
}

/// Stops the worker on Ctrl-C. On SIGTERM, drains it first, until `drain_timeout` elapses or another signal
/// arrives.
async fn stop_at_signal(drain: CancellationToken, drain_timeout: Duration, stop: CancellationToken) {
    if next_signal().await == Signal::Terminate {
        let time = humantime::format_duration(drain_timeout);
        tracing::info!("draining: finishing the running tasks for at most {time}");
        drain.cancel();
        let second_signal = async {
            let again = interrupted_again().await;
            tracing::info!("another SIGTERM stops at once");
            again.await;
        };
        // The timeout and a second signal both end the drain.
        let _ = tokio::time::timeout(drain_timeout, second_signal).await;
    }
    tracing::info!("stopping");
    stop.cancel();
}

/// Runs `copies` workers until all have stopped or one fails.
async fn run_copies(
    config: &WorkerConfig,
    copies: usize,
    stop: &CancellationToken,
) -> Result<(), WorkerError> {
    let mut running = JoinSet::new();
    for number in 1..=copies {
        let name = format!("{}-{number}", config.name);
        let state_dir = config.state_dir.join(&name);
        let copy = WorkerConfig { state_dir, name, ..config.clone() };
        running.spawn(service::run(copy, stop.child_token()));
    }
    while let Some(ended) = running.join_next().await {
        // The panic hook has already printed any panic.
        ended.unwrap_or(Ok(()))?;
    }
    Ok(())
}

/// Fails if a choice matches no adapter, unless the worker `can_wait` and its card may still come.
fn list_adapters(
    choices: &[GpuChoice],
    driving: GpuDrivingArgs,
    can_wait: bool,
) -> Result<AdapterListing, CardFailure> {
    let listing = census::list(choices, driving);
    listing.warn();
    if let Err(error) = &listing.chosen {
        if !(can_wait && census::expects_card(&listing, driving)) {
            return Err(error.clone());
        }
        tracing::warn!(%error, "a GPU cannot be listed yet; the worker keeps trying, and computes without it");
    }
    Ok(listing)
}

/// Opens the cards of a worker that has not yet joined.
fn open_gpus(
    listing: Option<AdapterListing>,
    choices: Vec<GpuChoice>,
    gpus: &Arc<GpuPool>,
    drill: Option<MachineFault>,
    state_dir: &Path,
    is_paused: bool,
) -> Result<(), WorkerExitError> {
    if let Some(listing) = listing {
        let numbers = CardNumbers::in_directory(state_dir);
        let admission = if is_paused { Admission::AtFirstUse } else { Admission::AtOnce };
        CardFinder::new(Arc::clone(gpus), choices, numbers).start(listing, admission);
    }
    let needs_gpu = matches!(drill, Some(MachineFault::GpuBitFlip | MachineFault::GpuLost));
    if needs_gpu && gpus.in_service().is_empty() {
        return Err(WorkerExitError::DrillNeedsGpu);
    }
    Ok(())
}

/// Such a drill shows nothing unless the card computes.
fn is_about_a_card(drill: MachineFault) -> bool {
    match drill {
        MachineFault::GpuBitFlip | MachineFault::GpuLost => true,
        MachineFault::Planted(fault) => matches!(fault.unit, Unit::Gpu(_)),
        MachineFault::Memory | MachineFault::Slip => false,
    }
}

fn start_runtime() -> Result<tokio::runtime::Runtime, WorkerExitError> {
    tokio::runtime::Builder::new_multi_thread().enable_all().build().map_err(WorkerExitError::Runtime)
}

fn join(arguments: WorkerJoinArguments) -> Result<ExitCode, WorkerExitError> {
    if let Some(warning) = arguments.computing.misbehave.as_ref().and_then(Misbehaviour::retirement_warning) {
        tracing::warn!("{warning}");
    }
    if arguments.attached {
        // The session of a peer's worker gets a low priority, which the peer must not share.
        system::session::begin_own();
    }
    if !arguments.computing.normal_priority && arguments.embedded.is_none() {
        system::priority::compute_at_low_priority();
    }
    if arguments.computing.programs {
        system::UnixFeature::Programs.require().map_err(NoSandbox::from)?;
    }
    let choices = gpu_choices(&arguments.computing.gpu);
    let driving = arguments.computing.preference.driving;
    let state_dir = arguments.state_dir.unwrap_or_else(|| paths::state("worker"));
    let can_join =
        || arguments.join.is_some() || KnownCoordinators::in_directory(&state_dir).last().is_some();
    let lists_now = !choices.is_empty() && arguments.embedded.is_none();
    let listing = lists_now.then(|| list_adapters(&choices, driving, can_join())).transpose()?;
    let token = arguments.join.as_deref().map(secret::read).transpose()?;
    let coordinator = match &token {
        Some(text) => {
            let token = Token::from_text(text)?;
            if token.grant.role != Role::Worker {
                return Err(TokenError::Role(token.grant.role.name()).into());
            }
            token.into()
        }
        None => KnownCoordinators::in_directory(&state_dir).last().ok_or(WorkerExitError::NoToken)?.into(),
    };
    let fault = arguments.computing.misbehave.as_ref().and_then(|drill| drill.behaviour.fault);
    let prefers_cards = arguments.computing.preference.prefer_gpu
        || arguments.computing.gpu_always
        || fault.is_some_and(is_about_a_card);
    let threads = arguments.computing.threads;
    let was_given_gpu = !choices.is_empty();
    let records =
        (was_given_gpu || arguments.embedded.is_some()).then(|| card_records(driving, threads)).flatten();
    let idle_max = Some(arguments.computing.gpu_idle);
    let options =
        GpuOptions { driving, drill: fault, threads, reopens: true, was_given_gpu, idle_max, records };
    if let Some(kind) = arguments.embedded {
        let workers = EmbeddedWorkers {
            coordinator,
            dir: state_dir,
            honest: arguments.copies.map_or(1, NonZeroUsize::get),
            liar: arguments.embedded_liar,
            cores: if arguments.embedded_turns { CoreSharing::InTurns } else { CoreSharing::Divided },
            hands_over: arguments.embedded_handover,
            sandboxes: None,
        };
        let runtime = start_runtime()?;
        let code = runtime.block_on(shared_cards::run(&workers, kind, choices, prefers_cards, options));
        // A card may still be opening.
        runtime.shutdown_background();
        if let Some(records) = records {
            records.save();
        }
        return Ok(code.into());
    }
    let threads = threads.unwrap_or_else(config::threads_available);
    let attended = AttendedWorker {
        state_dir,
        name: arguments.computing.name.unwrap_or_else(cli::host_name),
        threads,
        pauses_on_battery: arguments.computing.pause_on_battery,
        gpus: Arc::new(GpuPool::new(options)),
        placer: Arc::new(Placer::new(PlacerOptions { prefers_cards, records, ..PlacerOptions::default() })),
        monitor: Arc::default(),
    };
    let attendant = Attendant::start(attended.clone()).map_err(WorkerExitError::Runtime)?;
    let AttendedWorker { state_dir, name, gpus, placer, monitor, .. } = attended;
    // A borrow that lasted while the cards open would block the attendant.
    let is_paused = *attendant.is_paused.borrow();
    open_gpus(listing, choices, &gpus, fault, &state_dir, is_paused)?;
    let sandboxes = arguments.computing.programs.then(Sandboxes::next_to_current_exe).transpose()?;
    let sandboxes = sandboxes.map(|sandboxes| {
        Arc::new(
            sandboxes.with_code_cache(arguments.computing.code_cache, arguments.computing.code_cache_room),
        )
    });
    memory::check_address_space(threads, config::threads_available())?;
    memory::borrow(MemoryLoan { bound_bytes: arguments.computing.memory.map(|size| size.0), threads });
    let certificates = arguments.certificates.files()?;
    let config = WorkerConfig {
        turns: None,
        handover: None,
        coordinator,
        state_dir,
        threads,
        name,
        gpus,
        placer,
        sandboxes,
        shares_files: arguments.computing.programs
            && !(arguments.computing.no_file_sharing || arguments.computing.no_peers),
        checkpoint_every: arguments.computing.checkpoint_every,
        disk_room_bytes: arguments.computing.disk_room.0,
        misbehaviour: arguments.computing.misbehave,
        persistent: true,
        drain: CancellationToken::new(),
        is_paused: attendant.is_paused.clone(),
        monitor,
        owns_process: arguments.copies.is_none(),
        connection: ConnectionConfig {
            certificates: certificates.map(CertificateFiles::from),
            ..ConnectionConfig::default()
        },
    };
    let runtime = start_runtime()?;
    let result = runtime.block_on(async {
        let stop = CancellationToken::new();
        task::spawn(stop_at_signal(config.drain.clone(), arguments.computing.drain_for, stop.clone()));
        let drain = config.drain.clone();
        let detached = cli::detached_after_drain(arguments.attached, move || drain.cancel());
        let on_detached = stop.clone();
        task::spawn(async move {
            detached.await;
            on_detached.cancel();
        });
        match arguments.copies {
            // If the service ran on the main thread, every lease and outcome would wake one more thread.
            None => tokio::spawn(service::run(config, stop))
                .await
                .unwrap_or_else(|panic| std::panic::resume_unwind(panic.into_panic())),
            Some(copies) => run_copies(&config, copies.get(), &stop).await,
        }
    });
    // Do not wait for computations that are slow to notice their cancellation.
    runtime.shutdown_background();
    if let Some(records) = records {
        records.save();
    }
    result?;
    Ok(ExitCode::SUCCESS)
}
