//! Runs the known-answer tests for range checks. The wide integers are tested on edge cases, and every
//! `range_check` kernel on a body of its own. Together the bodies use every instruction. Results are compared with the CPU
//! reference.

use compute::{
    expression::BodyValue,
    range_check::{RangeCode, Width, range_check},
};
use expression::parse_body;

use super::{
    GpuEngine, GpuError,
    integer_arithmetic::{integer_arithmetic, integer_edge_cases},
    range_check::check_in_one_dispatch,
    shader::Shader,
};

/// One body for each kernel of a width. The second and the third fill their stacks.
const BODIES: [&str; 3] = [
    "n != 11 and ((n^5 % 30 == n % 30 and n * (n + 1) // 2 - 7 <= n^2 + n^3) or (not abs(-n) + (n - 1) / 1 > 5 and 2^n != 12 * n))",
    "n != 11 and (is_prime(n) or gcd(n^2 + 1, n + 8) + powmod(3, abs(n), 1000003) % (n - 7) // (n - 50) >= n / -1)",
    "n % 7 < n - (2 - (n - (3 + (n - (5 - (n^3 // 9 - abs(n)))))))",
];
/// The first value of each test range. In the last range, the bodies overflow even the widest integers.
const FIRSTS: [i128; 3] = [-60, (1 << 62) - 70, i128::MAX - 129];
const VALUES: u32 = 130;

impl GpuEngine {
    /// Runs the known-answer tests of the kernels that use wide integers.
    pub(super) fn check_range_kernels(&self) -> Result<(), GpuError> {
        for width in Width::ALL {
            let cases = integer_edge_cases(width);
            let answers = self.integer_arithmetic(&cases, width)?;
            for (operands, answer) in cases.iter().zip(&answers) {
                let expected = integer_arithmetic(operands, width);
                if *answer != expected {
                    let difference = format!("{operands:x?} gave {answer:x?}, and should give {expected:x?}");
                    return Err(self.wrong_answer(Shader::IntegerArithmetic, difference));
                }
            }
            for body in BODIES {
                // A unit test checks that all bodies compile.
                let code = parse_body(body, "n").ok().and_then(|body| RangeCode::compile(&body));
                let Some(code) = code else { continue };
                for first in FIRSTS {
                    self.check_range(body, &code, width, first)?;
                }
            }
        }
        Ok(())
    }

    fn check_range(&self, body: &str, code: &RangeCode, width: Width, first: i128) -> Result<(), GpuError> {
        if width < code.least_width(first, first + i128::from(VALUES - 1)) {
            return Ok(());
        }
        let answer = check_in_one_dispatch(self, code, width, first, VALUES)?;
        let mut sum = 0_u128;
        let mut first_false = None;
        let mut left = 0;
        for value in first..=first + i128::from(VALUES - 1) {
            match range_check(code, width, value) {
                Some(BodyValue { is_true, term }) => {
                    sum = sum.wrapping_add(term);
                    first_false = first_false.or(Some(value).filter(|_| !is_true));
                }
                None => left += 1,
            }
        }
        if (answer.sum, answer.first_false, answer.left) == (sum, first_false, left) {
            return Ok(());
        }
        let difference = format!(
            "{VALUES} values from {first} of `{body}` in {} words gave {answer:x?}, and should give the sum {sum:x}, the \
             first false value {first_false:?} and {left} deferred",
            width.words()
        );
        Err(self.wrong_answer(Shader::RangeCheck, difference))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::kernel::RangeConstants;

    #[test]
    fn known_answers_cover_every_kernel_and_true_false_and_deferred_values() {
        let compiled = BODIES.map(|body| {
            RangeCode::compile(&parse_body(body, "n").expect("a body")).expect("a body that has a kernel")
        });
        assert_eq!(compiled.each_ref().map(RangeConstants::of), RangeConstants::ALL);
        assert_eq!(compiled.each_ref().map(RangeCode::stack_used), [2, 3, 8].map(Some));
        for code in &compiled {
            let answers: Vec<_> = FIRSTS
                .into_iter()
                .flat_map(|first| first..=first + i128::from(VALUES - 1))
                .map(|value| range_check(code, Width::Four, value).map(|body| body.is_true))
                .collect();
            for kind in [None, Some(true), Some(false)] {
                assert!(answers.contains(&kind), "{kind:?}");
            }
        }
    }
}
