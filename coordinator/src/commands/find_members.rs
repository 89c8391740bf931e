//! Implements `coordinator members find`, which tells the node on this machine where its cluster is.

use std::{path::Path, time::Duration};

use tokio::time::{Instant, timeout};
use transport::{
    Backoff, CloseCode, ConnectError, awaited::NoLeader, connect_with, key_exchange::KeyCaller, state_lock,
};

use crate::{
    arguments::StateDir,
    client::{
        Client, Target,
        reach::{self, Reach},
    },
    exit::CommandError,
    group::{Membership, hints::NamedAddresses},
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
    for address in addresses {
        check_member(&target, address).await?;
    }
    let list = addresses.join(",");
    let _named = NamedAddresses::write(&state_dir, &list).map_err(|source| CommandError::File {
        action: "write in",
        path: state_dir.clone(),
        source,
    })?;
    let found = async {
        let mut backoff = Backoff::between_ms(100, 500);
        let mut led_since = None;
        loop {
            // Only the node's own files show that it has found the others, so they are read anew each time.
            if let Ok(Ok(away)) = timeout(CONNECT_TIMEOUT, Box::pin(absent_members(&local))).await
                && (away.is_empty() || led_since.get_or_insert_with(Instant::now).elapsed() >= SEARCH_TIME)
            {
                return away;
            }
            backoff.wait().await;
        }
    };
    let away =
        timeout(LEADER_TIMEOUT, found).await.map_err(|_| CommandError::Leaderless(NoLeader::at(&list)))?;
    println!("this machine has found its cluster, which has a leader");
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

async fn check_member(target: &Target, address: &str) -> Result<(), CommandError> {
    let caller = KeyCaller { key: target.key.clone(), config: target.connection() };
    match connect_with(&target.key, target.coordinator, address, CONNECT_TIMEOUT, &target.connection()).await
    {
        Ok(connection) => {
            connection.close(CloseCode::Finished, "");
            Ok(())
        }
        // This machine may also have missed a change of the key.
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

/// Asks the leader for the addresses of the members that it does not reach.
async fn absent_members(local: &Reach) -> Result<Vec<String>, CommandError> {
    let client = Client::connect(&reach::target(local)?).await?;
    let members = client.members().await?;
    client.close().await;
    Ok(members.into_iter().filter(|member| !member.reached).map(|member| member.address).collect())
}
