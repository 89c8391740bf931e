//! Adds to `coordinator check` how the workers will compute the statements of a job.

use std::fmt::Write as _;

use job::{
    expressions::{ExpressionPlan, Expressions, StatementForecast},
    plan::Plan,
};
use serde_json::json;
use wire::thousands::counted;

use super::traits::{JobForecast, LocalChecks};

/// The number of statements that a check describes.
const STATEMENTS_SHOWN_MAX: usize = 10;

impl LocalChecks for Expressions {
    fn forecast(&self, plan: &Plan) -> Option<JobForecast> {
        let (statements, others) = plan.task_list::<ExpressionPlan>()?.forecasts(STATEMENTS_SHOWN_MAX);
        let mut text = String::new();
        // Writing to a string cannot fail.
        for StatementForecast { expression, statement, notes, .. } in &statements {
            let _ = writeln!(text, "expression {expression}, `{statement}`:\n  {}", notes.join("\n  "));
        }
        if others > 0 {
            let _ = writeln!(text, "and {}", counted(others, "further expression"));
        }
        Some(JobForecast { text, json_key: "statements", json: json!(statements) })
    }
}
