//! Parses function calls: resolves the name, checks the number of arguments and emits the steps.

use crate::{
    ErrorKind, Function, LogicFormula, PostfixStep, Term,
    grammar::token::{Parsed, ParserInput, expected, fail, require, rest, take_token},
    grammar::{OperandKind, PrattOperand, any_expression, enter, leave},
};

/// A resolved function name.
pub(crate) struct Callee {
    name: &'static str,
    kind: CalleeKind,
}

enum CalleeKind {
    /// Takes exactly [`Function::arity`] arguments.
    Fixed(Function),
    /// Takes two or more arguments, folded from the left.
    Folded(Function),
    /// Calls the first function for one argument and the second for two.
    Either(Function, Function),
    /// Takes one argument and yields a boolean.
    IsPrime,
}

impl Callee {
    pub(crate) fn named(name: &str) -> Option<Self> {
        use Function as F;
        let function = match name {
            "is_prime" => return Some(Self { name: "is_prime", kind: CalleeKind::IsPrime }),
            "log" => return Some(Self { name: "log", kind: CalleeKind::Either(F::Log10, F::LogBase) }),
            "gcd" => return Some(Self { name: "gcd", kind: CalleeKind::Folded(F::Gcd) }),
            "lcm" => return Some(Self { name: "lcm", kind: CalleeKind::Folded(F::Lcm) }),
            "sqrt" => F::Sqrt,
            "root" => F::Root,
            "exp" => F::Exp,
            "ln" => F::Ln,
            "sin" => F::Sin,
            "cos" => F::Cos,
            "tan" => F::Tan,
            "asin" => F::Asin,
            "acos" => F::Acos,
            "atan" => F::Atan,
            "sinh" => F::Sinh,
            "cosh" => F::Cosh,
            "tanh" => F::Tanh,
            "abs" => F::Abs,
            "floor" => F::Floor,
            "ceil" => F::Ceil,
            "factorial" => F::Factorial,
            "binomial" => F::Binomial,
            "powmod" => F::PowMod,
            "fib" => F::Fib,
            "zeta" => F::Zeta,
            _ => return None,
        };
        Some(Self { name: function.name(), kind: CalleeKind::Fixed(function) })
    }
}

pub(crate) fn call(input: &mut ParserInput<'_>, callee: &Callee, start: usize) -> Parsed<PrattOperand> {
    if !rest(input).starts_with('(') {
        return expected(input, &format!("`(` after `{}`", callee.name));
    }
    enter(input)?;
    take_token(input, 1);
    let first = input.state.steps_len();
    let mut arguments = 0;
    loop {
        any_expression(input)?.number()?;
        arguments += 1;
        if let CalleeKind::Folded(function) = callee.kind
            && arguments > 1
        {
            input.state.steps.push(PostfixStep::Call(function));
        }
        if !rest(input).starts_with(',') {
            break;
        }
        take_token(input, 1);
    }
    require(input, ")", "an operator, `,` or `)`")?;
    leave(input);
    let span = start..input.state.token_end;
    let arity_error = |takes: &str| {
        let message = format!("`{}` takes {takes}, found {arguments}", callee.name);
        fail(ErrorKind::Syntax, span.clone(), message)
    };
    let is_prime = match callee.kind {
        CalleeKind::Fixed(function) if arguments == function.arity() => {
            input.state.steps.push(PostfixStep::Call(function));
            false
        }
        CalleeKind::Fixed(function) => {
            return arity_error(
                ["no argument", "one argument", "two arguments", "three arguments"][function.arity()],
            );
        }
        CalleeKind::Folded(_) if arguments >= 2 => false,
        CalleeKind::Folded(_) => return arity_error("two arguments or more"),
        CalleeKind::Either(one, two) if arguments <= 2 => {
            input.state.steps.push(PostfixStep::Call(if arguments == 1 { one } else { two }));
            false
        }
        CalleeKind::Either(..) => return arity_error("one argument or two"),
        CalleeKind::IsPrime if arguments == 1 => true,
        CalleeKind::IsPrime => return arity_error("one argument"),
    };
    let term = Term { first, end: input.state.steps_len() };
    let kind = if is_prime {
        OperandKind::Boolean { formula: input.state.push_formula(LogicFormula::IsPrime(term)), tail: None }
    } else {
        OperandKind::Number(term)
    };
    Ok(PrattOperand { kind, start: span.start, end: span.end })
}
