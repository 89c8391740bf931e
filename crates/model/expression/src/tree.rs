//! Parses a statement as it is written. Unlike [`parse`](crate::parse), this folds no bound and makes no scan.

use crate::{
    Dialect, Expression, Header, ParseError,
    grammar::{
        binding::binding,
        complete_expression,
        header::header,
        scope::NameScope,
        token::{Parsed, ParserInput, at_keyword, take_token},
    },
    running::run_in,
};

/// The syntax tree of a statement.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StatementTree {
    /// The values of the leading `let`s, which take the first slots.
    pub constants: Vec<Expression>,
    pub root: TreeRoot,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub enum TreeRoot {
    Expression(Expression),
    For { header: Header, body: Expression },
    Find { header: Header, body: Expression },
}

impl StatementTree {
    /// # Errors
    /// Returns a [`ParseError`] for the first error in `text`. A range without a value is none.
    pub fn parse(text: &str, dialect: Dialect) -> Result<Self, ParseError> {
        run_in(text, dialect, NameScope::default(), tree)
    }
}

fn tree(input: &mut ParserInput<'_>) -> Parsed<StatementTree> {
    let mut constants = Vec::new();
    while at_keyword(input, "let") {
        constants.extend(binding(input)?);
    }
    let Some(keyword) = ["for", "find"].into_iter().find(|keyword| at_keyword(input, keyword)) else {
        complete_expression(input)?;
        return Ok(StatementTree { constants, root: TreeRoot::Expression(input.state.take_expression()) });
    };
    take_token(input, keyword.len());
    let header = header(input, true)?.header;
    complete_expression(input)?.boolean()?;
    let body = input.state.take_expression();
    let root =
        if keyword == "for" { TreeRoot::For { header, body } } else { TreeRoot::Find { header, body } };
    Ok(StatementTree { constants, root })
}
