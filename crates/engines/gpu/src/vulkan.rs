//! Asks a Vulkan driver for facts that wgpu does not pass on. Other backends give none.

/// The card's own memory.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) struct CardMemory {
    pub(super) total_bytes: u64,
    /// How much this process may still allocate without displacing other data, if the driver tells.
    pub(super) free_bytes: Option<u64>,
}

#[cfg(any(target_os = "linux", windows))]
pub(super) use queries::{memory, uuid};

#[cfg(not(any(target_os = "linux", windows)))]
pub(super) fn uuid(_: &wgpu::Adapter) -> Option<u128> {
    None
}

#[cfg(not(any(target_os = "linux", windows)))]
pub(super) fn memory(_: &wgpu::Adapter) -> Option<CardMemory> {
    None
}

#[cfg(any(target_os = "linux", windows))]
mod queries {
    use ash::vk;

    use super::CardMemory;

    /// Runs `query` if the adapter has Vulkan 1.1, which defines both queries below.
    fn ask<T>(
        adapter: &wgpu::Adapter,
        query: impl FnOnce(&ash::Instance, &wgpu::hal::vulkan::Adapter) -> Option<T>,
    ) -> Option<T> {
        // SAFETY: the queries only read properties, and destroy nothing.
        let adapter = unsafe { adapter.as_hal::<wgpu::hal::api::Vulkan>() }?;
        let instance = adapter.shared_instance();
        let device_version = adapter.physical_device_capabilities().properties().api_version;
        if device_version.min(instance.instance_api_version()) < vk::API_VERSION_1_1 {
            return None;
        }
        query(instance.raw_instance(), &adapter)
    }

    /// Returns the device's UUID, unless it is zero.
    pub(crate) fn uuid(adapter: &wgpu::Adapter) -> Option<u128> {
        ask(adapter, |instance, adapter| {
            let mut ids = vk::PhysicalDeviceIDProperties::default();
            let mut properties = vk::PhysicalDeviceProperties2::default().push_next(&mut ids);
            // SAFETY: the device belongs to the instance, and both have Vulkan 1.1.
            unsafe {
                instance.get_physical_device_properties2(adapter.raw_physical_device(), &mut properties);
            }
            Some(u128::from_be_bytes(ids.device_uuid)).filter(|uuid| *uuid != 0)
        })
    }

    /// Returns the largest heap that is local to the device.
    pub(crate) fn memory(adapter: &wgpu::Adapter) -> Option<CardMemory> {
        ask(adapter, |instance, adapter| {
            let has_budget =
                adapter.physical_device_capabilities().supports_extension(ash::ext::memory_budget::NAME);
            let mut budget = vk::PhysicalDeviceMemoryBudgetPropertiesEXT::default();
            let mut properties = vk::PhysicalDeviceMemoryProperties2::default();
            if has_budget {
                properties = properties.push_next(&mut budget);
            }
            let device = adapter.raw_physical_device();
            // SAFETY: the device belongs to the instance, both have Vulkan 1.1, and the budget is asked for only with
            // its extension.
            unsafe { instance.get_physical_device_memory_properties2(device, &mut properties) };
            let memory = properties.memory_properties;
            let (index, heap) = (0..)
                .zip(memory.memory_heaps_as_slice())
                .filter(|(_, heap)| heap.flags.contains(vk::MemoryHeapFlags::DEVICE_LOCAL))
                .max_by_key(|(_, heap)| heap.size)?;
            let free_bytes = budget.heap_budget[index].saturating_sub(budget.heap_usage[index]);
            Some(CardMemory { total_bytes: heap.size, free_bytes: has_budget.then_some(free_bytes) })
        })
    }
}
