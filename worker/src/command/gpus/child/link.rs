//! Sends notices from any thread of a card's process to its worker.

use std::{
    cell::Cell,
    sync::{Mutex, OnceLock, PoisonError},
};

use gpu::exit_without_drivers;
use system::child::ChildLink;

use crate::gpus::{
    failure::CardFailure,
    protocol::{CardNotice, MAIN_CHANNEL, write_message},
};

static SOCKET: OnceLock<Mutex<ChildLink>> = OnceLock::new();

thread_local! {
    /// The channel that this thread serves.
    pub(super) static CHANNEL: Cell<usize> = const { Cell::new(MAIN_CHANNEL) };
}

pub(super) fn connect(socket: ChildLink) {
    SOCKET.get_or_init(|| Mutex::new(socket));
}

/// Ends the process if the worker is gone.
pub(super) fn send(notice: &CardNotice, attached: &[&[u32]]) {
    let socket = SOCKET.wait().lock().unwrap_or_else(PoisonError::into_inner);
    if write_message(&*socket, CHANNEL.get(), notice, attached).is_err() {
        exit_without_drivers(0);
    }
}

/// Reports the failure and ends the process. Some drivers free a hung card only then.
pub(super) fn fail(failure: CardFailure) -> ! {
    send(&CardNotice::Failed(failure), &[]);
    exit_without_drivers(cli::exit::BROKEN)
}
