//! Counts what a worker has contributed over all its starts, and keeps that in `contribution.json`.

use std::{
    fs::File,
    io::{self, Read as _},
    path::{Path, PathBuf},
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use cli::replace_file::{FileSync, replace_file};
use serde::{Deserialize, Serialize};
use system::files;
use tracing::warn;
use worker::{
    activity::{ActivityMonitor, WorkDone},
    placement::Placer,
};

use super::signals::now_ms;

const CONTRIBUTION_FILE: &str = "contribution.json";
const FORMAT: u32 = 1;
const READ_BYTES_MAX: u64 = 64 * 1024;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) struct Contribution {
    /// When the count began, from 1970.
    pub(super) since_ms: u64,
    pub(super) cpu_ballots: u64,
    pub(super) gpu_ballots: u64,
    /// The processor time while the worker had tasks, summed over the cores.
    pub(super) core_time_ms: u64,
    /// The time in which a card had a task, summed over the cards.
    pub(super) card_time_ms: u64,
}

#[derive(Serialize)]
struct StoredContribution {
    format: u32,
    #[serde(flatten)]
    contribution: Contribution,
}

#[derive(Deserialize)]
struct ContributionFormat {
    format: u32,
}

#[derive(Debug, thiserror::Error)]
pub(super) enum ContributionError {
    #[error("it cannot be read: {0}")]
    Unreadable(#[from] io::Error),
    #[error("it is damaged: {0}")]
    Damaged(#[from] serde_json::Error),
    #[error("it has the format {0}, and this version reads {FORMAT}")]
    Format(u32),
}

impl Contribution {
    /// Returns `None` if nothing is stored.
    pub(super) fn read(state_dir: &Path) -> Result<Option<Self>, ContributionError> {
        let mut bytes = Vec::new();
        match files::open_plain_file(&state_dir.join(CONTRIBUTION_FILE), File::options().read(true)) {
            Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
            opened => opened?.take(READ_BYTES_MAX).read_to_end(&mut bytes)?,
        };
        match serde_json::from_slice(&bytes)? {
            ContributionFormat { format: FORMAT } => Ok(Some(serde_json::from_slice(&bytes)?)),
            ContributionFormat { format } => Err(ContributionError::Format(format)),
        }
    }

    /// Adds the work between two readings. The processor time of an idle worker is no contribution.
    fn add(&mut self, earlier: &WorkDone, later: &WorkDone) {
        let added_ms = |earlier: Duration, later: Duration| {
            u64::try_from(later.as_millis().saturating_sub(earlier.as_millis())).unwrap_or(u64::MAX)
        };
        let cpu_ballots = later.cpu_ballots - earlier.cpu_ballots;
        let gpu_ballots = later.gpu_ballots - earlier.gpu_ballots;
        self.cpu_ballots = self.cpu_ballots.saturating_add(cpu_ballots);
        self.gpu_ballots = self.gpu_ballots.saturating_add(gpu_ballots);
        self.card_time_ms = self.card_time_ms.saturating_add(added_ms(earlier.card_time, later.card_time));
        if cpu_ballots + gpu_ballots > 0 || earlier.is_computing || later.is_computing {
            let core_time_ms = added_ms(earlier.processor_time, later.processor_time);
            self.core_time_ms = self.core_time_ms.saturating_add(core_time_ms);
        }
    }
}

#[derive(Debug)]
pub(super) struct ContributionCounter {
    path: PathBuf,
    monitor: Arc<ActivityMonitor>,
    placer: Arc<Placer>,
    /// The total, and the reading up to which it counts.
    counted: Mutex<(Contribution, WorkDone)>,
    /// Locked during a write, which [`ContributionCounter::total`] does not wait for.
    file: Mutex<ContributionFile>,
}

#[derive(Debug)]
struct ContributionFile {
    stored: Option<Contribution>,
    /// False for a file that a later start may be able to read.
    may_replace: bool,
    has_warned: bool,
}

impl ContributionCounter {
    pub(super) fn open(state_dir: &Path, monitor: Arc<ActivityMonitor>, placer: Arc<Placer>) -> Self {
        let path = state_dir.join(CONTRIBUTION_FILE);
        let read = Contribution::read(state_dir);
        if let Err(error) = &read {
            warn!(path = %path.display(), %error, "`worker status` counts this worker's contribution from zero");
        }
        let may_replace = matches!(read, Ok(_) | Err(ContributionError::Damaged(_)));
        let stored = read.ok().flatten();
        let total = stored.unwrap_or(Contribution { since_ms: now_ms(), ..Contribution::default() });
        Self {
            path,
            monitor,
            placer,
            counted: Mutex::new((total, WorkDone::default())),
            file: Mutex::new(ContributionFile { stored, may_replace, has_warned: false }),
        }
    }

    pub(super) fn total(&self) -> Contribution {
        let mut counted = self.counted.lock().unwrap_or_else(PoisonError::into_inner);
        let (total, earlier) = &mut *counted;
        let later = self.monitor.work_done(&self.placer);
        total.add(earlier, &later);
        *earlier = later;
        *total
    }

    /// Stores the total if it has changed. Blocks on the disk.
    pub(super) fn store(&self) {
        let mut file = self.file.lock().unwrap_or_else(PoisonError::into_inner);
        let contribution = self.total();
        if !file.may_replace || file.stored == Some(contribution) {
            return;
        }
        let bytes = serde_json::to_vec(&StoredContribution { format: FORMAT, contribution });
        match bytes
            .map_err(io::Error::from)
            .and_then(|bytes| replace_file(&self.path, &bytes, FileSync::Content))
        {
            Ok(()) => file.stored = Some(contribution),
            Err(_) if file.has_warned => {}
            Err(error) => {
                file.has_warned = true;
                warn!(path = %self.path.display(), %error, "cannot store this worker's contribution yet");
            }
        }
    }
}
