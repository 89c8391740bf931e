//! Compiles the shaders of routines, and keeps the ones that were used last.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use evaluator::routine::Routine;

use super::{generate::ScanShader, layout::RunForm, sizing::ScanSizing};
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

#[derive(Debug)]
struct KnownKernel {
    routine: Routine,
    form: RunForm,
    state: KernelState,
}

#[derive(Debug, Default)]
pub(crate) struct ScanKernels {
    /// The most recently used is the first.
    states: Mutex<VecDeque<KnownKernel>>,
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
        form: &RunForm,
    ) -> Result<Option<Arc<ScanKernel>>, GpuError> {
        if let Some(state) = self.state(routine, form) {
            return Ok(state.kernel());
        }
        let Some(shader) = ScanShader::for_runs(routine, form, device.variant()) else {
            self.set_state(routine, form, KernelState::Unavailable);
            return Ok(None);
        };
        if let Some(kernel) = self.with_source(routine, shader.source()) {
            self.set_state(routine, form, KernelState::Compiled(Arc::clone(&kernel)));
            return Ok(Some(kernel));
        }
        let compiler = self.compiler.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(state) = self.state(routine, form) {
            return Ok(state.kernel());
        }
        // A compiler that missed its deadline cannot be stopped, so no other is started while it runs.
        if Arc::strong_count(&compiler) > 1 {
            return Ok(None);
        }
        match device.compile_generated(KERNEL_NAME, shader.source().to_owned(), Arc::clone(&compiler)) {
            Ok(pipeline) => {
                let sizing = Mutex::new(ScanSizing::new(
                    u32::try_from(shader.loops).unwrap_or(u32::MAX),
                    shader.schedule(),
                ));
                let kernel = Arc::new(ScanKernel { shader, pipeline, sizing });
                self.set_state(routine, form, KernelState::Compiled(Arc::clone(&kernel)));
                Ok(Some(kernel))
            }
            Err(GpuError::SlowCompiler { device, waited_s }) => {
                tracing::warn!(
                    "{device} did not compile a statement's shader within {waited_s} s; the CPU takes it"
                );
                self.set_state(routine, form, KernelState::Unavailable);
                Ok(None)
            }
            Err(error) => Err(device.fail(error)),
        }
    }

    fn state(&self, routine: &Routine, form: &RunForm) -> Option<KernelState> {
        let mut states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        let index = states.iter().position(|known| known.routine == *routine && known.form == *form)?;
        states.make_contiguous()[..=index].rotate_right(1);
        Some(states[0].state.clone())
    }

    /// Returns the routine's kernel for another form of runs, if it is the same.
    fn with_source(&self, routine: &Routine, source: &str) -> Option<Arc<ScanKernel>> {
        let states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        let is_in_rows = |known: &&KnownKernel| !matches!(known.form, RunForm::Wrapped(_));
        let others = states.iter().filter(|known| known.routine == *routine).filter(is_in_rows);
        others
            .filter_map(|known| known.state.clone().kernel())
            .find(|kernel| kernel.shader.source() == source)
    }

    /// Keeps a kernel that another thread has compiled meanwhile.
    fn set_state(&self, routine: &Routine, form: &RunForm, state: KernelState) {
        let mut states = self.states.lock().unwrap_or_else(PoisonError::into_inner);
        if states.iter().all(|known| known.routine != *routine || known.form != *form) {
            states.push_front(KnownKernel { routine: routine.clone(), form: form.clone(), state });
            states.truncate(ROUTINES_MAX);
        }
    }
}
