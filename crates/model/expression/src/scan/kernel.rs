//! Decides whether a GPU can evaluate a scan. The planner, the dispatcher and the worker must agree on this, so the
//! rule must never change.
//!
//! It considers only the operations and the size of the code. A value that the kernel cannot settle is detected at run
//! time and evaluated on the CPU.

use super::{
    Goal, Scan,
    integral::{NumberSet, SlotSets},
};
use crate::{Form, Function, LogicFormula, PostfixStep, Reducer, folding::fold_constants};

/// The most steps of the filter and the body together, with their calls written out.
const STEPS_MAX: usize = 512;

impl Scan {
    /// Returns whether a GPU can evaluate the filter and the body.
    #[must_use]
    pub fn has_kernel(&self) -> bool {
        let constants = SlotSets::of_constants(&self.constants, &fold_constants(&self.constants));
        self.goal != Goal::Product
            && self.is_pointwise()
            && self.header.is_plain()
            && !constants.0.contains(&NumberSet::Reals)
            && self.body.written_out(&self.header.filter, STEPS_MAX).is_some_and(|expressions| {
                expressions.iter().all(|expression| {
                    expression.steps().iter().all(is_supported)
                        && !expression.formulas().iter().any(|formula| {
                            matches!(formula, LogicFormula::IsPower(_) | LogicFormula::Equivalent(..))
                        })
                })
            })
    }
}

fn is_supported(step: &PostfixStep) -> bool {
    use Function as F;
    match step {
        PostfixStep::Integer(_) | PostfixStep::Variable(_) | PostfixStep::Negate | PostfixStep::Binary(_) => {
            true
        }
        PostfixStep::Form(form) => match &**form {
            Form::Remainder { .. }
            | Form::Reduce { reducer: Reducer::First | Reducer::Last | Reducer::CountDistinct, .. } => false,
            Form::Reduce { header, .. } => header.is_plain(),
            _ => true,
        },
        PostfixStep::Number(number) => number.to_integer().is_some(),
        PostfixStep::Constant(_) => false,
        PostfixStep::Call(function) => matches!(
            function,
            F::Abs
                | F::Floor
                | F::Ceil
                | F::Round
                | F::Gcd
                | F::Lcm
                | F::PowMod
                | F::Min
                | F::Max
                | F::BitAnd
                | F::BitOr
                | F::BitXor
                | F::Isqrt
                | F::Jacobi
                | F::DigitSum
                | F::NextPrime
                | F::Totient
                | F::Sigma
                | F::DivisorCount
                | F::Moebius
        ),
    }
}
