//! Makes the table of primes with which a card sieves. It shares no code with the sieves of the CPU, so that a fault of
//! those cannot reach the ballots of both engines. The table is compared with known sums, and each workgroup adds up the
//! primes and reciprocals that it reads.

use std::sync::LazyLock;

use evaluator::scan::{KERNEL_TURNS_MAX, SIEVED_FACTOR_BITS};

use crate::{
    device::{Device, DeviceDrill},
    receipt::WORK_TURNS_MAX,
    watch::DriverCall,
};

/// Every prime of the table has at most this many bits.
pub(super) const PRIME_BITS_MAX: u32 = 22;
// The forecast of `coordinator check` has these limits too.
const _: () = assert!(2 * PRIME_BITS_MAX == SIEVED_FACTOR_BITS && WORK_TURNS_MAX == KERNEL_TURNS_MAX);
/// The number of odd primes in the table.
pub(super) const PRIME_COUNT: u32 = 295_946;
/// Behind them stands, for each odd number up to one above this, the least odd prime that is not smaller.
pub(super) const NEXT_PRIMES_END: u32 = 1 << 14;
/// The sum of those primes, each times its odd number, modulo 2^32.
pub(super) const NEXT_PRIMES_SUM: u32 = 3_540_108_075;
const PRIMES_SUM: u64 = 596_946_687_122;

pub(super) static PRIMES: LazyLock<PrimeTable> = LazyLock::new(PrimeTable::new);

/// The odd primes below a power of two.
#[derive(Debug)]
pub(super) struct PrimeTable {
    primes: Vec<u32>,
    /// At each index, the sum of the earlier primes and their reciprocals, modulo 2^32.
    sums: Vec<u32>,
}

impl PrimeTable {
    fn new() -> Self {
        let end = 1_usize << PRIME_BITS_MAX;
        let mut is_composite = vec![false; end / 2];
        let mut primes = Vec::new();
        for odd in (3..1_u32 << PRIME_BITS_MAX).step_by(2) {
            let value = odd as usize;
            if !is_composite[value / 2] {
                primes.push(odd);
                for half in (value.saturating_mul(value) / 2..end / 2).step_by(value) {
                    is_composite[half] = true;
                }
            }
        }
        assert_eq!(primes.iter().copied().map(u64::from).sum::<u64>(), PRIMES_SUM, "the sum of the primes");
        let mut sums = vec![0_u32];
        for (index, prime) in primes.iter().enumerate() {
            sums.push(sums[index].wrapping_add(prime + reciprocal(*prime)));
        }
        Self { primes, sums }
    }

    pub(super) fn count_up_to(&self, limit: u64) -> u32 {
        u32::try_from(self.primes.partition_point(|prime| u64::from(*prime) <= limit)).unwrap_or(u32::MAX)
    }

    /// Returns the sum of the first `count` primes and their reciprocals, modulo 2^32.
    pub(super) fn sum(&self, count: u32) -> u32 {
        self.sums[count as usize]
    }

    /// Returns the largest of the first `count` primes, or 1 if there is none.
    pub(super) fn largest(&self, count: u32) -> u32 {
        self.primes[..count as usize].last().copied().unwrap_or(1)
    }
}

fn reciprocal(prime: u32) -> u32 {
    u32::MAX / prime
}

/// The table in the card's memory, where it stays for all dispatches.
#[derive(Debug)]
pub(super) struct CardPrimes {
    pub(super) layout: wgpu::BindGroupLayout,
    pub(super) buffer: wgpu::Buffer,
}

impl CardPrimes {
    pub(super) fn new(device: &Device) -> Self {
        let next_prime = |odd: u32| &PRIMES.primes[PRIMES.count_up_to((odd - 1).into()) as usize];
        let next_primes = (1..=NEXT_PRIMES_END + 1).step_by(2).map(next_prime);
        let mut words: Vec<u32> =
            PRIMES.primes.iter().chain(next_primes).flat_map(|prime| [*prime, reciprocal(*prime)]).collect();
        if let Some(DeviceDrill::WrongPrimes(change)) = device.drill {
            change(&mut words);
        }
        let _call = DriverCall::begin();
        let buffer =
            device.buffer(4 * words.len() as u64, wgpu::BufferUsages::STORAGE | wgpu::BufferUsages::COPY_DST);
        device.queue().write_buffer(&buffer, 0, bytemuck::cast_slice(&words));
        Self { layout: device.layout_with_memory(true), buffer }
    }
}
