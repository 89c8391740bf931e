//! Evaluates expressions. An equality is proven only if both sides are exact. Otherwise the sides are either
//! proven to differ or reported to agree to a number of digits.
//!
//! The input is parsed by [`expression`] and compiled to flat code (`code`), which `evaluator` runs. Rational terms are
//! evaluated exactly, and other terms are compiled to code that computes enclosures (`term`, `enclosed`). Two sides are
//! compared until they are proven to differ or agree to the requested number of digits (`relation`). Checksums depend
//! on which values are *exact*, so this list is part of the language:
//!
//! - numbers as they are written, and `+ - * / // %` and unary minus of exact values;
//! - `x ^ y` with an integer y, and with a fraction y where x is not negative and the root is rational; `0^0` is 1;
//! - `sqrt` and `root` where they are rational; `log(x)` and `log(x, b)` where they are integers; `ln(1)`;
//! - exp, cos, cosh at 0 (1), sin, tan, asin, atan, sinh, tanh at 0 and acos at 1 (0);
//! - abs, floor, ceil, round, min, max, and every function of integers, of exact values;
//! - gamma at positive integers, zeta at integers up to 0, erf and li at 0, and agm of equal values or of 0;
//! - floor, ceil, round, `prime_pi` and `//` of any value, once an enclosure leaves only one integer;
//! - min and max of an exact and an enclosed value, if 128 bits prove that the exact one is the result;
//! - `count`, `steps`, and every other form whose terms, branch or last value are exact;
//! - the parts of a complex value under `+ - * /`, integer powers, `conj`, `re` and `im`, and `sqrt` and `abs` where they
//!   are rational.
//!
//! Everything else is *enclosed* in an interval: constants, real functions, and any value computed from an enclosed
//! value. Enclosures use MPFR with outward rounding. The precision starts at 128 bits and doubles up to
//! `4096 + 4 * (10 * D / 3 + 1)` bits for D digits. Exact sides compare as true or false. Other sides are
//! either proven to differ after k < D digits, or agree to D digits, which is never reported as "true". An
//! operation is refused if the maximum precision cannot show that it is defined, for example that a divisor
//! is nonzero.
//!
//! Two sides agree to k digits, where k is the floor of `-log10(|a - b| / max(|a|, |b|))` and at least 0. If
//! cancellation hides these digits, a share of the budget goes into higher precisions. Where that fails too, the answer
//! gives the digits that are proven or, if there is none, a power of ten that bounds both sides. So does the answer for
//! sides of which neither can be told from zero.
//!
//! # Forms
//!
//! - `let` and a call of a user's function evaluate their values first, and refuse an undefined one even if it is unused.
//! - The bounds of a range are exact integers. An empty range gives 0, 1, false or true, and `min` and `max` refuse it.
//! - `exists` and `all` stop at the point that decides, and are unknown if only an unknown point could (`truth`).
//! - A guard that is false skips the ranges after it. One that is unknown or undefined counts only at their points.
//! - `first` and `last` refuse a header without a hit or a point. `count_distinct` refuses a term that is not exact.
//! - `%` computes a large dividend only modulo its divisor (`remainder`).
//! - Every other unknown condition is refused, except the filter of a `count` where the body is false.
//! - A sum of thousands of enclosed terms and a long iteration of enclosed values keep only 28 digits more than are
//!   compared (`sharing`).
//!
//! Complex functions, integrals, and infinite sums and products are enclosed by the crate [`analysis`] (`limit`,
//! `term::complex`). Complex sides are measured by the absolute values of their difference and of themselves.
//!
//! # Work
//!
//! A work budget refuses an expensive operation before it runs, with the same refusal on every machine (`work`). The
//! refusal estimates which factor of work may do (`advice`). Steps on small integers have the flat costs of
//! [`crate::words`]. In addition, a reducer costs a step each time that the bounds of a variable are evaluated, for each
//! value of a variable other than the last, and for each term that it combines. A list also pays for its values when it
//! begins (`lists`).
//!
//! From version 7 on, a reducer that exceeds the budget is answered with the request for a scan (`requests`).
//!
//! # Evaluators
//!
//! Any two evaluators that produce an answer produce the same one:
//!
//! | evaluator | purpose |
//! |---|---|
//! | `exact` | only exact sides can be proven equal |
//! | `enclosed` | irrational values can only be bounded by intervals |
//! | `residue` | an integer equation too large for memory may still be disproven modulo primes |
//! | [`crate::routine`] | a scan evaluates one body at billions of points, and leaves only the hard ones to `point` |
//! | `integers` | most checks are short, and evaluating them while parsing is faster than building the parsed form |
//!
//! The module comment of `evidence` defines the checksum of the values behind an answer.

mod batched_range;
mod integers;
pub(crate) mod real_value;
mod residue;
pub(crate) mod work_forecast;

use arithmetic::control::{Cancelled, Control};
use expression::{Expression, Scan, ScanSource, Statement, parse_in};
use job::expressions::{Answer, AnswerNote, KnownScan, RefusalKind, Uncertainty, Words};
use wire::limits::WORK_UNITS_MAX;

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
        Err(EvalStop::Refused(refusal)) => {
            Ok(Answer::Refused(canonical_refusal(rules.choices.refusal_form, *refusal)))
        }
        Err(EvalStop::Cancelled(cancelled)) => Err(cancelled),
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
        let arithmetic = Arithmetic::new(rules, WorkBudget::new(rules.budget_units(WORK_UNITS_MAX), control));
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

    /// Requests a `for` or a `find`, or first a reducer in its leading `let`s.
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
