//! Holds the first digits of a number. Each word of a text gets a sample, so it allocates nothing and stops when full.

use std::ops::Deref;

use job::claims::Radix;

use super::{
    characters::{group_separator_bytes, hexadecimal_groups},
    likeness::SAMPLE_DIGITS,
};

pub(super) struct DigitSample {
    digits: [u8; SAMPLE_DIGITS],
    /// Includes the digits of the last group for which there was no room.
    pub(super) count: usize,
}

impl DigitSample {
    pub(super) const fn of(group: &[u8]) -> Self {
        let mut sample = Self { digits: [0; SAMPLE_DIGITS], count: 0 };
        sample.extend(group);
        sample
    }

    const fn push(&mut self, digit: u8) {
        if self.count < SAMPLE_DIGITS {
            self.digits[self.count] = digit;
        }
        self.count += 1;
    }

    const fn extend(&mut self, mut group: &[u8]) {
        while let [digit, rest @ ..] = group {
            self.push(digit.to_ascii_lowercase());
            group = rest;
        }
    }

    /// Appends whole groups from the start of `text` until the sample is full. Returns the rest of the text.
    pub(super) fn take<'t>(&mut self, mut text: &'t [u8], radix: Radix) -> &'t [u8] {
        if radix == Radix::Hexadecimal {
            return hexadecimal_groups(text, |group| {
                self.extend(group);
                self.count < SAMPLE_DIGITS
            });
        }
        while let [first, rest @ ..] = text {
            if first.is_ascii_digit() {
                self.push(*first);
                text = rest;
                continue;
            }
            text = match group_separator_bytes(text) {
                bytes if bytes == 0 || self.count >= SAMPLE_DIGITS => break,
                1 => rest,
                bytes => &text[bytes..],
            };
        }
        text
    }

    /// Whether at most one digit is neither 0 nor 1.
    pub(super) fn has_bits_but_one(&self) -> bool {
        let mut digits = &**self;
        let mut others = 0;
        while let [digit, rest @ ..] = digits
            && others <= 1
        {
            others += usize::from(*digit > b'1');
            digits = rest;
        }
        others <= 1
    }
}

impl Deref for DigitSample {
    type Target = [u8];

    fn deref(&self) -> &[u8] {
        if self.count < SAMPLE_DIGITS { &self.digits[..self.count] } else { &self.digits }
    }
}
