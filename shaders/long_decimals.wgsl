// Writes the first decimals of fractions, nine to a word. The point of a fraction is above its last word, and it has no
// sign. Each word of decimals is the overflow of a product by 10^9, which replaces the fraction.
//!include shared/word64.wgsl
//!include shared/receipt.wgsl
//!include long/work.wgsl

@compute @workgroup_size(64)
fn main(@builtin(workgroup_id) id: vec3<u32>, @builtin(local_invocation_index) invocation: u32) {
    let number = (work.first_group + id.x) * 64u + invocation;
    let result = work.results[0];
    let fractions = work.operands[0];
    let address = fractions.address + number * fractions.stride;
    if number < result.count {
        for (var place = 0u; place < result.words; place += 1u) {
            var carry = 0u;
            for (var index = 0u; index < fractions.words; index += 1u) {
                let product = multiply_add(memory[address + index], 1000000000u, carry);
                memory[address + index] = product.x;
                carry = product.y;
            }
            memory[result.address + number * result.stride + place] = carry;
        }
    }
    sign_receipt(id.x, invocation);
}
