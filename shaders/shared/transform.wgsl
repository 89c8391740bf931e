// Implements the forward and inverse number-theoretic transform modulo a prime, on one tile of workgroup
// memory.
//
// A node is a polynomial modulo `x^(2m) - w^2`, and the forward transform splits it into its residues modulo
// `x^m - w` and `x^m + w`. Node j has the children 2j and 2j + 1. At every level, node j uses the root w =
// `W[j]`, and `W[j + 2^k] = W[j] W[2^k]` for j below `2^k`. Two short tables therefore yield all roots. The
// roots are stored in Montgomery form (times 2^32).

// The parameters of a dispatch. The prime is below 2^31.
struct Work {
    modulus: u32,
    // The inverse of the modulus, modulo 2^32.
    inverse: u32,
    // 2^32 modulo the prime.
    unit: u32,
    // The number of transform levels in this dispatch.
    levels: u32,
    // The log2 of the butterfly stride in the lowest of these levels.
    stride_log2: u32,
    // The length in words of the factor to read, or 0 if the input is already in residues.
    words: u32,
    // 1 if the product is a square.
    is_square: u32,
    // The number of workgroups in the x dimension of the dispatch.
    row: u32,
}

const TILE_LOG2: u32 = 12u;
const TILE: u32 = 4096u;
const INVOCATIONS: u32 = 256u;
// The log2 of the size of the first root table. The second table holds every 2^ROOTS_LOG2-th root.
const ROOTS_LOG2: u32 = 12u;

@group(0) @binding(0) var<uniform> work: Work;
// The two root tables, followed by the two tables of inverse roots.
@group(0) @binding(1) var<storage, read> roots: array<u32>;

var<workgroup> tile: array<u32, TILE>;

fn field_product(a: u32, b: u32) -> u32 {
    return narrow_reduce(a * b, limb_multiply_high(a, b), work.modulus, work.inverse);
}

fn field_sum(a: u32, b: u32) -> u32 {
    let sum = a + b;
    return select(sum, sum - work.modulus, sum >= work.modulus);
}

fn field_difference(a: u32, b: u32) -> u32 {
    return select(a - b, a - b + work.modulus, a < b);
}

fn root(node: u32, tables: u32) -> u32 {
    let low = roots[tables + (node & ((1u << ROOTS_LOG2) - 1u))];
    if node >> ROOTS_LOG2 == 0u {
        return low;
    }
    return field_product(low, roots[tables + (1u << ROOTS_LOG2) + (node >> ROOTS_LOG2)]);
}

// Runs `levels` forward levels on the tile, starting at `node`. The tile interleaves `2^columns_log2`
// independent columns.
fn split_tile(invocation: u32, node: u32, levels: u32, columns_log2: u32) {
    for (var level = 0u; level < levels; level += 1u) {
        let half_log2 = levels - 1u - level + columns_log2;
        for (var pair = invocation; pair < TILE / 2u; pair += INVOCATIONS) {
            let high = pair >> half_log2;
            let index = (high << (half_log2 + 1u)) | (pair & ((1u << half_log2) - 1u));
            let other = index | (1u << half_log2);
            let a = tile[index];
            let b = field_product(tile[other], root((node << level) + high, 0u));
            tile[index] = field_sum(a, b);
            tile[other] = field_difference(a, b);
        }
        workgroupBarrier();
    }
}

// The inverse of `split_tile`, except that each level multiplies all values by 2.
fn join_tile(invocation: u32, node: u32, levels: u32, columns_log2: u32) {
    let inverses = arrayLength(&roots) / 2u;
    for (var done = 0u; done < levels; done += 1u) {
        let level = levels - 1u - done;
        let half_log2 = done + columns_log2;
        for (var pair = invocation; pair < TILE / 2u; pair += INVOCATIONS) {
            let high = pair >> half_log2;
            let index = (high << (half_log2 + 1u)) | (pair & ((1u << half_log2) - 1u));
            let other = index | (1u << half_log2);
            let a = tile[index];
            let b = tile[other];
            tile[index] = field_sum(a, b);
            tile[other] = field_product(field_difference(a, b), root((node << level) + high, inverses));
        }
        workgroupBarrier();
    }
}
