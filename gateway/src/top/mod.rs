//! `coordinator top`: shows a live view of the cluster in a terminal.

mod screen;
mod terminal;

use std::{io, sync::Arc, time::Duration};

use axum::http::StatusCode;
use client::exit::CommandError;
use tokio::sync::watch;

use self::{
    screen::JobCursor,
    terminal::{KeyPress, Terminal},
};
use crate::{
    cluster::{ClusterHandle, JobScope, outage_watch::ClusterReading},
    http::error::ApiError,
};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
/// The number of rows that Page Up and Page Down scroll.
const PAGE_ROWS: isize = 10;

/// Shows the cluster until a key or a signal ends it.
pub(crate) fn run(cluster: Arc<ClusterHandle>) -> Result<(), CommandError> {
    let reason = |error: io::Error| {
        CommandError::Input(format!(
            "this needs a terminal ({error}); `coordinator status` prints the current status"
        ))
    };
    // Without a handler, a signal would end the process before it restores the terminal.
    let signal = tokio::spawn(cli::interrupted());
    let mut terminal = Terminal::open().map_err(reason)?;
    // Poll in a separate task, so that keys still work while the coordinator does not respond.
    let (sender, latest) =
        watch::channel(Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "asking the coordinator")));
    tokio::spawn(async move {
        loop {
            drop(sender.send_replace(cluster.read(JobScope::All).await));
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    });
    let mut cursor = JobCursor::default();
    while !signal.is_finished() {
        let view = latest.borrow().clone();
        terminal
            .paint(|size| match &view {
                Ok(ClusterReading::Current(view)) => screen::lines(Ok(view), &mut cursor, size),
                Ok(ClusterReading::Outage(outage)) => screen::outage_lines(outage, &mut cursor, size),
                Err(error) => screen::lines(Err(error), &mut cursor, size),
            })
            .map_err(CommandError::Runtime)?;
        for key in terminal.keys().map_err(CommandError::Runtime)? {
            cursor.move_by(match key {
                KeyPress::Quit => return Ok(()),
                KeyPress::Up => -1,
                KeyPress::Down => 1,
                KeyPress::PageUp => -PAGE_ROWS,
                KeyPress::PageDown => PAGE_ROWS,
            });
        }
    }
    Err(CommandError::Interrupted)
}
