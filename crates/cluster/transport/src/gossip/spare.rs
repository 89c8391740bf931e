//! Answers at a spare's address, where only the roster and the changes of the key are served.
//!
//! Anybody may connect. A visitor gets one exchange, which costs at most one frame in each direction and the check of one
//! signature. It is dropped after five seconds, or sooner if its place is needed, and causes no line in the log above `debug`.

use std::collections::VecDeque;

use tokio::{task::JoinSet, time::timeout};
use wire::{key_request::KeyRequest, limits::FRAME_BYTES_MAX, message::Introduction};

use super::exchange::{EXCHANGE_TIMEOUT, answer, compare};
use crate::{
    CloseCode, Connection, Listener, ListenerConfig, Opening,
    key_exchange::{list_changes, respond},
    known_roster::KnownRoster,
    task,
};

/// The maximum number of connections that a spare serves at once. The oldest one makes room for a new one, so idle
/// connections lock nobody out.
pub const VISITORS_MAX: usize = 128;
/// One stream for the proof of keys that follows an organisation's certificates, and one for the hello.
const VISITOR_STREAMS_MAX: u32 = 2;

/// Returns `config` with the limits of a spare, under which a visitor can make it buffer one frame.
#[must_use]
pub fn listener_config(mut config: ListenerConfig) -> ListenerConfig {
    let window_bytes = u32::try_from(FRAME_BYTES_MAX).unwrap_or(u32::MAX);
    config.connection.streams_max = VISITOR_STREAMS_MAX;
    config.connection.stream_window_bytes = window_bytes;
    config.connection.connection_window_bytes = window_bytes;
    // A visitor that was sent away keeps its slot until its task has ended.
    config.connections_max = 2 * VISITORS_MAX;
    config
}

/// Serves the roster until the future is dropped. Bind `listener` with [`listener_config`].
pub fn serve(mut listener: Listener, roster: KnownRoster) -> task::BoxFuture<'static, ()> {
    task::boxed(async move {
        let mut visits = JoinSet::new();
        let mut visitors: VecDeque<Connection> = VecDeque::new();
        loop {
            tokio::select! {
                connection = listener.accept() => {
                    let Some(connection) = connection else { return };
                    if visitors.len() >= VISITORS_MAX && let Some(oldest) = visitors.pop_front() {
                        oldest.close(CloseCode::Full, "too many nodes ask this peer at once");
                    }
                    visitors.push_back(connection.clone());
                    visits.spawn(task::boxed(visit(connection, roster.clone())));
                }
                Some(_) = visits.join_next() => visitors.retain(|visitor| visitor.close_reason().is_none()),
            }
        }
    })
}

async fn visit(connection: Connection, roster: KnownRoster) {
    let served = async {
        let mut stream = connection.accept_stream().await.ok()?;
        let Opening::Control(hello) = stream.opening().await.ok()? else { return None };
        match hello.introduction {
            Introduction::Gossip => answer(&connection, stream, &roster).await,
            Introduction::LeaderWatch => compare(&connection, &roster).await.ok()?,
            Introduction::Keys(KeyRequest::Changes) => {
                respond(&connection, stream, list_changes(&roster.key_chain())).await;
            }
            _ => return None,
        }
        Some(())
    };
    if let Ok(Some(())) = timeout(EXCHANGE_TIMEOUT, served).await {
        connection.close(CloseCode::Finished, "");
    } else {
        connection.close(CloseCode::Refused, "this peer is a spare, and only passes on the list of peers");
    }
}
