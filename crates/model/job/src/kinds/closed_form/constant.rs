//! Parses a constant that is given as an expression, and derives its formulas.

use std::{fmt, sync::Arc};

use expression::{Expression, Function, PostfixStep, Statement, typed};
use serde::{Deserialize, Serialize};
use wire::formula::Formula;

use crate::{
    file::{TableFault, nearest, quoted},
    kinds::digits::{
        Constant,
        graph::{self, Graph, Way},
        lowering::{self, Identities},
    },
};

/// A closed real expression, and optionally another that is claimed to equal it.
#[derive(Clone, Serialize, Deserialize)]
#[serde(try_from = "ClosedFormTexts", into = "ClosedFormTexts")]
pub struct ClosedForm {
    texts: ClosedFormTexts,
    formulas: &'static [Formula],
    /// One for each way that there is.
    lowered: Arc<[LoweredForm]>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
struct ClosedFormTexts {
    text: String,
    equals: Option<String>,
}

/// One formula of a closed form.
#[derive(Debug)]
pub struct LoweredForm {
    pub text: String,
    pub expression: Expression,
    pub graph: Graph,
    pub way: Way,
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ClosedFormError {
    #[error("`{text}` is no constant: {reason}")]
    Syntax { text: String, reason: String },
    #[error("no constant is named `{text}`; {help}")]
    UnknownName { text: String, help: String },
    #[error(
        "`{0}` is a statement and not a number; `coordinator ask` answers it, and `equals` takes a second formula"
    )]
    Statement(String),
    #[error(
        "`log` without a base is ambiguous in a constant; write `ln(x)` for the natural logarithm, or `log(x, 10)`"
    )]
    BareLog,
    #[error("{0}")]
    Ambiguous(String),
}

impl TableFault for ClosedFormError {}

/// A text that has been parsed.
struct ParsedForm<'t> {
    text: &'t str,
    expression: Expression,
    has_complex_part: bool,
}

impl<'t> ParsedForm<'t> {
    fn new(text: &'t str) -> Result<Self, ClosedFormError> {
        if let Some(ambiguity) = typed::find_ambiguity(text) {
            return Err(ClosedFormError::Ambiguous(ambiguity.message));
        }
        let statement = expression::parse(text).map_err(|error| syntax_error(text, &error))?;
        let expressions = statement.expressions();
        let steps = || expressions.iter().flat_map(|expression| expression.steps());
        if steps().any(|step| *step == PostfixStep::Call(Function::Log10)) {
            return Err(ClosedFormError::BareLog);
        }
        let has_complex_part = steps().any(lowering::is_complex);
        match statement {
            Statement::Plain(expression) if expression.is_value() => {
                Ok(Self { text, expression, has_complex_part })
            }
            _ => Err(ClosedFormError::Statement(quoted(text))),
        }
    }

    fn lowered(&self, way: Way, identities: Identities) -> LoweredForm {
        let graph =
            if self.has_complex_part { None } else { lowering::graph_of(&self.expression, way, identities) };
        let graph = graph.unwrap_or_else(|| lowering::evaluated_graph(&self.expression, self.text));
        LoweredForm { text: self.text.to_owned(), expression: self.expression.clone(), graph, way }
    }
}

fn syntax_error(text: &str, error: &expression::ParseError) -> ClosedFormError {
    let is_name = text.starts_with(char::is_alphabetic)
        && text.chars().all(|character| character.is_alphanumeric() || "-_".contains(character));
    match nearest(text, &Constant::NAMES).filter(|_| is_name) {
        Some(near) => {
            ClosedFormError::UnknownName { text: quoted(text), help: format!("did you mean `{near}`?") }
        }
        None => ClosedFormError::Syntax { text: quoted(text), reason: error.message.clone() },
    }
}

impl ClosedForm {
    /// Computes nothing, so the value may still be undefined.
    ///
    /// # Errors
    /// [`ClosedFormError`] if the text is no closed numeric expression.
    pub fn parse(text: &str) -> Result<Self, ClosedFormError> {
        ClosedFormTexts { text: text.to_owned(), equals: None }.try_into()
    }

    /// Takes `text` as the second formula.
    ///
    /// # Errors
    /// As for [`ClosedForm::parse`].
    pub fn with_equals(self, text: &str) -> Result<Self, ClosedFormError> {
        ClosedFormTexts { equals: Some(text.to_owned()), ..self.texts }.try_into()
    }

    #[must_use]
    pub fn text(&self) -> &str {
        &self.texts.text
    }

    #[must_use]
    pub fn equals(&self) -> Option<&str> {
        self.texts.equals.as_deref()
    }

    /// One or two formulas. A vote that needs only one takes the first of the list, which rests on proven identities.
    #[must_use]
    pub fn formulas(&self) -> &'static [Formula] {
        self.formulas
    }

    /// Returns `None` unless `formula` is among [`ClosedForm::formulas`].
    #[must_use]
    pub fn lowered(&self, formula: Formula) -> Option<&LoweredForm> {
        let is_second = matches!(formula, Formula::SecondForm | Formula::SecondSeries);
        self.lowered.get(usize::from(is_second)).filter(|_| self.formulas.contains(&formula))
    }

    /// Says in whole sentences what an agreement of the formulas `used` leaves unchecked.
    #[must_use]
    pub fn formula_caveat(&self, used: &[Formula]) -> Option<String> {
        if self.formulas.len() == 1 {
            return Some(
                "There is only one way to compute this constant; `equals` takes a second formula.".to_owned(),
            );
        }
        let used = self.formulas.iter().filter(|formula| used.contains(formula));
        let graphs: Vec<&Graph> = used.filter_map(|formula| Some(&self.lowered(*formula)?.graph)).collect();
        if graphs.len() < 2 && self.equals().is_some() {
            let sentence =
                "Only one of `constant` and `equals` was computed; the default policy compares them.";
            return Some(sentence.to_owned());
        }
        if graphs.len() == 2 && self.equals().is_none() && graphs[0].is_rational() {
            return Some("The formulas of a fraction differ only in its conversion to decimals.".to_owned());
        }
        graph::caveat(&graphs)
    }
}

impl TryFrom<ClosedFormTexts> for ClosedForm {
    type Error = ClosedFormError;

    fn try_from(texts: ClosedFormTexts) -> Result<Self, ClosedFormError> {
        let constant = ParsedForm::new(&texts.text)?;
        let lowered = if let Some(equals) = &texts.equals {
            let second = ParsedForm::new(equals)?.lowered(Way::Second, Identities::All);
            vec![constant.lowered(Way::First, Identities::Proven), second]
        } else {
            let first = constant.lowered(Way::First, Identities::All);
            let identities = if first.graph.is_proven() { Identities::All } else { Identities::Proven };
            let second = constant.lowered(Way::Second, identities);
            // All the work for a fraction is its conversion to decimals, for which there are two methods.
            let has_two_ways = first.graph.is_rational() || !first.graph.has_operations_of(&second.graph);
            if has_two_ways { vec![first, second] } else { vec![first] }
        };
        let is_auditable = |form: &LoweredForm| form.graph.is_proven() && form.graph.as_series().is_some();
        let formulas: &[Formula] = if lowered.iter().all(is_auditable) {
            &[Formula::FirstSeries, Formula::SecondSeries]
        } else if lowered[0].graph.is_proven() {
            &[Formula::FirstForm, Formula::SecondForm]
        } else {
            &[Formula::SecondForm, Formula::FirstForm]
        };
        Ok(Self { texts, formulas: &formulas[..lowered.len()], lowered: lowered.into() })
    }
}

impl From<ClosedForm> for ClosedFormTexts {
    fn from(constant: ClosedForm) -> Self {
        constant.texts
    }
}

impl PartialEq for ClosedForm {
    fn eq(&self, other: &Self) -> bool {
        self.texts == other.texts
    }
}

impl Eq for ClosedForm {}

impl fmt::Debug for ClosedForm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.texts.fmt(f)
    }
}

impl fmt::Display for ClosedForm {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text())
    }
}
