//! Appends instructions to a routine. It folds constants, reuses results, and gives each register its bounds.
//!
//! Nothing bounds the state of an iteration, and the bounds of some other values are far above their usual size. Such
//! values, and all results computed from them, are *guessed* to fit a given width. A point is deferred if a guess fails.
//!
//! A method returns `None` if the routine cannot express the operation.

use std::collections::HashMap;

use expression::{BinaryOperator, Comparison, Function};
use rug::{
    Integer,
    ops::{DivRounding, RemRounding},
};

use super::{
    bounds::{IntegerBounds, RegisterWidth},
    code::{BallOperation, Instruction, Operand, Operation, Register},
    inference,
};
use crate::{ranks::RankQuestion, words};

/// An operand, with what is known about it at this place of the code.
#[derive(Debug, Clone)]
pub(super) struct Bounded {
    pub(super) operand: Operand,
    pub(super) bounds: IntegerBounds,
    pub(super) is_guessed: bool,
}

impl Bounded {
    pub(super) fn constant(value: impl Into<Integer>) -> Self {
        let value = value.into();
        Self {
            operand: Operand::Constant(value.clone()),
            bounds: IntegerBounds::exactly(value),
            is_guessed: false,
        }
    }

    pub(super) fn register(register: Register, bounds: IntegerBounds, is_guessed: bool) -> Self {
        Self { operand: Operand::Register(register), bounds, is_guessed }
    }

    pub(super) fn as_constant(&self) -> Option<&Integer> {
        match &self.operand {
            Operand::Constant(value) => Some(value),
            Operand::Register(_) => None,
        }
    }

    /// Tightens the bounds, for a value that the caller knows to lie within `bounds`.
    pub(super) fn within(self, bounds: &IntegerBounds) -> Option<Self> {
        Some(Self { bounds: self.bounds.intersection(bounds)?, ..self })
    }
}

type OperationKey = (Operation, Vec<Operand>);

#[derive(Debug)]
pub(super) struct RoutineBuilder {
    pub(super) guessed_width: RegisterWidth,
    /// No register or constant of the routine is wider.
    pub(super) width_max: RegisterWidth,
    /// Whether a guess has narrowed a register.
    pub(super) has_guess: bool,
    pub(super) registers: Vec<IntegerBounds>,
    /// The lists of instructions that are open, the innermost last.
    lists: Vec<OpenList>,
}

#[derive(Debug, Default)]
pub(super) struct OpenList {
    code: Vec<Instruction>,
    results: HashMap<OperationKey, Bounded>,
}

impl RoutineBuilder {
    pub(super) fn new(guessed_width: RegisterWidth, width_max: RegisterWidth) -> Self {
        Self {
            guessed_width,
            width_max,
            has_guess: false,
            registers: Vec::new(),
            lists: vec![OpenList::default()],
        }
    }

    /// Returns `None` for a constant that is too large for an instruction.
    pub(super) fn operand(&self, value: &Bounded) -> Option<Operand> {
        let is_too_large =
            value.as_constant().is_some_and(|value| value.signed_bits() > self.width_max.bits());
        (!is_too_large).then(|| value.operand.clone())
    }

    /// Begins a nested list of instructions.
    pub(super) fn open(&mut self) {
        self.lists.push(OpenList::default());
    }

    /// Ends the innermost list, and returns it.
    pub(super) fn close(&mut self) -> Vec<Instruction> {
        self.lists.pop().map_or_default(|list| list.code)
    }

    /// Sets the innermost list aside.
    pub(super) fn suspend(&mut self) -> Option<OpenList> {
        self.lists.pop()
    }

    pub(super) fn resume(&mut self, list: OpenList) {
        self.lists.push(list);
    }

    pub(super) fn push(&mut self, instruction: Instruction) {
        self.lists.last_mut().expect("a list is open").code.push(instruction);
    }

    pub(super) fn extend(&mut self, code: Vec<Instruction>) {
        self.lists.last_mut().expect("a list is open").code.extend(code);
    }

    /// Returns the number of open lists.
    pub(super) fn depth(&self) -> usize {
        self.lists.len()
    }

    pub(super) fn new_register(&mut self, bounds: IntegerBounds) -> Register {
        let register = Register(u32::try_from(self.registers.len()).expect("the number of steps is limited"));
        self.registers.push(bounds);
        register
    }

    pub(super) fn set_bounds(&mut self, register: Register, bounds: IntegerBounds) {
        self.registers[register.0 as usize] = bounds;
    }

    pub(super) fn assign(&mut self, target: Register, source: &Bounded) -> Option<()> {
        self.push(Instruction::Assign { target, source: self.operand(source)? });
        Some(())
    }

    /// Returns a register that holds a boolean.
    pub(super) fn condition(&mut self, boolean: &Bounded) -> Option<Register> {
        if let Operand::Register(register) = boolean.operand {
            return Some(register);
        }
        let register = self.new_register(IntegerBounds::boolean());
        self.assign(register, boolean)?;
        Some(register)
    }

    /// Appends an operation whose result is within `bounds`. Its register is no wider than `widest`.
    pub(super) fn compute(
        &mut self,
        operation: Operation,
        operands: &[&Bounded],
        bounds: &IntegerBounds,
        is_guessed: bool,
        widest: RegisterWidth,
    ) -> Option<Bounded> {
        // A guess is never narrower than an operand.
        let widths = operands.iter().map(|operand| operand.bounds.width());
        let guessed_width = widths.fold(self.guessed_width, RegisterWidth::max).min(widest);
        let width = if is_guessed { guessed_width } else { widest };
        let operands = operands.iter().map(|operand| self.operand(operand)).collect::<Option<Vec<_>>>()?;
        let computation = (operation, operands);
        if let Some(known) = self.lists.iter().find_map(|list| list.results.get(&computation)) {
            return Some(known.clone());
        }
        let may_overflow = !width.bounds().contains(bounds);
        self.has_guess |= may_overflow && width < widest;
        let fitting = bounds.intersection(&width.bounds())?;
        let target = self.new_register(fitting.clone());
        self.push(Instruction::Compute { target, operation, operands: computation.1.clone(), may_overflow });
        let is_guessed = is_guessed && fitting.bits() > RegisterWidth::U32.bits();
        let result = Bounded::register(target, fitting, is_guessed);
        self.lists.last_mut()?.results.insert(computation, result.clone());
        Some(result)
    }

    /// Returns `value` in a register of at most this width.
    pub(super) fn narrow(&mut self, value: &Bounded, width: RegisterWidth) -> Option<Bounded> {
        let allocated = match value.operand {
            Operand::Register(register) => &self.registers[register.0 as usize],
            Operand::Constant(_) => return width.bounds().contains(&value.bounds).then(|| value.clone()),
        };
        if allocated.width().min(self.width_max) <= width {
            return Some(value.clone());
        }
        // An earlier result for the same operand may have another width, so none is reused.
        let bounds = value.bounds.intersection(&width.bounds())?;
        let target = self.new_register(bounds.clone());
        let may_overflow = bounds != value.bounds;
        let operands = vec![value.operand.clone()];
        self.push(Instruction::Compute { target, operation: Operation::Narrow, operands, may_overflow });
        Some(Bounded::register(target, bounds, value.is_guessed))
    }

    pub(super) fn negate(&mut self, value: &Bounded) -> Option<Bounded> {
        if let Some(constant) = value.as_constant() {
            return Some(Bounded::constant(-constant));
        }
        self.compute(Operation::Negate, &[value], &value.bounds.negated(), value.is_guessed, self.width_max)
    }

    pub(super) fn binary(
        &mut self,
        operator: BinaryOperator,
        left: &Bounded,
        right: &Bounded,
    ) -> Option<Bounded> {
        if let (Some(left), Some(right)) = (left.as_constant(), right.as_constant()) {
            return fold(operator, left, right).map(Bounded::constant);
        }
        let is_division =
            matches!(operator, BinaryOperator::Divide | BinaryOperator::FloorDivide | BinaryOperator::Modulo);
        if is_division && right.as_constant().is_some_and(Integer::is_zero) {
            return None;
        }
        let is_square = operator == BinaryOperator::Multiply && left.operand == right.operand;
        let known = if is_square {
            Some(left.bounds.power(2))
        } else {
            inference::binary(operator, &left.bounds, &right.bounds)
        };
        let is_guessed =
            known.is_none() || right.is_guessed || (left.is_guessed && operator != BinaryOperator::Modulo);
        let bounds = known.unwrap_or_else(|| IntegerBounds::unbounded(left.bounds.min < 0));
        self.compute(Operation::Binary(operator), &[left, right], &bounds, is_guessed, self.width_max)
    }

    pub(super) fn compare(
        &mut self,
        operator: Comparison,
        left: &Bounded,
        right: &Bounded,
    ) -> Option<Bounded> {
        if let (Some(left), Some(right)) = (left.as_constant(), right.as_constant()) {
            return Some(Bounded::constant(operator.accepts(left.cmp(right))));
        }
        self.test(Operation::Compare(operator), &[left, right])
    }

    pub(super) fn not(&mut self, boolean: &Bounded) -> Option<Bounded> {
        match boolean.as_constant() {
            Some(constant) => Some(Bounded::constant(constant.is_zero())),
            None => self.test(Operation::Not, &[boolean]),
        }
    }

    /// Defers the points at which `boolean` is false, by computing `boolean - 1` in an unsigned register.
    pub(super) fn require(&mut self, boolean: &Bounded) -> Option<()> {
        if let Some(constant) = boolean.as_constant() {
            return (!constant.is_zero()).then_some(());
        }
        let subtraction = Operation::Binary(BinaryOperator::Subtract);
        let operands = [boolean, &Bounded::constant(1)];
        self.compute(subtraction, &operands, &IntegerBounds::new(-1, 1), false, RegisterWidth::U32).map(drop)
    }

    /// Defers the points at which `value` lies outside `bounds`.
    pub(super) fn restricted(&mut self, value: &Bounded, bounds: &IntegerBounds) -> Option<Bounded> {
        let ends = [
            (Comparison::GreaterOrEqual, &value.bounds.min, &bounds.min),
            (Comparison::LessOrEqual, &value.bounds.max, &bounds.max),
        ];
        for (comparison, own, end) in ends {
            if !comparison.accepts(own.cmp(end)) {
                let is_inside = self.compare(comparison, value, &Bounded::constant(end))?;
                self.require(&is_inside)?;
            }
        }
        value.clone().within(bounds)
    }

    pub(super) fn ball(&mut self, operation: BallOperation, operands: &[&Bounded]) -> Option<Bounded> {
        let is_guessed = matches!(operation, BallOperation::Floor | BallOperation::Integer);
        self.compute(
            Operation::Ball(operation),
            operands,
            &operation.bounds(),
            is_guessed,
            RegisterWidth::I128,
        )
    }

    /// Appends an operation whose result is boolean.
    pub(super) fn test(&mut self, operation: Operation, operands: &[&Bounded]) -> Option<Bounded> {
        self.compute(operation, operands, &IntegerBounds::boolean(), false, RegisterWidth::U32)
    }

    /// The arguments fit 128 bits.
    pub(super) fn call(&mut self, function: Function, arguments: &[Bounded]) -> Option<Bounded> {
        if !words::has_function(function) {
            return None;
        }
        if let (Function::Floor | Function::Ceil | Function::Round | Function::Numerator, [integer]) =
            (function, arguments)
        {
            return Some(integer.clone());
        }
        let constants: Option<Vec<i128>> =
            arguments.iter().map(|argument| argument.as_constant()?.to_i128()).collect();
        if let Some(constants) =
            constants.filter(|constants| RankQuestion::of(function, constants[0]).is_none())
        {
            return words::call(function, &constants).map(Bounded::constant);
        }
        let arguments: Vec<&Bounded> = arguments.iter().collect();
        let known =
            inference::call(function, &arguments.iter().map(|argument| &argument.bounds).collect::<Vec<_>>());
        let is_guessed = known.is_none() || arguments.iter().any(|argument| argument.is_guessed);
        let bounds = known.unwrap_or_else(|| IntegerBounds::unbounded(true));
        self.compute(Operation::Call(function), &arguments, &bounds, is_guessed, RegisterWidth::I128)
    }
}

/// Returns `None` if the result is undefined or not an integer.
fn fold(operator: BinaryOperator, left: &Integer, right: &Integer) -> Option<Integer> {
    Some(match operator {
        BinaryOperator::Add => (left + right).into(),
        BinaryOperator::Subtract => (left - right).into(),
        BinaryOperator::Multiply => (left * right).into(),
        BinaryOperator::Power => words::binary(operator, left.to_i128()?, right.to_i128()?)?.into(),
        _ if right.is_zero() => return None,
        BinaryOperator::Divide if !left.is_divisible(right) => return None,
        BinaryOperator::Divide | BinaryOperator::FloorDivide => left.div_floor(right).into(),
        BinaryOperator::Modulo => left.rem_floor(right).into(),
    })
}
