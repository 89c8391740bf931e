//! Lets the process of a card watch its calls into the driver. Such a call cannot be interrupted, so only the end of the
//! process ends one that hangs.

use std::{
    collections::BTreeMap,
    sync::{Mutex, MutexGuard, OnceLock, PoisonError},
    time::Duration,
};

use crate::fault::GpuError;

/// The stack of a thread that calls a driver. Equal to that of a typical main thread, because shader compilers recurse
/// deeply.
pub const STACK_BYTES: usize = 8 * 1024 * 1024;
/// The longest timeout for compiling one kernel. A runaway compiler allocates about 70 MB per second.
const COMPILE_TIMEOUT: Duration = Duration::from_secs(45);
/// The delay before a warning tells the user that the driver is still compiling.
const NOTICE_AFTER: Duration = Duration::from_secs(10);

/// How this process drives its card.
#[derive(Debug, Clone, Copy)]
pub struct DriverRules {
    /// A call that takes longer counts as hung.
    pub timeout: Duration,
    /// Whether dispatches are short, with pauses between them.
    pub is_gentle: bool,
    /// Gets `true` before a compilation and `false` after its success, on the thread that needs the kernel.
    pub on_compiling: fn(bool),
}

static RULES: OnceLock<DriverRules> = OnceLock::new();

/// Call it before any card is opened. Only the first call has an effect.
pub fn set_rules(rules: DriverRules) {
    RULES.get_or_init(|| rules);
}

pub(crate) fn rules() -> &'static DriverRules {
    RULES.get_or_init(|| DriverRules {
        timeout: Duration::from_hours(1),
        is_gentle: false,
        on_compiling: |_| {},
    })
}

struct OpenCall {
    is_compilation: bool,
    age: Duration,
}

fn open_calls() -> MutexGuard<'static, BTreeMap<u64, OpenCall>> {
    static CALLS: Mutex<BTreeMap<u64, OpenCall>> = Mutex::new(BTreeMap::new());
    CALLS.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Marks a stretch of code that calls the driver, until it is dropped.
#[derive(Debug)]
#[must_use]
pub struct DriverCall(u64);

impl DriverCall {
    pub fn begin() -> Self {
        Self::open(false)
    }

    pub(crate) fn begin_compilation() -> Self {
        Self::open(true)
    }

    fn open(is_compilation: bool) -> Self {
        let mut calls = open_calls();
        let number = calls.last_key_value().map_or(0, |(last, _)| last + 1);
        calls.insert(number, OpenCall { is_compilation, age: Duration::ZERO });
        Self(number)
    }
}

impl Drop for DriverCall {
    fn drop(&mut self) {
        open_calls().remove(&self.0);
    }
}

/// Adds `elapsed` to the age of each open call.
///
/// # Errors
/// [`GpuError::SlowCompiler`] or [`GpuError::Stalled`] if one has passed its deadline.
pub fn age_calls(elapsed: Duration, device: &str) -> Result<(), GpuError> {
    for call in open_calls().values_mut() {
        let earlier = call.age;
        call.age += elapsed;
        let limit = if call.is_compilation { rules().timeout.min(COMPILE_TIMEOUT) } else { rules().timeout };
        let waited_s = limit.as_secs();
        if call.age > limit {
            let device = device.to_owned();
            return Err(if call.is_compilation {
                GpuError::SlowCompiler { device, waited_s }
            } else {
                GpuError::Stalled { device, waited_s }
            });
        }
        if call.is_compilation && (earlier..call.age).contains(&NOTICE_AFTER) {
            tracing::warn!(
                "the driver of {device} is still compiling a kernel; giving up after {waited_s} s"
            );
        }
    }
    Ok(())
}
