//! Defines a long power, and the hooks through which a card computes it and an audit skips it.

use std::{fmt::Debug, sync::Arc};

use rug::Integer;
use wire::domain::Engine;

use super::{chain::Chain, modulus::LongModulus};
use crate::{
    card::product_work,
    control::{Cancelled, Control},
};

/// GMP computes a power in one call only if the lengths of its exponent and its modulus are at most this.
const ONE_CALL_BITS_MAX: u32 = 1 << 14;
/// Below this length of the modulus, no form gains enough to pay for the steps between products.
const FORM_BITS_MIN: u32 = 900;

/// The power `base^exponent` modulo a number above 1. The base lies in `0..modulus`, and the exponent is not negative.
#[derive(Debug, Clone, PartialEq, Eq, Hash)]
pub struct Power {
    pub base: Integer,
    pub exponent: Integer,
    pub modulus: Integer,
}

/// Returns whether a number has a small divisor.
pub type DivisorSearch<'s> = &'s dyn Fn() -> Result<bool, Cancelled>;

/// Computes the long powers of a task in place of its thread.
pub trait PowerEngine: Debug + Send + Sync {
    /// Returns what [`Power::residues`] returns, after a check. [`Power::residues_on_cpu`] can stand in.
    ///
    /// # Errors
    /// If the computation is cancelled.
    fn residues(&self, power: &Power, pieces: u32, control: &Control) -> Result<Vec<Integer>, Cancelled>;

    /// See [`Control::reach_position`].
    fn reach(&self, _position: u128) {}

    /// See [`Control::divide_once`].
    ///
    /// # Errors
    /// Those of `search`.
    fn divide_once(
        &self,
        _number: &Integer,
        _depth: u32,
        search: DivisorSearch<'_>,
    ) -> Result<bool, Cancelled> {
        search()
    }
}

/// Decides the first test of each long candidate for a prime.
pub trait TestOracle: Debug + Send + Sync {
    /// Returns what [`Power::is_minus_one`] returns. It may also return `false` if the modulus is composite.
    ///
    /// # Errors
    /// If the computation is cancelled.
    fn is_minus_one(&self, power: &Power, control: &Control) -> Result<bool, Cancelled>;
}

#[derive(Debug)]
struct EngineHook(Arc<dyn PowerEngine>);

#[derive(Debug)]
struct OracleHook(Arc<dyn TestOracle>);

impl Control {
    /// Gives the long powers to `engine`. Only the first call has an effect.
    pub fn set_power_engine(&self, engine: Arc<dyn PowerEngine>) {
        let _ = self.power_hooks().engine.set(Box::new(EngineHook(engine)));
    }

    fn power_engine(&self) -> Option<&dyn PowerEngine> {
        self.power_hooks().engine.get()?.downcast_ref().map(|EngineHook(engine)| &**engine)
    }

    /// Tells the [`PowerEngine`] that the task has finished this many of its positions.
    pub fn reach_position(&self, position: u128) {
        if let Some(engine) = self.power_engine() {
            engine.reach(position);
        }
    }

    /// Counts products modulo `modulus` for the card's share, if the task has a [`PowerEngine`].
    pub(super) fn count_host_products(&self, count: u32, modulus: &Integer) {
        if self.power_engine().is_some() {
            self.count_work(Engine::Cpu, u64::from(count) * product_work(modulus.significant_bits().into()));
        }
    }

    /// Returns the result of `search`, a trial division of `number` to some `depth`. A [`PowerEngine`] may remember it, since a task
    /// that it serves is evaluated twice.
    ///
    /// # Errors
    /// Those of `search`.
    pub fn divide_once(
        &self,
        number: &Integer,
        depth: u32,
        search: DivisorSearch<'_>,
    ) -> Result<bool, Cancelled> {
        self.power_engine().map_or_else(search, |engine| engine.divide_once(number, depth, search))
    }

    /// Gives the first tests of long candidates to `oracle`. Only the first call has an effect.
    pub fn set_test_oracle(&self, oracle: Arc<dyn TestOracle>) {
        let _ = self.power_hooks().oracle.set(Box::new(OracleHook(oracle)));
    }
}

#[expect(clippy::missing_errors_doc, reason = "each method fails if the computation is cancelled")]
impl Power {
    /// Returns the power, in `0..modulus`.
    pub fn value(&self, control: &Control) -> Result<Integer, Cancelled> {
        Ok(self.residues(1, control)?.pop().expect("one piece has one residue"))
    }

    /// Returns whether the power is -1. For Euler's test with a non-residue, `false` proves the modulus composite.
    pub fn is_minus_one(&self, control: &Control) -> Result<bool, Cancelled> {
        match control.power_hooks().oracle.get().and_then(|hook| hook.downcast_ref()) {
            Some(OracleHook(oracle)) => oracle.is_minus_one(self, control),
            None => Ok(self.value(control)? + 1_u32 == self.modulus),
        }
    }

    /// Returns the length M of a piece, if the exponent is cut into `pieces`.
    #[must_use]
    pub fn piece_bits(&self, pieces: u32) -> u32 {
        self.exponent.significant_bits().div_ceil(pieces)
    }

    /// Returns u(1) to u(s) for s = `pieces`, where u(i) is the power to the exponent without its last M (s - i) bits.
    pub fn residues(&self, pieces: u32, control: &Control) -> Result<Vec<Integer>, Cancelled> {
        match control.power_hooks().engine.get().and_then(|hook| hook.downcast_ref()) {
            Some(EngineHook(engine)) => engine.residues(self, pieces, control),
            None => self.residues_on_cpu(pieces, control),
        }
    }

    /// Like [`Power::residues`], on this thread.
    pub fn residues_on_cpu(&self, pieces: u32, control: &Control) -> Result<Vec<Integer>, Cancelled> {
        control.check()?;
        let Self { base, exponent, modulus } = self;
        let bits = modulus.significant_bits();
        if pieces == 1
            && bits.max(exponent.significant_bits()) <= ONE_CALL_BITS_MAX
            && (bits < FORM_BITS_MIN || LongModulus::gains_nothing(modulus))
            && let Some(power) = base.pow_mod_ref(exponent, modulus)
        {
            return Ok(vec![power.into()]);
        }
        let mark_bits = self.piece_bits(pieces);
        Chain { base, exponent, modulus, marks: pieces, mark_bits, control }.run()
    }
}
