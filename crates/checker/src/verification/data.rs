//! Reads the files given with `--data`, and compares them with the digests in a certificate.

use std::{
    io::Read,
    path::{Path, PathBuf},
    sync::Arc,
};

use client::exit::CommandError;
use job::{
    Attachment, AttachmentData, Work,
    claims::ClaimManifest,
    digits::Constant,
    pieces::PieceList,
    plan::Plan,
    programs::{Inputs, LongFiles, Program, inputs_of},
    strict_toml::quoted,
};
use record::certificate::CertificateReader;
use user_files::{claim_file, job_file::read_attachment, local_pieces::LocalPieces};
use wire::thousands::with_commas;

/// Returns the pieces of the files at `paths`.
pub(super) fn read<R: Read>(
    paths: &[PathBuf],
    reader: &CertificateReader<R>,
) -> Result<Arc<LocalPieces>, CommandError> {
    let mut pieces = LocalPieces::default();
    for path in paths {
        let long =
            reader.plan().files().map(|files| files.long()).filter(|long| **long != LongFiles::default());
        let (is_named, content) = match (&reader.spec().work, long) {
            (Work::Claim(claim), _) => {
                (has_digits(path, claim.constant, reader.plan(), &mut pieces)?, "digits")
            }
            (Work::Program(program), Some(long)) => (is_long_file(path, program, long, &mut pieces)?, "data"),
            _ => {
                let name = &reader.spec().name;
                return Err(CommandError::Input(format!(
                    "job {name} has no file that --data could stand for"
                )));
            }
        };
        if !is_named {
            let shown = path.display();
            return Err(CommandError::Unproven(format!(
                "{shown} does not have the {content} that the certificate is about"
            )));
        }
    }
    Ok(Arc::new(pieces))
}

/// Returns whether `path` has the digits of the claim that `plan` verifies.
fn has_digits(
    path: &Path,
    constant: Constant,
    plan: &Plan,
    pieces: &mut LocalPieces,
) -> Result<bool, CommandError> {
    let Some(recorded) = plan.claim_manifest() else { return Ok(false) };
    let is_recorded = |found: &ClaimManifest| found.has_digits_of(recorded, constant);
    let found = read_attachment(path, Attachment::Digits("", constant), pieces);
    if matches!(&found, Ok(AttachmentData::Digits(found)) if is_recorded(found))
        || recorded.account.is_none()
            && claim_file::read_as_decimals(path, constant, pieces).is_ok_and(|it| is_recorded(&it))
    {
        return Ok(true);
    }
    found?;
    Ok(false)
}

/// Returns whether `path` has a data file of the job, under any name, or all its inputs.
fn is_long_file(
    path: &Path,
    program: &Program,
    long: &LongFiles,
    pieces: &mut LocalPieces,
) -> Result<bool, CommandError> {
    if !path.is_dir()
        && let AttachmentData::Pieces(found) = read_attachment(path, Attachment::Data(""), pieces)?
        && long.data.iter().any(|(_, list)| *list == found)
    {
        return Ok(true);
    }
    let (attachment, list) = match (&program.inputs, &long.inputs) {
        (Inputs::Directory(_), Some((list, _))) if path.is_dir() => (Attachment::Directory(""), list),
        (Inputs::Lines(_), Some((list, _))) => (Attachment::Text(""), list),
        _ => return Ok(false),
    };
    let (found, cut) = PieceList::cut(inputs_of(read_attachment(path, attachment, pieces)?));
    pieces.extend(cut);
    Ok(found == *list)
}

/// Describes each data file of the job's program, and whether it is among `given`.
pub(super) fn describe(plan: &Plan, given: &LocalPieces) -> Vec<String> {
    let describe = |(name, list): &(String, PieceList)| {
        let is_given = list.digests.iter().all(|piece| given.contains(piece));
        let state = if is_given {
            "the file given with --data has them"
        } else {
            "--data FILE compares a file with them"
        };
        let name = quoted(name);
        let bytes = with_commas(list.length_bytes);
        format!("the program had /data/{name}, whose {bytes} bytes are named by digests; {state}")
    };
    plan.files().into_iter().flat_map(|files| &files.long().data).map(describe).collect()
}
