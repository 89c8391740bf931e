//! Holds a running coordinator's knowledge of generations, and stops the coordinator from deciding while it is superseded.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::PathBuf,
    sync::Arc,
    time::Duration,
};

use group::Group;
use ledger::LedgerError;
use tokio::{
    sync::{Mutex, watch},
    time::{Instant, timeout, timeout_at},
};
use tokio_util::sync::CancellationToken;
use tracing::warn;
use transport::{
    address_list::{is_unspecified, udp_of},
    known_roster::KnownRoster,
    task,
};
use wire::{
    generation::{GenerationClaim, GenerationReport, KeyHolder},
    health::Health,
};

use super::{
    beginning::with_peers,
    rule::{OwnRecords, number_of},
    stored::{StoredGenerations, Supersession},
};
use crate::{
    client::Target,
    group::membership::Membership,
    server::{acceptor::CoordinatorRole, local_ledger::LocalLedger, state},
};

/// How long after its start a coordinator waits for the others' generations before it leads. An election takes about as long.
const FIRST_ROUND_TIMEOUT: Duration = Duration::from_millis(700);
/// How long a majority may take to confirm this coordinator as the leader.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(1);

/// The parts of a coordinator that its keeper works with.
pub(in crate::group) struct KeeperContext {
    /// Holds the cluster's key.
    pub(in crate::group) owner: Target,
    /// This coordinator's current address.
    pub(in crate::group) address: watch::Receiver<String>,
    pub(in crate::group) state_dir: PathBuf,
    pub(in crate::group) disk: LocalLedger,
    pub(in crate::group) roster: KnownRoster,
    pub(in crate::group) role: watch::Receiver<CoordinatorRole>,
    pub(in crate::group) health: watch::Sender<Health>,
    pub(in crate::group) stop: CancellationToken,
}

/// What the coordinator is doing.
#[derive(Clone)]
pub(super) enum KeeperPhase {
    /// It is standalone, or has not started Raft yet.
    WithoutRaft,
    InGroup(Box<Group>),
    /// It is superseded, and its ledger and log change no more.
    AtRest,
}

pub(in crate::group) struct GenerationKeeper {
    pub(super) context: KeeperContext,
    pub(super) instance: u64,
    pub(super) stored: watch::Sender<StoredGenerations>,
    pub(super) phase: watch::Sender<KeeperPhase>,
    /// The addresses of coordinators outside the group that have called, and are to be called back.
    pub(super) callers: watch::Sender<BTreeSet<String>>,
    /// Cancelled when all addresses that were known at the start have been tried.
    pub(super) first_round: CancellationToken,
    /// Held while the members are asked about a successor.
    pub(super) consulting: Mutex<()>,
    /// The state that the file holds.
    written: Mutex<StoredGenerations>,
    /// The token that ends Raft and the vote.
    deciding: watch::Sender<CancellationToken>,
    started: Instant,
}

impl GenerationKeeper {
    pub(in crate::group) fn open(context: KeeperContext) -> io::Result<Arc<Self>> {
        let stored = StoredGenerations::read(&context.state_dir)?;
        let keeper = Self {
            instance: getrandom::u64().map_err(|error| io::Error::other(error.to_string()))?,
            written: Mutex::new(stored.clone()),
            stored: watch::Sender::new(stored),
            phase: watch::Sender::new(KeeperPhase::WithoutRaft),
            callers: watch::Sender::default(),
            first_round: CancellationToken::new(),
            consulting: Mutex::new(()),
            deciding: watch::Sender::new(context.stop.child_token()),
            started: Instant::now(),
            context,
        };
        keeper.enforce();
        Ok(Arc::new(keeper))
    }

    /// Returns the token that is cancelled when the coordinator stops or is superseded.
    pub(in crate::group) fn deciding(&self) -> CancellationToken {
        self.deciding.borrow().clone()
    }

    pub(in crate::group) fn set_group(&self, group: Group) {
        self.phase.send_replace(KeeperPhase::InGroup(Box::new(group)));
    }

    /// Waits until a coordinator that has just started has had its chance to hear of a successor.
    pub(in crate::group) async fn may_lead(&self) -> bool {
        let heard = async {
            let _ = timeout_at(self.started + FIRST_ROUND_TIMEOUT, self.first_round.cancelled()).await;
            drop(self.consulting.lock().await);
        };
        let deciding = self.deciding();
        deciding.run_until_cancelled(heard).await;
        !deciding.is_cancelled()
    }

    /// Sends callers on to the successor, once Raft and the vote have ended. Returns the membership if the successor turns
    /// out to be void, and `None` when the coordinator stops.
    pub(in crate::group) async fn rest(
        &self,
        role: &watch::Sender<CoordinatorRole>,
    ) -> io::Result<Option<Membership>> {
        let KeeperContext { state_dir, disk, stop, .. } = &self.context;
        if stop.is_cancelled() || !self.deciding().is_cancelled() {
            return Ok(None);
        }
        disk.sync().await.map_err(io::Error::other)?;
        // A standalone coordinator becomes a member without a group, which no version starts as a leader.
        let membership = Membership::read(state_dir)?;
        let membership = membership.map_or_else(|| Membership::new(state_dir, self.own_address()), Ok)?;
        let membership = Membership { address: self.own_address(), ..membership };
        membership.write(state_dir)?;
        self.phase.send_replace(KeeperPhase::AtRest);
        let mut changes = self.stored.subscribe();
        loop {
            let Some(successor) = changes.borrow_and_update().successor().cloned() else { break };
            // The own address stays listed, so that a client which finds no leader still reads the warning here.
            let coordinators = [successor.addresses.as_slice(), &[self.own_address()]].concat();
            state::write_address(state_dir, &coordinators.join(","))?;
            role.send_modify(|role| {
                role.leader = successor.addresses.first().cloned();
                role.leader_status.leads = false;
                role.leader_status.is_superseded = true;
                role.leader_status.coordinators = coordinators;
            });
            if stop.run_until_cancelled(changes.changed()).await.is_none() {
                return Ok(None);
            }
        }
        self.phase.send_replace(KeeperPhase::WithoutRaft);
        self.deciding.send_replace(stop.child_token());
        self.enforce();
        Ok(Some(membership))
    }

    /// Changes the state, which takes effect at once, and returns whether it is durable. The next call repeats a failed write.
    pub(super) async fn update(&self, change: impl FnOnce(&mut StoredGenerations)) -> bool {
        self.stored.send_if_modified(|stored| {
            let before = stored.clone();
            change(stored);
            *stored != before
        });
        self.enforce();
        let mut written = self.written.lock().await;
        let newest = self.stored.borrow().clone();
        if *written != newest && !self.context.stop.is_cancelled() {
            // A thread of its own could still write the file after a peer has deleted its copy.
            match tokio::task::block_in_place(|| newest.write(&self.context.state_dir)) {
                Ok(()) => written.clone_from(&newest),
                Err(error) => warn!(%error, "the cluster's generations cannot be stored"),
            }
        }
        *written == newest
    }

    /// Ends the deciding of a superseded coordinator, and publishes the warnings.
    fn enforce(&self) {
        let stored = self.stored.borrow();
        if stored.superseded.is_some() {
            self.deciding().cancel();
        }
        self.context.health.send_modify(|health| {
            health.generation = number_of(&stored.lineage);
            health.forks = stored.notices.iter().filter(|notice| !notice.is_acknowledged).cloned().collect();
            health.superseded = stored.superseded.as_ref().map(describe);
            if health.superseded.is_some() {
                health.away.clear();
                health.majority_lost = false;
            }
        });
    }

    /// Returns this coordinator's member number, and the members of its group.
    pub(super) fn membership(&self) -> (Option<u64>, Vec<KeyHolder>) {
        let mut members = BTreeMap::new();
        if let KeeperPhase::InGroup(group) = &*self.phase.borrow() {
            members.extend(
                group.views().now().members.into_iter().map(|member| (member.number, member.address)),
            );
        }
        let own = self.context.disk.journal().with_contents(|journal| {
            if members.is_empty() {
                // Raft reports a damaged log when it starts.
                members = group::stored_members(journal).unwrap_or_default();
            }
            journal.member
        });
        (own, with_peers(members, &self.context.roster))
    }

    pub(super) fn own_address(&self) -> String {
        let configured = udp_of(&self.context.address.borrow()).to_owned();
        let (own, members) = self.membership();
        let is_wildcard = is_unspecified(&configured);
        let listed = members.into_iter().find(|listed| Some(listed.member) == own && is_wildcard);
        listed.map_or(configured, |listed| listed.address)
    }

    fn claim(&self, members: &[KeyHolder]) -> GenerationClaim {
        let mut addresses: Vec<String> = members.iter().map(|member| member.address.clone()).collect();
        if addresses.is_empty() {
            addresses.push(self.own_address());
        }
        let members = members.iter().map(|member| member.member).collect();
        GenerationClaim { lineage: self.stored.borrow().lineage.clone(), addresses, members }
    }

    /// Returns whether a majority confirms this coordinator as the leader.
    pub(super) async fn leads(&self) -> bool {
        if self.context.role.borrow().context.is_none() || self.deciding().is_cancelled() {
            return false;
        }
        let KeeperPhase::InGroup(group) = self.phase.borrow().clone() else { return true };
        timeout(CONFIRM_TIMEOUT, group.confirm_read()).await == Ok(Ok(()))
    }

    pub(super) async fn report(&self) -> GenerationReport {
        let leads = self.leads().await;
        let (member, members) = self.membership();
        let stored = self.stored.borrow().clone();
        GenerationReport {
            instance: self.instance,
            address: self.own_address(),
            member,
            leads,
            entries: self.context.disk.head().head.tree.size,
            own: self.claim(&members),
            successor: stored.successor().cloned(),
            notices: stored.notices,
            copies: stored.copies,
            key_holders: stored.key_holders,
        }
    }

    /// Returns `None` if the ledger cannot be read.
    pub(super) async fn records(&self) -> Option<OwnRecords> {
        let ledger = self.context.disk.reader().clone();
        let read = move || ledger.with_state_for_status(|state| state.members().revoked.clone());
        let revoked: Result<_, LedgerError> = task::spawn_blocking(read).await.ok()?;
        let (member, members) = self.membership();
        let lacks_majority = self.context.health.borrow().majority_lost;
        let copies = self.stored.borrow().copies.clone();
        Some(OwnRecords {
            claim: self.claim(&members),
            member,
            members,
            entries: self.context.disk.head().head.tree.size,
            lacks_majority,
            revoked: revoked.ok()?,
            copies,
        })
    }

    /// Returns whether this coordinator is superseded, and nobody needs to look at its ledger any more.
    pub(in crate::group) fn may_give_up_ledger(&self) -> bool {
        self.stored.borrow().may_give_up_ledger()
    }

    pub(in crate::group) async fn is_revoked(&self, member: u64) -> bool {
        self.records().await.is_some_and(|records| records.is_revoked(member))
    }
}

fn describe(superseded: &Supersession) -> String {
    let Supersession { successor, objection, kept, .. } = superseded;
    let at = successor.addresses.join(", ");
    let cause = match objection {
        Some(reason) => {
            format!("the cluster runs at {at}, and the recovery here counts for nothing, because {reason}")
        }
        None => format!("the cluster goes on in generation {} at {at}", number_of(&successor.lineage)),
    };
    let ledger = match kept {
        None => "has not been compared with the cluster's yet",
        Some(kept) if kept.count == 0 => "has no entry that the cluster lacks",
        Some(kept) if kept.is_upper_bound => "may have entries that the cluster lacks",
        Some(_) => "has entries that the cluster lacks",
    };
    format!("{cause}. The ledger here {ledger}")
}
