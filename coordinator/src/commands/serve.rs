//! Implements `coordinator serve`, which runs a coordinator until Ctrl-C.

use std::{path::Path, process::ExitCode, time::Duration};

use cli::{interrupted, secret};
use ledger::DATABASE_FILE;
use tokio_util::sync::CancellationToken;
use transport::{
    Backoff, CertificateFiles, ConnectionConfig, LeaderWatch, Listener, ListenerConfig, identity,
    leader_watch, state_lock,
};
use vote::{Config, liveness::LivenessConfig};
use wire::{
    identity::SecretKey,
    token::{Role, Token, TokenError},
};

use super::{gateway, standby};
use crate::{
    arguments::Serve,
    exit::{CommandError, DONE},
    group::{self, CoordinatorConfig, Membership},
    server::{self, ServeError, ServerOptions, state},
};

/// How long `--alone` waits to find out whether a peer is the leader.
const PEERS_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum number of retries if the connection breaks during a join.
const JOIN_RETRIES_MAX: u32 = 5;

pub(super) async fn run(mut arguments: Serve) -> Result<ExitCode, CommandError> {
    if let Some(coordinator) = arguments.standby_of.take() {
        return Box::pin(standby::run(arguments, coordinator)).await;
    }
    let state_dir = state::coordinator_dir(arguments.state.state_dir.as_deref());
    let certificates = arguments.state.certificates.files()?.map(CertificateFiles::from);
    let configured_address = arguments.advertise.map_or_else(
        || arguments.listen.to_string(),
        |address| address.or_port(arguments.listen.port()).to_string(),
    );
    identity::create_directory(&state_dir).map_err(ServeError::state(&state_dir))?;
    // Lock the state directory before changing anything in it.
    let _lock = state_lock::lock_state_dir(&state_dir).map_err(ServeError::from)?;
    if let Some(given) = &arguments.join {
        let token = Token::from_text(&secret::read(given)?);
        let token = token.map_err(|error| CommandError::Input(error.to_string()))?;
        if token.grant.role != Role::Coordinator {
            return Err(CommandError::Input(TokenError::Role(token.grant.role.name()).to_string()));
        }
        let mut backoff = Backoff::new();
        loop {
            let address = configured_address.clone();
            let votes = !arguments.without_vote;
            match group::joining::join(&state_dir, &token, address, votes, certificates.clone()).await {
                // If another coordinator joins at the same time, the first coordinator founds the group and
                // resets all connections.
                Err(error) if error.is_broken() && backoff.failures() < JOIN_RETRIES_MAX => {
                    backoff.wait().await;
                }
                joined => break joined?,
            }
        }
    }
    let key = identity::load_or_create(&state_dir)?;
    check_alone(&state_dir, arguments.alone, &key, certificates.as_ref()).await?;
    let stop = CancellationToken::new();
    let heartbeat_ms = u64::try_from(arguments.heartbeat.as_millis()).unwrap_or(u64::MAX);
    let liveness = LivenessConfig::new(heartbeat_ms, arguments.suspicion);
    let vote = Config { liveness: Some(liveness), ..Config::default() };
    let options = ServerOptions { vote, keep_bytes: arguments.keep.0 };
    let mut config = ListenerConfig::default();
    config.connection.certificates.clone_from(&certificates);
    // Each node that watches for the leader uses a second connection.
    config.connections_max *= 2;
    // The founder of a group started listening as a standalone coordinator, so it keeps the empty reset salt.
    let membership = Membership::read(&state_dir).map_err(ServeError::state(&state_dir))?;
    config.reset_salt = membership
        .filter(|member| !member.is_founder)
        .map_or_else(Vec::new, |member| member.member.to_be_bytes().to_vec());
    let listener = Listener::bind(&key, arguments.listen, config).map_err(ServeError::from)?;
    let port = listener.local_address().port();
    // The system may have chosen the port.
    let address = configured_address
        .strip_suffix(":0")
        .map_or_else(|| configured_address.clone(), |host| format!("{host}:{port}"));
    let advertised = address.clone();
    let coordinator_config =
        CoordinatorConfig { key: key.clone(), state_dir: state_dir.clone(), options, address, certificates };
    if arguments.alone {
        group::force_standalone(coordinator_config.location()).await?;
    }
    let mut server = group::start(coordinator_config, listener, &stop)?;
    server::log_start(server.address, &key);
    println!(
        "coordinator {} listening on {} (state in {})",
        key.node_id().short(),
        server.address,
        state_dir.display()
    );
    println!("let workers join: coordinator token --operator NAME");
    // In a group, tokens contain the addresses that the members use for each other.
    let is_alone = Membership::read(&state_dir).is_ok_and(|membership| membership.is_none());
    if is_alone && server.address.ip().is_unspecified() && advertised == server.address.to_string() {
        eprintln!(
            "tokens will name {advertised}, which other machines cannot reach; start with --advertise HOST:PORT"
        );
    }
    let started = arguments
        .http
        .map(|http| gateway::start(http, server.address, &arguments.state, &state_dir, &advertised));
    let _gateway = match started.transpose() {
        Ok(gateway) => gateway,
        Err(error) => {
            stop.cancel();
            server.tasks.wait().await;
            return Err(error);
        }
    };
    let failed = tokio::select! {
        () = interrupted() => {
            eprintln!("stopping");
            None
        }
        failed = &mut server.failed => failed.ok(),
    };
    stop.cancel();
    server.tasks.wait().await;
    match failed {
        Some(error) => Err(CommandError::coordinator(error)),
        None => Ok(ExitCode::from(DONE)),
    }
}

/// Prevents a member of a group from continuing alone by mistake, which would fork the ledger.
async fn check_alone(
    state_dir: &Path,
    alone: bool,
    key: &SecretKey,
    certificates: Option<&CertificateFiles>,
) -> Result<(), CommandError> {
    let failed = |source| CommandError::File { action: "use", path: state_dir.to_owned(), source };
    let addresses = state::read_address(state_dir).unwrap_or_default();
    let membership = Membership::read(state_dir).map_err(failed)?;
    if alone {
        let is_in_group = membership.is_some() || addresses.contains(',');
        let own = membership.map(|membership| membership.address);
        let peers = leader_watch::addresses(&addresses).filter(|address| own.as_deref() != Some(*address));
        let peers = peers.collect::<Vec<_>>().join(",");
        if is_in_group && !peers.is_empty() {
            let config = ConnectionConfig::with_certificates(certificates.cloned());
            let mut leader_watch = LeaderWatch::new(key, key.node_id(), &peers, &config);
            if let Ok(leader) = leader_watch.leader_within(PEERS_TIMEOUT).await {
                return Err(CommandError::Input(format!(
                    "another coordinator of the group leads, at {}: start this one without --alone, or a copy with --join TOKEN",
                    leader.address
                )));
            }
        }
        return Ok(());
    }
    match membership {
        Some(membership)
            if membership.join_addresses.is_some() && !state_dir.join(DATABASE_FILE).exists() =>
        {
            let reason = "this coordinator was interrupted before it had copied the group's ledger; \
                start it again with --join TOKEN";
            Err(CommandError::Input(reason.to_owned()))
        }
        Some(membership) if membership.is_leaving => {
            let reason = "this coordinator was interrupted while leaving its group; \
                start it again with --alone";
            Err(CommandError::Input(reason.to_owned()))
        }
        None if addresses.contains(',') => Err(CommandError::Input(format!(
            "{} is a copy of the state of a coordinator that shares its ledger with others, at {addresses}; join them with --join \
             TOKEN, or start it with --alone if they are permanently lost",
            state_dir.display()
        ))),
        _ => Ok(()),
    }
}
