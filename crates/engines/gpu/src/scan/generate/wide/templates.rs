//! Writes `shaders/scan/wide_modulus.wgsl` for each number of limbs, with the operations that go limb by limb. Those have no
//! loop, since every turn counts against the bound of a kernel.

use std::{ops::RangeInclusive, sync::LazyLock};

use evaluator::routine::Routine;

use crate::scan::{generate::limbs::LIMB_BITS, sieve::SievePlan};

/// The highest count holds any register. `wide_modulus.wgsl` names it for exponents and for long bases.
pub(super) const LIMB_COUNTS: RangeInclusive<usize> = 3..=9;

const MODULUS: &str = include_str!("../../../../../../../shaders/scan/wide_modulus.wgsl");
const SIEVE: &str = include_str!("../../../../../../../shaders/scan/wide_sieve.wgsl");

static MODULI: LazyLock<String> = LazyLock::new(|| {
    let for_count = |count| (limb_functions(count) + MODULUS).replace("_N", &format!("_{count}"));
    LIMB_COUNTS.map(for_count).collect()
});

/// Returns the WGSL that depends on the size of the routine's numbers.
///
/// `shaders/scan/sieve.wgsl` calls `leading_limb` and `survivor_passes`, which are defined here: for values beyond 64 bits
/// if a line of the sieve is wide, and otherwise for words. A wide routine also gets modular arithmetic for each limb count.
pub(in crate::scan::generate) fn functions(routine: &Routine, sieve: &SievePlan) -> String {
    let has_wide_line = sieve.lines.iter().any(|line| line.is_wide);
    let (limb, passes) = if has_wide_line {
        ("wide_leading_limb(limb, high, prime)", "wide_survivor_passes(n, is_base_two)")
    } else {
        ("limb", "word_survivor_passes(n.low, is_base_two)")
    };
    [
        function("leading_limb(limb: u32, high: Word, prime: SievingPrime) -> u32", &[], limb).as_str(),
        &function("survivor_passes(n: Double, is_base_two: bool) -> bool", &[], passes),
        if has_wide_line { SIEVE } else { "" },
        if routine.is_wide() { &MODULI } else { "" },
    ]
    .concat()
}

fn function(signature: &str, lines: &[String], result: &str) -> String {
    let body = lines.iter().flat_map(|line| ["    ", line, "\n"]).collect::<String>();
    format!("fn {signature} {{\n{body}    return {result};\n}}\n")
}

/// Returns an expression of the type `Limbs_N`.
fn limbs(count: usize, limb: impl Fn(usize) -> String) -> String {
    format!("Limbs_N({})", (0..count).map(limb).collect::<Vec<_>>().join(", "))
}

fn limb_functions(count: usize) -> String {
    let top = count - 1;
    let limb_bits = LIMB_BITS as usize;
    let limbwise =
        |signature: &str, limb: &dyn Fn(usize) -> String| function(signature, &[], &limbs(count, limb));
    let halved = |index: usize| {
        let carried = if index < top { format!(" | (a[{}] << 31u)", index + 1) } else { String::new() };
        format!("(a[{index}] >> 1u){carried}")
    };
    let differences: Vec<_> = (0..count).map(|index| format!("(a[{index}] ^ b[{index}])")).collect();
    let bits = (0..count).fold("0u".to_owned(), |lower, index| {
        format!(
            "select({lower}, {}u - countLeadingZeros(a[{index}]), a[{index}] != 0u)",
            limb_bits * (index + 1)
        )
    });
    let zeros = (0..count).rfold("BITS_N".to_owned(), |higher, index| {
        format!("select({higher}, {}u + countTrailingZeros(a[{index}]), a[{index}] != 0u)", limb_bits * index)
    });
    let limb_at = (1..count).fold("a[0]".to_owned(), |lower, index| {
        format!("select({lower}, a[{index}], position >= {}u)", limb_bits * index)
    });
    [
        format!("alias Limbs_N = array<u32, {count}>;\n"),
        format!("const BITS_N: u32 = {}u;\nconst TOP_LIMB_N: u32 = {top}u;\n", limb_bits * count),
        limbwise("select_N(a: Limbs_N, b: Limbs_N, takes_b: bool) -> Limbs_N", &|index| {
            format!("select(a[{index}], b[{index}], takes_b)")
        }),
        limbwise("low_limbs_N(a: Limbs_9) -> Limbs_N", &|index| format!("a[{index}]")),
        limbwise("halved_N(a: Limbs_N) -> Limbs_N", &halved),
        limbwise("power_of_two_N(position: u32) -> Limbs_N", &|index| {
            format!("u32((position >> 5u) == {index}u) << (position & 31u)")
        }),
        function(
            "equal_N(a: Limbs_N, b: Limbs_N) -> bool",
            &[],
            &format!("({}) == 0u", differences.join(" | ")),
        ),
        function("bits_N(a: Limbs_N) -> u32", &[], &bits),
        function("trailing_zeros_N(a: Limbs_N) -> u32", &[], &zeros),
        function(
            "bit_N(a: Limbs_N, position: u32) -> bool",
            &[],
            &format!("(({limb_at} >> (position & 31u)) & 1u) == 1u"),
        ),
        chain("add", '+', count, |partial, result, index| {
            format!("({partial} < a[{index}]) | ({result} < {partial})")
        }),
        chain("subtract", '-', count, |partial, result, index| {
            format!("({partial} > a[{index}]) | ({result} > {partial})")
        }),
        scaled(count),
        wrapped_product(count),
        montgomery_product(count),
    ]
    .concat()
}

/// Returns a sum or a difference that wraps. `carry` takes the names of a limb's results without and with the last carry.
fn chain(name: &str, operator: char, count: usize, carry: impl Fn(&str, &str, usize) -> String) -> String {
    let mut lines = Vec::new();
    let mut carried = "false".to_owned();
    for index in 0..count {
        lines.push(format!("let p{index} = a[{index}] {operator} b[{index}];"));
        lines.push(format!("let r{index} = p{index} {operator} u32({carried});"));
        carried = carry(&format!("p{index}"), &format!("r{index}"), index);
    }
    function(
        &format!("{name}_N(a: Limbs_N, b: Limbs_N) -> Limbs_N"),
        &lines,
        &limbs(count, |index| format!("r{index}")),
    )
}

/// The lines of a function that multiplies, and the expressions for the limbs of its running sum.
struct ProductRows {
    lines: Vec<String>,
    sum: Vec<String>,
}

impl ProductRows {
    fn new(count: usize) -> Self {
        Self { lines: Vec::new(), sum: vec!["0u".to_owned(); count] }
    }

    /// Adds the product of `array` and the limb `factor` to the sum, from its limb `first` on. Returns the carry.
    fn add_row(&mut self, array: &str, factor: &str, first: usize) -> String {
        let mut carry = "0u".to_owned();
        for (index, limb) in self.sum[first..].iter_mut().enumerate() {
            let name = format!("t{}", self.lines.len());
            self.lines.push(format!(
                "let {name} = limb_multiply_add({array}[{index}], {factor}, {limb}, {carry});"
            ));
            *limb = format!("word_low({name})");
            carry = format!("word_high({name})");
        }
        carry
    }

    fn finish(self, signature: &str) -> String {
        function(signature, &self.lines, &limbs(self.sum.len(), |index| self.sum[index].clone()))
    }
}

/// Returns the product with a limb, which wraps.
fn scaled(count: usize) -> String {
    let mut rows = ProductRows::new(count);
    rows.add_row("a", "factor", 0);
    rows.finish("scaled_N(a: Limbs_N, factor: u32) -> Limbs_N")
}

fn wrapped_product(count: usize) -> String {
    let mut rows = ProductRows::new(count);
    for row in 0..count {
        rows.add_row("a", &format!("b[{row}]"), row);
    }
    rows.finish("multiply_N(a: Limbs_N, b: Limbs_N) -> Limbs_N")
}

/// Each row adds `a` times a limb, and the multiple of `m` that clears the lowest limb, and then drops that limb. If `a` is
/// below `m`, the sum stays below `2 m`. That fits, so the two carries of a row add up to its highest limb.
fn montgomery_product(count: usize) -> String {
    let mut rows = ProductRows::new(count);
    for row in 0..count {
        let carry = rows.add_row("a", &format!("b[{row}]"), 0);
        rows.lines.push(format!("let q{row} = {} * inverse;", rows.sum[0]));
        let other_carry = rows.add_row("m", &format!("q{row}"), 0);
        rows.sum.remove(0);
        rows.sum.push(format!("{carry} + {other_carry}"));
    }
    rows.finish("montgomery_N(a: Limbs_N, b: Limbs_N, m: Limbs_N, inverse: u32) -> Limbs_N")
}
