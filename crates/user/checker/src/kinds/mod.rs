//! Registers the checks that belong to one kind of job, because they read users' files or start an engine. A kind that
//! needs none has no line here.

mod claims;
mod digits;
mod expressions;
mod programs;
mod traits;

use job::Work;

pub use programs::SingleRun;
pub use traits::JobWarning;
pub(crate) use traits::{JobForecast, JobPart, JobSize, LocalChecks, Statements, Trial, WorkerRoom};

/// Returns the checks of a job's kind.
pub(crate) fn of(work: &Work) -> &dyn LocalChecks {
    match work {
        Work::Digits(digits) => digits,
        Work::ClosedForm(digits) => digits,
        Work::Series(series) => series,
        Work::Claim(claim) => claim,
        Work::Expressions(expressions) => expressions,
        Work::Program(program) => program,
        _ => &NoChecks,
    }
}

struct NoChecks;

impl LocalChecks for NoChecks {}
