//! Runs the `word_arithmetic` kernel, which exercises every 64-bit word routine of the shaders, and provides
//! its CPU reference in 128-bit integers.
//!
//! A GPU whose driver multiplies or carries incorrectly would repeat the same wrong answer on every run. Each
//! adapter therefore computes these edge cases before its first lease, and tests compare both kernel and
//! reference with arbitrary-precision arithmetic.

use super::{
    device::Device,
    fault::GpuError,
    kernel::{Constants, KernelKey},
    shader::{Shader, WORKGROUP_INVOCATIONS},
};

/// The input of one invocation. The field order matches the shader's input struct.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WordOperands {
    pub a: u64,
    pub b: u64,
    /// Must be odd.
    pub modulus: u64,
    /// Must be below `modulus`.
    pub c: u64,
    /// Must be below `modulus`.
    pub d: u64,
    /// Must be at least 64.
    pub exponent: u32,
}

/// The output of one invocation. The field order matches the shader's output struct.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct WordResults {
    /// In order: `a + b`, `a - b`, the low and high word of `a * b`, the low and high word of `a^2`, the
    /// wrapping `a * b`, `a` shifted left and right by `b mod 64`, and the inverse of the modulus modulo
    /// 2^64. Then, modulo the modulus: `c * d / 2^64`, `c^2 / 2^64`, `2 * c` and `2^exponent`.
    pub words: [u64; 14],
    /// In order: the trailing zeros of `a`, its bit length, and a comparison code (1 if `a < b`, 2 if equal,
    /// else 0).
    pub counts: [u32; 3],
}

/// The size of the operands in the shader's layout, in 32-bit words.
pub const OPERANDS_WORDS: usize = 12;
/// The size of the results in the shader's layout, in 32-bit words.
pub const RESULTS_WORDS: usize = 32;

/// Returns operands that tend to expose bugs: range boundaries, long carry chains and moduli near 2^64.
pub fn edge_cases() -> Vec<WordOperands> {
    let edges = [
        0,
        1,
        2,
        0xffff,
        0x1_0000,
        0xffff_fffe,
        0xffff_ffff,
        0x1_0000_0000,
        0x1_0000_0001,
        0x7fff_ffff_ffff_ffff,
        0x8000_0000_0000_0000,
        0xffff_ffff_0000_0000,
        0xffff_ffff_0000_0001,
        0xffff_fffe_ffff_ffff,
        0xffff_ffff_ffff_fffe,
        u64::MAX,
        0x0123_4567_89ab_cdef,
        0xfedc_ba98_7654_3210,
    ];
    let mut cases = Vec::new();
    for (index, a) in edges.into_iter().enumerate() {
        for (other, b) in edges.into_iter().enumerate() {
            let modulus = edges[(index + 2 * other) % edges.len()] | 1;
            let exponent = 64 + u32::try_from(index * 7 + other).unwrap_or(0);
            cases.push(WordOperands { a, b, modulus, c: a % modulus, d: b % modulus, exponent });
        }
    }
    cases
}

/// The CPU reference of the kernel.
pub fn word_arithmetic(operands: &WordOperands) -> WordResults {
    let WordOperands { a, b, modulus, c, d, exponent } = *operands;
    let wide = |x: u64, y: u64| u128::from(x) * u128::from(y);
    let halves = |x: u128| [low(x), low(x >> 64)];
    let m = u128::from(modulus);
    let [product_low, product_high] = halves(wide(a, b));
    let [square_low, square_high] = halves(wide(a, a));
    let order = match a.cmp(&b) {
        std::cmp::Ordering::Less => 1,
        std::cmp::Ordering::Equal => 2,
        std::cmp::Ordering::Greater => 0,
    };
    let shift = u32::try_from(b % 64).unwrap_or(0);
    let mut power = 1 % m;
    for _ in 0..exponent {
        power = 2 * power % m;
    }
    let words = [
        a.wrapping_add(b),
        a.wrapping_sub(b),
        product_low,
        product_high,
        square_low,
        square_high,
        a.wrapping_mul(b),
        a << shift,
        a >> shift,
        inverse_of_odd(modulus),
        divide_by_radix(wide(c, d) % m, m),
        divide_by_radix(wide(c, c) % m, m),
        low(2 * u128::from(c) % m),
        low(power),
    ];
    WordResults { words, counts: [a.trailing_zeros(), 64 - a.leading_zeros(), order] }
}

fn low(x: u128) -> u64 {
    u64::try_from(x & u128::from(u64::MAX)).unwrap_or(0)
}

/// Returns 1/m modulo 2^64 for odd m, by Newton's iteration.
fn inverse_of_odd(m: u64) -> u64 {
    let mut inverse = m;
    for _ in 0..6 {
        inverse = inverse.wrapping_mul(2_u64.wrapping_sub(m.wrapping_mul(inverse)));
    }
    inverse
}

/// Returns x / 2^64 modulo an odd m. Halves 64 times, so that it is obviously correct.
fn divide_by_radix(mut x: u128, m: u128) -> u64 {
    for _ in 0..64 {
        x = if x.is_multiple_of(2) { x / 2 } else { u128::midpoint(x, m) };
    }
    low(x % m)
}

/// Encodes the operands in the shader's layout.
fn encoded(operands: &[WordOperands]) -> Vec<u8> {
    let mut bytes = Vec::with_capacity(operands.len() * OPERANDS_WORDS * 4);
    for item in operands {
        for word in [item.a, item.b, item.modulus, item.c, item.d] {
            bytes.extend(word.to_le_bytes());
        }
        bytes.extend(item.exponent.to_le_bytes());
        bytes.extend([0; 4]);
    }
    bytes
}

fn decoded(words: &[u32; RESULTS_WORDS]) -> WordResults {
    let pair = |index: usize| {
        let at = |index: usize| u64::from(words.get(index).copied().unwrap_or_default());
        at(2 * index) | at(2 * index + 1) << 32
    };
    let count = |index: usize| words.get(28 + index).copied().unwrap_or_default();
    WordResults { words: std::array::from_fn(pair), counts: std::array::from_fn(count) }
}

/// Runs the kernel.
pub(super) fn on_gpu(device: &Device, operands: &[WordOperands]) -> Result<Vec<WordResults>, GpuError> {
    if operands.is_empty() {
        return Ok(Vec::new());
    }
    let kernel = KernelKey { shader: Shader::WordArithmetic, constants: Constants::None };
    let count = u32::try_from(operands.len()).unwrap_or(u32::MAX);
    let output_bytes = u64::from(count) * RESULTS_WORDS as u64 * 4;
    let workgroups = count.div_ceil(WORKGROUP_INVOCATIONS);
    let words = device.read_output(device.launch(kernel, &encoded(operands), output_bytes, workgroups)?)?;
    Ok(words.as_chunks::<RESULTS_WORDS>().0.iter().map(decoded).collect())
}
