//! Parses function calls: resolves the name, checks the number of arguments and emits the steps.

use super::token::{expected_because, fail_because};
use crate::{
    Dialect, Feature, Function, LogicFormula, PostfixStep, Term,
    error::ErrorCause,
    function::{Arguments, FunctionRow, IS_POWER, IS_PRIME, IS_SQUARE},
    grammar::{
        ChainTail, OperandKind, PrattOperand, any_expression, enter, leave,
        token::{Parsed, ParserInput, require, rest, take_token},
    },
};

/// What may follow an argument, for error messages.
pub(crate) const ANOTHER_ARGUMENT: &str = "an operator, `,` or `)`";

/// A resolved function name.
pub(crate) struct Callee {
    row: &'static FunctionRow,
    kind: CalleeKind,
}

#[derive(Clone, Copy)]
enum CalleeKind {
    /// Takes the [`Arguments`] of its row.
    Single(Function),
    /// Calls the first function for one argument and the second for two.
    Either(Function, Function),
    /// Yields a boolean.
    Test(fn(Term) -> LogicFormula),
}

impl Callee {
    /// The basic dialect also resolves the names of the next dialect, to say that it lacks them.
    pub(crate) fn resolve(name: &str, dialect: Dialect) -> Option<Self> {
        let dialect = dialect.with_feature(Feature::FORMS);
        let test = |row: &'static FunctionRow, formula| {
            (row.name == name && dialect.includes(row.since))
                .then_some(Self { row, kind: CalleeKind::Test(formula) })
        };
        let mut functions = Function::named(name.as_bytes(), dialect);
        let Some(first) = functions.next() else {
            return test(&IS_PRIME, LogicFormula::IsPrime)
                .or_else(|| test(&IS_SQUARE, LogicFormula::IsSquare))
                .or_else(|| test(&IS_POWER, LogicFormula::IsPower));
        };
        let kind =
            functions.next().map_or(CalleeKind::Single(first), |second| CalleeKind::Either(first, second));
        Some(Self { row: first.row(), kind })
    }

    /// Returns whether the basic grammar has the name, and so reserves it.
    pub(crate) fn is_basic(&self) -> bool {
        Dialect::Basic.includes(self.row.since)
    }
}

/// Consumes the `(` after `name`, which is a level of nesting.
pub(crate) fn open(input: &mut ParserInput<'_>, name: &str) -> Parsed<()> {
    if !rest(input).starts_with('(') {
        let cause = if name == "gamma" { ErrorCause::BareGamma } else { ErrorCause::Explained };
        return expected_because(input, cause, &format!("`(` after `{name}`"));
    }
    enter(input)?;
    take_token(input, 1);
    Ok(())
}

pub(crate) fn arguments_in_words(count: usize) -> String {
    match count {
        1 => "one argument".to_owned(),
        2 => "two arguments".to_owned(),
        3 => "three arguments".to_owned(),
        _ => format!("{count} arguments"),
    }
}

/// Returns the cause of a wrong number of arguments for a function that takes at least `fewest`.
pub(crate) fn arity_cause(fewest: usize) -> ErrorCause {
    if fewest == 1 { ErrorCause::SurplusArgument } else { ErrorCause::Unexpected }
}

pub(crate) fn call(input: &mut ParserInput<'_>, callee: &Callee, start: usize) -> Parsed<PrattOperand> {
    let row = callee.row;
    open(input, row.name)?;
    let first = input.state.steps_len();
    let mut arguments = 0;
    loop {
        any_expression(input)?.number()?;
        arguments += 1;
        if let (CalleeKind::Single(function), Arguments::Folded) = (callee.kind, row.arguments)
            && arguments > 1
        {
            input.state.steps.push(PostfixStep::Call(function));
        }
        if !rest(input).starts_with(',') {
            break;
        }
        take_token(input, 1);
    }
    require(input, ")", ANOTHER_ARGUMENT)?;
    leave(input);
    let span = start..input.state.token_end;
    let arity_error = |fewest: usize, takes: &str| {
        let message = format!("`{}` takes {takes}, found {arguments}", row.name);
        fail_because(arity_cause(fewest), span.clone(), message)
    };
    let steps = &mut input.state.steps;
    match (callee.kind, row.arguments) {
        (CalleeKind::Either(..), _) | (_, Arguments::SecondIsOne) if arguments > 2 => {
            return arity_error(1, "one argument or two");
        }
        (CalleeKind::Either(one, _), _) if arguments == 1 => steps.push(PostfixStep::Call(one)),
        (CalleeKind::Either(_, two), _) => {
            steps.push(PostfixStep::Call(two));
            if !Dialect::Basic.includes(two.row().since) {
                input.state.note_extension(start, row.name.len());
            }
        }
        (_, Arguments::Fixed) if arguments != row.arity => {
            return arity_error(row.arity, &arguments_in_words(row.arity));
        }
        (_, Arguments::Folded) if arguments < 2 => return arity_error(2, "two arguments or more"),
        (_, Arguments::Folded) | (CalleeKind::Test(_), _) => {}
        (CalleeKind::Single(function), Arguments::SecondIsOne) if arguments == 1 => {
            steps.extend([PostfixStep::Integer(1), PostfixStep::Call(function)]);
        }
        (CalleeKind::Single(function), _) => steps.push(PostfixStep::Call(function)),
    }
    let term = Term { first, end: input.state.steps_len() };
    let kind = if let CalleeKind::Test(formula) = callee.kind {
        OperandKind::Boolean { formula: input.state.push_formula(formula(term)), tail: ChainTail::Closed }
    } else {
        OperandKind::Number(term)
    };
    Ok(PrattOperand { kind, start: span.start, end: span.end })
}
