//! Writes a numbered directory for each stage of a job, with the files of a job that does only that stage. The
//! certificate in each is the whole job's.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, Write as _},
    path::{Path, PathBuf},
    sync::Arc,
};

use job::{
    JobSpec,
    outcome::Outcome,
    plan::{OutcomeReading, Plan},
};
use record::{certificate::CERTIFICATE_FILE, report::JobReport};
use user_files::job_file::CheckedJob;

use super::{
    BALLOTS_FILE, JOB_FILE, REPORT_FILE, VALUE_FILE, ValueSummary, create,
    report_file::{PendingReport, joined},
};
use crate::{exit::CommandError, report::WrittenReport};

/// Only a search adds stages.
const STAGES_DIR: &str = "search";

/// Returns the directory of the stage with this number, counted from 1, within a results directory.
#[must_use]
pub fn stage_dir(folder: &Path, number: usize) -> PathBuf {
    folder.join(STAGES_DIR).join(number.to_string())
}

/// Writes the job file and the value of each stage, and returns what the outcomes of each say. `text` is the job
/// file.
pub(super) fn write_values(
    folder: &Path,
    (text, plan, file): (&str, &Plan, Option<&str>),
    outcomes: &BTreeMap<u64, Outcome>,
) -> Result<Vec<OutcomeReading>, CommandError> {
    if plan.stages().is_empty() {
        return Ok(Vec::new());
    }
    let spec = JobSpec::parse_recorded(text).map_err(|errors| CommandError::Broken(errors.to_string()))?;
    let file = file.map(Arc::from);
    let job = CheckedJob { text: text.to_owned(), spec, file, plan: plan.clone(), pieces: Arc::default() };
    let mut readings = Vec::new();
    for (number, stage) in (1..).zip(plan.stages()) {
        let dir = stage_dir(folder, number as usize);
        let failed = |source| CommandError::File { action: "write", path: dir.clone(), source };
        fs::create_dir_all(&dir).map_err(failed)?;
        fs::write(dir.join(JOB_FILE), job.follow_up(stage.work.clone(), number)?.text).map_err(failed)?;
        let mut value = Vec::new();
        readings.push(stage.write_value(|index| outcomes.get(&index), &mut value).map_err(failed)?);
        if outcomes.range(stage.indices.clone()).next().is_some() {
            fs::write(dir.join(VALUE_FILE), value).map_err(failed)?;
        }
    }
    Ok(readings)
}

/// Writes the report and the ballots of each stage, and links the certificate that `folder` holds. `value` is the
/// whole job's. Returns the reports.
pub(super) fn write_votes(
    folder: &Path,
    reports: Vec<WrittenReport>,
    readings: &[OutcomeReading],
    value: &ValueSummary,
) -> Result<Vec<JobReport>, CommandError> {
    let mut written = Vec::new();
    for (number, (WrittenReport { brief, report, ballots }, reading)) in
        (1..).zip(reports.into_iter().zip(readings))
    {
        let dir = stage_dir(folder, number);
        let failed = |source| CommandError::File { action: "write", path: dir.clone(), source };
        fs::create_dir_all(&dir).map_err(failed)?;
        let pending = PendingReport::of(report, brief)?;
        let conclusion = super::conclude(reading, value, &pending.report);
        written.push(pending.write(&conclusion, create(&dir, REPORT_FILE)?).map_err(failed)?);
        if !ballots.is_empty() {
            let mut out = create(&dir, BALLOTS_FILE)?;
            io::copy(&mut joined(ballots), &mut out).and_then(|_| out.flush()).map_err(failed)?;
        }
        let [certificate, link] = [folder, &dir].map(|dir| dir.join(CERTIFICATE_FILE));
        // Some file systems have no links.
        fs::hard_link(&certificate, &link)
            .or_else(|_| fs::copy(&certificate, &link).map(drop))
            .map_err(failed)?;
    }
    Ok(written)
}
