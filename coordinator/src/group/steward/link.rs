//! Serves one peer's link to the leader: admits it, reads its reports, and sends it orders and rosters.

use std::{net::SocketAddr, time::Duration};

use tokio::{
    sync::{mpsc, oneshot, watch},
    time::{Instant, MissedTickBehavior, interval_at, sleep, timeout},
};
use tracing::debug;
use transport::{CloseCode, Connection, Stream, address_list::udp_of, known_roster::KnownRoster};
use wire::{
    identity::{NodeId, SecretKey},
    limits::PEERS_MAX,
    message::Welcome,
    peer::{PeerIntroduction, PeerOrder, PeerReport, PeerStatus},
    token::{Credential, Grant, Role, Token},
};

use super::reach::Dialler;
use crate::server::{
    acceptor::{HelloRejection, refuse},
    admission::unix_now_s,
    member_group::AdmittedPeer,
};

/// The interval between a peer's reports.
const REPORT_INTERVAL_MS: u64 = 1000;
/// The number of orders that may wait for a peer to read them.
const ORDERS_QUEUED_MAX: usize = 8;
/// How often a new link asks again whether the earlier link of its key is dead.
const DUPLICATE_POLL: Duration = Duration::from_millis(200);
/// How long a spare may take to answer at its listed address, when its key asks for a link from another one.
const ORIGINAL_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a spare that has answered there may take to link to a new leader, before the other one gets the link.
const ORIGINAL_HEAD_START: Duration = Duration::from_secs(5);
/// How long the credential for a peer's worker lasts. The worker needs it only for its first connection.
const WORKER_CREDENTIAL_S: u64 = 3600;
/// How often `Admitted` is repeated. That renews the worker's credential, and the round trip: QUIC measures it only on
/// packets that the peer must acknowledge, and the leader sends an idle spare no others.
const RENEWAL_INTERVAL: Duration = Duration::from_secs(3);

/// A request to the steward of the current term.
pub(super) enum StewardRequest {
    /// The reply is the address at which the others reach the peer.
    Link(Box<PeerArrival>, oneshot::Sender<Result<String, LinkRefusal>>),
    Statuses(oneshot::Sender<Vec<PeerStatus>>),
}

/// A peer that asks for a link.
#[derive(Clone)]
pub(super) struct PeerArrival {
    pub(super) key: NodeId,
    pub(super) name: String,
    pub(super) zone: Option<String>,
    pub(super) address: String,
    /// Whether the peer's key has answered at its address. It is tried only if another machine claims that address.
    pub(super) answers_there: bool,
    pub(super) ends: LinkEnds,
}

/// The steward's ends of a link.
#[derive(Clone)]
pub(super) struct LinkEnds {
    pub(super) connection: Connection,
    orders: mpsc::Sender<PeerOrder>,
    reports: watch::Receiver<TimedReport>,
}

#[derive(Debug, Clone, Copy)]
pub(super) struct TimedReport {
    pub(super) report: PeerReport,
    pub(super) at: Instant,
}

impl LinkEnds {
    pub(super) fn last_report(&self) -> TimedReport {
        *self.reports.borrow()
    }

    pub(super) fn is_open(&self) -> bool {
        self.connection.close_reason().is_none()
    }

    /// Queues an order. A peer whose queue is full has stopped reading, and loses its link.
    pub(super) fn order(&self, order: PeerOrder) {
        if self.orders.try_send(order).is_err() {
            self.connection.close(CloseCode::Full, "the peer does not read its orders");
        }
    }
}

/// Why the leader takes no link from a peer that has a valid credential. Each cause may pass.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(super) enum LinkRefusal {
    #[error("this coordinator does not lead now")]
    NotLeader,
    /// The earlier link has not reported since this hello, and has not been silent for long.
    #[error("a peer with the same key was connected a moment ago")]
    RecentLink,
    #[error(
        "a peer with the same key is connected from {0}; if this machine has a copy of its state directory, start it \
         with an empty --state-dir and --join TOKEN"
    )]
    DuplicateKey(SocketAddr),
    #[error(
        "another machine of the cluster has the address {0}; start this peer with its own --advertise HOST:PORT"
    )]
    AddressTaken(String),
    #[error("the cluster has {PEERS_MAX} peers, which is the limit; let further machines join as workers")]
    Full,
}

/// Serves links on behalf of one steward.
#[derive(Clone)]
pub(in crate::group) struct LinkServer {
    pub(super) key: SecretKey,
    pub(super) roster: KnownRoster,
    pub(super) dialler: Dialler,
    pub(super) requests: mpsc::Sender<StewardRequest>,
}

impl LinkServer {
    /// Lists the peers. Returns `None` if the term is over.
    pub(in crate::group) async fn statuses(&self) -> Option<Vec<PeerStatus>> {
        let (reply, statuses) = oneshot::channel();
        self.requests.send(StewardRequest::Statuses(reply)).await.ok()?;
        statuses.await.ok()
    }

    /// Serves a link until its connection or the term ends.
    pub(in crate::group) async fn serve(&self, peer: AdmittedPeer) {
        let AdmittedPeer { connection, mut stream, introduction, operator, coordinators } = peer;
        let PeerIntroduction { name, address, zone, report } = introduction;
        let (order_sender, orders) = mpsc::channel(ORDERS_QUEUED_MAX);
        let (reports, report_receiver) = watch::channel(TimedReport { report, at: Instant::now() });
        let arrival = PeerArrival {
            key: connection.peer(),
            name,
            zone,
            address: connection.understood_address(&address),
            answers_there: false,
            ends: LinkEnds { connection: connection.clone(), orders: order_sender, reports: report_receiver },
        };
        let address = match self.register(arrival).await {
            Ok(address) => address,
            Err(refusal) => {
                let coordinators = if refusal == LinkRefusal::NotLeader { coordinators } else { Vec::new() };
                let rejection = HelloRejection::temporary(refusal.to_string(), coordinators);
                return refuse(&connection, stream, rejection).await;
            }
        };
        let admitted = || self.admitted(connection.peer(), &operator, address.clone());
        let welcome = Welcome::Accepted {
            operator: operator.clone(),
            heartbeat_ms: REPORT_INTERVAL_MS,
            coordinators,
            knows_pauses: true,
        };
        if stream.writer.feed(&welcome).await.is_ok() && stream.writer.send(&admitted()).await.is_ok() {
            self.exchange(&connection, &mut stream, orders, &reports, &admitted).await;
        }
        connection.close(CloseCode::ShuttingDown, "the link to the leader has ended");
    }

    /// Holds back what may be a clone of a spare, so that the original links first. It may also be the same process under
    /// another address, so it is not refused here.
    async fn wait_for_original(&self, arrival: &PeerArrival) {
        let statuses = self.statuses().await.unwrap_or_default();
        let Some(listed) = statuses.iter().find(|listed| listed.entry.key == Some(arrival.key)) else {
            return;
        };
        let address = udp_of(&listed.entry.address);
        if !listed.reached
            && listed.entry.member.is_none()
            && address != arrival.address
            && timeout(ORIGINAL_TIMEOUT, self.dialler.dial(arrival.key, address)).await == Ok(Ok(()))
        {
            sleep(ORIGINAL_HEAD_START).await;
        }
    }

    async fn register(&self, mut arrival: PeerArrival) -> Result<String, LinkRefusal> {
        self.wait_for_original(&arrival).await;
        loop {
            let (reply, answer) = oneshot::channel();
            let request = StewardRequest::Link(Box::new(arrival.clone()), reply);
            self.requests.send(request).await.map_err(|_| LinkRefusal::NotLeader)?;
            match answer.await.map_err(|_| LinkRefusal::NotLeader)? {
                Err(LinkRefusal::RecentLink) => sleep(DUPLICATE_POLL).await,
                Err(LinkRefusal::AddressTaken(address)) if !arrival.answers_there => {
                    // The other machine may be this one, before it lost its disk.
                    arrival.answers_there = self.dialler.dial(arrival.key, &address).await.is_ok();
                    if !arrival.answers_there {
                        return Err(LinkRefusal::AddressTaken(address));
                    }
                }
                answer => return answer,
            }
        }
    }

    fn admitted(&self, peer: NodeId, operator: &str, address: String) -> PeerOrder {
        let grant = Grant {
            role: Role::Worker,
            operator: operator.to_owned(),
            expires_unix_s: unix_now_s() + WORKER_CREDENTIAL_S,
        };
        PeerOrder::Admitted {
            pass: Credential::issue_pass(&self.key, peer, operator.to_owned()),
            worker: Credential::from(&Token::issue(String::new(), &self.key, grant)),
            address,
        }
    }

    async fn exchange(
        &self,
        connection: &Connection,
        stream: &mut Stream,
        mut orders: mpsc::Receiver<PeerOrder>,
        reports: &watch::Sender<TimedReport>,
        admitted: &(dyn Fn() -> PeerOrder + Sync),
    ) {
        let source = connection.remote_address().ip();
        let read = async {
            loop {
                match stream.reader.require().await {
                    // The connection has followed the peer to a new address, which its next hello makes known.
                    Ok(_) if connection.remote_address().ip() != source => {
                        connection.close(CloseCode::Finished, "this peer has a new address");
                    }
                    Ok(report) => drop(reports.send_replace(TimedReport { report, at: Instant::now() })),
                    Err(error) => break error,
                }
            }
        };
        let write = async {
            let mut rosters = self.roster.subscribe();
            rosters.mark_changed();
            let mut renewals = interval_at(Instant::now() + RENEWAL_INTERVAL, RENEWAL_INTERVAL);
            renewals.set_missed_tick_behavior(MissedTickBehavior::Delay);
            loop {
                let order = tokio::select! {
                    order = orders.recv() => order?,
                    _ = renewals.tick() => admitted(),
                    Ok(()) = rosters.changed() => {
                        let Some(newest) = rosters.borrow_and_update().clone() else { continue };
                        PeerOrder::Roster(newest.signed.clone())
                    }
                };
                if stream.writer.send(&order).await.is_err() {
                    return None::<()>;
                }
            }
        };
        tokio::select! {
            error = read => {
                debug!(peer = %connection.peer().short(), %error, "a peer's link has ended");
                if error.is_bad_input() {
                    connection.close(CloseCode::BadInput, &error.to_string());
                }
            }
            _ = write => {}
            () = self.requests.closed() => {}
        }
    }
}
