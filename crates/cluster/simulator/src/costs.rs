//! Estimates by Monte Carlo simulation what a policy costs and how many wrong values it accepts.
//!
//! The model uses the vote's own quarantine rules but no network or signatures, so a million tasks take a
//! second. The colluders tell the same lie and know which workers share their task. A task takes a worker one
//! second, and an honest audit always detects a lie.

use std::collections::BTreeSet;

use job::policy::MAX_REPLICAS_DEFAULT;
use record::state::standings::{EngineEvidence, Standings};
use wire::domain::Engine;

use crate::{
    rng::{RngStream, SimRng},
    values::node_id,
};

/// The cost of an audit, as a share of one computation.
const AUDIT_COST: f64 = 0.02;
/// The number of answers that a colluder gives before it lies, with `Lying::OnceTrusted`.
const TRUSTED_AFTER: u32 = 1000;

/// How a policy replicates a task.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Replication {
    /// 2 f + 1 workers compute, and f + 1 must agree.
    Replicated(usize),
    /// One worker computes and others audit, with f = 1.
    Audited,
}

/// When the colluders lie.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Lying {
    Always,
    /// On one task in a hundred.
    Rarely,
    /// After a thousand answers.
    OnceTrusted,
    /// If they are more than half of the workers that compute the task.
    WithMajority,
}

impl Lying {
    pub const ALL: [Self; 4] = [Self::Always, Self::Rarely, Self::OnceTrusted, Self::WithMajority];

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Always => "always",
            Self::Rarely => "rarely",
            Self::OnceTrusted => "once trusted",
            Self::WithMajority => "with a majority",
        }
    }
}

/// One policy against one lying strategy.
#[derive(Debug, Clone, Copy)]
pub struct Experiment {
    pub workers: u32,
    /// How many of the workers collude.
    pub faulty: u32,
    pub tasks: u32,
    pub replication: Replication,
    pub lying: Lying,
    pub seed: u64,
}

/// The result of an experiment.
#[derive(Debug, Clone, Copy, Default)]
pub struct Costs {
    pub accepted: u32,
    /// Accepted lies.
    pub wrong: u32,
    pub undecided: u32,
    /// The total work, in units of one task computation.
    work: f64,
    /// Quarantines of colluders.
    pub quarantines: u32,
    pub honest_quarantines: u32,
}

impl Costs {
    /// The computations per accepted task, beyond the first.
    #[must_use]
    pub fn overhead(&self) -> f64 {
        self.work / f64::from(self.accepted.max(1)) - 1.0
    }

    /// The share of lies among the accepted values.
    #[must_use]
    pub fn error(&self) -> f64 {
        f64::from(self.wrong) / f64::from(self.accepted.max(1))
    }
}

struct CostModel {
    experiment: Experiment,
    rng: SimRng,
    standings: Standings,
    /// How many answers each worker gave.
    answers: Vec<u32>,
    /// The workers outside quarantine.
    active: Vec<u32>,
    /// The quarantined workers, ordered by the end of their quarantine.
    quarantined: BTreeSet<(u64, u32)>,
    now_ms: u64,
    costs: Costs,
}

impl Experiment {
    #[must_use]
    pub fn run(self) -> Costs {
        let mut model = CostModel {
            experiment: self,
            rng: SimRng::new(self.seed, RngStream::Scenario),
            standings: Standings::default(),
            answers: vec![0; self.workers as usize],
            active: (0..self.workers).collect(),
            quarantined: BTreeSet::new(),
            now_ms: 0,
            costs: Costs::default(),
        };
        for task in 0..self.tasks {
            model.advance(u64::from(task) * 1000 / u64::from(self.workers.max(1)));
            let is_wrong = match self.replication {
                Replication::Replicated(tolerate) => model.vote(tolerate),
                Replication::Audited => model.compute_and_audit(),
            };
            model.costs.accepted += u32::from(is_wrong.is_some());
            model.costs.wrong += u32::from(is_wrong == Some(true));
        }
        Costs { undecided: self.tasks - model.costs.accepted, ..model.costs }
    }
}

impl CostModel {
    fn advance(&mut self, now_ms: u64) {
        self.now_ms = now_ms;
        while let Some(&(until_ms, worker)) = self.quarantined.first()
            && until_ms <= now_ms
        {
            self.quarantined.pop_first();
            self.standings.readmit(node_id(worker), Engine::Cpu);
            self.active.push(worker);
        }
    }

    fn is_faulty(&self, worker: u32) -> bool {
        worker < self.experiment.faulty
    }

    /// Draws a worker that was not asked yet, and adds it to `asked`.
    fn draw(&mut self, asked: &mut Vec<u32>, work: f64) -> Option<u32> {
        self.active.iter().find(|worker| !asked.contains(worker))?;
        let drawn =
            std::iter::from_fn(|| self.rng.pick(&self.active)).find(|worker| !asked.contains(worker))?;
        asked.push(drawn);
        self.costs.work += work;
        Some(drawn)
    }

    /// Decides whether the colluders among these workers lie.
    fn lie(&mut self, workers: &[u32]) -> bool {
        let mut faulty = workers.iter().filter(|worker| **worker < self.experiment.faulty);
        match self.experiment.lying {
            Lying::Always => true,
            Lying::Rarely => self.rng.happens(10_000),
            Lying::OnceTrusted => faulty.all(|worker| self.answers[*worker as usize] >= TRUSTED_AFTER),
            Lying::WithMajority => 2 * faulty.count() > workers.len(),
        }
    }

    fn note(&mut self, worker: u32, has_won: bool) {
        let id = node_id(worker);
        self.answers[worker as usize] += 1;
        self.standings.record_evidence(
            id,
            Engine::Cpu,
            if has_won { EngineEvidence::Right } else { EngineEvidence::Wrong },
        );
        if !has_won
            && let Some(reason) =
                self.standings.get(&id).and_then(|standing| standing.engine(Engine::Cpu).fault())
        {
            self.quarantined
                .insert((self.standings.quarantine(id, Engine::Cpu, reason, self.now_ms), worker));
            self.active.retain(|other| *other != worker);
            if self.is_faulty(worker) {
                self.costs.quarantines += 1;
            } else {
                self.costs.honest_quarantines += 1;
            }
        }
    }

    /// Decides a task by majority. Returns whether a lie won, or `None` if too few workers are left.
    fn vote(&mut self, tolerate: usize) -> Option<bool> {
        let mut voters = Vec::new();
        for _ in 0..=2 * tolerate {
            self.draw(&mut voters, 1.0)?;
        }
        let they_lie = self.lie(&voters);
        let is_wrong = they_lie && voters.iter().filter(|voter| self.is_faulty(**voter)).count() > tolerate;
        for voter in voters {
            self.note(voter, (they_lie && self.is_faulty(voter)) == is_wrong);
        }
        Some(is_wrong)
    }

    /// Has workers compute until an outcome passes its audits. Returns whether that outcome is a lie, or
    /// `None` if no outcome passes.
    fn compute_and_audit(&mut self) -> Option<bool> {
        let mut provers = Vec::new();
        for _ in 0..MAX_REPLICAS_DEFAULT {
            let prover = self.draw(&mut provers, 1.0)?;
            let is_lie = self.is_faulty(prover) && self.lie(&[prover]);
            let mut asked = vec![prover];
            let mut passes = 0;
            let mut rejections = 0;
            // One pass accepts the outcome. Rejecting it takes a quorum of two auditors.
            while passes == rejections || (passes, rejections) == (0, 1) {
                let auditor = self.draw(&mut asked, AUDIT_COST)?;
                if !is_lie || self.is_faulty(auditor) {
                    passes += 1;
                } else {
                    rejections += 1;
                }
            }
            self.note(prover, passes > rejections);
            if passes > rejections {
                return Some(is_lie);
            }
        }
        None
    }
}
