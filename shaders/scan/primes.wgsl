// Tests primality by Miller and Rabin's method, and finds prime factors by trial division.
//
// The bases 2, 7 and 61 decide every number below 4,759,123,141 (Jaeschke, 1993), and Jim Sinclair's seven bases every
// number below 2^64.

fn limb_is_prime(n: u32) -> bool {
    let inverse = inverse_of_odd(n);
    // These are in Montgomery form.
    let one = (0u - n) % n;
    let minus_one = n - one;
    var radix = narrow_double(one, n);
    for (var round = 0u; round < 5u; round += 1u) {
        radix = narrow_square(radix, n, inverse);
    }
    let even = n - 1u;
    let twos = countTrailingZeros(even);
    var is_prime = (n & 1u) == 1u && n != 1u;
    for (var base = 2u; base <= 61u && is_prime; base = select(base + 54u, 7u, base == 2u)) {
        let factor = narrow_reduce(base * radix, limb_multiply_high(base, radix), n, inverse);
        var power = one;
        var is_witness = factor != 0u;
        // Raise the base to the odd part of n - 1, then check each further square.
        for (var position = 31u - countLeadingZeros(n); position > 0u && is_witness; position -= 1u) {
            turns_taken += 1u;
            power = narrow_square(power, n, inverse);
            let product = narrow_reduce(power * factor, limb_multiply_high(power, factor), n, inverse);
            power = select(power, product, ((even >> position) & 1u) == 1u);
            is_witness = !(position <= twos && power == minus_one) && !(position == twos && power == one);
        }
        is_prime = !is_witness;
    }
    return is_prime || n == 2u;
}

fn word_is_prime(n: Word) -> bool {
    return word_passes_bases(n, 0u);
}

// Returns whether n is 2, or odd and passes the test to the base 2. That needs no product but the squares.
fn word_passes_base_two(n: Word) -> bool {
    let inverse = inverse_of_odd(word_low(n));
    // These are in Montgomery form.
    let one = divide_pair(word(1u, 0u), word(0u, 0u), divisor_of(n)).remainder;
    let minus_one = word_subtract(n, one);
    let even = word_subtract(n, word(1u, 0u));
    let twos = word_trailing_zeros(even);
    var power = one;
    let is_odd = (word_low(n) & 1u) == 1u;
    var is_witness = true;
    for (var position = select(0u, word_bits(n) - 1u, is_odd); position > 0u && is_witness; position -= 1u) {
        turns_taken += 1u;
        power = montgomery_square(power, n, inverse);
        power = select(power, double_modulo(power, n), word_bit(even, position));
        is_witness = !(position <= twos && word_equal(power, minus_one)) && !(position == twos && word_equal(power, one));
    }
    return !is_witness || word_equal(n, word(2u, 0u));
}

// Returns whether n is prime, given that it has passed the first `passed` bases. The first is 2.
fn word_passes_bases(n: Word, passed: u32) -> bool {
    let zero = word(0u, 0u);
    let inverse = inverse_of_odd(word_low(n));
    let divisor = divisor_of(n);
    // These are in Montgomery form.
    let one = divide_pair(word(1u, 0u), zero, divisor).remainder;
    let minus_one = word_subtract(n, one);
    let radix = divide_pair(one, zero, divisor).remainder;
    let even = word_subtract(n, word(1u, 0u));
    let twos = word_trailing_zeros(even);
    var bases = array<u32, 10>(2u, 7u, 61u, 2u, 325u, 9375u, 28178u, 450775u, 9780504u, 1795265022u);
    let is_limb = word_high(n) == 0u;
    var is_prime = (word_low(n) & 1u) == 1u && !word_is_zero(even);
    for (var index = select(3u, 0u, is_limb) + passed; index < select(10u, 3u, is_limb) && is_prime; index += 1u) {
        let factor = montgomery_multiply(word(bases[index], 0u), radix, n, inverse);
        var power = one;
        var is_witness = !word_is_zero(factor);
        for (var position = word_bits(n) - 1u; position > 0u && is_witness; position -= 1u) {
            turns_taken += 1u;
            power = montgomery_square(power, n, inverse);
            power = select(power, montgomery_multiply(power, factor, n, inverse), word_bit(even, position));
            is_witness = !(position <= twos && word_equal(power, minus_one)) && !(position == twos && word_equal(power, one));
        }
        is_prime = !is_witness;
    }
    return is_prime || word_equal(n, word(2u, 0u));
}

struct Factor {
    prime: Word,
    cofactor: Word,
}

// Splits off the smallest prime factor of an n above 1 that has none below `least`. It tries 2, 3, and the numbers that
// neither divides. An odd d divides n if the product of d with n / d mod 2^64 does not overflow.
fn smallest_factor(n: Word, least: u32) -> Factor {
    var factor = Factor(word(2u, 0u), word_shift_right(n, 1u));
    var d = max(least, 3u);
    var stride = select(2u, 4u, d % 3u == 1u);
    var is_open = (word_low(n) & 1u) == 1u;
    while is_open {
        let parts = word_divide_odd(n, word(d, 0u), inverse_of_odd(d));
        let divides = word_is_zero(parts.high);
        factor = Factor(select(n, word(d, 0u), divides), select(word(1u, 0u), parts.quotient, divides));
        let has_turn = take_turn(0u);
        is_open = has_turn && !divides && word_less(limb_square(d), n);
        let next_stride = select(6u - stride, 2u, d == 3u);
        d += stride;
        stride = next_stride;
    }
    return factor;
}
