//! Keeps what was measured of this machine's cards, so that the next command need not measure it again.
//!
//! The records only steer speed. A file that cannot be read counts as empty, and a write that fails is given up.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Read as _, Write as _},
    ops::RangeInclusive,
    path::{Path, PathBuf},
    sync::{Mutex, MutexGuard, PoisonError},
    thread,
    time::{Duration, Instant, SystemTime},
};

use serde::{Deserialize, Serialize};
use tracing::debug;
use wire::codec;

use super::identity::MachineIdentity;

/// It ends the file's name, so no build reads or replaces the file of another version.
const FORMAT_VERSION: u32 = 1;
/// The oldest record makes room for a further one.
const RECORDS_MAX: usize = 512;
const FILE_BYTES_MAX: u64 = 256 * 1024;
/// Older records are ignored, and older files are deleted.
const AGE_MAX: Duration = Duration::from_hours(30 * 24);
/// A rate is the median of this many measures, so that one which another program has disturbed does not spoil it.
const MEASURES_KEPT: usize = 3;
/// No lane takes a time outside this range for a step.
const STEP_S: RangeInclusive<f64> = 1e-18..=1e6;
/// A measure that only corrects an earlier one of this process is written at most this often.
const WRITE_INTERVAL: Duration = Duration::from_secs(10);
/// A card that was not measured within this time of the others may have been removed.
const SAME_CARDS_WITHIN: Duration = Duration::from_hours(1);

const CORES: &str = "cores";

/// What was timed to get a rate.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum RateSource {
    Samples,
    Tasks,
}

#[derive(Debug, Clone, Copy, PartialEq)]
pub(crate) struct RecordedRate {
    pub(crate) step_s: f64,
    pub(crate) age: Duration,
}

/// A record has either variants or the measures of a rate.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
struct CardRecord {
    measured_unix_s: u64,
    /// The fastest first.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    variants: Vec<String>,
    /// The seconds for a step, the newest last.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    step_s: Vec<f64>,
    /// The measures of this process, which follow those in `step_s`.
    #[serde(skip)]
    own_step_s: BTreeMap<RateSource, f64>,
    #[serde(skip)]
    is_unsaved: bool,
}

impl CardRecord {
    /// A record from the future ages too.
    fn age(&self) -> Duration {
        Duration::from_secs(unix_now_s().abs_diff(self.measured_unix_s))
    }

    fn measures(&self) -> Vec<f64> {
        let all: Vec<f64> = self.step_s.iter().chain(self.own_step_s.values()).copied().collect();
        all[all.len().saturating_sub(MEASURES_KEPT)..].to_vec()
    }

    fn rate(&self) -> Option<RecordedRate> {
        Some(RecordedRate { step_s: lower_median(&self.measures())?, age: self.age() })
    }
}

/// Of two measures it returns the shorter, because other load only makes a time longer.
pub(crate) fn lower_median(measures: &[f64]) -> Option<f64> {
    let mut sorted = measures.to_vec();
    sorted.sort_by(f64::total_cmp);
    sorted.get(sorted.len().checked_sub(1)? / 2).copied()
}

type RecordTable = BTreeMap<String, CardRecord>;

#[derive(Debug)]
struct RecordState {
    records: RecordTable,
    written_at: Instant,
}

/// The records of one machine. A `card` is a text that names the card, its driver and the driver's version.
#[derive(Debug)]
pub struct CardRecords {
    folder: PathBuf,
    path: PathBuf,
    build: String,
    host: String,
    /// It is never locked while the disk is waited for.
    state: Mutex<RecordState>,
    writing: Mutex<()>,
}

impl CardRecords {
    /// Reads this machine's records in `folder`. Only those of `build` are used, and only the rates of `host`, which
    /// names all else that a rate depends on. The records live as long as the process, since threads write them.
    #[must_use]
    pub fn open(folder: &Path, build: &str, host: &str) -> &'static Self {
        let path = folder.join(format!("{:016x}.{FORMAT_VERSION}", MachineIdentity::own().lasting));
        let state = RecordState { records: read(&path), written_at: Instant::now() };
        Box::leak(Box::new(Self {
            folder: folder.to_owned(),
            path,
            build: build.to_owned(),
            host: host.to_owned(),
            state: Mutex::new(state),
            writing: Mutex::default(),
        }))
    }

    fn state(&self) -> MutexGuard<'_, RecordState> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Digests keep a record short, and a user's statements out of the file.
    fn digest(&self, texts: &[&str]) -> String {
        blake3::hash(&codec::encode(&(&self.build, texts))).to_hex()[..16].to_owned()
    }

    fn routine_prefix(&self, routine: &str) -> String {
        format!("{}/", self.digest(&[&self.host, routine]))
    }

    fn rate_key(&self, routine: &str, card: Option<&str>) -> String {
        self.routine_prefix(routine) + &card.map_or_else(|| CORES.to_owned(), |card| self.digest(&[card]))
    }

    /// Returns the names of the card's variants, the fastest first. Empty if there is no record.
    #[must_use]
    pub fn variants(&self, card: &str) -> Vec<String> {
        self.state().records.get(&self.digest(&[card])).map_or_default(|record| record.variants.clone())
    }

    pub fn set_variants(&'static self, card: &str, variants: Vec<String>) {
        self.change(self.digest(&[card]), |record| {
            record.variants = variants;
            true
        });
    }

    /// Returns a routine's rate on `card`, or on the cores if that is `None`.
    pub(crate) fn rate(&self, routine: &str, card: Option<&str>) -> Option<RecordedRate> {
        self.state().records.get(&self.rate_key(routine, card))?.rate()
    }

    /// Returns the seconds for a step on the fastest of the cards that the machine had last.
    pub(crate) fn best_card_step_s(&self, routine: &str) -> Option<f64> {
        let prefix = self.routine_prefix(routine);
        let state = self.state();
        let of_cards =
            state.records.iter().filter(|(key, _)| key.starts_with(&prefix) && !key.ends_with(CORES));
        let rates: Vec<_> = of_cards.filter_map(|(_, record)| record.rate()).collect();
        let age_max = rates.iter().map(|rate| rate.age).min()? + SAME_CARDS_WITHIN;
        rates.iter().filter(|rate| rate.age <= age_max).map(|rate| rate.step_s).reduce(f64::min)
    }

    /// A process adds one measure of each source, which is its last.
    pub(crate) fn add_rate(
        &'static self,
        routine: &str,
        card: Option<&str>,
        source: RateSource,
        step_s: f64,
    ) {
        if STEP_S.contains(&step_s) {
            self.change(self.rate_key(routine, card), |record| {
                record.own_step_s.insert(source, step_s).is_none()
            });
        }
    }

    /// `change` returns whether the record must be written at once.
    fn change(&'static self, key: String, change: impl FnOnce(&mut CardRecord) -> bool) {
        let mut state = self.state();
        let record = state.records.entry(key).or_default();
        record.measured_unix_s = unix_now_s();
        record.is_unsaved = true;
        let is_urgent = change(record);
        drop_oldest(&mut state.records);
        if is_urgent || state.written_at.elapsed() >= WRITE_INTERVAL {
            state.written_at = Instant::now();
            // A later change tries again.
            let _ = thread::Builder::new().name("card-records".to_owned()).spawn(|| self.save());
        }
    }

    /// Writes the changed records, and keeps those that other processes have written meanwhile.
    pub fn save(&self) {
        let _writing = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        let mut changed = RecordTable::new();
        for (key, record) in &mut self.state().records {
            if std::mem::take(&mut record.is_unsaved) {
                changed.insert(key.clone(), CardRecord { step_s: record.measures(), ..record.clone() });
            }
        }
        if !changed.is_empty()
            && let Err(error) = self.write(changed)
        {
            debug!(%error, path = %self.path.display(), "the measures of the GPUs cannot be kept");
        }
    }

    fn write(&self, changed: RecordTable) -> io::Result<()> {
        let mut records = read(&self.path);
        records.extend(changed);
        drop_oldest(&mut records);
        system::files::create_private_folder(&self.folder)?;
        let mut file = tempfile::NamedTempFile::new_in(&self.folder)?;
        file.write_all(&serde_json::to_vec(&records)?)?;
        system::files::persist(file, &self.path)?;
        delete_old_files(&self.folder)
    }

    /// Drops all records of this machine.
    ///
    /// # Errors
    /// If their file cannot be deleted.
    pub fn clear(&self) -> io::Result<()> {
        let _writing = self.writing.lock().unwrap_or_else(PoisonError::into_inner);
        self.state().records.clear();
        match fs::remove_file(&self.path) {
            Err(error) if self.path.is_file() => Err(error),
            _ => Ok(()),
        }
    }
}

fn unix_now_s() -> u64 {
    SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().as_secs()
}

/// Returns the records that are recent and possible.
fn read(path: &Path) -> RecordTable {
    let parse = || {
        let mut bytes = Vec::new();
        // Opening a pipe would block.
        File::open(path.is_file().then_some(path)?)
            .ok()?
            .take(FILE_BYTES_MAX)
            .read_to_end(&mut bytes)
            .ok()?;
        serde_json::from_slice::<RecordTable>(&bytes).ok()
    };
    let mut records = parse().unwrap_or_default();
    records.retain(|_, record| {
        record.age() < AGE_MAX && record.step_s.iter().all(|step_s| STEP_S.contains(step_s))
    });
    drop_oldest(&mut records);
    records
}

fn drop_oldest(records: &mut RecordTable) {
    if records.len() > RECORDS_MAX {
        let mut by_age: Vec<_> = std::mem::take(records).into_iter().collect();
        by_age.sort_by_cached_key(|(_, record)| (record.age(), !record.is_unsaved));
        records.extend(by_age.into_iter().take(RECORDS_MAX));
    }
}

/// Deletes the files of machines that have left, and those of interrupted writes.
fn delete_old_files(folder: &Path) -> io::Result<()> {
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        if entry.metadata()?.modified()?.elapsed().is_ok_and(|age| age > AGE_MAX) {
            fs::remove_file(entry.path())?;
        }
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const CARD: Option<&str> = Some("a card, driver 1");

    fn open(folder: &Path) -> &'static CardRecords {
        CardRecords::open(folder, "a build", "2 threads")
    }

    fn step_s(records: &CardRecords, card: Option<&str>) -> Option<f64> {
        records.rate("pi", card).map(|rate| rate.step_s)
    }

    fn measure(folder: &Path, step_s: f64) -> &'static CardRecords {
        let records = open(folder);
        records.add_rate("pi", CARD, RateSource::Tasks, step_s);
        records.save();
        records
    }

    #[test]
    fn a_rate_is_kept_for_its_card_driver_build_and_host_and_a_variant_for_any_host() {
        let folder = tempfile::tempdir().expect("a folder");
        let records = measure(folder.path(), 0.5);
        records.set_variants("a card", vec!["64-bit".to_owned()]);
        records.save();
        assert_eq!(step_s(open(folder.path()), CARD), Some(0.5));
        assert_eq!(open(folder.path()).best_card_step_s("pi"), Some(0.5));
        assert_eq!(step_s(open(folder.path()), Some("a card, driver 2")), None);
        assert_eq!(step_s(open(folder.path()), None), None);
        for (build, host, variants) in [("a later build", "2 threads", 0), ("a build", "4 threads", 1)] {
            let other = CardRecords::open(folder.path(), build, host);
            assert_eq!(step_s(other, CARD), None);
            assert_eq!(other.variants("a card").len(), variants);
        }
        records.clear().expect("the folder is writable");
        assert_eq!(step_s(open(folder.path()), CARD), None);
    }

    #[test]
    fn one_command_that_was_disturbed_does_not_change_a_rate_and_two_do() {
        let folder = tempfile::tempdir().expect("a folder");
        for (measured_s, expected_s) in [(1.0, 1.0), (9.0, 1.0), (9.0, 9.0)] {
            measure(folder.path(), measured_s);
            assert_eq!(step_s(open(folder.path()), CARD), Some(expected_s));
        }
    }

    #[test]
    fn a_command_keeps_the_records_that_another_has_written_meanwhile() {
        let folder = tempfile::tempdir().expect("a folder");
        let earlier = open(folder.path());
        measure(folder.path(), 0.5);
        earlier.add_rate("pi", None, RateSource::Tasks, 2.0);
        earlier.save();
        assert_eq!([CARD, None].map(|card| step_s(open(folder.path()), card)), [Some(0.5), Some(2.0)]);
    }

    #[test]
    fn damaged_absurd_and_old_records_are_ignored_and_replaced() {
        let folder = tempfile::tempdir().expect("a folder");
        let path = &measure(folder.path(), 0.5).path;
        let text = fs::read_to_string(path).expect("it was written");
        let absurd = ["0", "-1", "1e308", "null"].map(|number| text.replace("[0.5]", &format!("[{number}]")));
        let dated = ["", "99"].map(|digits| text.replace("unix_s\":1", &format!("unix_s\":{digits}")));
        let cut = [String::new(), text[..text.len() / 2].to_owned()];
        for bad in absurd.iter().chain(&dated).chain(&cut) {
            fs::write(path, bad).expect("room");
            assert_eq!(step_s(open(folder.path()), CARD), None, "{bad}");
            measure(folder.path(), 0.25);
            assert_eq!(step_s(open(folder.path()), CARD), Some(0.25), "{bad}");
        }
    }

    #[test]
    fn records_work_in_memory_if_their_folder_cannot_be_made() {
        let file = tempfile::NamedTempFile::new().expect("a file");
        let records = measure(&file.path().join("cards"), 0.5);
        assert_eq!(step_s(records, CARD), Some(0.5));
        records.clear().expect("there is no file to delete");
    }
}
