//! Suggests corrections for the names that other software uses for functions, constants and operators.

use std::ops::Range;

use super::{
    super::{Function, NamedConstant, grammar::token::shortened},
    CALCULUS, Hint, KEYWORDS, PRODUCT, SUM, is_after_operand, is_header,
};

/// Each entry holds space-separated lowercase names and their remedy.
const NAMES: &[(&str, &str)] = &[
    ("log10 lg", "write `log(x)`, which is to base 10"),
    ("log2 lb ld", "write `log(x, 2)`"),
    ("loge logn", "write `ln(x)`"),
    ("log1p", "write `ln(1 + x)`"),
    ("expm1", "write `exp(x) - 1`"),
    ("pow power", "write `x^y`"),
    ("sqr square", "write `x^2`"),
    ("cbrt", "write `root(x, 3)`"),
    ("nthroot surd", "write `root(x, n)`"),
    ("hypot", "write `sqrt(x^2 + y^2)`"),
    ("arcsin", "write `asin(x)`"),
    ("arccos", "write `acos(x)`"),
    ("arctan arctg atg", "write `atan(x)`"),
    ("tg", "write `tan(x)`"),
    ("cot cotan ctg", "write `1 / tan(x)`"),
    ("sec", "write `1 / cos(x)`"),
    ("csc cosec", "write `1 / sin(x)`"),
    ("sh", "write `sinh(x)`"),
    ("ch", "write `cosh(x)`"),
    ("th", "write `tanh(x)`"),
    ("asinh arsinh arcsinh", "write `ln(x + sqrt(x^2 + 1))`"),
    ("acosh arcosh arccosh", "write `ln(x + sqrt(x^2 - 1))`"),
    ("atanh artanh arctanh", "write `ln((1 + x) / (1 - x)) / 2`"),
    ("atan2", "write `atan(y / x)` where x is positive"),
    ("radians deg2rad", "write `x * pi / 180`"),
    ("degrees rad2deg", "write `x * 180 / pi`"),
    ("fabs", "write `abs(x)`"),
    ("int trunc truncate integerpart", "write `floor(x)`, which rounds down below zero, too"),
    ("round rint nint", "write `floor(x + 1/2)`"),
    ("ceiling", "write `ceil(x)`"),
    ("mod rem modulo remainder fmod", "write `a % b`"),
    ("div quo quot quotient idiv", "write `a // b`"),
    ("powermod power_mod modpow pow_mod mod_pow modexp", "write `powmod(a, b, m)`"),
    ("igcd gcf hcf ggt", "write `gcd(a, b)`"),
    ("ilcm kgv", "write `lcm(a, b)`"),
    ("fact fac", "write `factorial(n)`"),
    ("gamma", "write `factorial(n - 1)` for a whole n"),
    ("binom comb combin ncr choose nchoosek", "write `binomial(n, k)`"),
    ("perm permut npr", "write `factorial(n) / factorial(n - k)`"),
    ("fibonacci", "write `fib(n)`"),
    ("primeq isprime ispseudoprime is_pseudoprime isprobableprime prime_test", "write `is_prime(n)`"),
    ("sum nsum fsum summation total", SUM),
    ("prod product nproduct", PRODUCT),
    ("lim limit integral integrate diff derivative inf infinity", CALCULUS),
    ("min minimum", "there is no `min`; write `(a + b - abs(a - b)) / 2`"),
    ("max maximum", "there is no `max`; write `(a + b + abs(a - b)) / 2`"),
    ("sign sgn signum", "write `x / abs(x)`"),
    ("sinc", "write `sin(x) / x`"),
    ("average avg mean", "write the sum over the count, as in `(1 + 2 + 3) / 3`"),
    (
        "factor factors factorint factorize factorise factorinteger ifactor divisors",
        "numbers are not factored; `is_prime(n)` tests one, and `n % d == 0` tests a divisor",
    ),
    (
        "nextprime next_prime prevprime prime primes nthprime",
        "primes are tested with `is_prime(n)`; `for n in 101..=200: not is_prime(n)` finds the first one after 100",
    ),
    ("totient eulerphi", TOTIENT),
    ("solve roots", "equations are not solved; put in a number, and compare with `==`"),
    ("beta eta theta erf", "there is no such special function"),
    ("isqrt", "write `floor(sqrt(n))`"),
    ("exp2", "write `2^x`"),
    ("coth", "write `1 / tanh(x)`"),
    ("acot", "write `atan(1 / x)`"),
    ("sind cosd tand", "angles are in radians; write `sin(x * pi / 180)` and the like"),
    ("add", "write `a + b`: there is no function for it"),
    ("mul", "write `a * b`: there is no function for it"),
    ("range", "a range is written `for n in 1..=10: …`"),
    ("tau", "write `2 * pi`"),
    ("goldenratio golden_ratio golden", "write `phi`"),
    ("eulergamma euler", "write `euler_gamma`"),
    ("m_pi", "write `pi`"),
    ("m_e", "write `e`"),
    ("true", "write `1 == 1`"),
    ("false", "write `1 == 0`"),
];

const TOTIENT: &str = "`phi` is the golden ratio, and Euler's totient function is not available";

/// Words used as infix operators, in the same format as `NAMES`.
const OPERATORS: &[(&str, &str)] = &[
    ("mod rem modulo", "write `%`"),
    ("div idiv quot", "write `//`"),
    ("x times", "write `*`"),
    ("plus", "write `+`"),
    (
        "km cm mm mi miles ft feet inch inches kg lb lbs oz mph hours minutes seconds",
        "there are no units; write the numbers alone",
    ),
    ("minus", "write `-`"),
    ("choose", "write `binomial(n, k)`"),
    ("is eq equals", "write `==`"),
    ("ne neq", "write `!=`"),
    ("and", "write `and`"),
    ("or", "write `or`"),
];

/// The maximum length of a word that is checked for typos. No known word is close to a longer one, and the
/// cost of the edit distance is the product of the two lengths.
const WORD_BYTES_MAX: usize = 64;
/// A name is suggested for a word with one typing error in this many letters, and at most [`TYPOS_MAX`].
const LETTERS_PER_TYPO: usize = 3;
const TYPOS_MAX: usize = 3;

/// Returns "did you mean `x`?" if a known word is close to `word`, and otherwise lists the known words.
#[must_use]
pub fn did_you_mean(word: &str, known: &[&str]) -> String {
    let listed = || format!("known are {}", listed(known));
    nearest(word, known).map_or_else(listed, |near| format!("did you mean `{near}`?"))
}

/// Returns the known word closest to `word`, if it is close enough to be a typo.
#[must_use]
pub fn nearest<'k>(word: &str, known: &[&'k str]) -> Option<&'k str> {
    if word.len() > WORD_BYTES_MAX {
        return None;
    }
    let lower = word.to_lowercase();
    let length = lower.chars().count();
    let distance_max = |candidate: &str| (candidate.len() / LETTERS_PER_TYPO).min(TYPOS_MAX);
    known
        .iter()
        // The edit distance is at least the difference of the lengths.
        .filter(|candidate| length.abs_diff(candidate.len()) <= distance_max(candidate))
        .map(|candidate| (strsim::damerau_levenshtein(&lower, candidate), *candidate))
        .filter(|(distance, candidate)| *distance <= distance_max(candidate))
        .min_by_key(|(distance, _)| *distance)
        .map(|(_, candidate)| candidate)
}

fn listed(words: &[&str]) -> String {
    let quoted: Vec<String> = words.iter().map(|word| format!("`{word}`")).collect();
    match quoted.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, rest)) => format!("{} and {last}", rest.join(", ")),
        None => String::new(),
    }
}

/// Returns the names of all functions and constants, and of the variable if there is one.
fn known_names(variable: Option<&str>) -> Vec<&str> {
    let mut names: Vec<&str> = Function::ALL.map(Function::name).into();
    names.push("is_prime");
    names.extend(NamedConstant::ALL.map(NamedConstant::name));
    names.extend(variable);
    names
}

fn find_remedy(table: &[(&str, &'static str)], word: &str) -> Option<&'static str> {
    let lower = word.to_ascii_lowercase();
    let is_in = |names: &str| names.contains(&lower) && names.split(' ').any(|name| name == lower);
    table.iter().find(|(names, _)| is_in(names)).map(|(_, remedy)| *remedy)
}

/// Returns the word that starts at `offset`.
fn word_at(text: &str, offset: usize) -> Option<&str> {
    let rest = &text[offset..];
    let end = rest.find(|character: char| !character.is_ascii_alphanumeric() && character != '_');
    let word = &rest[..end.unwrap_or(rest.len())];
    word.starts_with(|first: char| first.is_ascii_alphabetic()).then_some(word)
}

/// Returns the remedy for an unknown name.
pub(super) fn unknown_name_remedy(text: &str, variable: Option<&str>, span: &Range<usize>) -> Option<String> {
    let word = word_at(text, span.start).filter(|word| word.len() == span.len())?;
    let known = known_names(variable);
    if is_after_operand(text, span.start) || known.contains(&word) || KEYWORDS.contains(&word) {
        return None;
    }
    if text[..span.start].trim_end().ends_with("//") {
        return Some("`//` divides, and a comment needs a line of its own that begins with `#`".to_owned());
    }
    let rest = &text[span.end..];
    if let Some(member) = rest.strip_prefix('.').filter(|member| word_at(member, 0).is_some()) {
        return Some(format!("leave out `{word}.`, and write `{}`", shortened(member)));
    }
    let subject = rest.trim_end_matches(['?', ' ']).trim_end_matches(" number").strip_suffix(" prime");
    if let Some(subject) = subject.filter(|_| word.eq_ignore_ascii_case("is")) {
        return Some(format!("write `is_prime({})`", shortened(subject.trim_end_matches(" a").trim())));
    }
    if let Some(remedy) = find_remedy(NAMES, word) {
        return Some(remedy.to_owned());
    }
    let near = nearest(word, &known).map(|near| format!("did you mean `{near}`?"));
    let needs_range = word.len() == 1 && variable.is_none() && !is_header(text, span.start);
    near.or_else(|| needs_range.then(|| format!("a variable needs a range, as in `for {word} in 1..=10: …`")))
}

/// Returns a hint for a word or parenthesis that directly follows an operand.
pub(super) fn hint(text: &str, variable: Option<&str>, offset: usize) -> Option<Hint> {
    if !is_after_operand(text, offset) {
        return None;
    }
    let before = text[..offset].trim_end();
    let start = before
        .trim_end_matches(|character: char| character.is_ascii_alphanumeric() || character == '_')
        .len();
    let operand = &before[start..];
    if text[offset..].starts_with('(') {
        let end = offset + 1;
        if known_names(None).contains(&operand) && text[end..].trim_start().starts_with(')') {
            return Some(Hint { span: start..end, remedy: format!("write `{operand}` without parentheses") });
        }
        // A constant before a parenthesis is probably meant as a function call. Suggesting a product would
        // lead to a wrong answer.
        let function = match operand {
            "phi" => Some(TOTIENT),
            "pi" => Some("`pi` is 3.14…, and the prime-counting function is not available"),
            "catalan" => {
                Some("`catalan` is Catalan's constant; a Catalan number is `binomial(2*n, n) / (n + 1)`")
            }
            "ln2" => Some("`ln2` is a constant; write `log(x, 2)` for the logarithm to base 2"),
            "e" => Some("`e` is a constant; write `exp(x)` for its power"),
            _ => None,
        };
        if let Some(remedy) = function {
            return Some(Hint { span: start..end, remedy: remedy.to_owned() });
        }
        return Some(Hint { span: offset..end, remedy: "write `*` before it for a product".to_owned() });
    }
    let word = word_at(text, offset)?;
    let span = offset..offset + word.len();
    if ["deg", "degree", "degrees"].contains(&word) {
        let angle = &before[before
            .trim_end_matches(|character: char| character.is_ascii_alphanumeric() || character == '.')
            .len()..];
        return Some(Hint { span, remedy: format!("write `{angle} * pi / 180`: angles are in radians") });
    }
    // `x` means multiplication only between two operands.
    let is_between = text[span.end..]
        .trim_start()
        .starts_with(|first: char| first.is_ascii_digit() || first == '(' && before.len() < offset);
    let is_letter = word.len() == 1 && !(is_between && word.eq_ignore_ascii_case("x"));
    if is_letter && variable.is_none() && !known_names(None).contains(&word) {
        let remedy = format!(
            "`{word}` has no value, and equations are not solved; put in a number, or give a range, as in `for {word} in 1..=10: …`"
        );
        return Some(Hint { span, remedy });
    }
    if let Some(remedy) = find_remedy(OPERATORS, word).filter(|_| !is_letter) {
        return Some(Hint { span, remedy: remedy.to_owned() });
    }
    if operand == "0"
        && before.len() == offset
        && matches!(word.as_bytes(), [b'x' | b'X' | b'b' | b'o', _, ..])
    {
        return Some(Hint { span: start..span.end, remedy: "write the number in decimal".to_owned() });
    }
    let is_factor = known_names(variable).contains(&word);
    let remedy = if operand.is_empty() {
        format!("write `* {word}` for a product")
    } else {
        format!("write `{operand}*{word}` for a product")
    };
    is_factor.then_some(Hint { span: start..span.end, remedy })
}

pub(super) fn catalogue() -> impl Iterator<Item = (String, &'static str)> {
    let names = NAMES
        .iter()
        .flat_map(|(names, remedy)| names.split(' ').map(move |name| (format!("1 + {name}(2)"), *remedy)));
    // Uppercased, because some of these words are keywords in lowercase.
    let operators = OPERATORS.iter().flat_map(|(words, remedy)| {
        words.split(' ').map(move |word| (format!("5 {} 5", word.to_uppercase()), *remedy))
    });
    names.chain(operators)
}
