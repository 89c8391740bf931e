//! Finds the first difference between two values of digits, which may be too long for memory.

use std::io::{self, BufRead, Read};

use super::{
    excerpts::{EXCERPT_RADIUS, around_first_difference},
    value_header::ValueHeader,
};

/// An excerpt needs one byte beyond its radius, to know whether the value goes on.
const CONTEXT_BYTES: usize = EXCERPT_RADIUS + 1;

/// Where a value first differs from the accepted one.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ValueDifference {
    /// Such as "decimal 317".
    pub place: String,
    /// The accepted value and the other one around that place.
    pub excerpts: [String; 2],
}

/// The beginning that two values share.
#[derive(Default)]
struct SharedBeginning {
    length_bytes: u64,
    /// The offset of the point, if it is within.
    point: Option<u64>,
    last_bytes: Vec<u8>,
}

impl ValueDifference {
    /// Reads two canonical outcomes up to their first difference. Returns `None` if either is no outcome of digits.
    ///
    /// # Errors
    /// Any error of the readers.
    pub fn of_outcomes(accepted: &mut dyn BufRead, other: &mut dyn BufRead) -> io::Result<Option<Self>> {
        let Some((accepted_header, accepted_first)) = read_header(accepted)? else { return Ok(None) };
        let Some((other_header, other_first)) = read_header(other)? else { return Ok(None) };
        let mut accepted = accepted_first.as_slice().chain(accepted);
        let mut other = other_first.as_slice().chain(other);
        let shared = SharedBeginning::read(&mut accepted, &mut other)?;
        let lengths = [accepted_header.value_bytes, other_header.value_bytes];
        Ok(Some(Self {
            place: describe_place(shared.length_bytes, shared.point, lengths),
            excerpts: around_first_difference(&shared.context(accepted)?, &shared.context(other)?),
        }))
    }
}

/// Returns the header, and the digits that were read with it.
fn read_header(outcome: &mut dyn BufRead) -> io::Result<Option<(ValueHeader, Vec<u8>)>> {
    let mut beginning = Vec::new();
    outcome.take(ValueHeader::BYTES_MAX as u64).read_to_end(&mut beginning)?;
    Ok(ValueHeader::split(&beginning).map(|(header, digits)| (header, digits.to_vec())))
}

impl SharedBeginning {
    /// Leaves both readers at the first difference.
    fn read(one: &mut impl BufRead, other: &mut impl BufRead) -> io::Result<Self> {
        let mut shared = Self::default();
        loop {
            let same = common_prefix(one.fill_buf()?, other.fill_buf()?);
            if same.is_empty() {
                return Ok(shared);
            }
            shared.extend(same);
            let count = same.len();
            one.consume(count);
            other.consume(count);
        }
    }

    fn extend(&mut self, same: &[u8]) {
        let point = || same.iter().position(|byte| *byte == b'.');
        self.point = self.point.or_else(|| Some(self.length_bytes + point()? as u64));
        self.length_bytes += same.len() as u64;
        self.last_bytes.extend_from_slice(&same[same.len().saturating_sub(CONTEXT_BYTES)..]);
        self.last_bytes.drain(..self.last_bytes.len().saturating_sub(CONTEXT_BYTES));
    }

    /// Returns the last shared bytes, and the first of `rest`.
    fn context(&self, rest: impl Read) -> io::Result<String> {
        let mut bytes = self.last_bytes.clone();
        rest.take(CONTEXT_BYTES as u64).read_to_end(&mut bytes)?;
        Ok(String::from_utf8_lossy(&bytes).into_owned())
    }
}

fn common_prefix<'b>(one: &'b [u8], other: &[u8]) -> &'b [u8] {
    let one = &one[..one.len().min(other.len())];
    // Comparing whole slices is many times faster than comparing bytes.
    if other.starts_with(one) {
        return one;
    }
    &one[..one.iter().zip(other).take_while(|(one, other)| one == other).count()]
}

/// Names the place after `same_bytes` equal bytes. `point` is the offset of the point in the accepted value, and
/// `lengths` are those of the accepted value and of the other.
pub(super) fn describe_place(same_bytes: u64, point: Option<u64>, lengths: [u64; 2]) -> String {
    let [accepted, other] = lengths;
    match point {
        _ if same_bytes == accepted.min(other) => format!("{other} characters instead of {accepted}"),
        Some(point) if same_bytes > point => format!("decimal {}", same_bytes - point),
        _ => "the integer part".to_owned(),
    }
}
