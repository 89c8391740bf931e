//! Tests that stored and in-memory Merkle trees agree, and that altered proofs are rejected.

use std::{cell::RefCell, collections::BTreeMap};

use ct_merkle::mem_backed_tree::MemoryBackedTree;
use proptest::prelude::*;
use wire::{
    digest::Digest,
    merkle::{
        AuditPath, Frontier, MerkleError, MerkleTree, NodeStore, TreeRoot, audit_path, consistency_path,
        leaf_digest,
    },
};

/// An in-memory node store. `stored` asserts that no node is written twice.
#[derive(Default)]
struct MemoryNodeStore(RefCell<BTreeMap<u64, Digest>>);

impl NodeStore for MemoryNodeStore {
    type Error = MerkleError;

    fn node(&self, number: u64) -> Result<Digest, MerkleError> {
        self.0.borrow().get(&number).copied().ok_or(MerkleError::MissingNode(number))
    }
}

fn leaf(number: u64) -> Vec<u8> {
    format!("leaf {number}").into_bytes()
}

fn stored(size: u64) -> (MemoryNodeStore, Frontier) {
    let nodes = MemoryNodeStore::default();
    let mut frontier = Frontier::default();
    for number in 0..size {
        let write = |number, digest| {
            assert_eq!(nodes.0.borrow_mut().insert(number, digest), None, "a node is written once");
        };
        frontier.push(leaf_digest(&leaf(number)), write).expect("far from the bound");
    }
    (nodes, frontier)
}

fn built(size: u64) -> MerkleTree {
    MerkleTree::new((0..size).map(leaf))
}

#[test]
fn roots_and_paths_equal_those_of_an_independent_implementation() {
    let mut reference = MemoryBackedTree::<blake3::Hasher, Vec<u8>>::new();
    for size in 1..=70_u8 {
        reference.push(leaf(u64::from(size) - 1));
        let tree = built(size.into());
        assert_eq!(tree.root().root.0[..], reference.root().as_bytes()[..], "{size} leaves");
        for position in 0..size {
            let path = tree.path(position.into()).expect("a leaf of the tree");
            let bytes: Vec<u8> = path.siblings.iter().flat_map(|sibling| sibling.0).collect();
            assert_eq!(bytes, reference.prove_inclusion(position.into()).as_bytes(), "{position} of {size}");
        }
        assert_eq!(tree.path(size.into()), None);
    }
}

#[test]
fn a_growing_tree_has_the_root_of_the_tree_that_is_built_at_once() {
    for size in 0..130 {
        let (nodes, frontier) = stored(size);
        assert_eq!(frontier.root(), built(size).root(), "{size} leaves");
        assert_eq!(Frontier::load(size, &nodes), Ok(frontier), "{size} leaves");
    }
}

#[test]
fn every_stored_path_leads_to_the_root_of_every_size() {
    let (nodes, _) = stored(40);
    for size in 1..=40 {
        let root = built(size).root();
        for position in 0..size {
            let path = audit_path(position, size, &nodes).expect("all nodes are there");
            assert_eq!(Some(&path), built(size).path(position).as_ref());
            assert_eq!(root.check_inclusion(&leaf(position), &path), Ok(()));
        }
        assert!(audit_path(size, size, &nodes).is_err());
    }
}

#[test]
fn every_tree_is_provably_a_prefix_of_every_later_one() {
    let (nodes, _) = stored(40);
    for size in 0..=40 {
        for old_size in 0..=size {
            let path = consistency_path(old_size, size, &nodes).expect("all nodes are there");
            let old = built(old_size).root();
            let new = built(size).root();
            assert_eq!(new.check_consistency(&old, &path), Ok(()), "{old_size} to {size}");
            let other = TreeRoot { root: leaf_digest(b"another"), ..old };
            assert!(new.check_consistency(&other, &path).is_err(), "{old_size} to {size}");
        }
        assert!(consistency_path(size + 1, size, &nodes).is_err());
    }
}

#[test]
fn an_oversized_tree_is_rejected_before_any_work() {
    let huge = TreeRoot { size: u64::MAX, root: leaf_digest(b"x") };
    let path = AuditPath { position: u64::MAX - 1, siblings: vec![leaf_digest(b"y"); 64] };
    assert!(huge.check_inclusion(b"x", &path).is_err());
    assert!(Frontier::load(u64::MAX, &MemoryNodeStore::default()).is_err());
    assert!(audit_path(3, u64::MAX, &MemoryNodeStore::default()).is_err());
    assert!(consistency_path(3, u64::MAX, &MemoryNodeStore::default()).is_err());
}

proptest! {
    #![proptest_config(test_scale::property(256))]

    #[test]
    fn a_path_that_was_changed_anywhere_proves_nothing(
        size in 1_u64..70, pick: prop::sample::Index, place: prop::sample::Index, bit in 0_u8..8,
    ) {
        let tree = built(size);
        let position = pick.index(usize::try_from(size).unwrap()) as u64;
        let path = tree.path(position).unwrap();
        prop_assert!(tree.root().check_inclusion(&leaf(position), &path).is_ok());
        prop_assert!(tree.root().check_inclusion(&leaf(position + 1), &path).is_err());
        for other in (0..size).filter(|other| *other != position) {
            let moved = AuditPath { position: other, ..path.clone() };
            prop_assert!(tree.root().check_inclusion(&leaf(position), &moved).is_err());
        }
        let mut longer = path.clone();
        longer.siblings.push(leaf_digest(b"more"));
        prop_assert!(tree.root().check_inclusion(&leaf(position), &longer).is_err());
        if !path.siblings.is_empty() {
            let mut changed = path.clone();
            let at = place.index(changed.siblings.len() * 32);
            changed.siblings[at / 32].0[at % 32] ^= 1 << bit;
            prop_assert!(tree.root().check_inclusion(&leaf(position), &changed).is_err());
        }
    }
}
