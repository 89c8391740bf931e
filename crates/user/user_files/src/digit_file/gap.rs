//! Describes the text between two groups of digits.

use super::characters::{first_character, is_among, trim_start};

/// A hash that is equal for texts which differ only in their numbers and in the length of their blanks.
pub(super) type GapShape = u64;

/// What a plain gap has besides separators.
pub(super) const LINE_BREAKS: &[u8] = b"\r\n\\";

/// Computes the shapes of ever longer gaps with one beginning. None of them may end within a CRLF.
#[derive(Clone, Copy, Default)]
pub(super) struct ShapeHasher {
    /// The number of bytes that have been hashed.
    pub(super) bytes: usize,
    hash: u64,
    is_in_number: bool,
}

impl ShapeHasher {
    pub(super) fn finish(&mut self, gap: TextGap<'_>) -> GapShape {
        const FNV_PRIME: u64 = 0x100_0000_01b3;
        let mut text = &gap.0[self.bytes..];
        while let [byte, rest @ ..] = text {
            let was_in_number = self.is_in_number;
            self.is_in_number = byte.is_ascii_digit() || was_in_number && *byte == b',';
            if !(was_in_number && self.is_in_number || matches!(text, [b' ' | 0x1a, ..] | [b'\r', b'\n', ..]))
            {
                let symbol = if self.is_in_number { b'0' } else { *byte };
                self.hash = (self.hash ^ u64::from(symbol)).wrapping_mul(FNV_PRIME);
            }
            text = rest;
        }
        self.bytes = gap.0.len();
        if self.hash == 0 { self.bytes.min(2) as u64 } else { self.hash }
    }
}

#[derive(Clone, Copy)]
pub(super) struct TextGap<'t>(pub(super) &'t [u8]);

impl<'t> TextGap<'t> {
    /// Blanks count only in a gap that has nothing else, where one differs from several.
    pub(super) fn shape(self) -> GapShape {
        ShapeHasher::default().finish(self)
    }

    /// Whether the gap has only separators and line breaks.
    pub(super) fn is_plain(self) -> bool {
        trim_start(self.0.trim_ascii_start(), LINE_BREAKS).is_empty()
    }

    pub(super) fn has_any(self, signs: &[u8]) -> bool {
        const SHORT_BYTES_MAX: usize = 16;
        if self.0.len() <= SHORT_BYTES_MAX {
            self.0.iter().any(|byte| is_among(*byte, signs))
        } else {
            signs.iter().any(|sign| memchr::memchr(*sign, self.0).is_some())
        }
    }

    /// Escapes, entities and the commands of TeX do not count.
    pub(super) fn has_letters(self) -> bool {
        self.first_letter().is_some()
    }

    /// The byte of the first letter that [`Self::has_letters`] counts.
    pub(super) fn first_letter(self) -> Option<usize> {
        let mut is_in_command = false;
        let mut text = self.0;
        while let [byte, rest @ ..] = text {
            // The later bytes of a character are skipped like invalid ones.
            if let Some(sign) = if byte.is_ascii() { Some(char::from(*byte)) } else { first_character(text) }
            {
                is_in_command = matches!(sign, '\\' | '&')
                    || is_in_command && (sign.is_ascii_alphanumeric() || matches!(sign, '{' | '#'));
                if sign.is_alphabetic() && !is_in_command {
                    return Some(self.0.len() - text.len());
                }
            }
            text = rest;
        }
        None
    }

    /// Whether the gap says that digits are left out. Between two literals, three points continue a line instead.
    pub(super) fn has_ellipsis(self) -> bool {
        let ellipses = [b"...", "…".as_bytes(), b"dots"];
        let starts_ellipsis = |at: usize| ellipses.iter().any(|it| self.0[at..].starts_with(it));
        self.0.len() >= ellipses[0].len()
            && memchr::memchr3_iter(ellipses[0][0], ellipses[1][0], ellipses[2][0], self.0)
                .any(starts_ellipsis)
            && !matches!(self.0, [b'\'', .., b'\''])
    }

    /// Returns the length of a single letter or question mark at the start, which may stand for a digit.
    pub(super) fn slip_bytes(self) -> Option<usize> {
        let is_slip = |sign: &char| sign.is_alphabetic() || matches!(sign, '?' | '\u{fffd}');
        let bytes = first_character(self.0).filter(is_slip)?.len_utf8();
        first_character(&self.0[bytes..]).is_none_or(|next| !is_slip(&next)).then_some(bytes)
    }

    /// Returns [`Self::slip_bytes`] of the last character, if only separators precede it in its line.
    pub(super) fn last_slip_bytes(self) -> Option<usize> {
        let [.., b'a'..=b'z' | b'A'..=b'Z' | b'?' | 0x80..=0xbf] = self.0 else { return None };
        let sign = trim_start(self.last_line().0, b"");
        TextGap(sign).slip_bytes().filter(|bytes| *bytes == sign.len())
    }

    /// Whether the gap may stand within a group, because it is neither a word nor a sign that separates values.
    pub(super) fn may_split_group(self) -> bool {
        !self.has_any(b"\n\r\t.,:;-/([<|&#?") && !self.has_letters()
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
        match self.0 {
            [.., b'\r' | b'\n'] | [b'\r' | b'\n', ..] => true,
            [] | [_] | [_, _] => false,
            text => memchr::memchr2(b'\r', b'\n', text).is_some(),
        }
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
        match memchr::memchr(b'\n', self.0) {
            Some(end) => self.0[end + 1..].contains(&b'\n'),
            None => memchr::memchr_iter(b'\r', self.0).nth(1).is_some(),
        }
    }
}
