//! Defines what all runs of a job find in the sandbox, and what of their ends counts.

use serde::{Deserialize, Serialize};
use wire::limits::PROGRAM_PATH_BYTES_MAX;

use super::{OutputFile, Run, TreeFile, TreeIndex, tree::is_plain_name};

/// The default of `scratch_mib`.
const SCRATCH_MIB_DEFAULT: u32 = 64;
/// The read-only folders in the working folder.
const MOUNTS: [&str; 3] = ["data", "input", "python"];

/// The settings of a job that the sandbox follows. Rules before version 3 ignore all but `rules`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct RunSetup {
    /// The version of the sandbox rules.
    pub rules: u32,
    /// The environment variables as `NAME=value`, ordered by name.
    pub environment: Vec<String>,
    /// The files and folders whose contents are voted on, relative to the working folder.
    pub outputs: Vec<String>,
    /// The exit codes that count as answers, in ascending order.
    pub exit_codes: Vec<u32>,
    /// The room for the files that a run writes.
    pub scratch_mib: u32,
}

impl RunSetup {
    /// Returns the defaults under this version of the rules.
    #[must_use]
    pub fn of_rules(rules: u32) -> Self {
        Self {
            rules,
            environment: Vec::new(),
            outputs: Vec::new(),
            exit_codes: vec![0],
            scratch_mib: SCRATCH_MIB_DEFAULT,
        }
    }

    /// Returns the result of a run that exited. `files` are its output files.
    #[must_use]
    pub fn run_that_exited(&self, code: u32, output: Vec<u8>, files: Vec<OutputFile>) -> Run {
        if self.outputs.is_empty() && !self.has_own_exit_codes() {
            return Run::Ended { code, output };
        }
        let is_answer = self.exit_codes.contains(&code);
        let files = if is_answer { files } else { Vec::new() };
        Run::Finished { code, is_answer, output, files }
    }

    /// Returns whether the job counts other exit codes than 0 alone.
    #[must_use]
    pub fn has_own_exit_codes(&self) -> bool {
        self.exit_codes != [0]
    }

    /// Returns whether a sandbox can return `run` under this setup, for some program.
    #[must_use]
    pub fn allows(&self, run: &Run) -> bool {
        let Some((code, output)) = run.exit() else { return true };
        let files = run.files();
        let is_named = |file: &OutputFile| {
            !file.path.ends_with('/') && self.outputs.iter().any(|named| is_at_or_below(&file.path, named))
        };
        let paths = files.iter().map(|file| TreeFile { path: file.path.clone(), length_bytes: 0 });
        files.iter().all(is_named)
            && files.is_sorted_by_key(|file| &file.path)
            && TreeIndex::new(paths.collect()).is_ok()
            && self.run_that_exited(code, output.to_vec(), files.to_vec()) == *run
    }
}

/// Returns whether `path` is `place`, or lies in that folder.
pub(super) fn is_at_or_below(path: &str, place: &str) -> bool {
    path.strip_prefix(place).is_some_and(|rest| rest.is_empty() || rest.starts_with('/'))
}

/// Returns whether a run can write a file at this path from its working folder, and a client on any system can too.
pub(super) fn is_writable_path(path: &str) -> bool {
    path.len() <= PROGRAM_PATH_BYTES_MAX
        && path.split('/').all(is_plain_name)
        && !path.contains(|sign: char| sign.is_control() || matches!(sign, '\\' | ':'))
        && !MOUNTS.iter().any(|mount| is_at_or_below(path, mount))
}
