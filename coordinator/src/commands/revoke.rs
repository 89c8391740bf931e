//! Implements `coordinator revoke`, which bans a node's keys and takes a member out of the group.
//!
//! The bans are committed first, so a recovery on that machine counts for nothing even if the removal has to wait. Every step
//! is a request that each version of the leader knows, and the command may be repeated.

use std::{process::ExitCode, time::Duration};

use serde_json::json;
use tokio::time::Instant;
use transport::Backoff;
use wire::{
    generation::KeyHolder,
    identity::NodeId,
    message::Request,
    peer::{PeerRole, RosterEntry},
    status::MemberStatus,
};

use super::nodes::{NamedNode, find};
use crate::{
    arguments::Revoke,
    client::{Client, Target, reach},
    exit::{CommandError, DONE, INCOMPLETE},
    group::recovery::{asking::AskedCoordinator, member_identity},
};

/// What the operator must know about a machine that was a member.
pub(super) const KEY_ADVICE: &str = "that machine has held the cluster's key, which gives all rights of the owner; if it is \
                                     lost or in other hands, `coordinator rotate-key` must follow";
/// How long the removal of a member is tried.
const REMOVAL_TIMEOUT: Duration = Duration::from_secs(20);
/// How long the leader may take to give a revoked peer's vote to a reserve of its own choice.
const REPLACEMENT_TIMEOUT: Duration = Duration::from_secs(2);

/// The node that the user has named.
struct RevokedNode {
    /// For a member that is no peer, its [`member_identity`].
    key: NodeId,
    member: Option<u64>,
    is_peer: bool,
    /// Whether it is a peer that coordinates without a group.
    leads_alone: bool,
    has_held_key: bool,
}

pub(super) async fn run(arguments: Revoke) -> Result<ExitCode, CommandError> {
    let target = reach::target(&arguments.reach)?;
    let client = Client::connect(&target).await?;
    let (client, node) =
        client.with_retry(async |client| look_up(client, &target, &arguments.key).await, || ()).await?;
    let ban = async |client: &Client| {
        for key in [node.key].into_iter().chain(node.member.map(member_identity)) {
            client.request(Request::Revoke(key)).await?;
        }
        Ok(())
    };
    let (client, ()) = client.with_retry(ban, || ()).await?;
    let removal = if node.leads_alone {
        client.close().await;
        Err(CommandError::refused("it is the only coordinator; add another peer".to_owned()))
    } else if let Some(member) = node.member {
        Box::pin(take_out(client, &target, member, node.is_peer)).await
    } else {
        client.close().await;
        Ok(())
    };
    let member = node.member.map(|member| format!("{member:016x}"));
    if arguments.json {
        let output = json!({
            "key": node.key,
            "member": member,
            "still_in_group": removal.is_err(),
            "held_cluster_key": node.has_held_key,
            "next": node.has_held_key.then_some("coordinator rotate-key"),
        });
        println!("{output}");
    } else if let Some(member) = member.filter(|_| !node.is_peer) {
        println!("the member {member} is revoked");
    } else {
        println!("the key {} is revoked", node.key);
    }
    match &removal {
        Ok(()) if node.member.is_some() => eprintln!("it is out of the group"),
        Ok(()) => {}
        Err(error) => eprintln!("warning: it is still in the group: {error}; then repeat this command"),
    }
    if node.has_held_key {
        eprintln!("warning: {KEY_ADVICE}");
    }
    // The leader removes a revoked peer by itself as soon as it can.
    Ok(ExitCode::from(if removal.is_err() && !node.is_peer { INCOMPLETE } else { DONE }))
}

async fn roster_entries(client: &Client) -> Result<Vec<RosterEntry>, CommandError> {
    Ok(client.peers().await?.into_iter().map(|peer| peer.entry).collect())
}

/// Lists the members, and then the former members that the leader remembers, newest first.
async fn key_holders(
    client: &Client,
    target: &Target,
    peers: &[RosterEntry],
) -> Result<Vec<KeyHolder>, CommandError> {
    let holder = |status: MemberStatus| {
        let peer = peers.iter().find(|peer| peer.member == Some(status.number)).and_then(|peer| peer.key);
        KeyHolder { member: status.number, address: status.address, peer }
    };
    let mut holders: Vec<KeyHolder> = client.members().await?.into_iter().map(holder).collect();
    if client.is_owner() {
        let leader = client.connection().remote_address().to_string();
        match async { AskedCoordinator::dial(target, &leader).await?.report(None).await }.await {
            Ok(report) => {
                // The leader's address must not name the member that it was before a recovery.
                let is_other = |holder: &KeyHolder| holder.peer.is_some() || holder.address != report.address;
                holders.extend(report.key_holders.into_iter().rev().filter(is_other));
            }
            Err(error) => eprintln!("note: former members are not known from the leader, because {error}"),
        }
    }
    Ok(holders)
}

async fn look_up(client: &Client, target: &Target, text: &str) -> Result<RevokedNode, CommandError> {
    let peers = roster_entries(client).await?;
    let holders = key_holders(client, target, &peers).await?;
    let peer_at = || peers.iter().find(|peer| peer.address == text).and_then(|peer| peer.key);
    let holder_at =
        || holders.iter().find(|holder| holder.address == text).map(|holder| member_identity(holder.member));
    // A full key is accepted even if unknown, so that a node can be revoked before it joins.
    let named = if let Some(key) = NodeId::from_hex(text).or_else(peer_at).or_else(holder_at) {
        key
    } else {
        let workers = client.workers().await?;
        // If the coordinator lists no clients, a worker can still be found.
        let clients = client.clients().await.unwrap_or_default();
        let mut nodes: Vec<NamedNode> = workers.iter().map(NamedNode::from).collect();
        nodes.extend(clients.iter().map(NamedNode::from));
        // A peer shares its key with its worker, which may be off the list.
        nodes.extend(peers.iter().filter_map(NamedNode::of_peer));
        if !nodes.iter().any(|node| node.matches(text)) {
            nodes.extend(holders.iter().map(NamedNode::from));
        }
        find(text, nodes.into_iter())?
    };
    let holder = holders.iter().find(|holder| holder.peer == Some(named) || holder.member == named.number());
    let key = holder.and_then(|holder| holder.peer).unwrap_or(named);
    // A former number of a peer also stands for its present one.
    let holder = holders.iter().find(|holder| holder.peer == Some(key)).or(holder);
    let peer = peers.iter().find(|peer| peer.key == Some(key));
    let has_had_role = peer.is_some_and(|peer| peer.role != PeerRole::Spare || peer.last_change.is_some());
    Ok(RevokedNode {
        key,
        member: holder.map(|holder| holder.member),
        is_peer: peer.is_some() || holder.is_some_and(|holder| holder.peer.is_some()),
        leads_alone: peer.is_some_and(|peer| peer.role == PeerRole::Voter && peer.member.is_none()),
        has_held_key: holder.is_some() || has_had_role,
    })
}

/// What brings the removal of a member closer.
enum RemovalStep {
    Done,
    Ask(Request),
    /// The reason says what the operator must do.
    Impossible(String),
}

async fn take_out(
    mut client: Client,
    target: &Target,
    member: u64,
    is_peer: bool,
) -> Result<(), CommandError> {
    let began = Instant::now();
    let mut backoff = Backoff::between_ms(20, 250);
    let mut failure = CommandError::refused(
        "the leader has not removed it in time; look at `coordinator members`".to_owned(),
    );
    while began.elapsed() < REMOVAL_TIMEOUT {
        let (working, step) =
            client.with_retry(async |client| next_step(client, target, member).await, || ()).await?;
        client = working;
        match step {
            RemovalStep::Done => {
                client.close().await;
                return Ok(());
            }
            RemovalStep::Impossible(reason) => return Err(CommandError::refused(reason)),
            RemovalStep::Ask(Request::Promote(_)) if is_peer && began.elapsed() < REPLACEMENT_TIMEOUT => {}
            // The leader refuses while it makes a change of its own, and closes the connection when it hands over.
            RemovalStep::Ask(request) => failure = client.request(request).await.err().unwrap_or(failure),
        }
        backoff.wait().await;
    }
    Err(failure)
}

/// Chooses a step after which most of the voters still run.
async fn next_step(client: &Client, target: &Target, member: u64) -> Result<RemovalStep, CommandError> {
    let members = client.members().await?;
    let Some(revoked) = members.iter().find(|listed| listed.number == member) else {
        return Ok(RemovalStep::Done);
    };
    let dismiss = |status: &MemberStatus| RemovalStep::Ask(Request::Dismiss(status.address.clone()));
    if !revoked.votes {
        return Ok(dismiss(revoked));
    }
    let mut voters = Vec::new();
    let mut away_voters = Vec::new();
    let mut learners = Vec::new();
    for other in members.iter().filter(|other| other.number != member) {
        // The leader takes seconds to notice a loss, but a member without lag has just stored the ban.
        let runs = other.reached
            && (other.behind == 0 || AskedCoordinator::dial(target, &other.address).await.is_ok());
        match (other.votes, runs) {
            (true, true) => voters.push(other),
            (true, false) => away_voters.push(other),
            (false, true) => learners.push(other),
            (false, false) => {}
        }
    }
    let peers = roster_entries(client).await?;
    let is_peer = |status: &MemberStatus| {
        peers.iter().any(|peer| peer.member == Some(status.number) && peer.key.is_some())
    };
    let keeps_majority = voters.len() > away_voters.len();
    let leaves_even = (voters.len() + away_voters.len()).is_multiple_of(2);
    let may_vote = |status: &MemberStatus| {
        let peer = peers.iter().find(|peer| peer.member == Some(status.number));
        is_peer(status) && peer.and_then(|peer| peer.pinned_role).is_none_or(|role| role == PeerRole::Voter)
    };
    if let Some(reserve) =
        learners.iter().find(|learner| may_vote(learner) && (leaves_even || !keeps_majority))
    {
        return Ok(RemovalStep::Ask(Request::Promote(reserve.address.clone())));
    }
    if let Some(successor) = voters.first().filter(|_| keeps_majority) {
        let hand_over = RemovalStep::Ask(Request::HandOver(successor.address.clone()));
        return Ok(if revoked.leads { hand_over } else { dismiss(revoked) });
    }
    // A peer that loses its vote returns by itself.
    if let Some(away) = away_voters.iter().find(|away| is_peer(away)) {
        return Ok(dismiss(away));
    }
    Ok(RemovalStep::Impossible(match away_voters.first() {
        Some(MemberStatus { address, .. }) => format!(
            "the others have no majority without it; start the member at {address}, or run `coordinator members remove {address}`"
        ),
        None => "it is the only voter; add another, or run `coordinator members promote`".to_owned(),
    }))
}
