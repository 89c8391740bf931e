//! Keeps threads and processes off the cores that are in quarantine.
//!
//! They may use the cores that the process started with, less those in quarantine, or all of them if none would be left.
//! A thread that has pinned itself, as those of a screening do, stays where it is.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{Arc, Mutex, MutexGuard, PoisonError},
};

use rayon::ThreadPoolBuilder;
use screening::machine::cores;
use tracing::warn;
use wire::identity::NodeId;

/// A set of threads and processes that avoid the same cores.
#[derive(Debug, Default)]
pub(crate) struct Confinement(Mutex<ConfinementState>);

#[derive(Debug, Default)]
struct ConfinementState {
    /// The cores to avoid for each worker that the members serve. The workers of one process may share sandboxes.
    avoided: BTreeMap<NodeId, BTreeSet<u16>>,
    /// `None` until a core is avoided for the first time. Nothing is moved until then.
    usable: Option<Vec<u16>>,
    members: BTreeSet<Confined>,
    has_warned: bool,
}

/// A member of a [`Confinement`], by its id in the operating system.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Confined {
    Thread(i32),
    /// All threads of a process.
    Process(u32),
}

/// Keeps a process in its [`Confinement`]. It must be dropped before the process is reaped, because the id may be reused.
#[derive(Debug)]
pub(crate) struct ConfinedProcess {
    confinement: Arc<Confinement>,
    id: u32,
}

impl Drop for ConfinedProcess {
    fn drop(&mut self) {
        self.confinement.lock().members.remove(&Confined::Process(self.id));
    }
}

impl Confinement {
    /// Returns a confinement of all threads of this process.
    pub(crate) fn of_this_process() -> Self {
        let members = BTreeSet::from([Confined::Process(std::process::id())]);
        Self(Mutex::new(ConfinementState { members, ..ConfinementState::default() }))
    }

    /// Returns a confinement whose members run only on this core, or anywhere without one.
    pub(crate) fn to_core(core: Option<u16>) -> Self {
        Self(Mutex::new(ConfinementState {
            usable: core.map(|core| vec![core]),
            ..ConfinementState::default()
        }))
    }

    fn lock(&self) -> MutexGuard<'_, ConfinementState> {
        self.0.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Returns a builder for a pool of computing threads that are members.
    pub(crate) fn pool(self: &Arc<Self>, on_start: impl Fn() + Send + Sync + 'static) -> ThreadPoolBuilder {
        let entered = Arc::clone(self);
        let left = Arc::clone(self);
        ThreadPoolBuilder::new()
            .start_handler(move |_| {
                entered.lock().admit(Confined::Thread(cores::this_thread()));
                system::priority::mark_computing_thread();
                on_start();
            })
            .exit_handler(move |_| {
                left.lock().members.remove(&Confined::Thread(cores::this_thread()));
            })
    }

    pub(crate) fn admit_process(self: &Arc<Self>, id: u32) -> ConfinedProcess {
        self.lock().admit(Confined::Process(id));
        ConfinedProcess { confinement: Arc::clone(self), id }
    }

    /// Replaces the cores that `worker` avoids, and moves the members.
    pub(crate) fn avoid(&self, worker: NodeId, cores: BTreeSet<u16>) {
        let mut state = self.lock();
        if cores.is_empty() {
            state.avoided.remove(&worker);
        } else {
            state.avoided.insert(worker, cores);
        }
        if state.usable.is_none() && state.avoided.is_empty() {
            return;
        }
        let allowed = cores::allowed_cores();
        let is_usable = |core: &u16| state.avoided.values().all(|avoided| !avoided.contains(core));
        let usable: Vec<u16> = allowed.iter().copied().filter(is_usable).collect();
        state.usable = Some(if usable.is_empty() { allowed } else { usable });
        state.move_all();
        // A thread that was started during the first pass may have inherited the earlier cores.
        state.move_all();
    }

    /// Moves the members again while a core is avoided, because drivers set the affinity of their own threads.
    pub(crate) fn enforce(&self) {
        let mut state = self.lock();
        if !state.avoided.is_empty() {
            state.move_all();
        }
    }
}

impl ConfinementState {
    fn admit(&mut self, member: Confined) {
        self.members.insert(member);
        self.move_member(member);
    }

    fn move_all(&mut self) {
        for member in self.members.clone() {
            self.move_member(member);
        }
    }

    fn move_member(&mut self, member: Confined) {
        let Some(usable) = &self.usable else { return };
        let threads = match member {
            Confined::Thread(id) => vec![id],
            Confined::Process(id) => threads_of(id),
        };
        for thread in threads {
            if let Err(error) = cores::move_unless_pinned(thread, usable)
                && !std::mem::replace(&mut self.has_warned, true)
            {
                warn!(%error, "the worker cannot stay off its cores in quarantine");
            }
        }
    }
}

/// Lists the threads of a process. Without `/proc`, only its first thread is known.
fn threads_of(process: u32) -> Vec<i32> {
    let Ok(entries) = std::fs::read_dir(format!("/proc/{process}/task")) else {
        return i32::try_from(process).into_iter().collect();
    };
    entries.filter_map(|entry| entry.ok()?.file_name().to_str()?.parse().ok()).collect()
}
