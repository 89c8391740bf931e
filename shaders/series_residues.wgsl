// Computes P, Q, B and T for segments of a hypergeometric series, modulo many odd numbers. Each invocation
// processes one segment for one modulus, term by term, in Montgomery form.
//
// The polynomials are evaluated by finite differences, which costs one addition per degree for each term. The
// CPU reference is `residues::series_residues` in crates/engines/arithmetic, whose module documents the recurrence.
//!include shared/word64.wgsl
//!include shared/montgomery.wgsl
//!include shared/modulus.wgsl
//!include shared/receipt.wgsl

// The number of coefficients of each polynomial. 0 denotes the constant polynomial 1, which costs nothing.
override P_COEFFICIENTS: u32 = 15u;
override Q_COEFFICIENTS: u32 = 15u;
override A_COEFFICIENTS: u32 = 15u;
override B_COEFFICIENTS: u32 = 15u;

const COEFFICIENTS_MAX: u32 = 15u;

struct Segment {
    // The index of the first term.
    first: vec2<u32>,
    // The number of terms per modulus.
    terms: u32,
    terms_per_invocation: u32,
    // The number of invocations per modulus.
    pieces: u32,
    moduli: u32,
    // For each modulus m: m, its inverse and R^2 mod m, then the coefficients of p, q, a and b in Montgomery
    // form, constant term first.
    pairs: array<vec2<u32>>,
}

struct Sum {
    p: vec2<u32>,
    q: vec2<u32>,
    b: vec2<u32>,
    t: vec2<u32>,
}

@group(0) @binding(0) var<storage, read> segment: Segment;
// Indexed by modulus, then by piece.
@group(0) @binding(1) var<storage, read_write> sums: array<Sum>;

// The value of a polynomial, then its forward difference of each order. Only constants index this
// array, so that it stays in registers and the unused orders cost nothing.
alias Differences = array<Word, COEFFICIENTS_MAX>;

// Returns the differences at k + 1 from those at k. `count` is a pipeline constant.
fn step_forward(at: Differences, count: u32, m: Modulus) -> Differences {
    var next = at;
    if count > 1u { next[0] = add_modulo(at[0], at[1], m); }
    if count > 2u { next[1] = add_modulo(at[1], at[2], m); }
    if count > 3u { next[2] = add_modulo(at[2], at[3], m); }
    if count > 4u { next[3] = add_modulo(at[3], at[4], m); }
    if count > 5u { next[4] = add_modulo(at[4], at[5], m); }
    if count > 6u { next[5] = add_modulo(at[5], at[6], m); }
    if count > 7u { next[6] = add_modulo(at[6], at[7], m); }
    if count > 8u { next[7] = add_modulo(at[7], at[8], m); }
    if count > 9u { next[8] = add_modulo(at[8], at[9], m); }
    if count > 10u { next[9] = add_modulo(at[9], at[10], m); }
    if count > 11u { next[10] = add_modulo(at[10], at[11], m); }
    if count > 12u { next[11] = add_modulo(at[11], at[12], m); }
    if count > 13u { next[12] = add_modulo(at[12], at[13], m); }
    if count > 14u { next[13] = add_modulo(at[13], at[14], m); }
    return next;
}

// Returns the differences at k - 1 from the value there and the differences at k. If the first j of those are
// right, so are the first j + 1 of the result.
fn step_back(value: Word, at: Differences, count: u32, m: Modulus) -> Differences {
    var previous = at;
    previous[0] = value;
    if count > 1u { previous[1] = subtract_modulo(at[0], previous[0], m); }
    if count > 2u { previous[2] = subtract_modulo(at[1], previous[1], m); }
    if count > 3u { previous[3] = subtract_modulo(at[2], previous[2], m); }
    if count > 4u { previous[4] = subtract_modulo(at[3], previous[3], m); }
    if count > 5u { previous[5] = subtract_modulo(at[4], previous[4], m); }
    if count > 6u { previous[6] = subtract_modulo(at[5], previous[5], m); }
    if count > 7u { previous[7] = subtract_modulo(at[6], previous[6], m); }
    if count > 8u { previous[8] = subtract_modulo(at[7], previous[7], m); }
    if count > 9u { previous[9] = subtract_modulo(at[8], previous[8], m); }
    if count > 10u { previous[10] = subtract_modulo(at[9], previous[9], m); }
    if count > 11u { previous[11] = subtract_modulo(at[10], previous[10], m); }
    if count > 12u { previous[12] = subtract_modulo(at[11], previous[11], m); }
    if count > 13u { previous[13] = subtract_modulo(at[12], previous[12], m); }
    if count > 14u { previous[14] = subtract_modulo(at[13], previous[13], m); }
    return previous;
}

// Returns the differences at `first` of the polynomial whose `count` coefficients start at `offset`. Evaluates it
// by Horner's rule at `first + count - 1` and down to `first`. `first` and `one` are in Montgomery form.
fn differences_at(offset: u32, count: u32, first: Word, one: Word, m: Modulus) -> Differences {
    var differences: Differences;
    var k = first;
    for (var index = 1u; index < count; index += 1u) {
        k = add_modulo(k, one, m);
    }
    for (var index = 0u; index < count; index += 1u) {
        var value = from_pair(segment.pairs[offset + count - 1u]);
        for (var degree = count - 1u; degree > 0u; degree -= 1u) {
            value = add_modulo(product_modulo(value, k, m), from_pair(segment.pairs[offset + degree - 1u]), m);
        }
        differences = step_back(value, differences, count, m);
        k = subtract_modulo(k, one, m);
    }
    return differences;
}

fn sum_piece(invocation: u32) {
    let piece = invocation % segment.pieces;
    let row = 3u + P_COEFFICIENTS + Q_COEFFICIENTS + A_COEFFICIENTS + B_COEFFICIENTS;
    let offset = (invocation / segment.pieces) * row;
    let m = Modulus(
        from_pair(segment.pairs[offset]),
        segment.pairs[offset + 1u].x,
        from_pair(segment.pairs[offset + 2u]),
    );
    // The host guarantees that this multiplication fits in 32 bits.
    let begin = min(piece * segment.terms_per_invocation, segment.terms);
    let end = min(begin + segment.terms_per_invocation, segment.terms);
    let first = to_montgomery(word_add(from_pair(segment.first), word(begin, 0u)), m);
    let one = montgomery_one(m);
    let p_offset = offset + 3u;
    let q_offset = p_offset + P_COEFFICIENTS;
    let a_offset = q_offset + Q_COEFFICIENTS;
    let b_offset = a_offset + A_COEFFICIENTS;
    var p_differences = differences_at(p_offset, P_COEFFICIENTS, first, one, m);
    var q_differences = differences_at(q_offset, Q_COEFFICIENTS, first, one, m);
    var a_differences = differences_at(a_offset, A_COEFFICIENTS, first, one, m);
    var b_differences = differences_at(b_offset, B_COEFFICIENTS, first, one, m);
    var p = one;
    var q = p;
    var b = p;
    var t = word(0u, 0u);
    for (var index = begin; index < end; index += 1u) {
        if P_COEFFICIENTS > 0u {
            p = product_modulo(p, p_differences[0], m);
            p_differences = step_forward(p_differences, P_COEFFICIENTS, m);
        }
        // T <- T q b + a B P, where B covers only the preceding terms.
        var addend = p;
        if B_COEFFICIENTS > 0u {
            addend = product_modulo(addend, b, m);
            t = product_modulo(t, b_differences[0], m);
            b = product_modulo(b, b_differences[0], m);
            b_differences = step_forward(b_differences, B_COEFFICIENTS, m);
        }
        if A_COEFFICIENTS > 0u {
            addend = product_modulo(addend, a_differences[0], m);
            a_differences = step_forward(a_differences, A_COEFFICIENTS, m);
        }
        if Q_COEFFICIENTS > 0u {
            t = product_modulo(t, q_differences[0], m);
            q = product_modulo(q, q_differences[0], m);
            q_differences = step_forward(q_differences, Q_COEFFICIENTS, m);
        }
        t = add_modulo(t, addend, m);
    }
    sums[invocation] = Sum(
        to_pair(from_montgomery(p, m)),
        to_pair(from_montgomery(q, m)),
        to_pair(from_montgomery(b, m)),
        to_pair(from_montgomery(t, m)),
    );
}

@compute @workgroup_size(64)
fn main(
    @builtin(global_invocation_id) global: vec3<u32>,
    @builtin(local_invocation_index) local: u32,
    @builtin(workgroup_id) group: vec3<u32>,
) {
    if global.x < arrayLength(&sums) {
        sum_piece(global.x);
    }
    sign_receipt(group.x, local);
}
