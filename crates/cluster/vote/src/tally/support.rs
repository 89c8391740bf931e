//! Measures how close each answer of an open tally is to being accepted. The result is only displayed.

use std::cmp::Reverse;

use record::rule::Shortfall;
use wire::{ballot::Ballot, digest::Digest, open_vote::AnswerSupport};

use super::Tally;

impl Tally {
    /// Returns each answer's ballots and support. The answer with the most ballots comes first, and of equal
    /// ones that with the earliest replica.
    pub fn answers(&self) -> Vec<(Vec<&Ballot>, AnswerSupport)> {
        let answer = |(digest, agreeing)| {
            let mut ballots: Vec<_> = self.computed().filter(|ballot| ballot.digest == digest).collect();
            ballots.sort_by_key(|ballot| ballot.replica.number);
            (ballots, self.support(digest, agreeing))
        };
        let mut answers: Vec<_> = self.digests().into_iter().map(answer).collect();
        answers.sort_by_key(|(ballots, _)| (Reverse(ballots.len()), ballots[0].replica.number));
        answers
    }

    fn support(&self, digest: Digest, agreeing: u32) -> AnswerSupport {
        let audits = |supports: bool| {
            let all = self.audits().iter().map(|cast| cast.ballot.ballot());
            let own = all.filter(|ballot| ballot.audit.is_some_and(|audited| audited.outcome == digest));
            u32::try_from(own.filter(|ballot| ballot.supports_outcome() == supports).count())
                .unwrap_or(u32::MAX)
        };
        let needs_majority = self.audit_tally().is_none_or(|audits| audits.needs_majority());
        AnswerSupport {
            ballots: agreeing,
            ballots_needed: if needs_majority { self.ballots_needed(digest, agreeing) } else { agreeing },
            audits: audits(true),
            audits_failed: audits(false),
            audits_needed: self.rules.acceptance.audit.map_or(0, |rule| rule.passes),
        }
    }

    fn ballots_needed(&self, digest: Digest, agreeing: u32) -> u32 {
        let rule = &self.rules.acceptance;
        let others = self.cast_count() - agreeing;
        let (remaining, _) = self.remaining();
        let mut more = match rule.check_diversity(&self.computed().filter(|ballot| ballot.digest == digest)) {
            Err(Shortfall::NotDiverse { values, needed, .. }) => needed - values,
            _ => 0,
        };
        while rule.check_counts(agreeing + more, others, remaining.saturating_sub(more)).is_err() {
            more += 1;
        }
        agreeing + more
    }
}
