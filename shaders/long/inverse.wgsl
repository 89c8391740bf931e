// Implements the steps of the inverse transform. Each level doubles the values.

// Undoes the levels of a top step, for values below p. The results are below 2 p.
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

// Undoes a lower step. The values and the results are below p.
fn joined_node(points: Points, node: u32, p: u32) -> Points {
    var v = transposed(points);
    let even = times_roots(v.a + p - v.b, roots_at(node, EVEN_ROOTS), p);
    let odd = times_roots(v.c + p - v.d, roots_at(node, ODD_ROOTS), p);
    v = Points(reduced(v.a + v.b, p), even, reduced(v.c + v.d, p), odd);
    v = transposed(far_joined(v, roots_at(node, THIRD_ROOTS), p));
    let upper = roots_at(node, UPPER_ROOTS);
    let left = times_constant(v.a + p - v.b, vec2<u32>(upper.values.y, upper.quotients.y), p);
    let right = times_constant(v.c + p - v.d, vec2<u32>(upper.values.z, upper.quotients.z), p);
    v = Points(reduced(v.a + v.b, p), left, reduced(v.c + v.d, p), right);
    return far_joined(v, Roots(upper.values.xxxx, upper.quotients.xxxx), p);
}

// Undoes the butterflies of a with c, and of b with d.
fn far_joined(v: Points, roots: Roots, p: u32) -> Points {
    let c = times_roots(v.a + p - v.c, roots, p);
    let d = times_roots(v.b + p - v.d, roots, p);
    return Points(reduced(v.a + v.c, p), reduced(v.b + v.d, p), c, d);
}

// Takes the points of the lowest step, below p, and returns those of the top step, below 2 p and still twisted.
fn inverse_steps(points: Points, invocation: u32, prime: u32) -> Points {
    let field = 3u + prime;
    var bit = columns_log2();
    var v = points;
    loop {
        v = joined_node(v, node_in_tables(field, invocation, bit), fields[field].prime);
        let next_bit = min(bit + 4u, top_bit());
        v = exchanged(v, invocation, bit, next_bit);
        bit = next_bit;
        if bit == top_bit() {
            break;
        }
    }
    return joined(v, top_levels(), fields[field]);
}
