//! Runs a coordinator from start to shutdown and switches between its roles. A standalone coordinator always
//! leads. A group member follows until it is elected, and leads until it is deposed.

use std::{
    path::PathBuf,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use group::{Group, GroupError, MemberConfig, View, ViewWatch};
use ledger::{Committer, Durability, LedgerError};
use roles::RoleSettings;
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::timeout,
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tracing::{error, info, warn};
use transport::{Backoff, CertificateFiles, Listener, address_list, known_roster::KnownRoster, task};
use wire::{
    group::LeaderStatus,
    identity::{NodeId, SecretKey},
};

use super::{
    joining,
    member_service::MemberService,
    membership::Membership,
    monitor,
    own_proposal::OwnProposal,
    proposer::Proposer,
    recovery::{GenerationKeeper, KeeperContext},
    relocation, roster_file,
    rotation::RotationState,
    shared_ledger::SharedLedger,
    steward::{Steward, StewardContext},
    tcp_entries::TcpEntries,
};
use crate::{
    client::Target,
    server::{
        ServeError, Server, ServerFailure, ServerOptions,
        acceptor::{Acceptor, CoordinatorRole},
        core::RestoreError,
        expiry::LedgerExpiry,
        follower,
        leader::Leader,
        local_ledger::{LocalLedger, StateLocation},
        member_group::{CurrentGroup, MemberGroup},
        state, stop_on_failure,
    },
};

/// The number of Raft log entries retained for lagging members. A member that lags further copies the ledger
/// instead.
const LOG_ENTRIES_RETAINED: u64 = 4096;
/// How long a new leader that lacks a file waits for a member to respond.
const FILE_SOURCE_TIMEOUT: Duration = Duration::from_millis(300);
/// How long a deposed or stopping leader waits for its last proposals.
const DRAIN_TIMEOUT: Duration = Duration::from_secs(1);
/// How long a deposed leader waits to learn of its successor.
const SUCCESSOR_TIMEOUT: Duration = Duration::from_millis(500);
/// How long a leader that resigns waits for another member to take over.
const RESIGN_TIMEOUT: Duration = Duration::from_secs(2);
/// The delay before a newly elected member retries to confirm its leadership.
const CONFIRM_RETRY_DELAY: Duration = Duration::from_millis(50);

/// A coordinator's identity and settings.
#[derive(Clone)]
pub struct CoordinatorConfig {
    /// The key that all coordinators of a group share.
    pub key: SecretKey,
    pub state_dir: PathBuf,
    /// The settings that apply while this coordinator leads.
    pub options: ServerOptions,
    /// The address at which other nodes reach this coordinator, as `host:port`.
    pub address: String,
    /// Whether `address` was found among this machine's interfaces, and follows their changes.
    pub finds_address: bool,
    /// The `host:port` at which other nodes also reach it over TCP.
    pub tcp: Option<String>,
    /// The TLS certificates to present, if the cluster uses a CA.
    pub certificates: Option<CertificateFiles>,
    /// The newest roster. The coordinator serves it to other nodes, and as leader signs new versions.
    pub roster: KnownRoster,
    /// How this coordinator chooses the roles of peers while it leads.
    pub roles: RoleSettings,
    /// The key of the peer that runs this coordinator, if one does.
    pub own_peer: Option<NodeId>,
}

/// The components that outlive a change of role.
struct Services {
    disk: LocalLedger,
    own_proposal: OwnProposal,
    members: Arc<MemberService>,
    /// Signals that another coordinator wants to join this standalone coordinator.
    join_requests: mpsc::Receiver<()>,
    role: watch::Sender<CoordinatorRole>,
    generations: Arc<GenerationKeeper>,
    /// Cancelled when the coordinator stops or is superseded.
    stop: CancellationToken,
}

/// A coordinator that runs under one key.
pub(super) struct RunningCoordinator {
    pub(super) server: Server,
    pub(super) service: Arc<MemberService>,
    /// Receives the listener when the coordinator has stopped.
    pub(super) listener: oneshot::Receiver<Listener>,
    pub(super) stop: CancellationToken,
}

/// Starts a coordinator on the open ledger `disk`. It runs until `stop` is cancelled.
pub(super) fn start(
    config: CoordinatorConfig,
    disk: LocalLedger,
    listener: Listener,
    group: CurrentGroup,
    stop: &CancellationToken,
) -> Result<RunningCoordinator, ServeError> {
    let state_dir = config.state_dir.clone();
    let membership = Membership::read(&state_dir).map_err(ServeError::state(&state_dir))?;
    let address = listener.local_address();
    if let Some(ballast) = disk.reader().ballast() {
        let stop = stop.clone();
        ballast.wait_while(move || !stop.is_cancelled());
    }
    let (join_sender, join_requests) = mpsc::channel(1);
    let (role, published) = watch::channel(CoordinatorRole::default());
    let tcp =
        TcpEntries::new(config.address_with_tcp(), &state::read_address(&state_dir).unwrap_or_default());
    let rotation =
        RotationState::new(&config.key, &state_dir, config.target("").connection(), config.own_peer);
    let members =
        MemberService::new(rotation, tcp, &disk, join_sender, published.clone(), config.roster.clone());
    let follower = follower::start(config.location(), config.options, &disk, members.clone(), stop)?;
    let generations = GenerationKeeper::open(KeeperContext {
        owner: config.target(""),
        address: members.tcp.own(),
        state_dir: state_dir.clone(),
        disk: disk.clone(),
        roster: config.roster.clone(),
        role: published.clone(),
        health: members.health.clone(),
        stop: stop.clone(),
    });
    let generations = generations.map_err(ServeError::state(&state_dir))?;
    let comparing = Arc::clone(members.generations.get_or_init(|| Arc::clone(&generations))).run();
    let services = Services {
        disk,
        own_proposal: OwnProposal::default(),
        members: Arc::clone(&members),
        join_requests,
        role,
        stop: generations.deciding(),
        generations,
    };
    let tasks = TaskTracker::new();
    if config.own_peer.is_none() {
        roster_file::load(&state_dir, &config.roster);
        let keeping = roster_file::keep(state_dir.clone(), config.roster.clone());
        let keeping = stop.clone().run_until_cancelled_owned(keeping);
        tasks.spawn(task::boxed(async move { keeping.await.unwrap_or_default() }));
    }
    config.roster.sign_again(&config.key, ledger::unix_now_ms());
    let wildcard = config.finds_address.then_some(address);
    let expiry = LedgerExpiry {
        ledger: services.disk.reader().clone(),
        key: config.key.clone(),
        own_limit: config.options.keep_ledger,
        role: published.clone(),
        health: members.health.clone(),
        // A superseded member keeps its entries for the owner to read.
        stop: services.stop.clone(),
    };
    let (failure, failed) = oneshot::channel();
    match membership {
        // Start the leader synchronously, so that errors in the state surface before the coordinator reports
        // that it is running.
        None => {
            state::write_address(&config.state_dir, &config.address_with_tcp())
                .map_err(ServeError::state(&config.state_dir))?;
            services.disk.leave_group();
            let term_leader = config.begin_standalone(&services)?;
            tasks.spawn(task::boxed(stop_on_failure(
                config.run_standalone(term_leader, services),
                failure,
                stop.clone(),
            )));
        }
        Some(mut membership) => {
            membership.address.clone_from(&config.address);
            tasks.spawn(task::boxed(stop_on_failure(
                config.run_as_member(membership, services),
                failure,
                stop.clone(),
            )));
        }
    }
    tasks.spawn(task::boxed(comparing));
    tasks.spawn(task::boxed(expiry.run()));
    let monitored = Arc::clone(&members);
    let monitor = stop.clone().run_until_cancelled_owned(async move {
        tokio::join!(monitor::run(&monitored, &state_dir), relocation::run(&monitored, &state_dir, wildcard));
    });
    tasks.spawn(task::boxed(async move { monitor.await.unwrap_or_default() }));
    let acceptor = Acceptor {
        role: published,
        group: Some(members.clone()),
        follower: Some(follower),
        tasks: tasks.clone(),
        stop: stop.clone(),
    };
    let (listener_sender, returned) = oneshot::channel();
    tasks.spawn(task::boxed(async move {
        drop(listener_sender.send(acceptor.accept_connections(listener).await));
    }));
    tasks.close();
    group.set(Arc::<MemberService>::downgrade(&members));
    let server = Server { address, tasks, failed, group };
    Ok(RunningCoordinator { server, service: members, listener: returned, stop: stop.clone() })
}

/// The result of running the coordinator.
type RunResult = Result<(), ServerFailure>;
/// The result of one term as leader.
type TermResult = Result<(), Arc<LedgerError>>;

impl CoordinatorConfig {
    #[must_use]
    pub fn location(&self) -> StateLocation<'_> {
        StateLocation { key: &self.key, state_dir: &self.state_dir, durability: Durability::Synced }
    }

    /// Returns this coordinator's address with its TCP entry.
    #[must_use]
    pub fn address_with_tcp(&self) -> String {
        address_list::with_tcp(&self.address, self.tcp.as_deref())
    }

    /// Returns the client settings for connecting to the group at `address`.
    fn target(&self, address: &str) -> Target {
        Target::of_owner(address.to_owned(), &self.key, self.certificates.clone())
    }

    /// Starts a term as leader, committing through the log that `open` returns.
    fn begin_term(
        &self,
        services: &Services,
        open: impl Fn() -> Result<Box<dyn Committer>, ServeError>,
    ) -> Result<Leader, ServeError> {
        let group: Arc<dyn MemberGroup> = services.members.clone();
        Leader::begin(self.location(), self.options, Some(&group), &services.stop.child_token(), open()?)
    }

    /// Returns the work of a term: the leader's, and beside it the steward's.
    fn with_steward(&self, term_leader: Leader, services: &Services) -> task::BoxFuture<'static, TermResult> {
        let (steward, links) = Steward::new(StewardContext {
            leader: Arc::clone(&term_leader.shared),
            members: services.members.clone(),
            files: services.members.files.clone(),
            group: services.members.group(),
            role: services.role.subscribe(),
            address: services.members.tcp.own(),
            connection: self.target(&self.address).connection(),
            roster: self.roster.clone(),
            settings: self.roles,
            own_peer: self.own_peer,
        });
        services.members.links.send_replace(Some(links));
        task::boxed(async move {
            let leader_ended = CancellationToken::new();
            let stewarding = task::spawn(steward.run(leader_ended.clone()));
            let _ends_on_panic = leader_ended.drop_guard_ref();
            let result = term_leader.run().await;
            leader_ended.cancel();
            // A panic in the steward has been logged.
            let _ = stewarding.await;
            result
        })
    }

    fn begin_standalone(&self, services: &Services) -> Result<Leader, ServeError> {
        self.begin_term(services, || Ok(Box::new(services.disk.clone())))
    }

    /// Leads as a standalone coordinator until another one asks to join, and then founds a group.
    async fn run_standalone(self, term_leader: Leader, mut services: Services) -> RunResult {
        if !services.generations.may_lead().await {
            drop(term_leader);
            return self.shut_down(services, Ok(())).await;
        }
        let term_stop = term_leader.shared.stop.clone();
        let shared = Arc::clone(&term_leader.shared);
        let leading = self.with_steward(term_leader, &services);
        services.role.send_modify(|role| {
            role.leader_status.leads = true;
            role.context = Some(shared);
        });
        let files = services.members.files.clone();
        let mut leader_task = tokio::spawn(async move {
            let files_stop = CancellationToken::new();
            let vote = async {
                let result = leading.await;
                files_stop.cancel();
                result
            };
            tokio::join!(vote, files.run(None, &files_stop)).0
        });
        tokio::select! {
            result = &mut leader_task => return self.shut_down(services, flatten_join(result).map_err(Into::into)).await,
            Some(()) = services.join_requests.recv() => {}
        }
        services.role.send_modify(|role| {
            role.context = None;
            // Connections that arrive in the meantime are told to retry at this address.
            role.leader_status.coordinators =
                address_list::entries(&services.members.tcp.own().borrow()).map(str::to_owned).collect();
        });
        term_stop.cancel();
        flatten_join(leader_task.await)?;
        // The leader's last entries must be durable before the group is founded.
        services.disk.sync().await?;
        let membership = Membership::new(&self.state_dir, services.members.address());
        let membership = membership.map(|membership| Membership { is_founder: true, ..membership });
        let written =
            membership.and_then(|membership| membership.write(&self.state_dir).map(|()| membership));
        match written {
            Ok(membership) => Box::pin(self.run_as_member(membership, services)).await,
            Err(error) => Err(out_of_service(&error).into()),
        }
    }

    /// Returns to the group after its supposed successor has turned out to be void.
    fn resume(self, membership: Membership, services: Services) -> task::BoxFuture<'static, RunResult> {
        let stop = services.generations.deciding();
        task::boxed(self.run_as_member(membership, Services { stop, ..services }))
    }

    /// Closes the ledger cleanly and passes `result` through. A superseded coordinator first answers reads until it stops.
    async fn shut_down(&self, services: Services, mut result: RunResult) -> RunResult {
        services.role.send_modify(|role| role.context = None);
        if result.is_ok() {
            if services.members.health.borrow().superseded.is_some() {
                services.members.clear_group();
            }
            match services.generations.rest(&services.role).await {
                Ok(Some(membership)) => return self.clone().resume(membership, services).await,
                Ok(None) => {}
                Err(error) => result = Err(out_of_service(&error).into()),
            }
        }
        let disk = services.disk.clone();
        // If closing fails, the journal still has the entries.
        let _ = task::spawn_blocking(move || disk.close()).await;
        result
    }

    /// Runs as a group member until the coordinator stops.
    async fn run_as_member(self, membership: Membership, services: Services) -> RunResult {
        if services.stop.is_cancelled() {
            return self.shut_down(services, Ok(())).await;
        }
        let target = self.target(&membership.address);
        let disk = services.disk.clone();
        let state_dir = self.state_dir.clone();
        let own_key = membership.key(&self.state_dir);
        let member_config = MemberConfig {
            journal: disk.journal().clone(),
            dir: Membership::dir(&self.state_dir),
            member: membership.member,
            address: membership.address.clone(),
            key: self.key.clone(),
            own_key: own_key.clone(),
            connection: target.connection(),
            entries_retained: LOG_ENTRIES_RETAINED,
        };
        let ledger = SharedLedger {
            disk,
            own: services.own_proposal.clone(),
            last_batch: 0,
            target: target.clone(),
            state_dir,
        };
        let opened = open_group(member_config, ledger, membership.is_founder, &services.stop).await;
        let Some(group) = opened.map_err(|error| out_of_service(&error))? else {
            return self.shut_down(services, Ok(())).await;
        };
        services.generations.set_group(group.clone());
        services.members.set_group(group.clone(), own_key);
        let joining = membership.join_addresses.clone().map(|addresses| {
            let target = Target { address: addresses, ..target };
            let disk = services.disk.clone();
            let files = services.members.files.clone();
            task::spawn(joining::request_admission(
                target,
                membership.clone(),
                self.state_dir.clone(),
                disk,
                files,
            ))
        });
        let files_stop = CancellationToken::new();
        let keeping_files = task::spawn({
            let members = Arc::clone(&services.members);
            let stop = files_stop.clone();
            async move { members.files.run(Some(&|| members.connections()), &stop).await }
        });
        let result = self.follow(&group, &services).await;
        files_stop.cancel();
        // The keeper ends by itself, and a panic in it has been logged.
        let _ = keeping_files.await;
        if let Some(joining) = joining {
            joining.abort();
        }
        group.close().await;
        self.shut_down(services, result).await
    }

    /// Follows the current leader, and leads whenever this member is elected.
    async fn follow(&self, group: &Group, services: &Services) -> RunResult {
        let mut views = group.views();
        // A follower checks that it is still a member soon after each change of the group, and at least once a
        // minute.
        let mut published = String::new();
        let mut backoff = Backoff::between_ms(500, 60_000);
        while !services.stop.is_cancelled() {
            let view = views.now();
            let mut tcp_entries = services.members.tcp.subscribe();
            self.publish_view(&view, group, services, &mut published);
            if let Some(reason) = views.failed() {
                return Err(out_of_service(&reason).into());
            }
            if view.leads {
                self.lead(group, services, &mut views, &mut published).await?;
                continue;
            }
            tokio::select! {
                () = services.stop.cancelled() => return Ok(()),
                is_running = views.changed() => {
                    if !is_running {
                        return Err(out_of_service(&views.failed().unwrap_or_default()).into());
                    }
                    backoff.reset();
                }
                _ = tcp_entries.changed() => {}
                // An election cancels this branch, which matters because the queried member may hang.
                was_removed = async {
                    backoff.wait().await;
                    joining::was_removed(&self.state_dir, &self.target(&view.addresses().join(","))).await
                        && !services.generations.sees_other_generation().await
                } => {
                    if was_removed {
                        return Err(ServerFailure::Removed);
                    }
                }
            }
        }
        Ok(())
    }

    /// Publishes the current leader to the acceptor, and saves the members' addresses in the state directory.
    fn publish_view(&self, view: &View, group: &Group, services: &Services, published: &mut String) {
        let leader = view.leader_address().filter(|_| !view.leads).map(str::to_owned);
        let addresses = services.members.tcp.list(view, group.member());
        let coordinators = address_list::entries(&addresses).map(str::to_owned).collect();
        if *published != addresses && !addresses.is_empty() {
            if let Err(error) = state::write_address(&self.state_dir, &addresses) {
                warn!(%error, "commands on this machine will not find the other coordinators");
            }
            *published = addresses;
        }
        services.role.send_if_modified(|role| {
            let leader_status = LeaderStatus {
                leads: role.context.is_some(),
                term: view.term,
                coordinators,
                is_superseded: false,
                is_crowded: false,
            };
            let has_changed = role.leader_status != leader_status || role.leader != leader;
            role.leader_status = leader_status;
            role.leader = leader;
            has_changed
        });
    }

    /// Leads the group for one term.
    async fn lead(
        &self,
        group: &Group,
        services: &Services,
        views: &mut ViewWatch,
        published: &mut String,
    ) -> TermResult {
        if !services.generations.may_lead().await {
            return Ok(());
        }
        let term = views.now().term;
        let confirmed = tokio::select! {
            confirmed = group.confirm_leadership() => confirmed,
            () = services.stop.cancelled() => return Ok(()),
        };
        match confirmed {
            Ok(()) => {}
            Err(GroupError::Stopped(reason)) => return Err(out_of_service(&reason)),
            Err(
                GroupError::NotLeader | GroupError::NoQuorum | GroupError::Busy | GroupError::WrongSender,
            ) => {
                // Wait briefly for the members to respond or for another leader to appear.
                let _ = timeout(CONFIRM_RETRY_DELAY, views.changed()).await;
                return Ok(());
            }
        }
        let has_all_files = tokio::select! {
            has_all_files = services.members.restore_open_jobs(group.extend_timeout(FILE_SOURCE_TIMEOUT)) => has_all_files,
            () = services.stop.cancelled() => return Ok(()),
            // Another member may be elected in the meantime.
            _ = views.changed() => return Ok(()),
        };
        if !has_all_files {
            let _ = timeout(CONFIRM_RETRY_DELAY, views.changed()).await;
            return Ok(());
        }
        let proposing = TaskTracker::new();
        let open = || {
            let proposer = Proposer::start(
                group.clone(),
                services.disk.clone(),
                services.own_proposal.clone(),
                &proposing,
            );
            Ok(Box::new(proposer.map_err(RestoreError::Ledger)?) as Box<dyn Committer>)
        };
        let term_leader = tokio::task::block_in_place(|| self.begin_term(services, open))
            .map_err(|error| out_of_service(&error))?;
        warn!(term, "this coordinator leads now");
        let term_stop = term_leader.shared.stop.clone();
        let shared = Arc::clone(&term_leader.shared);
        let mut health = services.members.health.subscribe();
        let mut leader_task = tokio::spawn(self.with_steward(term_leader, services));
        let result = loop {
            let view = views.now();
            if !view.leads || view.term != term {
                term_stop.cancel();
                break flatten_join((&mut leader_task).await);
            }
            // Raft never deposes an isolated leader. Until the majority returns, clients are disconnected,
            // and new connections see this coordinator as a follower. The vote keeps running, so that workers keep their leases.
            let majority_lost = health.borrow().majority_lost;
            services.role.send_modify(|role| role.context = (!majority_lost).then(|| Arc::clone(&shared)));
            let mut tcp_entries = services.members.tcp.subscribe();
            self.publish_view(&view, group, services, published);
            tokio::select! {
                _ = tcp_entries.changed() => {}
                () = async { drop(health.wait_for(|health| health.majority_lost != majority_lost).await) } => {}
                result = &mut leader_task => break flatten_join(result),
                is_running = views.changed() => if !is_running {
                    term_stop.cancel();
                    break flatten_join((&mut leader_task).await)
                        .and_then(|()| Err(out_of_service(&views.failed().unwrap_or_default())));
                },
            }
        };
        services.role.send_modify(|role| {
            role.context = None;
            role.leader_status.leads = false;
        });
        // Give the vote's last proposals a bounded time to commit, unless the followers are restarting too.
        proposing.close();
        if !services.members.is_changing_key.load(Ordering::Relaxed) {
            let _ = timeout(group.extend_timeout(DRAIN_TIMEOUT), proposing.wait()).await;
        }
        match result {
            Err(error) if matches!(*error, LedgerError::Deposed { .. }) => {
                info!(%error, "another coordinator takes over");
                term_stop.cancel();
                // Until the view shows the new leader, this member would start another term.
                let _ = timeout(SUCCESSOR_TIMEOUT, views.changed()).await;
                Ok(())
            }
            Err(error) if matches!(*error, LedgerError::InvalidEntry(_)) => {
                error!(%error, "this coordinator resigns");
                term_stop.cancel();
                resign(group, services, views).await;
                Ok(())
            }
            result => result,
        }
    }
}

/// Starts Raft. Returns `None` if `stop` comes first, and then leaves nothing running that holds the ledger.
async fn open_group(
    config: MemberConfig,
    ledger: SharedLedger,
    is_founder: bool,
    stop: &CancellationToken,
) -> Result<Option<Group>, GroupError> {
    // Opening can take long if the member is installing a snapshot.
    let opened = stop.run_until_cancelled(Group::open(config, Box::new(ledger))).await;
    let Some(group) = opened.transpose()? else { return Ok(None) };
    if is_founder && stop.run_until_cancelled(group.bootstrap()).await.transpose()?.is_none() {
        group.close().await;
        return Ok(None);
    }
    Ok(Some(group))
}

/// Hands the leadership to another voter. If none takes it, this member starts again from the committed state.
async fn resign(group: &Group, services: &Services, views: &mut ViewWatch) {
    let members = views.now().members;
    let mut others = members.iter().filter(|member| member.number != group.member());
    if others.any(|member| services.members.hand_over(&member.address).is_ok()) {
        let deposed = async { while views.now().leads && views.changed().await {} };
        let _ = timeout(group.extend_timeout(RESIGN_TIMEOUT), deposed).await;
    }
}

fn out_of_service(error: &dyn std::fmt::Display) -> Arc<LedgerError> {
    Arc::new(LedgerError::OutOfService { reason: error.to_string() })
}

/// Flattens the result of the leader's task, turning a panic into an error.
fn flatten_join(result: Result<TermResult, tokio::task::JoinError>) -> TermResult {
    result.unwrap_or_else(|panic| Err(out_of_service(&panic)))
}
