// Runs one pass of the inverse transforms of the results. Each level doubles the values.
//!include shared/word64.wgsl
//!include shared/receipt.wgsl
//!include long/work.wgsl
//!include shared/montgomery32.wgsl
//!include long/field.wgsl
//!include long/transform.wgsl

// The first pass multiplies the transforms of the operands point by point, which divides by 2^32.
override FIRST: bool = true;

fn all_reduced(v: Points, p: u32) -> Points {
    return Points(reduced(v.a, p), reduced(v.b, p), reduced(v.c, p), reduced(v.d, p));
}

// An operand that all numbers share has fewer tiles, which repeat.
fn finished_points(operand: u32, prime: u32, group: u32, invocation: u32) -> Points {
    let tiles = work.operands[operand].tiles;
    let own = select(group & (tiles - 1u), group, group < tiles);
    let first = work.operands[operand].transforms + ((prime * tiles + own) << TILE_LOG2);
    return load(spread(first + invocation, TILE_LOG2 - 4u));
}

// Undoes the first levels of a step, for values below p. The results are below 2 p.
fn joined(points: Points, levels: u32, f: Field) -> Points {
    let p = f.prime;
    var v = transposed(points);
    if levels > 3u {
        let even = times_even_roots(v.a + p - v.b, f);
        v = Points(reduced(v.a + v.b, p), even, reduced(v.c + v.d, p), times_odd_roots(v.c + p - v.d, f));
    }
    if levels > 2u {
        let third = times_third_roots(v.a + p - v.c, f);
        v = Points(reduced(v.a + v.c, p), reduced(v.b + v.d, p), third, times_third_roots(v.b + p - v.d, f));
    }
    v = transposed(v);
    if levels > 1u {
        let second = times_second_root(v.c + p - v.d, f);
        v = Points(reduced(v.a + v.b, p), difference(v.a, v.b, p), reduced(v.c + v.d, p), second);
    }
    return Points(v.a + v.c, v.b + v.d, v.a + p - v.c, v.b + p - v.d);
}

@compute @workgroup_size(256)
fn main(@builtin(workgroup_id) id: vec3<u32>, @builtin(local_invocation_index) invocation: u32) {
    let group = work.first_group + id.x;
    let prime = first_prime() + id.z;
    let field = 3u + prime;
    let f = fields[field];
    let transforms = work.results[id.y].transforms + ((prime * work.results[id.y].tiles) << TILE_LOG2);
    var bit = columns_log2();
    var v: Points;
    if FIRST {
        var pairs = work.pairs[id.y];
        var left = work.results[id.y].addends;
        loop {
            let factor = all_reduced(finished_points(pairs.x, id.z, group, invocation), f.prime);
            let product = field_products(factor, finished_points(pairs.y, id.z, group, invocation), f);
            v = all_reduced(Points(v.a + product.a, v.b + product.b, v.c + product.c, v.d + product.d), f.prime);
            continuing {
                pairs = pairs.zwxy;
                left -= 1u;
                break if left == 0u;
            }
        }
    } else {
        v = load(spread(transforms + first_in_batch(group, invocation, bit), stride_log2_in_batch(bit)));
    }
    let last_bit = bit + pass_levels() - 4u;
    var levels = 4u;
    while bit < last_bit {
        v = twisted(joined(v, 4u, f), group, invocation, bit, field, f);
        levels = min(last_bit - bit, 4u);
        v = exchanged(v, invocation, bit, bit + levels);
        bit += levels;
    }
    v = joined(v, levels, f);
    if pass_stride_log2() + pass_levels() < work.points_log2 {
        v = twisted(v, group, invocation, bit, field, f);
    }
    store(spread(transforms + first_in_batch(group, invocation, bit), stride_log2_in_batch(bit)), v);
    sign_receipt(id.x, invocation + id.y + id.z);
}
