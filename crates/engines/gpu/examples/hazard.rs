//! Records two writes to one buffer without a barrier, and submits nothing. `scripts/test-drivers` trusts the silence of
//! Vulkan's validation layers only after they have reported this hazard.

use std::error::Error;

use ash::vk;

fn main() -> Result<(), Box<dyn Error>> {
    let queues = [vk::DeviceQueueCreateInfo::default().queue_priorities(&[1.0])];
    let device_info = vk::DeviceCreateInfo::default().queue_create_infos(&queues);
    let buffer_info = vk::BufferCreateInfo::default().size(256).usage(vk::BufferUsageFlags::TRANSFER_DST);
    // SAFETY: each handle is used with the instance or device that made it, and the commands never run.
    unsafe {
        let loader = ash::Entry::load()?;
        let instance = loader.create_instance(&vk::InstanceCreateInfo::default(), None)?;
        let adapter = *instance.enumerate_physical_devices()?.first().ok_or("no adapter")?;
        let device = instance.create_device(adapter, &device_info, None)?;
        let buffer = device.create_buffer(&buffer_info, None)?;
        let needs = device.get_buffer_memory_requirements(buffer);
        let memory_info = vk::MemoryAllocateInfo::default()
            .allocation_size(needs.size)
            .memory_type_index(needs.memory_type_bits.trailing_zeros());
        let memory = device.allocate_memory(&memory_info, None)?;
        device.bind_buffer_memory(buffer, memory, 0)?;
        let pool = device.create_command_pool(&vk::CommandPoolCreateInfo::default(), None)?;
        let commands_info =
            vk::CommandBufferAllocateInfo::default().command_pool(pool).command_buffer_count(1);
        let commands = device.allocate_command_buffers(&commands_info)?[0];
        device.begin_command_buffer(commands, &vk::CommandBufferBeginInfo::default())?;
        device.cmd_fill_buffer(commands, buffer, 0, vk::WHOLE_SIZE, 1);
        device.cmd_fill_buffer(commands, buffer, 0, vk::WHOLE_SIZE, 2);
        device.destroy_command_pool(pool, None);
        device.destroy_buffer(buffer, None);
        device.free_memory(memory, None);
        device.destroy_device(None);
        instance.destroy_instance(None);
    }
    Ok(())
}
