//! Computes long powers on a card, many at a time. The host checks every result, and believes nothing that the card says.
//!
//! | module | job |
//! |---|---|
//! | `task` | foresees the powers of a task, and answers its evaluation from their results |
//! | `queue` | merges the chains of all tasks into batches for one card |
//! | `rates` | compares the card with the cores |
//! | `stretch` | advances a batch on the card |
//! | `moduli` | multiplies residues on the card |
//! | `chain` | keeps and checks the state of one power |

mod chain;
mod moduli;
mod queue;
mod rates;
mod stretch;
mod task;

pub use self::{
    queue::{CardDemand, ChainCard, ChainQueue, Gathering},
    task::{DryRun, PowerSource, QueueChoice, TaskPowers},
};
