//! Compares each operation on batches of long integers with rug: at the edges of every size, with long carries and with
//! both signs.

use arithmetic::{
    card::{CardError, CardWorkspace, LongBatch, SumOfProducts},
    card_arithmetic::{self, NumberSummary, ScaledNumber, SubtreePlan},
    residues::{DensePolynomial, HypergeometricSeries, random_primes},
};
use rug::{
    Integer,
    integer::Order,
    ops::{DivRounding, Pow},
};

use crate::adapters::{engines, long_card};

/// The widths around four words, a chunk, a block and a tile.
const EDGES: [u64; 17] = [1, 2, 3, 4, 5, 15, 16, 17, 33, 511, 1023, 1024, 1025, 2049, 4095, 4096, 4097];

/// A seeded source of operands.
struct OperandDice(u64);

impl OperandDice {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 += 1;
        arithmetic::product::sample(1, self.0)[0] % bound
    }

    /// Returns a number of either sign that needs `words` words, from runs of zeros, of ones and of random words.
    fn number(&mut self, words: u64) -> Integer {
        let mut all: Vec<u32> = Vec::new();
        while (all.len() as u64) + 1 < words {
            let kind = self.below(3);
            let length =
                (1 + self.below(words)).div_ceil(1 << self.below(4)).min(words - 1 - all.len() as u64);
            all.extend((0..length).map(|_| [0, u32::MAX, small(self.below(1 << 32))][small(kind) as usize]));
        }
        all.push([1, u32::MAX >> 1, 1 + small(self.below(1 << 30))][small(self.below(3)) as usize]);
        let magnitude = Integer::from_digits(&all, Order::Lsf);
        if self.below(2) == 0 { magnitude } else { -magnitude }
    }

    fn numbers(&mut self, count: u64, words: u64) -> Vec<Integer> {
        (0..count).map(|_| self.number(words)).collect()
    }
}

fn small(value: u64) -> u32 {
    value.try_into().unwrap()
}

/// Runs a test on every adapter and variant, with other operands on each.
fn on_every_card(product_words: u64, spare_bytes: u64, test: impl Fn(&CardWorkspace, &mut OperandDice)) {
    let mut dice = OperandDice(product_words << 32);
    for engine in engines() {
        println!("{} ({})", engine.device_name(), engine.variant());
        let workspace = CardWorkspace::new(long_card(engine, spare_bytes));
        assert!(u64::from(workspace.reserve(product_words).product_words) >= product_words);
        test(&workspace, &mut dice);
    }
}

fn upload(workspace: &CardWorkspace, numbers: &[Integer]) -> LongBatch {
    LongBatch::of(workspace, &numbers.iter().collect::<Vec<_>>()).unwrap()
}

fn upload_one(workspace: &CardWorkspace, number: &Integer) -> LongBatch {
    LongBatch::of(workspace, &[number]).unwrap()
}

#[track_caller]
fn assert_holds(batch: &LongBatch, expected: impl Fn(usize) -> Integer) {
    for (index, found) in batch.read(&|_| true).unwrap().into_iter().enumerate() {
        let wrong_bit = (found ^ expected(index).keep_signed_bits(32 * small(batch.words()))).find_one(0);
        assert_eq!(wrong_bit, None, "number {index} of {}, with {} words", batch.count(), batch.words());
    }
}

#[test]
fn sums_of_cut_shifted_and_negated_numbers_are_those_of_rug() {
    on_every_card(1 << 14, u64::MAX, |workspace, dice| {
        for words in EDGES.repeat(6) {
            let count = 1 + dice.below(3 + 200 / words);
            let other_words = 1 + dice.below(words + 2);
            let numbers = [words, other_words].map(|words| dice.numbers(count, words));
            let batches = numbers.each_ref().map(|numbers| upload(workspace, numbers));
            let mut expected = vec![Integer::new(); numbers[0].len()];
            let mut addends = Vec::new();
            for (batch, numbers) in batches.iter().zip(&numbers).take(1 + usize::from(dice.below(4) > 0)) {
                let reach = [0, 32, 40 * words][small(dice.below(3)) as usize];
                let shift = small(dice.below(2 * reach + 1)).cast_signed() - small(reach).cast_signed();
                let cut = (dice.below(3) == 0).then(|| dice.below(32 * words + 64));
                let is_negated = dice.below(2) == 0;
                let addend = batch.shifted(shift.into()).negated_if(is_negated);
                addends.push(cut.map_or(addend, |cut| addend.below(cut)));
                for (sum, number) in expected.iter_mut().zip(numbers) {
                    let kept = cut.map_or(number.clone(), |cut| number.clone().keep_bits(small(cut)));
                    *sum += (kept << shift) * if is_negated { -1 } else { 1 };
                }
            }
            assert_holds(&LongBatch::sum(&addends, words).unwrap(), |index| expected[index].clone());
        }
    });
}

#[test]
fn a_carry_runs_as_far_as_it_must_and_never_into_the_next_number() {
    on_every_card(1 << 17, u64::MAX, |workspace, _| {
        for words in EDGES.into_iter().chain([1026, 1027, 1040, 70 * 1024 + 2]) {
            let power = Integer::from(1) << (32 * small(words));
            let numbers = [Integer::from(-1), power.clone() - 1, -power];
            let batch = upload(workspace, &numbers);
            let ones = upload(workspace, &[1, 1, -1].map(Integer::from));
            for width in [words, words + 1100] {
                let sum = LongBatch::sum(&[batch.shifted(0), ones.shifted(0)], width).unwrap();
                assert_holds(&sum, |index| numbers[index].clone() + [1, 1, -1][index]);
            }
        }
    });
}

#[test]
fn products_are_those_of_rug_for_every_length_of_a_transform() {
    on_every_card(1 << 17, u64::MAX, |workspace, dice| {
        // The first pair fills a transform, and the second needs the next one.
        let balanced = (0..16).flat_map(|log2| [[1 << log2, (1 << log2) + 1], [(1 << log2) + 1; 2]]);
        let short =
            [1, 16, 17, 40, 41].into_iter().flat_map(|short| [[short, 3], [1025, short], [short, 5000]]);
        for widths in balanced.chain(short) {
            let words = widths[0] + widths[1];
            let count = 1 + dice.below(1 + (12_000 / words).min(300));
            let [a, b] = widths.map(|words| dice.numbers(count, words));
            let [first, second] = [&a, &b].map(|numbers| upload(workspace, numbers));
            let whole = first.product(&second, words + dice.below(2) * dice.below(words)).unwrap();
            assert_holds(&whole, |index| a[index].clone() * &b[index]);
            let low = first.product(&second.repeated(), 1 + dice.below(words)).unwrap();
            assert_holds(&low, |index| a[index].clone() * &b[0]);
            assert_holds(&first.product(&first, 2 * widths[0]).unwrap(), |index| a[index].clone().square());
        }
    });
}

#[test]
fn two_products_with_a_common_factor_are_exact() {
    on_every_card(1 << 16, u64::MAX, |workspace, dice| {
        for widths in [[2, 2, 2], [10_000, 12_000, 10_002], [8_192, 40_000, 200]] {
            let numbers = widths.map(|words| dice.number(words));
            let [common, longer, shorter] = numbers.each_ref().map(|number| upload_one(workspace, number));
            let products = LongBatch::sums_of_products([
                SumOfProducts { pairs: &[[&common, &longer]], words: widths[0] + widths[1] },
                SumOfProducts { pairs: &[[&common, &shorter]], words: widths[0] + widths[2] },
            ]);
            for (product, factor) in products.unwrap().iter().zip(&numbers[1..]) {
                assert_holds(product, |_| factor.clone() * &numbers[0]);
            }
        }
    });
}

#[test]
fn little_scratch_takes_a_few_numbers_and_one_prime_at_a_time() {
    on_every_card(1 << 13, 60 << 13, |workspace, dice| {
        for (count, words) in [(1, 4096), (3, 2049), (11, 600), (201, 33)] {
            let numbers: [_; 4] = std::array::from_fn(|_| dice.numbers(count, words));
            let [a, b, c, d] = numbers.each_ref().map(|numbers| upload(workspace, numbers));
            let wanted = SumOfProducts { pairs: &[[&a, &b], [&c, &d]], words: 2 * words + 1 };
            let [sum] = LongBatch::sums_of_products([wanted]).unwrap();
            let product =
                |first: usize, index: usize| numbers[first][index].clone() * &numbers[first + 1][index];
            assert_holds(&sum, |index| product(0, index) + product(2, index));
        }
        let long = upload_one(workspace, &dice.number(4097));
        assert_eq!(long.product(&long, 8194).err(), Some(CardError::NoRoom));
        assert_eq!(LongBatch::sum(&[long.shifted(0)], 1 << 16).err(), Some(CardError::NoRoom));
    });
}

#[test]
fn a_summary_has_the_sign_the_length_and_the_residue() {
    on_every_card(1 << 17, u64::MAX, |workspace, dice| {
        for (words, prime) in
            EDGES.into_iter().chain([128, 129, 130, 13_000]).zip(random_primes(b"summary", 30))
        {
            let power = Integer::from(1) << small(32 * words - dice.below(3));
            let numbers =
                [dice.number(words), 0.into(), (-1).into(), -power.clone(), 1 - power.clone(), power];
            for number in numbers {
                let width = words + 1 + dice.below(2) * dice.below(9000);
                let wide = LongBatch::sum(&[upload_one(workspace, &number).shifted(0)], width).unwrap();
                let bits = number.significant_bits().into();
                let expected =
                    NumberSummary { is_negative: number < 0, bits, residue: prime.residue(&number) };
                assert_eq!(
                    card_arithmetic::summaries(&[wide], &prime, &|_| true),
                    Ok(vec![expected]),
                    "{words}"
                );
            }
        }
    });
}

#[test]
fn estimates_of_quotients_and_roots_are_within_one() {
    on_every_card(1 << 14, u64::MAX, |workspace, dice| {
        let scaled = |number: &Integer, up| {
            ScaledNumber::new(&upload_one(workspace, number), number.significant_bits().into(), up).unwrap()
        };
        let assert_near = |estimate: Result<LongBatch, CardError>, expected: Integer| {
            let error = estimate.unwrap().read(&|_| true).unwrap().remove(0) - &expected;
            assert!(
                error.significant_bits() <= 1,
                "{} of {} bits",
                error.significant_bits(),
                expected.significant_bits()
            );
        };
        for words in [1, 2, 3, 4, 7, 20, 41].repeat(4).into_iter().chain([300, 1100]) {
            let other_words = 1 + dice.below(2 * words);
            let n = dice.number(other_words);
            let d = dice.number(words).abs() << small(dice.below(2));
            let up = dice.below(2) * dice.below(64 * words);
            let start_words = 2 + dice.below(4);
            let quotient =
                card_arithmetic::estimate_quotient(&scaled(&n, up), &scaled(&d, 0), start_words, &|_| true);
            assert_near(quotient, (n << small(up)).div_floor(&d));
            assert_near(
                card_arithmetic::estimate_root(&scaled(&d, up), start_words, &|_| true),
                (d << small(up)).sqrt(),
            );
        }
    });
}

#[test]
fn a_subtree_has_the_numbers_of_the_recurrence() {
    on_every_card(1 << 14, u64::MAX, |workspace, dice| {
        let mut all = vec![HypergeometricSeries::chudnovsky(), HypergeometricSeries::factorials()];
        for coefficients in [1, 3, 15] {
            let [p, q, a, b] =
                [1, 2, 3, 1].map(|words| DensePolynomial::new(dice.numbers(coefficients, words)).unwrap());
            all.push(HypergeometricSeries { p, q, a, b });
        }
        for series in all {
            for count in [1, 2, 5, 32, 33, 100 + dice.below(100)] {
                let first = dice.below(3) + (dice.below(2) << 34);
                let [mut p, mut q, mut t] = [1, 1, 0].map(Integer::from);
                for k in first..first + count {
                    let denominator = series.q.at(k) * series.b.at(k);
                    p *= series.p.at(k);
                    t = t * &denominator + series.a.at(k) * &p;
                    p *= series.b.at(k);
                    q *= denominator;
                }
                let found = SubtreePlan::new(&series, first..first + count).sum(workspace).unwrap();
                let found = found.map(|batch| batch.read(&|_| true).unwrap().remove(0));
                assert!(found == [p, q, t], "{count} terms from {first} of {series:?}");
            }
        }
    });
}

#[test]
fn decimals_are_right_before_long_runs_of_zeros_and_of_nines() {
    on_every_card(1 << 14, u64::MAX, |workspace, dice| {
        for digits in [1, 9, 233, 234, 235, 468, 469, 1872, 1873, 5000].repeat(3).into_iter().chain([33_001])
        {
            let mut expected = Vec::new();
            while expected.len() < digits {
                let kind = small(dice.below(3)) as usize;
                for _ in 0..=dice.below(700) {
                    expected.push([b'0', b'9', b'0' + dice.below(10).to_le_bytes()[0]][kind]);
                }
            }
            expected.truncate(digits);
            let digits = small(digits as u64);
            let unit = Integer::from(10).pow(digits);
            let point = unit.significant_bits() + 64 + small(dice.below(900));
            let integer = Integer::from(Integer::parse(&expected).unwrap());
            // The least and the greatest fraction with these decimals.
            let least = (integer.clone() << point).div_ceil(&unit);
            let greatest = ((integer + 1_u32) << point).div_ceil(&unit) - 1_u32;
            for (fraction, has_small_rest) in [(least, true), (greatest, false)] {
                let mut places = vec![0; expected.len()];
                let fraction = upload_one(workspace, &fraction);
                card_arithmetic::write_decimals(
                    &fraction,
                    point.into(),
                    has_small_rest,
                    &mut places,
                    &|_| true,
                )
                .unwrap();
                assert!(places == expected, "{digits} digits, {has_small_rest}");
            }
            let power = card_arithmetic::power_of_five(workspace, digits.into()).unwrap();
            assert!(power.read(&|_| true).unwrap() == [unit >> digits]);
        }
    });
}

#[test]
fn the_card_squares_the_powers_of_five_that_are_too_long_for_the_host() {
    on_every_card(1 << 17, u64::MAX, |workspace, dice| {
        let digits = 480_001;
        let power = card_arithmetic::power_of_five(workspace, digits.into()).unwrap();
        assert!(power.read(&|_| true).unwrap() == [Integer::from(5).pow(digits)]);
        let fraction = dice.number(50_000).abs();
        let point = fraction.significant_bits();
        let expected = ((Integer::from(10).pow(digits) * &fraction) >> point).to_string();
        let mut places = vec![0; digits as usize];
        let fraction = upload_one(workspace, &fraction);
        card_arithmetic::write_decimals(&fraction, point.into(), true, &mut places, &|_| true).unwrap();
        assert!(places == expected.as_bytes());
    });
}

#[test]
fn a_long_operation_is_cut_into_submissions_and_can_be_stopped_between_them() {
    on_every_card(1 << 16, u64::MAX, |workspace, dice| {
        let number = upload_one(workspace, &dice.number(20));
        // More dispatches than one submission holds, at any pace.
        let sums: Vec<_> = (0..1200).map(|_| LongBatch::sum(&[number.shifted(0)], 20).unwrap()).collect();
        let last = std::cell::Cell::new(0);
        let until_begun = |permille| {
            last.set(permille);
            permille == 0
        };
        assert_eq!(sums[0].read(&until_begun), Err(CardError::Stopped));
        assert!((1..1000).contains(&last.get()));
        assert_eq!(sums[1199].read(&|_| true), Err(CardError::Stopped), "unfinished numbers are never read");
    });
    assert!(engines().iter().all(|engine| engine.in_service()));
}
