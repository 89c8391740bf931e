//! Allocates the share of a card's memory that a screening tests, and states it.

use crate::{
    adapter::GpuAdapter,
    device::Device,
    fault::GpuError,
    vulkan::{self, CardMemory},
};

const MIB: u64 = 1 << 20;
/// The share of a software adapter, whose memory is the machine's and whose sweeps are slow.
const SOFTWARE_BYTES: u64 = 4 * MIB;
/// The share of a card that uses the machine's memory.
const SHARED_BYTES: u64 = 32 * MIB;
/// The share of a card whose driver does not tell the size of its memory.
const UNKNOWN_BYTES: u64 = 256 * MIB;
/// The free memory that is left for the other tests and the driver.
const RESERVE_BYTES: u64 = 512 * MIB;
/// The size of a buffer, which one dispatch sweeps.
const BUFFER_BYTES_MAX: u64 = 256 * MIB;
/// A share has at least this many buffers, so that a failed allocation costs only a part of it.
const BUFFERS_MIN: u64 = 4;

/// The buffers under test. The driver decides where they lie.
#[derive(Debug)]
pub(super) struct MemoryShare {
    pub(super) buffers: Vec<wgpu::Buffer>,
    pub(super) extent: String,
}

/// What is known about an adapter's memory.
#[derive(Debug, Clone, Copy)]
enum MemoryKind {
    Software,
    Shared,
    Unknown,
    Own(CardMemory),
}

impl MemoryKind {
    fn of(adapter: &GpuAdapter) -> Self {
        match adapter.info().device_type {
            wgpu::DeviceType::Cpu => Self::Software,
            wgpu::DeviceType::IntegratedGpu => Self::Shared,
            wgpu::DeviceType::DiscreteGpu => vulkan::memory(adapter.wgpu()).map_or(Self::Unknown, Self::Own),
            wgpu::DeviceType::VirtualGpu | wgpu::DeviceType::Other => Self::Unknown,
        }
    }

    /// Returns the size of the share, in whole MiB.
    fn wanted_bytes(self, percent: u8) -> u64 {
        match self {
            Self::Software => SOFTWARE_BYTES,
            Self::Shared => SHARED_BYTES,
            Self::Unknown => UNKNOWN_BYTES,
            Self::Own(memory) => memory.total_bytes / MIB * u64::from(percent.min(100)) / 100 * MIB,
        }
    }

    /// Returns how much may be allocated, in whole MiB. Beyond that a driver may move buffers to the machine's memory.
    fn spare_bytes(self) -> u64 {
        let Self::Own(memory) = self else { return u64::MAX };
        memory.free_bytes.unwrap_or(memory.total_bytes).saturating_sub(RESERVE_BYTES) / MIB * MIB
    }

    fn extent(self, bytes: u64, wanted_bytes: u64) -> String {
        let whole = match self {
            Self::Software => "of the machine's memory, as the adapter is software".to_owned(),
            Self::Shared => "of the memory that the card shares with the machine".to_owned(),
            Self::Unknown => "of a memory whose size the driver does not tell".to_owned(),
            Self::Own(memory) => {
                format!(
                    "of {} MiB ({} %)",
                    memory.total_bytes / MIB,
                    (100 * bytes + memory.total_bytes / 2) / memory.total_bytes.max(1)
                )
            }
        };
        let shortfall = if bytes < wanted_bytes {
            format!("; the rest of {} MiB was not free", wanted_bytes / MIB)
        } else {
            String::new()
        };
        format!("{} MiB {whole}{shortfall}", bytes / MIB)
    }
}

impl MemoryShare {
    /// Allocates `percent` of the card's memory, or as much of that as is free.
    pub(super) fn allocate(device: &Device, adapter: &GpuAdapter, percent: u8) -> Result<Self, GpuError> {
        let kind = MemoryKind::of(adapter);
        let wanted_bytes = kind.wanted_bytes(percent);
        let limits = device.gpu().limits();
        let bytes_max =
            BUFFER_BYTES_MAX.min(limits.max_storage_buffer_binding_size).min(limits.max_buffer_size);
        let buffer_bytes = (bytes_max.min(wanted_bytes / BUFFERS_MIN) / MIB).max(1) * MIB;
        let mut missing_bytes = wanted_bytes.min(kind.spare_bytes());
        let mut buffers = Vec::new();
        while missing_bytes > 0 {
            let Some(buffer) = try_buffer(device, missing_bytes.min(buffer_bytes)) else {
                // The card is full, and the other tests need room.
                let reserve = usize::try_from(RESERVE_BYTES / buffer_bytes).unwrap_or(usize::MAX);
                let kept = buffers.len() - reserve.min(buffers.len() / 2);
                buffers.drain(kept..).for_each(|buffer: wgpu::Buffer| buffer.destroy());
                break;
            };
            missing_bytes -= buffer.size();
            buffers.push(buffer);
        }
        device.check()?;
        let extent = kind.extent(buffers.iter().map(wgpu::Buffer::size).sum(), wanted_bytes);
        Ok(Self { buffers, extent })
    }
}

/// Returns `None` if the card is out of memory, which leaves the device in service.
fn try_buffer(device: &Device, bytes: u64) -> Option<wgpu::Buffer> {
    let scope = device.gpu().push_error_scope(wgpu::ErrorFilter::OutOfMemory);
    let buffer = device.buffer(bytes, wgpu::BufferUsages::STORAGE);
    pollster::block_on(scope.pop()).is_none().then_some(buffer)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_share_leaves_a_reserve_and_says_when_it_is_smaller_than_asked() {
        let card = |free_bytes| MemoryKind::Own(CardMemory { total_bytes: 8192 * MIB + 5, free_bytes });
        assert_eq!(card(None).wanted_bytes(50), 4096 * MIB);
        assert_eq!(card(None).wanted_bytes(255), 8192 * MIB);
        assert_eq!(card(None).spare_bytes(), 7680 * MIB);
        assert_eq!(card(Some(2000 * MIB + 7)).spare_bytes(), 1488 * MIB);
        assert_eq!(card(Some(MIB)).spare_bytes(), 0);
        assert_eq!(card(None).extent(4096 * MIB, 4096 * MIB), "4096 MiB of 8192 MiB (50 %)");
        assert_eq!(
            card(None).extent(1488 * MIB, 4096 * MIB),
            "1488 MiB of 8192 MiB (18 %); the rest of 4096 MiB was not free"
        );
    }
}
