//! Guesses the next stage of a list of expressions from its last one, on the assumption that no search ends there.
//!
//! A wrong guess only wastes the time of idle workers. So this rule may change, and no verifier needs it.

use super::{
    line_stage::{LineAction, LineStage, LineStep, ScanSpan},
    scan_request::ScanPasses,
    split::ExpressionSplit,
    stretches::Stretches,
};

/// What a line does after a step.
enum NextStep {
    Known(LineAction),
    /// It depends on the outcomes of that step.
    Unknown,
    Nothing,
}

/// Returns the first steps of the stage after `last`. They end at the first unknown one, since the numbers of all later tasks
/// depend on it.
pub(super) fn presumed_stage(split: &ExpressionSplit, last: &LineStage) -> Option<LineStage> {
    let mut steps = Vec::new();
    for step in last.0.iter() {
        match next_step(split, step)? {
            NextStep::Known(action) => steps.push(LineStep { line: step.line, action }),
            NextStep::Unknown => break,
            NextStep::Nothing => {}
        }
    }
    (!steps.is_empty()).then(|| LineStage(steps.into()))
}

/// Returns `None` if the job cannot have such a step.
fn next_step(split: &ExpressionSplit, step: &LineStep) -> Option<NextStep> {
    match &step.action {
        LineAction::Points(scanned, _) => after_points(split, step.line, scanned),
        LineAction::Terms(_) => Some(NextStep::Unknown),
        // A line that is evaluated again seldom requests another scan.
        LineAction::Resume(_) | LineAction::LookOn(_) => Some(NextStep::Nothing),
    }
}

fn after_points(split: &ExpressionSplit, line: u32, scanned: &ScanSpan) -> Option<NextStep> {
    let (_, statement) = split.line(line)?;
    let scan = scanned.request.scan(&statement, split.rules.answers)?;
    let stretches = Stretches::new(scanned.request.clone(), scan, scan.positions()?, split.rules);
    let request = scanned.request.request();
    let first = scanned.last.checked_add(1)?;
    if first >= stretches.positions {
        let is_whole_line = request.header.is_none();
        return Some(if is_whole_line { NextStep::Nothing } else { NextStep::Unknown });
    }
    let stretch = stretches.starting_at(first);
    Some(match request.summary.passes {
        ScanPasses::Independent => NextStep::Known(LineAction::Points(stretch, Vec::new())),
        ScanPasses::RunningSums | ScanPasses::InOrder => {
            stretch.first_pass().map_or(NextStep::Unknown, NextStep::Known)
        }
    })
}
