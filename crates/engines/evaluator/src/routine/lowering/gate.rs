//! Puts the gate of a scan in front of its routine, so that a rejected point gets the checksum 0.
//!
//! A gate rejects only arguments below 2^64. So no engine may leave out a point at which a wide test is false.

use expression::{Comparison, Function, Gate, Header};
use job::expressions::{Coverage, HeaderCoverage};

use super::Lowering;
use crate::routine::{
    STATE_START,
    builder::Bounded,
    code::{Instruction, Operand, Operation, RoutineGate},
};

impl Lowering<'_> {
    /// Tests the gate, and lowers `point` for the points that pass it. Returns `Some(None)` if the gate is constant or wide.
    #[expect(clippy::option_option, reason = "the outer `None` means failure, as in every method here")]
    pub(super) fn behind_gate(
        &mut self,
        gate: Gate<'_>,
        header: &Header,
        point: &mut dyn FnMut(&mut Self) -> Option<()>,
    ) -> Option<Option<RoutineGate>> {
        let (argument, result) = self.test(Operation::IsPrime, gate.argument)?;
        let is_wide = self.is_wide_test(&argument);
        let condition = if is_wide {
            let is_large =
                self.builder.compare(Comparison::Greater, &argument, &Bounded::constant(u64::MAX))?;
            let passes = self.builder.call(Function::BitOr, &[result.clone(), is_large])?;
            self.builder.condition(&passes)?
        } else {
            self.builder.condition(&result)?
        };
        self.passed_gate = Some((argument, if is_wide { result.clone() } else { Bounded::constant(true) }));
        self.builder.open();
        point(self)?;
        let then = self.builder.close();

        let coverage = if gate.is_in_body {
            HeaderCoverage::of(header, self.headers).evaluated
        } else {
            Coverage::default()
        };
        let mut otherwise = vec![Instruction::Observe(Operand::Constant(STATE_START.into()))];
        otherwise.extend((!coverage.is_empty()).then_some(Instruction::Cover(coverage)));
        self.builder.push(Instruction::If { condition, then, otherwise });
        let is_sieved = !is_wide && result.as_constant().is_none();
        Some(is_sieved.then_some(RoutineGate { result: condition, coverage }))
    }
}
