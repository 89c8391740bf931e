//! Encloses the results of operations that are not exact. The crate `analysis` computes them, one operation at a time.

use analysis::{Builder, Complex, Failure, Host, Interval, Problem, Table, Term};
use expression::Function;
use rug::{Float, Rational, float::Round};

use crate::{
    value::Value,
    work::{Result, Stop, Work},
};

/// The cost of building a formula of one operation.
const FORMULA_UNITS: u64 = 3_000;
/// An interval of one number counts as exact if that lies within 2^-this and 2^this.
const EXACT_EXPONENT_MAX: u32 = 1 << 12;

/// The enclosed operands of an operation.
struct Operands<'w, 'c> {
    inputs: Vec<Interval>,
    work: &'w mut Work<'c>,
    stop: Option<Stop>,
}

/// Encloses the term that `build` makes of `operands`.
pub(crate) fn enclose(
    work: &mut Work<'_>,
    operands: &[Value],
    build: impl FnOnce(&mut Builder, &[Term]) -> std::result::Result<Term, Failure>,
) -> Result<Value> {
    work.charge(FORMULA_UNITS)?;
    work.has_enclosed = true;
    let bits = work.limits.precision_bits;
    let mut builder = Builder::default();
    let mut host = Operands { inputs: Vec::new(), work, stop: None };
    let terms: Vec<Term> = operands.iter().map(|operand| host.term(&mut builder, operand)).collect();
    let term = build(&mut builder, &terms).map_err(|_| Stop::Unsettled)?;
    host.work.charge(builder.take_units())?;
    let is_real = builder.is_real(term);
    let bounds = Problem::value(&mut builder, term).enclose(&mut host, bits);
    let bounds = bounds.map_err(|_| host.stop.unwrap_or(Stop::Unsettled))?;
    if is_real {
        return real(bounds.re);
    }
    let im = finite(bounds.imaginary_part())?;
    Ok(Value::Enclosed(Box::new(Complex { re: finite(bounds.re)?, im: Some(im) })))
}

pub(crate) fn real(interval: Interval) -> Result<Value> {
    let interval = finite(interval)?;
    let is_moderate =
        interval.low.get_exp().is_none_or(|exponent| exponent.unsigned_abs() <= EXACT_EXPONENT_MAX);
    let exact = (interval.low == interval.high && is_moderate).then(|| interval.low.to_rational()).flatten();
    Ok(exact.map_or_else(|| interval.into(), Value::from))
}

fn finite(interval: Interval) -> Result<Interval> {
    let is_finite = interval.low.is_finite() && interval.high.is_finite();
    interval.checked().ok().filter(|_| is_finite).ok_or(Stop::Unsettled)
}

/// The arithmetic-geometric mean grows with both arguments.
pub(crate) fn agm(work: &mut Work<'_>, a: &Value, b: &Value) -> Result<Value> {
    let a = real_operand(work, a)?;
    let b = real_operand(work, b)?;
    let end = |a: &Float, b: &Float, round| Float::with_val_round(a.prec(), a.agm_ref(b), round).0;
    real(Interval { low: end(&a.low, &b.low, Round::Down), high: end(&a.high, &b.high, Round::Up) })
}

/// li(x) is Ei(ln x), which grows with x above 1.
pub(crate) fn li(work: &mut Work<'_>, x: &Value) -> Result<Value> {
    let x = real_operand(work, x)?;
    if x.low <= 1 {
        return Err(Stop::Unsettled);
    }
    let end = |mut end: Float, round| {
        end.ln_round(round);
        end.eint_round(round);
        end
    };
    real(Interval { low: end(x.low, Round::Down), high: end(x.high, Round::Up) })
}

/// Returns the bounds of an operand of one of MPFR's functions, and charges for that function.
fn real_operand(work: &mut Work<'_>, x: &Value) -> Result<Interval> {
    let bits = work.limits.precision_bits;
    work.products(8 * u64::from(bits), bits.into())?;
    work.has_enclosed = true;
    if x.is_real() { Ok(x.bounds(bits).re) } else { Err(Stop::Unsettled) }
}

impl Operands<'_, '_> {
    fn term(&mut self, builder: &mut Builder, operand: &Value) -> Term {
        let mut input = |interval: &Interval| {
            self.inputs.push(interval.clone());
            builder.input(self.inputs.len() - 1)
        };
        match operand {
            Value::Integer(integer) => builder.exact(integer),
            Value::Fraction(fraction) => builder.exact(fraction),
            Value::Enclosed(bounds) => {
                let re = input(&bounds.re);
                let im = bounds.im.as_ref().map(input);
                im.map_or(re, |im| builder.complex(re, im))
            }
        }
    }
}

impl Host for Operands<'_, '_> {
    fn charge(&mut self, units: u64) -> std::result::Result<(), Failure> {
        self.work.charge(units).map_err(|stop| {
            self.stop = Some(stop);
            Failure::Stopped
        })
    }

    fn require(&mut self, _units: u64) -> std::result::Result<(), Failure> {
        Ok(())
    }

    fn charge_once(&mut self, _table: Table, units: u64) -> std::result::Result<(), Failure> {
        self.charge(units)
    }

    fn input(&mut self, index: usize, bits: u32) -> std::result::Result<Interval, Failure> {
        Ok(self.inputs[index].with_bits(bits))
    }

    /// The reference applies the functions of integers itself.
    fn call(
        &mut self,
        _function: Function,
        _arguments: &[Rational],
    ) -> std::result::Result<Rational, Failure> {
        Err(Failure::Stopped)
    }
}
