//! Transfers blobs: values that are too long for a frame and are requested by name on their own stream.
//!
//! The requester opens a stream with a `BlobRequest` that includes an offset. The response is a `BlobReply`
//! followed by the bytes from that offset. Tasks and outcomes are named by their digests, so [`fetch()`] hashes
//! them as they arrive, and an interrupted transfer can resume on a new connection ([`PartialBlob`]).
//! A blob that may be too long for memory arrives in parts ([`BlobTransfer`]), usually in a file ([`SpooledBlob`]).
//! [`serve()`] sends a blob from memory or from a file.

mod cache;
mod fetch;
mod head;
mod serve;
mod spool;
mod store;

use std::time::Duration;

use wire::message::BlobName;

pub use self::{
    cache::{BlobCache, HeldBlobs},
    fetch::{BlobError, BlobPart, BlobTransfer, PartialBlob, exists, fetch},
    head::fetch_head,
    serve::{Blob, BlobSource, ServeBlobError, serve},
    spool::{LooseBlob, SpoolError, SpooledBlob},
    store::BlobStore,
};

/// Either side abandons a transfer that makes no progress for this time.
pub const STALL_TIMEOUT: Duration = Duration::from_secs(30);

/// Describes a blob for messages.
pub(crate) fn describe(name: &BlobName) -> String {
    match name {
        BlobName::Task(digest) => format!("task {}", digest.short()),
        BlobName::Outcome(digest) => format!("outcome {}", digest.short()),
        BlobName::Witness(digest, prover) => {
            format!("witness of outcome {} from {}", digest.short(), prover.short())
        }
        BlobName::Certificate(_, task) => format!("certificate of task {task}"),
        BlobName::Holders { piece, .. } => format!("holders of piece {}", piece.short()),
        BlobName::Worker(worker) => format!("connection of worker {}", worker.short()),
        BlobName::Head => "head of the ledger".to_owned(),
        BlobName::AttachedFile(digest) => format!("expression file {}", digest.short()),
    }
}
