//! Formats the output of `submit` and `result`: first the answer and where the results are, then who voted and
//! who dissented.

use std::{fmt::Write as _, path::PathBuf, time::Duration};

use job::{
    Assessment,
    plan::{Remainder, ValueForm},
    strict_toml::quoted,
};
use record::report::{AuditsReport, Dissent, DissenterReport, JobReport};
use serde_json::{Value, json};
use user_files::kinds::run_outputs::OUTPUTS_DIR;
use wire::{
    conclusion::{Conclusion, ConclusionKind, UNDECIDED_LEAD},
    history::RETIRED_RESULT_FIELD,
    ids::JobId,
    status::JobState,
    thousands::{counted, with_commas},
};

use super::{
    ballot_table::ballot_lines,
    growth::GrowthReport,
    headline::{conclusion_text, remark_line},
    job_name::short,
    results_folder::{COLUMN_GAP, REPORT_FILE, VALUE_FILE, ValueLine, ValueSummary, WrittenResults},
};

/// The number of hexadecimal digits shown of a key.
const KEY_SHOWN_CHARS: usize = 8;
/// The maximum number of listed tasks that were not accepted.
const UNACCEPTED_SHOWN_MAX: usize = 5;
/// Shorter times are too imprecise for a ratio.
const RATIO_TIME_MIN_S: f64 = 0.01;

pub fn print_detached(name: &str, id: JobId, as_json: bool) {
    if as_json {
        println!("{}", json!({ "job": name, "job_id": id.to_string(), "status": "running" }));
    } else {
        println!("job {name} runs as {id}");
        println!("to follow it, or to fetch its results later: coordinator watch {}", short(id));
    }
}

pub(crate) fn to_json(written: &WrittenResults, elapsed: Duration) -> Value {
    let report = &written.report;
    let mut summary = json!({
        "conclusion": written.conclusion,
        "job": report.job,
        "job_id": report.job_id,
        "status": report.status,
        "tasks": report.tasks,
        "accepted": report.accepted,
        "superfluous": report.superfluous,
        "disputes": report.disputes,
        "dissenters": report.dissenters,
        "unchecked_workers": report.unchecked_workers,
        "corrections": report.corrections,
        "elapsed_s": elapsed.as_secs_f64(),
        "compute_s": report.compute_s,
        "audits": report.audits,
        "refused_runs": report.refused_runs,
        "first_refused": report.first_refused,
        (RETIRED_RESULT_FIELD): null,
        "worth": report.worth,
        "answers": written.counts,
        "output": written.folder,
        "output_files": written.outputs.as_ref().map(|outputs| {
            json!({ "folder": written.folder.join(OUTPUTS_DIR), "files": outputs.files, "renamed": outputs.renamed })
        }),
        "moved_aside": written.moved_aside,
        "no_value": if let ValueSummary::Removed(why) = &written.value { Some(why) } else { None },
    });
    if let Some(assessment) = written.assessment.as_deref() {
        summary[assessment.json_key()] = assessment_json(assessment);
    }
    if let Some(cards) = &report.cards {
        summary["cards"] = json!(cards);
    }
    if let Some(path) = continuing_job(written) {
        summary["continue"] = json!(path);
    }
    if let Some(growth) = GrowthReport::of(written) {
        summary[growth.wording.noun] = growth.to_json();
    }
    summary
}

/// Formats an assessment with its sentences.
#[must_use]
pub fn assessment_json(assessment: &dyn Assessment) -> Value {
    let mut object = assessment.details();
    object["right"] = json!(assessment.is_right());
    if object.get("verdict").is_none() {
        object["verdict"] = json!(assessment.sentence());
    }
    object["worth"] = json!(assessment.worth());
    object
}

/// Says how the stages of the job have ended, or else how to find out more. Empty if there is nothing to say.
pub(crate) fn closing_text(written: &WrittenResults) -> String {
    let ending = GrowthReport::of(written).map(|growth| growth.sentence());
    let advice = ending.or_else(|| written.assessment.as_ref()?.advice()).or_else(|| way_on(written));
    advice.map_or_default(|line| line + "\n")
}

/// Returns the file of the job that goes on from the bounds, if there are any.
fn continuing_job(written: &WrittenResults) -> Option<PathBuf> {
    (!written.conclusion.bounds.is_empty()).then(|| written.folder.join(Remainder::JOB_FILE))
}

fn way_on(written: &WrittenResults) -> Option<String> {
    let path = system::shell::quoted_path(&continuing_job(written)?.to_string_lossy());
    // A running job moves its bound, and the next part must begin where this one ends.
    let condition = if written.report.status == JobState::Running {
        ", after `abandon` and another `result`"
    } else {
        ""
    };
    let repeated = match written.repeated_statements {
        0 => String::new(),
        count => format!(", with {} from the start", counted(count, "expression")),
    };
    Some(format!("to go on{condition}{repeated}: coordinator submit {path}"))
}

fn proof_text(assessment: &dyn Assessment) -> String {
    let method = match &assessment.printed_method()[..] {
        [step] => format!(" {step}"),
        steps => format!("\n  - {}", steps.join("\n  - ")),
    };
    format!("method:{method}\nproof: {}\n", assessment.printed_worth())
}

/// Says how the vote has ended, as in `accepted` or `incomplete, with 3 of 5 tasks accepted`.
#[must_use]
pub fn vote_status(report: &JobReport) -> String {
    let mut status = match report.refused_runs {
        0 => report.status.to_string(),
        runs => format!("{} refused", counted(runs, "run")),
    };
    let tasks = counted(report.tasks, "task");
    if !report.is_complete() && report.tasks > 1 {
        let _ = write!(status, ", with {} of {tasks} accepted", with_commas(report.accepted));
        if report.superfluous > 0 {
            let _ = write!(status, " and {} not needed", with_commas(report.superfluous));
        }
    } else if report.superfluous > 0 {
        let _ = write!(status, ", with {} of {tasks} not needed", with_commas(report.superfluous));
    }
    status
}

/// Formats the vote. `told` is the conclusion that was printed before the last ballots had arrived.
pub(crate) fn to_text(written: &WrittenResults, told: Option<&Conclusion>, elapsed: Duration) -> String {
    let report = &written.report;
    let is_new = |remark: &&String| told.is_none_or(|told| !told.remarks.contains(remark));
    let mut text: String =
        written.printed_conclusion().remarks.iter().filter(is_new).map(|it| remark_line(it)).collect();
    let counts = &written.counts;
    // The conclusion has said all about a single answer.
    if counts.total() > 1 {
        // Writing to a string cannot fail.
        let _ = writeln!(text, "answers: {counts}");
    }
    write_failures(&mut text, written);
    let _ = writeln!(
        text,
        "vote: {}, after {:.1} s ({:.1} s of computing)",
        vote_status(report),
        elapsed.as_secs_f64(),
        report.compute_s
    );
    let listed = if report.tasks == 1 { &report.verdicts[..] } else { &[] };
    for line in ballot_lines(listed, report.unneeded_workers()) {
        let _ = writeln!(text, "{line}");
    }
    if let Some(audits) = &report.audits {
        let _ = writeln!(text, "{}", audits_text(audits));
    }
    for verdict in report.verdicts.iter().filter(|verdict| verdict.is_unaccepted()).take(UNACCEPTED_SHOWN_MAX)
    {
        let reason = verdict.reason.as_deref().unwrap_or("no reason is known");
        let _ =
            writeln!(text, "task {} ({}) is {}: {reason}", verdict.index, verdict.summary, verdict.verdict);
    }
    for dissenter in &report.dissenters {
        let _ = writeln!(text, "{}", dissenter_text(dissenter));
    }
    let _ = writeln!(text, "{}", cards_and_worth(report));
    if let Some(aside) = &written.moved_aside {
        let _ = writeln!(text, "an earlier result was moved to {}", aside.display());
    }
    text
}

/// Formats the last lines of a vote: what the cards did, if there are any, and what the agreement is worth.
#[must_use]
pub fn cards_and_worth(report: &JobReport) -> String {
    let cards = report.cards.as_ref().map(|cards| format!("cards: {}\n", printable(&cards.summary)));
    format!("{}worth: {}", cards.unwrap_or_default(), report.worth)
}

/// Lists the first answers that are false or refused, and the first runs that were refused.
fn write_failures(text: &mut String, written: &WrittenResults) {
    const STDERR_LINES: usize = 5;
    let WrittenResults { report, counts, first_failing, .. } = written;
    if let ValueForm::Answers { item } = written.value_form
        && counts.total() > 1
    {
        for ValueLine { number, text: line } in first_failing {
            let mut columns = line.split('\t');
            let answer = columns.next().unwrap_or_default();
            let asked = columns.next().unwrap_or_default();
            let _ = writeln!(text, "  {item} {number}, `{}`: {answer}", quoted(asked));
        }
    }
    for (position, run) in report.first_refused.iter().enumerate() {
        let _ = writeln!(text, "refused: {run}");
        let lines: Vec<&str> = run.stderr.iter().flat_map(|stderr| stderr.lines()).collect();
        // The first run shows all, so that a traceback is whole.
        let skipped = if position == 0 { 0 } else { lines.len().saturating_sub(STDERR_LINES) };
        for line in &lines[skipped..] {
            let _ = writeln!(text, "  stderr: {}", printable(line));
        }
    }
    let named = (first_failing.len() + report.first_refused.len()) as u64;
    if let more @ 1.. = (counts.false_count + counts.refused + report.refused_runs).saturating_sub(named) {
        let _ = writeln!(text, "  and {more} more");
    }
}

/// Returns a line of a program's output without the characters that would control a terminal.
#[must_use]
pub fn printable(line: &str) -> String {
    line.replace('\t', "    ").replace(char::is_control, "")
}

/// Formats the conclusion, the value and its location. This is printed as soon as the value is written.
pub(crate) fn answer_text(written: &WrittenResults) -> String {
    let proof = written.assessment.as_deref().map_or_default(proof_text);
    let outputs = written.outputs.as_ref().map(|outputs| outputs.sentence(&written.folder.join(OUTPUTS_DIR)));
    let outputs = outputs.map_or_default(|sentence| format!("\n{sentence}"));
    conclusion_text(&written.printed_conclusion()) + &proof + &value_text(written) + &outputs
}

fn value_text(written: &WrittenResults) -> String {
    let folder = &written.folder;
    let path = folder.join(VALUE_FILE);
    match &written.value {
        ValueSummary::Nothing => {
            format!("no value: no task was accepted\nwritten: {}", folder.join(REPORT_FILE).display())
        }
        ValueSummary::Removed(why) => {
            format!("no value: {why}\nwritten: {}", folder.join(REPORT_FILE).display())
        }
        _ if !written.conclusion.bounds.is_empty() => {
            format!("written: {}, {}", folder.join(Remainder::BOUNDS_FILE).display(), path.display())
        }
        ValueSummary::Line(line) if !is_in_conclusion(line, written) => {
            format!("value: {line}\nwritten: {}", path.display())
        }
        ValueSummary::Ends { first, last, integer_digits } => {
            let point =
                integer_digits.map(|count| format!(", with {} digits before the point", with_commas(count)));
            format!("value: {first}…{last}{}\nwritten: {}", point.unwrap_or_default(), path.display())
        }
        ValueSummary::Lines(lines) => {
            format!("value:\n  {}\nwritten: {}", lines.join("\n  "), path.display())
        }
        ValueSummary::Line(_) | ValueSummary::Long => format!("written: {}", path.display()),
    }
}

/// Returns whether the conclusion has the whole of a value of one line. It shortens a longer line, or leaves it out.
fn is_in_conclusion(line: &str, written: &WrittenResults) -> bool {
    let Conclusion { kind, sentence, lead, .. } = &written.conclusion;
    match written.value_form {
        ValueForm::Outcome => false,
        // The sentence has the answer in words that do not mislead.
        ValueForm::Answers { .. } if lead.as_deref() == Some(UNDECIDED_LEAD) => true,
        // The other columns are the question and its note.
        ValueForm::Answers { .. } => line.split(COLUMN_GAP).next().is_some_and(|it| sentence.contains(it)),
        _ => *kind == ConclusionKind::Value && sentence.contains(line),
    }
}

/// Formats the results of the audits, and their cost relative to recomputing.
fn audits_text(audits: &AuditsReport) -> String {
    let AuditsReport { passes, rejections, audit_s, recomputing_s } = audits;
    let mut text = format!("audits: {passes} passed, {rejections} failed, {audit_s:.2} s of computing");
    if *recomputing_s >= RATIO_TIME_MIN_S {
        let percent = 100.0 * audit_s / recomputing_s;
        let _ = write!(
            text,
            ", {percent:.1} % of the {recomputing_s:.2} s that computing it again would have taken"
        );
    }
    text
}

/// Says what a dissenter did, and where it first went wrong.
#[must_use]
pub fn dissenter_text(dissenter: &DissenterReport) -> String {
    let DissenterReport { name, worker, operator, dissents, corrected, equivocations, .. } = dissenter;
    let mut deeds = Vec::new();
    if *dissents > 0 {
        let correction = match *corrected {
            0 => "has not taken the correction".to_owned(),
            all if all == *dissents => "was corrected".to_owned(),
            some => format!("was corrected on {}", with_commas(some)),
        };
        deeds.push(format!("was outvoted on {} and {correction}", counted(*dissents, "task")));
    }
    if *equivocations > 0 {
        deeds.push(format!("signed two different ballots on {}", counted(*equivocations, "task")));
    }
    if let Some(reason) = &dissenter.quarantined {
        deeds.push(format!("is in quarantine ({reason})"));
    }
    let key = &worker[..KEY_SHOWN_CHARS];
    let mut text = format!("dissenter: {name} (key {key}, operator {operator}) {}", deeds.join(", and "));
    if let Some(Dissent { domain, place, task_index, .. }) = dissenter.where_first.first() {
        let unit = domain.as_ref().map(|domain| format!("its {} ({})", domain.engine, domain.device));
        let place = place.clone().unwrap_or_else(|| format!("task {task_index}"));
        let _ = write!(text, "; {} went wrong first at {place}", unit.as_deref().unwrap_or("it"));
    }
    text
}
