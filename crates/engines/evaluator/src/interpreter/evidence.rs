//! Computes the checksum of the values behind an answer. A worker can produce the checksum only by computing
//! those values.
//!
//! # Definition
//!
//! The *sides* of an answer are the compared values in evaluation order. Comparisons are taken from left to
//! right, each with its left side first. Comparisons that `and` and `or` skip are omitted: `and` skips its
//! right operand if the left is false, and `or` if the left is true. A chain `a < b < c` is
//! `a < b and b < c`. `is_prime(n)` has one side, n, followed by one byte: `P` if n is prime, `C` if not, and
//! `Q` if it is only a probable prime. `is_square(n)` has the side n, followed by `T` or `F`, and
//! `is_power(n, k)` the sides n and k, followed likewise. An equivalence has the sides of both its operands.
//!
//! Nothing inside a *loop* is a side. A loop is a reducer or an iteration, with its bounds or its start. At the end of an
//! outermost loop, the number of its turns is a side, and then its value. The value of `exists` or `all`
//! is one byte: `T`, `F`, or `Q` if it is unsettled.
//!
//! A side is encoded as follows:
//! - An exact value is `X`, then the numerator and the denominator in lowest terms. Each is a sign byte (1 if
//!   negative, else 0), its byte length as 8 little-endian bytes, and its little-endian magnitude.
//! - An enclosed value is `D`, a sign character (`+` or `-`), its first 32 significant digits, truncated,
//!   then `e` and the exponent of 0.DIGITS in decimal.
//! - If the value lies on a truncation boundary that the maximum precision does not resolve, `B` replaces `D`
//!   and the digits are the boundary's. A value that is indistinguishable from zero is `Z` alone.
//! - An enclosed value that has passed through a variable or a loop has a lower maximum precision, that of a fixed
//!   interval (`sharing`). A value whose digits its maximum precision does not settle is `U` alone.
//! - A complex value is `I`, then its real and its imaginary part. A value of the crate `analysis` counts as one that has
//!   passed through a loop, and nothing in the body of an integral or an infinite range is a side.
//! - A side known only by its residues (`residue`) is `R`, then each prime and the residue modulo that prime,
//!   as 8 little-endian bytes each. An answer encodes either both sides this way or neither.
//!
//! The checksum of one expression is the digest of its encoded sides in `Domain::Values`, truncated to 16
//! bytes.
//!
//! A point of a scan has a [`FoldedChecksum`], which absorbs words of 128 bits:
//! - For a variable and for an exact integer, the word is the value modulo 2^128 in two's complement.
//! - For any other side, the scan's [`SideRule`](crate::checksum::SideRule) usually gives the words. Otherwise the word
//!   is the first 16 bytes, little-endian, of the digest of the encoded side.
//! - For `P` and `T` it is 1, for `C` and `F` 0, and for `Q` 2.
//!
//! The checksum of a point is 0 if the argument of the scan's [gate](expression::Gate) is an integer below 2^64 that is
//! not prime.

use arithmetic::residues::Modulus;
use job::expressions::Checksum;
use rug::{Integer, Rational, integer::Order};
use wire::digest::{Digest, Domain, Hasher};

use crate::{
    budget::work::{EvalStop, bits, linear_units},
    checksum::{FoldedChecksum, history::MixedEvidence},
    choices::{ChecksumKind, Choices},
    number_theory::prime::Primality,
    reals::enclosed::PRECISION_BITS_FIRST,
    values::{
        digits::{Decimal, LeadingDigits, leading_digits, try_leading_digits},
        term::Arithmetic,
        truth::Truth,
        value::{StackValue, TermValue},
    },
};

/// The number of digits of an enclosed side that enter the checksum.
const SIDE_DIGITS: u32 = 32;

/// Absorbs the sides of an answer in evaluation order.
#[derive(Debug)]
pub(crate) enum Evidence {
    /// No checksum is kept for a numeric expression, for the constants and bounds of a scan, or for a point that the gate
    /// rejects.
    Ignored,
    Digest(Box<DigestEvidence>),
    Folded(FoldedChecksum),
    /// A folded checksum that has not yet seen the result of its gate.
    BeforeGate {
        checksum: FoldedChecksum,
        /// Whether the last side is an integer below 2^64.
        is_small: bool,
    },
    Mixed(MixedEvidence),
}

impl Evidence {
    /// Returns the evidence of a scan that has absorbed the variables of `point`.
    pub(crate) fn of_point(choices: &Choices, point: &[i128], has_gate: bool) -> Self {
        let mut evidence = match choices.checksum {
            ChecksumKind::Folded if has_gate && choices.uses_gate => {
                Self::BeforeGate { checksum: FoldedChecksum::default(), is_small: false }
            }
            ChecksumKind::Folded => Self::Folded(FoldedChecksum::default()),
            ChecksumKind::Mixed => Self::Mixed(MixedEvidence::default()),
        };
        for value in point {
            evidence.word(value.cast_unsigned());
        }
        evidence
    }

    pub(super) fn is_digest(&self) -> bool {
        matches!(self, Self::Digest(_))
    }

    /// Absorbs one side of a comparison, or the argument of `is_prime` or `is_square`.
    pub(crate) fn side(
        &mut self,
        arithmetic: &mut Arithmetic<'_>,
        value: &StackValue,
    ) -> Result<(), EvalStop> {
        if let Self::BeforeGate { is_small, .. } = self {
            *is_small = match value {
                StackValue::Word(word) => *word <= i128::from(u64::MAX),
                StackValue::General(_) => value.integer().is_some_and(|integer| *integer <= u64::MAX),
            };
        }
        match (&mut *self, value) {
            (Self::Ignored, _) => {}
            (Self::Digest(digest), StackValue::Word(integer)) => {
                digest.0.update(&side_bytes(arithmetic, &TermValue::Exact((*integer).into()))?);
            }
            (Self::Digest(digest), StackValue::General(value)) => {
                digest.0.update(&side_bytes(arithmetic, value)?);
            }
            (_, StackValue::Word(integer)) => self.word(integer.cast_unsigned()),
            (_, StackValue::General(TermValue::Exact(exact))) if exact.is_integer() => {
                self.word(exact.numer().to_u128_wrapping());
            }
            (_, StackValue::General(value)) => {
                let digest = Digest::of(Domain::Values, &side_bytes(arithmetic, value)?);
                self.word(u128::from_le_bytes(Checksum::from_digest(digest).0));
            }
        }
        Ok(())
    }

    /// Absorbs the result of `is_prime`.
    pub(crate) fn primality(&mut self, primality: Primality) {
        if let Self::BeforeGate { checksum, is_small } = *self {
            let is_rejected = is_small && matches!(primality, Primality::Composite);
            *self = if is_rejected { Self::Ignored } else { Self::Folded(checksum) };
        }
        match primality {
            Primality::Prime => self.result(b'P', 1),
            Primality::Composite => self.result(b'C', 0),
            Primality::Probable => self.result(b'Q', 2),
        }
    }

    /// Absorbs the result of `is_square`, `exists` or `all`.
    pub(crate) fn decision(&mut self, truth: Truth) {
        match truth {
            Truth::True => self.result(b'T', 1),
            Truth::False(_) => self.result(b'F', 0),
            Truth::Unknown(_) => self.result(b'Q', 2),
        }
    }

    fn result(&mut self, byte: u8, word: u128) {
        if let Self::Digest(digest) = self {
            digest.0.update(&[byte]);
        } else {
            self.word(word);
        }
    }

    pub(crate) fn word(&mut self, word: u128) {
        match self {
            Self::Folded(checksum) | Self::BeforeGate { checksum, .. } => checksum.absorb(word),
            Self::Mixed(evidence) => evidence.word(word),
            Self::Ignored | Self::Digest(_) => {}
        }
    }

    /// Returns the checksum of a plain expression.
    pub(crate) fn checksum(&self) -> Option<Checksum> {
        if let Self::Digest(digest) = self { Some(digest.checksum()) } else { None }
    }

    /// Returns the contribution of a point to the sum of its scan.
    pub(crate) fn point_checksum(&self) -> u128 {
        match self {
            Self::Folded(checksum) | Self::BeforeGate { checksum, .. } => checksum.0.into(),
            Self::Mixed(evidence) => evidence.term(),
            Self::Ignored | Self::Digest(_) => 0,
        }
    }
}

/// The checksum state of a single expression.
#[derive(Debug)]
pub(crate) struct DigestEvidence(Hasher);

impl DigestEvidence {
    pub(crate) fn new() -> Self {
        Self(Hasher::new(Domain::Values))
    }

    /// Absorbs a side that is known only by its residues.
    pub(crate) fn residues(&mut self, primes: &[Modulus], residues: &[u64]) {
        self.0.update(b"R");
        for (prime, residue) in primes.iter().zip(residues) {
            self.0.update(&prime.value().to_le_bytes());
            self.0.update(&residue.to_le_bytes());
        }
    }

    pub(crate) fn checksum(&self) -> Checksum {
        Checksum::from_digest(self.0.finish())
    }
}

fn side_bytes(arithmetic: &mut Arithmetic<'_>, value: &TermValue) -> Result<Vec<u8>, EvalStop> {
    let Arithmetic { work, rules, limits, .. } = arithmetic;
    let digits = match value {
        TermValue::Exact(value) => {
            work.charge(linear_units(bits(value)))?;
            return Ok(exact_bytes(value));
        }
        TermValue::Complex(parts) => {
            return Ok([
                b"I".to_vec(),
                side_bytes(arithmetic, &parts.re)?,
                side_bytes(arithmetic, &parts.im)?,
            ]
            .concat());
        }
        // More work on a wide value would seldom give these digits.
        TermValue::Enclosed(_) if value.has_limit() && work.shortfalls.has_wide_value() => {
            try_leading_digits(work, value, SIDE_DIGITS, PRECISION_BITS_FIRST)?.ok()
        }
        // Its code may be long, and its interval may be fixed, so the last precision would be wasted on it.
        TermValue::Enclosed(_) if value.is_shared() => {
            try_leading_digits(work, value, SIDE_DIGITS, limits.fixed_bits)?.ok()
        }
        TermValue::Enclosed(_) if !rules.choices.takes_open_digits => {
            Some(leading_digits(work, value, SIDE_DIGITS, limits.last_bits)?)
        }
        TermValue::Enclosed(_) => try_leading_digits(work, value, SIDE_DIGITS, limits.last_bits)?.ok(),
    };
    Ok(match digits {
        Some(LeadingDigits::Truncated(decimal)) => decimal_bytes('D', &decimal),
        Some(LeadingDigits::Boundary(decimal)) => decimal_bytes('B', &decimal),
        Some(LeadingDigits::Zero) => b"Z".to_vec(),
        None => b"U".to_vec(),
    })
}

fn exact_bytes(value: &Rational) -> Vec<u8> {
    let mut bytes = vec![b'X'];
    for part in [value.numer(), value.denom()] {
        let magnitude = Integer::from(part.abs_ref()).to_digits::<u8>(Order::Lsf);
        bytes.push(u8::from(*part < 0));
        bytes.extend((magnitude.len() as u64).to_le_bytes());
        bytes.extend(magnitude);
    }
    bytes
}

/// Appends the encoding of a 128-bit integer side to `bytes`.
pub(crate) fn integer_bytes(value: i128, bytes: &mut Vec<u8>) {
    /// The encoded denominator: sign byte 0, length 1, magnitude 1.
    const ONE: [u8; 10] = [0, 1, 0, 0, 0, 0, 0, 0, 0, 1];
    let magnitude = value.unsigned_abs();
    let length = magnitude.bit_width().div_ceil(8);
    // A fixed-length copy compiles to a few stores. The magnitude's high zero bytes are truncated afterwards.
    let mut numerator = [0; 26];
    numerator[..2].copy_from_slice(&[b'X', u8::from(value < 0)]);
    numerator[2..10].copy_from_slice(&u64::from(length).to_le_bytes());
    numerator[10..].copy_from_slice(&magnitude.to_le_bytes());
    let end = bytes.len() + 10 + length as usize;
    bytes.extend_from_slice(&numerator);
    bytes.truncate(end);
    bytes.extend_from_slice(&ONE);
}

fn decimal_bytes(tag: char, decimal: &Decimal) -> Vec<u8> {
    let sign = if decimal.is_negative { '-' } else { '+' };
    format!("{tag}{sign}{}e{}", decimal.digits, decimal.exponent).into_bytes()
}
