//! Answers `prime_pi` and `prime` in the lanes.
//!
//! Exact arithmetic gives each point some free work for these calls. One [`RankAccount`] adds up the calls of a whole
//! block: while that total is free, so is each point's share. After that, the rest of the chunk defers such calls.

use arithmetic::control::Control;
use expression::Function;

use super::{
    code::{ScalarOperation, ScalarStep},
    scalar::ScalarLanes,
};
use crate::{
    ranks::{PrimeRanks, RankAccount, RankQuestion},
    words,
};

pub(super) struct BlockRanks<'a> {
    /// `None` if calls beyond the table of small primes are deferred.
    ranks: Option<&'a PrimeRanks>,
    account: RankAccount,
    control: &'a Control,
}

impl<'a> BlockRanks<'a> {
    pub(super) fn new(ranks: Option<&'a PrimeRanks>, control: &'a Control) -> Self {
        Self { ranks, account: RankAccount::of_point(), control }
    }

    pub(super) fn begin_block(&mut self) {
        self.account = RankAccount::of_point();
    }

    /// Returns false, and does nothing, for a step with another operation.
    pub(super) fn answer(&mut self, step: &ScalarStep, selected: ScalarLanes<'_>) -> bool {
        let ScalarOperation::Call(function @ (Function::PrimePi | Function::Prime)) = step.operation else {
            return false;
        };
        selected.map(step, |[argument]| {
            let Some(question) = RankQuestion::of(function, argument) else {
                return words::call(function, &[argument]);
            };
            self.ranks = self.ranks.filter(|_| self.account.is_surely_free(question));
            self.ranks?.answer(question, self.control).ok().map(i128::from)
        });
        true
    }
}
