//! Tests the CPU path on hand-made routines, with every instruction set of this machine, against a plain interpreter on
//! GMP's integers. The path must defer exactly the points that the interpreter cannot compute.

use std::{collections::BTreeSet, iter::once};

use arithmetic::control::{Cancelled, Control};
use evaluator::{
    lanes::{InstructionSet, LaneCode, LaneRequest, LaneResult, SeenPoint},
    routine::{
        ChecksumKind, FoldedChecksum, Instruction, IntegerBounds, Operand, Operation, PointRun, Register,
        RegisterWidth, Routine,
    },
    scan, words,
};
use expression::{
    BinaryOperator::{self, Add, Divide, FloorDivide, Modulo, Multiply, Power, Subtract},
    Comparison, Function, Goal,
};
use job::expressions::Coverage;
use rug::{
    Integer,
    ops::{DivRounding, Pow, RemRounding},
};

use crate::random_statements::whole_task;

const HITS_WANTED: usize = 700;
const OPERATORS: [BinaryOperator; 7] = [Add, Subtract, Multiply, Divide, FloorDivide, Modulo, Power];
const COMPARISONS: [Comparison; 6] = [
    Comparison::Equal,
    Comparison::NotEqual,
    Comparison::Less,
    Comparison::LessOrEqual,
    Comparison::Greater,
    Comparison::GreaterOrEqual,
];

/// Returns the mathematical result, or `None` if a routine defers it whatever its target.
fn exact(operation: Operation, operands: &[Integer]) -> Option<Integer> {
    let first = operands[0].clone();
    let last = &operands[operands.len() - 1];
    let words = || operands.iter().map(Integer::to_i128).collect::<Option<Vec<_>>>();
    Some(match operation {
        Operation::Recall { .. } => unreachable!("these routines read no table"),
        Operation::Listed(_) => unreachable!("`factor_lists` tests these"),
        Operation::NextCandidate { .. } => words::call(Function::NextPrime, &[first.to_i128()?])?.into(),
        Operation::Wide(_) => unreachable!("the tests of the card compare these with exact arithmetic"),
        Operation::Narrow => first,
        Operation::Negate => -first,
        Operation::Not => first.is_zero().into(),
        Operation::Compare(comparison) => comparison.accepts(first.cmp(last)).into(),
        Operation::IsPrime => words::is_prime(first.to_i128()?)?.into(),
        Operation::IsSquare => first.is_perfect_square().into(),
        Operation::IsPower => words::is_power(first.to_i128()?, last.to_i128()?)?.into(),
        Operation::FibonacciModulo => words::fibonacci_modulo(first.to_i128()?, last.to_i128()?)?.into(),
        Operation::Ball(_) => unreachable!("`real_terms` tests these"),
        Operation::FactorialModulo => {
            words::factorial_modulo(first.to_u16()?.into(), last.to_i128()?)?.into()
        }
        Operation::Call(function) => words::call(function, &words()?)?.into(),
        Operation::Binary(Add) => first + last,
        Operation::Binary(Subtract) => first - last,
        Operation::Binary(Multiply) => first * last,
        Operation::Binary(Power) => first.pow(last.to_u32().filter(|exponent| *exponent < 300)?),
        Operation::Binary(_) if last.is_zero() => return None,
        Operation::Binary(Divide) if !first.is_divisible(last) => return None,
        Operation::Binary(Divide | FloorDivide) => first.div_floor(last),
        Operation::Binary(Modulo) => first.rem_floor(last),
    })
}

/// The state of one point.
struct PlainInterpreter<'a> {
    routine: &'a Routine,
    registers: Vec<Integer>,
    checksum: FoldedChecksum,
    coverage: Coverage,
    units: u64,
    body: Option<Integer>,
}

impl PlainInterpreter<'_> {
    fn value(&self, operand: &Operand) -> Integer {
        match operand {
            Operand::Register(register) => self.registers[register.0 as usize].clone(),
            Operand::Constant(value) => value.clone(),
        }
    }

    fn set(&mut self, target: Register, value: Integer) {
        let bounds = &self.routine.registers[target.0 as usize];
        assert!(bounds.min <= value && value <= bounds.max, "the test's {target:?} keeps its bounds");
        self.registers[target.0 as usize] = value;
    }

    /// Returns `None` if the point is deferred.
    fn run(&mut self, code: &[Instruction]) -> Option<()> {
        for instruction in code {
            match instruction {
                Instruction::Compute { target, operation, operands, may_overflow } => {
                    let operands: Vec<_> = operands.iter().map(|operand| self.value(operand)).collect();
                    let value = exact(*operation, &operands)?;
                    let width = self.routine.registers[target.0 as usize].width();
                    if *may_overflow && !width.bounds().contains(&IntegerBounds::exactly(value.clone())) {
                        return None;
                    }
                    self.set(*target, value);
                }
                Instruction::Assign { target, source } => self.set(*target, self.value(source)),
                Instruction::If { condition, then, otherwise } => {
                    self.run(if self.registers[condition.0 as usize] == 1 { then } else { otherwise })?;
                }
                Instruction::Loop { test, condition, body, turn_units } => loop {
                    self.run(test)?;
                    if self.registers[condition.0 as usize] == 0 {
                        break;
                    }
                    self.units += turn_units;
                    (self.units <= self.routine.loop_units_max).then_some(())?;
                    self.run(body)?;
                },
                Instruction::Spend(units) => {
                    self.units = self.units.checked_add(self.value(units).to_u64()?)?;
                    (self.units <= self.routine.loop_units_max).then_some(())?;
                }
                Instruction::Observe(operand) => self.checksum.absorb(self.value(operand).to_u128_wrapping()),
                Instruction::Cover(event) => self.coverage |= *event,
                Instruction::Yield(operand) => self.body = Some(self.value(operand)),
            }
        }
        Some(())
    }
}

fn expected(routine: &Routine, runs: &[PointRun]) -> LaneResult {
    let mut result =
        LaneResult { evaluated: runs.iter().map(|run| run.length).sum(), ..LaneResult::default() };
    let points = runs.iter().flat_map(|run| {
        (0..run.length).map(|offset| run.outer.iter().copied().chain(once(run.first + i128::from(offset))))
    });
    for (index, point) in (0..).zip(points) {
        let mut registers: Vec<_> = point.map(Integer::from).collect();
        registers.resize(routine.registers.len(), Integer::ZERO);
        let mut interpreter = PlainInterpreter {
            routine,
            registers,
            checksum: FoldedChecksum::default(),
            coverage: Coverage::default(),
            units: 0,
            body: None,
        };
        let is_deferred = interpreter.run(&routine.code).is_none();
        if is_deferred || routine.goal == Goal::Holds && interpreter.body == Some(Integer::ZERO) {
            result.set_aside.push(index);
            continue;
        }
        let totals = &mut result.totals;
        totals.checksum += u128::from(interpreter.checksum.0);
        totals.coverage |= interpreter.coverage;
        let Some(body) = interpreter.body else { continue };
        match routine.goal {
            Goal::Find | Goal::Count if body == 1 => {
                totals.hits += 1;
                result.first_hits.push(index);
            }
            Goal::Sum => *totals.value.get_or_insert_default() += body,
            Goal::Min => totals.value = totals.value.take().into_iter().chain([body]).min(),
            Goal::Max => totals.value = totals.value.take().into_iter().chain([body]).max(),
            _ => {}
        }
    }
    result.first_hits.truncate(HITS_WANTED);
    result
}

/// Returns the result, on which all agree.
fn check(routine: &Routine, runs: &[PointRun]) -> LaneResult {
    let expected = expected(routine, runs);
    for instructions in InstructionSet::available() {
        let code = LaneCode::with_instructions(routine, instructions);
        // A run must not depend on what an earlier one has left in memory.
        code.run(&runs[runs.len() / 2..], 0, &Control::default()).expect("nothing cancels it");
        let mut result = code.run(runs, HITS_WANTED, &Control::default()).expect("nothing cancels it");
        if routine.gate.is_some() {
            result.evaluated = expected.evaluated;
        }
        let [ours, theirs] = [&result, &expected].map(|result| BTreeSet::from_iter(&result.set_aside));
        let differing = ours.symmetric_difference(&theirs).next();
        assert!(
            result == expected,
            "{}: {:?} instead of {:?}, and the first point set aside by one alone is {differing:?}, in {routine:?}",
            instructions.name(),
            result.totals,
            expected.totals
        );
    }
    expected
}

/// Writes a routine by hand.
struct RoutineSketch {
    routine: Routine,
}

fn constant(value: impl Into<Integer>) -> Operand {
    Operand::Constant(value.into())
}

fn register_of(operand: &Operand) -> Register {
    let Operand::Register(register) = operand else { panic!("{operand:?} is no register") };
    *register
}

impl RoutineSketch {
    fn new<const VARIABLES: usize>(variables: [IntegerBounds; VARIABLES]) -> (Self, [Operand; VARIABLES]) {
        let routine = Routine {
            variables: VARIABLES,
            registers: Vec::new(),
            code: Vec::new(),
            goal: Goal::Sum,
            checksum: ChecksumKind::Folded,
            inputs: 0,
            gate: None,
            stretch_bounds: Vec::new(),
            yields_balls: false,
            loop_units_max: u64::MAX,
        };
        let mut sketch = Self { routine };
        let variables = variables.map(|bounds| sketch.register(bounds));
        (sketch, variables)
    }

    fn register(&mut self, bounds: IntegerBounds) -> Operand {
        self.routine.registers.push(bounds);
        Operand::Register(Register(u32::try_from(self.routine.registers.len() - 1).expect("few registers")))
    }

    fn compute(
        &mut self,
        operation: Operation,
        operands: &[&Operand],
        bounds: IntegerBounds,
        may_overflow: bool,
    ) -> Operand {
        let result = self.register(bounds);
        let operands = operands.iter().copied().cloned().collect();
        self.routine.code.push(Instruction::Compute {
            target: register_of(&result),
            operation,
            operands,
            may_overflow,
        });
        result
    }

    /// Computes a word, and defers what is none.
    fn word(&mut self, left: &Operand, operator: BinaryOperator, right: &Operand) -> Operand {
        self.compute(Operation::Binary(operator), &[left, right], RegisterWidth::I64.bounds(), true)
    }

    fn test(&mut self, operation: Operation, operands: &[&Operand]) -> Operand {
        self.compute(operation, operands, IntegerBounds::new(0, 1), false)
    }

    fn compare(&mut self, left: &Operand, comparison: Comparison, right: &Operand) -> Operand {
        self.test(Operation::Compare(comparison), &[left, right])
    }

    fn assign(&mut self, target: &Operand, source: &Operand) {
        self.routine.code.push(Instruction::Assign { target: register_of(target), source: source.clone() });
    }

    fn state(&mut self, start: &Operand) -> Operand {
        let state = self.register(RegisterWidth::I64.bounds());
        self.assign(&state, start);
        state
    }

    fn increase(&mut self, state: &Operand, addend: &Operand) {
        let sum = self.word(state, Add, addend);
        self.assign(state, &sum);
    }

    fn observe(&mut self, operand: &Operand) {
        self.routine.code.push(Instruction::Observe(operand.clone()));
    }

    fn nested<T>(&mut self, write: impl FnOnce(&mut Self) -> T) -> (Vec<Instruction>, T) {
        let outer = std::mem::take(&mut self.routine.code);
        let result = write(self);
        (std::mem::replace(&mut self.routine.code, outer), result)
    }

    fn branch(
        &mut self,
        condition: &Operand,
        then: impl FnOnce(&mut Self),
        otherwise: impl FnOnce(&mut Self),
    ) {
        let then = self.nested(then).0;
        let otherwise = self.nested(otherwise).0;
        self.routine.code.push(Instruction::If { condition: register_of(condition), then, otherwise });
    }

    fn repeat(&mut self, test: impl FnOnce(&mut Self) -> Operand, body: impl FnOnce(&mut Self)) {
        let (test, condition) = self.nested(test);
        let body = self.nested(body).0;
        self.routine.code.push(Instruction::Loop {
            test,
            condition: register_of(&condition),
            body,
            turn_units: 7,
        });
    }

    fn finish(mut self, goal: Goal, body: &Operand) -> Routine {
        self.observe(body);
        self.routine.code.push(Instruction::Yield(body.clone()));
        Routine { goal, ..self.routine }
    }
}

fn power_of_two(exponent: u32) -> Integer {
    Integer::from(1) << exponent
}

fn run_of(first: i128, length: u32) -> PointRun {
    PointRun { outer: Vec::new(), first, length }
}

/// The bounds of operands: all widths, and those at which the path picks another kernel.
fn operand_bounds() -> Vec<IntegerBounds> {
    let mut bounds = vec![
        IntegerBounds::new(1, i32::MAX),
        IntegerBounds::new(1, power_of_two(48) - 1),
        IntegerBounds::new(-1_i64 << 49, -1),
    ];
    bounds.extend([RegisterWidth::U32, RegisterWidth::I64, RegisterWidth::I128].map(RegisterWidth::bounds));
    bounds
}

/// Returns the values within `bounds` that are next to a limit of a width or of a kernel, and some ordinary ones.
fn edges(bounds: &IntegerBounds) -> Vec<i128> {
    let powers = [0, 31, 32, 49, 50, 63, 64].map(|exponent| 1_i128 << exponent);
    let others = [3_037_000_500, 33_554_431_i128.pow(2), 3_037_000_499_i128.pow(2), i128::MAX];
    let near = powers.into_iter().chain(others).flat_map(|edge| [edge - 1, edge, edge.saturating_add(1)]);
    let signed = near.chain([97, 720_720, 0x1234_5678_9abc_def1]).flat_map(|value| [value, -value]);
    let values: BTreeSet<_> = signed.chain([i128::MIN]).collect();
    values.into_iter().filter(|value| bounds.min <= *value && *value <= bounds.max).collect()
}

/// Returns a point for each pair of edges.
fn pairs(left: &IntegerBounds, right: &IntegerBounds) -> Vec<PointRun> {
    let rights = edges(right);
    let pair =
        |left: i128| rights.iter().map(move |right| PointRun { outer: vec![left], first: *right, length: 1 });
    edges(left).into_iter().flat_map(pair).collect()
}

/// Checks an operation on variables and constants, with a target of `width` that may overflow. Then it checks the points
/// that fit with a target that has their exact bounds, and cannot overflow.
fn check_operation(
    operation: Operation,
    variables: [&IntegerBounds; 2],
    operands: &[Operand],
    width: RegisterWidth,
    runs: &[PointRun],
) {
    let routine = |bounds: IntegerBounds, may_overflow: bool| {
        let (mut sketch, _) = RoutineSketch::new(variables.map(IntegerBounds::clone));
        let result = sketch.compute(operation, &operands.iter().collect::<Vec<_>>(), bounds, may_overflow);
        sketch.finish(Goal::Sum, &result)
    };
    let mut results = Vec::new();
    let mut fitting = Vec::new();
    let mut all = Vec::new();
    for run in runs {
        let point = [run.outer[0], run.first];
        let values: Vec<Integer> = operands
            .iter()
            .map(|operand| match operand {
                Operand::Register(register) => point[register.0 as usize].into(),
                Operand::Constant(value) => value.clone(),
            })
            .collect();
        let result = exact(operation, &values);
        // The path may defer these: a word's result of 2^63, and the powers of 0 and 1 with huge or negative exponents.
        let is_optional = result == Some(power_of_two(63))
            || operation == Operation::Binary(Power) && result.is_none() && values[0].significant_bits() <= 1
            || operation == Operation::Binary(Modulo) && values == [i128::MIN, -1];
        if is_optional {
            continue;
        }
        all.push(run.clone());
        if let Some(result) =
            result.filter(|result| width.bounds().contains(&IntegerBounds::exactly(result.clone())))
        {
            results.push(result);
            fitting.push(run.clone());
        }
    }
    check(&routine(width.bounds(), true), &all);
    if let (Some(min), Some(max)) = (results.iter().min(), results.iter().max()) {
        let result = check(&routine(IntegerBounds::new(min, max), false), &fitting);
        assert_eq!(result.set_aside, [0; 0]);
    }
}

const LEFT: Operand = Operand::Register(Register(0));
const RIGHT: Operand = Operand::Register(Register(1));

#[test]
fn operators_are_exact_at_the_edges_of_every_width() {
    let bounds = operand_bounds();
    for (index, left) in bounds.iter().enumerate() {
        for right in [left, &bounds[(index + 2) % bounds.len()]] {
            let runs = pairs(left, right);
            for operator in OPERATORS {
                for width in RegisterWidth::ALL {
                    check_operation(Operation::Binary(operator), [left, right], &[LEFT, RIGHT], width, &runs);
                }
            }
        }
    }
}

#[test]
fn operators_with_a_constant_are_exact_at_the_edges_of_every_width() {
    let zero = IntegerBounds::new(0, 0);
    let mut constants = vec![7, 10, 641, 16_383, 16_385, 32_767, 1_000_000_007, -3, -6, -1_000_000_007];
    constants.extend(edges(&IntegerBounds::new(-2, power_of_two(65))));
    for bounds in operand_bounds() {
        for value in &constants {
            // A quotient changes at the multiples.
            let multiples =
                edges(&bounds).into_iter().filter_map(|edge| Some(edge - edge.checked_rem(*value)?));
            let values =
                multiples.flat_map(|multiple| [multiple.saturating_sub(1), multiple]).chain(edges(&bounds));
            let values: BTreeSet<_> =
                values.filter(|value| bounds.min <= *value && *value <= bounds.max).collect();
            let runs: Vec<_> =
                values.into_iter().map(|first| PointRun { outer: vec![0], first, length: 1 }).collect();
            for operator in [Multiply, Divide, FloorDivide, Modulo] {
                let operation = Operation::Binary(operator);
                check_operation(
                    operation,
                    [&zero, &bounds],
                    &[RIGHT, constant(*value)],
                    bounds.width(),
                    &runs,
                );
            }
            check_operation(
                Operation::Binary(Multiply),
                [&zero, &bounds],
                &[constant(*value), RIGHT],
                bounds.width(),
                &runs,
            );
        }
    }
}

#[test]
fn comparisons_and_functions_are_exact_at_the_edges_of_every_width() {
    let two_arguments = [
        Function::Gcd,
        Function::Lcm,
        Function::Min,
        Function::Max,
        Function::BitAnd,
        Function::BitOr,
        Function::BitXor,
    ];
    let one_argument = [Function::Abs, Function::Isqrt, Function::Sqrt, Function::DigitSum];
    let bounds = operand_bounds();
    for (index, left) in bounds.iter().enumerate() {
        for right in [left, &bounds[(index + 1) % bounds.len()]] {
            let runs = pairs(left, right);
            for comparison in COMPARISONS {
                check_operation(
                    Operation::Compare(comparison),
                    [left, right],
                    &[LEFT, RIGHT],
                    RegisterWidth::U32,
                    &runs,
                );
            }
            for width in [RegisterWidth::U32, RegisterWidth::I128] {
                for function in two_arguments {
                    check_operation(Operation::Call(function), [left, right], &[LEFT, RIGHT], width, &runs);
                }
            }
            for operands in [[constant(2), LEFT, RIGHT], [LEFT, constant(5), RIGHT]] {
                check_operation(
                    Operation::Call(Function::PowMod),
                    [left, right],
                    &operands,
                    right.width(),
                    &runs,
                );
            }
        }
        let zero = IntegerBounds::new(0, 0);
        let runs = pairs(&zero, left);
        let others = [Operation::Narrow, Operation::Negate, Operation::IsPrime, Operation::IsSquare];
        for operation in one_argument.map(Operation::Call).into_iter().chain(others) {
            for width in &RegisterWidth::ALL[..3] {
                check_operation(operation, [&zero, left], &[RIGHT], *width, &runs);
            }
        }
    }
}

#[test]
fn operations_on_256_bits_are_exact_up_to_their_limits() {
    check_wide_operations(&RegisterWidth::I256.bounds(), &[0, 32, 63, 64, 127, 192]);
}

#[test]
fn operations_on_288_bits_are_exact_up_to_their_limits() {
    check_wide_operations(&RegisterWidth::I288.bounds(), &[0, 31, 64, 144, 255, 256]);
}

/// The operands lie at the ends of `wide`, and at the powers of two with these exponents.
fn check_wide_operations(wide: &IntegerBounds, exponents: &[u32]) {
    let mut values =
        vec![wide.min.clone(), wide.min.clone() + 1, wide.max.clone(), Integer::from(3).pow(150)];
    for &exponent in exponents {
        values.extend([power_of_two(exponent), power_of_two(exponent) - 1, -power_of_two(exponent)]);
    }
    let runs = [run_of(0, u32::try_from(values.len().pow(2)).expect("few values"))];
    // The point selects both operands.
    let with_operands = |write: &dyn Fn(&mut RoutineSketch, [&Operand; 2]) -> Operand, goal: Goal| {
        let (mut sketch, [point]) = RoutineSketch::new([RegisterWidth::U32.bounds()]);
        let [left, right] = [FloorDivide, Modulo].map(|operator| {
            let selector = sketch.word(&point, operator, &constant(values.len()));
            let operand = sketch.register(wide.clone());
            for (index, value) in values.iter().enumerate() {
                let is_selected = sketch.compare(&selector, Comparison::Equal, &constant(index));
                sketch.branch(&is_selected, |sketch| sketch.assign(&operand, &constant(value)), |_| {});
            }
            operand
        });
        let result = write(&mut sketch, [&left, &right]);
        check(&sketch.finish(goal, &result), &runs)
    };
    for width in RegisterWidth::ALL {
        for operation in OPERATORS[..6].iter().map(|operator| Operation::Binary(*operator)) {
            with_operands(
                &|sketch, operands| sketch.compute(operation, &operands, width.bounds(), true),
                Goal::Sum,
            );
        }
        for operation in [Operation::Narrow, Operation::Negate] {
            for goal in [Goal::Sum, Goal::Min, Goal::Max] {
                with_operands(
                    &|sketch, [left, _]| sketch.compute(operation, &[left], width.bounds(), true),
                    goal,
                );
            }
        }
    }
    for operator in [Divide, FloorDivide, Modulo, Power] {
        for right in
            [1, 2, 3, 30, 255].into_iter().chain((operator != Power).then_some(u64::MAX)).map(constant)
        {
            let operation = Operation::Binary(operator);
            with_operands(
                &|sketch, [left, _]| sketch.compute(operation, &[left, &right], wide.clone(), true),
                Goal::Sum,
            );
        }
    }
    // The bounds of these show that they fit.
    let half = power_of_two(254);
    for (operator, modulus) in [
        (Add, &-half.clone()),
        (Subtract, &half),
        (Multiply, &-power_of_two(127)),
        (Multiply, &power_of_two(96)),
    ] {
        let reduced =
            IntegerBounds::new(modulus.clone().min(Integer::ZERO), modulus.clone().max(Integer::from(1)) - 1);
        let bounds = if operator == Multiply {
            IntegerBounds::new(0, modulus.clone().square() - 1)
        } else {
            wide.clone()
        };
        let write = |sketch: &mut RoutineSketch, operands: [&Operand; 2]| {
            let [left, right] = operands.map(|operand| {
                sketch.compute(
                    Operation::Binary(Modulo),
                    &[operand, &constant(modulus)],
                    reduced.clone(),
                    false,
                )
            });
            sketch.compute(Operation::Binary(operator), &[&left, &right], bounds.clone(), false)
        };
        assert_eq!(with_operands(&write, Goal::Sum).set_aside, [0; 0]);
    }
    for comparison in COMPARISONS {
        let result =
            with_operands(&|sketch, [left, right]| sketch.compare(left, comparison, right), Goal::Find);
        assert_eq!(result.set_aside, [0; 0]);
    }
}

#[test]
fn a_branch_neither_defers_nor_observes_for_the_points_that_skip_it() {
    for goal in [Goal::Holds, Goal::Find, Goal::Sum, Goal::Min, Goal::Max] {
        let (mut sketch, [n]) = RoutineSketch::new([RegisterWidth::I64.bounds()]);
        let rest = sketch.word(&n, Modulo, &constant(3));
        let has_rest = sketch.compare(&rest, Comparison::NotEqual, &constant(0));
        let is_late = sketch.compare(&n, Comparison::Greater, &constant(1500));
        let value = sketch.register(RegisterWidth::I64.bounds());
        sketch.branch(
            &has_rest,
            |sketch| {
                let quotient = sketch.word(&n, FloorDivide, &rest);
                sketch.observe(&quotient);
                sketch.assign(&value, &quotient);
            },
            |sketch| {
                let third = sketch.word(&n, Divide, &constant(3));
                sketch.assign(&value, &third);
            },
        );
        let body = |sketch: &mut RoutineSketch| {
            let is_prime = sketch.test(Operation::IsPrime, &[&value]);
            let is_composite = sketch.test(Operation::Not, &[&is_prime]);
            sketch.observe(&is_composite);
            let is_boolean = matches!(goal, Goal::Holds | Goal::Find);
            sketch.routine.code.push(Instruction::Yield(if is_boolean {
                is_composite
            } else {
                value.clone()
            }));
        };
        sketch.branch(&is_late, body, |_| {});
        let routine = Routine { goal, ..sketch.routine };
        let result = check(&routine, &[run_of(-700, 4000), run_of(17, 1), run_of(5000, 63)]);
        assert_eq!(result.set_aside.is_empty(), goal != Goal::Holds);
        assert_eq!(check(&routine, &[run_of(0, 100)]).totals.value, None);
    }
}

/// Counts the steps from n to 1.
fn collatz(loop_units_max: u64) -> Routine {
    let (mut sketch, [n]) = RoutineSketch::new([RegisterWidth::I64.bounds()]);
    sketch.observe(&n);
    let x = sketch.state(&n);
    let steps = sketch.state(&constant(0));
    sketch.repeat(
        |sketch| sketch.compare(&x, Comparison::NotEqual, &constant(1)),
        |sketch| {
            let rest = sketch.word(&x, Modulo, &constant(2));
            let is_even = sketch.compare(&rest, Comparison::Equal, &constant(0));
            let next = sketch.register(RegisterWidth::I64.bounds());
            sketch.branch(
                &is_even,
                |sketch| {
                    let half = sketch.word(&x, Divide, &constant(2));
                    sketch.assign(&next, &half);
                },
                |sketch| {
                    let triple = sketch.word(&constant(3), Multiply, &x);
                    let sum = sketch.word(&triple, Add, &constant(1));
                    sketch.assign(&next, &sum);
                },
            );
            sketch.assign(&x, &next);
            sketch.increase(&steps, &constant(1));
        },
    );
    Routine { loop_units_max, ..sketch.finish(Goal::Max, &steps) }
}

#[test]
fn a_loop_returns_each_point_to_its_lane_and_defers_those_that_overflow_or_do_not_end() {
    let ordinary = check(&collatz(7 * 1000), &[run_of(1, 5000)]);
    assert_eq!(ordinary.totals.value, Some(237.into()));
    assert_eq!(ordinary.set_aside, [0; 0]);
    let mixed = check(&collatz(7 * 1000), &[run_of(-10, 300), run_of(1 << 59, 300)]);
    assert!((12..500).contains(&mixed.set_aside.len()), "{mixed:?}");
    // 27 takes 111 steps.
    assert_eq!(check(&collatz(7 * 111), &[run_of(27, 1)]).set_aside, [0; 0]);
    assert_eq!(check(&collatz(7 * 111 - 1), &[run_of(27, 1)]).set_aside, [0]);
}

#[test]
fn nested_and_consecutive_loops_share_their_registers_and_their_budget() {
    let (mut sketch, [a, b]) = RoutineSketch::new([IntegerBounds::new(0, 100), RegisterWidth::I128.bounds()]);
    let limit = sketch.word(&b, Modulo, &constant(11));
    let is_odd = sketch.word(&b, Modulo, &constant(2));
    let is_odd = sketch.compare(&is_odd, Comparison::Equal, &constant(1));
    let total = sketch.register(RegisterWidth::I128.bounds());
    sketch.assign(&total, &b);
    // Only the inner loop's test assigns this.
    let last = sketch.register(RegisterWidth::I64.bounds());
    for _ in 0..2 {
        let outer = sketch.state(&constant(0));
        let inner_loop = |sketch: &mut RoutineSketch| {
            let inner = sketch.state(&outer);
            sketch.repeat(
                |sketch| {
                    sketch.assign(&last, &inner);
                    sketch.compare(&inner, Comparison::Less, &limit)
                },
                |sketch| {
                    // The copy must keep the value from before the assignment.
                    let before =
                        sketch.compute(Operation::Narrow, &[&inner], IntegerBounds::new(0, 100), false);
                    sketch.increase(&inner, &constant(1));
                    let add = |sketch: &mut RoutineSketch| {
                        let sum = sketch.compute(
                            Operation::Binary(Add),
                            &[&total, &before],
                            RegisterWidth::I128.bounds(),
                            true,
                        );
                        sketch.assign(&total, &sum);
                    };
                    sketch.branch(&is_odd, add, |_| {});
                },
            );
            sketch.increase(&outer, &constant(1));
        };
        sketch.repeat(|sketch| sketch.compare(&outer, Comparison::LessOrEqual, &a), inner_loop);
        sketch.observe(&last);
    }
    let routine = sketch.finish(Goal::Sum, &total);
    let starts = [-5, i128::from(u64::MAX) - 50, i128::MAX - 99];
    let runs: Vec<_> =
        (0..10).flat_map(|a| starts.map(|first| PointRun { outer: vec![a], first, length: 100 })).collect();
    let overflows = check(&routine, &runs).set_aside.len();
    assert!((10..1000).contains(&overflows), "{overflows}");
    // With a = 2 and b = 5, each outer loop has 3 turns, and its inner loops have 5 + 4 + 3.
    let runs = [PointRun { outer: vec![2], first: 4, length: 3 }];
    assert_eq!(check(&Routine { loop_units_max: 7 * 30, ..routine.clone() }, &runs).set_aside, [2]);
    assert_eq!(check(&Routine { loop_units_max: 7 * 30 - 1, ..routine }, &runs).set_aside, [1, 2]);
}

#[test]
fn after_many_endless_points_all_later_ones_are_deferred_and_the_earlier_ones_are_computed() {
    let routine = collatz(7 * 1000);
    let earlier = [run_of(1, 1000), run_of(-14, 100)];
    let runs = [earlier.as_slice(), &[run_of(-100, 100), run_of(1, 10_000)]].concat();
    let mut expected = expected(&routine, &earlier);
    expected.set_aside.extend(1100..11_200);
    expected.evaluated = 11_200;
    for instructions in InstructionSet::available() {
        let result = LaneCode::with_instructions(&routine, instructions).run(&runs, 0, &Control::default());
        assert!(result.as_ref() == Ok(&expected), "{}", instructions.name());
    }
}

#[test]
fn fused_steps_defer_where_either_would() {
    let word = RegisterWidth::I64.bounds();
    for factor in [1, 3, -1, -7, i64::MAX, i64::MIN] {
        for addend in [0, 1, -1, 1 << 62, i64::MAX, i64::MIN] {
            let (mut sketch, [n]) = RoutineSketch::new([word.clone()]);
            let product = sketch.word(&n, Multiply, &constant(factor));
            let sum = sketch.word(&product, Add, &constant(addend));
            let limits = [i64::MIN, i64::MAX].map(i128::from).into_iter();
            let limits = limits.flat_map(|limit| [limit, limit - i128::from(addend)]);
            let firsts = limits
                .map(|limit| (limit / i128::from(factor) - 2).clamp(i64::MIN.into(), (i64::MAX - 4).into()));
            check(&sketch.finish(Goal::Sum, &sum), &firsts.map(|first| run_of(first, 5)).collect::<Vec<_>>());
        }
    }
}

#[test]
fn ordinary_statements_defer_no_point_and_agree_with_exact_arithmetic() {
    for statement in [
        "for n in 1..=2000: n^5 % 30 == n % 30",
        "for n in 10^12..=10^12 + 2000: n * (n + 1) * (2*n + 1) % 6 == 0",
        "for n in 10^9..=10^9 + 1000: (n * (n + 1) / 2)^2 - (n * (n - 1) / 2)^2 == n^3",
        "for n in -10^10..=-10^10 + 1000: n^7 - n^6 < n^5 // 7",
        "find n in 1..=2000: gcd(n^2 + 1, n + 1000) != 1",
        "find p in 3..=4000 if is_prime(p): powmod(2, p - 1, p^2) == 1",
        "for n in 2..=2000: iterate(x = n, x >= n, if(x % 2 == 0, x / 2, 3*x + 1)) < n",
        "for n in 2..=1000: exists(p in 2..=n: is_prime(p) and is_prime(2*n - p))",
        "for n in 1..=100: sum(k in 1..=n: k^3) == sum(k in 1..=n: k)^2",
        "for n in 1..=100: max(k in 1..=n: k * (n - k)) == n^2 // 4",
        "find a in 1..=60, b in 1..=60 if a < b: is_square(a^2 + b^2)",
    ] {
        let task = whole_task(statement);
        let positions = task.first..=task.last;
        let control = Control::default();
        let block = scan::scan_block(&task, positions.clone(), 0, &control).unwrap();
        assert_eq!(
            block,
            scan::scan_block_exactly(&task, positions.clone(), 0, &control).unwrap(),
            "{statement}"
        );

        let sides = &task.scan().expect("it is a scan").box_sides;
        let (last, outer) = sides.split_last().expect("it has a side");
        let length = u32::try_from(last.clone().count()).expect("it is short");
        let run =
            PointRun { outer: outer.iter().map(|side| *side.end()).collect(), first: *last.start(), length };
        let result = check(&scan::routines(&task, positions)[0], &[run]);
        assert_eq!(result.set_aside, [0; 0], "{statement}");
    }
}

#[test]
fn a_routine_shows_each_watched_point_and_the_first_hit_from_there_on() {
    const POINTS: u32 = 9000;
    let watched = [0, 1, 63, 64, 700, 1023, 1024, 4095, 4096, 4097, 7000, POINTS - 1];
    for modulus in [1, 7, 2500, 10_000] {
        let task = whole_task(&format!("find n in 1..={POINTS}: n % {modulus} == 0"));
        let routine = &scan::routines(&task, task.first..=task.last)[0];
        let alone = |index: u32| {
            let totals = expected(routine, &[run_of(i128::from(index) + 1, 1)]).totals;
            SeenPoint { index, checksum: totals.checksum, is_hit: totals.hits == 1, ..SeenPoint::default() }
        };
        let next_hit = |index: &u32| (*index..POINTS).find(|index| (index + 1) % modulus == 0);
        let shown: BTreeSet<u32> = watched.iter().filter_map(next_hit).chain(watched).collect();

        let request = LaneRequest { watched: &watched, ..LaneRequest::default() };
        let result = LaneCode::new(routine).run_with(&[run_of(1, POINTS)], request, &Control::default());
        assert_eq!(result.unwrap().seen, shown.into_iter().map(alone).collect::<Vec<_>>(), "{modulus}");
    }
}

#[test]
fn a_routine_with_many_registers_alive_is_computed() {
    let (mut sketch, [n]) = RoutineSketch::new([RegisterWidth::U32.bounds()]);
    let terms: Vec<_> = (0..20_000).map(|index| sketch.word(&n, Add, &constant(index % 100))).collect();
    let sum = terms.iter().fold(constant(0), |sum, term| sketch.word(&sum, Add, term));
    assert_eq!(check(&sketch.finish(Goal::Sum, &sum), &[run_of(5, 70)]).set_aside, [0; 0]);
}

#[test]
fn a_routine_that_needs_too_much_memory_defers_all_points() {
    let wide = RegisterWidth::I256.bounds();
    let (mut sketch, [n]) = RoutineSketch::new([RegisterWidth::U32.bounds()]);
    let terms: Vec<_> =
        (0..20_000).map(|_| sketch.compute(Operation::Negate, &[&n], wide.clone(), false)).collect();
    for term in &terms {
        sketch.observe(term);
    }
    let result = LaneCode::new(&sketch.finish(Goal::Sum, &n)).run(&[run_of(5, 3)], 0, &Control::default());
    assert_eq!(result, Ok(LaneResult { set_aside: vec![0, 1, 2], ..LaneResult::default() }));
}

#[test]
fn an_endless_loop_is_cancelled() {
    let control = Control::default();
    let code = LaneCode::new(&collatz(u64::MAX));
    std::thread::scope(|scope| {
        let running = scope.spawn(|| code.run(&[run_of(0, 1)], 0, &control));
        // This gives the other thread time to enter its loop.
        check(&collatz(7 * 1000), &[run_of(1, 200)]);
        control.cancel();
        assert_eq!(running.join().expect("it does not panic"), Err(Cancelled));
    });
}
