// Implements arithmetic modulo a prime p below 2^31, on four values at a time.

// Reduces values below 2 p.
fn reduced(a: vec4<u32>, p: u32) -> vec4<u32> {
    return min(a, a - p);
}

// `a - b`, for values below p.
fn difference(a: vec4<u32>, b: vec4<u32>, p: u32) -> vec4<u32> {
    let wrapped = a - b;
    return min(wrapped, wrapped + p);
}

// `a w` for any a, where `quotient` is `floor(w 2^32 / p)` (Shoup's method). It needs one high product.
fn times_constants(a: vec4<u32>, w: vec4<u32>, quotient: vec4<u32>, p: u32) -> vec4<u32> {
    return reduced(a * w - high_products(a, quotient) * p, p);
}

// The same for one factor, which comes with its quotient.
fn times_constant(a: vec4<u32>, w: vec2<u32>, p: u32) -> vec4<u32> {
    return times_constants(a, w.xxxx, w.yyyy, p);
}

// `a b / 2^32`, for a product below `p 2^32` (Montgomery's method). `inverse` is `1 / p` modulo 2^32.
fn montgomery_products(a: vec4<u32>, b: vec4<u32>, p: u32, inverse: u32) -> vec4<u32> {
    return difference(high_products(a, b), high_products(a * b * inverse, vec4<u32>(p)), p);
}
