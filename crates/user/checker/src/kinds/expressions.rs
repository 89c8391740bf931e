//! Adds to `coordinator check` how the workers will compute the statements of a job.

use std::{borrow::Cow, fmt::Write as _};

use job::{
    expressions::{ExpressionPlan, Expressions, StatementForecast},
    plan::Plan,
    policy::Policy,
    task::Task,
};
use serde_json::json;
use wire::thousands::counted;
use worker::alone::spot_check::{card_limit, comparison::uncompared_points};

use super::traits::{JobForecast, JobSize, JobWarning, LocalChecks, Statements};

/// The number of statements that a check describes.
const STATEMENTS_SHOWN_MAX: usize = 10;

impl LocalChecks for Expressions {
    fn forecast(&self, plan: &Plan) -> Option<JobForecast> {
        let (statements, others) =
            plan.task_list::<ExpressionPlan>()?.forecasts(STATEMENTS_SHOWN_MAX, card_limit);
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

    fn statements<'p>(&self, plan: &'p Plan) -> Option<Statements<'p>> {
        Some(Box::new(plan.task_list::<ExpressionPlan>()?.statements()))
    }

    fn size(&self, plan: &Plan, policy: &Policy, requested: &[Task]) -> Option<JobSize> {
        let size = plan.task_list::<ExpressionPlan>()?.size_forecast(policy, requested);
        Some(JobSize { tasks: size.tasks, certificate_bytes: size.certificate_bytes })
    }

    fn computed_warnings(&self, plan: &Plan) -> Vec<JobWarning> {
        let statements = self.statements(plan).into_iter().flatten();
        let warning = |(number, statement): (u32, Cow<'_, str>)| {
            let message =
                format!("expression {number} gets no second opinion {}", uncompared_points(&statement)?);
            Some(JobWarning { kind: "not_compared", message })
        };
        (1..).zip(statements.take(STATEMENTS_SHOWN_MAX)).filter_map(warning).collect()
    }
}
