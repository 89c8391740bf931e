//! Prepares a change of the key on the leader: draws the key, and collects the members' signatures.

use std::{collections::BTreeSet, sync::Arc};

use group::{Group, Member};
use record::ledger::KeyChanged;
use tokio::task::JoinSet;
use tracing::info;
use transport::{identity, key_exchange::KeyExchangeError, task};
use wire::{
    identity::NodeId,
    key_change::KeyChange,
    key_request::{KeyRequest, KeyResponse},
    peer::RosterEntry,
};

use super::service::{RotationHost, committed_members};
use crate::{
    group::{cosigning::voters, member_calls::other_members},
    server::member_group::RotationError,
};

/// Returns the entry that changes the key, once a majority of the voters has stored the new one.
pub(in crate::group) async fn prepare(service: Arc<dyn RotationHost>) -> Result<KeyChanged, RotationError> {
    let rotation = service.rotation();
    let _turn = rotation.turn.lock().await;
    let members = committed_members(&*service).await.ok_or(RotationError::Unsettled)?;
    let entries = service.roster().newest().map_or_default(|newest| newest.roster.entries.clone());
    let group = service.group();
    if let Some(group) = &group {
        check_members(group, &members.revoked, &entries)?;
        group.begin_snapshot().await;
    }
    let key = identity::generate()?;
    rotation.store_next(&key).await?;
    let mut change = KeyChange::new(&rotation.key, &key, group.as_ref().map_or_default(voters));
    if let Some(group) = &group {
        rotation.offered.send_replace(Some(key));
        let collected = collect_approvals(&*service, group, &entries, &mut change).await;
        rotation.offered.send_replace(None);
        collected?;
        if voters(group) != change.succession.voters || group.views().is_between_steps() {
            return Err(RotationError::Unsettled);
        }
    }
    info!(signatures = change.approvals.len(), "the change of the key is signed");
    // A peer that has just started may not be on its own list yet, and its worker not enrolled.
    let known = entries.iter().filter_map(|entry| entry.key).chain(rotation.own_peer);
    let peers = known.filter(|peer| !members.revoked.contains(peer));
    Ok(KeyChanged { change, peers: peers.collect() })
}

/// Fails if a revoked machine is still a member, because every member gets the new key.
fn check_members(
    group: &Group,
    revoked: &BTreeSet<NodeId>,
    entries: &[RosterEntry],
) -> Result<(), RotationError> {
    for member in group.views().now().members {
        let peer = entry_of(&member, entries).and_then(|entry| entry.key);
        if revoked.iter().any(|key| key.number() == member.number || Some(*key) == peer) {
            return Err(RotationError::RevokedMember(name_of(&member, entries)));
        }
    }
    Ok(())
}

async fn collect_approvals(
    service: &dyn RotationHost,
    group: &Group,
    entries: &[RosterEntry],
    change: &mut KeyChange,
) -> Result<(), RotationError> {
    let caller = service.rotation().member_caller().ok_or(RotationError::NoOwnKey)?;
    let succession = change.succession.clone();
    change.approvals.insert(succession.approve(&caller.key));
    let statuses = service.members();
    let mut failures = Vec::new();
    let mut requests = JoinSet::new();
    for member in other_members(group) {
        let name = name_of(&member, entries);
        if !statuses.iter().any(|status| status.number == member.number && status.reached) {
            failures.push(format!("{name} is away"));
            continue;
        }
        let caller = caller.clone();
        let request = KeyRequest::Approve(succession.clone());
        let cluster = succession.old;
        requests
            .spawn(task::boxed(async move { (name, caller.call(cluster, &member.address, request).await) }));
    }
    for (name, response) in requests.join_all().await {
        match response {
            Ok(KeyResponse::Approved(approval)) if succession.is_approved_by(&approval) => {
                change.approvals.insert(approval);
            }
            Ok(KeyResponse::Refused(reason)) => failures.push(format!("{name}: {reason}")),
            // The signature of a member without a vote does not count.
            Ok(_) => {}
            Err(KeyExchangeError::OldVersion) => return Err(RotationError::OldMember(name)),
            Err(error) => failures.push(format!("{name}: {error}")),
        }
    }
    change.check().map_err(|_| RotationError::NoMajority {
        signed: change.approvals.len(),
        voters: succession.voters.len(),
        failures,
    })
}

fn entry_of<'a>(member: &Member, entries: &'a [RosterEntry]) -> Option<&'a RosterEntry> {
    entries.iter().find(|entry| entry.key.is_some() && entry.member == Some(member.number))
}

fn name_of(member: &Member, entries: &[RosterEntry]) -> String {
    let name = entry_of(member, entries).map_or("the member", |entry| &entry.name);
    format!("{name} at {}", member.address)
}
