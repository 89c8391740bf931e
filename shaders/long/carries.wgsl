// Writes the words of results from their columns, and propagates the carries within each block. `long_carry.wgsl`
// propagates them between blocks. A result is taken modulo its width.
//
// The including kernel defines `first_carry(result)`, `source_of(result, number)` and `columns_at(source, index)`.

// The values of four adjacent columns, each below 2^91.
struct Columns {
    low: vec4<u32>,
    middle: vec4<u32>,
    high: vec4<u32>,
}

var<workgroup> carries: array<vec2<u32>, BLOCK_CHUNKS>;
var<workgroup> states: array<u32, BLOCK_CHUNKS>;
var<workgroup> ones_end: atomic<u32>;

// Adds values of two words whose high word is not all ones.
fn columns_plus(sum: Columns, low: vec4<u32>, high: vec4<u32>) -> Columns {
    let new_low = sum.low + low;
    let middle = sum.middle + high + vec4<u32>(new_low < low);
    return Columns(new_low, middle, sum.high + vec4<u32>(middle < sum.middle));
}

// Returns the word of a column, and the next carry.
fn carried(low: u32, middle: u32, high: u32, carry: vec2<u32>) -> vec3<u32> {
    return pair_sum(vec2<u32>(low, middle), carry) + vec3<u32>(0u, 0u, high);
}

@compute @workgroup_size(64)
fn main(@builtin(workgroup_id) id: vec3<u32>, @builtin(local_invocation_index) invocation: u32) {
    let block = work.first_group + id.x;
    let result = work.results[id.y];
    let number = (block * BLOCK_CHUNKS + invocation) / work.chunks;
    let start = (block * BLOCK_CHUNKS + invocation - number * work.chunks) * CHUNK_WORDS;
    let end = select(0u, min(start + CHUNK_WORDS, written_words(result)), number < result.count);
    let address = result.address + number * result.stride;
    let source = source_of(id.y, number);

    var carry = select(vec2<u32>(0u), first_carry(id.y), start == 0u);
    var lowest = vec2<u32>(0u);
    var upper = ONES;
    var index = start;
    // All invocations leave this loop together. SwiftShader loses what an invocation has read in its last iteration if
    // others go on, and with the test at the top lavapipe would run one more.
    loop {
        if index < end {
            let columns = columns_at(source, index);
            let x = carried(columns.low.x, columns.middle.x, columns.high.x, carry);
            let y = carried(columns.low.y, columns.middle.y, columns.high.y, x.yz);
            let z = carried(columns.low.z, columns.middle.z, columns.high.z, y.yz);
            let w = carried(columns.low.w, columns.middle.w, columns.high.w, z.yz);
            memory[address + index] = x.x;
            memory[address + index + 1u] = y.x;
            memory[address + index + 2u] = z.x;
            memory[address + index + 3u] = w.x;
            carry = w.yz;
            lowest = select(lowest, vec2<u32>(x.x, y.x), index == start);
            upper &= z.x & w.x & select(x.x & y.x, ONES, index == start);
        }
        continuing {
            index += 4u;
            break if index - start >= min(CHUNK_WORDS, result.words);
        }
    }
    carries[invocation] = carry;
    if invocation == 0u {
        atomicStore(&ones_end, BLOCK_WORDS);
    }
    workgroupBarrier();

    // A chunk that takes no carry absorbs, which ends every search below.
    let takes_carry = start > 0u && invocation > 0u && start < end;
    let incoming = carries[max(invocation, 1u) - 1u];
    let state = select(ABSORBS, state_of_full_part(lowest, incoming), takes_carry && upper == ONES);
    states[invocation] = state;
    workgroupBarrier();

    var ripple = 0u;
    if takes_carry {
        var below = invocation - 1u;
        ripple = states[below];
        while ripple == PROPAGATES {
            below -= 1u;
            ripple = states[below];
        }
        let sum = pair_sum(lowest, pair_sum(incoming, vec2<u32>(ripple, 0u)).xy);
        memory[address + start] = sum.x;
        memory[address + start + 1u] = sum.y;
        var overflows = sum.z == 1u;
        for (index = start + 2u; overflows && index < end; index += 1u) {
            let raised = memory[address + index] + 1u;
            memory[address + index] = raised;
            overflows = raised == 0u;
        }
    }

    if work.chunks > BLOCK_CHUNKS {
        index = start + select(0u, 2u, invocation == 0u);
        while index < end && memory[address + index] == ONES {
            index += 1u;
        }
        if index < start + CHUNK_WORDS {
            atomicMin(&ones_end, index % BLOCK_WORDS);
        }
        if invocation == BLOCK_CHUNKS - 1u {
            carries[invocation] = pair_sum(carry, vec2<u32>(select(state, ripple, state == PROPAGATES), 0u)).xy;
        }
    }
    workgroupBarrier();
    if work.chunks > BLOCK_CHUNKS && invocation == 0u {
        let record = record_of(id.y, block);
        scratch[record] = vec4<u32>(carries[BLOCK_CHUNKS - 1u], lowest);
        scratch[record + 1u].x = atomicLoad(&ones_end);
    }
    sign_receipt(id.x, invocation + id.y);
}
