//! Encloses the integral over one piece of the range.
//!
//! The range of the integrand times the length is always an enclosure. If the integrand continues holomorphically to an
//! ellipse around the piece, a rule of `legendre` and its bound give a far narrower one.

use job::expressions::Words;
use rug::{Float, Rational};

use super::legendre::{error_bound, rule, usual_degree};
use crate::{
    evaluation::{Effort, Ellipse, Evaluation, Values},
    host::{Failure, Host, Result, limb_product_units, tried, whole_words},
    numbers::{BOUND_BITS, Complex, Interval, IntervalError, bits_above, infinity, upper},
};

const GUARD_BITS: u32 = 10;
/// Rounding may exceed the tolerance by this many bits before a rule is applied again.
const SLACK_BITS: u32 = 12;
/// The ellipses to try, as tenths of the binary logarithm of their half axes' sum. The third just avoids a singularity
/// that is one length away from the piece.
const ELLIPSES: [u32; 13] = [12, 17, 24, 32, 42, 55, 75, 110, 180, 320, 640, 1600, 5000];
const FIRST_ELLIPSE: usize = 2;

#[derive(Clone)]
pub(super) struct Span {
    pub(super) low: Rational,
    pub(super) high: Rational,
    /// About how many halvings have led to its length.
    pub(super) depth: u32,
    /// The precision that cancellation in the integrand costs.
    pub(super) extra_bits: u32,
    /// Whether it was cut off beside a kink. It is then halved before that is tried again.
    pub(super) is_beside_kink: bool,
}

impl Span {
    pub(super) fn length(&self) -> Rational {
        Rational::from(&self.high - &self.low)
    }

    pub(super) fn point(&self, share: (u32, u32)) -> Rational {
        self.length() * Rational::from(share) + &self.low
    }

    /// Returns the bits that it takes to tell the span's points apart.
    fn position_bits(&self) -> u32 {
        bits_above(&upper(&self.low), &upper(&self.length()))
    }

    /// Returns the cost of the arithmetic on its ends.
    pub(super) fn units(&self) -> u64 {
        let parts = [self.low.numer(), self.low.denom(), self.high.numer(), self.high.denom()];
        4_000 + 20 * limb_product_units(parts.iter().map(|part| part.significant_bits()).sum())
    }

    /// Beside a double zero, values cancel twice as far as positions.
    fn bound_bits(&self) -> u32 {
        whole_words(40 + 2 * self.position_bits() + self.extra_bits)
    }

    /// Evaluates the integrand at a point that is unlikely to be special, and raises the precision while that fails.
    pub(super) fn sample(
        &mut self,
        host: &mut dyn Host,
        body: &mut Evaluation<'_>,
        bits: u32,
    ) -> Result<Complex> {
        let point = self.point(SAMPLE);
        let mut trial = self.clone();
        loop {
            let value = body.at(host, Interval::of_rational(trial.bound_bits(), &point)).cloned();
            if value.is_ok() {
                self.extra_bits = trial.extra_bits;
            }
            if trial.extra_bits > 4 * bits + 1024
                || !matches!(value, Err(Failure::Value(IntervalError::Unclear(_))))
            {
                return value;
            }
            trial.extra_bits = 2 * trial.extra_bits + 64;
        }
    }
}

pub(super) const SAMPLE: (u32, u32) = (1823, 4099);

pub(super) struct Piece {
    pub(super) span: Span,
    effort: Effort,
    /// The range times the length.
    pub(super) crude: Result<Complex>,
}

struct Plan {
    /// The degree that the bound needs, before it is rounded up to that of a rule.
    degree: u32,
    axes: Interval,
    /// The bound on the integrand, times half the length.
    size: Float,
}

/// An enclosure of a piece, and an estimate of the integral of the integrand's size.
pub(super) struct Quadrature {
    pub(super) value: Complex,
    pub(super) magnitude: Float,
}

impl Piece {
    pub(super) fn new(host: &mut dyn Host, body: &mut Evaluation<'_>, span: Span) -> Result<Self> {
        let mut piece = Self { span, effort: Effort::Plain, crude: Err(Failure::Stopped) };
        piece.survey(host, body)?;
        if piece.crude.is_err() && body.may_cancel() {
            piece.effort = Effort::Tight;
            piece.survey(host, body)?;
        }
        Ok(piece)
    }

    fn survey(&mut self, host: &mut dyn Host, body: &mut Evaluation<'_>) -> Result<Values> {
        let bits = self.span.bound_bits();
        host.charge(self.span.units())?;
        let path =
            body.along(host, &Interval::between(bits, &self.span.low, &self.span.high), self.effort)?;
        self.crude =
            path.result().map(|range| range.scaled(&Interval::of_rational(bits, &self.span.length())));
        Ok(path)
    }

    pub(super) fn size(&self) -> Float {
        self.crude.as_ref().map_or_else(|_| infinity(), Complex::size)
    }

    /// Aims at an error of 2^-`bits` times `magnitude`, or times the size of the piece. Returns `None` if the piece should
    /// be halved.
    pub(super) fn integrate(
        &mut self,
        host: &mut dyn Host,
        body: &mut Evaluation<'_>,
        magnitude: &Float,
        bits: u32,
    ) -> Result<Option<Quadrature>> {
        let mut size = self.size();
        if size > upper(magnitude << 2_u32) {
            let Ok(sample) = tried(self.span.sample(host, body, bits))? else { return Ok(None) };
            size = if sample.is_zero() { size >> BOUND_BITS } else { sample.size() * self.span.length() };
        }
        let tolerance = size.max(magnitude) >> bits;
        let mut path = self.survey(host, body)?;
        let mut plan = self.plan(host, body, &path, &tolerance, bits)?;
        if plan.is_err() && self.effort == Effort::Plain && self.span.depth >= 3 && body.may_cancel() {
            self.effort = Effort::Tight;
            path = self.survey(host, body)?;
            plan = self.plan(host, body, &path, &tolerance, bits)?;
        }
        let Some(plan) = plan.ok().filter(|plan| plan.degree <= degree_max(bits)) else { return Ok(None) };
        let degree = usual_degree(plan.degree);
        let mut needed = bits_above(&self.size(), &tolerance).min(bits) + GUARD_BITS;
        let mut best: Option<Quadrature> = None;
        for _ in 0..4 {
            let Ok(next) = tried(self.apply(host, body, degree, needed, bits))? else {
                needed += self.span.bound_bits();
                continue;
            };
            let missing = bits_above(&next.value.width(), &upper(&next.magnitude >> bits).max(&tolerance));
            let is_stuck = best.is_some_and(|best| (next.value.width() << 8_u32) > best.value.width());
            best = Some(next);
            if missing <= SLACK_BITS || is_stuck {
                break;
            }
            needed = whole_words(needed) + missing.min(4 * bits);
        }
        let error = error_bound(&plan.size, &plan.axes, degree)?;
        Ok(best.map(|best| Quadrature { value: best.value.widened(&error), ..best }))
    }

    /// Cuts a small span around a kink out of the piece. The secant's error shrinks with the square of the length.
    pub(super) fn around_kink(
        &mut self,
        host: &mut dyn Host,
        body: &mut Evaluation<'_>,
    ) -> Result<Option<[Span; 3]>> {
        let path = self.survey(host, body)?;
        let span = &self.span;
        let gained = span.depth.min(span.position_bits()) * 2 / 3;
        let ends = [&span.low, &span.high].map(|end| Interval::of_rational(span.bound_bits(), end));
        let share = body.kink_share(host, &path, ends)?.filter(|share| *share > 0 && *share < 1);
        let Some(step) = share.and_then(|share| (share << gained).to_integer()) else { return Ok(None) };
        let [low, high] =
            [-1_i32, 1].map(|side| ((span.length() * (step.clone() + side)) >> gained) + &span.low);
        let side = Span { is_beside_kink: true, ..span.clone() };
        Ok((span.low < low && high < span.high).then(|| {
            [
                Span { high: low.clone(), ..side.clone() },
                Span { low: high.clone(), ..side },
                Span { low, high, depth: span.depth + gained - 1, ..span.clone() },
            ]
        }))
    }

    /// Looks for the ellipse that allows the lowest degree.
    fn plan(
        &self,
        host: &mut dyn Host,
        body: &mut Evaluation<'_>,
        path: &Values,
        tolerance: &Float,
        bits: u32,
    ) -> Result<Result<Plan>> {
        let [middle, half] = self.middle_and_half(self.span.bound_bits());
        let mut with_ellipse = |tenths: u32| {
            host.charge_products(20, middle.bits())?;
            let axes =
                Interval::of(BOUND_BITS, &(upper(TENTH_POWERS[tenths as usize % 10]) << (tenths / 10)));
            let inverse = axes.inverse()?;
            let ellipse = Ellipse {
                axis: middle.widened(&((&axes + &inverse).over(2) * &half).high),
                height: ((&axes - &inverse).over(2) * &half).high,
            };
            let size = upper(&body.bound_on(host, path, &ellipse, self.effort)? * &half.high);
            Ok(Plan { degree: (5 * (bits_above(&size, tolerance) + 3)).div_ceil(tenths), axes, size })
        };
        // A small piece beside a kink allows a huge ellipse.
        let far = ELLIPSES
            .partition_point(|tenths| *tenths + 40 <= 10 * self.span.depth.min(self.span.position_bits()));
        let mut first = FIRST_ELLIPSE;
        let mut best: Result<Plan> = tried(with_ellipse(ELLIPSES[first.max(far.saturating_sub(1))]))?;
        if far > first + 1 {
            match &best {
                Ok(plan) if plan.degree <= 12 => return Ok(best),
                Err(failure) if is_kink(failure) => return Ok(best),
                _ => best = tried(with_ellipse(ELLIPSES[first]))?,
            }
        }
        if best.as_ref().is_err_and(is_kink) {
            return Ok(best);
        }
        let mut improve = |best: &mut Result<Plan>, index: usize| {
            let next = tried(with_ellipse(ELLIPSES[index]))?.ok();
            let better = next.filter(|next| !best.as_ref().is_ok_and(|best| best.degree <= next.degree));
            Result::Ok(better.map(|better| *best = Ok(better)).is_some())
        };
        while best.as_ref().is_ok_and(|best| best.degree > 8)
            && first + 1 < ELLIPSES.len()
            && improve(&mut best, first + 1)?
        {
            first += 1;
        }
        if first == FIRST_ELLIPSE {
            let wanted = bits_above(&self.size(), tolerance).min(bits);
            for index in (0..FIRST_ELLIPSE).rev() {
                let least = 5 * wanted / ELLIPSES[index];
                if least < best.as_ref().map_or(u32::MAX, |best| best.degree).min(degree_max(bits)) {
                    improve(&mut best, index)?;
                }
            }
        }
        Ok(best)
    }

    fn middle_and_half(&self, bits: u32) -> [Interval; 2] {
        [self.span.point((1, 2)), self.span.length() / 2_u32].map(|value| Interval::of_rational(bits, &value))
    }

    /// Applies a rule with `needed` significant bits.
    fn apply(
        &self,
        host: &mut dyn Host,
        body: &mut Evaluation<'_>,
        degree: u32,
        needed: u32,
        bits: u32,
    ) -> Result<Quadrature> {
        let mut rule_bits = whole_words(bits + GUARD_BITS) + 64;
        while rule_bits < needed + self.span.extra_bits {
            rule_bits *= 2;
        }
        let bits = whole_words(needed + self.span.position_bits() + self.span.extra_bits);
        let [middle, half] = self.middle_and_half(bits);
        let mut sum = Complex::of(bits, 0);
        let mut magnitude = upper(0);
        for weighted in rule(host, degree, rule_bits)?.iter() {
            let offset = &half * &weighted.node;
            let left = body.at(host, &middle - &offset)?.clone();
            let right = body.at(host, &middle + &offset)?;
            if !left.has_zero() && !right.has_zero() {
                magnitude += (left.size() + right.size()) * &weighted.weight.low;
            }
            sum = sum + (left + right).scaled(&weighted.weight);
        }
        Ok(Quadrature { value: sum.scaled(&half), magnitude: magnitude * &half.low })
    }
}

/// About 2^(n/10).
const TENTH_POWERS: [f64; 10] = [1.0, 1.072, 1.149, 1.232, 1.32, 1.415, 1.516, 1.625, 1.742, 1.867];

fn is_kink(failure: &Failure) -> bool {
    matches!(failure, Failure::Value(IntervalError::Unclear(Words::NotSmooth)))
}

/// The nodes of a higher degree would cost more than they save.
fn degree_max(bits: u32) -> u32 {
    usual_degree((bits * 2 / 5).min(100 + bits / 9))
}
