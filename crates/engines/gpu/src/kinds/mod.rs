//! Hands a task to the kernel of its kind. A kind without a kernel has no line here.

use arithmetic::control::Control;
use compute::engine::with_scan_checkpoints;
use evaluator::scan::ScanProgress;
use expression::{Scan, Sieving};
use job::{outcome::Outcome, task::Task};
use wire::domain::Engine;

use crate::{GpuEngine, GpuError, KernelFamily, digit_extraction, scan};

impl KernelFamily {
    /// Returns `None` if no kernel has a part in tasks of this kind.
    pub fn of(task: &Task) -> Option<Self> {
        match task {
            Task::HexTerms(_) => Some(Self::HexDigits),
            Task::Scan(task) if !task.scan().is_some_and(sieves_factors) => Some(Self::Ranges),
            // The tests of this family cover every range.
            Task::Scan(_) | Task::Range(_) => Some(Self::Factors),
            _ => task.execution().is_long_arithmetic.then_some(Self::LongIntegers),
        }
    }
}

fn sieves_factors(scan: &Scan) -> bool {
    matches!(scan.sieving(), Sieving::Sieved(functions) if functions.iter().any(|name| !name.ends_with("_prime")))
}

/// Keeps a task's checkpoints while `run` calls [`GpuEngine::resume`], perhaps in another process.
///
/// # Errors
/// Those of `run`.
pub fn with_checkpoints<E>(
    task: &Task,
    control: &Control,
    run: impl FnOnce(ScanProgress, &mut dyn FnMut(&ScanProgress)) -> Result<Outcome, E>,
) -> Result<Outcome, E> {
    match task {
        Task::Scan(scan) => with_scan_checkpoints(scan, Engine::Gpu, control, run),
        _ => run(ScanProgress::default(), &mut |_| {}),
    }
}

pub(crate) fn run(
    engine: &GpuEngine,
    task: &Task,
    resumed: ScanProgress,
    save: &mut dyn FnMut(&ScanProgress),
    control: &Control,
) -> Result<Outcome, GpuError> {
    match task {
        Task::HexTerms(terms) => Ok(Outcome::HexSum(digit_extraction::sum(engine, terms, control)?)),
        Task::Range(range) => {
            let outcome = Outcome::Range(scan::answer_range(engine, range, control)?);
            Ok(if engine.bit_flip { outcome.falsified() } else { outcome })
        }
        Task::Scan(scan) => scan::resume_scan(engine, scan, resumed, save, control).map(Outcome::Scan),
        _ => Err(GpuError::NoKernel),
    }
}
