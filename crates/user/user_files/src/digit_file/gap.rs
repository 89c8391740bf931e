//! Describes the text between two groups of digits.

use super::characters::{first_character, trim_start};

/// A hash that is equal for texts which differ only in their numbers and in the length of their blanks.
pub(super) type GapShape = u64;

/// What a plain gap has besides separators.
pub(super) const LINE_BREAKS: &[u8] = b"\r\n\\";

#[derive(Clone, Copy)]
pub(super) struct TextGap<'t>(pub(super) &'t [u8]);

impl<'t> TextGap<'t> {
    /// Blanks count only in a gap that has nothing else, where one differs from several.
    pub(super) fn shape(self) -> GapShape {
        const FNV_PRIME: u64 = 0x100_0000_01b3;
        let mut shape = 0;
        let mut is_in_number = false;
        for (at, byte) in self.0.iter().enumerate() {
            let was_in_number = is_in_number;
            is_in_number = byte.is_ascii_digit() || is_in_number && *byte == b',';
            let is_ignored = matches!(self.0[at..], [b' ' | 0x1a, ..] | [b'\r', b'\n', ..]);
            if !(is_ignored || was_in_number && is_in_number) {
                shape = (shape ^ u64::from(if is_in_number { b'0' } else { *byte })).wrapping_mul(FNV_PRIME);
            }
        }
        if shape == 0 { self.0.len().min(2) as u64 } else { shape }
    }

    /// Whether the gap has only separators and line breaks.
    pub(super) fn is_plain(self) -> bool {
        trim_start(self.0, LINE_BREAKS).is_empty()
    }

    pub(super) fn has_any(self, signs: &[u8]) -> bool {
        self.0.iter().any(|byte| signs.contains(byte))
    }

    /// Escapes, entities and the commands of TeX do not count.
    pub(super) fn has_letters(self) -> bool {
        let mut is_in_command = false;
        self.0.utf8_chunks().flat_map(|chunk| chunk.valid().chars()).any(|sign| {
            is_in_command = matches!(sign, '\\' | '&')
                || is_in_command && (sign.is_ascii_alphanumeric() || "{#".contains(sign));
            sign.is_alphabetic() && !is_in_command
        })
    }

    /// Whether the gap says that digits are left out. Between two literals, three points continue a line instead.
    pub(super) fn has_ellipsis(self) -> bool {
        let has = |part: &str| self.0.windows(part.len()).any(|found| found == part.as_bytes());
        (has("...") || has("…") || has("dots")) && !matches!(self.0, [b'\'', .., b'\''])
    }

    /// Returns the length of a single letter or question mark at the start, which may stand for a digit.
    pub(super) fn slip_bytes(self) -> Option<usize> {
        let is_slip = |sign: &char| sign.is_alphabetic() || matches!(sign, '?' | '\u{fffd}');
        let bytes = first_character(self.0).filter(is_slip)?.len_utf8();
        first_character(&self.0[bytes..]).is_none_or(|next| !is_slip(&next)).then_some(bytes)
    }

    /// Whether the gap may stand within a group, because it is neither a word nor a sign that separates values.
    pub(super) fn may_split_group(self) -> bool {
        !self.has_letters() && !self.has_any(b"\r\n\t.,:;-/([<|&#?")
    }

    /// Whether the gap closes a quote and opens the next, which is appended or has no name of its own.
    pub(super) fn joins_literals(self) -> bool {
        let [first @ (b'"' | b'\''), .., last] = self.0 else { return false };
        let margin = self.last_line();
        let appends = [&b"+"[..], b".=", b"&", b"<<", b"append", b"cat"]
            .iter()
            .any(|sign| memchr::memmem::find(margin.0, sign).is_some());
        let quotes = memchr::memchr_iter(*first, self.0).count();
        first == last
            && quotes == 2
            && (appends && !margin.has_any(b",")
                || !margin.has_letters() && !self.first_line().has_any(b";:"))
    }

    /// Removes the marks of emphasis from the end.
    pub(super) fn without_emphasis(mut self) -> Self {
        loop {
            self.0 = match self.0 {
                [rest @ .., b'*'] => rest,
                [rest @ .., b'{'] if let Some(command) = memchr::memrchr(b'\\', rest) => &rest[..command],
                _ => return self,
            };
        }
    }

    pub(super) fn ends_line(self) -> bool {
        self.0.iter().any(|byte| matches!(byte, b'\r' | b'\n'))
    }

    /// The text before the first line end.
    pub(super) fn first_line(self) -> Self {
        Self(&self.0[..memchr::memchr2(b'\r', b'\n', self.0).unwrap_or(self.0.len())])
    }

    /// The text after the last line end.
    pub(super) fn last_line(self) -> Self {
        Self(&self.0[memchr::memrchr2(b'\r', b'\n', self.0).map_or(0, |end| end + 1)..])
    }

    /// The lines that begin and end within the gap.
    pub(super) fn whole_lines(self) -> impl Iterator<Item = TextGap<'t>> {
        let end = if self.0.contains(&b'\n') { b'\n' } else { b'\r' };
        let mut lines = self.0.split(move |byte| *byte == end);
        lines.next();
        lines.next_back();
        lines.map(Self)
    }

    pub(super) fn skips_lines(self) -> bool {
        self.whole_lines().next().is_some()
    }
}
