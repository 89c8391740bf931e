//! Computes and audits a batch of expressions. The audit recomputes 8 random expressions, including their
//! checksums, or all of them if the batch has at most 8. It also evaluates every line with a long test of primality, with a
//! witness of its [`chains`].

use std::num::NonZeroUsize;

use arithmetic::{
    control::{Cancelled, Control},
    modular::card::DryRun,
    parallel::note_helpers,
};
use digits::constants::Witness;
use evaluator::{
    answer::{AnswerRules, IntegerAnswers, answer_knowing},
    choices::Choices,
    comparison::{Allowance, compare_line, compare_lines},
};
use job::{
    expressions::{Answer, Batch, ComparedPlace, Difference, SAMPLED_LINES, names_powers},
    outcome::Outcome,
};
use rayon::prelude::*;
use wire::formula::Formula;

use super::{
    chains::{self, ChainKeeping},
    difference::repeated,
};
use crate::kinds::{
    AuditAbort, AuditFault, Challenge, Strength,
    rng::ChallengeRng,
    traits::{ComputeKind, EngineError},
};

impl ComputeKind for Batch {
    fn compute(&self, _formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        let BatchAnswers { answers, slow } = answers(self, control)?;
        match compare_lines(self, &answers, slow, &Allowance::default(), control) {
            None => Ok(Outcome::Answers(answers)),
            Some(difference) => Err(repeated(self, difference, control)),
        }
    }

    fn compute_with_witness(
        &self,
        formula: Formula,
        control: &Control,
    ) -> Result<(Outcome, Option<Witness>), EngineError> {
        ChainKeeping::when(self.has_chains()).compute(control, || self.compute(formula, control))
    }

    fn memory_bytes(&self, _formula: Formula, with_witness: bool, _threads: NonZeroUsize) -> u64 {
        ChainKeeping::when(with_witness && self.has_chains()).prover_memory_bytes()
    }

    fn audit_memory_bytes(&self, _formula: Formula) -> u64 {
        ChainKeeping::when(self.has_chains()).auditor_memory_bytes()
    }

    fn witness_bytes_max(&self, _formula: Formula) -> u64 {
        ChainKeeping::when(self.has_chains()).witness_bytes_max()
    }

    fn compare_at(&self, place: &ComparedPlace, control: &Control) -> Result<Option<Difference>, Cancelled> {
        let index = place.part as usize;
        let Some(text) = self.expressions.iter().nth(index) else { return Ok(None) };
        let answer = match IntegerAnswers::default().answer(text) {
            Some(answer) => answer,
            None => answer_knowing(text, rules(self), &self.known, control)?,
        };
        let difference = compare_line(self, index, &answer, control);
        // A cancelled reference has found nothing.
        control.check().map(|()| difference)
    }

    fn has_long_powers(&self, _control: &Control) -> bool {
        self.has_long_tests()
    }

    /// A single line has nothing to share a batch with.
    fn foreseeable_positions(&self) -> u128 {
        if self.expressions.len() > 1 { self.expressions.len() as u128 } else { 0 }
    }

    fn dry_run(&self, first: u128, with_witness: bool, run: &DryRun, _control: &Control) -> u128 {
        ChainKeeping::when(with_witness && self.has_chains()).foresee(run, || {
            let mut end = first;
            for text in self.expressions.iter().skip(usize::try_from(first).unwrap_or(usize::MAX)) {
                if names_powers(text, self.answers) {
                    drop(answer_knowing(text, rules(self), &self.known, run.control()));
                }
                end += 1;
                if run.is_full() {
                    break;
                }
            }
            end
        })
    }

    fn is_auditable(&self, _formula: Formula) -> bool {
        true
    }

    fn audit(&self, challenge: &Challenge<'_>) -> Result<Strength, AuditAbort> {
        let Outcome::Answers(answers) = challenge.outcome()? else {
            return Err(AuditFault::wrong_kind().into());
        };
        let members = self.expressions.len() as u64;
        let claimed = answers.len() as u64;
        if members != claimed {
            return Err(AuditFault::Count { answers: claimed, expressions: members }.into());
        }
        let lines = self.audited_lines();
        let is_whole = lines.are_audited_whole();
        let mut chosen = if is_whole { lines.others } else { sample(lines.others, challenge.seed) };
        chosen.extend(&lines.long);
        chosen.sort_unstable();
        let compare = || compare_answers(self, &answers, &chosen, challenge.control);
        if lines.long.is_empty() { compare() } else { chains::with_witness(challenge, compare) }?;
        let sampled = Strength::Sampled { checked: chosen.len() as u64, members: members.into() };
        Ok(if is_whole { chains::WHOLE_STRENGTH } else { sampled })
    }
}

/// Draws the lines to recompute. A line that is drawn twice is returned once.
fn sample(lines: Vec<usize>, seed: &[u8; 32]) -> Vec<usize> {
    if lines.len() <= SAMPLED_LINES {
        return lines;
    }
    let mut rng = ChallengeRng::new(seed);
    let draws = (0..SAMPLED_LINES).filter_map(|_| usize::try_from(rng.below(lines.len() as u128)).ok());
    let mut chosen: Vec<usize> = draws.map(|draw| lines[draw]).collect();
    chosen.sort_unstable();
    chosen.dedup();
    chosen
}

/// Recomputes the answers with the ascending indices `chosen`.
fn compare_answers(
    batch: &Batch,
    answers: &[Answer],
    chosen: &[usize],
    control: &Control,
) -> Result<(), AuditAbort> {
    control.expect_steps(chosen.len() as u128);
    for (index, (text, answer)) in batch.expressions.iter().zip(answers).enumerate() {
        let Ok(done) = chosen.binary_search(&index) else { continue };
        control.set_permille(u16::try_from(1000 * done / chosen.len()).unwrap_or(1000));
        let computed = answer_knowing(text, rules(batch), &batch.known, control)?;
        if computed != *answer {
            let claimed = answer.to_string();
            let computed = computed.to_string();
            return Err(AuditFault::Answer { number: index as u64 + 1, claimed, computed }.into());
        }
    }
    Ok(())
}

fn rules(batch: &Batch) -> AnswerRules {
    AnswerRules { agree_digits: batch.agree_digits, choices: Choices::of(batch.answers), work: batch.work }
}

struct BatchAnswers {
    answers: Vec<Answer>,
    /// The indices of the expressions that have not taken the fast path.
    slow: Vec<usize>,
}

/// Evaluates a batch. Checks on small integers cost less than a handoff to another thread, so they run first,
/// on the calling thread. The remaining expressions run in parallel.
fn answers(batch: &Batch, control: &Control) -> Result<BatchAnswers, Cancelled> {
    control.check()?;
    let rules = rules(batch);
    let expressions = &batch.expressions;
    let mut fast_path = IntegerAnswers::default();
    let fast_answers: Vec<Option<Answer>> = expressions.iter().map(|text| fast_path.answer(text)).collect();
    let remaining: Vec<&str> = expressions
        .iter()
        .zip(&fast_answers)
        .filter(|(_, answer)| answer.is_none())
        .map(|(text, _)| text)
        .collect();
    if remaining.is_empty() {
        // Unlike `flatten`, this collects in place.
        let answers = fast_answers.into_iter().map_while(std::convert::identity).collect();
        return Ok(BatchAnswers { answers, slow: Vec::new() });
    }
    control.expect_steps(remaining.len() as u128);
    let slow_answers: Result<Vec<Answer>, Cancelled> = remaining
        .into_par_iter()
        .inspect(note_helpers())
        .map(|text| answer_knowing(text, rules, &batch.known, control))
        .collect();
    let mut slow_answers = slow_answers?.into_iter();
    let slow = (0..fast_answers.len()).filter(|index| fast_answers[*index].is_none()).collect();
    let answers =
        fast_answers.into_iter().filter_map(|answer| answer.or_else(|| slow_answers.next())).collect();
    Ok(BatchAnswers { answers, slow })
}
