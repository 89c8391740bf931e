//! Tells a user, before a job runs, whether each statement is shared, sieved and run on a GPU, and if not, why.

use expression::{ExpectedScan, Passes, Scan, Sieving, sharing_of};
use serde::Serialize;
use wire::thousands::with_commas;

use super::{
    long_tests::has_long_tests,
    plan::ExpressionPlan,
    split::{SplitUnit, UnitKind},
};
use crate::{
    card_limit::{CardExtent, CardLimit, CardTrial},
    file::quoted,
};

/// A result looks among so many statements for one without a kernel.
const OBSTACLE_STATEMENTS_MAX: usize = 64;
/// The same with a trial of each, which takes longer.
const TRIED_STATEMENTS_MAX: usize = 10;
/// A search without an end is tried at this many positions.
const OPEN_POSITIONS: u128 = 1 << 24;

const LONG_POWERS: &str = "its long powers can go to a GPU that is faster";

/// How the workers will compute one statement.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct StatementForecast {
    /// The statement's number among the job's expressions, from 1.
    pub expression: u32,
    /// The statement as it was written. A long one is shortened.
    pub statement: String,
    /// `None` if that depends on how long the statement proves to be.
    pub shared: Option<bool>,
    pub sieved: bool,
    pub gpu: bool,
    /// The same in words, with the reasons.
    pub notes: Vec<String>,
    /// The first reason in `notes` why it is not run on a GPU.
    #[serde(skip)]
    gpu_obstacle: Option<String>,
    /// Whether that reason comes from a [`CardTrial`].
    #[serde(skip)]
    is_tried: bool,
}

impl ExpressionPlan {
    /// Returns the forecasts for the first `count` statements, and the number of the others.
    #[must_use]
    pub fn forecasts(&self, count: usize, trial: CardTrial) -> (Vec<StatementForecast>, u64) {
        let split = &self.split;
        let lines = split.units.iter().flat_map(|unit| {
            let texts = split.written(unit).zip(split.completed(unit));
            (unit.first_expression + 1..).zip(texts).map(move |(number, texts)| (unit, number, texts))
        });
        let first: Vec<_> = lines
            .take(count)
            .map(|(unit, number, (written, completed))| {
                forecast(unit, number, written, &completed.statement, split.is_measured(number - 1), trial)
            })
            .collect();
        let all = split.units.last().map_or(0, |last| last.first_expression + last.expressions());
        let others = u64::from(all).saturating_sub(first.len() as u64);
        (first, others)
    }

    /// Names the first statement that `trial` keeps from a card, with the reason. Returns `None` if a card may compute any
    /// statement of the job.
    pub(super) fn first_tried_obstacle(&self, trial: CardTrial) -> Option<String> {
        let (first, others) = self.forecasts(TRIED_STATEMENTS_MAX, trial);
        let has_card = others > 0 || first.iter().any(|forecast| forecast.gpu);
        first
            .iter()
            .filter(|forecast| forecast.is_tried && !has_card)
            .find_map(|forecast| forecast.obstacle_among(first.len()))
    }

    /// Names the first statement that has no kernel, with the reason.
    pub(super) fn first_kernel_obstacle(&self) -> Option<String> {
        let (first, others) = self.forecasts(OBSTACLE_STATEMENTS_MAX, |_, _| None);
        let named = first.iter().find_map(|forecast| forecast.obstacle_among(first.len()));
        named
            .or_else(|| (others > 0).then(|| "its tasks are too small for one, or have no kernel".to_owned()))
    }
}

impl StatementForecast {
    /// Says why this statement is not run on a GPU. The message gives its number if `statements` is more than 1.
    fn obstacle_among(&self, statements: usize) -> Option<String> {
        let obstacle = self.gpu_obstacle.as_ref()?;
        Some(match statements {
            1 => format!("the statement has no kernel: {obstacle}"),
            _ => format!("expression {} has no kernel: {obstacle}", self.expression),
        })
    }

    /// Records whether a card computes one of the statement's scans, and returns that in words.
    fn add_card(&mut self, expected: &ExpectedScan, trial: CardTrial) -> String {
        const PROMISE: &str = "run on a GPU, where a worker has one";
        let obstacle = expected.scan.kernel_obstacle();
        let tried = expected.scan.positions().and_then(|positions| {
            trial(&expected.scan, if expected.is_open { positions.min(OPEN_POSITIONS) } else { positions })
        });
        let limit =
            tried.or_else(|| Some(CardLimit { extent: CardExtent::Nothing, cause: obstacle?.to_string() }));
        let Some(CardLimit { extent, cause }) = limit else {
            self.gpu = true;
            return PROMISE.to_owned();
        };
        if extent >= CardExtent::LongPowers {
            self.gpu = true;
        } else if self.gpu_obstacle.is_none() {
            self.gpu_obstacle = Some(cause.clone());
            self.is_tried = obstacle.is_none();
        }
        match extent {
            CardExtent::Nothing => format!("not run on a GPU, since {cause}"),
            CardExtent::Part => format!("run on a GPU only in part, since {cause}"),
            CardExtent::LongPowers => {
                format!("evaluated on the CPU, since {cause}; {LONG_POWERS}")
            }
            CardExtent::Most => format!("{PROMISE}, but not throughout, since {cause}"),
        }
    }
}

/// `completed` is the statement with the definitions that it uses.
fn forecast(
    unit: &SplitUnit,
    expression: u32,
    written: &str,
    completed: &str,
    is_measured: bool,
    trial: CardTrial,
) -> StatementForecast {
    let statement = quoted(written);
    let mut forecast = StatementForecast {
        expression,
        statement,
        shared: Some(false),
        sieved: false,
        gpu: false,
        notes: Vec::new(),
        gpu_obstacle: None,
        is_tried: false,
    };
    let scans = match expected_scans(unit, completed, is_measured) {
        Ok(scans) => scans,
        Err(obstacle) => {
            forecast.notes.push(if has_long_tests(completed) {
                format!("not shared and not sieved, since {obstacle}; {LONG_POWERS}")
            } else {
                format!("not shared, not sieved and not run on a GPU, since {obstacle}")
            });
            forecast.gpu_obstacle = Some(obstacle);
            return forecast;
        }
    };
    forecast.shared = scans.iter().any(|expected| expected.is_certain).then_some(true);
    for expected in &scans {
        let sieving = sieving(&expected.scan);
        forecast.sieved |= matches!(sieving, Sieving::Sieved(_));
        let gpu = forecast.add_card(expected, trial);
        let subject =
            if scans.len() > 1 { format!("a `{}` is ", expected.scan.form()) } else { String::new() };
        forecast
            .notes
            .extend([sharing(expected, unit), sieving.to_string(), gpu].map(|note| subject.clone() + &note));
    }
    forecast
}

/// Returns at least one scan, or why the statement has none.
fn expected_scans(unit: &SplitUnit, completed: &str, is_measured: bool) -> Result<Vec<ExpectedScan>, String> {
    let sharing = sharing_of(completed).map_err(|_| "it is refused as it stands".to_owned())?;
    if let Some(obstacle) = sharing.obstacle {
        return Err(obstacle);
    }
    if is_measured {
        return Ok(sharing.scans.into_iter().map(|scan| ExpectedScan { is_static: false, ..scan }).collect());
    }
    if matches!(unit.kind, UnitKind::Batch(_)) && sharing.scans.iter().any(|expected| expected.is_static) {
        return Err("no task can compute the value that it is compared with".to_owned());
    }
    Ok(sharing.scans)
}

fn sharing(expected: &ExpectedScan, unit: &SplitUnit) -> String {
    let how = match (expected.is_static, unit.tasks(), expected.scan.passes()) {
        (true, 1, _) => return "shared, but so short that it is one task".to_owned(),
        (true, tasks, _) => return format!("shared in {} tasks", with_commas(tasks.into())),
        (false, _, Passes::Independent) => "shared in tasks that the workers plan",
        (false, _, Passes::RunningSums) => "shared, usually in two passes, the first for its running sums",
        (false, _, Passes::InOrder) if expected.scan.header.recurrence.is_some() => {
            "run one task after another, since each step of a `with` needs the last"
        }
        (false, _, Passes::InOrder) => "run one task after another, since its running sums are no integers",
    };
    let extent = match (expected.is_open, expected.is_certain) {
        (true, _) => "; it grows by stages until it is decided",
        (false, false) => ", if it proves too long for one worker",
        (false, true) => "",
    };
    format!("{how}{extent}")
}

/// Includes the terms of the running sums.
fn sieving(scan: &Scan) -> Sieving {
    let terms = scan.running.iter().flat_map(|running| &running.sums).map(|sum| sum.terms.sieving());
    terms.fold(scan.sieving(), |all, of_terms| match (all, of_terms) {
        (Sieving::Sieved(mut functions), Sieving::Sieved(mut more)) => {
            more.retain(|function| !functions.contains(function));
            functions.extend(more);
            Sieving::Sieved(functions)
        }
        (Sieving::NoFunction, better) | (_, better @ Sieving::Sieved(_)) | (better, _) => better,
    })
}
