//! Exchanges pieces with other workers, so that the coordinator sends each piece only a few times.
//!
//! Before it fetches a piece, a worker asks the coordinator which workers asked for that piece earlier, and tries
//! those. A worker that is still fetching the piece answers when it has it. Only earlier workers are named, so no
//! two wait for each other. Such a partner is not trusted: its bytes are checked against the piece's digest, and after any
//! failure the coordinator supplies the piece.
//!
//! A worker opens its port when it first needs a piece, and serves only keys that the coordinator knows as
//! connected workers.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
    sync::{Arc, OnceLock},
    time::{Duration, Instant},
};

use bytes::Bytes;
use tokio::{
    sync::{Mutex, watch},
    time::timeout,
};
use tokio_util::task::AbortOnDropHandle;
use tracing::{debug, info, warn};
use transport::{
    CloseCode, Connection, ConnectionConfig, Listener, ListenerConfig, Opening,
    blob::{self, Blob, BlobError, BlobSource, BlobStore},
    connect_with, task,
};
use wire::{
    codec,
    digest::Digest,
    identity::{NodeId, SecretKey},
    limits::{PIECE_BYTES_MAX, TEXT_BYTES_MAX},
    message::BlobName,
};

use crate::halt::Halt;

const CONNECT_TIMEOUT: Duration = Duration::from_secs(2);
/// The time that a partner gets for one piece, and the part of it in which it may still be fetching the piece itself.
const PIECE_TIMEOUT: Duration = Duration::from_secs(25);
const ARRIVAL_TIMEOUT: Duration = Duration::from_secs(15);
/// How long a partner that failed is avoided.
const AVOIDED_FOR: Duration = Duration::from_mins(5);
/// The maximum number of partners that a worker remembers, and that it serves at once.
const PARTNERS_MAX: usize = 64;

/// What a worker offers to its partners.
#[derive(Debug)]
pub(crate) struct PieceOffer {
    pub(crate) store: Arc<BlobStore>,
    /// The pieces that this worker is fetching.
    pub(crate) arriving: watch::Sender<BTreeSet<Digest>>,
    /// The connection to the coordinator, while there is one.
    pub(crate) coordinator: watch::Sender<Option<Connection>>,
    /// A paused worker offers nothing.
    pub(crate) halt: Halt,
}

#[derive(Debug)]
struct PieceServer {
    port: u16,
    _task: AbortOnDropHandle<()>,
}

#[derive(Debug)]
pub(crate) struct PieceExchange {
    key: SecretKey,
    config: ConnectionConfig,
    offer: Arc<PieceOffer>,
    /// `None` if no port could be opened.
    server: OnceLock<Option<PieceServer>>,
    /// The connection to each partner, or the time at which it failed.
    links: Mutex<BTreeMap<SocketAddr, Result<Connection, Instant>>>,
}

impl PieceExchange {
    pub(crate) fn new(key: SecretKey, config: ConnectionConfig, offer: Arc<PieceOffer>) -> Self {
        Self { key, config, offer, server: OnceLock::new(), links: Mutex::default() }
    }

    /// Returns `None` if no partner supplies the piece.
    pub(crate) async fn fetch(&self, piece: Digest, coordinator: &Connection) -> Option<Bytes> {
        // Workers reach each other only over UDP.
        if coordinator.is_over_tcp() {
            return None;
        }
        let server = self.server.get_or_init(|| self.listen(coordinator.remote_address().ip()));
        let port = server.as_ref().map_or(0, |server| server.port);
        let holders =
            blob::fetch(coordinator, BlobName::Holders { piece, port }, TEXT_BYTES_MAX as u64).await.ok()?;
        let holders: Vec<(NodeId, SocketAddr)> = codec::decode("holders", &holders, TEXT_BYTES_MAX).ok()?;
        for (key, address) in holders {
            let Some(partner) = self.link(key, address).await else { continue };
            let fetch = blob::fetch(&partner, BlobName::AttachedFile(piece), PIECE_BYTES_MAX as u64);
            match timeout(PIECE_TIMEOUT, fetch).await {
                Ok(Ok(bytes)) => return Some(bytes),
                Ok(Err(BlobError::Absent { .. })) => {}
                _ => {
                    debug!(%address, "a partner did not deliver a piece");
                    self.links.lock().await.insert(address, Err(Instant::now()));
                }
            }
        }
        None
    }

    /// Closes the connections to partners, which count against their limits.
    pub(crate) async fn hang_up(&self) {
        self.links.lock().await.retain(|_, link| match link {
            Ok(connection) => {
                connection.close(CloseCode::Finished, "the pieces have arrived");
                false
            }
            Err(failed) => failed.elapsed() < AVOIDED_FOR,
        });
    }

    async fn link(&self, key: NodeId, address: SocketAddr) -> Option<Connection> {
        let mut links = self.links.lock().await;
        if !links.contains_key(&address) {
            if links.len() >= PARTNERS_MAX {
                links.pop_first();
            }
            let connected =
                connect_with(&self.key, key, &address.to_string(), CONNECT_TIMEOUT, &self.config).await;
            links.insert(address, connected.map_err(|_| Instant::now()));
        }
        links.get(&address)?.as_ref().ok().cloned()
    }

    /// Listens on loopback if the coordinator is there, and otherwise on all addresses of its family.
    fn listen(&self, coordinator: IpAddr) -> Option<PieceServer> {
        let address: IpAddr = match coordinator.to_canonical() {
            IpAddr::V4(address) if address.is_loopback() => Ipv4Addr::LOCALHOST.into(),
            IpAddr::V4(_) => Ipv4Addr::UNSPECIFIED.into(),
            IpAddr::V6(address) if address.is_loopback() => address.into(),
            IpAddr::V6(_) => Ipv6Addr::UNSPECIFIED.into(),
        };
        let connection = self.config.clone();
        let config =
            ListenerConfig { connection, connections_max: PARTNERS_MAX, ..ListenerConfig::default() };
        let listener = Listener::bind(&self.key, (address, 0).into(), config);
        let mut listener =
            listener.inspect_err(|error| warn!(%error, "other workers get no pieces from here")).ok()?;
        let address = listener.local_address();
        let offer = Arc::clone(&self.offer);
        info!(%address, "offering pieces of files to other workers");
        let server = tokio::spawn(task::boxed(async move {
            while let Some(partner) = listener.accept().await {
                task::spawn(serve(partner, Arc::clone(&offer)));
            }
        }));
        Some(PieceServer { port: address.port(), _task: AbortOnDropHandle::new(server) })
    }
}

/// Serves one partner until it has asked for nothing for a while.
async fn serve(partner: Connection, offer: Arc<PieceOffer>) {
    let coordinator = offer.coordinator.borrow().clone();
    let is_worker = async { blob::fetch(&coordinator?, BlobName::Worker(partner.peer()), 0).await.ok() };
    if is_worker.await.is_none() {
        return partner.close(CloseCode::Refused, "only workers of this cluster get pieces");
    }
    while let Ok(Ok(mut stream)) = timeout(PIECE_TIMEOUT, partner.accept_stream()).await {
        let offer = Arc::clone(&offer);
        task::spawn(async move {
            if let Ok(Opening::Blob(request)) = stream.opening().await
                && let Err(error) = blob::serve(stream, request, &*offer).await
            {
                debug!(%error, "a partner did not get a piece");
            }
        });
    }
    partner.close(CloseCode::Finished, "no piece was asked for");
}

impl BlobSource for PieceOffer {
    async fn open(&self, name: BlobName) -> io::Result<Option<Blob>> {
        let BlobName::AttachedFile(piece) = name else { return Ok(None) };
        let mut arriving = self.arriving.subscribe();
        let _ = timeout(ARRIVAL_TIMEOUT, arriving.wait_for(|arriving| !arriving.contains(&piece))).await;
        self.halt.interrupts(self.store.open(&piece)).await.unwrap_or(Ok(None))
    }
}
