//! Computes greatest common divisors and Jacobi symbols by the binary method: subtract the smaller of two odd numbers
//! from the larger, and drop the factors 2 of the difference. One division comes first, in case the sizes differ.

/// The number of pairs that [`gcd_each`] reduces together: enough for four AVX2 registers.
#[cfg(target_arch = "x86_64")]
const PAIRS: usize = 32;

#[inline]
#[must_use]
pub fn gcd_u32(a: u32, b: u32) -> u32 {
    // The divisor is at most the larger argument.
    u32::try_from(gcd_u64(a.into(), b.into())).unwrap_or_default()
}

#[inline]
#[must_use]
pub fn gcd_u64(a: u64, b: u64) -> u64 {
    let smaller = a.min(b);
    let Some(rest) = a.max(b).checked_rem(smaller) else { return a | b };
    if rest == 0 { smaller } else { binary_gcd(smaller, rest) }
}

/// Neither argument may be 0.
#[inline]
fn binary_gcd(mut a: u64, mut b: u64) -> u64 {
    let common_twos = (a | b).trailing_zeros();
    a >>= a.trailing_zeros();
    b >>= b.trailing_zeros();
    while a != b {
        // A difference has as many factors 2 as its negative, so the count need not wait for the comparison.
        let twos = a.wrapping_sub(b).trailing_zeros();
        let difference = a.abs_diff(b);
        a = a.min(b);
        b = difference >> twos;
    }
    a << common_twos
}

#[must_use]
pub fn gcd_u128(mut a: u128, mut b: u128) -> u128 {
    loop {
        if let (Ok(a), Ok(b)) = (u64::try_from(a), u64::try_from(b)) {
            return gcd_u64(a, b).into();
        }
        let Some(rest) = a.checked_rem(b) else { return a };
        a = b;
        b = rest;
    }
}

pub(super) fn lcm(a: u128, b: u128) -> Option<u128> {
    // The divisor is 0 only if both arguments are.
    a.checked_div(gcd_u128(a, b)).map_or(Some(0), |factor| factor.checked_mul(b))
}

/// Writes the greatest common divisor of each pair. The slices must have the same length.
pub fn gcd_each(left: &[u64], right: &[u64], results: &mut [u64]) {
    assert!(left.len() == results.len() && right.len() == results.len());
    #[cfg(target_arch = "x86_64")]
    if is_x86_feature_detected!("avx2") {
        // SAFETY: the processor has AVX2.
        return unsafe { gcd_each_avx2(left, right, results) };
    }
    for (result, (a, b)) in results.iter_mut().zip(left.iter().zip(right)) {
        *result = gcd_u64(*a, *b);
    }
}

/// Reduces in vectors the pairs that fit 32 bits, if need be after one division.
#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2")]
#[expect(clippy::cast_possible_truncation, reason = "the results for larger pairs are replaced")]
fn gcd_each_avx2(left: &[u64], right: &[u64], results: &mut [u64]) {
    for (results, (left, right)) in results.chunks_mut(PAIRS).zip(left.chunks(PAIRS).zip(right.chunks(PAIRS)))
    {
        let mut a = [0; PAIRS];
        let mut b = [0; PAIRS];
        let mut all_bits = 0;
        for (narrow, values) in [(&mut a, left), (&mut b, right)] {
            for (narrow, value) in narrow.iter_mut().zip(values) {
                *narrow = *value as u32;
                all_bits |= value;
            }
        }
        let mut wide_pairs = 0_u32;
        if u32::try_from(all_bits).is_err() {
            for (index, (&left, &right)) in left.iter().zip(right).enumerate() {
                let smaller = u32::try_from(left.min(right)).unwrap_or(0);
                a[index] = smaller;
                b[index] = left.max(right).checked_rem(smaller.into()).unwrap_or(0) as u32;
                wide_pairs |= u32::from(smaller == 0) << index;
            }
        }
        for (result, divisor) in results.iter_mut().zip(vector_gcds(a, b)) {
            *result = divisor.into();
        }
        while wide_pairs != 0 {
            let index = wide_pairs.trailing_zeros() as usize;
            results[index] = gcd_u64(left[index], right[index]);
            wide_pairs &= wide_pairs - 1;
        }
    }
}

/// Runs the binary method without branches, until the two numbers of every pair are equal.
#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx2")]
#[expect(clippy::cast_precision_loss, reason = "a power of two is exact")]
fn vector_gcds(mut a: [u32; PAIRS], mut b: [u32; PAIRS]) -> [u32; PAIRS] {
    // AVX2 counts no trailing zeros. The lowest set bit, as a float, has their number plus 127 as its exponent. Shifts
    // take their distance modulo 32.
    let twos = |n: u32| (((n & n.wrapping_neg()).cast_signed() as f32).to_bits() >> 23) + 1;
    let odd_part_or = |n: u32, otherwise: u32| if n == 0 { otherwise } else { n.wrapping_shr(twos(n)) };
    let mut common_twos = [0; PAIRS];
    for index in 0..PAIRS {
        let either = a[index] | b[index];
        common_twos[index] = twos(either);
        a[index] = odd_part_or(a[index], either.wrapping_shr(common_twos[index]));
        b[index] = odd_part_or(b[index], a[index]);
    }
    loop {
        let mut differences = 0;
        for index in 0..PAIRS {
            let smaller = a[index].min(b[index]);
            let difference = a[index].max(b[index]).wrapping_sub(smaller);
            a[index] = smaller;
            b[index] = odd_part_or(difference, smaller);
            differences |= difference;
        }
        if differences == 0 {
            return std::array::from_fn(|index| a[index].wrapping_shl(common_twos[index]));
        }
    }
}

/// Returns the Jacobi symbol (a/n). `n` must be odd.
#[inline]
#[must_use]
pub fn jacobi_u64(mut a: u64, mut n: u64) -> i32 {
    a %= n;
    let mut is_negative = false;
    while a != 0 {
        let twos = a.trailing_zeros();
        a >>= twos;
        is_negative ^= twos_change_sign(twos, n.into()) ^ ((a < n) & swap_changes_sign(a.into(), n.into()));
        let difference = a.abs_diff(n);
        n = n.min(a);
        a = difference;
    }
    i32::from(n == 1) * if is_negative { -1 } else { 1 }
}

/// Returns `None` unless `n` is odd and positive.
pub(super) fn jacobi(a: i128, n: i128) -> Option<i32> {
    if n % 2 != 1 {
        return None;
    }
    let mut a = a.rem_euclid(n).cast_unsigned();
    let mut n = n.cast_unsigned();
    let mut is_negative = false;
    loop {
        if let (Ok(a), Ok(n)) = (u64::try_from(a), u64::try_from(n)) {
            return Some(jacobi_u64(a, n) * if is_negative { -1 } else { 1 });
        }
        if a == 0 {
            return Some(0);
        }
        let twos = a.trailing_zeros();
        let odd = a >> twos;
        is_negative ^= twos_change_sign(twos, n) ^ swap_changes_sign(odd, n);
        a = n % odd;
        n = odd;
    }
}

/// Returns whether (2^twos / n) is -1. (2/n) is -1 for n = 3 and n = 5 modulo 8.
#[inline]
fn twos_change_sign(twos: u32, n: u128) -> bool {
    u128::from(twos) & ((n >> 1) ^ (n >> 2)) & 1 == 1
}

/// Returns whether (a/n) = -(n/a). By quadratic reciprocity that holds if both are 3 modulo 4.
#[inline]
fn swap_changes_sign(a: u128, n: u128) -> bool {
    a & n & 2 != 0
}
