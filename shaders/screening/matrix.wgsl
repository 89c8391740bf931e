// Adds the product of two matrices of 32 x 32 floats to a constant. Each invocation computes 4 x 4 elements.
//
// No operation rounds, so every workgroup and every repeat yields the same bits, although each starts its sums at
// another term. The module `screening::matrix` of crates/engines/gpu has the proof and the reference.
//!include screening/float.wgsl
//!include screening/float_bits.wgsl
//!include screening/work.wgsl
//!include shared/receipt.wgsl

const TERMS: u32 = 32u;
// The vectors in a column of the left matrix, and in a row of the right one.
const SIDE: u32 = 8u;
const VECTORS: u32 = 2u * TERMS * SIDE;

// For each term: a column of the left matrix, then a row of the right one.
var<workgroup> factors: array<Floats, VECTORS>;

struct Block {
    row0: Floats,
    row1: Floats,
    row2: Floats,
    row3: Floats,
}

// The input has the factors, and then the constant.
fn operand(index: u32) -> Floats {
    return from_bits(Bits(work.operands[2u * index], work.operands[2u * index + 1u]));
}

fn with_half_of_terms(start: Block, first: u32, lane: u32) -> Block {
    var sums = start;
    for (var count = 0u; count < TERMS / 2u; count += 1u) {
        let at = ((first + count) % TERMS) * 2u * SIDE;
        let left = factors[at + lane / SIDE];
        let right = factors[at + SIDE + lane % SIDE];
        sums.row0 = fma(Floats(left.x), right, sums.row0);
        sums.row1 = fma(Floats(left.y), right, sums.row1);
        sums.row2 = fma(Floats(left.z), right, sums.row2);
        sums.row3 = fma(Floats(left.w), right, sums.row3);
    }
    return sums;
}

@compute @workgroup_size(WORKGROUP)
fn main(@builtin(local_invocation_index) lane: u32, @builtin(workgroup_id) group: vec3<u32>) {
    for (var index = lane; index < VECTORS; index += WORKGROUP) {
        factors[index] = operand(index);
    }
    workgroupBarrier();
    let bias = operand(VECTORS);
    var seen0: Seen;
    var seen1: Seen;
    var seen2: Seen;
    var seen3: Seen;
    for (var repeat = 0u; repeat < work.repeats; repeat += 1u) {
        let first = group.x + repeat;
        var sums = with_half_of_terms(Block(bias, bias, bias, bias), first, lane);
        let mask = drill_mask(group.x, lane, repeat);
        if (mask.x | mask.y) != 0u {
            sums.row0 = from_bits(flipped(to_bits(sums.row0), mask));
        }
        sums = with_half_of_terms(sums, first + TERMS / 2u, lane);
        seen0 = with_value(seen0, to_bits(sums.row0));
        seen1 = with_value(seen1, to_bits(sums.row1));
        seen2 = with_value(seen2, to_bits(sums.row2));
        seen3 = with_value(seen3, to_bits(sums.row3));
    }
    fold_floats(0u, lane, seen0);
    fold_floats(1u, lane, seen1);
    fold_floats(2u, lane, seen2);
    fold_floats(3u, lane, seen3);
    sign_receipt(group.x, lane);
}
