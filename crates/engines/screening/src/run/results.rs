//! Collects the results that units gave for one round, and decides which of them are wrong.
//!
//! A unit *backs* a variant of the result if one of its runs gave it, or a reference that it computed. A unit is
//! *credible* if it backs one variant only and has not failed. A variant is *sound* if a reference and a second
//! computation gave it. A unit that has not failed is found wrong in three cases only:
//!
//! - It backs two variants. That needs no other unit.
//! - Its variant is not sound, and two units back a sound one.
//! - Both variants are sound, or the test has no reference, and the other has the majority of the credible units,
//!   whatever the units that have not yet answered may say.
//!
//! In all these rules the threads of a physical core count as one unit.
//!
//! So no single faulty core makes another unit wrong, even if it computes references. Words are moved here, and never
//! copied, so such a core does not write another unit's words either.

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
    time::Duration,
};

use job::screening::RoundOracle;

use super::siblings::{Siblings, UnitIndex};

/// The runs in which one unit gave one result.
#[derive(Debug, Clone, Default)]
pub(super) struct RunCount {
    pub runs: u64,
    /// How many of them ran while all other units rested.
    pub alone: u64,
    /// How many of them were replays.
    pub replays: u64,
    /// The time of the first, from the start of the screening.
    pub after: Duration,
    /// For a card, the cores that drove it, each with its number of batches.
    pub hosts: BTreeMap<u16, u64>,
}

impl RunCount {
    fn add(&mut self, other: Self) {
        if self.runs == 0 {
            self.after = other.after;
        }
        self.runs += other.runs;
        self.alone += other.alone;
        self.replays += other.replays;
        for (host, batches) in other.hosts {
            *self.hosts.entry(host).or_default() += batches;
        }
    }
}

#[derive(Debug, Default)]
struct ResultVariant {
    words: Vec<u64>,
    runs: BTreeMap<UnitIndex, RunCount>,
    /// The cores whose reference gave these words, each with the time.
    references: BTreeMap<UnitIndex, Duration>,
}

impl ResultVariant {
    fn backers(&self) -> impl Iterator<Item = UnitIndex> {
        let others = self.references.keys().filter(|unit| !self.runs.contains_key(unit));
        self.runs.keys().chain(others).copied()
    }

    /// Returns whether the unit or one of its siblings backs the variant.
    fn is_backed_by(&self, unit: UnitIndex, siblings: &Siblings) -> bool {
        siblings
            .of(unit)
            .iter()
            .any(|unit| self.runs.contains_key(unit) || self.references.contains_key(unit))
    }

    fn is_sound(&self, siblings: &Siblings) -> bool {
        !self.references.is_empty() && (!self.runs.is_empty() || siblings.has_two_separate(self.backers()))
    }

    /// Returns whether the words are sound, or two units gave them that were never wrong in this test.
    fn is_proven(&self, trust: &UnitTrust<'_>) -> bool {
        self.is_sound(trust.siblings)
            || trust.siblings.has_two_separate(
                self.runs.keys().copied().filter(|unit| !trust.wrong_in_test.contains(unit)),
            )
    }
}

/// What is known about a test and its units apart from one round.
pub(super) struct UnitTrust<'a> {
    pub has_reference: bool,
    pub siblings: &'a Siblings,
    pub failed: &'a BTreeSet<UnitIndex>,
    pub wrong_in_test: &'a BTreeSet<UnitIndex>,
}

/// A result that is proven wrong.
pub(super) struct WrongResult<'a> {
    pub unit: UnitIndex,
    pub expected: &'a [u64],
    pub found: &'a [u64],
    pub count: RunCount,
    /// Whether the unit's reference was wrong, and not its run.
    pub is_reference: bool,
    pub oracle: RoundOracle,
}

/// Runs that something has confirmed.
pub(super) struct ConfirmedRuns<'a> {
    pub unit: UnitIndex,
    pub count: &'a RunCount,
    /// Whether they have only confirmed each other.
    pub is_by_repetition: bool,
}

/// The different results of one round, with the units that gave each.
#[derive(Debug, Default)]
pub(super) struct RoundResults {
    /// After [`RoundResults::sort`] the best supported variant is the first.
    variants: Vec<ResultVariant>,
}

impl RoundResults {
    fn variant(&mut self, words: Vec<u64>) -> &mut ResultVariant {
        let known = self.variants.iter().position(|variant| variant.words == words);
        let index = known.unwrap_or_else(|| {
            self.variants.push(ResultVariant { words, ..ResultVariant::default() });
            self.variants.len() - 1
        });
        &mut self.variants[index]
    }

    pub(super) fn add_runs(&mut self, unit: UnitIndex, words: Vec<u64>, count: RunCount) {
        self.variant(words).runs.entry(unit).or_default().add(count);
    }

    pub(super) fn add_reference(&mut self, unit: UnitIndex, words: Vec<u64>, after: Duration) {
        self.variant(words).references.entry(unit).or_insert(after);
    }

    fn contradicts_itself(&self, unit: UnitIndex, siblings: &Siblings) -> bool {
        self.variants.iter().filter(|variant| variant.is_backed_by(unit, siblings)).nth(1).is_some()
    }

    fn credible_backers(&self, variant: &ResultVariant, trust: &UnitTrust<'_>) -> Vec<UnitIndex> {
        let is_credible = |unit: &UnitIndex| {
            !trust.failed.contains(unit) && !self.contradicts_itself(*unit, trust.siblings)
        };
        trust.siblings.separate(variant.backers().filter(is_credible)).collect()
    }

    /// Moves the best supported variant to the front. The methods below rely on that.
    pub(super) fn sort(&mut self, trust: &UnitTrust<'_>) {
        if self.variants.len() < 2 {
            return;
        }
        let support = |index: &usize| {
            let variant = &self.variants[*index];
            let runs: u64 = variant.runs.values().map(|count| count.runs).sum();
            (
                variant.is_sound(trust.siblings),
                self.credible_backers(variant, trust).len(),
                variant.references.len(),
                runs,
            )
        };
        let best = (0..self.variants.len()).rev().max_by_key(support).unwrap_or(0);
        self.variants.swap(0, best);
    }

    fn rivals(&self) -> &[ResultVariant] {
        self.variants.get(1..).unwrap_or_default()
    }

    /// Returns the units that back another variant than the best.
    pub(super) fn dissenters(&self) -> BTreeSet<UnitIndex> {
        self.rivals().iter().flat_map(ResultVariant::backers).collect()
    }

    /// Returns whether a credible unit backs another variant than the best.
    pub(super) fn is_contested(&self, trust: &UnitTrust<'_>) -> bool {
        self.rivals().iter().any(|rival| !self.credible_backers(rival, trust).is_empty())
    }

    /// Returns the backers of each variant.
    pub(super) fn parties(&self) -> Vec<Vec<UnitIndex>> {
        self.variants.iter().map(|variant| variant.backers().collect()).collect()
    }

    pub(super) fn has_heard(&self, unit: UnitIndex, siblings: &Siblings) -> bool {
        self.variants.iter().any(|variant| variant.is_backed_by(unit, siblings))
    }

    /// Returns whether a reference gave the best variant.
    pub(super) fn is_referenced(&self) -> bool {
        self.variants.first().is_some_and(|best| !best.references.is_empty())
    }

    pub(super) fn is_proven(&self, trust: &UnitTrust<'_>) -> bool {
        self.variants.first().is_some_and(|best| best.is_proven(trust))
    }

    /// Returns for each unit that replayed the round how often it did, and how often it missed the best variant.
    pub(super) fn replays(&self) -> BTreeMap<UnitIndex, ReplayCount> {
        let mut replays: BTreeMap<UnitIndex, ReplayCount> = BTreeMap::new();
        for (index, variant) in self.variants.iter().enumerate() {
            for (unit, count) in variant.runs.iter().filter(|(_, count)| count.replays > 0) {
                let replay = replays.entry(*unit).or_default();
                replay.runs += count.replays;
                replay.wrong_runs += if index == 0 { 0 } else { count.replays };
            }
        }
        replays
    }

    /// Returns the backers of `rival` that are proven wrong. `unheard` more units may yet answer.
    fn wrong_backers(&self, rival: &ResultVariant, trust: &UnitTrust<'_>, unheard: usize) -> Vec<UnitIndex> {
        let best = &self.variants[0];
        let votes = |variant: &ResultVariant| self.credible_backers(variant, trust).len();
        let is_refuted = if trust.has_reference && !rival.is_sound(trust.siblings) {
            best.is_sound(trust.siblings) && trust.siblings.has_two_separate(best.backers())
        } else {
            let opponents = self
                .rivals()
                .iter()
                .filter(|other| other.is_sound(trust.siblings) == best.is_sound(trust.siblings));
            votes(best) >= 2 && votes(best) > opponents.map(votes).sum::<usize>() + unheard
        };
        // Less proof suffices to count further errors of a unit that is known to fail this test.
        let has_good_reference = best.references.keys().any(|unit| !trust.failed.contains(unit));
        let is_likely = (best.is_proven(trust) || has_good_reference) && !self.is_contested(trust);
        let is_wrong = |unit: &UnitIndex| {
            is_refuted
                || self.contradicts_itself(*unit, trust.siblings)
                || (is_likely && trust.wrong_in_test.contains(unit))
        };
        rival.backers().filter(is_wrong).collect()
    }

    /// Returns whether every dissenter is proven wrong, although `unheard` more units may yet answer.
    pub(super) fn is_decidable(&self, trust: &UnitTrust<'_>, unheard: usize) -> bool {
        let is_refuted = |rival: &ResultVariant| {
            self.wrong_backers(rival, trust, unheard).len() == rival.backers().count()
        };
        self.rivals().iter().all(is_refuted)
    }

    fn oracle_for(&self, unit: UnitIndex, siblings: &Siblings) -> RoundOracle {
        let best = &self.variants[0];
        let others = || best.backers().filter(|other| !siblings.of(unit).contains(other));
        if best.references.is_empty() {
            let has_majority = siblings.has_two_separate(others());
            if has_majority { RoundOracle::OtherUnits } else { RoundOracle::Repetition }
        } else if others().next().is_some() {
            RoundOracle::Reference
        } else {
            RoundOracle::OwnReference
        }
    }

    /// Removes the results that are proven wrong, and passes each to `record`.
    pub(super) fn remove_wrong(
        &mut self,
        trust: &UnitTrust<'_>,
        unheard: usize,
        record: &mut dyn FnMut(WrongResult<'_>),
    ) {
        let wrong: Vec<Vec<UnitIndex>> =
            self.rivals().iter().map(|rival| self.wrong_backers(rival, trust, unheard)).collect();
        for (index, units) in (1..).zip(wrong) {
            let mut rival = mem::take(&mut self.variants[index]);
            for unit in units {
                let reference = rival.references.remove(&unit);
                let mut runs = rival.runs.remove(&unit);
                let best = &self.variants[0];
                if let Some(count) =
                    runs.as_mut().filter(|_| best.references.is_empty() && !best.is_proven(trust))
                {
                    // Either result may be the wrong one. So a host is known to have seen a wrong one only if it saw both.
                    count.hosts.retain(|host, _| {
                        best.runs.get(&unit).is_some_and(|same| same.hosts.contains_key(host))
                    });
                }
                record(WrongResult {
                    unit,
                    expected: &self.variants[0].words,
                    found: &rival.words,
                    is_reference: runs.is_none(),
                    count: runs.unwrap_or_else(|| RunCount {
                        runs: 1,
                        after: reference.unwrap_or_default(),
                        ..RunCount::default()
                    }),
                    oracle: self.oracle_for(unit, trust.siblings),
                });
            }
            self.variants[index] = rival;
        }
        self.variants.retain(|variant| variant.backers().next().is_some());
    }

    /// Returns the runs that something has confirmed. Without a reference, a repetition does.
    pub(super) fn confirmed_runs(&self, trust: &UnitTrust<'_>) -> Vec<ConfirmedRuns<'_>> {
        let is_settled = self.is_proven(trust) && !self.is_contested(trust);
        let mut confirmed = Vec::new();
        for (index, variant) in self.variants.iter().enumerate() {
            let is_proven = index == 0 && is_settled;
            for (unit, count) in &variant.runs {
                if is_proven || (!trust.has_reference && count.runs >= 2) {
                    confirmed.push(ConfirmedRuns { unit: *unit, count, is_by_repetition: !is_proven });
                }
            }
        }
        confirmed
    }
}

/// How often a unit replayed a round.
#[derive(Debug, Clone, Copy, Default)]
pub(super) struct ReplayCount {
    pub runs: u64,
    pub wrong_runs: u64,
}
