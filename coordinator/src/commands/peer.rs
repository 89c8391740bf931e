//! Implements `coordinator peer`, which computes and is a coordinator whenever the leader chooses it.

use std::process::ExitCode;

use cli::{peer_state::PeerState, secret};
use transport::identity::KEY_FILE;
use wire::{
    peer::PeerRole,
    token::{Role, Token, TokenError},
};

use super::{gateway, serve};
use crate::{
    arguments::{PeerArgs, RoleChoice, UnfitPeerArgs},
    exit::CommandError,
    peer::{self, GatewayLauncher, PeerSettings, PeerStart, WorkerLaunch},
    server::state,
};

pub(super) async fn run(arguments: PeerArgs) -> Result<ExitCode, CommandError> {
    let PeerArgs { join, zone, role, server, alone, unfit, worker_flags, worker, state } = arguments;
    refuse_unfit(&unfit)?;
    let state_dir = state::coordinator_dir(state.state_dir.as_deref());
    let founds = join.is_none() && !PeerState::dir(&state_dir).exists() && !state_dir.join(KEY_FILE).exists();
    if founds && role == RoleChoice::Spare {
        let reason = "a peer with --role spare never coordinates, so it cannot found a cluster; start it with --join TOKEN";
        return Err(CommandError::Input(reason.to_owned()));
    }
    let mut flags = worker_flags.0;
    flags.extend(gateway::certificates(&state).map(ToOwned::to_owned));
    let launch = WorkerLaunch::new(flags, worker.drain_for)?;
    let gateway = server.http.map(|http| {
        let state = state.clone();
        let state_dir = state_dir.clone();
        Box::new(move |advertised: &str| gateway::start(http, None, &state, &state_dir, advertised))
            as GatewayLauncher
    });
    let settings = PeerSettings {
        coordinator: serve::settings(&server, &state)?,
        name: worker.name.unwrap_or_else(cli::host_name),
        zone,
        pinned_role: match role {
            RoleChoice::Auto => None,
            RoleChoice::Voter => Some(PeerRole::Voter),
            RoleChoice::Reserve => Some(PeerRole::Reserve),
            RoleChoice::Spare => Some(PeerRole::Spare),
        },
        gateway,
        is_attached: server.attached,
        state_dir_flag: state
            .state_dir
            .map_or_default(|dir| format!(" --state-dir {}", quoted(&dir.to_string_lossy()))),
    };
    let start = PeerStart { state_dir, token: join.as_deref().map(read_token), is_alone: alone };
    peer::run(start, settings, launch).await
}

fn read_token(given: &str) -> Result<Token, CommandError> {
    let token =
        Token::from_text(&secret::read(given)?).map_err(|error| CommandError::Input(error.to_string()))?;
    match token.grant.role {
        Role::Peer | Role::Coordinator => Ok(token),
        other @ (Role::Worker | Role::Client) => {
            Err(CommandError::Input(TokenError::Role(other.name()).to_string()))
        }
    }
}

fn refuse_unfit(unfit: &UnfitPeerArgs) -> Result<(), CommandError> {
    let UnfitPeerArgs { without_vote, standby_of, join_file, found_with } = unfit;
    let reason = if *without_vote {
        "--without-vote: the leader chooses which peers vote, unless --role reserve keeps this one without a vote"
    } else if standby_of.is_some() {
        "--standby-of: reserves already hold the ledger; `coordinator serve --standby-of` starts a standby"
    } else if join_file.is_some() || found_with.is_some() {
        "--join-file or --found-with: it resumes by itself, and needs --join @FILE only at its first start"
    } else {
        return Ok(());
    };
    Err(CommandError::Input(format!("a peer takes no {reason}")))
}

/// Quotes `text` for a shell, if it needs that.
fn quoted(text: &str) -> String {
    let is_plain = |character: char| character.is_alphanumeric() || "/._-".contains(character);
    if text.chars().all(is_plain) { text.to_owned() } else { format!("'{}'", text.replace('\'', r"'\''")) }
}
