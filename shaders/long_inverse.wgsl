// Undoes a pass of `long_forward.wgsl`, for the results.
//!include shared/word64.wgsl
//!include shared/receipt.wgsl
//!include long/work.wgsl
//!include shared/montgomery32.wgsl
//!include long/field.wgsl
//!include long/transform.wgsl
//!include long/inverse.wgsl

@compute @workgroup_size(256)
fn main(@builtin(workgroup_id) id: vec3<u32>, @builtin(local_invocation_index) invocation: u32) {
    let group = work.first_group + id.x;
    let batch = work.results[id.y];
    let prime = first_prime() + id.z;
    let f = fields[prime];
    var v = load(places_in_scratch(batch, prime, group, invocation, columns_log2()));
    // Other invocations overwrite these words.
    storageBarrier();
    v = inverse_steps(v, invocation, prime);
    if pass_stride_log2() + pass_levels() < work.points_log2 {
        v = field_products(v, twist_factors(twist_of(group, invocation, prime, true, f), f.prime), f);
    }
    store(places_in_scratch(batch, prime, group, invocation, top_bit()), v);
    sign_receipt(id.x, invocation + id.y + id.z);
}
