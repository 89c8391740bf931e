// Defines the input and the output of the kernels that screen a card's arithmetic.
//
// Every workgroup computes the same results. For each result the output records which bits were one in any copy, and
// which were zero in any. So one wrong copy shows, and errors in several copies never cancel.
//
// The module `screening::card` of crates/engines/gpu writes the input and reads the output.

const WORKGROUP: u32 = 64u;

struct Work {
    repeats: u32,
    // A drill flips the bits of `mask` in one repeat of one invocation. Without a drill the mask is zero.
    struck_group: u32,
    struck_lane: u32,
    struck_repeat: u32,
    mask: vec2<u32>,
    operands: array<vec4<u32>>,
}

@group(0) @binding(0) var<storage, read> work: Work;
// For each row of results: the ones of every lane, then the zeros of every lane. The host zeroes it, which no
// result can leave it.
@group(0) @binding(1) var<storage, read_write> folded: array<atomic<u32>>;

fn drill_mask(group: u32, lane: u32, repeat: u32) -> vec2<u32> {
    let is_struck = (group == work.struck_group) & (lane == work.struck_lane) & (repeat == work.struck_repeat);
    return work.mask * u32(is_struck);
}

fn fold(row: u32, lane: u32, ones: u32, zeros: u32) {
    atomicOr(&folded[2u * row * WORKGROUP + lane], ones);
    atomicOr(&folded[(2u * row + 1u) * WORKGROUP + lane], zeros);
}
