// Implements Montgomery arithmetic with R = 2^64, modulo any odd m below 2^64.
//
// The reduction subtracts instead of adding. With t = h R + l and q = l / m mod R, the product q m has the low
// word l. So (t - q m) / R = h - high(q m), which lies in (-m, m) and needs no carry out of 128 bits.

// Returns 1/m mod 2^32 for odd m. The initial value has 5 correct bits, and each Newton step doubles that.
fn inverse_of_odd(m: u32) -> u32 {
    var inverse = (3u * m) ^ 2u;
    inverse *= 2u - m * inverse;
    inverse *= 2u - m * inverse;
    inverse *= 2u - m * inverse;
    return inverse;
}

// t / R mod m, for t below m R. `inverse` is 1/m mod 2^32.
fn montgomery_reduce(t: Double, m: Word, inverse: u32) -> Word {
    let subtrahend = word_divide_odd(t.low, m, inverse).high;
    let difference = word_subtract(t.high, subtrahend);
    return select(difference, word_add(difference, m), word_less(t.high, subtrahend));
}

// a b / R mod m, for a or b below m.
fn montgomery_multiply(a: Word, b: Word, m: Word, inverse: u32) -> Word {
    return montgomery_reduce(word_multiply_wide(a, b), m, inverse);
}

// a^2 / R mod m, for a below m.
fn montgomery_square(a: Word, m: Word, inverse: u32) -> Word {
    return montgomery_reduce(word_square_wide(a), m, inverse);
}

// 2 a mod m, for a below m.
fn double_modulo(a: Word, m: Word) -> Word {
    let twice = word_shift_left(a, 1u);
    let is_reduced = (word_high(a) < 0x80000000u) & word_less(twice, m);
    return select(word_subtract(twice, m), twice, is_reduced);
}

// Returns 2^count mod m by repeated doubling, without division. m must be odd, and `count` at least the bit
// length of m.
fn power_of_two_modulo(count: u32, m: Word) -> Word {
    let bits = word_bits(m);
    // Start at 2^bits - m, where 2^(bits - 1) <= m < 2^bits. If bits is 64, the wrapping subtraction gives
    // that value.
    var power = word_subtract(word(0u, 0u), m);
    if bits < 64u {
        power = word_subtract(word_shift_left(word(1u, 0u), bits), m);
    }
    // The start value is below m unless m = 1.
    if !word_less(power, m) {
        power = word_subtract(power, m);
    }
    for (var reached = bits; reached < count; reached += 1u) {
        power = double_modulo(power, m);
    }
    return power;
}
