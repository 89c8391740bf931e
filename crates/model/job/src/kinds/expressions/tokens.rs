//! Splits a statement into the tokens from which a plan judges its cost. Plans depend on these rules, so they must never
//! change.

/// These may give long numbers.
pub(super) const GROWING_WORDS: [&str; 8] =
    ["!", "factorial", "binomial", "fib", "partitions", "bernoulli", "gamma", "product"];

/// Splits a text into its words, the sign `!=`, and its other visible ASCII characters.
pub(super) fn tokens(mut text: &str) -> Vec<&str> {
    let mut tokens = Vec::new();
    loop {
        text = text.trim_start_matches(|sign: char| !sign.is_ascii_graphic());
        if text.is_empty() {
            return tokens;
        }
        let after_word = text.trim_start_matches(|sign: char| sign.is_ascii_alphanumeric() || sign == '_');
        let sign_bytes = if text.starts_with("!=") { 2 } else { 1 };
        let (token, rest) = text.split_at((text.len() - after_word.len()).max(sign_bytes));
        tokens.push(token);
        text = rest;
    }
}

/// Returns the indices of the tokens that may be part of the argument of a function that `is_test`.
pub(super) fn tested<'t>(
    tokens: &'t [&str],
    is_test: impl Fn(&str) -> bool + 't,
) -> impl Iterator<Item = usize> + 't {
    // A name may take a number into any test.
    let tests_all = tokens.contains(&"let") && tokens.iter().any(|token| is_test(token));
    // The number of open parentheses from the outermost test on.
    let mut depth = 0_usize;
    (0..tokens.len()).filter(move |at| {
        match tokens[*at] {
            "(" if depth > 0 || tokens[..*at].last().is_some_and(|name| is_test(name)) => depth += 1,
            ")" => depth = depth.saturating_sub(1),
            _ => {}
        }
        tests_all || depth > 0
    })
}
