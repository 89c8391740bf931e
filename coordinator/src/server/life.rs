//! One life of the vote: from where the ledger ends until the coordinator stops, or another one leads.

use std::sync::{Arc, atomic::AtomicU64};

use tokio::sync::{Semaphore, watch};
use tokio_util::sync::CancellationToken;
use tracing::warn;
use vote::Config;

use super::{
    Behaviour, ServeError, Shared,
    admission::{self, Admission},
    client_link,
    colleagues::Colleagues,
    core::Core,
    disk::{Disk, Home},
    long_tasks::LongTasks,
    outcomes::AcceptedOutcomes,
    witnesses::Witnesses,
};
use crate::ledger::{Batch, Committer, LedgerError, Progress, Reader, Refused};

/// The vote, and what it shares with the connections.
pub struct Life {
    core: Core,
    /// For whoever serves a connection.
    pub shared: Arc<Shared>,
}

impl Life {
    /// Goes on where the ledger ends, which `open` opens. It ends when `stop` is cancelled. Blocks for as long as it takes to read
    /// what is not remembered.
    ///
    /// # Errors
    /// [`ServeError`] when the state cannot be used.
    pub fn begin(
        home: Home<'_>,
        behaviour: Behaviour,
        colleagues: Option<&Arc<dyn Colleagues>>,
        stop: &CancellationToken,
        open: impl Fn() -> Result<Box<dyn Committer>, ServeError>,
    ) -> Result<Self, ServeError> {
        let Home { state_dir, .. } = home;
        let state = || ServeError::state(state_dir);
        let revoked = admission::revoked_by_earlier_versions(state_dir).map_err(state())?;
        let witnesses = Witnesses::open(state_dir);
        let mut life = read((home, behaviour, false), colleagues, stop, witnesses, open)?;
        life.core.go_on();
        life.core.take_over_revoked(revoked);
        Ok(life)
    }

    /// Knows what the ledger tells by now, for those who only ask: it changes nothing, neither there nor in the files beside it.
    /// Blocks as [`Life::begin`].
    ///
    /// # Errors
    /// [`ServeError`] when the ledger cannot be read.
    pub fn to_be_asked(
        home: Home<'_>,
        behaviour: Behaviour,
        colleagues: &Arc<dyn Colleagues>,
        stop: &CancellationToken,
        disk: &Disk,
    ) -> Result<Self, ServeError> {
        let open = || {
            let unwritten = Unwritten { progress: disk.progress(), reader: disk.reader().apart() };
            Ok(Box::new(unwritten) as Box<dyn Committer>)
        };
        let witnesses = Witnesses::of(home.state_dir);
        read((home, behaviour, true), Some(colleagues), stop, witnesses, open)
    }

    /// Lives until it is told to stop.
    ///
    /// # Errors
    /// [`LedgerError`] when what happens cannot be written down any more.
    pub async fn live(self) -> Result<(), Arc<LedgerError>> {
        self.core.run(self.shared.stop.clone()).await
    }

    /// Answers until it is told to stop, or nobody is left who could ask.
    pub async fn answer_questions(self) {
        let stop = self.shared.stop.clone();
        drop(self.shared);
        self.core.answer_questions(stop).await;
    }
}

/// The ledger of a life that is only asked.
struct Unwritten {
    progress: watch::Receiver<Progress>,
    reader: Reader,
}

impl Committer for Unwritten {
    fn try_submit(&mut self, batch: Batch) -> Result<u64, Refused> {
        Err(Refused::Stopped(Box::new(batch)))
    }

    fn progress(&self) -> watch::Receiver<Progress> {
        self.progress.clone()
    }

    fn reader(&self) -> &Reader {
        &self.reader
    }
}

/// Makes the vote again: from what was remembered of the ledger, or from all its entries where that is at fault.
fn read(
    what: (Home<'_>, Behaviour, bool),
    colleagues: Option<&Arc<dyn Colleagues>>,
    stop: &CancellationToken,
    witnesses: Witnesses,
    open: impl Fn() -> Result<Box<dyn Committer>, ServeError>,
) -> Result<Life, ServeError> {
    let witnesses = Arc::new(witnesses);
    let read =
        |remembers| restore(what, colleagues, stop.clone(), Arc::clone(&witnesses), open()?, remembers);
    match read(true) {
        // What was remembered only saves time.
        Err(ServeError::Restore(error)) => {
            warn!(%error, "reading all of the ledger");
            read(false)
        }
        life => life,
    }
}

fn restore(
    (Home { key, state_dir, durability }, Behaviour { vote, keep_bytes }, only_reads): (
        Home<'_>,
        Behaviour,
        bool,
    ),
    colleagues: Option<&Arc<dyn Colleagues>>,
    stop: CancellationToken,
    witnesses: Arc<Witnesses>,
    writer: Box<dyn Committer>,
    remembers: bool,
) -> Result<Life, ServeError> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).map_err(|error| ServeError::Random(error.to_string()))?;
    let ledger = writer.reader().clone();
    let memory = if remembers { ledger.memory()? } else { None };
    let admission = Arc::new(Admission::new(key.clone()));
    let outcomes = AcceptedOutcomes::open(state_dir, ledger.clone(), durability);
    let outcomes = outcomes.map_err(ServeError::state(state_dir))?;
    let outcomes = Arc::new(outcomes.shared_with(colleagues.cloned()));
    let long_tasks = Arc::<LongTasks>::default();
    let (core, events) = Core::new(
        (vote, keep_bytes),
        seed,
        writer,
        Arc::clone(&admission),
        (Arc::clone(&outcomes), Arc::clone(&witnesses)),
        Arc::clone(&long_tasks),
        memory,
    )?;
    let (progress, agreed) = (core.ledger_progress(), core.agreed_changes());
    let Config { liveness, .. } = vote;
    let shared = Shared {
        admission,
        events,
        outcomes,
        witnesses,
        long_tasks,
        ledger,
        progress,
        agreed,
        colleagues: colleagues.cloned(),
        only_reads,
        long_files: Arc::new(Semaphore::new(client_link::LONG_FILES_MAX)),
        heartbeat_ms: liveness.unwrap_or_default().heartbeat_ms(),
        sessions: Arc::<AtomicU64>::default(),
        proofs: Arc::default(),
        stop,
    };
    Ok(Life { core, shared: Arc::new(shared) })
}
