//! Listens at a peer's address: as a spare for gossip, or as a member with a whole coordinator.

use std::{future::pending, io, net::SocketAddr, time::Duration};

use cli::peer_state::PeerState;
use tokio::time::Instant;
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};
use transport::{
    Backoff, ListenError, Listener, ListenerConfig, UdpPort, gossip, known_roster::KnownRoster, task,
};
use wire::{identity::SecretKey, status::MemberStatus};

use crate::{
    group::{self, CoordinatorConfig},
    server::{ServeError, Server, ServerFailure},
};

/// How long the listener of the last role may keep the TCP port, which it releases when its task has ended.
const RELEASE_TIMEOUT: Duration = Duration::from_mins(1);

/// What answers at the peer's address.
#[derive(Default)]
pub(super) enum Post {
    /// Between two roles.
    #[default]
    Vacant,
    Spare(AbortOnDropHandle<()>),
    Member {
        server: Server,
        stop: CancellationToken,
    },
}

impl Post {
    pub(super) fn spare(listener: Listener, roster: &KnownRoster) -> Self {
        Self::Spare(AbortOnDropHandle::new(task::spawn(gossip::serve(listener, roster.clone()))))
    }

    pub(super) fn member(listener: Listener, config: CoordinatorConfig) -> Result<Self, ServeError> {
        let stop = CancellationToken::new();
        Ok(Self::Member { server: group::start(config, listener, &stop)?, stop })
    }

    pub(super) fn is_member(&self) -> bool {
        matches!(self, Self::Member { .. })
    }

    /// Lists the members that this peer's coordinator knows: none without one, and `None` while it starts anew.
    pub(super) fn members(&self) -> Option<Vec<MemberStatus>> {
        match self {
            Self::Member { server, .. } => server.group.members(),
            Self::Vacant | Self::Spare(_) => Some(Vec::new()),
        }
    }

    /// Waits until the coordinator stops by itself. Cancel-safe. After it has returned, the post must be vacated.
    pub(super) async fn failed(&mut self) -> Option<ServerFailure> {
        match self {
            Self::Member { server, .. } => (&mut server.failed).await.ok(),
            Self::Vacant | Self::Spare(_) => pending().await,
        }
    }

    /// Stops listening, and waits until a coordinator has closed its ledger. Cancel-safe.
    pub(super) async fn vacate(&mut self) {
        match self {
            Self::Member { server, stop } => {
                stop.cancel();
                server.tasks.wait().await;
            }
            Self::Spare(serving) => serving.abort(),
            Self::Vacant => {}
        }
        *self = Self::Vacant;
    }
}

/// Binds the first listener. Where the system may choose a port, that of the last start is tried first.
pub(super) fn bind_first(
    key: &SecretKey,
    listen: SocketAddr,
    earlier: &PeerState,
    config: &ListenerConfig,
) -> Result<Listener, ListenError> {
    let keeping = |address: SocketAddr, port: Option<u16>| {
        port.filter(|_| address.port() == 0).map_or(address, |port| SocketAddr::new(address.ip(), port))
    };
    let mut udp = keeping(listen, earlier.port);
    let mut tcp = config.tcp.map(|tcp| keeping(tcp, earlier.tcp_port));
    loop {
        match Listener::bind(key, udp, ListenerConfig { tcp, ..config.clone() }) {
            Err(ListenError::Bind { .. }) if udp != listen => udp = listen,
            Err(ListenError::BindTcp { .. }) if tcp != config.tcp => tcp = config.tcp,
            bound => return bound,
        }
    }
}

/// Listens at the addresses that a post of this process has just vacated.
pub(super) async fn listen_again(
    key: &SecretKey,
    port: &UdpPort,
    tcp: Option<SocketAddr>,
    config: &ListenerConfig,
) -> Result<Listener, ListenError> {
    let mut backoff = Backoff::between_ms(2, 50);
    let began = Instant::now();
    loop {
        match Listener::on_port(key, port.clone(), ListenerConfig { tcp, ..config.clone() }) {
            Err(ListenError::BindTcp { source, .. })
                if source.kind() == io::ErrorKind::AddrInUse && began.elapsed() < RELEASE_TIMEOUT =>
            {
                backoff.wait().await;
            }
            bound => return bound,
        }
    }
}
