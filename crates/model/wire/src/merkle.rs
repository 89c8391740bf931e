//! Implements RFC 6962 Merkle trees over BLAKE3, with inclusion and consistency proofs.
//!
//! A leaf is BLAKE3(0x00 ‖ bytes) and an inner node is BLAKE3(0x01 ‖ left ‖ right). In a tree of n > 1
//! leaves, the size of the left subtree is the largest power of two below n. A bundle of ballots uses a small
//! tree that is built at once. The ledger uses an append-only tree whose nodes are on disk ([`NodeStore`]).
//! This module checks the bounds of a proof, and the `ct-merkle` crate then verifies it.

use std::ops::Range;

use ct_merkle::{
    ConsistencyProof, InclusionProof, RootHash, digest::Output, indices_for_consistency_proof,
    indices_for_inclusion_proof,
};
use serde::{Deserialize, Serialize};

use crate::digest::Digest;

type Blake3 = blake3::Hasher;

pub const LEAVES_MAX: u64 = 1 << 48;

/// The root digest and the size of a tree. Both are needed to identify the tree.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
pub struct TreeRoot {
    /// The number of leaves.
    pub size: u64,
    /// For an empty tree, the BLAKE3 hash of the empty string.
    pub root: Digest,
}

/// An inclusion proof: the audit path of RFC 6962.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct AuditPath {
    /// The zero-based index of the leaf.
    pub position: u64,
    /// The sibling digests, from the leaf up to the root.
    pub siblings: Vec<Digest>,
}

/// Proves that a tree is a prefix of a later one: the consistency proof of RFC 6962.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct ConsistencyPath {
    /// The nodes of the later tree that the proof needs.
    pub nodes: Vec<Digest>,
}

/// Why a proof is invalid or cannot be built.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum MerkleError {
    #[error("leaf {position} is not in a tree of {size} leaves")]
    OutOfRange { position: u64, size: u64 },
    /// The tree has too many leaves, or fewer than the earlier tree.
    #[error("a tree of {size} leaves cannot extend one of {old_size} (a tree has at most 2^48 leaves)")]
    Size { old_size: u64, size: u64 },
    #[error("the path does not lead to the root")]
    Mismatch,
    #[error("node {0} of the tree is missing")]
    MissingNode(u64),
}

impl TreeRoot {
    /// Checks that the tree contains `leaf` at the position given in `path`.
    ///
    /// # Errors
    /// [`MerkleError`] if the proof is invalid.
    pub fn check_inclusion(&self, leaf: &[u8], path: &AuditPath) -> Result<(), MerkleError> {
        let AuditPath { position, siblings } = path;
        if *position >= self.size || self.size > LEAVES_MAX {
            return Err(MerkleError::OutOfRange { position: *position, size: self.size });
        }
        let proof = InclusionProof::<Blake3>::try_from_bytes(concatenated(siblings))
            .map_err(|_| MerkleError::Mismatch)?;
        self.hash().verify_inclusion(&leaf, *position, &proof).map_err(|_| MerkleError::Mismatch)
    }

    /// Checks that `old` is a prefix of this tree.
    ///
    /// # Errors
    /// [`MerkleError`] if the proof is invalid.
    pub fn check_consistency(&self, old: &Self, path: &ConsistencyPath) -> Result<(), MerkleError> {
        check_sizes(old.size, self.size)?;
        if old.size == 0 {
            // The empty tree is a prefix of every tree.
            let is_empty = *old == Self::empty() && path.nodes.is_empty();
            return if is_empty { Ok(()) } else { Err(MerkleError::Mismatch) };
        }
        let proof = ConsistencyProof::<Blake3>::try_from_bytes(concatenated(&path.nodes))
            .map_err(|_| MerkleError::Mismatch)?;
        self.hash().verify_consistency(&old.hash(), &proof).map_err(|_| MerkleError::Mismatch)
    }

    #[must_use]
    pub fn empty() -> Self {
        Self { size: 0, root: Digest(*blake3::hash(&[]).as_bytes()) }
    }

    fn hash(&self) -> RootHash<Blake3> {
        RootHash::new(Output::<Blake3>::from(self.root.0), self.size)
    }
}

fn concatenated(digests: &[Digest]) -> Vec<u8> {
    digests.iter().flat_map(|digest| digest.0).collect()
}

fn check_sizes(old_size: u64, size: u64) -> Result<(), MerkleError> {
    if old_size <= size && size <= LEAVES_MAX { Ok(()) } else { Err(MerkleError::Size { old_size, size }) }
}

/// A tree that is built at once and held in memory.
pub struct MerkleTree {
    /// The digests of the leaves, then each level above them. A last node without a sibling moves up unchanged.
    levels: Vec<Vec<Digest>>,
}

impl MerkleTree {
    /// Builds the tree, hashing each node once.
    #[must_use]
    pub fn new(leaves: impl IntoIterator<Item = impl AsRef<[u8]>>) -> Self {
        let mut levels: Vec<Vec<Digest>> =
            vec![leaves.into_iter().map(|leaf| leaf_digest(leaf.as_ref())).collect()];
        while let Some(level) = levels.last().filter(|level| level.len() > 1) {
            let (pairs, unpaired) = level.as_chunks();
            let parents = pairs.iter().map(|[left, right]| node_digest(left, right));
            levels.push(parents.chain(unpaired.iter().copied()).collect());
        }
        Self { levels }
    }

    #[must_use]
    pub fn root(&self) -> TreeRoot {
        let root = self.levels.last().and_then(|top| top.first());
        root.map_or_else(TreeRoot::empty, |&root| TreeRoot { size: self.levels[0].len() as u64, root })
    }

    /// Returns the audit path of a leaf, or `None` if `position` is out of range.
    #[must_use]
    pub fn path(&self, position: u64) -> Option<AuditPath> {
        let leaf = usize::try_from(position).ok().filter(|leaf| *leaf < self.levels[0].len())?;
        let mut siblings = Vec::with_capacity(self.levels.len() - 1);
        for (height, level) in self.levels.iter().enumerate() {
            siblings.extend(level.get((leaf >> height) ^ 1));
        }
        Some(AuditPath { position, siblings })
    }
}

/// External storage for the nodes of an append-only tree. The ledger stores them on disk.
///
/// Nodes are numbered in order: leaf k is node 2 k, and an inner node's number is midway between the numbers
/// of its first and last leaf. A node is written once, when its subtree is full, and never changes.
pub trait NodeStore {
    type Error: From<MerkleError>;

    /// Reads a node.
    ///
    /// # Errors
    /// [`MerkleError::MissingNode`] if the node was never written, or an error of the storage.
    fn node(&self, number: u64) -> Result<Digest, Self::Error>;
}

#[must_use]
pub fn leaf_digest(leaf: &[u8]) -> Digest {
    let mut hasher = Blake3::new();
    hasher.update(&[0]);
    hasher.update(leaf);
    Digest(*hasher.finalize().as_bytes())
}

#[must_use]
pub fn node_digest(left: &Digest, right: &Digest) -> Digest {
    let mut node = [1; 65];
    node[1..33].copy_from_slice(&left.0);
    node[33..].copy_from_slice(&right.0);
    Digest(*blake3::hash(&node).as_bytes())
}

/// The right edge of an append-only tree: the roots of its full subtrees, one for each set bit of its size.
///
/// These digests, at most 48, are enough to append leaves and to compute the root.
#[derive(Debug, Clone, PartialEq, Eq, Default)]
pub struct Frontier {
    size: u64,
    /// The roots of the full subtrees, the largest (leftmost) first.
    peaks: Vec<Digest>,
}

impl Frontier {
    /// Loads the frontier of the first `size` leaves from `store`.
    ///
    /// # Errors
    /// If a node cannot be read or `size` exceeds [`LEAVES_MAX`].
    pub fn load<S: NodeStore>(size: u64, store: &S) -> Result<Self, S::Error> {
        check_sizes(0, size)?;
        let mut peaks = Vec::new();
        let mut first = 0;
        for bit in (0..u64::BITS).rev().filter(|bit| size >> bit & 1 == 1) {
            // The subtree's root is the middle of the node numbers 2 first ..= 2 (first + 2^bit - 1).
            peaks.push(store.node(2 * first + (1 << bit) - 1)?);
            first += 1 << bit;
        }
        Ok(Self { size, peaks })
    }

    /// Returns the number of leaves.
    #[must_use]
    pub fn size(&self) -> u64 {
        self.size
    }

    /// Appends a leaf digest, and calls `write` with the number and digest of each node that this completes.
    ///
    /// # Errors
    /// [`MerkleError::Size`] if the tree already has [`LEAVES_MAX`] leaves. The frontier is then unchanged.
    pub fn push(&mut self, leaf: Digest, mut write: impl FnMut(u64, Digest)) -> Result<(), MerkleError> {
        check_sizes(self.size, self.size + 1)?;
        let mut number = 2 * self.size;
        let mut digest = leaf;
        write(number, digest);
        // Each trailing one bit of the size is a full subtree to merge with.
        for level in 0..self.size.trailing_ones() {
            let Some(left) = self.peaks.pop() else { break };
            digest = node_digest(&left, &digest);
            number -= 1 << level;
            write(number, digest);
        }
        self.peaks.push(digest);
        self.size += 1;
        Ok(())
    }

    #[must_use]
    pub fn root(&self) -> TreeRoot {
        let mut peaks = self.peaks.iter().rev();
        let Some(last) = peaks.next() else { return TreeRoot::empty() };
        let root = peaks.fold(*last, |right, left| node_digest(left, &right));
        TreeRoot { size: self.size, root }
    }
}

/// Returns the audit path of a leaf within the first `size` leaves of a stored tree.
///
/// # Errors
/// If a node cannot be read or `position` is out of range.
pub fn audit_path<S: NodeStore>(position: u64, size: u64, store: &S) -> Result<AuditPath, S::Error> {
    if position >= size || size > LEAVES_MAX {
        return Err(MerkleError::OutOfRange { position, size }.into());
    }
    let numbers = indices_for_inclusion_proof(size, position);
    let siblings: Result<_, _> = numbers.into_iter().map(|number| subtree(number, size, store)).collect();
    Ok(AuditPath { position, siblings: siblings? })
}

/// Returns the proof that the first `old_size` leaves of a stored tree are a prefix of its first `size`
/// leaves.
///
/// # Errors
/// If a node cannot be read or a size is out of range.
pub fn consistency_path<S: NodeStore>(
    old_size: u64,
    size: u64,
    store: &S,
) -> Result<ConsistencyPath, S::Error> {
    check_sizes(old_size, size)?;
    if old_size == 0 {
        return Ok(ConsistencyPath { nodes: Vec::new() });
    }
    let numbers = indices_for_consistency_proof(old_size, size - old_size);
    let nodes: Result<_, _> = numbers.into_iter().map(|number| subtree(number, size, store)).collect();
    Ok(ConsistencyPath { nodes: nodes? })
}

/// Returns the digest of node `number` in the tree of the first `size` leaves.
fn subtree<S: NodeStore>(number: u64, size: u64, store: &S) -> Result<Digest, S::Error> {
    let half = 1_u64 << number.trailing_ones();
    // The node covers `half` leaves from `first`, unless the tree ends earlier.
    let first = (number + 1 - half) / 2;
    subtree_root(first..first.saturating_add(half).min(size), store)
}

/// Returns the root of the leaves below one node of a stored tree. A full subtree is read directly. One that
/// is cut short by the tree's right edge is combined from full subtrees.
///
/// # Errors
/// If a node cannot be read or the range is empty.
pub fn subtree_root<S: NodeStore>(leaves: Range<u64>, store: &S) -> Result<Digest, S::Error> {
    let mut start = leaves.start;
    let count = leaves.end.saturating_sub(leaves.start);
    let mut peaks = Vec::new();
    for bit in (0..u64::BITS).rev().filter(|bit| count >> bit & 1 == 1) {
        peaks.push(store.node(2 * start + (1 << bit) - 1)?);
        start += 1 << bit;
    }
    let mut peaks = peaks.into_iter().rev();
    let last = peaks.next().ok_or(MerkleError::MissingNode(2 * start))?;
    Ok(peaks.fold(last, |right, left| node_digest(&left, &right)))
}
