//! Sieves a long stretch of terms with the large primes alone.
//!
//! Far out, most sieving primes have no multiple in a window, and finding that out would take most of its time. They pass a
//! *layer* of many windows once. A layer keeps nothing for a prime, so its windows may be read in any order, or be left to
//! other workers.

use std::{
    ops::Range,
    sync::{
        Mutex, MutexGuard, PoisonError, RwLock,
        atomic::{AtomicUsize, Ordering},
    },
};

use arithmetic::{
    control::{Cancelled, Control},
    parallel::note_helpers,
};
use rayon::prelude::*;

use super::{base_primes::BasePrimes, primes::PrimeWindow, terms::Terms, wheel::Wheel};

/// Each window sieves with the primes below this itself.
const NEAR_END: u64 = 1 << 21;
const SEGMENT_BYTES: usize = 1 << 18;
/// A thread collects this many multiples in a segment before it clears them.
const BUCKET_MULTIPLES: usize = 1 << 12;

/// All threads that need a layer sieve it together, also those of different tasks.
#[derive(Debug)]
pub(crate) struct FarLayer {
    pub(crate) terms: Terms,
    wheel: Wheel,
    /// A segment is empty until its first use.
    segments: Vec<Mutex<Vec<u8>>>,
    /// The stretches of the sieving primes, and how many of them threads have taken and finished.
    stretches: Vec<Range<u64>>,
    taken: AtomicUsize,
    finished: AtomicUsize,
    /// A thread holds this lock for reading while it has unfinished stretches.
    sieving: RwLock<()>,
}

impl FarLayer {
    /// Sieves nothing yet. Returns `None` if the terms have a common divisor, or if a sieving prime may be among them.
    pub(crate) fn new(terms: Terms) -> Option<Self> {
        let root = terms.last().isqrt();
        let wheel = Wheel::of(terms).filter(|_| terms.first > root)?;
        Some(Self {
            terms,
            wheel,
            segments: (0..wheel.bytes().div_ceil(SEGMENT_BYTES)).map(|_| Mutex::default()).collect(),
            stretches: BasePrimes::stretches(NEAR_END, root).collect(),
            taken: AtomicUsize::new(0),
            finished: AtomicUsize::new(0),
            sieving: RwLock::default(),
        })
    }

    pub(crate) fn bytes(&self) -> usize {
        self.segments.len() * SEGMENT_BYTES
    }

    fn is_finished(&self) -> bool {
        self.finished.load(Ordering::Acquire) == self.stretches.len()
    }

    /// Lets the idle threads sieve too. The caller may run other chunks meanwhile, so it must hold no lock.
    pub(crate) fn call_helpers(&self, base: &BasePrimes, control: &Control) {
        if !self.is_finished() {
            let threads = 0..rayon::current_num_threads();
            threads.into_par_iter().inspect(note_helpers()).for_each(|_| self.help(base, control));
        }
    }

    /// Returns the complete window of a stretch of the terms.
    pub(crate) fn window(
        &self,
        terms: Terms,
        base: &BasePrimes,
        control: &Control,
    ) -> Result<PrimeWindow, Cancelled> {
        assert!(self.terms.contains(terms), "a window lies within its layer");
        if !self.is_finished() {
            self.help(base, control);
            control.check()?;
            drop(self.sieving.write());
            assert!(self.is_finished(), "a thread finishes the stretches that it takes");
        }
        Ok(base.with(NEAR_END, |primes| {
            PrimeWindow::from_bytes(terms, |wheel| self.bytes_of(wheel), primes, true)
        }))
    }

    /// Sieves until no stretch is left, or the task is cancelled. It never forks, so others can wait for it.
    #[expect(clippy::cast_possible_truncation, reason = "truncation keeps the place within a segment")]
    fn help(&self, base: &BasePrimes, control: &Control) {
        // The list grows once, before threads share it.
        base.with(self.terms.last().isqrt().min(BasePrimes::MAX), |_| ());
        let _sieving = self.sieving.read();
        let mut buckets = vec![Vec::new(); self.segments.len()];
        let mut taken = 0;
        while control.check().is_ok()
            && let Some(numbers) = self.stretches.get(self.taken.fetch_add(1, Ordering::Relaxed))
        {
            taken += 1;
            let collect = |multiples: &[u64]| {
                for multiple in multiples {
                    let segment = (multiple >> 8) as usize / SEGMENT_BYTES;
                    let bucket = &mut buckets[segment];
                    bucket.push(*multiple as u32);
                    if bucket.len() == BUCKET_MULTIPLES {
                        self.clear(segment, bucket);
                    }
                }
            };
            base.within(numbers.clone(), |primes| self.wheel.for_each_multiple(primes, collect));
        }
        for (segment, bucket) in buckets.iter_mut().enumerate() {
            self.clear(segment, bucket);
        }
        self.finished.fetch_add(taken, Ordering::Release);
    }

    fn clear(&self, segment: usize, bucket: &mut Vec<u32>) {
        let bytes = &mut self.segment(segment)[..SEGMENT_BYTES];
        for multiple in bucket.drain(..) {
            bytes[(multiple >> 8) as usize % SEGMENT_BYTES] &= !multiple.to_le_bytes()[0];
        }
    }

    fn segment(&self, index: usize) -> MutexGuard<'_, Vec<u8>> {
        let mut bytes = self.segments[index].lock().unwrap_or_else(PoisonError::into_inner);
        bytes.resize(SEGMENT_BYTES, u8::MAX);
        bytes
    }

    fn bytes_of(&self, window: &Wheel) -> Vec<u8> {
        let mut bytes = window.new_bytes();
        while bytes.len() < window.bytes() {
            let next = self.wheel.byte_of(window) + bytes.len();
            let rest = &self.segment(next / SEGMENT_BYTES)[next % SEGMENT_BYTES..];
            bytes.extend_from_slice(&rest[..rest.len().min(window.bytes() - bytes.len())]);
        }
        bytes
    }
}
