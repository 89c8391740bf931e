//! Compares the checksums of all units of a screening.
//!
//! Checksums are comparable if they have the same test, class and number of rounds. Each machine has one vote, which
//! its units share equally, so one machine never outvotes another. A checksum wins with more than half of the votes,
//! if at least [`COMPARED_UNITS_MIN`] units vote. The units with another checksum are then wrong. The threads of a
//! physical core count as one unit.
//!
//! A unit that is known to be wrong has no vote. If the remaining units differ and no checksum wins, they are all in
//! dispute. A reference does not help then, because each side claims to agree with it.
//!
//! A unit in trouble takes no part: its results may come from another unit.

use std::collections::{BTreeMap, BTreeSet};

use wire::unit::Unit;

use super::{
    findings::OutvotedChecksum,
    report::{RoundsChecksum, UnitReport},
};

/// The least number of units among which a majority decides.
pub(super) const COMPARED_UNITS_MIN: usize = 3;

/// The vote of one machine. The shares of its units are rounded down, which can never make a majority.
const MACHINE_VOTE: u64 = 1 << 32;

/// A physical core or a card, and the index of its machine.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct PhysicalUnit {
    pub(super) machine: usize,
    pub(super) unit: Unit,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct ComparedUnit<'r> {
    pub(super) voter: PhysicalUnit,
    pub(super) report: &'r UnitReport,
}

/// What the comparison says about one unit.
#[derive(Debug, Default)]
pub(super) struct PeerJudgement {
    /// At most one for each test.
    pub(super) outvoted: Vec<OutvotedChecksum>,
    /// A test in which it differs from other units, without a majority.
    pub(super) disputed: Option<String>,
    /// The tests without a reference in which it belongs to a majority.
    pub(super) confirmed: BTreeSet<String>,
}

/// One unit's checksum in a group of comparable ones.
#[derive(Debug, Clone, Copy)]
struct ChecksumVote<'r> {
    unit: usize,
    voter: PhysicalUnit,
    checksum: &'r RoundsChecksum,
    needs_peers: bool,
}

/// Returns a judgement for each of the units.
pub(super) fn compare(units: &[ComparedUnit<'_>]) -> Vec<PeerJudgement> {
    let groups = comparable_groups(units);
    let mut judgements: Vec<PeerJudgement> = units.iter().map(|_| PeerJudgement::default()).collect();
    let mut wrong: BTreeSet<PhysicalUnit> =
        units.iter().filter(|unit| unit.report.has_wrong_round()).map(|unit| unit.voter).collect();
    // The first count finds wrong units, and the second is held without them.
    for is_final in [false, true] {
        for group in &groups {
            let voters: Vec<&ChecksumVote<'_>> =
                group.iter().filter(|vote| !wrong.contains(&vote.voter)).collect();
            match winner(&voters) {
                Some(winner) => judge_by(winner, group, &mut judgements),
                None if is_final => note_dispute(&voters, &mut judgements),
                None => {}
            }
        }
        let outvoted = units.iter().zip(&judgements).filter(|(_, judgement)| !judgement.outvoted.is_empty());
        wrong.extend(outvoted.map(|(unit, _)| unit.voter));
    }
    judgements
}

/// Returns the groups, those of the fewest rounds first, because they place a fault best.
fn comparable_groups<'r>(units: &[ComparedUnit<'r>]) -> Vec<Vec<ChecksumVote<'r>>> {
    let mut groups: BTreeMap<(u64, &str, &str), Vec<ChecksumVote<'r>>> = BTreeMap::new();
    for (unit, compared) in units.iter().enumerate().filter(|(_, unit)| unit.report.trouble.is_none()) {
        let report = compared.report;
        let without_reference: BTreeSet<&str> =
            report.tests.iter().filter(|test| test.needs_peers).map(|test| test.test.as_str()).collect();
        for checksum in &report.checksums {
            let needs_peers = without_reference.contains(checksum.test.as_str());
            let vote = ChecksumVote { unit, voter: compared.voter, checksum, needs_peers };
            groups.entry((checksum.rounds, &checksum.test, &checksum.class)).or_default().push(vote);
        }
    }
    groups.into_values().collect()
}

/// The checksum that has won, and the number of units that voted for it.
#[derive(Debug, Clone, Copy)]
struct WinningChecksum<'r> {
    checksum: &'r RoundsChecksum,
    units: u64,
}

/// The hashes that units give for the same work, with one vote for each physical unit.
#[derive(Debug)]
pub(super) struct HashVotes {
    /// In ascending order.
    votes: Vec<(PhysicalUnit, u64)>,
    /// The physical cores whose threads differ. They have no vote.
    pub(super) contradictory: BTreeSet<PhysicalUnit>,
}

impl HashVotes {
    pub(super) fn new(votes: impl Iterator<Item = (PhysicalUnit, u64)>) -> Self {
        let mut votes: Vec<_> = votes.collect();
        votes.sort_unstable();
        votes.dedup();
        let contradictory: BTreeSet<PhysicalUnit> =
            votes.windows(2).filter(|pair| pair[0].0 == pair[1].0).map(|pair| pair[0].0).collect();
        votes.retain(|(voter, _)| !contradictory.contains(voter));
        Self { votes, contradictory }
    }

    fn by_machine(&self) -> impl Iterator<Item = &[(PhysicalUnit, u64)]> {
        self.votes.chunk_by(|(one, _), (next, _)| one.machine == next.machine)
    }

    /// Returns the hash with a majority.
    pub(super) fn winner(&self) -> Option<u64> {
        if self.votes.len() < COMPARED_UNITS_MIN {
            return None;
        }
        let mut weights: BTreeMap<u64, u64> = BTreeMap::new();
        let mut total = 0;
        for of_machine in self.by_machine() {
            total += MACHINE_VOTE;
            for (_, hash) in of_machine {
                *weights.entry(*hash).or_default() += MACHINE_VOTE / of_machine.len() as u64;
            }
        }
        weights.into_iter().find(|(_, weight)| *weight > total / 2).map(|(hash, _)| hash)
    }

    /// Returns the hash that all give, if at least two vote.
    pub(super) fn unanimous(&self) -> Option<u64> {
        self.votes.get(1).filter(|_| !self.differ()).map(|(_, hash)| *hash)
    }

    pub(super) fn differ(&self) -> bool {
        hashes_differ(&self.votes)
    }

    /// Returns the machines whose own units differ.
    pub(super) fn divided_machines(&self) -> BTreeSet<usize> {
        self.by_machine().filter(|votes| hashes_differ(votes)).map(|votes| votes[0].0.machine).collect()
    }
}

fn hashes_differ(votes: &[(PhysicalUnit, u64)]) -> bool {
    !votes.is_sorted_by(|(_, one), (_, next)| one == next)
}

fn winner<'r>(voters: &[&ChecksumVote<'r>]) -> Option<WinningChecksum<'r>> {
    let hashes = HashVotes::new(voters.iter().map(|vote| (vote.voter, vote.checksum.hash)));
    let winner = hashes.winner()?;
    let checksum = voters.iter().find(|vote| vote.checksum.hash == winner)?.checksum;
    let units = hashes.votes.iter().filter(|(_, hash)| *hash == winner).count() as u64;
    Some(WinningChecksum { checksum, units })
}

fn judge_by(winner: WinningChecksum<'_>, group: &[ChecksumVote<'_>], judgements: &mut [PeerJudgement]) {
    for vote in group {
        let judgement = &mut judgements[vote.unit];
        let test = &vote.checksum.test;
        if vote.checksum.hash != winner.checksum.hash {
            if judgement.outvoted.iter().all(|earlier| earlier.test != *test) {
                judgement.outvoted.push(outvoted(vote.checksum, winner));
            }
        } else if vote.needs_peers && !judgement.confirmed.contains(test) {
            judgement.confirmed.insert(test.clone());
        }
    }
}

fn note_dispute(voters: &[&ChecksumVote<'_>], judgements: &mut [PeerJudgement]) {
    if voters.is_sorted_by(|one, next| one.checksum.hash == next.checksum.hash) {
        return;
    }
    for vote in voters {
        judgements[vote.unit].disputed.get_or_insert_with(|| vote.checksum.test.clone());
    }
}

fn outvoted(found: &RoundsChecksum, winner: WinningChecksum<'_>) -> OutvotedChecksum {
    let expected = winner.checksum;
    let mut lanes = Vec::new();
    let mut bits = 0;
    if expected.lanes.len() == found.lanes.len() {
        for ((right, wrong), lane) in expected.lanes.iter().zip(&found.lanes).zip(0..) {
            bits |= right ^ wrong;
            lanes.extend((right != wrong).then_some(lane));
        }
    }
    OutvotedChecksum {
        test: found.test.clone(),
        rounds: found.rounds,
        expected: expected.hash,
        found: found.hash,
        majority: winner.units,
        lanes,
        bits,
    }
}
