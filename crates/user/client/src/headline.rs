//! Prints a conclusion, in its colour if standard output is a terminal.

use std::{env, io};

use wire::conclusion::{Conclusion, ConclusionKind};

// The ANSI codes of the colours.
const RED: u8 = 31;
const GREEN: u8 = 32;
const YELLOW: u8 = 33;
const CYAN: u8 = 36;

/// Formats the sentence of a conclusion, and a line for each remark.
#[must_use]
pub fn conclusion_text(conclusion: &Conclusion) -> String {
    let mut text = in_colour(conclusion.kind, &conclusion.sentence) + "\n";
    text.extend(conclusion.remarks.iter().map(|remark| remark_line(remark)));
    text
}

pub(crate) fn remark_line(remark: &str) -> String {
    format!("note: {remark}\n")
}

/// Gives `text` the colour of `kind`, unless standard output is no terminal or the user has set `NO_COLOR`.
#[must_use]
pub fn in_colour(kind: ConclusionKind, text: &str) -> String {
    let is_unwanted = env::var_os("NO_COLOR").is_some_and(|value| !value.is_empty())
        || env::var_os("TERM").is_some_and(|terminal| terminal == "dumb");
    if is_unwanted || !cli::output::takes_ansi_codes(&io::stdout()) {
        return text.to_owned();
    }
    let colour = match kind {
        ConclusionKind::Holds => GREEN,
        ConclusionKind::DoesNotHold | ConclusionKind::PartlyFailed => RED,
        ConclusionKind::Value => CYAN,
        ConclusionKind::Undecided => YELLOW,
    };
    format!("\x1b[1;{colour}m{text}\x1b[0m")
}
