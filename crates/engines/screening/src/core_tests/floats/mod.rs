//! Tests fused multiply-adds at nearly their peak rate, so that the last bit of every result counts.
//!
//! # The round
//! Each lane has twelve accumulators, in three rows and four columns. A step adds the product of its row's *factor* and
//! its column's *increment* to each. A pass runs through a table of increments, and each pass has new factors, so no
//! product occurs twice. After every few steps the accumulators' bits are added to integer sums. The words are the
//! accumulators, and then the sums.
//!
//! # Why no error is lost
//! An ordinary sum of floats loses a wrong last bit as soon as its exponent grows. Here **every accumulator stays in
//! one binade**, where all floats are multiples of the same unit u. A multiply-add then adds its product, rounded to a
//! multiple of u, and that amount does not depend on the accumulator. So an error of `2^k u` is carried to the end
//! unchanged, and bit k is the lowest in which the words differ, in that lane alone.
//!
//! - Only a product that lies exactly between two multiples is rounded by the accumulator's last bit. That happens
//!   about once in millions of steps in `f32`, and hides an error only if no sum has taken it yet.
//! - Two errors in one accumulator can be opposite. But the sums weight each error by the number of additions that
//!   follow it, so both are lost only if they also fall between the same two additions.
//! - The number of steps is odd, so a bit that flips in every step leaves an odd multiple of its value.
//! - Another rounding mode moves about every second result, always in the same direction.
//!
//! # Why the accumulators stay there
//! Take all numbers relative to a power of two, which is random for each row and column. An accumulator starts with a
//! magnitude between 11/8 and 13/8, and a factor has one between 1 and 2. The increments are the differences of random
//! positions between -1/8 and 1/8, on a path that starts and ends at 0. So an accumulator is within 1/4 of its start,
//! apart from rounding errors, which total less than 1/256. Yet a product is typically an eighth of its accumulator, so
//! nearly the whole upper half of its bits reaches the result. The lower half counts only through rounding.
//!
//! Subnormal numbers, infinities and cancellation do not occur, and are not tested.

mod kernels;
mod operands;
mod soft;

use job::drill::PlantedSite;

use self::{
    kernels::{FMA_WIDTHS, FmaKernel, FmaWidth},
    operands::{CHAINS, FMA_COLUMNS, FmaOperands, FmaState, PASSES, STEPS_PER_PASS, STEPS_PER_SUM},
    soft::FloatFormat,
};
use super::{
    core_test::{CoreTest, PreparedRound, TestOffer, plain_shape, untested},
    injector::FaultInjector,
    random::RandomWords,
};
use crate::traits::{RoundSeed, ScreeningTest, TestShape};

#[derive(Debug)]
struct FmaTest {
    shape: TestShape,
    width: FmaWidth,
    kernel: FmaKernel,
}

/// Offers a test for each format and vector width.
pub(super) fn offers() -> impl Iterator<Item = TestOffer> {
    FMA_WIDTHS.into_iter().map(|width| -> TestOffer {
        let kernel = width.kernel().map_err(|reason| untested(width.name, reason))?;
        let shape = TestShape {
            lanes: u32::try_from(width.lanes).expect("a vector has few lanes"),
            float_bits: Some(width.format.bits()),
            ..plain_shape(width.name, PASSES * STEPS_PER_PASS * CHAINS * width.lanes, "multiply-adds")
        };
        Ok(Box::new(FmaTest { shape, width, kernel }))
    })
}

impl FmaTest {
    fn operands(&self, round: RoundSeed) -> FmaOperands {
        let FmaWidth { name, format, lanes } = self.width;
        FmaOperands::draw(format, lanes, &mut RandomWords::for_round(name, round))
    }
}

impl ScreeningTest for FmaTest {
    fn shape(&self) -> &TestShape {
        &self.shape
    }

    fn reference(&self, round: RoundSeed) -> Option<Vec<u64>> {
        let FmaWidth { format, lanes, .. } = self.width;
        let operands = self.operands(round);
        let mut words = vec![0; 2 * CHAINS * lanes];
        for lane in 0..lanes {
            let results = match format {
                FloatFormat::Single => reference_lane::<false>(&operands, lane),
                FloatFormat::Double => reference_lane::<true>(&operands, lane),
            };
            for (index, result) in results.as_flattened().iter().enumerate() {
                words[index * lanes + lane] = *result;
            }
        }
        Some(words)
    }
}

/// Returns the accumulators and the sums of one lane. A constant format makes it twice as fast.
fn reference_lane<const IS_DOUBLE: bool>(operands: &FmaOperands, lane: usize) -> [[u64; CHAINS]; 2] {
    let format = if IS_DOUBLE { FloatFormat::Double } else { FloatFormat::Single };
    let mut accumulators = operands.starts.map(|vector| vector.lane(format, lane));
    let mut sums = [0_u64; CHAINS];
    for factors in &operands.factors {
        let factors = factors.map(|vector| vector.lane(format, lane));
        for steps in operands.increments.chunks(STEPS_PER_SUM) {
            for increments in steps {
                for (chain, accumulator) in accumulators.iter_mut().enumerate() {
                    let increment = increments[chain % FMA_COLUMNS].lane(format, lane);
                    *accumulator = format.multiply_add(factors[chain / FMA_COLUMNS], increment, *accumulator);
                }
            }
            for (sum, accumulator) in sums.iter_mut().zip(accumulators) {
                *sum = sum.wrapping_add(accumulator) & format.mask();
            }
        }
    }
    [accumulators, sums]
}

impl CoreTest for FmaTest {
    fn site(&self) -> PlantedSite {
        PlantedSite::Floats
    }

    fn prepare(&self, round: RoundSeed) -> PreparedRound {
        let operands = self.operands(round);
        let Self { width, kernel, .. } = *self;
        Box::new(move |injector, words| {
            let state = match injector {
                None => kernel.run(&operands),
                Some(injector) => run_with_fault(kernel, width, &operands, injector),
            };
            for vector in state.accumulators.iter().chain(&state.sums) {
                words.extend((0..width.lanes).map(|lane| vector.lane(width.format, lane)));
            }
        })
    }
}

fn run_with_fault(
    kernel: FmaKernel,
    width: FmaWidth,
    operands: &FmaOperands,
    injector: &mut FaultInjector,
) -> FmaState {
    let FmaWidth { format, lanes, .. } = width;
    let lane = injector.lane(lanes);
    kernel.run_in_steps(operands, &mut |accumulators, factors, increments| {
        for (chain, accumulator) in accumulators.iter_mut().enumerate() {
            let factor = factors[chain / FMA_COLUMNS].lane(format, lane);
            let increment = increments[chain % FMA_COLUMNS].lane(format, lane);
            let bits = injector.flipped_bits(format.bits(), factor.rotate_left(32) ^ increment, lanes as u64);
            if bits != 0 {
                accumulator.flip(format, lane, bits);
            }
        }
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The kernels of this CPU, each with operands.
    fn rounds(random: &mut RandomWords) -> Vec<(FmaWidth, FmaKernel, FmaOperands)> {
        let round = |width: FmaWidth| {
            Some((width, width.kernel().ok()?, FmaOperands::draw(width.format, width.lanes, random)))
        };
        FMA_WIDTHS.into_iter().filter_map(round).collect()
    }

    /// Flips the last bit of `flips` random results of one accumulator, in each lane of each trial. Returns how many
    /// lanes kept their right words, and how many were tried.
    fn unnoticed(flips: usize, trials: usize) -> (usize, usize) {
        let mut random = RandomWords::new(1);
        let mut missed = 0;
        let mut tried = 0;
        for (FmaWidth { format, lanes, .. }, kernel, operands) in rounds(&mut random) {
            let words = |state: &FmaState, lane| {
                [state.accumulators, state.sums]
                    .map(|vectors| vectors.map(|vector| vector.lane(format, lane)))
            };
            let right = kernel.run(&operands);
            for _ in 0..trials {
                let chain = random.below(CHAINS);
                let mut strikes: Vec<_> = (0..flips * lanes)
                    .map(|index| (random.below(PASSES * STEPS_PER_PASS), index % lanes))
                    .collect();
                strikes.sort_unstable();
                let mut strikes = strikes.into_iter().peekable();
                let mut step = 0;
                let found = kernel.run_in_steps(&operands, &mut |accumulators, _, _| {
                    while let Some((_, lane)) = strikes.next_if(|strike| strike.0 == step) {
                        accumulators[chain].flip(format, lane, 1);
                    }
                    step += 1;
                });
                missed += (0..lanes).filter(|lane| words(&found, *lane) == words(&right, *lane)).count();
                tried += lanes;
            }
        }
        (missed, tried)
    }

    #[test]
    fn a_single_flipped_last_bit_changes_the_words_of_its_lane() {
        assert_eq!(unnoticed(1, 100).0, 0);
    }

    /// Two of the 1,085 intervals between additions coincide, and half of such flips are opposite.
    #[test]
    fn two_flips_in_one_accumulator_cancel_about_once_in_two_thousand_times() {
        let (missed, tried) = unnoticed(2, 100);
        assert!(missed <= tried / 200, "{missed} of {tried}");
    }

    #[test]
    #[ignore = "long: half a minute"]
    fn hardly_any_of_many_single_flips_is_lost() {
        let (missed, tried) = unnoticed(1, 10_000);
        println!("{missed} of {tried} single flips were lost");
        assert!(missed <= tried / 50_000);
    }

    #[test]
    fn every_accumulator_keeps_its_sign_and_exponent() {
        for (FmaWidth { name, format, lanes }, kernel, operands) in rounds(&mut RandomWords::new(2)) {
            kernel.run_in_steps(&operands, &mut |accumulators, _, _| {
                for (accumulator, start) in accumulators.iter().zip(&operands.starts) {
                    let changed = |lane| accumulator.lane(format, lane) ^ start.lane(format, lane);
                    assert!((0..lanes).all(|lane| changed(lane) >> format.fraction_bits() == 0), "{name}");
                }
            });
        }
    }
}
