//! Puts the gate of a scan in front of its routine, so that a rejected point gets the checksum 0.

use expression::{Gate, Header};
use job::expressions::{Coverage, HeaderCoverage};

use super::Lowering;
use crate::routine::{
    STATE_START,
    code::{Instruction, Operand, Operation, RoutineGate},
};

impl Lowering<'_> {
    /// Tests the gate, and lowers `point` for the points that pass it. Returns `Some(None)` if the gate is constant.
    #[expect(clippy::option_option, reason = "the outer `None` means failure, as in every method here")]
    pub(super) fn behind_gate(
        &mut self,
        gate: Gate<'_>,
        header: &Header,
        point: &mut dyn FnMut(&mut Self) -> Option<()>,
    ) -> Option<Option<RoutineGate>> {
        let (argument, result) = self.test(Operation::IsPrime, gate.argument)?;
        let condition = self.builder.condition(&result)?;
        self.passed_gate = Some(argument);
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
        Some(result.as_constant().is_none().then_some(RoutineGate { result: condition, coverage }))
    }
}
