//! Serves the requests of earlier clients, which know no deletions of agreed values.

use transport::Stream;
use wire::{
    agreed::{AgreedChange, ChangeScope},
    message::Response,
};

use super::{ChangeSender, confirm_current};
use crate::server::{ServerContext, client_link::ClientRequestError, refusal::RequestRefusal};

/// Like [`super::send_changes`], for a client that knows no deletions.
pub(in crate::server::client_link) async fn send_values(
    stream: &mut Stream,
    prefix: String,
    scope: ChangeScope,
    shared: &ServerContext,
) -> Result<Response, ClientRequestError> {
    confirm_current(shared).await?;
    ChangeSender { knows_deletions: false, ..ChangeSender::new(stream, prefix, scope, shared) }.run().await
}

/// Returns whether such a client receives a change.
///
/// # Errors
/// Refuses to go on after a deletion, which would leave the client with a value that the key no longer has.
pub(super) fn is_sent(change: &AgreedChange, scope: ChangeScope) -> Result<bool, RequestRefusal> {
    let is_value = matches!(change, AgreedChange::Value(_));
    if is_value || scope == ChangeScope::List {
        return Ok(is_value);
    }
    Err(RequestRefusal::DeletionUnknown { key: change.key().to_owned(), position: change.position() })
}
