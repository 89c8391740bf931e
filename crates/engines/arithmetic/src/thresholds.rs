//! Defines the lengths from which arithmetic on long numbers changes its method. No outcome depends on them.

/// The blocks of the largest subtree of a transform whose twiddle factors can be derived from a fixed table.
pub(crate) const DERIVED_BLOCKS_MAX: usize = 1 << 12;

#[derive(Debug)]
pub struct Thresholds {
    /// Linear passes and residues are shared among threads in chunks of this many limbs.
    pub chunk_words: usize,
    /// Transforms of up to this many blocks have cached tables of twiddle factors. A power of four.
    pub table_blocks: usize,
    /// From this many blocks on, the second factor of a product is transformed part by part. Above `table_blocks` and
    /// `column_blocks`.
    pub parts_blocks: usize,
    /// A transform with more blocks than this is split by several levels in one pass.
    pub column_blocks: usize,
    /// That pass ends at rows of at most this many blocks, unless it would have too many. At least 32, and at most
    /// `column_blocks`.
    pub row_blocks: usize,
    /// With more rows than this, it would read pieces that are too short to be prefetched. At least the largest radix.
    pub rows_max: usize,
    /// It holds about this many blocks in the cache at a time. A power of two.
    pub strip_blocks: usize,
    /// Quotients and roots of at least this many bits use Newton's iteration instead of GMP.
    pub newton_bits: u64,
    /// That iteration starts from at most this many bits, which GMP computes.
    pub newton_start_bits: u64,
    /// Numbers of at least this many bits are *long*: one product at a time runs on all threads, which limits the
    /// peak memory.
    pub long_bits: u64,
    /// From this many bits on, numbers are *huge*: memory is saved even where that costs a little time.
    pub huge_bits: u64,
    /// The conversion by division leaves blocks of up to this many digits to GMP.
    pub gmp_digits: u64,
    /// Subtrees, quotients, roots and powers of at least this many bits go to a card, if the computation has one.
    pub card_bits: u64,
    /// Newton's iteration on a card starts from at most this many of its words, which the host computes.
    pub card_start_words: u64,
    /// Two factors in the host's memory are worth copying to a card and back if each has this many limbs.
    pub offload_words: usize,
    /// A card computes powers modulo numbers of at least this many bits.
    pub card_power_bits: u32,
    /// The host checks such a power after this many pieces of its exponent.
    pub card_stretch_pieces: u32,
}

impl Thresholds {
    pub const TUNED: Self = Self {
        chunk_words: 1 << 13,
        table_blocks: 4 * DERIVED_BLOCKS_MAX,
        parts_blocks: 1 << 19,
        column_blocks: 1 << 13,
        row_blocks: 1 << 10,
        rows_max: 128,
        strip_blocks: 1 << 11,
        newton_bits: 100_000,
        newton_start_bits: 20_000,
        long_bits: 1 << 23,
        huge_bits: 1 << 26,
        gmp_digits: 10_000,
        card_bits: 1 << 16,
        card_start_words: 1 << 13,
        offload_words: 1 << 14,
        card_power_bits: 1 << 10,
        card_stretch_pieces: 1536,
    };

    /// For tests.
    pub(crate) const LOW: Self = Self {
        chunk_words: 7,
        table_blocks: 256,
        parts_blocks: 320,
        column_blocks: 64,
        row_blocks: 32,
        rows_max: 16,
        strip_blocks: 128,
        newton_bits: 1_000,
        newton_start_bits: 200,
        long_bits: 2_000,
        huge_bits: 4_000,
        gmp_digits: 200,
        card_bits: 1_000,
        card_start_words: 8,
        offload_words: 128,
        card_power_bits: 256,
        card_stretch_pieces: 20,
    };
}
