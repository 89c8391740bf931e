//! Accepts TCP streams, and yields the first QUIC connection attempt on each.
//!
//! Every stream takes a file descriptor, so the streams are limited to half of the process's descriptor limit: strangers must
//! not keep a coordinator from opening its files. A stream that has not begun its handshake is closed after a timeout, or
//! earlier when newer streams need its place.

use std::{collections::VecDeque, io, net::SocketAddr, sync::Arc, time::Duration};

use quinn::{Incoming, ServerConfig};
use tokio::{
    net::{TcpListener, TcpSocket, TcpStream},
    sync::{OwnedSemaphorePermit, Semaphore},
    task::{AbortHandle, JoinSet},
    time::{Instant, sleep_until, timeout},
};
use tracing::{debug, warn};

use super::carrier::{Carrier, carry};

/// The number of streams that the kernel holds for this acceptor.
const BACKLOG: u32 = 1024;
/// The maximum number of streams that have not begun their handshake.
const SILENT_MAX: usize = 256;
/// The silent streams take at most one in this many of all streams.
const SILENT_SHARE: usize = 4;
/// The maximum number of bytes that QUIC buffers for a stream's attempt before its handshake starts.
const ATTEMPT_BYTES_MAX: u64 = 32 * 1024;
/// The pause after a failed accept, which would otherwise fail again at once while no file descriptor is free.
const ACCEPT_PAUSE: Duration = Duration::from_millis(20);

#[derive(Debug)]
pub(crate) struct TcpAcceptor {
    listener: TcpListener,
    local_address: SocketAddr,
    /// Lets an endpoint decode a first packet. The listener supplies the configuration of the handshake.
    server: ServerConfig,
    silence_max: Duration,
    silent_max: usize,
    /// One permit for each allowed stream.
    slots: Arc<Semaphore>,
    has_warned_of_limit: bool,
    silent: JoinSet<Option<(Incoming, Carrier)>>,
    /// The silent streams, oldest first. May include some that are no longer silent.
    by_age: VecDeque<AbortHandle>,
    paused_until: Option<Instant>,
}

impl TcpAcceptor {
    /// Listens on `address`, with room for `connections_max` streams besides the silent ones.
    pub(crate) fn bind(
        address: SocketAddr,
        mut server: ServerConfig,
        connections_max: usize,
        silence_max: Duration,
    ) -> io::Result<Self> {
        let socket = if address.is_ipv4() { TcpSocket::new_v4() } else { TcpSocket::new_v6() }?;
        // Without this, the streams of an earlier process would block the port for a minute. On Windows they do not,
        // and the option would let two listeners share it.
        socket.set_reuseaddr(cfg!(unix))?;
        socket.bind(address)?;
        let listener = socket.listen(BACKLOG)?;
        server.max_incoming(1).incoming_buffer_size(ATTEMPT_BYTES_MAX);
        let streams_max = reserve_descriptors(connections_max.saturating_add(SILENT_MAX));
        Ok(Self {
            local_address: listener.local_addr()?,
            listener,
            server,
            silence_max,
            silent_max: (streams_max / SILENT_SHARE).clamp(1, SILENT_MAX),
            slots: Arc::new(Semaphore::new(streams_max.min(Semaphore::MAX_PERMITS))),
            has_warned_of_limit: false,
            silent: JoinSet::new(),
            by_age: VecDeque::new(),
            paused_until: None,
        })
    }

    pub(crate) fn local_address(&self) -> SocketAddr {
        self.local_address
    }

    /// Waits for the next connection attempt. Cancel-safe.
    pub(crate) async fn next(&mut self) -> (Incoming, Carrier) {
        loop {
            let paused_until = self.paused_until;
            tokio::select! {
                biased;
                Some(ended) = self.silent.join_next() => {
                    if let Ok(Some(attempt)) = ended {
                        return attempt;
                    }
                }
                () = sleep_until(paused_until.unwrap_or_else(Instant::now)), if paused_until.is_some() => {
                    self.paused_until = None;
                }
                accepted = self.listener.accept(), if paused_until.is_none() => match accepted {
                    Ok((stream, _)) => self.add(stream),
                    Err(error) => {
                        debug!(%error, "a TCP stream was not accepted");
                        self.paused_until = Some(Instant::now() + ACCEPT_PAUSE);
                    }
                },
            }
        }
    }

    fn add(&mut self, stream: TcpStream) {
        self.by_age.retain(|silent| !silent.is_finished());
        if self.by_age.len() >= self.silent_max
            && let Some(oldest) = self.by_age.pop_front()
        {
            oldest.abort();
            // A burst of honest streams gets the time to speak, and the closed stream the time to release its slot.
            self.paused_until = Some(Instant::now());
        }
        let Ok(slot) = Arc::clone(&self.slots).try_acquire_owned() else {
            if !std::mem::replace(&mut self.has_warned_of_limit, true) {
                warn!(
                    "too many TCP streams are open, and further ones are closed; `ulimit -Hn` may limit them"
                );
            }
            return;
        };
        let attempt = timeout(self.silence_max, first_attempt(stream, self.server.clone(), slot));
        self.by_age.push_back(self.silent.spawn(async move { attempt.await.ok().flatten() }));
    }
}

async fn first_attempt(
    stream: TcpStream,
    server: ServerConfig,
    slot: OwnedSemaphorePermit,
) -> Option<(Incoming, Carrier)> {
    // A health check or a port scan sends nothing, and needs no endpoint.
    stream.peek(&mut [0]).await.ok().filter(|bytes| *bytes > 0)?;
    let (endpoint, carrier) = carry(stream, Some(server), Some(slot)).ok()?;
    let incoming = Carrier::unless_ended(Some(&carrier), endpoint.accept()).await??;
    Some((incoming, carrier))
}

/// Raises the limit on open files to twice `wanted` if it is lower, as far as the system allows. Returns how many of the
/// `wanted` descriptors fit in half of the limit.
fn reserve_descriptors(wanted: usize) -> usize {
    let needed = (wanted as u64).saturating_mul(2);
    let limit = system::process::raise_open_files_limit(needed);
    let allowed = limit.and_then(|limit| usize::try_from(limit / 2).ok());
    allowed.map_or(wanted, |allowed| allowed.min(wanted))
}
