// Holds what the forward and the inverse number-theoretic transform share.
//
// A node is a polynomial modulo `x^(2m) - w^2`, and a level of the forward transform splits it into its residues modulo
// `x^m - w` and `x^m + w`. Node j has the children 2j and 2j + 1, and the root `w = W[j]` at every level. W[2^k] has the
// order `2^(k + 2)`, and `W[j + 2^k] = W[j] W[2^k]` for j below `2^k`.
//
// A *pass* is the levels between a read and a write of `scratch`. A pass of L levels begins with a *twist*: it cuts node j
// into 2^L rows, and multiplies row r by `W[j 2^(L - 1)]^r`. Its levels then need only the roots of node 0 and of that
// node's descendants. The first pass has node 0 itself, and no twist.
//
// An invocation holds 16 points in registers, and runs a *step* of four levels on them. Between two steps the 256
// invocations exchange their points through a *tile* of workgroup memory. The top step of a pass may have fewer levels,
// and its roots are constants. The lower steps take theirs from a table.
//
// `work.arguments[0]` has the levels of the pass, the log2 of the stride of its lowest level, and its first prime.

const TILE_LOG2: u32 = 12u;
// The nodes at which a step can begin, and the vectors of roots and quotients that each has.
const NODES: u32 = 256u;
const NODE_VECTORS: u32 = 8u;
// The index of the powers in `tables`, and the bits of a digit of their exponents.
const POWERS: u32 = 6u * NODE_VECTORS * NODES;
const DIGIT_BITS: u32 = 9u;

// The constants of one prime for one direction. Those of the inverse transform have the inverse roots.
struct Field {
    prime: u32,
    // 1 / p modulo 2^32.
    inverse: u32,
    // The remainder and the quotient of 2^32 by p.
    unit: u32,
    unit_quotient: u32,
    // W[0], W[2], W[4] and W[6], and their quotients.
    even: vec4<u32>,
    even_quotients: vec4<u32>,
    // W[1], W[3], W[5] and W[7], and their quotients.
    odd: vec4<u32>,
    odd_quotients: vec4<u32>,
}

// Three for the forward transform, then three for the inverse.
@group(0) @binding(4) var<uniform> fields: array<Field, 6>;
// The roots, by field, vector and node. Then, for each of three digits, the powers of W[2^24] times 2^32. Each power is
// a vector with the three primes.
@group(0) @binding(1) var<storage, read> tables: array<vec4<u32>>;
@group(0) @binding(3) var<storage, read_write> scratch: array<u32>;

var<workgroup> tile: array<u32, 4096>;

// Sixteen points or indices, in order.
struct Points {
    a: vec4<u32>,
    b: vec4<u32>,
    c: vec4<u32>,
    d: vec4<u32>,
}

fn transposed(v: Points) -> Points {
    return Points(
        vec4<u32>(v.a.x, v.b.x, v.c.x, v.d.x),
        vec4<u32>(v.a.y, v.b.y, v.c.y, v.d.y),
        vec4<u32>(v.a.z, v.b.z, v.c.z, v.d.z),
        vec4<u32>(v.a.w, v.b.w, v.c.w, v.d.w),
    );
}

// The indices `first + i 2^stride_log2`.
fn spread(first: u32, stride_log2: u32) -> Points {
    let a = first + (vec4<u32>(0u, 1u, 2u, 3u) << vec4<u32>(stride_log2));
    return Points(a, a + (4u << stride_log2), a + (8u << stride_log2), a + (12u << stride_log2));
}

fn pass_levels() -> u32 {
    return work.arguments[0].x;
}

fn pass_stride_log2() -> u32 {
    return work.arguments[0].y;
}

fn first_prime() -> u32 {
    return work.arguments[0].z;
}

// A pass with long strides takes adjacent columns together, so that it reads adjacent words. They are the low bits of
// an index of the tile.
fn columns_log2() -> u32 {
    return min(pass_stride_log2(), TILE_LOG2 - pass_levels());
}

fn top_bit() -> u32 {
    return columns_log2() + pass_levels() - 4u;
}

fn top_levels() -> u32 {
    return ((pass_levels() - 1u) & 3u) + 1u;
}

// The points of an invocation differ in the four bits of their index in the tile from `bit` on. Returns the first.
fn first_in_tile(invocation: u32, bit: u32) -> u32 {
    return ((invocation >> bit) << (bit + 4u)) | (invocation & ((1u << bit) - 1u));
}

// Returns the index of that point among all points of the batch.
fn first_in_batch(group: u32, invocation: u32, bit: u32) -> u32 {
    let index = first_in_tile(invocation, bit);
    let columns = columns_log2();
    let across_log2 = pass_stride_log2() - columns;
    let corner = ((group >> across_log2) << (TILE_LOG2 + across_log2)) | ((group & ((1u << across_log2) - 1u)) << columns);
    return corner | ((index >> columns) << pass_stride_log2()) | (index & ((1u << columns) - 1u));
}

fn stride_log2_in_batch(bit: u32) -> u32 {
    return bit - columns_log2() + pass_stride_log2();
}

// Returns where the points of the step at `bit` lie in `scratch`. `prime` counts the primes that the batch has there.
fn places_in_scratch(batch: Batch, prime: u32, group: u32, invocation: u32, bit: u32) -> Points {
    let start = batch.transforms + ((prime * batch.tiles) << TILE_LOG2);
    return spread(start + first_in_batch(group, invocation, bit), stride_log2_in_batch(bit));
}

// Spreads the indices of adjacent invocations over all banks of the workgroup's memory.
fn in_banks(index: vec4<u32>) -> vec4<u32> {
    return index ^ ((index >> vec4<u32>(4u)) & vec4<u32>(31u));
}

// `in_banks` is linear in the bits. The offsets are the same for all invocations, so a card computes them once.
fn places_in_tile(invocation: u32, bit: u32) -> Points {
    let first = in_banks(vec4<u32>(first_in_tile(invocation, bit)));
    let offsets = spread(0u, bit);
    return Points(
        first ^ in_banks(offsets.a),
        first ^ in_banks(offsets.b),
        first ^ in_banks(offsets.c),
        first ^ in_banks(offsets.d),
    );
}

fn put_in_tile(at: vec4<u32>, values: vec4<u32>) {
    tile[at.x] = values.x;
    tile[at.y] = values.y;
    tile[at.z] = values.z;
    tile[at.w] = values.w;
}

fn from_tile(at: vec4<u32>) -> vec4<u32> {
    return vec4<u32>(tile[at.x], tile[at.y], tile[at.z], tile[at.w]);
}

// Trades the points of one step for those of the next. An invocation writes where only it has read, so one barrier
// is enough.
fn exchanged(v: Points, invocation: u32, bit: u32, next_bit: u32) -> Points {
    let own = places_in_tile(invocation, bit);
    put_in_tile(own.a, v.a);
    put_in_tile(own.b, v.b);
    put_in_tile(own.c, v.c);
    put_in_tile(own.d, v.d);
    workgroupBarrier();
    let next = places_in_tile(invocation, next_bit);
    return Points(from_tile(next.a), from_tile(next.b), from_tile(next.c), from_tile(next.d));
}

fn load_four(at: vec4<u32>) -> vec4<u32> {
    return vec4<u32>(scratch[at.x], scratch[at.y], scratch[at.z], scratch[at.w]);
}

fn load(at: Points) -> Points {
    return Points(load_four(at.a), load_four(at.b), load_four(at.c), load_four(at.d));
}

fn store_four(at: vec4<u32>, values: vec4<u32>) {
    scratch[at.x] = values.x;
    scratch[at.y] = values.y;
    scratch[at.z] = values.z;
    scratch[at.w] = values.w;
}

fn store(at: Points, v: Points) {
    store_four(at.a, v.a);
    store_four(at.b, v.b);
    store_four(at.c, v.c);
    store_four(at.d, v.d);
}

fn field_products(a: Points, b: Points, f: Field) -> Points {
    return Points(
        montgomery_products(a.a, b.a, f.prime, f.inverse),
        montgomery_products(a.b, b.b, f.prime, f.inverse),
        montgomery_products(a.c, b.c, f.prime, f.inverse),
        montgomery_products(a.d, b.d, f.prime, f.inverse),
    );
}

fn field_product(a: u32, b: u32, f: Field) -> u32 {
    return narrow_reduce(a * b, limb_multiply_high(a, b), f.prime, f.inverse);
}

// Returns w and its quotient, given `w 2^32` modulo p, which is the remainder of that division and not zero.
fn with_quotient(form: u32, f: Field) -> vec2<u32> {
    let quotient = (0u - form) * f.inverse;
    return vec2<u32>(limb_multiply_high(quotient, f.prime) + 1u, quotient);
}

fn reversed_bits(a: u32) -> u32 {
    var bits = (a << 16u) | (a >> 16u);
    bits = ((bits & 0x00ff00ffu) << 8u) | ((bits >> 8u) & 0x00ff00ffu);
    bits = ((bits & 0x0f0f0f0fu) << 4u) | ((bits >> 4u) & 0x0f0f0f0fu);
    bits = ((bits & 0x33333333u) << 2u) | ((bits >> 2u) & 0x33333333u);
    return ((bits & 0x55555555u) << 1u) | ((bits >> 1u) & 0x55555555u);
}

// Returns `W[2^24]^exponent 2^32`. That root has the order 2^26, so the exponent may have wrapped.
fn root_power(exponent: u32, prime: u32, f: Field) -> u32 {
    let places = vec3<u32>(0u, 1u, 2u);
    let digits = (vec3<u32>(exponent) >> (places * DIGIT_BITS)) & vec3<u32>((1u << DIGIT_BITS) - 1u);
    let at = POWERS + (places << vec3<u32>(DIGIT_BITS)) + digits;
    return field_product(field_product(tables[at.x][prime], tables[at.y][prime], f), tables[at.z][prime], f);
}

// The factors that twist the points of a top step: the first four times 2^32, and the ratio of the next four to these.
struct Twist {
    first: vec4<u32>,
    ratio: vec2<u32>,
}

// The exponent of W[j] is j with its 25 bits reversed.
fn twist_of(group: u32, invocation: u32, prime: u32, is_inverse: bool, f: Field) -> Twist {
    let point = first_in_batch(group, invocation, top_bit()) & ((1u << work.points_log2) - 1u);
    let rows = point >> pass_stride_log2();
    let magnitude = reversed_bits(rows >> pass_levels()) >> (6u + pass_levels());
    let exponent = select(magnitude, 0u - magnitude, is_inverse);
    let first = root_power(exponent * (rows & ((1u << pass_levels()) - 1u)), prime, f);
    let w = root_power(exponent << (pass_levels() - 4u), prime, f);
    let square = field_product(w, w, f);
    let second = field_product(first, w, f);
    let factors = vec4<u32>(first, second, field_product(first, square, f), field_product(second, square, f));
    return Twist(factors, with_quotient(field_product(square, square, f), f));
}

// `field_products` with these takes values below 2 p to values below p.
fn twist_factors(twist: Twist, p: u32) -> Points {
    let b = times_constant(twist.first, twist.ratio, p);
    let c = times_constant(b, twist.ratio, p);
    return Points(twist.first, b, c, times_constant(c, twist.ratio, p));
}

// Four roots with their quotients.
struct Roots {
    values: vec4<u32>,
    quotients: vec4<u32>,
}

// What `roots_at` can return for node j: W[j], W[2j] and W[2j + 1]; the four from W[4j] on; and the even and the odd
// ones of the eight from W[8j] on.
const UPPER_ROOTS: u32 = 0u;
const THIRD_ROOTS: u32 = 1u;
const EVEN_ROOTS: u32 = 2u;
const ODD_ROOTS: u32 = 3u;

// Returns where the roots of the step at `bit` begin in `tables`.
fn node_in_tables(field: u32, invocation: u32, bit: u32) -> u32 {
    return field * NODE_VECTORS * NODES + ((invocation >> bit) & ((1u << (top_bit() - bit)) - 1u));
}

fn roots_at(node: u32, which: u32) -> Roots {
    return Roots(tables[node + 2u * which * NODES], tables[node + (2u * which + 1u) * NODES]);
}

fn times_roots(a: vec4<u32>, roots: Roots, p: u32) -> vec4<u32> {
    return times_constants(a, roots.values, roots.quotients, p);
}

// These multiply values below 2 p by the roots of a top step's second, third and fourth level. W[0] is 1.

fn times_second_root(a: vec4<u32>, f: Field) -> vec4<u32> {
    return times_constants(a, f.odd.xxxx, f.odd_quotients.xxxx, f.prime);
}

fn times_third_roots(a: vec4<u32>, f: Field) -> vec4<u32> {
    let roots = vec4<u32>(f.even.xy, f.odd.xy).xzyw;
    let quotients = vec4<u32>(f.even_quotients.xy, f.odd_quotients.xy).xzyw;
    return vec4<u32>(reduced(a, f.prime).x, times_constants(a, roots, quotients, f.prime).yzw);
}

fn times_even_roots(a: vec4<u32>, f: Field) -> vec4<u32> {
    return vec4<u32>(reduced(a, f.prime).x, times_constants(a, f.even, f.even_quotients, f.prime).yzw);
}

fn times_odd_roots(a: vec4<u32>, f: Field) -> vec4<u32> {
    return times_constants(a, f.odd, f.odd_quotients, f.prime);
}
