//! Rewrites unambiguous symbols, such as `π`, `×` and `²`, in the language's ASCII spelling.
//!
//! Clients do this before they submit, so that workers and verifiers of every version parse the same string.

use std::borrow::Cow;

use crate::grammar::token::shortened;

const SYMBOLS: [(&str, &str); 10] = [
    ("π", "pi"),
    ("𝜋", "pi"),
    ("×", "*"),
    ("⋅", "*"),
    ("÷", "/"),
    ("−", "-"),
    ("**", "^"),
    ("≤", "<="),
    ("≥", ">="),
    ("≠", "!="),
];
const SUPERSCRIPTS: [char; 10] = ['⁰', '¹', '²', '³', '⁴', '⁵', '⁶', '⁷', '⁸', '⁹'];
/// The maximum number of replacements listed in a note.
const NOTED_MAX: usize = 8;

/// Rewrites symbols and records the replacements.
#[derive(Debug, Default)]
pub struct Respeller {
    replaced: Vec<String>,
}

impl Respeller {
    /// Rewrites an expression or a file of expressions. Comment lines are left unchanged.
    pub fn respell<'t>(&mut self, text: &'t str) -> Cow<'t, str> {
        if text.is_ascii() && !text.contains("**") {
            return Cow::Borrowed(text);
        }
        let mut output = String::with_capacity(text.len());
        for line in text.split_inclusive('\n') {
            if line.trim_start().starts_with('#') {
                output.push_str(line);
            } else {
                self.respell_line(line, &mut output);
            }
        }
        Cow::Owned(output)
    }

    fn respell_line(&mut self, mut rest: &str, output: &mut String) {
        while !rest.is_empty() {
            let (bytes, ascii) = first_symbol(rest);
            let (symbol, after) = rest.split_at(bytes);
            if symbol == "≠" && !output.ends_with(' ') {
                // Without a space, the `!` in `5!=3` could be read as a factorial.
                output.push(' ');
            }
            output.push_str(ascii.as_deref().unwrap_or(symbol));
            if let Some(ascii) = ascii.filter(|_| self.replaced.len() < NOTED_MAX) {
                let replacement = format!("`{}` as `{}`", shortened(symbol), shortened(&ascii));
                if !self.replaced.contains(&replacement) {
                    self.replaced.push(replacement);
                }
            }
            rest = after;
        }
    }

    /// Describes the replacements. Returns `None` if there were none.
    #[must_use]
    pub fn note(&self) -> Option<String> {
        (!self.replaced.is_empty()).then(|| format!("read {}", self.replaced.join(", ")))
    }
}

/// Returns the byte length of the first symbol of `text`, and its replacement if it has one.
fn first_symbol(text: &str) -> (usize, Option<String>) {
    if let Some((symbol, ascii)) = SYMBOLS.iter().find(|(symbol, _)| text.starts_with(symbol)) {
        return (symbol.len(), Some((*ascii).to_owned()));
    }
    if let Some(radicand) = text.strip_prefix('√') {
        let rest =
            radicand.trim_start_matches(|character: char| character.is_ascii_digit() || character == '.');
        let digits = &radicand[..radicand.len() - rest.len()];
        // Two points belong to a range.
        let (number, after) = radicand.split_at(digits.find("..").unwrap_or(digits.len()));
        let ascii = if number.is_empty() {
            after.starts_with('(').then(|| "sqrt".to_owned())
        } else {
            ends_operand(after).then(|| format!("sqrt({number})"))
        };
        return (text.len() - after.len(), ascii);
    }
    let (minus, digits) = text.strip_prefix('⁻').map_or(("", text), |digits| ("-", digits));
    let to_digit = |superscript: char| {
        SUPERSCRIPTS.iter().zip('0'..).find_map(|(known, digit)| (*known == superscript).then_some(digit))
    };
    let exponent: String = digits.chars().map_while(to_digit).collect();
    if exponent.is_empty() {
        return (text.chars().next().map_or(0, char::len_utf8), None);
    }
    let after = digits.trim_start_matches(SUPERSCRIPTS);
    (text.len() - after.len(), ends_operand(after).then(|| format!("^{minus}{exponent}")))
}

/// Returns whether the exponent or radicand ends unambiguously before `after`. It does not in `2²3`, `3²!`
/// and `√4!`, which are therefore left unchanged.
fn ends_operand(after: &str) -> bool {
    let next = after.trim_start();
    let binds = next.starts_with(['^', '!', '⁻']) && !next.starts_with("!=")
        || next.starts_with("**")
        || next.starts_with(SUPERSCRIPTS);
    let continues = after.starts_with(|first: char| first.is_alphanumeric() || matches!(first, '.' | '_'));
    !binds && (!continues || after.starts_with(".."))
}
