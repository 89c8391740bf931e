//! Defines the rounds of long products, whose transforms work in workgroup memory.

use rug::{Integer, integer::Order};

use super::traits::{KernelRounds, KernelWork};
use crate::{
    GpuEngine,
    fault::GpuError,
    screening::{operands::OperandStream, size::CardSize},
};

/// The words of a factor on a card. GMP multiplies two in about 30 ms.
const FACTOR_WORDS: usize = 1 << 17;
/// The words of a factor that fill the shortest transform of two passes.
const SOFTWARE_FACTOR_WORDS: usize = 1 << 11;
/// Result `i` is the sum of the product's words whose index is `i` modulo this number.
const RESULTS: usize = 256;

#[derive(Debug)]
pub(super) struct LongProductRounds {
    factor_words: usize,
}

impl LongProductRounds {
    pub(super) fn new(size: CardSize) -> Self {
        Self { factor_words: if size == CardSize::Software { SOFTWARE_FACTOR_WORDS } else { FACTOR_WORDS } }
    }

    fn factors(&self, random: &mut OperandStream) -> [Vec<u64>; 2] {
        std::array::from_fn(|_| random.words(self.factor_words))
    }
}

fn column_sums(product: &[u64]) -> Vec<u64> {
    let mut sums = vec![0_u64; RESULTS];
    for (index, word) in product.iter().enumerate() {
        sums[index % RESULTS] = sums[index % RESULTS].wrapping_add(*word);
    }
    sums
}

impl KernelRounds for LongProductRounds {
    fn work(&self) -> KernelWork {
        KernelWork {
            name: "long-product",
            operations: 2 * self.factor_words,
            operation: "words of products",
            lanes: 0,
            results: RESULTS,
        }
    }

    fn obstacle(&self, engine: &GpuEngine) -> Option<&'static str> {
        let fits = engine.product_words_max().is_some_and(|words| words >= 2 * self.factor_words);
        (!fits).then_some("the card's limits are too low for the kernels")
    }

    fn reference(&self, random: &mut OperandStream) -> Option<Vec<u64>> {
        let [a, b] = self.factors(random).map(|words| Integer::from_digits(&words, Order::Lsf));
        Some(column_sums(&(a * b).to_digits(Order::Lsf)))
    }

    fn run(&self, engine: &GpuEngine, random: &mut OperandStream) -> Result<Vec<u64>, GpuError> {
        let [a, b] = self.factors(random);
        let out_of_memory = || GpuError::OutOfMemory { device: engine.device_name().to_owned() };
        let product = engine.long_product(&a, &b)?.ok_or_else(out_of_memory)?;
        Ok(column_sums(&product))
    }
}
