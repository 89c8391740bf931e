//! Chooses how a kernel deals the points of a piece to its invocations, and writes what that way needs.

use evaluator::routine::{Instruction, Operand};

use crate::scan::sieve::{LineKind, SievePlan};

/// Each has its file in `shaders/scan/`.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum LaneSchedule {
    /// An invocation takes every 64th point.
    Strided,
    /// An invocation that has finished its loop takes the next point, while others go on with theirs.
    Refilled,
    /// The workgroup sieves its piece, and gathers the costly points.
    Queued,
}

/// Returns whether `code` has a loop whose length its own values decide. A loop that only counts through a range takes about
/// as long at neighbouring points.
pub(super) fn has_uneven_loop(code: &[Instruction]) -> bool {
    code.iter().any(|instruction| match instruction {
        Instruction::If { then, otherwise, .. } => has_uneven_loop(then) || has_uneven_loop(otherwise),
        Instruction::Loop { test, body, .. } => match (&test[..], body.last()) {
            ([Instruction::Compute { operands, .. }], Some(Instruction::Assign { target, .. })) => {
                operands.first() != Some(&Operand::Register(*target))
            }
            _ => true,
        },
        _ => false,
    })
}

/// Returns the functions `sieve_lines` and `note_factor` of `shaders/scan/queued.wgsl`.
pub(super) fn sieve_function(sieve: &SievePlan) -> String {
    let mut opening = Vec::new();
    let mut sieving = Vec::new();
    let mut closing = Vec::new();
    for (number, line) in sieve.lines.iter().enumerate() {
        let lists_factors = line.kind == LineKind::Factors;
        if line.only_counts {
            opening.push(format!("open_counts(piece, {number}u, local);"));
            sieving.push(format!("count_factors({number}u, local);"));
        } else {
            opening.push(format!("open_line(piece, {number}u, {lists_factors}, local);"));
            sieving
                .push(format!("sieve_line({number}u, {lists_factors}, {}, local);", line.has_short_stride()));
        }
        closing.push(format!("has_true_primes = close_line({number}u) && has_true_primes;"));
        if line.kind == LineKind::Tested {
            closing.extend(
                [true, false].map(|is_base_two| format!("test_survivors({number}u, {is_base_two}, local);")),
            );
        }
    }
    if sieve.nearby.reads_table {
        opening.push("open_table(local);".to_owned());
        sieving.push("sum_table(local);".to_owned());
        closing.push("has_true_primes = close_table() && has_true_primes;".to_owned());
    }
    let mut function =
        "fn sieve_lines(piece: Piece, local: u32) -> bool {\n    var has_true_primes = true;\n".to_owned();
    for line in [opening, sieving, closing].join(&"workgroupBarrier();".to_owned()) {
        function.extend(["    ", &line, "\n"]);
    }
    // A kernel without lists must not contain their code. See `KernelFamily::Factors`.
    let listing = if sieve.lists_factors() { "    list_factor(line, number, index, prime);\n" } else { "" };
    format!(
        "{function}    return has_true_primes;\n}}\n\
         fn note_factor(line: Line, number: u32, index: u32, prime: u32) {{\n{listing}}}\n"
    )
}
