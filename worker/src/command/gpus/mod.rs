//! Runs each card in a child process, so that a driver that crashes or hangs costs no more than its card.
//!
//! | module | job |
//! |---|---|
//! | `pool` | gives the worker's tasks to its cards |
//! | `finder` | opens the chosen cards, also those that come late |
//! | `numbers` | keeps each card's unit from one run to the next |
//! | `census` | lists the adapters |
//! | `drivers` | keeps a failing driver out of the cards' processes |
//! | `slot` | keeps one card in service |
//! | `failure` | remembers the work that a card has failed on |
//! | `decimals` | forwards operations on long integers |
//! | `single_use` | measures and screens cards |
//! | `process` | starts, asks and ends a card's process |
//! | `protocol`, `listing` | define its messages |
//! | `child` | is that process |

pub(crate) mod census;
pub(crate) mod child;
mod decimals;
mod drivers;
pub(crate) mod failure;
pub(crate) mod finder;
pub(crate) mod listing;
pub(crate) mod numbers;
pub(crate) mod pool;
pub(crate) mod process;
pub(crate) mod protocol;
pub(crate) mod single_use;
pub(crate) mod slot;
