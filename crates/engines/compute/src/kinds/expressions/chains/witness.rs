//! Encodes and decodes the witness of a task's chains.
//!
//! A witness is a list of chains, and may be empty. All words have 8 bytes, with the lowest byte and the lowest word first.
//!
//! | field of a chain | words |
//! |---|---:|
//! | its name, which is a digest of N and the base | 4 |
//! | the number s of its residues | 1 |
//! | the number w of words in each residue | 1 |
//! | u(1) to u(s) | s w |

use std::collections::BTreeMap;

use arithmetic::modular::Power;
use digits::constants::Witness;
use rug::{Integer, integer::Order};
use wire::{
    digest::{Digest, Domain, Hasher},
    limits::CHAIN_WITNESS_BYTES_MAX,
};

use super::check::CHAIN_BITS_MIN;
use crate::kinds::AuditFault;

const WORD_BYTES: usize = 8;
const HEADER_BYTES: u64 = 6 * WORD_BYTES as u64;
/// With this bound, the decoded numbers take little more memory than their bytes.
const RESIDUE_WORDS_MIN: usize = CHAIN_BITS_MIN as usize / 64;

/// The residues along the chains of one task.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ChainWitness(BTreeMap<Digest, Vec<Integer>>);

/// The name only finds the residues of a chain. They are then checked against the power itself.
pub(super) fn chain_name(power: &Power) -> Digest {
    let mut hasher = Hasher::new(Domain::Values);
    hasher.update(b"name of a chain");
    for number in [&power.modulus, &power.base] {
        let bytes = number.to_digits::<u8>(Order::Lsf);
        hasher.update(&(bytes.len() as u64).to_le_bytes());
        hasher.update(&bytes);
    }
    hasher.finish()
}

/// Returns the most bytes that a chain of `number` takes with this number of pieces.
pub(super) fn chain_bytes(number: &Integer, pieces: u32) -> u64 {
    HEADER_BYTES + u64::from(pieces) * (residue_words(number) * WORD_BYTES) as u64
}

/// Returns how many pieces of a chain of `number` fit into `bytes`.
pub(super) fn pieces_within(number: &Integer, bytes: u64) -> u32 {
    let pieces = bytes.saturating_sub(HEADER_BYTES) / (residue_words(number) * WORD_BYTES) as u64;
    u32::try_from(pieces).unwrap_or(u32::MAX)
}

fn residue_words(number: &Integer) -> usize {
    number.significant_digits::<u64>().max(RESIDUE_WORDS_MIN)
}

impl ChainWitness {
    /// Adds u(1) to u(s) of a chain.
    pub fn insert(&mut self, power: &Power, residues: Vec<Integer>) {
        self.0.insert(chain_name(power), residues);
    }

    pub(super) fn contains(&self, name: &Digest) -> bool {
        self.0.contains_key(name)
    }

    pub(super) fn residues(&self, name: &Digest) -> Option<&[Integer]> {
        self.0.get(name).map(Vec::as_slice)
    }

    #[must_use]
    pub fn encode(self) -> Witness {
        Witness::of_words(self.0.into_iter().map(|(name, residues)| {
            let width = residues.iter().map(residue_words).max().unwrap_or(RESIDUE_WORDS_MIN);
            let mut words = name.0.as_chunks().0.to_vec();
            words.reserve_exact(2 + residues.len() * width);
            words.extend([residues.len(), width].map(|count| (count as u64).to_le_bytes()));
            for residue in residues {
                let end = words.len() + width;
                words.extend(residue.to_digits::<u64>(Order::Lsf).into_iter().map(u64::to_le_bytes));
                words.resize(end, [0; WORD_BYTES]);
            }
            words
        }))
    }

    /// Decodes the concatenation of `slices`. No chain spans two of them.
    ///
    /// # Errors
    /// If the witness is too long or malformed.
    pub fn decode(slices: &[&[u8]]) -> Result<Self, AuditFault> {
        let bytes = slices.iter().map(|slice| slice.len() as u64).sum();
        if bytes > CHAIN_WITNESS_BYTES_MAX {
            return Err(AuditFault::WitnessTooLong { bytes, limit: CHAIN_WITNESS_BYTES_MAX });
        }
        let mut chains = BTreeMap::new();
        for mut rest in slices.iter().copied() {
            while !rest.is_empty() {
                let (name, residues) = take_chain(&mut rest).ok_or(AuditFault::Witness { name: "chain" })?;
                if chains.insert(name, residues).is_some() {
                    return Err(AuditFault::Witness { name: "name of a chain" });
                }
            }
        }
        Ok(Self(chains))
    }
}

fn take_chain(rest: &mut &[u8]) -> Option<(Digest, Vec<Integer>)> {
    let name = Digest(take_array(rest)?);
    let pieces = take_count(rest).filter(|pieces| *pieces > 0)?;
    let residue_bytes =
        take_count(rest).filter(|words| *words >= RESIDUE_WORDS_MIN)?.checked_mul(WORD_BYTES)?;
    let residues = rest.split_off(..pieces.checked_mul(residue_bytes)?)?.chunks(residue_bytes);
    Some((name, residues.map(|bytes| Integer::from_digits(bytes, Order::Lsf)).collect()))
}

fn take_count(rest: &mut &[u8]) -> Option<usize> {
    usize::try_from(u64::from_le_bytes(take_array(rest)?)).ok()
}

fn take_array<const BYTES: usize>(rest: &mut &[u8]) -> Option<[u8; BYTES]> {
    rest.split_off(..BYTES)?.try_into().ok()
}
