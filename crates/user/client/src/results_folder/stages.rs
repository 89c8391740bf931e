//! Writes a numbered directory for each stage of a job, with the files of a job that does only that stage. The
//! certificate in each is the whole job's.

use std::{
    collections::BTreeMap,
    fs,
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use job::{
    GrowthWording, JobSpec,
    outcome::Outcome,
    plan::{OutcomeReading, Plan},
};
use record::{certificate::CERTIFICATE_FILE, report::JobReport};

use super::{
    BALLOTS_FILE, JOB_FILE, REPORT_FILE, VALUE_FILE, ValueSummary, create,
    report_file::{PendingReport, joined},
};
use crate::{exit::CommandError, report::WrittenReport};

/// Returns the directory of the stage with this number, counted from 1, within a results directory.
pub(crate) fn stage_dir(folder: &Path, wording: &GrowthWording, number: usize) -> PathBuf {
    folder.join(wording.noun).join(number.to_string())
}

/// Returns the directories of the first stage, the second and so on, without end. Empty if no stage is reported.
pub(super) fn dirs(folder: &Path, plan: &Plan) -> impl Iterator<Item = PathBuf> {
    let numbered = move |wording| (1..).map(move |number| stage_dir(folder, wording, number));
    plan.growth_wording().into_iter().flat_map(numbered)
}

/// Writes the job file and the value of each stage, and returns what the outcomes of each say. `text` is the job
/// file.
pub(super) fn write_values(
    folder: &Path,
    text: &str,
    plan: &Plan,
    outcomes: &BTreeMap<u64, Outcome>,
) -> Result<Vec<OutcomeReading>, CommandError> {
    if plan.reported_stages().is_empty() {
        return Ok(Vec::new());
    }
    let spec = JobSpec::parse_recorded(text).map_err(|errors| CommandError::Broken(errors.to_string()))?;

    let mut readings = Vec::new();
    for ((number, stage), dir) in (1..).zip(plan.reported_stages()).zip(dirs(folder, plan)) {
        let failed = |source| CommandError::File { action: "write", path: dir.clone(), source };
        fs::create_dir_all(&dir).map_err(failed)?;
        if let Some(work) = &stage.work {
            fs::write(dir.join(JOB_FILE), spec.of_stage(work.clone(), number).to_toml()).map_err(failed)?;
        }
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
    plan: &Plan,
    reports: Vec<WrittenReport>,
    readings: &[OutcomeReading],
    value: &ValueSummary,
) -> Result<Vec<JobReport>, CommandError> {
    let mut written = Vec::new();
    for (dir, (WrittenReport { brief, report, ballots }, reading)) in
        dirs(folder, plan).zip(reports.into_iter().zip(readings))
    {
        let failed = |source| CommandError::File { action: "write", path: dir.clone(), source };
        fs::create_dir_all(&dir).map_err(failed)?;
        let pending = PendingReport::of(report, brief)?;
        let conclusion = super::conclude(reading, value, &pending.report.vote_ending());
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
