// Measures an adapter's peak rate of 32-bit multiply-adds, which is the baseline for the other kernels.
// Enough chains run side by side to hide the latency of each. The CPU reference is `integer_peak` in
// crates/engines/gpu.
//!include shared/receipt.wgsl

struct Work {
    // Rounds per invocation. A round has 32 operations: 16 multiplications and 16 additions.
    rounds: u32,
    multiplier: u32,
}

@group(0) @binding(0) var<storage, read> work: Work;
// One result per invocation.
@group(0) @binding(1) var<storage, read_write> results: array<u32>;

fn run_chains(invocation: u32) {
    let multiplier = vec4<u32>(work.multiplier);
    let seed = vec4<u32>(invocation, invocation + 1u, invocation + 2u, invocation + 3u);
    var a = seed;
    var b = seed + 4u;
    var c = seed + 8u;
    var d = seed + 12u;
    for (var round = 0u; round < work.rounds; round += 1u) {
        a = a * multiplier + b;
        b = b * multiplier + c;
        c = c * multiplier + d;
        d = d * multiplier + a;
    }
    let mixed = a ^ b ^ c ^ d;
    results[invocation] = mixed.x ^ mixed.y ^ mixed.z ^ mixed.w;
}

@compute @workgroup_size(64)
fn main(
    @builtin(global_invocation_id) global: vec3<u32>,
    @builtin(local_invocation_index) local: u32,
    @builtin(workgroup_id) group: vec3<u32>,
) {
    if global.x < arrayLength(&results) {
        run_chains(global.x);
    }
    sign_receipt(group.x, local);
}
