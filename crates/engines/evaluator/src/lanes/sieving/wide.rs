//! Sieves the arguments of a wide call from 2^64 on. No sieve reaches their square roots, so a window only rules out the
//! multiples of small primes. It tests a survivor when a call first asks for it, and keeps the answer for all calls.

use expression::Function;

use super::{BlockSieves, PartCall, SieveQuestion};
use crate::{lanes::code::ScalarStep, routine::Progression, sieve::BasePrimes, words};

const WINDOW_POINTS_MAX: u32 = 1 << 18;
/// A window reaches this many points beyond its run, for `n + 2` and the neighbouring primes.
const MARGIN_POINTS: u32 = 1 << 10;
/// Fewer tests do not pay for the margins.
const TESTS_MIN: u64 = 1 << 9;
/// A call must be asked at one in this many points, to pay for crossing out all of them.
const POINTS_PER_TEST_MAX: u64 = 8;
/// A prime costs this many times as much if the step needs an inverse.
const INVERSE_COST: u64 = 8;
/// The values of a window are no smaller, so that none is a sieving prime.
const VALUE_MIN: i128 = 1 << 32;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Primality {
    Composite,
    Untested,
    Prime,
}

pub(super) struct WideWindow {
    values: Progression,
    known: Vec<Primality>,
}

impl WideWindow {
    /// Returns a window for the rest of the call's run, if that pays.
    fn for_call(call: &PartCall<'_>, tests: u64, base: &BasePrimes) -> Option<Self> {
        let offsets = &call.part.offsets;
        let points =
            (call.part.run.length - offsets.start).min(WINDOW_POINTS_MAX).max(offsets.end - offsets.start);
        let tests = tests * call.demand.asked * u64::from(points) / call.demand.points;
        (tests >= TESTS_MIN && tests * POINTS_PER_TEST_MAX >= u64::from(points)).then_some(())?;
        let step = call.argument.step;
        let first = call.argument.at(offsets.start)?.checked_sub(step.checked_mul(MARGIN_POINTS.into())?)?;
        let values = Progression { first, step };
        let length = points + 2 * MARGIN_POINTS;
        (step != 0 && first.min(values.at(length - 1)?) >= VALUE_MIN).then_some(())?;
        let mut window = Self { values, known: vec![Primality::Untested; length as usize] };
        let limit = tests.min(points.into()) / if step == 1 { 1 } else { INVERSE_COST };
        window.cross_out(2);
        base.with(limit.min(WINDOW_POINTS_MAX.into()), |primes| {
            for prime in primes {
                window.cross_out((*prime).into());
            }
        });
        Some(window)
    }

    fn cross_out(&mut self, prime: i128) {
        let missing = (prime - self.values.first % prime) % prime;
        let (first, distance) = match self.values.step.rem_euclid(prime) {
            0 if missing == 0 => (0, 1),
            0 => return,
            1 => (missing, prime),
            step => {
                let inverse = words::call(Function::PowMod, &[step, prime - 2, prime]);
                (missing * inverse.expect("the modulus is positive") % prime, prime)
            }
        };
        let [first, distance] =
            [first, distance].map(|value| usize::try_from(value).expect("it is below 2^32"));
        for known in self.known.iter_mut().skip(first).step_by(distance) {
            *known = Primality::Composite;
        }
    }

    /// Returns the index of the part's first argument, if the window has all arguments of the part.
    fn first_index(&self, call: &PartCall<'_>) -> Option<usize> {
        let Progression { first, step } = self.values;
        let distance = call.argument.at(call.part.offsets.start)?.checked_sub(first)?;
        (call.argument.step == step && distance.checked_rem(step)? == 0).then_some(())?;
        let index = usize::try_from(distance / step).ok()?;
        (index.checked_add(call.part.offsets.len())? <= self.known.len()).then_some(index)
    }

    fn value(&self, index: usize) -> Option<i128> {
        self.values.at(u32::try_from(index).ok()?)
    }

    /// Returns `None` if the index lies outside the window, or its value needs a proof.
    #[inline]
    fn is_prime(&mut self, index: usize) -> Option<bool> {
        if *self.known.get(index)? == Primality::Untested {
            let is_prime = words::test_survivor(self.value(index)?)?;
            self.known[index] = if is_prime { Primality::Prime } else { Primality::Composite };
        }
        Some(self.known[index] == Primality::Prime)
    }

    /// The step must be 1. Returns `None` if the window does not tell.
    fn neighbour(&mut self, mut index: usize, is_next: bool) -> Option<i128> {
        (self.value(index)?.cast_unsigned() < words::PROVEN_END).then_some(())?;
        loop {
            index = if is_next { index + 1 } else { index.checked_sub(1)? };
            if self.is_prime(index)? {
                return self.value(index);
            }
        }
    }
}

impl BlockSieves<'_> {
    /// Answers the lanes of a part whose arguments reach 2^64. Returns `None` if it has no window.
    pub(super) fn answer_wide(
        &mut self,
        call: &PartCall<'_>,
        question: SieveQuestion,
        step: &ScalarStep,
    ) -> Option<()> {
        let offsets = &call.part.offsets;
        let highest = call.argument.at(offsets.start)?.max(call.argument.at(offsets.end - 1)?);
        (highest > i128::from(u64::MAX)).then_some(())?;
        let tests = match question {
            SieveQuestion::IsPrime => 1,
            SieveQuestion::Neighbour { .. } if call.argument.step == 1 => super::NEIGHBOUR_TESTS,
            _ => return None,
        };
        if self.wide_windows.iter().flatten().all(|window| window.first_index(call).is_none()) {
            self.wide_windows[call.index] = Some(WideWindow::for_call(call, tests, &self.source.store.base)?);
        }
        let (first_index, window) = self
            .wide_windows
            .iter_mut()
            .flatten()
            .find_map(|window| Some((window.first_index(call)?, window)))?;
        let memory = call.selected.memory;
        let store = call.selected.store(step);
        for (position, lane) in call.part.lanes.clone().enumerate() {
            if !memory.contains(call.unsieved, lane) {
                continue;
            }
            let index = first_index + (call.offset(&self.points, position) - offsets.start) as usize;
            let result = match question {
                SieveQuestion::Neighbour { is_next } => window.neighbour(index, is_next),
                _ => window.is_prime(index).map(i128::from),
            };
            if result.is_some() {
                store(lane, result);
            }
            memory.remove_if(call.unsieved, lane, result.is_some());
        }
        Some(())
    }
}
