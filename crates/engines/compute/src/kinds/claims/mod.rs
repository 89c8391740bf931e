//! Computes the tasks that verify a file of decimals: its conversion to binary, its comparison with a constant,
//! and the excerpts for a table. None of them can be audited.

mod file;

use std::num::NonZeroUsize;

use ::digits::constants::{
    DigitsError, change_of_base,
    from_decimals::{self, DecimalWords},
};
use arithmetic::{capacity, control::Control};
use job::{
    claims::{
        CommonPrefix, Conversion, ConvertedDecimals, ENDING_DECIMALS, Excerpts, FOLLOWING_DECIMALS,
        FileComparison, HEAD_DECIMALS, Radix, RadixComparison, TaskConstant,
    },
    outcome::Outcome,
};
use wire::{
    formula::Formula,
    limits::{CLAIM_SPOT_DIGITS_MAX, CLAIM_SPOTS_MAX, CLAIM_WINDOWS_MAX},
};

use self::file::{ClaimTaskError, DecimalsReader};
use crate::kinds::{
    digits,
    traits::{ComputeKind, EngineError},
};

/// The bytes that a conversion needs for each decimal of a huge file. A worker keeps the pieces on its disk.
const CONVERSION_DIGIT_BYTES: u64 = 5;
/// The same for a change of base, without the digits that it writes.
const CHANGE_OF_BASE_DIGIT_BYTES: u64 = 6;
/// A change of base gives up if this many further decimals leave its last digit open.
const MORE_DECIMALS_MAX: u64 = 4 * FOLLOWING_DECIMALS;

impl ComputeKind for Conversion {
    fn compute(&self, _formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        let file = DecimalsReader::new(&self.file, Radix::Decimal, self.decimals, control)?;
        capacity::check_decimals(self.decimals)?;
        let is_valid = (1..=CLAIM_WINDOWS_MAX).contains(&self.windows)
            && self.after <= self.decimals
            && (self.windows - 1).saturating_mul(self.stride) <= self.after;
        let start = self.decimals.checked_sub(ENDING_DECIMALS as u64).filter(|_| is_valid);
        let ending =
            file.text(start.ok_or(ClaimTaskError::OutOfBounds)?..self.decimals + FOLLOWING_DECIMALS)?;
        let positions: Vec<u64> = (0..self.windows).map(|index| self.after - index * self.stride).collect();
        let windows = from_decimals::hexadecimal_windows(file.words()?, &positions, control);
        let windows = windows.map_err(DigitsError::from)?.into_iter().flat_map(u128::to_be_bytes).collect();
        Ok(Outcome::Converted(ConvertedDecimals { windows, ending }))
    }

    fn memory_bytes(&self, _formula: Formula, _with_witness: bool, threads: NonZeroUsize) -> u64 {
        digits::memory_bytes(self.decimals, CONVERSION_DIGIT_BYTES, threads)
    }
}

impl<C: TaskConstant<Digits: ComputeKind>> ComputeKind for FileComparison<C> {
    /// The formula `integer-root` squares the file's number, and takes the root only to locate an error.
    fn compute(&self, formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        let file = DecimalsReader::new(&self.file, Radix::Decimal, self.decimals, control)?;
        capacity::check_decimals(self.decimals)?;
        let mut squared = None;
        if formula == Formula::IntegerRoot
            && self.decimals > HEAD_DECIMALS
            && let Some(constant) = self.constant.named()
        {
            let following = u32::try_from(self.computed_decimals() - self.decimals).unwrap_or(0);
            let result = from_decimals::following_by_squaring(constant, file.words()?, following, control);
            squared = result.map_err(DigitsError::from)?.map(|mut next| {
                // The number 0 has a digit, even if none is wanted.
                next.truncate(following as usize);
                (self.decimals, next)
            });
        }
        let (decimals, computed) = if let Some(squared) = squared {
            squared
        } else {
            let computed = text_of(&self.digits(), formula, control)?;
            let computed = after_point(&computed);
            let same = file.common_prefix(computed)?;
            (same as u64, computed[same..].chars().zip(0..FOLLOWING_DECIMALS).map(|pair| pair.0).collect())
        };
        let claimed = file.text(decimals..decimals + FOLLOWING_DECIMALS)?;
        Ok(Outcome::Compared(CommonPrefix { decimals, claimed, computed }))
    }

    fn memory_bytes(&self, formula: Formula, _with_witness: bool, threads: NonZeroUsize) -> u64 {
        self.digits().memory_bytes(formula, false, threads)
    }
}

impl<C: TaskConstant<Digits: ComputeKind>> ComputeKind for RadixComparison<C> {
    fn compute(&self, formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        let file = DecimalsReader::new(&self.file, self.radix, self.digits, control)?;
        if !(1..=2).contains(&self.factor) {
            return Err(ClaimTaskError::OutOfBounds.into());
        }
        let mut more = 0;
        let computed = loop {
            let text = text_of(&self.constant.first(self.computed_decimals() + more), formula, control)?;
            let decimals = DecimalWords::of_text(after_point(&text)).map_err(ClaimTaskError::NoMemory)?;
            drop(text);
            let count = self.digits + FOLLOWING_DECIMALS;
            let change = || change_of_base::digits(decimals, self.factor, self.radix, count, control);
            match control.phase("change of base", change).map_err(DigitsError::from)? {
                Some(computed) => break computed,
                None if more < MORE_DECIMALS_MAX => more += FOLLOWING_DECIMALS,
                None => return Err(ClaimTaskError::AtCarry.into()),
            }
        };
        let same = file.common_prefix(&computed)?;
        let computed = computed[same..].chars().zip(0..FOLLOWING_DECIMALS).map(|pair| pair.0).collect();
        let decimals = same as u64;
        let claimed = file.text(decimals..decimals + FOLLOWING_DECIMALS)?;
        Ok(Outcome::Compared(CommonPrefix { decimals, claimed, computed }))
    }

    /// The change of base follows the computation. It converts the decimals, and then holds the digits.
    fn memory_bytes(&self, formula: Formula, _with_witness: bool, threads: NonZeroUsize) -> u64 {
        let computation = self.computation();
        let conversion = digits::memory_bytes(self.computed_decimals(), CHANGE_OF_BASE_DIGIT_BYTES, threads);
        computation.memory_bytes(formula, false, threads).max(conversion.saturating_add(self.digits))
    }
}

impl<C: TaskConstant<Digits: ComputeKind>> ComputeKind for Excerpts<C> {
    fn compute(&self, formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        let fits = |(place, length): &(u64, u64)| length <= place && *length <= CLAIM_SPOT_DIGITS_MAX as u64;
        if self.spots.len() > CLAIM_SPOTS_MAX || !self.spots.iter().all(fits) {
            return Err(ClaimTaskError::OutOfBounds.into());
        }
        let text = text_of(&self.digits(), formula, control)?;
        let computed = after_point(&text);
        let excerpt = |(place, length): &(u64, u64)| {
            computed.get(usize::try_from(place - length).ok()?..usize::try_from(*place).ok()?)
        };
        Ok(Outcome::Digits(self.spots.iter().filter_map(excerpt).collect()))
    }

    fn memory_bytes(&self, formula: Formula, _with_witness: bool, threads: NonZeroUsize) -> u64 {
        self.digits().memory_bytes(formula, false, threads)
    }
}

fn text_of(digits: &impl ComputeKind, formula: Formula, control: &Control) -> Result<String, EngineError> {
    let Outcome::Digits(text) = digits.compute(formula, control)? else {
        unreachable!("a task of decimals yields digits")
    };
    Ok(text)
}

fn after_point(text: &str) -> &str {
    text.split_once('.').map_or("", |(_, decimals)| decimals)
}

impl From<ClaimTaskError> for EngineError {
    fn from(error: ClaimTaskError) -> Self {
        Self::Impossible(Box::new(error))
    }
}
