//! Answers [`KeyRequest`]s. The cluster's key gives no right here: a request counts by the sender's own key.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
    sync::Arc,
};

use group::Group;
use record::state::Members;
use tokio::sync::{Mutex, watch};
use tracing::info;
use transport::{
    ConnectionConfig,
    key_exchange::{KeyCaller, list_changes},
    task,
};
use wire::{
    identity::{NodeId, SecretKey},
    key_change::KeySuccession,
    key_request::{KeyRequest, KeyResponse},
};

use super::key_files;
use crate::{
    group::{cosigning, membership::Membership},
    server::{admission::is_host_and_port, local_ledger::LocalLedger, member_group::MemberGroup},
};

/// The running coordinator, as a change of the key sees it.
pub(in crate::group) trait RotationHost: MemberGroup {
    fn rotation(&self) -> &RotationState;

    fn disk(&self) -> &LocalLedger;

    /// Returns `None` while the coordinator is standalone, starting or superseded.
    fn group(&self) -> Option<Group>;

    fn leads(&self) -> bool;

    /// Returns whether the coordinator is superseded, and nobody needs to look at its ledger any more.
    fn may_give_up_ledger(&self) -> bool;
}

/// What a coordinator needs to take part in a change of the key.
pub(in crate::group) struct RotationState {
    /// The cluster's current key.
    pub(in crate::group) key: SecretKey,
    pub(super) state_dir: PathBuf,
    pub(super) connection: ConnectionConfig,
    /// The peer in which this coordinator runs.
    pub(super) own_peer: Option<NodeId>,
    /// Whether the state directory holds a key that may become the cluster's.
    pub(super) has_next: watch::Sender<bool>,
    /// The key for which this leader is collecting signatures.
    pub(super) offered: watch::Sender<Option<SecretKey>>,
    /// Where members with a newer key have said that they are, by their numbers.
    pub(super) announced: watch::Sender<BTreeMap<u64, String>>,
    /// Lets the leader prepare one change at a time.
    pub(super) turn: Mutex<()>,
}

impl RotationState {
    pub(in crate::group) fn new(
        key: &SecretKey,
        state_dir: &Path,
        connection: ConnectionConfig,
        own_peer: Option<NodeId>,
    ) -> Self {
        Self {
            key: key.clone(),
            state_dir: state_dir.to_owned(),
            connection,
            own_peer,
            has_next: watch::Sender::new(key_files::has_next_keys(state_dir)),
            offered: watch::Sender::new(None),
            announced: watch::Sender::default(),
            turn: Mutex::new(()),
        }
    }

    pub(super) async fn store_next(&self, key: &SecretKey) -> io::Result<()> {
        let state_dir = self.state_dir.clone();
        let key = key.clone();
        task::spawn_blocking(move || key_files::store_next(&state_dir, &key)).await??;
        self.has_next.send_replace(true);
        info!("stored the next key of the cluster");
        Ok(())
    }

    /// Returns a caller with this member's own key, if it has one.
    pub(super) fn member_caller(&self) -> Option<KeyCaller> {
        let key = Membership::read(&self.state_dir).ok()??.key(&self.state_dir)?;
        Some(KeyCaller { key, config: self.connection.clone() })
    }
}

/// Returns the keys that the committed entries name, or `None` if the ledger cannot be read.
pub(super) async fn committed_members(service: &dyn RotationHost) -> Option<Arc<Members>> {
    let ledger = service.disk().reader().clone();
    let read = move || ledger.with_applied(|applied| Arc::clone(applied.state.members()));
    task::spawn_blocking(read).await.ok()?.ok()
}

/// Returns the responses to a request from the holder of the key `sender`.
pub(in crate::group) async fn answer(
    service: Arc<dyn RotationHost>,
    sender: NodeId,
    request: KeyRequest,
) -> Vec<KeyResponse> {
    let response = match request {
        KeyRequest::Changes => return list_changes(&service.roster().key_chain()),
        KeyRequest::Approve(succession) => approve(&*service, sender, &succession).await,
        KeyRequest::Secret(key) => reveal(&*service, sender, key).await,
        KeyRequest::AskAt(address) => note_address(&*service, sender, address),
    };
    vec![response]
}

fn refused(reason: impl Into<String>) -> KeyResponse {
    KeyResponse::Refused(reason.into())
}

fn note_address(service: &dyn RotationHost, sender: NodeId, address: String) -> KeyResponse {
    let is_member = service.members().iter().any(|member| member.number == sender.number());
    if !is_member || !is_host_and_port(&address) {
        return refused("only a member can name its address");
    }
    service.rotation().announced.send_modify(|announced| drop(announced.insert(sender.number(), address)));
    KeyResponse::Done
}

/// Fetches the new key from the leader, stores it, and only then signs.
async fn approve(service: &dyn RotationHost, sender: NodeId, succession: &KeySuccession) -> KeyResponse {
    let rotation = service.rotation();
    let Some(group) = service.group() else { return refused("it belongs to no group") };
    let view = group.views().now();
    let Some(leader) = view.leader_address().filter(|_| view.leader == Some(sender.number())) else {
        return refused("it follows another leader");
    };
    if succession.old != rotation.key.node_id() || succession.voters != cosigning::voters(&group) {
        return refused("it is catching up");
    }
    let Some(caller) = rotation.member_caller() else { return refused("it has no key of its own") };
    group.begin_snapshot().await;
    let response = caller.call(succession.old, leader, KeyRequest::Secret(succession.new)).await;
    let Some(key) = response.ok().and_then(|response| secret_in(&response, succession.new)) else {
        return refused("it could not fetch the new key");
    };
    match rotation.store_next(&key).await {
        Ok(()) => KeyResponse::Approved(succession.approve(&caller.key)),
        Err(error) => refused(format!("it could not store the new key: {error}")),
    }
}

/// Returns the secret of the key `expected`, if `response` holds it.
pub(super) fn secret_in(response: &KeyResponse, expected: NodeId) -> Option<SecretKey> {
    let KeyResponse::Secret(seed) = response else { return None };
    Some(SecretKey::from_seed(seed)).filter(|key| key.node_id() == expected)
}

/// Gives a member the current key, or the one that this leader offers.
async fn reveal(service: &dyn RotationHost, sender: NodeId, wanted: NodeId) -> KeyResponse {
    let rotation = service.rotation();
    let Some(members) = committed_members(service).await else { return refused("its ledger cannot be read") };
    let is_listed = service.members().iter().any(|member| member.number == sender.number());
    if !is_listed || members.revoked.iter().any(|key| key.number() == sender.number()) {
        let leads = service.leads();
        return if leads { KeyResponse::NoMember } else { refused("it does not know this member") };
    }
    if let Some(offered) = rotation.offered.borrow().as_ref().filter(|key| key.node_id() == wanted) {
        return KeyResponse::Secret(offered.seed());
    }
    // A member that has not caught up with the change may still list the machine that the change shuts out.
    let chain = service.roster().key_chain();
    let was_voter =
        chain.changes().last().is_some_and(|last| last.succession.voters.contains(&sender.number()));
    if wanted == rotation.key.node_id() && (was_voter || members.keys.newest() == Some(wanted)) {
        return KeyResponse::Secret(rotation.key.seed());
    }
    refused("it cannot give that key now")
}
