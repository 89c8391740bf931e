//! Finds the header and the body of a task's scan in the user's text, before any rewrite.

use std::{
    cell::RefCell,
    sync::{Arc, OnceLock},
};

use analysis::Interval;
use expression::{
    Dialect, Expression, Form, Goal, Header, PostfixStep, Reducer, Scan, ScanSource, StatementTree, TreeRoot,
};
use job::expressions::{ScanTask, ScanValue};
use reference::{Evaluation, Value};
use rug::{Integer, Rational};

use crate::{checksum::RealBounds, values::fixed::from_bytes};

/// The precision with which the reference evaluates a point.
pub(super) const PRECISION_BITS: u32 = 256;

/// A header with its body.
#[derive(Debug, Clone)]
pub(super) struct Loop {
    pub(super) header: Header,
    pub(super) body: Expression,
    pub(super) role: BodyRole,
}

/// What the body of a loop means.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BodyRole {
    /// The search ends at a point where the body has this truth.
    EndsAt(bool),
    Hit,
    Term,
}

/// A scan as the user has written it.
#[derive(Debug)]
pub(super) struct WrittenScan {
    pub(super) written: Loop,
    leading: Vec<Expression>,
    /// For each constant of the scan, its value if the request gives one. It is empty without a request.
    captured: Vec<Option<ScanValue>>,
    constants: OnceLock<Vec<reference::Result<Value>>>,
}

/// The parts of a task on which its [`WrittenScan`] depends.
#[derive(PartialEq)]
struct ScanKey {
    text: String,
    dialect: Dialect,
    header: Option<u32>,
    captured: Vec<Option<ScanValue>>,
}

thread_local! {
    /// The last scan that this thread has parsed. Parsing again would cost a short task several percent of its time.
    static LAST: RefCell<Option<(ScanKey, Arc<WrittenScan>)>> = const { RefCell::new(None) };
}

impl Loop {
    /// Takes a scan that a rewrite has made.
    pub(super) fn of_scan(scan: &Scan) -> Self {
        let role = match scan.goal {
            Goal::Holds => BodyRole::EndsAt(false),
            Goal::Find | Goal::Count => BodyRole::Hit,
            _ => BodyRole::Term,
        };
        Self { header: scan.header.clone(), body: scan.body.clone(), role }
    }

    fn of_reducer(reducer: Reducer, header: &Header, body: &Expression) -> Self {
        let role = match reducer {
            Reducer::All => BodyRole::EndsAt(false),
            Reducer::Exists | Reducer::First => BodyRole::EndsAt(true),
            Reducer::Count => BodyRole::Hit,
            _ => BodyRole::Term,
        };
        Self { header: header.clone(), body: body.clone(), role }
    }
}

impl WrittenScan {
    /// Returns `None` if no plan has such a task.
    pub(super) fn of(task: &ScanTask) -> Option<Arc<Self>> {
        let request = task.requested.as_ref().map(|part| part.request.request());
        let key = ScanKey {
            text: task.statement.text().to_owned(),
            dialect: task.answers.dialect(),
            header: request.and_then(|request| request.header),
            captured: request.map_or_else(Vec::new, |request| request.captured.clone()),
        };
        LAST.with_borrow_mut(|last| {
            if last.as_ref().is_none_or(|(known, _)| *known != key) {
                let written = Self::parse(&key, task.checked_scan()?)?;
                *last = Some((key, Arc::new(written)));
            }
            last.as_ref().map(|(_, written)| Arc::clone(written))
        })
    }

    fn parse(key: &ScanKey, scan: &Scan) -> Option<Self> {
        let tree = StatementTree::parse(&key.text, key.dialect).ok()?;
        let written = match (key.header, tree.root) {
            (Some(number), _) => {
                let source = ScanSource::parse_as_written(&key.text, key.dialect).ok()?;
                let site = source.sites().into_iter().find(|site| site.number == number as usize)?;
                Loop::of_reducer(site.reducer, site.header, site.body)
            }
            (None, TreeRoot::For { header, body }) => Loop { header, body, role: BodyRole::EndsAt(false) },
            (None, TreeRoot::Find { header, body }) => Loop { header, body, role: BodyRole::Hit },
            (None, TreeRoot::Expression(expression)) => shared_reducer(&expression, scan)?,
        };
        Some(Self {
            written,
            leading: tree.constants,
            captured: key.captured.clone(),
            constants: OnceLock::new(),
        })
    }

    /// Returns the values of the scan's constants. One that the reference does not settle within the budget of
    /// `evaluation` gets the integer from `fast`, so that the points can still be compared.
    pub(super) fn constants(
        &self,
        mut evaluation: Evaluation<'_>,
        fast: &[Option<Integer>],
    ) -> &[reference::Result<Value>] {
        self.constants.get_or_init(|| {
            let mut constants = Vec::new();
            for (slot, fast) in fast.iter().enumerate() {
                evaluation.restart(constants.iter().cloned());
                let value = match (self.captured.get(slot), self.leading.get(slot)) {
                    (Some(Some(given)), _) => Ok(value_of(given)),
                    (_, Some(leading)) => evaluation.value(leading),
                    _ => Err(reference::Stop::Unsettled),
                };
                constants.push(value.or_else(|stop| fast.clone().map(Value::from).ok_or(stop)));
            }
            constants
        })
    }
}

/// Returns the reducer that is the whole expression, or that side of its comparison which the plan shares.
fn shared_reducer(expression: &Expression, scan: &Scan) -> Option<Loop> {
    let reducers = expression.steps().iter().filter_map(|step| match step {
        PostfixStep::Form(form) => match &**form {
            Form::Reduce { reducer, header, body } => Some((*reducer, header, body)),
            _ => None,
        },
        _ => None,
    });
    let is_other = |(reducer, header, body): &(Reducer, &Header, &Expression)| {
        reducer.name() != scan.form() || **header != scan.header || **body != scan.body
    };
    reducers.min_by_key(is_other).map(|(reducer, header, body)| Loop::of_reducer(reducer, header, body))
}

/// `value` is well formed.
pub(super) fn value_of(value: &ScanValue) -> Value {
    let low = from_bytes(&value.low);
    let high = from_bytes(&value.width) + &low;
    let [low, high] = [low, high].map(|end| Rational::from((end, from_bytes(&value.denominator))));
    if value.is_exact() && value.exponent == 0 {
        return low.into();
    }
    let exponent = i32::try_from(value.exponent).unwrap_or(0);
    let [low, high] = [low, high].map(|end| Interval::of_rational(PRECISION_BITS, &end));
    Interval { low: low.low << exponent, high: high.high << exponent }.into()
}

/// The loop of a scan with real bounds, after its rewrites. A definition may hide a bound in the user's text.
#[derive(Debug)]
pub(super) struct BoundedLoop {
    pub(super) rewritten: Loop,
    pub(super) bounds: RealBounds,
}

impl BoundedLoop {
    pub(super) fn of(scan: &Scan) -> Option<Self> {
        scan.without_real_bounds()?;
        let copy = scan.clone();
        let bounds = RealBounds::of(&copy);
        // The move keeps the addresses of the steps.
        Some(Self { rewritten: Loop { header: copy.header, body: copy.body, ..Loop::of_scan(scan) }, bounds })
    }
}
