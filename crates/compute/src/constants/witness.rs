//! Builds the witness for an audit of digits. It holds nearly all intermediate big integers between the sums
//! and the digits.

mod parts;

use super::{
    decimal::RadixTrace,
    fixed::GuardBits,
    formula::{FormulaTrace, QuotientTrace},
};
use parts::WitnessWriter;

pub use parts::{Witness, WitnessPart};

/// Builds a witness from the traces of a computation. The big integers are moved into it, not copied.
pub(super) fn witness(guards: GuardBits, trace: FormulaTrace, radix_trace: RadixTrace) -> Witness {
    let mut writer = WitnessWriter::default();
    writer.field(guards.bits);
    writer.field(guards.count);
    let has_guards = trace.summands.len() == 1 || trace.root.is_some();
    for QuotientTrace { terms, dividend_low, dividend_twos, divisor, value, division } in trace.summands {
        writer.field(terms);
        writer.field(dividend_twos);
        writer.integer(dividend_low);
        let twos = divisor.twos();
        writer.integer(divisor.mantissa.into_value());
        writer.field(twos);
        writer.field(division.dividend_cut);
        writer.field(division.divisor_cut);
        if let Some(value) = value {
            writer.integer(value.into_value());
        }
        writer.integer(division.remainder.into_value());
    }
    if let Some((quotient, remainder)) = trace.reciprocal {
        writer.integer(quotient.into_value());
        writer.integer(remainder.into_value());
    }
    if let Some((steps, low)) = trace.root {
        writer.field(steps.width);
        for number in [steps.inverse, steps.residual, steps.truncated, low] {
            writer.integer(number.into_value());
        }
    }
    if has_guards {
        writer.integer(guards.value.into_value());
    }
    writer.field(radix_trace.steps.len() as u64);
    for step in radix_trace.steps {
        writer.field(step.digits);
        writer.field(step.cut);
        writer.integer(step.low.into_value());
    }
    writer.integer(radix_trace.remainder.into_value());
    writer.finish()
}
