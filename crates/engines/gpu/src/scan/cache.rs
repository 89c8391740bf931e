//! Compiles the shaders of routines, and keeps the ones that were used last.

use std::{
    collections::VecDeque,
    sync::{Arc, Mutex, MutexGuard, OnceLock, PoisonError},
};

use evaluator::routine::Routine;

use super::{
    KERNEL_NAME,
    columns::CardColumns,
    generate::{LaneSchedule, ScanShader},
    layout::RunForm,
    primes::CardPrimes,
    sizing::ScanSizing,
};
use crate::{device::Device, fault::GpuError};

const ROUTINES_MAX: usize = 64;

#[derive(Debug)]
pub(super) struct ScanKernel {
    pub(super) routine: Routine,
    pub(super) shader: ScanShader,
    pub(super) pipeline: wgpu::ComputePipeline,
    /// Only a queued kernel has them.
    pub(super) primes: Option<Arc<CardPrimes>>,
    /// Only a kernel with columns has it.
    pub(super) column_layout: Option<wgpu::BindGroupLayout>,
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
    /// The routine has no shader.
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
    compiling: Mutex<()>,
    primes: OnceLock<Arc<CardPrimes>>,
    pub(super) columns: CardColumns,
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
        let _compiling = self.compiling.lock().unwrap_or_else(PoisonError::into_inner);
        if let Some(state) = self.state(routine, form) {
            return Ok(state.kernel());
        }
        let primes = (shader.schedule() == LaneSchedule::Queued)
            .then(|| Arc::clone(self.primes.get_or_init(|| Arc::new(CardPrimes::new(device)))));
        let layout = primes.as_ref().map_or(device.layout(), |primes| &primes.layout);
        let column_layout = shader
            .layout
            .columns
            .map(|_| device.layout_with_columns(primes.is_some()).ok_or(GpuError::NoKernel));
        let column_layout = column_layout.transpose()?;
        let layout = column_layout.as_ref().unwrap_or(layout);
        let pipeline = device.compile_source(KERNEL_NAME, shader.source().to_owned(), Vec::new(), layout)?;
        let sizing =
            Mutex::new(ScanSizing::new(u32::try_from(shader.loops).unwrap_or(u32::MAX), shader.schedule()));
        let kernel = Arc::new(ScanKernel {
            routine: routine.clone(),
            shader,
            pipeline,
            primes,
            column_layout,
            sizing,
        });
        self.set_state(routine, form, KernelState::Compiled(Arc::clone(&kernel)));
        Ok(Some(kernel))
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
