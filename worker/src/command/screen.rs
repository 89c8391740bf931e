//! `worker screen`: tests this machine's cores and cards for silent errors, without a cluster.

use std::{
    collections::BTreeSet,
    io::{self, Write as _},
    process::ExitCode,
    sync::mpsc,
    thread,
    time::{Duration, Instant, SystemTime},
};

use cli::{
    exit::{INTERRUPTED, NEITHER},
    screening::{ERROR_EXIT_CODE, exit_code},
    worker_args::GpuDrivingArgs,
};
use gpu::{GpuChoice, GpuError, screening::CardScreeningOptions};
use job::{
    drill::MachineFault,
    screening::{MachineReport, ScreeningFindings, UntestedPart},
};
use screening::{
    CoreTester, UnitTester, UnitTrouble,
    machine::cores::{self, allowed_cores, confine_to},
    run::{CardUnderTest, ScreeningRequest, ScreeningSignals, TestSelection},
};
use wire::{
    limits::CARDS_MAX,
    thousands::{counted, with_commas},
    unit::{Unit, UnitIdentity, UnitVerdict},
};

use crate::{
    arguments::WorkerScreenArguments,
    gpus::{census, failure::CardFailure, listing::AdapterListing, single_use},
};

/// A screening of cores that is no longer than this is a health check.
const HEALTH_CHECK: Duration = Duration::from_secs(2);
/// When a health check ends at the latest. node-problem-detector waits 5 seconds.
const HEALTH_CHECK_END: Duration = Duration::from_secs(4);
/// How long any other screening waits for slow units. A driver may need seconds to compile the kernels.
const WAIT_DEFAULT: Duration = Duration::from_secs(30);
const PROGRESS_INTERVAL: Duration = Duration::from_millis(250);
/// Returns the cursor to the start of its line, and erases the line.
const ERASE_LINE: &str = "\r\x1b[K";

#[derive(Debug, thiserror::Error)]
enum WorkerScreenError {
    #[error("--gpu: {0}")]
    Gpu(CardFailure),
    #[error("--misbehave: a screening knows only the drills faulty-unit and gpu-bit-flip")]
    OtherDrill,
    #[error("--misbehave: this drill is about a GPU; add --gpu")]
    DrillWithoutCard,
    #[error("--misbehave: {0} is not among the units to test")]
    DrillOutside(Unit),
    #[error(
        "--test: no unit has a test named `{name}`; the cores have {known}, and a card's test needs --gpu"
    )]
    UnknownTest { name: String, known: String },
    #[error("cannot start: {0}")]
    Start(#[from] io::Error),
}

pub(crate) fn run(arguments: &WorkerScreenArguments) -> ExitCode {
    screen(arguments).unwrap_or_else(|error| {
        eprintln!("error: {error}");
        ExitCode::from(if matches!(error, WorkerScreenError::Start(_)) { ERROR_EXIT_CODE } else { NEITHER })
    })
}

fn screen(arguments: &WorkerScreenArguments) -> Result<ExitCode, WorkerScreenError> {
    let started = SystemTime::now();
    let signals = ScreeningSignals::default();
    let mut report = run_until_interrupted(request(arguments)?, &signals)?;
    if let Some(name) = arguments.test.as_ref().filter(|_| report.units.is_empty()) {
        report.untested.push(missing_test(name)?);
    }
    leave_faulty_cores(&report);
    let mut findings = ScreeningFindings::of_machine(report, cores::topology());
    if arguments.gpu_memory != CardScreeningOptions::MEMORY_PERCENT_DEFAULT {
        findings.set_gpu_memory(arguments.gpu_memory);
    }
    print!("{}", arguments.output.format().render(&findings, started));
    let is_cut_short = signals.is_cancelled() && findings.verdict() != UnitVerdict::Fail;
    Ok(ExitCode::from(if is_cut_short { INTERRUPTED } else { exit_code(&findings) }))
}

fn request(arguments: &WorkerScreenArguments) -> Result<ScreeningRequest, WorkerScreenError> {
    let duration = arguments.duration;
    let is_health_check = duration <= HEALTH_CHECK && arguments.gpu.is_empty();
    let wait_default = if is_health_check { HEALTH_CHECK_END.saturating_sub(duration) } else { WAIT_DEFAULT };
    let wait = arguments.wait.unwrap_or(wait_default);
    let fault = match arguments.misbehave.as_ref().map(|drill| drill.behaviour.fault) {
        None => None,
        Some(Some(MachineFault::GpuBitFlip)) if arguments.gpu.is_empty() => {
            return Err(WorkerScreenError::DrillWithoutCard);
        }
        Some(fault @ Some(MachineFault::Planted(_) | MachineFault::GpuBitFlip)) => fault,
        Some(_) => return Err(WorkerScreenError::OtherDrill),
    };
    let planted = arguments.misbehave.as_ref().and_then(|drill| drill.behaviour.planted());
    let options = |card: Unit| {
        let options = CardScreeningOptions { memory_percent: arguments.gpu_memory, planted };
        if fault == Some(MachineFault::GpuBitFlip) { options.with_bit_flip(card) } else { options }
    };
    let listing = Instant::now();
    let ChosenCards { cards, untested } = choose_cards(&arguments.gpu, wait, &options)?;
    let mut units = cores::units().into_iter().chain(cards.iter().map(|card| card.identity.unit));
    if let Some(planted) = planted
        && !units.any(|unit| planted.strikes(unit))
    {
        return Err(WorkerScreenError::DrillOutside(planted.unit));
    }
    if fault.is_some() {
        tracing::warn!("this is a drill: the fault is planted, and says nothing about the hardware");
    }
    Ok(ScreeningRequest {
        seed: arguments
            .seed
            .map_or_else(|| getrandom::u32().map_err(|error| io::Error::other(error.to_string())), Ok)?,
        duration,
        grace: wait.saturating_sub(listing.elapsed()),
        cores: allowed_cores(),
        cards,
        untested,
        selection: TestSelection { tests: arguments.test.iter().cloned().collect(), round: arguments.round },
        is_idle: false,
        known_faulty: BTreeSet::new(),
        planted,
    })
}

#[derive(Default)]
struct ChosenCards {
    cards: Vec<CardUnderTest>,
    untested: Vec<UntestedPart>,
}

impl ChosenCards {
    fn leave_out(&mut self, part: &str, reason: &str) {
        self.untested.push(UntestedPart { part: part.to_owned(), reason: reason.to_owned() });
    }

    /// Adds a card that was asked for and cannot be reached, so that the machine is unknown, and does not pass.
    fn add_unreachable(&mut self, index: usize, reason: String) {
        let unit = Unit::Gpu(u16::try_from(index).unwrap_or(u16::MAX));
        let identity = UnitIdentity { unit, card: None };
        self.cards.push(CardUnderTest { identity, open: Box::new(move || Err(UnitTrouble(reason))) });
    }
}

/// Loads the drivers only if there are `choices`, and waits for them at most `wait`.
fn choose_cards(
    choices: &[GpuChoice],
    wait: Duration,
    options: &dyn Fn(Unit) -> CardScreeningOptions,
) -> Result<ChosenCards, WorkerScreenError> {
    let mut chosen = ChosenCards::default();
    if choices.is_empty() {
        chosen.leave_out("GPUs", "--gpu was not given");
        return Ok(chosen);
    }
    let (sender, listed) = mpsc::sync_channel(1);
    let wanted = choices.to_vec();
    thread::Builder::new()
        .spawn(move || drop(sender.send(census::list(&wanted, GpuDrivingArgs::default()))))?;
    let Ok(AdapterListing { all, problems, chosen: matching, .. }) = listed.recv_timeout(wait) else {
        chosen.add_unreachable(0, "the drivers did not list their adapters in time".to_owned());
        return Ok(chosen);
    };
    let mut adapters = if all.is_empty() { Vec::new() } else { matching.map_err(WorkerScreenError::Gpu)? };
    adapters.truncate(CARDS_MAX - 1);
    for other in
        all.iter().filter(|other| adapters.iter().all(|adapter| adapter.identity.unit != other.identity.unit))
    {
        chosen.leave_out(
            &format!("{} ({})", other.identity.unit, other.name),
            other.withheld.as_deref().unwrap_or("--gpu chose others"),
        );
    }
    let driverless: Vec<_> = problems.iter().filter(|problem| problem.hides_card).collect();
    for card in &driverless {
        chosen.leave_out("a card without a driver", &card.message);
    }
    // A software adapter does not stand in for a card whose driver is missing.
    let wants_cards = choices.contains(&GpuChoice::Best) || choices.contains(&GpuChoice::Slurm);
    let wants_hardware = all.is_empty() || (wants_cards && !all.iter().any(|adapter| adapter.is_hardware));
    let failed_driver = problems.iter().find(|problem| problem.is_failed_driver());
    let next_index = all.last().map_or(0, |adapter| adapter.index + 1);
    match failed_driver.or(driverless.first().copied()) {
        Some(card) if wants_hardware || (wants_cards && failed_driver.is_some()) => {
            chosen.add_unreachable(next_index, card.message.clone());
        }
        None if all.is_empty() => {
            let unexplained = || GpuError::NoAdapter(Vec::new()).to_string();
            chosen.add_unreachable(
                0,
                problems.first().map_or_else(unexplained, |problem| problem.message.clone()),
            );
        }
        _ => {}
    }
    for adapter in adapters {
        let options = options(adapter.identity.unit);
        chosen.cards.push(CardUnderTest {
            identity: adapter.identity.clone(),
            open: Box::new(move || single_use::open_tester(&adapter, GpuDrivingArgs::default(), options)),
        });
    }
    Ok(chosen)
}

/// Moves this thread off the cores that were wrong, because they might garble the report.
fn leave_faulty_cores(report: &MachineReport) {
    let is_faulty = |core: u16| {
        report.units.iter().any(|unit| {
            !unit.wrong_rounds.is_empty()
                && cores::topology().share_hardware(unit.identity.unit, Unit::Core(core))
        })
    };
    let mut cores = allowed_cores();
    cores.retain(|core| !is_faulty(*core));
    // That fails if no core is left, and the report is due all the same.
    let _ = confine_to(&cores);
}

/// Says why no unit has run the test `name`.
fn missing_test(name: &str) -> Result<UntestedPart, WorkerScreenError> {
    let tester = CoreTester::new(None);
    tester.untested().into_iter().find(|untested| untested.part == name).ok_or_else(|| {
        let known: Vec<&str> = tester.tests().iter().map(|test| test.shape().name).collect();
        WorkerScreenError::UnknownTest { name: name.escape_debug().to_string(), known: known.join(", ") }
    })
}

/// Runs the screening, cancels it on Ctrl-C or SIGTERM, and shows its progress on a terminal.
fn run_until_interrupted(request: ScreeningRequest, signals: &ScreeningSignals) -> io::Result<MachineReport> {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build()?;
    let interrupted = {
        let _context = runtime.enter();
        cli::interrupted()
    };
    let duration = request.duration;
    let (running, ended) = tokio::sync::oneshot::channel::<()>();
    let has_terminal = cli::output::takes_ansi_codes(&io::stderr());
    let watch = async {
        let cancel = async {
            interrupted.await;
            signals.cancel();
            std::future::pending::<()>().await;
        };
        tokio::select! {
            _ = ended => {}
            () = cancel => {}
            () = show_progress(duration, signals), if has_terminal => {}
        }
    };
    let report = thread::scope(|scope| {
        thread::Builder::new().spawn_scoped(scope, || runtime.block_on(watch))?;
        let _running = running;
        Ok(screening::run::run(request, signals))
    });
    if has_terminal {
        show("");
    }
    report
}

async fn show_progress(duration: Duration, signals: &ScreeningSignals) {
    let started = Instant::now();
    let seconds = |time: Duration| humantime::format_duration(Duration::from_secs(time.as_secs()));
    loop {
        tokio::time::sleep(PROGRESS_INTERVAL).await;
        let progress = signals.progress();
        show(&format!(
            "screening: {} of {}, {} rounds, {} wrong",
            seconds(started.elapsed()),
            seconds(duration),
            with_commas(progress.rounds),
            counted(progress.failed_units as u64, "unit")
        ));
    }
}

/// Replaces the line of progress.
fn show(line: &str) {
    // A terminal that is gone must not end the screening.
    let _ = write!(io::stderr(), "{ERASE_LINE}{line}");
}
