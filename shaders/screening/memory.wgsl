// Sweeps one buffer of a card's memory: checks the pattern that an earlier dispatch wrote, writes a pattern, or does both.
//
// A word's pattern is a bijection of its index, so two words of a buffer that share a cell show as well. The module
// `screening::memory` of crates/engines/gpu orders the sweeps.
//!include shared/receipt.wgsl

const WORKGROUP: u32 = 64u;

struct Sweep {
    // Differs in every buffer and round.
    key: u32,
    invocations: u32,
    // 0 or 1.
    checks: u32,
    writes: u32,
    // The exclusive or of the pattern and this mask is expected, and its complement is written.
    inversion: u32,
    // A drill flips the bits of `mask` in this word as it is written. Without a drill the mask is zero.
    struck_word: u32,
    mask: u32,
}

// The host zeroes it.
struct Damage {
    wrong_words: atomic<u32>,
    wrong_bits: atomic<u32>,
    // The complement of the lowest index of a wrong word.
    first_complement: atomic<u32>,
}

@group(0) @binding(0) var<storage, read> sweep: Sweep;
@group(0) @binding(1) var<storage, read_write> damage: Damage;
@group(0) @binding(2) var<storage, read_write> cells: array<vec4<u32>>;

fn pattern(indices: vec4<u32>) -> vec4<u32> {
    let spread = (indices + vec4<u32>(sweep.key)) * 0x9e3779b9u;
    return (spread ^ (spread >> vec4<u32>(15u))) * 0x85ebca6bu;
}

fn record(index: u32, wrong_bits: u32) {
    if wrong_bits != 0u {
        atomicAdd(&damage.wrong_words, 1u);
        atomicOr(&damage.wrong_bits, wrong_bits);
        atomicMax(&damage.first_complement, ~index);
    }
}

fn drill_mask(index: u32) -> u32 {
    return sweep.mask * u32(index == sweep.struck_word);
}

@compute @workgroup_size(WORKGROUP)
fn main(
    @builtin(global_invocation_id) global: vec3<u32>,
    @builtin(local_invocation_index) local: u32,
    @builtin(workgroup_id) group: vec3<u32>,
) {
    for (var vector = global.x; vector < arrayLength(&cells); vector += sweep.invocations) {
        let indices = vec4<u32>(4u * vector) + vec4<u32>(0u, 1u, 2u, 3u);
        let expected = pattern(indices) ^ vec4<u32>(sweep.inversion);
        if sweep.checks == 1u {
            let wrong = cells[vector] ^ expected;
            if (wrong.x | wrong.y | wrong.z | wrong.w) != 0u {
                record(indices.x, wrong.x);
                record(indices.y, wrong.y);
                record(indices.z, wrong.z);
                record(indices.w, wrong.w);
            }
        }
        if sweep.writes == 1u {
            let flips = vec4<u32>(drill_mask(indices.x), drill_mask(indices.y), drill_mask(indices.z), drill_mask(indices.w));
            cells[vector] = ~expected ^ flips;
        }
    }
    sign_receipt(group.x, local);
}
