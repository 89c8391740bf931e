//! Compiles expressions to flat code with jumps, which the evaluator runs without recursion.
//!
//! The compiler recurses only into the forms that the text nests, and the parser bounds those. The body of a user's
//! function is compiled once, however often it is called. The loops have these shapes:
//!
//! ```text
//!        BeginReducer                              BeginIteration
//!        first, end, BeginRange                    start, Bind
//! outer: NextValue, or go to done           turn:  condition, TestIteration, or go to done
//!        first, end, BeginRange                    next, Rebind, go to turn
//! inner: NextValue, or go to outer          done:  EndIteration
//!        filter, Filter, or go to inner
//!        body, Accumulate, go to inner
//! done:  EndReducer
//! ```
//!
//! A guard stands between `BeginGuard` and `EndGuard` after the `NextValue` of the variable before it. A recurrence binds
//! its variables before the first range, and assigns them between the filter and the body.

use std::{collections::BTreeMap, ops::Range, sync::Arc};

use expression::{
    BinaryOperator, Comparison, Expression, Form, Function, Header, IterationResult, Limit, LogicFormula,
    NamedConstant, NamedHeader, Number, PostfixStep, RangeVariable, Recurrence, Reducer, Slot, TableRead,
    Values, split_last_operand,
};
use job::expressions::{Coverage, HeaderCoverage};

use super::lists::ListKind;
use crate::{
    checksum::{RealBounds, Side},
    choices::{Choices, Costs},
    number_theory::literal,
    values::{remainder::DividendCode, value::StackValue},
};

/// The index of an operation.
pub(crate) type CodeAddress = usize;

/// The target of a jump until it is known.
const OPEN: CodeAddress = CodeAddress::MAX;

/// An operation on a stack of values and a stack of truths.
#[derive(Debug)]
pub(crate) enum EvalOp {
    Word(i128),
    /// A literal that is converted in advance.
    Literal(Box<StackValue>),
    Number(Box<Number>),
    Constant(NamedConstant),
    Variable(Slot),
    Negate,
    Binary(BinaryOperator),
    Call(Function),
    /// Replaces the terms of a dividend, which lie below the divisor, by a value with the same remainder.
    Dividend(Box<DividendCode>),
    /// Evaluates an integral or an infinite range, and pops its finite bounds. Holds the number of variables in scope.
    Limit(Box<Limit>, u32),
    /// Pops `operands` values, of which the first `upper` are upper parameters.
    Hypergeometric {
        operands: usize,
        upper: usize,
    },
    /// Drops the values of these [invariant terms](InvariantTerm), because their loop begins.
    Forget(Range<usize>),
    /// If the invariant term with this number has a value, pushes that and jumps past the term.
    Reuse(usize, CodeAddress),
    Keep(InvariantTerm),
    /// If the table read with this number finds an entry, pushes the entry and jumps past the term.
    Recall(usize, CodeAddress),
    /// Adds the top value to the evidence, unless a loop is running.
    Side {
        is_compared: bool,
    },
    /// With `is_negated`, includes the `not` in front of the comparison.
    Compare {
        operator: Comparison,
        is_negated: bool,
    },
    /// Adds the top truth to the evidence.
    Decision,
    IsPrime,
    IsSquare,
    IsPower,
    Not,
    /// Short-circuits an `and`: jumps if the top truth is false.
    SkipIfFalse(CodeAddress),
    And,
    /// Short-circuits an `or`: jumps if the top truth is true.
    SkipIfTrue(CodeAddress),
    Or,
    Equivalent,
    /// Charges for entering a `let`, an `if` or a user's function.
    Enter,
    /// Pops the condition of an `if`, and jumps if it is false.
    Branch(CodeAddress),
    Jump(CodeAddress),
    /// Pops the value of a variable.
    Bind(Slot),
    /// Ends this many bindings.
    Unbind(usize),
    /// Calls the user's function with this index.
    Apply(usize),
    Return,
    /// Records that the header is reached.
    BeginReducer(Reducer, Coverage),
    /// Pops the bounds of a variable, or the operands of its list.
    BeginRange(RangeShape),
    /// Jumps if the innermost range is exhausted.
    NextValue(CodeAddress),
    /// Holds the address after the guard, where evaluation continues if the guard is undefined.
    BeginGuard(CodeAddress),
    /// Pops the guard, and jumps if it is false.
    EndGuard(CodeAddress),
    /// Pushes the conjunction of the guards, or refuses if one was undefined.
    Guards,
    /// Pops the filter, and jumps if it is false.
    Filter(CodeAddress),
    /// Refuses a filter that is unknown, since a recurrence depends on it.
    SettleFilter,
    /// Pops the next value of a variable of a recurrence.
    Assign(Slot),
    /// Pops the body, records that it was evaluated, and jumps unless it decides the reducer.
    Accumulate(CodeAddress, Coverage),
    EndReducer,
    BeginIteration(IterationResult),
    /// Pops the condition, and jumps if it is false.
    TestIteration(CodeAddress),
    /// Pops the next value of an iteration.
    Rebind {
        slot: Slot,
        turn: CodeAddress,
    },
    EndIteration,
}

/// A term that a loop around it [does not change](Form::invariant_terms).
#[derive(Debug, Clone, Copy)]
pub(crate) struct InvariantTerm {
    pub(crate) number: usize,
    pub(super) is_boolean: bool,
}

/// Where the value of a term may come from. If a term has both sources, `EarlierTurn` is tried first.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum TermSource {
    Table,
    EarlierTurn,
}

/// A variable of a reducer's header.
#[derive(Debug, Clone, Copy)]
pub(crate) struct RangeShape {
    pub(crate) slot: Slot,
    pub(crate) source: ValueSource,
    pub(crate) is_last: bool,
    /// Whether the header has no guard, and no bound of it can depend on its variables.
    pub(crate) is_box: bool,
}

/// The kind of [`Values`].
#[derive(Debug, Clone, Copy)]
pub(crate) enum ValueSource {
    Range { includes_end: bool },
    Open,
    List(ListKind),
}

impl ValueSource {
    fn of(values: &Values) -> Self {
        match (values.range(), ListKind::of(values)) {
            (Some((.., includes_end)), _) => Self::Range { includes_end },
            (None, Some(kind)) => Self::List(kind),
            (None, None) => Self::Open,
        }
    }
}

#[derive(Debug, Default)]
pub(crate) struct EvalCode {
    operations: Vec<EvalOp>,
    functions: Vec<CodeAddress>,
    reducers: Vec<ReducerSpan>,
}

/// The code of a reducer.
#[derive(Debug)]
pub(crate) struct ReducerSpan {
    pub(crate) begin: CodeAddress,
    /// The address after its last operation.
    pub(crate) end: CodeAddress,
    /// The memory address of its header, which identifies the reducer.
    pub(crate) header: usize,
}

impl EvalCode {
    pub(crate) fn operations(&self) -> &[EvalOp] {
        &self.operations
    }

    pub(crate) fn reducers(&self) -> &[ReducerSpan] {
        &self.reducers
    }

    pub(crate) fn function(&self, index: usize) -> CodeAddress {
        self.functions[index]
    }

    /// Counts the outermost reducers that begin after `address`, up to the end of its expression.
    pub(super) fn reducers_after(&self, address: CodeAddress) -> u32 {
        let mut count = 0;
        let mut depth = 0_u32;
        for operation in self.operations.iter().skip(address) {
            match operation {
                EvalOp::Return => break,
                EvalOp::BeginReducer(..) => {
                    count += u32::from(depth == 0);
                    depth += 1;
                }
                // This reducer encloses `address`, so those counted so far are not outermost.
                EvalOp::EndReducer if depth == 0 => count = 0,
                EvalOp::EndReducer => depth -= 1,
                _ => {}
            }
        }
        count
    }
}

/// The context in which an expression is compiled.
#[derive(Debug, Clone, Copy)]
struct CodeScope {
    /// The number of variables in scope.
    variables: u32,
    is_in_loop: bool,
}

impl CodeScope {
    fn outside_loops(variables: usize) -> Self {
        Self { variables: u32::try_from(variables).unwrap_or(u32::MAX), is_in_loop: false }
    }

    fn next_slot(self) -> Slot {
        Slot(self.variables)
    }

    fn with_variable(self) -> Self {
        Self { variables: self.variables + 1, ..self }
    }

    fn in_loop(self) -> Self {
        Self { is_in_loop: true, ..self }
    }
}

/// The remaining work on a formula.
enum PendingFormula {
    Begin(u32),
    Not,
    /// The left operand of this connective is compiled.
    Right {
        operand: u32,
        is_and: bool,
    },
    /// Both operands of an equivalence are compiled.
    Equivalent,
    /// Both operands of this connective are compiled.
    Join {
        skip: CodeAddress,
        is_and: bool,
    },
}

struct CalledFunction<'e> {
    body: &'e Expression,
    scope: CodeScope,
}

pub(crate) struct CodeBuilder<'e> {
    choices: &'static Choices,
    headers: &'e [NamedHeader<'e>],
    code: EvalCode,
    functions: Vec<CalledFunction<'e>>,
    /// Maps the address of a function's body, and the number of variables that it sees, to the function's index.
    indices: BTreeMap<(*const Expression, u32), usize>,
    reads: &'e [TableRead<'e>],
    /// Maps the first step of a term, its length and a source, to the number of its read or its invariant term.
    shared: BTreeMap<(*const PostfixStep, usize, TermSource), usize>,
    invariant_terms: usize,
    real_bounds: RealBounds,
}

impl<'e> CodeBuilder<'e> {
    pub(crate) fn new(choices: &'static Choices, headers: &'e [NamedHeader<'e>]) -> Self {
        Self {
            choices,
            headers,
            code: EvalCode::default(),
            functions: Vec::new(),
            indices: BTreeMap::new(),
            reads: &[],
            shared: BTreeMap::new(),
            invariant_terms: 0,
            real_bounds: RealBounds::default(),
        }
    }

    pub(crate) fn with_reads(mut self, reads: &'e [TableRead<'e>]) -> Self {
        for (number, read) in reads.iter().enumerate().filter(|(_, read)| read.prefix_range().is_none()) {
            self.shared.insert((read.steps.as_ptr(), read.steps.len(), TermSource::Table), number);
        }
        Self { reads, ..self }
    }

    pub(crate) fn with_real_bounds(self, real_bounds: RealBounds) -> Self {
        Self { real_bounds, ..self }
    }

    /// Compiles an expression with `variables` variables in scope, and returns its address.
    pub(crate) fn add(&mut self, expression: &'e Expression, variables: usize) -> CodeAddress {
        self.add_in(expression, CodeScope::outside_loops(variables))
    }

    /// Like [`Self::add`], for the operands of [`Evaluator::list`](super::evaluator::Evaluator::list).
    pub(crate) fn add_list(&mut self, values: &'e Values, variables: usize) -> CodeAddress {
        let address = self.code.operations.len();
        for part in values.parts() {
            self.expression(part, CodeScope::outside_loops(variables));
        }
        self.emit(EvalOp::Return);
        address
    }

    pub(crate) fn finish(mut self) -> EvalCode {
        while let Some(&CalledFunction { body, scope }) = self.functions.get(self.code.functions.len()) {
            let address = self.add_in(body, scope);
            self.code.functions.push(address);
        }
        self.code
    }

    fn add_in(&mut self, expression: &'e Expression, scope: CodeScope) -> CodeAddress {
        let address = self.code.operations.len();
        self.expression(expression, scope);
        self.emit(EvalOp::Return);
        address
    }

    fn emit(&mut self, operation: EvalOp) -> CodeAddress {
        self.code.operations.push(operation);
        self.code.operations.len() - 1
    }

    /// Lets the operation at `address` jump to the next one that is emitted.
    fn close_jump(&mut self, address: CodeAddress) {
        let here = self.code.operations.len();
        if let EvalOp::SkipIfFalse(target)
        | EvalOp::SkipIfTrue(target)
        | EvalOp::Branch(target)
        | EvalOp::Reuse(_, target)
        | EvalOp::Recall(_, target)
        | EvalOp::Jump(target)
        | EvalOp::NextValue(target)
        | EvalOp::BeginGuard(target)
        | EvalOp::TestIteration(target) = &mut self.code.operations[address]
        {
            *target = here;
        }
    }

    fn expression(&mut self, expression: &'e Expression, scope: CodeScope) {
        let formulas = expression.formulas();
        let Some(root) = (0_u32..).zip(formulas).map(|(index, _)| index).last() else {
            return self.steps(expression.steps(), scope);
        };
        let mut pending = vec![PendingFormula::Begin(root)];
        while let Some(next) = pending.pop() {
            match next {
                PendingFormula::Begin(index) => match formulas[index as usize] {
                    LogicFormula::Compare { operator, left, right } => {
                        let [left, right] = [left, right].map(|side| expression.term(side));
                        if let Some(bound) = self.real_bounds.side_of(left, right) {
                            self.bounded_comparison(operator, [left, right], bound, scope);
                            continue;
                        }
                        self.observed(left, scope, true);
                        self.observed(right, scope, true);
                        let is_negated = pending.pop_if(|next| matches!(next, PendingFormula::Not)).is_some();
                        self.emit(EvalOp::Compare { operator, is_negated });
                    }
                    LogicFormula::IsPrime(term) => {
                        self.side(expression.term(term), scope);
                        self.emit(EvalOp::IsPrime);
                    }
                    LogicFormula::IsSquare(term) => {
                        self.side(expression.term(term), scope);
                        self.emit(EvalOp::IsSquare);
                    }
                    LogicFormula::IsPower(term) => {
                        let (number, degree) = split_last_operand(expression.term(term));
                        self.side(number, scope);
                        self.side(degree, scope);
                        self.emit(EvalOp::IsPower);
                    }
                    LogicFormula::Equivalent(left, right) => {
                        pending.extend([
                            PendingFormula::Equivalent,
                            PendingFormula::Begin(right),
                            PendingFormula::Begin(left),
                        ]);
                    }
                    LogicFormula::Form(term) => self.steps(expression.term(term), scope),
                    LogicFormula::Not(operand) => {
                        pending.extend([PendingFormula::Not, PendingFormula::Begin(operand)]);
                    }
                    formula @ (LogicFormula::And(left, operand) | LogicFormula::Or(left, operand)) => {
                        let is_and = matches!(formula, LogicFormula::And(..));
                        pending
                            .extend([PendingFormula::Right { operand, is_and }, PendingFormula::Begin(left)]);
                    }
                },
                PendingFormula::Not => {
                    self.emit(EvalOp::Not);
                }
                PendingFormula::Equivalent => {
                    self.emit(EvalOp::Equivalent);
                }
                PendingFormula::Right { operand, is_and } => {
                    let skip =
                        self.emit(if is_and { EvalOp::SkipIfFalse(OPEN) } else { EvalOp::SkipIfTrue(OPEN) });
                    pending.extend([PendingFormula::Join { skip, is_and }, PendingFormula::Begin(operand)]);
                }
                PendingFormula::Join { skip, is_and } => {
                    self.emit(if is_and { EvalOp::And } else { EvalOp::Or });
                    self.close_jump(skip);
                }
            }
        }
    }

    /// Compiles a comparison with a real bound. The evidence takes its truth in place of that side.
    #[inline(never)]
    fn bounded_comparison(
        &mut self,
        operator: Comparison,
        [left, right]: [&'e [PostfixStep]; 2],
        bound: Side,
        scope: CodeScope,
    ) {
        for (side, steps) in [(Side::Left, left), (Side::Right, right)] {
            if side == bound { self.steps(steps, scope) } else { self.observed(steps, scope, true) }
        }
        self.emit(EvalOp::Compare { operator, is_negated: false });
        self.emit(EvalOp::Decision);
    }

    /// Compiles an argument of a predicate.
    fn side(&mut self, steps: &'e [PostfixStep], scope: CodeScope) {
        self.observed(steps, scope, false);
    }

    fn observed(&mut self, steps: &'e [PostfixStep], scope: CodeScope, is_compared: bool) {
        self.steps(steps, scope);
        if !scope.is_in_loop {
            self.emit(EvalOp::Side { is_compared });
        }
    }

    /// Compiles the longest term at the start of `steps` that has a [`TermSource`], and returns its length.
    #[inline(never)]
    fn shared_term(&mut self, steps: &'e [PostfixStep], scope: CodeScope) -> Option<usize> {
        let first = steps.as_ptr();
        let candidates = (first, 0, TermSource::Table)..=(first, steps.len(), TermSource::EarlierTurn);
        let (&key, &number) = self.shared.range(candidates).next_back()?;
        let (_, length, source) = key;
        let skip = self.emit(match source {
            TermSource::Table => EvalOp::Recall(number, OPEN),
            TermSource::EarlierTurn => EvalOp::Reuse(number, OPEN),
        });
        self.shared.remove(&key);
        self.steps(&steps[..length], scope);
        self.shared.insert(key, number);
        if source == TermSource::EarlierTurn {
            let is_boolean = matches!(&steps[0], PostfixStep::Form(form) if !form.is_value());
            self.emit(EvalOp::Keep(InvariantTerm { number, is_boolean }));
        }
        self.close_jump(skip);
        Some(length)
    }

    /// Numbers the terms that a loop does not change, unless a loop around it has done so. Returns those numbers.
    #[inline(never)]
    fn begin_invariant_terms(&mut self, form: &'e Form, scope: CodeScope) -> Range<usize> {
        let first = self.invariant_terms;
        if form.is_loop() && self.choices.keeps_invariant_terms {
            for term in form.invariant_terms(scope.variables as usize) {
                self.shared.entry((term.as_ptr(), term.len(), TermSource::EarlierTurn)).or_insert_with(
                    || {
                        self.invariant_terms += 1;
                        self.invariant_terms - 1
                    },
                );
            }
        }
        if first < self.invariant_terms {
            self.emit(EvalOp::Forget(first..self.invariant_terms));
        }
        first..self.invariant_terms
    }

    /// Releases the numbers of a loop. The middle of a chain of comparisons is compiled twice, and needs new ones then.
    fn end_invariant_terms(&mut self, numbers: &Range<usize>) {
        if !numbers.is_empty() {
            self.shared
                .retain(|(.., source), number| *source == TermSource::Table || !numbers.contains(number));
        }
    }

    fn steps(&mut self, mut steps: &'e [PostfixStep], scope: CodeScope) {
        while let Some(step) = steps.first() {
            let shared = self.shared_term(steps, scope);
            steps = &steps[shared.unwrap_or(1)..];
            if shared.is_some() {
                continue;
            }
            let operation = match step {
                PostfixStep::Integer(value) => EvalOp::Word(i128::from(*value)),
                PostfixStep::Number(number) => self.number(number),
                PostfixStep::Constant(constant) => EvalOp::Constant(*constant),
                PostfixStep::Variable(slot) => EvalOp::Variable(*slot),
                PostfixStep::Negate => EvalOp::Negate,
                PostfixStep::Binary(operator) => EvalOp::Binary(*operator),
                PostfixStep::Call(function) => EvalOp::Call(*function),
                PostfixStep::Form(form) => {
                    let numbers = self.begin_invariant_terms(form, scope);
                    self.form(form, scope);
                    self.end_invariant_terms(&numbers);
                    continue;
                }
            };
            self.emit(operation);
        }
    }

    fn number(&self, number: &Number) -> EvalOp {
        let converted = (self.choices.costs == Costs::Flat).then(|| literal::short_value(number)).flatten();
        match converted.map(StackValue::from) {
            Some(StackValue::Word(word)) => EvalOp::Word(word),
            Some(value) => EvalOp::Literal(Box::new(value)),
            None => EvalOp::Number(Box::new(number.clone())),
        }
    }

    fn form(&mut self, form: &'e Form, scope: CodeScope) {
        match form {
            Form::Let { value, body } => {
                self.emit(EvalOp::Enter);
                self.expression(value, scope);
                self.emit(EvalOp::Bind(scope.next_slot()));
                self.expression(body, scope.with_variable());
                self.emit(EvalOp::Unbind(1));
            }
            Form::Apply { captured, arguments, body } => self.application(*captured, arguments, body, scope),
            Form::If { condition, then, otherwise } => {
                self.emit(EvalOp::Enter);
                self.expression(condition, scope);
                let branch = self.emit(EvalOp::Branch(OPEN));
                self.expression(then, scope);
                let jump = self.emit(EvalOp::Jump(OPEN));
                self.close_jump(branch);
                self.expression(otherwise, scope);
                self.close_jump(jump);
            }
            Form::Reduce { reducer, header, body } => self.reduction(*reducer, header, body, scope.in_loop()),
            Form::Limit(limit) => {
                for bound in limit.bounds() {
                    self.expression(bound, scope);
                }
                self.emit(EvalOp::Limit(Box::new(limit.clone()), scope.variables));
            }
            Form::Hypergeometric { upper, lower, argument } => {
                for part in upper.iter().chain(lower).chain([argument]) {
                    self.expression(part, scope);
                }
                self.emit(EvalOp::Hypergeometric {
                    operands: upper.len() + lower.len() + 1,
                    upper: upper.len(),
                });
            }
            Form::Remainder { dividend, divisor } => {
                let (code, terms) = DividendCode::new(dividend);
                for term in terms {
                    self.steps(term, scope);
                }
                self.expression(divisor, scope);
                self.emit(EvalOp::Dividend(Box::new(code)));
                self.emit(EvalOp::Binary(BinaryOperator::Modulo));
            }
            Form::Iterate { result, start, condition, next } => {
                let scope = scope.in_loop();
                let slot = scope.next_slot();
                self.emit(EvalOp::BeginIteration(*result));
                self.expression(start, scope);
                let turn = self.emit(EvalOp::Bind(slot)) + 1;
                self.expression(condition, scope.with_variable());
                let test = self.emit(EvalOp::TestIteration(OPEN));
                self.expression(next, scope.with_variable());
                self.emit(EvalOp::Rebind { slot, turn });
                self.close_jump(test);
                self.emit(EvalOp::EndIteration);
            }
        }
    }

    fn application(
        &mut self,
        captured: u32,
        arguments: &'e [Expression],
        body: &'e Arc<Expression>,
        scope: CodeScope,
    ) {
        self.emit(EvalOp::Enter);
        for argument in arguments {
            self.expression(argument, scope);
        }
        let body_scope = CodeScope::outside_loops(captured as usize + arguments.len());
        for slot in (captured..body_scope.variables).rev() {
            self.emit(EvalOp::Bind(Slot(slot)));
        }
        let index = *self.indices.entry((Arc::as_ptr(body), body_scope.variables)).or_insert_with(|| {
            self.functions.push(CalledFunction { body, scope: body_scope });
            self.functions.len() - 1
        });
        self.emit(EvalOp::Apply(index));
        self.emit(EvalOp::Unbind(arguments.len()));
    }

    fn reduction(
        &mut self,
        reducer: Reducer,
        header: &'e Header,
        body: &'e Expression,
        mut scope: CodeScope,
    ) {
        let events = HeaderCoverage::of(header, self.headers);
        let begin = self.emit(EvalOp::BeginReducer(reducer, events.reached));
        let has_guards = header.variables.iter().any(|variable| variable.guard.is_some());
        let is_box = !has_guards
            && header.variables.iter().skip(1).all(|variable| is_independent(variable, scope.next_slot()));
        let inner = header.variables.iter().fold(scope, |scope, _| scope.with_variable());
        let carried = header.recurrence.as_ref().map(|recurrence| self.starts(recurrence, scope, inner));
        let mut outermost = None;
        let mut recall = None;
        let mut innermost = OPEN;
        for (index, variable) in header.variables.iter().enumerate() {
            if let Some(guard) = &variable.guard {
                let begin = self.emit(EvalOp::BeginGuard(OPEN));
                self.expression(guard, scope);
                self.emit(EvalOp::EndGuard(innermost));
                self.close_jump(begin);
            }
            for part in variable.values.parts() {
                self.expression(part, scope);
            }
            let is_read = |read: &TableRead<'_>| {
                read.prefix_range()
                    .zip(variable.values.range())
                    .is_some_and(|(read, own)| std::ptr::eq(read.0, own.0))
            };
            if let Some(number) = self.reads.iter().position(is_read) {
                recall = Some(self.emit(EvalOp::Recall(number, OPEN)));
            }
            self.emit(EvalOp::BeginRange(RangeShape {
                slot: scope.next_slot(),
                source: ValueSource::of(&variable.values),
                is_last: index + 1 == header.variables.len(),
                is_box,
            }));
            innermost = self.emit(EvalOp::NextValue(innermost));
            outermost.get_or_insert(innermost);
            scope = scope.with_variable();
        }
        self.filter(header, has_guards, innermost, scope);
        if let Some((recurrence, carried)) = header.recurrence.as_ref().zip(carried) {
            self.emit(EvalOp::SettleFilter);
            for next in &recurrence.nexts {
                self.expression(next, carried);
            }
            for slot in (inner.variables..carried.variables).rev() {
                self.emit(EvalOp::Assign(Slot(slot)));
            }
            scope = carried;
        }
        self.expression(body, scope);
        self.emit(EvalOp::Accumulate(innermost, events.evaluated));
        if let Some(outermost) = outermost {
            self.close_jump(outermost);
        }
        self.emit(EvalOp::EndReducer);
        if let Some(recurrence) = &header.recurrence {
            self.emit(EvalOp::Unbind(recurrence.starts.len()));
        }
        if let Some(recall) = recall {
            self.close_jump(recall);
        }
        let end = self.code.operations.len();
        self.code.reducers.push(ReducerSpan { begin, end, header: std::ptr::from_ref(header).addr() });
    }

    /// Binds the variables of a recurrence after those of `inner`, and returns the scope that sees them.
    fn starts(&mut self, recurrence: &'e Recurrence, outer: CodeScope, inner: CodeScope) -> CodeScope {
        let mut carried = inner;
        for start in &recurrence.starts {
            self.expression(start, outer);
            carried = carried.with_variable();
        }
        for slot in (inner.variables..carried.variables).rev() {
            self.emit(EvalOp::Bind(Slot(slot)));
        }
        carried
    }

    /// Compiles the guards and the filter, which jump to `next_value` if they reject the point.
    fn filter(&mut self, header: &'e Header, has_guards: bool, next_value: CodeAddress, scope: CodeScope) {
        if has_guards {
            self.emit(EvalOp::Guards);
        }
        match &header.filter {
            Some(filter) => self.expression(filter, scope),
            None if has_guards => {}
            None => return,
        }
        if has_guards && header.filter.is_some() {
            self.emit(EvalOp::And);
        }
        self.emit(EvalOp::Filter(next_value));
    }
}

/// Returns true only if the bounds of `variable` use no slot from `first` on.
fn is_independent(variable: &RangeVariable, first: Slot) -> bool {
    variable.values.parts().into_iter().flat_map(Expression::steps).all(|step| match step {
        PostfixStep::Variable(slot) => *slot < first,
        PostfixStep::Form(_) => false,
        _ => true,
    })
}
