// Implements the steps of the forward transform.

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

// Returns the points with which the first pass begins. The upper half of them is usually zero.
fn first_points(batch: Batch, group: u32, invocation: u32, f: Field) -> Points {
    let first = first_in_batch(group, invocation, top_bit());
    let number = number_of(batch, first >> work.points_log2);
    let at = spread(first & ((1u << work.points_log2) - 1u), stride_log2_in_batch(top_bit()));
    var v = Points(coefficients(number, at.a, f), coefficients(number, at.b, f), vec4<u32>(0u), vec4<u32>(0u));
    if 2u * batch.words > (1u << work.points_log2) {
        v.c = coefficients(number, at.c, f);
        v.d = coefficients(number, at.d, f);
    }
    return v;
}

// Butterflies of a with c and of b with d, for values below p. The results are below 2 p.
fn far_butterflies(a: vec4<u32>, b: vec4<u32>, c: vec4<u32>, d: vec4<u32>, p: u32) -> Points {
    return Points(a + c, b + d, a + p - c, b + p - d);
}

// The same for a with b, and c with d.
fn near_butterflies(a: vec4<u32>, b: vec4<u32>, c: vec4<u32>, d: vec4<u32>, p: u32) -> Points {
    return Points(a + b, a + p - b, c + d, c + p - d);
}

// Runs the levels of a top step. A value that is multiplied next is not reduced.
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

// Runs a lower step, for values below 2 p.
fn split_node(points: Points, node: u32, p: u32) -> Points {
    let upper = roots_at(node, UPPER_ROOTS);
    let own = vec2<u32>(upper.values.x, upper.quotients.x);
    let left = vec2<u32>(upper.values.y, upper.quotients.y);
    let right = vec2<u32>(upper.values.z, upper.quotients.z);
    var v = points;
    v = far_butterflies(reduced(v.a, p), reduced(v.b, p), times_constant(v.c, own, p), times_constant(v.d, own, p), p);
    v = near_butterflies(reduced(v.a, p), times_constant(v.b, left, p), reduced(v.c, p), times_constant(v.d, right, p), p);
    v = transposed(v);
    let third = roots_at(node, THIRD_ROOTS);
    v = far_butterflies(reduced(v.a, p), reduced(v.b, p), times_roots(v.c, third, p), times_roots(v.d, third, p), p);
    let even = times_roots(v.b, roots_at(node, EVEN_ROOTS), p);
    let odd = times_roots(v.d, roots_at(node, ODD_ROOTS), p);
    return transposed(near_butterflies(reduced(v.a, p), even, reduced(v.c, p), odd, p));
}

// Takes the twisted points of the top step, below p, and returns those of the lowest step, below 2 p. A pass has at least
// two steps.
fn forward_steps(points: Points, invocation: u32, prime: u32, f: Field) -> Points {
    var bit = top_bit();
    var levels = top_levels();
    var v = split(points, levels, f);
    loop {
        v = exchanged(v, invocation, bit, bit - levels);
        bit -= levels;
        levels = 4u;
        v = split_node(v, node_in_tables(prime, invocation, bit), f.prime);
        if bit <= columns_log2() {
            break;
        }
    }
    return v;
}
