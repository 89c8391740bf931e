//! Holds the body of a range expression and parses it at most once.

use std::sync::{Arc, OnceLock};

use expression::{Expression, ParseError, parse_body};

/// The expression in one variable that a range checks for each value. It is parsed on first use, and all
/// clones share the result.
#[derive(Debug, Clone)]
pub struct RangeBody(Arc<RangeBodyInner>);

#[derive(Debug)]
struct RangeBodyInner {
    variable: String,
    text: String,
    expression: OnceLock<Result<Expression, ParseError>>,
}

impl RangeBody {
    /// Creates a body without parsing `text`.
    #[must_use]
    pub fn new(variable: impl Into<String>, text: impl Into<String>) -> Self {
        let variable = variable.into();
        let text = text.into();
        Self(Arc::new(RangeBodyInner { variable, text, expression: OnceLock::new() }))
    }

    /// Creates a body that was already parsed as part of its range.
    pub(super) fn parsed(variable: String, text: &str, expression: Expression) -> Self {
        let expression = OnceLock::from(Ok(expression));
        Self(Arc::new(RangeBodyInner { variable, text: text.to_owned(), expression }))
    }

    #[must_use]
    pub fn variable(&self) -> &str {
        &self.0.variable
    }

    #[must_use]
    pub fn text(&self) -> &str {
        &self.0.text
    }

    /// Returns the parsed expression.
    ///
    /// # Errors
    /// [`ParseError`] if the text is not an expression.
    pub fn expression(&self) -> Result<&Expression, &ParseError> {
        self.0.expression.get_or_init(|| parse_body(&self.0.text, &self.0.variable)).as_ref()
    }
}

/// Ignores the parsed expression, which is determined by the text.
impl PartialEq for RangeBody {
    fn eq(&self, other: &Self) -> bool {
        (self.variable(), self.text()) == (other.variable(), other.text())
    }
}

impl Eq for RangeBody {}
