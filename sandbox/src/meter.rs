//! Counts the instructions of a run. Wasmtime's fuel defines the count and where a run stops. The counter of
//! [`crate::counter_insertion`] is faster, and settles a run in two cases:
//!
//! - One of its checks or a host function's charge fails. Fuel then runs out there or earlier.
//! - The run ends at a point where the counter is exact, with instructions left. The count only grows, so
//!   every check of fuel would have passed.
//!
//! Any other run is repeated with fuel: one that ends just beyond its limit, on a trap other than
//! `unreachable`, or for lack of memory or stack.

use job::programs::RunAbort;
use wasmtime::{Instance, InstancePre, Result, Store, Trap, ensure, format_err};

use crate::counter_globals::CounterGlobals;
use crate::counter_insertion::{ABORTED_EXPORT, LEFT_EXPORT, LEFT_MAX};
use crate::wasi::{RunEnd, WasiState};

/// How a compiled module counts instructions.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Meter {
    Fuel,
    /// The inserted counter. `startup` is the fuel that wasmtime would charge for instantiation.
    Inserted {
        startup: u64,
    },
    /// No count and no limit, for measuring what counting costs.
    Off,
}

impl Meter {
    /// Instantiates a program that may execute `limit` instructions.
    pub(crate) fn instantiate(
        self,
        program: &InstancePre<WasiState>,
        store: &mut Store<WasiState>,
        limit: u64,
    ) -> Result<Instance> {
        if self == Self::Fuel {
            store.set_fuel(limit)?;
        }
        let instance = program.instantiate(&mut *store)?;
        if let Self::Inserted { startup } = self {
            ensure!(limit <= LEFT_MAX, "only fuel can count to {limit}");
            let mut global = |name| {
                instance.get_global(&mut *store, name).ok_or_else(|| format_err!("`{name}` is missing"))
            };
            let counter = CounterGlobals { left: global(LEFT_EXPORT)?, aborted: global(ABORTED_EXPORT)? };
            counter.set_left(&mut *store, limit.saturating_sub(startup))?;
            store.data_mut().counter = Some(counter);
        }
        Ok(instance)
    }

    /// Returns the number of instructions left after a run, or `None` if the run must be repeated with fuel.
    /// Turns the trap of a failed check into wasmtime's own.
    pub(crate) fn settle(self, store: &mut Store<WasiState>, ended: &mut Result<()>) -> Option<u64> {
        if !matches!(self, Self::Inserted { .. }) {
            return Some(store.get_fuel().unwrap_or(u64::MAX));
        }
        let counter = store.data().counter?;
        let has_aborted = counter.aborted.get(&mut *store).i32() == Some(1);
        let trap = ended.as_ref().err().and_then(|error| error.downcast_ref::<Trap>().copied());
        if trap == Some(Trap::OutOfFuel) || (trap == Some(Trap::UnreachableCodeReached) && !has_aborted) {
            *ended = Err(Trap::OutOfFuel.into());
            return Some(0);
        }
        let is_in_host = matches!(store.data().end, Some(RunEnd::Exit(_) | RunEnd::Stop(RunAbort::Output)));
        let is_exact = ended.is_ok() || has_aborted || is_in_host;
        Some(counter.left(store)).filter(|left| is_exact && *left > 0)
    }
}
