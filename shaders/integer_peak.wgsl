// Measures an adapter's peak rate of 32-bit multiply-adds, which is the baseline for the other kernels.
// Enough chains run side by side to hide the latency of each. The CPU reference is `integer_peak` in
// crates/gpu.

struct Work {
    // Rounds per invocation. A round has 32 operations: 16 multiplications and 16 additions.
    rounds: u32,
    multiplier: u32,
}

@group(0) @binding(0) var<storage, read> work: Work;
// One result per invocation.
@group(0) @binding(1) var<storage, read_write> results: array<u32>;

@compute @workgroup_size(64)
fn main(@builtin(global_invocation_id) id: vec3<u32>) {
    if id.x >= arrayLength(&results) {
        return;
    }
    let multiplier = vec4<u32>(work.multiplier);
    let seed = vec4<u32>(id.x, id.x + 1u, id.x + 2u, id.x + 3u);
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
    results[id.x] = mixed.x ^ mixed.y ^ mixed.z ^ mixed.w;
}
