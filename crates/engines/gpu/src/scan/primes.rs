//! Makes the table of primes with which a card sieves. It shares no code with the sieves of the CPU, so that a fault of
//! those cannot reach the ballots of both engines. The table is compared with known sums, and each workgroup adds up the
//! primes that it reads.

use std::sync::LazyLock;

/// Every prime of a table has at most this many bits.
pub(super) const PRIME_BITS_MAX: u32 = 22;
/// Most scans need only the smaller table.
const SMALL_PRIME_BITS: u32 = 16;

/// The odd primes below a power of two.
#[derive(Debug)]
pub(super) struct PrimeTable {
    primes: Vec<u32>,
    /// At each index, the sum of the earlier primes modulo 2^32.
    sums: Vec<u32>,
    bytes: Vec<u8>,
}

impl PrimeTable {
    /// Returns a table with all odd primes up to `limit`, or else the largest.
    pub(super) fn up_to(limit: u64) -> &'static Self {
        static SMALL: LazyLock<PrimeTable> = LazyLock::new(|| PrimeTable::new(SMALL_PRIME_BITS, 202_288_085));
        static LARGE: LazyLock<PrimeTable> =
            LazyLock::new(|| PrimeTable::new(PRIME_BITS_MAX, 596_946_687_122));
        if limit >> SMALL_PRIME_BITS == 0 { &SMALL } else { &LARGE }
    }

    /// Returns the first `count` odd primes, as a kernel reads them.
    pub(super) fn bytes(count: u32) -> &'static [u8] {
        let length = 4 * count as usize;
        Self::up_to(0).bytes.get(..length).unwrap_or_else(|| &Self::up_to(u64::MAX).bytes[..length])
    }

    fn new(bits: u32, known_sum: u64) -> Self {
        let end = 1_usize << bits;
        let mut is_composite = vec![false; end / 2];
        let mut primes = Vec::new();
        for odd in (3..1_u32 << bits).step_by(2) {
            let value = odd as usize;
            if !is_composite[value / 2] {
                primes.push(odd);
                for half in (value.saturating_mul(value) / 2..end / 2).step_by(value) {
                    is_composite[half] = true;
                }
            }
        }
        assert_eq!(primes.iter().copied().map(u64::from).sum::<u64>(), known_sum, "the sum of the primes");
        let mut sums = vec![0_u32];
        for (index, prime) in primes.iter().enumerate() {
            sums.push(sums[index].wrapping_add(*prime));
        }
        let bytes = primes.iter().flat_map(|prime| prime.to_le_bytes()).collect();
        Self { primes, sums, bytes }
    }

    pub(super) fn count_up_to(&self, limit: u64) -> u32 {
        u32::try_from(self.primes.partition_point(|prime| u64::from(*prime) <= limit)).unwrap_or(u32::MAX)
    }

    /// Returns the sum of the first `count` primes, modulo 2^32.
    pub(super) fn sum(&self, count: u32) -> u32 {
        self.sums[count as usize]
    }

    /// Returns the largest of the first `count` primes, or 1 if there is none.
    pub(super) fn largest(&self, count: u32) -> u32 {
        self.primes[..count as usize].last().copied().unwrap_or(1)
    }
}
