//! Holds the tasks that are too large to send inside a lease. Workers fetch such a task as a blob whose
//! digest is the task id.
//!
//! A task is built from its job's text when its first replica is leased, and is retained until it is decided.
//! Jobs that contain the same task share its bytes.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, PoisonError},
};

use bytes::Bytes;
use transport::blob::BlobStore;
use wire::ids::{JobId, TaskId};

#[derive(Debug)]
pub struct LongTasks {
    ids: Mutex<BTreeMap<(JobId, u64), TaskId>>,
    store: BlobStore,
}

impl Default for LongTasks {
    fn default() -> Self {
        Self { ids: Mutex::default(), store: BlobStore::in_memory() }
    }
}

impl LongTasks {
    fn ids(&self) -> MutexGuard<'_, BTreeMap<(JobId, u64), TaskId>> {
        self.ids.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub fn holds(&self, job: JobId, index: u64, id: TaskId) -> bool {
        self.ids().get(&(job, index)) == Some(&id)
    }

    /// Stores a task of a job. It replaces a speculative task that had the same index.
    pub fn hold(&self, job: JobId, index: u64, id: TaskId, bytes: Vec<u8>) {
        // An in-memory store cannot fail.
        let _ = self.store.put(id.0, vec![bytes.into()]);
        if let Some(replaced) = self.ids().insert((job, index), id) {
            self.store.release(&replaced.0);
        }
    }

    pub fn get(&self, id: &TaskId) -> Option<Bytes> {
        self.store.get(&id.0, u64::MAX).ok()?
    }

    pub fn release(&self, job: JobId, index: u64) {
        if let Some(id) = self.ids().remove(&(job, index)) {
            self.store.release(&id.0);
        }
    }

    /// Releases all tasks of a finished job.
    pub fn release_all(&self, job: JobId) {
        for (_, id) in self.ids().extract_if((job, 0)..=(job, u64::MAX), |_, _| true) {
            self.store.release(&id.0);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_shared_task_is_retained_until_the_last_job_releases_it() {
        let tasks = LongTasks::default();
        let [first, second] = [JobId([1; 16]), JobId([2; 16])];
        let id = TaskId::of_bytes(&[7]);
        tasks.hold(first, 3, id, vec![7]);
        tasks.hold(first, 3, id, vec![7]);
        tasks.hold(second, 5, id, vec![7]);
        tasks.release(first, 3);
        assert!(!tasks.holds(first, 3, id) && tasks.holds(second, 5, id));
        assert_eq!(tasks.get(&id), Some(vec![7].into()));
        tasks.release(first, 3);
        tasks.release_all(first);
        assert_eq!(tasks.get(&id), Some(vec![7].into()));
        tasks.release_all(second);
        assert_eq!(tasks.get(&id), None);
    }

    #[test]
    fn a_task_replaces_another_with_the_same_index() {
        let tasks = LongTasks::default();
        let job = JobId([1; 16]);
        let [presumed, planned] = [7, 8].map(|byte| TaskId::of_bytes(&[byte]));
        tasks.hold(job, 3, presumed, vec![7]);
        assert!(!tasks.holds(job, 3, planned));
        tasks.hold(job, 3, planned, vec![8]);
        assert_eq!([presumed, planned].map(|id| tasks.get(&id)), [None, Some(vec![8].into())]);
    }
}
