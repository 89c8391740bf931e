//! Compares running sums. The reference cannot add up a sum of 10^9 terms for one point, so the check has three parts:
//!
//! 1. A short sum is compared in full. A longer one is compared by its step from an earlier point.
//! 2. The rest of the point is compared as any other, with the sums that the fast pass has.
//! 3. The rewrite that has taken the sums out is the same for every value of their variable. So the reference evaluates
//!    both the user's text and the rewritten scan at a value where the sums are short. Each task does so for the first
//!    values, because a thread in debt compares too few points to leave that to chance.
//!
//! A wrong sum may end the scan before the sample has many points. So a counterexample is also evaluated as it is written.

use expression::{RunningSum, RunningSums};
use job::expressions::point_names;
use reference::{Evaluation, Traced, Value};

use super::{
    allowance::scrambled,
    subject::{Contrast, Contribution, PlainPoint, Subject},
    written::Loop,
};

/// A sum of at most this many terms is short.
const SHORT_TERMS_MAX: i128 = 64;
/// A longer step is not compared.
const STEP_TERMS_MAX: i128 = 1 << 12;
/// A counterexample whose sums have more terms is not evaluated as it is written.
const COUNTEREXAMPLE_TERMS_MAX: i128 = 1 << 17;
/// The work for that evaluation. It takes about a quarter of a second.
const COUNTEREXAMPLE_UNITS_MAX: u64 = 250_000_000;
/// Each task compares the rewrite at this many first values, so that some of them pass a filter.
const REWRITE_FIRST_VALUES: i128 = 8;
/// The work for all those values. It takes about two milliseconds.
const REWRITE_FIRST_UNITS_MAX: u64 = 2_000_000;
/// Elsewhere, the rewrite is compared at one point in `2^REWRITE_RARITY_MIN`.
const REWRITE_RARITY_MIN: u32 = 2;
/// A comparison with twice as many terms is half as frequent, down to one point in `2^REWRITE_RARITY_MAX`.
const REWRITE_RARITY_MAX: u32 = 10;

/// The running sums that the fast pass has at a point.
#[derive(Debug, Clone)]
pub(super) struct SumsAt {
    pub(super) point: Vec<i128>,
    pub(super) sums: Vec<reference::Result<Value>>,
}

impl Subject {
    /// Makes the first and the third check.
    pub(super) fn contrast_sums(
        &self,
        evaluation: &mut Evaluation<'_>,
        at: &SumsAt,
        earlier: Option<&SumsAt>,
    ) -> Option<Contrast> {
        let running = self.running_sums()?;
        let (outer, [value, ..]) = at.point.split_at(running.variable) else { return None };
        let earlier = earlier.filter(|earlier| {
            let distance = value.saturating_sub(earlier.point[running.variable]);
            earlier.point.starts_with(outer) && (0..=STEP_TERMS_MAX).contains(&distance)
        });
        for (index, (sum, fast)) in running.sums.iter().zip(&at.sums).enumerate() {
            let Ok(fast) = fast else { continue };
            let plain = match earlier {
                _ if last_term(sum, *value).saturating_sub(sum.first.into()) < SHORT_TERMS_MAX => {
                    self.add_terms(evaluation, sum, outer, Ok(Value::of(0)), i128::MIN..*value)
                }
                Some(earlier) => {
                    let values = earlier.point[running.variable]..*value;
                    self.add_terms(evaluation, sum, outer, earlier.sums[index].clone(), values)
                }
                None => continue,
            };
            if let Some(plain) = plain.ok().filter(|plain| plain.differs_from(fast)) {
                return Some(Contrast::new(format!("the running sum {fast}"), plain));
            }
        }
        short_value(running, *value)
            .and_then(|short| self.contrast_rewrite(evaluation, running, &at.point, short))
            .or_else(|| self.contrast_first_rewrites(running, &at.point))
    }

    /// Evaluates the user's text at a counterexample, and so adds up its sums anew.
    pub(super) fn contrast_counterexample(&self, point: &[i128]) -> Option<Contrast> {
        let running = self.running_sums()?;
        if point.get(running.variable)?.saturating_sub(running.start()) > COUNTEREXAMPLE_TERMS_MAX {
            return None;
        }
        let written = &self.comparison.scan.written;
        let evaluated = self.comparison.evaluate(COUNTEREXAMPLE_UNITS_MAX, |mut evaluation| {
            written.evaluate(&mut evaluation, self.constants(), point, &[])
        });
        let plain = evaluated.ok()?.contribution;
        let fast = Contribution::End;
        plain
            .differs_from(&fast)
            .then(|| Contrast::new(fast.describe(written.role), plain.describe(written.role)))
    }

    /// Returns the sums at `point`, given those at the value before it.
    pub(super) fn sums_with_terms_at(
        &self,
        evaluation: &mut Evaluation<'_>,
        point: &[i128],
        before: Vec<reference::Result<Value>>,
    ) -> Vec<reference::Result<Value>> {
        let Some(running) = self.running_sums() else { return before };
        let (outer, later) = point.split_at(running.variable);
        let values = later[0].saturating_sub(1)..later[0];
        let sums = running.sums.iter().zip(before);
        sums.map(|(sum, before)| self.add_terms(evaluation, sum, outer, before, values.clone())).collect()
    }

    /// Adds the terms that a sum gains while its variable goes from the start of `values` to their end.
    fn add_terms(
        &self,
        evaluation: &mut Evaluation<'_>,
        sum: &RunningSum,
        outer: &[i128],
        before: reference::Result<Value>,
        values: std::ops::Range<i128>,
    ) -> reference::Result<Value> {
        let terms = Loop::of_scan(&sum.terms);
        let first = last_term(sum, values.start).saturating_add(1).max(sum.first.into());
        (first..=last_term(sum, values.end)).try_fold(before?, |total, index| {
            let point = [outer, &[index]].concat();
            match terms.evaluate(evaluation, self.constants(), &point, &[])?.contribution {
                Contribution::Term(term) => evaluation.add(total, &term),
                Contribution::Hit => evaluation.add(total, &Value::of(1)),
                Contribution::Nothing | Contribution::End => Ok(total),
            }
        })
    }

    fn contrast_first_rewrites(&self, running: &RunningSums, point: &[i128]) -> Option<Contrast> {
        if !self.comparison.is_rewrite_due() {
            return None;
        }
        let mut values = running.start()..running.start() + REWRITE_FIRST_VALUES;
        self.comparison.evaluate(REWRITE_FIRST_UNITS_MAX, |mut evaluation| {
            values.find_map(|value| self.contrast_rewrite(&mut evaluation, running, point, value))
        })
    }

    /// Compares the user's text with the rewritten scan, at `point` with `value` for the variable of the sums.
    fn contrast_rewrite(
        &self,
        evaluation: &mut Evaluation<'_>,
        running: &RunningSums,
        point: &[i128],
        value: i128,
    ) -> Option<Contrast> {
        let mut short = point.to_vec();
        short[running.variable] = value;
        let outer = &short[..running.variable];
        let values = i128::MIN..value;
        let sum = |sum| self.add_terms(evaluation, sum, outer, Ok(Value::of(0)), values.clone());
        let sums: Vec<_> = running.sums.iter().map(sum).collect();
        let written = &self.comparison.scan.written;
        let rewritten = self.own_loop().evaluate(evaluation, self.constants(), &short, &sums).ok()?;
        let plain = written.evaluate(evaluation, self.constants(), &short, &[]).ok()?;
        let contrast = if plain.contribution.differs_from(&rewritten.contribution) {
            Contrast::new(
                rewritten.contribution.describe(written.role),
                plain.contribution.describe(written.role),
            )
        } else {
            let mut pairs = sides(&rewritten).zip(sides(&plain));
            let (rewritten, plain) = pairs.find(|(rewritten, plain)| plain.differs_from(rewritten))?;
            Contrast::new(format!("the side {rewritten}"), plain)
        };
        let named = point_names::named(&self.scan, &short);
        Some(Contrast {
            point: (short != point).then(|| format!("{named}, where the sums are short,")),
            ..contrast
        })
    }
}

/// Returns the value with short sums at which the rewrite is compared in place of `value`, if there is one. It follows from
/// `value` alone, so that others can repeat the comparison.
fn short_value(running: &RunningSums, value: i128) -> Option<i128> {
    if value.saturating_sub(running.start()) < SHORT_TERMS_MAX {
        return Some(value);
    }
    let draw = scrambled(u64::try_from(value.rem_euclid(1 << 64)).ok()?);
    let rarity = draw.trailing_zeros().min(REWRITE_RARITY_MAX);
    (rarity >= REWRITE_RARITY_MIN).then(|| running.start() + i128::from(draw >> (u64::BITS - rarity - 2)))
}

/// Returns the index of the sum's last term where its variable has `value`.
fn last_term(sum: &RunningSum, value: i128) -> i128 {
    value.saturating_add(sum.offset.into())
}

fn sides(point: &PlainPoint) -> impl Iterator<Item = &Value> {
    point
        .trace
        .events
        .iter()
        .filter_map(|event| if let Traced::Side(side) = event { Some(side) } else { None })
}
