// Writes the value of a polynomial at j as number j of the result, by Horner's rule. The operand has the coefficients,
// constant term first.
//!include shared/word64.wgsl
//!include shared/receipt.wgsl
//!include long/work.wgsl

@compute @workgroup_size(64)
fn main(@builtin(workgroup_id) id: vec3<u32>, @builtin(local_invocation_index) invocation: u32) {
    let j = (work.first_group + id.x) * 64u + invocation;
    let result = work.results[0];
    let coefficients = work.operands[0];
    let address = result.address + j * result.stride;
    if j < result.count {
        for (var done = 0u; done < coefficients.count; done += 1u) {
            let coefficient = number_of(coefficients, coefficients.count - 1u - done);
            // The first round discards what the memory held.
            let factor = select(j, 0u, done == 0u);
            var carry = 0u;
            for (var index = 0u; index < result.words; index += 1u) {
                let product = multiply_add(memory[address + index], factor, word_at(coefficient, index));
                let low = product.x + carry;
                memory[address + index] = low;
                carry = product.y + u32(low < carry);
            }
        }
    }
    sign_receipt(id.x, invocation);
}
