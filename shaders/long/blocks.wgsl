// Declares the parts in which carries are propagated.
//
// An invocation writes a *chunk* of a number, and a workgroup a *block* of 64 chunks. `work.chunks` is a power of two
// or a multiple of 64, so a block holds whole numbers or a part of one. A carry has two words. Once it has been added to
// the two lowest words of a part, at most 1 is left to pass through the other words.

const CHUNK_WORDS: u32 = 16u;
const BLOCK_CHUNKS: u32 = 64u;
const BLOCK_WORDS: u32 = 1024u;

// What a part does with that 1 from below.
const ABSORBS: u32 = 0u;
const GENERATES: u32 = 1u;
const PROPAGATES: u32 = 2u;

@group(0) @binding(3) var<storage, read_write> scratch: array<vec4<u32>>;

// A block's record is two elements of `scratch`. The first has its carry and its two lowest words. The second has the
// index of the first word after these that is not all ones.
fn record_of(result: u32, block: u32) -> u32 {
    return work.records / 4u + 2u * (3u * block + result);
}

// The width of a result, with the words that fill its last four.
fn written_words(result: Batch) -> u32 {
    return (result.words + 3u) & ~3u;
}

// Adds two numbers of two words. The third word is 0 or 1.
fn pair_sum(a: vec2<u32>, b: vec2<u32>) -> vec3<u32> {
    let sum = a + b;
    let high = sum.y + u32(sum.x < a.x);
    return vec3<u32>(sum.x, high, u32(sum.y < a.y) | u32(high < sum.y));
}

// Returns what a part does whose words above the `lowest` two are all ones, once it has got `carry`.
fn state_of_full_part(lowest: vec2<u32>, carry: vec2<u32>) -> u32 {
    let sum = pair_sum(lowest, carry);
    return select(sum.z, PROPAGATES, (sum.x & sum.y) == ONES);
}
