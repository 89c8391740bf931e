//! Converts packed decimals to a binary integer, and derives what a claim needs from it: hexadecimal windows,
//! or the proof that the decimals are those of a square root. Every step is checked modulo a prime.
//!
//! The conversion is a divide and conquer. It joins the integers of two adjacent blocks as `high 5^h 2^h + low`,
//! where the low block has h decimals. All low blocks of one level are equally long, so they share their power.

use std::{io, iter};

use arithmetic::{
    control::{Control, Interrupted, Site},
    parallel::{for_each_chunk, join_if},
    product::{self, TransformedFactor, limbs::shift},
};
use job::{claims::DECIMALS_PER_WORD, digits::Constant};
use memmap2::MmapMut;
use rug::Integer;

use super::{
    checked_int::{CheckedInt, ResidueChecks},
    progress::PhaseProgress,
};

const SITE: Site = Site::RadixConversion;
const WORD_DECIMALS: u64 = DECIMALS_PER_WORD as u64;
const WORD_BASE: u64 = 10_000_000_000_000_000_000;
/// The maximum number of words in a block that is converted word by word.
const LEAF_WORDS_MAX: usize = 48;
/// Blocks with fewer words are converted on one thread.
const PARALLEL_WORDS: usize = 1 << 10;
/// The levels from the top whose long blocks are converted one after the other, and keep no transform of their power.
const TOP_LEVELS: usize = 3;

/// The first `count` decimals in an array of words, each the value of [`DECIMALS_PER_WORD`] decimals.
pub struct DecimalWords {
    /// A mapping returns to the system when it is dropped, whereas an allocator may keep what was freed.
    memory: MmapMut,
    count: u64,
}

impl DecimalWords {
    /// # Errors
    /// If the memory cannot be mapped.
    pub fn zeros(count: u64) -> io::Result<Self> {
        Ok(Self { memory: MmapMut::map_anon(8 * shift(count.div_ceil(WORD_DECIMALS)))?, count })
    }

    /// Packs ASCII digits, on all threads.
    ///
    /// # Errors
    /// If the memory cannot be mapped.
    pub fn of_text(text: &str) -> io::Result<Self> {
        let mut decimals = Self::zeros(text.len() as u64)?;
        for_each_chunk(decimals.words_mut(), PARALLEL_WORDS, &|index, words| {
            let groups =
                text.as_bytes()[index * PARALLEL_WORDS * DECIMALS_PER_WORD..].chunks(DECIMALS_PER_WORD);
            for (word, group) in words.iter_mut().zip(groups) {
                let digits = group.iter().chain(iter::repeat(&b'0')).take(DECIMALS_PER_WORD);
                *word = digits.fold(0, |word, digit| 10 * word + u64::from(digit - b'0'));
            }
        });
        Ok(decimals)
    }

    pub(super) fn count(&self) -> u64 {
        self.count
    }

    pub fn words_mut(&mut self) -> &mut [u64] {
        // SAFETY: every bit pattern is valid both as a word and as bytes, and a mapping is aligned to a page.
        unsafe { self.memory.align_to_mut().1 }
    }
}

/// Returns `floor(x 16^(after + 32))` modulo 2^128 for each of the descending `positions`, where x is the
/// fraction that the decimals form.
///
/// # Errors
/// If the computation is cancelled, or a step fails its check twice.
pub fn hexadecimal_windows(
    decimals: DecimalWords,
    positions: &[u64],
    control: &Control,
) -> Result<Vec<u128>, Interrupted> {
    let checks = ResidueChecks::new(control);
    let count = decimals.count;
    let last = positions.first().copied().unwrap_or(0);
    let numerator = control.phase("binary integer", || to_integer(decimals, 600, &checks))?;
    // x 2^bits = numerator 2^(bits - count) / 5^count.
    let bits = (4 * last + 128).max(count);
    let fraction = control.phase("division", || {
        let power = checks.power_of_five(count)?;
        control.set_permille(700);
        checks.quotient(Site::Division, &numerator, bits - count, &power)
    })?;
    let limbs = fraction.value().as_limbs();
    let window = |after: &u64| {
        let lowest = bits - 4 * after - 128;
        let limb = |offset| u128::from(limbs.get(shift(lowest / 64) + offset).copied().unwrap_or(0));
        let low = limb(1) << 64 | limb(0);
        let high = limb(2);
        low >> (lowest % 64) | high << 64 << (64 - lowest % 64)
    };
    Ok(positions.iter().map(window).collect())
}

/// If the decimals are those of the algebraic `constant`, returns the `following` decimals after them. There
/// must be far more decimals than `following`.
///
/// The constant is `(sqrt(R) + b) / a`. With n decimals, let X be the claimed value times `10^n`, and
/// `y = a X - b 10^n`, `r = R 10^2n - y^2`. With g following decimals of value t, the claim holds if and only if
/// the largest t with `a t (2 y 10^g + a t) <= r 10^2g` is from 0 to `10^g - 1`. Dropping the square of `a t`
/// raises that t by less than 1, because y is far above `10^g`.
///
/// # Errors
/// If the computation is cancelled, or a step fails its check twice.
pub fn following_by_squaring(
    constant: Constant,
    decimals: DecimalWords,
    following: u32,
    control: &Control,
) -> Result<Option<String>, Interrupted> {
    // y for the integer part alone, and a.
    let (radicand, whole, factor) = match constant {
        Constant::Sqrt(radicand) => (radicand, radicand.isqrt(), 1_u32),
        Constant::GoldenRatio => (5, 1, 2),
        _ => return Ok(None),
    };
    let checks = ResidueChecks::new(control);
    let count = decimals.count;
    let fraction = control.phase("binary integer", || to_integer(decimals, 0, &checks))?;
    let times = |number: &CheckedInt, small: Integer| checks.product(SITE, number, &checks.wrap(small));
    let (root, residual) = control.phase("squaring", || {
        let power = checks.power_of_five(count)?;
        let fraction = times(&fraction, factor.into())?;
        let root = checks.shifted_sum(SITE, &times(&power, whole.into())?, count, &fraction)?;
        drop(fraction);
        let scaled = times(&checks.square(SITE, &power)?, radicand.into())?;
        drop(power);
        let residual = checks.shifted_difference(SITE, &scaled, 2 * count, &checks.square(SITE, &root)?)?;
        Ok::<_, Interrupted>((root, residual))
    })?;
    // Right decimals leave a residual below 2 a y + a^2.
    if *residual.value() < 0 || residual.bits() > root.bits() + 3 {
        return Ok(None);
    }
    let unit = Integer::from(Integer::u_pow_u(10, following));
    let dividend = times(&residual, unit.clone())?;
    let divisor = times(&root, (2 * factor).into())?;
    let (estimate, remainder) = checks.div_rem(Site::Division, &dividend, 0, &divisor, None)?;
    let square = Integer::from(estimate.value() * factor).square();
    let is_too_large = square > *times(&remainder, unit.clone())?.value();
    let next = estimate.into_value() - u32::from(is_too_large);
    Ok((next < unit).then(|| format!("{:0>1$}", next.to_string(), following as usize)))
}

/// Returns the integer that the decimals form. Reports progress up to `to_permille`.
pub(super) fn to_integer(
    mut decimals: DecimalWords,
    to_permille: u16,
    checks: &ResidueChecks<'_>,
) -> Result<CheckedInt, Interrupted> {
    let count = decimals.count;
    let (whole, rest) = decimals.words_mut().split_at(shift(count / WORD_DECIMALS));
    let levels = whole.len().div_ceil(LEAF_WORDS_MAX).next_power_of_two().ilog2();
    let leaf_words = whole.len().div_ceil(1 << levels);
    let mut powers: Vec<LevelPower> = Vec::new();
    for level in 0..levels as usize {
        let value = match powers.last() {
            Some(power) => checks.square(SITE, &power.value)?,
            None => checks.power_of_five(leaf_words as u64 * WORD_DECIMALS)?,
        };
        let is_top = level + TOP_LEVELS >= levels as usize;
        let transform =
            (!is_top).then(|| product::transformed(checks.control(), value.value(), leaf_words << level));
        powers.push(LevelPower { value, transform: transform.flatten(), is_top });
    }
    let progress = PhaseProgress::tree(checks.control(), 1 << levels, 0, to_permille);
    let integer = BlockJoiner { checks, leaf_words, progress }.block(whole, &powers)?;
    let scale = 10_u64.pow((count % WORD_DECIMALS) as u32);
    let last = rest.first().map_or(0, |word| word / (WORD_BASE / scale));
    drop((decimals, powers));
    checks.release_if_huge(integer.bits());
    let scaled = checks.product(SITE, &integer, &checks.wrap(scale))?;
    drop(integer);
    checks.sum(SITE, &scaled, &checks.wrap(last))
}

/// The power of five by which the high blocks of one level are multiplied.
struct LevelPower {
    value: CheckedInt,
    transform: Option<TransformedFactor>,
    is_top: bool,
}

struct BlockJoiner<'j, 'c> {
    checks: &'j ResidueChecks<'c>,
    leaf_words: usize,
    progress: PhaseProgress<'c>,
}

impl BlockJoiner<'_, '_> {
    /// Converts a block of at most `leaf_words 2^level` words, where `powers` has one entry for each level.
    fn block(&self, words: &[u64], powers: &[LevelPower]) -> Result<CheckedInt, Interrupted> {
        let Some((power, below)) = powers.split_last() else { return self.leaf(words) };
        let low_words = self.leaf_words << below.len();
        let (high, low) = words.split_at(words.len().saturating_sub(low_words));
        let high = || self.block(high, below);
        let low = || self.block(low, below);
        let is_long = power.is_top && self.checks.is_long(power.value.bits());
        let (high, low) = join_if(words.len() >= PARALLEL_WORDS && !is_long, high, low);
        let high =
            self.checks.product_with_transformed(SITE, &high?, &power.value, power.transform.as_ref())?;
        let joined = self.checks.shifted_sum(SITE, &high, low_words as u64 * WORD_DECIMALS, &low?)?;
        self.progress.merged(1 << powers.len())?;
        Ok(joined)
    }

    fn leaf(&self, words: &[u64]) -> Result<CheckedInt, Interrupted> {
        let prime = self.checks.prime();
        let base = prime.montgomery_form(WORD_BASE);
        let form = words
            .iter()
            .fold(0, |form, word| prime.add(prime.product(form, base), prime.montgomery_form(*word)));
        let convert = |_| {
            let zero = Integer::with_capacity(64 * words.len() + 64);
            words.iter().fold(zero, |value, word| value * WORD_BASE + *word)
        };
        let value = self.checks.compute_checked(SITE, form, convert)?;
        self.progress.merged(1)?;
        Ok(value)
    }
}
