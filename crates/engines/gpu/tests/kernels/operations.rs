//! Checks every operation of a generated kernel against GMP, in every width, on edge cases and random operands.

use evaluator::{
    routine::{
        ChecksumKind, Instruction, IntegerBounds, Operand, Operation, PointRun, Register, RegisterWidth,
        Routine,
    },
    scan::PointRunReport,
    words,
};
use expression::{BinaryOperator, Comparison, Function, Goal};
use proptest::{
    prelude::Rng,
    test_runner::{RngAlgorithm, TestRng},
};
use rug::{
    Integer,
    integer::{IsPrime, Order},
    ops::{DivRounding, Pow, RemRounding},
};

use crate::adapters::engines;

/// A variable has at most 128 bits, so an operand comes in parts of this many.
const PART_BITS: u32 = 96;
const PARTS: u32 = 3;

/// An operation on the first operands of a case. A constant replaces the second.
#[derive(Debug, Clone)]
struct TestedOperation {
    operation: Operation,
    constant: Option<Integer>,
}

type OperandCase = [Integer; 3];

fn plain(operation: Operation) -> TestedOperation {
    TestedOperation { operation, constant: None }
}

fn binary(operator: BinaryOperator) -> TestedOperation {
    plain(Operation::Binary(operator))
}

fn call(function: Function) -> TestedOperation {
    plain(Operation::Call(function))
}

fn power_of_two(bits: u32) -> Integer {
    Integer::from(1) << bits
}

fn arity(operation: Operation) -> usize {
    match operation {
        Operation::Binary(_) | Operation::Compare(_) | Operation::IsPower | Operation::FibonacciModulo => 2,
        Operation::Call(function) => function.arity(),
        _ => 1,
    }
}

fn is_within(bounds: &IntegerBounds, value: &Integer) -> bool {
    bounds.min <= *value && *value <= bounds.max
}

fn new_register(routine: &mut Routine, bounds: IntegerBounds) -> Register {
    routine.registers.push(bounds);
    Register(u32::try_from(routine.registers.len() - 1).expect("few registers"))
}

/// Returns a routine that yields the result of the operation that its last variable selects.
fn routine(
    operations: &[TestedOperation],
    operand_bounds: &IntegerBounds,
    result_bounds: &IntegerBounds,
) -> Routine {
    let part = IntegerBounds::new(-power_of_two(PART_BITS), power_of_two(PART_BITS));
    let mut registers = vec![part; 3 * PARTS as usize];
    registers.push(IntegerBounds::new(0, operations.len()));
    let variables = registers.len();
    let mut routine = Routine {
        variables,
        registers,
        code: Vec::new(),
        goal: Goal::Max,
        checksum: ChecksumKind::Folded,
        inputs: 0,
        gate: None,
        stretch_bounds: Vec::new(),
        yields_balls: false,
        loop_units_max: 0,
    };
    let compute = |routine: &mut Routine, operation, operands: Vec<Operand>, bounds: IntegerBounds| {
        let target = new_register(routine, bounds);
        routine.code.push(Instruction::Compute { target, operation, operands, may_overflow: false });
        target
    };
    let mut operands = Vec::new();
    for operand in 0..3 {
        let mut value = Operand::Constant(0.into());
        for part in (0..PARTS).rev() {
            let widest = RegisterWidth::I288.bounds();
            let factors = vec![value, Operand::Constant(power_of_two(PART_BITS))];
            let shifted =
                compute(&mut routine, Operation::Binary(BinaryOperator::Multiply), factors, widest.clone());
            let terms = [shifted, Register(operand * PARTS + part)].map(Operand::Register).into();
            let bounds = if part == 0 { operand_bounds.clone() } else { widest };
            value = Operand::Register(compute(
                &mut routine,
                Operation::Binary(BinaryOperator::Add),
                terms,
                bounds,
            ));
        }
        operands.push(value);
    }
    let result = new_register(&mut routine, result_bounds.clone());
    for (index, tested) in operations.iter().enumerate() {
        let sides = vec![Operand::Register(Register(3 * PARTS)), Operand::Constant(index.into())];
        let condition =
            compute(&mut routine, Operation::Compare(Comparison::Equal), sides, IntegerBounds::new(0, 1));
        let mut operands = operands[..arity(tested.operation)].to_vec();
        if let Some(constant) = &tested.constant {
            operands[1] = Operand::Constant(constant.clone());
        }
        let target = new_register(&mut routine, result_bounds.clone());
        let then = vec![
            Instruction::Compute { target, operation: tested.operation, operands, may_overflow: true },
            Instruction::Assign { target: result, source: Operand::Register(target) },
        ];
        routine.code.push(Instruction::If { condition, then, otherwise: Vec::new() });
    }
    routine.code.push(Instruction::Yield(Operand::Register(result)));
    routine
}

fn parts(case: &OperandCase) -> Vec<i128> {
    let part = |operand: &Integer, index: u32| {
        let shifted = Integer::from(operand >> (index * PART_BITS));
        let part = if index + 1 < PARTS { shifted.keep_bits(PART_BITS) } else { shifted };
        part.to_i128().expect("a part fits")
    };
    case.iter().flat_map(|operand| (0..PARTS).map(move |index| part(operand, index))).collect()
}

fn power(base: &Integer, exponent: u32) -> Option<Integer> {
    if base.significant_bits() <= 1 {
        return Some(base.clone().pow(exponent.min(2 + exponent % 2)));
    }
    (exponent <= RegisterWidth::I288.bits()).then(|| base.clone().pow(exponent))
}

/// Returns the result, or `None` if it is undefined or an operand is beyond what kernels take.
fn by_gmp(tested: &TestedOperation, case: &OperandCase) -> Option<Integer> {
    let a = case[0].clone();
    let b = tested.constant.as_ref().unwrap_or(&case[1]);
    let divisor = || (*b != 0).then_some(b);
    Some(match tested.operation {
        Operation::Narrow | Operation::Call(Function::Floor | Function::Ceil | Function::Round) => a,
        Operation::Wide(_) => unreachable!("`wide_numbers` tests these"),
        Operation::NextCandidate { .. } => unreachable!("it has no single result"),
        Operation::Negate => -a,
        Operation::Binary(BinaryOperator::Add) => a + b,
        Operation::Binary(BinaryOperator::Subtract) => a - b,
        Operation::Binary(BinaryOperator::Multiply) => a * b,
        Operation::Binary(BinaryOperator::Divide) => a.is_divisible(divisor()?).then(|| a / b)?,
        Operation::Binary(BinaryOperator::FloorDivide) => a.div_floor(divisor()?),
        Operation::Binary(BinaryOperator::Modulo) => a.rem_floor(divisor()?),
        Operation::Binary(BinaryOperator::Power) => power(&a, b.to_u32()?)?,
        Operation::Compare(comparison) => comparison.accepts(a.cmp(b)).into(),
        Operation::IsPrime => {
            (Integer::from(a.max(0.into()).to_u64()?).is_probably_prime(25) != IsPrime::No).into()
        }
        Operation::IsSquare => a.is_perfect_square().into(),
        Operation::Call(Function::Abs) => a.abs(),
        Operation::Call(Function::Min) => a.min(b.clone()),
        Operation::Call(Function::Max) => a.max(b.clone()),
        Operation::Call(Function::BitAnd) => a & b,
        Operation::Call(Function::BitOr) => a | b,
        Operation::Call(Function::BitXor) => a ^ b,
        Operation::Call(Function::Gcd) => {
            (a.significant_bits().max(b.significant_bits()) <= 128).then(|| a.gcd(b))?
        }
        Operation::Call(Function::Lcm) => a.lcm(b),
        Operation::Call(Function::Isqrt) => (a >= 0).then(|| a.sqrt())?,
        Operation::Call(Function::Sqrt) => a.is_perfect_square().then(|| a.sqrt())?,
        Operation::Call(Function::DigitSum) => {
            a.to_string().chars().filter_map(|digit| digit.to_digit(10)).sum::<u32>().into()
        }
        Operation::Call(Function::Jacobi) => a.jacobi(&b.to_u128().filter(|n| n % 2 == 1)?.into()).into(),
        Operation::Call(Function::PowMod) => {
            a.pow_mod(&b.to_u128()?.into(), &case[2].to_u128().filter(|modulus| *modulus > 0)?.into()).ok()?
        }
        Operation::Call(Function::Kronecker) => (b.significant_bits() <= 128).then(|| a.kronecker(b))?.into(),
        Operation::Call(Function::NextPrime) => a.next_prime().to_u64()?.into(),
        // The CPU's own tests compare these with exact arithmetic.
        Operation::IsPower => words::is_power(a.to_i128()?, b.to_i128()?)?.into(),
        Operation::FibonacciModulo => words::fibonacci_modulo(a.to_i128()?, b.to_i128()?)?.into(),
        Operation::Ball(_) | Operation::Listed(_) | Operation::Recall { .. } => return None,
        Operation::FactorialModulo => words::factorial_modulo(a.to_u16()?.into(), b.to_i128()?)?.into(),
        Operation::Call(function) => words::call(function, &[a.to_i128()?, b.to_i128()?])?.into(),
        Operation::Not => unreachable!("the operand is no boolean"),
    })
}

/// Checks that the kernel gives the result of each operation in each case, and defers exactly those without one.
fn compare(
    operations: &[TestedOperation],
    operand_bounds: &IntegerBounds,
    result_bounds: &IntegerBounds,
    cases: &[OperandCase],
) {
    let routine = routine(operations, operand_bounds, result_bounds);
    let cases: Vec<_> =
        cases.iter().filter(|case| case.iter().all(|value| is_within(operand_bounds, value))).collect();
    let mut runs = Vec::new();
    let mut expected = Vec::new();
    for case in &cases {
        let outer = parts(case);
        for (first, tested) in (0..).zip(operations) {
            runs.push(PointRun { outer: outer.clone(), first, length: 1 });
            expected.push(by_gmp(tested, case).filter(|result| is_within(result_bounds, result)));
        }
    }
    for (index, tested) in operations.iter().enumerate() {
        assert!(expected[index..].iter().step_by(operations.len()).any(Option::is_some), "{tested:?}");
    }
    for engine in engines() {
        let reports = engine.run_routine(&routine, &runs).expect("a kernel");
        assert_eq!(reports.len(), runs.len());
        for (index, (report, expected)) in reports.into_iter().zip(&expected).enumerate() {
            let found = if let PointRunReport::Settled(totals) = report { totals.value } else { None };
            let tested = &operations[index % operations.len()];
            let case = cases[index / operations.len()];
            assert_eq!(
                found,
                *expected,
                "{}: {tested:?} of {case:?} in {operand_bounds:?}",
                engine.variant()
            );
        }
    }
}

/// Returns values that tend to expose bugs: the ends of limbs, long carry chains, and their negations.
fn edges(bounds: &IntegerBounds) -> Vec<Integer> {
    let mut edges = vec![Integer::from(0x0123_4567_89ab_cdef_fedc_ba98_7654_3210_i128), 30.into(), 97.into()];
    for bits in [0, 1, 31, 32, 33, 62, 63, 64, 65, 95, 126, 127, 128, 191, 192, 254, 255, 256, 287] {
        edges.extend([-1, 0, 1].map(|offset| power_of_two(bits) + offset));
    }
    edges.extend([0x1_0000_000f_u64, 0xffff_ffff_ffff_ffc5].map(Integer::from));
    edges.extend(edges.clone().into_iter().map(|edge| -edge));
    edges.retain(|edge| is_within(bounds, edge));
    edges.sort();
    edges.dedup();
    edges
}

/// Returns a number of either sign and any bit length, often near a power of two.
fn random_integer(rng: &mut TestRng, bounds: &IntegerBounds) -> Integer {
    let bits = rng.next_u32() % (bounds.bits() + 1);
    let random = Integer::from_digits(&[(); 4].map(|()| rng.next_u64()), Order::Lsf).keep_bits(bits);
    let magnitude = match rng.next_u32() % 6 {
        0 => power_of_two(bits) - 1_u32,
        1 => power_of_two(bits),
        2 => power_of_two(bits) - 1_u32 - random % 256_u32,
        _ => random,
    };
    let is_negative = bounds.min < 0 && rng.next_u32().is_multiple_of(3);
    if is_negative { -magnitude } else { magnitude }
}

/// Returns pairs of edges and `count` random cases. It takes every pair if they are no more than the random cases.
fn cases(bounds: &IntegerBounds, count: usize) -> Vec<OperandCase> {
    let mut rng = TestRng::from_seed(RngAlgorithm::ChaCha, &[13; 32]);
    let edges = edges(bounds);
    let word = IntegerBounds::new(0, (&bounds.max).min(&u64::MAX.into()));
    let mut cases = Vec::new();
    for a in &edges {
        let mut third = || edges[rng.next_u32() as usize % edges.len()].clone().abs();
        cases.extend(edges.iter().map(|b| [a.clone(), b.clone(), third()]));
    }
    while cases.len() > count {
        cases.swap_remove(rng.next_u32() as usize % cases.len());
    }
    for index in 0..count {
        let a = random_integer(&mut rng, bounds);
        // Some are exponents that leave a power small, some are words, and some divide the first.
        let b = match index % 8 {
            0 => Integer::from(rng.next_u32() % 12),
            1 => Integer::from(rng.next_u32() % 300),
            2 | 3 => random_integer(&mut rng, &word),
            _ => random_integer(&mut rng, bounds),
        };
        let a = if index % 3 == 0 && b != 0 { a / &b * &b } else { a };
        cases.push([a, b, random_integer(&mut rng, if index % 5 < 2 { bounds } else { &word })]);
    }
    cases
}

fn arithmetic() -> Vec<TestedOperation> {
    use BinaryOperator::{Add, Divide, FloorDivide, Modulo, Multiply, Power, Subtract};
    use Comparison::{Equal, Greater, GreaterOrEqual, Less, LessOrEqual, NotEqual};
    let mut operations: Vec<_> =
        [Add, Subtract, Multiply, Divide, FloorDivide, Modulo, Power].map(binary).into();
    let comparisons = [Equal, NotEqual, Less, LessOrEqual, Greater, GreaterOrEqual];
    operations.extend(comparisons.map(Operation::Compare).map(plain));
    operations.extend([Operation::Negate, Operation::Narrow].map(plain));
    operations
}

fn number_theory() -> Vec<TestedOperation> {
    vec![call(Function::Gcd), call(Function::PowMod), plain(Operation::IsPrime)]
}

fn other_functions() -> Vec<TestedOperation> {
    use Function::{
        Abs, BitAnd, BitOr, BitXor, Ceil, DigitSum, Floor, Isqrt, Jacobi, Lcm, Max, Min, Round, Sqrt,
    };
    let functions =
        [Abs, Floor, Ceil, Round, Min, Max, BitAnd, BitOr, BitXor, Lcm, Isqrt, Sqrt, DigitSum, Jacobi];
    functions.map(call).into_iter().chain([plain(Operation::IsSquare)]).collect()
}

fn search_functions() -> Vec<TestedOperation> {
    use Function::{Denominator, DigitSumBase, Ilog, Iroot, Kronecker, Numerator, Valuation};
    let mut operations: Vec<_> =
        [Numerator, Denominator, Kronecker, Iroot, Ilog, Valuation, DigitSumBase].map(call).into();
    operations.extend([Operation::IsPower, Operation::FibonacciModulo].map(plain));
    operations.extend(
        [call(Iroot), plain(Operation::IsPower)]
            .map(|tested| TestedOperation { constant: Some(5.into()), ..tested }),
    );
    operations
}

fn by_constants(constants: &[Integer]) -> Vec<TestedOperation> {
    let operators = [BinaryOperator::Multiply, BinaryOperator::FloorDivide, BinaryOperator::Modulo];
    let with = |constant: &Integer| {
        operators.map(|operator| TestedOperation { constant: Some(constant.clone()), ..binary(operator) })
    };
    constants.iter().flat_map(with).collect()
}

/// The widths, and bounds that take one signed limb, two unsigned ones, and three.
fn all_bounds() -> Vec<IntegerBounds> {
    let others = [
        IntegerBounds::new(i32::MIN, i32::MAX),
        IntegerBounds::new(0, u64::MAX),
        IntegerBounds::new(-1, power_of_two(70)),
    ];
    RegisterWidth::ALL.map(RegisterWidth::bounds).into_iter().chain(others).collect()
}

#[test]
fn arithmetic_matches_gmp_in_every_width() {
    for bounds in RegisterWidth::ALL.map(RegisterWidth::bounds) {
        compare(&arithmetic(), &bounds, &bounds, &cases(&bounds, 700));
    }
}

#[test]
fn gcd_powmod_and_is_prime_match_gmp() {
    // Strong pseudoprimes to the first bases, a Carmichael number, and numbers that divide a base.
    let hard = [
        2047_u64,
        1_373_653,
        25_326_001,
        3_215_031_751,
        4_759_123_141,
        3_825_123_056_546_413_051,
        561,
        7,
        61,
        407_521,
        299_210_837,
    ];
    for bounds in [RegisterWidth::U32, RegisterWidth::I64, RegisterWidth::I128].map(RegisterWidth::bounds) {
        let mut cases = cases(&bounds, 1000);
        cases.extend(hard.into_iter().chain(0..300).map(|n| [n, n, n].map(Integer::from)));
        compare(&number_theory(), &bounds, &bounds, &cases);
    }
}

#[test]
fn the_other_functions_match_gmp() {
    for bounds in [RegisterWidth::U32, RegisterWidth::I128].map(RegisterWidth::bounds) {
        compare(&other_functions(), &bounds, &RegisterWidth::I128.bounds(), &cases(&bounds, 500));
    }
}

#[test]
fn roots_logarithms_and_symbols_match_the_cpu() {
    let bounds = RegisterWidth::I128.bounds();
    let mut cases = cases(&bounds, 300);
    for (root, degree) in
        [(3_i128, 80_u32), (-2, 127), (144, 5), (-7, 5), (-7, 4), (1, 200), (0, 3), (1 << 25, 5)]
    {
        let power = Integer::from(root).pow(degree);
        cases.extend([-1, 0, 1].map(|offset| [power.clone() + offset, degree.into(), 97.into()]));
    }
    compare(&search_functions(), &bounds, &bounds, &cases);
}

#[test]
fn constant_factors_and_divisors_match_gmp() {
    let constants = [7, -30, 4097, 1 << 33, (1 << 64) + 13_i128].map(Integer::from);
    for bounds in [RegisterWidth::U32, RegisterWidth::I128].map(RegisterWidth::bounds) {
        let edges = edges(&bounds).into_iter().map(|edge| [edge, 0.into(), 0.into()]);
        let cases: Vec<_> = cases(&bounds, 500).into_iter().chain(edges).collect();
        compare(&by_constants(&constants), &bounds, &RegisterWidth::I256.bounds(), &cases);
    }
}

#[test]
fn the_functions_that_factor_or_search_match_the_cpu() {
    use Function::{BigOmega, DivisorCount, Moebius, NextPrime, Omega, PreviousPrime, Sigma, Totient};
    let smooth = [1 << 63, 3_u64.pow(40), 614_889_782_588_491_410, 16_381 * 16_381, 268_435_399, 7919 << 50];
    let numbers = (-3..600).chain(999_999_900..1_000_000_100).chain(smooth.map(i128::from));
    let cases: Vec<OperandCase> = numbers.map(|n| [n, n.rem_euclid(5), 0].map(Integer::from)).collect();
    let operations =
        [Totient, Moebius, DivisorCount, Sigma, NextPrime, PreviousPrime, Omega, BigOmega].map(call);
    let widest = RegisterWidth::I128.bounds();
    compare(&operations, &widest, &widest, &cases);
}

#[test]
#[ignore = "long: some minutes"]
fn every_operation_matches_gmp_for_all_bounds_and_many_constants() {
    let small =
        [1, -1, 2, 3, 10, -4, 641, 4095, 1_000_003, u32::MAX.into(), 1 << 32, i64::MAX].map(Integer::from);
    let constants: Vec<_> = small.into_iter().chain([64, 100].map(|bits| power_of_two(bits) - 1)).collect();
    for bounds in all_bounds() {
        let cases = cases(&bounds, 12_000);
        let result_bounds = RegisterWidth::I256.bounds();
        compare(&arithmetic(), &bounds, &bounds, &cases);
        compare(&number_theory(), &bounds, &bounds, &cases);
        if bounds.bits() <= 128 {
            compare(&other_functions(), &bounds, &result_bounds, &cases);
            compare(&search_functions(), &bounds, &result_bounds, &cases);
        }
        for constants in constants.chunks(4) {
            compare(&by_constants(constants), &bounds, &result_bounds, &cases);
        }
    }
}
