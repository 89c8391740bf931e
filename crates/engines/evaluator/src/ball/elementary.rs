//! Encloses elementary functions of balls. The platform's own functions promise no bound on their errors.
//!
//! Each function reduces its argument, and sums a Taylor series by Horner's rule. A step `c + z * q` of that rule has the
//! errors of its coefficient, of its two roundings, and of q times |z|. The proofs count errors in units u of 2^-53.

use std::{
    f64::consts::{EULER_GAMMA, FRAC_1_SQRT_2, FRAC_2_PI, FRAC_PI_2, FRAC_PI_4, LN_2, LOG2_E},
    hint::select_unpredictable,
};

use super::{Ball, ROUNDING, ROUNDOFF, larger, nearest, power_of_two, smaller};

/// The differences between ln 2 and π/2 and their doubles, to within 2^-107.
const LN_2_REST: f64 = 2.319_046_813_846_299_6e-17;
const HALF_PI_REST: f64 = 6.123_233_995_736_766e-17;
/// `li` takes numbers whose logarithm is at most this.
pub const LI_LOGARITHM_MAX: u32 = 45;

/// Returns 1 / `first`!, 1 / (`first` + `step`)! and so on. Factorials up to 22! are exact.
const fn inverse_factorials<const TERMS: usize>(first: u32, step: u32) -> [f64; TERMS] {
    let mut coefficients = [0.0; TERMS];
    let mut factorial = 1.0;
    let mut index = 0;
    let mut number = 0;
    while index < TERMS {
        if number >= first && (number - first).is_multiple_of(step) {
            coefficients[index] = 1.0 / factorial;
            index += 1;
        }
        number += 1;
        factorial *= number as f64;
    }
    coefficients
}

/// Divides the coefficients by 1, 1 + `step`, 1 + 2 `step` and so on.
const fn divided<const TERMS: usize>(mut coefficients: [f64; TERMS], step: u32) -> [f64; TERMS] {
    let mut index = 0;
    while (index as usize) < TERMS {
        coefficients[index as usize] /= (1 + step * index) as f64;
        index += 1;
    }
    coefficients
}

const EXP_SERIES: [f64; 15] = inverse_factorials(0, 1);
const SIN_SERIES: [f64; 9] = inverse_factorials(1, 2);
const COS_SERIES: [f64; 10] = inverse_factorials(0, 2);
const ATANH_SERIES: [f64; 11] = divided([1.0; _], 2);
const ATAN_SERIES: [f64; 21] = divided([1.0; _], 2);
const LI_SERIES: [f64; 120] = divided(inverse_factorials(1, 1), 1);

#[inline(always)]
fn horner<const TERMS: usize>(coefficients: &[f64; TERMS], z: f64) -> f64 {
    let mut sum = coefficients[TERMS - 1];
    let mut index = TERMS - 1;
    while index > 0 {
        index -= 1;
        sum = coefficients[index] + z * sum;
    }
    sum
}

/// Sums the series in parts, since the compiler makes vector instructions only of a short loop.
#[inline(always)]
fn li_series(y: f64) -> f64 {
    let parts = LI_SERIES.as_chunks::<20>().0;
    let sums = [
        horner(&parts[0], y),
        horner(&parts[1], y),
        horner(&parts[2], y),
        horner(&parts[3], y),
        horner(&parts[4], y),
        horner(&parts[5], y),
    ];
    let fifth_power = y * y * y * y * y;
    horner(&sums, (fifth_power * fifth_power) * (fifth_power * fifth_power))
}

#[expect(clippy::return_self_not_must_use, reason = "all methods are pure")]
impl Ball {
    /// The middle is 2^k m with m from √½ to √2, and ln m is 2 atanh s for s = (m - 1) / (m + 1).
    ///
    /// s has a relative error of 2 u. Since s² is below 0.03, the series has one of 1.2 u with its tail, and ln m one of
    /// 4.3 u. k ln 2 has one of 1.4 u. The result is at least as large as ln m, and half as large as k ln 2, so their errors
    /// are less than 8 u of it. The slope is greatest at the ball's lower end.
    #[inline(always)]
    pub fn ln(self) -> Self {
        let bits = self.middle.to_bits();
        let exponent = bits.wrapping_sub(FRAC_1_SQRT_2.to_bits()).cast_signed() >> 52;
        let mantissa = f64::from_bits(bits.wrapping_sub(exponent.cast_unsigned() << 52));
        let exponent = f64::from_bits(ROUNDING.to_bits().wrapping_add_signed(exponent)) - ROUNDING;
        let s = (mantissa - 1.0) / (mantissa + 1.0);
        let middle = exponent * LN_2 + 2.0 * s * horner(&ATANH_SERIES, s * s);
        let error = 8.0 * ROUNDOFF * middle.abs() + self.radius / (self.middle - self.radius);
        Self::around(middle, error)
            .exact_if(self.is_exact() & (self.middle == 1.0))
            .valid_if(self.is_positive())
    }

    /// The middle is k ln 2 + r with |r| below 0.35.
    ///
    /// r has an error of 2 u |r|, and of 2^-96 if k is not 0. The series is 1 + r q, where q is below 1.2 and has an error of
    /// 1.8 u with its tail. So r q has one of 3 u |r|, which is 4.3 u |r| of the result. A radius d up to 1 changes the result
    /// by a share of at most d + d².
    #[inline(always)]
    pub fn exp(self) -> Self {
        /// The result is below 2^-380 for a smaller middle.
        const VANISHING: f64 = -270.0;
        let x = larger(self.middle, VANISHING);
        let (k, exponent) = nearest(x * LOG2_E);
        let r = k.mul_add(-LN_2_REST, k.mul_add(-LN_2, x));
        let middle = horner(&EXP_SERIES, r) * power_of_two(exponent);
        let share = 8.0 * ROUNDOFF * smaller(x.abs(), 0.35) + self.radius * (1.0 + self.radius);
        let vanished = Self { middle: 0.0, radius: power_of_two(-380) };
        Self::select(self.middle < VANISHING, vanished, Self::around(middle, middle * share))
            .exact_if(self.is_zero())
            .valid_if((self.radius <= 1.0) & (self.middle > -1e6) & (self.middle < 700.0))
    }

    /// Returns the sine of the ball plus `right_angles` times π/2. The middle is k π/2 + r with |r| below 0.8.
    ///
    /// r has an error below 1.7 u, and none if k is 0. Each series has one below 2.5 u |r| before its last rounding. Exact
    /// arithmetic takes the slope to be 1, so this does too.
    #[inline(always)]
    fn turned_sine(self, right_angles: i64) -> Self {
        let x = self.middle;
        let (k, quadrant) = nearest(x * FRAC_2_PI);
        let r = k.mul_add(-HALF_PI_REST, k.mul_add(-FRAC_PI_2, x));
        let quadrant = quadrant.wrapping_add(right_angles);
        let z = -(r * r);
        let value =
            select_unpredictable(quadrant & 1 == 0, r * horner(&SIN_SERIES, z), horner(&COS_SERIES, z));
        let middle = select_unpredictable(quadrant & 2 == 0, value, -value);
        Self::around(middle, 6.0 * ROUNDOFF * smaller(x.abs(), 1.0) + self.radius)
            .exact_if(self.is_zero())
            .valid_if(x.abs() + self.radius < power_of_two(45))
    }

    #[inline(always)]
    pub fn sin(self) -> Self {
        self.turned_sine(0)
    }

    #[inline(always)]
    pub fn cos(self) -> Self {
        self.turned_sine(1)
    }

    /// For t = |middle|, atan t is 0, π/4 or π/2 plus atan s, where s is t, (t - 1) / (t + 1) or -1 / t.
    ///
    /// s has a relative error of 3 u. Since s² is below 0.172, the series has one of 1.5 u with its tail, and atan s one of
    /// 5.5 u. Neither atan s nor half of the angle exceeds 1.01 times the result, so their errors are less than 8 u of it.
    #[inline(always)]
    pub fn atan(self) -> Self {
        let t = self.middle.abs();
        let by_size = |small: f64, medium: f64, large: f64| {
            select_unpredictable(t < 0.4142, small, select_unpredictable(t < 2.4142, medium, large))
        };
        let s = by_size(t, t - 1.0, -1.0) / by_size(1.0, t + 1.0, t);
        let angle = by_size(0.0, FRAC_PI_4, FRAC_PI_2) + s * horner(&ATAN_SERIES, -(s * s));
        let least = smaller(larger(t - self.radius, 0.0), power_of_two(200));
        Self::around(
            angle.copysign(self.middle),
            8.0 * ROUNDOFF * angle + self.radius / (1.0 + least * least),
        )
    }

    /// li x is γ + ln y + the sum of y^k / (k k!) from k = 1 on, for y = ln x.
    ///
    /// All terms are positive, and none has more than 360 roundings. The tail is below u of the sum. So the sum has an
    /// error below 400 u of it. Its slope is (x - 1) / y, which is less than twice the sum plus 1. A radius below 1/4 does
    /// not raise that by half.
    #[inline(always)]
    pub fn li(self) -> Self {
        let y = self.ln();
        let sum = y.middle * li_series(y.middle);
        let series = Self::around(sum, 400.0 * ROUNDOFF * sum + (3.0 * sum + 1.5) * y.radius);
        let is_covered = (y.radius < 0.25) & (y.middle + 0.25 < f64::from(LI_LOGARITHM_MAX));
        series.plus(y.ln()).plus(Self::around(EULER_GAMMA, 0.0)).valid_if(is_covered)
    }

    /// Takes a number that is not negative, and an exact positive degree. See also [`Ball::as_root`].
    #[inline(always)]
    pub fn root(self, degree: Self) -> Self {
        let root = Self::select(self.is_zero(), self, self.ln().over(degree).exp());
        root.valid_if(degree.is_exact() & degree.is_positive())
    }

    /// See also [`Ball::as_logarithm`].
    #[inline(always)]
    pub fn logarithm(self, base: Self) -> Self {
        self.ln().over(base.ln())
    }

    /// Makes this root exact if `radicand` is a perfect power.
    #[inline]
    pub fn as_root(self, radicand: Self, degree: Self) -> Self {
        self.held_integer().filter(|root| radicand.is_power(*root, degree)).unwrap_or(self)
    }

    /// Makes this logarithm exact if `number` is a power of `base`.
    #[inline]
    pub fn as_logarithm(self, number: Self, base: Self) -> Self {
        self.held_integer().filter(|exponent| number.is_power(base, *exponent)).unwrap_or(self)
    }

    #[inline]
    fn held_integer(self) -> Option<Self> {
        let integer = Self::of_word(nearest(self.middle).1);
        ((self.middle - integer.middle).abs() <= self.radius).then_some(integer)
    }

    /// Returns whether all three balls are exact, and `self` equals `base` to the power `exponent`.
    #[cold]
    fn is_power(self, base: Self, exponent: Self) -> bool {
        let [power, base, exponent] = [self, base, exponent].map(Self::integer);
        let computed = u32::try_from(exponent.value).ok().and_then(|times| base.value.checked_pow(times));
        power.is_settled && base.is_settled && exponent.is_settled && computed == Some(power.value)
    }
}
