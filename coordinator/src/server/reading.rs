//! What a coordinator that does not lead can tell: who asks has it as far as the ledger here is.

use std::{
    path::PathBuf,
    sync::{Arc, Weak},
    time::Duration,
};

use tokio::{
    sync::Mutex,
    time::{Instant, sleep},
};
use tokio_util::sync::CancellationToken;
use transport::task;
use wire::identity::SecretKey;

use super::{
    Behaviour, ServeError, Shared,
    colleagues::Colleagues,
    disk::{Disk, Home},
    life::Life,
};
use crate::ledger::Durability;

/// What was read is told for so long, and not read anew for each who comes: who may ask is seen only then.
const KEPT: Duration = Duration::from_secs(5);

/// Reads the ledger when somebody asks.
pub struct Reading {
    /// Who this coordinator is.
    pub key: SecretKey,
    /// Its state directory.
    pub state_dir: PathBuf,
    /// How it would behave if it led.
    pub behaviour: Behaviour,
    /// Where the ledger is.
    pub disk: Disk,
    /// The others.
    pub colleagues: Arc<dyn Colleagues>,
    /// Cancelled when the server stops.
    pub stop: CancellationToken,
    /// What was read last, and when.
    pub last: Mutex<Option<(Instant, Weak<Shared>)>>,
}

impl Reading {
    /// What the ledger tells now.
    ///
    /// # Errors
    /// [`ServeError`] when it cannot be read.
    pub async fn now(&self) -> Result<Arc<Shared>, ServeError> {
        let mut last = self.last.lock().await;
        if let Some((read_at, shared)) = &*last
            && read_at.elapsed() < KEPT
            && let Some(shared) = shared.upgrade()
        {
            return Ok(shared);
        }
        let life = tokio::task::block_in_place(|| {
            let home = Home { key: &self.key, state_dir: &self.state_dir, durability: Durability::Synced };
            Life::to_be_asked(home, self.behaviour, &self.colleagues, &self.stop.child_token(), &self.disk)
        })?;
        let shared = Arc::clone(&life.shared);
        task::spawn(life.answer_questions());
        *last = Some((Instant::now(), Arc::downgrade(&shared)));
        let kept = Arc::clone(&shared);
        task::spawn(async move {
            sleep(KEPT).await;
            drop(kept);
        });
        Ok(shared)
    }
}
