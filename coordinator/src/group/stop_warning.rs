//! Warns if a coordinator's stop leaves its group without a majority.
//!
//! The coordinator calls the other voters after it has stopped. It thus notices a voter that crashed a moment ago, and of two
//! that stop at once, at least one warns.

use std::{path::Path, time::Duration};

use tokio::task::JoinSet;
use transport::{
    CertificateFiles, CloseCode, Opening, awaited::machine_title, connect_with, identity,
    known_roster::KnownRoster, task,
};
use wire::{
    group::LeaderStatus,
    message::{Hello, Introduction},
    peer::PeerRole,
    status::MemberStatus,
};

use super::membership::Membership;
use crate::{client::Target, server::state};

/// How long a member may take to answer.
const ANSWER_TIMEOUT: Duration = Duration::from_secs(2);
/// Replaces `ANSWER_TIMEOUT` for a voter that was away, and may just have returned.
const RETURN_TIMEOUT: Duration = Duration::from_millis(750);

/// Awaits `stopping`, which stops the coordinator of `state_dir` if one runs, and prints the warning. `members` are those
/// that the coordinator knows, or `None` if it cannot tell.
pub(crate) async fn stop_and_warn(
    state_dir: &Path,
    roster: &KnownRoster,
    members: Option<Vec<MemberStatus>>,
    certificates: Option<CertificateFiles>,
    stopping: impl Future<Output = ()>,
) {
    let Ok(Some(key)) = identity::load(state_dir) else { return stopping.await };
    let Ok(Some(own)) = Membership::read(state_dir) else {
        if roster.newest().is_some_and(|newest| newest.roster.entries.len() > 1) {
            warn_of_only_voter();
        }
        return stopping.await;
    };
    // A member that lost its vote while it was away may not know that yet.
    if roster.role_at(&own.address).is_some_and(|role| role != PeerRole::Voter) {
        return stopping.await;
    }
    let target = Target::of_owner(state::read_address(state_dir).unwrap_or(own.address), &key, certificates);
    let voters: Option<Vec<_>> =
        members.map(|members| members.into_iter().filter(|member| member.votes).collect());
    stopping.await;
    match voters {
        None => {
            eprintln!(
                "this member was restarting, so it is not known whether the cluster keeps its majority"
            );
        }
        Some(voters) if voters.iter().all(|voter| voter.number != own.member) => {}
        Some(voters) if voters.len() == 1 => warn_of_only_voter(),
        Some(voters) => task::boxed(call_others(&target, voters, own.member, roster)).await,
    }
}

fn warn_of_only_voter() {
    eprintln!(
        "warning: this machine is the only voter: the cluster has no majority, and decides nothing until it is back"
    );
}

/// Calls the voters other than `own` until a majority has answered, and warns if none does.
async fn call_others(target: &Target, voters: Vec<MemberStatus>, own: u64, roster: &KnownRoster) {
    let mut lacking = voters.len() / 2 + 1;
    let mut silent = voters;
    let others = silent.iter().filter(|voter| voter.number != own);
    let mut calls: JoinSet<_> =
        others.map(|voter| task::boxed(call(target.clone(), voter.clone()))).collect();
    while let Some(called) = calls.join_next().await {
        if let Ok(Some(number)) = called {
            silent.retain(|voter| voter.number != number);
            lacking -= 1;
        }
        if lacking == 0 {
            return;
        }
    }
    let title = |voter: &MemberStatus| {
        let name = roster.member(voter.number).map_or_default(|entry| entry.name);
        machine_title(&name, &voter.address) + if voter.number == own { " (this machine)" } else { "" }
    };
    let mut titles: Vec<String> = silent.iter().map(title).collect();
    titles.sort();
    eprintln!(
        "warning: without this machine the cluster has no majority, and decides nothing until you start {lacking} of these \
         voters: {}",
        titles.join(", ")
    );
}

/// Returns the voter's number if a coordinator answers at its address.
async fn call(target: Target, voter: MemberStatus) -> Option<u64> {
    let patience = if voter.reached { ANSWER_TIMEOUT } else { RETURN_TIMEOUT };
    let config = target.connection();
    let connection =
        connect_with(&target.key, target.coordinator, &voter.address, patience, &config).await.ok()?;
    let hello = Hello::new(None, Introduction::LeaderWatch);
    let mut stream = connection.open_stream(&Opening::Control(hello)).await.ok()?;
    let status = stream.reader.require_within::<LeaderStatus>(ANSWER_TIMEOUT).await;
    connection.close(CloseCode::Finished, "");
    status.is_ok().then_some(voter.number)
}
