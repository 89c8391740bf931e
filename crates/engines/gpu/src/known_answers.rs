//! Runs the known-answer tests, which compare each kernel with its CPU reference before it gets work.
//!
//! The expected answers come from the simplest CPU code and never from another GPU, because adapters with the
//! same driver share its bugs.

use std::sync::Arc;

use arithmetic::{
    control::Control,
    residues::{
        COEFFICIENTS_MAX, DensePolynomial, HypergeometricSeries, Modulus, ResidueExpression, ResidueOp,
        reference_residue, reference_series_residues,
    },
};
use digits::digit_extraction::reference_sum;
use job::hex_digits::{HexConstant, HexTerms};
use rug::Integer;

use super::{
    GpuEngine, GpuError, KernelFamily,
    digit_extraction::sum,
    residues::{DEPTH_MAX, SHALLOW_DEPTH_MAX},
    shader::Shader,
    word_arithmetic::{edge_cases, on_gpu, word_arithmetic},
};

/// Digit positions that cover small and large exponents, and moduli below and above 2^32.
const POSITIONS: [u64; 3] = [20, 12_345_678, 100_000_000_000];
/// The number of terms of each series that are summed at each position.
const TERMS: u64 = 70;

impl GpuEngine {
    /// Runs the known-answer tests of one family.
    ///
    /// # Errors
    /// Returns [`GpuError::WrongAnswer`], or another [`GpuError`] if the device fails. The engine is then out
    /// of service.
    pub fn check_known_answers(self: &Arc<Self>, family: KernelFamily) -> Result<(), GpuError> {
        let words = || self.check_word_arithmetic();
        let ranges = || words().and_then(|()| self.check_scan_kernels());
        let result = match family {
            KernelFamily::HexDigits => words().and_then(|()| self.check_digit_extraction()),
            KernelFamily::Ranges => ranges(),
            KernelFamily::Factors => ranges().and_then(|()| self.check_factor_lists()),
            KernelFamily::LongIntegers => self.check_long_integers(),
            KernelFamily::Audits => words().and_then(|()| self.check_series_residues()),
        };
        result.map_err(|error| match self.device.fail(error) {
            // The CPU's sample of a dispatch may find the fault first.
            GpuError::Mismatch { device, kernel, difference } => {
                GpuError::WrongAnswer { device, kernel, difference }
            }
            error => error,
        })
    }

    fn check_word_arithmetic(&self) -> Result<(), GpuError> {
        let cases = edge_cases();
        let answers = on_gpu(&self.device, &cases)?;
        for (operands, answer) in cases.iter().zip(&answers) {
            let expected = word_arithmetic(operands);
            if *answer != expected {
                let difference = format!("{operands:x?} gave {answer:x?}, and should give {expected:x?}");
                return Err(self.wrong_answer(Shader::WordArithmetic, difference));
            }
        }
        if answers.len() == cases.len() {
            Ok(())
        } else {
            Err(self.wrong_answer(Shader::WordArithmetic, mismatch_message()))
        }
    }

    fn check_digit_extraction(&self) -> Result<(), GpuError> {
        for constant in HexConstant::ALL {
            // Each width is a separate kernel, for both narrow and wide moduli.
            let widths: &[u32] = if constant == HexConstant::Pi { &[64, 128, 192, 256] } else { &[128] };
            for formula in constant.formulas() {
                let Some(series) = constant.series(*formula) else { continue };
                for (after, fraction_bits) in
                    POSITIONS.iter().flat_map(|after| widths.iter().map(|bits| (*after, *bits)))
                {
                    let series = series.clone();
                    let first_term = series.terms(after, fraction_bits) / 2;
                    let end_term = first_term + TERMS;
                    self.check_digit_task(&HexTerms { series, after, first_term, end_term, fraction_bits })?;
                }
            }
        }
        Ok(())
    }

    fn check_digit_task(&self, task: &HexTerms) -> Result<(), GpuError> {
        // Skip a position at which the denominators are too large. The CPU has no answer there either.
        let Ok(expected) = reference_sum(task) else { return Ok(()) };
        let answer = sum(self, task, &Control::default())?;
        if answer == expected {
            return Ok(());
        }
        let difference = format!(
            "{} terms from {} after {} digits gave {answer}, and should give {expected}",
            task.end_term - task.first_term,
            task.first_term,
            task.after
        );
        Err(self.wrong_answer(Shader::DigitExtraction, difference))
    }

    /// Runs the known-answer tests of the kernel `residues`, before `worker bench` measures it. It belongs to no
    /// family: the only task that runs it is a screening, which must see every wrong bit.
    ///
    /// # Errors
    /// Returns [`GpuError::WrongAnswer`], or another [`GpuError`] if the device fails.
    pub fn check_expression_residues(&self) -> Result<(), GpuError> {
        let moduli = known_moduli();
        let control = Control::default();
        // The deepest expression of a dispatch selects its kernel.
        for expressions in [SHALLOW_DEPTH_MAX, DEPTH_MAX].map(known_expressions) {
            let rows = self.residues(&expressions, &moduli, &control)?;
            for (expression, row) in expressions.iter().zip(&rows) {
                let expected: Vec<u64> =
                    moduli.iter().map(|modulus| reference_residue(expression, modulus)).collect();
                if *row != expected {
                    let difference =
                        format!("{:?} gave {row:?}, and should give {expected:?}", expression.steps());
                    return Err(self.wrong_answer(Shader::Residues, difference));
                }
            }
        }
        Ok(())
    }

    fn check_series_residues(&self) -> Result<(), GpuError> {
        let moduli = known_moduli();
        let control = Control::default();
        for series in known_series() {
            let answer = self.series_residues(&series, 7..207, &moduli, &control)?;
            let expected = reference_series_residues(&series, 7..207, &moduli);
            if answer != expected {
                let difference =
                    format!("terms 7 to 206 of {series:?} gave {answer:?}, and should give {expected:?}");
                return Err(self.wrong_answer(Shader::SeriesResidues, difference));
            }
        }
        Ok(())
    }

    fn wrong_answer(&self, kernel: Shader, difference: String) -> GpuError {
        GpuError::WrongAnswer { device: self.device_name().to_owned(), kernel: kernel.name(), difference }
    }
}

/// Returns the smallest odd primes, the primes around 2^32, a 61-bit prime, and the two largest primes below
/// 2^63.
fn known_moduli() -> Vec<Modulus> {
    let values = [3, 5, 4_294_967_291, 4_294_967_311, (1 << 61) - 1, (1 << 63) - 165, (1 << 63) - 25];
    values.into_iter().filter_map(|value| Modulus::new(value).ok()).collect()
}

/// Returns expressions that cover every step, long constants and exponents, and a stack of `depth` values.
fn known_expressions(depth: usize) -> Vec<ResidueExpression> {
    let tower = |exponent: Integer| vec![ResidueOp::Constant(Integer::from(-7)), ResidueOp::Power(exponent)];
    let long: Integer = (Integer::from(1) << 700) - 12_345_u32;
    let mut deep: Vec<ResidueOp> =
        (0..depth).map(|value| ResidueOp::Constant(Integer::from(2 * value) - 31)).collect();
    deep.extend(
        [ResidueOp::Multiply, ResidueOp::Subtract, ResidueOp::Add].into_iter().cycle().take(depth - 1),
    );
    let all = [
        vec![ResidueOp::Constant(Integer::new())],
        vec![
            ResidueOp::Constant(-long.clone()),
            ResidueOp::Constant(long.clone()),
            ResidueOp::Negate,
            ResidueOp::Subtract,
        ],
        tower(Integer::new()),
        tower(Integer::from(u64::MAX)),
        tower(long),
        deep,
    ];
    all.into_iter().filter_map(|steps| ResidueExpression::new(steps).ok()).collect()
}

/// Returns the Chudnovsky series and a series whose four polynomials have the most coefficients that the kernel takes.
fn known_series() -> Vec<HypergeometricSeries> {
    let all = |signs: i64| {
        DensePolynomial::new(
            (1..=COEFFICIENTS_MAX).map(|power| (Integer::from(signs) << (6 * power)) - power),
        )
    };
    let full = match (all(-1), all(1), all(3), all(-5)) {
        (Ok(p), Ok(q), Ok(a), Ok(b)) => Some(HypergeometricSeries { p, q, a, b }),
        _ => None,
    };
    std::iter::once(HypergeometricSeries::chudnovsky()).chain(full).collect()
}

fn mismatch_message() -> String {
    "its results differ from the CPU reference".to_owned()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn known_answers_fill_both_stacks_and_use_every_coefficient() {
        for depth in [SHALLOW_DEPTH_MAX, DEPTH_MAX] {
            assert_eq!(known_expressions(depth).iter().map(ResidueExpression::depth).max(), Some(depth));
        }
        let counts =
            |series: &HypergeometricSeries| series.polynomials().map(|each| each.coefficients().len());
        assert_eq!(known_series().last().map(counts), Some([COEFFICIENTS_MAX; 4]));
    }
}
