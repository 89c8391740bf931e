//! Builds formulas. It simplifies only where that changes neither a value nor where a term is defined.

use std::collections::BTreeMap;

use expression::{NamedConstant, function::Gives};
use rug::Rational;

use super::{Formula, Node, Op, Term};
use crate::choices::Methods;

#[derive(Debug, Default)]
pub struct Builder {
    pub(super) nodes: Vec<Node>,
    known: BTreeMap<Node, Term>,
    /// The number of nodes that were looked at since the last charge.
    pub(super) steps: usize,
    pub(crate) has_closed_form: bool,
    pub(crate) methods: Methods,
}

impl Builder {
    pub fn new(methods: Methods) -> Self {
        Self { methods, ..Self::default() }
    }

    pub fn node_count(&self) -> usize {
        self.nodes.len()
    }

    /// Returns the cost of the building since the last call.
    pub fn take_units(&mut self) -> u64 {
        const STEP_UNITS: u64 = 400;
        std::mem::take(&mut self.steps) as u64 * STEP_UNITS
    }

    pub fn is_real(&self, term: Term) -> bool {
        self.nodes[term.0].is_real
    }

    pub fn exact(&mut self, value: impl Into<Rational>) -> Term {
        self.apply(Op::Exact(value.into()), &[])
    }

    pub fn constant(&mut self, constant: NamedConstant) -> Term {
        self.node(Op::Constant(constant), &[], constant != NamedConstant::ImaginaryUnit)
    }

    /// Returns the real number that [`Host::input`](crate::Host::input) encloses.
    pub fn input(&mut self, index: usize) -> Term {
        self.apply(Op::Input(index), &[])
    }

    /// Returns a new real variable.
    pub fn variable(&mut self, is_integer: bool) -> Term {
        self.apply(Op::Variable { number: self.nodes.len(), is_integer }, &[])
    }

    pub(crate) fn exact_value(&self, term: Term) -> Option<&Rational> {
        if let Op::Exact(value) = &self.nodes[term.0].op { Some(value) } else { None }
    }

    /// The result is real if all operands are.
    pub(crate) fn apply(&mut self, op: Op, operands: &[Term]) -> Term {
        self.node(op, operands, operands.iter().all(|operand| self.is_real(*operand)))
    }

    pub(super) fn node(&mut self, op: Op, operands: &[Term], is_real: bool) -> Term {
        self.steps += 1;
        if let Some(simpler) = self.simplified(&op, operands) {
            return simpler;
        }
        let node = Node {
            is_integer: self.gives_integer(&op, operands),
            varies: matches!(op, Op::Variable { .. })
                || operands.iter().any(|operand| self.nodes[operand.0].varies),
            operands: operands.iter().map(|operand| operand.0).collect(),
            is_real,
            op,
        };
        *self.known.entry(node).or_insert_with_key(|node| {
            self.nodes.push(node.clone());
            Term(self.nodes.len() - 1)
        })
    }

    fn simplified(&mut self, op: &Op, operands: &[Term]) -> Option<Term> {
        let is = |term: &Term, number: u32| self.exact_value(*term).is_some_and(|value| *value == number);
        match (op, operands) {
            (Op::Add | Op::Subtract, [term, zero]) | (Op::Add, [zero, term]) if is(zero, 0) => Some(*term),
            (Op::Multiply | Op::Divide, [term, one]) | (Op::Multiply, [one, term]) if is(one, 1) => {
                Some(*term)
            }
            (Op::IntegerPower(1), [term]) => Some(*term),
            (Op::Multiply, [left, right]) if left == right => Some(self.apply(Op::IntegerPower(2), &[*left])),
            (Op::Floor, [term]) if self.nodes[term.0].is_integer => Some(*term),
            (Op::Min, [left, right]) if left == right => Some(*left),
            (Op::Min, [left, right]) => {
                let difference = self.apply(Op::Subtract, operands);
                Some(self.apply(Op::Min, &[*left, *right, difference]))
            }
            (Op::Ln, [term]) => self.real_exponent(*term),
            (Op::Sqrt, [base]) => {
                let exponent = self.real_exponent(*base)?;
                let half = self.exact((1, 2));
                Some(self.exp_of_product(exponent, half))
            }
            (Op::Power, [base, factor]) => Some(self.exp_of_product(self.real_exponent(*base)?, *factor)),
            (Op::Divide, [one, term]) if is(one, 1) => {
                let negated = self.apply(Op::Negate, &[self.real_exponent(*term)?]);
                Some(self.apply(Op::Exp, &[negated]))
            }
            _ => None,
        }
    }

    /// Returns u if the term is exp(u), and u is real.
    fn real_exponent(&self, term: Term) -> Option<Term> {
        let node = &self.nodes[term.0];
        (node.op == Op::Exp && node.is_real).then(|| Term(node.operands[0]))
    }

    fn exp_of_product(&mut self, left: Term, right: Term) -> Term {
        let product = self.apply(Op::Multiply, &[left, right]);
        self.apply(Op::Exp, &[product])
    }

    fn gives_integer(&mut self, op: &Op, operands: &[Term]) -> bool {
        let all = operands.iter().all(|operand| self.nodes[operand.0].is_integer);
        match op {
            Op::Exact(value) => value.is_integer(),
            Op::Variable { is_integer, .. } => *is_integer,
            Op::Floor | Op::Step(_) => true,
            Op::OfIntegers(function) => function.row().gives != Gives::Fraction,
            Op::Negate | Op::Add | Op::Subtract | Op::Multiply | Op::Abs | Op::Min | Op::Select => all,
            Op::IntegerPower(exponent) => all && *exponent >= 0,
            Op::Divide => all && self.is_multiple(operands[0], operands[1]),
            _ => false,
        }
    }

    /// Tests a polynomial in the first variable at all residues of a small divisor, as for k (k + 1) / 2.
    fn is_multiple(&mut self, dividend: Term, divisor: Term) -> bool {
        let Some(modulus @ 1..=24) = self.exact_value(divisor).and_then(|value| value.numer().to_u32())
        else {
            return false;
        };
        let nodes = self.finish(dividend).nodes;
        let variables = nodes.iter().filter(|node| matches!(node.op, Op::Variable { .. })).count();
        let residue_at = |point: u32| {
            let mut residues: Vec<u32> = Vec::new();
            for node in &nodes {
                let operand = |index: usize| residues[node.operands[index]];
                let value = match &node.op {
                    Op::Exact(value) if value.is_integer() => value.numer().mod_u(modulus),
                    Op::Variable { is_integer: true, .. } => point,
                    Op::Negate => modulus - operand(0),
                    Op::Add => operand(0) + operand(1),
                    Op::Subtract => operand(0) + modulus - operand(1),
                    Op::Multiply => operand(0) * operand(1),
                    Op::IntegerPower(exponent @ 0..=6) => operand(0).pow(exponent.unsigned_abs()),
                    _ => return None,
                };
                residues.push(value % modulus);
            }
            residues.pop()
        };
        variables <= 1 && (0..modulus).all(|point| residue_at(point) == Some(0))
    }

    /// Returns the formula of the nodes on which `root` depends.
    pub(crate) fn finish(&mut self, root: Term) -> Formula {
        let mut places = BTreeMap::new();
        let mut pending = vec![root.0];
        while let Some(index) = pending.pop() {
            if places.insert(index, 0).is_none() {
                pending.extend(&self.nodes[index].operands);
            }
        }
        for (number, place) in places.values_mut().enumerate() {
            *place = number;
        }
        self.steps += places.len();
        let moved = |index: &usize| {
            let node = &self.nodes[*index];
            Node { operands: node.operands.iter().map(|operand| places[operand]).collect(), ..node.clone() }
        };
        Formula { nodes: places.keys().map(moved).collect() }
    }

    /// Returns the value of `formula` where its variable is the real term `argument`.
    pub(crate) fn insert(&mut self, formula: &Formula, argument: Term) -> Term {
        let mut terms: Vec<Term> = Vec::new();
        for node in &formula.nodes {
            let operands: Vec<_> = node.operands.iter().map(|operand| terms[*operand]).collect();
            terms.push(match node.op {
                Op::Variable { .. } => argument,
                _ => self.node(node.op.clone(), &operands, node.is_real),
            });
        }
        terms.pop().unwrap_or(argument)
    }
}
