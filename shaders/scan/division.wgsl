// Divides by a word that is known only at run time, and computes modular powers. Both use a reciprocal: Moeller and
// Granlund, "Improved division by invariant integers" (2011), algorithms 2 and 4.

// A divisor from 1 to 2^64 - 1. `normal` is the divisor shifted left until its top bit is set, and
// `reciprocal` is floor((2^128 - 1) / normal) - 2^64.
struct Divisor {
    normal: Word,
    reciprocal: Word,
    shift: u32,
}

struct WordQuotient {
    quotient: Word,
    remainder: Word,
}

// Each of the four Newton steps doubles the 11 correct bits of the first estimate, and the last makes it exact.
fn word_reciprocal(normal: Word) -> Word {
    let one = word(1u, 0u);
    let is_odd = (word_low(normal) & 1u) == 1u;
    let top = word_add(word_shift_right(normal, 24u), one);
    let half = word_add(word_shift_right(normal, 1u), word(u32(is_odd), 0u));
    let v0 = 0x7fd00u / (word_high(normal) >> 23u);
    let v1 = (v0 << 11u) - (word_high(word_multiply_low(word(v0 * v0, 0u), top)) >> 8u) - 1u;
    let error1 = word_subtract(word(0u, 1u << 28u), word_multiply_low(word(v1, 0u), top));
    let v2 = word_add(word_shift_left(word(v1, 0u), 13u), word_shift_right(word_multiply_low(word(v1, 0u), error1), 47u));
    let error2 = word_subtract(select(word(0u, 0u), word_shift_right(v2, 1u), is_odd), word_multiply_low(v2, half));
    let v3 = word_add(word_shift_left(v2, 31u), word_shift_right(word_multiply_wide(v2, error2).high, 1u));
    let product = word_multiply_add(v3, normal, normal, word(0u, 0u));
    return word_subtract(word_subtract(v3, product.high), normal);
}

fn divisor_of(a: Word) -> Divisor {
    let shift = (64u - word_bits(a)) & 63u;
    let normal = word_shift_left(a, shift);
    return Divisor(normal, word_reciprocal(normal), shift);
}

// Divides (high, low) by the normalized divisor. `high` must be below the normalized divisor.
fn divide_normalized(high: Word, low: Word, divisor: Divisor) -> WordQuotient {
    let estimate = word_multiply_add(divisor.reciprocal, high, low, word(0u, 0u));
    var quotient = word_add(word_add(estimate.high, high), word(1u, 0u));
    var remainder = word_subtract(low, word_multiply_low(quotient, divisor.normal));
    let is_above = word_less(estimate.low, remainder);
    quotient = word_subtract(quotient, word(u32(is_above), 0u));
    remainder = select(remainder, word_add(remainder, divisor.normal), is_above);
    let is_below = !word_less(remainder, divisor.normal);
    quotient = word_add(quotient, word(u32(is_below), 0u));
    remainder = select(remainder, word_subtract(remainder, divisor.normal), is_below);
    return WordQuotient(quotient, remainder);
}

// Divides (high, low) by the divisor. `high` must be below the divisor.
fn divide_pair(high: Word, low: Word, divisor: Divisor) -> WordQuotient {
    // Shift counts wrap at 64, so the carried bits are shifted in two steps.
    let carried = word_shift_right(word_shift_right(low, 1u), 63u - divisor.shift);
    let shifted = word_shift_left(high, divisor.shift) | carried;
    let parts = divide_normalized(shifted, word_shift_left(low, divisor.shift), divisor);
    return WordQuotient(parts.quotient, word_shift_right(parts.remainder, divisor.shift));
}

fn word_bit(a: Word, position: u32) -> bool {
    return (word_low(word_shift_right(a, position)) & 1u) == 1u;
}

// Returns `a * b` modulo the normalized divisor. `a` must be below the normalized divisor. For
// `a = x * 2^shift` and the original divisor m, the result is `(x * b mod m) * 2^shift`.
fn word_multiply_modulo(a: Word, b: Word, divisor: Divisor) -> Word {
    let product = word_multiply_wide(a, b);
    return divide_normalized(product.high, product.low, divisor).remainder;
}

// Takes any base, and a modulus from 1 on. 0^0 is 1 modulo the modulus.
fn word_power_modulo(base: Word, exponent: Word, modulus: Word) -> Word {
    let divisor = divisor_of(modulus);
    let one = word(u32(!word_equal(modulus, word(1u, 0u))), 0u);
    var power = word_shift_left(one, divisor.shift);
    for (var position = word_bits(exponent); position > 0u; position -= 1u) {
        turns_taken += 1u;
        power = word_multiply_modulo(power, word_shift_right(power, divisor.shift), divisor);
        power = select(power, word_multiply_modulo(power, base, divisor), word_bit(exponent, position - 1u));
    }
    return word_shift_right(power, divisor.shift);
}

// `a` must be below the modulus, and `b` at most the modulus.
fn word_add_modulo(a: Word, b: Word, modulus: Word) -> Word {
    let complement = word_subtract(modulus, b);
    return select(word_subtract(a, complement), word_add(a, b), word_less(a, complement));
}

// Doubles the index for each bit of n, by F(2k) = 2 F(k) F(k + 1) - F(k)^2 and F(2k + 1) = F(k)^2 + F(k + 1)^2.
fn word_fibonacci_modulo(n: Word, modulus: Word) -> Word {
    let divisor = divisor_of(modulus);
    var current = word(0u, 0u);
    var next = word_shift_left(word(u32(!word_equal(modulus, word(1u, 0u))), 0u), divisor.shift);
    for (var position = word_bits(n); position > 0u; position -= 1u) {
        turns_taken += 1u;
        let plain = word_shift_right(current, divisor.shift);
        let square = word_multiply_modulo(current, plain, divisor);
        let product = word_multiply_modulo(next, plain, divisor);
        let odd = word_add_modulo(square, word_multiply_modulo(next, word_shift_right(next, divisor.shift), divisor), divisor.normal);
        let even = word_add_modulo(word_add_modulo(product, product, divisor.normal), word_subtract(divisor.normal, square), divisor.normal);
        let is_odd = word_bit(n, position - 1u);
        current = select(even, odd, is_odd);
        next = select(odd, word_add_modulo(even, odd, divisor.normal), is_odd);
    }
    return word_shift_right(current, divisor.shift);
}

// Like `word_multiply_modulo`.
fn limb_multiply_modulo(a: u32, b: u32, normal: u32, reciprocal: u32) -> u32 {
    let low = a * b;
    let high = limb_multiply_high(a, b);
    let fraction = reciprocal * high + low;
    let quotient = limb_multiply_high(reciprocal, high) + high + u32(fraction < low) + 1u;
    var remainder = low - quotient * normal;
    remainder += select(0u, normal, remainder > fraction);
    return remainder - select(0u, normal, remainder >= normal);
}

// Like `word_power_modulo`.
fn limb_power_modulo(base: u32, exponent: Word, modulus: u32) -> u32 {
    let shift = countLeadingZeros(modulus) & 31u;
    let normal = modulus << shift;
    let reciprocal = word_high(word_reciprocal(word(0u, normal)));
    var power = u32(modulus != 1u) << shift;
    for (var position = word_bits(exponent); position > 0u; position -= 1u) {
        turns_taken += 1u;
        power = limb_multiply_modulo(power, power >> shift, normal, reciprocal);
        power = select(power, limb_multiply_modulo(power, base, normal, reciprocal), word_bit(exponent, position - 1u));
    }
    return power >> shift;
}
