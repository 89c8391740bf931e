//! Caches ballots that the coordinator never recorded, for reuse after it restarts.
//!
//! A coordinator that crashed leases its open tasks again. If the worker's ballot for such a task was lost in
//! the crash, the worker signs the cached result for the new lease instead of recomputing it.

use std::collections::{BTreeMap, VecDeque};

use wire::{
    ballot::Ballot, bundle::BundleItem, domain::Engine, formula::Formula, ids::JobId, message::Lease,
};

/// The maximum number of cached ballots. The oldest are evicted first.
const BALLOTS_MAX: usize = 4096;
/// A quicker computation is repeated. Workers lose thousands of races for those each second, and would cache them all.
const COMPUTE_US_MIN: u64 = 50;

/// Identifies a computation: job, task index, engine and formula.
pub(crate) type ComputationKey = (JobId, u64, Engine, Formula);

pub(crate) fn key_of_lease(lease: &Lease) -> ComputationKey {
    (lease.replica.job, lease.replica.index, lease.engine, lease.formula)
}

/// Returns the computations whose ballots can answer a lease.
pub(crate) fn keys_that_serve(lease: &Lease) -> impl Iterator<Item = ComputationKey> {
    let on_cpu = (lease.replica.job, lease.replica.index, Engine::Cpu, lease.formula);
    std::iter::once(key_of_lease(lease)).chain(lease.cpu_suffices.then_some(on_cpu))
}

pub(crate) fn key_of_ballot(ballot: &Ballot) -> ComputationKey {
    (ballot.replica.job, ballot.replica.index, ballot.domain.engine, ballot.domain.formula)
}

#[derive(Debug, Default)]
pub(crate) struct BallotCache {
    by_key: BTreeMap<ComputationKey, BundleItem<Ballot>>,
    order: VecDeque<ComputationKey>,
}

impl BallotCache {
    /// Caches a ballot that was cast for a replica that the coordinator does not know.
    pub(crate) fn insert(&mut self, item: BundleItem<Ballot>) {
        if item.compute_us < COMPUTE_US_MIN {
            return;
        }
        let key = key_of_ballot(&item.ballot);
        if self.by_key.insert(key, item).is_none() {
            self.order.push_back(key);
        }
        if self.order.len() > BALLOTS_MAX
            && let Some(oldest) = self.order.pop_front()
        {
            self.by_key.remove(&oldest);
        }
    }

    /// Removes and returns the cached ballot for the lease's computation, readdressed to the new replica.
    /// Each entry is used only once, because a coordinator leases a task again only after losing its ballot.
    pub(crate) fn take(&mut self, lease: &Lease) -> Option<BundleItem<Ballot>> {
        let key = keys_that_serve(lease).find(|key| self.by_key.contains_key(key))?;
        if self.by_key.get(&key)?.ballot.replica.task != lease.replica.task {
            return None;
        }
        let mut item = self.by_key.remove(&key)?;
        self.order.retain(|other| *other != key);
        item.ballot.replica = lease.replica;
        Some(item)
    }

    pub(crate) fn retain(&mut self, is_valid: impl Fn(&BundleItem<Ballot>) -> bool) {
        self.by_key.retain(|_, item| is_valid(item));
        let by_key = &self.by_key;
        self.order.retain(|key| by_key.contains_key(key));
    }
}

#[cfg(test)]
mod tests {
    use wire::{
        ballot::ReplicaId,
        digest::{Digest, Domain},
        domain::FailureDomain,
        identity::SecretKey,
        ids::TaskId,
    };

    use super::*;

    fn replica(index: u64, number: u32) -> ReplicaId {
        ReplicaId { job: JobId([1; 16]), index, task: TaskId::of_bytes(&index.to_le_bytes()), number }
    }

    fn cast(index: u64) -> BundleItem<Ballot> {
        let key = SecretKey::from_seed(&[3; 32]);
        let domain = FailureDomain {
            operator: "alice".into(),
            engine: Engine::Cpu,
            formula: Formula::Direct,
            device: "a processor".into(),
            build: "1".into(),
        };
        let digest = Digest::of(Domain::Outcome, &index.to_le_bytes());
        let ballot = Ballot {
            replica: replica(index, 0),
            worker: key.node_id(),
            digest,
            domain,
            audit: None,
            trace: None,
        };
        BundleItem { ballot, outcome: Some(vec![7]), compute_us: 500, unit: None, idle_card: None }
    }

    fn lease(index: u64, number: u32, engine: Engine) -> Lease {
        let replica = replica(index, number);
        Lease {
            question: false,
            cpu_suffices: false,
            compare_at: None,
            ticket: None,
            replica,
            engine,
            formula: Formula::Direct,
            lease_ms: 1000,
            quorum: 2,
            audit: None,
            witness: false,
            task: None,
        }
    }

    #[test]
    fn a_ballot_is_reused_for_the_same_task_engine_and_formula() {
        let mut cache = BallotCache::default();
        cache.insert(cast(4));
        assert!(cache.take(&lease(5, 1, Engine::Cpu)).is_none());
        assert!(cache.take(&lease(4, 1, Engine::Gpu)).is_none());
        let cached = cache.take(&lease(4, 1, Engine::Cpu)).expect("the ballot is cached");
        assert_eq!(cached.ballot.replica, replica(4, 1));
        assert_eq!((cached.outcome, cached.compute_us), (Some(vec![7]), 500));
        assert!(cache.take(&lease(4, 2, Engine::Cpu)).is_none());
    }

    #[test]
    fn a_ballot_that_took_microseconds_is_not_cached() {
        let mut cache = BallotCache::default();
        cache.insert(BundleItem { compute_us: 5, ..cast(4) });
        assert!(cache.take(&lease(4, 1, Engine::Cpu)).is_none());
    }

    #[test]
    fn the_cache_is_bounded_and_evicts_the_oldest_first() {
        let mut cache = BallotCache::default();
        for index in 0..=BALLOTS_MAX as u64 {
            cache.insert(cast(index));
        }
        assert!(cache.take(&lease(0, 1, Engine::Cpu)).is_none());
        assert!(cache.take(&lease(1, 1, Engine::Cpu)).is_some());
        cache.retain(|_| false);
        assert!(cache.take(&lease(2, 1, Engine::Cpu)).is_none());
    }
}
