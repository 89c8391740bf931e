//! Lists the ballots of a job by their kinds. A worker's ballots mostly differ only in their tasks, so the list takes a few
//! bytes for each.

use std::collections::BTreeMap;

use record::report::BallotReport;
use serde::{Deserialize, Serialize};
use wire::{card_note::without_note, domain::FailureDomain, identity::NodeId};

use super::{Reporter, sums::standing, tasks::FinishedTask};

#[derive(Debug, Default, Serialize, Deserialize)]
pub struct BallotIndex {
    pub kinds: Vec<BallotSample>,
    /// For each verdict in the order of the report, the positions of its ballots in `kinds`.
    pub tasks: Vec<Vec<usize>>,
    #[serde(skip)]
    kinds_of_workers: BTreeMap<NodeId, Vec<usize>>,
}

/// Stands for all ballots with the same worker, failure domain and standing.
#[derive(Debug, Serialize, Deserialize)]
pub struct BallotSample {
    pub ballot: BallotReport,
    /// The accepted digest of its task.
    pub accepted: Option<String>,
    #[serde(skip)]
    is_right: Option<bool>,
}

impl BallotIndex {
    pub(super) fn add(&mut self, job: &Reporter, task: &FinishedTask) {
        let mut positions = Vec::new();
        for (cast, late) in task.ballots.values().chain(&task.audits) {
            let ballot = &cast.ballot.ballot;
            let is_right = task.accepted().map(|accepted| ballot.is_right(accepted));
            let known = self.kinds_of_workers.entry(ballot.worker).or_default();
            let found = known.iter().copied().find(|position| {
                let sample = &self.kinds[*position];
                sample.is_right == is_right
                    && sample.ballot.standing == standing(cast, task)
                    && is_reported_as(&ballot.domain, &sample.ballot.domain)
            });
            positions.push(found.unwrap_or(self.kinds.len()));
            if found.is_none() {
                known.push(self.kinds.len());
                let accepted = task.accepted().map(|digest| digest.to_string());
                self.kinds.push(BallotSample {
                    ballot: job.ballot_report(cast, *late, task),
                    accepted,
                    is_right,
                });
            }
        }
        self.tasks.push(positions);
    }
}

fn is_reported_as(signed: &FailureDomain, reported: &FailureDomain) -> bool {
    let FailureDomain { operator, engine, formula, device, build } = reported;
    (&signed.operator, &signed.engine, &signed.formula, &signed.device) == (operator, engine, formula, device)
        && (signed.build == *build || without_note(&signed.build) == &**build)
}
