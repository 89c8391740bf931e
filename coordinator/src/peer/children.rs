//! Runs the peer's worker as a child process, and starts it again if it crashes.
//!
//! The child is attached: it drains when the peer writes to its standard input, and exits when that closes, as it does when
//! the peer is killed. It begins a session of its own, so that Ctrl-C reaches only the peer, which then lets it drain.

use std::{
    env::{self, consts::EXE_SUFFIX},
    ffi::OsString,
    path::{Path, PathBuf},
    process::{ExitStatus, Stdio},
    time::Duration,
};

use cli::{
    exit::{BROKEN, FILES, NEITHER, REFUSED},
    worker_args::JOIN_VARIABLE,
};
use tokio::{
    io::AsyncWriteExt as _,
    process::{Child, Command},
    sync::watch,
    time::{Instant, timeout},
};
use tokio_util::sync::CancellationToken;
use tracing::warn;
use transport::{Backoff, state_lock};
use wire::token::Token;

use crate::exit::CommandError;

/// The exit codes of a worker that would fail again. A crash ends it with a signal or another code.
const FINAL_EXIT_CODES: [u8; 4] = [NEITHER, REFUSED, FILES, BROKEN];
/// A worker that has run for this long is restarted with the shortest delay.
const STABLE_AFTER: Duration = Duration::from_mins(1);
/// How long a child may take to exit after its standard input has closed.
const EXIT_TIMEOUT: Duration = Duration::from_secs(10);

/// How to start the peer's worker.
pub(crate) struct WorkerLaunch {
    executable: PathBuf,
    flags: Vec<OsString>,
    pub(super) drain_for: Duration,
}

/// Tells the worker to end. Both requests are final.
#[derive(Clone, Default)]
pub(super) struct WorkerControl {
    pub(super) drain: CancellationToken,
    pub(super) stop: CancellationToken,
}

impl WorkerLaunch {
    /// # Errors
    /// Fails if the executable `worker` is not next to this one.
    pub(crate) fn new(flags: Vec<OsString>, drain_for: Duration) -> Result<Self, CommandError> {
        let executable = env::current_exe().unwrap_or_default().with_file_name(format!("worker{EXE_SUFFIX}"));
        match executable.metadata() {
            Ok(_) => Ok(Self { executable, flags, drain_for }),
            Err(source) => Err(CommandError::File { action: "start", path: executable, source }),
        }
    }

    /// Runs the worker from the first token on, until `control` ends it or it fails for good. Returns its exit code in that
    /// case.
    ///
    /// # Errors
    /// Fails if the process cannot be started.
    pub(super) async fn supervise(
        self,
        state_dir: PathBuf,
        mut tokens: watch::Receiver<Option<Token>>,
        control: WorkerControl,
    ) -> Result<Option<u8>, CommandError> {
        let mut backoff = Backoff::new();
        loop {
            let ready = async {
                if backoff.failures() > 0 {
                    backoff.wait().await;
                }
                wait_until_unlocked(&state_dir).await;
                tokens.wait_for(Option::is_some).await.ok().and_then(|token| token.clone())
            };
            let Some(Some(token)) = control.drain.run_until_cancelled(ready).await else { return Ok(None) };
            let began = Instant::now();
            let mut child = self.spawn(&state_dir, &token)?;
            let Some(status) = self.attend(&mut child, &control).await else { return Ok(None) };
            let code = status.code().and_then(|code| u8::try_from(code).ok());
            if let Some(code) = code.filter(|code| FINAL_EXIT_CODES.contains(code)) {
                return Ok(Some(code));
            }
            warn!(%status, "this peer's worker has ended; starting it again");
            if began.elapsed() > STABLE_AFTER {
                backoff.reset();
            }
            backoff.next_delay(0);
        }
    }

    fn spawn(&self, state_dir: &Path, token: &Token) -> Result<Child, CommandError> {
        let mut command = Command::new(&self.executable);
        // The flags hold all that the configuration file says.
        command.args(["--attached", "--config", ""]).args(&self.flags).arg("--state-dir").arg(state_dir);
        command.env(JOIN_VARIABLE, token.to_text()).stdin(Stdio::piped());
        command.spawn().map_err(|source| CommandError::File {
            action: "start",
            path: self.executable.clone(),
            source,
        })
    }

    /// Waits for the worker to end. Returns `None` if `control` has ended it.
    async fn attend(&self, child: &mut Child, control: &WorkerControl) -> Option<ExitStatus> {
        // `Child::wait` would close the pipe.
        let mut input = child.stdin.take()?;
        if let Some(status) = control.drain.run_until_cancelled(child.wait()).await {
            return status.ok();
        }
        // The write fails only if the worker has ended.
        let _ = input.write_all(b"drain\n").await;
        control.stop.run_until_cancelled(timeout(self.drain_for, child.wait())).await;
        drop(input);
        end(child).await;
        None
    }
}

/// Waits for the worker of a peer that was just killed to end. If another process keeps the lock, the worker reports that.
async fn wait_until_unlocked(state_dir: &Path) {
    let mut backoff = Backoff::between_ms(10, 200);
    let began = Instant::now();
    while began.elapsed() < EXIT_TIMEOUT && state_lock::lock_state_dir(state_dir).is_err() {
        backoff.wait().await;
    }
}

/// Closes the standard input of an attached child, and kills it if it does not exit then.
pub(super) async fn end(child: &mut Child) {
    drop(child.stdin.take());
    if timeout(EXIT_TIMEOUT, child.wait()).await.is_err() {
        // This fails only if the child has just ended.
        let _ = child.kill().await;
    }
}
