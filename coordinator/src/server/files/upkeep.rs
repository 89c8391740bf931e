//! Checks the files in the background: that they are there, after each change and twice a minute, and that they have
//! their digests, after the start and once a day. Fetches what is missing or damaged.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use ledger::NeededFiles;
use tokio::time::{Instant, sleep};
use tokio_util::sync::CancellationToken;
use tracing::warn;
use transport::{Connection, task};
use wire::message::BlobName;

use super::{
    FileKeeper, Restoration, RestoreFileError,
    sweep::{Company, Sweeper},
};

/// How often the keeper looks for a change. Also the shortest time between two sweeps.
const POLL_PERIOD: Duration = Duration::from_millis(100);
/// The longest time between two sweeps, unless there are very many files.
const SWEEP_PERIOD: Duration = Duration::from_secs(30);
/// The pause after a sweep, for each file that it looked at. The sweep's own duration is no measure, because it
/// includes waits for the ledger.
const PAUSE_PER_FILE: Duration = Duration::from_micros(200);
/// How long a coordinator may take to respond before it is left out of one round.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);
/// An awaited outcome is requested after it has been missing this long. Usually a worker is delivering it.
const DELIVERY_TIME: Duration = Duration::from_secs(1);
/// The operator is warned after a stored file has been missing this long.
const WARN_AFTER: Duration = Duration::from_secs(5);
const FIRST_READ_AFTER: Duration = Duration::from_secs(3);
const READ_PERIOD: Duration = Duration::from_hours(24);
/// The pause after reading a file is this many times the duration of the read.
const READ_PAUSE_FACTOR: u32 = 9;

/// Returns the current connections to the coordinators that may have a file.
pub type FileSources<'s> = &'s (dyn Fn() -> Vec<Connection> + Sync);

/// Remembers since when each file has been missing.
#[derive(Default)]
struct Absences {
    since: BTreeMap<BlobName, Instant>,
    /// The number of lost files in the last warning.
    warned: usize,
}

impl Absences {
    fn update(&mut self, missing: &NeededFiles) {
        let since = |file| self.since.get(&file).copied().unwrap_or_else(Instant::now);
        self.since = missing.iter().map(|file| (file, since(file))).collect();
    }

    fn has_lasted(&self, file: &BlobName, duration: Duration) -> bool {
        self.since.get(file).is_some_and(|since| since.elapsed() >= duration)
    }

    /// Returns when to try again. The delay doubles for as long as the same files are missing.
    fn retry_delay(&self) -> Duration {
        let newest = self.since.values().map(Instant::elapsed).min();
        newest.unwrap_or(SWEEP_PERIOD).min(SWEEP_PERIOD)
    }

    fn warn(&mut self, lost: &BTreeSet<BlobName>) {
        let count = lost.iter().filter(|file| self.has_lasted(file, WARN_AFTER)).count();
        if count > self.warned {
            warn!(
                "files lost: {count} that the ledger needs are missing or damaged, and no coordinator that answers has a \
                 copy; copy `outcomes/` and `ledger.files/` from a backup"
            );
        } else if count == 0 && self.warned > 0 {
            warn!("resolved: files lost");
        }
        self.warned = count;
    }
}

impl FileKeeper {
    /// Keeps the files until `stop` is cancelled, and then returns as soon as no thread reads the ledger. `sources` is
    /// `None` for a single coordinator.
    pub async fn run(&self, sources: Option<FileSources<'_>>, stop: &CancellationToken) {
        tokio::join!(self.sweep_and_restore(sources, stop), self.read_all(stop));
    }

    async fn sweep_and_restore(&self, sources: Option<FileSources<'_>>, stop: &CancellationToken) {
        let mut sweeper = Sweeper::new(if sources.is_some() { Company::WithOthers } else { Company::Alone });
        let mut absences = Absences::default();
        while !stop.is_cancelled() {
            let changes = self.ledger.file_changes();
            let keeper = self.clone();
            let swept = task::spawn_blocking(move || (sweeper.sweep(&keeper), sweeper)).await;
            let Ok((missing, returned)) = swept else { return };
            sweeper = returned;
            let pause =
                POLL_PERIOD.max(PAUSE_PER_FILE * u32::try_from(sweeper.files_seen).unwrap_or(u32::MAX));
            let missing = missing.unwrap_or_else(|error| {
                warn!(%error, "the files were not checked");
                NeededFiles::default()
            });
            stop.run_until_cancelled(async {
                let damaged = self.transfers().damaged.clone();
                self.restore_missing(missing, &mut absences, sources).await;
                let due = Instant::now() + absences.retry_delay();
                sleep(pause).await;
                while Instant::now() < due && !self.has_changed(changes, &damaged) {
                    sleep(POLL_PERIOD).await;
                }
            })
            .await;
        }
    }

    fn has_changed(&self, changes: u64, damaged: &BTreeSet<BlobName>) -> bool {
        self.ledger.file_changes() != changes
            || self.stores().into_iter().any(|store| store.has_released())
            || !self.transfers().damaged.is_subset(damaged)
    }

    async fn restore_missing(
        &self,
        missing: NeededFiles,
        absences: &mut Absences,
        sources: Option<FileSources<'_>>,
    ) {
        absences.update(&missing);
        let overdue = missing.awaited.iter().filter(|file| absences.has_lasted(file, DELIVERY_TIME));
        let mut wanted: BTreeSet<BlobName> = missing.stored.iter().chain(overdue).copied().collect();
        let running: Vec<BlobName> = self.transfers().running.keys().copied().collect();
        wanted.retain(|file| !running.contains(file));
        // The operator may have replaced a damaged file.
        let wanted = self.unsound(wanted).await;
        let sources = sources.map_or_default(|sources| sources());
        let restoration = self.restore(wanted, sources, RESPONSE_TIMEOUT).await;
        absences.warn(&(&restoration.missing & &missing.stored));
    }

    async fn read_all(&self, stop: &CancellationToken) {
        let mut delay = FIRST_READ_AFTER;
        while stop.run_until_cancelled(sleep(delay)).await.is_some() {
            delay = READ_PERIOD;
            for file in self.read(|keeper| Ok(keeper.present())).await.unwrap_or_default() {
                let started = Instant::now();
                let read = stop.run_until_cancelled(async {
                    self.check(file).await;
                    sleep(started.elapsed() * READ_PAUSE_FACTOR).await;
                });
                if read.await.is_none() {
                    return;
                }
            }
        }
    }

    /// Lists the needed files that are here.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub async fn needed_and_present(&self) -> Result<BTreeSet<BlobName>, RestoreFileError> {
        self.read(|keeper| {
            let needed = Sweeper::new(Company::WithOthers).needed(keeper)?.needed;
            Ok(needed.iter().filter(|file| keeper.has(*file)).collect())
        })
        .await
    }

    /// Fetches every needed file that this coordinator lacks.
    ///
    /// # Errors
    /// If the ledger cannot be read.
    pub async fn restore_all(&self, source: &Connection) -> Result<Restoration, RestoreFileError> {
        self.restore_open_jobs(vec![source.clone()], RESPONSE_TIMEOUT).await?;
        let missing = self.read(|keeper| {
            let needed = Sweeper::new(Company::WithOthers).needed(keeper)?.needed;
            Ok(needed.iter().filter(|file| !keeper.has(*file)).collect())
        });
        Ok(self.restore(missing.await?, vec![source.clone()], RESPONSE_TIMEOUT).await)
    }
}
