//! Runs `worker status`.

use std::{
    borrow::Cow,
    process::ExitCode,
    time::{Duration, UNIX_EPOCH},
};

use cli::exit::{DONE, FILES};
use serde::Serialize;
use wire::thousands::{counted, with_commas};
use worker::activity::{Activity, TaskActivity};

use super::{
    contribution::Contribution,
    inquiry::{self, NoAnswer, WorkerAnswer},
    report::{CardState, WorkerReport},
    search::{FoundWorker, WorkerChoice, WorkerSearch},
    signals::{OwnerPause, PauseProgress, Signals, now_ms},
};

/// The end of the year 9999, after which no date can be printed.
const PRINTABLE_MS_MAX: u64 = 253_402_300_799_000;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
enum WorkerState {
    Starting,
    Computing,
    /// The worker has tasks, and all of them wait.
    Waiting,
    Idle,
    Pausing,
    Paused,
    /// The worker is not paused, and cannot write any details.
    Running,
    NotAnswering,
    NotRunning,
}

/// One entry of `workers` in `--json`.
#[derive(Debug, Serialize)]
struct WorkerStatus<'w> {
    state_dir: Cow<'w, str>,
    peer_state_dir: Option<Cow<'w, str>>,
    state: WorkerState,
    is_paused_by_owner: bool,
    paused_until_ms: Option<u64>,
    problem: Option<String>,
    #[serde(flatten)]
    report: Option<WorkerReport>,
    /// What is stored, for a worker that does not run.
    #[serde(rename = "contribution", skip_serializing_if = "Option::is_none")]
    stored_contribution: Option<Contribution>,
    #[serde(skip)]
    pause: OwnerPause,
    #[serde(skip)]
    exit_code: Option<u8>,
}

pub(crate) fn run(choice: &WorkerChoice, is_json: bool) -> ExitCode {
    let search = match WorkerSearch::run(choice) {
        Ok(search) => search,
        Err(code) => return code.into(),
    };
    let statuses: Vec<WorkerStatus<'_>> = search.workers.iter().map(WorkerStatus::of).collect();
    if is_json {
        println!("{}", serde_json::json!({ "workers": statuses }));
    } else {
        for (index, (worker, status)) in search.workers.iter().zip(&statuses).enumerate() {
            println!("{}Status of {worker}:", if index == 0 { "" } else { "\n" });
            for (label, text) in status.lines() {
                // Other machines have chosen some of these words.
                println!("  {label:<13}{}", text.replace(char::is_control, " "));
            }
        }
    }
    let codes: Vec<u8> = statuses.iter().filter_map(|status| status.exit_code).collect();
    search.conclude(&codes).into()
}

fn only_waits(activity: &Activity) -> bool {
    activity.other_tasks == 0
        && !activity.tasks.is_empty()
        && activity.tasks.iter().all(|task| task.is_waiting)
}

fn state_of(answer: &WorkerAnswer) -> WorkerState {
    match (answer.progress, &answer.report) {
        (PauseProgress::Stopped, _) => WorkerState::Paused,
        (PauseProgress::Stopping, _) => WorkerState::Pausing,
        (PauseProgress::Unpaused, None) => WorkerState::Running,
        (PauseProgress::Unpaused, Some(report)) if report.is_starting => WorkerState::Starting,
        (PauseProgress::Unpaused, Some(report)) if only_waits(&report.activity) => WorkerState::Waiting,
        (PauseProgress::Unpaused, Some(report)) if report.activity.is_busy => WorkerState::Computing,
        (PauseProgress::Unpaused, Some(_)) => WorkerState::Idle,
    }
}

impl<'w> WorkerStatus<'w> {
    fn of(worker: &'w FoundWorker) -> Self {
        let answer = inquiry::ask(worker);
        let pause = Signals::read(&worker.state_dir).map_or_default(|signals| signals.pause().current());
        let mut status = Self {
            state_dir: worker.state_dir.to_string_lossy(),
            peer_state_dir: worker.peer_dir.as_ref().map(|dir| dir.to_string_lossy()),
            state: WorkerState::NotRunning,
            is_paused_by_owner: pause != OwnerPause::Off,
            paused_until_ms: pause.end_ms(),
            problem: None,
            report: None,
            stored_contribution: None,
            pause,
            exit_code: None,
        };
        match answer {
            Ok(Some(answer)) => status.take_answer(answer),
            Ok(None) => match Contribution::read(&worker.state_dir) {
                Ok(stored) => status.stored_contribution = stored,
                Err(error) => {
                    status.problem =
                        Some(format!("the file of its contribution is of no use, because {error}"));
                }
            },
            Err(silence) => status.take_silence(&silence),
        }
        status
    }

    fn take_answer(&mut self, answer: WorkerAnswer) {
        self.state = state_of(&answer);
        self.exit_code = Some(if answer.report.is_some() { DONE } else { FILES });
        if answer.report.is_none() {
            self.problem = Some(
                "the worker cannot write the details to its state directory; the disk may be full".to_owned(),
            );
        }
        self.report = answer.report;
    }

    fn take_silence(&mut self, silence: &NoAnswer) {
        self.state = WorkerState::NotAnswering;
        self.exit_code = Some(silence.exit_code());
        self.problem = Some(format!("the worker {silence}"));
    }

    fn lines(&self) -> Vec<(&'static str, String)> {
        let state = match self.state {
            WorkerState::Starting => "starting",
            WorkerState::Computing => "computing",
            WorkerState::Waiting => "waiting for the data, the memory or the card that its tasks need",
            WorkerState::Idle => "idle, waiting for tasks",
            WorkerState::Pausing => "pausing, but not yet idle",
            WorkerState::Paused => "paused",
            WorkerState::Running => "running",
            WorkerState::NotAnswering => "not answering",
            WorkerState::NotRunning => "not running",
        };
        let mut lines = vec![("state", state.to_owned())];
        lines.extend(self.problem.clone().map(|problem| ("problem", problem)));
        if self.is_paused_by_owner {
            lines.push(("pause", format!("asked for by its owner, {}", describe_pause(self.pause))));
        }
        if let Some(report) = &self.report {
            lines.extend(report_lines(report));
        }
        let contribution =
            self.report.as_ref().map(|report| report.contribution).or(self.stored_contribution);
        lines.extend(contribution.iter().flat_map(contribution_lines));
        lines
    }
}

fn report_lines(report: &WorkerReport) -> Vec<(&'static str, String)> {
    let activity = &report.activity;
    let mut lines = Vec::new();
    if report.is_paused_by_battery {
        lines.push(("pause", "while this machine runs on battery".to_owned()));
    }
    lines.push(("name", format!("{} (process {})", report.name, report.process)));
    lines.push(match &activity.connection {
        Some(link) => {
            ("coordinator", format!("connected to {}, for the operator {}", link.address, link.operator))
        }
        None => ("coordinator", "not connected".to_owned()),
    });
    lines.extend(activity.tasks.iter().map(|task| ("task", describe_task(task))));
    if activity.other_tasks > 0 {
        let kind = if activity.tasks.is_empty() { "short task" } else { "further task" };
        lines.push(("tasks", counted(activity.other_tasks as u64, kind)));
    }
    let priority = if report.has_low_priority { "low" } else { "normal" };
    let threads = counted(report.threads as u64, "thread");
    lines.push(("cores", format!("up to {threads}, at {priority} priority")));
    if report.keeps_machine_awake {
        lines.push(("sleep", "the machine stays awake while the worker computes".to_owned()));
    } else if activity.is_busy {
        lines.push((
            "sleep",
            "the machine may sleep: the system has granted no request to stay awake".to_owned(),
        ));
    }
    for card in &report.cards {
        let state = match card.state {
            CardState::Open => "open",
            CardState::Closed => "closed",
            CardState::OutOfService => "out of service",
        };
        lines.push(("card", format!("{}, {}: {state}", card.card, card.model)));
    }
    if report.cards.is_empty() && !report.is_starting {
        lines.push(("cards", "none in use".to_owned()));
    }
    lines
}

fn describe_task(task: &TaskActivity) -> String {
    let TaskActivity { subject, job, .. } = task;
    if task.is_waiting {
        return format!("{subject} (job {job}): waiting");
    }
    let unit = task.card.as_deref().unwrap_or("the cores");
    let phase = task.phase.as_ref().map_or_default(|phase| format!(", {phase}"));
    format!("{subject} (job {job}): {}% on {unit}{phase}", task.progress_permille / 10)
}

fn contribution_lines(contribution: &Contribution) -> [(&'static str, String); 2] {
    let Contribution { since_ms, cpu_ballots, gpu_ballots, core_time_ms, card_time_ms } = *contribution;
    let ballots = counted(cpu_ballots.saturating_add(gpu_ballots), "ballot");
    let of_cards =
        if gpu_ballots == 0 { String::new() } else { format!(" ({} by cards)", with_commas(gpu_ballots)) };
    [
        ("contributed", format!("{ballots}{of_cards} since {}", date(since_ms))),
        ("time", format!("{} on cores, {} on cards", length(core_time_ms), length(card_time_ms))),
    ]
}

/// Says how long a pause lasts.
pub(super) fn describe_pause(pause: OwnerPause) -> String {
    match pause.end_ms() {
        Some(end_ms) => {
            format!("until {} ({} from now)", date(end_ms), length(end_ms.saturating_sub(now_ms())))
        }
        None => "until `worker resume`".to_owned(),
    }
}

fn date(ms: u64) -> String {
    let time = UNIX_EPOCH + Duration::from_millis(ms.min(PRINTABLE_MS_MAX));
    humantime::format_rfc3339_seconds(time).to_string().replace('T', " ").replace('Z', " UTC")
}

/// Rounds to seconds, and from an hour on to minutes.
fn length(ms: u64) -> String {
    let seconds = ms.saturating_add(500) / 1000;
    let minutes = (seconds + 30) / 60;
    match seconds {
        0..60 => format!("{seconds}s"),
        60..3600 => format!("{}m {}s", seconds / 60, seconds % 60),
        _ => format!("{}h {}m", minutes / 60, minutes % 60),
    }
}
