//! Aligns the cells of a table in columns.

use std::iter;

/// Returns a line for each row, without a line end. Two spaces separate the columns.
#[must_use]
pub fn aligned<const COLUMNS: usize>(rows: &[[String; COLUMNS]]) -> Vec<String> {
    let mut widths = [0; COLUMNS];
    for (column, cell) in rows.iter().flat_map(|cells| cells.iter().enumerate()) {
        widths[column] = widths[column].max(cell.chars().count());
    }
    let line = |cells: &[String; COLUMNS]| {
        let padded: Vec<_> = iter::zip(cells, widths).map(|(cell, width)| padded(cell, width)).collect();
        padded.join("  ").trim_end().to_owned()
    };
    rows.iter().map(line).collect()
}

/// `format!` panics at a width above 65,535, which a cell from another machine may have.
pub(crate) fn padded(cell: &str, width: usize) -> String {
    let padding = " ".repeat(width.saturating_sub(cell.chars().count()));
    format!("{cell}{padding}")
}
