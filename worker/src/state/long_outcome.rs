//! Hashes and writes a long outcome on all threads of the caller's pool, without copying it.

use std::{fs::File, io};

use arithmetic::hashing;
use job::outcome::EncodedOutcome;
use rayon::prelude::*;
use system::files::write_all_at;
use wire::digest::{Digest, Domain};

pub use arithmetic::hashing::SHARE_BYTES;

/// Returns the digest of an outcome. A thread shares any subtree of more than `share_bytes`.
#[must_use]
pub fn digest(outcome: &EncodedOutcome, share_bytes: usize) -> Digest {
    hashing::digest(Domain::Outcome, &[&outcome.header, &outcome.body], share_bytes)
}

/// Writes an outcome to an empty file.
///
/// # Errors
/// On an I/O error. The file is then incomplete.
pub(super) fn write(outcome: &EncodedOutcome, file: &File) -> io::Result<()> {
    let EncodedOutcome { header, body } = outcome;
    write_all_at(file, header, 0)?;
    let write_share =
        |index: usize, share: &[u8]| write_all_at(file, share, (header.len() + index * SHARE_BYTES) as u64);
    if body.len() <= SHARE_BYTES {
        // A short outcome needs no pool.
        return write_share(0, body);
    }
    body.par_chunks(SHARE_BYTES).enumerate().try_for_each(|(index, share)| write_share(index, share))
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use job::outcome::Outcome;

    use super::*;

    fn digits(count: usize) -> EncodedOutcome {
        Outcome::Digits((0..count).map(|place| ['1', '4', '2', '8', '5', '7', '0'][place % 7]).collect())
            .into_encoded()
    }

    #[test]
    fn the_digest_of_subtrees_is_that_of_one_pass_and_changes_with_any_bit() {
        for count in [0, 1, 1012, 1013, 1014, 2037, 2038, 5000, 8181, 8182, 70_001] {
            let outcome = digits(count);
            let expected = Outcome::digest_of_bytes(&outcome.clone().into_bytes());
            for share_bytes in [0, 1024, 3000, usize::MAX] {
                assert_eq!(digest(&outcome, share_bytes), expected, "{count} digits, {share_bytes}");
            }
            for place in (0..count).rev().step_by(997) {
                let mut damaged = outcome.clone();
                damaged.body[place] ^= 1;
                assert_ne!(digest(&damaged, 1024), expected, "digit {place} of {count}");
            }
        }
    }

    #[test]
    fn the_shares_of_a_file_make_up_the_outcome() {
        for count in [0, 5, SHARE_BYTES, SHARE_BYTES + 1, 3 * SHARE_BYTES + 17] {
            let outcome = digits(count);
            let mut file = tempfile::tempfile().expect("a temporary file");
            write(&outcome, &file).expect("the disk has room");
            let mut written = Vec::new();
            file.read_to_end(&mut written).expect("the file is readable");
            assert!(written == outcome.into_bytes(), "{count} digits");
        }
    }
}
