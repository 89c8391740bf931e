//! Fuzzes the reader of files of digits.

use job::{claims::ClaimManifest, digits::Constant};
use user_files::{kinds::claim_file, local_pieces::LocalPieces};

use super::{FuzzResult, FuzzTarget, MemoryBound, refused, seeds};

pub(super) const DIGIT_FILES: FuzzTarget = FuzzTarget {
    name: "digit_files",
    read,
    seeds: seeds::digit_files::all,
    memory: MemoryBound::DIGIT_WINDOW.and(MemoryBound::FOUND_NUMBERS).and(MemoryBound::TEXT),
};

/// Whatever is read must give a valid manifest, which has only digits and keeps every limit.
fn read(bytes: &[u8]) -> FuzzResult {
    // Naming the constant shares most of its code with reading, and takes longer.
    if bytes.len().is_multiple_of(16) {
        claim_file::constant_of(bytes);
    }
    match claim_file::read_from(bytes, Constant::Pi, &mut LocalPieces::default()) {
        Ok(manifest) => assert_eq!(ClaimManifest::parse(&manifest.to_string()), Some(manifest)),
        Err(error) => return refused(&error),
    }
    FuzzResult::Valid
}
