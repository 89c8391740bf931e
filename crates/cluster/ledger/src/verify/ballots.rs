//! Verifies the signatures of ballots in parallel on all CPUs, and only once per bundle.

use std::{collections::HashSet, num::NonZero, thread};

use record::ledger::Entry;
use wire::{
    ballot::SignedBallot,
    identity::{NodeId, Signature},
    limits::BUNDLE_BALLOTS_MAX,
    merkle::TreeRoot,
};

/// The cache of verified bundles is cleared when it reaches this size.
const BUNDLES_MAX: usize = 1 << 16;

/// The cache of verified bundles, and counts of the work done.
#[derive(Debug, Default)]
pub(super) struct Signatures {
    /// The bundles whose signature has been verified through one of their ballots.
    bundles: HashSet<BundleKey>,
    pub(super) ballots: u64,
    pub(super) verified: u64,
}

impl Signatures {
    /// Checks the ballots in these entries. Returns the positions of the entries with a forged ballot.
    pub(super) fn check(&mut self, entries: &[(u64, Entry)]) -> Vec<u64> {
        let mut first: Vec<BallotAt<'_>> = Vec::new();
        let mut rest: Vec<BallotAt<'_>> = Vec::new();
        let mut seen = HashSet::new();
        for (position, entry) in entries {
            for ballot in entry.record.ballots() {
                let is_repeat =
                    bundle_of(ballot).is_some_and(|b| self.bundles.contains(&b) || !seen.insert(b));
                let list = if is_repeat { &mut rest } else { &mut first };
                list.push((*position, ballot));
            }
        }
        self.ballots += (first.len() + rest.len()) as u64;
        self.verified += first.len() as u64;
        let forged = failing(&first, SignedBallot::is_authentic);
        for (index, (_, ballot)) in first.iter().enumerate() {
            if let Some(bundle) = bundle_of(ballot).filter(|_| forged.binary_search(&index).is_err()) {
                self.bundles.insert(bundle);
            }
        }
        // If a bundle's signature is valid, its other ballots need only an inclusion check. Otherwise each is
        // checked in full, because the first ballot may have failed only by not being in the bundle.
        let bundles = &self.bundles;
        let is_valid = |ballot: &SignedBallot| match bundle_of(ballot) {
            Some(bundle) if bundles.contains(&bundle) => is_in_bundle(ballot),
            _ => ballot.is_authentic(),
        };
        let forged_repeats = failing(&rest, is_valid);
        let mut positions: Vec<u64> = forged.iter().map(|index| first[*index].0).collect();
        positions.extend(forged_repeats.into_iter().map(|index| rest[index].0));
        positions.sort_unstable();
        if self.bundles.len() >= BUNDLES_MAX {
            self.bundles.clear();
        }
        positions
    }
}

/// The position of an entry, and one of its ballots.
type BallotAt<'a> = (u64, &'a SignedBallot);

/// Identifies a bundle by its signer, tree size, root and signature.
type BundleKey = (NodeId, u64, [u8; 32], [u8; 64]);

fn bundle_of(ballot: &SignedBallot) -> Option<BundleKey> {
    let TreeRoot { size, root } = ballot.bundle.as_ref()?.root;
    let Signature(signature) = ballot.signature;
    Some((ballot.ballot.worker, size, root.0, signature))
}

/// Returns the indices of the invalid ballots in ascending order. Checks them on all CPUs.
fn failing(work: &[BallotAt<'_>], is_valid: impl Fn(&SignedBallot) -> bool + Sync) -> Vec<usize> {
    let threads = thread::available_parallelism().map_or(1, NonZero::get);
    let share = work.len().div_ceil(threads).max(1);
    let is_valid = &is_valid;
    thread::scope(|scope| {
        let shares: Vec<_> = work
            .chunks(share)
            .map(|share| {
                scope.spawn(move || share.iter().map(|(_, ballot)| is_valid(ballot)).collect::<Vec<_>>())
            })
            .collect();
        // If a thread panicked, all ballots of its chunk count as forged.
        let results = shares.into_iter().zip(work.chunks(share));
        let results =
            results.flat_map(|(checked, part)| checked.join().unwrap_or_else(|_| vec![false; part.len()]));
        results.enumerate().filter(|(_, results)| !results).map(|(index, _)| index).collect()
    })
}

/// Checks a ballot's inclusion proof in its bundle. The caller has verified the bundle's signature.
fn is_in_bundle(ballot: &SignedBallot) -> bool {
    ballot.bundle.as_ref().is_some_and(|bundled| {
        let digest = ballot.ballot.signing_digest();
        bundled.root.size <= BUNDLE_BALLOTS_MAX
            && bundled.root.check_inclusion(&digest.0, &bundled.path).is_ok()
    })
}
