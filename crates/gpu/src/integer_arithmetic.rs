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

/// The words of an integer, least significant first. Those above the width are zero.
pub type IntegerWords = [u64; 4];

/// A result that can overflow.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct CheckedWords {
    pub fits: bool,
    /// Zero after an overflow.
    pub words: IntegerWords,
}

/// The output of one invocation. The field order matches the shader's output struct.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
#[expect(clippy::struct_excessive_bools, reason = "each is the result of another routine")]
pub struct IntegerResults {
    pub sum: CheckedWords,
    pub difference: CheckedWords,
    pub product: CheckedWords,
    /// `-a`.
    pub opposite: CheckedWords,
    /// `a^exponent`.
    pub power: CheckedWords,
    /// The floor of `a` over the signed divisor.
    pub quotient: CheckedWords,
    pub gcd: IntegerWords,
    /// The logical shifts of `a`.
    pub shifted_left: IntegerWords,
    pub shifted_right: IntegerWords,
    /// The magnitude of `a` modulo the signed divisor.
    pub remainder: u64,
    /// `b^word` modulo the divisor.
    pub power_residue: u64,
    /// The divisor's reciprocal.
    pub reciprocal: u64,
    /// `a < b`.
    pub is_less: bool,
    /// `a == b`.
    pub is_equal: bool,
    /// `a < 0`.
    pub is_negative: bool,
    /// Whether `word` is prime.
    pub is_prime: bool,
}

/// The size of the operands in the shader's layout, in 32-bit words.
pub const INTEGER_OPERANDS_WORDS: usize = 24;
/// The size of the results in the shader's layout, in 32-bit words.
pub const INTEGER_RESULTS_WORDS: usize = 80;
/// The position of the flags among those words.
const FLAGS_WORD: usize = 78;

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
    let truncate = |mut words: IntegerWords| {
        words[width.words()..].fill(0);
        words
    };
    let checked = |value: Option<Int256>| {
        let value = value.filter(|value| value.fits(width));
        CheckedWords { fits: value.is_some(), words: truncate(value.unwrap_or(Int256::ZERO).0) }
    };
    let bits = truncate(a.0);
    let residue = b.floor_divide(divisor, false).map_or(0, |(_, remainder)| remainder);
    IntegerResults {
        sum: checked(a.plus(b)),
        difference: checked(a.subtract(b)),
        product: checked(a.multiply(b)),
        opposite: checked(Int256::ZERO.subtract(a)),
        power: checked(a.power(exponent)),
        quotient: checked(divided.and_then(|(quotient, _)| quotient)),
        gcd: truncate(a.gcd(b)),
        shifted_left: truncate(shift_left(bits, shift)),
        shifted_right: shift_right(bits, shift),
        remainder: divided.map_or(0, |(_, remainder)| remainder),
        power_residue: power(residue, word, divisor),
        reciprocal: reciprocal(divisor << divisor.leading_zeros()),
        is_less: a.order(b).is_lt(),
        is_equal: a.order(b).is_eq(),
        is_negative: a.is_negative(),
        is_prime: is_prime_u64(word),
    }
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

/// Decodes the shader's struct `Results`.
fn decoded(words: &[u32]) -> IntegerResults {
    let at = |slot: usize| words.get(slot).copied().unwrap_or_default();
    let pair = |slot: usize| u64::from(at(2 * slot)) | u64::from(at(2 * slot + 1)) << 32;
    let integer = |row: usize| std::array::from_fn(|word| pair(4 * row + word));
    let flag = |bit: usize| at(FLAGS_WORD) >> bit & 1 == 1;
    let checked = |row: usize| CheckedWords { fits: flag(row), words: integer(row) };
    IntegerResults {
        sum: checked(0),
        difference: checked(1),
        product: checked(2),
        opposite: checked(3),
        power: checked(4),
        quotient: checked(5),
        gcd: integer(6),
        shifted_left: integer(7),
        shifted_right: integer(8),
        remainder: pair(36),
        power_residue: pair(37),
        reciprocal: pair(38),
        is_less: flag(6),
        is_equal: flag(7),
        is_negative: flag(8),
        is_prime: flag(9),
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
