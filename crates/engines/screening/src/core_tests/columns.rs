//! Shortens long results to a few words, by writing them in rows and summing each column.

/// A prime, so that words which are exchanged across a power of two fall into different columns.
pub(super) const COLUMNS: usize = 61;

/// Adds word `i` to sum `i % COLUMNS`. `sums` begins empty.
pub(super) fn add_rows<W: Copy>(sums: &mut Vec<u64>, words: &[W], value: impl Fn(W) -> u64) {
    sums.resize(COLUMNS, 0);
    for row in words.chunks(COLUMNS) {
        for (sum, word) in sums.iter_mut().zip(row) {
            *sum = sum.wrapping_add(value(*word));
        }
    }
}
