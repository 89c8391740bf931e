//! Parses the `[hex-digits]` table, splits the requested window into tasks and adds up their partial sums.

use std::sync::Arc;

use wire::{
    conclusion::{AnswerCounts, Conclusion, ConclusionKind},
    limits::{HEX_AFTER_MAX, HEX_DIGITS_MAX, HEX_GUARD_BITS_MAX, HEX_GUARD_BITS_MIN},
    load::WorkAmount,
    thousands::with_commas,
};

use super::{Fraction, HexConstant, HexFormula, HexTerms, HexWindow};
use crate::{
    answers::Version,
    file::{
        AtOffset, JobFaults, JobFileErrors, JobFileFault, JobKeys, Section, TableFault, TableWriter,
        TomlField, did_you_mean, quoted,
    },
    kinds::{
        Outcome, Task,
        traits::{Assembler, Table, TaskList, WorkKind},
    },
    policy::TaskMethods,
    value::{AnswerClass, ValueForm, ValueWriter},
};

/// The default for `guard_bits`.
pub const HEX_GUARD_BITS_DEFAULT: u32 = 32;

/// A window of hexadecimal digits of a constant.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct HexDigits {
    pub constant: HexConstant,
    pub formula: HexFormula,
    /// The number of hexadecimal digits skipped after the point.
    pub after: u64,
    /// The number of digits in the window.
    pub digits: u32,
    /// The minimum number of bits computed beyond the digits and the truncation error.
    pub guard_bits: u32,
}

impl HexDigits {
    /// Returns a window with the fastest formula and the default guard bits.
    pub(crate) fn of(constant: HexConstant, after: u64, digits: u32) -> Self {
        Self { constant, formula: constant.formulas()[0], after, digits, guard_bits: HEX_GUARD_BITS_DEFAULT }
    }

    /// Returns whether the denominators of the formula fit their words up to this window.
    pub(crate) fn is_within_reach(self) -> bool {
        self.constant.series(self.formula).is_some_and(|series| self.after <= series.after_max())
    }

    pub(crate) fn tasks(self) -> Arc<dyn TaskList> {
        let Self { constant, formula, after, digits, guard_bits } = self;
        let series = constant.series(formula).unwrap_or_else(|| constant.fastest_series());
        Arc::new(WindowTasks { constant, window: HexWindow::new(series, after, digits, guard_bits) })
    }
}

impl Table for HexDigits {
    const KEYS: JobKeys =
        JobKeys { table: "hex-digits", known: &["constant", "formula", "after", "digits", "guard_bits"] };
    const EXAMPLE: &'static str = "a table [hex-digits] with `constant`, `after` and `digits`";
    // A job uses exactly one formula, and a GPU kernel exists.
    const METHODS: TaskMethods = TaskMethods { formulas: 1, engines: 2, audited: 0 };

    fn read(section: &Section<'_>, _text: &str, faults: &mut JobFaults) -> Option<Self> {
        let constant = constant(section, faults);
        let formula = formula(section, constant, faults);
        let after_example = "`after = 1_000_000`: the digits that follow the first million after the point";
        let after = section.required("after", after_example, faults, |section, key, example, faults| {
            section.integer(key, 0..=HEX_AFTER_MAX, example, faults)
        });
        let digits = section.required("digits", "`digits = 32`", faults, |section, key, example, faults| {
            section.number(key, 1..=HEX_DIGITS_MAX, example, faults)
        });
        let guard_bounds = HEX_GUARD_BITS_MIN..=HEX_GUARD_BITS_MAX;
        let guard_bits = section.number("guard_bits", guard_bounds, "`guard_bits = 32`", faults);
        let guard_bits = guard_bits.or(HEX_GUARD_BITS_DEFAULT);
        let constant = constant?;
        let formula = formula?;
        let AtOffset { value: after, offset } = after?;
        let reach = constant.series(formula)?.after_max();
        if after > reach {
            faults.push(offset, OutOfReach { after, constant, formula, reach });
            return None;
        }
        Some(Self { constant, formula, after, digits: digits?.value, guard_bits: guard_bits? })
    }
}

/// A position beyond the formula's limit.
#[derive(Debug, thiserror::Error)]
#[error(
    "`after` is {after}; the limit for the formula {formula} of {constant} is {reach}, where its denominators \
     reach 2^63; ask for an earlier position"
)]
struct OutOfReach {
    after: u64,
    constant: HexConstant,
    formula: HexFormula,
    /// The largest valid position.
    reach: u64,
}

impl TableFault for OutOfReach {}

fn constant(section: &Section<'_>, faults: &mut JobFaults) -> Option<HexConstant> {
    let AtOffset { value, offset } =
        section.required("constant", "`constant = \"pi\"`", faults, Section::string)?;
    let read = value.parse().ok();
    if read.is_none() {
        let help = did_you_mean(value, &HexConstant::ALL.map(HexConstant::name));
        faults.push(offset, JobFileFault::UnknownValue { key: "constant", value: quoted(value), help });
    }
    read
}

/// Returns the formula that the table names, or else the fastest. Returns `None` if the name is invalid, or
/// if no formula is named and the constant is unknown.
fn formula(
    section: &Section<'_>,
    constant: Option<HexConstant>,
    faults: &mut JobFaults,
) -> Option<HexFormula> {
    let field = section.string("formula", "`formula = \"bellard\"`", faults);
    let known = constant.map_or(&HexFormula::ALL[..], HexConstant::formulas);
    match field {
        TomlField::Absent => known.first().copied().filter(|_| constant.is_some()),
        TomlField::Invalid => None,
        TomlField::Valid(AtOffset { value, offset }) => {
            let read = known.iter().copied().find(|formula| formula.name() == value);
            if read.is_none() {
                let names: Vec<&str> = known.iter().map(|formula| formula.name()).collect();
                let help = did_you_mean(value, &names);
                faults
                    .push(offset, JobFileFault::UnknownValue { key: "formula", value: quoted(value), help });
            }
            read
        }
    }
}

impl WorkKind for HexDigits {
    fn name(&self) -> &'static str {
        Self::KEYS.table
    }

    fn methods(&self) -> TaskMethods {
        Self::METHODS
    }

    fn value_form(&self) -> ValueForm {
        ValueForm::Text
    }

    fn write(&self, table: &mut TableWriter) {
        table.text("constant", self.constant.name());
        table.text("formula", self.formula.name());
        table.plain("after", self.after);
        table.plain("digits", self.digits);
        table.plain("guard_bits", self.guard_bits);
    }

    fn plan(&self, _file: Option<Arc<str>>, _answers: Version) -> Result<Arc<dyn TaskList>, JobFileErrors> {
        Ok(self.tasks())
    }
}

/// The tasks of a window, one per range of terms.
#[derive(Debug)]
struct WindowTasks {
    constant: HexConstant,
    window: HexWindow,
}

impl TaskList for WindowTasks {
    fn count(&self) -> u64 {
        self.window.tasks()
    }

    fn task(&self, index: u64) -> Option<Task> {
        self.window.task(index).map(Task::HexTerms)
    }

    fn summary(&self, index: u64) -> Option<String> {
        let HexTerms { first_term, end_term, after, .. } = self.window.task(index)?;
        let first = with_commas(first_term);
        let last = with_commas(end_term - 1);
        let constant = self.constant;
        Some(format!("terms {first} to {last} of {constant} after {} hexadecimal digits", with_commas(after)))
    }

    fn amount(&self, index: u64) -> Option<WorkAmount> {
        let HexTerms { first_term, end_term, .. } = self.window.task(index)?;
        Some(WorkAmount { count: end_term - first_term, unit: "terms" })
    }

    fn difference(&self, index: u64, _accepted: &Outcome, other: &Outcome) -> Option<String> {
        let Outcome::HexSum(_) = other else { return None };
        let HexTerms { first_term, end_term, .. } = self.window.task(index)?;
        Some(format!("the sum of terms {first_term} to {}", end_term - 1))
    }

    fn has_kernel(&self) -> bool {
        true
    }

    fn assembler(&self) -> Box<dyn Assembler + Send + '_> {
        let sum = Some(Fraction::zero(self.window.fraction_bits()));
        Box::new(SumAssembler {
            constant: self.constant,
            window: &self.window,
            sum,
            remaining: self.window.tasks(),
        })
    }
}

/// Adds up the partial sums. After the last one, writes the digits if the total proves them.
#[derive(Debug)]
struct SumAssembler<'w> {
    constant: HexConstant,
    window: &'w HexWindow,
    /// `None` once a partial sum is missing.
    sum: Option<Fraction>,
    /// The number of tasks still to come.
    remaining: u64,
}

impl Assembler for SumAssembler<'_> {
    fn push(&mut self, outcome: Option<&Outcome>, value: &mut ValueWriter<'_>) -> std::io::Result<()> {
        let is_added = match (&mut self.sum, outcome) {
            (Some(sum), Some(Outcome::HexSum(part))) => sum.add(part),
            _ => false,
        };
        if !is_added {
            self.sum = None;
        }
        self.remaining -= 1;
        if self.remaining > 0 {
            return Ok(());
        }
        match self.sum.as_ref().map(|sum| self.window.digits(sum)) {
            Some(Ok(digits)) => value.bytes(AnswerClass::Value, digits.as_bytes()),
            Some(Err(unsettled)) => value.undecided(Some(&unsettled)),
            None => value.undecided(None),
        }
    }

    fn skip_missing(&mut self, absent: u64) -> u64 {
        // Missing partial sums can be skipped together, because the first one already invalidates the total.
        self.remaining -= absent - 1;
        absent
    }

    fn conclusion(&self, _counts: &AnswerCounts) -> Conclusion {
        let constant = self.constant;
        let after = with_commas(self.window.after());
        match self.sum.as_ref().map(|sum| self.window.digits(sum)) {
            Some(Ok(digits)) => Conclusion::new(
                ConclusionKind::Value,
                format!("computed: after {after} hexadecimal digits, {constant} goes on with {digits}"),
            ),
            Some(Err(unsettled)) => {
                Conclusion::new(ConclusionKind::Undecided, format!("undecided: {unsettled}"))
            }
            None => {
                Conclusion::new(ConclusionKind::Undecided, "undecided: a partial sum is missing".to_owned())
            }
        }
    }
}
