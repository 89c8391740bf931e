//! Formats jobs as a table, for `coordinator status` and `coordinator top`.

use std::{cmp::Reverse, fmt::Write as _};

use wire::{
    conclusion::{Conclusion, ConclusionKind},
    status::{JobProgress, JobState, JobStatus},
    thousands::counted,
};

use crate::{headline::in_colour, job_name::short, load_text::rates_text, summary::printable};

/// Formats the jobs as a table. The newest comes last, closest to the prompt.
pub fn jobs_text(mut jobs: Vec<JobStatus>, all: bool) -> String {
    let count = jobs.len();
    jobs.retain(|job| all || is_listed(job));
    let questions = count - jobs.len();
    jobs.sort_by_key(|job| Reverse(job.age_ms));
    let mut text = if jobs.is_empty() {
        "no jobs; submit one with `coordinator submit pi-digits`\n".to_owned()
    } else {
        job_line(JOB_COLUMNS, "owner", None)
    };
    for job in &jobs {
        let kind = job.conclusion.as_ref().map(|conclusion| conclusion.kind);
        text.push_str(&job_line(job_cells(job), &job.owner, kind));
        for line in job.conclusion.iter().flat_map(details).chain(search_lines(&job.progress)) {
            // Writing to a string cannot fail.
            let _ = writeln!(text, "{:<14}{line}", "");
        }
        if !job.rates.is_empty() {
            let _ = writeln!(text, "{:<14}rate: {}", "", rates_text(&job.rates));
        }
        if job.progress.superfluous > 0 {
            let tasks = counted(job.progress.superfluous, "task");
            let _ = writeln!(text, "{:<14}not needed: {tasks} after the end of a search", "");
        }
        if let Some(waiting) = &job.progress.waiting {
            let _ = writeln!(text, "{:<14}waiting: {waiting}", "");
        } else if job.progress.queued {
            let _ = writeln!(text, "{:<14}takes turns with other jobs", "");
        }
        if !job.outvoted.is_empty() {
            let _ = writeln!(text, "{:<14}outvoted: {}", "", job.outvoted.join(", "));
        }
    }
    if questions > 0 {
        let _ = writeln!(text, "questions of `ask`: {questions}; --all lists them");
    }
    text
}

/// Returns the lines below a job's row: the sentence unless it is good news, and the remarks.
fn details(conclusion: &Conclusion) -> Vec<String> {
    // The texts come from the coordinator.
    let Conclusion { kind, sentence, remarks, .. } = conclusion.clone().bounded();
    let is_good = matches!(kind, ConclusionKind::Holds | ConclusionKind::Value);
    (!is_good).then_some(sentence).into_iter().chain(remarks).collect()
}

/// Says how far each unfinished search has come. If there are several, each line names its statement.
fn search_lines(progress: &JobProgress) -> Vec<String> {
    let mut searches: Vec<_> = progress.searches().collect();
    if let [only] = searches[..] {
        return vec![only.describe()];
    }
    searches.sort_by_key(|search| &search.statement);
    searches
        .iter()
        .map(|search| format!("{}, in `{}`", search.describe(), printable(&search.statement)))
        .collect()
}

/// Returns whether tables list a job by default. A question is listed only while it is running
/// and older than a second.
#[must_use]
pub fn is_listed(job: &JobStatus) -> bool {
    !job.is_question() || !job.progress.state.is_over() && job.age_ms > 1000
}

pub const JOB_COLUMNS: [&str; 9] =
    ["id", "name", "answer", "state", "done", "time left", "accepted", "disputes", "age"];

/// Returns a job's cells in the order of [`JOB_COLUMNS`].
#[must_use]
pub fn job_cells(job: &JobStatus) -> [String; 9] {
    let progress = &job.progress;
    let is_running = progress.state == JobState::Running;
    [
        short(job.job),
        job.name.clone(),
        match &job.conclusion {
            Some(Conclusion { kind: ConclusionKind::Undecided, bounds, .. }) if !bounds.is_empty() => {
                "up to a bound".to_owned()
            }
            Some(conclusion) => conclusion.kind.to_string(),
            None if progress.state.is_over() => "not read yet".to_owned(),
            None => String::new(),
        },
        if progress.paused { "paused".to_owned() } else { progress.state.to_string() },
        // The ballots that have come may all be complete, while the vote waits for more.
        if is_running && progress.permille < 1000 && !progress.is_open_ended() {
            format!("{}%", progress.permille / 10)
        } else {
            String::new()
        },
        left_ms(job).map_or_default(format_duration),
        format!("{}/{}", progress.accepted, progress.tasks.saturating_sub(progress.superfluous)),
        progress.disputes.to_string(),
        format_duration(job.age_ms),
    ]
}

fn job_line(cells: [impl std::fmt::Display; 9], owner: &str, kind: Option<ConclusionKind>) -> String {
    let [id, name, answer, state, done, left, accepted, disputes, age] = cells;
    let mut answer = format!("{answer:<15}");
    if let Some(kind) = kind {
        answer = in_colour(kind, &answer);
    }
    format!(
        "{id:<14}{name:<23} {answer}{state:<12}{done:>5}{left:>12}{accepted:>15}{disputes:>10}{age:>12}  {owner}\n"
    )
}

/// Estimates the time left at the job's average rate. Returns `None` if there is no basis for an estimate.
#[must_use]
pub fn left_ms(job: &JobStatus) -> Option<u64> {
    let JobProgress { state, permille, waiting, .. } = &job.progress;
    wire::status::remaining_ms(job.age_ms, *permille)
        .filter(|_| *state == JobState::Running && waiting.is_none() && !job.progress.is_open_ended())
}

/// Formats a duration in its two largest units.
#[must_use]
pub fn format_duration(ms: u64) -> String {
    const MINUTE_S: u64 = 60;
    const HOUR_S: u64 = 60 * MINUTE_S;
    const DAY_S: u64 = 24 * HOUR_S;
    let seconds = ms / 1000;
    match seconds {
        0..MINUTE_S => format!("{seconds} s"),
        MINUTE_S..HOUR_S => format!("{} min {} s", seconds / MINUTE_S, seconds % MINUTE_S),
        HOUR_S..DAY_S => format!("{} h {} min", seconds / HOUR_S, seconds % HOUR_S / MINUTE_S),
        _ => format!("{} d {} h", seconds / DAY_S, seconds % DAY_S / HOUR_S),
    }
}

#[cfg(test)]
mod tests {
    use wire::ids::JobId;

    use super::*;

    fn job(name: &str, state: JobState, permille: u16, age_s: u64) -> JobStatus {
        let progress = JobProgress { state, permille, tasks: 8, ..JobProgress::starting() };
        let job = JobId::of_submission(name, None, [0; 16]);
        JobStatus {
            rates: Vec::new(),
            question: None,
            conclusion: None,
            outvoted: Vec::new(),
            job,
            name: name.to_owned(),
            owner: "ada".to_owned(),
            progress,
            age_ms: 1000 * age_s,
        }
    }

    #[test]
    fn a_vote_that_waits_for_ballots_is_not_shown_as_complete() {
        let table = jobs_text(vec![job("waits", JobState::Running, 1000, 60)], false);
        assert!(!table.contains("100%"), "{table}");
    }

    #[test]
    fn a_running_job_shows_its_progress_and_its_time_left_if_known() {
        let mut stuck = job("stuck", JobState::Running, 500, 60);
        stuck.progress.waiting = Some("nobody is here".to_owned());
        let jobs = vec![
            job("half", JobState::Running, 500, 7_384),
            job("fresh", JobState::Running, 0, 2),
            stuck,
            job("ask", JobState::Reconciled, 1000, 90_000),
            job("done", JobState::Reconciled, 1000, 90_000),
        ];
        let words = |text: &str| -> Vec<String> {
            text.lines()
                .skip(1)
                .map(|line| line.split_whitespace().skip(1).collect::<Vec<_>>().join(" "))
                .collect()
        };
        let rows = [
            "done not read yet accepted 0/8 0 1 d 1 h ada",
            "half running 50% 2 h 3 min 0/8 0 2 h 3 min ada",
            "stuck running 50% 0/8 0 1 min 0 s ada",
            "nobody is here",
            "fresh running 0% 0/8 0 2 s ada",
        ];
        let table = jobs_text(jobs.clone(), false);
        assert_eq!(words(&table)[..5], rows, "{table}");
        assert!(table.ends_with("questions of `ask`: 1; --all lists them\n"), "{table}");
        assert!(jobs_text(jobs, true).contains("ask "));
    }
}
