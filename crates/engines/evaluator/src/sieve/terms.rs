//! Describes the terms of a window, and finds the multiples of a prime among them.
#![expect(clippy::cast_possible_truncation, reason = "an index is below a prime, or within a window")]

/// The words `first`, `first + step` and so on. All three numbers are positive.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) struct Terms {
    pub(crate) first: u64,
    pub(crate) step: u64,
    pub(crate) length: usize,
}

/// The indices `first`, `first + stride` and so on.
#[derive(Debug, Clone, Copy)]
pub(super) struct Multiples {
    pub(super) first: usize,
    pub(super) stride: usize,
}

impl Terms {
    #[inline]
    pub(crate) fn at(self, index: usize) -> u64 {
        self.first + self.step * index as u64
    }

    pub(crate) fn last(self) -> u64 {
        self.at(self.length - 1)
    }

    /// Returns whether `other` is a stretch of these terms.
    pub(crate) fn contains(self, other: Self) -> bool {
        self.step == other.step && other.last() <= self.last() && self.index_of(other.first).is_some()
    }

    pub(super) fn index_of(self, value: u64) -> Option<usize> {
        let distance = value.checked_sub(self.first).filter(|_| value <= self.last())?;
        distance.is_multiple_of(self.step).then_some((distance / self.step) as usize)
    }

    /// Replaces `listed` by the multiples of the ascending `primes`. The usual case runs on vectors.
    #[inline(always)]
    pub(super) fn list_multiples(self, primes: &[u32], listed: &mut Vec<Multiples>) {
        let before = self.first - 1;
        if self.step != 2 || !primes.first().is_some_and(|prime| suits_doubles(before, (*prime).into())) {
            listed.clear();
            return listed.extend(primes.iter().filter_map(|prime| self.multiples(*prime)));
        }
        listed.resize(primes.len(), Multiples { first: 0, stride: 0 });
        for (multiples, prime) in listed.iter_mut().zip(primes) {
            let prime = u64::from(*prime);
            let first = halved(prime - 1 - remainder_by_doubles(before, prime), prime);
            *multiples = Multiples { first: first as usize, stride: prime as usize };
        }
    }

    /// Returns the indices of the multiples of an odd prime. The first may lie beyond the window.
    #[inline]
    pub(super) fn multiples(self, prime: u32) -> Option<Multiples> {
        let prime = u64::from(prime);
        let lack = lack(self.first, prime);
        let first = match self.step {
            1 => lack,
            2 => halved(lack, prime),
            4 => halved(halved(lack, prime), prime),
            step => match if step < prime { step } else { remainder(step, prime) } {
                0 => return (lack == 0).then_some(Multiples { first: 0, stride: 1 }),
                step => remainder(lack * inverse(step as u32, prime as u32), prime),
            },
        };
        Some(Multiples { first: first as usize, stride: prime as usize })
    }
}

/// Returns the distance from a positive `value` up to the next multiple of `divisor`.
#[inline]
pub(super) fn lack(value: u64, divisor: u64) -> u64 {
    divisor - 1 - remainder(value - 1, divisor)
}

/// Divides by 2 modulo an odd prime.
#[inline]
fn halved(residue: u64, prime: u64) -> u64 {
    (residue + (residue & 1) * prime) >> 1
}

#[inline]
fn remainder(value: u64, divisor: u64) -> u64 {
    if suits_doubles(value, divisor) { remainder_by_doubles(value, divisor) } else { value % divisor }
}

#[inline]
fn suits_doubles(value: u64, divisor: u64) -> bool {
    value >> 50 < divisor && (8..1 << 52).contains(&divisor)
}

/// Returns `value % divisor`. Many processors divide doubles several times faster than words.
///
/// The quotient is below 2^50, so two roundings and the dropped bit move it by less than 1/2. The nearest integer is then
/// off by less than 1.
#[inline]
#[expect(clippy::cast_precision_loss, reason = "the error is corrected")]
fn remainder_by_doubles(value: u64, divisor: u64) -> u64 {
    /// The doubles from 2^52 to 2^53 are exactly the integers, so adding this rounds to an integer.
    const ROUNDER: f64 = (1_u64 << 52) as f64;
    let divisor = divisor.cast_signed();
    let quotient = 2.0 * (value >> 1).cast_signed() as f64 / divisor as f64;
    let nearest = ((quotient + ROUNDER).to_bits() - ROUNDER.to_bits()).cast_signed();
    let rest = value.cast_signed().wrapping_sub(nearest.wrapping_mul(divisor));
    (rest + (rest >> 63 & divisor)).cast_unsigned()
}

/// Inverts a unit by Euclid's algorithm. The cofactors alternate in sign, so only their magnitudes are kept.
fn inverse(unit: u32, modulus: u32) -> u64 {
    let mut remainders = [modulus, unit];
    let mut cofactors = [0, 1];
    let mut is_negative = false;
    while remainders[1] > 1 {
        cofactors = [cofactors[1], cofactors[0] + remainders[0] / remainders[1] * cofactors[1]];
        remainders = [remainders[1], remainders[0] % remainders[1]];
        is_negative = !is_negative;
    }
    u64::from(if is_negative { modulus - cofactors[1] } else { cofactors[1] })
}
