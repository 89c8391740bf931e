//! Builds a graph. It stores equal nodes once, and computes with short fractions itself.
//!
//! A method returns `None` if the graph would pass one of its limits.

use std::{collections::BTreeMap, sync::Arc};

use expression::{BinaryOperator, Expression};
use num_bigint::BigInt;
use num_rational::BigRational;
use num_traits::{One as _, Zero as _};

use super::{Graph, GraphNode, NodeIndex, Operation, fraction};

/// The maximum number of nodes, with the fractions that only lead to others.
const NODES_MAX: usize = 16_384;
/// Each expression holds a copy of the definitions around it.
const EXPRESSIONS_MAX: usize = 64;

#[derive(Default)]
pub(crate) struct GraphBuilder {
    /// Names the nodes that are added.
    pub(crate) part: Arc<str>,
    nodes: Vec<GraphNode>,
    /// For each node, whether it consists only of fractions and of evaluated expressions.
    may_be_exact: Vec<bool>,
    indices: BTreeMap<NodeKey, NodeIndex>,
    expressions: Vec<Expression>,
}

/// Fractions are ordered by their two integers, because comparing their values takes many divisions.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum NodeKey {
    Fraction(BigInt, BigInt),
    Other(Operation, Vec<NodeIndex>),
}

/// How much a builder holds.
#[derive(Clone, Copy)]
pub(crate) struct GraphSize {
    pub(crate) nodes: usize,
    expressions: usize,
}

impl GraphBuilder {
    pub(crate) fn size(&self) -> GraphSize {
        GraphSize { nodes: self.nodes.len(), expressions: self.expressions.len() }
    }

    /// Removes all that was added since the builder had this size.
    pub(crate) fn truncate(&mut self, size: GraphSize) {
        self.nodes.truncate(size.nodes);
        self.may_be_exact.truncate(size.nodes);
        self.indices.retain(|_, index| *index < size.nodes);
        self.expressions.truncate(size.expressions);
    }

    pub(crate) fn node(&mut self, operation: Operation, operands: &[NodeIndex]) -> Option<NodeIndex> {
        let key = match &operation {
            Operation::Fraction(value) => NodeKey::Fraction(value.numer().clone(), value.denom().clone()),
            _ => NodeKey::Other(operation.clone(), operands.to_vec()),
        };
        if let Some(known) = self.indices.get(&key) {
            return Some(*known);
        }
        let index = Some(self.nodes.len()).filter(|count| *count < NODES_MAX)?;
        let may_be_exact = matches!(operation, Operation::Fraction(_) | Operation::Evaluated(_))
            || operation.keeps_fractions() && operands.iter().all(|operand| self.may_be_exact(*operand));
        self.may_be_exact.push(may_be_exact);
        let part = Arc::clone(&self.part);
        self.nodes.push(GraphNode { operation, operands: operands.to_vec(), part, is_unproven: false });
        self.indices.insert(key, index);
        Some(index)
    }

    pub(crate) fn fraction(&mut self, value: BigRational) -> Option<NodeIndex> {
        self.node(Operation::Fraction(value), &[])
    }

    pub(crate) fn integer(&mut self, value: impl Into<BigInt>) -> Option<NodeIndex> {
        self.fraction(fraction::of(value))
    }

    pub(crate) fn evaluated(&mut self, expression: impl FnOnce() -> Option<Expression>) -> Option<NodeIndex> {
        let index = Some(self.expressions.len()).filter(|count| *count < EXPRESSIONS_MAX)?;
        self.expressions.push(expression()?);
        self.node(Operation::Evaluated(index), &[])
    }

    /// Returns the value of a node that is a short fraction.
    pub(crate) fn as_fraction(&self, node: NodeIndex) -> Option<&BigRational> {
        let Operation::Fraction(value) = &self.nodes[node].operation else { return None };
        fraction::is_short(value).then_some(value)
    }

    pub(crate) fn may_be_exact(&self, node: NodeIndex) -> bool {
        self.may_be_exact[node]
    }

    pub(crate) fn mark_unproven(&mut self, node: NodeIndex) {
        self.nodes[node].is_unproven = true;
    }

    /// Also returns `None` for an operator other than `+ - * /`, unless the result is a short fraction. A product with 0
    /// keeps its other factor, which may be undefined.
    pub(crate) fn binary(
        &mut self,
        operator: BinaryOperator,
        a: NodeIndex,
        b: NodeIndex,
    ) -> Option<NodeIndex> {
        use BinaryOperator as B;
        let [left, right] = [a, b].map(|node| self.as_fraction(node));
        if let Some(value) = left.zip(right).and_then(|(left, right)| fraction::binary(operator, left, right))
        {
            return self.fraction(value);
        }
        let operation = match operator {
            B::Add if left.is_some_and(BigRational::is_zero) => return Some(b),
            B::Multiply if left.is_some_and(BigRational::is_one) => return Some(b),
            B::Multiply | B::Divide if right.is_some_and(BigRational::is_one) => return Some(a),
            B::Add => Operation::Sum,
            B::Subtract => Operation::Difference,
            B::Multiply => Operation::Product,
            B::Divide => Operation::Quotient,
            B::FloorDivide | B::Modulo | B::Power => return None,
        };
        self.node(operation, &[a, b])
    }

    /// Multiplies by the numerator and divides by the denominator, which both take linear time.
    pub(crate) fn times(&mut self, node: NodeIndex, factor: &BigRational) -> Option<NodeIndex> {
        let numerator = self.integer(factor.numer().clone())?;
        let denominator = self.integer(factor.denom().clone())?;
        let product = self.binary(BinaryOperator::Multiply, node, numerator)?;
        self.binary(BinaryOperator::Divide, product, denominator)
    }

    /// Returns the nodes that `root` needs. Their order depends only on how they are connected.
    pub(crate) fn finish(self, root: NodeIndex) -> Graph {
        let mut nodes = Vec::new();
        let mut places = BTreeMap::new();
        let mut pending = vec![root];
        while let Some(&index) = pending.last() {
            let node = &self.nodes[index];
            if let Some(operand) = node.operands.iter().find(|operand| !places.contains_key(*operand)) {
                pending.push(*operand);
                continue;
            }
            let operands = node.operands.iter().map(|operand| places[operand]).collect();
            places.insert(index, nodes.len());
            nodes.push(GraphNode { operands, ..node.clone() });
            pending.pop();
        }
        Graph { nodes, expressions: self.expressions }
    }
}
