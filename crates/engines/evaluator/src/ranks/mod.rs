//! Answers `prime_pi` and `prime` beyond the table of small primes.
//!
//! The first question counts the primes (`count`). Later ones sieve on from the nearest known count (`store`), and read
//! their answer from a `page`. What an evaluation is charged depends only on its own questions (`account`).

mod account;
mod count;
mod page;
mod question;
mod store;

pub(crate) use self::{account::RankAccount, count::count_units, question::RankQuestion, store::PrimeRanks};
