//! Builds the scans that workers request. Such a scan is the whole statement, or one of its reducers with values for the
//! variables that it sees. Its sides come with the request, since its bounds may be any expressions.

use std::{
    collections::{BTreeMap, BTreeSet},
    ops::RangeInclusive,
    sync::Arc,
};

use crate::{
    Dialect, Expression, Feature, Form, Header, LogicFormula, Number, ParseError, PostfixStep, Reducer,
    Statement, Values,
    folding::fold_constants,
    grammar::scope::NameScope,
    running::run_in,
    scan::{
        Goal, PlainStatement, Scan, literal,
        scopes::{SlotUses, form_parts},
        sharing::{estimated_points, has_reducer},
    },
    statement::{StatementParts, statement, written_statement},
};

/// What a scan knows of a variable that its header sees.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Captured {
    /// It is a leading `let` of the statement.
    Leading,
    Integer(i128),
    /// Its value is no integer of 128 bits. The scan has the constant 0.1 in its place, which the evaluator replaces.
    Other,
}

/// A statement, with its leading `let`s apart from the rest.
#[derive(Debug)]
pub struct ScanSource {
    dialect: Dialect,
    constants: Vec<Expression>,
    statement: Statement,
}

/// A reducer of a statement.
#[derive(Debug, Clone, Copy)]
pub struct ReducerSite<'s> {
    /// Its index among the statement's headers.
    pub number: usize,
    pub reducer: Reducer,
    pub header: &'s Header,
    pub body: &'s Expression,
    /// The number of variables that it sees.
    pub scope: usize,
    /// So many of the first of them are leading `let`s.
    pub leading: usize,
    /// Whether it stands in no other reducer, at the first place that reaches it.
    pub is_outermost: bool,
}

/// Where an expression stands.
#[derive(Clone, Copy)]
struct Place {
    scope: usize,
    leading: usize,
    is_outermost: bool,
}

impl ScanSource {
    /// Parses `text` in the newest dialect.
    ///
    /// # Errors
    /// Returns the first error in `text`.
    pub fn parse(text: &str) -> Result<Self, ParseError> {
        Self::parse_in(text, Dialect::default())
    }

    /// # Errors
    /// Returns the first error in `text`.
    pub fn parse_in(text: &str, dialect: Dialect) -> Result<Self, ParseError> {
        run_in(text, dialect, NameScope::default(), statement).map(|parts| Self::of(parts, dialect))
    }

    /// Like [`ScanSource::parse_in`], but inlines no definition. The reducers have the same numbers.
    ///
    /// # Errors
    /// Returns the first error in `text`.
    pub fn parse_as_written(text: &str, dialect: Dialect) -> Result<Self, ParseError> {
        run_in(text, dialect, NameScope::default(), written_statement).map(|parts| Self::of(parts, dialect))
    }

    fn of(parts: StatementParts, dialect: Dialect) -> Self {
        let constants = match &parts.rest {
            Statement::Scan(scan) => scan.constants.clone(),
            _ => parts.constants.clone(),
        };
        let mut statement = parts.joined();
        if let Statement::Range(range) = &statement
            && let scan = range.clone().scan(dialect)
            && scan.is_far()
        {
            statement = Statement::Scan(Box::new(scan));
        }
        Self { dialect, constants, statement }
    }

    #[must_use]
    pub fn statement(&self) -> &Statement {
        &self.statement
    }

    /// Returns the values of the leading `let`s.
    #[must_use]
    pub fn constants(&self) -> &[Expression] {
        &self.constants
    }

    /// Returns the values of the leading `let`s within the statement, and then a plain expression after them.
    fn outermost(&self) -> Vec<&Expression> {
        let mut rest = match &self.statement {
            Statement::Plain(expression) => expression,
            Statement::Scan(scan) => return scan.constants.iter().collect(),
            Statement::Range(_) => return Vec::new(),
        };
        let mut parts = Vec::new();
        while parts.len() < self.constants.len()
            && let Some(Form::Let { value, body }) = rest.forms().next()
        {
            parts.push(value);
            rest = body;
        }
        parts.push(rest);
        parts
    }

    /// Returns the reducers that may be requested: all of a plain statement, and those in the leading `let`s of another.
    #[must_use]
    pub fn sites(&self) -> Vec<ReducerSite<'_>> {
        let headers = match &self.statement {
            Statement::Plain(expression) => expression.headers(),
            Statement::Scan(scan) => scan.headers(),
            Statement::Range(_) => Vec::new(),
        };
        let numbers: BTreeMap<*const Header, usize> = headers
            .iter()
            .enumerate()
            .map(|(number, named)| (std::ptr::from_ref(named.header), number))
            .collect();
        let place = |seen| Place { scope: seen, leading: seen, is_outermost: true };
        let mut pending: Vec<_> = self.outermost().into_iter().zip((0..).map(place)).collect();
        pending.reverse();
        let mut called = BTreeSet::new();
        let mut sites = Vec::new();
        while let Some((expression, Place { scope, leading, is_outermost })) = pending.pop() {
            for form in expression.forms() {
                let mut parts = form_parts(form, scope);
                let mut inner = Place { scope, leading, is_outermost };
                match form {
                    Form::Reduce { reducer, header, body } => {
                        let reducer = *reducer;
                        let site = |&number| ReducerSite {
                            number,
                            reducer,
                            header,
                            body,
                            scope,
                            leading,
                            is_outermost,
                        };
                        sites.extend(numbers.get(&std::ptr::from_ref(header)).map(site));
                        inner.is_outermost = false;
                    }
                    Form::Apply { captured, body, .. } => {
                        let function = parts.pop().filter(|_| called.insert(Arc::as_ptr(body)));
                        let leading = leading.min(*captured as usize);
                        pending.extend(
                            function.map(|(body, scope)| (body, Place { scope, leading, is_outermost })),
                        );
                    }
                    Form::Limit(limit) => parts.truncate(limit.bounds().count()),
                    _ => {}
                }
                pending.extend(parts.into_iter().map(|(part, scope)| (part, Place { scope, ..inner })));
            }
        }
        sites.sort_by_key(|site| site.number);
        sites
    }

    /// Returns whether a search that stands in no other range has no end.
    #[must_use]
    pub fn has_endless_search(&self) -> bool {
        let is_open = |header: &Header| matches!(header.variables[0].values, Values::Open { .. });
        matches!(&self.statement, Statement::Scan(scan) if is_open(&scan.header))
            || self.sites().iter().any(|site| site.is_outermost && is_open(site.header))
    }

    /// Returns the reducer that is the whole statement after its leading `let`s.
    #[must_use]
    pub fn whole_reducer(&self) -> Option<ReducerSite<'_>> {
        let Statement::Plain(_) = self.statement else { return None };
        let [PostfixStep::Form(form)] = self.outermost().pop()?.steps() else { return None };
        let Form::Reduce { header, .. } = &**form else { return None };
        self.sites().into_iter().find(|site| std::ptr::eq(site.header, header))
    }

    /// Returns whether the statement after its leading `let`s is a `not`. [`Self::whole_reducer`] looks through that.
    pub(crate) fn is_negated(&self) -> bool {
        self.outermost()
            .pop()
            .is_some_and(|rest| matches!(rest.formulas().last(), Some(LogicFormula::Not(_))))
    }

    /// Returns whether the reducer is a whole side of the only comparison after the leading `let`s.
    #[must_use]
    pub fn is_compared(&self, site: &ReducerSite<'_>) -> bool {
        let (Statement::Plain(_), Some(rest)) = (&self.statement, self.outermost().pop()) else {
            return false;
        };
        let [LogicFormula::Compare { left, right, .. }] = *rest.formulas() else { return false };
        [left, right].into_iter().any(|side| match rest.term(side) {
            [PostfixStep::Form(form)] => {
                matches!(&**form, Form::Reduce { header, .. } if std::ptr::eq(header, site.header))
            }
            _ => false,
        })
    }

    /// Returns the side of the only comparison whose value a false answer tells, 0 for the left, and the goal of that
    /// reducer. It is the reducer that [`Dialect::Forms`] would share.
    #[must_use]
    pub fn told_side(&self) -> Option<(usize, Goal)> {
        let Statement::Plain(_) = self.statement else { return None };
        let expression = self.outermost().pop()?;
        PlainStatement {
            text: "",
            dialect: Dialect::Searches,
            constants: &self.constants,
            expression,
            start: 0,
        }
        .compared_reducer()
    }

    /// Returns the earlier slots that the leading `let` in `slot` reads.
    #[must_use]
    pub fn slots_used_by_constant(&self, slot: usize) -> BTreeSet<usize> {
        SlotUses::default().of(self.constants.get(slot), slot)
    }

    /// Returns whether a reducer stands in one of the first `count` leading `let`s.
    #[must_use]
    pub fn has_reducer_in_constants(&self, count: usize) -> bool {
        has_reducer(self.constants.iter().take(count).collect(), |_| true)
    }

    /// Returns the scan of the reducer with the number `header`, or else of the whole statement, without sides. Returns
    /// `None` if there is no such scan, or if `captured` does not fit it.
    #[must_use]
    pub fn scan(&self, header: Option<usize>, captured: &[Captured]) -> Option<Scan> {
        let takes_any_whole = self.dialect.has_feature(Feature::WHOLE_REQUESTS);
        let scan = match (header, &self.statement) {
            (None, Statement::Scan(scan)) => {
                let constants =
                    self.captured_constants(captured, self.constants.len(), self.constants.len())?;
                Scan { constants, box_sides: Vec::new(), ..(**scan).clone() }
            }
            (None, Statement::Range(range)) if takes_any_whole && captured.is_empty() => {
                Scan { box_sides: Vec::new(), ..range.clone().scan(self.dialect) }
            }
            (Some(number), _) => {
                self.reducer_scan(&self.sites().into_iter().find(|site| site.number == number)?, captured)?
            }
            // The blocks of a whole statement give its answer, so its total must be an integer.
            (None, _) => self.reducer_scan(&self.whole_reducer()?, captured).filter(|scan| {
                scan.goal == Goal::Count || (takes_any_whole && !scan.has_fractions && !self.is_negated())
            })?,
        };
        Some(scan.with_running_sums())
    }

    fn reducer_scan(&self, site: &ReducerSite<'_>, captured: &[Captured]) -> Option<Scan> {
        let constants = self.captured_constants(captured, site.scope, site.leading)?;
        Scan::of_reducer(constants, site.reducer, site.header, site.body, self.dialect)
    }

    fn captured_constants(
        &self,
        captured: &[Captured],
        scope: usize,
        leading: usize,
    ) -> Option<Vec<Expression>> {
        let constant = |(slot, captured): (usize, &Captured)| match captured {
            Captured::Leading => self.constants.get(slot).filter(|_| slot < leading).cloned(),
            Captured::Integer(value) => Some(literal(*value)),
            // A decimal would pass for a fraction.
            Captured::Other if self.dialect.has_feature(Feature::KERNEL_FRACTIONS) => {
                Some(Expression::of_term(vec![PostfixStep::Constant(crate::NamedConstant::Pi)]))
            }
            Captured::Other => {
                let number = Number { digits: "1".to_owned(), exponent: -1 };
                Some(Expression { steps: vec![PostfixStep::Number(Box::new(number))], formulas: Vec::new() })
            }
        };
        (captured.len() == scope).then(|| captured.iter().enumerate().map(constant).collect())?
    }
}

impl ReducerSite<'_> {
    /// Returns the slots around the reducer that it reads.
    #[must_use]
    pub fn used_slots(&self) -> BTreeSet<usize> {
        SlotUses::default().of(self.header.parts().chain([self.body]), self.scope)
    }
}

impl Scan {
    /// Multiplies the lengths of the header's ranges, with each earlier variable at the middle of its own.
    #[must_use]
    pub fn estimated_points(&self) -> u128 {
        estimated_points(&self.header, fold_constants(&self.constants))
    }

    /// Returns the most sides that the box of a requested scan may have. Carried sums pass over the values of their
    /// variable in order, so that is the only side, or no side at all.
    #[must_use]
    pub fn sides_max(&self) -> usize {
        let carried = self.running.as_ref().filter(|running| running.is_carried);
        carried.map_or(self.header.variables.len(), |running| running.variable.max(1))
    }

    /// Returns whether the values of a variable are the same for all values of the variables before it.
    #[must_use]
    pub fn has_constant_values(&self, variable: usize) -> bool {
        let constants = self.constants.len();
        let used =
            SlotUses::default().of(self.header.variables[variable].values.parts(), constants + variable);
        used.iter().all(|slot| *slot < constants)
    }

    /// Gives the scan its box, of which the last `hulls` sides are wider than the ranges of their variables. Returns
    /// `None` if the scan cannot have that box.
    #[must_use]
    pub fn with_sides(self, box_sides: Vec<RangeInclusive<i128>>, hulls: usize) -> Option<Self> {
        let fits = box_sides.len() <= self.sides_max()
            && hulls <= box_sides.len()
            && box_sides.iter().all(|side| !side.is_empty());
        Some(Self { box_sides, hulls, ..self }).filter(|scan| fits && scan.positions().is_some())
    }
}
