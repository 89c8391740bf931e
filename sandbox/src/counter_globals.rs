//! Gives the host access to the counter that [`crate::counter_insertion`] puts into a program.

use wasmtime::{AsContextMut, Caller, Global, Result, Trap, Val};

/// The inserted globals of a running instance.
#[derive(Clone, Copy)]
pub(crate) struct CounterGlobals {
    pub(crate) left: Global,
    pub(crate) aborted: Global,
}

impl CounterGlobals {
    pub(crate) fn left(self, store: impl AsContextMut) -> u64 {
        self.left.get(store).i64().and_then(|left| u64::try_from(left).ok()).unwrap_or(0)
    }

    pub(crate) fn set_left(self, store: impl AsContextMut, left: u64) -> Result<()> {
        self.left.set(store, Val::I64(i64::try_from(left)?))
    }
}

/// Subtracts `work` from the instructions left, which are in `counter` if there is one.
///
/// # Errors
/// [`Trap::OutOfFuel`] if too few are left.
pub(crate) fn subtract<T>(
    caller: &mut Caller<'_, T>,
    counter: Option<CounterGlobals>,
    work: u64,
) -> Result<()> {
    let left;
    if let Some(counter) = counter {
        left = counter.left(&mut *caller).checked_sub(work);
        counter.set_left(caller, left.unwrap_or(0))?;
    } else if caller.engine().get_consume_fuel() {
        left = caller.get_fuel()?.checked_sub(work);
        caller.set_fuel(left.unwrap_or(0))?;
    } else {
        return Ok(());
    }
    if left.is_some() { Ok(()) } else { Err(Trap::OutOfFuel.into()) }
}
