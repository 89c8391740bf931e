//! Gives a refusal the form that it has in earlier versions of answers. Signed outcomes hold it byte for byte.

use expression::ParseError;
use job::expressions::Refusal;

use crate::choices::RefusalForm;

/// Returns a refusal in the form that workers vote on.
pub(crate) fn canonical_refusal(form: RefusalForm, refusal: Refusal) -> Refusal {
    match form {
        RefusalForm::Template => refusal,
        RefusalForm::Text => refusal.rendered(),
    }
}

/// Returns the refusal for a text that does not parse.
pub(crate) fn parse_refusal(form: RefusalForm, error: &ParseError) -> Refusal {
    Refusal::from_parse_error(error, form == RefusalForm::Text)
}
