//! Writes out the calls of short functions, and inner `let`s, so that every later rule sees the same formula with or
//! without a definition. Outcomes depend on this rule.
//!
//! The body may have no form other than `if` and `%`, and the arguments none at all. So headers keep their numbers, and
//! a checksum absorbs the same sides in the same order. The rules for loops see through the remaining calls themselves.
//!
//! A call stays if an argument would be evaluated more often at a noticeable cost, or if an undefined one would no longer
//! be refused.

use std::{collections::BTreeMap, sync::Arc};

use crate::{
    BinaryOperator, Expression, Feature, Form, Function, Header, KernelObstacle, LogicFormula, PostfixStep,
    Scan, Term,
    dividend::has_growth,
    parts::is_always_defined,
    scan::scopes::{body_scope, form_parts, header_parts},
};

/// The most steps of a body that is written out.
const BODY_STEPS_MAX: usize = 256;
/// The most steps of an argument that is written more than once.
const REPEATED_STEPS_MAX: usize = 8;
/// The most steps that all calls of a statement become together.
const STATEMENT_STEPS_MAX: usize = 4096;

impl Scan {
    /// Leaves the scan as it is if it would lose its kernel, or get another plan.
    pub(crate) fn inline_definitions(&mut self) {
        if !self.dialect.has_feature(Feature::INLINING) {
            return;
        }
        let mut inlined = self.clone();
        inline_definitions(&mut inlined.constants, Some(&mut inlined.header), &mut inlined.body);
        let is_too_long = inlined.kernel_obstacle() == Some(KernelObstacle::TooLong) && self.has_kernel();
        if !is_too_long && inlined.is_far() == self.is_far() {
            *self = inlined;
        }
    }
}

/// Rewrites a statement with these leading `let`s.
pub(crate) fn inline_definitions(
    constants: &mut [Expression],
    header: Option<&mut Header>,
    body: &mut Expression,
) {
    let mut inliner = Inliner::default();
    for (scope, constant) in constants.iter_mut().enumerate() {
        inliner.expression(constant, scope);
    }
    let mut scope = constants.len();
    if let Some(header) = header {
        inliner.header(header, scope);
        scope = body_scope(header, scope);
    }
    inliner.expression(body, scope);
}

#[derive(Debug, Default)]
struct Inliner {
    /// The bodies of functions by their addresses: as parsed, which keeps the address in use, and as rewritten.
    functions: BTreeMap<*const Expression, [Arc<Expression>; 2]>,
    written_steps: usize,
}

impl Inliner {
    /// Rewrites a header that sees `scope` variables.
    fn header(&mut self, header: &mut Header, scope: usize) {
        let scopes: Vec<usize> = header_parts(header, scope).into_iter().map(|(_, scope)| scope).collect();
        for (part, scope) in header.parts_mut().into_iter().zip(scopes) {
            self.expression(part, scope);
        }
    }

    /// Rewrites an expression that sees `scope` variables.
    fn expression(&mut self, expression: &mut Expression, scope: usize) {
        let mut has_definition = false;
        for step in &mut expression.steps {
            if let PostfixStep::Form(form) = step {
                self.inner_parts(form, scope);
                has_definition |= matches!(**form, Form::Let { .. } | Form::Apply { .. });
            }
        }
        if has_definition {
            splice(expression, &mut |step| self.written_out(step, scope));
        }
    }

    fn inner_parts(&mut self, form: &mut Form, scope: usize) {
        let scopes: Vec<usize> = form_parts(form, scope).into_iter().map(|(_, scope)| scope).collect();
        for (part, scope) in form.own_parts_mut().into_iter().zip(scopes) {
            self.expression(part, scope);
        }
        if let Form::Apply { captured, arguments, body } = form {
            let address = Arc::as_ptr(body);
            if !self.functions.contains_key(&address) {
                let mut rewritten = Expression::clone(body);
                self.expression(&mut rewritten, *captured as usize + arguments.len());
                self.functions.insert(address, [Arc::clone(body), Arc::new(rewritten)]);
            }
            *body = Arc::clone(&self.functions[&address][1]);
        }
    }

    fn written_out(&mut self, step: &PostfixStep, scope: usize) -> Option<Expression> {
        let PostfixStep::Form(form) = step else { return None };
        let (first_slot, arguments, body) = match &**form {
            Form::Let { value, body } => (scope, std::slice::from_ref(value), body),
            Form::Apply { captured, arguments, body } => (*captured as usize, arguments.as_slice(), &**body),
            _ => return None,
        };
        let parts = body.written_out([], BODY_STEPS_MAX)?;
        let binds_nothing = |form: &Form| matches!(form, Form::If { .. } | Form::Remainder { .. });
        parts.iter().flat_map(|part| part.forms()).all(binds_nothing).then_some(())?;
        (!is_worth_a_table(body, arguments)).then_some(())?;
        let mut steps = self.written_steps + parts.iter().map(|part| part.steps.len()).sum::<usize>();
        for (slot, argument) in (first_slot..).zip(arguments) {
            let uses = parts.iter().flat_map(|part| &part.steps).filter(|step| reads(step, slot)).count();
            let fits = argument.forms().next().is_none()
                && (uses <= 1 || is_cheap(argument))
                && (is_always_defined(argument) || always_reads(body, slot));
            steps += fits.then_some(uses * argument.steps.len())?;
        }
        self.written_steps = (steps <= STATEMENT_STEPS_MAX).then_some(steps)?;
        let mut body = body.clone();
        substitute(&mut body, first_slot, arguments);
        Some(body)
    }
}

/// Returns whether the call is like `c(n - k)` for a formula with a binomial coefficient. Written out, it would no longer be
/// a function of one integer.
fn is_worth_a_table(body: &Expression, arguments: &[Expression]) -> bool {
    matches!(arguments, [argument] if variable_count(argument) > 1)
        && body.steps.contains(&PostfixStep::Call(Function::Binomial))
}

fn variable_count(term: &Expression) -> usize {
    term.steps.iter().filter(|step| matches!(step, PostfixStep::Variable(_))).count()
}

fn reads(step: &PostfixStep, slot: usize) -> bool {
    matches!(step, PostfixStep::Variable(read) if read.0 as usize == slot)
}

/// Returns whether the term takes about as long as a copy of its variables.
fn is_cheap(term: &Expression) -> bool {
    use BinaryOperator as B;
    let is_linear = |step: &PostfixStep| match step {
        PostfixStep::Integer(_)
        | PostfixStep::Variable(_)
        | PostfixStep::Negate
        | PostfixStep::Binary(B::Add | B::Subtract) => true,
        PostfixStep::Binary(B::Multiply | B::Divide | B::FloorDivide) => variable_count(term) <= 1,
        _ => false,
    };
    term.steps.len() <= REPEATED_STEPS_MAX && term.steps.iter().all(is_linear)
}

/// Returns whether every evaluation of `expression` reads `slot`.
fn always_reads(expression: &Expression, slot: usize) -> bool {
    let first_test = expression.formulas.first().map(|formula| match *formula {
        LogicFormula::Compare { right: last, .. }
        | LogicFormula::IsPrime(last)
        | LogicFormula::IsSquare(last)
        | LogicFormula::IsPower(last)
        | LogicFormula::Form(last) => last.end as usize,
        _ => 0,
    });
    expression.steps[..first_test.unwrap_or(expression.steps.len())].iter().any(|step| match step {
        PostfixStep::Form(form) => match &**form {
            Form::If { condition, .. } => always_reads(condition, slot),
            remainder => remainder.parts().into_iter().any(|part| always_reads(part, slot)),
        },
        _ => reads(step, slot),
    })
}

/// Replaces the variables from `first_slot` on. The body binds no variable.
fn substitute(body: &mut Expression, first_slot: usize, arguments: &[Expression]) {
    for step in &mut body.steps {
        if let PostfixStep::Form(form) = step {
            for part in form.own_parts_mut() {
                substitute(part, first_slot, arguments);
            }
        }
    }
    splice(body, &mut |step| match step {
        PostfixStep::Variable(slot) => arguments.get((slot.0 as usize).checked_sub(first_slot)?).cloned(),
        _ => None,
    });
}

/// Replaces steps without operands by expressions of the same type.
#[inline(never)]
fn splice(expression: &mut Expression, replacement: &mut dyn FnMut(&PostfixStep) -> Option<Expression>) {
    let mut steps = Vec::new();
    // The new index of each old step, and the first step of each value on the stack.
    let mut moved = Vec::new();
    let mut starts = Vec::new();
    let mut inner_formulas = BTreeMap::new();
    for (index, step) in (0_u32..).zip(std::mem::take(&mut expression.steps)) {
        moved.push(length(&steps));
        let operands = starts.split_off(starts.len() - step.operands());
        starts.push(operands.first().copied().unwrap_or(steps.len()));
        match (replacement(&step), &step) {
            (Some(inner), _) => {
                steps.extend(inner.steps);
                inner_formulas.insert(index, inner.formulas);
            }
            (None, PostfixStep::Binary(BinaryOperator::Modulo)) => {
                push_remainder(&mut steps, operands[0], operands[1]);
            }
            (None, _) => steps.push(step),
        }
    }
    moved.push(length(&steps));
    expression.steps = steps;

    let mut roots = Vec::new();
    for formula in std::mem::take(&mut expression.formulas) {
        if let LogicFormula::Form(term) = formula
            && let Some(inner) = inner_formulas.remove(&term.first)
        {
            let first_step = moved[term.first as usize];
            let first_formula = length(&expression.formulas);
            let shifted = |inner| renumbered(inner, |step| first_step + step, |index| first_formula + index);
            expression.formulas.extend(inner.into_iter().map(shifted));
        } else {
            let formula = renumbered(formula, |step| moved[step as usize], |index| roots[index as usize]);
            expression.formulas.push(formula);
        }
        roots.push(length(&expression.formulas) - 1);
    }
}

/// Appends the `%` of the terms that begin at these steps. It may now reach into its dividend. Terms with a form stay as
/// they are, so that remainders nest at most one level deeper than the parser allows.
fn push_remainder(steps: &mut Vec<PostfixStep>, dividend: usize, divisor: usize) {
    let operands = &steps[dividend..];
    let reaches = operands.len() <= BODY_STEPS_MAX
        && !operands.iter().any(|step| matches!(step, PostfixStep::Form(_)))
        && has_growth(&steps[dividend..divisor]);
    if reaches {
        let divisor = Expression::of_term(steps.split_off(divisor));
        let dividend = Expression::of_term(steps.split_off(dividend));
        steps.push(PostfixStep::Form(Box::new(Form::Remainder { dividend, divisor })));
    } else {
        steps.push(PostfixStep::Binary(BinaryOperator::Modulo));
    }
}

fn renumbered(formula: LogicFormula, step: impl Fn(u32) -> u32, index: impl Fn(u32) -> u32) -> LogicFormula {
    use LogicFormula as L;
    let moved = |term: Term| Term { first: step(term.first), end: step(term.end) };
    match formula {
        L::Compare { operator, left, right } => {
            L::Compare { operator, left: moved(left), right: moved(right) }
        }
        L::IsPrime(term) => L::IsPrime(moved(term)),
        L::IsSquare(term) => L::IsSquare(moved(term)),
        L::IsPower(term) => L::IsPower(moved(term)),
        L::Form(term) => L::Form(moved(term)),
        L::Not(operand) => L::Not(index(operand)),
        L::And(left, right) => L::And(index(left), index(right)),
        L::Or(left, right) => L::Or(index(left), index(right)),
        L::Equivalent(left, right) => L::Equivalent(index(left), index(right)),
    }
}

fn length<T>(list: &[T]) -> u32 {
    u32::try_from(list.len()).expect("the length of a statement is limited")
}
