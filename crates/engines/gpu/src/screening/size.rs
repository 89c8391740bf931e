//! Sizes a round, so that it fills a large card and does not keep a small one for long.

use crate::adapter::GpuAdapter;

/// The factor by which a software adapter's loops are shorter.
const SOFTWARE_SHORTENING: u32 = 32;

/// Fixes the work of a round.
#[derive(Debug, Clone, Copy, PartialEq, Eq, serde::Serialize, serde::Deserialize)]
pub enum CardSize {
    Software,
    /// Any hardware but a discrete card.
    Small,
    Discrete,
}

impl CardSize {
    pub(super) fn of(adapter: &GpuAdapter) -> Self {
        match adapter.info().device_type {
            wgpu::DeviceType::Cpu => Self::Software,
            wgpu::DeviceType::DiscreteGpu => Self::Discrete,
            _ => Self::Small,
        }
    }

    /// Returns the class of a test whose rounds depend only on the size.
    pub(super) fn class(self) -> String {
        match self {
            Self::Software => "software adapters",
            Self::Small => "small cards",
            Self::Discrete => "discrete cards",
        }
        .to_owned()
    }

    /// Returns how many workgroups compute the same results. The largest cards have about 300 compute units, each of
    /// which runs a dozen workgroups at a time.
    pub(super) fn copies(self) -> u32 {
        match self {
            Self::Software => 4,
            Self::Small => 256,
            Self::Discrete => 4096,
        }
    }

    /// Returns the length of a loop that has `on_hardware` turns on a card.
    pub(super) fn shortened(self, on_hardware: u32) -> u32 {
        if self == Self::Software { on_hardware.div_ceil(SOFTWARE_SHORTENING) } else { on_hardware }
    }
}
