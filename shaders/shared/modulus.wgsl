// Implements arithmetic modulo an odd m from 3 to 2^63 - 1, and conversion to and from Montgomery form. A sum
// fits in one word, and the top bit of a difference is its sign.
//
// Must be included after `word64.wgsl` and `montgomery.wgsl`.

struct Modulus {
    value: Word,
    // 1 / m mod 2^32.
    inverse: u32,
    // R^2 mod m.
    square: Word,
}

fn from_pair(pair: vec2<u32>) -> Word {
    return word(pair.x, pair.y);
}

fn to_pair(a: Word) -> vec2<u32> {
    return vec2<u32>(word_low(a), word_high(a));
}

// a + b mod m, for a below m and b up to m.
fn add_modulo(a: Word, b: Word, m: Modulus) -> Word {
    let sum = word_add(a, b);
    let reduced = word_subtract(sum, m.value);
    return select(reduced, sum, word_high(reduced) >= 0x80000000u);
}

// a - b mod m, for a and b below m.
fn subtract_modulo(a: Word, b: Word, m: Modulus) -> Word {
    let difference = word_subtract(a, b);
    return select(difference, word_add(difference, m.value), word_high(difference) >= 0x80000000u);
}

// Multiplies two values in Montgomery form. b must be below m.
fn product_modulo(a: Word, b: Word, m: Modulus) -> Word {
    let product = word_multiply_wide(a, b);
    return subtract_modulo(product.high, word_divide_odd(product.low, m.value, m.inverse).high, m);
}

// Converts any word to Montgomery form.
fn to_montgomery(a: Word, m: Modulus) -> Word {
    return product_modulo(a, m.square, m);
}

// Converts from Montgomery form.
fn from_montgomery(form: Word, m: Modulus) -> Word {
    return montgomery_reduce(Double(form, word(0u, 0u)), m.value, m.inverse);
}

// Returns 1 in Montgomery form.
fn montgomery_one(m: Modulus) -> Word {
    return montgomery_reduce(Double(m.square, word(0u, 0u)), m.value, m.inverse);
}
