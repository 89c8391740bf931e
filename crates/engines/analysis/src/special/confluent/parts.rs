//! Writes each function of z as a sum of [parts](Part) in h, which is z/2 or -z/2. Values and expansions share these
//! formulas. Those near zero are the defining power series. Those far from zero are exact identities with Kummer's U and
//! Struve's integral, and hold for re(h) >= 0.

use expression::NamedConstant;
use job::expressions::Words;
use rug::Rational;

use super::{
    coefficient::{Coefficient, Origin, Parameter},
    gamma::{gamma, inverse_gamma},
    series::{Ending, Series},
};
use crate::host::{Host, Result, unclear};

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Kind {
    BesselJ,
    BesselY,
    BesselI,
    BesselK,
    StruveH,
    Erf,
    Erfc,
    Ei,
    Si,
    Ci,
}

impl Kind {
    pub(crate) fn is_gaussian(self) -> bool {
        matches!(self, Self::Erf | Self::Erfc)
    }
}

/// `factor` h^`power` exp(`rate` h^|`degree`|) times a series in `scale` h^`degree`.
pub(crate) struct Part<C> {
    pub(crate) factor: C,
    pub(crate) power: C,
    pub(crate) rate: Option<C>,
    pub(crate) scale: C,
    pub(crate) degree: i32,
    pub(crate) series: Series<C>,
    /// With this c, the series counts ln(h) + c times, and half of its [weighted sum](super::series::Sums) is subtracted.
    pub(crate) logarithm: Option<C>,
}

/// Says where z lies.
#[derive(Clone, Copy)]
pub(crate) struct Sector {
    /// z is 2h times this.
    pub(crate) sign: i32,
    /// If the sign is negative, ln(z) is ln(2h) plus this multiple of i pi. Only Ei on its cut has 0.
    pub(crate) turns: i32,
    /// The sign of im(h), or either sign where that is zero.
    pub(crate) side: i32,
}

pub(crate) struct Parts<'p, C> {
    pub(crate) host: &'p mut dyn Host,
    pub(crate) kind: Kind,
    /// Gives the precision, also for a function without an order.
    pub(crate) order: &'p Parameter<C>,
    pub(crate) sector: Sector,
    /// The two waves of a real value are conjugate. If only the real part counts, one may stand for both.
    pub(crate) joins_waves: bool,
}

impl<C: Coefficient> Parts<'_, C> {
    fn bits(&self) -> u32 {
        self.order.value().bits()
    }

    fn number(&self, value: impl Into<Rational>) -> C {
        C::fraction(self.bits(), value)
    }

    fn pi(&self) -> C {
        C::named(self.bits(), NamedConstant::Pi)
    }

    fn inverse_root_of_pi(&self) -> Result<C> {
        let pi = self.pi();
        C::made(Origin::Sqrt(&pi), pi.value().sqrt()).invert()
    }

    fn turns(&self) -> i32 {
        if self.sector.sign < 0 { self.sector.turns } else { 0 }
    }

    /// `above` and `below` hold twice the parameters.
    fn series(&self, above: &[i32], below: &[i32], ending: Ending) -> Series<C> {
        let [above, below] = [above, below]
            .map(|all| all.iter().map(|halves| Parameter::exact(self.bits(), (*halves, 2))).collect());
        Series { above, below, ending }
    }

    /// Returns a part whose series is in `scale` h^2.
    fn part(&self, factor: C, power: C, scale: i32, series: Series<C>) -> Part<C> {
        Part { factor, power, rate: None, scale: self.number(scale), degree: 2, series, logarithm: None }
    }

    fn constant(&self, value: C) -> Part<C> {
        self.part(value, self.number(0), 0, self.series(&[], &[], Ending::Finite(1)))
    }

    pub(crate) fn near_zero(&mut self) -> Result<Vec<Part<C>>> {
        self.host.charge_products(40, self.bits())?;
        let plain = |factor, power: i32, scale, above: i32, below: &[i32]| {
            self.part(factor, self.number(power), scale, self.series(&[above], below, Ending::Convergent))
        };
        let erf =
            |sign: i32| Result::Ok(plain(self.inverse_root_of_pi()?.scale(4 * sign), 1, -4, 1, &[3, 2]));
        let mut parts = match self.kind {
            Kind::Erf => vec![erf(1)?],
            Kind::Erfc => vec![erf(-1)?, self.constant(self.number(1))],
            Kind::Si => vec![plain(self.number(2), 1, -1, 1, &[3, 3, 2])],
            Kind::Ci => vec![plain(self.number(-1), 2, -1, 2, &[4, 4, 3]), self.logarithm()?],
            Kind::Ei => {
                vec![Part { degree: 1, ..plain(self.number(2), 1, 2, 2, &[4, 4]) }, self.logarithm()?]
            }
            Kind::BesselJ | Kind::BesselI | Kind::StruveH => vec![self.first_kind()?],
            Kind::BesselK | Kind::BesselY => match self.order.integer() {
                Some(order) => self.second_kind_of_integer(order)?,
                None if self.order.value().size() > i32::MAX => return Err(unclear(Words::SizeOpen)),
                None => vec![self.half_of_second_kind(1)?, self.half_of_second_kind(-1)?],
            },
        };
        parts.retain(|part| !part.factor.value().is_zero());
        for part in parts.iter_mut().filter(|_| self.sector.sign < 0) {
            let turn = part.power.scale(if self.turns() < 0 { -1 } else { 1 }).half_turns();
            part.factor = part.factor.multiply(&turn);
            part.scale = part.scale.scale(if part.degree == 1 { -1 } else { 1 });
            part.logarithm = part.logarithm.as_ref().map(|c| c.add(&self.pi().rotate().scale(self.turns())));
        }
        Ok(parts)
    }

    fn euler_gamma(&mut self) -> Result<C> {
        self.host.charge_functions(1, self.bits())?;
        Ok(C::named(self.bits(), NamedConstant::EulerGamma))
    }

    /// Returns ln(z) plus Euler's constant.
    fn logarithm(&mut self) -> Result<Part<C>> {
        let offset = self.euler_gamma()?.add(&C::named(self.bits(), NamedConstant::Ln2));
        Ok(Part { logarithm: Some(offset), ..self.constant(self.number(1)) })
    }

    /// Returns the sign of h^2 in the series of a function with an order.
    fn square_sign(&self) -> i32 {
        if matches!(self.kind, Kind::BesselI | Kind::BesselK) { 1 } else { -1 }
    }

    fn bessel_part(&self, factor: C, order: &Parameter<C>, ending: Ending) -> Part<C> {
        let mut series = self.series(&[], &[2], ending);
        series.below.push(order.moved(1, 1));
        self.part(factor, order.number.clone(), self.square_sign(), series)
    }

    /// Term k is h^(order + 2s) over gamma(s + 1) gamma(order + s + 1), with s = k, or s = k + 1/2 for H. The terms at
    /// poles of gamma are left out.
    fn first_kind(&mut self) -> Result<Part<C>> {
        let mut halves = i64::from(self.kind == Kind::StruveH);
        let skipped =
            self.order.moved(1, (halves, 2)).integer().map_or(0, |order| order.min(0).unsigned_abs());
        halves += 2 * i64::from(skipped);
        let below =
            vec![Parameter::exact(self.bits(), (halves + 2, 2)), self.order.moved(1, (halves + 2, 2))];
        let mut factor = self.number(self.square_sign().pow(skipped));
        for b in &below {
            factor = factor.multiply(&inverse_gamma(self.host, b)?);
        }
        // A pole that was not skipped removes only the first terms.
        if factor.value().is_zero() {
            return Err(unclear(Words::SizeOpen));
        }
        let series = Series { above: Vec::new(), below, ending: Ending::Convergent };
        Ok(self.part(factor, self.order.moved(1, halves).number, self.square_sign(), series))
    }

    /// Returns the factor of gamma(order) h^-order in K or Y.
    fn pole_factor(&self) -> Result<C> {
        if self.kind == Kind::BesselK { Ok(self.number((1, 2))) } else { self.pi().scale(-1).invert() }
    }

    /// Returns the part of K or Y that begins with h to `sign` times the order.
    fn half_of_second_kind(&mut self, sign: i32) -> Result<Part<C>> {
        let mut factor = gamma(self.host, &self.order.moved(-sign, 0))?.multiply(&self.pole_factor()?);
        if self.kind == Kind::BesselY && sign > 0 {
            self.host.charge_functions(3, self.bits())?;
            factor = factor.multiply(&self.order.number.cosine_of_half_turns());
        }
        Ok(self.bessel_part(factor, &self.order.moved(sign, 0), Ending::Convergent))
    }

    fn second_kind_of_integer(&mut self, order: i32) -> Result<Vec<Part<C>>> {
        let n = order.unsigned_abs();
        self.host.charge_products(4 * u64::from(n), self.bits())?;
        let size = Parameter::<C>::exact(self.bits(), n);
        let factor = self.pole_factor()?.scale(if order < 0 { self.square_sign().pow(n) } else { 1 });
        let mut offset = self.euler_gamma()?;
        for k in 1..=i64::from(n) {
            self.host.charge(0)?;
            offset = offset.add(&self.number((-1, 2 * k)));
        }
        let regular = inverse_gamma(self.host, &size.moved(1, 1))?.scale(-2 * (-self.square_sign()).pow(n));
        let regular = self.bessel_part(regular.multiply(&factor), &size, Ending::Convergent);
        let mut parts = vec![Part { logarithm: Some(offset), ..regular }];
        if n > 0 {
            let polar = gamma(self.host, &size)?.multiply(&factor);
            parts.push(self.bessel_part(polar, &size.moved(-1, 0), Ending::Finite(n)));
        }
        Ok(parts)
    }

    pub(crate) fn far_from_zero(&mut self) -> Result<Vec<Part<C>>> {
        self.host.charge_products(30, self.bits())?;
        let Sector { sign, side, .. } = self.sector;
        let turns = self.turns();
        let jump = |turns: i32| self.constant(self.pi().rotate().scale(turns));
        let erfc =
            |sign: i32| self.incomplete(self.inverse_root_of_pi()?.scale((sign, 2)), self.number(-4), 2);
        let mut parts = match self.kind {
            Kind::Erf => vec![erfc(-sign)?, self.constant(self.number(sign))],
            Kind::Erfc => vec![erfc(sign)?, self.constant(self.number(1 - sign))],
            Kind::Ei => vec![
                self.incomplete(self.number((sign, 2)), self.number(2 * sign), 1)?,
                jump(if sign > 0 { side } else { turns }),
            ],
            Kind::Si => vec![self.constant(self.pi().scale((sign, 2)))],
            Kind::Ci => vec![jump(turns)],
            Kind::BesselI | Kind::BesselK => self.modified()?,
            Kind::BesselJ | Kind::BesselY => Vec::new(),
            Kind::StruveH => vec![self.struve()?],
        };
        if let Some(forward) = self.wave(1)? {
            if self.joins_waves {
                parts.push(Part { factor: forward.factor.scale(2), ..forward });
            } else {
                parts.push(forward);
                parts.extend(self.wave(-1)?);
            }
        }
        parts.retain(|part| !part.factor.value().is_zero());
        Ok(parts)
    }

    /// Returns a multiple of the incomplete gamma function behind Ei for the degree 1, and behind erfc for 2.
    fn incomplete(&self, factor: C, rate: C, degree: i32) -> Result<Part<C>> {
        let series = self.series(&[2 / degree], &[], Ending::Incomplete);
        let power = self.number(-1);
        Ok(Part {
            factor,
            power,
            scale: rate.invert()?,
            rate: Some(rate),
            degree: -degree,
            series,
            logarithm: None,
        })
    }

    /// Returns the solution of Bessel's equation that begins with `factor` exp(`rate` h) / sqrt(4 pi h).
    fn hankel(&mut self, factor: &C, rate: C) -> Result<Part<C>> {
        self.host.charge_functions(1, self.bits())?;
        self.host.charge_products(40, self.bits())?;
        let above = vec![self.order.moved(1, (1, 2)), self.order.moved(-1, (1, 2))];
        Ok(Part {
            factor: factor.multiply(&self.inverse_root_of_pi()?).scale((1, 2)),
            power: self.number((-1, 2)),
            scale: rate.scale(2).invert()?,
            rate: Some(rate),
            degree: -1,
            series: Series { above, ..self.series(&[], &[2], Ending::Hankel) },
            logarithm: None,
        })
    }

    /// Returns (z / 2h) to `sign` times the order.
    fn reflection(&self, sign: i32) -> C {
        if self.turns() == 0 {
            self.number(1)
        } else {
            self.order.number.scale(sign * self.turns()).half_turns()
        }
    }

    /// Writes I or K of z by I and K of 2h.
    fn modified(&mut self) -> Result<Vec<Part<C>>> {
        if self.kind == Kind::BesselK && self.sector.sign > 0 {
            return Ok(vec![self.hankel(&self.pi(), self.number(-2))?]);
        }
        let [of_i, of_k] = if self.kind == Kind::BesselI {
            [self.reflection(1), self.number(0)]
        } else {
            [self.pi().rotate().scale(-self.turns()), self.reflection(-1)]
        };
        let hidden = self.order.moved(1, (1, 2)).number.scale(self.sector.side).half_turns();
        let falling = of_i.multiply(&hidden).add(&of_k.multiply(&self.pi()));
        Ok(vec![self.hankel(&of_i, self.number(2))?, self.hankel(&falling, self.number(-2))?])
    }

    /// Returns the part with exp(2 i `direction` h), if there is one.
    fn wave(&mut self, direction: i32) -> Result<Option<Part<C>>> {
        let factor = match self.kind {
            Kind::Si => self.number((-self.sector.sign, 4)),
            Kind::Ci => self.number((-direction, 4)).rotate(),
            Kind::BesselJ | Kind::BesselY | Kind::StruveH => return self.hankel_wave(direction).map(Some),
            _ => return Ok(None),
        };
        self.incomplete(factor, self.number(2 * direction).rotate(), 1).map(Some)
    }

    /// Returns the multiple of one of Hankel's two functions in J, Y or H.
    fn hankel_wave(&mut self, direction: i32) -> Result<Part<C>> {
        let mut weight = match self.kind {
            Kind::BesselJ => self.reflection(1),
            Kind::BesselY => self.reflection(-1).rotate().scale(-direction),
            _ => self.reflection(1).rotate().scale(-direction * self.sector.sign),
        };
        if self.kind == Kind::BesselY && self.sector.sign < 0 {
            weight = weight.add(&self.order.number.cosine_of_half_turns().rotate().scale(2 * self.turns()));
        }
        let phase = self.order.moved(1, (1, 2)).number.scale((-direction, 2)).half_turns();
        self.hankel(&weight.multiply(&phase), self.number(2 * direction).rotate())
    }

    /// Returns the part of H that is no wave.
    fn struve(&mut self) -> Result<Part<C>> {
        let factor =
            inverse_gamma(self.host, &self.order.moved(1, (1, 2)))?.multiply(&self.inverse_root_of_pi()?);
        let factor = factor.multiply(&self.reflection(1)).scale(self.sector.sign);
        let mut series = self.series(&[1], &[], Ending::Struve);
        series.above.insert(0, self.order.moved(-1, (1, 2)));
        Ok(Part { degree: -2, ..self.part(factor, self.order.moved(1, -1).number, -1, series) })
    }
}
