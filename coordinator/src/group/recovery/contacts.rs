//! Chooses with whom a coordinator compares generations, and when.
//!
//! It calls the members of its group, the members of the groups that its generation has replaced, its successor, and the
//! addresses of `members find`. A member of the same group is called again only when something changes, so a healthy cluster
//! sends almost nothing.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::Arc,
    time::Duration,
};

use tokio::{
    task::JoinSet,
    time::{Instant, sleep, timeout},
};
use transport::{address_list::udp_of, key_exchange::KeyCaller, task};
use wire::{
    codec,
    digest::{Digest, Domain},
    generation::ForkNotice,
    identity::NodeId,
    key_request::KeyRequest,
};

use super::{
    asking::{AskFailure, AskedCoordinator, ReportSurvey, leader_status},
    hearing::complete_addresses,
    keeper::{GenerationKeeper, KeeperContext},
};
use crate::{
    client::Target,
    group::{hints, membership::Membership},
};

const TICK: Duration = Duration::from_millis(250);
/// The pause between calls to an address at which something is open.
const SHORT_PAUSE: Duration = Duration::from_secs(1);
const LONG_PAUSE: Duration = Duration::from_mins(1);
/// Two leaders cause a warning after this many calls in a row. One of them usually yields before.
const RIVAL_CALLS_MIN: u32 = 3;
/// How long a member that seems removed looks for another generation.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(1);

/// What a call has found at an address.
enum CallFinding {
    /// A member of the same group, a spare, or this coordinator.
    Settled,
    Open,
    /// Another leader, while this coordinator leads. The digest identifies the pair of generations.
    Rival(Digest),
}

#[derive(Default)]
struct CallState {
    is_running: bool,
    /// When the last call ended. `None` if the address has not heard the newest state.
    ended_at: Option<Instant>,
    is_settled: bool,
    rival_calls: u32,
}

impl GenerationKeeper {
    /// Runs until the coordinator stops.
    pub(in crate::group) async fn run(self: Arc<Self>) {
        let mut calls = JoinSet::new();
        self.context.stop.run_until_cancelled(self.keep_calling(&mut calls)).await;
        // The calls hold the ledger open.
        calls.shutdown().await;
    }

    async fn keep_calling(self: &Arc<Self>, calls: &mut JoinSet<(String, CallFinding)>) {
        let mut states: BTreeMap<String, CallState> = BTreeMap::new();
        let mut changes = self.stored.subscribe();
        let mut untried = self.addresses_to_call();
        let mut known_members = Vec::new();
        loop {
            let (_, members) = self.membership();
            if members != known_members {
                self.update(|stored| members.iter().for_each(|member| stored.add_key_holder(member))).await;
                known_members = members;
                changes.mark_changed();
            }
            let has_changed = changes.borrow_and_update().has_changed();
            let mut wanted = self.addresses_to_call();
            wanted.extend(untried.iter().cloned());
            states.retain(|address, state| state.is_running || wanted.contains(address));
            let health = self.context.health.borrow().clone();
            for address in wanted {
                let state = states.entry(address.clone()).or_default();
                state.ended_at.take_if(|_| has_changed);
                let is_calm =
                    state.is_settled && health.superseded.is_none() && !health.away.contains(&address);
                let pause = if is_calm { LONG_PAUSE } else { SHORT_PAUSE };
                if !state.is_running && state.ended_at.is_none_or(|at| at.elapsed() >= pause) {
                    state.is_running = true;
                    state.ended_at = Some(Instant::now());
                    let keeper = Arc::clone(self);
                    calls.spawn(task::boxed(async move {
                        let result = keeper.call(&address).await;
                        (address, result)
                    }));
                }
            }
            if untried.is_empty() {
                self.first_round.cancel();
            }
            tokio::select! {
                () = sleep(TICK) => {}
                Some(Ok((address, result))) = calls.join_next() => {
                    untried.remove(&address);
                    self.end_call(states.entry(address.clone()).or_default(), address, result).await;
                }
            }
        }
    }

    async fn end_call(&self, state: &mut CallState, address: String, result: CallFinding) {
        state.is_running = false;
        state.ended_at = state.ended_at.map(|_| Instant::now());
        state.is_settled = matches!(result, CallFinding::Settled);
        let CallFinding::Rival(id) = result else {
            state.rival_calls = 0;
            self.callers.send_if_modified(|callers| callers.remove(&address));
            return;
        };
        state.rival_calls = state.rival_calls.saturating_add(1);
        if state.rival_calls >= RIVAL_CALLS_MIN {
            let notice = ForkNotice { id, address, kept: None, is_acknowledged: false };
            self.update(|stored| stored.add_notice(&notice)).await;
        }
    }

    fn addresses_to_call(&self) -> BTreeSet<String> {
        let (_, members) = self.membership();
        let mut addresses = self.callers.borrow().clone();
        let stored = self.stored.borrow().clone();
        let former = stored.lineage.iter().flat_map(|signed| &signed.generation.members);
        addresses.extend(members.iter().chain(former).map(|member| member.address.clone()));
        addresses.extend(stored.successor().into_iter().flat_map(|successor| successor.addresses.clone()));
        addresses.extend(stored.former_addresses);
        addresses.extend(hints::named(&self.context.state_dir));
        // Gossip may bring the roster of another generation, at an address that this one has never had.
        addresses.extend(self.context.roster.newest().map(|newest| udp_of(&newest.roster.leader).to_owned()));
        addresses.remove(&self.own_address());
        addresses
    }

    async fn call(&self, address: &str) -> CallFinding {
        match self.compare_with(address).await {
            Ok(result) => result,
            Err(AskFailure::OtherKey(shown)) if self.context.roster.key_chain().has_retired(shown) => {
                self.tell_own_address(shown, address).await;
                self.look_for_rival(&Target { coordinator: shown, ..self.context.owner.clone() }, address)
                    .await
            }
            Err(AskFailure::OtherKey(_)) => CallFinding::Settled,
            Err(AskFailure::Unsupported) => self.look_for_rival(&self.context.owner, address).await,
            Err(AskFailure::Silent | AskFailure::Refused | AskFailure::Expired(_)) => CallFinding::Open,
        }
    }

    async fn compare_with(&self, address: &str) -> Result<CallFinding, AskFailure> {
        let other = AskedCoordinator::dial(&self.context.owner, address).await?;
        let own = self.report().await;
        let mut theirs = other.report(Some(own.clone())).await?;
        if theirs.instance == self.instance {
            return Ok(CallFinding::Settled);
        }
        complete_addresses(&mut theirs, other.connection());
        let is_fellow = self.hear(&theirs).await.ok_or(AskFailure::Refused)?;
        if theirs.leads {
            self.question_leader(&other, &theirs).await.ok_or(AskFailure::Silent)?;
        }
        Ok(if is_fellow {
            CallFinding::Settled
        } else if own.leads && theirs.leads {
            let pair = codec::encode(&(address, own.own.lineage, theirs.own.lineage));
            CallFinding::Rival(Digest::of(Domain::Generation, &pair))
        } else {
            CallFinding::Open
        })
    }

    /// A member that has missed a change of the key takes no greeting, and may not know where to ask for the new one.
    async fn tell_own_address(&self, retired: NodeId, address: &str) {
        let KeeperContext { state_dir, owner, address: own, .. } = &self.context;
        let membership = Membership::read(state_dir).ok().flatten();
        let Some(key) = membership.and_then(|own| own.key(state_dir)) else { return };
        let request = KeyRequest::AskAt(udp_of(&own.borrow()).to_owned());
        // The next call repeats it.
        let _ = KeyCaller { key, config: owner.connection() }.call(retired, address, request).await;
    }

    /// A call cannot stop an earlier version or the holder of a retired key, but the operator can be told that it leads.
    async fn look_for_rival(&self, target: &Target, address: &str) -> CallFinding {
        if leader_status(target, address).await.is_none() {
            let (_, members) = self.membership();
            let is_member = members.iter().any(|member| member.address == address);
            return if is_member { CallFinding::Settled } else { CallFinding::Open };
        }
        if !self.leads().await {
            return CallFinding::Open;
        }
        let pair = codec::encode(&(address, &self.stored.borrow().lineage));
        CallFinding::Rival(Digest::of(Domain::Generation, &pair))
    }

    /// Returns whether another generation answers at a member's address. Its leader does not list this
    /// member, although nobody has removed it.
    pub(in crate::group) async fn sees_other_generation(&self) -> bool {
        let mut survey = ReportSurvey::start(&self.context.owner, self.addresses_to_call());
        let found = async {
            while let Some((_, theirs)) = survey.next().await {
                if theirs.successor.is_none() && theirs.own.lineage != self.stored.borrow().lineage {
                    return true;
                }
            }
            false
        };
        timeout(REMOVAL_TIMEOUT, task::boxed(found)).await.unwrap_or(false)
    }
}
