//! Asks Mesa's RADV what it makes of a kernel for an AMD card that the machine need not have.
//!
//! With [`FAMILY_VARIABLE`] set, RADV offers a card of that family, which compiles kernels but cannot run them.
//! wgpu does not expose a compiler's statistics, so this module calls Vulkan itself. It translates the kernel with
//! the options that wgpu uses on RADV, and enables the features that change the compiled code.

use std::{collections::BTreeMap, ffi::CStr};

use ash::{ext::robustness2, khr::pipeline_executable_properties, vk};

use super::translation::SpecialisedKernel;

/// The environment variable that names the family. RADV reads it when it is loaded, so each family needs a process
/// of its own.
pub const FAMILY_VARIABLE: &str = "RADV_FORCE_FAMILY";
const ENTRY_POINT: &CStr = c"main";

/// The reason that there is no estimate.
#[derive(Debug, thiserror::Error)]
pub enum EstimateError {
    #[error(
        "Mesa's Vulkan driver for AMD cards (RADV) is missing, or cannot compile for a {0} that is not there; \
         install mesa-vulkan-drivers on Debian, Ubuntu and Fedora, or vulkan-radeon on Arch"
    )]
    NoCompiler(String),
    #[error("a kernel cannot be translated to SPIR-V: {0}; the tests of quorate-gpu say more")]
    Translation(#[from] naga::back::spv::Error),
    #[error("RADV failed: {0}; try another version of Mesa")]
    Vulkan(#[from] vk::Result),
    #[error("RADV reports no statistic `{0}`; try another version of Mesa")]
    NoStatistic(&'static str),
}

/// What the compiler reports of one kernel.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct KernelEstimate {
    pub instructions: u64,
    /// The 32-bit vector registers of an invocation.
    pub registers: u64,
    /// The vector and scalar registers that did not fit.
    pub spills: u64,
    /// The waves that can share a SIMD unit.
    pub waves: u64,
    /// The cycles of one wave that runs alone. Like `cycles`, it weights each loop and branch by a fixed factor.
    pub latency_cycles: u64,
    /// The cycles per wave of a full unit, which RADV calls inverse throughput.
    pub cycles: u64,
}

/// RADV's compiler for one family of cards.
pub struct RadvCompiler {
    device: ash::Device,
    instance: ash::Instance,
    version: String,
    /// Keeps the Vulkan loader in memory.
    _loader: ash::Entry,
}

impl RadvCompiler {
    /// Opens the card of `family`, which [`FAMILY_VARIABLE`] must name.
    ///
    /// # Errors
    /// Returns [`EstimateError::NoCompiler`] if no driver offers that card.
    pub fn open(family: &str) -> Result<Self, EstimateError> {
        let missing = || EstimateError::NoCompiler(family.to_owned());
        // SAFETY: this loads the system's Vulkan loader, as wgpu does, and `Self` keeps it until the last call.
        let loader = unsafe { ash::Entry::load() }.map_err(|_| missing())?;
        let application = vk::ApplicationInfo::default().api_version(vk::API_VERSION_1_3);
        let info = vk::InstanceCreateInfo::default().application_info(&application);
        // SAFETY: `info` borrows all that it points to.
        let instance = unsafe { loader.create_instance(&info, None) }.map_err(|_| missing())?;
        let opened = find_card(&instance, family)
            .ok_or_else(missing)
            .and_then(|(card, version)| Ok((open_card(&instance, card)?, version)));
        match opened {
            Ok((device, version)) => Ok(Self { device, instance, version, _loader: loader }),
            Err(error) => {
                // SAFETY: no object was created from the instance, and it is not used again.
                unsafe { instance.destroy_instance(None) };
                Err(error)
            }
        }
    }

    /// Returns the driver's version, such as `Mesa 22.3.6`.
    pub fn version(&self) -> &str {
        &self.version
    }

    /// Compiles a kernel, and returns the compiler's statistics.
    ///
    /// # Errors
    /// Returns an [`EstimateError`] if the kernel is invalid or the driver fails.
    pub fn estimate(&self, kernel: &SpecialisedKernel) -> Result<KernelEstimate, EstimateError> {
        let statistics = self.statistics(&kernel.to_spirv()?, &bindings(kernel))?;
        let value =
            |name: &'static str| statistics.get(name).copied().ok_or(EstimateError::NoStatistic(name));
        Ok(KernelEstimate {
            instructions: value("Instructions")?,
            registers: value("VGPRs")?,
            spills: value("Spilled VGPRs")? + value("Spilled SGPRs")?,
            waves: value("Subgroups per SIMD")?,
            latency_cycles: value("Latency")?,
            cycles: value("Inverse Throughput")?,
        })
    }

    fn statistics(
        &self,
        code: &[u32],
        bindings: &[vk::DescriptorSetLayoutBinding<'_>],
    ) -> Result<BTreeMap<String, u64>, vk::Result> {
        let device = &self.device;
        let mut objects = PipelineObjects {
            device,
            set: vk::DescriptorSetLayout::null(),
            layout: vk::PipelineLayout::null(),
            module: vk::ShaderModule::null(),
            pipeline: vk::Pipeline::null(),
        };
        let set = vk::DescriptorSetLayoutCreateInfo::default().bindings(bindings);
        // SAFETY: naga has validated the module from which `code` and `bindings` come. Every handle belongs to
        // `device`, which has the extension for statistics, and lives until `objects` is dropped.
        unsafe {
            objects.set = device.create_descriptor_set_layout(&set, None)?;
            let sets = [objects.set];
            let layout = vk::PipelineLayoutCreateInfo::default().set_layouts(&sets);
            objects.layout = device.create_pipeline_layout(&layout, None)?;
            objects.module =
                device.create_shader_module(&vk::ShaderModuleCreateInfo::default().code(code), None)?;
            let stage = vk::PipelineShaderStageCreateInfo::default()
                .stage(vk::ShaderStageFlags::COMPUTE)
                .module(objects.module)
                .name(ENTRY_POINT);
            let pipeline = vk::ComputePipelineCreateInfo::default()
                .stage(stage)
                .layout(objects.layout)
                .flags(vk::PipelineCreateFlags::CAPTURE_STATISTICS_KHR);
            let pipelines = device.create_compute_pipelines(vk::PipelineCache::null(), &[pipeline], None);
            objects.pipeline = pipelines.map_err(|(_, error)| error)?[0];
            let executable = vk::PipelineExecutableInfoKHR::default().pipeline(objects.pipeline);
            let extension = pipeline_executable_properties::Device::new(&self.instance, device);
            Ok(extension
                .get_pipeline_executable_statistics(&executable)?
                .iter()
                .filter_map(named_count)
                .collect())
        }
    }
}

impl Drop for RadvCompiler {
    fn drop(&mut self) {
        // SAFETY: the device has run nothing, and its objects were destroyed by the calls that created them.
        unsafe {
            self.device.destroy_device(None);
            self.instance.destroy_instance(None);
        }
    }
}

/// Destroys the objects of one compilation. Those that were not created are null.
struct PipelineObjects<'a> {
    device: &'a ash::Device,
    set: vk::DescriptorSetLayout,
    layout: vk::PipelineLayout,
    module: vk::ShaderModule,
    pipeline: vk::Pipeline,
}

impl Drop for PipelineObjects<'_> {
    fn drop(&mut self) {
        // SAFETY: the handles belong to the device and are not in use. Vulkan ignores a null handle.
        unsafe {
            self.device.destroy_pipeline(self.pipeline, None);
            self.device.destroy_shader_module(self.module, None);
            self.device.destroy_pipeline_layout(self.layout, None);
            self.device.destroy_descriptor_set_layout(self.set, None);
        }
    }
}

/// Returns the name and value of a statistic that is an unsigned integer.
fn named_count(statistic: &vk::PipelineExecutableStatisticKHR<'_>) -> Option<(String, u64)> {
    if statistic.format != vk::PipelineExecutableStatisticFormatKHR::UINT64 {
        return None;
    }
    // SAFETY: the format says that the union holds this field.
    let count = unsafe { statistic.value.u64 };
    Some((statistic.name_as_c_str().ok()?.to_string_lossy().into_owned(), count))
}

/// Returns RADV's card of `family`, and the driver's version.
fn find_card(instance: &ash::Instance, family: &str) -> Option<(vk::PhysicalDevice, String)> {
    // SAFETY: the instance is alive.
    let cards = unsafe { instance.enumerate_physical_devices() }.ok()?;
    cards.into_iter().find_map(|card| {
        let mut driver = vk::PhysicalDeviceDriverProperties::default();
        let mut properties = vk::PhysicalDeviceProperties2::default().push_next(&mut driver);
        // SAFETY: the card belongs to the instance, which asked for a version of Vulkan with this function.
        unsafe { instance.get_physical_device_properties2(card, &mut properties) };
        let name = properties.properties.device_name_as_c_str().ok()?.to_string_lossy().to_lowercase();
        let version = driver.driver_info_as_c_str().ok()?.to_string_lossy().into_owned();
        (driver.driver_id == vk::DriverId::MESA_RADV && name.contains(family)).then_some((card, version))
    })
}

fn open_card(instance: &ash::Instance, card: vk::PhysicalDevice) -> Result<ash::Device, vk::Result> {
    let extensions = [pipeline_executable_properties::NAME.as_ptr(), robustness2::NAME.as_ptr()];
    let queues = [vk::DeviceQueueCreateInfo::default().queue_priorities(&[1.0])];
    let features = vk::PhysicalDeviceFeatures::default().shader_int64(true).robust_buffer_access(true);
    let mut robustness = vk::PhysicalDeviceRobustness2FeaturesEXT::default().robust_buffer_access2(true);
    let mut statistics =
        vk::PhysicalDevicePipelineExecutablePropertiesFeaturesKHR::default().pipeline_executable_info(true);
    let info = vk::DeviceCreateInfo::default()
        .queue_create_infos(&queues)
        .enabled_extension_names(&extensions)
        .enabled_features(&features)
        .push_next(&mut robustness)
        .push_next(&mut statistics);
    // SAFETY: the card belongs to the instance, and `info` borrows all that it points to. The driver reports a
    // missing feature or extension as an error.
    unsafe { instance.create_device(card, &info, None) }
}

/// Returns the buffers that a kernel binds, all of which are in group 0.
fn bindings(kernel: &SpecialisedKernel) -> Vec<vk::DescriptorSetLayoutBinding<'static>> {
    let bindings = kernel.module.global_variables.iter().filter_map(|(_, variable)| {
        let kind = match variable.space {
            naga::AddressSpace::Uniform => vk::DescriptorType::UNIFORM_BUFFER,
            _ => vk::DescriptorType::STORAGE_BUFFER,
        };
        let binding = vk::DescriptorSetLayoutBinding::default().binding(variable.binding?.binding);
        Some(binding.descriptor_type(kind).descriptor_count(1).stage_flags(vk::ShaderStageFlags::COMPUTE))
    });
    bindings.collect()
}
