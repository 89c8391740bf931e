//! Implements the linear passes over long integers on all threads: sums, shifts, copies and products with a word.
//!
//! Each of them is a sum of [`Addend`]s. A thread computes a chunk of that sum as if no carry came in. The carries
//! between chunks are added afterwards, and nearly always end in the first limb.

use std::{
    mem::MaybeUninit,
    sync::{Mutex, PoisonError},
};

use gmp_mpfr_sys::gmp;
use rug::{Assign, Integer};

use super::{
    MulBackend,
    limbs::{self, bits, shift, signed, with_room},
};
use crate::parallel::{count_pass, for_each_chunk};

static ZERO: Integer = Integer::new();
/// At the ends of a range, up to this many limbs are moved one by one.
const EDGE_WORDS_MAX: usize = 4;

/// A range of an integer's bits, moved and multiplied by a word. The range is taken of the magnitude, and has the
/// sign of the integer.
#[derive(Clone, Copy)]
pub struct Addend<'n> {
    number: &'n Integer,
    /// Only the bits below this one count.
    end: u64,
    /// The shift. Bits that it moves below the point are dropped.
    up: i64,
    times: u64,
    is_negative: bool,
}

impl<'n> Addend<'n> {
    #[inline]
    pub fn of(number: &'n Integer) -> Self {
        Self { number, end: bits(number), up: 0, times: 1, is_negative: *number < 0 }
    }

    pub(crate) fn power_of_two(exponent: u64) -> Self {
        Self::of(Integer::ONE).up(exponent)
    }

    /// Consecutive shifts add up, and only their sum drops bits.
    #[must_use]
    #[inline]
    pub fn up(self, count: u64) -> Self {
        Self { up: self.up + signed(count), ..self }
    }

    #[must_use]
    #[inline]
    pub fn down(self, count: u64) -> Self {
        Self { up: self.up - signed(count), ..self }
    }

    /// Drops the bits that the shifts so far have moved to `position` or above.
    #[must_use]
    #[inline]
    pub fn below(self, position: u64) -> Self {
        Self { end: self.end.min(position.saturating_add_signed(-self.up)), ..self }
    }

    /// The factor is applied last, after all shifts.
    pub(crate) fn times(self, word: u64) -> Self {
        Self { times: word, ..self }
    }

    #[must_use]
    #[inline]
    pub fn negated_if(self, negates: bool) -> Self {
        Self { is_negative: self.is_negative ^ negates, ..self }
    }

    pub(crate) fn negated(self) -> Self {
        self.negated_if(true)
    }

    /// An upper bound on the bit length of the magnitude.
    pub(crate) fn bits_max(&self) -> u64 {
        let factor_bits = self.times.saturating_sub(1).bit_width();
        if self.end == 0 { 0 } else { self.end.saturating_add_signed(self.up) + u64::from(factor_bits) }
    }

    /// The bytes of the range that reach the `words` lowest limbs of a sum.
    fn read_bytes(&self, words: usize) -> usize {
        let top = self.end.saturating_add_signed(self.up).min(64 * words as u64);
        shift(top.saturating_sub(self.up.max(0).unsigned_abs()) / 8)
    }

    /// Computes this addend with GMP.
    fn assign_to(&self, value: &mut Integer) {
        let limbs = self.number.as_limbs();
        let kept = limbs::view(&limbs[..shift(self.end.div_ceil(64))]);
        let count = shift(self.up.unsigned_abs());
        if self.up >= 0 {
            value.assign(&*kept << count);
        } else {
            value.assign(&*kept >> count);
        }
        limbs::keep_bits(value, self.end.saturating_add_signed(self.up));
        if self.times != 1 {
            *value *= self.times;
        }
        if self.is_negative {
            rug::ops::NegAssign::neg_assign(value);
        }
    }

    fn is_whole(&self) -> bool {
        self.up == 0 && self.times == 1 && self.end == bits(self.number)
    }

    /// Adds the limbs of this addend from `first` on to `chunk`, and returns the carry out. `moved` is scratch space.
    fn add_to(&self, chunk: &mut [u64], first: usize, moved: &mut Vec<u64>) -> i128 {
        let source = match self.source(first, chunk.len()) {
            ChunkSource::Outside => return 0,
            ChunkSource::Inside { limbs, down: 0 } => &limbs[..chunk.len()],
            _ => {
                moved.reserve(chunk.len());
                self.write_to(&mut moved.spare_capacity_mut()[..chunk.len()], first)
            }
        };
        let carry = i128::from(add_multiple(chunk, source, self.times, self.is_negative));
        if self.is_negative { -carry } else { carry }
    }

    /// Writes the limbs of the moved range from `first` on, without its factor and sign.
    fn write_to<'c>(&self, chunk: &'c mut [MaybeUninit<u64>], first: usize) -> &'c mut [u64] {
        let length = chunk.len();
        match self.source(first, length) {
            ChunkSource::Outside => chunk.fill(MaybeUninit::new(0)),
            ChunkSource::Inside { limbs, down: 0 } => return chunk.write_copy_of_slice(&limbs[..length]),
            ChunkSource::Inside { limbs, down } => {
                // SAFETY: the chunk has `length` limbs and the source one more, they do not overlap, and the shift is
                // from 1 to 63.
                unsafe {
                    gmp::mpn_rshift(chunk.as_mut_ptr().cast(), limbs.as_ptr(), limb_count(length), down)
                };
                chunk[length - 1].write(funnel(limbs[length - 1], limbs[length], down));
            }
            ChunkSource::Edge { .. } if length > EDGE_WORDS_MAX => {
                let (low, high) = chunk.split_at_mut(length / 2);
                self.write_to(low, first);
                self.write_to(high, first + length / 2);
            }
            ChunkSource::Edge { start, down } => {
                for (word, index) in chunk.iter_mut().zip(start..) {
                    word.write(funnel(self.limb(index), self.limb(index + 1), down));
                }
            }
        }
        // SAFETY: every arm has initialized the whole chunk.
        unsafe { chunk.assume_init_mut() }
    }

    /// Finds the bits that are moved to the `length` limbs from `first` on.
    fn source(&self, first: usize, length: usize) -> ChunkSource<'n> {
        let from = signed(64 * first as u64) - self.up;
        if self.end == 0 || from >= signed(self.end) || from + signed(64 * length as u64) <= 0 {
            return ChunkSource::Outside;
        }
        let start = from.div_euclid(64);
        let down = u32::try_from(from.rem_euclid(64)).expect("it is below 64");
        let whole = &self.number.as_limbs()[..shift(self.end / 64)];
        match usize::try_from(start).ok().and_then(|start| whole.get(start..)?.get(..=length)) {
            Some(limbs) => ChunkSource::Inside { limbs, down },
            None => ChunkSource::Edge { start, down },
        }
    }

    /// A limb of the range before it is moved, or zero outside it.
    fn limb(&self, index: i64) -> u64 {
        let Ok(index) = u64::try_from(index) else { return 0 };
        let limb = self.number.as_limbs().get(shift(index)).copied().unwrap_or(0);
        match self.end.saturating_sub(64 * index) {
            kept @ ..64 => limb & ((1 << kept) - 1),
            _ => limb,
        }
    }
}

/// Where a chunk's bits lie relative to an addend's range. They begin `down` bits into a limb.
enum ChunkSource<'n> {
    Outside,
    /// `limbs` has one more than the chunk.
    Inside {
        limbs: &'n [u64],
        down: u32,
    },
    /// `start` is the index of the first limb, which may be negative.
    Edge {
        start: i64,
        down: u32,
    },
}

/// The 64 bits of two limbs from bit `down` on.
fn funnel(low: u64, high: u64, down: u32) -> u64 {
    low >> down | high << 1 << (63 - down)
}

fn limb_count(length: usize) -> gmp::size_t {
    length.try_into().expect("a chunk is short")
}

/// Adds or subtracts `source times`, and returns the carry or the borrow.
fn add_multiple(chunk: &mut [u64], source: &[u64], times: u64, subtracts: bool) -> u64 {
    assert!(chunk.len() == source.len() && !chunk.is_empty());
    let length = limb_count(chunk.len());
    let to = chunk.as_mut_ptr();
    let from = source.as_ptr();
    // SAFETY: both slices have `length` limbs, at least one, and do not overlap. GMP allows a sum in place.
    unsafe {
        match (times, subtracts) {
            (1, false) => gmp::mpn_add_n(to, to, from, length),
            (1, true) => gmp::mpn_sub_n(to, to, from, length),
            (_, false) => gmp::mpn_addmul_1(to, from, length, times),
            (_, true) => gmp::mpn_submul_1(to, from, length, times),
        }
    }
}

pub fn sum(addends: &[Addend<'_>], backend: MulBackend<'_>) -> Integer {
    let longest = addends.iter().max_by_key(|addend| addend.bits_max());
    let bits_max = longest.map_or(0, Addend::bits_max) + addends.len() as u64;
    let words = shift(bits_max.div_ceil(64));
    let Some(chunk_words) = backend.chunk_words().filter(|chunk_words| words > *chunk_words) else {
        return sum_by_gmp(addends, words);
    };
    // The longest addend nearly always has the sign of the sum.
    let mut is_negative = longest.is_some_and(|longest| longest.is_negative);
    let mut magnitude = wrapping_sum(addends, is_negative, words, chunk_words);
    if magnitude.carry < 0 {
        is_negative = !is_negative;
        drop(magnitude);
        magnitude = wrapping_sum(addends, is_negative, words, chunk_words);
    }
    if is_negative { -magnitude.low } else { magnitude.low }
}

fn sum_by_gmp(addends: &[Addend<'_>], words: usize) -> Integer {
    let mut total = with_room(words + 1);
    let Some((first, others)) = addends.split_first() else { return total };
    first.assign_to(&mut total);
    let mut value = Integer::new();
    for addend in others {
        let number = if addend.is_whole() {
            addend.number
        } else {
            addend.assign_to(&mut value);
            &value
        };
        if (*number < 0) == addend.is_negative {
            total += number;
        } else {
            total -= number;
        }
    }
    total
}

/// A number `low + carry 2^(64 words)`.
pub(super) struct WrappedSum {
    pub(super) low: Integer,
    pub(super) carry: i128,
}

/// Sums the lowest `words` limbs of each addend, taken before its factor. Negates the sum if `negates` is set.
pub(super) fn wrapping_sum(
    addends: &[Addend<'_>],
    negates: bool,
    words: usize,
    chunk_words: usize,
) -> WrappedSum {
    let mut addends: Vec<Addend<'_>> = addends.iter().map(|addend| addend.negated_if(negates)).collect();
    // The first addend is written instead of added, if its sign and factor allow it.
    addends.sort_by_key(|addend| (addend.is_negative || addend.times != 1, u64::MAX - addend.end));
    let read_bytes: usize = addends.iter().map(|addend| addend.read_bytes(words)).sum();
    count_pass(read_bytes + 8 * words, read_bytes + 8 * words);
    let write = |limbs: &mut [MaybeUninit<u64>]| {
        let carries = Mutex::new(vec![0; words.div_ceil(chunk_words)]);
        for_each_chunk(limbs, chunk_words, &|index, chunk| {
            let carry = sum_chunk(&addends, index * chunk_words, chunk);
            carries.lock().unwrap_or_else(PoisonError::into_inner)[index] = carry;
        });
        // SAFETY: `sum_chunk` has initialized every chunk.
        let chunks = unsafe { limbs.assume_init_mut() }.chunks_mut(chunk_words);
        let carries = carries.into_inner().unwrap_or_else(PoisonError::into_inner);
        Some(chunks.zip(carries).fold(0, |carry, (chunk, own)| own + add_carry(chunk, carry)))
    };
    // SAFETY: `write` initializes all limbs.
    let (low, carry) =
        unsafe { limbs::build(words, words, write) }.expect("GMP counts the limbs of every number");
    WrappedSum { low, carry }
}

/// Initializes the limbs of the sum from `first` on, and returns the carry out.
fn sum_chunk(addends: &[Addend<'_>], first: usize, chunk: &mut [MaybeUninit<u64>]) -> i128 {
    let (chunk, added) = match addends {
        [written @ Addend { times: 1, is_negative: false, .. }, added @ ..] => {
            (written.write_to(chunk, first), added)
        }
        _ => (Addend::of(&ZERO).write_to(chunk, first), addends),
    };
    let mut moved = Vec::new();
    added.iter().map(|addend| addend.add_to(chunk, first, &mut moved)).sum()
}

/// Adds a signed carry to a number, and returns the carry out.
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "a limb takes the low bits of the sum"
)]
fn add_carry(limbs: &mut [u64], mut carry: i128) -> i128 {
    for limb in limbs {
        if carry == 0 {
            break;
        }
        carry += i128::from(*limb);
        *limb = carry as u64;
        carry >>= 64;
    }
    carry
}

/// `floor(a / 2^cut)`.
pub fn shifted_down(a: &Integer, cut: u64, backend: MulBackend<'_>) -> Integer {
    let toward_zero = sum(&[Addend::of(a).down(cut)], backend);
    if *a < 0 && !limbs::is_multiple(a, cut) { toward_zero - 1_u32 } else { toward_zero }
}

/// `a` modulo `2^count`, which is not negative.
pub fn low_bits(a: &Integer, count: u64, backend: MulBackend<'_>) -> Integer {
    let low = Addend::of(a).below(count);
    if *a < 0 && !limbs::is_multiple(a, count) {
        sum(&[Addend::power_of_two(count), low], backend)
    } else {
        sum(&[low], backend)
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rug::integer::Order;

    use super::*;
    use crate::control::Control;

    /// Generates runs of all-ones, zero and random limbs, so that carries cross chunks.
    fn number() -> impl Strategy<Value = Integer> {
        let run = (prop_oneof![Just(u64::MAX), Just(0), any::<u64>()], 1_usize..20);
        (prop::collection::vec(run, 0..6), any::<bool>()).prop_map(|(runs, is_negative)| {
            let limbs: Vec<u64> =
                runs.iter().flat_map(|(limb, count)| std::iter::repeat_n(*limb, *count)).collect();
            Integer::from_digits(&limbs, Order::Lsf) * if is_negative { -1 } else { 1 }
        })
    }

    fn count() -> impl Strategy<Value = u32> {
        prop_oneof![Just(0), (0_u32..40).prop_map(|limbs| 64 * limbs), 0_u32..3_000]
    }

    fn with_both_backends(test: impl Fn(MulBackend<'_>)) {
        let control = Control::default();
        control.lower_thresholds();
        test(MulBackend::Fast(&control));
        test(MulBackend::Gmp);
    }

    proptest! {
        #![proptest_config(test_scale::property(2_000))]

        #[test]
        fn sums_of_addends_follow_their_definition(
            parts in prop::collection::vec(
                (number(), [count(), count(), count()], prop_oneof![Just(1), Just(u64::MAX), any::<u64>()], any::<[bool; 2]>()),
                0..4,
            ),
        ) {
            let mut expected = Integer::new();
            let mut addends = Vec::new();
            for (number, [up, below, down], times, [is_cut, negates]) in &parts {
                let below = if *is_cut { *below } else { 1 << 20 };
                let magnitude = ((number.clone().abs() << up).keep_bits(below) >> down) * times;
                expected += if (*number < 0) == *negates { magnitude } else { -magnitude };
                let moved = Addend::of(number).up((*up).into()).below(below.into()).down((*down).into());
                addends.push(moved.times(*times).negated_if(*negates));
            }
            with_both_backends(|backend| assert_eq!(sum(&addends, backend), expected));
        }

        #[test]
        fn near_numbers_are_subtracted_exactly(a in number(), off in -2..=2) {
            let b = Integer::from(&a + off);
            with_both_backends(|backend| assert_eq!(sum(&[Addend::of(&b), Addend::of(&a).negated()], backend), off));
        }

        #[test]
        fn cuts_round_down(a in number(), cut in count()) {
            with_both_backends(|backend| {
                assert_eq!(shifted_down(&a, cut.into(), backend), a.clone() >> cut);
                assert_eq!(low_bits(&a, cut.into(), backend), a.clone().keep_bits(cut));
            });
        }
    }
}
