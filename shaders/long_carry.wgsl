// Adds to each block of the results the carry from the blocks below it. A workgroup reads only their records, so it
// waits for no other workgroup.
//!include shared/word64.wgsl
//!include shared/receipt.wgsl
//!include long/work.wgsl
//!include long/blocks.wgsl

// Twice the index of the nearest block below that does not propagate, plus its state.
var<workgroup> nearest: atomic<u32>;

@compute @workgroup_size(64)
fn main(@builtin(workgroup_id) id: vec3<u32>, @builtin(local_invocation_index) invocation: u32) {
    let block = work.first_group + id.x;
    let result = work.results[id.y];
    let blocks = work.chunks / BLOCK_CHUNKS;
    let number = block / blocks;
    let place = block - number * blocks;
    if invocation == 0u {
        atomicStore(&nearest, 0u);
    }
    workgroupBarrier();

    // The lowest block of a number absorbs.
    for (var distance = 1u + invocation; distance < place; distance += BLOCK_CHUNKS) {
        let record = record_of(id.y, block - distance);
        var state = ABSORBS;
        if scratch[record + 1u].x == BLOCK_WORDS {
            state = state_of_full_part(scratch[record].zw, scratch[record_of(id.y, block - distance - 1u)].xy);
        }
        if state != PROPAGATES {
            atomicMax(&nearest, 2u * (place - distance) + state);
            break;
        }
    }
    workgroupBarrier();

    let start = place * BLOCK_WORDS;
    if place > 0u && start < result.words && number < result.count {
        let address = result.address + number * result.stride + start;
        let record = record_of(id.y, block);
        let ripple = vec2<u32>(atomicLoad(&nearest) & 1u, 0u);
        let sum = pair_sum(scratch[record].zw, pair_sum(scratch[record_of(id.y, block - 1u)].xy, ripple).xy);
        if invocation < 2u {
            memory[address + invocation] = select(sum.x, sum.y, invocation == 1u);
        }
        if sum.z == 1u {
            let end = min(min(scratch[record + 1u].x + 1u, BLOCK_WORDS), written_words(result) - start);
            for (var index = 2u + invocation; index < end; index += BLOCK_CHUNKS) {
                memory[address + index] += 1u;
            }
        }
    }
    sign_receipt(id.x, invocation + id.y);
}
