//! Checks that a submission ran, and that each of its invocations ran to its end. Drivers do not always say
//! otherwise: on Metal, wgpu reports a failed submission as complete, and Mesa's software driver cuts long
//! loops short.
//!
//! A [`Ticket`] with a new serial number lies in the buffer of the kernel's input. The kernel copies the number
//! to a receipt in the buffer of its output, and each invocation that finishes is counted there
//! (`shaders/shared/receipt.wgsl`). The receipt is read back with the output.

use std::num::NonZeroU64;

/// The turns that one invocation may take in all its loops together. Mesa's software driver has this bound
/// (`LP_MAX_TGSI_LOOP_ITERATIONS`). A loop takes one turn more than it has iterations, and one turn even in a
/// branch that is not taken. The invocations that share a vector register take their turns together.
const DRIVER_TURNS_MAX: u32 = 65_535;
/// The turns for an invocation's items of work. The rest is for its setup, the reduction within its workgroup,
/// and the receipt.
pub(super) const WORK_TURNS_MAX: u32 = DRIVER_TURNS_MAX - 2048;

/// The alignment of a ticket and a receipt in their buffers, which satisfies every adapter.
pub(super) const ALIGNMENT_BYTES: u64 = 256;
pub(super) const TICKET_BYTES: u64 = 16;
/// The serial number and the counters.
pub(super) const RECEIPT_BYTES: u64 = 4 * 1024;

const TICKET_BINDING: u32 = 6;
const RECEIPT_BINDING: u32 = 7;
/// The turns of the loop by which an invocation tests that its loops still run.
const TEST_TURNS: u32 = 2;

/// Identifies a submission, and says how many invocations it has.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct Ticket {
    /// Never 0, which a receipt holds before the kernel runs.
    pub(super) serial: u32,
    pub(super) invocations: u64,
}

/// How a receipt differs from its ticket.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum ReceiptFault {
    #[error("the output has the serial number {found} instead of {expected}")]
    Serial { found: u32, expected: u32 },
    #[error("{finished} of {invocations} invocations ran to their end")]
    Unfinished { finished: u64, invocations: u64 },
}

impl Ticket {
    /// Encodes the shader's `Ticket`.
    pub(super) fn to_bytes(self) -> Vec<u8> {
        [self.serial, TEST_TURNS, 0, 0].into_iter().flat_map(u32::to_le_bytes).collect()
    }

    /// Checks the shader's `Receipt`.
    pub(super) fn check(self, receipt: &[u8]) -> Result<(), ReceiptFault> {
        let mut words = receipt.as_chunks().0.iter().map(|bytes| u32::from_le_bytes(*bytes));
        let found = words.next().unwrap_or(0);
        if found != self.serial {
            return Err(ReceiptFault::Serial { found, expected: self.serial });
        }
        let finished = words.map(u64::from).sum();
        if finished != self.invocations {
            return Err(ReceiptFault::Unfinished { finished, invocations: self.invocations });
        }
        Ok(())
    }
}

/// Returns the entries for the ticket and the receipt, which every kernel's layout has.
pub(super) fn layout_entries() -> [wgpu::BindGroupLayoutEntry; 2] {
    let entry = |binding, ty| wgpu::BindGroupLayoutEntry {
        binding,
        visibility: wgpu::ShaderStages::COMPUTE,
        ty: wgpu::BindingType::Buffer { ty, has_dynamic_offset: false, min_binding_size: None },
        count: None,
    };
    [
        entry(TICKET_BINDING, wgpu::BufferBindingType::Uniform),
        entry(RECEIPT_BINDING, wgpu::BufferBindingType::Storage { read_only: false }),
    ]
}

/// Binds the ticket at `offset` in a buffer of inputs.
pub(super) fn ticket_binding(buffer: &wgpu::Buffer, offset: u64) -> wgpu::BindGroupEntry<'_> {
    let part = wgpu::BufferBinding { buffer, offset, size: NonZeroU64::new(TICKET_BYTES) };
    wgpu::BindGroupEntry { binding: TICKET_BINDING, resource: wgpu::BindingResource::Buffer(part) }
}

/// Binds the receipt at `offset` in a buffer of outputs.
pub(super) fn receipt_binding(buffer: &wgpu::Buffer, offset: u64) -> wgpu::BindGroupEntry<'_> {
    let part = wgpu::BufferBinding { buffer, offset, size: NonZeroU64::new(RECEIPT_BYTES) };
    wgpu::BindGroupEntry { binding: RECEIPT_BINDING, resource: wgpu::BindingResource::Buffer(part) }
}
