//! Rewrites signs that have only one meaning, such as `π`, `×` and `²`, in the language's own spelling.
//!
//! Clients do this before they submit, so workers and verifiers of every version read the same text.

use std::borrow::Cow;

use crate::grammar::token::shortened;

const SIGNS: [(&str, &str); 10] = [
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
/// A note names at most this many replacements.
const NOTED_MAX: usize = 8;

/// Respells texts, and remembers what it replaced.
#[derive(Debug, Default)]
pub struct Respeller {
    replaced: Vec<String>,
}

impl Respeller {
    /// Respells an expression, or a file of them. Comment lines stay as they are.
    pub fn respell<'t>(&mut self, text: &'t str) -> Cow<'t, str> {
        if text.is_ascii() && !text.contains("**") {
            return Cow::Borrowed(text);
        }
        let mut plain = String::with_capacity(text.len());
        for line in text.split_inclusive('\n') {
            if line.trim_start().starts_with('#') {
                plain.push_str(line);
            } else {
                self.respell_line(line, &mut plain);
            }
        }
        Cow::Owned(plain)
    }

    fn respell_line(&mut self, mut rest: &str, plain: &mut String) {
        while !rest.is_empty() {
            let (bytes, spelled) = first_sign(rest);
            let (sign, after) = rest.split_at(bytes);
            if sign == "≠" && !plain.ends_with(' ') {
                // `5!=3` could be a factorial.
                plain.push(' ');
            }
            plain.push_str(spelled.as_deref().unwrap_or(sign));
            if let Some(spelled) = spelled.filter(|_| self.replaced.len() < NOTED_MAX) {
                let told = format!("`{}` as `{}`", shortened(sign), shortened(&spelled));
                if !self.replaced.contains(&told) {
                    self.replaced.push(told);
                }
            }
            rest = after;
        }
    }

    /// Says what was replaced, if anything was.
    #[must_use]
    pub fn note(&self) -> Option<String> {
        (!self.replaced.is_empty()).then(|| format!("read {}", self.replaced.join(", ")))
    }
}

/// The length of the first sign of a text, and its spelling if that is another.
fn first_sign(text: &str) -> (usize, Option<String>) {
    if let Some((sign, spelled)) = SIGNS.iter().find(|(sign, _)| text.starts_with(sign)) {
        return (sign.len(), Some((*spelled).to_owned()));
    }
    if let Some(radicand) = text.strip_prefix('√') {
        let after =
            radicand.trim_start_matches(|character: char| character.is_ascii_digit() || character == '.');
        let number = &radicand[..radicand.len() - after.len()];
        let spelled = if number.is_empty() {
            after.starts_with('(').then(|| "sqrt".to_owned())
        } else {
            ends_operand(after).then(|| format!("sqrt({number})"))
        };
        return (text.len() - after.len(), spelled);
    }
    let (minus, digits) = text.strip_prefix('⁻').map_or(("", text), |digits| ("-", digits));
    let ordinary = |raised: char| {
        SUPERSCRIPTS.iter().zip('0'..).find_map(|(known, digit)| (*known == raised).then_some(digit))
    };
    let exponent: String = digits.chars().map_while(ordinary).collect();
    if exponent.is_empty() {
        return (text.chars().next().map_or(0, char::len_utf8), None);
    }
    let after = digits.trim_start_matches(SUPERSCRIPTS);
    (text.len() - after.len(), ends_operand(after).then(|| format!("^{minus}{exponent}")))
}

/// Whether the following text leaves an exponent or a radicand as it is. `2²3`, `3²!` and `√4!` do not, and are not respelled.
fn ends_operand(after: &str) -> bool {
    let next = after.trim_start();
    let binds = next.starts_with(['^', '!', '⁻']) && !next.starts_with("!=")
        || next.starts_with("**")
        || next.starts_with(SUPERSCRIPTS);
    !binds && !after.starts_with(|first: char| first.is_alphanumeric() || matches!(first, '.' | '_'))
}
