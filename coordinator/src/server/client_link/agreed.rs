//! Serves agreed values to clients: a single value with its proof, or a stream of changes.

use transport::{Connection, Stream};
use wire::message::Response;

use super::{ClientRequestError, CoreRequest, ServerContext, call_core, prove};

/// Returns the value of `key` with the inclusion proof of its ledger entry.
pub(super) async fn get_with_proof(
    key: String,
    shared: &ServerContext,
) -> Result<Response, ClientRequestError> {
    let requested = key.clone();
    let Some(value) = call_core(shared, |reply| CoreRequest::Agreed { key: requested, reply }).await? else {
        return Ok(Response::Error(format!("nothing was agreed on for `{key}`")));
    };
    Ok(match prove(shared, Some(value.position)).await? {
        Ok(proof) => Response::Agreed { value, proof: Some(Box::new(proof)) },
        Err(error) => Response::Error(error.to_string()),
    })
}

/// Streams the values of all keys with `prefix`, and then their changes, until the client disconnects.
pub(super) async fn follow(
    stream: &mut Stream,
    prefix: String,
    connection: &Connection,
    shared: &ServerContext,
) -> Result<(), ClientRequestError> {
    let (mut changes, mut position) = (shared.agreed.subscribe(), 0);
    loop {
        changes.borrow_and_update();
        loop {
            let requested = prefix.clone();
            let values =
                call_core(shared, |reply| CoreRequest::AgreedFrom { prefix: requested, position, reply })
                    .await?;
            let Some(last) = values.last() else { break };
            position = last.position + 1;
            for value in values {
                stream.writer.feed(&Response::Agreed { value, proof: None }).await?;
            }
        }
        stream.writer.flush().await?;
        tokio::select! {
            update = changes.changed() => update.map_err(|_| ClientRequestError::Stopping)?,
            _ = connection.closed() => return Ok(()),
        }
    }
}
