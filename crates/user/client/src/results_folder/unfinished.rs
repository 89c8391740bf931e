//! Writes the files of a job whose searches are unfinished: their bounds, and the job that goes on from there.

use std::{
    fs::{self, File},
    io::{self, BufReader},
    path::Path,
};

use job::{JobSpec, plan::Remainder};
use record::{certificate::CERTIFICATE_FILE, report::JobReport};
use serde::Deserialize;
use wire::{limits::NAME_BYTES_MAX, status::JobState};

use super::{BALLOTS_FILE, JOB_FILE, REPORT_FILE, VALUE_FILE};
use crate::report_page::PAGE_FILE;

const PART_INFIX: &str = "-part-";

/// `text` is the job file.
pub(super) fn write(folder: &Path, text: &str, remainder: Remainder) -> io::Result<()> {
    let spec = JobSpec::parse_recorded(text).map_err(|errors| io::Error::other(errors.to_string()))?;
    let next = JobSpec { name: next_name(&spec.name), work: remainder.work, ..spec };
    fs::write(folder.join(Remainder::BOUNDS_FILE), remainder.bounds)?;
    fs::write(folder.join(Remainder::STATEMENTS_FILE), remainder.statements)?;
    fs::write(folder.join(Remainder::JOB_FILE), next.to_toml())
}

/// Each part has a name of its own, so that its results do not displace the proof of the part before it.
fn next_name(name: &str) -> String {
    let numbered =
        name.rsplit_once(PART_INFIX).and_then(|(stem, part)| Some((stem, part.parse::<u32>().ok()?)));
    let (stem, part) = numbered.unwrap_or((name, 1));
    let suffix = format!("{PART_INFIX}{}", u64::from(part) + 1);
    stem.chars().take(NAME_BYTES_MAX - suffix.len()).chain(suffix.chars()).collect()
}

/// The fields of a report that say how far its job had come.
#[derive(Deserialize)]
struct EarlierReport {
    job_id: String,
    status: JobState,
    accepted: u64,
}

/// Removes the results that were written while the job of `report` was running, unless they have more. A script that
/// polls a job then leaves one folder. `outcomes` is the number of outcomes in the new results.
pub(super) fn remove_outdated(folder: &Path, report: &JobReport, outcomes: u64) -> io::Result<()> {
    let read = || serde_json::from_reader(BufReader::new(File::open(folder.join(REPORT_FILE)).ok()?)).ok();
    let is_outdated = |earlier: EarlierReport| {
        earlier.job_id == report.job_id
            && earlier.status == JobState::Running
            && (earlier.accepted <= outcomes || report.voided.is_some())
    };
    if !folder.join(Remainder::BOUNDS_FILE).exists() || !read().is_some_and(is_outdated) {
        return Ok(());
    }
    let own = [Remainder::BOUNDS_FILE, Remainder::STATEMENTS_FILE, Remainder::JOB_FILE];
    let files =
        own.into_iter().chain([VALUE_FILE, BALLOTS_FILE, CERTIFICATE_FILE, PAGE_FILE, JOB_FILE, REPORT_FILE]);
    files.map(|file| folder.join(file)).filter(|path| path.exists()).try_for_each(fs::remove_file)
}
