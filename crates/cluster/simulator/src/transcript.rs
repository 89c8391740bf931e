//! Records a transcript of a world for display: each round's ballots with their arrival times, each verdict,
//! and the elections.

use std::collections::{BTreeMap, BTreeSet};

use record::verdict::Verdict;
use vote::{Machine, tally::Tally};
use wire::{ballot::ReplicaId, digest::Digest};

use crate::{behaviour::Behaviour, invariants::SimTaskKey, scenario::Scenario, values};

#[derive(Debug, Clone)]
pub struct SimTranscript {
    behaviours: Vec<Behaviour>,
    rounds: BTreeMap<SimTaskKey, Round>,
    elections: Vec<Election>,
}

/// The start of a coordinator's term as leader.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Election {
    /// The coordinator's number, from 0.
    pub leader: u32,
    /// 0 for the first leader.
    pub term: u32,
    pub at_us: u64,
}

/// One task, from its first ballot to its end.
#[derive(Debug, Clone, Default)]
pub struct Round {
    /// Every ballot in order of arrival.
    pub ballots: Vec<RoundBallot>,
    /// `None` if the task did not end.
    pub result: Option<Verdict>,
    /// Whether the accepted value is correct.
    pub is_right: bool,
    /// The ballots for the accepted value at the verdict, including the audits that it passed.
    pub votes: u32,
    /// The ballots for other values at the verdict.
    pub against: u32,
    /// How many workers were asked.
    pub asked: u32,
    pub decided_us: u64,
    /// Workers that forged or replayed another worker's ballots.
    pub forgers: BTreeSet<u32>,
    /// Workers whose ballots prove them faulty, by forgery, dissent or equivocation.
    pub convicted: BTreeSet<u32>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct RoundBallot {
    pub worker: u32,
    pub digest: Digest,
    /// Whether the digest is correct.
    pub is_right: bool,
    /// The time of arrival.
    pub at_us: u64,
    /// Whether the ballot arrived after the verdict.
    pub is_late: bool,
}

impl Round {
    /// The first ballot, with which the later ones agree or disagree.
    #[must_use]
    pub fn proposer(&self) -> Option<&RoundBallot> {
        self.ballots.first()
    }
}

impl SimTranscript {
    pub(crate) fn new(scenario: &Scenario) -> Self {
        let behaviours = scenario.members.iter().map(|member| member.behaviour).collect();
        let elections = vec![Election { leader: 0, term: 0, at_us: 0 }];
        Self { behaviours, rounds: BTreeMap::new(), elections }
    }

    /// Indexed by worker number.
    #[must_use]
    pub fn behaviours(&self) -> &[Behaviour] {
        &self.behaviours
    }

    /// The rounds, in the order of their tasks.
    pub fn rounds(&self) -> impl Iterator<Item = (SimTaskKey, &Round)> {
        self.rounds.iter().map(|(task, round)| (*task, round))
    }

    #[must_use]
    pub fn elections(&self) -> &[Election] {
        &self.elections
    }

    pub(crate) fn elected(&mut self, leader: u32, term: u32, at_us: u64) {
        self.elections.push(Election { leader, term, at_us });
    }

    pub(crate) fn ballot(&mut self, replica: ReplicaId, worker: u32, digest: Digest, at_us: u64) {
        let is_right = digest == values::truth(replica.task);
        let round = self.rounds.entry(SimTaskKey::of(&replica)).or_default();
        round.ballots.push(RoundBallot { worker, digest, is_right, at_us, is_late: round.result.is_some() });
    }

    pub(crate) fn forgery(&mut self, replica: ReplicaId, worker: u32) {
        self.rounds.entry(SimTaskKey::of(&replica)).or_default().forgers.insert(worker);
    }

    pub(crate) fn verdict(&mut self, task: SimTaskKey, verdict: &Verdict, machine: &Machine, at_us: u64) {
        let round = self.rounds.entry(task).or_default();
        round.result = Some(verdict.clone());
        round.decided_us = at_us;
        let Some(tally) = machine.job(task.job).and_then(|job| job.tally(task.index)) else { return };
        round.asked = asked(tally);
        let Verdict::Accepted(accepted) = verdict else { return };
        round.is_right = *accepted == values::truth(tally.terms().id);
        let voted = |wins: bool| {
            let ballots = tally.ballots().values();
            ballots.filter(|cast| (cast.ballot.ballot().digest == *accepted) == wins).count()
        };
        let passed = tally.audits().iter().filter(|cast| cast.ballot.ballot().digest == *accepted).count();
        round.votes = u32::try_from(voted(true) + passed).unwrap_or(u32::MAX);
        round.against = u32::try_from(voted(false)).unwrap_or(u32::MAX);
    }

    /// Determines the faulty workers of each round. This runs at the end, so that late ballots are included.
    pub(crate) fn finish(&mut self) {
        for round in self.rounds.values_mut() {
            let accepted = match &round.result {
                Some(Verdict::Accepted(accepted)) => Some(*accepted),
                _ => None,
            };
            let mut voted: BTreeMap<u32, Digest> = BTreeMap::new();
            for ballot in &round.ballots {
                let first = *voted.entry(ballot.worker).or_insert(ballot.digest);
                if first != ballot.digest || accepted.is_some_and(|accepted| accepted != ballot.digest) {
                    round.convicted.insert(ballot.worker);
                }
            }
            round.convicted.extend(&round.forgers);
        }
    }
}

/// The number of distinct workers that got a lease or voted.
fn asked(tally: &Tally) -> u32 {
    let leased = tally.issued().iter().map(|issued| issued.worker);
    let asked: BTreeSet<_> = leased.chain(tally.ballots().keys().copied()).collect();
    u32::try_from(asked.len()).unwrap_or(u32::MAX)
}
