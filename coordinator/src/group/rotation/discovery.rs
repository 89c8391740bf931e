//! Finds out that the cluster has changed its key: from this coordinator's ledger, or from the other members.

use std::{collections::BTreeSet, future::pending, sync::Arc, time::Duration};

use tokio::{task::JoinSet, time::sleep};
use tracing::warn;
use transport::{Backoff, address_list, key_exchange::KeyCaller, task};
use wire::{
    identity::SecretKey,
    key_change::KeyChain,
    key_request::{KeyRequest, KeyResponse},
};

use super::{
    key_files,
    service::{RotationHost, committed_members, secret_in},
};
use crate::group::{hints, membership::Membership};

/// The pause between two looks at a growing ledger, while a change is prepared.
const LEDGER_PAUSE: Duration = Duration::from_millis(10);
/// How often a member checks that it still has a leader.
const CONTACT_PAUSE: Duration = Duration::from_millis(250);
/// The longest pause between two rounds of questions, while it has none.
const ROUND_PAUSE_MS_MAX: u64 = 2000;

pub(in crate::group) enum KeyDiscovery {
    /// The chain ends at this key.
    Changed(KeyChain, Box<SecretKey>),
    /// The cluster has changed its key, and this coordinator is no longer a member.
    ShutOut,
}

/// What the node at one address says about the key.
enum KeyRumour {
    Confirmed(KeyDiscovery),
    /// No member that this one knows has signed the change. A stolen machine can make such a change alone.
    Unbacked,
}

/// Waits for the next change.
pub(in crate::group) async fn next_change(service: Arc<dyn RotationHost>) -> KeyDiscovery {
    tokio::select! {
        found = watch_ledger(&*service) => found,
        found = ask_others(&service) => found,
    }
}

/// Waits until the ledger names a key that this coordinator has stored.
async fn watch_ledger(service: &dyn RotationHost) -> KeyDiscovery {
    let mut progress = service.disk().progress();
    let mut has_next = service.rotation().has_next.subscribe();
    while has_next.wait_for(|has_next| *has_next).await.is_ok() {
        progress.mark_unchanged();
        if let Some(found) =
            committed_members(service).await.and_then(|members| prepared(service, &members.keys))
        {
            return found;
        }
        sleep(LEDGER_PAUSE).await;
        if progress.changed().await.is_err() {
            break;
        }
    }
    pending().await
}

fn prepared(service: &dyn RotationHost, chain: &KeyChain) -> Option<KeyDiscovery> {
    let rotation = service.rotation();
    let newest = chain.newest().filter(|_| chain.has_retired(rotation.key.node_id()))?;
    let key = key_files::load_next(&rotation.state_dir, newest)?;
    Some(KeyDiscovery::Changed(chain.clone(), Box::new(key)))
}

/// Asks at every known address, for as long as this member reaches no leader or no majority.
async fn ask_others(service: &Arc<dyn RotationHost>) -> KeyDiscovery {
    let mut questions = JoinSet::new();
    let mut asking = BTreeSet::new();
    let mut pause = Backoff::between_ms(100, ROUND_PAUSE_MS_MAX);
    let mut has_warned = false;
    loop {
        let answers = async {
            while let Some(Ok((address, rumour))) = questions.join_next().await {
                match rumour {
                    Some(KeyRumour::Confirmed(found)) => return found,
                    Some(KeyRumour::Unbacked) if !std::mem::replace(&mut has_warned, true) => warn!(
                        "the node at {address} says that the cluster has changed its key, but no member that this one knows \
                         has signed that; if it is true and this member goes on waiting, let it join with a new token and an empty --state-dir"
                    ),
                    _ => {}
                }
                asking.remove(&address);
            }
            pending().await
        };
        let next_round = async {
            pause.wait().await;
            while is_in_contact(&**service) {
                pause.reset();
                sleep(CONTACT_PAUSE).await;
            }
        };
        tokio::select! {
            found = answers => return found,
            () = next_round => {}
        }
        for address in known_addresses(&**service) {
            if asking.insert(address.clone()) {
                let service = Arc::clone(service);
                questions.spawn(task::boxed(async move {
                    let rumour = ask(&*service, &address).await;
                    (address, rumour)
                }));
            }
        }
    }
}

fn is_in_contact(service: &dyn RotationHost) -> bool {
    let members = service.members();
    if members.is_empty() {
        // A coordinator without a group leads, and a member that is joining does not.
        return service.leads();
    }
    let voters = || members.iter().filter(|member| member.votes);
    let has_majority = 2 * voters().filter(|voter| voter.reached).count() > voters().count();
    has_majority && members.iter().any(|member| member.leads && member.reached)
}

fn known_addresses(service: &dyn RotationHost) -> BTreeSet<String> {
    let state_dir = &service.rotation().state_dir;
    let mut lists = service.roster().member_addresses();
    lists.extend(service.roster().spare_addresses());
    lists.extend(service.rotation().announced.borrow().values().cloned());
    lists.extend(hints::stored(state_dir));
    lists.extend(Membership::read(state_dir).ok().flatten().and_then(|own| own.join_addresses));
    address_list::addresses(&lists.join(","))
        .map(|address| address_list::udp_of(address).to_owned())
        .collect()
}

async fn ask(service: &dyn RotationHost, address: &str) -> Option<KeyRumour> {
    let rotation = service.rotation();
    let current = rotation.key.node_id();
    let with_cluster_key = KeyCaller { key: rotation.key.clone(), config: rotation.connection.clone() };
    let chain = with_cluster_key.changes_after(current, address).await?;
    if let Some(found) = prepared(service, &chain) {
        return Some(KeyRumour::Confirmed(found));
    }
    if service.health().superseded.is_some() {
        // It goes on warning of its kept entries until somebody has looked.
        let is_done = service.may_give_up_ledger();
        return is_done.then_some(KeyRumour::Confirmed(KeyDiscovery::ShutOut));
    }
    // Nobody else changes the key of a standalone coordinator.
    Membership::read(&rotation.state_dir).ok()??;
    if !is_backed(service, &chain) {
        return Some(KeyRumour::Unbacked);
    }
    let newest = chain.newest()?;
    let caller = rotation.member_caller().unwrap_or(with_cluster_key);
    let found = match caller.call(newest, address, KeyRequest::Secret(newest)).await.ok()? {
        KeyResponse::NoMember => KeyDiscovery::ShutOut,
        response => KeyDiscovery::Changed(chain, Box::new(secret_in(&response, newest)?)),
    };
    Some(KeyRumour::Confirmed(found))
}

/// Returns whether a known member has signed the change that retires the current key. A member whose log is still empty knows
/// none, and has nothing to lose.
fn is_backed(service: &dyn RotationHost, chain: &KeyChain) -> bool {
    let Ok(members) = service.disk().journal().with_contents(group::stored_members) else { return false };
    let mut signers = chain.voters_retiring(service.rotation().key.node_id());
    members.is_empty() || signers.any(|signer| members.contains_key(&signer))
}
