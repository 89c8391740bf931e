//! Sends [`KeyRequest`]s, and their responses.

use std::time::Duration;

use tokio::time::timeout;
use wire::{
    identity::{NodeId, SecretKey},
    key_change::{KeyChain, KeyChangeFault},
    key_request::{KeyRequest, KeyResponse},
    message::{Hello, Introduction},
};

use crate::{
    CloseCode, ConnectError, Connection, ConnectionConfig, ConnectionLost, FrameError, Opening, Stream,
    StreamError, connect_with,
    task::{self, BoxFuture},
};

/// The limit for the handshake, and for each response.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the reason for a broken stream may take to arrive.
const CLOSE_TIMEOUT: Duration = Duration::from_secs(1);

/// Why a request has no response.
#[derive(Debug, thiserror::Error)]
pub enum KeyExchangeError {
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error(transparent)]
    Stream(#[from] StreamError),
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Change(#[from] KeyChangeFault),
    #[error("it runs a version that cannot change the key; upgrade it")]
    OldVersion,
}

/// A node that sends requests.
#[derive(Clone)]
pub struct KeyCaller {
    /// The key that it proves.
    pub key: SecretKey,
    pub config: ConnectionConfig,
}

impl KeyCaller {
    /// Sends `request` to the holder of the key `expected`, and returns its single response.
    ///
    /// # Errors
    /// [`KeyExchangeError`].
    pub fn call<'a>(
        &'a self,
        expected: NodeId,
        address: &'a str,
        request: KeyRequest,
    ) -> BoxFuture<'a, Result<KeyResponse, KeyExchangeError>> {
        task::boxed(async move {
            let (connection, mut stream) = self.open(expected, address, request).await?;
            next_response(&connection, &mut stream).await
        })
    }

    /// Fetches and checks the changes that the holder of the key `shown` knows.
    ///
    /// # Errors
    /// [`KeyExchangeError`].
    pub fn changes<'a>(
        &'a self,
        shown: NodeId,
        address: &'a str,
    ) -> BoxFuture<'a, Result<KeyChain, KeyExchangeError>> {
        task::boxed(async move {
            let (connection, mut stream) = self.open(shown, address, KeyRequest::Changes).await?;
            let mut chain = KeyChain::default();
            while let KeyResponse::Change(change) = next_response(&connection, &mut stream).await? {
                chain.push(*change)?;
            }
            Ok(chain)
        })
    }

    /// Returns the changes that the node at `address` knows, if they have retired the key `known`.
    pub async fn changes_after(&self, known: NodeId, address: &str) -> Option<KeyChain> {
        let connected =
            task::boxed(connect_with(&self.key, known, address, STEP_TIMEOUT, &self.config)).await;
        let Err(ConnectError::WrongKey { shown, .. }) = connected else { return None };
        self.changes(shown, address).await.ok().filter(|chain| chain.has_retired(known))
    }

    async fn open(
        &self,
        expected: NodeId,
        address: &str,
        request: KeyRequest,
    ) -> Result<(Connection, Stream), KeyExchangeError> {
        let connection = connect_with(&self.key, expected, address, STEP_TIMEOUT, &self.config).await?;
        let introduction = Introduction::Keys(request);
        let hello = Hello::new(None, introduction);
        let stream = connection.open_stream(&Opening::Control(hello)).await?;
        Ok((connection, stream))
    }
}

async fn next_response(
    connection: &Connection,
    stream: &mut Stream,
) -> Result<KeyResponse, KeyExchangeError> {
    let error = match stream.reader.require_within(STEP_TIMEOUT).await {
        Ok(response) => return Ok(response),
        Err(error) => error,
    };
    Err(match timeout(CLOSE_TIMEOUT, connection.closed()).await {
        Ok(ConnectionLost::ClosedByPeer { code: CloseCode::BadInput | CloseCode::Refused, .. }) => {
            KeyExchangeError::OldVersion
        }
        _ => error.into(),
    })
}

/// Returns the responses to [`KeyRequest::Changes`].
#[must_use]
pub fn list_changes(chain: &KeyChain) -> Vec<KeyResponse> {
    let changes = chain.changes().iter().map(|change| KeyResponse::Change(Box::new(change.clone())));
    changes.chain([KeyResponse::Done]).collect()
}

/// Sends `responses`, and waits for the caller to hang up. Closing first could discard what it has not read.
pub async fn respond(connection: &Connection, mut stream: Stream, responses: Vec<KeyResponse>) {
    let sent = async {
        for response in &responses {
            stream.writer.send(response).await.ok()?;
        }
        Some(connection.closed().await)
    };
    // A caller that gets no response asks again.
    let _ = timeout(STEP_TIMEOUT, sent).await;
}
