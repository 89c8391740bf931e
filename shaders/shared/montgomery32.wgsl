// Implements Montgomery arithmetic with R = 2^32, modulo an odd 32-bit m. It costs a fifth as much as
// `montgomery.wgsl`. It is used for digit extraction at positions whose moduli stay below 2^32, and for the
// transforms of long products.

// (high R + low) / R mod m, for high below m. `inverse` is 1/m mod R.
fn narrow_reduce(low: u32, high: u32, m: u32, inverse: u32) -> u32 {
    let subtrahend = limb_multiply_high(low * inverse, m);
    return select(high - subtrahend, high - subtrahend + m, high < subtrahend);
}

// a^2 / R mod m, for a below m.
fn narrow_square(a: u32, m: u32, inverse: u32) -> u32 {
    let square = limb_square(a);
    return narrow_reduce(word_low(square), word_high(square), m, inverse);
}

// 2 a mod m, for a below m.
fn narrow_double(a: u32, m: u32) -> u32 {
    let complement = m - a;
    return select(a + a, a - complement, a >= complement);
}
