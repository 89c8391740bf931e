//! Decides whether the body of a range has a kernel in answer versions 1 to 3. That sets the length of their tasks
//! and the number of their engines, so nothing here may change.

use super::{BinaryOperator, Expression, Function, LogicFormula, PostfixStep};

/// The maximum number of arithmetic steps in a body.
const STEPS_MAX: usize = 256;
/// The maximum number of comparisons and connectives.
const FORMULAS_MAX: usize = 30;
/// The maximum stack depth of a term.
const DEPTH_MAX: usize = 8;

impl Expression {
    /// Returns whether this body has a kernel in answer versions 1 to 3. It may use integers below 2^127, the
    /// variable, `+ - * / // % ^`, unary minus, `abs`, `floor`, `ceil`, `gcd`, `powmod`, `is_prime`,
    /// comparisons, `and`, `or` and `not`, with at most 256 steps, 30 formulas and a stack depth of 8.
    #[must_use]
    pub fn has_kernel(&self) -> bool {
        let fits = !self.is_value() && self.steps().len() <= STEPS_MAX;
        fits && self.formulas().len() <= FORMULAS_MAX
            && self.formulas().iter().all(|formula| match formula {
                LogicFormula::Compare { left, right, .. } => {
                    is_supported(self.term(*left)) && is_supported(self.term(*right))
                }
                LogicFormula::IsPrime(term) => is_supported(self.term(*term)),
                LogicFormula::IsSquare(_)
                | LogicFormula::IsPower(_)
                | LogicFormula::Equivalent(..)
                | LogicFormula::Form(_) => false,
                LogicFormula::Not(_) | LogicFormula::And(..) | LogicFormula::Or(..) => true,
            })
    }
}

fn is_supported(steps: &[PostfixStep]) -> bool {
    let mut depth = 0_usize;
    for step in steps {
        let (is_allowed, popped) = match step {
            PostfixStep::Integer(_) | PostfixStep::Variable(_) => (true, 0),
            PostfixStep::Number(number) => (number.to_integer().is_some(), 0),
            PostfixStep::Constant(_) | PostfixStep::Form(_) => (false, 0),
            PostfixStep::Negate => (true, 1),
            PostfixStep::Binary(operator) => (is_supported_operator(*operator), 2),
            PostfixStep::Call(function) => (is_supported_function(*function), function.arity()),
        };
        depth = depth.saturating_sub(popped) + 1;
        if !is_allowed || depth > DEPTH_MAX {
            return false;
        }
    }
    true
}

fn is_supported_operator(operator: BinaryOperator) -> bool {
    match operator {
        BinaryOperator::Add
        | BinaryOperator::Subtract
        | BinaryOperator::Multiply
        | BinaryOperator::Divide
        | BinaryOperator::FloorDivide
        | BinaryOperator::Modulo
        | BinaryOperator::Power => true,
    }
}

fn is_supported_function(function: Function) -> bool {
    matches!(function, Function::Abs | Function::Floor | Function::Ceil | Function::Gcd | Function::PowMod)
}

#[cfg(test)]
mod tests {
    use crate::parse_body;

    #[test]
    fn integer_bodies_have_a_kernel_and_others_have_none() {
        for (body, has_kernel) in [
            ("n^5 % 30 == n % 30", true),
            ("n * (n + 1) / 2 >= 1e20 or not is_prime(n)", true),
            ("gcd(n, 6, 9) > 1 and powmod(2, n, 7) != 3 and abs(-n) // 2 < 5", true),
            ("factorial(n) > 0", false),
            ("n > 1.5", false),
            ("n < pi", false),
            ("n < 1e39", false),
            ("sqrt(n) < 5", false),
        ] {
            assert_eq!(parse_body(body, "n").expect("a body").has_kernel(), has_kernel, "{body}");
        }
    }

    #[test]
    fn bodies_that_are_long_or_deep_have_no_kernel() {
        let long = |terms: usize| format!("{} > 0", vec!["n"; terms].join(" + "));
        let wide = |claims: usize| vec!["n > 0"; claims].join(" and ");
        let deep = |levels: usize| format!("{}n{} > 0", "(n + ".repeat(levels), ")".repeat(levels));
        for (body, has_kernel) in [
            (long(128), true),
            (long(129), false),
            (wide(15), true),
            (wide(16), false),
            (deep(7), true),
            (deep(8), false),
        ] {
            assert_eq!(parse_body(&body, "n").expect("a body").has_kernel(), has_kernel, "{body}");
        }
    }
}
