//! Quotes two answers around their first difference.

use crate::file::quoted;

/// The number of bytes quoted on each side of the difference.
pub(super) const EXCERPT_RADIUS: usize = 10;

pub(super) fn around_first_difference(one: &str, other: &str) -> [String; 2] {
    let same = common_prefix_len(one, other);
    [excerpt(one, same), excerpt(other, same)]
}

fn excerpt(text: &str, position: usize) -> String {
    let start = position.saturating_sub(EXCERPT_RADIUS);
    let end = text.len().min(position + EXCERPT_RADIUS);
    let [before, after] = [start > 0, end < text.len()].map(|is_cut| if is_cut { "…" } else { "" });
    format!("{before}{}{after}", quoted(&String::from_utf8_lossy(&text.as_bytes()[start..end])))
}

pub(super) fn common_prefix_len(one: &str, other: &str) -> usize {
    one.bytes().zip(other.bytes()).take_while(|(one, other)| one == other).count()
}
