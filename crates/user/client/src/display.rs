//! Shows the progress of a running job: a bar on a terminal, periodic lines elsewhere, and nothing with
//! `--json`.

use std::{
    io::IsTerminal,
    time::{Duration, Instant},
};

use indicatif::{ProgressBar, ProgressStyle};
use wire::status::{JobProgress, JobState, format_estimate};

/// The interval between progress lines if standard error is not a terminal.
const LINE_INTERVAL: Duration = Duration::from_secs(5);

/// Shows progress on standard error.
pub struct Display(DisplayMode);

enum DisplayMode {
    Quiet,
    /// `None` until the first update.
    Bar(Option<ProgressBar>),
    Lines {
        last: Option<(Instant, JobProgress)>,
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
            return Self(DisplayMode::Lines { last: None, running: None });
        }
        Self(DisplayMode::Bar(None))
    }

    pub fn show(&mut self, progress: &JobProgress) {
        match &mut self.0 {
            DisplayMode::Quiet => {}
            DisplayMode::Bar(bar) => {
                let bar = bar.get_or_insert_with(|| new_bar(progress));
                bar.set_position(u64::from(progress.permille));
                bar.set_message(describe(progress));
            }
            DisplayMode::Lines { last, running } => {
                let now = Instant::now();
                *running = running
                    .or(Some(RunningSince { at: now, permille: progress.permille }))
                    .filter(|_| progress.waiting.is_none());
                let due = match last {
                    None => true,
                    Some((at, before)) => {
                        *before != *progress
                            && (now - *at >= LINE_INTERVAL || before.waiting != progress.waiting)
                    }
                };
                if due && !progress.state.is_over() {
                    let left = running.and_then(|since| time_left(since, progress.permille));
                    eprintln!("{}{}", describe(progress), left.unwrap_or_default());
                    *last = Some((now, progress.clone()));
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

fn new_bar(progress: &JobProgress) -> ProgressBar {
    let bar = ProgressBar::new(1000);
    let style =
        ProgressStyle::with_template("{bar:30} {percent:>3}%  {msg}  [{elapsed_precise}, {eta} left]");
    if let Ok(style) = style {
        bar.set_style(style.progress_chars("=> "));
    }
    // Exclude earlier progress from the estimate of the time left.
    bar.set_position(u64::from(progress.permille));
    bar.reset_eta();
    bar.enable_steady_tick(Duration::from_millis(200));
    bar
}

fn describe(progress: &JobProgress) -> String {
    let decided = progress.accepted + progress.unaccepted;
    let mut parts = vec![format!("{decided} of {} tasks decided", progress.tasks)];
    if progress.disputes > 0 {
        parts.push(format!("{} disputed", progress.disputes));
    }
    if progress.dissenting_ballots > 0 {
        parts.push(format!("dissenting ballots: {}", progress.dissenting_ballots));
    }
    let text = parts.join(", ");
    match &progress.waiting {
        Some(waiting) => format!("{text}; waiting: {waiting}"),
        None if progress.state == JobState::Correcting => format!("{text}; waiting for the last votes"),
        None => text,
    }
}
