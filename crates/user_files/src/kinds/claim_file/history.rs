//! Reads a file as the releases did that wrote manifests of version 1: as one run of decimals, or one table.

use std::path::Path;

use job::{claims::ClaimManifest, digits::Constant};

use super::pack;
use crate::{digit_file, local_pieces::LocalPieces};

/// Returns whether `recorded` has version 1, and the file has its digits when it is read that way. Adds the file's
/// pieces to `pieces`.
pub fn has_digits_of(
    recorded: &ClaimManifest,
    path: &Path,
    constant: Constant,
    pieces: &mut LocalPieces,
) -> bool {
    recorded.is_version_1()
        && pack(pieces, |sink| digit_file::read_as_decimals(path, constant, sink))
            .is_ok_and(|found| found.has_digits_of(recorded, constant))
}
