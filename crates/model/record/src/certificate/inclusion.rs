//! Builds and verifies a Merkle multiproof, which shows that a ledger includes many entries with barely more
//! digests than one entry needs.
//!
//! The audit paths of neighbouring entries are almost identical, so a certificate does not repeat them. It
//! lists, in leaf order, the digest of each maximal subtree that has no entry of the job. These digests and
//! the entries cover the whole tree, so one pass from left to right recomputes the root.

use std::ops::Range;

use wire::{
    digest::Digest,
    merkle::{LEAVES_MAX, TreeRoot, leaf_digest, node_digest},
};

/// The state of a left-to-right pass over a tree's leaves.
#[derive(Debug)]
pub(super) struct Multiproof {
    tree: TreeRoot,
    /// The number of leaves covered so far.
    done: u64,
    /// The leaf count and root of each maximal subtree covered so far, from left to right.
    peaks: Vec<(u64, Digest)>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum MultiproofError {
    /// An entry does not follow the previous one, or lies beyond the end of the tree.
    Position,
    /// The number of digests between two entries is wrong.
    Digests { given: usize, needed: usize },
    /// The computed root differs from the tree's.
    Root,
}

impl Multiproof {
    pub(super) fn new(tree: TreeRoot) -> Self {
        Self { tree, done: 0, peaks: Vec::new() }
    }

    /// Starts a pass over a tree whose final size is not known yet.
    pub(super) fn growing() -> Self {
        Self::new(TreeRoot { size: LEAVES_MAX, root: Digest([0; 32]) })
    }

    /// Sets the final tree of a pass that was started with `growing`.
    pub(super) fn with_tree(self, tree: TreeRoot) -> Result<Self, MultiproofError> {
        if self.done > tree.size { Err(MultiproofError::Position) } else { Ok(Self { tree, ..self }) }
    }

    /// Returns the leaf ranges of the subtrees between the previous entry and the one at `position`.
    pub(super) fn before(&self, position: u64) -> Result<Vec<Range<u64>>, MultiproofError> {
        if position < self.done || position >= self.tree.size || self.tree.size > LEAVES_MAX {
            return Err(MultiproofError::Position);
        }
        Ok(self.subtrees(position))
    }

    /// Returns the leaf ranges of the subtrees after the last entry.
    pub(super) fn rest(&self) -> Vec<Range<u64>> {
        self.subtrees(self.tree.size)
    }

    /// Consumes the digests before an entry, and then the entry.
    pub(super) fn entry(
        &mut self,
        between: &[Digest],
        position: u64,
        leaf: &[u8],
    ) -> Result<(), MultiproofError> {
        let subtrees = self.before(position)?;
        self.skip(between, subtrees)?;
        self.push(1, leaf_digest(leaf));
        Ok(())
    }

    /// Consumes the remaining digests and checks the root.
    pub(super) fn finish(&mut self, rest: &[Digest]) -> Result<(), MultiproofError> {
        self.skip(rest, self.rest())?;
        let mut peaks = self.peaks.iter().rev().map(|(_, digest)| *digest);
        let last = peaks.next().ok_or(MultiproofError::Root)?;
        let root = peaks.fold(last, |right, left| node_digest(&left, &right));
        if root == self.tree.root { Ok(()) } else { Err(MultiproofError::Root) }
    }

    /// Consumes one digest for each subtree.
    fn skip(&mut self, digests: &[Digest], subtrees: Vec<Range<u64>>) -> Result<(), MultiproofError> {
        if subtrees.len() != digests.len() {
            return Err(MultiproofError::Digests { given: digests.len(), needed: subtrees.len() });
        }
        for (leaves, digest) in subtrees.into_iter().zip(digests) {
            self.push(leaves.end - leaves.start, *digest);
        }
        Ok(())
    }

    /// Covers the leaves up to `end` with maximal subtrees. Each is as large as the alignment of its start
    /// and the remaining leaves allow.
    fn subtrees(&self, end: u64) -> Vec<Range<u64>> {
        let mut found = Vec::new();
        let mut start = self.done;
        while start < end {
            let aligned = if start == 0 { LEAVES_MAX } else { 1 << start.trailing_zeros() };
            let left = end - start;
            // A subtree may be incomplete only at the right edge of the tree.
            let leaves =
                if end == self.tree.size { aligned.min(left) } else { aligned.min(1 << left.ilog2()) };
            found.push(start..start + leaves);
            start += leaves;
        }
        found
    }

    fn push(&mut self, leaves: u64, digest: Digest) {
        self.done += leaves;
        let mut leaves = leaves;
        let mut digest = digest;
        while let Some((before, left)) = self.peaks.last().copied().filter(|(before, _)| *before == leaves) {
            self.peaks.pop();
            digest = node_digest(&left, &digest);
            leaves += before;
        }
        self.peaks.push((leaves, digest));
    }
}

#[cfg(test)]
mod tests {
    use std::{cell::RefCell, collections::BTreeMap};

    use proptest::prelude::*;

    use super::*;
    use wire::merkle::{Frontier, MerkleError, NodeStore, subtree_root};

    #[derive(Default)]
    struct TestTreeNodes(RefCell<BTreeMap<u64, Digest>>);

    impl NodeStore for TestTreeNodes {
        type Error = MerkleError;

        fn node(&self, number: u64) -> Result<Digest, MerkleError> {
            self.0.borrow().get(&number).copied().ok_or(MerkleError::MissingNode(number))
        }
    }

    impl TestTreeNodes {
        fn roots(&self, subtrees: Vec<Range<u64>>) -> Vec<Digest> {
            let root = |leaves| subtree_root(leaves, self).expect("within the tree");
            subtrees.into_iter().map(root).collect()
        }
    }

    fn leaf(number: u64) -> Vec<u8> {
        number.to_be_bytes().to_vec()
    }

    fn tree(size: u64) -> (TestTreeNodes, TreeRoot) {
        let nodes = TestTreeNodes::default();
        let mut frontier = Frontier::default();
        for number in 0..size {
            let write = |number, digest| {
                nodes.0.borrow_mut().insert(number, digest);
            };
            frontier.push(leaf_digest(&leaf(number)), write).expect("far from the bound");
        }
        (nodes, frontier.root())
    }

    /// Computes the root with the recursion in `docs/internals/certificate.md`, as a reference.
    fn root_of(
        start: u64,
        end: u64,
        entries: &[u64],
        digests: &mut impl Iterator<Item = Digest>,
    ) -> Option<Digest> {
        if !entries.iter().any(|position| (start..end).contains(position)) {
            return digests.next();
        }
        if end - start == 1 {
            return Some(leaf_digest(&leaf(start)));
        }
        let mut half = 1;
        while half * 2 < end - start {
            half *= 2;
        }
        let left = root_of(start, start + half, entries, digests)?;
        Some(node_digest(&left, &root_of(start + half, end, entries, digests)?))
    }

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn the_proof_yields_the_root_and_matches_the_recursive_definition(
            size in 1_u64..200, picks in prop::collection::btree_set(0_u64..200, 1..40),
        ) {
            let entries: Vec<u64> = picks.into_iter().map(|pick| pick % size).collect();
            let entries: Vec<u64> = std::collections::BTreeSet::from_iter(entries).into_iter().collect();
            let (nodes, root) = tree(size);
            let mut walk = Multiproof::new(root);
            let mut all = Vec::new();
            for position in &entries {
                let between = nodes.roots(walk.before(*position).expect("within the tree"));
                prop_assert_eq!(walk.entry(&between, *position, &leaf(*position)), Ok(()));
                all.extend(between);
            }
            let rest = nodes.roots(walk.rest());
            prop_assert_eq!(walk.finish(&rest), Ok(()));
            all.extend(rest);
            let mut digests = all.into_iter();
            prop_assert_eq!(root_of(0, size, &entries, &mut digests), Some(root.root));
            prop_assert_eq!(digests.next(), None);
        }
    }

    #[test]
    fn neighbours_need_no_more_digests_than_one_leaf() {
        let (nodes, root) = tree(1000);
        let mut proof = Multiproof::new(root);
        let mut digests = 0;
        for position in 300..700 {
            let between = nodes.roots(proof.before(position).expect("within the tree"));
            proof.entry(&between, position, &leaf(position)).expect("a valid entry");
            digests += between.len();
        }
        assert!(digests + proof.rest().len() <= 2 * 10);
    }

    #[test]
    fn an_entry_of_another_tree_or_out_of_order_is_refused() {
        let (nodes, root) = tree(10);
        let mut proof = Multiproof::new(root);
        assert_eq!(proof.before(10), Err(MultiproofError::Position));
        let between = nodes.roots(proof.before(5).expect("within the tree"));
        proof.entry(&between, 5, &leaf(5)).expect("a valid entry");
        assert_eq!(proof.before(5), Err(MultiproofError::Position));
    }
}
