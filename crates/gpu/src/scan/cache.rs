//! Compiles the shaders of routines when that is worth the wait, and keeps the ones that were used last.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use compute::routine::Routine;

use super::{deferrals::DeferralMemory, generate::ScanShader, sizing::ScanSizing};
use crate::{device::Device, fault::GpuError};

/// The name of every generated kernel in messages.
pub(crate) const KERNEL_NAME: &str = "scan";
const ROUTINES_MAX: usize = 64;
/// A CPU evaluates this many points without loops in about the time that a driver takes to compile a shader.
const STRAIGHT_POINTS_PER_COMPILATION: u128 = 1 << 24;
/// The same for points with loops.
const LOOPING_POINTS_PER_COMPILATION: u128 = 1 << 20;

/// Whether a short scan waits for the compiler.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ShaderWait {
    /// It does, because the result must be the GPU's.
    Always,
    /// It is left to the CPU, unless its kernel is compiled, or the scans that lacked this kernel are long together.
    /// So is a scan of any length whose kernel has lately deferred too much.
    IfWorthwhile,
}

#[derive(Debug)]
pub(super) struct ScanKernel {
    pub(super) shader: Arc<ScanShader>,
    pub(super) pipeline: wgpu::ComputePipeline,
    sizing: Mutex<ScanSizing>,
    deferrals: Mutex<DeferralMemory>,
}

impl ScanKernel {
    pub(super) fn deferrals(&self) -> MutexGuard<'_, DeferralMemory> {
        self.deferrals.lock().unwrap_or_else(PoisonError::into_inner)
    }

    pub(super) fn sizing(&self) -> MutexGuard<'_, ScanSizing> {
        self.sizing.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Debug, Clone)]
enum KernelState {
    /// The CPU has evaluated `points` points for want of this kernel.
    Generated {
        shader: Arc<ScanShader>,
        points: u128,
    },
    Compiled(Arc<ScanKernel>),
    /// The routine has no shader, or its compilation missed the deadline.
    Unavailable,
}

#[derive(Debug, Default)]
pub(crate) struct ScanKernels {
    /// The most recently used is the first.
    states: Mutex<VecDeque<(Routine, KernelState)>>,
    /// Locked during a compilation. The compiling thread holds a clone, even after its deadline.
    compiler: Mutex<Arc<()>>,
}

impl ScanKernels {
    /// Returns the kernel for a scan of `points` points, or `None` if the CPU should evaluate them.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub(super) fn kernel(
        &self,
        device: &Device,
        routine: &Routine,
        points: u128,
        compilation: ShaderWait,
    ) -> Result<Option<Arc<ScanKernel>>, GpuError> {
        let state =
            self.state(routine).unwrap_or_else(|| match ScanShader::generate(routine, device.variant()) {
                Some(shader) => KernelState::Generated { shader: Arc::new(shader), points: 0 },
                None => KernelState::Unavailable,
            });
        let state = match state {
            KernelState::Compiled(kernel) => return Ok(Some(kernel)),
            KernelState::Unavailable => KernelState::Unavailable,
            KernelState::Generated { shader, points: earlier } => {
                let points = points.saturating_add(earlier);
                let points_min = if shader.loops == 0 {
                    STRAIGHT_POINTS_PER_COMPILATION
                } else {
                    LOOPING_POINTS_PER_COMPILATION
                };
                if compilation == ShaderWait::Always || points >= points_min {
                    return self.compile(device, routine, shader);
                }
                KernelState::Generated { shader, points }
            }
        };
        self.set_state(routine, state);
        Ok(None)
    }

    fn compile(
        &self,
        device: &Device,
        routine: &Routine,
        shader: Arc<ScanShader>,
    ) -> Result<Option<Arc<ScanKernel>>, GpuError> {
        let compiler = self.compiler.lock().unwrap_or_else(PoisonError::into_inner);
        match self.state(routine) {
            Some(KernelState::Compiled(kernel)) => return Ok(Some(kernel)),
            Some(KernelState::Unavailable) => return Ok(None),
            _ => {}
        }
        // A compiler that missed its deadline cannot be stopped, so no other is started while it runs.
        if Arc::strong_count(&compiler) > 1 {
            return Ok(None);
        }
        match device.compile_generated(KERNEL_NAME, shader.source().to_owned(), Arc::clone(&compiler)) {
            Ok(pipeline) => {
                let sizing = Mutex::new(ScanSizing::new(u32::try_from(shader.loops).unwrap_or(u32::MAX)));
                let kernel = Arc::new(ScanKernel { shader, pipeline, sizing, deferrals: Mutex::default() });
                self.set_state(routine, KernelState::Compiled(Arc::clone(&kernel)));
                Ok(Some(kernel))
            }
            Err(GpuError::SlowCompiler { device, waited_s }) => {
                tracing::warn!(
                    "{device} did not compile a statement's shader within {waited_s} s; the CPU takes it"
                );
                self.set_state(routine, KernelState::Unavailable);
                Ok(None)
            }
            Err(error) => Err(device.fail(error)),
        }
    }

    fn state(&self, routine: &Routine) -> Option<KernelState> {
        let mut states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        let index = states.iter().position(|(known, _)| known == routine)?;
        states.make_contiguous()[..=index].rotate_right(1);
        Some(states[0].1.clone())
    }

    /// Keeps a kernel that another thread has compiled meanwhile.
    fn set_state(&self, routine: &Routine, state: KernelState) {
        let mut states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        match states.iter_mut().find(|(known, _)| known == routine) {
            Some((_, known @ KernelState::Generated { .. })) => *known = state,
            Some(_) => {}
            None => {
                states.push_front((routine.clone(), state));
                states.truncate(ROUTINES_MAX);
            }
        }
    }
}
