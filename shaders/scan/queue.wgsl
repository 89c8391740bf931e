// Deals the set bits of a bitmap in workgroup memory to the invocations, so that each gets the same number of them.

// The bitmaps, and the lists of `sieve.wgsl`. The host divides it anew for each piece.
var<workgroup> memory: array<atomic<u32>, MEMORY_WORDS>;
// The number of set bits in each 64th of a bitmap.
var<workgroup> chunk_counts: array<u32, WORKGROUP>;

// The indices below `length` whose bits are set in the bitmap at `start`. If `is_dense`, all of them, without a bitmap.
struct IndexSet {
    start: u32,
    length: u32,
    is_dense: bool,
}

// An invocation's share of a set.
struct Queue {
    indices: IndexSet,
    left: u32,
    // The current word of the bitmap, or the next index of a dense set.
    position: u32,
    // The bits of that word that are not taken yet.
    bits: u32,
}

var<private> queue: Queue;

fn bitmap_words(length: u32) -> u32 {
    return (length + 31u) >> 5u;
}

fn bitmap_word(start: u32, index: u32) -> u32 {
    return atomicLoad(&memory[start + index]);
}

fn clear_bit(start: u32, index: u32) {
    atomicAnd(&memory[start + (index >> 5u)], ~(1u << (index & 31u)));
}

fn set_bit(start: u32, index: u32) {
    atomicOr(&memory[start + (index >> 5u)], 1u << (index & 31u));
}

// Sets the first `length` bits of `words` words, and clears the others. The whole workgroup calls it.
fn fill_bitmap(start: u32, words: u32, length: u32, local: u32) {
    for (var index = local; index < words; index += WORKGROUP) {
        let ones = length - min(length, 32u * index);
        atomicStore(&memory[start + index], select((1u << (ones & 31u)) - 1u, 0xffffffffu, ones >= 32u));
    }
}

// The whole workgroup calls it. It sees all earlier writes, and afterwards an invocation may clear the bits that it takes.
fn open_queue(indices: IndexSet, local: u32) {
    let words = select(bitmap_words(indices.length), 0u, indices.is_dense);
    let chunk_words = (words + WORKGROUP - 1u) / WORKGROUP;
    workgroupBarrier();
    var count = 0u;
    for (var index = local * chunk_words; index < min(words, (local + 1u) * chunk_words); index += 1u) {
        count += countOneBits(bitmap_word(indices.start, index));
    }
    chunk_counts[local] = count;
    workgroupBarrier();
    var total = 0u;
    for (var chunk = 0u; chunk < min(words, WORKGROUP); chunk += 1u) {
        total += chunk_counts[chunk];
    }
    let share = (total + WORKGROUP - 1u) / WORKGROUP;
    var skipped = min(local * share, total);
    let left = min(share, total - skipped);
    // Skip the shares of the earlier invocations: by chunks, by words, and by bits.
    var position = 0u;
    for (var chunk = 0u; left > 0u && chunk + 1u < WORKGROUP && chunk_counts[chunk] <= skipped; chunk += 1u) {
        skipped -= chunk_counts[chunk];
        position += chunk_words;
    }
    var bits = 0u;
    if words > 0u {
        bits = bitmap_word(indices.start, position);
    }
    while left > 0u && position + 1u < words && countOneBits(bits) <= skipped {
        skipped -= countOneBits(bits);
        position += 1u;
        bits = bitmap_word(indices.start, position);
    }
    for (; left > 0u && skipped > 0u && bits != 0u; skipped -= 1u) {
        bits &= bits - 1u;
    }
    let dense_share = (indices.length + WORKGROUP - 1u - local) / WORKGROUP;
    queue = Queue(indices, select(left, dense_share, indices.is_dense), select(position, local, indices.is_dense), bits);
    workgroupBarrier();
}

// Returns the next index of a queue that has one left. The indices ascend.
fn take_index() -> u32 {
    let is_dense = queue.indices.is_dense;
    while !is_dense && queue.bits == 0u && queue.position + 1u < bitmap_words(queue.indices.length) {
        queue.position += 1u;
        queue.bits = bitmap_word(queue.indices.start, queue.position);
    }
    let index = select(32u * queue.position + countTrailingZeros(queue.bits), queue.position, is_dense);
    queue.position += select(0u, WORKGROUP, is_dense);
    queue.bits &= queue.bits - 1u;
    queue.left -= 1u;
    return index;
}
