//! Times the beginning of each long power of a sampled task, and skips the rest.

use std::{
    sync::{Mutex, PoisonError},
    time::{Duration, Instant},
};

use arithmetic::{
    control::{Cancelled, Control},
    modular::{LongModulus, Power, PowerEngine},
};
use rug::Integer;

/// The squarings of a power are timed for this long.
const TIMED: Duration = Duration::from_millis(10);
/// A power is computed if it takes less than this, or if its modulus and exponent have at most [`QUICK_BITS_MAX`] bits.
const SKIPPED_MIN: Duration = Duration::from_millis(50);
const QUICK_BITS_MAX: u32 = 4096;

/// A skipped power has a made-up value, so the outcome of the sample may be wrong.
#[derive(Debug, Default)]
pub(super) struct TimedPowers {
    skipped: Mutex<Duration>,
}

impl TimedPowers {
    /// Returns the time that the skipped powers would have taken.
    pub(super) fn skipped(&self) -> Duration {
        *self.skipped.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl PowerEngine for TimedPowers {
    fn residues(&self, power: &Power, pieces: u32, control: &Control) -> Result<Vec<Integer>, Cancelled> {
        let steps = power.exponent.significant_bits();
        if steps.max(power.modulus.significant_bits()) > QUICK_BITS_MAX {
            let duration = squaring_time(&power.modulus, control).saturating_mul(steps);
            if duration >= SKIPPED_MIN {
                *self.skipped.lock().unwrap_or_else(PoisonError::into_inner) += duration;
                return Ok(vec![ordinary_residue(&power.modulus); pieces as usize]);
            }
        }
        power.residues_on_cpu(pieces, control)
    }
}

/// Returns a residue that is about as long as the modulus, and that no search is likely to look for.
fn ordinary_residue(modulus: &Integer) -> Integer {
    (Integer::from(modulus / 1_000_003_u32) + 2_u32) % modulus
}

/// Returns the least time of one squaring, which other processes have disturbed least.
fn squaring_time(number: &Integer, control: &Control) -> Duration {
    let modulus = LongModulus::new(number, control);
    let mut residue = modulus.residue(&ordinary_residue(number));
    let began = Instant::now();
    let mut least = Duration::MAX;
    for squarings in 0.. {
        let before = Instant::now();
        residue = modulus.square(&residue);
        least = least.min(before.elapsed());
        // The first one builds the tables of its transform.
        if squarings > 0 && began.elapsed() >= TIMED {
            break;
        }
    }
    least
}
