//! Writes the job file and the files that a certificate holds into a folder, so that a reader can see what ran.

use std::{
    collections::BTreeSet,
    fs::{self, File},
    io::Write as _,
    path::Path,
};

use client::exit::CommandError;
use job::{JobSpec, plan::Plan};

use crate::kinds;

/// The name of the job file in the folder.
const JOB_FILE: &str = "job.toml";

/// Returns the number of files. It overwrites none.
pub(super) fn write(spec: &JobSpec, plan: &Plan, folder: &Path) -> Result<u64, CommandError> {
    let no_program = || CommandError::Input("--extract is for a job with a program".to_owned());
    let packed = kinds::of(&spec.work).packed_files(plan).ok_or_else(no_program)?;
    let mut paths = BTreeSet::new();
    for (name, bytes) in [(JOB_FILE.to_owned(), spec.to_toml().into_bytes())].into_iter().chain(packed) {
        let path = folder.join(&name);
        if cfg!(windows) && system::files::plain_path(name.trim_start_matches("./")).is_none() {
            return Err(CommandError::Input(format!(
                "Windows has no file of the name {name:?}; extract it elsewhere"
            )));
        }
        // The program may also be one of its inputs.
        if paths.contains(&path) && fs::read(&path).is_ok_and(|found| found == bytes) {
            continue;
        }
        let created =
            fs::create_dir_all(path.parent().unwrap_or(folder)).and_then(|()| File::create_new(&path));
        let written = created.and_then(|mut file| file.write_all(&bytes));
        written.map_err(|source| CommandError::File { action: "write", path: path.clone(), source })?;
        paths.insert(path);
    }
    Ok(paths.len() as u64)
}
