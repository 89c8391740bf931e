//! Narrows products in which the growth of a confluent function cancels, as in exp(-x) I(x) or I(x) K(x).
//!
//! A node is written as the exponential of a polynomial in the variable, times a function within a rectangle. A product
//! adds the polynomials before it takes their range.

use super::Values;
use crate::{
    formula::{Formula, Node, Op},
    host::{Host, Result, tried},
    numbers::Complex,
    special::Special,
};

const TERMS_MAX: usize = 5;

/// The coefficients of the powers of the variable's distance from the centre. There is at least one.
#[derive(Clone)]
struct Polynomial(Vec<Complex>);

impl Polynomial {
    fn scaled(&self, factor: &Complex) -> Self {
        Self(self.0.iter().map(|term| term * factor).collect())
    }

    fn negated(&self) -> Self {
        Self(self.0.iter().map(|term| -term).collect())
    }

    fn sum(&self, other: &Self) -> Self {
        let (mut long, short) =
            if self.0.len() < other.0.len() { (other.clone(), self) } else { (self.clone(), other) };
        for (sum, term) in long.0.iter_mut().zip(&short.0) {
            *sum = &*sum + term;
        }
        long
    }

    fn product(&self, other: &Self) -> Option<Self> {
        let count = Some(self.0.len() + other.0.len() - 1).filter(|count| *count <= TERMS_MAX)?;
        let mut terms = vec![Complex::of(self.0[0].bits(), 0); count];
        for (left, a) in self.0.iter().enumerate() {
            for (right, b) in other.0.iter().enumerate() {
                terms[left + right] = &terms[left + right] + a * b;
            }
        }
        Some(Self(terms))
    }

    fn exp_at(&self, distance: &Complex) -> Complex {
        self.0.iter().rev().fold(Complex::of(distance.bits(), 0), |sum, term| sum * distance + term).exp()
    }
}

#[derive(Clone)]
struct Growth {
    exponent: Polynomial,
    factor: Complex,
}

pub(super) struct Growths {
    centre: Complex,
    distance: Complex,
    /// The nodes that are polynomials.
    polynomials: Vec<Option<Polynomial>>,
    /// The squares that are polynomials, as that of sqrt(x) is.
    squares: Vec<Option<Polynomial>>,
    nodes: Vec<Option<Growth>>,
}

impl Growths {
    /// Returns whether the formula has a confluent function that grows or falls, and another such node.
    pub(super) fn may_narrow(formula: &Formula) -> bool {
        let count =
            |test: fn(&Op) -> bool| formula.nodes.iter().filter(|node| node.varies && test(&node.op)).count();
        let confluent =
            count(|op| matches!(op, Op::Special(Special::Confluent(function)) if function.grows()));
        confluent > 0 && confluent + count(|op| *op == Op::Exp) > 1
    }

    pub(super) fn new(variable: &Complex) -> Self {
        let centre = variable.middle();
        Self {
            distance: variable - &centre,
            centre,
            polynomials: Vec::new(),
            squares: Vec::new(),
            nodes: Vec::new(),
        }
    }

    /// Adds the next node, and narrows its value.
    pub(super) fn narrow(&mut self, host: &mut dyn Host, node: &Node, values: &mut Values) -> Result<()> {
        let index = self.nodes.len();
        let Ok(value) = values.get(index) else {
            self.polynomials.push(None);
            self.squares.push(None);
            self.nodes.push(None);
            return Ok(());
        };
        host.charge_products(20, value.bits())?;
        self.polynomials.push(if node.varies {
            self.polynomial(node)
        } else {
            Some(Polynomial(vec![value.clone()]))
        });
        self.squares.push(self.square(node));
        let growth = if node.varies { self.growth(host, node, values)? } else { None };
        if let Some(Growth { exponent, factor }) = &growth {
            host.charge_functions(8, value.bits())?;
            values.0[index] = Ok(value.intersection(&(exponent.exp_at(&self.distance) * factor)));
        }
        self.nodes.push(growth);
        Ok(())
    }

    fn polynomial(&self, node: &Node) -> Option<Polynomial> {
        let operand = |number: usize| self.polynomials[node.operands[number]].as_ref();
        match node.op {
            Op::Variable { .. } => {
                Some(Polynomial(vec![self.centre.clone(), Complex::of(self.centre.bits(), 1)]))
            }
            Op::Negate => Some(operand(0)?.negated()),
            Op::Add => Some(operand(0)?.sum(operand(1)?)),
            Op::Subtract => Some(operand(0)?.sum(&operand(1)?.negated())),
            Op::Multiply => operand(0)?.product(operand(1)?),
            Op::IntegerPower(2) => self.squares[node.operands[0]].clone(),
            Op::Divide if operand(1)?.0.len() == 1 => {
                Some(operand(0)?.scaled(&operand(1)?.0[0].inverse().ok()?))
            }
            _ => None,
        }
    }

    /// Returns the square of the node as a polynomial. The node's own entry must be the last of `polynomials`.
    fn square(&self, node: &Node) -> Option<Polynomial> {
        let operand = |number: usize| self.squares[node.operands[number]].as_ref();
        match (self.polynomials.last()?, &node.op) {
            (Some(own), _) => own.product(own),
            (None, Op::Sqrt) => self.polynomials[node.operands[0]].clone(),
            (None, Op::Multiply) => operand(0)?.product(operand(1)?),
            _ => None,
        }
    }

    fn growth(&self, host: &mut dyn Host, node: &Node, values: &Values) -> Result<Option<Growth>> {
        let Op::Special(Special::Confluent(function)) = node.op else {
            return Ok(self.by_rule(node, values));
        };
        let powers = if function.kind.is_gaussian() { &self.squares } else { &self.polynomials };
        let power = powers[node.operands[0]].as_ref();
        let Some(power) = power.filter(|_| function.grows()) else { return Ok(None) };
        let operands: Vec<_> =
            node.operands.iter().map(|operand| values.get(*operand).cloned()).collect::<Result<_>>()?;
        let split = tried(function.without_growth(host, &operands))?.ok();
        Ok(split.map(|(rate, factor)| Growth { exponent: power.scaled(&rate), factor }))
    }

    fn by_rule(&self, node: &Node, values: &Values) -> Option<Growth> {
        let number = |value: i32| Complex::of(self.centre.bits(), value);
        if node.op == Op::Exp {
            return Some(Growth { exponent: self.polynomials[node.operands[0]].clone()?, factor: number(1) });
        }
        node.operands.iter().find(|operand| self.nodes[**operand].is_some())?;
        let operand = |place: usize| {
            let index = *node.operands.get(place)?;
            let plain = || {
                Some(Growth {
                    exponent: Polynomial(vec![number(0)]),
                    factor: values.get(index).ok()?.clone(),
                })
            };
            self.nodes[index].clone().or_else(plain)
        };
        let Growth { exponent, factor } = operand(0)?;
        let (exponent, factor) = match (&node.op, operand(1)) {
            (Op::Negate, _) => (exponent, -factor),
            (Op::IntegerPower(power), _) => {
                (exponent.scaled(&number(*power)), factor.integer_power(*power).ok()?)
            }
            (Op::Multiply, Some(other)) => (exponent.sum(&other.exponent), factor * other.factor),
            (Op::Divide, Some(other)) => {
                (exponent.sum(&other.exponent.negated()), factor.quotient(&other.factor).ok()?)
            }
            (Op::Add | Op::Subtract, Some(mut small)) => {
                let mut large = Growth { exponent, factor };
                if node.op == Op::Subtract {
                    small.factor = -small.factor;
                }
                if small.exponent.0[0].re.low > large.exponent.0[0].re.low {
                    std::mem::swap(&mut small, &mut large);
                }
                let share = small.exponent.sum(&large.exponent.negated()).exp_at(&self.distance);
                (large.exponent, large.factor + small.factor * share)
            }
            _ => return None,
        };
        Some(Growth { exponent, factor })
    }
}
