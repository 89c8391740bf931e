//! Accepts HTTP connections, with a limit on their number and timeouts for slow clients. Uses TLS if the
//! organisation has certificates.

use std::{
    io,
    net::{IpAddr, SocketAddr},
    sync::Arc,
    time::Duration,
};

use axum::{
    Router,
    body::Body,
    http::{HeaderValue, Request, Response, StatusCode, header},
    response::IntoResponse,
};
use hyper::{body::Incoming, server::conn::http1, service::service_fn};
use hyper_util::{
    rt::{TokioIo, TokioTimer},
    server::graceful::{GracefulShutdown, Watcher},
    service::TowerToHyperService,
};
use socket2::{SockRef, TcpKeepalive};
use tokio::{
    io::{AsyncRead, AsyncWrite},
    net::{TcpListener, TcpStream},
    sync::{OwnedSemaphorePermit, Semaphore},
    time::timeout,
};
use tokio_rustls::TlsAcceptor;
use tower::ServiceExt;
use transport::CertificateFiles;

use crate::http::error::ApiError;

/// The maximum number of connections that are served at once.
const CONNECTIONS_MAX: usize = 1024;
/// Up to this many further connections get a 503 response. Any more are dropped.
const REFUSALS_MAX: usize = 16 * 1024;
/// The timeout for the TLS handshake, and for reading a request's headers.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(10);
/// The idle time before TCP keepalive probes start.
const KEEPALIVE_IDLE: Duration = Duration::from_mins(1);
/// The backoff after a failed `accept` or `bind`.
fn backoff() -> transport::Backoff {
    transport::Backoff::between_ms(25, 200)
}

/// Raises the limit on open files to the hard limit, because the default is often only about a thousand.
pub(crate) fn raise_file_limit() {
    #[cfg(unix)]
    {
        use nix::sys::resource::{Resource, getrlimit, setrlimit};
        if let Ok((_, hard_limit)) = getrlimit(Resource::RLIMIT_NOFILE) {
            // On failure, the lower limit stays.
            let _ = setrlimit(Resource::RLIMIT_NOFILE, hard_limit, hard_limit);
        }
    }
}

/// Listens on `address`. If the port is in use, retries for up to `retry_for`, because the gateway of a
/// coordinator that was just killed may still hold the port.
pub(crate) async fn listen(address: SocketAddr, retry_for: Duration) -> io::Result<TcpListener> {
    let began = std::time::Instant::now();
    let mut backoff = backoff();
    loop {
        match TcpListener::bind(address).await {
            Err(error) if error.kind() == io::ErrorKind::AddrInUse && began.elapsed() < retry_for => {
                backoff.wait().await;
            }
            bound => return bound,
        }
    }
}

/// A permit that a connection holds until it closes.
struct ConnectionSlot {
    /// If `false`, the connection only gets a 503 response.
    is_served: bool,
    _permit: OwnedSemaphorePermit,
}

struct HttpAcceptor {
    routes: Router,
    certificates: Option<CertificateFiles>,
    slots: Arc<Semaphore>,
    refusals: Arc<Semaphore>,
}

/// Serves connections until `shutdown` completes, then finishes the requests in flight.
pub(crate) async fn serve(
    listener: TcpListener,
    certificates: Option<CertificateFiles>,
    routes: Router,
    shutdown: impl Future<Output = ()>,
) {
    let [slots, refusals] = [CONNECTIONS_MAX, REFUSALS_MAX].map(|count| Arc::new(Semaphore::new(count)));
    let acceptor = Arc::new(HttpAcceptor { routes, certificates, slots, refusals });
    let graceful = GracefulShutdown::new();
    let mut backoff = backoff();
    let mut shutdown = std::pin::pin!(shutdown);
    loop {
        let accepted = tokio::select! {
            accepted = listener.accept() => accepted,
            () = &mut shutdown => break,
        };
        let Ok((stream, _)) = accepted else {
            backoff.wait().await;
            continue;
        };
        backoff.reset();
        let try_acquire = |slots: &Arc<Semaphore>, is_served| {
            let permit = Arc::clone(slots).try_acquire_owned().ok()?;
            Some(ConnectionSlot { is_served, _permit: permit })
        };
        let slot = try_acquire(&acceptor.slots, true).or_else(|| try_acquire(&acceptor.refusals, false));
        let Some(slot) = slot else { continue };
        let acceptor = Arc::clone(&acceptor);
        let watcher = graceful.watcher();
        tokio::spawn(async move { acceptor.admit(stream, watcher, slot).await });
    }
    drop(listener);
    graceful.shutdown().await;
}

impl HttpAcceptor {
    /// Configures the socket, performs the TLS handshake if required, and serves or refuses the connection.
    async fn admit(&self, stream: TcpStream, watcher: Watcher, slot: ConnectionSlot) {
        // Nagle's algorithm would delay short responses.
        let _ = stream.set_nodelay(true);
        // Keepalive frees the slot of a peer that has vanished.
        let _ = SockRef::from(&stream).set_tcp_keepalive(&TcpKeepalive::new().with_time(KEEPALIVE_IDLE));
        let is_served = slot.is_served;
        let Ok(peer) = stream.peer_addr() else { return };
        match &self.certificates {
            None => self.serve_http(stream, peer.ip(), watcher, is_served).await,
            Some(files) => {
                // The certificates are reloaded for each connection, because they may have been renewed.
                let encrypted = async {
                    let config = files.web_config().map_err(io::Error::other)?;
                    TlsAcceptor::from(Arc::new(config)).accept(stream).await
                };
                if let Ok(Ok(stream)) = timeout(HANDSHAKE_TIMEOUT, encrypted).await {
                    self.serve_http(stream, peer.ip(), watcher, is_served).await;
                }
            }
        }
        drop(slot);
    }

    async fn serve_http(
        &self,
        stream: impl AsyncRead + AsyncWrite + Unpin + Send + 'static,
        peer: IpAddr,
        watcher: Watcher,
        is_served: bool,
    ) {
        let mut http = http1::Builder::new();
        http.timer(TokioTimer::new()).header_read_timeout(HANDSHAKE_TIMEOUT);
        // Errors are ignored, because the connection that they could be reported on is gone.
        if is_served {
            let with_peer = move |mut request: Request<Incoming>| {
                request.extensions_mut().insert(peer);
                request
            };
            let service = TowerToHyperService::new(self.routes.clone().map_request(with_peer));
            let _ = watcher.watch(http.serve_connection(TokioIo::new(stream), service)).await;
        } else {
            let _ = watcher.watch(http.serve_connection(TokioIo::new(stream), service_fn(refuse))).await;
        }
    }
}

async fn refuse(_: Request<Incoming>) -> Result<Response<Body>, !> {
    let error = format!("all {CONNECTIONS_MAX} connection slots are in use; try again later");
    let mut response = ApiError::new(StatusCode::SERVICE_UNAVAILABLE, error).into_response();
    let headers = response.headers_mut();
    headers.insert(header::CONNECTION, HeaderValue::from_static("close"));
    headers.insert(header::RETRY_AFTER, HeaderValue::from_static("1"));
    Ok(response)
}
