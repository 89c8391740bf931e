//! Holds the primes of consecutive numbers together with their ranks.
#![expect(clippy::cast_possible_truncation, reason = "a page has fewer than 2^16 primes and words")]

use super::question::RankQuestion;

pub(super) const PAGE_NUMBERS: u64 = 1 << 18;
/// The numbers that one word covers. It has a bit for each odd number.
const WORD_NUMBERS: u64 = 128;
pub(super) const PAGE_WORDS: usize = (PAGE_NUMBERS / WORD_NUMBERS) as usize;
pub(super) const PAGE_BYTES: usize = 11 * PAGE_WORDS;
/// The distance between the primes whose word a page notes in `marks`.
const MARKED_PRIMES: usize = 16;

#[derive(Debug)]
pub(super) struct PrimePage {
    pub(super) index: u64,
    /// The number of primes before the page.
    pub(super) before: u64,
    words: Vec<u64>,
    /// The number of the page's primes before each word, and before its end.
    counts: Vec<u16>,
    marks: Vec<u16>,
}

impl PrimePage {
    pub(super) fn new(index: u64, before: u64, words: &[u64]) -> Self {
        let mut counts = vec![0; PAGE_WORDS + 1];
        let mut marks = vec![0; 64 * PAGE_WORDS / MARKED_PRIMES + 4];
        let mut count = 0_usize;
        for (position, word) in words.iter().enumerate() {
            // Later words overwrite the marks that this one does not reach.
            marks[count.div_ceil(MARKED_PRIMES)..][..4].fill(position as u16);
            count += word.count_ones() as usize;
            counts[position + 1] = count as u16;
        }
        Self {
            index,
            before,
            words: words.to_vec(),
            counts,
            marks: marks[..count.div_ceil(MARKED_PRIMES)].to_vec(),
        }
    }

    pub(super) fn primes(&self) -> u64 {
        self.counts[PAGE_WORDS].into()
    }

    /// Returns `None` if the answer is on another page.
    #[inline]
    pub(super) fn answer(&self, question: RankQuestion) -> Option<u64> {
        match question {
            RankQuestion::CountUpTo(x) => (x / PAGE_NUMBERS == self.index).then(|| {
                let word = (x % PAGE_NUMBERS / WORD_NUMBERS) as usize;
                let bits = self.words[word] & !u64::MAX.unbounded_shl((x % WORD_NUMBERS).div_ceil(2) as u32);
                self.before + u64::from(self.counts[word]) + u64::from(bits.count_ones())
            }),
            RankQuestion::Nth(n) => {
                let earlier =
                    n.checked_sub(self.before + 1).filter(|earlier| *earlier < self.primes())? as u16;
                let mut word = usize::from(self.marks[usize::from(earlier) / MARKED_PRIMES]);
                while self.counts[word + 1] <= earlier {
                    word += 1;
                }
                let bits = (self.counts[word]..earlier).fold(self.words[word], |bits, _| bits & (bits - 1));
                Some(
                    self.index * PAGE_NUMBERS
                        + word as u64 * WORD_NUMBERS
                        + 2 * u64::from(bits.trailing_zeros())
                        + 1,
                )
            }
        }
    }
}
