//! Tests AVX-512 IFMA, with which we extract digits, compute residues and check signatures.
//!
//! Each of eight lanes multiplies every one of some long numbers by every one of some others, in digits of 52 bits. The
//! words are the columns of the sum of these products, modulo `2^64` and without carries.

use std::array;

use job::drill::PlantedSite;

use super::{
    core_test::{CoreTest, PreparedRound, TestOffer, plain_shape, untested},
    random::RandomWords,
};
use crate::traits::{RoundSeed, ScreeningTest, TestShape};

const NAME: &str = "product-ifma";
const LANES: usize = 8;
const DIGIT_BITS: u32 = 52;
const DIGITS: usize = 32;
/// The numbers on each side. It is odd, so that a fault in every product does not cancel.
const FACTORS: usize = 7;
/// Each pair of digits takes one multiply-add for the lower half of its product, and one for the upper.
const PRODUCT_OPERATIONS: usize = 2 * DIGITS * DIGITS * LANES;

/// The bits above the digits are random too. The instructions must ignore them.
type LaneFactors = [[u64; LANES]; DIGITS];
type LaneColumns = [[u64; LANES]; 2 * DIGITS];
type AddProduct = unsafe fn(&mut LaneColumns, &LaneFactors, &LaneFactors);

#[derive(Debug)]
struct IfmaTest {
    shape: TestShape,
    add_product: AddProduct,
}

pub(super) fn offer() -> TestOffer {
    let add_product = kernel().ok_or_else(|| untested(NAME, "the CPU lacks AVX-512 IFMA"))?;
    let shape = plain_shape(NAME, FACTORS * FACTORS * PRODUCT_OPERATIONS, "integer multiply-adds");
    let lanes = u32::try_from(LANES).expect("a vector has few lanes");
    Ok(Box::new(IfmaTest { shape: TestShape { lanes, ..shape }, add_product }))
}

fn kernel() -> Option<AddProduct> {
    #[cfg(target_arch = "x86_64")]
    if arithmetic::cpu::features::has_ifma() {
        return Some(add_product);
    }
    None
}

#[cfg(target_arch = "x86_64")]
#[target_feature(enable = "avx512f,avx512ifma")]
fn add_product(columns: &mut LaneColumns, a: &LaneFactors, b: &LaneFactors) {
    use std::arch::x86_64::{
        _mm512_loadu_epi64, _mm512_madd52hi_epu64, _mm512_madd52lo_epu64, _mm512_storeu_epi64,
    };

    // SAFETY: eight words are one vector.
    let load = |words: &[u64; LANES]| unsafe { _mm512_loadu_epi64(words.as_ptr().cast()) };
    for (row, digit) in a.iter().enumerate() {
        let digit = load(digit);
        let mut column = load(&columns[row]);
        for (index, other) in b.iter().enumerate() {
            let other = load(other);
            let low = _mm512_madd52lo_epu64(column, digit, other);
            // SAFETY: eight words are one vector.
            unsafe { _mm512_storeu_epi64(columns[row + index].as_mut_ptr().cast(), low) };
            column = _mm512_madd52hi_epu64(load(&columns[row + index + 1]), digit, other);
        }
        // SAFETY: eight words are one vector.
        unsafe { _mm512_storeu_epi64(columns[row + DIGITS].as_mut_ptr().cast(), column) };
    }
}

fn factors(round: RoundSeed) -> [Vec<LaneFactors>; 2] {
    let mut random = RandomWords::for_round(NAME, round);
    array::from_fn(|_| (0..FACTORS).map(|_| array::from_fn(|_| array::from_fn(|_| random.word()))).collect())
}

impl ScreeningTest for IfmaTest {
    fn shape(&self) -> &TestShape {
        &self.shape
    }

    fn reference(&self, round: RoundSeed) -> Option<Vec<u64>> {
        const MASK: u64 = (1 << DIGIT_BITS) - 1;
        let [left, right] = factors(round);
        let mut words = vec![0_u64; 2 * DIGITS * LANES];
        for (row, digits) in left.iter().flat_map(|factor| factor.iter().enumerate()) {
            for (index, others) in right.iter().flat_map(|factor| factor.iter().enumerate()) {
                for lane in 0..LANES {
                    let (low, high) = (digits[lane] & MASK).carrying_mul(others[lane] & MASK, 0);
                    let at = (row + index) * LANES + lane;
                    let upper = high << (u64::BITS - DIGIT_BITS) | low >> DIGIT_BITS;
                    words[at] = words[at].wrapping_add(low & MASK);
                    words[at + LANES] = words[at + LANES].wrapping_add(upper);
                }
            }
        }
        Some(words)
    }
}

impl CoreTest for IfmaTest {
    fn site(&self) -> PlantedSite {
        PlantedSite::Integers
    }

    fn prepare(&self, round: RoundSeed) -> PreparedRound {
        let [left, right] = factors(round);
        let add_product = self.add_product;
        Box::new(move |mut injector, words| {
            let mut columns = [[0; LANES]; 2 * DIGITS];
            for a in &left {
                for b in &right {
                    // SAFETY: `kernel` has found the instructions.
                    unsafe { add_product(&mut columns, a, b) };
                    let Some(injector) = &mut injector else { continue };
                    let lane = injector.lane(LANES);
                    for column in &mut columns {
                        column[lane] = injector.word(column[lane], PRODUCT_OPERATIONS / (2 * DIGITS));
                    }
                }
            }
            words.extend_from_slice(columns.as_flattened());
        })
    }
}
