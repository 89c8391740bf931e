//! Compiles the shaders of routines, and keeps the ones that were used last.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use evaluator::routine::Routine;

use super::{generate::ScanShader, sizing::ScanSizing};
use crate::{device::Device, fault::GpuError};

/// The name of every generated kernel in messages.
pub(crate) const KERNEL_NAME: &str = "scan";
const ROUTINES_MAX: usize = 64;

#[derive(Debug)]
pub(super) struct ScanKernel {
    pub(super) shader: ScanShader,
    pub(super) pipeline: wgpu::ComputePipeline,
    sizing: Mutex<ScanSizing>,
}

impl ScanKernel {
    pub(super) fn sizing(&self) -> MutexGuard<'_, ScanSizing> {
        self.sizing.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

#[derive(Debug, Clone)]
enum KernelState {
    Compiled(Arc<ScanKernel>),
    /// The routine has no shader, or its compilation missed the deadline.
    Unavailable,
}

impl KernelState {
    fn kernel(self) -> Option<Arc<ScanKernel>> {
        if let Self::Compiled(kernel) = self { Some(kernel) } else { None }
    }
}

#[derive(Debug, Default)]
pub(crate) struct ScanKernels {
    /// The most recently used is the first.
    states: Mutex<VecDeque<(Routine, KernelState)>>,
    /// Locked during a compilation. The compiling thread holds a clone, even after its deadline.
    compiler: Mutex<Arc<()>>,
}

impl ScanKernels {
    /// Returns the kernel of a routine, or `None` if the CPU must evaluate it.
    ///
    /// # Errors
    /// Returns a [`GpuError`] if the device fails.
    pub(super) fn kernel(
        &self,
        device: &Device,
        routine: &Routine,
    ) -> Result<Option<Arc<ScanKernel>>, GpuError> {
        if let Some(state) = self.state(routine) {
            return Ok(state.kernel());
        }
        let Some(shader) = ScanShader::generate(routine, device.variant()) else {
            self.set_state(routine, KernelState::Unavailable);
            return Ok(None);
        };
        let compiler = self.compiler.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(state) = self.state(routine) {
            return Ok(state.kernel());
        }
        // A compiler that missed its deadline cannot be stopped, so no other is started while it runs.
        if Arc::strong_count(&compiler) > 1 {
            return Ok(None);
        }
        match device.compile_generated(KERNEL_NAME, shader.source().to_owned(), Arc::clone(&compiler)) {
            Ok(pipeline) => {
                let sizing = Mutex::new(ScanSizing::new(u32::try_from(shader.loops).unwrap_or(u32::MAX)));
                let kernel = Arc::new(ScanKernel { shader, pipeline, sizing });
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
        if states.iter().all(|(known, _)| known != routine) {
            states.push_front((routine.clone(), state));
            states.truncate(ROUTINES_MAX);
        }
    }
}
