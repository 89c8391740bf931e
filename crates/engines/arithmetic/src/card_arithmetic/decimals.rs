//! Changes a fraction on a card to base ten, level by level.
//!
//! A *block* of 2h decimals is a fraction. Its top half is the block of its first h decimals, and the fractional part of
//! its product by `10^h` is that of the others (Bernstein, "Scaled remainder trees", 2004). Each level rounds down by less
//! than an ulp, modulo 1, and an error does not grow in ulps.
//!
//! So a block of the lowest level comes out 1 too small at worst, if zeros follow it. It has one more *group* of nine
//! decimals than it needs. That group is then all nines, where the next block begins with zeros, and the host adds the 1.

use rug::Integer;

use crate::{
    card::{CardError, CardProgress, CardWorkspace, LongBatch, words_for_bits},
    control::Control,
    decimal_digits::{LOG2_5, LOG2_10, digits_to_bits, eight_decimals},
    parallel::for_each_chunk,
    product::{MulBackend, limbs::signed, square},
};

const GROUP_DIGITS: usize = 9;
const GROUP_MAX: u32 = 999_999_999;
/// With this length, the products of every level nearly fill their transforms.
const BLOCK_GROUPS: usize = 26;
const BLOCK_DIGITS: u64 = (BLOCK_GROUPS * GROUP_DIGITS) as u64;
/// A block of the lowest level has 56 bits below its additional group.
const BLOCK_WORDS: u64 = 27;
/// The CPU computes powers of five up to this exponent. Their products would leave most of a card idle.
const HOST_EXPONENT_MAX: u64 = 1 << 18;
/// One thread turns this many blocks into text at a time.
const CHUNK_BLOCKS: usize = 512;

/// Queues `5^exponent`.
///
/// # Errors
/// [`CardError::NoRoom`].
pub fn power_of_five(workspace: &CardWorkspace, exponent: u64) -> Result<LongBatch, CardError> {
    if exponent <= HOST_EXPONENT_MAX {
        return LongBatch::of(workspace, &[&power_on_host(exponent)]);
    }
    let root = power_of_five(workspace, exponent / 2)?;
    let square = root.product(&root, power_words(exponent))?;
    if exponent.is_multiple_of(2) {
        return Ok(square);
    }
    LongBatch::sum(&[square.shifted(2), square.shifted(0)], square.words())
}

fn power_on_host(exponent: u64) -> Integer {
    if exponent == 0 {
        return 1.into();
    }
    square_on_host(&power_on_host(exponent / 2)) * if exponent.is_multiple_of(2) { 1 } else { 5 }
}

fn square_on_host(number: &Integer) -> Integer {
    square(number, MulBackend::Fast(&Control::default()))
}

fn power_words(exponent: u64) -> u64 {
    words_for_bits(digits_to_bits(exponent, LOG2_5))
}

/// Fills `places` with the first decimals of `fraction / 2^point`, which lies in `[0, 1)`.
///
/// `has_small_rest` says whether less than half a unit of the last place follows them. The fraction is then raised by
/// a sixteenth to a quarter of that unit, so that rounding down cannot change the last place.
///
/// # Errors
/// [`CardError::Wrong`] if a group is no number of nine decimals, or another [`CardError`] of the card.
pub fn write_decimals(
    fraction: &LongBatch,
    point: u64,
    has_small_rest: bool,
    places: &mut [u8],
    progress: CardProgress<'_>,
) -> Result<(), CardError> {
    let digits = places.len() as u64;
    if digits == 0 {
        return Ok(());
    }
    let workspace = fraction.workspace();
    let raise = LongBatch::of(workspace, &[&Integer::from(has_small_rest)])?;
    let mut levels: Vec<DecimalLevel> = Vec::new();
    let mut bits = 32 * BLOCK_WORDS;
    let mut host_power = power_on_host(BLOCK_DIGITS / 2);
    while BLOCK_DIGITS << levels.len() < digits {
        let digits = BLOCK_DIGITS << levels.len();
        let power = if let Some(below) = levels.last().filter(|_| digits > HOST_EXPONENT_MAX) {
            below.power.product(&below.power, power_words(digits))?
        } else {
            host_power = square_on_host(&host_power);
            LongBatch::of(workspace, &[&host_power])?
        };
        levels.push(DecimalLevel { digits, bits, power });
        bits += digits_to_bits(digits, LOG2_10);
    }
    let quarter_unit = signed(bits) - signed(digits_to_bits(digits, LOG2_10)) - 2;
    let addends = [fraction.shifted(signed(bits) - signed(point)), raise.shifted(quarter_unit)];
    let mut blocks = LongBatch::sum(&addends, bits.div_ceil(32))?;
    while let Some(level) = levels.pop() {
        blocks = level.halves(&blocks, bits, digits.div_ceil(level.digits))?;
        bits = level.bits;
    }
    let groups = blocks.into_decimals(BLOCK_GROUPS as u64 + 1)?;
    workspace.begin();
    // The system maps the pages of the text while the card works.
    for_each_chunk(places, CHUNK_BLOCKS * BLOCK_GROUPS * GROUP_DIGITS, &|_, chunk| chunk.fill(b'0'));
    write_groups(&mut LongBatch::read_words(&[groups], progress)?[0], places)
}

/// The blocks of one level.
struct DecimalLevel {
    digits: u64,
    /// The position of the point. The bits above it mean nothing.
    bits: u64,
    /// `5^digits`.
    power: LongBatch,
}

impl DecimalLevel {
    /// Returns the first `count` halves of the blocks of the level above, which have `bits` bits.
    fn halves(&self, blocks: &LongBatch, bits: u64, count: u64) -> Result<LongBatch, CardError> {
        let point = bits - self.digits;
        let scaled = blocks.numbers(0..count / 2, 1).product(&self.power.repeated(), point.div_ceil(32))?;
        let halves = LongBatch::unwritten(blocks.workspace(), count, self.bits.div_ceil(32))?;
        LongBatch::write_sums(&[
            (&halves.numbers(0..count, 2), &[blocks.shifted(-signed(bits - self.bits))]),
            (&halves.numbers(1..count, 2), &[scaled.shifted(-signed(point - self.bits))]),
        ]);
        Ok(halves)
    }
}

/// Corrects the blocks from the last to the first, and writes them as text.
fn write_groups(groups: &mut [u32], places: &mut [u8]) -> Result<(), CardError> {
    if groups.iter().copied().max() > Some(GROUP_MAX) {
        return Err(CardError::Wrong);
    }
    let (blocks, _) = groups.as_chunks_mut::<{ BLOCK_GROUPS + 1 }>();
    let mut is_before_zeros = false;
    for [block @ .., additional] in blocks.iter_mut().rev() {
        if is_before_zeros && *additional == GROUP_MAX {
            increment(block);
        }
        is_before_zeros = block[0] == 0;
    }
    for_each_chunk(places, CHUNK_BLOCKS * BLOCK_GROUPS * GROUP_DIGITS, &|index, chunk| {
        for (block, places) in
            blocks[index * CHUNK_BLOCKS..].iter().zip(chunk.chunks_mut(BLOCK_GROUPS * GROUP_DIGITS))
        {
            write_block(block, places);
        }
    });
    Ok(())
}

fn write_block(groups: &[u32], places: &mut [u8]) {
    let mut text = [[0; GROUP_DIGITS]; BLOCK_GROUPS];
    for ([first, others @ ..], group) in text.iter_mut().zip(groups) {
        *first = b'0' + (*group / 100_000_000).to_le_bytes()[0];
        *others = eight_decimals((*group).into());
    }
    places.copy_from_slice(&text.as_flattened()[..places.len()]);
}

fn increment(groups: &mut [u32]) {
    for group in groups.iter_mut().rev() {
        *group = (*group + 1) % (GROUP_MAX + 1);
        if *group != 0 {
            return;
        }
    }
}
