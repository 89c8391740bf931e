// Computes P, Q, B and T for segments of a hypergeometric series, modulo many odd numbers. Each invocation
// processes one segment for one modulus, term by term, in Montgomery form.
//
// The polynomials are evaluated by finite differences, which costs one addition per degree for each term. The
// CPU reference is `residues::series_residues` in crates/compute, whose module documents the recurrence.
//!include shared/word64.wgsl
//!include shared/montgomery.wgsl
//!include shared/modulus.wgsl

// The number of coefficients of each polynomial. 0 denotes the constant polynomial 1, which costs nothing.
override P_COEFFICIENTS: u32 = 15u;
override Q_COEFFICIENTS: u32 = 15u;
override A_COEFFICIENTS: u32 = 15u;
override B_COEFFICIENTS: u32 = 15u;

const COEFFICIENTS_MAX: u32 = 15u;

struct Stretch {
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

@group(0) @binding(0) var<storage, read> stretch: Stretch;
// Indexed by modulus, then by piece.
@group(0) @binding(1) var<storage, read_write> sums: array<Sum>;

// The value of a polynomial and its forward differences.
struct Ladder {
    rung0: Word,
    rung1: Word,
    rung2: Word,
    rung3: Word,
    rung4: Word,
    rung5: Word,
    rung6: Word,
    rung7: Word,
    rung8: Word,
    rung9: Word,
    rung10: Word,
    rung11: Word,
    rung12: Word,
    rung13: Word,
    rung14: Word,
}

// Advances the differences to the next index. `count` is a pipeline constant, so unused differences cost
// nothing.
fn climbed(a: Ladder, count: u32, m: Modulus) -> Ladder {
    var next = a;
    if count > 1u {
        next.rung0 = add_modulo(a.rung0, a.rung1, m);
    }
    if count > 2u {
        next.rung1 = add_modulo(a.rung1, a.rung2, m);
    }
    if count > 3u {
        next.rung2 = add_modulo(a.rung2, a.rung3, m);
    }
    if count > 4u {
        next.rung3 = add_modulo(a.rung3, a.rung4, m);
    }
    if count > 5u {
        next.rung4 = add_modulo(a.rung4, a.rung5, m);
    }
    if count > 6u {
        next.rung5 = add_modulo(a.rung5, a.rung6, m);
    }
    if count > 7u {
        next.rung6 = add_modulo(a.rung6, a.rung7, m);
    }
    if count > 8u {
        next.rung7 = add_modulo(a.rung7, a.rung8, m);
    }
    if count > 9u {
        next.rung8 = add_modulo(a.rung8, a.rung9, m);
    }
    if count > 10u {
        next.rung9 = add_modulo(a.rung9, a.rung10, m);
    }
    if count > 11u {
        next.rung10 = add_modulo(a.rung10, a.rung11, m);
    }
    if count > 12u {
        next.rung11 = add_modulo(a.rung11, a.rung12, m);
    }
    if count > 13u {
        next.rung12 = add_modulo(a.rung12, a.rung13, m);
    }
    if count > 14u {
        next.rung13 = add_modulo(a.rung13, a.rung14, m);
    }
    return next;
}

// Returns the value and differences, at index `first`, of the polynomial whose coefficients start at `place`.
fn ladder_at(place: u32, count: u32, first: Word, m: Modulus) -> Ladder {
    var values: array<Word, COEFFICIENTS_MAX>;
    for (var index = 0u; index < count; index += 1u) {
        let k = enter(word_add(first, word(index, 0u)), m);
        var value = word(0u, 0u);
        for (var left = count; left > 0u; left -= 1u) {
            value = add_modulo(product_modulo(value, k, m), from_pair(stretch.pairs[place + left - 1u]), m);
        }
        values[index] = value;
    }
    for (var level = 1u; level < count; level += 1u) {
        for (var index = count - 1u; index >= level; index -= 1u) {
            values[index] = subtract_modulo(values[index], values[index - 1u], m);
        }
    }
    return Ladder(
        values[0],
        values[1],
        values[2],
        values[3],
        values[4],
        values[5],
        values[6],
        values[7],
        values[8],
        values[9],
        values[10],
        values[11],
        values[12],
        values[13],
        values[14],
    );
}

@compute @workgroup_size(64)
fn main(@builtin(global_invocation_id) id: vec3<u32>) {
    if id.x >= arrayLength(&sums) {
        return;
    }
    let piece = id.x % stretch.pieces;
    let row = 3u + P_COEFFICIENTS + Q_COEFFICIENTS + A_COEFFICIENTS + B_COEFFICIENTS;
    let place = (id.x / stretch.pieces) * row;
    let m = Modulus(
        from_pair(stretch.pairs[place]),
        from_pair(stretch.pairs[place + 1u]),
        from_pair(stretch.pairs[place + 2u]),
    );
    // The host guarantees that this multiplication fits in 32 bits.
    let begin = min(piece * stretch.terms_per_invocation, stretch.terms);
    let end = min(begin + stretch.terms_per_invocation, stretch.terms);
    let first = word_add(from_pair(stretch.first), word(begin, 0u));
    let p_place = place + 3u;
    let q_place = p_place + P_COEFFICIENTS;
    let a_place = q_place + Q_COEFFICIENTS;
    let b_place = a_place + A_COEFFICIENTS;
    var p_ladder = ladder_at(p_place, P_COEFFICIENTS, first, m);
    var q_ladder = ladder_at(q_place, Q_COEFFICIENTS, first, m);
    var a_ladder = ladder_at(a_place, A_COEFFICIENTS, first, m);
    var b_ladder = ladder_at(b_place, B_COEFFICIENTS, first, m);
    var p = form_of_one(m);
    var q = p;
    var b = p;
    var t = word(0u, 0u);
    for (var index = begin; index < end; index += 1u) {
        if P_COEFFICIENTS > 0u {
            p = product_modulo(p, p_ladder.rung0, m);
            p_ladder = climbed(p_ladder, P_COEFFICIENTS, m);
        }
        // T <- T q b + a B P, where B covers only the preceding terms.
        var addend = p;
        if B_COEFFICIENTS > 0u {
            addend = product_modulo(addend, b, m);
            t = product_modulo(t, b_ladder.rung0, m);
            b = product_modulo(b, b_ladder.rung0, m);
            b_ladder = climbed(b_ladder, B_COEFFICIENTS, m);
        }
        if A_COEFFICIENTS > 0u {
            addend = product_modulo(addend, a_ladder.rung0, m);
            a_ladder = climbed(a_ladder, A_COEFFICIENTS, m);
        }
        if Q_COEFFICIENTS > 0u {
            t = product_modulo(t, q_ladder.rung0, m);
            q = product_modulo(q, q_ladder.rung0, m);
            q_ladder = climbed(q_ladder, Q_COEFFICIENTS, m);
        }
        t = add_modulo(t, addend, m);
    }
    sums[id.x] = Sum(to_pair(leave(p, m)), to_pair(leave(q, m)), to_pair(leave(b, m)), to_pair(leave(t, m)));
}
