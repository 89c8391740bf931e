//! Runs the tests of a core on the calling thread.

use std::{hint::black_box, sync::Arc};

use job::{drill::PlantedFault, screening::UntestedPart};

use super::{
    copies,
    core_test::{CoreTest, PreparedRound, untested},
    floats, hashes, ifma,
    injector::FaultInjector,
    products,
};
use crate::traits::{RoundSeed, ScreeningTest, UnitTester, UnitTrouble};

/// What a pass says nothing about, on any CPU.
const BEYOND_ALL_TESTS: &str = "subnormals, division, AES, AMX, RAM";

/// Tests the core on which its caller runs.
pub struct CoreTester {
    tests: Vec<Arc<dyn ScreeningTest>>,
    /// In the order of `tests`.
    runners: Vec<CoreTestRunner>,
    untested: Vec<UntestedPart>,
    injector: Option<FaultInjector>,
}

struct CoreTestRunner {
    test: Arc<dyn CoreTest>,
    last: Option<(RoundSeed, PreparedRound)>,
}

impl CoreTester {
    /// Finds the tests that this CPU can run. `planted` strikes this tester's rounds, whichever unit it names.
    #[must_use]
    pub fn new(planted: Option<PlantedFault>) -> Self {
        let mut tester = Self {
            tests: Vec::new(),
            runners: Vec::new(),
            untested: vec![untested(BEYOND_ALL_TESTS, "no test covers them")],
            injector: planted.map(FaultInjector::new),
        };
        let others = [
            products::by_gmp(),
            ifma::offer(),
            products::by_transform(),
            hashes::offer(),
            copies::by_memcpy(),
            copies::by_vectors(),
        ];
        for offer in floats::offers().chain(others) {
            match offer.map(Arc::<dyn CoreTest>::from) {
                Ok(test) => {
                    tester.tests.push(test.clone());
                    tester.runners.push(CoreTestRunner { test, last: None });
                }
                Err(part) => tester.untested.push(part),
            }
        }
        tester
    }
}

impl UnitTester for CoreTester {
    fn tests(&self) -> &[Arc<dyn ScreeningTest>] {
        &self.tests
    }

    fn untested(&self) -> Vec<UntestedPart> {
        self.untested.clone()
    }

    fn run(&mut self, test: usize, round: RoundSeed, words: &mut Vec<u64>) -> Result<(), UnitTrouble> {
        let Some(CoreTestRunner { test, last }) = self.runners.get_mut(test) else {
            return Err(UnitTrouble(format!("a core has no test with the index {test}")));
        };
        last.take_if(|(prepared, _)| *prepared != round);
        let (_, prepared) = last.get_or_insert_with(|| (round, test.prepare(round)));
        let injector = self.injector.as_mut().filter(|injector| injector.site() == test.site());
        let injector = injector.and_then(|injector| injector.for_round(test.shape().operations));
        words.clear();
        // The compiler must assume that the operands have changed, so it cannot reuse a result.
        black_box(prepared)(injector, words);
        Ok(())
    }
}
