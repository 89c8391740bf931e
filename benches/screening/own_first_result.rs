//! Applies gpu-burn's rule to a faulty unit: it repeats a computation, and compares each result with its own first one.
//!
//! The unit has the same fault and seed as in the screening. It runs only the tests that were wrong there, in a round
//! that was wrong if the report names one, and for as long as the whole screening was asked to run. Floats may differ by
//! 0.001, as in gpu-burn's `compare.cu` for `f32`. A core's accumulators have random exponents, so they are first scaled
//! to between 1 and 2. Integers must be equal, and a changed infinity or NaN counts as a difference.
//!
//! What a tolerance hides depends on the size of the numbers. So a second count has none, which is the most that any
//! comparison with a unit's own result can see.
//!
//! The rule runs in a child process, which has the screening's cards and preloaded faults.

use std::{
    error::Error,
    process::Command,
    time::{Duration, Instant},
};

use gpu::{
    GpuAdapter,
    screening::{CardScreeningOptions, CardTester},
};
use job::drill::Misbehaviour;
use quorate_benches::executable::run;
use screening::{CoreTester, RoundSeed, TestShape, UnitTester};
use serde::{Deserialize, Serialize};
use wire::unit::Unit;

use crate::machine::{CARD_MEMORY_PERCENT, PrintedUnit};

/// Holds the child's trial, as JSON.
pub(crate) const TRIAL_VARIABLE: &str = "OWN_RESULT_TRIAL";
const TOLERANCE: f64 = 0.001;

#[derive(Serialize, Deserialize)]
pub(crate) struct OwnResultTrial {
    unit: Unit,
    seed: u32,
    drill: Option<String>,
    /// Names of tests, each with the number of its round.
    rounds: Vec<(String, u64)>,
    duration: Duration,
}

/// The largest difference between a unit's first result and a later one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) enum OwnResultVerdict {
    Equal,
    WithinTolerance,
    BeyondTolerance,
}

impl OwnResultTrial {
    /// If the screening found nothing, the trial has all tests.
    pub(crate) fn after(unit: &PrintedUnit, seed: u32, drill: Option<String>, duration: Duration) -> Self {
        let tests = unit.tested.iter().filter(|test| test.wrong_rounds > 0 || unit.wrong_rounds == 0);
        let rounds = tests.map(|test| {
            let finding = unit.findings.iter().find(|finding| finding.test == test.test);
            (test.test.clone(), finding.and_then(|finding| finding.round).unwrap_or(0))
        });
        Self { unit: unit.unit, seed, drill, rounds: rounds.collect(), duration }
    }

    /// `child` starts this benchmark.
    pub(crate) fn run_in(&self, child: &mut Command) -> Result<OwnResultVerdict, Box<dyn Error>> {
        Ok(serde_json::from_slice(&run(child.env(TRIAL_VARIABLE, serde_json::to_string(self)?))?)?)
    }

    fn tester(&self) -> Result<Box<dyn UnitTester>, Box<dyn Error>> {
        let drill = self.drill.as_deref().map(str::parse::<Misbehaviour>).transpose()?;
        let planted = drill.and_then(|drill| drill.behaviour.planted());
        if let Unit::Core(core) = self.unit {
            screening::machine::cores::pin_to(core)?;
            return Ok(Box::new(CoreTester::new(planted)));
        }
        let adapter = GpuAdapter::all().into_iter().find(|adapter| adapter.unit() == self.unit);
        let options = CardScreeningOptions { memory_percent: CARD_MEMORY_PERCENT, planted };
        Ok(Box::new(CardTester::open(&adapter.ok_or("the card is missing")?, options)?))
    }

    fn verdict(&self) -> Result<OwnResultVerdict, Box<dyn Error>> {
        let mut tester = self.tester()?;
        let mut firsts = Vec::new();
        for (name, number) in &self.rounds {
            let test = tester
                .tests()
                .iter()
                .position(|test| test.shape().name == name)
                .ok_or("a test is missing")?;
            let round = RoundSeed { seed: self.seed, number: *number };
            let mut first = Vec::new();
            tester.run(test, round, &mut first)?;
            firsts.push((test, round, first));
        }
        let started = Instant::now();
        let mut verdict = OwnResultVerdict::Equal;
        let mut words = Vec::new();
        while verdict < OwnResultVerdict::BeyondTolerance && started.elapsed() < self.duration {
            for (test, round, first) in &firsts {
                tester.run(*test, *round, &mut words)?;
                verdict = verdict.max(self.compare(tester.tests()[*test].shape(), first, &words));
            }
        }
        Ok(verdict)
    }

    fn compare(&self, shape: &TestShape, first: &[u64], later: &[u64]) -> OwnResultVerdict {
        if first == later {
            return OwnResultVerdict::Equal;
        }
        let Some(width) = shape.float_bits else { return OwnResultVerdict::BeyondTolerance };
        let is_core = matches!(self.unit, Unit::Core(_));
        // The second half of a core's words are integer sums, which gpu-burn does not have.
        let floats = if is_core { first.len() / 2 } else { first.len() };
        let is_near = |index: usize| {
            let expected = float(width, first[index]);
            let scale = if is_core { expected.abs().log2().floor().exp2() } else { 1.0 };
            first[index] == later[index] || (expected - float(width, later[index])).abs() <= TOLERANCE * scale
        };
        if (0..floats).all(is_near) {
            OwnResultVerdict::WithinTolerance
        } else {
            OwnResultVerdict::BeyondTolerance
        }
    }
}

/// Runs in the child, and prints the verdict.
pub(crate) fn answer(trial: &str) -> Result<(), Box<dyn Error>> {
    println!("{}", serde_json::to_string(&serde_json::from_str::<OwnResultTrial>(trial)?.verdict()?)?);
    Ok(())
}

#[expect(clippy::cast_possible_truncation, reason = "the bits of a float fit its width")]
fn float(width: u32, bits: u64) -> f64 {
    match width {
        64 => f64::from_bits(bits),
        32 => f32::from_bits(bits as u32).into(),
        // The fields of an `f16` go into those of an `f64`, whose exponent has a bias of 1023 and not 15.
        _ => f64::from_bits((bits & 0x8000) << 48 | (bits & 0x7fff) << 42) * 2_f64.powi(1023 - 15),
    }
}
