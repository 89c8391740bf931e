//! Computes what a draw has selected, and compares it with the certificate.

use client::exit::CommandError;
use job::plan::Plan;
use worker::alone::spot_check::{self, AuditFault, Cancelled, Control};

use super::draw::{ClaimExtent, Draw, TaskClaim};
use crate::recheck::{Recheck, WRONG_PARTY, defect, progress_bar};

/// # Errors
/// [`CommandError::Unproven`] if the certificate is wrong at a drawn place, and [`CommandError::Unchecked`] if
/// this machine cannot compute one.
pub(crate) fn compare(
    draw: &Draw,
    plan: &Plan,
    recheck: &Recheck,
    is_quiet: bool,
) -> Result<(), CommandError> {
    let wrong = |index: u64, fault: &AuditFault| format!("task {index} ({}): {fault}", plan.summary(index));
    if let Some((index, fault)) = &draw.malformed {
        return Err(CommandError::Unproven(wrong(*index, fault)));
    }
    for (index, outcome) in &draw.inputs {
        recheck.supply(*index, outcome);
    }
    // The named points come first, because they are quick.
    let claims: Vec<&TaskClaim> = draw.named.items.values().chain(draw.drawn_units()).collect();
    let bar = progress_bar(claims.len() as u64, "samples", is_quiet);
    let check = |number: usize, control: &Control| {
        let TaskClaim { index, extent, .. } = claims[number];
        match extent {
            ClaimExtent::Whole(accepted) => {
                let task = plan
                    .task(*index)
                    .ok_or_else(|| CommandError::Unproven(format!("the job has no task {index}")))?;
                recheck.confirm(plan, *index, &task, *accepted)?;
            }
            ClaimExtent::Part(spot) => {
                if let Some(fault) = spot
                    .check(control)
                    .map_err(|error: Cancelled| CommandError::Unchecked(error.to_string()))?
                {
                    if let AuditFault::Differs(difference) = &fault {
                        return Err(defect(*index, difference));
                    }
                    let reason = format!("{} when computed here: {WRONG_PARTY}", wrong(*index, &fault));
                    return Err(CommandError::Unproven(reason));
                }
            }
        }
        bar.inc(1);
        Ok(())
    };
    let whole = claims.iter().filter(|claim| matches!(claim.extent, ClaimExtent::Whole(_)));
    let threads = spot_check::parallel_tasks_max(whole.filter_map(|claim| plan.task(claim.index)));
    let checked = spot_check::check_each(claims.len(), threads, &check);
    bar.finish_and_clear();
    let with_seed = |reason| format!("{reason}; --seed {} repeats this draw", draw.seed);
    checked.map_err(|error| match error {
        CommandError::Unproven(reason) => CommandError::Unproven(with_seed(reason)),
        CommandError::Unchecked(reason) => CommandError::Unchecked(with_seed(reason)),
        other => other,
    })
}
