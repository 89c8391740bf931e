//! Suggests corrections for symbols from other programming languages, word processors, web pages and books.

use super::{
    CALCULUS, Hint, PRODUCT, SUM,
    analysis::{IMAGINARY_UNIT, INFINITY, INTEGRAL},
    is_after_operand,
};

/// The position in which an entry of `SYMBOLS` applies.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum SymbolPosition {
    /// At the start of the input.
    Start,
    /// Where an operand is expected, including the start.
    Operand,
    /// Where an operator is expected.
    Operator,
    Anywhere,
}

/// Each entry holds a position, space-separated symbols and their remedy.
const SYMBOLS: &[(SymbolPosition, &str, &str)] = &[
    (SymbolPosition::Start, "=", "remove it: no formula begins with it here"),
    (SymbolPosition::Start, "* • ‣ ◦ ▪ ● ·", "remove the sign of the list"),
    (SymbolPosition::Start, "// /* (* %", "begin a comment with `#`"),
    (SymbolPosition::Operator, "= := === ＝", "write `==`"),
    (SymbolPosition::Operator, "≡", "write `==` for an identity, and `(a - b) % m == 0` for a congruence"),
    (
        SymbolPosition::Operator,
        "≈ ≃ ≅",
        "write `abs(a - b) < 0.01` with your tolerance, or `==` for equality",
    ),
    (SymbolPosition::Operand, "≈", "remove it: it marks a rounded number"),
    (SymbolPosition::Operator, "/= <> ~= =/= =! >< ≠", "write `!=`"),
    (SymbolPosition::Operator, "=< <== ≤ ⩽ ≦", "write `<=`"),
    (SymbolPosition::Operator, "=>", "write `>=` for an order, and `not a or b` where a implies b"),
    (SymbolPosition::Operator, ">== ≥ ⩾ ≧", "write `>=`"),
    (SymbolPosition::Operator, "＜", "write `<`"),
    (SymbolPosition::Operator, "＞", "write `>`"),
    (SymbolPosition::Operator, "× · ⋅ ∙ • ∗ ＊ ✕ ✖", "write `*`"),
    (SymbolPosition::Operator, "÷ ∕ ⁄ ／", "write `/`"),
    (SymbolPosition::Operator, ":", "write `/` for a quotient, and `..=` in a range"),
    (SymbolPosition::Operator, "** ↑ ＾", "write `^`"),
    (SymbolPosition::Operator, "＋", "write `+`"),
    (SymbolPosition::Anywhere, "− – — ‐ ‑ ‒ ― ﹣ －", "write `-`"),
    (SymbolPosition::Operand, "+", "remove it: a number without a sign is positive"),
    (SymbolPosition::Operator, "&& ∧", "write `and`"),
    (SymbolPosition::Operator, "&", "write `and` between claims, and `bit_and(a, b)` for bits"),
    (SymbolPosition::Operator, "|| ∨", "write `or`"),
    (
        SymbolPosition::Operator,
        "|",
        "write `or` between claims, `b % a == 0` where a divides b, and `bit_or(a, b)` for bits",
    ),
    (SymbolPosition::Operator, "<=> <-> ⇔ ↔ ⟺", "write `==`, with each comparison beside it in parentheses"),
    (SymbolPosition::Operator, "<<", "write `(a) * 2^(k)`"),
    (SymbolPosition::Operator, ">>", "write `(a) // 2^(k)`"),
    (SymbolPosition::Operand, "∀", "write `for k in 1..=n: k^2 >= k`"),
    (SymbolPosition::Operand, "∃", "write `exists(k in 1..=n: is_prime(k))`"),
    (SymbolPosition::Operand, "| ∣", "write `abs(x)` for the absolute value of x"),
    (SymbolPosition::Operand, "! ¬", "write `not`"),
    (SymbolPosition::Operand, "~", "write `not` before a claim, and `(-1 - n)` to invert bits"),
    (SymbolPosition::Operand, "√", "write `sqrt(x)`"),
    (SymbolPosition::Operand, "∛", "write `root(x, 3)`"),
    (SymbolPosition::Operand, "∜", "write `root(x, 4)`"),
    (SymbolPosition::Operand, "⌊", "write `floor(x)`"),
    (SymbolPosition::Operand, "⌈", "write `ceil(x)`"),
    (SymbolPosition::Operand, ".", "write a digit before the decimal point, as in `0.5`"),
    (
        SymbolPosition::Operator,
        ".",
        "write a digit after the decimal point, and no numbers before the lines of a list",
    ),
    (SymbolPosition::Operator, ")", "remove it, or write the `(` that belongs to it"),
    (SymbolPosition::Anywhere, "π 𝜋 𝝅 ᴨ", "write `pi`"),
    (SymbolPosition::Anywhere, "φ ϕ 𝜑 𝜙", "write `phi`"),
    (SymbolPosition::Anywhere, "γ 𝛾", "write `euler_gamma`"),
    (SymbolPosition::Anywhere, "ℯ 𝑒 ⅇ", "write `e`"),
    (SymbolPosition::Operator, "⁰", "write `^0`"),
    (SymbolPosition::Operator, "¹", "write `^1`"),
    (SymbolPosition::Operator, "²", "write `^2`"),
    (SymbolPosition::Operator, "³", "write `^3`"),
    (SymbolPosition::Operator, "⁴", "write `^4`"),
    (SymbolPosition::Operator, "⁵", "write `^5`"),
    (SymbolPosition::Operator, "⁶", "write `^6`"),
    (SymbolPosition::Operator, "⁷", "write `^7`"),
    (SymbolPosition::Operator, "⁸", "write `^8`"),
    (SymbolPosition::Operator, "⁹", "write `^9`"),
    (SymbolPosition::Operator, "⁻", "write `^-`"),
    (SymbolPosition::Operator, "ⁿ", "write `^n`"),
    (SymbolPosition::Operator, "°", "write `* pi / 180`, as in `(30 * pi / 180)`: angles are in radians"),
    (SymbolPosition::Anywhere, "０ １ ２ ３ ４ ５ ６ ７ ８ ９", "write ordinary digits, as in `1`"),
    (SymbolPosition::Anywhere, "½", "write `(1/2)`, and `(2 + 1/2)` for a mixed number"),
    (SymbolPosition::Anywhere, "⅓", "write `(1/3)`, and `(2 + 1/3)` for a mixed number"),
    (SymbolPosition::Anywhere, "⅔", "write `(2/3)`, and `(2 + 2/3)` for a mixed number"),
    (SymbolPosition::Anywhere, "¼", "write `(1/4)`, and `(2 + 1/4)` for a mixed number"),
    (SymbolPosition::Anywhere, "¾", "write `(3/4)`, and `(2 + 3/4)` for a mixed number"),
    (
        SymbolPosition::Operand,
        "[",
        "write `(`; a list may only follow `in`, as in `sum(k in [2, 3]: k)`, or stand in `hypergeometric`",
    ),
    (SymbolPosition::Anywhere, "[ { （ ［", "write `(`"),
    (SymbolPosition::Anywhere, "] } ） ］", "write `)`"),
    (SymbolPosition::Anywhere, "\" ' ` “ ” „ ‟ ‘ ’ ‚ « » ″ ′ ＂", "remove the quotation marks"),
    (SymbolPosition::Anywhere, "; ；", "remove it: each line holds one expression"),
    (
        SymbolPosition::Operator,
        ",",
        "a comma only parts the arguments of a function; of a table keep the column with the expressions",
    ),
    (SymbolPosition::Operand, "\\sum Σ ∑", SUM),
    (SymbolPosition::Operand, "\\prod Π ∏", PRODUCT),
    (SymbolPosition::Operand, "\\lim", CALCULUS),
    (SymbolPosition::Anywhere, "\\int ∫", INTEGRAL),
    (SymbolPosition::Operand, "\\infty ∞ +∞ +oo +inf +Infinity", INFINITY),
    (SymbolPosition::Operand, "%i", IMAGINARY_UNIT),
    (SymbolPosition::Anywhere, "ⅈ 𝑖", IMAGINARY_UNIT),
    (SymbolPosition::Operand, "ℜ", "write `re(z)`"),
    (SymbolPosition::Operand, "ℑ", "write `im(z)`"),
    (SymbolPosition::Anywhere, "#", "a comment needs a line of its own"),
    (SymbolPosition::Anywhere, "\\", "write `sqrt(2)` for `\\sqrt{2}`, and `(a)/(b)` for `\\frac{a}{b}`"),
    (SymbolPosition::Anywhere, "$ € £ ?", "remove it"),
];

const PERCENT: &str = "it is the remainder; write `50/100` for 50 percent";

/// Returns a hint for the symbol at byte offset `at`. The symbol may start earlier: in `1 /= 2` the parser
/// fails at the `=`.
pub(super) fn hint(text: &str, at: usize) -> Option<Hint> {
    let start_of = |symbol: &str| {
        let starts = (at.saturating_sub(symbol.len() - 1)..=at).filter(|start| text.is_char_boundary(*start));
        starts.into_iter().find(|start| text[*start..].starts_with(symbol))
    };
    // Any matching symbol contains the character at the error.
    let here = text[at..].chars().next().filter(|here| *here != ' ');
    let candidates = SYMBOLS.iter().filter(|(_, symbols, _)| here.is_some_and(|here| symbols.contains(here)));
    let entries = candidates.flat_map(|(position, symbols, remedy)| {
        symbols.split(' ').filter_map(move |symbol| Some((start_of(symbol)?, symbol, *position, *remedy)))
    });
    let applicable = entries.filter(|(start, _, position, _)| match position {
        SymbolPosition::Start => text[..*start].trim().is_empty(),
        SymbolPosition::Operand => !is_after_operand(text, *start),
        SymbolPosition::Operator => is_after_operand(text, *start),
        SymbolPosition::Anywhere => true,
    });
    // Among equally long matches, the first entry is the most specific.
    let longest = applicable.reduce(|best, next| if next.1.len() > best.1.len() { next } else { best });
    if let Some((start, symbol, _, remedy)) = longest {
        return Some(Hint { span: start..start + symbol.len(), remedy: remedy.to_owned() });
    }
    let start = text[..at].trim_end().strip_suffix('%')?.len();
    Some(Hint { span: start..start + 1, remedy: PERCENT.to_owned() })
}

pub(super) fn catalogue() -> impl Iterator<Item = (String, &'static str)> {
    let each = SYMBOLS.iter().flat_map(|(at, symbols, remedy)| {
        symbols.split(' ').map(move |symbol| {
            let text = match at {
                SymbolPosition::Start | SymbolPosition::Operand => format!("{symbol}5 == 5"),
                SymbolPosition::Operator | SymbolPosition::Anywhere => format!("5 {symbol} 5"),
            };
            (text, *remedy)
        })
    });
    each.chain([("50% == 0.5".to_owned(), PERCENT)])
}
