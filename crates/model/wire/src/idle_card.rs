//! Defines why a card has computed nothing of a job. A worker sends the cause beside a ballot of its cores. Nobody signs,
//! checks or stores it: it is only shown.

use serde::{Deserialize, Serialize};

/// The adapters that compute on the CPU begin their names with one of these.
const SOFTWARE_ADAPTERS: [&str; 4] = ["llvmpipe", "lavapipe", "SwiftShader", "Microsoft Basic Render Driver"];

/// If several causes apply to a job, the first explains most.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum IdleCardCause {
    /// An embedded worker has looked for the card that its machine seemed to have, and found none. No report has this cause.
    Absent,
    /// The user has forbidden an embedded cluster its cards.
    SwitchedOff,
    /// The process in which an embedded cluster opens its cards is missing, or has ended.
    NoProcess,
    Quarantined,
    /// The card has failed to open, has failed later, or has computed wrongly.
    OutOfService,
    /// The card could not compute a task or its samples.
    Declined,
    CoresFaster,
    /// The card is faster, but it had other work, or the cores were too far ahead.
    CoresAhead,
    /// The cores ended the task before the card's speed was known.
    NotTimed,
    /// The cores ended the task before the card was open.
    NotOpen,
    /// The vote asked for a ballot of the CPU.
    LeasedForCores,
    NoKernel,
    /// The task is too small for a card.
    TooSmall,
    /// The worker has only audited, on its cores.
    Audited,
    /// The worker got a task, and cast no ballot.
    NoBallot,
    /// The worker got no task.
    NoTask,
    /// The worker has given no cause, or one of a later version.
    #[serde(other)]
    Unknown,
}

/// Returns whether the device that a ballot or a worker names is a known software adapter, and thus no card.
#[must_use]
pub fn is_software_adapter(device: &str) -> bool {
    SOFTWARE_ADAPTERS.iter().any(|name| device.starts_with(name))
}
