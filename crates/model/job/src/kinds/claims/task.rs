//! Defines the tasks that only claims have, and their outcomes. No outcome is a mere "yes": each holds digits
//! that a worker cannot know without doing the work.

use serde::{Deserialize, Serialize};
use wire::{
    digest::Digest, domain::Engine, formula::Formula, limits::OUTCOME_OVERHEAD_BYTES_MAX,
    thousands::with_commas,
};

use super::{FOLLOWING_DECIMALS, PackedDecimals, Radix, TaskConstant, history};
use crate::{
    capability::Need,
    kinds::{
        Outcome,
        digits::{Constant, Digits, EXECUTION, engines, needs},
        traits::{DerivedFormulas, Execution, OutcomeKind, TaskKind, TaskSample, Weight},
    },
};

/// Converts the first `decimals` decimals of a file to a binary fraction x, and yields windows of 32
/// hexadecimal digits. Window i, from 0, is `floor(x 16^(after - i stride + 32))` modulo 2^128.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Conversion {
    pub file: PackedDecimals,
    pub decimals: u64,
    pub after: u64,
    pub stride: u64,
    pub windows: u64,
}

/// The outcome of a [`Conversion`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConvertedDecimals {
    /// 16 bytes for each window, big-endian.
    #[serde(with = "serde_bytes")]
    pub windows: Vec<u8>,
    /// The last [`ENDING_DECIMALS`](super::ENDING_DECIMALS) converted decimals, and up to
    /// [`FOLLOWING_DECIMALS`] that follow them in the file.
    pub ending: String,
}

/// Compares the first `decimals` decimals of a file with those of a constant.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct FileComparison<C = Constant> {
    pub constant: C,
    pub file: PackedDecimals,
    pub decimals: u64,
}

/// Compares the first `digits` digits of a file, after the point, with those of `factor` times a constant in
/// another base.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RadixComparison<C = Constant> {
    pub constant: C,
    pub factor: u32,
    pub radix: Radix,
    pub file: PackedDecimals,
    pub digits: u64,
}

/// The outcome of a [`FileComparison`], or with digits for decimals that of a [`RadixComparison`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct CommonPrefix {
    /// The number of leading decimals that are equal, at most the number compared.
    pub decimals: u64,
    /// The [`FOLLOWING_DECIMALS`] decimals after them in the file, or fewer if the file ends.
    pub claimed: String,
    /// The constant's decimals at the same places, or fewer at the limit for decimals.
    pub computed: String,
}

/// Yields short runs of a constant's decimals, concatenated.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Excerpts<C = Constant> {
    pub constant: C,
    /// The place of each run's last decimal, and the run's length.
    pub spots: Vec<(u64, u64)>,
}

impl<C: TaskConstant> FileComparison<C> {
    /// The computation that this task needs.
    #[must_use]
    pub fn digits(&self) -> C::Digits {
        self.constant.first(self.computed_decimals())
    }

    #[must_use]
    pub fn computed_decimals(&self) -> u64 {
        self.decimals.saturating_add(FOLLOWING_DECIMALS).min(history::decimals_limit(self.file.count))
    }

    pub(super) fn summary(&self) -> String {
        format!("the comparison of the file's {} decimals with {}", with_commas(self.decimals), self.constant)
    }
}

impl<C: TaskConstant> RadixComparison<C> {
    /// The decimals that are computed beyond the precision of the last digit, at the first attempt.
    const GUARD_DECIMALS: u64 = 40;

    /// The computation that this task needs, unless the last digit is very close to a carry.
    #[must_use]
    pub fn computation(&self) -> C::Digits {
        self.constant.first(self.computed_decimals())
    }

    #[must_use]
    pub fn computed_decimals(&self) -> u64 {
        self.radix.decimals_for(self.digits.saturating_add(FOLLOWING_DECIMALS)) + Self::GUARD_DECIMALS
    }

    pub(super) fn summary(&self) -> String {
        let Self { constant, factor, radix, digits, .. } = self;
        let twice = if *factor == 2 { "twice " } else { "" };
        format!(
            "the comparison of the file's {} {}s with {twice}{constant}",
            with_commas(*digits),
            radix.noun()
        )
    }
}

impl<C: TaskConstant> Excerpts<C> {
    /// The computation that this task needs.
    #[must_use]
    pub fn digits(&self) -> C::Digits {
        self.constant.first(self.spots.iter().map(|spot| spot.0).max().unwrap_or(1))
    }
}

const SUBJECT: &str = "a check of a file of digits";

impl TaskKind for Conversion {
    fn subject(&self) -> String {
        SUBJECT.to_owned()
    }

    fn engines(&self) -> &'static [Engine] {
        engines(self.decimals)
    }

    fn execution(&self) -> Execution {
        EXECUTION
    }

    /// Converting decimals takes about as long as computing those of a square root.
    fn samples(&self, _formula: Formula) -> Vec<TaskSample> {
        Digits { constant: Constant::Sqrt(2), decimals: self.decimals }.samples(Formula::IntegerRoot)
    }

    fn pieces(&self) -> &[Digest] {
        self.file.pieces_for(self.decimals, Radix::Decimal)
    }

    fn needs(&self) -> Vec<Need> {
        needs(self.file.count)
    }

    fn outcome_bytes_max(&self) -> u64 {
        self.windows.saturating_mul(16).saturating_add(OUTCOME_OVERHEAD_BYTES_MAX)
    }
}

impl<C: TaskConstant<Digits: TaskKind>> TaskKind for FileComparison<C> {
    fn subject(&self) -> String {
        SUBJECT.to_owned()
    }

    fn formulas(&self) -> &'static [Formula] {
        self.digits().formulas()
    }

    fn formula_caveat(&self, used: &[Formula]) -> Option<String> {
        self.digits().formula_caveat(used)
    }

    fn derived_formulas(&self) -> Option<&dyn DerivedFormulas> {
        self.constant.closed_form().map(|form| form as _)
    }

    fn engines(&self) -> &'static [Engine] {
        self.constant.first(self.decimals).engines()
    }

    fn execution(&self) -> Execution {
        EXECUTION
    }

    fn samples(&self, formula: Formula) -> Vec<TaskSample> {
        self.constant.first(self.decimals).samples(formula)
    }

    fn needs(&self) -> Vec<Need> {
        self.constant.first(self.file.count).needs()
    }

    fn pieces(&self) -> &[Digest] {
        self.file.pieces_for(self.decimals, Radix::Decimal)
    }

    fn outcome_bytes_max(&self) -> u64 {
        OUTCOME_OVERHEAD_BYTES_MAX
    }
}

impl<C: TaskConstant<Digits: TaskKind>> TaskKind for RadixComparison<C> {
    fn subject(&self) -> String {
        SUBJECT.to_owned()
    }

    fn formulas(&self) -> &'static [Formula] {
        self.computation().formulas()
    }

    fn formula_caveat(&self, used: &[Formula]) -> Option<String> {
        self.computation().formula_caveat(used)
    }

    fn derived_formulas(&self) -> Option<&dyn DerivedFormulas> {
        self.constant.closed_form().map(|form| form as _)
    }

    fn engines(&self) -> &'static [Engine] {
        self.computation().engines()
    }

    fn execution(&self) -> Execution {
        EXECUTION
    }

    fn samples(&self, formula: Formula) -> Vec<TaskSample> {
        self.computation().samples(formula)
    }

    fn needs(&self) -> Vec<Need> {
        self.constant.first(self.file.count.max(self.computed_decimals())).needs()
    }

    fn pieces(&self) -> &[Digest] {
        self.file.pieces_for(self.digits, self.radix)
    }

    fn outcome_bytes_max(&self) -> u64 {
        OUTCOME_OVERHEAD_BYTES_MAX
    }
}

impl<C: TaskConstant<Digits: TaskKind>> TaskKind for Excerpts<C> {
    fn subject(&self) -> String {
        SUBJECT.to_owned()
    }

    fn formulas(&self) -> &'static [Formula] {
        self.digits().formulas()
    }

    fn formula_caveat(&self, used: &[Formula]) -> Option<String> {
        self.digits().formula_caveat(used)
    }

    fn derived_formulas(&self) -> Option<&dyn DerivedFormulas> {
        self.constant.closed_form().map(|form| form as _)
    }

    fn engines(&self) -> &'static [Engine] {
        self.digits().engines()
    }

    fn execution(&self) -> Execution {
        EXECUTION
    }

    fn samples(&self, formula: Formula) -> Vec<TaskSample> {
        self.digits().samples(formula)
    }

    fn needs(&self) -> Vec<Need> {
        self.digits().needs()
    }

    fn outcome_bytes_max(&self) -> u64 {
        self.spots.iter().fold(OUTCOME_OVERHEAD_BYTES_MAX, |bytes, spot| bytes.saturating_add(spot.1))
    }

    fn weight(&self) -> Weight {
        self.digits().weight()
    }
}

impl OutcomeKind for ConvertedDecimals {
    fn mismatch_message(&self) -> &'static str {
        "a converted file where none was asked for"
    }

    /// Changes the first hexadecimal digit.
    fn falsified(&self) -> Outcome {
        let mut windows = self.windows.clone();
        if let Some(first) = windows.first_mut() {
            *first ^= 0x10;
        }
        Outcome::Converted(Self { windows, ending: self.ending.clone() })
    }
}

impl OutcomeKind for CommonPrefix {
    fn mismatch_message(&self) -> &'static str {
        "a comparison where none was asked for"
    }

    /// Moves the difference by one decimal.
    fn falsified(&self) -> Outcome {
        Outcome::Compared(Self { decimals: self.decimals ^ 1, ..self.clone() })
    }
}
