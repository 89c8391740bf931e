//! Reads the files given with `--data`, and compares them with the digests in a certificate.

use std::path::PathBuf;

use client::exit::CommandError;
use job::{JobSpec, plan::Plan};
use user_files::local_pieces::LocalPieces;

use crate::kinds;

/// Returns the pieces of the files at `paths`.
pub(super) fn read(paths: &[PathBuf], spec: &JobSpec, plan: &Plan) -> Result<LocalPieces, CommandError> {
    let checks = kinds::of(&spec.work);
    let mut pieces = LocalPieces::default();
    for path in paths {
        let Some(content) = checks.data_noun(plan) else {
            return Err(CommandError::Input(format!(
                "job {} has no file that --data could stand for",
                spec.name
            )));
        };
        if !checks.check_data(path, plan, &mut pieces)? {
            let shown = path.display();
            return Err(CommandError::Unproven(format!(
                "{shown} does not have the {content} that the certificate is about"
            )));
        }
    }
    Ok(pieces)
}

/// Adds what is installed on this machine, and checks that `given` then has every piece that the tasks read.
pub(super) fn require_all(spec: &JobSpec, plan: &Plan, given: &mut LocalPieces) -> Result<(), CommandError> {
    kinds::of(&spec.work).add_installed(plan, given)?;
    if plan.pieces().iter().all(|piece| given.contains(piece)) {
        return Ok(());
    }
    let names = kinds::of(&spec.work).data_paths(plan).join(", ");
    Err(CommandError::Input(format!("the certificate names {names} only by digests; give each with --data")))
}
