// Writes the value of a polynomial at j as number j of result y, by Horner's rule. Operand y has the coefficients,
// constant term first. A sweep over the number takes four of them, because its words lie far from those of other lanes.
//!include shared/word64.wgsl
//!include shared/receipt.wgsl
//!include long/work.wgsl

fn coefficient_of(coefficients: Batch, degree: u32) -> Number {
    let number = number_of(coefficients, degree);
    let exists = degree < coefficients.count;
    return Number(number.address, select(0u, number.words, exists), select(0u, number.sign, exists));
}

// Returns the two words of `value j + coefficient + carry`.
fn horner_step(value: u32, j: u32, coefficient: u32, carry: u32) -> vec2<u32> {
    let product = multiply_add(value, j, coefficient);
    let low = product.x + carry;
    return vec2<u32>(low, product.y + u32(low < carry));
}

@compute @workgroup_size(64)
fn main(@builtin(workgroup_id) id: vec3<u32>, @builtin(local_invocation_index) invocation: u32) {
    let j = (work.first_group + id.x) * 64u + invocation;
    let result = work.results[id.y];
    let coefficients = work.operands[id.y];
    let address = result.address + j * result.stride;
    if j < result.count {
        for (var end = (coefficients.count + 3u) & ~3u; end > 0u; end -= 4u) {
            let first = coefficient_of(coefficients, end - 1u);
            let second = coefficient_of(coefficients, end - 2u);
            let third = coefficient_of(coefficients, end - 3u);
            let fourth = coefficient_of(coefficients, end - 4u);
            // The first sweep discards what the memory held.
            let factor = select(j, 0u, end >= coefficients.count);
            var carries = vec4<u32>(0u);
            for (var index = 0u; index < result.words; index += 1u) {
                let a = horner_step(memory[address + index], factor, word_at(first, index), carries.x);
                let b = horner_step(a.x, j, word_at(second, index), carries.y);
                let c = horner_step(b.x, j, word_at(third, index), carries.z);
                let d = horner_step(c.x, j, word_at(fourth, index), carries.w);
                memory[address + index] = d.x;
                carries = vec4<u32>(a.y, b.y, c.y, d.y);
            }
        }
    }
    sign_receipt(id.x, invocation + id.y);
}
