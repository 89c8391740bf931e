//! Treats the processes of cards as a part of their worker: they count in its load, and stay off its cores in quarantine.

use std::sync::{Arc, LazyLock};

use crate::{
    load::process::CountedChild,
    machine::confinement::{ConfinedProcess, Confinement},
};

pub(crate) static CONFINEMENT: LazyLock<Arc<Confinement>> = LazyLock::new(Arc::default);

/// It must be dropped before the process is reaped, because the id may be reused.
#[derive(Debug)]
pub struct EnlistedProcess {
    _confined: ConfinedProcess,
    _counted: CountedChild,
}

impl EnlistedProcess {
    pub fn new(id: u32) -> Self {
        Self { _confined: CONFINEMENT.admit_process(id), _counted: CountedChild::new(id) }
    }
}
