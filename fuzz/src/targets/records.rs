//! Fuzzes the values that are hashed, signed or stored: tasks, outcomes, ballots, Merkle paths, ledger
//! entries, heads, and changes of the cluster's key.

use std::sync::LazyLock;

use job::{
    JobSpec,
    outcome::Outcome,
    plan::{Plan, ResultAssembler},
    series::SeriesDigits,
    task::Task,
};
use record::ledger::Entry;
use wire::{
    ballot::SignedBallot,
    head::SignedHead,
    key_change::KeyChain,
    merkle::{AuditPath, ConsistencyPath, MerkleTree, TreeRoot},
};

use super::{
    FuzzResult, FuzzTarget, MemoryBound, ROUND_TRIP, classify, decode_side_by_side, encoded, message, seeds,
};
use crate::INPUT_BYTES_MAX;

pub(super) const TASKS: FuzzTarget = FuzzTarget {
    name: "tasks",
    read: task,
    seeds: || encoded(&seeds::records::tasks()),
    memory: ROUND_TRIP.and(MemoryBound::EXPRESSION),
};
pub(super) const OUTCOMES: FuzzTarget = FuzzTarget {
    name: "outcomes",
    read: outcome,
    seeds: || encoded(&seeds::records::outcomes()),
    memory: ROUND_TRIP.and(MemoryBound::TEXT),
};
pub(super) const BALLOTS: FuzzTarget = FuzzTarget {
    name: "ballots",
    read: ballot,
    seeds: || encoded(&seeds::records::ballots()),
    memory: ROUND_TRIP,
};
pub(super) const TREE_PATHS: FuzzTarget =
    FuzzTarget { name: "tree_paths", read: tree_path, seeds: path_seeds, memory: ROUND_TRIP };
pub(super) const LEDGER_ENTRIES: FuzzTarget = FuzzTarget {
    name: "ledger_entries",
    read: ledger_entry,
    seeds: || encoded(&seeds::records::entries()),
    memory: ROUND_TRIP,
};
pub(super) const LEDGER_HEADS: FuzzTarget = FuzzTarget {
    name: "ledger_heads",
    read: ledger_head,
    seeds: || encoded(&[seeds::records::head(&MerkleTree::new([vec![1], vec![2]]))]),
    memory: ROUND_TRIP,
};
pub(super) const KEY_CHAINS: FuzzTarget = FuzzTarget {
    name: "key_chains",
    read: key_chain,
    seeds: || encoded(&[seeds::records::key_changes()]),
    memory: ROUND_TRIP,
};

/// Decodes a task and calls the methods that a worker uses before computing it.
fn task(bytes: &[u8]) -> FuzzResult {
    drop(decode_side_by_side::<Task>("task", bytes));
    let result = Task::from_bytes(bytes);
    if let Ok(task) = &result {
        assert_eq!(task.to_bytes(), bytes, "a task has one encoding");
        assert!(!task.formulas().is_empty() && !task.engines().is_empty());
        assert!(task.outcome_bytes_max() > 0);
        let _ = task.weight();
        if let Task::HexTerms(terms) = task
            && let Err(fault) = terms.check()
        {
            assert!(!fault.to_string().is_empty());
        }
        if let Task::Series(SeriesDigits { formulas, decimals }) = task {
            for fault in formulas.iter().filter_map(|formula| formula.check(*decimals).err()) {
                assert!(!fault.to_string().is_empty());
            }
        }
    }
    classify(&result)
}

/// The plans of the seed jobs.
static PLANS: LazyLock<Vec<Plan>> = LazyLock::new(|| {
    let plan = |text: &&str| Plan::new(&JobSpec::parse(text).ok()?, Some(seeds::texts::LINES.into())).ok();
    seeds::texts::JOBS.iter().filter_map(plan).collect()
});
/// Outcomes to compare the input with.
static SEEDS: LazyLock<Vec<Outcome>> = LazyLock::new(seeds::records::outcomes);

/// Decodes an outcome and feeds it to every plan, because a majority may accept an outcome that does not fit
/// its task.
fn outcome(bytes: &[u8]) -> FuzzResult {
    drop(decode_side_by_side::<Outcome>("outcome", bytes));
    let result = Outcome::from_bytes(bytes, INPUT_BYTES_MAX);
    if let Ok(outcome) = &result {
        assert_eq!(outcome.to_bytes(), bytes, "an outcome has one encoding");
        for plan in PLANS.iter() {
            let mut assembler = ResultAssembler::new(plan);
            let mut text = Vec::new();
            for index in 0..plan.tasks().min(3) {
                assert!(assembler.push(Some(outcome), &mut text).is_ok(), "writing to a Vec cannot fail");
                for other in SEEDS.iter() {
                    let _ = plan.describe_dispute(index, [outcome, other]);
                }
            }
        }
    }
    classify(&result)
}

fn ballot(bytes: &[u8]) -> FuzzResult {
    let result = message::<SignedBallot>("ballot", bytes);
    if let Ok(signed) = &result {
        let authentic = signed.is_authentic();
        assert!(!authentic || signed.signed_digest().is_some(), "an authentic ballot has no signed digest");
        // Only the seeds are signed, so a mutated ballot must never be authentic.
        let is_seed = || seeds::records::ballots().iter().any(|seed| seed.ballot == signed.ballot);
        assert!(!authentic || is_seed(), "a forged ballot passes: {signed:?}");
    }
    classify(&result)
}

/// An old and a new root, an inclusion path, a consistency path and some leaves.
type Paths = (TreeRoot, TreeRoot, AuditPath, ConsistencyPath, Vec<Vec<u8>>);

fn path_seeds() -> Vec<Vec<u8>> {
    let leaves: Vec<Vec<u8>> = (0..13).map(|number| vec![number; 3]).collect();
    let old = MerkleTree::new(leaves[..5].to_vec());
    let new = MerkleTree::new(leaves.clone());
    let paths = (0..13).filter_map(|position| {
        let path = new.path(position)?;
        let leaf = leaves.get(usize::try_from(position).ok()?)?.clone();
        Some((old.root(), new.root(), path, ConsistencyPath { nodes: Vec::new() }, vec![leaf]))
    });
    encoded(&paths.collect::<Vec<Paths>>())
}

/// Runs the inclusion and consistency checks on arbitrary roots, paths and leaves.
fn tree_path(bytes: &[u8]) -> FuzzResult {
    let result = message::<Paths>("path", bytes);
    if let Ok((old, new, path, consistency, leaves)) = &result {
        for leaf in leaves.iter().take(3) {
            for root in [old, new] {
                if let Err(error) = root.check_inclusion(leaf, path) {
                    assert!(!error.to_string().is_empty());
                }
            }
        }
        for nodes in [&consistency.nodes, &path.siblings] {
            let path = ConsistencyPath { nodes: nodes.clone() };
            if let Err(error) = new.check_consistency(old, &path) {
                assert!(!error.to_string().is_empty());
            }
        }
    }
    classify(&result)
}

fn ledger_entry(bytes: &[u8]) -> FuzzResult {
    drop(decode_side_by_side::<Entry>("ledger entry", bytes));
    let result = Entry::from_bytes(bytes);
    if let Ok(entry) = &result {
        assert_eq!(entry.to_bytes(), bytes, "an entry has one encoding");
        let _ = entry.record.job();
    }
    classify(&result)
}

fn key_chain(bytes: &[u8]) -> FuzzResult {
    let result = message::<KeyChain>("list of key changes", bytes);
    for change in result.iter().flat_map(KeyChain::changes) {
        assert!(seeds::records::key_changes().contains(change), "a forged change passes: {change:?}");
    }
    classify(&result)
}

fn ledger_head(bytes: &[u8]) -> FuzzResult {
    let result = message::<SignedHead>("ledger head", bytes);
    if let Ok(signed) = &result {
        let is_seed = || seeds::records::head(&MerkleTree::new([vec![1], vec![2]])).head == signed.head;
        assert!(!signed.is_authentic() || is_seed(), "a forged head passes: {signed:?}");
    }
    classify(&result)
}
