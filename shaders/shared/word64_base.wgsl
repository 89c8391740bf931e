// Implements 64-bit words as pairs of 32-bit limbs, using only baseline WebGPU.
//
// `word64_native.wgsl` defines the same names on 64-bit integers, so kernels are written once for both.
//
// WGSL has no high half of a product, so products are built from 16-bit digits. The product of two digits plus
// two more digits is at most (2^16 - 1)^2 + 2 (2^16 - 1) = 2^32 - 1, so no sum of them needs a carry flag.

// x is the low limb, y the high one.
alias Word = vec2<u32>;

struct Double {
    low: Word,
    high: Word,
}

// A sum with its carry, or a difference with its borrow. The carry needs a `let` before it goes into the
// constructor: in Metal's language `|` and `&` yield an int, which a constructor does not narrow to a bool.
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
    return Word(low, high);
}

fn word_low(a: Word) -> u32 {
    return a.x;
}

fn word_high(a: Word) -> u32 {
    return a.y;
}

fn word_equal(a: Word, b: Word) -> bool {
    return a.x == b.x && a.y == b.y;
}

fn word_less(a: Word, b: Word) -> bool {
    return a.y < b.y || (a.y == b.y && a.x < b.x);
}

// Wraps on overflow.
fn word_add(a: Word, b: Word) -> Word {
    let low = a.x + b.x;
    return Word(low, a.y + b.y + select(0u, 1u, low < a.x));
}

// Wraps on underflow.
fn word_subtract(a: Word, b: Word) -> Word {
    return Word(a.x - b.x, a.y - b.y - select(0u, 1u, a.x < b.x));
}

fn word_add_carry(a: Word, b: Word, carry: bool) -> Carried {
    let low = a.x + b.x + u32(carry);
    let middle = (low < a.x) | (carry & (low == a.x));
    let high = a.y + b.y + u32(middle);
    let carry_out = (high < a.y) | (middle & (high == a.y));
    return Carried(Word(low, high), carry_out);
}

fn word_subtract_borrow(a: Word, b: Word, borrow: bool) -> Carried {
    let middle = (a.x < b.x) | (borrow & (a.x == b.x));
    let difference = Word(a.x - b.x - u32(borrow), a.y - b.y - u32(middle));
    let borrow_out = (a.y < b.y) | (middle & (a.y == b.y));
    return Carried(difference, borrow_out);
}

// `count` must be below 64.
fn word_shift_left(a: Word, count: u32) -> Word {
    let part = count & 31u;
    // Shift counts wrap at 32, so the carried bits are shifted in two steps.
    let carried = (a.x >> 1u) >> (31u - part);
    let near = Word(a.x << part, (a.y << part) | carried);
    return select(near, Word(0u, a.x << part), count >= 32u);
}

// `count` must be below 64.
fn word_shift_right(a: Word, count: u32) -> Word {
    let part = count & 31u;
    let carried = (a.y << 1u) << (31u - part);
    let near = Word((a.x >> part) | carried, a.y >> part);
    return select(near, Word(a.y >> part, 0u), count >= 32u);
}

// Returns 64 for zero.
fn word_trailing_zeros(a: Word) -> u32 {
    return select(countTrailingZeros(a.x), 32u + countTrailingZeros(a.y), a.x == 0u);
}

// Returns the bit length, which is 0 for zero.
fn word_bits(a: Word) -> u32 {
    return 64u - select(countLeadingZeros(a.y), 32u + countLeadingZeros(a.x), a.y == 0u);
}

// Returns the high half of a 32 x 32-bit product.
fn limb_multiply_high(a: u32, b: u32) -> u32 {
    let a_low = a & 0xffffu;
    let a_high = a >> 16u;
    let b_low = b & 0xffffu;
    let b_high = b >> 16u;
    // Neither sum can overflow: (2^16 - 1)^2 + 2^16 - 1 < 2^32.
    let first = a_low * b_high + ((a_low * b_low) >> 16u);
    let second = a_high * b_low + (first & 0xffffu);
    return a_high * b_high + (first >> 16u) + (second >> 16u);
}

// Returns a * b + c + d, which fits in a word.
fn limb_multiply_add(a: u32, b: u32, c: u32, d: u32) -> Word {
    let partial = a * b + c;
    let low = partial + d;
    return Word(low, limb_multiply_high(a, b) + u32(partial < c) + u32(low < d));
}

fn limb_square(a: u32) -> Word {
    let low = a & 0xffffu;
    let high = a >> 16u;
    let bottom = low * low;
    // This product counts twice, so its weight is 2^17.
    let crossed = low * high;
    return Word(bottom + (crossed << 17u), high * high + ((crossed + (bottom >> 17u)) >> 15u));
}

// Returns the four digits of a word, least significant first.
fn digits_of(a: Word) -> vec4<u32> {
    return vec4<u32>(a.x & 0xffffu, a.x >> 16u, a.y & 0xffffu, a.y >> 16u);
}

// Joins the low 16 bits of four numbers.
fn word_of_digits(a: u32, b: u32, c: u32, d: u32) -> Word {
    return Word((a & 0xffffu) | (b << 16u), (c & 0xffffu) | (d << 16u));
}

// Drops the lowest digit of a row of four columns. Each column of the result is the sum of two digits.
fn next_row(row: vec4<u32>) -> vec4<u32> {
    return (row >> vec4<u32>(16u)) + (vec4<u32>(row.yzw, 0u) & vec4<u32>(0xffffu));
}

// Returns a row without its lowest digit, with all carries propagated.
fn row_high(row: vec4<u32>) -> Word {
    let sum = next_row(row);
    let second = sum.y + (sum.x >> 16u);
    return Word(sum.x + (sum.y << 16u), sum.z + (second >> 16u) + (sum.w << 16u));
}

// Returns a * b + c + d, which fits in two words: (2^64 - 1)^2 + 2 (2^64 - 1) = 2^128 - 1.
fn word_multiply_add(a: Word, b: Word, c: Word, d: Word) -> Double {
    let left = digits_of(a);
    let right = digits_of(b);
    let row0 = left * right.x + (digits_of(c) + digits_of(d));
    let row1 = left * right.y + next_row(row0);
    let row2 = left * right.z + next_row(row1);
    let row3 = left * right.w + next_row(row2);
    return Double(word_of_digits(row0.x, row1.x, row2.x, row3.x), row_high(row3));
}

fn word_multiply_wide(a: Word, b: Word) -> Double {
    return word_multiply_add(a, b, Word(), Word());
}

// Wraps on overflow.
fn word_multiply_low(a: Word, b: Word) -> Word {
    return Word(a.x * b.x, limb_multiply_high(a.x, b.x) + a.x * b.y + a.y * b.x);
}

fn word_square_wide(a: Word) -> Double {
    return word_multiply_wide(a, a);
}

// Divides by an odd m modulo 2^64, digit by digit from the lowest. `inverse` is 1/m mod 2^32.
fn word_divide_odd(a: Word, m: Word, inverse: u32) -> OddQuotient {
    let wanted = digits_of(a);
    let divisor = digits_of(m);
    let factor = inverse & 0xffffu;
    let digit0 = (wanted.x * factor) & 0xffffu;
    let sum1 = next_row(divisor * digit0);
    let digit1 = (((wanted.y - sum1.x) & 0xffffu) * factor) & 0xffffu;
    let sum2 = next_row(divisor * digit1 + sum1);
    let digit2 = (((wanted.z - sum2.x) & 0xffffu) * factor) & 0xffffu;
    let sum3 = next_row(divisor * digit2 + sum2);
    let digit3 = (((wanted.w - sum3.x) & 0xffffu) * factor) & 0xffffu;
    return OddQuotient(word_of_digits(digit0, digit1, digit2, digit3), row_high(divisor * digit3 + sum3));
}
