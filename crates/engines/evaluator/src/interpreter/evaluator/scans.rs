//! Extends the evaluator for scans: it carries values into a point, stops at a reducer that workers should share, and
//! skips a reducer whose scan is known.

use expression::Slot;
use job::expressions::{Answer, Refusal, RefusalKind, SignedBytes};

use super::Evaluator;
use crate::{
    budget::work::EvalStop,
    interpreter::{
        code::CodeAddress,
        loops::EndedLoop,
        requests::{Interruption, LineRequests, LineState},
    },
    values::{
        fixed::{FixedValue, to_bytes},
        value::StackValue,
    },
};

impl<'a> Evaluator<'a> {
    /// Assigns `values` to the slots from `first` on. An evaluation that reads an `Err` ends with that stop.
    pub(crate) fn carry(&mut self, first: usize, values: &[Result<FixedValue, EvalStop>]) {
        for (slot, value) in (u32::try_from(first).unwrap_or(u32::MAX)..).map(Slot).zip(values) {
            match value {
                Ok(value) => self.variables.set(slot, value.to_stack()),
                Err(stop) => self.variables.set_stop(slot, stop.clone()),
            }
        }
    }

    pub(crate) fn fixed(&mut self, value: StackValue) -> Result<FixedValue, EvalStop> {
        FixedValue::of(&mut self.arithmetic, value).map_err(|stop| self.advise(stop, None))
    }

    /// Returns whether every number so far was an integer of 128 bits.
    pub(crate) fn has_only_words(&self) -> bool {
        self.has_only_words
    }

    /// Makes the evaluation keep this side of its last comparison, 0 for the left.
    pub(crate) fn tell_side(&mut self, side: usize) {
        self.told_side = Some(side);
    }

    /// Returns the side that [`Self::tell_side`] chose, if it is an integer.
    pub(crate) fn told_integer(&self) -> Option<SignedBytes> {
        self.told_value.as_ref()?.integer().map(|value| to_bytes(&value))
    }

    /// Lets `is_prime` be true of a probable prime.
    pub(crate) fn trust_probable_primes(&mut self, trusts: bool) {
        self.trusts_probable_primes = trusts;
    }

    /// Lets the evaluation request scans, and use those that are known.
    pub(crate) fn with_requests(mut self, requests: Option<LineRequests<'a>>) -> Self {
        self.next_look_units = requests.as_ref().map_or(u64::MAX, |_| LineRequests::LOOK_UNITS);
        self.requests = requests.map(Box::new);
        self
    }

    pub(crate) fn requests(&self) -> Option<&LineRequests<'a>> {
        self.requests.as_deref()
    }

    /// Returns the answer that takes the place of a refusal, if there is one. It is usually a request.
    pub(crate) fn answer_instead(&mut self, refusal: &Refusal) -> Result<Option<Answer>, EvalStop> {
        let is_out_of_work = refusal.kind == RefusalKind::Work && self.arithmetic.work.denial().is_some();
        let interruption =
            if is_out_of_work { Interruption::OutOfWork } else { Interruption::Refused(refusal) };
        let Some((requests, state)) = self.line() else { return Ok(None) };
        requests.answer_instead(&state, interruption)
    }

    fn line(&mut self) -> Option<(&mut LineRequests<'a>, LineState<'_>)> {
        let state = LineState { loops: &self.loops, variables: &self.variables, work: &self.arithmetic.work };
        Some((self.requests.as_deref_mut()?, state))
    }

    /// Runs before the reducer at `address` begins. If its scan is known, pushes its result and returns the address
    /// after it.
    #[inline(never)]
    pub(super) fn pass_known_reducer(
        &mut self,
        address: CodeAddress,
    ) -> Result<Option<CodeAddress>, EvalStop> {
        let Some((requests, state)) = self.line() else { return Ok(None) };
        let Some(known) = requests.begin_reducer(&state, address)? else { return Ok(None) };
        self.arithmetic.work.charge(known.units)?;
        self.end_loop(EndedLoop { result: known.result, turns: known.checksum })?;
        Ok(Some(known.end))
    }

    /// Runs before a reducer ends.
    #[inline(never)]
    pub(super) fn note_ending_reducer(&mut self) -> Result<(), EvalStop> {
        self.line().map_or(Ok(()), |(requests, state)| requests.end_reducer(&state))
    }

    /// Stops the evaluation if an open reducer is clearly worth a scan.
    #[cold]
    pub(super) fn look_at_reducers(&mut self) -> Result<(), EvalStop> {
        self.next_look_units = self.arithmetic.work.spent_in_all().saturating_mul(2);
        let Some((requests, state)) = self.line() else { return Ok(()) };
        if requests.prepare_early_request(&state)? { Err(self.arithmetic.work.deny(0)) } else { Ok(()) }
    }
}
