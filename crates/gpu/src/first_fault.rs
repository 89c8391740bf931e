//! Tells why an engine is out of service.

use crate::{GpuEngine, GpuError};

impl GpuEngine {
    /// Returns the device's first failure. A driver may report one while no call waits for it.
    pub fn first_fault(&self) -> Option<GpuError> {
        self.device.check().err()
    }
}
