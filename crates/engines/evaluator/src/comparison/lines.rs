//! Has the reference answer a whole statement, and compares that with a printed answer.

use std::time::{Duration, Instant};

use arithmetic::control::Control;
use expression::{Dialect, StatementTree, TreeRoot, Values};
use job::{
    expressions::{Answer, Batch, ComparedPlace, Difference},
    strict_toml::quoted,
};
use reference::{Evaluation, Limits, Stop, Trace, Traced, Value};

use super::{
    allowance::{Allowance, INDEBTED_POINT_UNITS_MAX, POINT_UNITS_MAX},
    printed::printed_number,
    written::PRECISION_BITS,
};
use crate::choices::Choices;

/// The cost of a comparison is multiplied by this if the expression took the fast path for integers. Workers answer millions
/// of those a second, on threads that mostly wait and earn an allowance meanwhile.
const QUICK_LINE_PRICE: i64 = 8;
/// The precisions with which a statement is tried. The first covers the 100 digits that a value prints by default.
const PLAIN_PRECISIONS_BITS: [u32; 2] = [448, 8192];
/// A statement that takes less work than this is answered without an estimate.
const TRIAL_UNITS: u32 = 50_000_000;
const TRIAL_SECONDS_MIN: f64 = 0.01;
const ESTIMATE_UNITS: u64 = 1_000_000_000;

/// An answer as a job's value has it.
#[derive(Debug, Clone, Copy)]
pub struct PrintedAnswer<'a> {
    pub answer: &'a str,
    pub notes: &'a str,
}

impl PrintedAnswer<'_> {
    /// Returns whether the answer claims anything that the reference could refute.
    #[must_use]
    pub fn is_proven(&self) -> bool {
        let is_missing = ["refused", "undecided", "needs"].iter().any(|word| self.answer.starts_with(word));
        !is_missing && !self.answer.contains("probabl")
    }

    /// Returns whether a `find` claims only its first hits.
    fn ends_at_last_hit(&self) -> bool {
        self.notes.starts_with("the search has ended after")
    }
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Judgement {
    Same,
    /// The reference has proven this other answer.
    Differs(String),
    /// Why the reference neither confirms nor refutes the answer, as a lowercase clause.
    Open(String),
}

/// How long the reference may take for a statement.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum PlainTime {
    /// It takes less if a search ends early.
    About(Duration),
    /// The range has no end, or its first values take too long already.
    Unknown,
}

/// A statement with its printed answer.
#[derive(Debug)]
pub struct PlainCheck<'a> {
    tree: StatementTree,
    printed: PrintedAnswer<'a>,
}

/// What a printed answer claims.
enum Claim<'a> {
    True,
    /// `total` is that of a reducer, as in `false (the count is 833)`.
    False {
        total: Option<&'a str>,
    },
    /// `point` is given if it is called the smallest.
    Counterexample {
        point: Option<&'a str>,
    },
    /// The sides could not be told apart.
    Agrees,
    /// A number, or the hits of a `find`.
    Value,
}

impl<'a> PlainCheck<'a> {
    /// The answer [is proven](PrintedAnswer::is_proven).
    ///
    /// # Errors
    /// Returns the parser's message.
    pub fn new(statement: &str, dialect: Dialect, printed: PrintedAnswer<'a>) -> Result<Self, String> {
        let tree = StatementTree::parse(statement, dialect).map_err(|error| error.to_string())?;
        Ok(Self { tree, printed })
    }

    /// Estimates the time of [`PlainCheck::judge`], within about a second.
    pub fn time(&self, control: &Control) -> PlainTime {
        let began = Instant::now();
        let [bits, _] = PLAIN_PRECISIONS_BITS;
        if !matches!(self.answer(TRIAL_UNITS.into(), bits, control), Err(Stop::TooCostly)) {
            return PlainTime::About(began.elapsed());
        }
        let trial_seconds = began.elapsed().as_secs_f64();
        let is_cancelled = || control.check().is_err();
        let mut evaluation = Evaluation::new(Limits {
            work_units: ESTIMATE_UNITS,
            precision_bits: bits,
            is_cancelled: &is_cancelled,
        });
        let Ok(units) = evaluation.estimate_units(&self.tree) else { return PlainTime::Unknown };
        // A trial may end at once, before one long step. A unit then counts as a nanosecond.
        let unit_seconds =
            if trial_seconds > TRIAL_SECONDS_MIN { trial_seconds / f64::from(TRIAL_UNITS) } else { 1e-9 };
        let seconds = units * unit_seconds;
        Duration::try_from_secs_f64(seconds).map_or(PlainTime::Unknown, PlainTime::About)
    }

    /// Answers the statement with the reference alone, however long that takes.
    pub fn judge(&self, control: &Control) -> Judgement {
        let [first, last] = PLAIN_PRECISIONS_BITS;
        match self.answer(u64::MAX, first, control) {
            Err(Stop::Unsettled) if !matches!(self.claim(), Claim::Agrees) => {
                self.judged(self.answer(u64::MAX, last, control))
            }
            answer => self.judged(answer),
        }
    }

    fn answer(
        &self,
        work_units: u64,
        bits: u32,
        control: &Control,
    ) -> reference::Result<(reference::Answer, Trace)> {
        let is_cancelled = || control.check().is_err();
        let mut evaluation =
            Evaluation::new(Limits { work_units, precision_bits: bits, is_cancelled: &is_cancelled });
        let answer = evaluation.answer_with(
            &self.tree,
            self.listed_hits().len().max(1),
            self.printed.ends_at_last_hit(),
        )?;
        Ok((answer, std::mem::take(evaluation.trace())))
    }

    fn claim(&self) -> Claim<'a> {
        let answer = self.printed.answer;
        let detail = |start: &str| answer.strip_prefix(start).and_then(|rest| rest.strip_suffix(')'));
        match answer {
            "true" => Claim::True,
            _ if answer.starts_with("false") && answer.contains("counterexample") => {
                Claim::Counterexample { point: detail("false (smallest counterexample ") }
            }
            _ if answer.starts_with("false") => {
                let total = detail("false (the ").and_then(|detail| detail.split_once(" is "));
                Claim::False { total: total.map(|(_, total)| total) }
            }
            _ if answer.starts_with("agrees") || answer.starts_with("both sides") => Claim::Agrees,
            _ => Claim::Value,
        }
    }

    /// Returns the printed hits of a `find`, each as the values of its variables.
    fn listed_hits(&self) -> Vec<Vec<String>> {
        let TreeRoot::Find { header, .. } = &self.tree.root else { return Vec::new() };
        integers(self.printed.answer).chunks(header.variables.len()).map(<[_]>::to_vec).collect()
    }

    fn judged(&self, answer: reference::Result<(reference::Answer, Trace)>) -> Judgement {
        use reference::Answer as Plain;
        let claim = self.claim();
        let (answer, trace) = match (answer, &claim) {
            (Ok(answered), _) => answered,
            (Err(Stop::Unsettled), Claim::Agrees) => return Judgement::Same,
            (Err(Stop::Undefined), _) => return Judgement::Differs("no value".to_owned()),
            (Err(stop), _) => return Judgement::Open(stop.to_string()),
        };
        let has_side = |total: &str| {
            let is_total =
                |side: &Value| printed_number(total).is_some_and(|total| !total.differs_from(side));
            trace.events.iter().any(|event| matches!(event, Traced::Side(side) if is_total(side)))
        };
        let is_same = match (&claim, &answer) {
            (Claim::True | Claim::Agrees, Plain::Truth(true))
            | (Claim::Counterexample { point: None }, Plain::Counterexample { .. }) => true,
            (Claim::Agrees, _) => {
                return Judgement::Open(format!(
                    "the reference evaluator gives {}",
                    described(&answer, &trace)
                ));
            }
            (Claim::False { total }, Plain::Truth(false)) => total.is_none_or(has_side),
            (
                Claim::Counterexample { point: Some(claimed) },
                Plain::Counterexample { point, is_smallest },
            ) => {
                let is_same = integers(claimed) == texts(point);
                if !is_same && !is_smallest {
                    return Judgement::Open(Stop::Unsettled.to_string());
                }
                is_same
            }
            (Claim::Value, Plain::Number(number)) => match printed_number(self.printed.answer) {
                Some(printed) => !printed.differs_from(number),
                None => return Judgement::Open("its answer is no number".to_owned()),
            },
            (Claim::Value, Plain::Hits { listed, count }) => {
                listed.iter().map(|point| texts(point)).eq(self.listed_hits()) && self.has_count(*count)
            }
            _ => false,
        };
        if is_same { Judgement::Same } else { Judgement::Differs(described(&answer, &trace)) }
    }

    /// Returns whether the answer to a `find` and its note fit this number of hits.
    fn has_count(&self, count: u64) -> bool {
        let is_open = matches!(&self.tree.root, TreeRoot::Find { header, .. } if matches!(header.variables[0].values, Values::Open { .. }));
        let noted = self.printed.notes.split_once(" in all").map(|(count, _)| count.replace(',', ""));
        let is_complete = !self.printed.answer.ends_with('…');
        is_open
            || self.printed.ends_at_last_hit()
            || (noted.is_none_or(|noted| integers(&noted) == [count.to_string()])
                && is_complete == (self.listed_hits().len() as u64 == count))
    }
}

/// Returns the integers in a list of points, without the names of variables.
fn integers(text: &str) -> Vec<String> {
    let words = text.split([' ', ',', '(', ')']);
    words.filter(|word| word.parse::<i128>().is_ok()).map(str::to_owned).collect()
}

fn texts(point: &[Value]) -> Vec<String> {
    point.iter().map(Value::to_string).collect()
}

fn described(answer: &reference::Answer, trace: &Trace) -> String {
    let named = |point: &Vec<Value>| match &texts(point)[..] {
        [value] => value.clone(),
        values => format!("({})", values.join(", ")),
    };
    let sides = trace
        .events
        .iter()
        .filter_map(|event| if let Traced::Side(side) = event { Some(side) } else { None });
    match (answer, &sides.collect::<Vec<_>>()[..]) {
        (reference::Answer::Number(number), _) => number.to_string(),
        (reference::Answer::Truth(truth), [left, right]) => {
            format!("{truth} (the sides are {left} and {right})")
        }
        (reference::Answer::Truth(truth), _) => truth.to_string(),
        (reference::Answer::Counterexample { point, .. }, _) => {
            format!("false (counterexample {})", named(point))
        }
        (reference::Answer::Hits { count: 0, .. }, _) => "none".to_owned(),
        (reference::Answer::Hits { listed, count }, _) => {
            format!(
                "{count} in all, beginning with {}",
                listed.iter().map(named).collect::<Vec<_>>().join(", ")
            )
        }
    }
}

/// Compares random answers of a batch, as far as `allowance` pays. `slow` has the indices of the expressions that
/// have not taken the fast path for integers. One of these is compared in any case.
pub fn compare_lines(
    batch: &Batch,
    answers: &[Answer],
    slow: Vec<usize>,
    allowance: &Allowance,
    control: &Control,
) -> Option<Difference> {
    let price = if slow.is_empty() { QUICK_LINE_PRICE } else { 1 };
    let mut is_obligatory = !slow.is_empty();
    let mut open = if slow.is_empty() && !answers.is_empty() {
        vec![allowance.random_index(answers.len())]
    } else {
        slow
    };
    while !open.is_empty() {
        let units = match allowance.balance_ns() {
            1.. => POINT_UNITS_MAX,
            _ if is_obligatory => INDEBTED_POINT_UNITS_MAX,
            _ => break,
        };
        is_obligatory = false;
        let index = open.swap_remove(allowance.random_index(open.len()));
        let difference =
            allowance.paying(price, || contrast_line(batch, index, &answers[index], units, control));
        if difference.is_some() {
            return difference;
        }
    }
    None
}

/// Compares the answer to the expression with this index.
pub fn compare_line(batch: &Batch, index: usize, answer: &Answer, control: &Control) -> Option<Difference> {
    contrast_line(batch, index, answer, POINT_UNITS_MAX, control)
}

fn contrast_line(
    batch: &Batch,
    index: usize,
    answer: &Answer,
    units: u64,
    control: &Control,
) -> Option<Difference> {
    let choices = Choices::of(batch.answers);
    let statement = batch.expressions.iter().nth(index).filter(|_| choices.compares_lines)?;
    let fast = answer.to_string();
    let printed = Some(PrintedAnswer { answer: &fast, notes: "" }).filter(PrintedAnswer::is_proven)?;
    let check = PlainCheck::new(statement, choices.dialect(), printed).ok()?;
    let Judgement::Differs(reference) = check.judged(check.answer(units, PRECISION_BITS, control)) else {
        return None;
    };
    let place = ComparedPlace { part: u32::try_from(index).ok()?, ..ComparedPlace::default() };
    Some(Difference { place, point: format!("`{}`", quoted(statement)), fast, reference })
}
