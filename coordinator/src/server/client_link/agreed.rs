//! Agreed values for clients: one with its proof, and many as they change.

use transport::{Connection, Stream};
use wire::message::Response;

use super::{Asked, Shared, Unanswered, ask, prove};

/// What stands under a key, with the proof that it does.
pub(super) async fn proven(key: String, shared: &Shared) -> Result<Response, Unanswered> {
    let asked = key.clone();
    let Some(value) = ask(shared, |reply| Asked::Agreed { key: asked, reply }).await? else {
        return Ok(Response::Error(format!("nothing was agreed on for `{key}`")));
    };
    Ok(match prove(shared, Some(value.position)).await? {
        Ok(proof) => Response::Agreed { value, proof: Some(Box::new(proof)) },
        Err(error) => Response::Error(error.to_string()),
    })
}

/// Tells what stands under the keys that begin so, and what changes there, until the client leaves.
pub(super) async fn follow(
    stream: &mut Stream,
    prefix: String,
    connection: &Connection,
    shared: &Shared,
) -> Result<(), Unanswered> {
    let (mut changes, mut position) = (shared.agreed.subscribe(), 0);
    loop {
        changes.borrow_and_update();
        loop {
            let asked = prefix.clone();
            let values = ask(shared, |reply| Asked::AgreedFrom { prefix: asked, position, reply }).await?;
            let Some(last) = values.last() else { break };
            position = last.position + 1;
            for value in values {
                stream.writer.feed(&Response::Agreed { value, proof: None }).await?;
            }
        }
        stream.writer.flush().await?;
        tokio::select! {
            news = changes.changed() => news.map_err(|_| Unanswered::Stopping)?,
            _ = connection.closed() => return Ok(()),
        }
    }
}
