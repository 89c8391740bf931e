//! Grows the plan of a wrong claim by the stages of a search, and puts what they find into its verdict.
//!
//! The search keeps no state between stages. Each question replays it from the outcomes of the first task on.

use std::{ops::Range, sync::Arc};

use wire::conclusion::Conclusion;

use super::{
    Claim, ClaimFinding, ClaimMethod, ClaimVerdict, NumberVerdict, SearchStage,
    assembler::{Judge, VerdictAssembler},
    conclusion,
    plan::{ClaimTasks, window_of},
    search::ClaimSearch,
    window::{self, WINDOW_DIGITS},
};
use crate::kinds::{
    Outcome, Stage,
    hex_digits::{HexConstant, HexDigits},
    traits::{Assembler, GrowthRule, GrowthWording, StageDeriver, StageTasks, TaskList},
};

/// A search has fewer than 40 stages.
const STAGES_MAX: usize = 128;

/// The rule of a claim that uses a window.
#[derive(Debug)]
pub(super) struct SearchRule {
    first: ClaimTasks,
    constant: HexConstant,
    /// The number of decimals that the window verifies.
    decimals: u64,
}

/// Where a search stands after some stages.
#[derive(Default)]
struct Replayed {
    /// `None` if the search has ended or never began.
    search: Option<ClaimSearch>,
    /// The verdict of a shortened claim that names the first wrong decimal.
    found: Option<NumberVerdict>,
}

impl SearchRule {
    /// Returns `None` if the claim uses no window. Its own tasks then name any wrong digit.
    pub(super) fn of(first: ClaimTasks) -> Option<Self> {
        Some(Self {
            constant: first.claim.constant.hexadecimal()?,
            decimals: first.window_decimals()?,
            first,
        })
    }

    fn window(&self, after: u64) -> HexDigits {
        HexDigits::of(self.constant, after, WINDOW_DIGITS)
    }

    /// Plans the claim on the leading decimals that a stage verifies. Returns `None` for a window.
    fn shortened(&self, stage: SearchStage) -> Option<ClaimTasks> {
        let (method, decimals, search_from) = match stage {
            SearchStage::Window { .. } => return None,
            SearchStage::Conversion { decimals, search_from } => (ClaimMethod::Window, decimals, search_from),
            SearchStage::Comparison { decimals } => (ClaimMethod::Computation, decimals, None),
        };
        let is_within = |decimal| (1..=self.decimals).contains(&decimal);
        if !is_within(decimals) || !search_from.is_none_or(is_within) {
            return None;
        }
        self.first.with_claim(&Claim {
            decimals: Some(decimals),
            method,
            search_from,
            ..self.first.claim.clone()
        })
    }

    /// A search begins if the head is right and the windows differ much.
    fn begin(&self, outcomes: &[Option<Outcome>]) -> Option<ClaimSearch> {
        let pair = self.first.window_pair(outcomes).filter(|pair| pair.difference.is_none())?;
        (self.first.main_verdict(outcomes)?.finding == ClaimFinding::WrongAfterHead)
            .then(|| ClaimSearch::new(self.constant, self.first.claim.method, self.decimals, pair.file))
    }

    /// Runs the search through the stages, as far as they are the ones that it chooses.
    fn replay(&self, stages: &[Stage], outcomes: &[Option<Outcome>]) -> Replayed {
        let (first, mut rest) = split_outcomes(outcomes, self.first.count());
        let mut replayed = Replayed { search: self.begin(first), found: None };
        for stage in stages {
            let Stage::Search(stage) = stage else { break };
            let Some(search) = replayed.search.take().filter(|search| search.next_stage() == Some(*stage))
            else {
                break;
            };
            replayed = self.run_stage(search, *stage, &mut rest);
        }
        replayed
    }

    /// Takes the outcomes of a stage from the front of `rest`.
    fn run_stage(&self, search: ClaimSearch, stage: SearchStage, rest: &mut &[Option<Outcome>]) -> Replayed {
        let outcomes;
        if let SearchStage::Window { after } = stage {
            let sums = self.window(after).tasks();
            (outcomes, *rest) = split_outcomes(rest, sums.count());
            let search =
                window_of(&*sums, outcomes).and_then(|computed| search.after_window(after, computed));
            return Replayed { search, found: None };
        }
        let Some(tasks) = self.shortened(stage) else { return Replayed::default() };
        (outcomes, *rest) = split_outcomes(rest, tasks.count());
        let search = match stage {
            SearchStage::Comparison { .. } => search.after_comparison(outcomes.iter().all(Option::is_some)),
            _ => tasks.window_pair(outcomes).and_then(|pair| search.after_conversion(pair)),
        };
        let is_named = |verdict: &NumberVerdict| {
            matches!(verdict.finding, ClaimFinding::WrongAt { .. } | ClaimFinding::UnclearDigits { .. })
        };
        Replayed { search, found: tasks.main_verdict(outcomes).filter(is_named) }
    }
}

impl GrowthRule for SearchRule {
    fn wording(&self) -> Option<&'static GrowthWording> {
        Some(&GrowthWording {
            noun: "search",
            past_tense: "searched",
            beginning: "the file is wrong; searching for its first wrong decimal",
            interruption: "the file is wrong, and the search for its first wrong decimal has stopped",
        })
    }

    fn stages_max(&self) -> usize {
        STAGES_MAX
    }

    fn deriver(self: Arc<Self>) -> Box<dyn StageDeriver> {
        let outcomes = (0..self.first.count()).map(|_| None).collect();
        Box::new(SearchDeriver { rule: self, stages: Vec::new(), outcomes })
    }

    fn plan(&self, stage: &Stage) -> Option<StageTasks> {
        let Stage::Search(stage) = *stage else { return None };
        if let SearchStage::Window { after } = stage {
            let window = self.window(after);
            let is_within = after < window::position(self.decimals);
            return is_within.then(|| StageTasks { work: Some(window.into()), tasks: window.tasks() });
        }
        let tasks = self.shortened(stage)?;
        Some(StageTasks { work: Some(tasks.claim.clone().into()), tasks: Arc::new(tasks) })
    }

    /// A computation takes far more memory than halving.
    fn has_fallback(&self, stage: &Stage) -> bool {
        matches!(stage, Stage::Search(SearchStage::Comparison { .. }))
    }

    fn assembler(&self, stages: Vec<Stage>, tasks: u64) -> Box<dyn Assembler + Send + '_> {
        Box::new(VerdictAssembler::new(SearchedClaim { rule: self, stages }, tasks))
    }
}

/// Holds all outcomes of a claim, which are few and short.
#[derive(Debug)]
struct SearchDeriver {
    rule: Arc<SearchRule>,
    stages: Vec<Stage>,
    /// Has an entry for each task so far.
    outcomes: Vec<Option<Outcome>>,
}

impl StageDeriver for SearchDeriver {
    fn add(&mut self, index: u64, outcome: &Outcome) {
        if let Some(entry) = usize::try_from(index).ok().and_then(|index| self.outcomes.get_mut(index)) {
            *entry = Some(outcome.clone());
        }
    }

    fn next_stage(&mut self) -> Option<Stage> {
        self.rule.replay(&self.stages, &self.outcomes).search?.next_stage().map(Stage::Search)
    }

    fn begin(&mut self, stage: &Stage, indices: Range<u64>) {
        self.stages.push(stage.clone());
        self.outcomes.extend(indices.map(|_| None));
    }
}

/// A claim with the stages of its search.
#[derive(Debug)]
struct SearchedClaim<'r> {
    rule: &'r SearchRule,
    stages: Vec<Stage>,
}

impl Judge for SearchedClaim<'_> {
    fn verdict(&self, outcomes: &[Option<Outcome>]) -> ClaimVerdict {
        let (first, _) = split_outcomes(outcomes, self.rule.first.count());
        self.rule.first.verdict_with(first, self.rule.replay(&self.stages, outcomes).found.as_ref())
    }

    fn conclusion(&self, outcomes: &[Option<Outcome>]) -> Conclusion {
        let verdict = self.verdict(outcomes);
        let mut conclusion = conclusion::of(&verdict);
        if verdict.finding == ClaimFinding::WrongAfterHead {
            conclusion.remarks.insert(0, "the search has not found the first wrong decimal".to_owned());
        }
        conclusion
    }
}

/// Splits off the outcomes of the first `tasks` tasks, or all if there are fewer.
fn split_outcomes(outcomes: &[Option<Outcome>], tasks: u64) -> (&[Option<Outcome>], &[Option<Outcome>]) {
    outcomes.split_at(usize::try_from(tasks).unwrap_or(usize::MAX).min(outcomes.len()))
}
