//! Writes how a kernel puts its terms into a [column](crate::scan::columns), or reads running sums from columns.

use evaluator::routine::RegisterWidth;
use expression::Goal;

use super::{
    instructions::read_array,
    integers::ShaderInteger,
    limbs::{Limb, ShaderWriter},
};
use crate::{
    device::COLUMNS_BINDING,
    scan::{
        columns::value_bounds,
        layout::{ColumnAccess, ColumnUse, ScanLayout},
    },
};

/// Returns the functions `keep_term` and `clear_terms`. They do nothing unless the kernel writes a column.
pub(super) fn functions(layout: &ScanLayout) -> String {
    let mut keeping = ShaderWriter::default();
    let mut clearing = ShaderWriter::default();
    if let Some(ColumnUse { access: ColumnAccess::Terms, limbs }) = layout.columns {
        let term = if layout.goal == Goal::Count {
            ShaderInteger::of_limb(keeping.define("totals.count", 1))
        } else {
            read_array(&mut keeping, "totals.value", 0, &layout.value)
        };
        let start = format!("piece.first[{}] + piece.skipped * {limbs}u", layout.column_limb());
        let place = keeping.name(&format!("{start} + offset * {limbs}u"));
        for (index, limb) in keeping.extended(&term, limbs).into_iter().enumerate() {
            keeping.statement(format!("columns[{place} + {index}u] = {limb};"));
        }
        clearing.statement(format!(
            "for (var index = local; index < piece.length * {limbs}u; index += WORKGROUP) {{"
        ));
        clearing.statement(format!("columns[{start} + index] = 0u;"));
        clearing.end_block();
        clearing.statement("storageBarrier();");
    }
    let binding =
        format!("@group(0) @binding({COLUMNS_BINDING}) var<storage, read_write> columns: array<u32>;\n");
    [
        if layout.columns.is_some() { binding } else { String::new() },
        keeping.finish("keep_term(piece: Piece, offset: u32, totals: PointTotals)"),
        clearing.finish("clear_terms(piece: Piece, local: u32)"),
    ]
    .concat()
}

impl ShaderWriter {
    /// Returns the running sum with this index at the point `offset`. Defers the point if the sum exceeds 128 bits.
    pub(super) fn running_sum(&mut self, layout: &ScanLayout, sum: usize) -> Option<ShaderInteger> {
        let ColumnUse { limbs, .. } = layout.columns?;
        let place = self.name(&format!("first[{}] + offset * {limbs}u", layout.column_limb() + sum));
        let read = |index| self.define(&format!("columns[{place} + {index}u]"), u32::MAX);
        let read: Vec<Limb> = (0..limbs).map(read).collect();
        Some(self.require(&ShaderInteger::new(read, value_bounds(limbs)), &RegisterWidth::I128.bounds()))
    }
}
