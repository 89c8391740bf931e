//! Implements `coordinator serve`, which runs a coordinator until Ctrl-C.

use std::{net::SocketAddr, path::Path, process::ExitCode};

use cli::{interrupted, secret};
use roles::RoleSettings;
use tokio_util::sync::CancellationToken;
use transport::{CertificateFiles, Listener, identity, state_lock};
use vote::{Config, liveness::LivenessConfig};
use wire::token::{Role, Token, TokenError};

use super::{first_start, gateway, standby};
use crate::{
    arguments::{Serve, ServerArgs, StateDir},
    exit::{CommandError, DONE},
    group::{
        self, Membership, joining,
        launch::{self, CoordinatorSettings},
        own_address,
        recovery::{address_before_recovery, returning},
    },
    server::{self, ServeError, ServerOptions, room::ballast, state},
};

pub(super) async fn run(mut arguments: Serve) -> Result<ExitCode, CommandError> {
    if let Some(coordinator) = arguments.standby_of.take() {
        return Box::pin(standby::run(arguments, coordinator)).await;
    }
    let state_dir = state::coordinator_dir(arguments.state.state_dir.as_deref());
    client::refuse_on_spare(&state_dir)?;
    if let Some(token_file) = &arguments.join_file {
        tokio::select! {
            prepared = Box::pin(first_start::prepare(&arguments, token_file)) => prepared?,
            () = interrupted() => return Ok(ExitCode::from(DONE)),
            () = cli::detached(arguments.server.attached) => return Ok(ExitCode::from(DONE)),
        }
    }
    let settings = settings(&arguments.server, &arguments.state)?;
    system::files::create_private_folder(&state_dir).map_err(ServeError::state(&state_dir))?;
    // Lock the state directory before changing anything in it.
    let _lock = state_lock::lock_state_dir(&state_dir).map_err(ServeError::from)?;
    ballast::drop_if_full(&state_dir);
    if let Some(given) = &arguments.join {
        let token = Token::from_text(&secret::read(given)?);
        let token = token.map_err(|error| CommandError::Input(error.to_string()))?;
        if token.grant.role != Role::Coordinator {
            return Err(CommandError::Input(TokenError::Role(token.grant.role.name()).to_string()));
        }
        let address = settings.address(settings.listen.port());
        let certificates = settings.certificates.clone();
        if Box::pin(returning::prepare_join(&state_dir, &token, certificates.clone())).await? {
            joining::join_with_retries(&state_dir, &token, address, !arguments.without_vote, certificates)
                .await?;
        }
    }
    // A new key would not be the group's, and would make the next join fail.
    if identity::load(&state_dir)?.is_none()
        && Membership::read(&state_dir).is_ok_and(|own| own.is_some_and(|own| own.join_addresses.is_some()))
    {
        return Err(launch::interrupted_join());
    }
    let key = identity::load_or_create(&state_dir)?;
    launch::settle_alone(&state_dir, arguments.alone, &key, settings.certificates.as_ref()).await?;
    let stop = CancellationToken::new();
    let config = settings.member_listener_config(&state_dir)?;
    let listener = Listener::bind(&key, settings.listen, config).map_err(ServeError::from)?;
    let advertised = address_to_advertise(&settings, listener.local_address(), &state_dir);
    let tcp_bound = listener.tcp_address();
    let coordinator_config = settings.config(&key, &state_dir, advertised.clone(), tcp_bound);
    let tcp = coordinator_config.tcp.clone();
    let roster = coordinator_config.roster.clone();
    let mut server = group::start(coordinator_config, listener, &stop)?;
    // A script may send its signal as soon as it has read the next line.
    let signal = interrupted();
    server::log_start(server.address, &key);
    println!(
        "coordinator {} listening on {} (state in {})",
        key.node_id().short(),
        server.address,
        state_dir.display()
    );
    if let (Some(bound), Some(tcp)) = (tcp_bound, tcp) {
        println!("also listening on {bound} over TCP (tokens name {tcp})");
    }
    println!("let workers join: coordinator token --operator NAME");
    // In a group, tokens contain the addresses that the members use for each other.
    let is_alone = Membership::read(&state_dir).is_ok_and(|membership| membership.is_none());
    if is_alone && server.address.ip().is_unspecified() && advertised == server.address.to_string() {
        eprintln!(
            "tokens will name {advertised}, which other machines cannot reach; start with --advertise HOST:PORT"
        );
    }
    let started = arguments
        .server
        .http
        .map(|http| gateway::start(http, Some(server.address), &arguments.state, &state_dir, &advertised));
    let _gateway = match started.transpose() {
        Ok(gateway) => gateway,
        Err(error) => {
            stop.cancel();
            server.tasks.wait().await;
            return Err(error);
        }
    };
    let failed = tokio::select! {
        () = signal => {
            eprintln!("stopping");
            let stopping = async {
                stop.cancel();
                server.tasks.wait().await;
            };
            let members = server.group.members();
            group::stop_and_warn(&state_dir, &roster, members, settings.certificates.clone(), stopping).await;
            None
        }
        () = cli::detached(arguments.server.attached) => None,
        failed = &mut server.failed => failed.ok(),
    };
    stop.cancel();
    server.tasks.wait().await;
    match failed {
        Some(error) => Err(CommandError::coordinator(error)),
        None => Ok(ExitCode::from(DONE)),
    }
}

/// A member needs no `--advertise`, because its group sees where it calls from. It must stay reachable after a recovery.
fn address_to_advertise(settings: &CoordinatorSettings, bound: SocketAddr, state_dir: &Path) -> String {
    if settings.advertise.is_none()
        && bound.ip().is_unspecified()
        && let Some(earlier) = address_before_recovery(state_dir)
    {
        return own_address::find(bound, Some(&earlier), state_dir);
    }
    settings.address(bound.port())
}

/// Converts the flags that `serve` and `peer` share.
pub(super) fn settings(
    arguments: &ServerArgs,
    state: &StateDir,
) -> Result<CoordinatorSettings, CommandError> {
    let heartbeat_ms = u64::try_from(arguments.heartbeat.as_millis()).unwrap_or(u64::MAX);
    let liveness = LivenessConfig::new(heartbeat_ms, arguments.suspicion);
    let vote = Config {
        liveness: Some(liveness),
        awaits_all_workers: arguments.await_all_workers,
        quarantines: !arguments.await_all_workers,
        ..Config::default()
    };
    let options = ServerOptions {
        vote,
        keep_bytes: arguments.keep.0,
        keep_ledger: arguments.keep_ledger,
        remove_after: arguments.remove_after,
        relays_witnesses: true,
    };
    let replace_after_ms = u64::try_from(arguments.replace_after.as_millis()).unwrap_or(u64::MAX);
    Ok(CoordinatorSettings {
        listen: arguments.listen,
        advertise: arguments.advertise.clone(),
        tcp: arguments.tcp.clone(),
        options,
        roles: RoleSettings { voters: arguments.voters, replace_after_ms },
        certificates: state.certificates.files()?.map(CertificateFiles::from),
    })
}
