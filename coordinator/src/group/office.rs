//! Runs a coordinator from start to shutdown and switches between its roles. A standalone coordinator always
//! leads. A group member follows until it is elected, and leads until it is deposed.

use std::{collections::BTreeSet, path::PathBuf, sync::Arc, time::Duration};

use group::{Group, GroupError, Setup, View, Views};
use tokio::{
    sync::{mpsc, oneshot, watch},
    time::timeout,
};
use tokio_util::{sync::CancellationToken, task::TaskTracker};
use tracing::{info, warn};
use transport::{Backoff, CertificateFiles, Listener, task};
use wire::{group::Standing, identity::SecretKey};

use super::{
    circle::Circle, joining, membership::Membership, monitor, proposer::Proposer, shared_ledger::SharedLedger,
};
use crate::{
    client::Target,
    ledger::{Committer, Durability, LedgerError},
    server::{
        Behaviour, ServeError, Server,
        colleagues::Colleagues,
        core::RestoreError,
        disk::{Disk, Home},
        doors::{Doors, Duty},
        end, follower,
        leader::Leader,
        state,
    },
};

/// The number of Raft log entries retained for lagging members. A member that lags further copies the ledger
/// instead.
const CHANGES_KEPT: u64 = 4096;
/// How long a new leader waits for a peer's list of files.
const GATHERING_PATIENCE: Duration = Duration::from_millis(300);
/// How long a deposed or stopping leader waits for its last proposals.
const PROPOSING_PATIENCE: Duration = Duration::from_secs(1);
/// How long a deposed leader waits to learn of its successor.
const SEEN_WITHIN: Duration = Duration::from_millis(500);
/// The delay before a newly elected member retries to confirm its leadership.
const ASKED_AGAIN: Duration = Duration::from_millis(50);

/// A coordinator's identity and settings.
#[derive(Clone)]
pub struct Office {
    /// The key that all coordinators of a group share.
    pub key: SecretKey,
    pub state_dir: PathBuf,
    /// The settings that apply while this coordinator leads.
    pub behaviour: Behaviour,
    /// The address at which other nodes reach this coordinator, as `host:port`.
    pub address: String,
    /// The TLS certificates to present, if the cluster uses a CA.
    pub certificates: Option<CertificateFiles>,
}

/// The components that outlive a change of role.
struct Rooms {
    disk: Disk,
    circle: Arc<Circle>,
    /// Signals that a peer wants to join this standalone coordinator.
    wishes: mpsc::Receiver<()>,
    duty: watch::Sender<Duty>,
    stop: CancellationToken,
}

/// Starts a coordinator that is a group member or can become one. It runs until `stop` is cancelled.
///
/// # Errors
/// Fails if the state directory or the ledger cannot be used.
pub fn start(office: Office, listener: Listener, stop: &CancellationToken) -> Result<Server, ServeError> {
    let state_dir = office.state_dir.clone();
    let membership = Membership::read(&state_dir).map_err(ServeError::state(&state_dir))?;
    let address = listener.local_address();
    let disk = Disk::open(office.home())?;
    let (wish, wishes) = mpsc::channel(1);
    let (duty, told) = watch::channel(Duty::default());
    let circle = Circle::new(&office.key, (&office.address, &state_dir), &disk, wish, told.clone());
    let follower = follower::start(office.home(), office.behaviour, &disk, circle.clone(), stop)?;
    let rooms = Rooms { disk, circle: Arc::clone(&circle), wishes, duty, stop: stop.clone() };
    let tasks = TaskTracker::new();
    let (failure, failed) = oneshot::channel();
    match membership {
        // Start the leader synchronously, so that errors in the state surface before the coordinator reports
        // that it is running.
        None => {
            state::write_address(&office.state_dir, &office.address)
                .map_err(ServeError::state(&office.state_dir))?;
            rooms.disk.leave_group();
            let life = office.live_alone(&rooms)?;
            tasks.spawn(task::boxed(end(office.serve_alone(life, rooms), failure, stop.clone())));
        }
        Some(mut membership) => {
            if membership.joins.is_none() && membership.address != office.address {
                // Request admission again, so that the group learns the new address.
                let others = state::read_address(&state_dir).unwrap_or_default();
                membership.joins = Some(format!("{},{others}", office.address));
            }
            membership.address.clone_from(&office.address);
            tasks.spawn(task::boxed(end(office.belong(membership, rooms), failure, stop.clone())));
        }
    }
    let monitored = Arc::clone(&circle);
    let monitor =
        stop.clone().run_until_cancelled_owned(async move { monitor::run(&monitored, &state_dir).await });
    tasks.spawn(task::boxed(async move { monitor.await.unwrap_or_default() }));
    let doors = Doors {
        duty: told,
        colleagues: Some(circle),
        follower: Some(follower),
        tasks: tasks.clone(),
        stop: stop.clone(),
    };
    tasks.spawn(task::boxed(doors.open(listener)));
    tasks.close();
    Ok(Server { address, tasks, failed })
}

/// The result of running the coordinator or one of its terms.
type Ended = Result<(), Arc<LedgerError>>;

impl Office {
    #[must_use]
    pub fn home(&self) -> Home<'_> {
        Home { key: &self.key, state_dir: &self.state_dir, durability: Durability::Synced }
    }

    /// Returns the client settings for connecting to the group at `address`.
    fn target(&self, address: &str) -> Target {
        Target::of_owner(address.to_owned(), &self.key, self.certificates.clone())
    }

    /// Starts a term as leader, committing through the log that `open` returns.
    fn begin(
        &self,
        rooms: &Rooms,
        open: impl Fn() -> Result<Box<dyn Committer>, ServeError>,
    ) -> Result<Leader, ServeError> {
        let colleagues: Arc<dyn Colleagues> = rooms.circle.clone();
        Leader::begin(self.home(), self.behaviour, Some(&colleagues), &rooms.stop.child_token(), open()?)
    }

    fn live_alone(&self, rooms: &Rooms) -> Result<Leader, ServeError> {
        self.begin(rooms, || Ok(Box::new(rooms.disk.clone())))
    }

    /// Leads as a standalone coordinator until a peer asks to join, and then founds a group.
    async fn serve_alone(self, life: Leader, mut rooms: Rooms) -> Ended {
        let life_stop = life.shared.stop.clone();
        rooms.duty.send_modify(|duty| {
            duty.standing.leads = true;
            duty.serves = Some(Arc::clone(&life.shared));
        });
        let mut living = tokio::spawn(life.live());
        tokio::select! {
            ended = &mut living => return self.leave(rooms, over(ended)).await,
            Some(()) = rooms.wishes.recv() => {}
        }
        rooms.duty.send_modify(|duty| {
            duty.serves = None;
            // Connections that arrive in the meantime are told to retry at this address.
            duty.standing.coordinators = vec![self.address.clone()];
        });
        life_stop.cancel();
        over(living.await)?;
        // The leader's last entries must be durable before the group is founded.
        rooms.disk.settle().await?;
        let membership = Membership::new(&self.state_dir, self.address.clone());
        let membership = membership.map(|membership| Membership { founds: true, ..membership });
        let written =
            membership.and_then(|membership| membership.write(&self.state_dir).map(|()| membership));
        match written {
            Ok(membership) => Box::pin(self.belong(membership, rooms)).await,
            Err(error) => Err(out_of_service(&error)),
        }
    }

    /// Closes the ledger cleanly and passes `ended` through.
    async fn leave(&self, rooms: Rooms, ended: Ended) -> Ended {
        rooms.duty.send_modify(|duty| duty.serves = None);
        let disk = rooms.disk.clone();
        // If closing fails, the journal still has the entries.
        let _ = task::spawn_blocking(move || disk.close()).await;
        ended
    }

    /// Runs as a group member until the coordinator stops.
    async fn belong(self, membership: Membership, rooms: Rooms) -> Ended {
        let target = self.target(&membership.address);
        let (disk, state_dir) = (rooms.disk.clone(), self.state_dir.clone());
        let setup = Setup {
            journal: disk.journal().clone(),
            folder: Membership::log_folder(&self.state_dir),
            member: membership.member,
            address: membership.address.clone(),
            key: self.key.clone(),
            connection: target.connection(),
            changes_kept: CHANGES_KEPT,
        };
        let ledger = SharedLedger { disk, last: 0, target: target.clone(), state_dir };
        let opened = async {
            let group = Group::open(setup, Box::new(ledger)).await?;
            if membership.founds {
                group.found().await?;
            }
            Ok::<_, GroupError>(group)
        };
        let group = tokio::select! {
            group = opened => group.map_err(|error| out_of_service(&error))?,
            // Opening can take long if the member is installing a snapshot.
            () = rooms.stop.cancelled() => return self.leave(rooms, Ok(())).await,
        };
        rooms.circle.enter(group.clone(), membership.key(&self.state_dir));
        let joining = membership.joins.clone().map(|at| {
            let target = Target { address: at, ..target };
            let (disk, files) = (rooms.disk.clone(), rooms.circle.files());
            task::spawn(joining::be_admitted(
                target,
                membership.clone(),
                self.state_dir.clone(),
                (disk, files),
            ))
        });
        let ended = self.follow(&group, &rooms).await;
        if let Some(joining) = joining {
            joining.abort();
        }
        group.close().await;
        self.leave(rooms, ended).await
    }

    /// Follows the current leader, and leads whenever this member is elected.
    async fn follow(&self, group: &Group, rooms: &Rooms) -> Ended {
        let mut views = group.views();
        // A follower checks for missing files soon after each change of the group, and at least once a
        // minute.
        let (mut told, mut backoff) = (String::new(), Backoff::between_ms(500, 60_000));
        let mut surplus = BTreeSet::new();
        while !rooms.stop.is_cancelled() {
            let view = views.now();
            self.tell(&view, rooms, &mut told);
            group.tidy();
            if let Some(reason) = views.failed() {
                return Err(out_of_service(&reason));
            }
            if view.leads {
                self.lead(group, rooms, &mut views, &mut told).await?;
                continue;
            }
            tokio::select! {
                () = rooms.stop.cancelled() => return Ok(()),
                is_there = views.changed() => {
                    if !is_there {
                        return Err(out_of_service(&views.failed().unwrap_or_default()));
                    }
                    backoff.reset();
                }
                // An election cancels this branch, which matters because the queried peer may hang.
                was_removed = async {
                    backoff.wait().await;
                    rooms.circle.mirror(&mut surplus).await;
                    joining::was_removed(&self.state_dir, &self.target(&view.addresses().join(","))).await
                } => {
                    if was_removed {
                        return Err(out_of_service(
                            &"it was taken out of its group; start it with --join TOKEN to share the ledger again",
                        ));
                    }
                                    }
            }
        }
        Ok(())
    }

    /// Publishes the current leader to the acceptor, and saves the members' addresses in the state directory.
    fn tell(&self, view: &View, rooms: &Rooms, told: &mut String) {
        let leader = view.leader_address().filter(|_| !view.leads).map(str::to_owned);
        let coordinators = view.addresses();
        let addresses = coordinators.join(",");
        if *told != addresses && !addresses.is_empty() {
            if let Err(error) = state::write_address(&self.state_dir, &addresses) {
                warn!(%error, "commands on this machine will not find the other coordinators");
            }
            *told = addresses;
        }
        rooms.duty.send_if_modified(|duty| {
            let standing = Standing { leads: duty.serves.is_some(), term: view.term, coordinators };
            let is_news = duty.standing != standing || duty.leader != leader;
            (duty.standing, duty.leader) = (standing, leader);
            is_news
        });
    }

    /// Leads the group for one term.
    async fn lead(&self, group: &Group, rooms: &Rooms, views: &mut Views, told: &mut String) -> Ended {
        let term = views.now().term;
        let led = tokio::select! {
            led = group.lead() => led,
            () = rooms.stop.cancelled() => return Ok(()),
        };
        match led {
            Ok(()) => {}
            Err(GroupError::Stopped(reason)) => return Err(out_of_service(&reason)),
            Err(GroupError::NotLeading | GroupError::Unheard | GroupError::Busy) => {
                // Wait briefly for the peers to respond or for another leader to appear.
                let _ = timeout(ASKED_AGAIN, views.changed()).await;
                return Ok(());
            }
        }
        let is_whole = tokio::select! {
            is_whole = rooms.circle.gather(GATHERING_PATIENCE) => is_whole,
            () = rooms.stop.cancelled() => return Ok(()),
            // Another member may be elected in the meantime.
            _ = views.changed() => return Ok(()),
        };
        if !is_whole {
            let _ = timeout(ASKED_AGAIN, views.changed()).await;
            return Ok(());
        }
        let proposing = TaskTracker::new();
        let open = || {
            let proposer = Proposer::start(group.clone(), rooms.disk.clone(), &proposing);
            Ok(Box::new(proposer.map_err(RestoreError::Ledger)?) as Box<dyn Committer>)
        };
        let life = tokio::task::block_in_place(|| self.begin(rooms, open))
            .map_err(|error| out_of_service(&error))?;
        warn!(term, "this coordinator leads now");
        let life_stop = life.shared.stop.clone();
        let (shared, mut health) = (Arc::clone(&life.shared), rooms.circle.health.subscribe());
        let mut living = tokio::spawn(life.live());
        let ended = loop {
            let view = views.now();
            if !view.leads || view.term != term {
                life_stop.cancel();
                break over((&mut living).await);
            }
            // Raft never deposes an isolated leader. Until the majority returns, new connections see this
            // coordinator as a follower. The vote keeps running, so that workers keep their leases.
            let majority_lost = health.borrow().majority_lost;
            rooms.duty.send_modify(|duty| duty.serves = (!majority_lost).then(|| Arc::clone(&shared)));
            self.tell(&view, rooms, told);
            tokio::select! {
                () = async { drop(health.wait_for(|health| health.majority_lost != majority_lost).await) } => {}
                ended = &mut living => break over(ended),
                is_there = views.changed() => if !is_there {
                    life_stop.cancel();
                    break over((&mut living).await)
                        .and_then(|()| Err(out_of_service(&views.failed().unwrap_or_default())));
                },
            }
        };
        rooms.duty.send_modify(|duty| {
            duty.serves = None;
            duty.standing.leads = false;
        });
        // Give the vote's last proposals a bounded time to commit.
        proposing.close();
        let _ = timeout(PROPOSING_PATIENCE, proposing.wait()).await;
        match ended {
            Err(error) if matches!(*error, LedgerError::Deposed { .. }) => {
                info!(%error, "another coordinator takes over");
                life_stop.cancel();
                // Until the view shows the new leader, this member would start another term.
                let _ = timeout(SEEN_WITHIN, views.changed()).await;
                Ok(())
            }
            ended => ended,
        }
    }
}

fn out_of_service(error: &dyn std::fmt::Display) -> Arc<LedgerError> {
    Arc::new(LedgerError::OutOfService { reason: error.to_string() })
}

/// Flattens the result of the leader's task, turning a panic into an error.
fn over(ended: Result<Ended, tokio::task::JoinError>) -> Ended {
    ended.unwrap_or_else(|panic| Err(out_of_service(&panic)))
}
