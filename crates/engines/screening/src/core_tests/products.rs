//! Tests products of long integers, by GMP and by our transform. A round sums the limbs of several products.

use std::convert::identity;

use arithmetic::product::{self, IsolatedTransform};
use job::drill::PlantedSite;
use rug::{Assign, Integer, integer::Order};

use super::{
    columns::add_rows,
    core_test::{CoreTest, PreparedRound, TestOffer, plain_shape, untested},
    injector::FaultInjector,
    random::RandomWords,
};
use crate::traits::{RoundSeed, ScreeningTest, TestShape};

/// These lengths reach GMP's schoolbook loops with every remainder modulo 4, and several of Toom's methods.
const GMP_FACTOR_WORDS: [usize; 15] = [3, 4, 5, 6, 11, 16, 17, 22, 31, 48, 65, 90, 127, 200, 300];
const TRANSFORM_FACTOR_WORDS: [usize; 3] = [IsolatedTransform::FACTOR_WORDS_MAX; 3];

#[derive(Debug, Clone, Copy)]
enum ProductMethod {
    Gmp,
    Transform,
}

#[derive(Debug)]
struct ProductTest {
    shape: TestShape,
    method: ProductMethod,
    /// The length of both factors of each product.
    factor_words: &'static [usize],
}

#[expect(clippy::unnecessary_wraps, reason = "all tests are offered alike")]
pub(super) fn by_gmp() -> TestOffer {
    Ok(ProductTest::boxed("product-gmp", ProductMethod::Gmp, &GMP_FACTOR_WORDS))
}

pub(super) fn by_transform() -> TestOffer {
    const NAME: &str = "transform";
    if !product::is_available() {
        return Err(untested(NAME, "the CPU lacks AVX2 with FMA"));
    }
    Ok(ProductTest::boxed(NAME, ProductMethod::Transform, &TRANSFORM_FACTOR_WORDS))
}

impl ProductTest {
    fn boxed(name: &'static str, method: ProductMethod, factor_words: &'static [usize]) -> Box<dyn CoreTest> {
        let shape = plain_shape(name, 2 * factor_words.iter().sum::<usize>(), "limbs of products");
        Box::new(Self { shape, method, factor_words })
    }

    fn factors(&self, round: RoundSeed) -> Vec<[Vec<u64>; 2]> {
        let mut random = RandomWords::for_round(self.shape.name, round);
        self.factor_words.iter().map(|words| [random.words(*words), random.words(*words)]).collect()
    }
}

impl ScreeningTest for ProductTest {
    fn shape(&self) -> &TestShape {
        &self.shape
    }

    fn reference(&self, round: RoundSeed) -> Option<Vec<u64>> {
        let mut sums = Vec::new();
        for [a, b] in self.factors(round) {
            add_rows(&mut sums, &schoolbook(&a, &b), identity);
        }
        Some(sums)
    }
}

impl CoreTest for ProductTest {
    fn site(&self) -> PlantedSite {
        PlantedSite::Integers
    }

    fn prepare(&self, round: RoundSeed) -> PreparedRound {
        let integers = |pair: [Vec<u64>; 2]| pair.map(|words| Integer::from_digits(&words, Order::Lsf));
        let factors: Vec<[Integer; 2]> = self.factors(round).into_iter().map(integers).collect();
        let mut transform = match self.method {
            ProductMethod::Gmp => None,
            ProductMethod::Transform => IsolatedTransform::new(),
        };
        let mut product = Integer::new();
        Box::new(move |mut injector, sums| {
            for [a, b] in &factors {
                match &mut transform {
                    None => product.assign(a * b),
                    // A product that the transform rejects counts as zero, which makes the words wrong.
                    Some(transform) => {
                        product = transform.product(a.as_limbs(), b.as_limbs()).unwrap_or_default();
                    }
                }
                if let Some(injector) = &mut injector {
                    product = with_fault(injector, &product);
                }
                add_rows(sums, product.as_limbs(), identity);
            }
        })
    }
}

fn with_fault(injector: &mut FaultInjector, product: &Integer) -> Integer {
    let limbs: Vec<u64> = product.as_limbs().iter().map(|limb| injector.word(*limb, 1)).collect();
    Integer::from_digits(&limbs, Order::Lsf)
}

fn schoolbook(a: &[u64], b: &[u64]) -> Vec<u64> {
    let mut product = vec![0; a.len() + b.len()];
    for (row, factor) in a.iter().enumerate() {
        let mut carry = 0;
        for (limb, other) in product[row..].iter_mut().zip(b) {
            let (low, high) = factor.carrying_mul_add(*other, *limb, carry);
            *limb = low;
            carry = high;
        }
        product[row + b.len()] = carry;
    }
    product
}
