//! Chooses how much address space the memories of programs reserve, within `ulimit -v` and `ulimit -d`.
//!
//! The layout changes the speed of a run, but neither its bytes nor its count. A memory that the system refuses to grow
//! is a failure of this machine, which the program never sees.

use rustix::process::{Resource, getrlimit};
use wasmtime::Config;
use wire::limits::PROGRAM_EXCEPTION_HEAP_BYTES_MAX;

const MIB: u64 = 1 << 20;
const GIB: u64 = 1 << 30;
/// The pools of all engines and one unpooled run reserve 36 GiB. Data files, scratch files and the compiler come on top.
const POOLED_ADDRESS_BYTES_MIN: u64 = 64 * GIB;
/// The pools' tables count as 2.4 GiB of data, which a lower limit may need for the run.
const POOLED_DATA_BYTES_MIN: u64 = 20 * GIB;
/// A guarded memory reserves a little over 4 GiB. The rest is for files, the stack and the compiler.
const GUARDED_ADDRESS_BYTES_MIN: u64 = 7 * GIB;
/// The stack, the heap for exceptions, the executable and a program's machine code.
const OWN_BYTES: u64 = 512 * MIB;
const SMALL_GUARD_BYTES: u64 = 64 * 1024;

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum AddressLayout {
    /// Engines keep their memories between runs.
    Pooled,
    /// Each run reserves all that its addresses can reach, so the machine code needs no checks of bounds.
    Guarded,
    /// The machine code checks each address. A memory is moved if it outgrows its reservation.
    Checked { reserved_bytes: u64 },
}

impl AddressLayout {
    /// Returns the fastest layout that fits. It is the same for all sandboxes of a worker, which share machine code.
    pub(crate) fn of_this_process() -> Self {
        let address_bytes = getrlimit(Resource::As).current.unwrap_or(u64::MAX);
        // The sandbox sets the soft limit on data itself.
        let data_bytes = getrlimit(Resource::Data).maximum.unwrap_or(u64::MAX);
        if address_bytes >= POOLED_ADDRESS_BYTES_MIN && data_bytes >= POOLED_DATA_BYTES_MIN {
            Self::Pooled
        } else if address_bytes >= GUARDED_ADDRESS_BYTES_MIN {
            Self::Guarded
        } else {
            Self::Checked { reserved_bytes: address_bytes.saturating_sub(OWN_BYTES) / 2 / MIB * MIB }
        }
    }

    pub(crate) fn configure(self, config: &mut Config) {
        if self != Self::Pooled {
            config
                .gc_heap_reservation(PROGRAM_EXCEPTION_HEAP_BYTES_MAX as u64)
                .gc_heap_reservation_for_growth(0)
                .gc_heap_guard_size(SMALL_GUARD_BYTES);
        }
        if let Self::Checked { reserved_bytes } = self {
            config
                .memory_reservation(reserved_bytes)
                .memory_reservation_for_growth(16 * MIB)
                .memory_guard_size(SMALL_GUARD_BYTES);
        }
    }
}
