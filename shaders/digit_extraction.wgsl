// Sums the fractions 2^e / m modulo 1, in fixed point, over a segment of one component of a BBP-type series.
//
// Term i of a dispatch has the modulus `m = (base + step * i)^power`. Its exponent e is given by
// `R * 2^(exponent - bits_per_term * i) = 2^(e + F)`, where R is the Montgomery radix and `F = 64 * LIMBS`.
// The term is negative if `alternates` is set and `i + parity` is odd. Each term adds
// `floor(2^F * frac(2^e / m))` modulo 2^F, so the sum does not depend on the order of invocations.
//
// The module `digit_extraction` of crates/engines/digits has the CPU reference and the derivation.
//!include shared/word64.wgsl
//!include shared/montgomery.wgsl
//!include shared/montgomery32.wgsl
//!include shared/receipt.wgsl

// The number of 64-bit limbs in a fraction, 1 to 4. A pipeline constant, so that unused limbs cost no
// registers.
override LIMBS: u32 = 2u;
// Whether every modulus is below 2^32. If so, R is 2^32, and otherwise 2^64.
override NARROW: bool = false;

const WORKGROUP: u32 = 64u;

struct Segment {
    base: vec2<u32>,
    // Large enough that e is at least 63 in every term of the dispatch.
    exponent: vec2<u32>,
    step: u32,
    bits_per_term: u32,
    // 1 or 2. Every modulus is below 2^63.
    power: u32,
    // 0 or 1.
    alternates: u32,
    parity: u32,
    terms: u32,
    terms_per_invocation: u32,
    // The bit length of `exponent`, and at least 4.
    exponent_bits: u32,
}

// Limb 0 is the least significant. Limbs at index LIMBS and above are zero.
struct Sum {
    limbs: array<vec2<u32>, 4>,
}

@group(0) @binding(0) var<storage, read> segment: Segment;
// One sum per workgroup.
@group(0) @binding(1) var<storage, read_write> sums: array<Sum>;

var<workgroup> partial_sums: array<Sum, WORKGROUP>;

struct Fraction {
    limb0: Word,
    limb1: Word,
    limb2: Word,
    limb3: Word,
}

fn from_pair(pair: vec2<u32>) -> Word {
    return word(pair.x, pair.y);
}

fn to_pair(a: Word) -> vec2<u32> {
    return vec2<u32>(word_low(a), word_high(a));
}

fn carry_of(sum: Word, addend: Word) -> Word {
    return word(select(0u, 1u, word_less(sum, addend)), 0u);
}

// Adds modulo 2^(64 * LIMBS).
fn fraction_add(a: Fraction, b: Fraction) -> Fraction {
    var sum: Fraction;
    sum.limb0 = word_add(a.limb0, b.limb0);
    if LIMBS > 1u {
        let carry = carry_of(sum.limb0, a.limb0);
        let partial_sum = word_add(a.limb1, b.limb1);
        sum.limb1 = word_add(partial_sum, carry);
        if LIMBS > 2u {
            let carry1 = word_add(carry_of(partial_sum, a.limb1), carry_of(sum.limb1, carry));
            let partial_sum2 = word_add(a.limb2, b.limb2);
            sum.limb2 = word_add(partial_sum2, carry1);
            if LIMBS > 3u {
                let carry2 = word_add(carry_of(partial_sum2, a.limb2), carry_of(sum.limb2, carry1));
                sum.limb3 = word_add(word_add(a.limb3, b.limb3), carry2);
            }
        }
    }
    return sum;
}

// Returns bit `position` of the exponent.
fn bit_of(exponent: Word, position: u32) -> u32 {
    let limb = select(word_low(exponent), word_high(exponent), position >= 32u);
    return (limb >> (position & 31u)) & 1u;
}

// Returns 2^(exponent + 64) mod m, the Montgomery form of the power. All exponents of a dispatch are scanned
// with the same bit length.
fn wide_power(exponent: Word, bits: u32, m: Word, inverse: u32) -> Word {
    let rest = bits - 3u;
    var power = power_of_two_modulo(64u + word_low(word_shift_right(exponent, rest)), m);
    for (var position = rest; position > 0u; position -= 1u) {
        // m is below 2^63, so twice the power fits in a word, and the product reduces it.
        let factor = word_shift_left(power, bit_of(exponent, position - 1u));
        power = montgomery_multiply(power, factor, m, inverse);
    }
    return power;
}

// Returns 2^(exponent + 32) mod m. The 32-bit counterpart of `wide_power`.
//
// x and m - x have the same square, so the sign of the power is irrelevant until the last squaring. Twice the
// smaller of the two is below m, so a doubling needs no reduction.
fn narrow_power(exponent: Word, bits: u32, m: u32, inverse: u32) -> u32 {
    let rest = bits - 3u;
    let start = 32u + (word_low(word_shift_right(exponent, rest)) & 6u);
    var power = 1u << firstLeadingBit(m);
    for (var reached = firstLeadingBit(m); reached < start; reached += 1u) {
        power = min(power, m - power) << 1u;
    }
    // `power` lacks the doubling for the bit at `position`.
    for (var position = rest; position > 0u; position -= 1u) {
        power = narrow_square(min(power, m - power) << bit_of(exponent, position), m, inverse);
    }
    return select(power, narrow_double(power, m), bit_of(exponent, 0u) == 1u);
}

// Returns floor(2^F * frac(2^(exponent + 64 - F) / m)) or its negative, modulo 2^F, for odd m.
//
// With r = 2^(exponent + 64) mod m, the floor is (2^F * r' - r) / m for the r' that makes the division exact.
// That is -r / m modulo 2^F, and its negative is r / m. The division of x runs from the lowest limb up: a limb
// is q = x / m mod R, and the next x is (x - q m) / R. That is -high(q m) for a positive x, and one less for a
// negative x. So every x after the first is negative, unless m is 1: then r and every x are zero.
fn wide_fraction(exponent: Word, bits: u32, m: Word, is_negative: bool) -> Fraction {
    let zero = word(0u, 0u);
    let inverse = inverse_of_odd(word_low(m));
    let residue = wide_power(exponent, bits, m, inverse);
    var division = word_divide_odd(select(word_subtract(zero, residue), residue, is_negative), m, inverse);
    let has_fraction = !word_equal(m, word(1u, 0u));
    let sign_mask = select(zero, ~zero, has_fraction);
    var fraction = Fraction(division.quotient, zero, zero, zero);
    if LIMBS > 1u {
        let carry = word(u32(is_negative && has_fraction), 0u);
        division = word_divide_odd(word_add(division.high ^ sign_mask, carry), m, inverse);
        fraction.limb1 = division.quotient;
    }
    if LIMBS > 2u {
        division = word_divide_odd(division.high ^ sign_mask, m, inverse);
        fraction.limb2 = division.quotient;
    }
    if LIMBS > 3u {
        fraction.limb3 = word_divide_odd(division.high ^ sign_mask, m, inverse).quotient;
    }
    return fraction;
}

// Returns the 32-bit limb of a quotient that follows `limb`, where x is negative or m is 1.
fn next_limb(limb: u32, m: u32, inverse: u32) -> u32 {
    return (limb_multiply_high(limb, m) ^ select(0xffffffffu, 0u, m == 1u)) * inverse;
}

// Returns the 64 bits of a quotient that follow `previous`.
fn next_word(previous: Word, m: u32, inverse: u32) -> Word {
    let low = next_limb(word_high(previous), m, inverse);
    return word(low, next_limb(low, m, inverse));
}

// The counterpart of `wide_fraction` for a 32-bit modulus, computed in 32-bit limbs.
fn narrow_fraction(exponent: Word, bits: u32, m: u32, is_negative: bool) -> Fraction {
    let zero = word(0u, 0u);
    let inverse = inverse_of_odd(m);
    let residue = narrow_power(exponent, bits, m, inverse);
    let lowest = select(0u - residue, residue, is_negative) * inverse;
    let second = next_limb(lowest, m, inverse) + select(0u, inverse, is_negative && m != 1u);
    var fraction = Fraction(word(lowest, second), zero, zero, zero);
    if LIMBS > 1u {
        fraction.limb1 = next_word(fraction.limb0, m, inverse);
    }
    if LIMBS > 2u {
        fraction.limb2 = next_word(fraction.limb1, m, inverse);
    }
    if LIMBS > 3u {
        fraction.limb3 = next_word(fraction.limb2, m, inverse);
    }
    return fraction;
}

// Returns the term with the modulus root^power. For an even modulus m = 2^z * m', computes 2^(e - z) / m' instead.
fn term(root: Word, exponent: Word, is_negative: bool) -> Fraction {
    // A squared modulus is below 2^63, so its root has one limb.
    let modulus = select(root, limb_square(word_low(root)), segment.power == 2u);
    if NARROW {
        let zeros = countTrailingZeros(word_low(modulus));
        let reduced = word_subtract(exponent, word(zeros, 0u));
        return narrow_fraction(reduced, segment.exponent_bits, word_low(modulus) >> zeros, is_negative);
    }
    let zeros = word_trailing_zeros(modulus);
    let reduced = word_subtract(exponent, word(zeros, 0u));
    return wide_fraction(reduced, segment.exponent_bits, word_shift_right(modulus, zeros), is_negative);
}

fn sum_of_invocation(invocation: u32) -> Fraction {
    let zero = word(0u, 0u);
    var sum = Fraction(zero, zero, zero, zero);
    // Invocations past the end add nothing. The host guarantees that this multiplication fits in 32 bits.
    let first = min(invocation * segment.terms_per_invocation, segment.terms);
    let end = min(first + segment.terms_per_invocation, segment.terms);
    let step = word(segment.step, 0u);
    let bits_per_term = word(segment.bits_per_term, 0u);
    var root = word_add(from_pair(segment.base), word_multiply_low(step, word(first, 0u)));
    var exponent = word_subtract(from_pair(segment.exponent), word_multiply_low(bits_per_term, word(first, 0u)));
    for (var index = first; index < end; index += 1u) {
        let is_negative = ((index + segment.parity) & segment.alternates) == 1u;
        sum = fraction_add(sum, term(root, exponent, is_negative));
        root = word_add(root, step);
        exponent = word_subtract(exponent, bits_per_term);
    }
    return sum;
}

fn to_sum(a: Fraction) -> Sum {
    return Sum(array<vec2<u32>, 4>(to_pair(a.limb0), to_pair(a.limb1), to_pair(a.limb2), to_pair(a.limb3)));
}

fn partial_sum_at(index: u32) -> Fraction {
    let sum = partial_sums[index];
    return Fraction(
        word(sum.limbs[0].x, sum.limbs[0].y),
        word(sum.limbs[1].x, sum.limbs[1].y),
        word(sum.limbs[2].x, sum.limbs[2].y),
        word(sum.limbs[3].x, sum.limbs[3].y),
    );
}

@compute @workgroup_size(WORKGROUP)
fn main(
    @builtin(global_invocation_id) global: vec3<u32>,
    @builtin(local_invocation_index) local: u32,
    @builtin(workgroup_id) group: vec3<u32>,
) {
    partial_sums[local] = to_sum(sum_of_invocation(global.x));
    workgroupBarrier();
    for (var half = WORKGROUP / 2u; half > 0u; half /= 2u) {
        if local < half {
            partial_sums[local] = to_sum(fraction_add(partial_sum_at(local), partial_sum_at(local + half)));
        }
        workgroupBarrier();
    }
    if local == 0u {
        sums[group.x] = partial_sums[0];
    }
    sign_receipt(group.x, local);
}
