//! Encloses what lies beyond a cut X: the tail of a sum or a product, or the part of an integral next to an end.
//!
//! Every end becomes one at infinity: next to a finite end c, the variable is c ± 1/x. The body is then
//! [expanded](crate::expansion) for x >= X, and `termwise` gives the enclosure. This module only searches for a good X,
//! and each enclosure is proven whatever X it chooses.

mod pace;
mod residues;
mod slow_rates;
mod termwise;

use std::cmp::Ordering;

use expression::LimitKind;
use job::expressions::Words;
use rug::{Float, Rational};

pub(crate) use self::pace::SLOW_UNITS_MIN;
use self::{
    pace::TailPace,
    slow_rates::RateRange,
    termwise::{Estimate, Fall, total},
};
use crate::{
    constant::Constant,
    evaluation::Evaluation,
    expansion::{Accuracy, Expander, Expansion, Features, Scale, UNIT},
    host::{Failure, Host, Result, tried, unclear, undefined, whole_words},
    numbers::{Complex, IntervalError, bits_above, infinity, upper},
};

/// The expansions that look for a first cut. The second sees through more cancellation.
const PROBES: [Accuracy; 2] = [Accuracy { order: 4, bits: 128 }, Accuracy { order: 16, bits: 512 }];
/// A tail is refused if its body has no bound even beyond 2^`FAR_BITS` times the least cut.
const FAR_BITS: u32 = 400;
/// Terms or waves are taken one by one only up to a cut of this many bits.
const COUNTED_BITS_MAX: u32 = 40;
/// An error that falls by a lower power than this comes from a mere bound, and not from the end of a series.
const SLOW_RATE: u32 = 12;
const MOVES_MAX: u32 = 200;

/// An end of a range, as it is approached.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct End {
    /// `None` for infinity.
    pub(crate) point: Option<Rational>,
    /// The sign of the distance from the point, or that of infinity.
    pub(crate) sign: i32,
}

impl End {
    /// Returns the variable at the cut.
    pub(crate) fn position(&self, cut: &Rational) -> Rational {
        match &self.point {
            Some(point) => cut.clone().recip() * self.sign + point,
            None => cut.clone() * self.sign,
        }
    }
}

#[derive(Clone)]
pub(crate) struct Tail {
    kind: LimitKind,
    pub(crate) end: End,
    /// The cut X. It stays an integer if it begins as one.
    pub(crate) cut: Rational,
    pub(crate) features: Features,
    /// Bounds the size of the tail at the first cut.
    pub(crate) size: Float,
    probe: Accuracy,
    falls_quickly: bool,
    /// The order of the expansions, once the cut is far enough for a long one.
    order: Option<u32>,
    moves: u32,
    /// Estimates the cut that will give the digits.
    pub(crate) wanted_cut: Float,
    /// Whether the result lacks digits, because the bound falls too slowly.
    pub(crate) is_wide: bool,
    pub(crate) tried: TriedWays,
    /// The number of terms of a sum that each x stands for.
    period: u32,
    /// Bounds all rates, if one of them needs [`slow_rates`].
    largest_rate: Option<Float>,
    /// Whether the latest expansion had a rest.
    has_rest: bool,
    /// As in [`RateRange::cut_per_bit`].
    cut_per_bit: u32,
    pace: TailPace,
}

/// The other ways that were tried for the tail of a sum.
#[derive(Clone, Copy, Default)]
pub(crate) struct TriedWays {
    residues: bool,
    pub(crate) differences: bool,
}

/// Returns whether a tail has failed because it is proven to diverge.
pub(crate) fn diverges(failure: &Failure) -> bool {
    matches!(failure, Failure::Value(IntervalError::Undefined(Words::Diverges)))
}

/// Returns how often the cut must double to gain the `missing` bits.
fn doublings(missing: u32, rate: &Float) -> u32 {
    upper(missing / rate).ceil().to_u32_saturating().unwrap_or(1).max(1)
}

impl Tail {
    /// The cut will be at least `least_cut`.
    pub(crate) fn new(kind: LimitKind, end: End, least_cut: Rational) -> Self {
        Self {
            kind,
            end,
            cut: least_cut.max(4.into()),
            features: Features::default(),
            size: infinity(),
            probe: PROBES[0],
            falls_quickly: false,
            order: None,
            moves: 0,
            wanted_cut: upper(0),
            is_wide: false,
            tried: TriedWays::default(),
            period: 1,
            largest_rate: None,
            has_rest: true,
            cut_per_bit: 0,
            pace: TailPace::default(),
        }
    }

    /// Finds a cut beyond which the tail is bounded at all.
    pub(crate) fn find_cut(&mut self, host: &mut dyn Host, body: &mut Evaluation<'_>) -> Result<()> {
        let least = self.cut.clone();
        let mut probe = |tail: &mut Self, doublings: u32| {
            tail.cut = least.clone() << doublings;
            tail.wanted_cut = upper(&tail.cut);
            tail.size = tail.estimate(host, body, tail.probe, &infinity())?.value.size();
            Ok(())
        };
        match tried(probe(self, 0))? {
            Err(failure) if !diverges(&failure) => {}
            settled => return settled,
        }
        if tried(probe(self, FAR_BITS))?.is_err() {
            self.probe = PROBES[1];
            probe(self, FAR_BITS)?;
        }
        let mut doublings = 1;
        while doublings < FAR_BITS {
            if tried(probe(self, doublings))?.is_ok() {
                return Ok(());
            }
            doublings += 1 + doublings / 24 * 4;
        }
        probe(self, FAR_BITS)
    }

    /// Returns whether the tail needs a series in the inverse of the logarithm, whose terms hardly fall.
    pub(crate) fn has_logarithmic_series(&self) -> bool {
        self.features.has_slow_logarithm && !self.falls_quickly
    }

    /// Allows a wide result after `units` of further work. `None` forbids it.
    pub(crate) fn allow_wide(&mut self, host: &dyn Host, units: Option<u64>) {
        self.pace = TailPace::new(host, units);
    }

    /// Returns the tail if its error is at most 2^-`bits` times `magnitude`, or times its own size, or if it stays wide.
    /// Otherwise moves the cut outwards. The tail of a product is the sum of its logarithms.
    pub(crate) fn advance(
        &mut self,
        host: &mut dyn Host,
        body: &mut Evaluation<'_>,
        magnitude: &Float,
        bits: u32,
    ) -> Result<Option<Complex>> {
        self.pace.arrive(host, &self.cut);
        self.wanted_cut = upper(0);
        let result = self.enclose_or_move(host, body, magnitude, bits);
        self.wanted_cut.max_mut(&upper(&self.cut));
        self.pace.leave(host);
        result
    }

    fn enclose_or_move(
        &mut self,
        host: &mut dyn Host,
        body: &mut Evaluation<'_>,
        magnitude: &Float,
        bits: u32,
    ) -> Result<Option<Complex>> {
        let tolerance =
            if magnitude.is_zero() { upper(&self.size >> (2 * bits)) } else { upper(magnitude >> bits) };
        if self.size <= tolerance && self.moves == 0 && self.order.is_none() {
            return Ok(Some(Complex::disc(bits, &self.size)));
        }
        let accuracy = match self.order {
            _ if self.falls_quickly => self.probe,
            Some(order) => Accuracy { order, bits: whole_words(bits + 12 + self.cancelled_bits(bits)) },
            None => {
                self.order = Some(self.plan_expansion(bits_above(&self.size, &tolerance).min(bits)));
                return Ok(None);
            }
        };
        self.moves += 1;
        let estimate = match tried(self.estimate(host, body, accuracy, &upper(&tolerance >> 8_u32)))? {
            Ok(estimate) => estimate,
            Err(failure) if self.moves > MOVES_MAX / 8 || diverges(&failure) => return Err(failure),
            Err(_) => {
                self.cut <<= 1;
                return Ok(None);
            }
        };
        let missing = bits_above(&estimate.error, &tolerance.max(&(estimate.value.least_size() >> bits)));
        if missing == 0 {
            return Ok(Some(estimate.value));
        }
        if self.moves > MOVES_MAX {
            return self.give_up(estimate.value);
        }
        match estimate.fall {
            Fall::Unknown => self.cut <<= 1,
            Fall::Exponential { rate, power } => {
                let mut factor = upper(missing + 4) * 0.7_f64 / rate + 1_u32;
                if power > UNIT {
                    factor.root_mut(u32::try_from((power - 1) / UNIT + 1).unwrap_or(1).min(16));
                }
                // A few terms more of an exploding body may be too large to compute.
                let factor_max = if self.features.explodes {
                    1.3
                } else if self.cut <= 16 {
                    16.0
                } else {
                    2.0
                };
                let factor = factor.clamp(&1.05, &factor_max).to_rational().unwrap_or_else(|| 2.into());
                self.cut = (factor * &self.cut).ceil();
            }
            // Beyond some thousand terms, a longer expansion is cheaper than a further cut.
            Fall::Power { rate }
                if self.kind != LimitKind::Integral
                    && self.cut >= 4096
                    && rate >= SLOW_RATE
                    && accuracy.order < self.order_max(bits) =>
            {
                self.order = Some(2 * accuracy.order);
            }
            Fall::Power { rate } => {
                let doublings = doublings(missing, &rate);
                self.wanted_cut = upper(&self.cut) << doublings.min(FAR_BITS);
                if self.is_slow(host, missing, &rate, bits) {
                    // The bound may still improve, where a kink or an exponential lies further out.
                    let mut far = Self { cut: self.cut.clone() << FAR_BITS, ..self.clone() };
                    if self.pace.is_narrowing
                        || matches!(far.estimate(host, body, accuracy, &infinity())?.fall, Fall::Power { rate } if self.is_slow(host, missing, &rate, bits))
                    {
                        return self.narrow(host, body, estimate.value, estimate.error);
                    }
                }
                self.cut <<= doublings.min(if self.is_counted() {
                    2
                } else {
                    bits_above(&upper(&self.cut), &upper(1))
                });
            }
        }
        Ok(None)
    }

    /// Returns whether the work grows in proportion to the cut.
    fn is_counted(&self) -> bool {
        self.kind != LimitKind::Integral || self.features.oscillates
    }

    /// Returns whether no cut within reach gives the `missing` bits.
    fn is_slow(&self, host: &dyn Host, missing: u32, rate: &Float, bits: u32) -> bool {
        let doublings = doublings(missing, rate);
        if !self.is_counted() {
            return doublings > 16 * bits && *rate < SLOW_RATE;
        }
        // The later pieces of an integral need fewer digits.
        let saved = u32::from(self.kind == LimitKind::Integral);
        (doublings > COUNTED_BITS_MAX && *rate < SLOW_RATE)
            || self.pace.exceeds_budget(host, doublings - saved)
    }

    /// Doubles the cut of a slow tail as long as its share of the work lasts.
    fn narrow(
        &mut self,
        host: &dyn Host,
        body: &Evaluation<'_>,
        value: Complex,
        error: Float,
    ) -> Result<Option<Complex>> {
        let values = if self.is_counted() { upper(&self.cut) * self.period } else { upper(0) };
        if !self.pace.may_double(host, &(values * body.point_units(PROBES[0].bits))) {
            return self.give_up(value);
        }
        self.pace.is_narrowing = true;
        // An integral goes on with its largest tail.
        self.size = error;
        self.cut <<= 1;
        Ok(None)
    }

    fn give_up(&mut self, value: Complex) -> Result<Option<Complex>> {
        self.is_wide = self.pace.allows_wide();
        if self.is_wide { Ok(Some(value)) } else { Err(unclear(Words::SlowBound)) }
    }

    /// Returns the precision that the series of [`slow_rates`] lose. Their terms reach exp(|r| X).
    fn cancelled_bits(&self, bits: u32) -> u32 {
        let Some(rate) = &self.largest_rate else { return 0 };
        32 + upper(rate * &self.cut).to_u32_saturating().unwrap_or(bits).min(bits) * 3 / 2
    }

    fn order_max(&self, bits: u32) -> u32 {
        if self.features.nested_terms == 0 { bits / 3 } else { 0 }.min(200)
    }

    /// Balances the length of the expansion against the work before the cut. Returns its order.
    fn plan_expansion(&mut self, bits: u32) -> u32 {
        let bits = bits.max(64);
        // Each wave or term of a confluent function is costly. At this cut, each term of its series gives four bits.
        if (self.features.oscillates || self.kind != LimitKind::Integral)
            && self.features.factorial_scale > 0.0
            && self.features.nested_terms == 0
            && let Some(cut) = upper(self.features.factorial_scale * 1.7 * f64::from(bits)).to_integer()
        {
            self.cut = self.cut.clone().max(cut.into());
            return bits / 4 + self.probe.order;
        }
        let is_far = self.cut > 64;
        // The bits that each term of the expansion should gain.
        let term_bits = match (self.kind, self.features.nested_terms) {
            (LimitKind::Integral, _) if self.features.oscillates => bits.ilog2() - 1,
            (LimitKind::Integral, 0) => bits.isqrt() * 2 / 5,
            (LimitKind::Integral, terms) if terms <= self.probe.order as usize => bits.isqrt() * 3 / 5,
            (LimitKind::Integral, _) => bits.isqrt(),
            (_, 0) if is_far => bits.ilog2() - 4,
            (_, 0) => bits.ilog2() + 1,
            _ if is_far => bits.ilog2() - 1,
            _ => bits.ilog2() + 2,
        };
        // A range that begins far out may need no other cut.
        let is_closed = self.largest_rate.is_some() && !self.has_rest && self.kind == LimitKind::Integral;
        if !is_far && !is_closed {
            self.cut <<= term_bits - 2;
        }
        self.cut = self.cut.clone().max(Rational::from(self.cut_per_bit) * bits);
        (bits + 16) / term_bits + self.probe.order
    }

    /// Encloses the tail at the present cut.
    pub(crate) fn estimate(
        &mut self,
        host: &mut dyn Host,
        body: &mut Evaluation<'_>,
        accuracy: Accuracy,
        tolerance: &Float,
    ) -> Result<Estimate> {
        let mut expander = Expander::new(host, &self.cut, accuracy, self.kind != LimitKind::Integral)?;
        let expansion = self.expand(&mut expander, body);
        self.features = expander.features;
        let expansion = expansion?;
        if let Ok(envelope) = tried(expander.envelope(&expansion))? {
            let against_harmonic = expander.scales.product(envelope.scale, Scale::X)?;
            // The real or the imaginary part keeps its sign, and has at least the size of a multiple of 1/x.
            if !envelope.range.has_zero() && expander.scales.trend(against_harmonic)? != Ordering::Less {
                return Err(undefined(Words::Diverges));
            }
            self.falls_quickly = expander.scales.quick_fall(envelope.scale).is_some();
        }
        if expander.host.methods().bounds_slow_tails && self.features.nested_exponentials == 0 {
            let rates = RateRange::of(&expander.scales, &expansion);
            if self.largest_rate.is_some() || rates.is_slow(body, self.period) {
                self.largest_rate = Some(rates.largest);
                self.falls_quickly = false;
            } else {
                self.cut_per_bit = rates.cut_per_bit();
            }
        }
        self.has_rest = expansion.rest.is_some();
        total(&mut expander, &expansion, tolerance, self.largest_rate.is_some())
    }

    /// Expands the body, or its logarithm in a product.
    fn expand_term(
        &self,
        expander: &mut Expander<'_>,
        body: &mut Evaluation<'_>,
        variable: &Expansion,
    ) -> Result<Expansion> {
        let value = expander.expand(body, variable)?;
        if self.kind == LimitKind::Product { expander.ln(&value, false) } else { Ok(value) }
    }

    fn expand(&self, expander: &mut Expander<'_>, body: &mut Evaluation<'_>) -> Result<Expansion> {
        let sign = Constant::of(expander.scales.bits, self.end.sign);
        let Some(point) = &self.end.point else {
            if self.period > 1 {
                return self.expand_classes(expander, body);
            }
            return self.expand_term(expander, body, &Expansion::term(Scale::X, sign));
        };
        let variable =
            expander.sum(&expander.number(point), &Expansion::term(Scale::plain(-UNIT, 0), sign))?;
        let value = expander.expand(body, &variable)?;
        expander.shifted(&value, Scale::plain(-2 * UNIT, 0))
    }
}
