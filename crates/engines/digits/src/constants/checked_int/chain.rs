//! Runs a fixed chain of sums, squares and truncations, for which the host waits on a card only once.
//!
//! The chain is written once, for any [`ChainArithmetic`]. A card queues all of it, and reports the results and the bits
//! that each truncation drops. The host then runs the chain on the residues, and compares the results.

use arithmetic::{
    card::{CardError, CardWorkspace, LongBatch},
    control::{Interrupted, Site},
    product::limbs::signed,
};

use super::{CheckedInt, ResidueChecks, on_card::require};

pub(in crate::constants) trait ChainArithmetic {
    type Number;
    type Error;

    /// `a 2^up + b`, or `a 2^up - b`.
    fn signed_sum(
        &mut self,
        a: &Self::Number,
        up: u64,
        b: &Self::Number,
        is_minus: bool,
    ) -> Result<Self::Number, Self::Error>;

    fn square(&mut self, a: &Self::Number) -> Result<Self::Number, Self::Error>;

    /// `floor(a / 2^cut)`.
    fn truncate(&mut self, a: Self::Number, cut: u64) -> Result<Self::Number, Self::Error>;

    /// `a 2^up + b`.
    fn sum(&mut self, a: Self::Number, up: u64, b: Self::Number) -> Result<Self::Number, Self::Error> {
        self.signed_sum(&a, up, &b, false)
    }

    /// `a 2^up - b`.
    fn difference(
        &mut self,
        a: &Self::Number,
        up: u64,
        b: &Self::Number,
    ) -> Result<Self::Number, Self::Error> {
        self.signed_sum(a, up, b, true)
    }
}

pub(in crate::constants) trait OperationChain<const INPUTS: usize, const RESULTS: usize> {
    fn apply<A: ChainArithmetic>(
        &self,
        arithmetic: &mut A,
        inputs: [A::Number; INPUTS],
    ) -> Result<[A::Number; RESULTS], A::Error>;
}

impl ResidueChecks<'_> {
    pub(in crate::constants) fn run_chain<const INPUTS: usize, const RESULTS: usize>(
        &self,
        chain: &impl OperationChain<INPUTS, RESULTS>,
        inputs: [CheckedInt; INPUTS],
    ) -> Result<[CheckedInt; RESULTS], Interrupted> {
        match self.on_card(&inputs.each_ref(), 0, |workspace| self.chain_on_card(workspace, chain, &inputs)) {
            Some(results) => Ok(results),
            None => chain.apply(&mut StepByStep(self), inputs),
        }
    }

    fn chain_on_card<const INPUTS: usize, const RESULTS: usize>(
        &self,
        workspace: &CardWorkspace,
        chain: &impl OperationChain<INPUTS, RESULTS>,
        inputs: &[CheckedInt; INPUTS],
    ) -> Result<[CheckedInt; RESULTS], CardError> {
        let batches = inputs.iter().map(|input| input.batch(workspace)).collect::<Result<Vec<_>, _>>()?;
        let mut queued = QueuedChain { dropped: Vec::new() };
        let results = chain.apply(&mut queued, std::array::from_fn(|index| batches[index].clone()))?;
        let reported = self.all_reported(&[&results[..], &queued.dropped].concat(), &self.goes_on())?;
        let results: [_; RESULTS] = std::array::from_fn(|index| reported[index].clone());
        let mut residues = ChainResidues { checks: self, dropped: reported[RESULTS..].iter() };
        let forms = chain.apply(&mut residues, inputs.each_ref().map(CheckedInt::form))?;
        require(results.each_ref().map(CheckedInt::form) == forms)?;
        Ok(results)
    }
}

/// Checks each operation by itself.
struct StepByStep<'r, 'c>(&'r ResidueChecks<'c>);

impl ChainArithmetic for StepByStep<'_, '_> {
    type Number = CheckedInt;
    type Error = Interrupted;

    fn signed_sum(
        &mut self,
        a: &CheckedInt,
        up: u64,
        b: &CheckedInt,
        is_minus: bool,
    ) -> Result<CheckedInt, Interrupted> {
        self.0.add_or_subtract(Site::Arithmetic, a, up, b, is_minus)
    }

    fn square(&mut self, a: &CheckedInt) -> Result<CheckedInt, Interrupted> {
        self.0.square(Site::Arithmetic, a)
    }

    fn truncate(&mut self, a: CheckedInt, cut: u64) -> Result<CheckedInt, Interrupted> {
        self.0.truncate(Site::Arithmetic, &a, cut)
    }
}

struct QueuedChain {
    /// The low bits of each truncation.
    dropped: Vec<LongBatch>,
}

impl ChainArithmetic for QueuedChain {
    type Number = LongBatch;
    type Error = CardError;

    fn signed_sum(
        &mut self,
        a: &LongBatch,
        up: u64,
        b: &LongBatch,
        is_minus: bool,
    ) -> Result<LongBatch, CardError> {
        let words = (a.words() + up / 32).max(b.words()) + 1;
        LongBatch::sum(&[a.shifted(signed(up)), b.shifted(0).negated_if(is_minus)], words)
    }

    fn square(&mut self, a: &LongBatch) -> Result<LongBatch, CardError> {
        a.product(a, 2 * a.words())
    }

    fn truncate(&mut self, a: LongBatch, cut: u64) -> Result<LongBatch, CardError> {
        let [high, low] = a.split(cut, a.words().saturating_sub(cut / 32).max(1))?;
        self.dropped.push(low);
        Ok(high)
    }
}

/// Computes with residues in Montgomery form.
struct ChainResidues<'r, 'c> {
    checks: &'r ResidueChecks<'c>,
    dropped: std::slice::Iter<'r, CheckedInt>,
}

impl ChainArithmetic for ChainResidues<'_, '_> {
    type Number = u64;
    type Error = CardError;

    fn signed_sum(&mut self, a: &u64, up: u64, b: &u64, is_minus: bool) -> Result<u64, CardError> {
        Ok(self.checks.form_of_sum(*a, up, *b, is_minus))
    }

    fn square(&mut self, a: &u64) -> Result<u64, CardError> {
        Ok(self.checks.prime().product(*a, *a))
    }

    fn truncate(&mut self, a: u64, cut: u64) -> Result<u64, CardError> {
        let prime = self.checks.prime();
        let low = self
            .dropped
            .next()
            .filter(|low| !low.is_negative() && low.bits() <= cut)
            .ok_or(CardError::Wrong)?;
        let half = prime.montgomery_form(prime.value().div_ceil(2));
        Ok(prime.product(prime.subtract(a, low.form), prime.power(half, cut)))
    }
}
