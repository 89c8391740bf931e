//! Screens this machine's cores and cards for silent errors.
//!
//! | module | job |
//! |---|---|
//! | `supervisor` | starts a thread for each unit, and keeps the time |
//! | `unit_thread` | runs rounds and references on one unit |
//! | `orders` | decides what each unit does next |
//! | `board` | keeps the recent rounds of a test, and has differences replayed |
//! | `results` | decides which results of a round are wrong |
//! | `siblings` | groups the threads of each physical core |
//! | `account`, `checksum`, `closing`, `whole_cpu` | write each unit's report |
//! | `processor` | pins threads, and lists the cores that are left out |
//! | `workload` | screens with the tasks of a user's job |
//! | `leased` | steers the screenings that a coordinator leases |

mod account;
mod board;
mod checksum;
mod closing;
pub(crate) mod leased;
mod orders;
mod processor;
mod request;
mod results;
mod siblings;
mod supervisor;
mod unit_thread;
mod whole_cpu;
mod workload;

pub use processor::ScreenedProcessor;
pub use request::{
    CardOpener, CardUnderTest, ScreeningProgress, ScreeningRequest, ScreeningSignals, TestSelection,
};
pub use supervisor::{run, run_on};
