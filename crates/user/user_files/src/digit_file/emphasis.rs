//! Removes the marks of Markdown, TeX and HTML that emphasise digits among others, as in `3.14**159**26`.
//!
//! The marks around the last group of a line stay, because they may set a count or a page apart.

use super::{
    characters::{count_digits, leading_digits},
    gap::TextGap,
};

/// The next group begins within this many bytes.
const SEPARATOR_BYTES_MAX: usize = 8;
/// The marks that open and close.
const MARKS: [(&str, &str); 12] = [
    ("**", "**"),
    ("\\textbf{", "}"),
    ("\\mathbf{", "}"),
    ("\\textit{", "}"),
    ("\\emph{", "}"),
    ("\\underline{", "}"),
    ("<b>", "</b>"),
    ("<i>", "</i>"),
    ("<u>", "</u>"),
    ("<em>", "</em>"),
    ("<strong>", "</strong>"),
    ("<mark>", "</mark>"),
];

/// Removes the marks from byte `from` on. A pair that the end of the text cuts stays, and is read as two separators.
pub(super) fn remove(text: &mut Vec<u8>, from: usize) {
    let mut kept = from;
    let mut moved = from;
    let mut at = from;
    while let Some(found) = memchr::memchr3(b'*', b'\\', b'<', &text[at..]) {
        at += found;
        let pair = MARKS.iter().find_map(|(open, close)| {
            let inner = text[at..].strip_prefix(open.as_bytes())?;
            let count = leading_digits(inner);
            let after = inner[count..].strip_prefix(close.as_bytes())?;
            let onward = TextGap(&after[..after.len().min(SEPARATOR_BYTES_MAX)]).first_line();
            let is_among_digits = matches!(text[..at], [.., b'0'..=b'9']) || count_digits(onward.0) > 0;
            let start = at + open.len();
            (count > 0 && is_among_digits).then_some((start..start + count, text.len() - after.len()))
        });
        let Some((digits, end)) = pair else {
            at += 1;
            continue;
        };
        for part in [moved..at, digits] {
            text.copy_within(part.clone(), kept);
            kept += part.len();
        }
        moved = end;
        at = end;
    }
    text.drain(kept..moved);
}
