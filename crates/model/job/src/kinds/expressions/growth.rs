//! Grows the plan of a list of expressions by the scans that its lines request. The stages are only a means to the
//! answers, so the commands do not speak of them.

use std::sync::Arc;

use wire::limits::LINE_STAGES_MAX;

use super::{
    line_assembler::LineAssembler, presumed_stage::presumed_stage, split::ExpressionSplit,
    stage_tasks::StageTaskList, waiting_lines::WaitingLines,
};
use crate::kinds::{
    Stage,
    traits::{Assembler, GrowthRule, GrowthWording, StageDeriver, StageTasks},
};

/// The rule of a job in which some line may request a scan, or look on after a refusal.
#[derive(Debug)]
pub(super) struct RequestRule(pub(super) Arc<ExpressionSplit>);

impl GrowthRule for RequestRule {
    fn wording(&self) -> Option<&'static GrowthWording> {
        None
    }

    fn is_exceptional(&self) -> bool {
        !self.0.has_requesting_line()
    }

    fn is_endless(&self) -> bool {
        self.0.has_endless_search
    }

    fn stages_max(&self) -> usize {
        LINE_STAGES_MAX
    }

    fn deriver(self: Arc<Self>) -> Box<dyn StageDeriver> {
        Box::new(WaitingLines::new(Arc::clone(&self.0)))
    }

    fn plan(&self, stage: &Stage) -> Option<StageTasks> {
        let Stage::Lines(stage) = stage else { return None };
        let tasks = StageTaskList::new(Arc::clone(&self.0), stage.clone())?;
        Some(StageTasks { tasks: Arc::new(tasks), work: None })
    }

    fn presumed_after(&self, last: &Stage) -> Option<Stage> {
        let Stage::Lines(last) = last else { return None };
        presumed_stage(&self.0, last).map(Stage::Lines)
    }

    fn assembler(&self, stages: Vec<Stage>, _tasks: u64) -> Box<dyn Assembler + Send + '_> {
        Box::new(LineAssembler::new(&self.0, stages))
    }
}
