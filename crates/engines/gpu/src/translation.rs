//! Translates a kernel as wgpu does before it calls a driver, for compilers that run without an adapter.

use std::error::Error;

use naga::{
    Module, ShaderStage,
    back::{pipeline_constants::process_overrides, spv},
    proc::{BoundsCheckPolicies, BoundsCheckPolicy},
    valid::{Capabilities, ModuleInfo, ValidationFlags, Validator},
};

pub use super::device::RUNTIME_CHECKS;
use super::{
    kernel::{KernelKey, ZERO_WORKGROUP_MEMORY},
    screening::ScreeningKernel,
    shader::Variant,
};

const ENTRY_POINT: &str = "main";

/// A valid kernel whose pipeline constants have their values.
#[derive(Debug)]
pub struct SpecialisedKernel {
    pub module: Module,
    pub info: ModuleInfo,
}

impl SpecialisedKernel {
    /// # Errors
    /// Returns naga's error if the shader is invalid.
    pub fn new(kernel: KernelKey, variant: Variant) -> Result<Self, Box<dyn Error>> {
        Self::of_source(&kernel.shader().source(variant), &kernel.overrides())
    }

    /// # Errors
    /// Returns naga's error if the shader is invalid.
    pub fn of_source(source: &str, overrides: &[(&str, f64)]) -> Result<Self, Box<dyn Error>> {
        Self::with_capabilities(source, overrides, Capabilities::SHADER_INT64)
    }

    /// Translates a kernel of a screening, with only the capabilities that its features grant.
    ///
    /// # Errors
    /// Returns naga's error if the shader is invalid.
    pub fn of_screening(kernel: ScreeningKernel) -> Result<Self, Box<dyn Error>> {
        let grants = [
            (wgpu::Features::SHADER_F16, Capabilities::SHADER_FLOAT16),
            (wgpu::Features::SHADER_F64, Capabilities::FLOAT64),
            (wgpu::Features::SHADER_INT64, Capabilities::SHADER_INT64),
            (wgpu::Features::SUBGROUP, Capabilities::SUBGROUP),
        ];
        let granted = grants.into_iter().filter(|(feature, _)| kernel.features().contains(*feature));
        Self::with_capabilities(
            &kernel.source(),
            &[],
            granted.map(|(_, capabilities)| capabilities).collect(),
        )
    }

    fn with_capabilities(
        source: &str,
        overrides: &[(&str, f64)],
        capabilities: Capabilities,
    ) -> Result<Self, Box<dyn Error>> {
        let module = naga::front::wgsl::parse_str(source)?;
        let info = Validator::new(ValidationFlags::all(), capabilities).validate(&module)?;
        let constants = overrides.iter().map(|(name, value)| ((*name).to_owned(), *value)).collect();
        let entry_point = Some((ShaderStage::Compute, ENTRY_POINT));
        let (module, info) = process_overrides(&module, &info, entry_point, &constants)?;
        Ok(Self { module: module.into_owned(), info: info.into_owned() })
    }

    /// Returns SPIR-V for Vulkan 1.3, with the options that wgpu uses on Mesa's RADV.
    ///
    /// # Errors
    /// Returns naga's error if SPIR-V cannot express the kernel.
    pub fn to_spirv(&self) -> Result<Vec<u32>, spv::Error> {
        let options = spv::Options {
            lang_version: (1, 6),
            flags: spv::WriterFlags::empty(),
            // The card itself checks accesses to buffers.
            bounds_check_policies: BoundsCheckPolicies {
                index: BoundsCheckPolicy::Restrict,
                buffer: BoundsCheckPolicy::Unchecked,
                ..BoundsCheckPolicies::default()
            },
            zero_initialize_workgroup_memory: if ZERO_WORKGROUP_MEMORY {
                spv::ZeroInitializeWorkgroupMemoryMode::Native
            } else {
                spv::ZeroInitializeWorkgroupMemoryMode::None
            },
            force_loop_bounding: RUNTIME_CHECKS.force_loop_bounding,
            ..spv::Options::default()
        };
        let pipeline =
            spv::PipelineOptions { shader_stage: ShaderStage::Compute, entry_point: ENTRY_POINT.to_owned() };
        spv::write_vec(&self.module, &self.info, &options, Some(&pipeline))
    }
}
