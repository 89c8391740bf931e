// Writes sums of products from their coefficients modulo three primes.
//
// Given the residues x, y, z modulo p < q < r, let `u = (y - x) / p` modulo q and `v = ((z - x) / p - u) / q` modulo r.
// The coefficient is `x + p (u + q v)` (Garner's method). A coefficient may be as low as `-2^65`, so each is raised by
// `2^34 (2^32 - 1)`. With a first carry of 2^34 these amounts cancel.
//
// `work.arguments` has, for each prime, the factor that undoes the transforms' scaling, its quotient, and that amount.
//!include shared/word64.wgsl
//!include shared/receipt.wgsl
//!include long/work.wgsl
//!include long/blocks.wgsl
//!include long/carries.wgsl
//!include long/field.wgsl

const P: u32 = 469762049u;
const Q: u32 = 1811939329u;
const R: u32 = 2013265921u;
// Inverses, with their quotients.
const BY_P_MODULO_Q = vec2<u32>(1540148431u, 3650722204u);
const BY_P_MODULO_R = vec2<u32>(1312999515u, 2801065630u);
const BY_Q_MODULO_R = vec2<u32>(10u, 21u);

// In elements of `scratch`.
struct Source {
    first: u32,
    // The distance from one prime to the next.
    stride: u32,
}

fn first_carry(result: u32) -> vec2<u32> {
    return vec2<u32>(0u, 4u);
}

fn source_of(result: u32, number: u32) -> Source {
    let batch = work.results[result];
    return Source((batch.transforms + (number << work.points_log2)) / 4u, batch.tiles * 1024u);
}

fn residues_at(first: u32, index: u32, constants: vec4<u32>, prime: u32) -> vec4<u32> {
    var points = vec4<u32>(0u);
    if (index >> work.points_log2) == 0u {
        points = scratch[first + index / 4u];
    }
    return reduced(times_constant(points, constants.xy, prime) + constants.z, prime);
}

fn columns_at(source: Source, index: u32) -> Columns {
    let x = residues_at(source.first, index, work.arguments[0], P);
    let y = residues_at(source.first + source.stride, index, work.arguments[1], Q);
    let z = residues_at(source.first + 2u * source.stride, index, work.arguments[2], R);
    let u = times_constant(y + Q - x, BY_P_MODULO_Q, Q);
    let v = times_constant(times_constant(z + R - x, BY_P_MODULO_R, R) + R - u, BY_Q_MODULO_R, R);
    let inner_low = u + Q * v;
    let inner_high = high_products(vec4<u32>(Q), v) + vec4<u32>(inner_low < u);
    let upper = Columns(x, P * inner_high, high_products(vec4<u32>(P), inner_high));
    return columns_plus(upper, P * inner_low, high_products(vec4<u32>(P), inner_low));
}
