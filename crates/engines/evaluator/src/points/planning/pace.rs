//! Says how much faster than exact arithmetic a task is likely to evaluate the points of a scan. Requests depend on this
//! rule, so it reads only the form of a statement, and does not follow what routines and sieves learn later.

use expression::{
    BinaryOperator, Expression, Form, Function, Goal, LogicFormula, PostfixStep, Reducer, Scan,
    function::WordCost, split_last_operand,
};

use crate::points::point::{EXACT_POINT_UNITS, PointTrial, PointValue, ROUTINE_SPEEDUP};

/// The counted work of a point is divided by this if sieves compute its primes and factors.
const SIEVE_SPEEDUP: u64 = 64;
/// The same if a routine tests, factors or raises to modular powers one number at a time.
const CALL_SPEEDUP: u64 = 2;
/// The same for a point with fractions or wide integers, for which exact arithmetic allocates memory at each step.
const WIDE_SPEEDUP: u64 = 32;
/// The same for a point whose real terms a routine encloses in doubles.
const BALL_SPEEDUP: u64 = 512;
/// The work of a point that counts primes, and goes on from the count of the point before it.
const RANK_POINT_UNITS: u64 = 64;
/// That holds only if no variable in the argument is multiplied by more than this.
const RANK_FACTOR_MAX: u64 = 64;
/// A power of a variable with a greater exponent may be too long for a routine.
const WIDE_EXPONENT_MAX: u64 = 16;
/// The same for a power of a constant.
const CONSTANT_EXPONENT_MAX: u64 = 128;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Pace {
    /// No routine evaluates the points.
    Exact,
    /// A routine evaluates the points.
    Steps,
    /// A routine evaluates the points that have only words.
    Words,
    /// The same, but most of their time goes into functions that the routine calls.
    Calls,
    /// Sieves compute all primes and factors of those points.
    Sieved,
    /// A routine evaluates the points, and encloses their real terms.
    Balls,
    /// The points count primes along a line.
    Ranks,
}

impl Pace {
    pub(super) fn of(scan: &Scan) -> Self {
        let expressions = scan.expressions();
        let constants = scan.constants.len();
        let steps = || expressions.iter().flat_map(|expression| expression.steps());
        let is_sieved = |function: Function| function.row().is_sieved;
        let is_rank = |function| matches!(function, Function::PrimePi | Function::Prime);
        let has_exact_goal = matches!(scan.goal, Goal::Product | Goal::Last)
            || (scan.has_fractions && !scan.seeks_real_record());
        let tests = expressions.iter().flat_map(|expression| prime_tests(expression));
        let sieved = arguments(&expressions, is_sieved).chain(tests).collect::<Vec<_>>();
        let ranks = arguments(&expressions, is_rank).collect::<Vec<_>>();
        let is_linear = |term: &[PostfixStep]| degree(term, constants) <= 1;
        let has_linear_variables = steps().flat_map(bound_values).all(|value| is_linear(value.steps()));
        let are_linear = |arguments: &[&[PostfixStep]]| {
            has_linear_variables && !arguments.is_empty() && arguments.iter().copied().all(is_linear)
        };
        let has_short_sides = scan.box_sides.iter().all(|side| i64::try_from(*side.start()).is_ok());
        let are_all_sieved = sieved.is_empty() || (are_linear(&sieved) && has_short_sides);
        let has_slow_calls = !are_all_sieved || steps().any(is_slow_call);
        let may_be_long = expressions.iter().any(|expression| may_have_long_numbers(expression, constants));
        if are_linear(&ranks) && ranks.iter().all(|term| has_short_stride(term, constants)) && !may_be_long {
            Self::Ranks
        } else if has_exact_goal || !scan.is_ascending() || steps().any(has_no_routine) {
            Self::Exact
        } else if scan.has_real_terms() && !may_be_long {
            // The work of a loop or a call may be that of integers, which doubles do not speed up.
            if has_slow_calls || steps().any(is_loop) { Self::Steps } else { Self::Balls }
        } else if has_slow_calls {
            Self::Calls
        } else if sieved.len() > usize::from(scan.gate().is_some()) {
            Self::Sieved
        } else if may_be_long || !sieved.is_empty() {
            Self::Words
        } else {
            Self::Steps
        }
    }

    /// Returns the work that a task spends on the point of `trial`.
    pub(super) fn units(self, trial: &PointTrial) -> u64 {
        let spent = trial.spent_units;
        match self {
            _ if trial.fails_gate => 1,
            Self::Ranks => RANK_POINT_UNITS,
            Self::Sieved if trial.has_only_words => spent.div_ceil(SIEVE_SPEEDUP),
            Self::Calls if trial.has_only_words => spent.div_ceil(CALL_SPEEDUP),
            // A routine evaluates the filter even of a scan whose terms are exact.
            _ if trial.has_only_words && (self != Self::Exact || trial.value == Ok(PointValue::Filtered)) => {
                spent.div_ceil(ROUTINE_SPEEDUP)
            }
            Self::Steps => spent.div_ceil(WIDE_SPEEDUP),
            Self::Balls => spent.div_ceil(BALL_SPEEDUP),
            Self::Exact | Self::Words | Self::Calls | Self::Sieved => spent.saturating_add(EXACT_POINT_UNITS),
        }
    }
}

fn is_slow_call(step: &PostfixStep) -> bool {
    let PostfixStep::Call(function) = step else { return false };
    matches!(function.row().word_cost, WordCost::ModularPower | WordCost::Order)
}

fn is_loop(step: &PostfixStep) -> bool {
    matches!(step, PostfixStep::Form(form) if matches!(**form, Form::Reduce { .. } | Form::Iterate { .. }))
}

fn has_no_routine(step: &PostfixStep) -> bool {
    match step {
        PostfixStep::Call(function) if function.is_irrational() => !function.row().has_balls,
        PostfixStep::Form(form) if let Form::Reduce { reducer, .. } = &**form => {
            *reducer == Reducer::CountDistinct
        }
        _ => step.is_of_analysis(),
    }
}

/// Returns whether one of the expression's own steps may give a number that is too long for a routine.
fn may_have_long_numbers(expression: &Expression, constants: usize) -> bool {
    use Function::{Bernoulli, Binomial, Factorial, Fib, Partitions};
    let steps = expression.steps();
    steps.iter().enumerate().any(|(index, step)| match step {
        PostfixStep::Call(Factorial | Fib | Binomial | Partitions | Bernoulli) => true,
        PostfixStep::Binary(BinaryOperator::Power) => {
            let (before, exponent) = split_last_operand(&steps[..index]);
            let base = split_last_operand(before).1;
            let exponent_max =
                if degree(base, constants) == 0 { CONSTANT_EXPONENT_MAX } else { WIDE_EXPONENT_MAX };
            let is_sign = base == [PostfixStep::Integer(1), PostfixStep::Negate];
            !is_sign && !matches!(exponent, [PostfixStep::Integer(exponent)] if *exponent <= exponent_max)
        }
        _ => false,
    })
}

/// Returns whether each product in a linear term is constant, or has a small number as a factor.
fn has_short_stride(term: &[PostfixStep], constants: usize) -> bool {
    let is_product = |index: &usize| term[*index] == PostfixStep::Binary(BinaryOperator::Multiply);
    (0..term.len()).filter(is_product).all(|index| {
        let (before, right) = split_last_operand(&term[..index]);
        let factors = [split_last_operand(before).1, right];
        factors.iter().all(|factor| degree(factor, constants) == 0)
            || factors.iter().any(|factor| matches!(factor, [PostfixStep::Integer(..=RANK_FACTOR_MAX)]))
    })
}

/// Returns the first argument of each call of a function that is `wanted`.
fn arguments<'e>(
    expressions: &[&'e Expression],
    wanted: impl Fn(Function) -> bool + Copy,
) -> impl Iterator<Item = &'e [PostfixStep]> {
    expressions.iter().flat_map(move |expression| {
        let steps = expression.steps();
        steps.iter().enumerate().filter_map(move |(index, step)| match step {
            PostfixStep::Call(function) if wanted(*function) => {
                let up_to_first =
                    (1..function.arity()).fold(&steps[..index], |rest, _| split_last_operand(rest).0);
                Some(split_last_operand(up_to_first).1)
            }
            _ => None,
        })
    })
}

fn prime_tests(expression: &Expression) -> impl Iterator<Item = &[PostfixStep]> {
    expression.formulas().iter().filter_map(|formula| match formula {
        LogicFormula::IsPrime(term) => Some(expression.term(*term)),
        _ => None,
    })
}

/// Returns the values that a `let` or a call gives to its variables.
fn bound_values(step: &PostfixStep) -> &[Expression] {
    match step {
        PostfixStep::Form(form) => match &**form {
            Form::Let { value, .. } => std::slice::from_ref(value),
            Form::Apply { arguments, .. } => arguments,
            _ => &[],
        },
        _ => &[],
    }
}

/// Returns 0 for a term that is constant in the scan, 1 for one that is linear in its variables, and otherwise 2.
fn degree(steps: &[PostfixStep], constants: usize) -> u8 {
    let mut stack = Vec::new();
    for step in steps {
        let operands = stack.split_off(stack.len().saturating_sub(step.operands()));
        let highest = operands.iter().copied().max().unwrap_or(0);
        stack.push(match step {
            PostfixStep::Variable(slot) => u8::from(slot.0 as usize >= constants),
            PostfixStep::Form(_) => 2,
            PostfixStep::Negate | PostfixStep::Binary(BinaryOperator::Add | BinaryOperator::Subtract) => {
                highest
            }
            PostfixStep::Binary(BinaryOperator::Multiply) => operands.iter().sum::<u8>().min(2),
            _ => 2 * highest.min(1),
        });
    }
    stack.pop().unwrap_or(0)
}
