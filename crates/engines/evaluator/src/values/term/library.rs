//! Applies the functions of the [library](expression::library), and recognises their exact values.

use analysis::Problem;
use expression::{
    BinaryOperator::{Add, Divide, Multiply},
    Function,
};

use super::{Arithmetic, Lifting, complex::exact_real};
use crate::{
    budget::work::EvalStop,
    reals::enclosed::{EnclosureResult, PRECISION_BITS_FIRST, enclose},
    values::value::{ComplexValue, StackValue, TermValue},
};

/// `beta` is computed exactly only if that takes at most this many factors.
const BETA_FACTORS_MAX: u32 = 2_000;

impl Arithmetic<'_> {
    /// `bessel_j` is not in the library, but is evaluated like the other Bessel functions there.
    pub(super) fn is_like_library(&self, function: Function) -> bool {
        matches!(function, Function::Library(_))
            || (function == Function::BesselJ && self.rules.choices.has_library_bessel_j)
    }

    pub(super) fn library_call(
        &mut self,
        function: Function,
        arguments: Vec<TermValue>,
    ) -> Result<StackValue, EvalStop> {
        if let ("beta", [a, b]) = (function.name(), &arguments[..])
            && let Some(value) = self.exact_beta(a, b)?
        {
            return Ok(if a.is_complex() || b.is_complex() {
                value.into_term().into_parts().into()
            } else {
                value
            });
        }
        let may_be_exact =
            arguments.last().is_some_and(|x| x.is_zero() || x.exact().is_some_and(|x| *x == 1));
        let mut lifting = Lifting::new(self);
        let terms: Vec<_> =
            arguments.into_iter().map(|argument| lifting.lift(self, argument)).collect::<Result<_, _>>()?;
        let term = lifting.builder.call(function, &terms)?;
        let problem = Problem::call(&mut lifting.builder, function, term);
        Ok(match lifting.finish(self, problem, term)?.into_term() {
            value if !may_be_exact => value.into(),
            TermValue::Complex(parts) => {
                ComplexValue { re: self.exact_if_single(parts.re)?, im: self.exact_if_single(parts.im)? }
                    .into()
            }
            value => self.exact_if_single(value)?.into(),
        })
    }

    /// Makes a real value exact if its first enclosure is a single point.
    fn exact_if_single(&mut self, value: TermValue) -> Result<TermValue, EvalStop> {
        if let TermValue::Enclosed(term) = &value
            && let EnclosureResult::Within(interval) = enclose(&mut self.work, term, PRECISION_BITS_FIRST)?
            && interval.low == interval.high
            && let Some(exact) = interval.low.to_rational()
        {
            return Ok(TermValue::Exact(exact));
        }
        Ok(value)
    }

    /// For a positive integer n, beta(x, n) is (n - 1)! over x (x + 1) … (x + n - 1). Where only gamma(a + b) has a pole,
    /// the value is 0.
    fn exact_beta(&mut self, a: &TermValue, b: &TermValue) -> Result<Option<StackValue>, EvalStop> {
        if !a.is_exact() || !b.is_exact() {
            return Ok(None);
        }
        let sum = self.operator(Add, a.clone().into(), b.clone().into())?.into_term();
        let integer = |x| exact_real(x).filter(|x| x.is_integer());
        let is_pole = |x| integer(x).is_some_and(|x| *x <= 0);
        let is_sum_pole = is_pole(&sum);
        if is_sum_pole && integer(a).is_none() {
            return Ok(Some(StackValue::Word(0)));
        }
        let count = |n| integer(n)?.numer().to_u32().filter(|count| (1..=BETA_FACTORS_MAX).contains(count));
        let shortest = [(a, b), (b, a)]
            .into_iter()
            .filter_map(|(n, x)| Some((count(n)?, x)))
            .min_by_key(|(count, _)| *count);
        let Some((count, x)) = shortest.filter(|(_, x)| !is_pole(x) || is_sum_pole) else { return Ok(None) };
        let mut value = StackValue::Word(1);
        for k in 0..count {
            let divisor = self.operator(Add, x.clone().into(), StackValue::Word(k.into()))?;
            let factor = self.operator(Divide, StackValue::Word(k.max(1).into()), divisor)?;
            value = self.operator(Multiply, value, factor)?;
        }
        Ok(Some(value))
    }
}
