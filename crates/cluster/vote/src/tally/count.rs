//! Counts the ballots of a tally to find whether a digest has won, whether one can still win, and how many
//! more seats that would take.

use std::collections::BTreeSet;

use record::rule::Shortfall;
use wire::{ballot::Ballot, digest::Digest, domain::Axis, identity::NodeId, message::AuditOrder};

use super::{CastBallot, IssuedReplica, Tally};

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CountResult {
    /// Outstanding ballots or vacant seats may still decide the task.
    Open,
    Won(Digest),
    /// The number of additional seats that are needed before any digest can win.
    NeedsSeats(u32),
    /// No digest can win within the seat limit.
    Hopeless,
    /// This outcome could win and must be audited first.
    StartTrial(AuditOrder),
    /// The auditors disagree, so one more is needed.
    NeedsAudit,
    /// This prover's trial has run out of auditors without a result.
    AbandonTrial(NodeId),
}

impl Tally {
    fn ballots_for(&self, digest: &Digest) -> impl Iterator<Item = &CastBallot> {
        self.ballots.values().filter(move |cast| cast.ballot.ballot().digest == *digest)
    }

    /// The number of ballots for each digest, sorted by digest. There is usually one digest and rarely more
    /// than two.
    pub(super) fn digests(&self) -> Vec<(Digest, u32)> {
        let mut digests: Vec<(Digest, u32)> = Vec::new();
        for cast in self.ballots.values() {
            let digest = cast.ballot.ballot().digest;
            match digests.iter_mut().find(|(known, _)| *known == digest) {
                Some((_, agreeing)) => *agreeing += 1,
                None => digests.push((digest, 1)),
            }
        }
        digests.sort_unstable();
        digests
    }

    /// The ballots that are not audits.
    pub(super) fn computed(&self) -> impl Iterator<Item = &Ballot> + Clone {
        self.ballots.values().map(|cast| cast.ballot.ballot())
    }

    /// Returns how many more ballots may arrive, and how many of these are for seats that are still vacant.
    pub(super) fn remaining(&self) -> (u32, u32) {
        let remaining = self.seats.saturating_sub(self.cast_count()).max(self.running_seats());
        (remaining, remaining.saturating_sub(self.awaited_seats()))
    }

    #[must_use]
    pub fn count(&self) -> CountResult {
        match (&self.trials, self.audit_tally()) {
            (Some(trials), Some(audit_tally)) => self.count_with_audits(trials, &audit_tally),
            _ => self.count_computed(),
        }
    }

    /// Counts without regard to audits.
    pub(super) fn count_computed(&self) -> CountResult {
        let cast = self.cast_count();
        let (remaining, vacant) = self.remaining();
        let seats = cast + remaining;
        let mut fewest_more = None;
        for (digest, agreeing) in self.digests() {
            if self.rules.acceptance.check_majority(&digest, self.computed(), remaining).is_ok() {
                // The digest keeps its majority even if every ballot that may still arrive is against it.
                assert!(
                    agreeing >= self.rules.acceptance.quorum && 2 * agreeing > seats,
                    "a winner has a majority"
                );
                return CountResult::Won(digest);
            }
            let for_votes =
                self.rules.acceptance.needed(cast - agreeing, 0).saturating_sub(agreeing + remaining);
            let more = for_votes.max(self.missing_spread(Some(&digest)).saturating_sub(vacant));
            fewest_more = Some(fewest_more.map_or(more, |fewest: u32| fewest.min(more)));
        }
        match fewest_more {
            None | Some(0) => CountResult::Open,
            Some(more) if seats + more <= self.rules.seats_max => CountResult::NeedsSeats(more),
            Some(_) => CountResult::Hopeless,
        }
    }

    /// Returns the largest number of distinct values that any axis lacks, counting the digest's ballots and
    /// the awaited replicas.
    fn missing_spread(&self, digest: Option<&Digest>) -> u32 {
        let missing = |(axis, needed): &(Axis, u32)| {
            let ballots = digest.into_iter().flat_map(|digest| self.ballots_for(digest));
            let mut values: BTreeSet<String> =
                ballots.map(|cast| axis.value_in(&cast.ballot.ballot().domain)).collect();
            values.extend(self.awaited().map(|issued| issued.value_on(*axis)));
            needed.saturating_sub(u32::try_from(values.len()).unwrap_or(u32::MAX))
        };
        self.rules.acceptance.spread.iter().map(missing).max().unwrap_or(0)
    }

    /// [`Tally::missing_spread`] for the digest with the most votes.
    pub(super) fn leading_spread_missing(&self) -> u32 {
        let leading = self.digests().into_iter().max_by_key(|(_, agreeing)| *agreeing);
        self.missing_spread(leading.map(|(digest, _)| digest).as_ref())
    }

    fn awaited(&self) -> impl Iterator<Item = &IssuedReplica> {
        self.issued.iter().filter(|issued| issued.is_awaited())
    }

    /// Returns whether the replicas under way decide the task if they agree, so that its vacant seats need no worker.
    pub(crate) fn has_enough_under_way(&self) -> bool {
        let is_advancing =
            self.outstanding_count() > 0 && self.outstanding().all(|(_, issued)| !issued.is_stalled());
        let (_, vacant) = self.remaining();
        let digest = self.digests().into_iter().next().map(|(digest, _)| digest);
        is_advancing
            && !self.was_disputed()
            && self.trials.is_none()
            && self.cast_count() + self.awaited_seats() >= self.rules.acceptance.needed(0, vacant)
            && self.missing_spread(digest.as_ref()) == 0
    }

    /// Returns whether the policy asks for a spread that may take a GPU's ballot.
    pub(crate) fn may_need_gpu(&self) -> bool {
        self.rules.acceptance.spread.iter().any(|(axis, _)| matches!(axis, Axis::Engine | Axis::Device))
    }

    /// The ballots of the digest with the most votes.
    fn leading_ballots(&self) -> Vec<&CastBallot> {
        let leading = self.digests().into_iter().max_by_key(|(_, agreeing)| *agreeing);
        leading.map_or_default(|(digest, _)| self.ballots_for(&digest).collect())
    }

    /// If the leading digest has the quorum but lacks spread, returns the axis, the values that its ballots
    /// have there, and the required number of values.
    pub(crate) fn spread_shortfall(&self) -> Option<(Axis, Vec<String>, u32)> {
        let leading = self.leading_ballots();
        let acceptance = &self.rules.acceptance;
        let agreeing = u32::try_from(leading.len()).unwrap_or(u32::MAX);
        match acceptance.check_diversity(&leading.iter().map(|cast| cast.ballot.ballot())) {
            Err(Shortfall::NotDiverse { axis, needed, .. }) if agreeing >= acceptance.quorum => {
                let values: BTreeSet<String> =
                    leading.iter().map(|cast| axis.value_in(&cast.ballot.ballot().domain)).collect();
                Some((axis, values.into_iter().collect(), needed))
            }
            _ => None,
        }
    }

    /// The values on an axis that occur only in ballots against the leading digest.
    pub(crate) fn values_against(&self, axis: Axis) -> Vec<String> {
        let value = |cast: &CastBallot| axis.value_in(&cast.ballot.ballot().domain);
        let leading = self.leading_ballots();
        let values: BTreeSet<String> = leading.iter().map(|cast| value(cast)).collect();
        let others: BTreeSet<String> = self.ballots.values().map(value).collect();
        others.difference(&values).cloned().collect()
    }

    /// The values on an axis among the leading digest's ballots and the awaited replicas. The next replica
    /// should add a different one.
    pub(crate) fn values_on(&self, axis: Axis) -> Vec<String> {
        let leading = self.leading_ballots();
        let cast = leading.into_iter().map(|cast| axis.value_in(&cast.ballot.ballot().domain));
        cast.chain(self.awaited().map(|issued| issued.value_on(axis))).collect()
    }

    /// The values on an axis among the late and absent replicas, which may still vote.
    pub(crate) fn unawaited_values_on(&self, axis: Axis) -> Vec<String> {
        let unawaited = self.issued.iter().filter(|issued| issued.holds_seat() && !issued.is_awaited());
        unawaited.map(|issued| issued.value_on(axis)).collect()
    }

    /// Returns whether any ballot, lease or awaited replica has this value on this axis.
    pub(crate) fn has_value_on(&self, axis: Axis, value: &str) -> bool {
        self.ballots.values().any(|cast| axis.is_shared(&axis.value_in(&cast.ballot.ballot().domain), value))
            || self.issued.iter().filter(|issued| issued.is_leased() || issued.is_awaited()).any(|issued| {
                match axis {
                    Axis::Operator => *issued.operator == *value,
                    Axis::Device => axis.is_shared(&issued.device, value),
                    Axis::Engine | Axis::Formula => issued.value_on(axis) == value,
                }
            })
    }
}
