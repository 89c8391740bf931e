//! Compares the accepted value with digits in another layout: on many lines, in groups, with a count at the
//! end of each line, without the integer part, or below a header. If the digits differ, this module computes
//! the value locally to find the first wrong decimal.

use std::{
    collections::VecDeque,
    fs::File,
    io::{self, BufReader, Bytes, Read, Seek as _},
    sync::Arc,
};

use job::{digits::Digits, outcome::Outcome, series::SeriesDigits, task::Task};
use record::certificate::DigitsHasher;
use wire::digest::Digest;

use super::traits::LocalChecks;
use crate::comparison::{Compared, Difference};

/// The number of leading decimals used to find where the value starts after a header.
const PREFIX_DECIMALS: u64 = 20;
/// The maximum number of digits in a header.
const HEADER_DIGITS_MAX: usize = 1 << 16;
/// The maximum number of decimals computed to locate a difference. They take about a second.
const COMPUTED_DECIMALS_MAX: u64 = 1_000_000;
/// The maximum length of the count at the end of a line.
const COUNT_DIGITS_MAX: usize = 16;

const BUFFER_BYTES: usize = 1 << 16;

/// A task whose value is a number with decimals.
trait DecimalTask {
    fn decimals(&self) -> u64;

    /// Returns the task that computes the same number to this many decimals.
    fn with_decimals(&self, decimals: u64) -> Task;
}

impl DecimalTask for Digits {
    fn decimals(&self) -> u64 {
        self.decimals
    }

    fn with_decimals(&self, decimals: u64) -> Task {
        Self { decimals, ..*self }.into()
    }
}

impl DecimalTask for SeriesDigits {
    fn decimals(&self) -> u64 {
        self.decimals
    }

    fn with_decimals(&self, decimals: u64) -> Task {
        Self { decimals, ..self.clone() }.into()
    }
}

impl<T: DecimalTask> LocalChecks for T {
    fn compare_loosely(&self, file: &mut File, accepted: Digest) -> io::Result<Option<Compared>> {
        compare(file, self, accepted)
    }
}

/// Computes the integer part and the first `decimals` decimals. Returns `None` if they cannot be computed here.
fn first_decimals(task: &dyn DecimalTask, decimals: u64) -> Option<String> {
    let bytes = worker::alone::outcome_of(&task.with_decimals(decimals), None, &Arc::default()).ok()?;
    Outcome::digits_in(&bytes).map(str::to_owned)
}

/// Compares the decimals in a file with the accepted value of `task`. Returns `None` if they cannot be computed here.
fn compare(file: &mut File, task: &dyn DecimalTask, accepted: Digest) -> io::Result<Option<Compared>> {
    let decimals = task.decimals();
    let Some(beginning) = first_decimals(task, decimals.min(PREFIX_DECIMALS)) else { return Ok(None) };
    let Some((integer_part, first)) = beginning.split_once('.') else { return Ok(None) };
    let start = start(digits(file, 0)?, integer_part.as_bytes(), first.as_bytes())?;
    let before = integer_part.len() as u64 + 1;
    let bytes = before + decimals;

    let mut hasher = DigitsHasher::new(bytes);
    hasher.update(integer_part.as_bytes());
    hasher.update(b".");
    let mut found = 0;
    let mut piece = Vec::with_capacity(BUFFER_BYTES);
    let mut has_more = false;
    for digit in digits(file, start)? {
        if found == decimals {
            has_more = true;
            break;
        }
        found += 1;
        piece.push(digit?);
        if piece.len() == BUFFER_BYTES {
            hasher.update(&piece);
            piece.clear();
        }
    }
    hasher.update(&piece);
    if found == decimals && hasher.finish() == accepted {
        return Ok(Some(if has_more {
            Compared::Differs(Difference::MoreDecimals { accepted: decimals })
        } else {
            Compared::Same { bytes, is_exact: false }
        }));
    }
    let difference = first_difference(digits(file, start)?, task, decimals)?;
    Ok(difference.map(|difference| {
        Compared::Differs(match difference {
            Difference::FewDecimals { found, of, .. } => Difference::FewDecimals { found, of, before },
            difference => difference,
        })
    }))
}

/// Finds the first decimal that differs from the local computation. The precision grows in steps, so an early
/// difference is found quickly.
fn first_difference(
    digits: impl Iterator<Item = io::Result<u8>>,
    task: &dyn DecimalTask,
    decimals: u64,
) -> io::Result<Option<Difference>> {
    let mut digits = digits;
    let mut number = 0;
    let mut precision = 1000;
    while number < decimals.min(COMPUTED_DECIMALS_MAX) {
        let Some(computed) = first_decimals(task, decimals.min(precision)) else { return Ok(None) };
        let Some((_, computed)) = computed.split_once('.') else { return Ok(None) };
        for computed in computed.bytes().skip(usize::try_from(number).unwrap_or(usize::MAX)) {
            let Some(found) = digits.next().transpose()? else {
                return Ok(Some(Difference::FewDecimals { found: number, of: decimals, before: 0 }));
            };
            number += 1;
            if found != computed {
                let found = found.into();
                let computed = computed.into();
                return Ok(Some(Difference::Decimal { number, found, computed }));
            }
        }
        precision *= 10;
    }
    Ok(Some(Difference::After { decimals: number }))
}

/// Returns how many digits precede the first decimal: the digits in the header and the integer part.
fn start(
    digits: impl Iterator<Item = io::Result<u8>>,
    integer_part: &[u8],
    first: &[u8],
) -> io::Result<usize> {
    let head: Vec<u8> = digits.take(HEADER_DIGITS_MAX).collect::<io::Result<_>>()?;
    let found = head.windows(first.len()).position(|window| window == first);
    Ok(found.unwrap_or(if head.starts_with(integer_part) { integer_part.len() } else { 0 }))
}

/// Iterates over the digits of a file, skipping the first `start`.
fn digits(file: &mut File, start: usize) -> io::Result<impl Iterator<Item = io::Result<u8>>> {
    file.rewind()?;
    Ok(DigitReader::of(file).skip(start))
}

/// Iterates over the digits of a text, skipping any count that follows a colon at the end of a line.
struct DigitReader<R> {
    bytes: Bytes<BufReader<R>>,
    /// Digits that followed a colon but were not a count.
    pending: VecDeque<u8>,
}

impl<R: Read> DigitReader<R> {
    fn of(input: R) -> Self {
        Self { bytes: BufReader::with_capacity(BUFFER_BYTES, input).bytes(), pending: VecDeque::new() }
    }

    fn skip_count(&mut self) -> io::Result<()> {
        while self.pending.len() <= COUNT_DIGITS_MAX {
            match self.bytes.next().transpose()? {
                None | Some(b'\n' | b'\r') => {
                    self.pending.clear();
                    return Ok(());
                }
                Some(digit @ b'0'..=b'9') => self.pending.push_back(digit),
                Some(b' ' | b',' | 0) => {}
                Some(_) => return Ok(()),
            }
        }
        Ok(())
    }
}

impl<R: Read> Iterator for DigitReader<R> {
    type Item = io::Result<u8>;

    fn next(&mut self) -> Option<Self::Item> {
        loop {
            if let Some(digit) = self.pending.pop_front() {
                return Some(Ok(digit));
            }
            match self.bytes.next()? {
                Ok(b':') => {
                    if let Err(error) = self.skip_count() {
                        return Some(Err(error));
                    }
                }
                Ok(byte) if !byte.is_ascii_digit() => {}
                digit => return Some(digit),
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use std::io::Write as _;

    use job::digits::Constant;

    use super::*;

    const PI: &str = "3.14159265358979323846264338327950288419716939937510";

    fn against_pi(file: &str) -> Compared {
        let task = Digits { constant: Constant::Pi, decimals: 50 };
        let accepted = Outcome::digest_of_bytes(&Outcome::Digits(PI.to_owned()).to_bytes());
        let mut temp_file = tempfile::tempfile().expect("a temporary file");
        temp_file.write_all(file.as_bytes()).expect("writable");
        compare(&mut temp_file, &task, accepted).expect("it can be read").expect("it can be computed")
    }

    #[test]
    fn the_same_digits_are_recognised_in_every_layout() {
        let decimals = &PI[2..];
        let lines = |piece: usize, end: &str| {
            decimals
                .as_bytes()
                .chunks(piece)
                .map(|line| String::from_utf8_lossy(line) + end)
                .collect::<String>()
        };
        for file in [
            format!("{PI}\n"),
            format!("{PI}\r\n"),
            decimals.to_owned(),
            format!("3.\n{}", lines(10, "\n")),
            format!("3.{}", lines(10, " ")),
            format!("Pi to 50 digits, computed on 2024-05-01 in 0.3 s:\n\nPi=3.\n{}", lines(10, " : 50\r\n")),
            format!("pi: {PI}"),
        ] {
            assert_eq!(against_pi(&file), Compared::Same { bytes: 52, is_exact: false }, "{file}");
        }
    }

    #[test]
    fn the_first_wrong_decimal_is_reported() {
        let changed = |at: usize| format!("{}0{}", &PI[..at], &PI[at + 1..]);
        for (file, difference) in [
            (changed(2), Difference::Decimal { number: 1, found: '0', computed: '1' }),
            (changed(41).replace('.', ".\n"), Difference::Decimal { number: 40, found: '0', computed: '1' }),
            (PI[..20].to_owned(), Difference::FewDecimals { found: 18, of: 50, before: 2 }),
            (format!("{PI}58"), Difference::MoreDecimals { accepted: 50 }),
            ("2.718281828".to_owned(), Difference::Decimal { number: 1, found: '2', computed: '1' }),
        ] {
            assert_eq!(against_pi(&file), Compared::Differs(difference), "{file}");
        }
    }
}
