//! Computes the operators, square roots, digit sums and the combinatorial functions on words.

use expression::BinaryOperator;

/// Applies `operator`. `/` returns `None` if it leaves a remainder.
#[inline]
#[must_use]
pub fn binary(operator: BinaryOperator, left: i128, right: i128) -> Option<i128> {
    match operator {
        BinaryOperator::Add => left.checked_add(right),
        BinaryOperator::Subtract => left.checked_sub(right),
        BinaryOperator::Multiply => match (i64::try_from(left), i64::try_from(right)) {
            // One instruction, which cannot overflow.
            (Ok(left), Ok(right)) => Some(i128::from(left) * i128::from(right)),
            _ => left.checked_mul(right),
        },
        BinaryOperator::Divide => {
            let (quotient, remainder) = divide_floor(left, right)?;
            (remainder == 0).then_some(quotient)
        }
        BinaryOperator::FloorDivide => divide_floor(left, right).map(|(quotient, _)| quotient),
        BinaryOperator::Modulo => divide_floor(left, right).map(|(_, remainder)| remainder),
        BinaryOperator::Power => left.checked_pow(u32::try_from(right).ok()?),
    }
}

/// Returns the quotient rounded down and the remainder with the sign of the divisor.
#[inline]
fn divide_floor(left: i128, right: i128) -> Option<(i128, i128)> {
    if let (Ok(left), Ok(right)) = (u64::try_from(left), u64::try_from(right)) {
        return Some((i128::from(left.checked_div(right)?), i128::from(left % right)));
    }
    let quotient = left.checked_div(right)?;
    let remainder = left - quotient * right;
    let is_above = remainder != 0 && (remainder < 0) != (right < 0);
    Some(if is_above { (quotient - 1, remainder + right) } else { (quotient, remainder) })
}

/// Returns the square root, rounded down.
#[inline]
#[expect(
    clippy::cast_possible_truncation,
    clippy::cast_precision_loss,
    clippy::cast_sign_loss,
    reason = "the estimate is corrected"
)]
pub(super) fn isqrt_u64(n: u64) -> u64 {
    // Two roundings to 53 bits move a root below 2^32 by less than 2^-20, so the estimate is off by at most 1.
    let root = u64::from((n as f64).sqrt() as u32);
    match n.checked_sub(root * root) {
        Some(excess) => root + u64::from(excess > 2 * root),
        None => root - 1,
    }
}

pub(super) fn isqrt(n: i128) -> Option<i128> {
    match u64::try_from(n) {
        Ok(n) => Some(isqrt_u64(n).into()),
        Err(_) => n.checked_isqrt(),
    }
}

/// It costs [`IS_SQUARE_UNITS`](super::IS_SQUARE_UNITS).
#[must_use]
pub fn is_square(value: i128) -> bool {
    isqrt(value).is_some_and(|root| root * root == value)
}

/// Returns the sum of the decimal digits.
#[inline]
fn digit_sum_u64(mut n: u64) -> u32 {
    static OF_THREE_DIGITS: [u8; 1000] = {
        let mut sums = [0; 1000];
        let mut n = 1;
        while n < sums.len() {
            sums[n] = if n % 10 == 0 { sums[n / 10] } else { sums[n - 1] + 1 };
            n += 1;
        }
        sums
    };
    let mut sum = 0;
    while n > 0 {
        sum += u32::from(OF_THREE_DIGITS[(n % 1000) as usize]);
        n /= 1000;
    }
    sum
}

pub(super) fn digit_sum(n: u128) -> u32 {
    const WORD_OF_DIGITS: u128 = 10_u128.pow(19);
    match u64::try_from(n) {
        Ok(n) => digit_sum_u64(n),
        Err(_) => digit_sum(n / WORD_OF_DIGITS) + digit_sum(n % WORD_OF_DIGITS),
    }
}

/// The base must be at least 2.
pub(super) fn digit_sum_in(mut n: u128, base: u128) -> u128 {
    if base == 2 {
        return n.count_ones().into();
    }
    let mut sum = 0;
    while n > 0 {
        let (quotient, digit) = divide(n, base);
        sum += digit;
        n = quotient;
    }
    sum
}

/// Returns how often `base`, which must be at least 2, divides `n`. Returns `None` for 0.
pub(super) fn valuation(mut n: u128, base: u128) -> Option<u32> {
    if n == 0 {
        return None;
    }
    if base == 2 {
        return Some(n.trailing_zeros());
    }
    let mut exponent = 0;
    while let (quotient, 0) = divide(n, base) {
        n = quotient;
        exponent += 1;
    }
    Some(exponent)
}

/// Returns the quotient and the remainder, by the faster division where both operands fit 64 bits.
#[inline]
fn divide(n: u128, divisor: u128) -> (u128, u128) {
    match (u64::try_from(n), u64::try_from(divisor)) {
        (Ok(n), Ok(divisor)) => ((n / divisor).into(), (n % divisor).into()),
        _ => (n / divisor, n % divisor),
    }
}

pub(super) fn factorial(n: i128) -> Option<i128> {
    (1..=u8::try_from(n).ok()?).try_fold(1_i128, |product, factor| product.checked_mul(i128::from(factor)))
}

pub(super) fn fibonacci(n: i128) -> Option<i128> {
    let mut value = 0_i128;
    let mut next = 1_i128;
    for _ in 0..u8::try_from(n).ok()? {
        let sum = value.checked_add(next)?;
        value = next;
        next = sum;
    }
    Some(value)
}

/// Returns `None` also where the result fits, but not its product with the last divisor.
pub(super) fn binomial(n: u64, k: u64) -> Option<i128> {
    if k > n {
        return Some(0);
    }
    // C(n, j) is at least 2^j for j up to n / 2, so an overflow ends a long loop.
    (0..k.min(n - k)).try_fold(1_i128, |product, index| {
        // A product of j consecutive integers is divisible by j!, so every division is exact.
        let product = product.checked_mul(i128::from(n - index))?;
        divide_floor(product, i128::from(index + 1)).map(|(quotient, _)| quotient)
    })
}
