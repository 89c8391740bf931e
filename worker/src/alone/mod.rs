//! `worker compute`: computes a job on this machine alone, as the baseline for measuring the cost of
//! agreement.
//!
//! The plan, the engine and the outcome bytes are the same as in a cluster, but there are no replicas, votes
//! or signatures.
//!
//! With a GPU, each task that has a kernel runs there, and so do long powers. A fault of the GPU ends the job. The report counts
//! the tasks that the CPU computed for lack of a kernel.

pub mod estimate;
mod measured_tasks;
mod powers;
pub mod spot_check;
mod timed_powers;

use std::{
    collections::BTreeMap,
    fs::File,
    io::{BufWriter, Write},
    num::NonZeroUsize,
    path::{Path, PathBuf},
    process::ExitCode,
    sync::Arc,
    time::{Duration, Instant},
};

use arithmetic::{control::Control, parallel};
use clap::Args;
use cli::exit;
pub use compute::closed_form::check as check_closed_form;
use compute::{engine, programs::attach_runner};
use job::{
    Assessment, FailedItem, JobSpec,
    outcome::Outcome,
    plan::{AnswerCounts, Plan, ResultAssembler},
    task::Task,
};
use serde_json::json;
use user_files::{
    job_file::{CheckedJob, UnusableJob},
    kinds::run_outputs::{self, OUTPUTS_DIR, OutputWriter, WrittenOutputs},
    local_pieces::LocalPieces,
};
use wire::{domain::Engine, formula::Formula, limits::REFUSED_RUNS_NAMED_MAX, memory::TooLarge};

use self::{measured_tasks::MeasuredTasks, powers::PowersAhead};
use crate::{
    config,
    machine::{
        gpus::{Gpus, attach_card, card_percent},
        memory::{self, Reservation},
        scan_memory::ScanMemory,
    },
    programs::{LocalPrograms, NoSandbox},
    room::DiskRoom,
    state::{
        checkpoints::{CheckpointAuthor, CheckpointStore},
        long_outcome,
    },
};

/// The arguments of `worker compute`.
#[derive(Debug, Args)]
pub struct Compute {
    /// The job file
    pub job: PathBuf,
    /// The formula to use, such as chudnovsky for pi [default: the fastest]
    #[arg(long, value_parser = parse_formula)]
    pub formula: Option<Formula>,
    /// How many of the CPU's threads compute [default: all]
    #[arg(long, env = "QUORATE_THREADS", value_name = "N")]
    pub threads: Option<NonZeroUsize>,
    /// The directory in which a long computation saves its progress. A later run with the same directory
    /// resumes from there [default: nowhere]
    #[arg(long, value_name = "DIR")]
    pub checkpoints: Option<PathBuf>,
    /// With --checkpoints, how often the computation saves its progress. A crash loses at most this much work
    #[arg(long, env = "QUORATE_CHECKPOINT_EVERY", default_value = "10s", value_name = "DURATION", value_parser = humantime::parse_duration)]
    pub checkpoint_every: Duration,
    /// The file to write the value to. A program's output files go to the folder FILE.outputs
    /// [default: nowhere]
    #[arg(long, value_name = "FILE")]
    pub out: Option<PathBuf>,
    /// Print one JSON object
    #[arg(long)]
    pub json: bool,
}

/// An error of `worker compute`.
#[derive(Debug, thiserror::Error)]
pub enum AloneError {
    /// The job file, or a file that it names, is unusable.
    #[error(transparent)]
    Job(#[from] UnusableJob),
    #[error("cannot {action} {}: {source}", path.display())]
    File {
        /// `read`, `write` or `keep checkpoints in`.
        action: &'static str,
        path: PathBuf,
        source: std::io::Error,
    },
    /// The output file already exists.
    #[error("{} exists; name another file with --out, or remove it", .0.display())]
    Exists(PathBuf),
    /// The requested formula does not apply to the job's tasks.
    #[error("the job's tasks are not computed by {formula}; use {known}")]
    Formula {
        formula: Formula,
        /// The formulas that apply.
        known: String,
    },
    #[error("task {index} has no outcome: {reason}")]
    Engine { index: u64, reason: String },
    #[error("task {index} has no outcome, because of a defect of Quorate: {difference}; please report it")]
    Differs { index: u64, difference: Box<job::comparison::Difference> },
    #[error(
        "--gpu: no task of this job has a GPU kernel; there are kernels for hexadecimal digits, ranges of integers, \
         and a million decimals or more; omit --gpu"
    )]
    NoKernel,
    #[error(
        "--gpu: the GPU failed in task {index}, as the warning above says; omit --gpu to compute on the CPU"
    )]
    GpuFailed { index: u64 },
    /// A task needs more memory than is available.
    #[error("task {index} does not fit here: {}", memory::explain(error))]
    TooLarge { index: u64, error: TooLarge },
    #[error("cannot start the computing threads: {0}; try fewer with --threads")]
    Threads(#[from] rayon::ThreadPoolBuildError),
    /// The job has a program, but no sandbox is available.
    #[error(transparent)]
    NoSandbox(#[from] NoSandbox),
}

impl AloneError {
    fn of_engine(index: u64, error: engine::EngineError) -> Self {
        match error {
            engine::EngineError::Differs(difference) => Self::Differs { index, difference },
            error => Self::Engine { index, reason: error.to_string() },
        }
    }

    /// Returns the exit code, from the table in `cli::exit`.
    pub fn exit_code(&self) -> u8 {
        match self {
            Self::Job(UnusableJob::Invalid(_))
            | Self::Formula { .. }
            | Self::Exists(_)
            | Self::NoKernel
            | Self::NoSandbox(NoSandbox::NotOnWindows(_)) => exit::NEITHER,
            Self::GpuFailed { .. } => exit::BROKEN,
            Self::Engine { .. } | Self::Differs { .. } => exit::INCOMPLETE,
            Self::Job(UnusableJob::Unreadable { .. })
            | Self::File { .. }
            | Self::TooLarge { .. }
            | Self::Threads(_)
            | Self::NoSandbox(_) => exit::FILES,
        }
    }
}

/// The report lists the digests of at most this many tasks.
const DIGESTS_LISTED_MAX: usize = 1000;

/// The timings and the summary of a computed job.
struct ComputeReport {
    /// The number of tasks, with those that stages have added.
    tasks: u64,
    phases: Vec<(&'static str, Duration)>,
    elapsed: Duration,
    /// `None` unless a task has long arithmetic.
    measured: Option<MeasuredTasks>,
    counts: AnswerCounts,
    /// The number of tasks that were skipped, because their search was decided.
    superfluous: u64,
    digests: Vec<String>,
    first_refused: Vec<FailedItem>,
    assessment: Option<Box<dyn Assessment>>,
    /// `None` unless a program's output files were written.
    outputs: Option<WrittenOutputs>,
    /// `None` unless a GPU was asked for.
    gpu: Option<GpuShare>,
}

/// The part of a job that a GPU computed.
#[derive(serde::Serialize)]
struct GpuShare {
    device: String,
    /// The tasks in which it did any work.
    tasks: u64,
    /// Its mean share of the work in those tasks. `None` if there are none.
    card_percent: Option<u64>,
}

/// Computes the job, with `gpus` if they are given, and prints a report.
///
/// # Errors
/// Returns an [`AloneError`], which determines the exit code.
pub fn run(arguments: &Compute, gpus: Option<&Arc<dyn Gpus>>) -> Result<ExitCode, AloneError> {
    let CheckedJob { spec, plan, pieces, .. } = CheckedJob::read(&arguments.job, cli::output::tell)?;
    let mut tasks = (0..plan.tasks()).filter_map(|index| plan.task(index));
    let may_get_kernel = plan.may_usually_grow() && plan.has_kernel();
    let suits_cards = |task: Task| task.engines().contains(&Engine::Gpu) || task.may_have_long_powers();
    if gpus.is_some() && !may_get_kernel && !tasks.any(suits_cards) {
        return Err(AloneError::NoKernel);
    }
    let threads = arguments.threads.unwrap_or_else(config::threads_available);
    let pool = rayon::ThreadPoolBuilder::new()
        .thread_name(|number| format!("compute-{number}"))
        .num_threads(threads.get())
        .build()?;
    let report = compute_all(&plan, &pieces, arguments, &pool, threads, gpus)?;
    if arguments.json {
        println!("{}", to_json(&spec, &report, threads.get()));
    } else {
        print(&spec, &plan, &report, arguments.out.as_deref());
    }
    report.first_refused.iter().for_each(|run| eprintln!("refused: {run}"));
    let has_failed = plan.may_have_failed_items() && report.counts.refused > 0;
    Ok(ExitCode::from(match report.assessment.as_deref().map(Assessment::is_right) {
        Some(Some(false)) => exit::FALSE,
        None | Some(Some(true)) if !has_failed => exit::DONE,
        _ if report.assessment.as_deref().and_then(Assessment::refusal).is_some() => exit::NEITHER,
        _ => exit::INCOMPLETE,
    }))
}

/// Computes one task as `worker compute` does, with the fastest formula and all threads, and returns the
/// outcome's canonical bytes. `programs`, `pieces` and `scans` are those of the job.
///
/// # Errors
/// Returns [`AloneError::Engine`] if the engine fails, and [`AloneError::TooLarge`] if there is too little
/// memory. Both report task index 0.
pub fn outcome_of(
    task: &Task,
    programs: Option<&Arc<LocalPrograms>>,
    pieces: &Arc<LocalPieces>,
    scans: &ScanMemory,
) -> Result<Vec<u8>, AloneError> {
    let formula = task.formulas().first().copied().unwrap_or(Formula::Direct);
    let _memory = reserve(0, task, formula, config::threads_available())?;
    let control = control_with(programs, pieces);
    let _cache_memory = scans.attach_for(task, &control);
    let outcome = engine::run_on_cpu(task, formula, &control);
    let outcome = outcome.map_err(|error| AloneError::of_engine(0, error))?;
    Ok(outcome.into_bytes())
}

/// Returns a `Control` through which a task can run the job's programs and read its pieces.
fn control_with(programs: Option<&Arc<LocalPrograms>>, pieces: &Arc<LocalPieces>) -> Control {
    let control = Control::default();
    control.set_pieces(Arc::<LocalPieces>::clone(pieces));
    if let Some(programs) = programs {
        let programs: Arc<LocalPrograms> = Arc::clone(programs);
        attach_runner(&control, programs);
    }
    control
}

/// Reserves the task's memory before the task starts.
fn reserve(
    index: u64,
    task: &Task,
    formula: Formula,
    threads: NonZeroUsize,
) -> Result<Option<Reservation>, AloneError> {
    let bytes = engine::memory_bytes(task, formula, false, threads);
    memory::reserve_now(bytes, threads).map_err(|error| AloneError::TooLarge { index, error })
}

fn compute_all(
    plan: &Plan,
    pieces: &Arc<LocalPieces>,
    arguments: &Compute,
    pool: &rayon::ThreadPool,
    threads: NonZeroUsize,
    gpus: Option<&Arc<dyn Gpus>>,
) -> Result<ComputeReport, AloneError> {
    let mut ahead = gpus.and_then(|gpus| PowersAhead::on(gpus, threads));
    let mut foreseen = BTreeMap::new();
    let gpus = gpus.map(|gpus| &**gpus);
    let checkpoints = open_checkpoints(arguments)?;
    let programs = LocalPrograms::of(plan, pieces)?;
    let failed = |source| AloneError::File {
        action: "write",
        path: arguments.out.clone().unwrap_or_default(),
        source,
    };
    if let Some(path) = arguments.out.as_ref().filter(|path| path.exists()) {
        return Err(AloneError::Exists(path.clone()));
    }
    let mut outputs = arguments.out.as_deref().map(|out| output_writer(plan, out)).transpose()?.flatten();
    let mut out: Box<dyn Write> = match &arguments.out {
        Some(path) => Box::new(BufWriter::new(File::create_new(path).map_err(failed)?)),
        None => Box::new(std::io::sink()),
    };
    let started = Instant::now();
    let mut preparing = Duration::ZERO;
    let mut assembler = ResultAssembler::new(plan);
    let mut phases: Vec<(&'static str, Duration)> = Vec::new();
    let mut digests = Vec::new();
    let mut first_refused = Vec::new();
    let device = gpus.and_then(|gpus| gpus.introductions().pop()).map(|engine| engine.device);
    let mut superfluous = 0;
    let mut gpu_tasks = 0;
    let mut percent_sum = 0_u64;
    let mut measured: Option<MeasuredTasks> = None;
    let scans = ScanMemory::new(threads);
    while assembler.has_next_task() {
        let index = assembler.next_task();
        let Some(task) = assembler.plan().task(index) else { break };
        let formulas = task.formulas();
        let formula = arguments.formula.or(formulas.first().copied()).unwrap_or(Formula::Direct);
        // The window and the conversion of a claim have no choice of formula.
        let formula = if index > 0 && formulas == [Formula::Direct] { Formula::Direct } else { formula };
        if !formulas.contains(&formula) {
            let known: Vec<&str> = formulas.iter().map(|formula| formula.name()).collect();
            return Err(AloneError::Formula { formula, known: known.join(" or ") });
        }
        let _memory = reserve(index, &task, formula, threads)?;
        let prepare = |task: &Task| {
            let control = control_with(programs.as_ref(), pieces);
            let cache_memory = scans.attach_for(task, &control);
            let checkpoint_guard =
                checkpoints.as_ref().map(|store| store.attach(&control, &task.id(), formula));
            (control, (cache_memory, checkpoint_guard))
        };
        let mut route = CardRoute::Kernel;
        if let Some(ahead) = ahead.as_mut().filter(|_| task.may_have_long_powers()) {
            let plan = assembler.plan();
            pool.install(|| ahead.foresee(plan, index, &mut foreseen, prepare));
            if foreseen.contains_key(&index) || !task.engines().contains(&Engine::Gpu) {
                route = CardRoute::LongPowers;
            }
        }
        // A search may have ended before some of the foreseen tasks.
        foreseen = foreseen.split_off(&index);
        let (control, _guards) = foreseen.remove(&index).unwrap_or_else(|| prepare(&task));
        match (route, &ahead) {
            (CardRoute::LongPowers, Some(ahead)) => drop(ahead.attach(&task, &control)),
            _ => preparing += gpus.map_or(Duration::ZERO, |gpus| prepare_card(gpus, &task)),
        }
        let task_started = Instant::now();
        let (computed, computing) =
            pool.install(|| parallel::measure(|| compute_task(index, &task, formula, &control, gpus, route)));
        let (outcome, engine) = computed?;
        if engine == Engine::Gpu {
            gpu_tasks += 1;
            percent_sum += card_percent(&control).map_or(0, u64::from);
        }
        for phase in control.phases() {
            match phases.iter_mut().find(|(name, _)| *name == phase.name) {
                Some((_, total)) => *total += phase.elapsed,
                None => phases.push((phase.name, phase.elapsed)),
            }
        }
        if let Some(programs) = &programs {
            programs.record(index, &outcome);
        }
        if let Some(outputs) = &mut outputs {
            outputs.add(index, &outcome).map_err(failed)?;
        }
        first_refused.extend(plan.failed_items(index, &outcome));
        first_refused.truncate(REFUSED_RUNS_NAMED_MAX);
        let (written, writing) = parallel::measure(|| assembler.push(Some(&outcome), &mut out));
        written.map_err(failed)?;
        superfluous += assembler.skip_superfluous(&mut out).map_err(failed)?;
        let is_listed = digests.len() < DIGESTS_LISTED_MAX;
        // Only long arithmetic has phases.
        if control.phases().is_empty() {
            digests.extend(is_listed.then(|| outcome.digest().to_string()));
            continue;
        }
        let hash = || long_outcome::digest(&outcome.into_encoded(), long_outcome::SHARE_BYTES);
        let (digest, hashing) = pool.install(|| parallel::measure(hash));
        digests.extend(is_listed.then(|| digest.to_string()));
        if let [Some(computing), Some(writing), Some(hashing)] = [computing, writing, hashing] {
            measured.get_or_insert_default().add(task_started.elapsed(), [computing, writing, hashing]);
        }
    }
    let tasks = assembler.plan().tasks();
    let assessment = assembler.assessment();
    let counts = assembler.finish(&mut out).map_err(failed)?;
    out.flush().map_err(failed)?;
    let card_percent = percent_sum.checked_div(gpu_tasks);
    let gpu = device.map(|device| GpuShare { device, tasks: gpu_tasks, card_percent });
    let outputs = outputs.map(OutputWriter::finish);
    Ok(ComputeReport {
        tasks,
        phases,
        elapsed: started.elapsed().saturating_sub(preparing),
        measured,
        counts,
        superfluous,
        digests,
        first_refused,
        assessment,
        outputs,
        gpu,
    })
}

/// Returns the folder for a program's output files, which is beside the value's file `out`.
fn outputs_folder(out: &Path) -> PathBuf {
    let mut name = out.as_os_str().to_owned();
    name.push(format!(".{OUTPUTS_DIR}"));
    name.into()
}

/// Returns `None` if the job has no output files.
fn output_writer(plan: &Plan, out: &Path) -> Result<Option<OutputWriter>, AloneError> {
    let path = outputs_folder(out);
    OutputWriter::create(plan, path.clone()).map_err(|source| match source.kind() {
        std::io::ErrorKind::AlreadyExists => AloneError::Exists(path),
        _ => AloneError::File { action: "write", path, source },
    })
}

/// Returns the time of the card's known-answer tests, which is no part of the job's.
fn prepare_card(gpus: &dyn Gpus, task: &Task) -> Duration {
    let started = Instant::now();
    if let Some(card) = gpus.in_service().pop().filter(|_| task.engines().contains(&Engine::Gpu)) {
        gpus.prepare(card.unit, task);
    }
    started.elapsed()
}

/// What a card may do for a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum CardRoute {
    Kernel,
    LongPowers,
}

/// Computes one task, and returns the engine that a ballot would name.
fn compute_task(
    index: u64,
    task: &Task,
    formula: Formula,
    control: &Control,
    gpus: Option<&dyn Gpus>,
    route: CardRoute,
) -> Result<(Outcome, Engine), AloneError> {
    let no_outcome = |error: &dyn std::error::Error| AloneError::Engine { index, reason: error.to_string() };
    let on_cpu =
        || engine::run_on_cpu(task, formula, control).map_err(|error| AloneError::of_engine(index, error));
    let suits_cards = || task.engines().contains(&Engine::Gpu) && !engine::is_beyond_cards(task, control);
    let Some(gpus) = gpus.filter(|_| route == CardRoute::LongPowers || suits_cards()) else {
        return Ok((on_cpu()?, Engine::Cpu));
    };
    let serving = || gpus.in_service().pop().map(|card| card.unit).ok_or(AloneError::GpuFailed { index });
    if route == CardRoute::Kernel {
        if let Some(outcome) = gpus.run(serving()?, task, control).map_err(|error| no_outcome(&error))? {
            return Ok((outcome, Engine::Gpu));
        }
        let card = serving()?;
        if !task.execution().is_long_arithmetic {
            return Ok((on_cpu()?, Engine::Cpu));
        }
        if let Some(long_card) = gpus.long_card(card) {
            attach_card(control, long_card);
        }
    }
    let outcome = on_cpu()?;
    serving()?;
    Ok((outcome, if card_percent(control).is_some() { Engine::Gpu } else { Engine::Cpu }))
}

/// The maximum total size of the checkpoints. A billion digits of pi briefly peak at about 3 GB.
const CHECKPOINT_BYTES_MAX: u64 = 16 * 1024 * 1024 * 1024;

/// Opens the checkpoint store, if requested. An unwritable directory is reported before anything is computed.
fn open_checkpoints(arguments: &Compute) -> Result<Option<Arc<CheckpointStore>>, AloneError> {
    let Some(directory) = &arguments.checkpoints else { return Ok(None) };
    let room = DiskRoom::new(directory, CHECKPOINT_BYTES_MAX);
    let store = CheckpointStore::open(room, CheckpointAuthor::Alone, arguments.checkpoint_every);
    let failed = |source| AloneError::File { action: "keep checkpoints in", path: directory.clone(), source };
    store.check_writable().map_err(failed)?;
    Ok(Some(store))
}

fn print(spec: &JobSpec, plan: &Plan, report: &ComputeReport, out: Option<&Path>) {
    let summary = if report.tasks == 1 { plan.summary(0) } else { format!("{} tasks", report.tasks) };
    println!("{}: {summary}, computed alone (no replicas, no vote)", spec.name);
    for (name, elapsed) in &report.phases {
        println!("  {name:<24}{:>10.3} s", elapsed.as_secs_f64());
    }
    println!("  {:<24}{:>10.3} s", "total", report.elapsed.as_secs_f64());
    if let Some(measured) = &report.measured {
        measured.print(report.tasks);
    }
    if report.superfluous > 0 {
        println!("  not needed: {} of the tasks, which follow the end of a search", report.superfluous);
    }
    if let Some(GpuShare { device, tasks, card_percent }) = &report.gpu {
        let computed = report.tasks - report.superfluous;
        println!("  on the GPU: {tasks} of {computed} tasks ({device})");
        if let Some(percent) = card_percent {
            println!("  the card's share of their work: {percent} %");
        }
        if *tasks < computed {
            println!("  on the CPU: the others, which have no kernel or whose numbers do not suit it");
        }
    }
    let counts = &report.counts;
    if counts.total() > 0 {
        println!("  answers: {counts}");
    }
    if let [digest] = &report.digests[..] {
        println!("  digest {digest}");
    }
    if let Some(out) = out {
        println!("  written: {}", out.display());
        if let Some(outputs) = &report.outputs {
            println!("  {}", outputs.sentence(&outputs_folder(out)));
        }
    } else if run_outputs::are_expected(plan) {
        println!("  the output files are written only with --out");
    }
    if let Some(assessment) = &report.assessment {
        print!("{assessment}");
    }
}

fn to_json(spec: &JobSpec, report: &ComputeReport, threads: usize) -> serde_json::Value {
    let phases: Vec<_> = report
        .phases
        .iter()
        .map(|(name, elapsed)| json!({ "name": name, "elapsed_s": elapsed.as_secs_f64() }))
        .collect();
    let mut object = json!({
        "job": spec.name,
        "tasks": report.tasks,
        "superfluous": report.superfluous,
        "threads": threads,
        "elapsed_s": report.elapsed.as_secs_f64(),
        "phases": phases,
        "parallelism": report.measured.as_ref().map(MeasuredTasks::to_json),
        "digests": report.digests,
        "claim": null,
        "gpu": report.gpu,
    });
    if let Some(assessment) = &report.assessment {
        object[assessment.json_key()] = assessment.details();
    }
    object
}

fn parse_formula(text: &str) -> Result<Formula, String> {
    let known = Formula::ALL;
    known.into_iter().find(|formula| formula.name() == text).ok_or_else(|| {
        let names: Vec<&str> = known.iter().map(|formula| formula.name()).collect();
        format!("no formula is named `{text}`; known are {}", names.join(", "))
    })
}
