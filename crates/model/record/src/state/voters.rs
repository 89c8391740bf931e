//! Enters a recorded ballot into everything that the state keeps about its worker.

use wire::ballot::Ballot;

use super::{
    activity::{Activities, ActivityBallot},
    dissents::RecentDissents,
    standings::{EngineEvidence, Standings},
};

/// The parts of the state that count ballots, while one entry is applied.
pub(super) struct VoterRecords<'a> {
    pub(super) standings: &'a mut Standings,
    pub(super) dissents: &'a mut RecentDissents,
    pub(super) activities: &'a mut Activities,
    /// The time of the entry.
    pub(super) at_ms: u64,
}

impl VoterRecords<'_> {
    pub(super) fn record_evidence(&mut self, ballot: &Ballot, evidence: EngineEvidence) {
        let worker = ballot.worker;
        let engine = ballot.domain.engine;
        self.standings.record_evidence(worker, engine, evidence);
        // An answer that was in flight when a quarantine began is no new evidence.
        if evidence == EngineEvidence::Wrong && !self.standings.quarantined_engines(&worker).contains(engine)
        {
            self.dissents.add(worker, engine, self.at_ms);
        }
    }

    /// `job_name` is `None` for a question.
    pub(super) fn count_ballot(&mut self, ballot: &Ballot, job_name: Option<&str>, is_dissent: bool) {
        self.standings.count_ballot(ballot.worker, is_dissent);
        let counted = ActivityBallot { job: ballot.replica.job, job_name, is_dissent, at_ms: self.at_ms };
        self.activities.count(ballot.worker, counted);
    }
}
