//! Shows the progress of a running job: a bar on a terminal, periodic lines elsewhere, and nothing with
//! `--json`.

use std::{
    io::IsTerminal,
    time::{Duration, Instant},
};

use cli::output::with_visible_marks;
use indicatif::{ProgressBar, ProgressStyle};
use wire::{
    status::{JobProgress, JobState, format_estimate},
    thousands::{counted, with_commas},
};

/// The time before the first progress line, and between two, if standard error is not a terminal. A job that ends sooner
/// gets a line only if its tasks have to wait.
pub(crate) const LINE_INTERVAL: Duration = Duration::from_secs(5);

/// Shows progress on standard error.
pub struct Display(DisplayMode);

enum DisplayMode {
    Quiet,
    /// `None` until the first update.
    Bar(Option<ProgressBar>),
    Lines {
        /// The progress in the last line.
        last: Option<JobProgress>,
        next_line_at: Instant,
        running: Option<RunningSince>,
    },
}

/// The time at which a job last stopped waiting, and its progress at that time.
#[derive(Clone, Copy)]
struct RunningSince {
    at: Instant,
    permille: u16,
}

impl Display {
    pub fn new(quiet: bool) -> Self {
        if quiet {
            return Self(DisplayMode::Quiet);
        }
        if !std::io::stderr().is_terminal() {
            let next_line_at = Instant::now() + LINE_INTERVAL;
            return Self(DisplayMode::Lines { last: None, next_line_at, running: None });
        }
        Self(DisplayMode::Bar(None))
    }

    pub fn show(&mut self, progress: &JobProgress) {
        match &mut self.0 {
            DisplayMode::Quiet => {}
            DisplayMode::Bar(bar) => {
                let bar = bar.get_or_insert_with(|| new_bar(progress));
                set_style(bar, progress);
                bar.set_position(u64::from(progress.permille));
                bar.set_message(with_visible_marks(&describe(progress)).into_owned());
                bar.set_prefix(with_visible_marks(&search_line(progress)).into_owned());
            }
            DisplayMode::Lines { last, next_line_at, running } => {
                let now = Instant::now();
                *running = running
                    .or(Some(RunningSince { at: now, permille: progress.permille }))
                    .filter(|_| progress.waiting.is_none());
                let is_due = now >= *next_line_at && last.as_ref() != Some(progress);
                // Every job waits for a moment after its last verdict, which is no news.
                let has_open_tasks = progress.closed() < progress.tasks;
                let last_reason = last.as_ref().and_then(|last| last.waiting.as_ref());
                let has_new_reason = has_open_tasks && progress.waiting.as_ref() != last_reason;
                let has_new_refusal =
                    refusal(progress).is_some() && refusal(progress) != last.as_ref().and_then(refusal);
                if (is_due || has_new_reason || has_new_refusal) && !progress.state.is_over() {
                    let left = running
                        .filter(|_| !progress.is_open_ended())
                        .and_then(|since| time_left(since, progress.permille));
                    eprintln!("{}{}{}", describe(progress), left.unwrap_or_default(), search_line(progress));
                    *last = Some(progress.clone());
                    *next_line_at = now + LINE_INTERVAL;
                }
            }
        }
    }

    /// Prints a line above the bar, on standard error.
    pub fn print_note(&self, text: &str) {
        match &self.0 {
            DisplayMode::Quiet => {}
            DisplayMode::Bar(Some(bar)) => bar.suspend(|| eprintln!("{text}")),
            DisplayMode::Bar(None) | DisplayMode::Lines { .. } => eprintln!("{text}"),
        }
    }

    /// Prints a result above the bar, on standard output.
    pub fn print_result(&self, text: &str) {
        match &self.0 {
            DisplayMode::Quiet => {}
            DisplayMode::Bar(Some(bar)) => bar.suspend(|| println!("{text}")),
            DisplayMode::Bar(None) | DisplayMode::Lines { .. } => println!("{text}"),
        }
    }

    /// Clears the bar.
    pub fn finish(&self) {
        if let DisplayMode::Bar(Some(bar)) = &self.0 {
            bar.finish_and_clear();
        }
    }
}

impl Drop for Display {
    fn drop(&mut self) {
        self.finish();
    }
}

/// Formats the progress and the time left, extrapolated from the rate since `since`.
fn time_left(since: RunningSince, permille: u16) -> Option<String> {
    let done = permille.checked_sub(since.permille)?;
    let remaining = 1000_u16.checked_sub(permille).filter(|remaining| *remaining > 0)?;
    let left = (since.at.elapsed() * remaining.into()).checked_div(done.into())?;
    Some(format!("; {} %, {} left", permille / 10, format_estimate(left.as_millis().try_into().ok()?)))
}

fn set_style(bar: &ProgressBar, progress: &JobProgress) {
    let template = if progress.is_open_ended() {
        "{msg}  [{elapsed_precise}]{prefix}"
    } else {
        "{bar:30} {percent:>3}%  {msg}  [{elapsed_precise}, {eta} left]{prefix}"
    };
    if let Ok(style) = ProgressStyle::with_template(template) {
        bar.set_style(style.progress_chars("=> "));
    }
}

fn new_bar(progress: &JobProgress) -> ProgressBar {
    let bar = ProgressBar::with_draw_target(Some(1000), crate::bar_terminal::draw_target());
    set_style(&bar, progress);
    // Exclude earlier progress from the estimate of the time left.
    bar.set_position(u64::from(progress.permille));
    bar.reset_eta();
    bar.enable_steady_tick(Duration::from_millis(200));
    bar
}

fn refusal(progress: &JobProgress) -> Option<&str> {
    progress.search.as_ref()?.refusal.as_deref()
}

/// Returns a further line on what the running search has found, or nothing.
fn search_line(progress: &JobProgress) -> String {
    progress.search.as_ref().map_or_default(|search| format!("\n  {}", search.describe()))
}

fn describe(progress: &JobProgress) -> String {
    let decided = with_commas(progress.accepted + progress.unaccepted);
    let mut parts = vec![format!("{decided} of {} decided", counted(progress.tasks, "task"))];
    if progress.superfluous > 0 {
        parts.push(format!("{} not needed", with_commas(progress.superfluous)));
    }
    if progress.disputes > 0 {
        parts.push(format!("{} disputed", with_commas(progress.disputes)));
    }
    if progress.dissenting_ballots > 0 {
        parts.push(counted(progress.dissenting_ballots, "dissenting ballot"));
    }
    let text = parts.join(", ");
    match &progress.waiting {
        Some(waiting) => format!("{text}; waiting: {waiting}"),
        None if progress.state == JobState::Correcting => format!("{text}; waiting for the last votes"),
        None => text,
    }
}
