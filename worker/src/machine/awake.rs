//! Keeps the machine awake while this process computes.
//!
//! One thread holds the request for the whole process. Windows ties a request to its thread, and on Linux the system's bus
//! may take any time to answer. The screen still goes dark and locks.

use std::{
    sync::{
        Condvar, Mutex, MutexGuard, Once, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::Duration,
};

use keepawake::KeepAwake;
use tracing::debug;

/// After a refusal, the system is asked again no sooner than this.
const RETRY_INTERVAL: Duration = Duration::from_mins(1);

/// The number of [`StayAwake`] values.
static WISHES: Mutex<usize> = Mutex::new(0);
static WISHES_CHANGED: Condvar = Condvar::new();
static IS_GRANTED: AtomicBool = AtomicBool::new(false);

/// Asks the system not to go to sleep, until it is dropped. Where the system cannot do that, nothing happens.
#[derive(Debug)]
#[must_use]
pub struct StayAwake(());

impl StayAwake {
    pub fn begin() -> Self {
        static STARTED: Once = Once::new();
        STARTED.call_once(|| {
            if let Err(error) = thread::Builder::new().name("awake".to_owned()).spawn(follow_wishes) {
                debug!(%error, "the machine is not kept awake");
            }
        });
        *wishes() += 1;
        WISHES_CHANGED.notify_one();
        Self(())
    }
}

impl Drop for StayAwake {
    fn drop(&mut self) {
        *wishes() -= 1;
        WISHES_CHANGED.notify_one();
    }
}

/// Returns whether the system holds a request of this process.
pub fn is_kept_awake() -> bool {
    IS_GRANTED.load(Ordering::Relaxed)
}

fn wishes() -> MutexGuard<'static, usize> {
    WISHES.lock().unwrap_or_else(PoisonError::into_inner)
}

fn follow_wishes() {
    loop {
        drop(WISHES_CHANGED.wait_while(wishes(), |count| *count == 0));
        match ask_system() {
            Ok(request) => {
                IS_GRANTED.store(true, Ordering::Relaxed);
                debug!("keeping the machine awake");
                drop(WISHES_CHANGED.wait_while(wishes(), |count| *count > 0));
                drop(request);
                IS_GRANTED.store(false, Ordering::Relaxed);
                debug!("the machine may sleep again");
            }
            Err(error) => {
                debug!(%error, "the system does not keep the machine awake");
                thread::sleep(RETRY_INTERVAL);
            }
        }
    }
}

/// On Windows and macOS, `idle` prevents only the sleep of an unattended machine. On Linux it would keep the screen from
/// locking (systemd's issue 29129), and not every desktop would stay awake, so Linux gets `sleep`.
fn ask_system() -> keepawake::Result<KeepAwake> {
    let is_linux = cfg!(target_os = "linux");
    keepawake::Builder::default()
        .idle(!is_linux)
        .sleep(is_linux)
        .app_name("Quorate")
        .reason("Quorate is computing")
        .create()
}
