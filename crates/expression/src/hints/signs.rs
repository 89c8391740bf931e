//! Suggests corrections for symbols from other programming languages, word processors, web pages and books.

use super::{CALCULUS, Hint, PRODUCT, SUM, is_after_operand};

/// The position in which an entry of `SIGNS` applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Place {
    /// At the start of the input.
    Start,
    /// Where an operand is expected, including the start.
    Operand,
    /// Where an operator is expected.
    Operator,
    Anywhere,
}

/// Each entry holds a position, space-separated symbols and their remedy.
const SIGNS: &[(Place, &str, &str)] = &[
    (Place::Start, "=", "remove it: no formula begins with it here"),
    (Place::Start, "* • ‣ ◦ ▪ ● ·", "remove the sign of the list"),
    (Place::Start, "// /* (* %", "begin a comment with `#`"),
    (Place::Operator, "= := === ＝ ≡ ≈ ≃ ≅", "write `==`"),
    (Place::Operator, "/= <> ~= =/= =! >< ≠", "write `!=`"),
    (Place::Operator, "=< <== ≤ ⩽ ≦", "write `<=`"),
    (Place::Operator, "=> >== ≥ ⩾ ≧", "write `>=`"),
    (Place::Operator, "＜", "write `<`"),
    (Place::Operator, "＞", "write `>`"),
    (Place::Operator, "× · ⋅ ∙ • ∗ ＊ ✕ ✖", "write `*`"),
    (Place::Operator, "÷ ∕ ⁄ ／ :", "write `/`"),
    (Place::Operator, "** ↑ ＾", "write `^`"),
    (Place::Operator, "＋", "write `+`"),
    (Place::Anywhere, "− – — ‐ ‑ ‒ ― ﹣ －", "write `-`"),
    (Place::Operand, "+", "remove it: a number without a sign is positive"),
    (Place::Operator, "&& & ∧", "write `and`"),
    (Place::Operator, "|| ∨", "write `or`"),
    (Place::Operator, "|", "write `or` between claims, and `b % a == 0` where a divides b"),
    (Place::Operand, "| ∣", "write `abs(x)` for the absolute value of x"),
    (Place::Operand, "! ¬ ~", "write `not`"),
    (Place::Operand, "√", "write `sqrt(x)`"),
    (Place::Operand, "∛", "write `root(x, 3)`"),
    (Place::Operand, "∜", "write `root(x, 4)`"),
    (Place::Operand, "⌊", "write `floor(x)`"),
    (Place::Operand, "⌈", "write `ceil(x)`"),
    (Place::Operand, ".", "write a digit before the decimal point, as in `0.5`"),
    (
        Place::Operator,
        ".",
        "write a digit after the decimal point, and no numbers before the lines of a list",
    ),
    (Place::Operator, ")", "remove it, or write the `(` that belongs to it"),
    (Place::Anywhere, "π 𝜋 𝝅 ᴨ", "write `pi`"),
    (Place::Anywhere, "φ ϕ 𝜑 𝜙", "write `phi`"),
    (Place::Anywhere, "γ 𝛾", "write `euler_gamma`"),
    (Place::Anywhere, "ℯ 𝑒 ⅇ", "write `e`"),
    (Place::Operator, "⁰", "write `^0`"),
    (Place::Operator, "¹", "write `^1`"),
    (Place::Operator, "²", "write `^2`"),
    (Place::Operator, "³", "write `^3`"),
    (Place::Operator, "⁴", "write `^4`"),
    (Place::Operator, "⁵", "write `^5`"),
    (Place::Operator, "⁶", "write `^6`"),
    (Place::Operator, "⁷", "write `^7`"),
    (Place::Operator, "⁸", "write `^8`"),
    (Place::Operator, "⁹", "write `^9`"),
    (Place::Operator, "⁻", "write `^-`"),
    (Place::Operator, "ⁿ", "write `^n`"),
    (Place::Operator, "°", "write `* pi / 180`: angles are in radians"),
    (Place::Anywhere, "０ １ ２ ３ ４ ５ ６ ７ ８ ９", "write ordinary digits, as in `1`"),
    (Place::Anywhere, "½", "write `(1/2)`"),
    (Place::Anywhere, "⅓", "write `(1/3)`"),
    (Place::Anywhere, "⅔", "write `(2/3)`"),
    (Place::Anywhere, "¼", "write `(1/4)`"),
    (Place::Anywhere, "¾", "write `(3/4)`"),
    (Place::Anywhere, "[ { （ ［", "write `(`"),
    (Place::Anywhere, "] } ） ］", "write `)`"),
    (Place::Anywhere, "\" ' ` “ ” „ ‟ ‘ ’ ‚ « » ″ ′ ＂", "remove the quotation marks"),
    (Place::Anywhere, "; ；", "remove it: each line holds one expression"),
    (
        Place::Operator,
        ",",
        "a comma only parts the arguments of a function; of a table keep the column with the expressions",
    ),
    (Place::Operand, "\\sum Σ ∑", SUM),
    (Place::Operand, "\\prod Π ∏", PRODUCT),
    (Place::Operand, "\\lim \\int ∫ ∞", CALCULUS),
    (Place::Anywhere, "#", "a comment needs a line of its own"),
    (Place::Anywhere, "\\", "write `sqrt(2)` for `\\sqrt{2}`, and `(a)/(b)` for `\\frac{a}{b}`"),
    (Place::Anywhere, "$ € £ ?", "remove it"),
];

const PERCENT: &str = "it is the remainder; write `50/100` for 50 percent";

/// Returns a hint for the symbol at `place`. The symbol may start earlier: in `1 /= 2` the parser fails at
/// the `=`.
pub(super) fn hint(text: &str, place: usize) -> Option<Hint> {
    let start_of = |sign: &str| {
        let starts =
            (place.saturating_sub(sign.len() - 1)..=place).filter(|start| text.is_char_boundary(*start));
        starts.into_iter().find(|start| text[*start..].starts_with(sign))
    };
    // Any matching symbol contains the character at the error.
    let here = text[place..].chars().next().filter(|here| *here != ' ');
    let with_it = SIGNS.iter().filter(|(_, signs, _)| here.is_some_and(|here| signs.contains(here)));
    let entries = with_it.flat_map(|(due, signs, remedy)| {
        signs.split(' ').filter_map(move |sign| Some((start_of(sign)?, sign, *due, *remedy)))
    });
    let fitting = entries.filter(|(start, _, due, _)| match due {
        Place::Start => text[..*start].trim().is_empty(),
        Place::Operand => !is_after_operand(text, *start),
        Place::Operator => is_after_operand(text, *start),
        Place::Anywhere => true,
    });
    // Among equally long matches, the first entry is the most specific.
    let longest = fitting.reduce(|best, next| if next.1.len() > best.1.len() { next } else { best });
    if let Some((start, sign, _, remedy)) = longest {
        return Some(Hint { span: start..start + sign.len(), remedy: remedy.to_owned() });
    }
    let start = text[..place].trim_end().strip_suffix('%')?.len();
    Some(Hint { span: start..start + 1, remedy: PERCENT.to_owned() })
}

pub(super) fn catalogue() -> impl Iterator<Item = (String, &'static str)> {
    let each = SIGNS.iter().flat_map(|(place, signs, remedy)| {
        signs.split(' ').map(move |sign| {
            let text = match place {
                Place::Start | Place::Operand => format!("{sign}5 == 5"),
                Place::Operator | Place::Anywhere => format!("5 {sign} 5"),
            };
            (text, *remedy)
        })
    });
    each.chain([("50% == 0.5".to_owned(), PERCENT)])
}
