//! Answers the statements of a certificate with the reference evaluator alone. That also tests how a statement was cut
//! into tasks, and how their outcomes were joined.

use std::{
    borrow::Cow,
    sync::{Mutex, PoisonError},
    time::Duration,
};

use client::exit::CommandError;
use job::{JobSpec, plan::Plan, strict_toml::quoted};
use serde_json::json;
use wire::{status::format_estimate, thousands::counted};
use worker::alone::spot_check::{
    self, Control,
    comparison::{Judgement, PlainCheck, PlainTime, PrintedAnswer},
};

use crate::{
    kinds::{self, Statements},
    recheck::progress_bar,
};

/// What the reference has confirmed.
pub(super) struct PlainReport {
    confirmed: u64,
    /// The expressions that have no proven answer in the certificate.
    unanswered: u64,
}

/// An expression with a proven answer.
struct Line<'v> {
    /// Counted from 1.
    number: u64,
    /// With the definitions that it uses.
    statement: Cow<'v, str>,
    written: &'v str,
    printed: PrintedAnswer<'v>,
}

impl PlainReport {
    pub(super) fn sentence(&self) -> String {
        let plural = if self.confirmed == 1 { "" } else { "s" };
        format!(
            "answered on this machine by the reference evaluator alone, {} had the same answer{plural}",
            counted(self.confirmed, "expression")
        )
    }

    pub(super) fn omission(&self) -> Option<String> {
        let count = counted(self.unanswered, "expression");
        (self.unanswered > 0)
            .then(|| format!("anything about {count} without a proven answer: --plain left them out"))
    }

    pub(super) fn to_json(&self) -> serde_json::Value {
        json!({ "confirmed": self.confirmed, "without_proven_answer": self.unanswered })
    }
}

impl Line<'_> {
    fn check(&self, plan: &Plan) -> Result<PlainCheck<'_>, String> {
        PlainCheck::new(&self.statement, plan.answer_version().dialect(), self.printed)
    }

    fn name(&self) -> String {
        format!("expression {}, `{}`", self.number, quoted(self.written))
    }
}

/// # Errors
/// If the job is of another kind.
pub(super) fn statements_of<'p>(spec: &JobSpec, plan: &'p Plan) -> Result<Statements<'p>, CommandError> {
    kinds::of(&spec.work).statements(plan).ok_or_else(|| {
        CommandError::Input(
            "--plain answers expressions, and this job has none; leave out --plain".to_owned(),
        )
    })
}

/// Compares each line of the job's `value`.
///
/// # Errors
/// [`CommandError::Unproven`] if the reference has another answer, and [`CommandError::Unchecked`] if it has none.
pub(super) fn compare(
    spec: &JobSpec,
    plan: &Plan,
    value: &[u8],
    is_quiet: bool,
) -> Result<PlainReport, CommandError> {
    let value = String::from_utf8_lossy(value);
    let all = (1..).zip(statements_of(spec, plan)?).zip(value.lines()).map(|((number, statement), line)| {
        let mut columns = line.split('\t');
        let [answer, written, notes] = [(); 3].map(|()| columns.next().unwrap_or_default());
        Line { number, statement, written, printed: PrintedAnswer { answer, notes } }
    });
    let lines: Vec<Line<'_>> = all.filter(|line| line.printed.is_proven()).collect();
    if lines.is_empty() {
        return Err(CommandError::Unchecked(
            "the certificate has no proven answer for --plain to compare".to_owned(),
        ));
    }
    cli::output::tell(format_args!("note: {}", forecast(plan, &lines)));

    let bar = progress_bar(lines.len() as u64, "expressions", is_quiet);
    let open = Mutex::new(Vec::new());
    let check = |index: usize, control: &Control| {
        let line = &lines[index];
        match line.check(plan).map_or_else(Judgement::Open, |check| check.judge(control)) {
            Judgement::Same => {}
            Judgement::Open(reason) => {
                open.lock().unwrap_or_else(PoisonError::into_inner).push((index, reason));
            }
            Judgement::Differs(answer) => {
                return Err(CommandError::Unproven(format!(
                    "{} has the answer `{}`, but the reference evaluator gives `{answer}`: the workers that agreed are \
                     wrong, or Quorate has a defect; please report it",
                    line.name(),
                    quoted(line.printed.answer)
                )));
            }
        }
        bar.inc(1);
        Ok(())
    };
    let checked =
        spot_check::check_each(lines.len(), spot_check::parallel_tasks_max(std::iter::empty()), &check);
    bar.finish_and_clear();
    checked?;

    let open = open.into_inner().unwrap_or_else(PoisonError::into_inner);
    let confirmed = (lines.len() - open.len()) as u64;
    if let Some((index, reason)) = open.iter().min() {
        return Err(CommandError::Unchecked(format!(
            "--plain has confirmed {confirmed} of {}, and refuted none; the first that stays open is {}: {reason}",
            counted(lines.len() as u64, "answer"),
            lines[*index].name()
        )));
    }
    Ok(PlainReport { confirmed, unanswered: value.lines().count() as u64 - confirmed })
}

/// Says how long the reference may take.
fn forecast(plan: &Plan, lines: &[Line<'_>]) -> String {
    let control = Control::default();
    let mut total = Duration::ZERO;
    for line in lines {
        match line.check(plan).map(|check| check.time(&control)) {
            Ok(PlainTime::About(time)) => total = total.saturating_add(time),
            Ok(PlainTime::Unknown) => {
                return format!(
                    "the reference evaluator may take very long for {}: its range has no end, or its first values are \
                     too slow for an estimate; Ctrl-C stops it",
                    line.name()
                );
            }
            Err(_) => {}
        }
    }
    if total.as_secs() == 0 {
        return "the reference evaluator may take about a second, or less".to_owned();
    }
    format!(
        "the reference evaluator may take {} of one core, and less if a search ends early; Ctrl-C stops it",
        format_estimate(u64::try_from(total.as_millis()).unwrap_or(u64::MAX))
    )
}
