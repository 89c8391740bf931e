//! Remembers for which quarantine a worker has last dropped its caches, so that it drops them once for each, even if it
//! was offline at the time.

use std::{fs, io, path::PathBuf};

use tracing::warn;

use crate::config::WorkerConfig;

#[derive(Debug)]
pub(crate) struct QuarantineMark {
    path: PathBuf,
    /// Names the caches that this worker uses. A start with other flags finds caches that were not dropped.
    caches: String,
    /// The last mark, followed by the caches that were dropped for it. Empty before the first quarantine.
    known: String,
}

impl QuarantineMark {
    pub(crate) fn open(config: &WorkerConfig) -> Self {
        let path = config.state_dir.join("quarantine");
        let code_folder = config.sandboxes.as_ref().and_then(|sandboxes| sandboxes.code_folder());
        let code = code_folder.map_or_default(|folder| format!("{}\n", folder.display()));
        let shaders = if config.gpus.may_have_cards() { "shaders\n" } else { "" };
        Self { known: fs::read_to_string(&path).unwrap_or_default(), caches: code + shaders, path }
    }

    /// Returns a text that changes at each quarantine.
    pub(crate) fn known(&self) -> &str {
        &self.known
    }

    /// Calls `drop_caches` if the coordinator's `mark` tells of a new quarantine. After a failure, the next start of the
    /// worker tries again.
    pub(crate) fn update(&mut self, mark: u64, drop_caches: impl FnOnce() -> io::Result<()>) {
        let text = if mark == 0 { String::new() } else { format!("{mark}\n{}", self.caches) };
        if text == self.known {
            return;
        }
        self.known = text;
        let dropped = if mark == 0 { Ok(()) } else { drop_caches() };
        match dropped.and_then(|()| fs::write(&self.path, &self.known)) {
            Ok(()) if mark == 0 => {}
            Ok(()) => warn!("this worker has dropped its caches because of a quarantine"),
            Err(error) => {
                warn!(%error, "after a quarantine, a cache may be left; make its folder writable and restart the worker");
            }
        }
    }
}
