//! Tests arithmetic on words against GMP, at the edges of every width.

use evaluator::words::{self, SIEVE_END};
use expression::{BinaryOperator, Function};
use rug::{Integer, integer::IsPrime, ops::Pow};

/// Seeded numbers: `SplitMix64`.
struct Numbers(u64);

impl Numbers {
    fn word(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
    }

    fn below(&mut self, end: u32) -> u32 {
        u32::try_from(self.word() % u64::from(end)).unwrap()
    }

    /// Returns a number of up to `bits` bits. Many are tiny, close to a power of two, or have many factors 2.
    fn magnitude(&mut self, bits: u32) -> u128 {
        let mask = u128::MAX >> (128 - bits);
        let random = (u128::from(self.word()) << 64 | u128::from(self.word())) & mask;
        let edge = [24, 31, 32, 63, 64, 127, bits][self.below(7) as usize].min(bits);
        mask & match self.below(6) {
            0 => self.below(5).into(),
            1 => (1_u128 << edge).wrapping_add(self.below(7).into()).wrapping_sub(3),
            2 => random << self.below(bits),
            3 => random,
            _ => random >> self.below(bits),
        }
    }

    fn unsigned(&mut self, bits: u32) -> u64 {
        self.magnitude(bits).try_into().unwrap()
    }

    fn signed(&mut self) -> i128 {
        let magnitude = self.magnitude(127).cast_signed();
        if self.below(3) == 0 { -magnitude - i128::from(self.below(2)) } else { magnitude }
    }
}

fn is_prime(n: impl Into<Integer>) -> bool {
    n.into().is_probably_prime(25) != IsPrime::No
}

/// Returns the value of a function that `words` must compute wherever it is defined and fits.
fn reference(function: Function, arguments: [i128; 3]) -> Option<Integer> {
    let [a, b, c] = arguments.map(Integer::from);
    Some(match function {
        Function::Abs => a.abs(),
        Function::Round => a,
        Function::Min => a.min(b),
        Function::Max => a.max(b),
        Function::BitAnd => a & b,
        Function::BitOr => a | b,
        Function::BitXor => a ^ b,
        Function::Isqrt if a >= 0 => a.sqrt(),
        Function::Sqrt if a.is_perfect_square() => a.sqrt(),
        Function::DigitSum => {
            a.to_string().chars().filter_map(|digit| digit.to_digit(10)).sum::<u32>().into()
        }
        Function::Gcd => a.gcd(&b),
        Function::Lcm => a.lcm(&b),
        Function::Jacobi if b > 0 && b.is_odd() => a.jacobi(&b).into(),
        Function::PowMod if b >= 0 && c > 0 => a.pow_mod(&b, &c).unwrap(),
        Function::NextPrime if a <= u64::MAX => a.next_prime(),
        _ => return None,
    })
}

#[test]
fn functions_equal_gmp_wherever_they_are_defined_and_fit() {
    use Function::{
        Abs, BitAnd, BitOr, BitXor, DigitSum, Gcd, Isqrt, Jacobi, Lcm, Max, Min, NextPrime, PowMod, Round,
        Sqrt,
    };
    let mut numbers = Numbers(1);
    for _ in 0..20_000 {
        let arguments = [numbers.signed(), numbers.signed(), numbers.signed()];
        for function in [
            Abs, Round, Min, Max, BitAnd, BitOr, BitXor, Isqrt, Sqrt, DigitSum, Gcd, Lcm, Jacobi, PowMod,
            NextPrime,
        ] {
            let expected = reference(function, arguments).and_then(|value| value.to_i128());
            let arguments = &arguments[..function.arity()];
            assert_eq!(words::call(function, arguments), expected, "{function:?} {arguments:?}");
        }
    }
}

#[test]
fn operators_equal_gmp_wherever_the_result_is_an_integer_that_fits() {
    let mut numbers = Numbers(2);
    for _ in 0..20_000 {
        let left = numbers.signed();
        let right = numbers.signed();
        let a = || Integer::from(left);
        let division = (right != 0).then(|| a().div_rem_floor(right.into()));
        for (operator, expected) in [
            (BinaryOperator::Add, Some(a() + right)),
            (BinaryOperator::Subtract, Some(a() - right)),
            (BinaryOperator::Multiply, Some(a() * right)),
            (BinaryOperator::Divide, division.clone().filter(|both| both.1 == 0).map(|both| both.0)),
            (BinaryOperator::FloorDivide, division.clone().map(|both| both.0)),
            (BinaryOperator::Modulo, division.filter(|both| both.0 <= i128::MAX).map(|both| both.1)),
        ] {
            let expected = expected.and_then(|value| value.to_i128());
            assert_eq!(words::binary(operator, left, right), expected, "{left} {operator:?} {right}");
        }
        let exponent = numbers.below(130);
        assert_eq!(words::binary(BinaryOperator::Power, left, exponent.into()), a().pow(exponent).to_i128());
    }
}

#[test]
fn combinatorial_functions_equal_gmp_until_they_overflow() {
    for n in 0..300 {
        let of = |function| words::call(function, &[n.into()]);
        assert_eq!(of(Function::Factorial), Integer::from(Integer::factorial(n)).to_i128());
        assert_eq!(of(Function::Fib), Integer::from(Integer::fibonacci(n)).to_i128().filter(|_| n < 184));
        for k in 0..n + 2 {
            match words::call(Function::Binomial, &[n.into(), k.into()]) {
                Some(value) => assert_eq!(value, Integer::from(n).binomial(k), "{n} {k}"),
                None => assert!(n > 120, "{n} {k}"),
            }
        }
    }
}

#[test]
fn square_roots_are_right_on_both_sides_of_a_square() {
    let mut numbers = Numbers(3);
    for _ in 0..50_000 {
        let root = i128::from(numbers.unsigned(32).max(2));
        let square = root * root;
        let roots =
            [square - 1, square, square + 2 * root].map(|n| words::call(Function::Isqrt, &[n]).unwrap());
        assert_eq!(roots, [root - 1, root, root]);
        assert_eq!([square - 1, square, square + 1].map(words::is_square), [false, true, false]);
        let square = i128::from(numbers.unsigned(63).max(2)).pow(2);
        assert_eq!([-square, square - 1, square].map(words::is_square), [false, false, true]);
    }
}

#[test]
fn blocks_of_any_length_equal_gmp() {
    let mut numbers = Numbers(4);
    for length in (0..70).chain([255, 256, 257, 1000]) {
        for bits in [[8, 8], [32, 32], [64, 32], [33, 64], [64, 64]] {
            let left: Vec<u64> = (0..length).map(|_| numbers.unsigned(bits[0])).collect();
            let right: Vec<u64> = (0..length).map(|_| numbers.unsigned(bits[1])).collect();
            let mut are_prime = vec![true; length];
            words::is_prime_each(&left, &mut are_prime);
            for (index, &a) in left.iter().enumerate() {
                assert_eq!(are_prime[index], is_prime(a), "{a}");
            }
            for bases in [vec![2; length], (0..length).map(|_| numbers.unsigned(64)).collect()] {
                let mut powers = vec![u64::MAX; length];
                words::powmod_each(&bases, &left, &right, &mut powers);
                for (index, power) in powers.into_iter().enumerate() {
                    let arguments = [bases[index], left[index], right[index]].map(i128::from);
                    assert_eq!(
                        power,
                        reference(Function::PowMod, arguments).unwrap_or_default(),
                        "{arguments:?}"
                    );
                }
            }
        }
    }
}

#[test]
fn primes_equal_gmp_around_every_change_of_method() {
    for middle in
        [3000, 1 << 18, SIEVE_END, 1 << 32, 4_759_123_141, 1_122_004_669_633, 1 << 63, u64::MAX - 3000]
    {
        let values: Vec<u64> = (middle - 3000..=middle + 3000).collect();
        let mut results = vec![true; values.len()];
        words::is_prime_each(&values, &mut results);
        for (n, result) in values.into_iter().zip(results) {
            assert_eq!([result, words::is_prime_u64(n)], [is_prime(n); 2], "{n}");
        }
    }
    assert_eq!([-7, 1 << 64].map(words::is_prime), [Some(false), None]);
}

#[test]
fn pseudoprimes_and_carmichael_numbers_are_composite() {
    // The smallest strong pseudoprimes to the first k prime bases (OEIS A014233), and to the sets in use.
    let mut composites = vec![
        2047,
        1_373_653,
        25_326_001,
        3_215_031_751,
        2_152_302_898_747,
        3_474_749_660_383,
        341_550_071_728_321,
        3_825_123_056_546_413_051,
        4_759_123_141,
        1_122_004_669_633,
    ];
    // Chernick's Carmichael numbers, and products p(2p - 1), which fool a quarter of all bases.
    let products = (1..240_000).map(|k| vec![6 * k + 1, 12 * k + 1, 18 * k + 1]);
    let products =
        products.chain((3..1_000_000).chain(3_000_000_000..3_001_000_000).map(|p| vec![p, 2 * p - 1]));
    let products = products.filter(|factors| factors.iter().all(|factor| words::is_prime_u64(*factor)));
    composites.extend(products.map(|factors| factors.into_iter().product::<u64>()));
    assert!(composites.len() > 10_000);
    let mut results = vec![true; composites.len()];
    words::is_prime_each(&composites, &mut results);
    for (n, result) in composites.into_iter().zip(results) {
        assert!(!result && !words::is_prime_u64(n), "{n}");
    }
}

#[test]
fn prime_pi_counts_the_primes_of_the_sieve() {
    let prime_pi = |n: u64| words::call(Function::PrimePi, &[n.into()]);
    let mut count = 0;
    for n in 0..600_000 {
        count += i128::from(words::is_prime_u64(n));
        assert_eq!(prime_pi(n), Some(count), "{n}");
    }
    // OEIS A006880 and A007053.
    assert_eq!([10_000_000, SIEVE_END - 1, SIEVE_END].map(prime_pi), [Some(664_579), Some(1_077_871), None]);
    assert_eq!(words::call(Function::PrimePi, &[-5]), Some(0));
}

#[test]
fn multiplicative_functions_follow_from_the_primes_that_made_the_number() {
    let mut numbers = Numbers(5);
    for _ in 0..6000 {
        let mut n = 1_u64;
        let mut divisors = vec![1_u64];
        let mut totient = 1;
        let mut moebius = 1;
        let mut prime = 2;
        for _ in 0..numbers.below(7) {
            if numbers.below(3) > 0 {
                let bits = [4, 12, 13, 16, 21, 32, 63][numbers.below(7) as usize];
                prime = Integer::from(numbers.word() >> (64 - bits)).next_prime().to_u64().unwrap();
            }
            let Some(product) = n.checked_mul(prime) else { continue };
            let is_repeated = n.is_multiple_of(prime);
            totient *= i128::from(if is_repeated { prime } else { prime - 1 });
            moebius *= if is_repeated { 0 } else { -1 };
            n = product;
            divisors = divisors.into_iter().flat_map(|divisor| [divisor, divisor * prime]).collect();
            divisors.sort_unstable();
            divisors.dedup();
        }
        let of = |function| words::call(function, &[n.into()]);
        assert_eq!(of(Function::Totient), Some(totient), "{n}");
        assert_eq!(of(Function::Moebius), Some(moebius), "{n}");
        assert_eq!(of(Function::DivisorCount), i128::try_from(divisors.len()).ok(), "{n}");
        let k = numbers.below(4);
        let sigma: Integer = divisors.iter().map(|divisor| Integer::from(*divisor).pow(k)).sum();
        assert_eq!(words::call(Function::Sigma, &[n.into(), k.into()]), sigma.to_i128(), "{n} {k}");
    }
    for n in [0, -6, 1 << 64] {
        assert_eq!(words::call(Function::Totient, &[n]), None);
    }
}

#[test]
fn roots_logarithms_and_symbols_are_those_of_gmp() {
    let mut numbers = Numbers(11);
    for _ in 0..20_000 {
        let degree = 1 + numbers.below(17) + 120 * u32::from(numbers.below(20) == 0);
        let near_power =
            Integer::from(numbers.signed()).root(degree | 1).pow(degree) + numbers.below(3) - 1_u32;
        let n = near_power.to_i128().filter(|_| numbers.below(4) > 0).unwrap_or_else(|| numbers.signed());
        let floor = (n >= 0 || degree % 2 == 1).then(|| {
            let root = Integer::from(n).root(degree);
            if root.clone().pow(degree) > n { root - 1_u32 } else { root }
        });
        assert_eq!(
            words::call(Function::Iroot, &[n, degree.into()]).map(Integer::from),
            floor,
            "{n}, {degree}"
        );
        let is_power = floor.is_some_and(|root| root.pow(degree) == n);
        assert_eq!(words::is_power(n, degree.into()), Some(is_power), "{n}, {degree}");

        let other = numbers.signed();
        let symbol = Integer::from(n).kronecker(&other.into());
        assert_eq!(words::call(Function::Kronecker, &[n, other]), Some(symbol.into()), "{n}, {other}");
        let logarithm = words::call(Function::Ilog, &[n, other]).map(|k| u32::try_from(k).unwrap());
        assert_eq!(logarithm.is_some(), n > 0 && other > 1, "{n}, {other}");
        let power = |k: u32| Integer::from(other).pow(k);
        assert!(logarithm.is_none_or(|k| power(k) <= n && power(k + 1) > n), "{n}, {other}");
        let valuation = (n != 0 && other > 1).then(|| Integer::from(n).remove_factor(&other.into()).1.into());
        assert_eq!(words::call(Function::Valuation, &[n, other]), valuation, "{n}, {other}");
    }
}

#[test]
fn products_fibonacci_numbers_and_factorials_leave_the_remainders_of_gmp() {
    let mut numbers = Numbers(12);
    for _ in 0..10_000 {
        let [a, b, modulus] = [(); 3].map(|()| numbers.signed());
        let n = numbers.below(400);
        let remainder =
            |value: Integer| (modulus > 0).then(|| value.modulo(&modulus.into()).to_i128().unwrap());
        assert_eq!(
            words::product_modulo(a, b, modulus),
            remainder(Integer::from(a) * b),
            "{a}, {b}, {modulus}"
        );
        let fibonacci = remainder(Integer::fibonacci(n).into());
        assert_eq!(words::fibonacci_modulo(n.into(), modulus), fibonacci, "{n}, {modulus}");
        let factorial = remainder(Integer::factorial(n).into());
        assert_eq!(words::factorial_modulo(n.into(), modulus), factorial, "{n}, {modulus}");
        let power = words::call(Function::PowMod, &[2, n.into(), modulus]);
        assert_eq!(power, remainder(Integer::from(1) << n), "{n}, {modulus}");
    }
    assert_eq!(words::factorial_modulo(i128::from(words::FACTORIAL_MODULO_MAX) + 1, 1 << 30), None);
}

#[test]
fn the_multiplicative_order_is_the_first_power_that_is_1() {
    for modulus in 1..300_i128 {
        for base in -3..20 {
            let powers = std::iter::successors(Some(base), |power: &i128| Some(power * base % modulus));
            let order =
                (1..=modulus).zip(powers).find(|(_, power)| (power - 1) % modulus == 0).map(|(k, _)| k);
            assert_eq!(
                words::call(Function::MultiplicativeOrder, &[base, modulus]),
                order,
                "{base}, {modulus}"
            );
        }
    }
}

#[test]
fn costs_never_fall_as_arguments_grow() {
    for bits in 0..200 {
        assert!(words::is_prime_units(bits) <= words::is_prime_units(bits + 1));
        for function in Function::ALL {
            assert!(
                words::call_units(function, bits) <= words::call_units(function, bits + 1),
                "{function:?}"
            );
        }
    }
}

#[test]
fn the_integer_functions_and_no_others_have_a_form_for_words() {
    let names: Vec<&str> = Function::ALL
        .into_iter()
        .filter(|function| words::has_function(*function))
        .map(Function::name)
        .collect();
    assert_eq!(
        names.join(" "),
        "sqrt abs floor ceil gcd lcm factorial binomial powmod fib totient sigma divisor_count moebius next_prime \
         prime_pi isqrt jacobi digit_sum round min max bit_and bit_or bit_xor prime previous_prime omega big_omega \
         valuation numerator denominator multiplicative_order kronecker partitions iroot ilog digit_sum"
    );
}
