//! Shows clients the ballots of tasks that have no verdict yet.

use vote::tally::Tally;
use wire::{
    ballot::Ballot,
    ids::JobId,
    open_vote::{NamedVoter, OPEN_VOTE_ITEMS_MAX, OPEN_VOTES_MAX, OpenAnswer, OpenVote},
};

use super::Core;

impl Core {
    /// Returns the first few open votes of a job, disputed ones first. A job that is not running has none.
    pub(super) fn open_votes(&self, id: JobId) -> Vec<OpenVote> {
        let definition = self.jobs.definition(id);
        let (Some(job), Some(definition)) = (self.driver.machine().job(id), definition) else {
            return Vec::new();
        };
        let recorded = || job.open_tallies().take_while(|(index, _)| !job.is_speculative(*index));
        let open = |disputed| recorded().filter(move |(_, tally)| tally.was_disputed() == disputed);
        let shown = open(true).chain(open(false)).take(OPEN_VOTES_MAX);
        shown.map(|(task, tally)| self.open_vote(task, definition.plan.summary(task), tally)).collect()
    }

    fn open_vote(&self, task: u64, summary: String, tally: &Tally) -> OpenVote {
        let voter = |ballot: &Ballot| NamedVoter {
            name: self.state().name_of(&ballot.worker),
            operator: ballot.domain.operator.to_string(),
            engine: ballot.domain.engine,
            formula: ballot.domain.formula,
        };
        let answers = tally.answers().into_iter().take(OPEN_VOTE_ITEMS_MAX).map(|(ballots, support)| {
            OpenAnswer { support, voters: ballots.into_iter().take(OPEN_VOTE_ITEMS_MAX).map(voter).collect() }
        });
        let computing = tally.outstanding().take(OPEN_VOTE_ITEMS_MAX).map(|(_, issued)| NamedVoter {
            name: self.state().name_of(&issued.worker),
            operator: issued.operator.to_string(),
            engine: issued.engine,
            formula: issued.formula,
        });
        OpenVote { task, summary, answers: answers.collect(), computing: computing.collect() }
    }
}
