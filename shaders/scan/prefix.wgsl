// Turns the terms in a column into running sums. A workgroup takes one run, and gets the sum before it from the host.
//
// The module `scan::columns` of crates/engines/gpu adds the constant LIMBS. All sums are modulo 2^(32 LIMBS).

//!include shared/receipt.wgsl

const WORKGROUP: u32 = 64u;
// In each round an invocation takes this many consecutive terms.
const SHARE_BITS: u32 = 4u;
const SHARE: u32 = 1u << SHARE_BITS;

alias Value = array<u32, LIMBS>;
alias Share = array<Value, SHARE>;

struct Run {
    // The index of its first word in `columns`.
    start: u32,
    length: u32,
    before: Value,
}

@group(0) @binding(0) var<storage, read> runs: array<Run>;
// The sum at the last point of each run.
@group(0) @binding(1) var<storage, read_write> ends: array<Value>;
@group(0) @binding(2) var<storage, read_write> columns: array<u32>;

var<workgroup> shares: array<Value, WORKGROUP>;
// One limb of each value of a round. Neighbouring invocations move neighbouring values between here and the column.
var<workgroup> tile: array<u32, WORKGROUP * (SHARE + 1u)>;

fn added(a: Value, b: Value) -> Value {
    var left = a;
    var right = b;
    var carry = 0u;
    for (var limb = 0u; limb < LIMBS; limb += 1u) {
        let partial = left[limb] + right[limb];
        left[limb] = partial + carry;
        carry = u32(partial < right[limb]) | u32(left[limb] < partial);
    }
    return left;
}

// A gap after each share keeps the invocations in different banks.
fn tile_place(index: u32) -> u32 {
    return index + (index >> SHARE_BITS);
}

// Returns this invocation's values among the `count` that begin at the word `start`. Zeros follow them.
fn load(start: u32, count: u32, local: u32) -> Share {
    var values: Share;
    for (var limb = 0u; limb < LIMBS; limb += 1u) {
        for (var turn = 0u; turn < SHARE; turn += 1u) {
            let index = turn * WORKGROUP + local;
            var value = 0u;
            if index < count {
                value = columns[start + index * LIMBS + limb];
            }
            tile[tile_place(index)] = value;
        }
        workgroupBarrier();
        let own = tile_place(local * SHARE);
        for (var index = 0u; index < SHARE; index += 1u) {
            values[index][limb] = tile[own + index];
        }
        workgroupBarrier();
    }
    return values;
}

fn store(start: u32, count: u32, share: Share, local: u32) {
    var values = share;
    for (var limb = 0u; limb < LIMBS; limb += 1u) {
        let own = tile_place(local * SHARE);
        for (var index = 0u; index < SHARE; index += 1u) {
            tile[own + index] = values[index][limb];
        }
        workgroupBarrier();
        for (var turn = 0u; turn < SHARE; turn += 1u) {
            let index = turn * WORKGROUP + local;
            if index < count {
                columns[start + index * LIMBS + limb] = tile[tile_place(index)];
            }
        }
        workgroupBarrier();
    }
}

// Leaves in `shares` the sum of `own` over each invocation and those before it.
fn add_up_shares(own: Value, local: u32) {
    var sum = own;
    shares[local] = sum;
    workgroupBarrier();
    for (var distance = 1u; distance < WORKGROUP; distance *= 2u) {
        if local >= distance {
            sum = added(sum, shares[local - distance]);
        }
        workgroupBarrier();
        shares[local] = sum;
        workgroupBarrier();
    }
}

@compute @workgroup_size(WORKGROUP)
fn main(@builtin(local_invocation_index) local: u32, @builtin(workgroup_id) group: vec3<u32>) {
    let run = runs[group.x];
    var carried = run.before;
    for (var round = 0u; round < run.length; round += WORKGROUP * SHARE) {
        let start = run.start + round * LIMBS;
        var sums = load(start, run.length - round, local);
        for (var index = 1u; index < SHARE; index += 1u) {
            sums[index] = added(sums[index - 1u], sums[index]);
        }
        add_up_shares(sums[SHARE - 1u], local);
        var before = carried;
        if local > 0u {
            before = added(before, shares[local - 1u]);
        }
        carried = added(carried, shares[WORKGROUP - 1u]);
        for (var index = 0u; index < SHARE; index += 1u) {
            sums[index] = added(before, sums[index]);
        }
        store(start, run.length - round, sums, local);
    }
    if local == 0u {
        ends[group.x] = carried;
    }
    sign_receipt(group.x, local);
}
