// Implements 64-bit words on wgpu's 64-bit integers, with the same names and results as `word64_base.wgsl`.

alias Word = u64;

struct Double {
    low: Word,
    high: Word,
}

// A sum with its carry, or a difference with its borrow.
struct Carried {
    value: Word,
    carry: bool,
}

// The quotient q = a / m mod 2^64, and the high word of q * m. The low word of that product is a.
struct OddQuotient {
    quotient: Word,
    high: Word,
}

fn word(low: u32, high: u32) -> Word {
    return u64(low) | (u64(high) << 32u);
}

fn word_low(a: Word) -> u32 {
    return u32(a);
}

fn word_high(a: Word) -> u32 {
    return u32(a >> 32u);
}

fn word_equal(a: Word, b: Word) -> bool {
    return a == b;
}

fn word_less(a: Word, b: Word) -> bool {
    return a < b;
}

// Wraps on overflow.
fn word_add(a: Word, b: Word) -> Word {
    return a + b;
}

// Wraps on underflow.
fn word_subtract(a: Word, b: Word) -> Word {
    return a - b;
}

fn word_add_carry(a: Word, b: Word, carry: bool) -> Carried {
    let sum = a + b + u64(u32(carry));
    let carry_out = (sum < a) | (carry & (sum == a));
    return Carried(sum, carry_out);
}

fn word_subtract_borrow(a: Word, b: Word, borrow: bool) -> Carried {
    let borrow_out = (a < b) | (borrow & (a == b));
    return Carried(a - b - u64(u32(borrow)), borrow_out);
}

// `count` must be below 64.
fn word_shift_left(a: Word, count: u32) -> Word {
    return a << count;
}

// `count` must be below 64.
fn word_shift_right(a: Word, count: u32) -> Word {
    return a >> count;
}

// Returns 64 for zero. Counts on 32-bit limbs, because some drivers cannot count the bits of a 64-bit
// integer.
fn word_trailing_zeros(a: Word) -> u32 {
    let low = word_low(a);
    return select(countTrailingZeros(low), 32u + countTrailingZeros(word_high(a)), low == 0u);
}

// Returns the bit length, which is 0 for zero.
fn word_bits(a: Word) -> u32 {
    let high = word_high(a);
    return 64u - select(countLeadingZeros(high), 32u + countLeadingZeros(word_low(a)), high == 0u);
}

// Both factors are converted from 32 bits, so that a compiler knows their upper halves to be zero. Mesa's does
// not learn that from a mask, and multiplies by them.
fn limb_product(a: u32, b: u32) -> Word {
    return u64(a) * u64(b);
}

// Returns the high half of a 32 x 32-bit product.
fn limb_multiply_high(a: u32, b: u32) -> u32 {
    return word_high(limb_product(a, b));
}

// Returns a * b + c + d, which fits in a word.
fn limb_multiply_add(a: u32, b: u32, c: u32, d: u32) -> Word {
    return limb_product(a, b) + u64(c) + u64(d);
}

fn limb_square(a: u32) -> Word {
    return limb_product(a, a);
}

// Returns a * b + c + d, which fits in two words: (2^64 - 1)^2 + 2 (2^64 - 1) = 2^128 - 1. For the same reason
// no sum of a product of limbs and two limbs overflows.
fn word_multiply_add(a: Word, b: Word, c: Word, d: Word) -> Double {
    let bottom = limb_product(word_low(a), word_low(b)) + u64(word_low(c)) + u64(word_low(d));
    let crossed = limb_product(word_low(a), word_high(b)) + (bottom >> 32u) + (c >> 32u);
    let other = limb_product(word_high(a), word_low(b)) + u64(word_low(crossed)) + (d >> 32u);
    let high = limb_product(word_high(a), word_high(b)) + (crossed >> 32u) + (other >> 32u);
    return Double(word(word_low(bottom), word_low(other)), high);
}

fn word_multiply_wide(a: Word, b: Word) -> Double {
    return word_multiply_add(a, b, 0lu, 0lu);
}

// Wraps on overflow.
fn word_multiply_low(a: Word, b: Word) -> Word {
    return a * b;
}

// Compilers compute the two equal cross products once.
fn word_square_wide(a: Word) -> Double {
    return word_multiply_wide(a, a);
}

// Divides by an odd m modulo 2^64, limb by limb from the lowest. `inverse` is 1/m mod 2^32.
fn word_divide_odd(a: Word, m: Word, inverse: u32) -> OddQuotient {
    let limb0 = word_low(a) * inverse;
    let sum = limb_product(limb0, word_high(m)) + (limb_product(limb0, word_low(m)) >> 32u);
    let limb1 = (word_high(a) - word_low(sum)) * inverse;
    let crossed = limb_product(limb1, word_low(m)) + u64(word_low(sum));
    let high = limb_product(limb1, word_high(m)) + (sum >> 32u) + (crossed >> 32u);
    return OddQuotient(word(limb0, limb1), high);
}
