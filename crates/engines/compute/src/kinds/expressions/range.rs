//! Computes and audits one expression over a range of integers. The audit recomputes the first and last
//! value, the value that the answer names, and 32 random values. A range of at most 32 values is recomputed
//! completely.

use arithmetic::control::{Cancelled, Control};
use evaluator::scan::{self, CpuOnly};
use job::{
    expressions::{RangeAnswer, RangeTask},
    outcome::Outcome,
};
use wire::formula::Formula;

use crate::kinds::{
    AuditAbort, AuditFault, Challenge, Strength,
    rng::ChallengeRng,
    spot::{RangeSpots, Spot},
    traits::{ComputeKind, EngineError},
};

/// The number of random values to recompute, in addition to the ends of the range and the value that the
/// outcome names.
const SAMPLE_SIZE: u64 = 32;

impl ComputeKind for RangeTask {
    fn compute(&self, _formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        Ok(Outcome::Range(answer(self, self.first, self.last, control)?))
    }

    fn is_auditable(&self, _formula: Formula) -> bool {
        true
    }

    fn audit(&self, challenge: &Challenge<'_>) -> Result<Strength, AuditAbort> {
        let Outcome::Range(claimed) = challenge.outcome()? else {
            return Err(AuditFault::wrong_kind().into());
        };
        let rng = ChallengeRng::new(challenge.seed);
        let control = challenge.control;
        RangeAuditor { task: self, claimed: &claimed, rng, control }.run()
    }

    fn spots(&self, outcome: &Outcome) -> Result<Option<RangeSpots>, AuditFault> {
        let Outcome::Range(claimed) = outcome else { return Err(AuditFault::wrong_kind()) };
        let mut named = Vec::new();
        let positions = match *claimed {
            RangeAnswer::Counterexample { value, .. } => {
                named.push(counterexample_spot(self, claimed, value)?);
                value.abs_diff(self.first)
            }
            RangeAnswer::Refused { .. } => 0,
            _ => self.last.abs_diff(self.first).saturating_add(1),
        };
        Ok(Some(RangeSpots {
            statement: self.body.text().to_owned(),
            is_single_point: false,
            start: self.first.abs_diff(i128::MIN),
            is_second_pass: false,
            positions,
            blocks: Vec::new(),
            named,
            named_max: 1,
        }))
    }
}

fn counterexample_spot(task: &RangeTask, claimed: &RangeAnswer, value: i128) -> Result<Spot, AuditFault> {
    require_in_range(task, value)?;
    let task = task.clone();
    let claimed = claimed.to_string();
    Ok(Spot::new(move |control| {
        Ok(match answer(&task, value, value, control)? {
            RangeAnswer::Counterexample { .. } => None,
            other => Some(AuditFault::Value { value, claimed: claimed.clone(), computed: other.to_string() }),
        })
    }))
}

fn require_in_range(task: &RangeTask, value: i128) -> Result<(), AuditFault> {
    if (task.first..=task.last).contains(&value) {
        Ok(())
    } else {
        Err(AuditFault::Outcome { reason: format!("the value {value} is not in the range") })
    }
}

/// Evaluates the task's expression over `first..=last`.
fn answer(task: &RangeTask, first: i128, last: i128, control: &Control) -> Result<RangeAnswer, Cancelled> {
    scan::answer_range(&RangeTask { first, last, ..task.clone() }, &CpuOnly, control)
}

/// The results that are consistent with a claimed answer, for the values on one side of the value that the
/// answer names.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Allowed {
    True,
    TrueOrUndecided,
}

struct RangeAuditor<'c> {
    task: &'c RangeTask,
    claimed: &'c RangeAnswer,
    rng: ChallengeRng,
    control: &'c Control,
}

impl RangeAuditor<'_> {
    fn run(mut self) -> Result<Strength, AuditAbort> {
        let RangeTask { first, last, .. } = *self.task;
        let members = if first > last { 0 } else { last.abs_diff(first).saturating_add(1) };
        if members <= u128::from(SAMPLE_SIZE) {
            let computed = self.answer(first, last)?;
            if computed != *self.claimed {
                return Err(self.fault(first, &computed));
            }
            let checked = u64::try_from(members).unwrap_or(0);
            return Ok(Strength::Sampled { checked, members });
        }
        let mut checked = 0;
        // An answer claims nothing about the values after a counterexample or a refusal.
        let (before, named, after) = match self.claimed {
            RangeAnswer::AllTrue { .. } => ((last, Allowed::True), None, false),
            RangeAnswer::Unsettled { value, .. } | RangeAnswer::ProbablePrime { value, .. } => {
                ((*value, Allowed::True), Some(*value), true)
            }
            RangeAnswer::Counterexample { value, .. } | RangeAnswer::Refused { value, .. } => {
                ((*value, Allowed::TrueOrUndecided), Some(*value), false)
            }
        };
        if let Some(value) = named {
            require_in_range(self.task, value)?;
            self.check_named(value)?;
            checked += 1;
        }
        let (end, allowed) = before;
        // Sample the whole of an all-true range, and otherwise the values before the named one.
        let before_last = if named.is_some() { end.checked_sub(1) } else { Some(end) };
        if let Some(before_last) = before_last.filter(|before_last| *before_last >= first) {
            checked += self.check_sample(first, before_last, allowed)?;
        }
        if after && end < last {
            checked += self.check_sample(end + 1, last, Allowed::TrueOrUndecided)?;
        }
        Ok(Strength::Sampled { checked, members })
    }

    fn answer(&self, first: i128, last: i128) -> Result<RangeAnswer, AuditAbort> {
        Ok(answer(self.task, first, last, self.control)?)
    }

    fn fault(&self, value: i128, computed: &RangeAnswer) -> AuditAbort {
        let claimed = self.claimed.to_string();
        let computed = computed.to_string();
        AuditFault::Value { value, claimed, computed }.into()
    }

    /// Checks that the value named by the answer has the claimed result.
    fn check_named(&mut self, value: i128) -> Result<(), AuditAbort> {
        let computed = self.answer(value, value)?;
        let is_consistent = match (self.claimed, &computed) {
            (RangeAnswer::Counterexample { .. }, RangeAnswer::Counterexample { .. })
            | (RangeAnswer::ProbablePrime { .. }, RangeAnswer::ProbablePrime { .. }) => true,
            (RangeAnswer::Refused { refusal, .. }, RangeAnswer::Refused { refusal: recomputed, .. }) => {
                refusal == recomputed
            }
            (RangeAnswer::Unsettled { digits, .. }, RangeAnswer::Unsettled { digits: recomputed, .. }) => {
                digits == recomputed
            }
            _ => false,
        };
        if is_consistent { Ok(()) } else { Err(self.fault(value, &computed)) }
    }

    /// Checks `first`, `last` and a random sample between them. Returns the number of distinct values
    /// checked.
    fn check_sample(&mut self, first: i128, last: i128, allowed: Allowed) -> Result<u64, AuditAbort> {
        let width = last.abs_diff(first);
        let mut values: Vec<i128> =
            (0..SAMPLE_SIZE).map(|_| first.wrapping_add_unsigned(self.rng.below(width))).collect();
        values.extend([first, last]);
        values.sort_unstable();
        values.dedup();
        for value in &values {
            let computed = self.answer(*value, *value)?;
            let is_consistent = match computed {
                RangeAnswer::AllTrue { .. } => true,
                RangeAnswer::Unsettled { .. } | RangeAnswer::ProbablePrime { .. } => {
                    allowed == Allowed::TrueOrUndecided
                }
                RangeAnswer::Counterexample { .. } | RangeAnswer::Refused { .. } => false,
            };
            if !is_consistent {
                return Err(self.fault(*value, &computed));
            }
        }
        Ok(values.len() as u64)
    }
}
