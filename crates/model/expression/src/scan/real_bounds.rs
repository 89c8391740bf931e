//! Finds the *real bounds* of a scan, as in `sigma(n) < exp(euler_gamma)*n*ln(ln(n))`. The checksums of its points depend
//! on this rule.
//!
//! A real bound is one whole side of a comparison, outside loops and outside the bodies of functions. It has a real term,
//! reads only the constants and the variables of the scan, and has only operations without jumps or periods. So it changes
//! slowly, and two integers enclose it at many neighbouring points.
//!
//! A scan has real bounds only if all its real terms stand in them, and no comparison has two.

use std::ptr;

use super::{
    Scan,
    integral::{NumberSet, SlotSets},
    real_terms::has_real_step,
    scopes::SlotUses,
};
use crate::{
    BinaryOperator, Expression, Feature, Form, Function, LogicFormula, NamedConstant, PostfixStep, Slot,
    parts::with_inner, split_last_operand,
};

struct BoundSearch<'s> {
    /// The set of each leading `let`.
    sets: Vec<NumberSet>,
    /// Whether each leading `let` may be neither an integer nor a fraction.
    are_real: Vec<bool>,
    /// The number of constants and variables.
    scope: usize,
    bounds: Vec<&'s [PostfixStep]>,
    /// Whether a comparison has a bound on each side.
    has_pair: bool,
}

impl Scan {
    /// Returns the steps of each real bound. They lie within the filter and the body, so their addresses identify them.
    #[must_use]
    pub fn real_bounds(&self) -> Vec<&[PostfixStep]> {
        if self.without_real_bounds().is_some() { BoundSearch::of(self).bounds } else { Vec::new() }
    }

    /// Returns a scan of the same shape that has no real term, or `None` if this one has no real bounds. Its values mean
    /// nothing.
    #[must_use]
    pub fn without_real_bounds(&self) -> Option<Self> {
        let has_exact_sums = self.running.as_ref().is_none_or(super::RunningSums::has_integer_terms);
        let may_have_bounds = self.dialect.has_feature(Feature::REAL_BOUNDS) && !self.has_fractions;
        (may_have_bounds && has_exact_sums && self.has_real_terms()).then_some(())?;

        let mut rest = self.clone();
        let BoundSearch { are_real, bounds, has_pair, .. } = BoundSearch::of(&rest);
        (!bounds.is_empty() && !has_pair).then_some(())?;
        let bounds: Vec<_> = bounds.into_iter().map(ptr::from_ref).collect();
        for part in rest.header.filter.iter_mut().chain([&mut rest.body]) {
            erase(part, &bounds);
        }
        for (constant, _) in rest.constants.iter_mut().zip(&are_real).filter(|(_, is_real)| **is_real) {
            let division = PostfixStep::Binary(BinaryOperator::Divide);
            *constant = Expression::of_term(vec![PostfixStep::Integer(1), PostfixStep::Integer(2), division]);
        }

        let parts = || rest.header.filter.iter().chain([&rest.body]);
        let reads_real =
            SlotUses::default().of(parts(), are_real.len()).into_iter().any(|slot| are_real[slot]);
        let has_long_power =
            with_inner(parts().collect()).iter().any(|part| has_long_power(part, are_real.len()));
        (!reads_real && !has_long_power && !rest.has_real_terms()).then_some(rest)
    }
}

impl<'s> BoundSearch<'s> {
    fn of(scan: &'s Scan) -> Self {
        let mut search = Self {
            sets: SlotSets::in_dialect(&scan.constants, scan.dialect).0,
            are_real: Vec::new(),
            scope: scan.constants.len() + scan.header.variables.len(),
            bounds: Vec::new(),
            has_pair: false,
        };
        for (slot, constant) in scan.constants.iter().enumerate() {
            search.are_real.push(search.sets[slot] == NumberSet::Reals && search.is_real(constant));
        }
        for part in scan.header.filter.iter().chain([&scan.body]) {
            search.visit(part);
        }
        search
    }

    fn is_real(&self, term: &Expression) -> bool {
        let constants = SlotUses::default().of([term], self.are_real.len());
        constants.into_iter().any(|slot| self.are_real[slot]) || has_real_step(vec![term], &self.sets)
    }

    fn visit(&mut self, expression: &'s Expression) {
        for formula in expression.formulas() {
            if let LogicFormula::Compare { left, right, .. } = *formula {
                let sides = [left, right].map(|side| expression.term(side));
                match sides.map(|side| self.is_bound(side)) {
                    [true, false] => self.bounds.push(sides[0]),
                    [false, true] => self.bounds.push(sides[1]),
                    [true, true] => self.has_pair = true,
                    [false, false] => {}
                }
            }
        }
        for form in expression.forms() {
            match form {
                Form::Let { .. } | Form::If { .. } => {
                    form.parts().into_iter().for_each(|part| self.visit(part));
                }
                Form::Apply { arguments, .. } => arguments.iter().for_each(|argument| self.visit(argument)),
                _ => {}
            }
        }
    }

    fn is_bound(&self, side: &[PostfixStep]) -> bool {
        side.iter().all(|step| self.is_slow(step)) && self.is_real(&Expression::of_term(side.to_vec()))
    }

    fn is_slow(&self, step: &PostfixStep) -> bool {
        use Function::{Abs, Atan, Exp, Li, Ln, Log10, LogBase, Max, Min, Root, Sqrt};
        match step {
            PostfixStep::Integer(_) | PostfixStep::Number(_) | PostfixStep::Negate => true,
            PostfixStep::Constant(constant) => *constant != NamedConstant::ImaginaryUnit,
            PostfixStep::Variable(Slot(slot)) => (*slot as usize) < self.scope,
            PostfixStep::Binary(operator) => {
                !matches!(operator, BinaryOperator::FloorDivide | BinaryOperator::Modulo)
            }
            PostfixStep::Call(function) => {
                matches!(function, Abs | Atan | Exp | Li | Ln | Log10 | LogBase | Max | Min | Root | Sqrt)
            }
            PostfixStep::Form(_) => false,
        }
    }
}

/// Replaces each step of these bounds by one on integers that has as many operands.
fn erase(expression: &mut Expression, bounds: &[*const [PostfixStep]]) {
    let is_in_bound = |step: *const PostfixStep| {
        let starts = |bound: &*const [PostfixStep]| bound.cast::<PostfixStep>();
        bounds.iter().any(|bound| (starts(bound)..starts(bound).wrapping_add(bound.len())).contains(&step))
    };
    for step in &mut expression.steps {
        if let PostfixStep::Form(form) = step {
            form.own_parts_mut().into_iter().for_each(|part| erase(part, bounds));
        } else if is_in_bound(step) {
            *step = match step.operands() {
                0 => PostfixStep::Integer(1),
                1 => PostfixStep::Negate,
                _ => PostfixStep::Binary(BinaryOperator::Add),
            };
        }
    }
}

/// Returns whether a power may outgrow every register. Routines compare such a side quickly only as a real term.
fn has_long_power(expression: &Expression, constants: usize) -> bool {
    let steps = expression.steps();
    (0..steps.len()).filter(|index| steps[*index] == PostfixStep::Binary(BinaryOperator::Power)).any(
        |index| match split_last_operand(&steps[..index]) {
            ([.., PostfixStep::Integer(1), PostfixStep::Negate], _) | (_, [PostfixStep::Integer(_)]) => false,
            (_, [PostfixStep::Variable(Slot(slot))]) => *slot as usize >= constants,
            _ => true,
        },
    )
}
