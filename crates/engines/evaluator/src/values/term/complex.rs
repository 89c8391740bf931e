//! Applies operators and functions to complex values, and the special functions of the crate `analysis` to any values.
//!
//! Arithmetic works on the real and imaginary parts, so a result is exact if the parts of its operands are.

use expression::{
    BinaryOperator::{self, Add, Divide, Multiply, Power, Subtract},
    Function,
};
use job::expressions::{RefusalKind, Words};
use rug::{Integer, Rational};

use super::Arithmetic;
use crate::{
    budget::work::{EvalStop, malformed, needs_real, non_integer, refuse},
    values::{
        exact_function::{self, root_degree},
        value::{ComplexValue, StackValue, TermValue},
    },
};

/// Covers the allocations of an operation on one part.
const PART_UNITS: u64 = 150;

fn number(value: impl Into<Rational>) -> TermValue {
    TermValue::Exact(value.into())
}

/// Returns the value if it is exact and real, or complex with an exact real part and the imaginary part 0.
pub(super) fn exact_real(value: &TermValue) -> Option<&Rational> {
    match value {
        TermValue::Complex(parts) => parts.re.exact().filter(|_| parts.im.is_zero()),
        _ => value.exact(),
    }
}

impl Arithmetic<'_> {
    fn of_parts(
        &mut self,
        operator: BinaryOperator,
        left: TermValue,
        right: TermValue,
    ) -> Result<TermValue, EvalStop> {
        self.work.charge(PART_UNITS)?;
        Ok(self.operator(operator, left.into(), right.into())?.into_term())
    }

    /// Returns the same value in a form that is cheap to copy.
    fn shared(&mut self, value: TermValue) -> Result<TermValue, EvalStop> {
        value.map_enclosed(&mut |term| self.sharing.share(&mut self.work, term))
    }

    /// Like `shared`, and refuses a value that is not defined.
    pub(crate) fn bound(&mut self, value: TermValue) -> Result<TermValue, EvalStop> {
        value.map_enclosed(&mut |term| self.sharing.bind(&mut self.work, term))
    }

    /// Applies `operator` to operands of which at least one is complex.
    pub(super) fn complex_binary(
        &mut self,
        operator: BinaryOperator,
        left: TermValue,
        right: TermValue,
    ) -> Result<StackValue, EvalStop> {
        let parts = match operator {
            Add | Subtract => {
                let left = left.into_parts();
                let right = right.into_parts();
                ComplexValue {
                    re: self.of_parts(operator, left.re, right.re)?,
                    im: self.of_parts(operator, left.im, right.im)?,
                }
            }
            Divide if right.is_zero() => {
                return Err(refuse(
                    RefusalKind::Undefined,
                    Words::NotDefined.of([Words::DivisionByZero.into()]),
                ));
            }
            Multiply | Divide if !right.is_complex() => {
                let ComplexValue { re, im } = left.into_parts();
                let right = self.shared(right)?;
                ComplexValue {
                    re: self.of_parts(operator, re, right.clone())?,
                    im: self.of_parts(operator, im, right)?,
                }
            }
            Multiply if !left.is_complex() => return self.complex_binary(Multiply, right, left),
            Multiply => {
                let left = self.shared(left)?.into_parts();
                let right = self.shared(right)?.into_parts();
                let reals = self.of_parts(Multiply, left.re.clone(), right.re.clone())?;
                let imaginaries = self.of_parts(Multiply, left.im.clone(), right.im.clone())?;
                let outer = self.of_parts(Multiply, left.re, right.im)?;
                let inner = self.of_parts(Multiply, left.im, right.re)?;
                ComplexValue {
                    re: self.of_parts(Subtract, reals, imaginaries)?,
                    im: self.of_parts(Add, outer, inner)?,
                }
            }
            Divide => {
                let right = self.shared(right)?;
                let norm = self.norm(right.clone().into_parts())?;
                let product = self.of_parts(Multiply, left, right.conjugate())?;
                return self.complex_binary(Divide, product, norm);
            }
            Power => return self.complex_power(left, right),
            BinaryOperator::FloorDivide | BinaryOperator::Modulo => {
                return Err(needs_real(operator.symbol()));
            }
        };
        Ok(parts.into())
    }

    fn norm(&mut self, parts: ComplexValue) -> Result<TermValue, EvalStop> {
        let re = self.of_parts(Power, parts.re, number(2))?;
        let im = self.of_parts(Power, parts.im, number(2))?;
        self.of_parts(Add, re, im)
    }

    fn real_root(&mut self, value: TermValue) -> Result<TermValue, EvalStop> {
        Ok(self.call(Function::Sqrt, vec![value.into()])?.into_term())
    }

    fn complex_power(&mut self, base: TermValue, exponent: TermValue) -> Result<StackValue, EvalStop> {
        if let Some(fraction) = exact_real(&exponent).filter(|_| base.is_exact()) {
            let parts = base.clone().into_parts();
            if fraction.is_integer() {
                return self.exact_power(parts, fraction.numer());
            }
            if *fraction.denom() == 2
                && let Some(root) = self.exact_root(parts)?
            {
                return self.exact_power(root, fraction.numer());
            }
            if let Some(real) = exact_real(&base).filter(|real| **real >= 0) {
                return Ok(self.of_parts(Power, number(real), number(fraction))?.into_parts().into());
            }
        }
        self.analytic(vec![base, exponent], |builder, terms| builder.binary(Power, terms[0], terms[1]))
    }

    fn exact_power(&mut self, base: ComplexValue, exponent: &Integer) -> Result<StackValue, EvalStop> {
        let mut base = TermValue::Complex(Box::new(base));
        if *exponent < 0 {
            base = self.of_parts(Divide, number(1), base)?;
        }
        let mut power = number(1);
        for bit in (0..exponent.significant_bits()).rev() {
            power = self.of_parts(Multiply, power.clone(), power)?;
            if exponent.as_abs().get_bit(bit) {
                power = self.of_parts(Multiply, power, base.clone())?;
            }
        }
        Ok(power.into_parts().into())
    }

    /// Returns the principal square root of an exact value, if that is exact.
    fn exact_root(&mut self, value: ComplexValue) -> Result<Option<ComplexValue>, EvalStop> {
        let norm = self.norm(value.clone())?;
        let modulus = self.real_root(norm)?;
        if !modulus.is_exact() {
            return Ok(None);
        }
        let is_below = value.im.exact().is_some_and(|im| *im < 0);
        let mut part = |operator, re| {
            let twice = self.of_parts(operator, modulus.clone(), re)?;
            let square = self.of_parts(Divide, twice, number(2))?;
            self.real_root(square)
        };
        let re = part(Add, value.re.clone())?;
        let im = part(Subtract, value.re)?;
        Ok((re.is_exact() && im.is_exact())
            .then(|| ComplexValue { re, im: if is_below { im.negated() } else { im } }))
    }

    pub(super) fn complex_call(
        &mut self,
        function: Function,
        mut arguments: Vec<TermValue>,
    ) -> Result<StackValue, EvalStop> {
        let mut last = || arguments.pop().ok_or_else(malformed);
        match function {
            // The part that is left out must be defined too.
            Function::Re => Ok(self.bound(last()?)?.into_parts().re.into()),
            Function::Im => Ok(self.bound(last()?)?.into_parts().im.into()),
            Function::Conj => Ok(last()?.conjugate().into()),
            Function::Abs => {
                let norm = self.norm(last()?.into_parts())?;
                Ok(self.real_root(norm)?.into())
            }
            Function::Sqrt => self.complex_power(last()?, number((1, 2))),
            Function::Root => {
                let degree = root_degree(last()?.exact().ok_or_else(|| non_integer("root", None))?)?;
                self.complex_power(last()?, number((1, degree)))
            }
            _ => {
                let reals: Option<Vec<_>> =
                    arguments.iter().map(|argument| exact_real(argument).cloned()).collect();
                let enclosed = self.analytic(arguments, |builder, terms| builder.call(function, terms))?;
                let Some(reals) = reals.filter(|_| !function.row().is_analytic) else { return Ok(enclosed) };
                let exact = self.work.attempt(2, |work| exact_function::call(work, function, &reals))?;
                Ok(exact.flatten().map_or(enclosed, |exact| number(exact).into_parts().into()))
            }
        }
    }
}
