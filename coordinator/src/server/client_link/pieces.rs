//! Receives the pieces of a job's long files. They are stored and replicated like attached files, and deleted
//! once no open job reads them and they have left the cache.

use std::{collections::BTreeSet, sync::Arc};

use job::plan::Plan;
use transport::{blob::HeldBlobs, task};
use wire::{
    digest::Digest,
    limits::PIECE_BYTES_MAX,
    message::{BlobName, Response},
};

use super::{ClientRequestError, Stream, receive_file};
use crate::server::{ServerContext, refusal::RequestRefusal};

/// Receives one piece, checks it against its digest, and stores it on a majority of the group.
pub(super) async fn receive(
    stream: &mut Stream,
    digest: Digest,
    length_bytes: u64,
    shared: &ServerContext,
) -> Result<Response, ClientRequestError> {
    let _permit = shared.long_files.acquire().await.map_err(|_| ClientRequestError::Stopping)?;
    let bytes = receive_file(stream, "piece", length_bytes, PIECE_BYTES_MAX as u64).await?;
    let mut claim = shared.claim_upload(bytes.len()).await?;
    let files = shared.ledger.files().clone();
    let cache = Arc::clone(&shared.pieces);
    let stored = task::spawn_blocking(move || {
        files.put(digest, bytes.into()).map(|()| {
            let held = cache.hold(&[digest]);
            files.store().release(&digest);
            held
        })
    });
    let _held = stored.await.map_err(|_| ClientRequestError::Stopping)?.map_err(|error| {
        let no_room =
            error.as_io().and_then(|error| claim.note_failure(error)).inspect(|_| shared.pieces.clear());
        no_room.map_or_else(|| RequestRefusal::PieceNotStored(error), RequestRefusal::NoRoom)
    })?;
    shared.outcomes.replicate(BlobName::AttachedFile(digest)).await;
    // Only now may a job count on the piece.
    shared.pieces.touch(digest);
    Ok(Response::Done)
}

/// Holds the pieces of a job that is being submitted.
///
/// # Errors
/// [`ClientRequestError::MissingPieces`] lists the pieces that the client must send first.
pub(super) async fn hold(
    plan: &Arc<Plan>,
    shared: &ServerContext,
) -> Result<Option<HeldBlobs>, ClientRequestError> {
    if plan.pieces().is_empty() {
        return Ok(None);
    }
    let pieces: BTreeSet<Digest> = plan.pieces().iter().copied().collect();
    let plan = Arc::clone(plan);
    let cache = Arc::clone(&shared.pieces);
    let held = task::spawn_blocking(move || {
        let present: Vec<Digest> = plan.pieces().iter().copied().filter(|digest| cache.has(digest)).collect();
        let held = cache.hold(&present);
        // A piece may have been evicted just before it was held.
        let missing: BTreeSet<Digest> =
            plan.pieces().iter().copied().filter(|digest| !cache.has(digest)).collect();
        for digest in present.iter().filter(|digest| !missing.contains(digest)) {
            cache.touch(*digest);
        }
        if missing.is_empty() && present.len() == plan.pieces().len() {
            Ok(Some(held))
        } else {
            Err(ClientRequestError::MissingPieces(missing.into_iter().collect()))
        }
    });
    let held = held.await.map_err(|_| ClientRequestError::Stopping)??;
    // Only the leader caches pieces, so the other members may have deleted them.
    for piece in pieces {
        shared.outcomes.replicate(BlobName::AttachedFile(piece)).await;
    }
    Ok(held)
}
