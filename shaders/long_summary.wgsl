// Describes long numbers to the host. A workgroup takes one stretch of a number, or of its complement if it is
// negative. It reports the sign, the stretch's length without leading zeros, its top word, and the residue of the words
// below that one.
//
// `work.arguments` has the modulus, its inverse and the words of a stretch, and then 2^128 and 2^(64 * 65) modulo it.
//!include shared/word64.wgsl
//!include shared/receipt.wgsl
//!include long/work.wgsl
//!include shared/montgomery.wgsl
//!include shared/modulus.wgsl

const INVOCATIONS: u32 = 64u;

var<workgroup> significant_words: atomic<u32>;
var<workgroup> residues: array<vec2<u32>, INVOCATIONS>;

fn magnitude_word(stretch: Number, index: u32) -> u32 {
    return word_at(stretch, index) ^ stretch.sign;
}

@compute @workgroup_size(64)
fn main(@builtin(workgroup_id) id: vec3<u32>, @builtin(local_invocation_index) invocation: u32) {
    let group = work.first_group + id.x;
    let m = Modulus(from_pair(work.arguments[0].xy), work.arguments[0].z, from_pair(work.arguments[1].xy));
    let whole = number_of(work.operands[id.y], 0u);
    let start = min(group * work.arguments[0].w, whole.words);
    let stretch = Number(whole.address + start, min(work.arguments[0].w, whole.words - start), whole.sign);
    if invocation == 0u {
        atomicStore(&significant_words, 0u);
    }
    workgroupBarrier();

    for (var above = invocation; above < stretch.words; above += INVOCATIONS) {
        if magnitude_word(stretch, stretch.words - 1u - above) != 0u {
            atomicMax(&significant_words, stretch.words - above);
            break;
        }
    }
    workgroupBarrier();

    // An invocation takes every 64th pair of words, by Horner's rule.
    let significant = atomicLoad(&significant_words);
    let lower = Number(stretch.address, max(significant, 1u) - 1u, stretch.sign);
    var form = word(0u, 0u);
    for (var rows = lower.words / (2u * INVOCATIONS) + 1u; rows > 0u; rows -= 1u) {
        let index = 2u * ((rows - 1u) * INVOCATIONS + invocation);
        let pair = word(magnitude_word(lower, index), magnitude_word(lower, index + 1u));
        form = add_modulo(product_modulo(form, from_pair(work.arguments[1].zw), m), to_montgomery(pair, m), m);
    }
    residues[invocation] = to_pair(form);
    workgroupBarrier();

    if invocation == 0u && start < whole.words {
        var total = word(0u, 0u);
        for (var left = INVOCATIONS; left > 0u; left -= 1u) {
            total = add_modulo(product_modulo(total, m.square, m), from_pair(residues[left - 1u]), m);
        }
        total = from_montgomery(total, m);
        let report = work.results[id.y].address + group * work.results[id.y].stride;
        memory[report] = stretch.sign;
        memory[report + 1u] = significant;
        memory[report + 2u] = magnitude_word(stretch, lower.words);
        memory[report + 3u] = word_low(total);
        memory[report + 4u] = word_high(total);
    }
    sign_receipt(id.x, invocation + id.y);
}
