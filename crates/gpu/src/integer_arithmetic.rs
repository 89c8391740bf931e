//! Runs the `integer_arithmetic` kernel, which exercises every wide integer routine of the shaders at one
//! width, and provides its CPU reference.
//!
//! Overflow detection matters as much as the results, because a kernel that misses an overflow would repeat
//! the same wrong answer on every run. Each adapter therefore computes these edge cases before its first
//! lease, and tests compare both kernel and reference with arbitrary-precision arithmetic.

use compute::{
    range_check::{Int256, Width, halves, reciprocal, shift_left, shift_right},
    residues::is_prime as is_prime_u64,
};

use super::{
    device::Device,
    fault::GpuError,
    kernel::{Constants, KernelKey},
    shader::{Shader, WORKGROUP_INVOCATIONS},
};

/// The input of one invocation. The field order matches the shader's input struct.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IntegerOperands {
    /// Must fit the width.
    pub a: Int256,
    /// Must fit the width.
    pub b: Int256,
    /// Must be nonzero.
    pub divisor: u64,
    /// The exponent of the modular power, and the number to test for primality.
    pub word: u64,
    /// The exponent of `a^exponent`.
    pub exponent: u32,
    pub divisor_is_negative: bool,
    /// Must be below 64.
    pub shift: u32,
}

/// The output of one invocation. The field order matches the shader's output struct.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct IntegerResults {
    /// In order: `a + b`, `a - b`, `a * b`, `-a`, `a^exponent` and the floor of `a` over the signed divisor,
    /// each zero on overflow; then `gcd(a, b)`, and the logical left and right shifts of `a`. Words above the
    /// width are zero.
    pub integers: [[u64; 4]; 9],
    /// In order: the magnitude of `a` modulo the signed divisor, `b^word` modulo the divisor, and the
    /// divisor's reciprocal.
    pub words: [u64; 3],
    /// From bit 0: six bits for whether each of the first six results fits, then `a < b`, `a == b`, `a < 0`,
    /// and whether `word` is prime.
    pub flags: u32,
}

/// The size of the operands in the shader's layout, in 32-bit words.
pub const INTEGER_OPERANDS_WORDS: usize = 24;
/// The size of the results in the shader's layout, in 32-bit words.
pub const INTEGER_RESULTS_WORDS: usize = 80;

/// Returns values that tend to expose bugs: range boundaries, long carry chains, and their negations.
fn edges(width: Width) -> Vec<Int256> {
    let mut edges = vec![Int256::ZERO];
    for shift in [0, 1, 31, 32, 33, 62, 63, 64, 65, 95, 126, 127, 128, 191, 192, 254, 255] {
        let power = Int256(shift_left(Int256::from(1_u64).0, shift));
        let one = Int256::from(1_u64);
        let around = [Some(power), power.subtract(one), power.plus(one)];
        for number in around.into_iter().flatten() {
            edges.push(number);
            edges.extend(Int256::ZERO.subtract(number));
        }
    }
    edges.push(Int256::from(0x0123_4567_89ab_cdef_fedc_ba98_7654_3210_i128));
    edges.retain(|number| number.fits(width));
    edges
}

/// Returns the operands of the known-answer test.
pub fn integer_edge_cases(width: Width) -> Vec<IntegerOperands> {
    const WORDS: [u64; 12] = [
        1,
        2,
        3,
        30,
        97,
        0xffff_ffff,
        0x1_0000_0000,
        0x1_0000_000f,
        0x7fff_ffff_ffff_ffff,
        0x8000_0000_0000_0000,
        0xffff_ffff_ffff_ffc5,
        u64::MAX,
    ];
    const EXPONENTS: [u32; 10] = [0, 1, 2, 3, 5, 7, 8, 63, 64, 255];
    let edges = edges(width);
    let mut cases = Vec::new();
    for (row, a) in edges.iter().enumerate() {
        for (column, b) in edges.iter().enumerate() {
            let slot = row + 3 * column;
            cases.push(IntegerOperands {
                a: *a,
                b: *b,
                divisor: WORDS[slot % WORDS.len()],
                word: WORDS[(row + column) % WORDS.len()],
                exponent: EXPONENTS[(slot / 2) % EXPONENTS.len()],
                divisor_is_negative: slot % 5 == 1,
                shift: u32::try_from(slot % 64).unwrap_or(0),
            });
        }
    }
    cases
}

/// The CPU reference of the kernel.
pub fn integer_arithmetic(operands: &IntegerOperands, width: Width) -> IntegerResults {
    let IntegerOperands { a, b, divisor, word, exponent, divisor_is_negative, shift } = *operands;
    let divided = a.floor_divide(divisor, divisor_is_negative);
    let checked = [
        a.plus(b),
        a.subtract(b),
        a.multiply(b),
        Int256::ZERO.subtract(a),
        a.power(exponent),
        divided.and_then(|(quotient, _)| quotient),
    ]
    .map(|value| value.filter(|value| value.fits(width)));
    let truncate = |mut words: [u64; 4]| {
        words[width.words()..].fill(0);
        words
    };
    let results = checked.map(|value| truncate(value.unwrap_or(Int256::ZERO).0));
    let bits = truncate(a.0);
    let more = [truncate(a.gcd(b)), truncate(shift_left(bits, shift)), shift_right(bits, shift)];
    let mut integers = [[0; 4]; 9];
    for (slot, value) in integers.iter_mut().zip(results.into_iter().chain(more)) {
        *slot = value;
    }
    let residue = b.floor_divide(divisor, false).map_or(0, |(_, remainder)| remainder);
    let normal = divisor << divisor.leading_zeros();
    let words =
        [divided.map_or(0, |(_, remainder)| remainder), power(residue, word, divisor), reciprocal(normal)];
    let order = [a.order(b).is_lt(), a.order(b).is_eq(), a.is_negative(), is_prime_u64(word)];
    let flags = checked.map(|value| value.is_some());
    let flags =
        flags.into_iter().chain(order).enumerate().map(|(slot, is_set)| u32::from(is_set) << slot).sum();
    IntegerResults { integers, words, flags }
}

/// Computes a modular power by right-to-left binary exponentiation.
fn power(base: u64, mut exponent: u64, modulus: u64) -> u64 {
    let wide = u128::from(modulus);
    let mut power = 1 % wide;
    let mut square = u128::from(base);
    while exponent > 0 {
        if exponent % 2 == 1 {
            power = power * square % wide;
        }
        square = square * square % wide;
        exponent /= 2;
    }
    u64::try_from(power).unwrap_or(0)
}

/// Encodes the operands in the shader's layout.
fn encoded(operands: &[IntegerOperands]) -> Vec<u8> {
    let mut words: Vec<u32> = Vec::with_capacity(operands.len() * INTEGER_OPERANDS_WORDS);
    for item in operands {
        let wide = item.a.0.into_iter().chain(item.b.0).chain([item.divisor, item.word]);
        words.extend(wide.flat_map(halves));
        words.extend([item.exponent, u32::from(item.divisor_is_negative), item.shift, 0]);
    }
    words.iter().flat_map(|word| word.to_le_bytes()).collect()
}

fn decoded(words: &[u32]) -> IntegerResults {
    let at = |slot: usize| words.get(slot).copied().unwrap_or_default();
    let pair = |slot: usize| u64::from(at(2 * slot)) | u64::from(at(2 * slot + 1)) << 32;
    IntegerResults {
        integers: std::array::from_fn(|row| std::array::from_fn(|word| pair(4 * row + word))),
        words: std::array::from_fn(|slot| pair(36 + slot)),
        flags: at(78),
    }
}

/// Runs the kernel.
pub(super) fn on_gpu(
    device: &Device,
    operands: &[IntegerOperands],
    width: Width,
) -> Result<Vec<IntegerResults>, GpuError> {
    if operands.is_empty() {
        return Ok(Vec::new());
    }
    let constants = Constants::Integers(width);
    let kernel = KernelKey { shader: Shader::IntegerArithmetic, constants };
    let count = u32::try_from(operands.len()).unwrap_or(u32::MAX);
    let output_bytes = u64::from(count) * INTEGER_RESULTS_WORDS as u64 * 4;
    let workgroups = count.div_ceil(WORKGROUP_INVOCATIONS);
    let words = device.read_output(device.launch(kernel, &encoded(operands), output_bytes, workgroups)?)?;
    Ok(words.chunks_exact(INTEGER_RESULTS_WORDS).map(decoded).collect())
}
