//! Fetches the head of a coordinator's ledger, which workers and clients compare with the last one that they
//! saw.
use wire::{head::SignedHead, limits::LEDGER_HEAD_BYTES_MAX, message::BlobName};

use super::fetch;
use crate::connection::Connection;

/// Fetches the last durable head without verifying it. Returns `None` on any failure.
pub async fn fetch_head(connection: &Connection) -> Option<SignedHead> {
    let bytes = fetch(connection, BlobName::Head, LEDGER_HEAD_BYTES_MAX as u64).await.ok()?;
    SignedHead::from_bytes(&bytes).ok()
}
