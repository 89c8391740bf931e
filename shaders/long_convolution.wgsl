// Runs the last pass of the forward transforms, multiplies point by point, which divides by 2^32, and undoes that pass.
// A workgroup takes one tile of all operands and results, so the finished transforms never leave its registers.
//
// The operands form a chain, in which each may multiply the one before it. `work.pairs` has the links of each result,
// `addends` their number, and `work.arguments[0].w` the number of results.
//!include shared/word64.wgsl
//!include shared/receipt.wgsl
//!include long/work.wgsl
//!include shared/montgomery32.wgsl
//!include long/field.wgsl
//!include long/transform.wgsl
//!include long/forward.wgsl
//!include long/inverse.wgsl

// Whether this pass is also the first.
override FIRST: bool = true;

// A link is the index of an operand, with these flags. With both, the operand multiplies itself.
const MULTIPLIES: u32 = 8u;
const SQUARES: u32 = 16u;

fn all_reduced(v: Points, p: u32) -> Points {
    return Points(reduced(v.a, p), reduced(v.b, p), reduced(v.c, p), reduced(v.d, p));
}

// An operand that all numbers share has fewer tiles, which repeat.
fn operand_points(batch: Batch, prime: u32, group: u32, invocation: u32) -> Points {
    let own = select(group & (batch.tiles - 1u), group, group < batch.tiles);
    return load(places_in_scratch(batch, prime, own, invocation, top_bit()));
}

@compute @workgroup_size(256)
fn main(@builtin(workgroup_id) id: vec3<u32>, @builtin(local_invocation_index) invocation: u32) {
    let group = work.first_group + id.x;
    let prime = first_prime() + id.z;
    let f = fields[prime];
    var twist: Points;
    var inverse_twist: Twist;
    if !FIRST {
        twist = twist_factors(twist_of(group, invocation, prime, false, f), f.prime);
        inverse_twist = twist_of(group, invocation, prime, true, f);
    }
    var previous: Points;
    var result = 0u;
    loop {
        var sum = Points();
        var position = 0u;
        loop {
            let link = work.pairs[result][position];
            let batch = work.operands[link & (MULTIPLIES - 1u)];
            var v: Points;
            if FIRST {
                v = first_points(batch, group, invocation, f);
            } else {
                v = field_products(operand_points(batch, id.z, group, invocation), twist, f);
            }
            v = forward_steps(v, invocation, prime, f);
            // The next operand overwrites the tile.
            workgroupBarrier();
            if (link & SQUARES) != 0u {
                previous = v;
            }
            if (link & MULTIPLIES) != 0u {
                let term = field_products(all_reduced(previous, f.prime), v, f);
                sum = all_reduced(Points(sum.a + term.a, sum.b + term.b, sum.c + term.c, sum.d + term.d), f.prime);
            }
            previous = v;
            position += 1u;
            if position >= work.results[result].addends {
                break;
            }
        }
        sum = inverse_steps(sum, invocation, prime);
        if !FIRST {
            sum = field_products(sum, twist_factors(inverse_twist, f.prime), f);
        }
        store(places_in_scratch(work.results[result], prime, group, invocation, top_bit()), sum);
        result += 1u;
        if result >= work.arguments[0].w {
            break;
        }
    }
    sign_receipt(id.x, invocation + id.z);
}
