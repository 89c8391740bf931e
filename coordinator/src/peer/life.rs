//! Runs a peer from its start to its end, and carries out the leader's orders.
//!
//! ```text
//! spare --Join--> fetching a copy --> member --Leave--> checking the leader's ledger --> spare
//! ```
//!
//! A member deletes its copy only at a `Leave` for its number, and only after it has seen that the leader's ledger continues
//! its own. A coordinator that was started from an old backup therefore cannot make a group delete newer entries. A member
//! that learns of its removal in another way stops its coordinator, and keeps the copy until that order comes.

use std::{future::pending, net::SocketAddr, path::PathBuf, process::ExitCode, time::Duration};

use cli::{
    interrupted, interrupted_again,
    peer_state::{PEER_WORKER_DIR, PeerState},
};
use job::policy::Policy;
use tokio::{
    process::Child,
    sync::{mpsc, watch},
    task::block_in_place,
    time::{Instant, sleep_until},
};
use tokio_util::{sync::CancellationToken, task::AbortOnDropHandle};
use tracing::{info, warn};
use transport::{
    Backoff, ConnectionConfig, Listener, UdpPort, address_list, gossip, identity, key_chain_file,
    known_roster::KnownRoster,
    task::{self, BoxFuture},
};
use wire::{
    identity::SecretKey,
    limits::TOKEN_ADDRESS_BYTES_MAX,
    peer::{PeerOrder, PeerRole},
    token::{Credential, Grant, Role, Token},
};

use super::{
    children::{self, WorkerControl, WorkerLaunch},
    directory::{OpenedPeer, PeerDirectory, PeerStart},
    link::{Announcement, LeaderLink, LeaderLinkEvent},
    post::{self, Post},
};
use crate::{
    client::Target,
    exit::{CommandError, DONE, REFUSED},
    group::{
        CoordinatorConfig, joining,
        launch::{self, CoordinatorSettings},
        own_address,
        recovery::returning,
        stop_and_warn,
    },
    server::{
        ServeError, ServerFailure,
        admission::{OWNER, unix_now_s},
        state,
    },
};

/// How long a stopping peer waits for another one to take over its role.
const HANDOVER_TIMEOUT: Duration = Duration::from_secs(20);
/// How long a stopping member waits for a leader. Its own handover may have begun an election.
const LEADERLESS_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the token lasts that a member issues for its own worker, which needs it only once.
const WORKER_TOKEN_LIFE_S: u64 = 24 * 3600;
/// The leader's database may lag behind its log for a moment, so this many failed checks of a copy cause no warning.
const FAILED_CHECKS_TOLERATED: u32 = 3;
/// The link waits while this many of its events are unread.
const EVENTS_MAX: usize = 64;

/// Starts the gateway, which follows the peer's role by itself. It gets the peer's advertised address.
pub(crate) type GatewayLauncher = Box<dyn Fn(&str) -> Result<Child, CommandError> + Send + Sync>;

pub(crate) struct PeerSettings {
    pub(crate) coordinator: CoordinatorSettings,
    pub(crate) name: String,
    pub(crate) zone: Option<String>,
    pub(crate) pinned_role: Option<PeerRole>,
    pub(crate) gateway: Option<GatewayLauncher>,
    pub(crate) is_attached: bool,
    /// The flag that names this state directory in a command, or nothing for the default one.
    pub(crate) state_dir_flag: String,
}

/// The end of a step that takes long, during which the peer goes on with other events.
enum CopyStep {
    Fetched(Result<(), CommandError>),
    MayBeDeleted,
}

/// Why the worker has ended for good.
#[derive(Clone, Copy, PartialEq, Eq)]
enum WorkerEnd {
    /// The cluster has refused it, as it does when the peer is revoked.
    Refused,
    Other,
}

struct RunningPeer {
    settings: PeerSettings,
    directory: PeerDirectory,
    roster: KnownRoster,
    /// Stays bound from one post to the next.
    port: UdpPort,
    tcp_bound: Option<SocketAddr>,
    /// The address at which the other nodes reach this peer, as far as it is known.
    address: String,
    post: Post,
    step: Option<BoxFuture<'static, CopyStep>>,
    gateway: Option<Child>,
    announcement: watch::Sender<Announcement>,
    worker_token: watch::Sender<Option<Token>>,
    /// The leader's address and then the other members', as of the last connection.
    members: String,
    leader: String,
    /// `None` while the link is up.
    unlinked_since: Option<Instant>,
    is_released: bool,
    /// Why the leader has refused this peer for good.
    refusal: Option<String>,
    /// The role that was last printed.
    role: Option<PeerRole>,
}

/// Runs a peer until it is told to stop.
///
/// # Errors
/// Fails if the peer cannot start or is refused, or if its coordinator fails.
pub(crate) async fn run(
    start: PeerStart,
    settings: PeerSettings,
    worker: WorkerLaunch,
) -> Result<ExitCode, CommandError> {
    let signal = interrupted();
    let is_attached = settings.is_attached;
    let is_alone = start.is_alone;
    let OpenedPeer { directory, cluster_key, token } =
        start.open(settings.coordinator.certificates.as_ref()).await?;
    let mut peer = RunningPeer::start(settings, directory, cluster_key, is_alone).await?;
    let (events, _tasks) = peer.connect(token);
    let control = WorkerControl::default();
    let supervised = worker.supervise(
        peer.directory.path.join(PEER_WORKER_DIR),
        peer.worker_token.subscribe(),
        control.clone(),
    );
    let (ended, mut worker_end) = watch::channel(None);
    let supervising = tokio::spawn(task::boxed(async move {
        let supervised = supervised.await;
        let is_refused = matches!(supervised, Ok(Some(REFUSED)));
        ended.send_replace(Some(if is_refused { WorkerEnd::Refused } else { WorkerEnd::Other }));
        supervised
    }));
    let stops_at_once = async {
        signal.await;
        eprintln!("stopping: handing over and finishing the running tasks; another signal stops at once");
        control.drain.cancel();
        interrupted_again().await.await;
    };
    let lived = tokio::select! {
        lived = task::boxed(peer.live(events, &control.drain, &mut worker_end)) => lived,
        () = stops_at_once => Ok(()),
        () = cli::detached(is_attached) => Ok(()),
    };
    control.stop.cancel();
    control.drain.cancel();
    peer.step = None;
    let supervised = supervising.await;
    if let Some(gateway) = &mut peer.gateway {
        children::end(gateway).await;
    }
    let certificates = peer.settings.coordinator.certificates.clone();
    if lived.is_ok() {
        let members = peer.post.members();
        stop_and_warn(&peer.directory.path, &peer.roster, members, certificates, peer.post.vacate()).await;
    } else {
        // A clone or a revoked peer takes no vote with it.
        peer.post.vacate().await;
    }
    lived?;
    let code = supervised.map_err(CommandError::coordinator)??;
    if code.is_some() {
        eprintln!("this peer has stopped, because its worker cannot go on");
    }
    Ok(ExitCode::from(code.unwrap_or(DONE)))
}

impl RunningPeer {
    /// Begins to listen, as a member if there is the cluster's key.
    async fn start(
        settings: PeerSettings,
        directory: PeerDirectory,
        cluster_key: Option<SecretKey>,
        is_alone: bool,
    ) -> Result<Self, CommandError> {
        let coordinator = &settings.coordinator;
        let state_dir = &directory.path;
        if let Some(key) = &cluster_key {
            let certificates = coordinator.certificates.as_ref();
            task::boxed(launch::settle_alone(state_dir, is_alone, key, certificates)).await?;
        }
        let config = match &cluster_key {
            Some(_) => coordinator.member_listener_config(state_dir)?,
            None => gossip::listener_config(coordinator.listener_config()),
        };
        let key = cluster_key.as_ref().unwrap_or(&directory.own_key);
        let listener =
            post::bind_first(key, coordinator.listen, &directory.state, &config).map_err(ServeError::from)?;
        let bound = listener.local_address();
        let finds_address =
            cluster_key.is_some() && coordinator.advertise.is_none() && bound.ip().is_unspecified();
        let membership = directory.membership();
        let address = if finds_address {
            let earlier = membership.map(|own| own.address).or_else(|| state::read_address(state_dir));
            let earlier = earlier.filter(|earlier| !address_list::names_several(earlier));
            own_address::find(bound, earlier.as_deref().map(address_list::udp_of), state_dir)
        } else {
            coordinator.address(bound.port())
        };
        let roster = KnownRoster::new(directory.state.cluster);
        roster.follow(key_chain_file::load(state_dir).map_err(ServeError::state(state_dir))?);
        if let Some(stored) = PeerState::read_roster(state_dir) {
            roster.restore(stored);
        }
        let announcement =
            Announcement { address: coordinator.address(bound.port()), credential: None, is_leaving: false };
        let mut peer = Self {
            settings,
            directory,
            roster,
            port: listener.port(),
            tcp_bound: listener.tcp_address(),
            address,
            post: Post::Vacant,
            step: None,
            gateway: None,
            announcement: watch::Sender::new(announcement),
            worker_token: watch::Sender::new(None),
            members: String::new(),
            leader: String::new(),
            unlinked_since: Some(Instant::now()),
            is_released: false,
            refusal: None,
            role: None,
        };
        if let Err(error) = peer.take_first_post(listener, cluster_key.as_ref()) {
            peer.post.vacate().await;
            return Err(error);
        }
        peer.print_start(finds_address);
        Ok(peer)
    }

    fn print_start(&self, has_found_address: bool) {
        let short_key = self.directory.own_key.node_id().short();
        println!(
            "peer {short_key} listening on {} (state in {})",
            self.port.address(),
            self.directory.path.display()
        );
        if let Some(tcp) = self.tcp_bound {
            println!("also listening on {tcp} over TCP");
        }
        let address = &self.address;
        if has_found_address && address.parse::<SocketAddr>().is_ok_and(|own| own.ip().is_loopback()) {
            eprintln!(
                "tokens will name {address}, which other machines cannot reach, until this machine has a network; \
                 --advertise HOST:PORT names another address"
            );
        } else if has_found_address {
            println!("other machines will call it at {address}; --advertise HOST:PORT names another address");
        }
        if self.post.is_member() && self.directory.membership().is_none() {
            let flag = &self.settings.state_dir_flag;
            println!("to add a machine, run here:   coordinator token --peer{flag} > token");
            println!("and there, with that file:    coordinator peer --join @token");
        }
    }

    fn take_first_post(
        &mut self,
        listener: Listener,
        cluster_key: Option<&SecretKey>,
    ) -> Result<(), CommandError> {
        let mut pass = self.directory.state.pass.clone();
        if let Some(key) = cluster_key {
            let config = self.coordinator_config(key);
            self.post = Post::member(listener, config)?;
            let own_key = self.directory.own_key.node_id();
            let pass = pass.get_or_insert_with(|| Credential::issue_pass(key, own_key, OWNER.to_owned()));
            // A member does not wait for the leader's credential, because a leader of an earlier version sends none.
            let operator = pass.grant.operator.clone();
            let expires_unix_s = unix_now_s().saturating_add(WORKER_TOKEN_LIFE_S);
            let token =
                Token::issue(String::new(), key, Grant { role: Role::Worker, operator, expires_unix_s });
            self.members = state::read_address(&self.directory.path).unwrap_or_else(|| self.address.clone());
            self.give_worker(Credential::from(&token));
        } else {
            self.post = Post::spare(listener, &self.roster);
        }
        self.directory.update(|state| {
            state.pass = pass;
            state.port = Some(self.port.address().port());
            state.tcp_port = self.tcp_bound.map(|tcp| tcp.port());
            if state.addresses.is_empty() {
                state.addresses.clone_from(&self.members);
            }
        })?;
        self.gateway = self.settings.gateway.as_ref().map(|launch| launch(&self.address)).transpose()?;
        Ok(())
    }

    /// Starts the link and the gossip, which run until their handles are dropped.
    fn connect(&self, token: Option<Token>) -> (mpsc::Receiver<LeaderLinkEvent>, [AbortOnDropHandle<()>; 2]) {
        let PeerDirectory { path, own_key, state, .. } = &self.directory;
        // The pass may come from a retired key, so a valid token from after a change is worth more.
        let chain = self.roster.key_chain();
        let is_newer = |token: &Token| {
            let follows_change = chain.newest().is_some() || token.coordinator != self.roster.cluster();
            follows_change
                && !chain.has_retired(token.coordinator)
                && token.grant.expires_unix_s > unix_now_s()
        };
        let pass = state.pass.clone().filter(|_| !token.as_ref().is_some_and(is_newer));
        let credential = pass.or(token.as_ref().map(Credential::from));
        self.announcement.send_modify(|announcement| announcement.credential = credential);
        let config = ConnectionConfig::with_certificates(self.settings.coordinator.certificates.clone());
        let (sender, events) = mpsc::channel(EVENTS_MAX);
        let link = LeaderLink {
            key: own_key.clone(),
            name: self.settings.name.clone(),
            zone: self.settings.zone.clone(),
            pinned_role: self.settings.pinned_role,
            state_dir: path.clone(),
            roster: self.roster.clone(),
            config: config.clone(),
            announcement: self.announcement.subscribe(),
            events: sender,
        };
        let given = if self.members.is_empty() {
            self.roster.member_addresses().join(",")
        } else {
            self.members.clone()
        };
        let given = if given.is_empty() { state.addresses.clone() } else { given };
        let remembered = format!("{},{}", token.map_or_default(|token| token.address), state.addresses);
        let spreading = gossip::spread(own_key.clone(), self.address.clone(), self.roster.clone(), config);
        (
            events,
            [task::spawn(link.run(given, remembered)), task::spawn(spreading)].map(AbortOnDropHandle::new),
        )
    }

    /// Handles events until the peer has handed over and its worker has ended.
    async fn live(
        &mut self,
        mut events: mpsc::Receiver<LeaderLinkEvent>,
        leaving: &CancellationToken,
        worker_end: &mut watch::Receiver<Option<WorkerEnd>>,
    ) -> Result<(), CommandError> {
        let mut rosters = self.roster.subscribe();
        // The coordinator may have signed one already.
        rosters.mark_changed();
        let mut leaving_since = None;
        let mut ended = None;
        loop {
            // A revoked member stays until the leader has replaced it, because it may be the only one.
            let awaits_removal = ended == Some(WorkerEnd::Refused) && self.holds_key();
            if self.refusal.is_some() || ended.is_some() && !awaits_removal {
                leaving.cancel();
            }
            let is_done = self.is_released && self.step.is_none();
            if is_done && ended.is_some() {
                return self.refusal.take().map_or(Ok(()), |reason| Err(CommandError::refused(reason)));
            }
            let deadline = leaving_since.filter(|_| !is_done).map(|since| self.handover_deadline(since));
            tokio::select! {
                () = leaving.cancelled(), if leaving_since.is_none() => {
                    leaving_since = Some(Instant::now());
                    if self.directory.state.has_partial_copy {
                        self.step = None;
                        self.become_spare().await?;
                    }
                    self.announcement.send_modify(|announcement| announcement.is_leaving = true);
                }
                // The channel closes without a value only after a panic.
                _ = worker_end.changed(), if ended.is_none() => {
                    ended = worker_end.borrow().or(Some(WorkerEnd::Other));
                    if ended == Some(WorkerEnd::Refused) && self.holds_key() {
                        warn!("this peer computes no more, and stops when the leader has replaced its coordinator");
                    }
                }
                Some(event) = events.recv() => self.handle(event).await?,
                failure = self.post.failed() => self.handle_failure(failure).await?,
                step = next_step(&mut self.step) => self.finish_step(step).await?,
                Ok(()) = rosters.changed() => self.store_roster(),
                () = sleep_until(deadline.unwrap_or_else(Instant::now)), if deadline.is_some() => {
                    if self.post.is_member() && !self.is_released {
                        eprintln!("stopping without a handover: the leader has not released this member");
                    }
                    self.step = None;
                    self.is_released = true;
                }
            }
        }
    }

    fn holds_key(&self) -> bool {
        self.directory.path.join(identity::KEY_FILE).exists()
    }

    fn handover_deadline(&self, leaving_since: Instant) -> Instant {
        let latest = leaving_since + HANDOVER_TIMEOUT;
        match self.unlinked_since {
            None => latest,
            Some(_) if self.step.is_some() => latest,
            Some(_) if !self.post.is_member() => leaving_since,
            Some(since) => latest.min(since.max(leaving_since) + LEADERLESS_TIMEOUT),
        }
    }

    async fn handle(&mut self, event: LeaderLinkEvent) -> Result<(), CommandError> {
        match event {
            LeaderLinkEvent::Up { leader, members } => {
                info!(%leader, "this peer is linked to the leader");
                self.unlinked_since = None;
                self.members = members;
                self.leader = leader;
                // A `Leave` holds only for the leader that gave it. This one repeats it if it agrees.
                if !self.directory.state.has_partial_copy {
                    self.step = None;
                }
            }
            LeaderLinkEvent::Down => self.unlinked_since = Some(Instant::now()),
            LeaderLinkEvent::Refused(reason) => {
                self.refusal = Some(format!("the leader refused this peer: {reason}"));
                self.is_released = true;
            }
            LeaderLinkEvent::Order(PeerOrder::Admitted { pass, worker, address }) => {
                self.announcement.send_modify(|announcement| announcement.credential = Some(pass.clone()));
                block_in_place(|| self.directory.update(|state| state.pass = Some(pass)))?;
                self.address = address;
                self.give_worker(worker);
            }
            LeaderLinkEvent::Order(PeerOrder::Join(_))
                if self.settings.pinned_role == Some(PeerRole::Spare) => {}
            LeaderLinkEvent::Order(PeerOrder::Join(token)) => self.begin_join(token),
            LeaderLinkEvent::Order(PeerOrder::Leave { member }) => self.begin_leave(member).await?,
            LeaderLinkEvent::Order(PeerOrder::Released) => self.is_released = true,
            // The link has offered it to `self.roster`.
            LeaderLinkEvent::Order(PeerOrder::Roster(_)) => self.print_role(),
        }
        Ok(())
    }

    /// Sets the token with which the worker starts next.
    fn give_worker(&self, credential: Credential) {
        let address = address_list::shortened(&self.members, TOKEN_ADDRESS_BYTES_MAX).unwrap_or_default();
        let Credential { grant, secret } = credential;
        self.worker_token.send_replace(Some(Token {
            address,
            coordinator: self.roster.cluster(),
            grant,
            secret,
        }));
    }

    fn begin_join(&mut self, token: Token) {
        let is_spare = self.step.is_none() && !self.holds_key();
        if !is_spare || self.announcement.borrow().is_leaving || token.coordinator != self.roster.cluster() {
            return;
        }
        if let Err(error) = block_in_place(|| self.directory.update(|state| state.has_partial_copy = true)) {
            return warn!(%error, "this peer cannot become a coordinator");
        }
        let state_dir = self.directory.path.clone();
        let address = self.address.clone();
        let certificates = self.settings.coordinator.certificates.clone();
        // A task of its own could still write files after it was aborted.
        self.step = Some(task::boxed(async move {
            CopyStep::Fetched(
                joining::join_with_retries(&state_dir, &token, address, false, certificates).await,
            )
        }));
    }

    async fn begin_leave(&mut self, member: u64) -> Result<(), CommandError> {
        if self.directory.membership().is_none_or(|own| own.member != member) {
            return Ok(());
        }
        if self.directory.state.has_partial_copy {
            self.step = None;
            return self.become_spare().await;
        }
        if self.step.is_none()
            && let Some(key) = identity::load(&self.directory.path)?
        {
            let target =
                Target::of_owner(self.leader.clone(), &key, self.settings.coordinator.certificates.clone());
            self.step =
                Some(task::boxed(wait_until_dispensable(self.directory.path.clone(), member, target)));
        }
        Ok(())
    }

    async fn finish_step(&mut self, step: CopyStep) -> Result<(), CommandError> {
        self.step = None;
        match step {
            CopyStep::Fetched(Ok(())) => self.become_member().await,
            CopyStep::Fetched(Err(error)) => {
                warn!(%error, "this peer could not fetch the ledger, and stays a spare");
                self.become_spare().await
            }
            CopyStep::MayBeDeleted => {
                self.become_spare().await?;
                println!("deleted the cluster's key and the ledger on this machine");
                Ok(())
            }
        }
    }

    async fn become_member(&mut self) -> Result<(), CommandError> {
        let Some(key) = identity::load(&self.directory.path)? else { return self.become_spare().await };
        block_in_place(|| self.directory.update(|state| state.has_partial_copy = false))?;
        self.post.vacate().await;
        let config = self.settings.coordinator.member_listener_config(&self.directory.path)?;
        let listener =
            post::listen_again(&key, &self.port, self.tcp_bound, &config).await.map_err(ServeError::from)?;
        self.post = block_in_place(|| Post::member(listener, self.coordinator_config(&key)))?;
        self.announcement.send_modify(|_| ());
        Ok(())
    }

    /// Stops the coordinator, and deletes the copy.
    async fn become_spare(&mut self) -> Result<(), CommandError> {
        self.listen_as_spare().await?;
        block_in_place(|| self.directory.delete_copy())?;
        self.announcement.send_modify(|_| ());
        Ok(())
    }

    async fn listen_as_spare(&mut self) -> Result<(), CommandError> {
        if self.post.is_member() {
            self.post.vacate().await;
            let config = gossip::listener_config(self.settings.coordinator.listener_config());
            let listener =
                post::listen_again(&self.directory.own_key, &self.port, self.tcp_bound, &config).await;
            self.post = Post::spare(listener.map_err(ServeError::from)?, &self.roster);
        }
        Ok(())
    }

    async fn handle_failure(&mut self, failure: Option<ServerFailure>) -> Result<(), CommandError> {
        match failure {
            Some(ServerFailure::Removed | ServerFailure::ShutOut) => {
                info!("this member was removed; it keeps the ledger until the leader confirms that");
                self.listen_as_spare().await
            }
            Some(failure) => Err(CommandError::coordinator(failure)),
            None => Err(CommandError::Runtime(std::io::Error::other(
                "the coordinator has ended without a reason",
            ))),
        }
    }

    fn coordinator_config(&self, key: &SecretKey) -> CoordinatorConfig {
        let config =
            self.settings.coordinator.config(key, &self.directory.path, self.address.clone(), self.tcp_bound);
        CoordinatorConfig {
            roster: self.roster.clone(),
            finds_address: self.settings.coordinator.advertise.is_none()
                && self.port.address().ip().is_unspecified(),
            own_peer: Some(self.directory.own_key.node_id()),
            ..config
        }
    }

    /// Stores the newest roster, and its addresses as those at which to look for the leader.
    fn store_roster(&mut self) {
        let Some(newest) = self.roster.newest() else { return };
        let entries = &newest.roster.entries;
        let addresses = entries.iter().map(|entry| entry.address.as_str()).collect::<Vec<_>>().join(",");
        let stored = block_in_place(|| {
            self.store_cluster_key()?;
            PeerState::write_roster(&self.directory.path, &newest.signed)
                .map_err(CommandError::coordinator)?;
            self.directory.update(|state| state.addresses = addresses)
        });
        match stored {
            Ok(()) => info!(version = newest.roster.version, "stored a new roster"),
            Err(error) => {
                warn!(%error, "cannot store the roster: after a restart this peer may not find its cluster");
            }
        }
    }

    /// Stores the cluster's new public key, and the changes that lead to it.
    fn store_cluster_key(&mut self) -> Result<(), CommandError> {
        let chain = self.roster.key_chain();
        let cluster = chain.follow(self.directory.state.cluster);
        if cluster != self.directory.state.cluster {
            let state_dir = &self.directory.path;
            // A coordinator stores the chain itself.
            if !self.post.is_member() {
                key_chain_file::store(state_dir, &chain).map_err(ServeError::state(state_dir))?;
            }
            self.directory.update(|state| state.cluster = cluster)?;
        }
        Ok(())
    }

    /// Prints the peer's role if it has changed, and the first time also whether jobs lack workers.
    fn print_role(&mut self) {
        let Some(newest) = self.roster.newest() else { return };
        let entries = &newest.roster.entries;
        let own_key = Some(self.directory.own_key.node_id());
        let Some(own) = entries.iter().find(|entry| entry.key == own_key) else { return };
        let earlier = self.role.replace(own.role);
        if earlier != Some(own.role) {
            let reason = own.last_change.as_ref().map_or_default(|change| format!(": {}", change.reason));
            println!("this peer is a {}{reason}", own.role.name());
        }
        // A cluster with members that are no peers has other workers too.
        if earlier.is_none() && entries.iter().all(|entry| entry.key.is_some()) {
            print_missing_workers(entries.len());
        }
    }
}

fn print_missing_workers(peers: usize) {
    let Policy { quorum, replicas, .. } = Policy::default();
    let peers = u32::try_from(peers).unwrap_or(u32::MAX);
    let advice = if peers < quorum {
        format!("so add at least {} more, or other workers", quorum - peers)
    } else if peers < replicas {
        format!("so add {} more for that, or other workers", replicas - peers)
    } else {
        return;
    };
    println!(
        "by default a job needs {quorum} workers that agree, and {replicas} to outvote a wrong one; the peers have {peers}, \
         {advice}"
    );
}

async fn next_step(step: &mut Option<BoxFuture<'static, CopyStep>>) -> CopyStep {
    match step {
        Some(step) => step.await,
        None => pending().await,
    }
}

/// Waits until the leader at `target` shows that the copy of `member` in `state_dir` is not needed.
async fn wait_until_dispensable(state_dir: PathBuf, member: u64, target: Target) -> CopyStep {
    let mut backoff = Backoff::new();
    while let Err(error) = returning::check_leave(&state_dir, member, &target).await {
        if backoff.failures() == FAILED_CHECKS_TOLERATED {
            warn!(
                %error,
                "the leader has told this peer to leave the group, but it keeps its ledger, which may have entries that the \
                 leader lacks; to give them up, let it join with an empty --state-dir"
            );
        }
        backoff.wait().await;
    }
    CopyStep::MayBeDeleted
}
