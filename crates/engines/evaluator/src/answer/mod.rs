//! Answers one line: parses it, evaluates it, and gives its value, its verdict, a refusal, or the request for a scan.
//!
//! An entry point that takes a whole expression belongs here. The others enclose a constant (`real_value`) and forecast
//! the work for that (`work_forecast`). The room `values` defines which values are exact, and `interpreter` defines the
//! forms and the checksum.
//!
//! Any two evaluators that produce an answer produce the same one:
//!
//! | evaluator | purpose |
//! |---|---|
//! | `interpreter` | evaluates any expression, exactly or with intervals |
//! | `integers` | most checks are short, and evaluating them while parsing is faster than building the parsed form |
//! | `residue` | an integer equation too large for memory may still be disproven modulo primes |
//! | [`crate::routine`] | a scan evaluates one body at billions of points, and leaves only the hard ones to `points` |

mod batched_range;
mod integers;
mod long_scan;
pub(crate) mod real_value;
mod residue;
pub(crate) mod work_forecast;

use arithmetic::control::{Cancelled, Control};
use expression::{Expression, Scan, ScanSource, Statement, parse_in};
use job::expressions::{Answer, AnswerNote, KnownScan, RefusalKind, Uncertainty, Words};
use wire::limits::{LONG_WORK_UNITS_MAX, WORK_UNITS_MAX};

use crate::{
    budget::{
        history::{canonical_refusal, parse_refusal},
        work::{EvalStop, WorkBudget, malformed, refuse},
    },
    interpreter::{
        code::{CodeBuilder, EvalCode},
        evaluator::Evaluator,
        evidence::{DigestEvidence, Evidence},
        requests::LineRequests,
        variables::Variables,
    },
    points::planning::BoxPlanner,
    values::{term::Arithmetic, truth::Truth},
};

pub use self::integers::IntegerAnswers;
pub use crate::budget::rules::AnswerRules;

/// Answers one expression.
///
/// A range statement is answered as one expression if it has at most [`wire::limits::TASK_RANGE_VALUES_MAX`] values.
///
/// # Errors
/// Returns [`Cancelled`] if the task is cancelled. Any other failure, including a parse error, is an answer.
pub fn answer(text: &str, rules: AnswerRules, control: &Control) -> Result<Answer, Cancelled> {
    control.check()?;
    if let Some(answer) = IntegerAnswers::default().answer(text) {
        return Ok(answer);
    }
    answer_generally(text, rules, control)
}

/// Like [`answer`], but skips the integer fast path. The result must be the same.
///
/// # Errors
/// If the computation is cancelled.
pub fn answer_generally(text: &str, rules: AnswerRules, control: &Control) -> Result<Answer, Cancelled> {
    answer_knowing(text, rules, &[], control)
}

/// Like [`answer_generally`], with the results of the scans that the line has requested.
///
/// # Errors
/// If the computation is cancelled.
pub fn answer_knowing(
    text: &str,
    rules: AnswerRules,
    known: &[KnownScan],
    control: &Control,
) -> Result<Answer, Cancelled> {
    let line = Line { text, rules, source: None, known, control };
    let outcome = if rules.choices.requests_scans {
        ScanSource::parse_in(text, rules.choices.dialect())
            .map(|source| Line { source: Some(&source), ..line }.answer(source.statement()))
    } else {
        parse_in(text, rules.choices.dialect()).map(|statement| line.answer(&statement))
    };
    let outcome = outcome
        .unwrap_or_else(|error| Ok(Answer::Refused(parse_refusal(rules.choices.refusal_form, &error))));
    match outcome {
        Ok(Answer::Refused(refusal)) => {
            Ok(Answer::Refused(canonical_refusal(rules.choices.refusal_form, refusal)))
        }
        Ok(answer) => Ok(answer),
        Err(stop) => Ok(Answer::Refused(canonical_refusal(rules.choices.refusal_form, stop.into_refusal()?))),
    }
}

/// A line of a batch.
#[derive(Clone, Copy)]
struct Line<'l> {
    text: &'l str,
    rules: AnswerRules,
    /// `None` if the line may not request scans.
    source: Option<&'l ScanSource>,
    known: &'l [KnownScan],
    control: &'l Control,
}

impl<'l> Line<'l> {
    fn answer(self, statement: &Statement) -> Result<Answer, EvalStop> {
        if let Some(source) = self.source
            && let Some(request) = self.long_request(source)?
        {
            return Ok(Answer::Needs(Box::new(request)));
        }
        match statement {
            Statement::Plain(expression) => match self.plain(expression) {
                Err(EvalStop::Refused(first)) => {
                    residue::retry_modulo_primes(self.text, expression, *first, self.rules, self.control)
                }
                other => other,
            },
            Statement::Range(statement) => batched_range::answer(statement.clone(), self.rules, self.control),
            Statement::Scan(scan) if self.source.is_some() => self.search(scan),
            // A plan makes scan tasks of these, so only a faulty coordinator puts one into a batch.
            Statement::Scan(_) => Err(refuse(RefusalKind::Type, Words::ScanInBatch)),
        }
    }

    fn evaluator(self, code: &'l EvalCode, evidence: Evidence) -> Evaluator<'l> {
        let Self { rules, known, control, .. } = self;
        let mut arithmetic =
            Arithmetic::new(rules, WorkBudget::new(rules.budget_units(WORK_UNITS_MAX), control));
        arithmetic.work.allow_long(rules.budget_units(LONG_WORK_UNITS_MAX));
        let requests =
            self.source.map(|source| LineRequests::new(source, code, known, &BoxPlanner, rules, control));
        Evaluator::new(code, arithmetic, Variables::new(&[], &[]), evidence).with_requests(requests)
    }

    fn plain(self, expression: &Expression) -> Result<Answer, EvalStop> {
        let headers = expression.headers();
        let mut builder = CodeBuilder::new(self.rules.choices, &headers);
        let start = builder.add(expression, 0);
        let code = builder.finish();
        let evidence = if expression.is_value() {
            Evidence::Ignored
        } else {
            Evidence::Digest(Box::new(DigestEvidence::new()))
        };
        let mut evaluator = self.evaluator(&code, evidence);
        let told = self
            .source
            .filter(|_| self.rules.choices.tells_compared_reducers)
            .and_then(ScanSource::told_side);
        if let Some((side, _)) = told {
            evaluator.tell_side(side);
        }
        let mut few_digits = None;
        let answer = if expression.is_value() {
            evaluator.value_text(start).map(|value| {
                few_digits = value.few_digits;
                Answer::Value { text: value.text, exact: value.is_exact }
            })
        } else {
            evaluator.truth(start).and_then(|truth| {
                if let Truth::Unknown(Uncertainty::WideDigits(digits)) = truth {
                    few_digits = Some(digits);
                }
                let checksum = evaluator.evidence().checksum().ok_or_else(malformed)?;
                Ok(match truth {
                    Truth::True => Answer::True { checksum },
                    Truth::False(equal_digits) => match told.zip(evaluator.told_integer()) {
                        Some(((_, goal), value)) => {
                            Answer::false_of_reducer(goal, &value, self.rules.digits(), checksum)
                        }
                        None => Answer::False { equal_digits, checksum },
                    },
                    Truth::Unknown(reason) => reason.answer(self.rules.digits(), checksum),
                })
            })
        };
        let mut notes = evaluator.coverage().notes(&headers);
        if let Some(requests) = evaluator.requests() {
            requests.add_notes(&mut notes);
        }
        notes.extend(few_digits.map(AnswerNote::FewDigits));
        answer.map(|answer| answer.with_notes(notes)).or_else(|stop| request_instead(&mut evaluator, stop))
    }

    /// Requests the scan of a `for` or a `find`. If a reducer in its leading `let`s needs a scan, requests that instead.
    fn search(self, scan: &Scan) -> Result<Answer, EvalStop> {
        let mut builder = CodeBuilder::new(self.rules.choices, &[]);
        let starts: Vec<_> =
            scan.constants.iter().enumerate().map(|(seen, constant)| builder.add(constant, seen)).collect();
        let code = builder.finish();
        let mut evaluator = self.evaluator(&code, Evidence::Ignored);
        match evaluator.constants(&starts, &[]) {
            Ok(constants) => {
                let request = evaluator.requests().ok_or_else(malformed)?.whole_request(&constants)?;
                Ok(Answer::Needs(Box::new(request)))
            }
            Err(stop) => request_instead(&mut evaluator, stop),
        }
    }
}

/// Answers with a request if a scan can get further than the evaluation has.
fn request_instead(evaluator: &mut Evaluator<'_>, stop: EvalStop) -> Result<Answer, EvalStop> {
    let EvalStop::Refused(refusal) = &stop else { return Err(stop) };
    evaluator.answer_instead(refusal)?.ok_or(stop)
}
