//! Defines the library: the functions that need only their row, because a formula or a [`Primitive`] defines them.
//!
//! A formula has operators, constants, and calls of functions that are not further down in the table. It gives the
//! principal value, also on a branch cut. For real arguments it must stay real wherever the function does.

use std::fmt;

use super::row::{
    FunctionRow, Gives, Takes,
    Topic::{self, Special, Trigonometry},
    row,
};
use crate::Dialect::{self, Ninth};

const ROWS: &[Row] = &[
    Row::formula("cot", 1, Ninth, "cos(x) / sin(x)")
        .help(Trigonometry, 4, "cot(x)", "The cotangent.")
        .example("cot(1)", "0.64209261…"),
    Row::formula("sec", 1, Ninth, "1 / cos(x)")
        .help(Trigonometry, 5, "sec(x)", "The secant.")
        .example("sec(1)", "1.85081571…"),
    Row::formula("csc", 1, Ninth, "1 / sin(x)")
        .help(Trigonometry, 6, "csc(x)", "The cosecant.")
        .example("csc(1)", "1.18839510…"),
    Row::formula("coth", 1, Ninth, "1 + 2 / (exp(2*x) - 1)")
        .help(Trigonometry, 17, "coth(x)", "The hyperbolic cotangent.")
        .example("coth(1)", "1.31303528…"),
    Row::formula("sech", 1, Ninth, "1 / cosh(x)")
        .help(Trigonometry, 18, "sech(x)", "The hyperbolic secant.")
        .example("sech(1)", "0.64805427…"),
    Row::formula("csch", 1, Ninth, "1 / sinh(x)")
        .help(Trigonometry, 19, "csch(x)", "The hyperbolic cosecant.")
        .example("csch(1)", "0.85091812…"),
    Row::formula("acot", 1, Ninth, "atan(1/x)")
        .at_zero("pi/2")
        .help(Trigonometry, 11, "acot(x)", "The inverse cotangent: atan(1/x), and pi/2 at 0.")
        .example("acot(-1)", "-0.78539816…"),
    Row::formula("asec", 1, Ninth, "acos(1/x)")
        .help(Trigonometry, 12, "asec(x)", "The inverse secant: acos(1/x).")
        .example("asec(2)", "1.04719755…"),
    Row::formula("acsc", 1, Ninth, "asin(1/x)")
        .help(Trigonometry, 13, "acsc(x)", "The inverse cosecant: asin(1/x).")
        .example("acsc(2)", "0.52359877…"),
    Row::formula("acosh", 1, Ninth, "ln(x + sqrt(x + 1) * sqrt(x - 1))")
        .help(Trigonometry, 21, "acosh(x)", "The inverse hyperbolic cosine.")
        .example("acosh(2)", "1.31695789…"),
    Row::formula("atanh", 1, Ninth, "(ln(1 + x) - ln(1 - x)) / 2")
        .help(Trigonometry, 22, "atanh(x)", "The inverse hyperbolic tangent.")
        .example("atanh(1/2)", "0.54930614…"),
    Row::formula("acoth", 1, Ninth, "atanh(1/x)")
        .at_zero("ln(x - 1) / 2")
        .help(Trigonometry, 23, "acoth(x)", "The inverse hyperbolic cotangent: atanh(1/x).")
        .example("acoth(2)", "0.54930614…"),
    Row::formula("asech", 1, Ninth, "acosh(1/x)")
        .help(Trigonometry, 24, "asech(x)", "The inverse hyperbolic secant: acosh(1/x).")
        .example("asech(1/2)", "1.31695789…"),
    Row::formula("acsch", 1, Ninth, "asinh(1/x)")
        .help(Trigonometry, 25, "acsch(x)", "The inverse hyperbolic cosecant: asinh(1/x).")
        .example("acsch(2)", "0.48121182…"),
    Row::formula("beta", 2, Ninth, "gamma(x) * gamma(y) / gamma(x + y)")
        .help(Special, 4, "beta(a, b)", "Euler's beta function.")
        .example("beta(2, 3)", "1/12"),
    Row::formula("polygamma", 2, Ninth, "-(-1)^x * gamma(x + 1) * zeta(x + 1, y)")
        .at_zero("digamma(y)")
        .of_natural_x()
        .help(Special, 3, "polygamma(n, x)", "The n-th derivative of the digamma function.")
        .example("polygamma(1, 1)", "1.64493406…"),
    Row::primitive("sinc", 1, Ninth, Primitive::Sinc)
        .help(Trigonometry, 7, "sinc(x)", "sin(x)/x, and 1 at 0. It lacks the factor pi of NumPy and MATLAB.")
        .example("sinc(1)", "0.84147098…"),
    Row::primitive("erfc", 1, Ninth, Primitive::Erfc)
        .help(Special, 8, "erfc(x)", "The complementary error function, 1 - erf(x).")
        .example("erfc(1)", "0.15729920…"),
    Row::primitive("si", 1, Ninth, Primitive::Si)
        .help(Special, 9, "si(x)", "The sine integral.")
        .example("si(pi)", "1.85193705…"),
    Row::primitive("ci", 1, Ninth, Primitive::Ci)
        .help(Special, 10, "ci(x)", "The cosine integral.")
        .example("ci(1)", "0.33740392…"),
    Row::primitive("ei", 1, Ninth, Primitive::Ei)
        .help(Special, 11, "ei(x)", "The exponential integral.")
        .example("ei(1)", "1.89511781…"),
    Row::primitive("bessel_i", 2, Ninth, Primitive::BesselI)
        .help(Special, 15, "bessel_i(order, x)", "The modified Bessel function of the first kind.")
        .example("bessel_i(0, 1)", "1.26606587…"),
    Row::primitive("bessel_k", 2, Ninth, Primitive::BesselK)
        .help(Special, 16, "bessel_k(order, x)", "The modified Bessel function of the second kind.")
        .example("bessel_k(0, 1)", "0.42102443…"),
    Row::primitive("bessel_y", 2, Ninth, Primitive::BesselY)
        .help(Special, 14, "bessel_y(order, x)", "Bessel's function of the second kind.")
        .example("bessel_y(0, 1)", "0.08825696…"),
    Row::primitive("struve_h", 2, Ninth, Primitive::StruveH)
        .help(Special, 17, "struve_h(order, x)", "Struve's function.")
        .example("struve_h(0, 1)", "0.56865662…"),
    Row::primitive("polylog", 2, Ninth, Primitive::Polylog)
        .help(Special, 6, "polylog(s, z)", "The polylogarithm. The order 2 gives the dilogarithm.")
        .example("polylog(2, 1/2)", "0.58224052…"),
];

/// A function of the library.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct LibraryFunction(pub(super) u8);

impl LibraryFunction {
    pub(super) const COUNT: usize = ROWS.len();

    #[must_use]
    pub fn row(self) -> &'static Row {
        &ROWS[usize::from(self.0)]
    }
}

impl fmt::Debug for LibraryFunction {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.row().function.name)
    }
}

#[derive(Debug)]
pub struct Row {
    pub function: FunctionRow,
    /// The parameters are x, or x and y.
    pub meaning: Meaning,
    /// The formula that applies instead where x is 0.
    pub at_zero: Option<&'static str>,
    /// Whether the meaning holds only if x is an integer from 0 on. It must have no real value at any other real x.
    pub needs_natural_x: bool,
}

#[derive(Debug, Clone, Copy)]
pub enum Meaning {
    Formula(&'static str),
    Primitive(Primitive),
}

/// A function that has a method of its own, because a formula would cancel, or would miss some of its arguments.
#[derive(Debug, Clone, Copy)]
pub enum Primitive {
    Sinc,
    Erfc,
    Si,
    Ci,
    Ei,
    BesselI,
    BesselK,
    BesselY,
    StruveH,
    Polylog,
}

impl Row {
    const fn new(name: &'static str, arity: usize, since: Dialect, meaning: Meaning) -> Self {
        let function = row(name, arity, since, Takes::Numbers, Gives::Real);
        Self { function, meaning, at_zero: None, needs_natural_x: false }
    }

    const fn formula(name: &'static str, arity: usize, since: Dialect, text: &'static str) -> Self {
        Self::new(name, arity, since, Meaning::Formula(text))
    }

    const fn primitive(name: &'static str, arity: usize, since: Dialect, primitive: Primitive) -> Self {
        Self::new(name, arity, since, Meaning::Primitive(primitive))
    }

    const fn at_zero(self, text: &'static str) -> Self {
        Self { at_zero: Some(text), ..self }
    }

    const fn of_natural_x(self) -> Self {
        Self { needs_natural_x: true, ..self }
    }

    const fn help(self, topic: Topic, place: u8, usage: &'static str, meaning: &'static str) -> Self {
        Self { function: self.function.help(topic, place, usage, meaning), ..self }
    }

    const fn example(self, example: &'static str, answer: &'static str) -> Self {
        Self { function: self.function.example(example, answer), ..self }
    }
}
