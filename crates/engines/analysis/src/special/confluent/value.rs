//! Chooses how to enclose a confluent function on a rectangle.
//!
//! The power series cancel, and would magnify the width of their argument. So they are added up at its centre, with more
//! bits. By Schwarz's lemma, a function that is at most M on a circle of radius r changes by at most 2 M d / r within a
//! distance d < r of the centre. The same lemma covers the orders next to a pole of the parts, since the functions are
//! entire in their order.
//!
//! For a real order of at least -1/2, Poisson's integrals write J, H and I as (z/2)^order / gamma(order + 1) times a mean
//! of cos(z t), sin(z t) and cosh(z t) for t from 0 to 1. For an integer order, Bessel's integral makes J and I means of
//! such waves without a factor. Both bound them on wide rectangles.

use job::expressions::Words;
use rug::Float;

use super::{
    coefficient::Parameter,
    gamma::inverse_gamma,
    parts::{Kind, Part, Parts, Sector},
    series::{Ending, Length},
};
use crate::{
    host::{Host, Result, tried, unclear},
    numbers::{BOUND_BITS, Complex, Interval, bits_above, upper},
    special::cost_factor,
};

/// A wide rectangle that needs more terms, beyond those for its order, is better cut into smaller ones.
const WIDE_TERMS_MAX: u32 = 500;
const TERMS_MAX: u32 = 1 << 24;
const CANCELLED_BITS_MAX: u32 = 1 << 20;
/// The guard bits cover this much cancellation.
const HARMLESS_BITS: u32 = 12;

/// A function that is holomorphic around its arguments.
#[derive(Clone)]
pub(super) struct Branch {
    pub(super) kind: Kind,
    pub(super) order: Parameter<Complex>,
    pub(super) turns: i32,
    /// Whether the argument, the order and the value are real. Only the real part of a result counts then.
    pub(super) is_real: bool,
}

/// A part at one h, before its series is added up.
struct Summand {
    part: Part<Complex>,
    y: Complex,
    length: Length,
}

struct Plan {
    h: Complex,
    /// [`Sector::sign`].
    sign: i32,
    summands: Vec<Summand>,
    gained_bits: u32,
    peak_bits: u32,
}

#[derive(Clone, Copy)]
enum Region {
    Near,
    Far,
}

impl Branch {
    pub(super) fn at(&self, host: &mut dyn Host, z: &Complex) -> Result<Complex> {
        if self.is_wide(z) {
            let rough = self.rough(host, z)?.real_if(self.is_real);
            // A divisor or a logarithm needs to know that there is no zero.
            let centred = if rough.has_zero() { self.centred(host, z)? } else { None };
            return Ok(centred.into_iter().fold(rough, |rough, centred| rough.intersection(&centred)));
        }
        let bits = z.bits();
        let reach = self.exponent(z).least_size();
        let ends = self.order.fraction.is_some_and(|order| order.denominator == 2);
        if (reach > self.far_reach(bits) || (ends && reach > 2))
            && let Ok(plans) = tried(self.far_plans(host, z, bits))?
            && plans.iter().all(|plan| {
                plan.gained_bits >= bits
                    && reach > 8 * u64::from(plan.peak_bits.saturating_sub(HARMLESS_BITS))
            })
        {
            return hull_of(host, &plans);
        }
        let cancelled_bits = self.cancelled_bits(z);
        if (cancelled_bits > 2 * HARMLESS_BITS || !z.re.is_narrow())
            && let Some(value) = self.centred(host, z)?
        {
            return Ok(value);
        }
        self.near(host, &z.with_bits(bits + cancelled_bits))
    }

    /// Encloses the values on a small rectangle by that at its centre.
    fn centred(&self, host: &mut dyn Host, z: &Complex) -> Result<Option<Complex>> {
        let centre = z.middle();
        let reach = centre.least_size();
        let radius =
            if self.kind.is_gaussian() { z.size().recip() } else { upper(1) }.min(&(reach.clone() / 4_u32));
        let share = upper(&(z - &centre).size() / &radius);
        if reach < 1 || z.is_point() || share >= 0.25 || self.is_wide(&centre) {
            return Ok(None);
        }
        let disc = centre.with_bits(BOUND_BITS).widened(&radius);
        let is_mean_tight = self.kind == Kind::BesselJ
            && self.order.integer().is_some_and(|order| reach > order.unsigned_abs());
        let around = if is_mean_tight {
            self.mean_bound(host, &disc)
        } else {
            Self { is_real: false, ..self.clone() }.rough(host, &disc)
        };
        let Ok(around) = tried(around)? else { return Ok(None) };
        let change = upper(&around.size() * &share) << 1_u32;
        Ok(tried(self.at(host, &centre))?.ok().map(|value| value.widened(&change)))
    }

    /// Returns a size of the exponent below which no asymptotic series reaches a precision of `bits`.
    fn far_reach(&self, bits: u32) -> u32 {
        let has_only_hankel =
            matches!(self.kind, Kind::BesselJ | Kind::BesselY | Kind::BesselI | Kind::BesselK);
        bits / 3 * if has_only_hankel { 1 } else { 2 }
    }

    fn is_wide(&self, z: &Complex) -> bool {
        z.is_wide() || self.order.value().width() > 1e-6
    }

    /// See [`Confluent::without_growth`](super::Confluent::without_growth).
    pub(super) fn without_growth(&self, host: &mut dyn Host, z: &Complex) -> Result<(Complex, Complex)> {
        let rises = self.kind == Kind::Ei || (self.kind == Kind::BesselI && z.re.low > 0);
        let rate = Complex::of(z.bits(), if rises { 1 } else { -1 });
        let mut plans = self.far_plans(host, z, 4)?;
        for plan in &mut plans {
            let (degree, scale) = if self.kind.is_gaussian() { (-2, 4) } else { (-1, 2 * plan.sign) };
            let removed = &rate * Complex::of(z.bits(), scale);
            for Summand { part, .. } in &mut plan.summands {
                part.degree = degree;
                part.rate = Some(part.rate.iter().fold(-&removed, |sum, own| sum + own));
            }
        }
        Ok((rate, hull_of(host, &plans)?.real_if(self.is_real)))
    }

    /// Returns the w for which the function behaves like exp(w), or like cosh(w).
    fn exponent(&self, z: &Complex) -> Complex {
        let z = z.with_bits(BOUND_BITS);
        match self.kind {
            Kind::Erf | Kind::Erfc => -z.square(),
            Kind::BesselK => -z,
            Kind::BesselI | Kind::Ei => z,
            _ => z.times_i(),
        }
    }

    /// Estimates how far the terms of the power series exceed the value.
    fn cancelled_bits(&self, z: &Complex) -> u32 {
        let exponent = self.exponent(z);
        let growth = match self.kind {
            Kind::Erfc | Kind::BesselK | Kind::Ei => exponent.re.low.clone(),
            Kind::Erf => upper(0).max(&exponent.re.low),
            _ => exponent.re.size(),
        };
        whole((exponent.size() - growth) * 1.45_f64).min(CANCELLED_BITS_MAX)
    }

    /// Encloses the values on a wide rectangle by all bounds that apply.
    fn rough(&self, host: &mut dyn Host, z: &Complex) -> Result<Complex> {
        let width = z.width().max(&self.order.value().width());
        let wanted = 2 + bits_above(&upper(1), &width).min(24);
        let mut bounds = Vec::new();
        if let Ok(plans) = tried(self.far_plans(host, z, wanted))?
            && let Ok(far) = tried(hull_of(host, &plans))?
        {
            if plans.iter().all(|plan| plan.gained_bits >= wanted && plan.peak_bits <= HARMLESS_BITS) {
                return Ok(far);
            }
            bounds.push(far);
        }
        bounds.extend(tried(self.mean_bound(host, z))?.ok());
        let near = tried(self.near(host, z))?.or_else(|failure| bounds.pop().ok_or(failure))?;
        Ok(bounds
            .into_iter()
            .fold(near.real_if(self.is_real), |all, bound| all.intersection(&bound.real_if(self.is_real))))
    }

    fn mean_bound(&self, host: &mut dyn Host, z: &Complex) -> Result<Complex> {
        host.charge_functions(if self.kind.is_gaussian() { 24 } else { 6 }, BOUND_BITS)?;
        let order = self.order_with(BOUND_BITS);
        let has_mean = order.value().is_real() && order.value().re.low >= -0.5;
        let factor = match self.kind {
            Kind::Erf => return Ok(z.with_bits(BOUND_BITS).erf()),
            Kind::Erfc => return Ok((-z.with_bits(BOUND_BITS).erf()).plus(1)),
            Kind::BesselJ | Kind::BesselI
                if order.integer().is_some() && (!has_mean || z.size() > order.value().size()) =>
            {
                Interval::of(BOUND_BITS, 1)
            }
            Kind::BesselJ | Kind::BesselI | Kind::StruveH if has_mean => {
                let power = Complex::from(z.rough_modulus().over(2)).power(order.value())?;
                (power * inverse_gamma(host, &order.moved(1, 1))?).modulus()
            }
            _ => return Err(unclear(Words::SizeOpen)),
        };
        Ok(Complex::disc(z.bits(), &(factor * self.exponent(z).re.absolute().exp()).high))
    }

    fn order_with(&self, bits: u32) -> Parameter<Complex> {
        Parameter::new(self.order.value().with_bits(bits), self.order.fraction)
    }

    fn near(&self, host: &mut dyn Host, z: &Complex) -> Result<Complex> {
        if let Some(pole) = self.pole_among_orders() {
            return self.around_order(host, z, pole);
        }
        let sector = Sector { sign: if z.re.high < 0 { -1 } else { 1 }, turns: self.turns, side: 1 };
        self.plan(host, Region::Near, sector, z, z.bits())?.sum(host)
    }

    /// Returns an order at which the parts near zero have a pole, if the order cannot be told from it.
    fn pole_among_orders(&self) -> Option<Complex> {
        let order = Some(self.order.value()).filter(|order| !order.is_point())?;
        let shift = Interval::of(order.bits(), u8::from(self.kind == Kind::StruveH)).over(2);
        let pole = Complex::from(Interval::of(order.bits(), &(&order.re + &shift).floors().high) - shift);
        let has_pole = matches!(self.kind, Kind::BesselK | Kind::BesselY) || pole.re.high <= -1;
        (has_pole && pole.is_point() && (order - &pole).has_zero()).then_some(pole)
    }

    /// Eight squares cover the circle of radius 1/4 around the pole.
    fn around_order(&self, host: &mut dyn Host, z: &Complex, pole: Complex) -> Result<Complex> {
        let share = (self.order.value() - &pole).size() * 4_u32;
        if share >= 1 || pole.size() > TERMS_MAX || z.has_zero() {
            return Err(unclear(Words::NearPole));
        }
        let with_order = |order| Self { order: Parameter::new(order, None), is_real: false, ..self.clone() };
        let mut bound = upper(0);
        for square in (0..9).filter(|square| *square != 4) {
            let [re, im] = [square / 3, square % 3].map(|place| Interval::of(BOUND_BITS, place - 1).over(4));
            let order = (Complex::new(re, im) + &pole).widened(&upper(0.125));
            bound.max_mut(&with_order(order).rough(host, &z.with_bits(BOUND_BITS))?.size());
        }
        Ok(with_order(pole).near(host, z)?.widened(&(upper(&bound * &share) << 1_u32)))
    }

    /// Cuts the rectangle along the axes at which the parts change.
    fn far_plans(&self, host: &mut dyn Host, z: &Complex, wanted: u32) -> Result<Vec<Plan>> {
        if z.least_size() < 1 {
            return Err(unclear(Words::SizeOpen));
        }
        let mut plans = Vec::new();
        for (sign, re) in by_signs(&z.re) {
            let has_sides =
                matches!(self.kind, Kind::BesselI | Kind::Ei) || (self.kind == Kind::BesselK && sign < 0);
            for (side, im) in
                if has_sides { by_signs(&z.imaginary_part()) } else { vec![(1, z.imaginary_part())] }
            {
                let sector = Sector { sign, turns: self.turns, side: sign * side };
                plans.push(self.plan(host, Region::Far, sector, &Complex::new(re.clone(), im), wanted)?);
            }
        }
        Ok(plans)
    }

    fn plan(
        &self,
        host: &mut dyn Host,
        region: Region,
        sector: Sector,
        z: &Complex,
        wanted: u32,
    ) -> Result<Plan> {
        let order = self.order_with(z.bits());
        let mut parts = Parts { host, kind: self.kind, order: &order, sector, joins_waves: self.is_real };
        let usual = (WIDE_TERMS_MAX + wanted).saturating_add(whole(order.value().size())).min(TERMS_MAX);
        let (parts, count_max) = match region {
            Region::Near => (parts.near_zero()?, if self.is_wide(z) { usual } else { TERMS_MAX }),
            Region::Far => (parts.far_from_zero()?, usual.min(16 * (wanted + 16))),
        };
        let h = if sector.sign < 0 { -z.over(2) } else { z.over(2) };
        let mut plan = Plan { h, sign: sector.sign, summands: Vec::new(), gained_bits: wanted, peak_bits: 0 };
        let sizes: Vec<_> = parts.iter().map(|part| hankel_size(part, &plan.h)).collect();
        let largest = sizes.iter().flatten().map(|size| size.0).max().unwrap_or(0);
        for (part, size) in parts.into_iter().zip(sizes) {
            let spared = size.map_or(0, |size| u32::try_from(largest - size.1).unwrap_or(0).min(wanted));
            host.charge_products(25 + 3 * cost_factor([z]), z.bits())?;
            let y = plan.h.integer_power(part.degree)? * &part.scale;
            let length = part.series.length(host, &y, wanted - spared, count_max)?;
            plan.gained_bits = plan.gained_bits.min(length.gained_bits + spared);
            plan.peak_bits = plan.peak_bits.max(length.peak_bits);
            plan.summands.push(Summand { part, y, length });
        }
        Ok(plan)
    }
}

impl Plan {
    fn sum(&self, host: &mut dyn Host) -> Result<Complex> {
        let h = &self.h;
        let mut total = Complex::of(h.bits(), 0);
        for Summand { part, y, length } in &self.summands {
            let halves = part.power.times(2).integer().and_then(|halves| halves.to_i32());
            let functions =
                2 * u32::from(halves.is_none()) + u32::from(part.rate.is_some() || part.logarithm.is_some());
            host.charge_functions(functions * cost_factor([h, &part.power]), h.bits())?;
            host.charge_products(10 + 10 * cost_factor([h, y]), h.bits())?;
            let power = match halves {
                Some(halves) if halves % 2 != 0 => h.sqrt().integer_power(halves)?,
                _ => h.power(&part.power)?,
            };
            let sums = part.series.sums(host, y, length, part.logarithm.is_some())?;
            let mut value = sums.plain;
            if let Some(offset) = &part.logarithm {
                value = value * (h.ln()? + offset) - sums.weighted.over(2);
            }
            if let Some(rate) = &part.rate {
                value = value * (h.natural_power(part.degree.unsigned_abs()) * rate).exp();
            }
            total = total + value * power * &part.factor;
        }
        Ok(total)
    }
}

/// Estimates the least and the largest binary exponent of a part with Hankel's series. The smaller of two needs fewer terms.
fn hankel_size(part: &Part<Complex>, h: &Complex) -> Option<(i64, i64)> {
    let rate = part.rate.as_ref().filter(|_| part.series.ending == Ending::Hankel)?;
    let growth = (h.with_bits(BOUND_BITS) * rate).re;
    let factor = i64::from(part.factor.size().get_exp()?);
    let exponent = |growth: Float| Some(factor + i64::from((growth * 1.44_f64).to_i32_saturating()?));
    exponent(growth.low).zip(exponent(growth.high))
}

/// There is at least one plan.
fn hull_of(host: &mut dyn Host, plans: &[Plan]) -> Result<Complex> {
    plans[1..].iter().try_fold(plans[0].sum(host)?, |hull, plan| Ok(hull.hull(&plan.sum(host)?)))
}

/// Cuts an interval at zero, and gives the sign of each piece.
fn by_signs(x: &Interval) -> Vec<(i32, Interval)> {
    if x.low >= 0 || x.high <= 0 {
        return vec![(if x.low >= 0 { 1 } else { -1 }, x.clone())];
    }
    let zero = Interval::of(x.bits(), 0);
    vec![(-1, x.minimum(&zero)), (1, x.maximum(&zero))]
}

fn whole(size: Float) -> u32 {
    size.ceil().to_u32_saturating().unwrap_or(u32::MAX)
}
