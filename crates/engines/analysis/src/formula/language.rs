//! Writes the operators and functions of the language as operations of a formula. The identities for the inverse
//! functions hold for principal values, also on the branch cuts.

use expression::{BinaryOperator, Comparison, Function, NamedConstant};
use job::expressions::{RefusalKind, Words};
use rug::Rational;

use super::{Builder, Op, Term};
use crate::{
    choices::BesselMethod,
    host::{Result, refused},
    special::{Special, confluent::Kind},
};

impl Builder {
    /// Returns a term that is complex by its form, even if `im` is zero.
    pub fn complex(&mut self, re: Term, im: Term) -> Term {
        let imaginary = self.times_i(im);
        self.add(re, imaginary)
    }

    pub fn negate(&mut self, term: Term) -> Term {
        self.apply(Op::Negate, &[term])
    }

    /// # Errors
    /// If the operator takes no complex operand.
    pub fn binary(&mut self, operator: BinaryOperator, left: Term, right: Term) -> Result<Term> {
        Ok(match operator {
            BinaryOperator::Add => self.add(left, right),
            BinaryOperator::Subtract => self.subtract(left, right),
            BinaryOperator::Multiply => self.multiply(left, right),
            BinaryOperator::Divide => self.divide(left, right),
            BinaryOperator::Power => self.power(left, right),
            BinaryOperator::FloorDivide | BinaryOperator::Modulo => {
                self.check_real(operator.symbol(), &[left, right])?;
                let quotient = self.divide(left, right);
                let floor = self.apply(Op::Floor, &[quotient]);
                if operator == BinaryOperator::FloorDivide {
                    return Ok(floor);
                }
                let multiple = self.multiply(right, floor);
                self.subtract(left, multiple)
            }
        })
    }

    /// Returns a truth, which is 1 or 0.
    ///
    /// # Errors
    /// If complex terms are ordered.
    pub fn compare(&mut self, comparison: Comparison, left: Term, right: Term) -> Result<Term> {
        let mut difference = self.subtract(left, right);
        if !self.is_real(difference) {
            if !matches!(comparison, Comparison::Equal | Comparison::NotEqual) {
                return Err(refused(RefusalKind::Type, Words::ComplexOrder));
            }
            difference = self.abs(difference);
        }
        Ok(self.apply(Op::Step(comparison), &[difference]))
    }

    /// `condition` is a truth.
    pub fn select(&mut self, condition: Term, then: Term, otherwise: Term) -> Term {
        self.apply(Op::Select, &[condition, then, otherwise])
    }

    /// `operands` are `upper` upper parameters, the lower parameters, and the argument.
    pub fn hypergeometric(&mut self, upper: usize, operands: &[Term]) -> Term {
        self.apply(Op::Special(Special::Hypergeometric(upper)), operands)
    }

    /// `arguments` has the function's arity. The degree of a root is positive.
    ///
    /// # Errors
    /// If the function does not take arguments of these forms.
    pub fn call(&mut self, function: Function, arguments: &[Term]) -> Result<Term> {
        use Function as F;
        let x = arguments[0];
        let one = self.exact(1);
        let two = self.exact(2);
        Ok(match function {
            F::Sqrt => self.apply(Op::Sqrt, arguments),
            F::Exp => self.apply(Op::Exp, arguments),
            F::Ln => self.apply(Op::Ln, arguments),
            F::Sin => self.apply(Op::Sin, arguments),
            F::Cos => self.apply(Op::Cos, arguments),
            F::Atan => self.apply(Op::Atan, arguments),
            F::Root => self.root(x, arguments[1])?,
            F::Log10 | F::LogBase => {
                let base = arguments.get(1).copied().unwrap_or_else(|| self.exact(10));
                let is_real = self.is_real(x) && self.is_real(base);
                let [above, below] = [x, base].map(|term| self.node(Op::Ln, &[term], is_real));
                self.divide(above, below)
            }
            F::Tan => {
                let [sin, cos] = [Op::Sin, Op::Cos].map(|op| self.apply(op, arguments));
                self.divide(sin, cos)
            }
            F::Asin => self.asin(x),
            F::Acos if x == one && self.methods.knows_special_values => self.exact(0),
            F::Acos => {
                let pi = self.constant(NamedConstant::Pi);
                let right_angle = self.divide(pi, two);
                let asin = self.asin(x);
                self.subtract(right_angle, asin)
            }
            F::Sinh | F::Cosh => {
                let both = [x, self.negate(x)].map(|term| self.apply(Op::Exp, &[term]));
                let twice = self.apply(if function == F::Sinh { Op::Subtract } else { Op::Add }, &both);
                self.divide(twice, two)
            }
            F::Tanh => {
                let double = self.multiply(two, x);
                let growth = self.apply(Op::Exp, &[double]);
                let divisor = self.add(growth, one);
                let gap = self.divide(two, divisor);
                self.subtract(one, gap)
            }
            F::Asinh => {
                let square = self.multiply(x, x);
                let radicand = self.add(square, one);
                let root = self.apply(Op::Sqrt, &[radicand]);
                let sum = self.add(x, root);
                self.apply(Op::Ln, &[sum])
            }
            F::Re | F::Conj if self.is_real(x) => x,
            F::Re => self.node(Op::Re, arguments, true),
            F::Im => self.imaginary_part(x),
            F::Conj => self.apply(Op::Conj, arguments),
            F::Abs => self.abs_of_gammas(x, 0).unwrap_or_else(|| self.abs(x)),
            F::Gamma => self.special(Special::Gamma, arguments),
            F::Digamma => self.special(Special::Digamma, arguments),
            F::Zeta => self.special(Special::Zeta, &[x, one]),
            F::HurwitzZeta => self.special(Special::Zeta, arguments),
            F::Binomial if self.is_general_binomial(arguments) => self.special(Special::Binomial, arguments),
            F::DedekindEta => self.special(Special::Eta, arguments),
            F::JacobiTheta => {
                let index = (1..=4_u8).find(|index| self.exact_value(x).is_some_and(|value| value == index));
                let index = index.ok_or_else(|| refused(RefusalKind::Undefined, Words::ThetaIndex))?;
                self.special(Special::Theta(index), &arguments[1..])
            }
            F::Erf if self.methods.takes_general_arguments && !self.is_real(x) => {
                self.confluent(Kind::Erf, arguments)
            }
            F::BesselJ if self.methods.bessel == BesselMethod::Series => {
                self.bessel_by_series(x, arguments[1])?
            }
            F::BesselJ => self.confluent(Kind::BesselJ, arguments),
            F::Library(function) => self.library_call(function.row(), arguments)?,
            _ => self.real_call(function, arguments)?,
        })
    }

    fn real_call(&mut self, function: Function, arguments: &[Term]) -> Result<Term> {
        use Function as F;
        self.check_real(function.name(), arguments)?;
        let x = arguments[0];
        Ok(match function {
            F::Floor => self.apply(Op::Floor, arguments),
            F::Min => self.apply(Op::Min, arguments),
            F::Ceil => self.mirrored(Op::Floor, arguments),
            F::Max => self.mirrored(Op::Min, arguments),
            F::Round => {
                let half = self.exact((1, 2));
                let shifted = self.add(x, half);
                self.apply(Op::Floor, &[shifted])
            }
            F::Erf => self.apply(Op::Erf, arguments),
            F::EllipticK => self.special(Special::EllipticK, arguments),
            F::EllipticE => self.special(Special::EllipticE, arguments),
            F::CarlsonRf => self.special(Special::CarlsonRf, arguments),
            F::CarlsonRd => self.special(Special::CarlsonRj, &[arguments, &arguments[2..]].concat()),
            F::CarlsonRj => self.special(Special::CarlsonRj, arguments),
            F::Agm | F::Li => {
                return Err(refused(RefusalKind::Type, Words::VariableArgument.of([function.name().into()])));
            }
            _ => self.apply(Op::OfIntegers(function), arguments),
        })
    }

    pub(super) fn check_real(&self, name: &str, terms: &[Term]) -> Result<()> {
        if terms.iter().all(|term| self.is_real(*term)) {
            return Ok(());
        }
        let words = match name {
            _ if !self.methods.admits_complex_extensions => Words::NeedsReal,
            "li" | "agm" | "elliptic_k" | "elliptic_e" | "carlson_rf" | "carlson_rd" | "carlson_rj" => {
                Words::OnlyOfReals
            }
            "factorial" => Words::OnlyIntegerFactorials,
            "fib" | "bernoulli" => Words::OnlyOfIntegers,
            _ => Words::NeedsReal,
        };
        Err(refused(RefusalKind::Type, words.of([name.into()])))
    }

    pub(super) fn special(&mut self, special: Special, operands: &[Term]) -> Term {
        self.apply(Op::Special(special), operands)
    }

    pub(crate) fn add(&mut self, left: Term, right: Term) -> Term {
        self.apply(Op::Add, &[left, right])
    }

    pub(crate) fn subtract(&mut self, left: Term, right: Term) -> Term {
        self.apply(Op::Subtract, &[left, right])
    }

    pub(crate) fn multiply(&mut self, left: Term, right: Term) -> Term {
        // A fraction of an integer is divided last, so that a whole result is exact.
        for (factor, term) in [(left, right), (right, left)] {
            if let Some(fraction) = self.exact_value(factor).filter(|value| !value.is_integer())
                && self.nodes[term.0].is_integer
            {
                let (numerator, denominator) = fraction.clone().into_numer_denom();
                let [numerator, denominator] = [numerator, denominator].map(|part| self.exact(part));
                let multiple = self.multiply(numerator, term);
                return self.divide(multiple, denominator);
            }
        }
        self.apply(Op::Multiply, &[left, right])
    }

    pub(super) fn divide(&mut self, left: Term, right: Term) -> Term {
        self.apply(Op::Divide, &[left, right])
    }

    pub(super) fn power(&mut self, base: Term, exponent: Term) -> Term {
        if let Some(value) = self.exact_value(exponent)
            && let Some(numerator) = value.numer().to_i32()
            && let Some(denominator @ (1 | 2 | 4)) = value.denom().to_u32()
        {
            let root = (0..denominator.ilog2()).fold(base, |root, _| self.apply(Op::Sqrt, &[root]));
            return self.apply(Op::IntegerPower(numerator), &[root]);
        }
        let node = &self.nodes[base.0];
        if node.op == Op::Constant(NamedConstant::E) {
            self.apply(Op::Exp, &[exponent])
        } else if node.varies || !self.nodes[exponent.0].varies {
            self.apply(Op::Power, &[base, exponent])
        } else {
            let logarithm = self.node(Op::Ln, &[base], self.is_real(base) && self.is_real(exponent));
            self.apply(Op::Power, &[base, exponent, logarithm])
        }
    }

    fn root(&mut self, x: Term, degree: Term) -> Result<Term> {
        let refusal = || refused(RefusalKind::Type, Words::VariableArgument.of(["root".into()]));
        let degree = self.exact_value(degree).filter(|degree| **degree > 0).ok_or_else(refusal)?.clone();
        let exponent = self.exact(Rational::from(degree.recip_ref()));
        if degree.numer().is_even() || !self.is_real(x) {
            return Ok(self.power(x, exponent));
        }
        let size = self.abs(x);
        let root = self.power(size, exponent);
        let negated = self.negate(root);
        let is_negative = self.apply(Op::Step(Comparison::Less), &[x]);
        Ok(self.select(is_negative, negated, root))
    }

    /// Returns 2 atan(x / (1 + sqrt(1 - x^2))).
    fn asin(&mut self, x: Term) -> Term {
        let one = self.exact(1);
        let two = self.exact(2);
        let square = self.multiply(x, x);
        let radicand = self.subtract(one, square);
        let root = self.apply(Op::Sqrt, &[radicand]);
        let divisor = self.add(one, root);
        let tangent = self.divide(x, divisor);
        let half = self.apply(Op::Atan, &[tangent]);
        self.multiply(two, half)
    }

    fn times_i(&mut self, term: Term) -> Term {
        let unit = self.constant(NamedConstant::ImaginaryUnit);
        self.multiply(term, unit)
    }

    fn imaginary_part(&mut self, term: Term) -> Term {
        let turned = self.times_i(term);
        let negated = self.node(Op::Re, &[turned], true);
        self.negate(negated)
    }

    pub(super) fn abs(&mut self, term: Term) -> Term {
        if self.is_real(term) {
            return self.apply(Op::Abs, &[term]);
        }
        let parts = [self.node(Op::Re, &[term], true), self.imaginary_part(term)];
        let squares = parts.map(|part| self.multiply(part, part));
        let norm = self.apply(Op::Add, &squares);
        self.apply(Op::Sqrt, &[norm])
    }

    /// Returns -op(-operands).
    pub(super) fn mirrored(&mut self, op: Op, operands: &[Term]) -> Term {
        let negated: Vec<_> = operands.iter().map(|operand| self.negate(*operand)).collect();
        let value = self.apply(op, &negated);
        self.negate(value)
    }

    /// Returns a sign and the size of an integer order that may be negative. J(-n) is (-1)^n J(n), and Y is alike.
    pub(super) fn reflected_order(&mut self, order: Term) -> Option<(Term, Term)> {
        if !self.nodes[order.0].is_integer || self.exact_value(order).is_some_and(|order| *order >= 0) {
            return None;
        }
        let [zero, minus_one] = [0, -1].map(|number| self.exact(number));
        let turns = self.apply(Op::Min, &[order, zero]);
        Some((self.power(minus_one, turns), self.abs(order)))
    }
}
