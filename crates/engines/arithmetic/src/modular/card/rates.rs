//! Remembers how long a card takes for a step of each kind of batch, and says whether the cores end a batch sooner.
//!
//! A step of a few chains takes a card as long as a step of hundreds. So each rate holds only for batches of about one size.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use super::chain::ChainClass;

/// A card that has had no such batch for this long is timed again, since a game may have slowed it.
const FRESH_FOR: Duration = Duration::from_mins(5);
/// A batch that takes the cores this long waits until the card is open and timed.
const WAITING_S_MIN: f64 = 4.0;
/// Shorter batches begin on the cores. The card is timed once they have taken this long together.
const TIMING_S_MIN: f64 = 1.0;

/// What decides where a batch runs.
#[derive(Debug, Clone, Copy)]
pub(super) struct BatchFacts {
    pub(super) class: ChainClass,
    pub(super) chains: u32,
    /// The remaining squarings of all chains, and of the longest.
    pub(super) steps_sum: f64,
    pub(super) steps_max: f64,
    /// The time of one squaring on one core.
    pub(super) core_step_s: f64,
    pub(super) cores: u32,
}

impl BatchFacts {
    fn key(&self) -> (ChainClass, u32) {
        (self.class, self.chains.ilog2())
    }

    fn cores_s(&self) -> f64 {
        self.core_step_s * self.steps_max.max(self.steps_sum / f64::from(self.cores))
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum BatchPlace {
    Card,
    Cores,
    /// The batch waits while the card is timed.
    AfterTiming,
    /// The cores take the batch, and the card is timed with a copy of it.
    CoresWhileTiming,
}

#[derive(Debug, Clone, Copy)]
struct CardRate {
    chains: u32,
    /// The time of one squaring of all chains. It is infinite if the card cannot compute them.
    step_s: f64,
    measured_at: Instant,
}

#[derive(Debug, Default)]
pub(super) struct BatchRates {
    /// By class, and by the logarithm of the number of chains.
    rates: BTreeMap<(ChainClass, u32), CardRate>,
    /// The time of the batches that the cores have taken since the card was last timed.
    untimed_s: f64,
}

impl BatchRates {
    pub(super) fn record(&mut self, class: ChainClass, chains: u32, step_s: f64, now: Instant) {
        self.rates.insert((class, chains.ilog2()), CardRate { chains, step_s, measured_at: now });
    }

    pub(super) fn place(&mut self, batch: &BatchFacts, now: Instant) -> BatchPlace {
        let is_fresh = |rate: &&CardRate| now.saturating_duration_since(rate.measured_at) < FRESH_FOR;
        let cores_s = batch.cores_s();
        // A card's time grows at most in proportion to the number of chains, and does not grow if there are fewer.
        let is_sooner = |rate: &CardRate| {
            rate.step_s * (f64::from(batch.chains) / f64::from(rate.chains)).max(1.0) * batch.steps_max
                < cores_s
        };
        if let Some(rate) = self.rates.get(&batch.key()).filter(is_fresh) {
            return if is_sooner(rate) { BatchPlace::Card } else { BatchPlace::Cores };
        }
        let of_class = self.rates.range((batch.class, 0)..=(batch.class, u32::MAX)).map(|(_, rate)| rate);
        if of_class.filter(is_fresh).any(is_sooner) {
            return BatchPlace::Card;
        }
        if cores_s >= WAITING_S_MIN {
            return BatchPlace::AfterTiming;
        }
        self.untimed_s += cores_s;
        if self.untimed_s < TIMING_S_MIN {
            return BatchPlace::Cores;
        }
        self.untimed_s = 0.0;
        BatchPlace::CoresWhileTiming
    }
}

#[cfg(test)]
mod tests {
    use rug::Integer;

    use super::{super::chain::CardChain, *};
    use crate::{control::Control, modular::Power};

    /// Returns a batch of chains that take one of 16 cores a second each.
    fn batch(chains: u32) -> BatchFacts {
        let modulus = (Integer::from(1) << 25_000) + 1;
        let power = Power { base: 3.into(), exponent: Integer::from(1) << 24_999, modulus };
        BatchFacts {
            class: CardChain::new(power, 1, &Control::default()).class(),
            chains,
            steps_sum: 25_000.0 * f64::from(chains),
            steps_max: 25_000.0,
            core_step_s: 40e-6,
            cores: 16,
        }
    }

    #[test]
    fn a_card_gets_only_the_batches_that_it_ends_sooner() {
        let now = Instant::now();
        let mut rates = BatchRates::default();
        rates.record(batch(1).class, 1, 50e-6, now);
        rates.record(batch(1).class, 64, 60e-6, now);
        let places = [1, 32, 64, 100, 1024].map(|chains| rates.place(&batch(chains), now));
        assert_eq!(places[0], BatchPlace::Cores);
        assert_eq!(places[1..], [BatchPlace::Card; 4]);

        rates.record(batch(1).class, 64, 200e-6, now);
        assert_eq!(rates.place(&batch(100), now), BatchPlace::Cores);
        assert_eq!(rates.place(&batch(100), now + FRESH_FOR), BatchPlace::AfterTiming);
    }

    #[test]
    fn short_batches_wait_for_no_card_and_time_it_once_they_add_up() {
        let mut rates = BatchRates::default();
        let short = BatchFacts { core_step_s: 16e-6, ..batch(1) };
        let places = [(); 4].map(|()| rates.place(&short, Instant::now()));
        assert_eq!(
            places,
            [BatchPlace::Cores, BatchPlace::Cores, BatchPlace::CoresWhileTiming, BatchPlace::Cores]
        );
    }
}
