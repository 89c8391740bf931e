//! Advances a batch of chains on a card by one stretch. Nothing here is checked.
//!
//! All chains square together, from their next bits on. After each *window* of bits, a chain multiplies by the power of its
//! base to those bits. For a short base, the host sends that short number. A chain whose stretch is shorter than the others
//! has its results copied at its end, and then idles.

use std::ops::Range;

use rug::Integer;

use super::{
    chain::{CardChain, PIECE_BITS, SHORT_BASE_BITS_MAX, StretchEnd},
    moduli::{CardModuli, ReductionPlan},
};
use crate::card::{CardError, CardWorkspace, LongBatch, SumOfProducts, words_for_bits};

/// The host sends this many pieces at a time, and then waits for the card.
const SLICE_PIECES: u32 = 16;
const WINDOW_BITS_MAX: u32 = 4;
/// The memory of a chain, in residues, with room for gaps.
const RESIDUES_HELD: u64 = 20;
/// A card's memory holds at least this many of its longest products.
const PRODUCTS_HELD_MIN: u64 = 7;
/// A batch takes at most this much memory, unless it is one chain.
const BATCH_WORDS_MAX: u64 = 1 << 25;
/// Each of a batch's allocations is rounded up.
const ALIGNMENT_SPARE_WORDS: u64 = 1 << 10;

/// A chain, with the number of pieces by which it advances.
#[derive(Debug, Clone, Copy)]
pub(super) struct StretchPart<'c> {
    pub(super) chain: &'c CardChain,
    pub(super) pieces: u32,
}

/// Makes room for up to `count` chains whose moduli have at most `bits` bits, and returns how many fit.
pub(super) fn reserve(workspace: &CardWorkspace, count: usize, bits: u32) -> usize {
    let words = ReductionPlan::words_max(bits, SHORT_BASE_BITS_MAX);
    let multiplier_words = u64::from(SLICE_PIECES * PIECE_BITS) * words_for_bits(SHORT_BASE_BITS_MAX.into());
    let chain_words = RESIDUES_HELD * words + multiplier_words;
    let wanted = (count as u64).min(BATCH_WORDS_MAX / chain_words).max(1);
    let memory_words = wanted * chain_words + ALIGNMENT_SPARE_WORDS;
    let room = workspace.reserve(memory_words.div_ceil(PRODUCTS_HELD_MIN).max(2 * words));
    let fitting = u64::from(room.memory_words).saturating_sub(ALIGNMENT_SPARE_WORDS) / chain_words;
    if u64::from(room.product_words) < 2 * words {
        0
    } else {
        usize::try_from(fitting.min(wanted)).unwrap_or(0)
    }
}

/// The short numbers that stand for the windows of a batch.
#[derive(Debug)]
struct WindowTables {
    window_bits: u32,
    /// Every entry is below 2 to this power.
    entry_bits: u32,
    /// For each chain, the powers of its base. With long bases, a window is one bit, and stands for itself.
    entries: Vec<Vec<u64>>,
    has_long_bases: bool,
}

impl WindowTables {
    fn new(parts: &[StretchPart<'_>]) -> Self {
        let bases = || parts.iter().map(|part| &part.chain.power.base);
        let base_bits = bases().map(Integer::significant_bits).max().unwrap_or(0);
        let entry_bits = |window_bits: u32| base_bits.saturating_mul((1 << window_bits) - 1);
        let Some(window_bits) = (1..=WINDOW_BITS_MAX).rfind(|bits| entry_bits(*bits) <= SHORT_BASE_BITS_MAX)
        else {
            return Self {
                window_bits: 1,
                entry_bits: 1,
                entries: vec![vec![0, 1]; parts.len()],
                has_long_bases: true,
            };
        };
        let powers =
            |base: &Integer| (0..1 << window_bits).map(|digit| base.to_u64_wrapping().pow(digit)).collect();
        Self {
            window_bits,
            entry_bits: entry_bits(window_bits),
            entries: bases().map(powers).collect(),
            has_long_bases: false,
        }
    }

    fn windows_per_piece(&self) -> u32 {
        PIECE_BITS / self.window_bits
    }

    /// Copies the entries for some pieces to the card.
    #[expect(clippy::cast_possible_truncation, reason = "an entry is cut into its halves")]
    fn upload(
        &self,
        workspace: &CardWorkspace,
        parts: &[StretchPart<'_>],
        pieces: Range<u32>,
    ) -> Result<SliceWindows, CardError> {
        let entry_words = words_for_bits(self.entry_bits.into());
        let mut are_needed = vec![false; pieces.len() * self.windows_per_piece() as usize];
        let words = are_needed.len() as u64 * entry_words;
        let entries = LongBatch::written(workspace, parts.len() as u64, words, |index, words| {
            let part = parts[index];
            let digits = pieces.clone().take_while(|piece| *piece < part.pieces).flat_map(|piece| {
                let bits = part.chain.piece(piece);
                let windows = (0..self.windows_per_piece()).rev();
                windows.map(move |window| (bits >> (window * self.window_bits)) % (1 << self.window_bits))
            });
            for ((digit, place), is_needed) in
                digits.zip(words.chunks_mut(entry_words as usize)).zip(&mut are_needed)
            {
                let entry = self.entries[index][digit as usize];
                place.copy_from_slice(&[entry as u32, (entry >> 32) as u32][..place.len()]);
                *is_needed |= digit > 0;
            }
        })?;
        Ok(SliceWindows { entries, entry_words, are_needed })
    }
}

/// The windows of some pieces on the card.
struct SliceWindows {
    /// For each chain, its entries one after another.
    entries: LongBatch,
    entry_words: u64,
    /// Whether any chain has a set bit in the window.
    are_needed: Vec<bool>,
}

impl SliceWindows {
    fn get(&self, window: u32) -> Option<LongBatch> {
        let first = u64::from(window) * self.entry_words;
        self.are_needed[window as usize].then(|| self.entries.word_range(first..first + self.entry_words))
    }
}

/// The residues from which a bit b makes the factor 1 + b (a - 1).
struct LongBases {
    units: LongBatch,
    differences: LongBatch,
}

struct CardStretch<'s> {
    parts: &'s [StretchPart<'s>],
    moduli: CardModuli<'s>,
    tables: WindowTables,
    long_bases: Option<LongBases>,
    /// The running u and D of each chain.
    powers: LongBatch,
    products: LongBatch,
    /// The same at the end of each chain's stretch.
    ends: [LongBatch; 2],
}

/// Computes a stretch. `progress` gets the number of finished pieces, and returns whether to go on.
pub(super) fn run(
    workspace: &CardWorkspace,
    parts: &[StretchPart<'_>],
    progress: &dyn Fn(u32) -> bool,
) -> Result<Vec<StretchEnd>, CardError> {
    let mut stretch = CardStretch::new(workspace, parts)?;
    let pieces = parts.iter().map(|part| part.pieces).max().unwrap_or(0);
    for first in (0..pieces).step_by(SLICE_PIECES as usize) {
        let slice = first..pieces.min(first + SLICE_PIECES);
        stretch.queue(slice.clone())?;
        if slice.end < pieces {
            stretch.moduli.ones.numbers(0..1, 1).read(&|_| progress(first))?;
        }
    }
    let plain = |residues: &LongBatch| stretch.moduli.plain(residues)?.read(&|_| progress(pieces - 1));
    let powers = plain(&stretch.ends[0])?;
    let products = plain(&stretch.ends[1])?;
    Ok(powers.into_iter().zip(products).map(|(power, product)| StretchEnd { product, power }).collect())
}

impl<'s> CardStretch<'s> {
    fn new(workspace: &CardWorkspace, parts: &'s [StretchPart<'s>]) -> Result<Self, CardError> {
        let tables = WindowTables::new(parts);
        let plan =
            ReductionPlan::new(parts.iter().map(|part| part.chain.modulus()).collect(), tables.entry_bits);
        let moduli = CardModuli::new(workspace, plan)?;
        let mut long_bases = None;
        if tables.has_long_bases {
            long_bases = Some(LongBases {
                units: moduli.residues(|_| Integer::from(1))?,
                differences: moduli
                    .residues(|index| Integer::from(&parts[index].chain.power.base - 1_u32))?,
            });
        }
        let unwritten = || LongBatch::unwritten(workspace, parts.len() as u64, moduli.words());
        let ends = [unwritten()?, unwritten()?];
        let powers = moduli.residues(|index| parts[index].chain.residue().clone())?;
        Ok(Self { parts, moduli, tables, long_bases, products: powers.clone(), powers, ends })
    }

    fn queue(&mut self, pieces: Range<u32>) -> Result<(), CardError> {
        let windows = self.tables.upload(self.powers.workspace(), self.parts, pieces.clone())?;
        let windows_per_piece = self.tables.windows_per_piece();
        for piece in pieces.clone() {
            if piece > 0 {
                self.products = self.moduli.product(&self.products, &self.powers)?;
            }
            for window in 0..windows_per_piece {
                for _ in 0..self.tables.window_bits {
                    self.powers = self.moduli.product(&self.powers, &self.powers)?;
                }
                if let Some(entries) = windows.get((piece - pieces.start) * windows_per_piece + window) {
                    self.powers = self.times_base(&entries)?;
                }
            }
            self.copy_ends(piece + 1);
        }
        Ok(())
    }

    fn times_base(&self, entries: &LongBatch) -> Result<LongBatch, CardError> {
        let words = self.moduli.words();
        let Some(LongBases { units, differences }) = &self.long_bases else {
            return self.powers.product(entries, words);
        };
        let pairs = [[units, &self.moduli.ones], [differences, entries]];
        let [factors] = LongBatch::sums_of_products([SumOfProducts { pairs: &pairs, words }])?;
        self.moduli.product(&self.powers, &factors)
    }

    /// Keeps the results of the chains whose stretches have this many pieces.
    fn copy_ends(&self, pieces: u32) {
        let mut first = 0;
        for alike in self.parts.chunk_by(|one, other| one.pieces == other.pieces) {
            let chains = first..first + alike.len() as u64;
            first = chains.end;
            if alike[0].pieces == pieces {
                let [powers, products, last_powers, last_products] =
                    [&self.powers, &self.products, &self.ends[0], &self.ends[1]]
                        .map(|batch| batch.numbers(chains.clone(), 1));
                LongBatch::write_sums(&[
                    (&last_powers, &[powers.shifted(0)]),
                    (&last_products, &[products.shifted(0)]),
                ]);
            }
        }
    }
}
