//! Encloses a [real bound](expression::Scan::real_bounds) by two integers, for a whole run of points.
//!
//! The host runs the bound's code once, on intervals of integers and on wide [balls](crate::ball). A valid ball then holds
//! the bound at every point of the run, and says that exact arithmetic refuses it at none.

use expression::{BinaryOperator, Function};
use rug::{Float, Integer, Rational, float::Round};

use super::{
    bounds::IntegerBounds,
    code::{BallOperation, BoundCode, Instruction, Operand, Operation, Routine, StretchBound},
    inference,
    points::PointRun,
};
use crate::ball::Ball;

/// A run with a bound spans at most one part in this many of its values, so that the bound changes little.
const STRETCH_SHARE: u128 = 256;
/// A run near 0 may still have this many points.
const STRETCH_POINTS_MIN: u32 = 8;

/// The values that each register takes in a run. That of a ball has one value, its bits.
struct RunValues<'c> {
    registers: &'c [IntegerBounds],
    values: Vec<Option<IntegerBounds>>,
}

impl Routine {
    /// Returns the ends of each [`StretchBound`] in `run`. Where a bound is not known, they settle no comparison.
    #[must_use]
    pub fn bound_ends(&self, run: &PointRun) -> Vec<[Integer; 2]> {
        let ends = |bound: &StretchBound| {
            let IntegerBounds { min, max } = &self.registers[bound.ends[0].0 as usize];
            let ends = bound.on_run(run).unwrap_or_else(|| [min.clone(), max.clone()]);
            ends.map(|end| end.clamp(min, max))
        };
        self.stretch_bounds.iter().map(ends).collect()
    }

    /// Cuts runs into stretches, in each of which its bounds change little.
    pub(crate) fn in_stretches(&self, runs: Vec<PointRun>) -> Vec<PointRun> {
        if self.stretch_bounds.iter().all(|bound| bound.code.code.is_empty()) {
            return runs;
        }
        let mut stretches = Vec::new();
        for mut run in runs {
            loop {
                let share = u32::try_from(run.first.unsigned_abs() / STRETCH_SHARE).unwrap_or(u32::MAX);
                // A power of two fills the pieces of a sieve.
                let length = 1 << share.max(STRETCH_POINTS_MIN).ilog2();
                if run.length <= length {
                    break;
                }
                stretches.push(PointRun { length, ..run.clone() });
                run.first += i128::from(length);
                run.length -= length;
            }
            stretches.push(run);
        }
        stretches
    }
}

impl StretchBound {
    fn on_run(&self, run: &PointRun) -> Option<[Integer; 2]> {
        let BoundCode { code, registers, ball } = &self.code;
        let outer = run.outer.iter().map(|value| IntegerBounds::new(*value, *value));
        let mut values: Vec<_> = outer.chain([IntegerBounds::new(run.first, run.last())]).map(Some).collect();
        values.resize(registers.len(), None);
        let mut values = RunValues { registers, values };
        values.run(code)?;
        let interval = ball_in(&values.of(ball)?)?.to_interval();
        let end = |end: Float, round| Some((end << self.scale_bits).to_integer_round(round)?.0);
        // An integer below the ceiling of a number is below that number too.
        let [low, high] =
            if self.scale_bits == 0 { [Round::Up, Round::Down] } else { [Round::Down, Round::Up] };
        Some([end(interval.low, low)?, end(interval.high, high)?])
    }
}

impl RunValues<'_> {
    fn of(&self, operand: &Operand) -> Option<IntegerBounds> {
        match operand {
            Operand::Register(register) => self.values[register.0 as usize].clone(),
            Operand::Constant(value) => Some(IntegerBounds::exactly(value.clone())),
        }
    }

    /// Returns `None` if the code might defer a point of the run, or if its points might take different branches.
    fn run(&mut self, code: &[Instruction]) -> Option<()> {
        for instruction in code {
            match instruction {
                Instruction::Compute { target, operation, operands, may_overflow } => {
                    let operands: Vec<_> =
                        operands.iter().map(|operand| self.of(operand)).collect::<Option<_>>()?;
                    let result = computed(*operation, &operands)?;
                    let allowed = &self.registers[target.0 as usize];
                    (!may_overflow || allowed.contains(&result)).then_some(())?;
                    self.values[target.0 as usize] = result.intersection(allowed);
                }
                Instruction::Assign { target, source } => self.values[target.0 as usize] = self.of(source),
                Instruction::If { condition, then, otherwise } => {
                    let condition = self.of(&Operand::Register(*condition))?;
                    (condition.min == condition.max).then_some(())?;
                    self.run(if condition.min == 0 { otherwise } else { then })?;
                }
                _ => return None,
            }
        }
        Some(())
    }
}

fn computed(operation: Operation, operands: &[IntegerBounds]) -> Option<IntegerBounds> {
    use BinaryOperator::{Add, Multiply, Subtract};
    match (operation, operands) {
        (Operation::Narrow, [a]) => Some(a.clone()),
        (Operation::Negate, [a]) => Some(a.negated()),
        (Operation::Binary(operator @ (Add | Subtract | Multiply)), [a, b]) => {
            inference::binary(operator, a, b)
        }
        (Operation::Compare(comparison), [a, b]) => {
            let orders = [a.min.cmp(&b.max), a.max.cmp(&b.min)];
            let truth = i32::from(comparison.accepts(orders[0]));
            Some(if orders[0] == orders[1] {
                IntegerBounds::new(truth, truth)
            } else {
                IntegerBounds::boolean()
            })
        }
        (Operation::Call(Function::Abs), [a]) => {
            let least = Integer::from(-&a.max).max(a.min.clone()).max(Integer::ZERO);
            Some(IntegerBounds::new(least, a.magnitude()))
        }
        (Operation::Call(function @ (Function::Min | Function::Max)), [a, b]) => {
            inference::call(function, &[a, b])
        }
        (Operation::Ball(BallOperation::Order), [a, b]) => {
            let order = ball_in(a)?.order(ball_in(b)?);
            order.is_settled.then(|| IntegerBounds::new(order.value, order.value))
        }
        (Operation::Ball(operation), _) => {
            let ball = computed_ball(operation, operands).filter(|ball| ball.is_valid())?;
            Some(IntegerBounds::exactly(ball.to_bits().into()))
        }
        _ => None,
    }
}

fn computed_ball(operation: BallOperation, operands: &[IntegerBounds]) -> Option<Ball> {
    use BallOperation as B;
    if let (B::OfWord | B::OfWideInteger, [integers]) = (operation, operands) {
        let [min, max] = [&integers.min, &integers.max].map(|end| Ball::of_exact(&Rational::from(end)));
        return Some(min?.spanning(max?));
    }
    let balls: Vec<Ball> = operands.iter().map(ball_in).collect::<Option<_>>()?;
    Some(match (operation, &balls[..]) {
        (B::Negate, [a]) => a.negated(),
        (B::Abs, [a]) => a.abs(),
        (B::Sqrt, [a]) => a.sqrt(),
        (B::Exp, [a]) => a.exp(),
        (B::Ln, [a]) => a.ln(),
        (B::Atan, [a]) => a.atan(),
        (B::Li, [a]) => a.li(),
        (B::Add, [a, b]) => a.plus(*b),
        (B::Subtract, [a, b]) => a.minus(*b),
        (B::Multiply, [a, b]) => a.times(*b),
        (B::Divide, [a, b]) => a.over(*b),
        (B::Min, [a, b]) => a.min(*b),
        (B::Max, [a, b]) => a.max(*b),
        (B::Root, [a, b]) => a.root(*b),
        (B::Logarithm, [a, b]) => a.logarithm(*b),
        _ => return None,
    })
}

fn ball_in(register: &IntegerBounds) -> Option<Ball> {
    register.min.to_i128().map(Ball::from_bits)
}
