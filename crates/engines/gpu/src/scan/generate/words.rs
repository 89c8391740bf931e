//! Finds the names and keywords in a line of WGSL.

/// The function that evaluates one point.
pub(super) const EVALUATE: &str = "evaluate";
/// The function that evaluates one point unless it is costly.
pub(super) const SCREEN: &str = "screen";
pub(super) const LOOP_KEYWORDS: [&str; 3] = ["loop", "while", "for"];

pub(super) fn identifiers(text: &str) -> impl Iterator<Item = &str> {
    text.split(|character: char| !character.is_ascii_alphanumeric() && character != '_')
        .filter(|word| !word.is_empty())
}
