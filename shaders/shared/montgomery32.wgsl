// Implements Montgomery arithmetic with R = 2^32, modulo an odd 32-bit m. It costs a fifth as much as
// `montgomery.wgsl`. It is used for digit extraction at positions whose moduli stay below 2^32, and for the
// transforms of long products.

// 1/m mod 2^32 for odd m.
fn narrow_inverse_of_odd(m: u32) -> u32 {
    var inverse = (3u * m) ^ 2u;
    inverse *= 2u - m * inverse;
    inverse *= 2u - m * inverse;
    inverse *= 2u - m * inverse;
    return inverse;
}

fn narrow_reduce(low: u32, high: u32, m: u32, inverse: u32) -> u32 {
    let gone = limb_multiply_high(low * inverse, m);
    return select(high - gone, high - gone + m, high < gone);
}

// a^2 / R mod m, for a below m.
fn narrow_square(a: u32, m: u32, inverse: u32) -> u32 {
    return narrow_reduce(a * a, limb_multiply_high(a, a), m, inverse);
}

// 2 a mod m, for a below m.
fn narrow_double(a: u32, m: u32) -> u32 {
    let complement = m - a;
    return select(a + a, a - complement, a >= complement);
}

// Returns 2^count mod m. m must be odd, and `count` at least the bit length of m.
fn narrow_power_of_two(count: u32, m: u32) -> u32 {
    let bits = 32u - countLeadingZeros(m);
    // Start at 2^bits - m. If bits is 32, the shift needs two steps and the subtraction wraps.
    var power = ((1u << (bits - 1u)) << 1u) - m;
    // The start value is below m unless m = 1.
    power = select(power, 0u, m == 1u);
    for (var reached = bits; reached < count; reached += 1u) {
        power = narrow_double(power, m);
    }
    return power;
}
