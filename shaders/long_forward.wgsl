// Runs a pass of the forward transforms, other than the last. The x of a workgroup counts the tiles of all operands.
//!include shared/word64.wgsl
//!include shared/receipt.wgsl
//!include long/work.wgsl
//!include shared/montgomery32.wgsl
//!include long/field.wgsl
//!include long/transform.wgsl
//!include long/forward.wgsl

// The first pass reads the words of the numbers.
override FIRST: bool = true;

@compute @workgroup_size(256)
fn main(@builtin(workgroup_id) id: vec3<u32>, @builtin(local_invocation_index) invocation: u32) {
    var group = work.first_group + id.x;
    var operand = 0u;
    while operand < 5u && group >= work.operands[operand].tiles {
        group -= work.operands[operand].tiles;
        operand += 1u;
    }
    let batch = work.operands[operand];
    let prime = first_prime() + id.z;
    let f = fields[prime];
    var v: Points;
    if FIRST {
        v = first_points(batch, group, invocation, f);
    } else {
        let factors = twist_factors(twist_of(group, invocation, prime, false, f), f.prime);
        v = field_products(load(places_in_scratch(batch, id.z, group, invocation, top_bit())), factors, f);
        // Other invocations overwrite these words.
        storageBarrier();
    }
    v = forward_steps(v, invocation, prime, f);
    store(places_in_scratch(batch, id.z, group, invocation, columns_log2()), v);
    sign_receipt(id.x, invocation + id.z);
}
