//! Reads what earlier servers stored beside the ledger, answers the requests that only they send, plans jobs that
//! earlier clients and workers must understand, and knows whether an earlier coordinator follows the ledger.

use std::{
    fs, io,
    path::Path,
    sync::{
        Arc,
        atomic::{AtomicBool, AtomicU32, Ordering},
    },
    time::Duration,
};

use job::{
    JobSpec,
    answers::{self, Version},
    capability::SANDBOX,
    history::plan_for_version,
    plan::Plan,
    task::has_switch,
};
use tokio::time::timeout;
use transport::Backoff;
use wire::{
    capability::Capabilities,
    group::GroupResponse,
    identity::NodeId,
    limits::{FLOORS_ENTRY_LEVEL, TENTH_ANSWERS_ENTRY_LEVEL},
};

use super::member_group::MemberGroup;

/// The list of revoked keys in the state directory, with one hexadecimal key per line.
const REVOKED_FILE: &str = "revoked";
/// How long a request waits for the members to name their releases.
const FIRST_ANSWERS_TIMEOUT: Duration = Duration::from_millis(1500);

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

/// The later kinds of entries that a member or a standby can decode.
#[derive(Debug, Clone, Copy, Default)]
pub(crate) struct KnownEntries {
    pub(crate) reads_units: bool,
    pub(crate) reads_participants: bool,
    pub(crate) entry_level: u32,
}

/// Knows whether a member or a standby follows this ledger that would stop at an entry of a later kind.
pub(crate) struct FollowerReleases {
    group: Option<Arc<dyn MemberGroup>>,
    without_units: EarlierStandbys,
    without_participants: EarlierStandbys,
    without_floors: EarlierStandbys,
    without_newest_answers: EarlierStandbys,
}

/// The standbys that cannot decode one kind of entries.
#[derive(Default)]
struct EarlierStandbys {
    connected: AtomicU32,
    /// Whether the last standby to connect was one. It may only have lost its connection.
    was_last: AtomicBool,
}

/// Keeps an earlier standby in the count until it is dropped.
pub(crate) struct CountedStandby<'a>(&'a AtomicU32);

impl EarlierStandbys {
    fn count(&self, is_earlier: bool) -> Option<CountedStandby<'_>> {
        self.was_last.store(is_earlier, Ordering::Relaxed);
        is_earlier.then(|| {
            self.connected.fetch_add(1, Ordering::Relaxed);
            CountedStandby(&self.connected)
        })
    }

    fn are_absent(&self) -> bool {
        self.connected.load(Ordering::Relaxed) == 0 && !self.was_last.load(Ordering::Relaxed)
    }
}

impl FollowerReleases {
    pub(crate) fn new(group: Option<Arc<dyn MemberGroup>>) -> Self {
        Self {
            group,
            without_units: EarlierStandbys::default(),
            without_participants: EarlierStandbys::default(),
            without_floors: EarlierStandbys::default(),
            without_newest_answers: EarlierStandbys::default(),
        }
    }

    pub(crate) fn count_standby(&self, known: KnownEntries) -> [Option<CountedStandby<'_>>; 4] {
        [
            self.without_units.count(!known.reads_units),
            self.without_participants.count(!known.reads_participants),
            self.without_floors.count(known.entry_level < FLOORS_ENTRY_LEVEL),
            self.without_newest_answers.count(known.entry_level < TENTH_ANSWERS_ENTRY_LEVEL),
        ]
    }

    /// Returns whether every member, and every standby of this term, has said that it decodes floors and dismissals.
    pub(crate) fn all_read_floors(&self) -> bool {
        self.without_floors.are_absent() && self.members_reach(FLOORS_ENTRY_LEVEL)
    }

    /// Returns the highest version of answers whose submission all of them are known to decode.
    pub(crate) fn answers(&self) -> Version {
        let all_read_newest =
            self.without_newest_answers.are_absent() && self.members_reach(TENTH_ANSWERS_ENTRY_LEVEL);
        if all_read_newest { Version::HIGHEST } else { Version::Ninth }
    }

    fn members_reach(&self, entry_level: u32) -> bool {
        self.group.as_ref().is_none_or(|group| group.entry_level() >= Some(entry_level))
    }

    /// Waits briefly for the first answer of each member, so that a group that has just started is not taken for an old one.
    pub(crate) async fn await_first_answers(&self) {
        let answered = async {
            let mut backoff = Backoff::between_ms(10, 50);
            while self.group.as_ref().is_some_and(|group| group.entry_level().is_none()) {
                backoff.wait().await;
            }
        };
        let _ = timeout(FIRST_ANSWERS_TIMEOUT, answered).await;
    }

    pub(crate) fn all_read_units(&self) -> bool {
        self.without_units.are_absent() && self.group.as_ref().is_none_or(|group| group.all_read_units())
    }

    /// A member that has not answered yet counts as upgraded, so that locks work while a member is down.
    pub(crate) fn none_rejects_participants(&self) -> bool {
        self.without_participants.are_absent()
            && self.group.as_ref().is_none_or(|group| group.none_rejects_participants())
    }
}

impl Drop for CountedStandby<'_> {
    fn drop(&mut self) {
        self.0.fetch_sub(1, Ordering::Relaxed);
    }
}

/// The number of versions of answers.
const VERSIONS: usize = Version::HIGHEST.number() as usize;

/// Counts the connected workers, by the highest version of answers that they support.
#[derive(Debug, Default)]
pub(crate) struct WorkerReleases {
    all: [Arc<AtomicU32>; VERSIONS],
    with_sandbox: [Arc<AtomicU32>; VERSIONS],
}

/// Each array has the count for version 1 first.
#[derive(Debug, Clone, Copy)]
pub(crate) struct ReleaseCounts {
    all: [u32; VERSIONS],
    with_sandbox: [u32; VERSIONS],
}

/// Keeps a worker in the counts until it is dropped.
#[derive(Debug)]
pub(crate) struct CountedWorker(Vec<Arc<AtomicU32>>);

impl WorkerReleases {
    pub(crate) fn count(&self, capabilities: &Capabilities) -> CountedWorker {
        let index = (capabilities.version(answers::CAPABILITY.name) as usize).clamp(1, VERSIONS) - 1;
        let mut counts = vec![Arc::clone(&self.all[index])];
        if has_switch(capabilities, &SANDBOX) {
            counts.push(Arc::clone(&self.with_sandbox[index]));
        }
        for count in &counts {
            count.fetch_add(1, Ordering::Relaxed);
        }
        CountedWorker(counts)
    }

    /// Returns the number of connected workers.
    pub(crate) fn total(&self) -> u64 {
        self.counts().all.into_iter().map(u64::from).sum()
    }

    pub(crate) fn counts(&self) -> ReleaseCounts {
        let load = |count: &Arc<AtomicU32>| count.load(Ordering::Relaxed);
        ReleaseCounts {
            all: self.all.each_ref().map(load),
            with_sandbox: self.with_sandbox.each_ref().map(load),
        }
    }
}

impl Drop for CountedWorker {
    fn drop(&mut self) {
        for count in &self.0 {
            count.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

/// Plans a job under an earlier version if its client cannot read the newest, or if it needs workers that cannot compute
/// that. Returns `None` otherwise, and for a job that only the newest version takes. `client_answers` is the highest
/// version that the client has named.
pub(crate) fn plan_for_earlier_versions(
    spec: &JobSpec,
    file: Option<Arc<str>>,
    client_answers: Option<u32>,
    workers: ReleaseCounts,
) -> Option<Plan> {
    let counts = if spec.needs_sandbox() { workers.with_sandbox } else { workers.all };
    let has_enough_workers = |version: &u32| {
        let (earlier, able) = counts.split_at(*version as usize - 1);
        earlier.iter().sum::<u32>() == 0 || able.iter().sum::<u32>() >= spec.policy.replicas
    };
    let lowest = Version::BEFORE_SCANS.number();
    let highest = client_answers.unwrap_or(lowest).min(Version::HIGHEST.number());
    let known = (lowest..=highest).rev().find(has_enough_workers).unwrap_or(lowest);
    // A job that the oldest workers cannot compute gets the first version that takes it.
    (known..=Version::HIGHEST.number())
        .find_map(move |known| plan_for_version(spec, file.clone(), Version::try_from(known).ok()?))
}

/// Returns the highest version that the client and every connected worker know. A job gets only the formulas of that
/// version, because its policy may need any of the workers.
pub(crate) fn known_to_all(client_answers: Option<u32>, workers: ReleaseCounts) -> Version {
    let of_workers = (1..).zip(workers.all).find(|(_, count)| *count > 0).map(|(version, _)| version);
    let lowest = client_answers.unwrap_or(1).min(of_workers.unwrap_or(Version::HIGHEST.number()));
    Version::try_from(lowest).unwrap_or_default()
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

    #[test]
    fn an_earlier_client_or_one_earlier_worker_keeps_a_job_to_the_earlier_formulas() {
        let releases = WorkerReleases::default();
        let count = |version: u32| releases.count(&Capabilities::from_iter([("answers", version)]));
        let _connected = [10, 10, 10].map(count);
        let known = |client| known_to_all(client, releases.counts()).number();
        assert_eq!([None, Some(8), Some(9), Some(10), Some(99)].map(known), [1, 8, 9, 10, 10]);
        let _earlier = count(9);
        assert_eq!(known(Some(10)), 9);
        let _earliest = count(8);
        assert_eq!(known(Some(9)), 8);
    }

    #[test]
    fn expressions_get_version_9_for_an_earlier_client_or_too_few_new_workers() {
        let spec = JobSpec::parse(&job::ask_job_text("for n in 1..=10^12: n > 0")).expect("valid");
        for (client, workers, expected) in [
            (10, &[10, 10, 10, 9][..], None),
            (10, &[10, 10, 9], Some((9, 200))),
            (9, &[10, 10, 10], Some((9, 200))),
        ] {
            let releases = WorkerReleases::default();
            let count = |version: &u32| releases.count(&Capabilities::from_iter([("answers", *version)]));
            let _connected: Vec<_> = workers.iter().map(count).collect();
            let plan = plan_for_earlier_versions(&spec, None, Some(client), releases.counts());
            assert_eq!(plan.map(|plan| (plan.answer_version().number(), plan.tasks())), expected);
        }
    }

    #[test]
    fn an_earlier_standby_keeps_jobs_to_version_9_and_still_gets_floors() {
        let followers = FollowerReleases::new(None);
        let standby =
            |entry_level| followers.count_standby(KnownEntries { entry_level, ..KnownEntries::default() });
        assert_eq!(followers.answers(), Version::HIGHEST);
        drop(standby(1));
        assert_eq!((followers.answers(), followers.all_read_floors()), (Version::Ninth, true));
        let _upgraded = standby(wire::limits::ENTRY_LEVEL);
        assert_eq!(followers.answers(), Version::HIGHEST);
    }

    #[test]
    fn a_program_gets_the_highest_version_that_its_client_and_enough_workers_with_a_sandbox_know() {
        let text =
            "name = 'p'\nkind = 'program'\n[program]\nfile = 'p.wat'\nfirst = 1\nlast = 2\nfold = true\n";
        let spec = JobSpec::parse(text).expect("valid");
        // Each worker is its version of answers and its version of the sandbox rules.
        for (client, workers, expected) in [
            (Some(6), &[][..], None),
            (Some(6), &[[6, 4], [6, 4], [6, 4], [2, 2]], None),
            (Some(6), &[[6, 4], [2, 0]], None),
            (Some(6), &[[6, 4], [5, 3]], Some(5)),
            (Some(5), &[[6, 4]], Some(5)),
            (Some(5), &[[5, 3], [5, 0], [5, 0], [4, 2]], Some(3)),
            (Some(5), &[[5, 3], [4, 2], [2, 2]], Some(2)),
            (Some(4), &[[5, 3]], Some(3)),
            (None, &[[5, 3]], Some(2)),
        ] {
            let releases = WorkerReleases::default();
            let count = |worker: &[u32; 2]| {
                releases.count(&Capabilities::from_iter([("answers", worker[0]), ("programs", worker[1])]))
            };
            drop(count(&[2, 2]));
            let _connected: Vec<_> = workers.iter().map(count).collect();
            let plan = plan_for_earlier_versions(&spec, Some("AA==\n\n".into()), client, releases.counts());
            assert_eq!(plan.map(|plan| plan.answer_version().number()), expected, "{client:?} {workers:?}");
        }
    }
}
