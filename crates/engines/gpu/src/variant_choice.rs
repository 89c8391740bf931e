//! Orders the variants of an adapter by their measured speed.
//!
//! An adapter that offers 64-bit integers may only emulate them, so either variant can be the faster one. Both
//! run `digit_extraction` with narrow and with wide moduli, which are the 32-bit and the 64-bit modular products
//! that all kernels spend their time in. The sums are discarded: the known-answer tests follow the choice.

use std::time::{Duration, Instant};

use job::hex_digits::{DigitSeries, HexTerms, SeriesComponent};

use super::{
    GpuEngine, GpuError,
    digit_extraction::{sum_in_one_dispatch, terms_max},
    shader::Variant,
};

/// The first terms of the two samples. Their moduli begin at 2^28 and 2^38.
const FIRST_TERMS: [u64; 2] = [1 << 27, 1 << 37];
/// The size of the first dispatch of a sample.
const TERMS_MIN: u32 = 1 << 12;
/// The size of the largest dispatch. The moduli of the first sample stay below 2^32.
const TERMS_MAX: u32 = 1 << 28;
/// A dispatch grows until it takes this long, so that the cost of launching it is negligible.
const DISPATCH_TIME_MIN: Duration = Duration::from_millis(15);
/// The best of this many dispatches counts. The variants take turns, because a card's clock rises under load.
const ROUNDS: usize = 3;
/// The factor by which 64-bit integers must be faster. A smaller gain may be noise, and the base variant asks
/// less of the driver.
const GAIN_MIN: f64 = 1.05;

/// Sorts `engines` from the fastest to the slowest. An engine that fails is out of service, and comes last.
///
/// # Errors
/// Returns [`GpuError::Stalled`], since dropping that engine would hang too, and [`GpuError::OutOfMemory`], which says
/// nothing about a variant.
pub(super) fn fastest_first(engines: Vec<GpuEngine>) -> Result<Vec<GpuEngine>, GpuError> {
    if engines.len() < 2 {
        return Ok(engines);
    }
    let mut timed: Vec<_> =
        engines.into_iter().map(|engine| (engine, FIRST_TERMS.map(SampleTimer::new))).collect();
    for _ in 0..ROUNDS {
        for (engine, timers) in &mut timed {
            for timer in timers {
                match timer.run(engine).map_err(|error| engine.device.fail(error)) {
                    Err(error @ (GpuError::Stalled { .. } | GpuError::OutOfMemory { .. })) => {
                        return Err(error);
                    }
                    Err(_) => timer.term_time_s = f64::INFINITY,
                    Ok(()) => {}
                }
            }
        }
    }
    let cost_of = |(engine, timers): &(GpuEngine, [SampleTimer; 2])| {
        cost(engine.variant(), timers.each_ref().map(|timer| timer.term_time_s))
    };
    timed.sort_by(|one, other| cost_of(one).total_cmp(&cost_of(other)));
    Ok(timed.into_iter().map(|(engine, _)| engine).collect())
}

/// Returns the geometric mean of a variant's times, with a handicap for 64-bit integers.
fn cost(variant: Variant, [narrow_s, wide_s]: [f64; 2]) -> f64 {
    let handicap = match variant {
        Variant::Base => 1.0,
        Variant::Native => GAIN_MIN,
    };
    handicap * (narrow_s * wide_s).sqrt()
}

/// Times one sample on one engine.
struct SampleTimer {
    first_term: u64,
    terms: u32,
    /// The shortest time per term so far.
    term_time_s: f64,
}

impl SampleTimer {
    fn new(first_term: u64) -> Self {
        Self { first_term, terms: TERMS_MIN, term_time_s: f64::INFINITY }
    }

    /// Runs growing dispatches until one is long enough.
    fn run(&mut self, engine: &GpuEngine) -> Result<(), GpuError> {
        let component =
            SeriesComponent { coefficient: 1, exponent: 0, step: 2, start: 1, power: 1, alternates: true };
        let task = HexTerms {
            series: DigitSeries { bits_per_term: 1, components: vec![component] },
            after: 2 * self.first_term,
            first_term: self.first_term,
            end_term: self.first_term + u64::from(TERMS_MAX),
            fraction_bits: 128,
        };
        if self.term_time_s.is_infinite() {
            // The first dispatch compiles the kernel, and is not timed.
            sum_in_one_dispatch(engine, &task, &component, 1)?;
        }
        loop {
            let start = Instant::now();
            sum_in_one_dispatch(engine, &task, &component, self.terms)?;
            let elapsed = start.elapsed();
            self.term_time_s = self.term_time_s.min(elapsed.as_secs_f64() / f64::from(self.terms));
            if elapsed >= DISPATCH_TIME_MIN || 2 * self.terms > TERMS_MAX.min(terms_max(&engine.device)) {
                return Ok(());
            }
            self.terms *= 2;
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::GpuAdapter;

    #[test]
    fn the_faster_variant_wins_and_the_base_variant_wins_a_close_race() {
        let native_wins = |times| cost(Variant::Native, times) < cost(Variant::Base, [1.0, 4.0]);
        assert!(native_wins([0.7, 3.0]));
        assert!(native_wins([1.1, 2.0]));
        assert!(!native_wins([1.2, 5.0]));
        assert!(!native_wins([0.98, 3.9]));
    }

    #[test]
    #[ignore = "ci: needs an adapter"]
    fn an_engine_that_fails_while_it_is_timed_comes_last_and_the_other_stays_in_service() {
        for adapter in GpuAdapter::all().iter().filter(|adapter| adapter.variants().len() > 1) {
            for lost in Variant::ALL {
                let engines =
                    Variant::ALL.map(|variant| GpuEngine::untested(adapter, variant).expect("opens"));
                engines.iter().filter(|engine| engine.variant() == lost).for_each(GpuEngine::destroy);
                let sorted = fastest_first(engines.into()).expect("compiles");
                assert_eq!(sorted.iter().map(GpuEngine::in_service).collect::<Vec<_>>(), [true, false]);
                assert_eq!(sorted[1].variant(), lost);
            }
        }
    }
}
