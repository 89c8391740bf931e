//! Defines the errors of the GPU engine. Their messages tell the user what to do.

use arithmetic::control::Cancelled;
use job::expressions::ComparedPlace;

use super::{diagnosis::GpuProblem, receipt::ReceiptFault, slurm::SlurmCardsError};

/// The reason that a GPU cannot be used or did not compute a task.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum GpuError {
    /// The list has what the machine lacks, as far as that is known.
    #[error("no GPU adapter was found; {}", remedies(.0))]
    NoAdapter(Vec<GpuProblem>),
    #[error(transparent)]
    Slurm(#[from] SlurmCardsError),
    /// The machine has cards, and a scheduler has given none of them to this process.
    #[error("{device} is left to other jobs: {reason}; to take it nevertheless, give --gpu=INDEX")]
    Withheld { device: String, reason: String },
    /// No adapter has the requested name or index.
    #[error("no GPU adapter is `{wanted}`; known are {known}")]
    NoSuchAdapter {
        wanted: String,
        /// A list of the available adapters.
        known: String,
    },
    /// The driver failed to create a device.
    #[error("{device} cannot be opened: {reason}; update its driver, or choose another with --gpu=NAME")]
    Unusable {
        device: String,
        /// The driver's message.
        reason: String,
    },
    /// The adapter's limits are too low for a kernel.
    #[error(
        "{device} offers {limit} = {offered}, and the kernels need {needed}; choose another with --gpu=NAME"
    )]
    Limit {
        device: String,
        /// The limit's name in WebGPU.
        limit: &'static str,
        offered: u64,
        needed: u64,
    },
    #[error(
        "{device} was lost ({reason}); it may be too hot, overclocked or reset by its driver: check the system log"
    )]
    Lost {
        device: String,
        /// The driver's message.
        reason: String,
    },
    /// A call into the driver timed out.
    #[error(
        "{device} did not answer within {waited_s} s; check the system log, and lower its clocks if it \
         happens again; --gpu-timeout gives a slow driver more time"
    )]
    Stalled { device: String, waited_s: u64 },
    /// The driver's shader compiler timed out.
    #[error(
        "{device} did not compile a kernel within {waited_s} s; update its driver, or choose another with --gpu=NAME"
    )]
    SlowCompiler { device: String, waited_s: u64 },
    #[error("{device} is out of memory; stop other processes that use it")]
    OutOfMemory { device: String },
    /// wgpu or the driver rejected a kernel.
    #[error(
        "{device} refused a kernel: {reason}; please report this with the adapter and its driver's version"
    )]
    Invalid {
        device: String,
        /// The message from wgpu or the driver.
        reason: String,
    },
    /// The driver reported success for a dispatch that did not run, or not to its end.
    #[error(
        "{device} did not complete a dispatch of {kernel}, though its driver reported success: {fault}; check the \
         system log, and update its driver"
    )]
    Incomplete { device: String, kernel: &'static str, fault: ReceiptFault },
    /// The CPU checked a part of a task, and found another result.
    #[error(
        "{device} computed a wrong result in {kernel}: {difference}; its results cannot be trusted: check its memory \
         and clocks, and update its driver"
    )]
    Mismatch {
        device: String,
        kernel: &'static str,
        /// The results of the GPU and of the CPU.
        difference: String,
    },
    /// The result for one statement is wrong, although the card computes other statements correctly. The fault lies in
    /// the code for that statement, which Quorate and the driver have generated.
    #[error(
        "the statement is left to the cores, since its result on {device} fails a comparison: {difference}"
    )]
    Differs {
        device: String,
        difference: String,
        /// Where the cores differ from the reference evaluator too.
        place: Option<Box<ComparedPlace>>,
    },
    /// A kernel failed a known-answer test.
    #[error(
        "{device} failed the known-answer test of {kernel}: {difference}; its results cannot be trusted: check its \
         memory and clocks, and update its driver"
    )]
    WrongAnswer {
        device: String,
        kernel: &'static str,
        /// The actual and the expected result.
        difference: String,
    },
    /// An earlier error put the engine out of service.
    #[error("{device} is out of service after an earlier error")]
    OutOfService { device: String },
    #[error("no GPU kernel computes this task")]
    NoKernel,
    #[error(transparent)]
    Cancelled(#[from] Cancelled),
}

fn remedies(problems: &[GpuProblem]) -> String {
    if problems.is_empty() {
        let source = if cfg!(windows) {
            "it comes with the driver from the card's maker"
        } else {
            "mesa-vulkan-drivers has a software one"
        };
        return format!("install a Vulkan driver ({source}), or omit --gpu to compute on the CPU");
    }
    let lines: Vec<String> = problems.iter().map(ToString::to_string).collect();
    format!("omit --gpu to compute on the CPU, or mend this:\n  {}", lines.join("\n  "))
}

impl GpuError {
    /// Returns whether this error puts the engine out of service.
    pub fn ends_service(&self) -> bool {
        !matches!(self, Self::Cancelled(_) | Self::NoKernel | Self::Differs { .. })
    }
}
