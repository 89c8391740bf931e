//! Implements `coordinator probe`, with which a scheduler tests the coordinator on this machine.
//!
//! A coordinator is *alive* if it answers at its own address. That needs no leader, no other member and no name
//! server, so a restart never hits a member that lacks a majority or is catching up. It is *ready* if the leader
//! counts it as a voter that has caught up, so that the next member may be restarted.

use std::{process::ExitCode, time::Duration};

use tokio::time::timeout;
use transport::{CloseCode, Opening, awaited::NoLeader, connect_with};
use wire::{
    group::LeaderStatus,
    message::{Hello, Introduction},
};

use crate::{
    arguments::{Probe, Reach},
    client::{Client, Target, reach},
    exit::{CommandError, DONE},
    group::Membership,
    server::{ServeError, state},
};

/// The timeout of each step: connecting, the coordinator's answer, and the leader's.
const STEP_TIMEOUT: Duration = Duration::from_secs(5);
/// A ready member lags by at most this many entries of the group's log. Under load every follower lags by some.
const READY_LAG_MAX: u64 = 256;

pub(super) async fn run(arguments: Probe) -> Result<ExitCode, CommandError> {
    let state_dir = state::coordinator_dir(arguments.state.state_dir.as_deref());
    let target = reach::target(&Reach { coordinator: Some(arguments.address), state: arguments.state })?;
    let status = own_status(&target).await?;
    if !arguments.ready {
        println!("alive");
        return Ok(ExitCode::from(DONE));
    }
    // A coordinator without a group always leads.
    if let Some(own) = Membership::read(&state_dir).map_err(ServeError::state(&state_dir))? {
        let address = [vec![target.address.clone()], status.coordinators].concat().join(",");
        let group = Target { address, ..target };
        let checked = timeout(STEP_TIMEOUT, check_member(&group, own.member)).await;
        checked.map_err(|_| CommandError::Leaderless(NoLeader::at(&group.address)))??;
    }
    println!("ready");
    Ok(ExitCode::from(DONE))
}

async fn own_status(target: &Target) -> Result<LeaderStatus, CommandError> {
    let Target { key, coordinator, address, .. } = target;
    let connection = connect_with(key, *coordinator, address, STEP_TIMEOUT, &target.connection()).await?;
    let introduction = Introduction::LeaderWatch;
    let hello = Hello::new(None, introduction);
    let mut stream = connection.open_stream(&Opening::Control(hello)).await?;
    let status = stream.reader.require_within(STEP_TIMEOUT).await?;
    connection.close_and_flush(CloseCode::Finished, "probed").await;
    Ok(status)
}

async fn check_member(group: &Target, number: u64) -> Result<(), CommandError> {
    let client = Client::connect(group).await?;
    let members = client.members().await?;
    client.close().await;
    let reason = match members.iter().find(|member| member.number == number) {
        None => "the leader does not list it".to_owned(),
        Some(own) if !own.reached => "the leader does not reach it".to_owned(),
        Some(own) if !own.votes => "it has no vote".to_owned(),
        Some(own) if own.behind > READY_LAG_MAX => format!("it is {} entries behind", own.behind),
        Some(_) => return Ok(()),
    };
    Err(CommandError::refused(format!("this coordinator is not ready: {reason}")))
}
