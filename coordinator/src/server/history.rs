//! Reads what earlier servers stored beside the ledger, answers the requests that only they send, and plans jobs that
//! earlier clients and workers must understand.

use std::{
    fs, io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicU32, Ordering},
    },
};

use job::{JobSpec, answers::Version, history::plan_without_scans, plan::Plan};
use wire::{capability::Capabilities, group::GroupResponse, identity::NodeId};

/// The list of revoked keys in the state directory, with one hexadecimal key per line.
const REVOKED_FILE: &str = "revoked";

/// Reads the list of revoked keys, so that the leader can move them into the ledger.
///
/// # Errors
/// Fails if the file exists but cannot be read or parsed.
pub(crate) fn read_revoked(state_dir: &Path) -> io::Result<Vec<NodeId>> {
    let path = state_dir.join(REVOKED_FILE);
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => String::new(),
        Err(error) => return Err(error),
    };
    let parse = |line: &str| {
        NodeId::from_hex(line).ok_or_else(|| {
            let message = format!("{}: `{line}` is not a key of 64 hexadecimal digits", path.display());
            io::Error::new(io::ErrorKind::InvalidData, message)
        })
    };
    text.lines().map(str::trim).filter(|line| !line.is_empty()).map(parse).collect()
}

/// Answers a member that requests a snapshot of the state. The snapshot is empty, so the member reads the ledger.
pub(crate) fn snapshot_response() -> GroupResponse {
    GroupResponse::Memory { length_bytes: 0, entries: 0 }
}

#[cfg(test)]
mod tests {
    use wire::identity::SecretKey;

    use super::*;

    #[test]
    fn legacy_revoked_keys_are_read_and_a_damaged_file_is_reported() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let read = || read_revoked(dir.path());
        assert_eq!(read().expect("a missing file is not an error"), []);
        let keys = [2, 3].map(|seed| SecretKey::from_seed(&[seed; 32]).node_id());
        let write = |text: String| std::fs::write(dir.path().join(REVOKED_FILE), text).expect("writable");
        write(format!("{}\n{}", keys[0], keys[1]));
        assert_eq!(read().expect("the file is valid"), keys);
        write(format!("{}\n12ab", keys[0]));
        assert!(read().expect_err("the file is damaged").to_string().contains("`12ab` is not a key"));
    }
}

/// Counts the connected workers, by whether they support answer version 4.
#[derive(Debug, Default)]
pub(crate) struct WorkerReleases {
    current: Arc<AtomicU32>,
    earlier: Arc<AtomicU32>,
}

#[derive(Debug, Clone, Copy)]
pub(crate) struct ReleaseCounts {
    current: u32,
    earlier: u32,
}

/// Keeps a worker in the count until it is dropped.
#[derive(Debug)]
pub(crate) struct CountedWorker(Arc<AtomicU32>);

impl WorkerReleases {
    pub(crate) fn count(&self, capabilities: &Capabilities) -> CountedWorker {
        let is_current = Version::Fourth.need().is_none_or(|need| need.lack(capabilities).is_none());
        let count = if is_current { &self.current } else { &self.earlier };
        count.fetch_add(1, Ordering::Relaxed);
        CountedWorker(Arc::clone(count))
    }

    pub(crate) fn counts(&self) -> ReleaseCounts {
        ReleaseCounts {
            current: self.current.load(Ordering::Relaxed),
            earlier: self.earlier.load(Ordering::Relaxed),
        }
    }
}

impl Drop for CountedWorker {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// Plans a job without scans if its client cannot read them, or if it needs workers that cannot compute them. Returns
/// `None` otherwise, and for a job that only the newest version takes. `client_answers` is the highest version that
/// the client has named.
pub(crate) fn plan_for_earlier_peers(
    spec: &JobSpec,
    file: Option<Arc<str>>,
    client_answers: Option<u32>,
    workers: ReleaseCounts,
) -> Option<Plan> {
    let is_client_earlier = client_answers.is_none_or(|answers| answers < Version::Fourth.number());
    let needs_earlier_workers = workers.earlier > 0 && workers.current < spec.policy.replicas;
    if is_client_earlier || needs_earlier_workers { plan_without_scans(spec, file) } else { None }
}
