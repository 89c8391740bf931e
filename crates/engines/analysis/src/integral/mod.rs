//! Encloses an integral, as the sum of enclosures of pieces and of [tails](crate::tail) that cover its range.
//!
//! An infinite end has a tail, and so has an end at which the integrand is not smooth. A piece is halved until `piece` can
//! enclose it narrowly. The largest pieces come first, so that the size of the integral is known early, and the small ones
//! need few digits. Where halving closes in on a simple fraction, that becomes an end on both its sides.
//!
//! All these choices affect only the width of the result. Each side of a singular point must converge by itself.

pub(crate) mod legendre;
mod piece;

use std::collections::BTreeMap;

use expression::LimitKind;
use job::expressions::Words;
use rug::{Float, Rational};
use wire::limits::INTERVAL_EXPONENT_MAX;

use self::piece::{Piece, SAMPLE, Span};
use crate::{
    evaluation::{Effort, Ellipse, Evaluation},
    formula::{Builder, Factor, Formula, Op, Term},
    host::{Failure, Host, Result, tried, unclear, whole_words},
    numbers::{Complex, Interval, bits_above, upper},
    place::Places,
    tail::{End, SLOW_UNITS_MIN, Tail, diverges},
};

/// A piece that is still unbounded after this many halvings is refused.
const UNBOUNDED_DEPTH_MAX: u32 = 520;
/// The depths at which a piece is searched for a simple fraction.
const GUESS_DEPTHS: [u32; 4] = [12, 32, 80, 200];
/// Bounds the memory. Beyond this, the halves of a piece are finished before any other.
const WAITING_MAX: usize = 1 << 14;

#[derive(Debug)]
pub(crate) struct Integral {
    body: Formula,
    /// `None` for infinity.
    low: Option<Rational>,
    high: Option<Rational>,
    places: Places,
}

impl Integral {
    /// Other bounds than ascending fractions are moved to 0 and 1.
    pub(crate) fn new(builder: &mut Builder, name: &str, bounds: [Option<Term>; 2], body: Term) -> Self {
        let body = builder.finish(body);
        let mut places = Places {
            kind: LimitKind::Integral,
            name: name.to_owned(),
            position: None,
            is_rewritten: builder.has_closed_form,
        };
        let [low, high] = bounds.map(|bound| builder.exact_value(bound?).cloned());
        let variable = builder.variable(false);
        let one = builder.exact(1);
        let (origin, length, low, high) = match bounds {
            [Some(first), Some(end)]
                if low.as_ref().zip(high.as_ref()).is_none_or(|(low, high)| low > high) =>
            {
                (first, builder.subtract(end, first), Some(0), Some(u8::from(first != end)))
            }
            [Some(first), None] if low.is_none() => (first, one, Some(0), None),
            [None, Some(end)] if high.is_none() => (end, one, None, Some(0)),
            _ => return Self { body, low, high, places },
        };
        let distance = builder.multiply(length, variable);
        let position = builder.add(origin, distance);
        let value = builder.insert(&body, position);
        let stretched = builder.multiply(value, length);
        places.position = Some(builder.finish(position));
        Self {
            body: builder.finish(stretched),
            low: low.map(Rational::from),
            high: high.map(Rational::from),
            places,
        }
    }

    /// Aims at an error of 2^-`bits` times the integral of the integrand's size.
    pub(crate) fn enclose(&self, host: &mut dyn Host, bits: u32) -> Result<Complex> {
        // The user's variable at 0 and at 1 gives the place of a stop. After a stop, no work is left to compute it.
        let [mut origin, mut unit] = [0, 1].map(|x| Interval::of(whole_words(bits), x));
        if let Some(position) = &self.places.position {
            let mut position = Evaluation::new(host, position)?;
            origin = position.at(host, origin)?.re.clone();
            if host.methods().refines_places {
                unit = position.at(host, unit)?.re.clone();
            }
        }
        let mut run = self.start(host, bits)?;
        run.wide_units = run.host.wide_units();
        let result = run.enclose(self);
        if let Err(Failure::Stopped) = result {
            match &run.latest.point {
                Some(point) => {
                    let share = Interval::of_rational(origin.bits(), point);
                    self.places.note_stop(run.host, &((unit - &origin) * share + origin));
                }
                None => self.places.note_stop_at_infinity(run.host, run.latest.sign),
            }
        }
        result
    }

    /// Like [`Self::enclose`], for an integral that the user has not written. It is never wide, and fails in time to
    /// leave work for another method.
    pub(crate) fn enclose_as_part(&self, host: &mut dyn Host, bits: u32) -> Result<Complex> {
        let reserved_units = (host.remaining() / 3).min(host.remaining().saturating_sub(SLOW_UNITS_MIN));
        Run { reserved_units, ..self.start(host, bits)? }.enclose(self)
    }

    fn start<'r>(&'r self, host: &'r mut dyn Host, bits: u32) -> Result<Run<'r>> {
        Ok(Run {
            body: Evaluation::new(host, &self.body)?,
            host,
            places: &self.places,
            bits,
            may_substitute: true,
            wide_units: None,
            reserved_units: 0,
            latest: End { point: self.low.clone(), sign: -1 },
            total: Complex::of(whole_words(bits) + 64, 0),
            magnitude: upper(0),
            waiting: BTreeMap::new(),
            made: 0,
            tails: Vec::new(),
            examined: Vec::new(),
        })
    }
}

struct Run<'r> {
    host: &'r mut dyn Host,
    body: Evaluation<'r>,
    places: &'r Places,
    bits: u32,
    may_substitute: bool,
    /// As in [`Host::wide_units`].
    wide_units: Option<u64>,
    /// The run fails once less work than this remains.
    reserved_units: u64,
    /// Where the work is going on.
    latest: End,
    total: Complex,
    /// Estimates the integral of the integrand's size so far.
    magnitude: Float,
    /// The pieces by the exponent of their size, and then by their age.
    waiting: BTreeMap<(i32, u64), Piece>,
    made: u64,
    tails: Vec<Tail>,
    /// The points that were tried as singular ones.
    examined: Vec<Rational>,
}

impl Run<'_> {
    fn enclose(&mut self, integral: &Integral) -> Result<Complex> {
        self.cover(integral.low.as_ref(), integral.high.as_ref(), 0)?;
        self.finish()?;
        Ok(self.total.clone().real_if(integral.body.is_real()))
    }

    /// Covers a range by a piece and the tails that its ends need.
    fn cover(&mut self, low: Option<&Rational>, high: Option<&Rational>, depth: u32) -> Result<()> {
        if low.is_some() && low == high {
            return Ok(());
        }
        let length = low.zip(high).map_or(1.into(), |(low, high)| Rational::from(high - low));
        let mut inner = |point: Option<&Rational>, other: Option<&Rational>, inward: i32| {
            if point.is_some() {
                return self.open(End { point: point.cloned(), sign: inward }, 4_u32 / length.clone());
            }
            let beyond = other.map_or_else(Rational::new, |other| other.clone() * -inward + 1_u32);
            self.open(End { point: None, sign: -inward }, beyond)
        };
        let inner_low = inner(low, high, 1)?;
        let inner_high = inner(high, low, -1)?;
        self.add_span(inner_low, inner_high, depth)
    }

    /// Returns the point from which pieces must cover the range.
    fn open(&mut self, end: End, least_cut: Rational) -> Result<Rational> {
        self.latest.clone_from(&end);
        let mut is_bounded = false;
        if let Some(point) = &end.point {
            match self.look_at(point, &end.position(&(least_cut.clone() << 24)))? {
                Behaviour::Smooth => return Ok(point.clone()),
                behaviour => is_bounded = behaviour == Behaviour::Bounded,
            }
        }
        let mut tail = Tail::new(LimitKind::Integral, end.clone(), least_cut.clone());
        tail.allow_wide(self.host, self.wide_units);
        let found = tried(tail.find_cut(self.host, &mut self.body))?;
        if tail.has_logarithmic_series() && !found.as_ref().is_err_and(diverges) {
            let cut = least_cut.max(4.into());
            if let Some(value) = self.substituted(&end, &cut)? {
                self.magnitude += value.least_size();
                self.include(&value);
                return Ok(end.position(&cut));
            }
        }
        match (found, end.point) {
            (Ok(()), _) => {
                let position = tail.end.position(&tail.cut);
                self.tails.push(tail);
                Ok(position)
            }
            (Err(_), Some(point)) if is_bounded => {
                self.examined.push(point.clone());
                Ok(point)
            }
            (Err(failure), _) => Err(self.places.towards(self.host, &tail.end, failure)),
        }
    }

    /// Examines the integrand between two close points.
    fn look_at(&mut self, point: &Rational, near: &Rational) -> Result<Behaviour> {
        let distance = upper(&Rational::from(near - point).abs());
        let bits = whole_words(64 + bits_above(&upper(point), &distance));
        let piece = Interval::between(bits, point.min(near), point.max(near));
        let path = self.body.along(self.host, &piece, Effort::Plain)?;
        if path.result().is_err() {
            return Ok(Behaviour::Unbounded);
        }
        let ellipse = Ellipse { axis: piece.widened(&distance), height: distance };
        let bound = tried(self.body.bound_on(self.host, &path, &ellipse, Effort::Plain))?;
        Ok(if bound.is_ok() { Behaviour::Smooth } else { Behaviour::Bounded })
    }

    /// Integrates a tail at 0 or at infinity over the logarithm of the variable, which turns powers of that logarithm into
    /// plain powers.
    fn substituted(&mut self, end: &End, cut: &Rational) -> Result<Option<Complex>> {
        if !self.may_substitute || end.point.as_ref().is_some_and(|point| !point.is_zero()) {
            return Ok(None);
        }
        let mut builder = Builder::new(self.host.methods());
        let variable = builder.variable(false);
        let exponent = if end.point.is_some() { builder.negate(variable) } else { variable };
        let distance = builder.apply(Op::Exp, &[exponent]);
        let position = if end.sign < 0 { builder.negate(distance) } else { distance };
        let value = builder.insert(self.body.formula, position);
        let mut factors =
            if self.host.methods().bounds_slow_tails { builder.factors(value) } else { Vec::new() };
        let cancelled =
            factors.iter().position(|factor| *factor == Factor { term: distance, is_divisor: true });
        let body = if let Some(place) = cancelled {
            factors.remove(place);
            builder.product_of(&factors)
        } else {
            builder.multiply(value, distance)
        };
        let cut = builder.exact(cut);
        let first = builder.apply(Op::Ln, &[cut]);
        let integral = Integral::new(&mut builder, "", [Some(first), None], body);
        self.host.charge(builder.take_units())?;
        let mut run = integral.start(self.host, self.bits)?;
        run.reserved_units = self.reserved_units;
        // Another exponential of one that remains would leave the range of numbers.
        run.may_substitute =
            cancelled.is_some() && integral.body.nodes.iter().all(|node| !node.varies || node.op != Op::Exp);
        Ok(tried(run.enclose(&integral))?.ok())
    }

    fn add_span(&mut self, one_end: Rational, other_end: Rational, depth: u32) -> Result<()> {
        let (low, high) = if one_end < other_end { (one_end, other_end) } else { (other_end, one_end) };
        if low == high {
            Ok(())
        } else {
            self.add_piece(Span { low, high, depth, extra_bits: 0, is_beside_kink: false })
        }
    }

    fn add_piece(&mut self, span: Span) -> Result<()> {
        let piece = Piece::new(self.host, &mut self.body, span)?;
        let size = piece.size();
        let is_urgent = size.is_infinite() || self.waiting.len() > WAITING_MAX;
        self.made += 1;
        self.waiting.insert(
            (if is_urgent { i32::MAX } else { size.get_exp().unwrap_or(i32::MIN) }, self.made),
            piece,
        );
        Ok(())
    }

    fn include(&mut self, value: &Complex) {
        self.total = &self.total + value;
    }

    fn finish(&mut self) -> Result<()> {
        loop {
            while let Some((_, piece)) = self.waiting.pop_last() {
                self.latest.point.get_or_insert_default().clone_from(&piece.span.low);
                if self.host.remaining() < self.reserved_units {
                    return Err(unclear(Words::SlowBound));
                }
                self.settle(piece)?;
            }
            let largest = (0..self.tails.len()).max_by_key(|index| self.tails[*index].size.get_exp());
            let Some(mut tail) = largest.map(|index| self.tails.swap_remove(index)) else { return Ok(()) };
            self.host.charge(10 * self.tails.len() as u64)?;
            self.latest.clone_from(&tail.end);
            let earlier = tail.end.position(&tail.cut);
            match tail.advance(self.host, &mut self.body, &self.magnitude, self.bits) {
                Ok(Some(value)) => {
                    if tail.is_wide {
                        self.places.note_wide(self.host, &tail.end)?;
                    }
                    self.magnitude += value.least_size();
                    self.include(&value);
                }
                Ok(None) => {
                    self.add_span(earlier, tail.end.position(&tail.cut), 0)?;
                    self.tails.push(tail);
                }
                Err(failure) => return Err(self.places.towards(self.host, &tail.end, failure)),
            }
        }
    }

    /// Includes a piece in the total, or replaces it by smaller ones.
    fn settle(&mut self, mut piece: Piece) -> Result<()> {
        let depth = piece.span.depth;
        match piece.crude.clone() {
            Ok(crude) => {
                let is_negligible = (crude.width() << self.bits) <= self.magnitude || is_underflow(&crude);
                if is_negligible || depth > 2 * self.bits + UNBOUNDED_DEPTH_MAX {
                    self.magnitude += crude.least_size();
                    self.include(&crude);
                    return Ok(());
                }
                if let Some(quadrature) =
                    piece.integrate(self.host, &mut self.body, &self.magnitude, self.bits)?
                {
                    self.magnitude += quadrature.magnitude;
                    self.include(&quadrature.value);
                    return Ok(());
                }
            }
            Err(failure) => {
                let failure = match tried(piece.span.sample(self.host, &mut self.body, self.bits))? {
                    // A single undefined point does no harm.
                    Err(_) if depth < 8 => None,
                    Err(failure) => Some(failure),
                    Ok(_) => (depth > UNBOUNDED_DEPTH_MAX).then_some(failure),
                };
                if let Some(failure) = failure {
                    return Err(self.places.near(self.host, &piece.span.point(SAMPLE), failure));
                }
            }
        }
        let Span { low, high, .. } = &piece.span;
        if let Some(point) = self.singular_point(&piece.span)? {
            self.cover(Some(low), Some(&point), depth + 1)?;
            return self.cover(Some(&point), Some(high), depth + 1);
        }
        if depth > GUESS_DEPTHS[0]
            && piece.crude.is_ok()
            && !piece.span.is_beside_kink
            && let Some(spans) = piece.around_kink(self.host, &mut self.body)?
        {
            return spans.into_iter().try_for_each(|span| self.add_piece(span));
        }
        piece.span.is_beside_kink = false;
        let middle = piece.span.point((1, 2));
        self.add_piece(Span { low: middle.clone(), depth: depth + 1, ..piece.span.clone() })?;
        self.add_piece(Span { high: middle, depth: depth + 1, ..piece.span })
    }

    /// Returns the simplest fraction in a span, if the integrand is not smooth there.
    fn singular_point(&mut self, span: &Span) -> Result<Option<Rational>> {
        if !GUESS_DEPTHS.contains(&span.depth) {
            return Ok(None);
        }
        let Some(point) = simplest(&span.low, &span.high, span.depth) else { return Ok(None) };
        self.host.charge(4 * span.units() + 20 * self.examined.len() as u64)?;
        let step = span.length() >> 100_u32;
        let is_new = !self.examined.contains(&point);
        let is_singular =
            is_new && self.look_at(&(point.clone() - &step), &(step + &point))? != Behaviour::Smooth;
        Ok(is_singular.then_some(point))
    }
}

#[derive(PartialEq, Eq)]
enum Behaviour {
    Smooth,
    Bounded,
    Unbounded,
}

/// Returns whether the value is too small for any answer, and so has no significant digits to gain.
fn is_underflow(value: &Complex) -> bool {
    value.size().get_exp() < Some(-2 * INTERVAL_EXPONENT_MAX)
}

/// Returns the fraction with the smallest denominator from `low` to `high`, unless its continued fraction is too long.
fn simplest(low: &Rational, high: &Rational, steps: u32) -> Option<Rational> {
    let next = low.clone().ceil();
    if next <= *high {
        return Some(Rational::new().clamp(&next, &high.clone().floor()));
    }
    let floor = next - 1_u32;
    let [low, high] = [high, low].map(|end| Rational::from(end - &floor).recip());
    Some(floor + simplest(&low, &high, steps.checked_sub(1)?)?.recip())
}
