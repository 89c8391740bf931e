// Declares the parameters and the memory of the kernels for long integers.
//
// A number is a run of 32-bit words in `memory`, least significant first, in two's complement. A batch is many numbers
// of one width. In a dispatch, x counts the workgroups of a batch, y the batches, and z the primes.

struct Batch {
    address: u32,
    // The distance from one number to the next.
    stride: u32,
    words: u32,
    count: u32,
    // The address of the one word that stands for every number from `count` on.
    padding: u32,
    // Where the batch's transforms begin in `scratch`, and the tiles that they have for each prime.
    transforms: u32,
    tiles: u32,
    // The number of addends of a result.
    addends: u32,
}

struct Work {
    // A long pass is cut into dispatches. This is the x of this one's first workgroup.
    first_group: u32,
    // The log2 of the length of a transform.
    points_log2: u32,
    // The chunks of each number, and where the records of their blocks begin in `scratch`. See `carries.wgsl`.
    chunks: u32,
    records: u32,
    // Each kernel says what these mean.
    arguments: array<vec4<u32>, 6>,
    // For each result, the operands of its products: x times y, and z times w. Some kernels read it otherwise.
    pairs: array<vec4<u32>, 3>,
    results: array<Batch, 3>,
    operands: array<Batch, 6>,
}

@group(0) @binding(0) var<uniform> work: Work;
@group(0) @binding(2) var<storage, read_write> memory: array<u32>;

const ONES: u32 = 0xffffffffu;

struct Number {
    address: u32,
    words: u32,
    // The word that continues the number above its width: 0, or all ones.
    sign: u32,
}

fn number_of(batch: Batch, index: u32) -> Number {
    let exists = index < batch.count;
    let address = select(batch.padding, batch.address + index * batch.stride, exists);
    let words = select(1u, batch.words, exists);
    return Number(address, words, 0u - (memory[address + words - 1u] >> 31u));
}

// Returns any word of a number. An index that has wrapped below zero yields 0.
fn word_at(number: Number, index: u32) -> u32 {
    if index < number.words {
        return memory[number.address + index];
    }
    return select(number.sign, 0u, index >= 0x80000000u);
}

fn high_products(a: vec4<u32>, b: vec4<u32>) -> vec4<u32> {
    return vec4<u32>(
        limb_multiply_high(a.x, b.x),
        limb_multiply_high(a.y, b.y),
        limb_multiply_high(a.z, b.z),
        limb_multiply_high(a.w, b.w),
    );
}

// Returns the two words of `a b + c`.
fn multiply_add(a: u32, b: u32, c: u32) -> vec2<u32> {
    let low = a * b + c;
    return vec2<u32>(low, limb_multiply_high(a, b) + u32(low < c));
}
