// Runs one pass of the forward transforms of the operands.
//!include shared/word64.wgsl
//!include shared/receipt.wgsl
//!include long/work.wgsl
//!include shared/montgomery32.wgsl
//!include long/field.wgsl
//!include long/transform.wgsl

// The first pass reads the words of the numbers.
override FIRST: bool = true;

fn unsigned_word(number: Number, index: u32) -> u32 {
    if index < number.words {
        return memory[number.address + index];
    }
    return 0u;
}

// The words of a number are the coefficients of a polynomial. The top one has the number's sign.
fn coefficients(number: Number, index: vec4<u32>, f: Field) -> vec4<u32> {
    let words = vec4<u32>(
        unsigned_word(number, index.x),
        unsigned_word(number, index.y),
        unsigned_word(number, index.z),
        unsigned_word(number, index.w),
    );
    let borrow = select(vec4<u32>(0u), vec4<u32>(f.unit & number.sign), index == vec4<u32>(number.words - 1u));
    return difference(times_constant(words, vec2<u32>(1u, f.unit_quotient), f.prime), borrow, f.prime);
}

// Butterflies of a with c and of b with d, for values below p. The results are below 2 p.
fn far_butterflies(a: vec4<u32>, b: vec4<u32>, c: vec4<u32>, d: vec4<u32>, p: u32) -> Points {
    return Points(a + c, b + d, a + p - c, b + p - d);
}

// The same for a with b, and c with d.
fn near_butterflies(a: vec4<u32>, b: vec4<u32>, c: vec4<u32>, d: vec4<u32>, p: u32) -> Points {
    return Points(a + b, a + p - b, c + d, c + p - d);
}

// Runs the first levels of a step. A value that is multiplied next is not reduced.
fn split(points: Points, levels: u32, f: Field) -> Points {
    let p = f.prime;
    var v = far_butterflies(points.a, points.b, points.c, points.d, p);
    if levels > 1u {
        v = near_butterflies(reduced(v.a, p), reduced(v.b, p), reduced(v.c, p), times_second_root(v.d, f), p);
    }
    v = transposed(v);
    if levels > 2u {
        v = far_butterflies(reduced(v.a, p), reduced(v.b, p), times_third_roots(v.c, f), times_third_roots(v.d, f), p);
    }
    if levels > 3u {
        v = near_butterflies(reduced(v.a, p), times_even_roots(v.b, f), reduced(v.c, p), times_odd_roots(v.d, f), p);
    }
    return transposed(v);
}

@compute @workgroup_size(256)
fn main(@builtin(workgroup_id) id: vec3<u32>, @builtin(local_invocation_index) invocation: u32) {
    let group = work.first_group + id.x;
    let field = first_prime() + id.z;
    let f = fields[field];
    let batch = work.operands[id.y];
    let transforms = batch.transforms + ((id.z * batch.tiles) << TILE_LOG2);
    var bit = columns_log2() + pass_levels() - 4u;
    var levels = 4u;
    let first = first_in_batch(group, invocation, bit);
    var v: Points;
    if FIRST {
        let number = number_of(batch, first >> work.points_log2);
        let at = spread(first & ((1u << work.points_log2) - 1u), stride_log2_in_batch(bit));
        v.a = coefficients(number, at.a, f);
        v.b = coefficients(number, at.b, f);
        v.c = coefficients(number, at.c, f);
        v.d = coefficients(number, at.d, f);
        levels = ((pass_levels() - 1u) & 3u) + 1u;
    } else {
        v = twisted(load(spread(transforms + first, stride_log2_in_batch(bit))), group, invocation, bit, field, f);
    }
    v = split(v, levels, f);
    while bit > columns_log2() {
        v = exchanged(v, invocation, bit, bit - levels);
        bit -= levels;
        levels = 4u;
        v = split(twisted(v, group, invocation, bit, field, f), 4u, f);
    }
    // The order of the finished points is free, so adjacent invocations write adjacent words.
    bit = select(bit, TILE_LOG2 - 4u, pass_stride_log2() == 0u);
    store(spread(transforms + first_in_batch(group, invocation, bit), stride_log2_in_batch(bit)), v);
    sign_receipt(id.x, invocation + id.y + id.z);
}
