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

mod account;
mod board;
mod checksum;
mod closing;
mod orders;
mod processor;
mod request;
mod results;
mod siblings;
mod supervisor;
mod unit_thread;
pub mod whole_cpu;

pub use account::milliseconds;
pub use processor::{LocalProcessor, ScreenedProcessor};
pub use request::{
    CardOpener, CardUnderTest, ScreeningProgress, ScreeningRequest, ScreeningSignals, TestSelection,
};
pub use supervisor::{run, run_on};
