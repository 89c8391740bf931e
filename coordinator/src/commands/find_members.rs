//! Implements `coordinator members find`, which tells the node on this machine where its cluster is.

use std::{path::Path, time::Duration};

use tokio::time::{Instant, timeout};
use transport::{
    Backoff, CloseCode, ConnectError, address_list, awaited::NoLeader, connect_with, key_chain_file,
    key_exchange::KeyCaller, state_lock,
};
use wire::{generation::SignedGeneration, key_change::KeyChain};

use crate::{
    arguments::StateDir,
    client::{
        Client, Target,
        reach::{self, Reach},
    },
    exit::CommandError,
    group::{
        Membership,
        hints::NamedAddresses,
        recovery::asking::{AskFailure, AskedCoordinator},
    },
    server::state,
};

const CONNECT_TIMEOUT: Duration = Duration::from_secs(5);
/// How long the members may take to find each other and to elect a leader.
const LEADER_TIMEOUT: Duration = Duration::from_secs(30);
/// How long the node looks for further members once there is a leader.
const SEARCH_TIME: Duration = Duration::from_secs(5);

pub(super) async fn run(addresses: &[String], state: StateDir) -> Result<(), CommandError> {
    let state_dir = state::coordinator_dir(state.state_dir.as_deref());
    check_running(&state_dir)?;
    let local = Reach { coordinator: None, state };
    let target = reach::target(&local)?;
    let keys = key_chain_file::load(&state_dir).unwrap_or_default();
    for address in addresses {
        check_member(&target, &keys, address).await?;
    }
    let list = addresses.join(",");
    let _named = NamedAddresses::write(&state_dir, &list).map_err(|source| CommandError::File {
        action: "write in",
        path: state_dir.clone(),
        source,
    })?;
    let mut comparison = GenerationComparison::default();
    let found = async {
        let mut backoff = Backoff::between_ms(100, 500);
        let mut led_since = None;
        loop {
            // Only the node's own files show that it has found the others, so they are read anew each time.
            if let Ok(Ok(LeaderView { leader, away })) =
                timeout(CONNECT_TIMEOUT, Box::pin(ask_leader(&local))).await
            {
                comparison = Box::pin(compare_generations(&target, &keys, &leader, addresses)).await;
                let has_searched = led_since.get_or_insert_with(Instant::now).elapsed() >= SEARCH_TIME;
                if comparison.rival.is_none() && (away.is_empty() || has_searched) {
                    return away;
                }
            }
            backoff.wait().await;
        }
    };
    let Ok(away) = timeout(LEADER_TIMEOUT, found).await else {
        if let Some(address) = comparison.rival {
            return Err(CommandError::refused(format!(
                "the node at {address} keeps another generation or a retired key; see `coordinator status`"
            )));
        }
        eprintln!(
            "if the named members and this machine are no majority, name the new addresses of more voters"
        );
        return Err(CommandError::Leaderless(NoLeader::at(&list)));
    };
    println!("this machine has found its cluster, which has a leader");
    if !comparison.unchecked.is_empty() {
        println!(
            "not checked: whether {} and the leader follow the same generation",
            comparison.unchecked.join(", ")
        );
    }
    if !away.is_empty() {
        println!(
            "the members that were at {} are still away; name their new addresses too, or run this command on their machines",
            away.join(", ")
        );
    }
    Ok(())
}

fn check_running(state_dir: &Path) -> Result<(), CommandError> {
    let has_others =
        Membership::dir(state_dir).exists() || cli::peer_state::PeerState::dir(state_dir).exists();
    if has_others && state_lock::lock_state_dir(state_dir).is_err() {
        return Ok(());
    }
    Err(CommandError::Input(format!(
        "no peer or member of a group runs with the state directory {}; start it first, or give its --state-dir",
        state_dir.display()
    )))
}

async fn check_member(target: &Target, keys: &KeyChain, address: &str) -> Result<(), CommandError> {
    let caller = KeyCaller { key: target.key.clone(), config: target.connection() };
    match connect_with(&target.key, target.coordinator, address, CONNECT_TIMEOUT, &target.connection()).await
    {
        Ok(connection) => {
            connection.close(CloseCode::Finished, "");
            Ok(())
        }
        // Either machine may have missed a change of the key.
        Err(ConnectError::WrongKey { shown, .. }) if keys.has_retired(shown) => Ok(()),
        Err(ConnectError::WrongKey { .. })
            if caller.changes_after(target.coordinator, address).await.is_some() =>
        {
            Ok(())
        }
        Err(ConnectError::WrongKey { .. }) => Err(CommandError::Input(format!(
            "the node at {address} is a spare, or belongs to another cluster; name a voter or a reserve of this one"
        ))),
        Err(error) => Err(error.into()),
    }
}

/// How the named nodes stand to the leader.
#[derive(Default)]
struct GenerationComparison {
    /// A node that follows another generation, or has a retired key.
    rival: Option<String>,
    /// The nodes for which an answer is missing: their own, or the leader's.
    unchecked: Vec<String>,
}

async fn compare_generations(
    target: &Target,
    keys: &KeyChain,
    leader: &str,
    addresses: &[String],
) -> GenerationComparison {
    let Ok(own) = followed_lineage(target, leader).await else {
        return GenerationComparison { rival: None, unchecked: addresses.to_vec() };
    };
    let mut comparison = GenerationComparison::default();
    for address in addresses {
        match followed_lineage(target, address).await {
            Ok(theirs) if theirs == own => {}
            Ok(_) => comparison.rival = Some(address.clone()),
            Err(AskFailure::OtherKey(shown)) if keys.has_retired(shown) => {
                comparison.rival = Some(address.clone());
            }
            Err(_) => comparison.unchecked.push(address.clone()),
        }
    }
    comparison
}

async fn followed_lineage(target: &Target, address: &str) -> Result<Vec<SignedGeneration>, AskFailure> {
    let report = AskedCoordinator::dial(target, address).await?.report(None).await?;
    Ok(report.successor.unwrap_or(report.own).lineage)
}

struct LeaderView {
    leader: String,
    /// The addresses of the members that the leader does not reach.
    away: Vec<String>,
}

async fn ask_leader(local: &Reach) -> Result<LeaderView, CommandError> {
    let target = reach::target(local)?;
    let client = Client::connect(&target).await?;
    let members = client.members().await?;
    client.close().await;
    // A leader without a group lists no members.
    let listed = members.iter().find(|member| member.leads).map_or(&target.address, |member| &member.address);
    let leader = address_list::udp_of(listed).to_owned();
    let away = members.into_iter().filter(|member| !member.reached).map(|member| member.address).collect();
    Ok(LeaderView { leader, away })
}
