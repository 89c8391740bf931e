//! Runs the code of any expression, exactly or with enclosures. This is the general evaluator, with which every fast
//! path must agree. It does not recurse, except into the body of an integral or an infinite range.

mod reuse;
mod scans;
mod sides;

use expression::{BinaryOperator, Comparison, Function, Limit, Slot};
use job::expressions::{Coverage, RefusalKind, Uncertainty};
use wire::limits::EVALUATION_HELD_BITS_MAX;

use super::{
    code::{CodeAddress, EvalCode, EvalOp, RangeShape, ValueSource},
    evidence::Evidence,
    limit,
    lists::{ListKind, ValueList},
    loops::{EndedLoop, LoopDepths, LoopResult, OpenLoops, bound, count_values},
    requests::LineRequests,
    variables::Variables,
};
use crate::{
    budget::{
        advice::WorkSituation,
        history::translate,
        work::{EvalStop, WorkBudget, check_held, malformed, refuse},
    },
    checksum::SideRule,
    choices::MemoryLimit,
    number_theory::{literal, prime::Primality},
    values::{
        digits::{ValueText, value_text},
        predicate,
        remainder::DividendCode,
        term::Arithmetic,
        truth::Truth,
        value::{StackValue, TermValue},
    },
    words::STEP_UNITS,
};

/// The memory that an evaluation holds is measured whenever values of this total size have been computed.
const UNMEASURED_BITS_MAX: u64 = EVALUATION_HELD_BITS_MAX / 16;
/// The cost of building a refusal that is postponed, and so does not end the evaluation.
const POSTPONED_UNITS: u64 = 500;

/// Evaluates expressions that share their variables, their budget and their evidence. It cannot be used after a refusal.
pub(crate) struct Evaluator<'a> {
    code: &'a EvalCode,
    arithmetic: Arithmetic<'a>,
    variables: Variables<'a>,
    evidence: Evidence,
    sides: SideRule,
    /// Whether the checksum takes real sides in full.
    is_precise: bool,
    coverage: Coverage,
    values: Vec<StackValue>,
    truths: Vec<Truth>,
    /// The address after each open call of a user's function.
    returns: Vec<CodeAddress>,
    loops: OpenLoops,
    /// The guards that are being evaluated. The innermost comes last.
    guards: Vec<OpenGuard>,
    unmeasured_bits: u64,
    trusts_probable_primes: bool,
    requests: Option<Box<LineRequests<'a>>>,
    /// When the spent work exceeds this, `requests` checks whether to request a running reducer early.
    next_look_units: u64,
    has_only_words: bool,
    /// The side of a comparison whose value the answer reports, 0 for the left.
    told_side: Option<usize>,
    /// Its value in the latest comparison outside all loops.
    told_value: Option<StackValue>,
    /// The value of each term that its running loop does not change, once it is computed.
    kept: Vec<Option<LoopResult>>,
    tables: Option<reuse::PointTables<'a>>,
    enclosed_entry_turns: Option<u64>,
    last_turns: u64,
}

/// The state to restore if a guard is undefined. Its refusal is raised only if the ranges after the guard have a point.
struct OpenGuard {
    /// The address after the guard.
    end: CodeAddress,
    values: usize,
    truths: usize,
    returns: usize,
    bindings: usize,
    loops: LoopDepths,
}

impl<'a> Evaluator<'a> {
    pub(crate) fn new(
        code: &'a EvalCode,
        arithmetic: Arithmetic<'a>,
        variables: Variables<'a>,
        evidence: Evidence,
    ) -> Self {
        Self {
            code,
            arithmetic,
            variables,
            evidence,
            sides: SideRule::Digests,
            is_precise: false,
            coverage: Coverage::default(),
            values: Vec::new(),
            truths: Vec::new(),
            returns: Vec::new(),
            loops: OpenLoops::default(),
            guards: Vec::new(),
            unmeasured_bits: 0,
            trusts_probable_primes: false,
            requests: None,
            next_look_units: u64::MAX,
            has_only_words: true,
            told_side: None,
            told_value: None,
            kept: Vec::new(),
            tables: None,
            enclosed_entry_turns: None,
            last_turns: 0,
        }
    }

    /// Evaluates the boolean expression at `start`.
    pub(crate) fn truth(&mut self, start: CodeAddress) -> Result<Truth, EvalStop> {
        self.run(start)?;
        self.pop_truth()
    }

    /// Evaluates the numeric expression at `start`.
    pub(crate) fn value(&mut self, start: CodeAddress) -> Result<StackValue, EvalStop> {
        self.run(start)?;
        self.pop()
    }

    /// Evaluates the values of a variable, whose operands [`CodeBuilder::add_list`](super::code::CodeBuilder::add_list)
    /// has put at `start`.
    pub(crate) fn list(&mut self, start: CodeAddress, kind: ListKind) -> Result<ValueList, EvalStop> {
        self.run(start)?;
        self.pop_list(kind).map_err(|stop| self.advise(stop, None))
    }

    /// Evaluates and formats the numeric expression at `start`.
    pub(crate) fn value_text(&mut self, start: CodeAddress) -> Result<ValueText, EvalStop> {
        let value = self.value(start)?.into_term();
        let Arithmetic { work, rules, limits, .. } = &mut self.arithmetic;
        value_text(work, &value, *rules, *limits).map_err(|stop| self.advise(stop, None))
    }

    /// Evaluates the constants of a scan, each of which sees those before it. Threads may share the values. A
    /// value that is `given` is not evaluated.
    pub(crate) fn constants(
        &mut self,
        starts: &[CodeAddress],
        given: &[Option<StackValue>],
    ) -> Result<Vec<StackValue>, EvalStop> {
        for (slot, start) in (0..).map(Slot).zip(starts) {
            match given.get(slot.0 as usize) {
                Some(Some(value)) => self.values.push(value.clone()),
                _ => self.run(*start)?,
            }
            let value = self.pop_bound().map_err(|stop| self.advise(stop, None))?;
            self.variables.bind(slot, value);
        }
        let mut constants: Vec<StackValue> = std::iter::from_fn(|| self.variables.unbind()).collect();
        constants.reverse();
        for constant in &constants {
            let StackValue::General(value) = constant else { continue };
            for part in value.parts() {
                if let TermValue::Enclosed(term) = part {
                    let narrowed = self.arithmetic.sharing.narrow(&mut self.arithmetic.work, term);
                    narrowed.map_err(|stop| self.word(stop))?;
                }
            }
        }
        self.arithmetic.sharing.freeze();
        Ok(constants)
    }

    /// Adds a value to the evidence.
    pub(crate) fn absorb(&mut self, value: &StackValue) -> Result<(), EvalStop> {
        self.evidence.side(&mut self.arithmetic, value).map_err(|stop| self.word(stop))
    }

    pub(crate) fn work(&mut self) -> &mut WorkBudget<'a> {
        &mut self.arithmetic.work
    }

    pub(crate) fn spent_units(&self) -> u64 {
        self.arithmetic.work.spent()
    }

    pub(crate) fn evidence(&self) -> &Evidence {
        &self.evidence
    }

    pub(crate) fn cover(&mut self, event: Coverage) {
        self.coverage |= event;
    }

    pub(crate) fn coverage(&self) -> Coverage {
        if self.arithmetic.rules.choices.has_notes { self.coverage } else { Coverage::default() }
    }

    fn run(&mut self, start: CodeAddress) -> Result<(), EvalStop> {
        let operations = self.code.operations();
        let mut address = start;
        loop {
            let operation = &operations[address];
            if matches!(operation, EvalOp::Return) && self.returns.is_empty() {
                return Ok(());
            }
            match self.execute(operation, address + 1) {
                Ok(next) => address = next,
                Err(stop) => {
                    address = self.postpone(stop).map_err(|stop| self.advise(stop, Some(address)))?;
                }
            }
        }
    }

    /// Stores the refusal of a guard until the ranges after it have a point, and returns the address at which to continue.
    /// Passes on any other stop.
    #[cold]
    fn postpone(&mut self, stop: EvalStop) -> Result<CodeAddress, EvalStop> {
        let EvalStop::Refused(refusal) = stop else { return Err(stop) };
        let Some(guard) = self.guards.pop_if(|_| refusal.kind != RefusalKind::Work) else {
            return Err(EvalStop::Refused(refusal));
        };
        self.arithmetic.work.charge(POSTPONED_UNITS)?;
        self.values.truncate(guard.values);
        self.truths.truncate(guard.truths);
        self.returns.truncate(guard.returns);
        while self.variables.bindings() > guard.bindings {
            self.variables.unbind();
        }
        self.loops.return_to(guard.loops);
        self.loops.set_guard(Err(refusal))?;
        Ok(guard.end)
    }

    /// Returns the address of the operation that follows, which is `next` unless this one jumps.
    #[inline]
    fn execute(&mut self, operation: &EvalOp, next: CodeAddress) -> Result<CodeAddress, EvalStop> {
        let jump_if = |jumps: bool, target: &CodeAddress| Ok(if jumps { *target } else { next });
        match operation {
            EvalOp::Word(word) => {
                self.arithmetic.charge_step()?;
                self.values.push(StackValue::Word(*word));
            }
            EvalOp::Literal(value) => {
                let copy = self.arithmetic.copy(value)?;
                self.push(copy)?;
            }
            EvalOp::Number(number) => {
                self.arithmetic.charge_step()?;
                let value = literal::value(&mut self.arithmetic.work, number)?;
                self.push(value.into())?;
            }
            EvalOp::Constant(constant) => {
                self.arithmetic.charge_step()?;
                self.push((*constant).into())?;
            }
            EvalOp::Variable(slot) => self.variable(*slot)?,
            EvalOp::Negate => {
                let operand = self.pop()?;
                let value = self.arithmetic.negate(operand)?;
                self.push(value)?;
            }
            EvalOp::Binary(operator) => self.binary(*operator)?,
            EvalOp::Call(function) => {
                self.call(*function)?;
                if self.observes_reals() {
                    self.absorb_call(*function);
                }
            }
            EvalOp::Dividend(code) => self.dividend(code)?,
            EvalOp::Limit(limit, variables) => self.limit(limit, *variables)?,
            EvalOp::Hypergeometric { operands, upper } => self.hypergeometric(*operands, *upper)?,
            EvalOp::Forget(numbers) => self.forget(numbers.clone()),
            EvalOp::Reuse(number, target) => return jump_if(self.reuse(*number)?, target),
            EvalOp::Keep(term) => self.keep(*term)?,
            EvalOp::Recall(read, target) => return jump_if(self.recall(*read)?, target),
            EvalOp::Side { is_compared } => self.side(*is_compared)?,
            EvalOp::Compare { operator, is_negated } => self.compare(*operator, *is_negated)?,
            EvalOp::Decision => {
                let truth = self.pop_truth()?;
                self.push_decision(truth);
            }
            EvalOp::IsPrime => self.test_prime()?,
            EvalOp::IsSquare => self.test_square()?,
            EvalOp::IsPower => self.test_power()?,
            EvalOp::Not => {
                self.arithmetic.charge_logic()?;
                let operand = self.pop_truth()?;
                self.truths.push(operand.not());
            }
            EvalOp::SkipIfFalse(target) => {
                self.arithmetic.charge_logic()?;
                return jump_if(self.truths.last().is_some_and(|left| left.is_false()), target);
            }
            EvalOp::And => self.join(Truth::and)?,
            EvalOp::SkipIfTrue(target) => {
                self.arithmetic.charge_logic()?;
                return jump_if(self.truths.last() == Some(&Truth::True), target);
            }
            EvalOp::Or => self.join(Truth::or)?,
            EvalOp::Equivalent => {
                self.arithmetic.charge_logic()?;
                self.join(Truth::equivalent)?;
            }
            EvalOp::Enter => self.arithmetic.charge_step()?,
            EvalOp::Branch(target) => return jump_if(!self.pop_truth()?.settled("if")?, target),
            EvalOp::Jump(target) => return Ok(*target),
            EvalOp::Bind(slot) => {
                let value = self.pop_bound()?;
                self.variables.bind(*slot, value);
            }
            EvalOp::Unbind(count) => {
                for _ in 0..*count {
                    self.variables.unbind();
                }
            }
            EvalOp::Apply(index) => {
                self.returns.push(next);
                return Ok(self.code.function(*index));
            }
            EvalOp::Return => return self.returns.pop().ok_or_else(malformed),
            EvalOp::BeginReducer(reducer, reached) => {
                if self.requests.is_some()
                    && let Some(end) = self.pass_known_reducer(next - 1)?
                {
                    return Ok(end);
                }
                self.cover(*reached);
                self.arithmetic.charge_step()?;
                self.loops.begin_reducer(*reducer, &self.arithmetic);
            }
            EvalOp::BeginRange(shape) => self.begin_range(*shape)?,
            EvalOp::NextValue(target) => {
                if self.arithmetic.work.spent_in_all() > self.next_look_units {
                    self.look_at_reducers()?;
                }
                return jump_if(
                    !self.loops.next_value(&mut self.variables, &mut self.arithmetic.work)?,
                    target,
                );
            }
            EvalOp::BeginGuard(end) => self.begin_guard(*end),
            EvalOp::EndGuard(target) => return jump_if(!self.end_guard()?, target),
            EvalOp::Guards => self.truths.push(self.loops.guards()?),
            EvalOp::SettleFilter => self.loops.settle_filter()?,
            EvalOp::Assign(slot) => self.rebind(*slot)?,
            EvalOp::Filter(target) => {
                let filter = self.pop_truth()?;
                return jump_if(!self.loops.filter(filter)?, target);
            }
            EvalOp::Accumulate(target, evaluated) => {
                self.cover(*evaluated);
                return jump_if(!self.accumulate()?, target);
            }
            EvalOp::EndReducer => {
                if self.requests.is_some() {
                    self.note_ending_reducer()?;
                }
                let ended = self.loops.end_reducer(&mut self.arithmetic, &mut self.variables)?;
                self.end_loop(ended)?;
            }
            EvalOp::BeginIteration(result) => {
                self.arithmetic.charge_step()?;
                self.loops.begin_iteration(*result, &self.arithmetic.work);
            }
            EvalOp::TestIteration(target) => {
                let condition = self.pop_truth()?;
                return jump_if(!self.loops.test_iteration(condition, &mut self.arithmetic.work)?, target);
            }
            EvalOp::Rebind { slot, turn } => {
                self.rebind(*slot)?;
                return Ok(*turn);
            }
            EvalOp::EndIteration => {
                let ended = self.loops.end_iteration(&mut self.variables)?;
                self.end_loop(ended)?;
            }
        }
        Ok(next)
    }

    #[inline]
    fn pop(&mut self) -> Result<StackValue, EvalStop> {
        self.values.pop().ok_or_else(malformed)
    }

    #[inline]
    fn pop_truth(&mut self) -> Result<Truth, EvalStop> {
        self.truths.pop().ok_or_else(malformed)
    }

    /// Pops the value for a variable.
    fn pop_bound(&mut self) -> Result<StackValue, EvalStop> {
        let value = self.pop()?;
        self.bindable(value)
    }

    fn bindable(&mut self, value: StackValue) -> Result<StackValue, EvalStop> {
        match value {
            StackValue::General(value) if value.exact().is_none() => {
                let bits_before = self.arithmetic.sharing.created_bits();
                let value = self.arithmetic.bound(value)?;
                self.unmeasured_bits += self.arithmetic.sharing.created_bits() - bits_before;
                Ok(value.into())
            }
            value => Ok(value),
        }
    }

    /// Pushes a value and counts its memory. Wide integers are exempt, because the length of the text bounds their number.
    fn push(&mut self, value: StackValue) -> Result<(), EvalStop> {
        self.has_only_words &= matches!(value, StackValue::Word(_));
        if value.is_wide() {
            self.values.push(value);
            return Ok(());
        }
        self.unmeasured_bits += value.held_bits();
        self.values.push(value);
        self.watch_memory()
    }

    #[inline]
    fn watch_memory(&mut self) -> Result<(), EvalStop> {
        if self.unmeasured_bits > UNMEASURED_BITS_MAX { self.check_memory() } else { Ok(()) }
    }

    #[cold]
    fn check_memory(&mut self) -> Result<(), EvalStop> {
        self.unmeasured_bits = 0;
        if self.arithmetic.rules.choices.memory_limit != MemoryLimit::PerEvaluation {
            return Ok(());
        }
        let mut held_bits =
            self.loops.held_bits() + self.arithmetic.sharing.held_bits(&mut self.arithmetic.work)?;
        for value in self.values.iter().chain(self.variables.values()) {
            self.arithmetic.work.charge(STEP_UNITS)?;
            held_bits += value.held_bits();
        }
        check_held(held_bits)
    }

    #[inline]
    fn variable(&mut self, slot: Slot) -> Result<(), EvalStop> {
        match self.variables.get(slot).ok_or_else(|| self.variables.stop(slot))? {
            StackValue::Word(word) => {
                self.values.push(StackValue::Word(*word));
                self.arithmetic.charge_step()
            }
            value @ StackValue::General(_) => {
                let copy = self.arithmetic.copy(value)?;
                self.push(copy)
            }
        }
    }

    #[inline]
    fn rebind(&mut self, slot: Slot) -> Result<(), EvalStop> {
        if let (Some(StackValue::Word(variable)), Some(StackValue::Word(word))) =
            (self.variables.get_mut(slot), self.values.last())
        {
            *variable = *word;
            self.values.pop();
            return Ok(());
        }
        let value = self.pop_bound()?;
        *self.variables.get_mut(slot).ok_or_else(malformed)? = value;
        Ok(())
    }

    #[inline]
    fn binary(&mut self, operator: BinaryOperator) -> Result<(), EvalStop> {
        if let [.., StackValue::Word(left), StackValue::Word(right)] = self.values.as_mut_slice()
            && let Some(word) = self.arithmetic.binary_of_words(operator, *left, *right)?
        {
            *left = word;
            self.values.pop();
            return Ok(());
        }
        let right = self.pop()?;
        let left = self.pop()?;
        if operator == BinaryOperator::Modulo && (left.is_fraction() || right.is_fraction()) {
            self.cover(Coverage::FRACTION_REMAINDER);
        }
        let value = self.arithmetic.binary(operator, left, right)?;
        self.push(value)
    }

    fn call(&mut self, function: Function) -> Result<(), EvalStop> {
        let first = self.values.len().checked_sub(function.arity()).ok_or_else(malformed)?;
        if let Some(word) = self.arithmetic.call_of_words(function, &self.values[first..])? {
            self.values.truncate(first);
            self.values.push(StackValue::Word(word));
            return Ok(());
        }
        let value = self.arithmetic.call(function, self.values.split_off(first))?;
        self.push(value)
    }

    #[inline(never)]
    fn limit(&mut self, limit: &Limit, variables: u32) -> Result<(), EvalStop> {
        let end = limit.end.is_some().then(|| self.pop()).transpose()?;
        let first = limit.first.is_some().then(|| self.pop()).transpose()?;
        let value = limit::evaluate(&mut self.arithmetic, &self.variables, limit, variables, [first, end])?;
        self.push(value)
    }

    #[inline(never)]
    fn hypergeometric(&mut self, operands: usize, upper: usize) -> Result<(), EvalStop> {
        let first = self.values.len().checked_sub(operands).ok_or_else(malformed)?;
        let value = self.arithmetic.hypergeometric(upper, self.values.split_off(first))?;
        self.push(value)
    }

    fn dividend(&mut self, code: &DividendCode) -> Result<(), EvalStop> {
        let divisor = self.pop()?;
        let first = self.values.len().checked_sub(code.terms()).ok_or_else(malformed)?;
        let dividend = if let Some((word, units)) = code.of_words(&self.values[first..]) {
            self.arithmetic.work.charge(units)?;
            self.values.truncate(first);
            StackValue::Word(word)
        } else {
            code.evaluate(&mut self.arithmetic, self.values.drain(first..), &divisor)?
        };
        self.push(dividend)?;
        self.values.push(divisor);
        Ok(())
    }

    #[inline]
    fn compare(&mut self, operator: Comparison, is_negated: bool) -> Result<(), EvalStop> {
        self.arithmetic.charge_logic()?;
        if is_negated {
            self.arithmetic.charge_logic()?;
        }
        if self.observes_reals()
            && let Some(order) = self.absorb_compared()?
        {
            self.truths.push((operator.accepts(order) != is_negated).into());
            self.values.truncate(self.values.len() - 2);
            return Ok(());
        }
        // Only the answer to a plain expression says after how many digits two sides differ.
        let counts_digits = self.loops.is_empty() && self.evidence.is_digest();
        if let [.., StackValue::Word(left), StackValue::Word(right)] = self.values.as_slice()
            && self.arithmetic.costs.are_flat
            && !counts_digits
        {
            self.truths.push((operator.accepts(left.cmp(right)) != is_negated).into());
            self.values.pop();
            self.values.pop();
            return Ok(());
        }
        if let Some(side) = self.told_side.filter(|_| counts_digits) {
            self.told_value = self.values.iter().nth_back(1 - side).cloned();
        }
        let right = self.pop()?.into_term();
        let left = self.pop()?.into_term();
        let question = predicate::OrderQuestion { operator, is_negated, counts_digits };
        self.truths.push(predicate::compare(&mut self.arithmetic, question, &left, &right)?);
        Ok(())
    }

    fn test_prime(&mut self) -> Result<(), EvalStop> {
        let value = self.pop()?;
        let primality = predicate::primality(&mut self.arithmetic, &value)?;
        if self.loops.is_empty() {
            self.evidence.primality(primality);
        }
        self.truths.push(match primality {
            Primality::Prime => Truth::True,
            Primality::Composite => Truth::False(None),
            Primality::Probable if self.trusts_probable_primes => Truth::True,
            Primality::Probable => Truth::Unknown(Uncertainty::ProbablePrime),
        });
        Ok(())
    }

    fn test_square(&mut self) -> Result<(), EvalStop> {
        let value = self.pop()?;
        let is_square = predicate::is_square(&mut self.arithmetic, &value)?;
        self.push_decision(is_square.into());
        Ok(())
    }

    fn test_power(&mut self) -> Result<(), EvalStop> {
        let degree = self.pop()?;
        let value = self.pop()?;
        let is_power = predicate::is_power(&mut self.arithmetic, value, degree)?;
        self.push_decision(is_power.into());
        Ok(())
    }

    fn push_decision(&mut self, decision: Truth) {
        if self.loops.is_empty() {
            self.evidence.decision(decision);
        }
        self.truths.push(decision);
    }

    #[inline]
    fn join(&mut self, connective: impl Fn(Truth, Truth) -> Truth) -> Result<(), EvalStop> {
        let right = self.pop_truth()?;
        let left = self.pop_truth()?;
        self.truths.push(connective(left, right));
        Ok(())
    }

    fn begin_range(&mut self, shape: RangeShape) -> Result<(), EvalStop> {
        self.arithmetic.charge_step()?;
        let (first, values) = match shape.source {
            ValueSource::Range { includes_end } => {
                let end = self.pop()?;
                let first = self.pop()?;
                let values = count_values(&first, &end, includes_end)?;
                (first, values)
            }
            ValueSource::Open => (bound(&self.pop()?)?.into(), u64::MAX),
            ValueSource::List(kind) => return self.begin_list(shape, kind),
        };
        self.variables.bind(shape.slot, first);
        self.loops.begin_range(shape, values, None, &self.arithmetic.work)
    }

    fn begin_list(&mut self, shape: RangeShape, kind: ListKind) -> Result<(), EvalStop> {
        let list = self.pop_list(kind)?;
        self.unmeasured_bits += list.held_bits();
        self.variables.bind(shape.slot, StackValue::Word(0));
        self.loops.begin_range(shape, list.len() as u64, Some(list), &self.arithmetic.work)?;
        self.watch_memory()
    }

    fn pop_list(&mut self, kind: ListKind) -> Result<ValueList, EvalStop> {
        let first = self.values.len().checked_sub(kind.operands()).ok_or_else(malformed)?;
        if matches!(kind, ListKind::Written(_)) {
            for item in self.values.split_off(first) {
                let item = self.bindable(item)?;
                self.values.push(item);
            }
        }
        let list = ValueList::new(&mut self.arithmetic.work, kind, &self.values[first..]);
        self.values.truncate(first);
        list
    }

    fn begin_guard(&mut self, end: CodeAddress) {
        self.guards.push(OpenGuard {
            end,
            values: self.values.len(),
            truths: self.truths.len(),
            returns: self.returns.len(),
            bindings: self.variables.bindings(),
            loops: self.loops.depths(),
        });
    }

    /// Returns whether the ranges after the guard must be evaluated.
    fn end_guard(&mut self) -> Result<bool, EvalStop> {
        self.guards.pop();
        let guard = self.pop_truth()?;
        self.loops.set_guard(Ok(guard))?;
        Ok(!guard.is_false())
    }

    /// Returns whether the body decides its reducer.
    #[inline]
    fn accumulate(&mut self) -> Result<bool, EvalStop> {
        let mut grown_bits = 0;
        let is_decided = self.loops.accumulate(
            &mut self.arithmetic,
            &mut self.values,
            &mut self.truths,
            &self.variables,
            &mut grown_bits,
        )?;
        if grown_bits > 0 {
            self.unmeasured_bits += grown_bits;
            self.watch_memory()?;
        }
        Ok(is_decided)
    }

    fn end_loop(&mut self, ended: EndedLoop) -> Result<(), EvalStop> {
        if self.loops.is_empty() {
            self.last_turns = ended.turns;
            self.absorb(&StackValue::Word(ended.turns.into()))?;
            if self.evidence.is_digest() {
                match &ended.result {
                    LoopResult::Value(value) => self.absorb(value)?,
                    LoopResult::Truth(truth) => self.evidence.decision(*truth),
                }
            }
        }
        match ended.result {
            LoopResult::Value(value) => self.push(value)?,
            LoopResult::Truth(truth) => self.truths.push(truth),
        }
        Ok(())
    }

    /// Words a refusal as this version of answers does. Each refusal of an operation passes here before it leaves.
    #[cold]
    fn word(&self, mut stop: EvalStop) -> EvalStop {
        if let EvalStop::Refused(refusal) = &mut stop {
            self.arithmetic.work.shortfalls.blame_wide_value(&mut refusal.message);
            translate(self.arithmetic.rules.choices.wording, &mut refusal.message);
        }
        stop
    }

    /// Like [`Self::word`], and suggests a factor in a refusal for work. `address` is that of the refused operation.
    #[cold]
    fn advise(&self, stop: EvalStop, address: Option<CodeAddress>) -> EvalStop {
        let Arithmetic { work, rules, .. } = &self.arithmetic;
        let (EvalStop::Refused(_), Some(denial)) = (&stop, work.denial()) else {
            return self.word(stop);
        };
        if !rules.choices.takes_work_factor {
            return self.word(stop);
        }
        let address = self.returns.first().copied().or(address);
        let situation = WorkSituation {
            work,
            denial,
            factor: rules.work_factor(),
            ranges: self.loops.progress(),
            spent_before_iteration: self.loops.spent_before_iteration(),
            later_reducers: address.map_or(0, |address| self.code.reducers_after(address)),
        };
        self.word(refuse(RefusalKind::Work, situation.message()))
    }
}
