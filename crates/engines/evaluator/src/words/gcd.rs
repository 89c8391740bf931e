//! Computes greatest common divisors and Jacobi symbols by the binary method: subtract the smaller of two odd numbers
//! from the larger, and drop the factors 2 of the difference. One division comes first, in case the sizes differ.

#[inline]
pub(super) fn gcd_u64(a: u64, b: u64) -> u64 {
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

pub(super) fn gcd_u128(mut a: u128, mut b: u128) -> u128 {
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

/// Returns the Jacobi symbol (a/n). `n` must be odd.
#[inline]
fn jacobi_u64(mut a: u64, mut n: u64) -> i32 {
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

/// Extends the Jacobi symbol: (a/2) is (2/a) for an odd a, (a/-1) is the sign of a, and (a/0) is 1 for a = 1 and a = -1.
pub(super) fn kronecker(a: i128, n: i128) -> Option<i32> {
    if n == 0 || (a | n) & 1 == 0 {
        return Some((a.unsigned_abs() == 1).into());
    }
    let twos = n.trailing_zeros();
    let is_negative = twos_change_sign(twos, a.cast_unsigned()) ^ (a < 0 && n < 0);
    jacobi(a, (n >> twos).abs()).map(|symbol| if is_negative { -symbol } else { symbol })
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
