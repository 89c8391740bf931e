//! Waits for the signals that request a shutdown.

use std::{io::Read as _, time::Duration};

/// Signals within this time of each other are one request. `timeout` signals a command and then its process
/// group, and a wrapper may forward a signal that the terminal has sent already.
const SAME_REQUEST_WITHIN: Duration = Duration::from_millis(500);

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Signal {
    /// Ctrl-C. On Windows, also Ctrl-Break and the closing of the console.
    Interrupt,
    /// SIGTERM, which service managers send.
    Terminate,
}

/// Waits for Ctrl-C or SIGTERM. The handlers are installed by this call, not by the first poll, so call it
/// before creating anything that needs cleanup. From then on, neither signal terminates the process.
///
/// If the handlers cannot be installed, the future never completes.
///
/// # Panics
/// If called outside a tokio runtime.
pub fn interrupted() -> impl Future<Output = ()> + Send + 'static {
    let signal = next_signal();
    async move {
        signal.await;
    }
}

/// Waits until standard input closes, as a pipe does when the parent process ends. Never completes unless
/// `is_attached`.
pub async fn detached(is_attached: bool) {
    detached_after_drain(is_attached, || ()).await;
}

/// Like [`detached`], and calls `drain` if the parent writes anything first. A parent asks its worker to drain in this way.
pub async fn detached_after_drain(is_attached: bool, drain: impl FnOnce() + Send + 'static) {
    if !is_attached {
        return std::future::pending().await;
    }
    let (open, closed) = tokio::sync::oneshot::channel::<()>();
    // A plain thread, because the read may block until the process exits and must not delay the runtime's shutdown.
    std::thread::spawn(move || {
        if std::io::stdin().read_exact(&mut [0]).is_ok() {
            drain();
        }
        // An error also means that the parent is gone.
        let _ = std::io::copy(&mut std::io::stdin(), &mut std::io::sink());
        drop(open);
    });
    let _ = closed.await;
}

/// Call this after a signal. Waits until another signal would be a new request, and then returns the future that
/// waits for one.
pub async fn interrupted_again() -> impl Future<Output = ()> + Send + 'static {
    tokio::time::sleep(SAME_REQUEST_WITHIN).await;
    interrupted()
}

/// Like [`interrupted`], but returns the signal that arrived.
pub fn next_signal() -> impl Future<Output = Signal> + Send + 'static {
    let signal = listen();
    async move {
        match signal {
            Ok(signal) => signal.await,
            Err(_) => std::future::pending().await,
        }
    }
}

#[cfg(unix)]
fn listen() -> std::io::Result<impl Future<Output = Signal>> {
    use tokio::signal::unix::{SignalKind, signal};

    let mut interrupt = signal(SignalKind::interrupt())?;
    let mut terminate = signal(SignalKind::terminate())?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => Signal::Interrupt,
            _ = terminate.recv() => Signal::Terminate,
        }
    })
}

#[cfg(windows)]
fn listen() -> std::io::Result<impl Future<Output = Signal>> {
    use tokio::signal::windows::{ctrl_break, ctrl_c, ctrl_close};

    // Unlike on Unix, tokio lets a signal end the process while it has no listener.
    static KEPT: std::sync::Once = std::sync::Once::new();
    KEPT.call_once(|| std::mem::forget((ctrl_c(), ctrl_break())));
    let mut interrupt = ctrl_c()?;
    let mut break_key = ctrl_break()?;
    let mut close = ctrl_close()?;
    Ok(async move {
        tokio::select! {
            _ = interrupt.recv() => {}
            _ = break_key.recv() => {}
            _ = close.recv() => {}
        }
        Signal::Interrupt
    })
}
