//! Compares a file of digits with the one that a claim's certificate is about.

use std::path::Path;

use client::exit::CommandError;
use job::{
    claims::{Claim, ClaimManifest, ClaimTasks},
    plan::Plan,
    task::Task,
};
use user_files::{job_file::with_format_path, kinds::claim_file, local_pieces::LocalPieces};

use super::traits::{JobPart, LocalChecks};

impl LocalChecks for Claim {
    fn data_noun(&self, _plan: &Plan) -> Option<&'static str> {
        Some("digits")
    }

    fn data_paths(&self, _plan: &Plan) -> Vec<&str> {
        vec![&self.file]
    }

    fn check_data(&self, path: &Path, plan: &Plan, pieces: &mut LocalPieces) -> Result<bool, CommandError> {
        let Some(recorded) = plan.task_list().map(ClaimTasks::manifest) else { return Ok(false) };
        let is_recorded = |found: &ClaimManifest| found.has_digits_of(recorded, self.constant);
        let found = claim_file::read(path, self.constant, pieces);
        if found.as_ref().is_ok_and(is_recorded)
            || claim_file::history::has_digits_of(recorded, path, self.constant, pieces)
        {
            return Ok(true);
        }
        with_format_path(path, found.map_err(Into::into))?;
        Ok(false)
    }

    fn part_of(&self, plan: &Plan, index: u64) -> JobPart {
        match (plan.task(index), self.constant.hexadecimal()) {
            (Some(Task::HexTerms(_)), Some(constant)) => JobPart {
                name: "the window".to_owned(),
                formula: constant.formulas().first().map(|formula| formula.name()),
            },
            _ => JobPart { name: plan.summary(index), formula: None },
        }
    }
}
