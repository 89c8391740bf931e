//! Chooses the stages of the search for a file's first wrong decimal. `docs/internals/certificate.md` specifies this rule, and
//! any change to it needs a new answer version.
//!
//! A wrong decimal changes every window after it and none well before it, so each window halves the range.
//! The search ends with a claim on the decimals up to just behind the error, whose verdict names the decimal. The
//! workers either verify that claim by a window, which needs the range narrowed to a few digits, or compute all its
//! decimals, which works at any point. The search takes the way that it counts as less work.

use super::{
    ClaimMethod, SearchStage,
    window::{self, FileWindows, WINDOW_DIGITS, WindowPair},
};
use crate::kinds::hex_digits::HexConstant;

/// A difference of windows with this many bits is far above their rounding error and the truncation of the
/// file, so its size locates the error.
const LOCATING_BITS: u32 = 40;
/// The last claim ends where the difference has about this many bits, 15 decimals behind the error.
const FINAL_BITS: u32 = 80;
/// The number of hexadecimal digits over which a difference locates the error.
const LOCATING_DIGITS: u64 = 12;
/// Truncating the file changes no window that precedes its last one by this many digits.
const TRUNCATION_DIGITS: u64 = 9;
/// How often a search converts the file again to get denser windows. Twice suffices for the longest file.
const REFINEMENTS_MAX: u32 = 2;

/// The work that a stage counts for its votes and commits: that of converting 50,000 hexadecimal digits.
const STAGE_WORK: u64 = 50_000 * WorkPerDigit::CONVERSION;

/// The work for each hexadecimal digit before a position, in hundredths of a conversion's.
#[derive(Debug, Clone, Copy)]
struct WorkPerDigit {
    window: u64,
    computation: u64,
}

impl WorkPerDigit {
    const CONVERSION: u64 = 100;

    /// The ratios are those of the processor times of `worker compute` at ten million decimals.
    fn of(constant: HexConstant) -> Self {
        match constant {
            HexConstant::Pi => Self { window: 22, computation: 480 },
            HexConstant::Ln2 => Self { window: 30, computation: 950 },
            _ => Self { window: 47, computation: 2400 },
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Strategy {
    /// Takes whichever stage is less work.
    Cheapest,
    /// Computes decimals only if the windows contradict each other.
    Halving,
    /// The workers could not compute the decimals.
    HalvingOnly,
}

#[derive(Debug)]
pub(super) struct ClaimSearch {
    strategy: Strategy,
    work: WorkPerDigit,
    /// The number of decimals among which one is wrong.
    decimals: u64,
    file: FileWindows,
    /// The last position at which the windows are known to differ little.
    low: u64,
    /// The first position at which they are known to differ much.
    high: u64,
    /// The position at which the last claim should end, once a window has located the error.
    located: Option<u64>,
    refinements: u32,
}

/// Each method that takes the result of a stage returns `None` if the search ends with that stage.
impl ClaimSearch {
    /// `file` holds the windows of `decimals` decimals, of which the last differs much from the constant's.
    pub(super) fn new(constant: HexConstant, method: ClaimMethod, decimals: u64, file: FileWindows) -> Self {
        Self {
            strategy: if method == ClaimMethod::Window { Strategy::Halving } else { Strategy::Cheapest },
            work: WorkPerDigit::of(constant),
            decimals,
            low: window::head_position(),
            high: file.after,
            located: None,
            refinements: 0,
            file,
        }
    }

    fn decimals_up_to(&self, after: u64) -> u64 {
        window::decimals_at(after).min(self.decimals)
    }

    /// Returns `None` if only a computation could help, and one has failed.
    pub(super) fn next_stage(&self) -> Option<SearchStage> {
        if let Some(after) = self.located {
            return Some(SearchStage::Conversion { decimals: self.decimals_up_to(after), search_from: None });
        }
        let middle = self.file.at_or_after(self.low.midpoint(self.high)).map(|(after, _)| after);
        let halves = self.strategy != Strategy::Cheapest || self.is_halving_cheaper();
        match middle.filter(|after| (self.low + 1..self.high).contains(after)) {
            Some(after) if halves || self.is_one_more_window_cheaper() => Some(SearchStage::Window { after }),
            None if halves && self.high - self.low > 1 && self.refinements < REFINEMENTS_MAX => {
                Some(SearchStage::Conversion {
                    decimals: self.decimals_up_to(self.high + TRUNCATION_DIGITS),
                    search_from: Some(window::decimals_at(self.low - u64::from(WINDOW_DIGITS))),
                })
            }
            _ if self.strategy == Strategy::HalvingOnly => None,
            _ => Some(SearchStage::Comparison { decimals: self.decimals_up_to(self.high) }),
        }
    }

    /// Returns whether halving to the end is less work than computing the decimals up to the error.
    fn is_halving_cheaper(&self) -> bool {
        let WorkPerDigit { window, computation } = self.work;
        let windows = u64::from(((self.high - self.low) / LOCATING_DIGITS).bit_width());
        let conversions = if self.file.is_contiguous() { 1 } else { 2 };
        let stage = |per_digit: u64| per_digit * self.high + STAGE_WORK;
        windows * stage(window) + conversions * stage(window + WorkPerDigit::CONVERSION)
            < computation * self.high
    }

    /// A window saves computing half of the range if the error is before it. Files tend to go wrong near their end,
    /// so that counts as a chance of one in four.
    fn is_one_more_window_cheaper(&self) -> bool {
        let window = self.work.window * self.low.midpoint(self.high) + STAGE_WORK;
        8 * window < self.work.computation * (self.high - self.low)
    }

    /// Takes the constant's window at `after`.
    pub(super) fn after_window(mut self, after: u64, computed: u128) -> Option<Self> {
        match window::small_difference(computed, self.file.at_or_after(after)?.1) {
            None => self.high = after,
            Some(difference) => {
                self.low = after;
                self.located = locating_bits(difference)
                    .map(|bits| after + u64::from(FINAL_BITS / 4) - u64::from(bits / 4));
            }
        }
        Some(self)
    }

    /// Takes the windows of a shortened claim.
    pub(super) fn after_conversion(mut self, pair: WindowPair) -> Option<Self> {
        match pair.difference {
            Some(difference) if locating_bits(difference).is_some() => return None,
            None if self.located.is_none() => {
                self.file = pair.file;
                self.refinements += 1;
            }
            // A forged file has misled the search, so only a computation helps.
            _ => {
                self.low = self.high - 1;
                self.located = None;
            }
        }
        Some(self)
    }

    /// Takes whether every task of a comparison has an outcome.
    pub(super) fn after_comparison(self, is_computed: bool) -> Option<Self> {
        (!is_computed).then_some(Self { strategy: Strategy::HalvingOnly, ..self })
    }
}

/// Returns the length of a small difference in bits, if that locates the error.
fn locating_bits(difference: i128) -> Option<u32> {
    Some(difference.unsigned_abs().bit_width()).filter(|bits| *bits >= LOCATING_BITS)
}
