//! Chooses how a request passes on the variables that its header sees.
//!
//! An unused variable becomes 0. A short exact value is given as it is. The tasks evaluate any other leading `let`
//! themselves, at any precision, unless a reducer could make that slow. The remaining values are given exactly or as
//! enclosures, if they fit an answer.

use std::collections::BTreeSet;

use arithmetic::control::Control;
use expression::{ReducerSite, ScanSource};
use job::expressions::{Message, RefusalKind, ScanValue, Words};
use wire::limits::{OUTCOME_OVERHEAD_BYTES_MAX, WORK_UNITS_MAX};

use crate::{
    budget::{
        rules::AnswerRules,
        work::{EvalStop, WorkBudget, refuse},
    },
    reals::enclosed::PrecisionLimits,
    values::{fixed::FixedValue, term::Arithmetic, value::StackValue},
};

const SHORT_BITS_MAX: u64 = 512;
/// The maximum size of a leading `let` that is given to spare the tasks a reducer.
const GIVEN_BITS_MAX: u64 = 8 * 1024;

#[derive(Clone, Copy)]
pub(super) struct Captures<'a> {
    pub(super) source: &'a ScanSource,
    pub(super) rules: AnswerRules,
    pub(super) control: &'a Control,
}

impl Captures<'_> {
    /// Returns [`ScanRequest::captured`](job::expressions::ScanRequest::captured) for `values`, of which the first
    /// `leading` are leading `let`s. Returns `None` if one that is `used` cannot be enclosed.
    pub(super) fn of(
        self,
        mut used: BTreeSet<usize>,
        leading: usize,
        values: &[Option<&StackValue>],
    ) -> Result<Option<Vec<Option<ScanValue>>>, EvalStop> {
        let mut captured = vec![Some(FixedValue::Word(0).encoded()); values.len()];
        while let Some(slot) = used.pop_last() {
            let Some(value) = self.fixed(values.get(slot).copied().flatten())? else { return Ok(None) };
            let is_short = value.is_exact() && value.bits() <= SHORT_BITS_MAX;
            let is_given =
                || value.bits() <= GIVEN_BITS_MAX && self.source.has_reducer_in_constants(slot + 1);
            if slot < leading && !is_short && !is_given() {
                used.extend(self.source.slots_used_by_constant(slot));
                captured[slot] = None;
            } else {
                captured[slot] = Some(value.widened().encoded());
            }
        }
        Ok(Some(captured))
    }

    /// Returns whether the result of a scan with `captured` holds for a reducer that sees `values`.
    pub(super) fn covers(
        self,
        captured: &[Option<ScanValue>],
        site: &ReducerSite<'_>,
        values: &[Option<&StackValue>],
    ) -> Result<bool, EvalStop> {
        let precision_bits = PrecisionLimits::for_digits(self.rules.digits()).fixed_bits;
        // A leading `let` has only one value.
        for slot in site.used_slots().into_iter().filter(|slot| *slot >= site.leading) {
            let Some(Some(given)) = captured.get(slot) else { return Ok(false) };
            let value = self.fixed(values.get(slot).copied().flatten())?;
            if !given.is_well_formed()
                || !value.is_some_and(|value| FixedValue::decoded(given, precision_bits).contains(&value))
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Fixes `value` with a separate budget, because that of the line may be spent.
    fn fixed(self, value: Option<&StackValue>) -> Result<Option<FixedValue>, EvalStop> {
        let Some(value) = value else { return Ok(None) };
        let work = WorkBudget::new(self.rules.budget_units(WORK_UNITS_MAX), self.control);
        match FixedValue::of(&mut Arithmetic::new(self.rules, work), value.clone()) {
            Err(EvalStop::Refused(_)) => Ok(None),
            fixed => fixed.map(Some),
        }
    }
}

/// Returns the refusal of a `for` or a `find` whose request does not fit an answer.
pub(super) fn too_many() -> EvalStop {
    refuse(RefusalKind::Size, Words::TooLongRequest.of([Message::shown(OUTCOME_OVERHEAD_BYTES_MAX)]))
}
