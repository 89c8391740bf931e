//! Runs a job of expressions as a cluster does, and takes one digest over all that its workers would sign.

use std::sync::Arc;

use arithmetic::control::Control;
use compute::engine::run_on_cpu;
use job::{
    JobSpec,
    answers::Version,
    outcome::Outcome,
    plan::{Plan, ResultAssembler},
};
use wire::digest::{Domain, Hasher};

/// Stands in place of a digest if the version cannot plan the job.
const NOT_PLANNED: &str = "--------";

pub(crate) struct JobAnswer {
    /// The first 32 bits of a hash over the id and the outcome of each task, in hexadecimal.
    pub(crate) digest: String,
    /// What a user would read. No worker signs it, so it is not pinned.
    pub(crate) text: String,
}

/// Answers the job with these further `keys` in its table `[expressions]`, and these `lines` in its file.
pub(crate) fn answer(version: Version, keys: &str, lines: &str, control: &Control) -> JobAnswer {
    let job_file = format!("name = 'pin'\nkind = 'expressions'\n[expressions]\nfile = 'lines.txt'\n{keys}");
    let spec = JobSpec::parse_recorded(&job_file).expect("valid keys");
    let mut plan = match Plan::with_version(&spec, Some(Arc::from(lines)), version) {
        Ok(plan) => plan,
        Err(errors) => return JobAnswer { digest: NOT_PLANNED.to_owned(), text: errors.to_string() },
    };
    let mut hasher = Hasher::new(Domain::Outcome);
    let mut outcomes = Vec::new();
    loop {
        compute_new_tasks(&plan, &mut outcomes, &mut hasher, control);
        let Some(stage) = plan.next_stage(&outcomes) else { break };
        plan.extend(stage).expect("the plan has derived this stage");
    }
    let digest = hasher.finish().to_string()[..NOT_PLANNED.len()].to_owned();
    JobAnswer { digest, text: result_text(&plan, &outcomes) }
}

/// Gives each task of the plan an entry in `outcomes`. That of a task after the end of a search is `None`.
fn compute_new_tasks(
    plan: &Plan,
    outcomes: &mut Vec<Option<Outcome>>,
    hasher: &mut Hasher,
    control: &Control,
) {
    let mut superfluous = 0..0;
    for index in outcomes.len() as u64..plan.tasks() {
        if superfluous.contains(&index) {
            outcomes.push(None);
            continue;
        }
        let task = plan.task(index).expect("a task of the plan");
        let outcome = run_on_cpu(&task, task.formulas()[0], control).expect("the engine has an outcome");
        hasher.update(task.id().to_string().as_bytes());
        hasher.update(&outcome.digest().0);
        superfluous = plan.superfluous_after(index, &outcome);
        outcomes.push(Some(outcome));
    }
}

fn result_text(plan: &Plan, outcomes: &[Option<Outcome>]) -> String {
    let mut assembler = ResultAssembler::new(plan);
    let mut text = Vec::new();
    for outcome in outcomes {
        assembler.push(outcome.as_ref(), &mut text).expect("a vector takes all");
    }
    assembler.finish(&mut text).expect("a vector takes all");
    String::from_utf8(text).expect("a result is text")
}
