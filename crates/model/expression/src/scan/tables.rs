//! Finds the terms that many points of a scan have in common. A worker keeps their values in *tables*. A point that reads
//! a table is charged less, so outcomes depend on this rule.
//!
//! A term reads some variables. Those that stay the same along a row of points form the *key* of its table, and at most one
//! more number, the *index*, chooses the entry. The rule follows values through `let` and through calls.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
};

use super::{
    Goal, Scan,
    integral::{NumberSet, SlotSets},
    invariants::{evaluated_terms, largest_terms},
    literal,
    scopes::{SlotUses, body_scope},
    sharing::estimated_points,
};
use crate::{
    BinaryOperator, Expression, Feature, Form, Header, LogicFormula, PostfixStep, RangeVariable, Reducer,
    Slot, Term, Values,
    folding::{fold, fold_constants},
    parts::{forms_outside_limits, is_always_defined},
    split_last_operand,
};

/// A longer statement, with its calls written out, has no tables.
const STEPS_MAX: usize = 4096;
/// A table for each row pays only if rows have about this many points.
const ROW_POINTS_MIN: u128 = 1 << 9;
/// In a scan of at most this many points, each point may have prefixes of its own, which the turns of its loops share.
const FEW_POINTS_MAX: u128 = 1 << 10;

#[derive(Debug, Clone)]
pub struct Table {
    pub kind: TableKind,
    /// Has the term at each index. Its constants are the first ones of the whole scan, and its variables are the key and
    /// then the index. It has no sides.
    pub terms: Scan,
    /// Whether it has the prefixes of a reducer of several variables. Each term is then a *row*: that reducer over the later
    /// variables, at one value of the first. The turns of a prefix are those of its rows.
    pub has_rows: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum TableKind {
    /// One entry, at the index 0.
    Constant,
    /// A loop, or a costly formula, as a function of one integer.
    Function,
    /// A reducer over each prefix of its range. The index is the number of values, and the key ends with the first value.
    /// The last variable of the terms is that of the reducer, and the condition of an `all` is negated.
    Prefixes(Reducer),
}

/// A term of a scan whose value a table has.
#[derive(Debug, Clone)]
pub struct TableRead<'s> {
    /// One loop, a term without a form, or a [call](TableRead::is_call).
    pub steps: &'s [PostfixStep],
    pub table: Table,
    /// The slot for each number of the key. A number without a slot is 0.
    pub key: Vec<Option<Slot>>,
    /// The argument of a [`TableKind::Function`], unless that is the operand of a call.
    pub argument: Option<Slot>,
}

/// How a value changes within a scan. Each kind includes those before it.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Change {
    Never,
    WithRow,
    /// Hardly two points have the same value.
    WithPoint,
    /// The same value may come up at many points.
    Recurring,
}

/// The variables that a term sees.
#[derive(Debug, Clone)]
struct Context {
    slots: Vec<Change>,
    /// So many of the first slots hold the constants of the scan.
    constants: usize,
}

/// Steps of the text, with what holds wherever they are evaluated.
struct Visited<'s> {
    steps: &'s [PostfixStep],
    context: Context,
}

#[derive(Default)]
struct TableSearch<'s> {
    /// In the order of the text.
    visited: Vec<Visited<'s>>,
    indices: BTreeMap<*const PostfixStep, usize>,
    uses: SlotUses,
}

impl Scan {
    /// Returns the reads of the filter, the `with` and the body. `own` is the kind of table whose terms this scan has.
    #[must_use]
    pub fn table_reads(&self, own: Option<TableKind>) -> Vec<TableRead<'_>> {
        let nexts = self.header.recurrence.iter().flat_map(|recurrence| &recurrence.nexts);
        let others = self.header.filter.iter().chain(nexts.clone());
        if !self.dialect.has_feature(Feature::TABLES) || self.body.written_out(others, STEPS_MAX).is_none() {
            return Vec::new();
        }
        let mut search = TableSearch::default();
        let mut context = self.point_context(own);
        if let Some(filter) = &self.header.filter {
            search.visit(filter.steps(), &context);
        }
        if self.running.is_none() {
            context = context.with_scope(body_scope(&self.header, self.constants.len()));
        }
        for part in nexts.chain([&self.body]) {
            search.visit(part.steps(), &context);
        }
        let own_term = own.and_then(|kind| self.tabulated_term(kind));
        let mut reads = Vec::new();
        for Visited { steps, context } in &search.visited {
            let mut maker = ReadMaker { scan: self, context, uses: &mut search.uses };
            if own_term.is_some_and(|term| std::ptr::eq(term.steps(), *steps)) {
                // Routines add up a long constant range faster than exact arithmetic does.
                reads.extend(maker.prefixes(steps).filter(|read| read.table.has_short_values()));
            } else {
                reads.extend(maker.constant_terms(steps));
                reads.extend(maker.formulas(steps));
                reads.extend(maker.calls(steps));
                reads.extend(steps.chunks(1).filter_map(|step| maker.of_loop(step)));
            }
        }
        reads
    }

    fn point_context(&self, own: Option<TableKind>) -> Context {
        let outer = self.header.variables.len() - 1;
        let constants = self.constants.len();
        let (outer_change, last_change) = match own {
            Some(TableKind::Function) => (Change::Never, Change::WithPoint),
            Some(_) => (Change::WithRow, Change::WithPoint),
            None if outer == 0 => (Change::Never, Change::WithPoint),
            None if self.has_long_rows() => (Change::WithRow, Change::Recurring),
            None => (Change::Recurring, Change::Recurring),
        };
        let mut slots = vec![Change::Never; constants];
        slots.resize(constants + outer, outer_change);
        slots.push(last_change);
        slots.extend(self.running.iter().flat_map(|running| &running.sums).map(|_| Change::Recurring));
        Context { slots, constants }
    }

    fn has_long_rows(&self) -> bool {
        let mut outer = self.header.clone();
        outer.variables.pop();
        let [points, rows] =
            [&self.header, &outer].map(|header| estimated_points(header, fold_constants(&self.constants)));
        points < u128::MAX && points / rows >= ROW_POINTS_MIN
    }

    /// Returns the copy of the term, if this scan has the terms of a constant or of a function.
    fn tabulated_term(&self, kind: TableKind) -> Option<&Expression> {
        match (kind, self.body.forms().next()) {
            (TableKind::Constant | TableKind::Function, Some(Form::Apply { body, .. })) => Some(body),
            _ => None,
        }
    }
}

impl Table {
    /// Returns whether the table has the values of a loop.
    #[must_use]
    pub fn is_of_loop(&self) -> bool {
        self.terms.tabulated_term(self.kind).is_none_or(|term| as_loop(term.steps()).is_some())
    }

    /// Returns whether both have the same entries, and number their headers alike.
    #[must_use]
    pub fn is_same(&self, other: &Self) -> bool {
        let [one, two] = [&self.terms, &other.terms];
        // The constants may be too long to compare, and are those of one scan.
        (self.kind, one.constants.len(), &one.header, &one.body)
            == (other.kind, two.constants.len(), &two.header, &two.body)
            && self.has_rows == other.has_rows
            && one.headers().len() == two.headers().len()
    }

    /// Returns the point of the terms that gives the entry at `index`. For prefixes, it is that of the last term.
    #[must_use]
    pub fn point(&self, key: &[i128], index: u64) -> Option<Vec<i128>> {
        let mut point = key.to_vec();
        let last = match self.kind {
            TableKind::Prefixes(_) => point.pop()?.checked_add(i128::from(index) - 1)?,
            TableKind::Constant | TableKind::Function => index.into(),
        };
        point.push(last);
        Some(point)
    }

    /// Returns whether its terms may be numbers other than integers.
    #[must_use]
    pub fn may_have_fractions(&self) -> bool {
        let Scan { constants, header, body, dialect, .. } = &self.terms;
        body.is_value() && SlotSets::in_dialect(constants, *dialect).of_body(header, body) == NumberSet::Reals
    }

    /// Returns whether the entries of these prefixes are integers that hardly grow.
    fn has_short_values(&self) -> bool {
        match self.kind {
            TableKind::Prefixes(Reducer::Count) => true,
            TableKind::Prefixes(Reducer::Sum | Reducer::Min | Reducer::Max) => !self.may_have_fractions(),
            _ => false,
        }
    }
}

impl TableRead<'_> {
    #[must_use]
    pub fn as_loop(&self) -> Option<&Form> {
        as_loop(self.steps)
    }

    /// Returns whether it is only the call of a function, without the steps of its argument.
    #[must_use]
    pub fn is_call(&self) -> bool {
        matches!(self.steps, [PostfixStep::Call(_)])
    }

    /// Returns the range of a reducer that reads its prefixes, as [`Values::range`] does.
    #[must_use]
    pub fn prefix_range(&self) -> Option<(&Expression, &Expression, bool)> {
        match (self.table.kind, self.as_loop()?) {
            (TableKind::Prefixes(_), Form::Reduce { header, .. }) => header.variables[0].values.range(),
            _ => None,
        }
    }

    /// Returns each header of the term, and its copy among the terms of the table.
    #[must_use]
    pub fn header_copies(&self) -> Vec<(&Header, &Header)> {
        let Some(form) = self.as_loop() else { return Vec::new() };
        let terms = &self.table.terms;
        let copy = terms.tabulated_term(self.table.kind).and_then(|term| as_loop(term.steps()));
        let (own, parts) = match (form, copy) {
            (Form::Reduce { header, body, .. }, None)
                if self.table.has_rows
                    && let Some(Form::Reduce { header: row, body: term, .. }) =
                        as_loop(terms.body.steps()) =>
            {
                let copied = terms.header.filter.iter().chain(repeated_parts(row, 0, term)).collect();
                (Some((header, row)), [repeated_parts(header, 1, body), copied])
            }
            (Form::Reduce { header, body, .. }, None) => {
                let parts = [
                    repeated_parts(header, 1, body),
                    repeated_parts(&terms.header, terms.header.variables.len(), &terms.body),
                ];
                (Some((header, &terms.header)), parts)
            }
            (Form::Reduce { header, .. }, Some(copy @ Form::Reduce { header: copied, .. })) => {
                (Some((header, copied)), [form.parts(), copy.parts()])
            }
            (_, copy) => (None, [form.parts(), copy.map_or_default(Form::parts)]),
        };
        let [written, copied] = parts.map(|parts| forms_outside_limits(parts).filter_map(header_of));
        own.into_iter().chain(written.zip(copied)).collect()
    }
}

fn header_of(form: &Form) -> Option<&Header> {
    if let Form::Reduce { header, .. } = form { Some(header) } else { None }
}

fn as_loop(steps: &[PostfixStep]) -> Option<&Form> {
    if let [PostfixStep::Form(form)] = steps { form.is_loop().then_some(form) } else { None }
}

/// Returns the parts of a reducer that are evaluated for each value of its first `outer` variables.
fn repeated_parts<'e>(header: &'e Header, outer: usize, body: &'e Expression) -> Vec<&'e Expression> {
    let inner = header.variables[outer..]
        .iter()
        .flat_map(|variable| variable.guard.iter().chain(variable.values.parts()));
    let nexts = header.recurrence.iter().flat_map(|recurrence| &recurrence.nexts);
    inner.chain(&header.filter).chain(nexts).chain([body]).collect()
}

/// Writes a reducer of several variables as one of its first variable, whose terms are [rows](Table::has_rows). Returns `None`
/// if an empty row has no value, or if a row needs those before it.
fn by_rows(reducer: Reducer, header: &Header, body: &Expression) -> Option<(Reducer, Header, Expression)> {
    let of_rows = match reducer {
        _ if header.recurrence.is_some() => return None,
        Reducer::Count => Reducer::Sum,
        Reducer::Sum | Reducer::Product | Reducer::Exists | Reducer::All => reducer,
        Reducer::Min | Reducer::Max | Reducer::First | Reducer::Last | Reducer::CountDistinct => return None,
    };
    // An undefined guard refuses no empty row, but as a filter it would end the table.
    header.variables[1].guard.iter().all(is_always_defined).then_some(())?;
    let mut inner = header.clone();
    let variables = vec![inner.variables.remove(0)];
    let outer = Header { variables, filter: inner.variables[0].guard.take(), recurrence: None };
    let row = Form::Reduce { reducer, header: inner, body: body.clone() };
    Some((of_rows, outer, whole_expression(vec![PostfixStep::Form(Box::new(row))])))
}

/// Makes an expression of a term, or of one form with a truth.
fn whole_expression(steps: Vec<PostfixStep>) -> Expression {
    let is_boolean = matches!(&steps[..], [PostfixStep::Form(form)] if !form.is_value());
    let formulas = Vec::from_iter(is_boolean.then_some(LogicFormula::Form(Term { first: 0, end: 1 })));
    Expression { steps, formulas }
}

impl Context {
    /// Adds the variables of a loop.
    fn with_scope(&self, scope: usize) -> Self {
        let mut slots = self.slots.clone();
        slots.resize(scope, Change::Recurring);
        Self { slots, constants: self.constants }
    }

    fn change_of(&self, slots: &BTreeSet<usize>) -> Change {
        slots.iter().map(|slot| self.slots[*slot]).max().unwrap_or(Change::Never)
    }

    /// Adds another call of the same function.
    fn join(&mut self, other: &Self) {
        self.constants = self.constants.min(other.constants);
        for (own, other) in self.slots.iter_mut().zip(&other.slots) {
            *own = match (*own, *other) {
                // As in `f(n + 1) - f(n)`.
                (Change::WithPoint, _) | (_, Change::WithPoint) => Change::Recurring,
                (own, other) => own.max(other),
            };
        }
    }
}

impl<'s> TableSearch<'s> {
    fn visit(&mut self, steps: &'s [PostfixStep], context: &Context) {
        let index = *self.indices.entry(steps.as_ptr()).or_insert(self.visited.len());
        match self.visited.get_mut(index) {
            Some(visited) => visited.context.join(context),
            None => self.visited.push(Visited { steps, context: context.clone() }),
        }
        for step in steps {
            if let PostfixStep::Form(form) = step {
                self.visit_form(form, context);
            }
        }
    }

    fn visit_form(&mut self, form: &'s Form, context: &Context) {
        let scope = context.slots.len();
        let (captured, values, body) = match form {
            Form::Let { value, body } => (scope, std::slice::from_ref(value), body),
            Form::Apply { captured, arguments, body } => (*captured as usize, arguments.as_slice(), &**body),
            _ => {
                for (steps, seen) in evaluated_terms(form, scope) {
                    self.visit(steps, &context.with_scope(seen));
                }
                return;
            }
        };
        let mut inner =
            Context { constants: context.constants.min(captured), ..context.with_scope(captured) };
        for value in values {
            self.visit(value.steps(), context);
            inner.slots.push(match context.change_of(&self.uses.of([value], scope)) {
                Change::WithPoint if value.steps().iter().any(may_repeat_values) => Change::Recurring,
                change => change,
            });
        }
        self.visit(body.steps(), &inner);
    }
}

/// Returns whether the step is no form, and mostly keeps exact values exact.
fn is_exact(step: &PostfixStep) -> bool {
    match step {
        PostfixStep::Call(function) => !function.is_irrational(),
        PostfixStep::Constant(_) | PostfixStep::Form(_) => false,
        _ => true,
    }
}

/// Returns whether the term calls a function whose values soon have thousands of bits.
fn has_long_call(term: &[PostfixStep]) -> bool {
    term.windows(2).any(|pair| match pair {
        [PostfixStep::Integer(_), _] => false,
        _ => matches!(pair[1], PostfixStep::Call(function) if function.row().is_long),
    })
}

fn may_repeat_values(step: &PostfixStep) -> bool {
    use BinaryOperator as B;
    matches!(
        step,
        PostfixStep::Call(_) | PostfixStep::Form(_) | PostfixStep::Binary(B::FloorDivide | B::Modulo)
    )
}

/// Makes the reads of terms that have the same context.
struct ReadMaker<'m> {
    scan: &'m Scan,
    context: &'m Context,
    uses: &'m mut SlotUses,
}

impl ReadMaker<'_> {
    fn used_slots(&mut self, steps: &[PostfixStep]) -> BTreeSet<usize> {
        steps.iter().flat_map(|step| self.uses.of_step(step, self.context.slots.len())).collect()
    }

    /// Returns the reads of exact terms without a form, such as `prime_pi(10^9)`.
    fn constant_terms<'s>(&mut self, steps: &'s [PostfixStep]) -> Vec<TableRead<'s>> {
        let terms = largest_terms(steps, |step| match step {
            PostfixStep::Variable(slot) => self.context.slots[slot.0 as usize] <= Change::WithRow,
            _ => is_exact(step),
        });
        let is_costly = |term: &&[PostfixStep]| {
            let has_variable_power = term.windows(2).any(|pair| match pair {
                [PostfixStep::Integer(..=64), _] => false,
                _ => pair[1] == PostfixStep::Binary(BinaryOperator::Power),
            });
            (has_variable_power || term.iter().any(|step| matches!(step, PostfixStep::Call(_))))
                && fold(&Expression::of_term(term.to_vec()), &[]).is_err()
        };
        terms.into_iter().filter(is_costly).map(|term| self.whole(term, None)).collect()
    }

    /// Returns the reads of exact terms of one recurring variable with long values, such as `binomial(2*k, k)`.
    fn formulas<'s>(&mut self, steps: &'s [PostfixStep]) -> Vec<TableRead<'s>> {
        let slots = &self.context.slots;
        let mut reads = Vec::new();
        for argument in self.used_slots(steps).into_iter().filter(|slot| slots[*slot] == Change::Recurring) {
            let terms = largest_terms(steps, |step| match step {
                PostfixStep::Variable(slot) => {
                    slot.0 as usize == argument || slots[slot.0 as usize] == Change::Never
                }
                _ => is_exact(step),
            });
            for term in terms {
                if has_long_call(term) && term.contains(&PostfixStep::Variable(to_slot(argument))) {
                    reads.push(self.whole(term, Some(argument)));
                }
            }
        }
        reads
    }

    /// Returns the reads of the costliest functions of one integer, at any argument that recurs.
    fn calls<'s>(&mut self, steps: &'s [PostfixStep]) -> Vec<TableRead<'s>> {
        let mut reads = Vec::new();
        for (index, step) in steps.iter().enumerate() {
            if matches!(step, PostfixStep::Call(function) if function.row().is_tabulated)
                && self.context.change_of(&self.used_slots(split_last_operand(&steps[..index]).1))
                    == Change::Recurring
            {
                let alone = Context { slots: vec![Change::Recurring], constants: 0 };
                let mut maker = ReadMaker { scan: self.scan, context: &alone, uses: self.uses };
                let table = maker.whole(&[PostfixStep::Variable(Slot(0)), step.clone()], Some(0)).table;
                reads.push(TableRead {
                    steps: &steps[index..=index],
                    table,
                    key: Vec::new(),
                    argument: None,
                });
            }
        }
        reads
    }

    fn of_loop<'s>(&mut self, steps: &'s [PostfixStep]) -> Option<TableRead<'s>> {
        as_loop(steps)?;
        let used = self.used_slots(steps);
        if self.context.change_of(&used) <= Change::WithRow {
            return Some(self.whole(steps, None));
        }
        self.prefixes(steps).or_else(|| {
            let changing: Vec<_> =
                used.iter().filter(|slot| self.context.slots[**slot] > Change::Never).collect();
            let [&argument] = changing[..] else { return None };
            (self.context.slots[argument] == Change::Recurring).then(|| self.whole(steps, Some(argument)))
        })
    }

    /// Returns the read of a constant, or of a function of the variable in the slot `argument`.
    fn whole<'s>(&mut self, steps: &'s [PostfixStep], argument: Option<usize>) -> TableRead<'s> {
        let Context { slots, constants } = self.context;
        let used = self.used_slots(steps);
        let key: Vec<usize> =
            used.range(constants..).copied().filter(|slot| Some(*slot) != argument).collect();
        let value = |slot: usize| match key.iter().chain(&argument).position(|known| *known == slot) {
            Some(index) => Expression::of_term(vec![PostfixStep::Variable(to_slot(constants + index))]),
            None => Expression::of_integer(0),
        };
        // The call puts the variables into the slots in which the term reads them.
        let call = Form::Apply {
            captured: to_slot(*constants).0,
            arguments: (*constants..slots.len()).map(value).collect(),
            body: Arc::new(whole_expression(steps.to_vec())),
        };
        let body = whole_expression(vec![PostfixStep::Form(Box::new(call))]);
        let header = Header { variables: unnamed_variables(key.len() + 1), filter: None, recurrence: None };
        let kind = if argument.is_some() { TableKind::Function } else { TableKind::Constant };
        TableRead {
            steps,
            table: self.table(kind, header, body),
            key: key.into_iter().map(|slot| Some(to_slot(slot))).collect(),
            argument: argument.map(to_slot),
        }
    }

    fn prefixes<'s>(&mut self, steps: &'s [PostfixStep]) -> Option<TableRead<'s>> {
        let Form::Reduce { reducer, header, body } = as_loop(steps)? else { return None };
        let (first, end, _) = header.variables[0].values.range()?;
        let scope = self.context.slots.len();
        let starts = header.recurrence.iter().flat_map(|recurrence| &recurrence.starts);
        let used = self.uses.of(repeated_parts(header, 1, body).into_iter().chain(starts.clone()), scope);
        let change = self.context.change_of(&used).max(self.context.change_of(&self.uses.of([first], scope)));
        let is_shared_by_turns = change == Change::WithPoint
            && self.context.change_of(&self.uses.of([end], scope)) == Change::Recurring
            && self.scan.constant_points().is_some_and(|points| points <= FEW_POINTS_MAX);
        // A form in a start would bind the slots of the key.
        if (change > Change::WithRow && !is_shared_by_turns)
            || starts.flat_map(Expression::forms).next().is_some()
        {
            return None;
        }
        let key: Vec<_> =
            (self.context.constants..scope).map(|slot| used.contains(&slot).then(|| to_slot(slot))).collect();
        let has_rows = header.variables.len() > 1;
        let (reducer, mut header, mut body) = if has_rows {
            by_rows(*reducer, header, body)?
        } else {
            (*reducer, header.clone(), body.clone())
        };
        header.variables = unnamed_variables(key.len() + 1);
        if reducer == Reducer::All {
            body.formulas.push(LogicFormula::Not(u32::try_from(body.formulas.len() - 1).ok()?));
        }
        let table = Table { has_rows, ..self.table(TableKind::Prefixes(reducer), header, body) };
        Some(TableRead { steps, table, key, argument: None })
    }

    fn table(&self, kind: TableKind, header: Header, body: Expression) -> Table {
        let constants = self.scan.constants[..self.context.constants].to_vec();
        let has_fractions = body.is_value();
        let goal = if has_fractions { Goal::Sum } else { Goal::Count };
        let terms = Scan::new(self.scan.dialect, constants, header, Vec::new(), goal, body);
        let mut table = Table { kind, terms: Scan { has_fractions, ..terms }, has_rows: false };
        // Routines then enclose the terms, which shows that most of them are no record.
        if matches!(kind, TableKind::Prefixes(Reducer::Min | Reducer::Max)) && table.may_have_fractions() {
            table.terms.goal = Goal::Max;
        }
        table
    }
}

fn unnamed_variables(count: usize) -> Vec<RangeVariable> {
    vec![
        RangeVariable { name: String::new(), values: Values::Open { first: literal(-1) }, guard: None };
        count
    ]
}

fn to_slot(index: usize) -> Slot {
    Slot(u32::try_from(index).expect("the nesting of a statement is limited"))
}
