//! Builds the witness for an audit of digits. It holds nearly all intermediate big integers between the sums
//! and the digits.

mod parts;

use arithmetic::control::Interrupted;
use parts::WitnessWriter;

use super::{
    checked_int::{CheckedInt, ResidueChecks},
    decimal::RadixTrace,
    fixed::GuardBits,
    formula::{FormulaTrace, QuotientTrace},
};

pub use parts::{Witness, WitnessPart};

/// Builds a witness from the traces of a computation. The big integers are moved into it, not copied.
pub(super) fn witness(
    guards: GuardBits,
    trace: FormulaTrace,
    radix_trace: RadixTrace,
    checks: &ResidueChecks<'_>,
) -> Result<Witness, Interrupted> {
    let fetched = |number: CheckedInt| {
        let on_host = checks.on_host(&number)?;
        drop(number);
        Ok::<_, Interrupted>(on_host.into_value())
    };
    let mut writer = WitnessWriter::default();
    writer.field(guards.bits);
    writer.field(guards.count);
    let has_guards = trace.summands.len() == 1 || trace.root.is_some();
    for QuotientTrace { terms, dividend_low, dividend_twos, divisor, value, division } in trace.summands {
        writer.field(terms);
        writer.field(dividend_twos);
        writer.integer(dividend_low);
        let twos = divisor.twos();
        writer.integer(fetched(divisor.mantissa)?);
        writer.field(twos);
        writer.field(division.dividend_cut);
        writer.field(division.divisor_cut);
        if let Some(value) = value {
            writer.integer(fetched(value)?);
        }
        writer.integer(fetched(division.remainder)?);
    }
    if let Some((quotient, remainder)) = trace.reciprocal {
        writer.integer(fetched(quotient)?);
        writer.integer(fetched(remainder)?);
    }
    if let Some((steps, low)) = trace.root {
        writer.field(steps.width);
        for number in [steps.inverse, steps.residual, steps.truncated, low] {
            writer.integer(fetched(number)?);
        }
    }
    if has_guards {
        writer.integer(fetched(guards.value)?);
    }
    writer.field(radix_trace.steps.len() as u64);
    for step in radix_trace.steps {
        writer.field(step.digits);
        writer.field(step.cut);
        writer.integer(fetched(step.low)?);
    }
    writer.integer(fetched(radix_trace.remainder)?);
    Ok(writer.finish())
}
