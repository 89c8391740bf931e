//! Computes and audits a batch of expressions. The audit recomputes 8 random expressions, including their
//! checksums, or all of them if the batch has at most 8.

use arithmetic::{
    control::{Cancelled, Control},
    parallel::note_helpers,
};
use evaluator::{
    answer::{AnswerRules, IntegerAnswers, answer_knowing},
    choices::Choices,
    comparison::{Allowance, compare_line, compare_lines},
};
use job::{
    expressions::{Answer, Batch, ComparedPlace, Difference},
    outcome::Outcome,
};
use rayon::prelude::*;
use wire::formula::Formula;

use super::difference::repeated;
use crate::kinds::{
    AuditAbort, AuditFault, Challenge, Strength,
    rng::ChallengeRng,
    traits::{ComputeKind, EngineError},
};

/// The number of expressions that an audit recomputes.
const SAMPLE_SIZE: u64 = 8;

impl ComputeKind for Batch {
    fn compute(&self, _formula: Formula, control: &Control) -> Result<Outcome, EngineError> {
        let BatchAnswers { answers, slow } = answers(self, control)?;
        match compare_lines(self, &answers, slow, &Allowance::default(), control) {
            None => Ok(Outcome::Answers(answers)),
            Some(difference) => Err(repeated(self, difference, control)),
        }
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
        let mut rng = ChallengeRng::new(challenge.seed);
        let mut chosen: Vec<u64> = if members <= SAMPLE_SIZE {
            (0..members).collect()
        } else {
            let draws = (0..SAMPLE_SIZE).map(|_| rng.below(members.into()));
            draws.filter_map(|number| u64::try_from(number).ok()).collect()
        };
        chosen.sort_unstable();
        chosen.dedup();
        let mut sampled = chosen.iter().copied().peekable();
        for ((text, answer), number) in self.expressions.iter().zip(&answers).zip(0..) {
            if sampled.next_if_eq(&number).is_none() {
                continue;
            }
            let computed = answer_knowing(text, rules(self), &self.known, challenge.control)?;
            if computed != *answer {
                let claimed = answer.to_string();
                let computed = computed.to_string();
                return Err(AuditFault::Answer { number: number + 1, claimed, computed }.into());
            }
        }
        Ok(Strength::Sampled { checked: chosen.len() as u64, members: members.into() })
    }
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
