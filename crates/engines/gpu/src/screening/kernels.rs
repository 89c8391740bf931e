//! Assembles the kernels of `shaders/screening/`, and says which features each needs.
//!
//! `screening/float.wgsl` is not a file: it selects the width of the floats.

use super::floats::FloatWidth;
use crate::{
    adapter::GpuAdapter,
    shader::{Variant, expand_includes_from, shared},
};

/// A kernel that only a screening runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum ScreeningKernel {
    Matrix(FloatWidth),
    RandomFloats(FloatWidth),
    Subgroups,
    Memory,
}

impl ScreeningKernel {
    pub fn all() -> Vec<Self> {
        let floats =
            FloatWidth::ALL.into_iter().flat_map(|width| [Self::Matrix(width), Self::RandomFloats(width)]);
        floats.chain([Self::Subgroups, Self::Memory]).collect()
    }

    pub fn name(self) -> &'static str {
        match self {
            Self::Matrix(FloatWidth::F16) => "matrix-f16",
            Self::Matrix(FloatWidth::F32) => "matrix-f32",
            Self::Matrix(FloatWidth::F64) => "matrix-f64",
            Self::RandomFloats(FloatWidth::F16) => "random-f16",
            Self::RandomFloats(FloatWidth::F32) => "random-f32",
            Self::RandomFloats(FloatWidth::F64) => "random-f64",
            Self::Subgroups => "subgroups",
            Self::Memory => "memory",
        }
    }

    pub fn float_width(self) -> Option<FloatWidth> {
        match self {
            Self::Matrix(width) | Self::RandomFloats(width) => Some(width),
            Self::Subgroups | Self::Memory => None,
        }
    }

    /// Returns the complete WGSL source, with includes expanded.
    pub fn source(self) -> String {
        let text = match self {
            Self::Matrix(_) => include_str!("../../../../../shaders/screening/matrix.wgsl"),
            Self::RandomFloats(_) => include_str!("../../../../../shaders/screening/random_floats.wgsl"),
            Self::Subgroups => include_str!("../../../../../shaders/screening/subgroups.wgsl"),
            Self::Memory => include_str!("../../../../../shaders/screening/memory.wgsl"),
        };
        expand_includes_from(text, &|name| match name {
            "screening/float.wgsl" => self.float_width().map(float_source),
            "screening/float_bits.wgsl" => {
                Some(include_str!("../../../../../shaders/screening/float_bits.wgsl"))
            }
            "screening/work.wgsl" => Some(include_str!("../../../../../shaders/screening/work.wgsl")),
            _ => shared(name, Variant::Base),
        })
    }

    pub(crate) fn features(self) -> wgpu::Features {
        self.need().map_or(wgpu::Features::empty(), |(features, _)| features)
    }

    /// Returns why the adapter cannot run the kernel, if it cannot.
    pub(super) fn obstacle(self, adapter: &GpuAdapter) -> Option<&'static str> {
        let (features, lack) = self.need()?;
        (!adapter.wgpu().features().contains(features)).then_some(lack)
    }

    /// Returns the features beyond WebGPU's baseline, and the words for their lack.
    fn need(self) -> Option<(wgpu::Features, &'static str)> {
        match (self, self.float_width()) {
            (Self::Subgroups, _) => {
                Some((wgpu::Features::SUBGROUP, "the driver offers no subgroup operations"))
            }
            (_, Some(FloatWidth::F16)) => {
                Some((wgpu::Features::SHADER_F16, "the driver offers no 16-bit floats"))
            }
            (_, Some(FloatWidth::F64)) => Some((
                wgpu::Features::SHADER_F64 | wgpu::Features::SHADER_INT64,
                "the driver does not offer both floats and integers of 64 bits",
            )),
            (_, Some(FloatWidth::F32) | None) => None,
        }
    }
}

fn float_source(width: FloatWidth) -> &'static str {
    match width {
        FloatWidth::F16 => include_str!("../../../../../shaders/screening/f16.wgsl"),
        FloatWidth::F32 => include_str!("../../../../../shaders/screening/f32.wgsl"),
        FloatWidth::F64 => include_str!("../../../../../shaders/screening/f64.wgsl"),
    }
}
