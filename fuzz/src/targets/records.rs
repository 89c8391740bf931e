//! Fuzzes the values that are hashed, signed or stored: tasks, outcomes, ballots, Merkle paths, ledger
//! entries and heads.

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
    merkle::{AuditPath, ConsistencyPath, MerkleTree, TreeRoot},
};

use super::{MemoryBound, Reading, TWICE, Target, encoded, message, reading, seeds};
use crate::INPUT_BYTES_MAX;

pub(super) const TASKS: Target = Target {
    name: "tasks",
    read: task,
    seeds: || encoded(&seeds::decided::tasks()),
    memory: TWICE.and(MemoryBound::EXPRESSION),
};
pub(super) const OUTCOMES: Target = Target {
    name: "outcomes",
    read: outcome,
    seeds: || encoded(&seeds::decided::outcomes()),
    memory: TWICE.and(MemoryBound::TEXT),
};
pub(super) const BALLOTS: Target =
    Target { name: "ballots", read: ballot, seeds: || encoded(&seeds::decided::ballots()), memory: TWICE };
pub(super) const TREE_PATHS: Target =
    Target { name: "tree_paths", read: tree_path, seeds: path_seeds, memory: TWICE };
pub(super) const LEDGER_ENTRIES: Target = Target {
    name: "ledger_entries",
    read: ledger_entry,
    seeds: || encoded(&seeds::decided::entries()),
    memory: TWICE,
};
pub(super) const LEDGER_HEADS: Target = Target {
    name: "ledger_heads",
    read: ledger_head,
    seeds: || encoded(&[seeds::decided::head(&MerkleTree::new([vec![1], vec![2]]))]),
    memory: TWICE,
};

/// Decodes a task and calls the methods that a worker uses before computing it.
fn task(bytes: &[u8]) -> Reading {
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
    reading(&result)
}

/// The plans of the seed jobs.
static PLANS: LazyLock<Vec<Plan>> = LazyLock::new(|| {
    let plan = |text: &&str| Plan::new(&JobSpec::parse(text).ok()?, Some(seeds::texts::LINES.into())).ok();
    seeds::texts::JOBS.iter().filter_map(plan).collect()
});
/// Outcomes to compare the input with.
static SEEDS: LazyLock<Vec<Outcome>> = LazyLock::new(seeds::decided::outcomes);

/// Also feeds the outcome to every plan, because a majority may accept an outcome that does not fit its task.
fn outcome(bytes: &[u8]) -> Reading {
    let result = Outcome::from_bytes(bytes, INPUT_BYTES_MAX);
    if let Ok(outcome) = &result {
        assert_eq!(outcome.to_bytes(), bytes, "an outcome has one encoding");
        for plan in PLANS.iter() {
            let mut assembler = ResultAssembler::new(plan);
            let mut text = Vec::new();
            for index in 0..plan.tasks().min(3) {
                assert!(assembler.push(Some(outcome), &mut text).is_ok(), "writing to a Vec cannot fail");
                for other in SEEDS.iter() {
                    let _ = plan.describe_parting(index, [outcome, other]);
                }
            }
        }
    }
    reading(&result)
}

fn ballot(bytes: &[u8]) -> Reading {
    let result = message::<SignedBallot>("ballot", bytes);
    if let Ok(signed) = &result {
        let authentic = signed.is_authentic();
        assert!(!authentic || signed.signed_digest().is_some(), "an authentic ballot has no signed digest");
        // Only the seeds are signed, so a mutated ballot must never be authentic.
        let is_seed = || seeds::decided::ballots().iter().any(|seed| seed.ballot == signed.ballot);
        assert!(!authentic || is_seed(), "a forged ballot passes: {signed:?}");
    }
    reading(&result)
}

/// An old and a new root, an inclusion path, a consistency path and some leaves.
type Paths = (TreeRoot, TreeRoot, AuditPath, ConsistencyPath, Vec<Vec<u8>>);

fn path_seeds() -> Vec<Vec<u8>> {
    let leaves: Vec<Vec<u8>> = (0..13).map(|number| vec![number; 3]).collect();
    let (old, new) = (MerkleTree::new(leaves[..5].to_vec()), MerkleTree::new(leaves.clone()));
    let paths = (0..13).filter_map(|position| {
        let path = new.path(position)?;
        let leaf = leaves.get(usize::try_from(position).ok()?)?.clone();
        Some((old.root(), new.root(), path, ConsistencyPath { nodes: Vec::new() }, vec![leaf]))
    });
    encoded(&paths.collect::<Vec<Paths>>())
}

/// Runs the inclusion and consistency checks on arbitrary roots, paths and leaves.
fn tree_path(bytes: &[u8]) -> Reading {
    let result = message::<Paths>("path", bytes);
    if let Ok((old, new, path, continuation, leaves)) = &result {
        for leaf in leaves.iter().take(3) {
            for root in [old, new] {
                if let Err(error) = root.check_inclusion(leaf, path) {
                    assert!(!error.to_string().is_empty());
                }
            }
        }
        for nodes in [&continuation.nodes, &path.siblings] {
            let path = ConsistencyPath { nodes: nodes.clone() };
            if let Err(error) = new.check_consistency(old, &path) {
                assert!(!error.to_string().is_empty());
            }
        }
    }
    reading(&result)
}

fn ledger_entry(bytes: &[u8]) -> Reading {
    let result = Entry::from_bytes(bytes);
    if let Ok(entry) = &result {
        assert_eq!(entry.to_bytes(), bytes, "an entry has one encoding");
        let _ = entry.record.job();
    }
    reading(&result)
}

fn ledger_head(bytes: &[u8]) -> Reading {
    let result = message::<SignedHead>("ledger head", bytes);
    if let Ok(signed) = &result {
        let is_seed = || seeds::decided::head(&MerkleTree::new([vec![1], vec![2]])).head == signed.head;
        assert!(!signed.is_authentic() || is_seed(), "a forged head passes: {signed:?}");
    }
    reading(&result)
}
