//! Removes the marks of Markdown, TeX and HTML that emphasise a part of a group, as in `3.14**159**26`.
//!
//! The marks around a whole group stay, because they may set a count or a page apart.

use super::characters::leading_digits;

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
            let is_in_group = matches!(text[..at], [.., b'0'..=b'9']) || matches!(after, [b'0'..=b'9', ..]);
            let start = at + open.len();
            (count > 0 && is_in_group).then_some((start..start + count, text.len() - after.len()))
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
