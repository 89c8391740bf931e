//! Hashes long input on all threads of the caller's pool.
//!
//! BLAKE3 is a tree, so each thread hashes whole subtrees, and the digest is the same as that of one pass.

use std::ops::Range;

use blake3::hazmat::{self, ChainingValue, HasherExt as _, Mode};
use wire::digest::{Digest, Domain};

use crate::parallel::join;

/// One thread hashes up to this many bytes without sharing them. That takes about a tenth of a millisecond.
pub const SHARE_BYTES: usize = 512 * 1024;

/// Returns the digest of the concatenated `parts`. A thread shares any subtree of more than `share_bytes`.
#[must_use]
pub fn digest(domain: Domain, parts: &[&[u8]], share_bytes: usize) -> Digest {
    let tree = InputTree { domain, parts, share_bytes: share_bytes.max(blake3::CHUNK_LEN) };
    let whole = 0..parts.iter().map(|part| part.len()).sum();
    let root = if whole.len() <= tree.share_bytes {
        tree.hasher_of(whole).finalize()
    } else {
        let (left, right) = tree.children_of(whole);
        hazmat::merge_subtrees_root(&left, &right, tree.mode())
    };
    Digest(*root.as_bytes())
}

struct InputTree<'p> {
    domain: Domain,
    parts: &'p [&'p [u8]],
    share_bytes: usize,
}

impl InputTree<'_> {
    fn mode(&self) -> Mode<'static> {
        Mode::DeriveKeyMaterial(self.domain.context_key())
    }

    fn children_of(&self, bytes: Range<usize>) -> (ChainingValue, ChainingValue) {
        let left_bytes = hazmat::left_subtree_len(bytes.len() as u64);
        let middle = bytes.start + usize::try_from(left_bytes).expect("a subtree is shorter than its parent");
        join(|| self.subtree(bytes.start..middle), || self.subtree(middle..bytes.end))
    }

    fn subtree(&self, bytes: Range<usize>) -> ChainingValue {
        if bytes.len() <= self.share_bytes {
            return self.hasher_of(bytes).finalize_non_root();
        }
        let (left, right) = self.children_of(bytes);
        hazmat::merge_subtrees_non_root(&left, &right, self.mode())
    }

    /// Returns a hasher that has read these bytes of the input.
    fn hasher_of(&self, bytes: Range<usize>) -> blake3::Hasher {
        let mut hasher = blake3::Hasher::new_from_context_key(self.domain.context_key());
        hasher.set_input_offset(bytes.start as u64);
        let mut part_start = 0;
        for part in self.parts {
            let within = |position: usize| position.saturating_sub(part_start).min(part.len());
            hasher.update(&part[within(bytes.start)..within(bytes.end)]);
            part_start += part.len();
        }
        hasher
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn the_digest_of_shared_parts_is_that_of_one_pass(
            parts in prop::collection::vec(prop::collection::vec(any::<u8>(), 0..3_000), 0..6),
            share_bytes in 0_usize..5_000,
        ) {
            let slices: Vec<&[u8]> = parts.iter().map(Vec::as_slice).collect();
            let expected = Digest::of(Domain::Checkpoint, &parts.concat());
            prop_assert_eq!(digest(Domain::Checkpoint, &slices, share_bytes), expected);
        }
    }
}
