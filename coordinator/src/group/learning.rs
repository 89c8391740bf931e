//! What the ledger led to, handed on by the one that leads: who has it need not read the whole ledger when it leads itself.

use std::{io, time::Duration};

use bytes::Bytes;
use tracing::debug;
use transport::{Backoff, Connection, Opening, Stream, task};
use wire::{
    digest::Digest,
    group::{GroupRequest, GroupResponse},
    merkle::leaf_digest,
};

use crate::{
    ledger::{Batch, Progress},
    server::{client_link::Unanswered, core::entries_behind, disk::Disk},
};

/// After so many entries a coordinator that follows asks again.
const LEARNED_EVERY: u64 = 8 * 1024;
/// How long what is remembered may be.
const MEMORY_BYTES_MAX: u64 = 256 * 1024 * 1024;
/// How long the one that leads may take, or pause.
const PATIENCE: Duration = Duration::from_secs(10);

/// What this coordinator remembers.
async fn memory(disk: &Disk) -> io::Result<Vec<u8>> {
    let reader = disk.reader().clone();
    let memory = task::spawn_blocking(move || reader.memory()).await.map_err(io::Error::other)?;
    Ok(memory.map_err(io::Error::other)?.unwrap_or_default())
}

/// Hands it on, unless the other one has it.
pub(super) async fn tell(mut stream: Stream, disk: &Disk, known: Digest) -> Result<(), Unanswered> {
    let mut memory = memory(disk).await?;
    if leaf_digest(&memory) == known {
        memory.clear();
    }
    let entries = disk.head().head.tree.size;
    stream.writer.send(&GroupResponse::Memory { length_bytes: memory.len() as u64, entries }).await?;
    stream.writer.send_bytes(Bytes::from(memory)).await?;
    Ok(stream.writer.finish().await?)
}

/// Takes it over whenever the ledger has grown: `learned` is how many entries there were the last time. `leader` is the way to the one
/// that leads. Does not end.
pub(super) async fn learn(disk: &Disk, learned: &mut u64, leader: impl Fn() -> Option<Connection>) {
    let (mut progress, mut backoff) = (disk.progress(), Backoff::between_ms(100, 1000));
    loop {
        let has_grown = |progress: &Progress| progress.head.head.tree.size >= *learned + LEARNED_EVERY;
        let size = progress.wait_for(has_grown).await.map(|progress| progress.head.head.tree.size);
        let Ok(size) = size else { return std::future::pending().await };
        let told = match leader() {
            Some(connection) => ask(disk, &connection).await,
            None => Err(Unanswered::Stopping),
        };
        match told {
            Ok(()) => *learned = size,
            Err(error) => {
                debug!(%error, "what the ledger led to was not learned yet");
                backoff.wait().await;
            }
        }
    }
}

async fn ask(disk: &Disk, connection: &Connection) -> Result<(), Unanswered> {
    let own = memory(disk).await?;
    let request = GroupRequest::Memory(leaf_digest(&own));
    let mut stream = connection.ask(&Opening::Group(request), Vec::new()).await?;
    let GroupResponse::Memory { length_bytes, entries } = stream.reader.require_within(PATIENCE).await?
    else {
        return Err(Unanswered::NoRequest);
    };
    if length_bytes == 0 {
        return Ok(());
    }
    let memory = stream.reader.exact_bytes(length_bytes, MEMORY_BYTES_MAX, PATIENCE).await?;
    if entries_behind(&memory) <= entries_behind(&own) {
        // One that led before may know more than the one that leads since.
        return Ok(());
    }
    // It follows from entries that are on their way here.
    let mut progress = disk.progress();
    let are_here = progress.wait_for(|progress| progress.head.head.tree.size >= entries);
    are_here.await.map(drop).map_err(|_| Unanswered::Stopping)?;
    let learned = Batch { memory: Some(memory), comes_again: true, ..Batch::default() };
    disk.write(learned).await.map(drop).map_err(|_| Unanswered::Stopping)
}
