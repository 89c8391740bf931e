//! Splits and counts the rest of a line, without reading a long line to its end for each number in it.

use job::claims::Radix;

use crate::digit_file::{
    characters::{as_decimals, count_digits, trim_end, trim_start},
    numbering::{LineNumbering, MARKS, NUMBER_BYTES_MAX, NumberedLine},
};

/// The number at the end of a line does not depend on the text before this many last digits.
const LAST_DIGITS: usize = 2 * NUMBER_BYTES_MAX;

#[derive(Default)]
pub(in crate::digit_file) struct LineRestCache {
    decimal: LineRest,
    hexadecimal: LineRest,
}

impl LineRestCache {
    /// `text` is the rest of a line from `offset` on. The offset must not decrease between calls.
    pub(in crate::digit_file) fn get(&mut self, text: &[u8], offset: u64, radix: Radix) -> &LineRest {
        let is_hexadecimal = radix == Radix::Hexadecimal;
        let rest = if is_hexadecimal { &mut self.hexadecimal } else { &mut self.decimal };
        let end = offset + text.len() as u64;
        if rest.end == end {
            // The rest of a word may be hexadecimal although the whole word is not.
            let word_bytes =
                text.iter().take_while(|byte| is_hexadecimal && byte.is_ascii_alphanumeric()).count();
            rest.shorten(text.len(), &as_decimals(&text[..word_bytes]));
            if rest.digits > word_bytes + LAST_DIGITS {
                return rest;
            }
        }
        *rest = LineRest::new(if is_hexadecimal { as_decimals(text) } else { text.to_vec() }, end);
        rest
    }
}

#[derive(Default)]
pub(in crate::digit_file) struct LineRest {
    /// Has decimals in place of hexadecimal digits.
    line: Vec<u8>,
    /// The offset behind `line` in the text.
    end: u64,
    /// The byte of `line` at which the rest begins.
    start: usize,
    /// The length of `line` without the separators and marks at its end.
    trimmed_bytes: usize,
    /// The number of digits in the rest.
    digits: usize,
    /// The number at the end of `line` without and with a mark, and the count of its own digits.
    last_numbers: [Option<(NumberedLine, usize)>; 2],
}

impl LineRest {
    fn new(line: Vec<u8>, end: u64) -> Self {
        let last_numbers = [false, true].map(|is_marked| {
            let numbered = LineNumbering { is_first: false, is_marked }.split(&line)?;
            let own_digits = count_digits(&line[numbered.digits.end..]);
            Some((numbered, own_digits))
        });
        let trimmed_bytes = trim_end(&line, MARKS).len();
        let digits = count_digits(&line);
        Self { line, end, start: 0, trimmed_bytes, digits, last_numbers }
    }

    /// Keeps the last `bytes`, and overwrites the first of them with `word`.
    fn shorten(&mut self, bytes: usize, word: &[u8]) {
        let start = self.line.len() - bytes;
        self.digits -= count_digits(&self.line[self.start..start + word.len()]);
        self.digits += count_digits(word);
        self.line[start..start + word.len()].copy_from_slice(word);
        self.start = start;
    }

    pub(in crate::digit_file) fn text(&self) -> &[u8] {
        &self.line[self.start..]
    }

    /// Returns the result of [`LineNumbering::split`], and the count of the digits that are no part of the number.
    pub(in crate::digit_file) fn split(&self, numbering: LineNumbering) -> (Option<NumberedLine>, usize) {
        let text = &self.line[self.start..self.trimmed_bytes];
        if numbering.is_first {
            let numbered = numbering.split(text);
            let own_digits = numbered.as_ref().map_or(0, |it| count_digits(&text[..it.digits.start]));
            return (numbered, self.digits - own_digits);
        }
        let Some((numbered, own_digits)) = &self.last_numbers[usize::from(numbering.is_marked)] else {
            return (None, self.digits);
        };
        let digits = text.len() - trim_start(text, MARKS).len()..numbered.digits.end - self.start;
        (Some(NumberedLine { digits, ..*numbered }), self.digits - own_digits)
    }
}
