//! Applies several levels of a transform in one pass over a node that exceeds the cache.
//!
//! The descendants of the node at some depth are its *rows*. The butterflies above them only combine blocks that have the
//! same position within their rows, so a few adjacent columns of all rows, a *strip*, can go through all those levels
//! alone. Rows lie a power of two apart and would evict each other from the cache. A strip is therefore copied to a
//! buffer, in which it looks like a short node with the same twiddle factors.
//!
//! The first pass of a product takes its strips from the digits of a factor. The last turns them into the digits of
//! the product, so the coefficients never return to memory.

use std::{cell::RefCell, mem::MaybeUninit};

use rug::Integer;

use super::{
    block::FftBlock,
    buffer::HUGE_PAGE_BYTES,
    carries::{self, DigitScale, ROUNDED_BLOCKS, add_carry},
    simd::Registers,
    step::{CoefficientSource, FftStep, Gathering, InPlace, Scattering},
};
use crate::parallel::{count_pass, for_each_chunk, join};

/// A strip has at most this many columns. One thread takes a whole strip.
const WIDTH_MAX: usize = 32;

thread_local! {
    /// No fork happens while it is borrowed.
    static STRIP: RefCell<Vec<FftBlock>> = const { RefCell::new(Vec::new()) };
}

pub(super) struct ColumnPass {
    registers: Registers,
    /// The steps of all nodes of each level, from the top.
    levels: Vec<Vec<FftStep>>,
    rows: usize,
    pub(super) row_blocks: usize,
    /// The columns of a strip. It divides `row_blocks`.
    width: usize,
}

impl ColumnPass {
    /// Plans the pass over a node of `blocks` blocks, with strips of about `strip_blocks`.
    pub(super) fn new(
        registers: Registers,
        levels: Vec<Vec<FftStep>>,
        blocks: usize,
        strip_blocks: usize,
    ) -> Self {
        let rows: usize = levels.iter().map(|steps| steps[0].radix()).product();
        let row_blocks = blocks / rows;
        let fitting = (strip_blocks / rows.next_power_of_two()).clamp(ROUNDED_BLOCKS, WIDTH_MAX);
        Self { registers, levels, rows, row_blocks, width: fitting.min(1 << row_blocks.trailing_zeros()) }
    }

    /// Splits the node into its rows. Without a `source`, `data` holds the coefficients.
    pub(super) fn split(&self, data: &mut [FftBlock], source: Option<CoefficientSource<'_>>) {
        let bytes = size_of_val(data);
        count_pass(bytes, if source.is_some() { bytes } else { 2 * bytes });
        if source.is_some() {
            touch_pages(data, FftBlock::ZERO);
        }
        self.for_each_strip(data.chunks_exact_mut(self.row_blocks).collect(), 0, &|column, pieces, strip| {
            for (row, piece) in strip.chunks_exact_mut(self.width).enumerate() {
                match source {
                    Some(source) => source(row * self.row_blocks + column, piece),
                    None => piece.copy_from_slice(pieces[row]),
                }
            }
            self.split_strip(0, 0, strip, pieces);
        });
    }

    /// Recombines the rows, and scales by their number.
    pub(super) fn combine(&self, data: &mut [FftBlock]) {
        count_pass(size_of_val(data), 2 * size_of_val(data));
        self.for_each_strip(data.chunks_exact_mut(self.row_blocks).collect(), 0, &|_, pieces, strip| {
            self.combine_strip(0, 0, strip, &|row| &*pieces[row]);
            for (piece, combined) in pieces.iter_mut().zip(strip.chunks_exact(self.width)) {
                piece.copy_from_slice(combined);
            }
        });
    }

    /// Recombines the rows of a whole transform, and goes on as [`carries::propagate_carries`].
    pub(super) fn combine_and_carry(
        &self,
        data: &[FftBlock],
        bits: u32,
        words: usize,
    ) -> Option<(Integer, i64)> {
        let scale = DigitScale::new(data.len(), bits)?;
        let write = |bytes: &mut [MaybeUninit<u8>]| {
            touch_pages(bytes, MaybeUninit::new(0));
            let row_bytes = self.row_blocks * bits as usize;
            let carries = self.carry_columns(data, scale, bytes.chunks_exact_mut(row_bytes).collect(), 0)?;
            // SAFETY: `carry_columns` has initialized all segments.
            let segments = unsafe { bytes.assume_init_mut() }.chunks_exact_mut(row_bytes);
            Some(segments.zip(carries).fold(0, |carry, (segment, own)| own + add_carry(segment, carry)))
        };
        // SAFETY: `carry_columns` initializes all bytes unless it fails.
        unsafe { carries::build_integer(data, bits, words, write) }
    }

    /// Writes the digits of the columns from `first` on, and returns the carry out of each segment. There is a segment for
    /// the real parts of each row, and then one for the imaginary parts of each.
    fn carry_columns(
        &self,
        data: &[FftBlock],
        scale: DigitScale,
        mut segments: Vec<&mut [MaybeUninit<u8>]>,
        first: usize,
    ) -> Option<Vec<i64>> {
        let piece_bytes = self.width * scale.bits as usize;
        let strips = segments[0].len() / piece_bytes;
        if strips == 1 {
            return self.carry_strip(data, scale, &mut segments, first);
        }
        let lower = split_off_each(&mut segments, strips / 2 * piece_bytes);
        let upper = segments.iter_mut().map(|segment| &mut **segment).collect();
        let (lower_carries, carries) = join(
            || self.carry_columns(data, scale, lower, first),
            || self.carry_columns(data, scale, upper, first + strips / 2 * self.width),
        );
        // The upper columns started without a carry in.
        let mut carries = carries?;
        for ((carry, segment), carry_in) in carries.iter_mut().zip(segments).zip(lower_carries?) {
            // SAFETY: the call for the upper columns has initialized its segments.
            *carry += add_carry(unsafe { segment.assume_init_mut() }, carry_in);
        }
        Some(carries)
    }

    /// Like [`Self::carry_columns`], for one strip.
    fn carry_strip(
        &self,
        data: &[FftBlock],
        scale: DigitScale,
        segments: &mut [&mut [MaybeUninit<u8>]],
        first: usize,
    ) -> Option<Vec<i64>> {
        let rows = self.rows;
        let mut carries = vec![0; 2 * rows];
        let (re_segments, im_segments) = segments.split_at_mut(rows);
        self.with_strip(|strip| {
            self.combine_strip(0, 0, strip, &|row| &data[row * self.row_blocks + first..][..self.width]);
            for (row, piece) in strip.chunks_exact(self.width).enumerate() {
                let bytes = [&mut *re_segments[row], &mut *im_segments[row]];
                [carries[row], carries[rows + row]] =
                    carries::write_digits(self.registers, piece, scale, bytes)?;
            }
            Some(carries)
        })
    }

    /// Calls `visit` with the first column of each strip, its pieces of `rows`, and a buffer for them. The rows begin at the
    /// column `first`.
    fn for_each_strip(&self, mut rows: Vec<&mut [FftBlock]>, first: usize, visit: &StripVisitor<'_>) {
        let middle = rows[0].len() / self.width / 2 * self.width;
        if middle == 0 {
            return self.with_strip(|strip| visit(first, &mut rows, strip));
        }
        let lower = split_off_each(&mut rows, middle);
        join(
            || self.for_each_strip(lower, first, visit),
            || self.for_each_strip(rows, first + middle, visit),
        );
    }

    fn with_strip<T>(&self, work: impl FnOnce(&mut [FftBlock]) -> T) -> T {
        let blocks = self.rows * self.width;
        STRIP.with_borrow_mut(|strip| {
            if strip.len() < blocks {
                *strip = vec![FftBlock::ZERO; blocks];
            }
            work(&mut strip[..blocks])
        })
    }

    /// Splits the part of a strip that belongs to node `index` of a level, and writes each row to its piece.
    fn split_strip(
        &self,
        level: usize,
        index: usize,
        strip: &mut [FftBlock],
        pieces: &mut [&mut [FftBlock]],
    ) {
        let Some(steps) = self.levels.get(level) else { return pieces[index].copy_from_slice(strip) };
        let radix = steps[index].radix();
        if level + 1 == self.levels.len() {
            return steps[index].apply::<false>(
                self.registers,
                Scattering { from: strip, to: &mut pieces[index * radix..] },
            );
        }
        steps[index].apply::<false>(self.registers, InPlace { data: strip, source: None, may_fork: false });
        for (child, part) in strip.chunks_exact_mut(strip.len() / radix).enumerate() {
            self.split_strip(level + 1, index * radix + child, part, pieces);
        }
    }

    /// Reverses [`Self::split_strip`], and scales by the number of the node's rows.
    fn combine_strip<'d>(
        &self,
        level: usize,
        index: usize,
        strip: &mut [FftBlock],
        piece_of: &impl Fn(usize) -> &'d [FftBlock],
    ) {
        let Some(steps) = self.levels.get(level) else { return strip.copy_from_slice(piece_of(index)) };
        let radix = steps[index].radix();
        if level + 1 == self.levels.len() {
            let from = |child| piece_of(index * radix + child);
            return steps[index].apply::<true>(self.registers, Gathering { from, to: strip });
        }
        for (child, part) in strip.chunks_exact_mut(strip.len() / radix).enumerate() {
            self.combine_strip(level + 1, index * radix + child, part, piece_of);
        }
        steps[index].apply::<true>(self.registers, InPlace { data: strip, source: None, may_fork: false });
    }
}

type StripVisitor<'v> = dyn Fn(usize, &mut [&mut [FftBlock]], &mut [FftBlock]) + Sync + 'v;

/// Takes the first `length` items off each slice, and returns them.
fn split_off_each<'s, T>(slices: &mut [&'s mut [T]], length: usize) -> Vec<&'s mut [T]> {
    slices
        .iter_mut()
        .map(|slice| slice.split_off_mut(..length).expect("the slices have one length"))
        .collect()
}

/// Writes to each huge page of memory that is about to be overwritten. Otherwise the first strip of each thread would
/// reach all fresh pages, and the threads would wait for the system to clear the same ones.
fn touch_pages<T: Copy + Send + Sync>(items: &mut [T], value: T) {
    for_each_chunk(items, HUGE_PAGE_BYTES / size_of::<T>(), &|_, page| page[0] = value);
}
