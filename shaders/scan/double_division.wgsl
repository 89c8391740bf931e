// Divides by a number of up to 128 bits, and computes modulo it. It uses a reciprocal: Moeller and Granlund, "Improved
// division by invariant integers" (2011), algorithms 5 and 6.

// A divisor from 1 to 2^128 - 1. `normal` is the divisor shifted left until its top bit is set, and `reciprocal` is
// floor((2^192 - 1) / normal) - 2^64.
struct DoubleDivisor {
    normal: Double,
    reciprocal: Word,
    shift: u32,
}

struct DoubleQuotient {
    quotient: Word,
    remainder: Double,
}

// Wraps on overflow.
fn double_add(a: Double, b: Double) -> Double {
    let low = word_add_carry(a.low, b.low, false);
    return Double(low.value, word_add_carry(a.high, b.high, low.carry).value);
}

// Wraps on underflow.
fn double_subtract(a: Double, b: Double) -> Double {
    let low = word_subtract_borrow(a.low, b.low, false);
    return Double(low.value, word_subtract_borrow(a.high, b.high, low.carry).value);
}

fn double_less(a: Double, b: Double) -> bool {
    return word_subtract_borrow(a.high, b.high, word_less(a.low, b.low)).carry;
}

// `count` must be below 128.
fn double_shift_right(a: Double, count: u32) -> Double {
    let words = double_select(a, Double(a.high, word(0u, 0u)), count >= 64u);
    let part = count & 63u;
    // Shift counts wrap at 64, so the carried bits are shifted in two steps.
    let carried = word_shift_left(word_shift_left(words.high, 1u), 63u - part);
    return Double(word_shift_right(words.low, part) | carried, word_shift_right(words.high, part));
}

fn double_bits(a: Double) -> u32 {
    return select(64u + word_bits(a.high), word_bits(a.low), word_is_zero(a.high));
}

fn double_bit(a: Double, position: u32) -> bool {
    return word_bit(select(a.low, a.high, position >= 64u), position & 63u);
}

fn double_divisor_of(a: Double) -> DoubleDivisor {
    let shift = (128u - double_bits(a)) & 127u;
    let normal = double_shift_left(a, shift);
    let zero = word(0u, 0u);
    let estimate = word_reciprocal(normal.high);
    let first = word_add_carry(word_multiply_low(normal.high, estimate), normal.low, false);
    let is_far = first.carry && !word_less(first.value, normal.high);
    let excess = word_add(select(zero, normal.high, first.carry), select(zero, normal.high, is_far));
    let closer = word_subtract(estimate, word(u32(first.carry) + u32(is_far), 0u));
    let product = word_multiply_wide(closer, normal.low);
    let second = word_add_carry(word_subtract(first.value, excess), product.high, false);
    let is_still_far = second.carry && !double_less(Double(product.low, second.value), normal);
    return DoubleDivisor(normal, word_subtract(closer, word(u32(second.carry) + u32(is_still_far), 0u)), shift);
}

// Divides (high, low) by the normalized divisor. `high` must be below the normalized divisor.
fn divide_triple(high: Double, low: Word, divisor: DoubleDivisor) -> DoubleQuotient {
    let estimate = double_add(word_multiply_wide(divisor.reciprocal, high.high), high);
    let top = word_subtract(high.low, word_multiply_low(estimate.high, divisor.normal.high));
    let product = word_multiply_wide(divisor.normal.low, estimate.high);
    var remainder = double_subtract(double_subtract(Double(low, top), product), divisor.normal);
    let is_above = !word_less(remainder.high, estimate.low);
    remainder = double_select(remainder, double_add(remainder, divisor.normal), is_above);
    let is_below = !double_less(remainder, divisor.normal);
    remainder = double_select(remainder, double_subtract(remainder, divisor.normal), is_below);
    return DoubleQuotient(word_add(estimate.high, word(u32(!is_above) + u32(is_below), 0u)), remainder);
}

// Divides (high, low) by a divisor of more than 64 bits. `high` must be below the divisor.
fn divide_by_double(high: Double, low: Word, divisor: DoubleDivisor) -> DoubleQuotient {
    let shift = divisor.shift & 63u;
    let shifted = double_shift_left(high, shift);
    let carried = word_shift_right(word_shift_right(low, 1u), 63u - shift);
    let parts = divide_triple(Double(shifted.low | carried, shifted.high), word_shift_left(low, shift), divisor);
    return DoubleQuotient(parts.quotient, double_shift_right(parts.remainder, shift));
}

// Like `word_multiply_modulo`.
fn double_multiply_modulo(a: Double, b: Double, divisor: DoubleDivisor) -> Double {
    let zero = word(0u, 0u);
    let bottom = word_multiply_wide(a.low, b.low);
    let crossed = word_multiply_add(a.low, b.high, bottom.high, zero);
    let other = word_multiply_add(a.high, b.low, crossed.low, zero);
    let top = word_multiply_add(a.high, b.high, crossed.high, other.high);
    return divide_triple(divide_triple(top, other.low, divisor).remainder, bottom.low, divisor).remainder;
}

// Like `word_add_modulo`.
fn double_add_modulo(a: Double, b: Double, modulus: Double) -> Double {
    let complement = double_subtract(modulus, b);
    return double_select(double_subtract(a, complement), double_add(a, b), double_less(a, complement));
}

// Returns 1 modulo the divisor, shifted like the normalized divisor.
fn shifted_one(modulus: Double, divisor: DoubleDivisor) -> Double {
    return double_shift_left(Double(word(u32(double_bits(modulus) != 1u), 0u), word(0u, 0u)), divisor.shift);
}

// Like `word_power_modulo`. If `is_base_two`, a sum takes the place of each product with the base.
fn double_power_modulo(base: Double, is_base_two: bool, exponent: Double, modulus: Double) -> Double {
    let divisor = double_divisor_of(modulus);
    var power = shifted_one(modulus, divisor);
    for (var position = double_bits(exponent); position > 0u; position -= 1u) {
        turns_taken += 1u;
        power = double_multiply_modulo(power, double_shift_right(power, divisor.shift), divisor);
        var raised: Double;
        if is_base_two {
            raised = double_add_modulo(power, power, divisor.normal);
        } else {
            raised = double_multiply_modulo(power, base, divisor);
        }
        power = double_select(power, raised, double_bit(exponent, position - 1u));
    }
    return double_shift_right(power, divisor.shift);
}

// Like `word_fibonacci_modulo`.
fn double_fibonacci_modulo(n: Double, modulus: Double) -> Double {
    let divisor = double_divisor_of(modulus);
    var current = Double(word(0u, 0u), word(0u, 0u));
    var next = shifted_one(modulus, divisor);
    for (var position = double_bits(n); position > 0u; position -= 1u) {
        turns_taken += 1u;
        let plain = double_shift_right(current, divisor.shift);
        let square = double_multiply_modulo(current, plain, divisor);
        let product = double_multiply_modulo(next, plain, divisor);
        let odd = double_add_modulo(square, double_multiply_modulo(next, double_shift_right(next, divisor.shift), divisor), divisor.normal);
        let even = double_add_modulo(double_add_modulo(product, product, divisor.normal), double_subtract(divisor.normal, square), divisor.normal);
        let is_odd = double_bit(n, position - 1u);
        current = double_select(even, odd, is_odd);
        next = double_select(odd, double_add_modulo(even, odd, divisor.normal), is_odd);
    }
    return double_shift_right(current, divisor.shift);
}
