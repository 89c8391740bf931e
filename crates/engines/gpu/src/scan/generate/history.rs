//! Writes the checksum [`Mixed`](evaluator::routine::ChecksumKind::Mixed) of the answer versions 1 to 3, as calls of the
//! functions in `shaders/scan/history.wgsl`. Its state has 64 bits, and the checksum of a point has 128.

use super::{
    integers::{ShaderInteger, ShaderVariable, unsigned},
    limbs::ShaderWriter,
};

pub(super) const TEMPLATE: &str = include_str!("../../../../../../shaders/scan/history.wgsl");

pub(super) fn new_state(writer: &mut ShaderWriter) -> ShaderVariable {
    writer.variable_with(unsigned(u64::BITS), &ShaderInteger::constant(0))
}

pub(super) fn absorb(writer: &mut ShaderWriter, variable: &ShaderVariable, value: &ShaderInteger) {
    let value = writer.low_bits(value, u128::BITS);
    let state = writer.load(variable);
    let next = writer.name(&format!("mixed_absorb({}, {})", state.word(0), value.double()));
    let limbs = writer.limbs_of_word(&next).into();
    writer.store(variable, &ShaderInteger::new(limbs, state.bounds));
}

pub(super) fn point_checksum(writer: &mut ShaderWriter, variable: &ShaderVariable) -> ShaderInteger {
    let state = writer.load(variable);
    let checksum = writer.name(&format!("mixed_checksum({})", state.word(0)));
    ShaderInteger::new(writer.limbs_of_double(&checksum), unsigned(u128::BITS))
}
