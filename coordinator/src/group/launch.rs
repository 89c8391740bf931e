//! Prepares the start of a coordinator, for `serve` and for a peer: its listener, its configuration, and the checks of its
//! state directory.

use std::{net::SocketAddr, path::Path, time::Duration};

use cli::{Address, peer_state::PeerState};
use ledger::DATABASE_FILE;
use roles::RoleSettings;
use transport::{
    CertificateFiles, LeaderWatch, ListenerConfig,
    address_list::{names_several, without_tcp},
    known_roster::KnownRoster,
};
use wire::identity::SecretKey;

use super::{
    lifecycle::CoordinatorConfig,
    membership::Membership,
    recovery::{AloneFlag, Survivor},
};
use crate::{
    client::Target,
    exit::CommandError,
    server::{ServeError, ServerOptions, state},
    tcp_args::TcpArgs,
};

/// How long a starting member waits to find out whether another one leads.
pub(crate) const MEMBERS_TIMEOUT: Duration = Duration::from_secs(2);

/// What the user has set for a coordinator.
pub struct CoordinatorSettings {
    pub listen: SocketAddr,
    pub advertise: Option<Address>,
    pub tcp: TcpArgs,
    pub options: ServerOptions,
    pub roles: RoleSettings,
    pub certificates: Option<CertificateFiles>,
}

impl CoordinatorSettings {
    /// Returns the address to advertise for a listener on `port`, which the system may have chosen.
    #[must_use]
    pub fn address(&self, port: u16) -> String {
        if let Some(address) = &self.advertise {
            return address.clone().or_port(port).to_string();
        }
        // A copy keeps the scope of a link-local address.
        let mut bound = self.listen;
        bound.set_port(port);
        bound.to_string()
    }

    /// Returns the listener's settings that do not depend on the role.
    #[must_use]
    pub fn listener_config(&self) -> ListenerConfig {
        let mut config = ListenerConfig { tcp: self.tcp.listen(), ..ListenerConfig::default() };
        config.connection.certificates.clone_from(&self.certificates);
        config
    }

    /// Returns the settings of the listener of the coordinator in `state_dir`.
    ///
    /// # Errors
    /// Fails if the membership cannot be read.
    pub fn member_listener_config(&self, state_dir: &Path) -> Result<ListenerConfig, ServeError> {
        let mut config = self.listener_config();
        // Each node that watches for the leader uses a second connection.
        config.connections_max *= 2;
        // The founder of a group started listening as a standalone coordinator, so it keeps the empty reset salt.
        let membership = Membership::read(state_dir).map_err(ServeError::state(state_dir))?;
        config.reset_salt = membership
            .filter(|member| !member.is_founder)
            .map_or_else(Vec::new, |member| member.member.to_be_bytes().to_vec());
        Ok(config)
    }

    /// Returns the configuration of a coordinator that no peer runs.
    #[must_use]
    pub fn config(
        &self,
        key: &SecretKey,
        state_dir: &Path,
        address: String,
        tcp_bound: Option<SocketAddr>,
    ) -> CoordinatorConfig {
        CoordinatorConfig {
            key: key.clone(),
            state_dir: state_dir.to_owned(),
            options: self.options,
            tcp: self.tcp.advertised(tcp_bound, &address),
            address,
            finds_address: false,
            certificates: self.certificates.clone(),
            roster: KnownRoster::new(key.node_id()),
            roles: self.roles,
            own_peer: None,
        }
    }
}

/// Returns the error for a state directory in which a join has not fetched the ledger.
#[must_use]
pub fn interrupted_join() -> CommandError {
    let reason = "this coordinator was interrupted before it had copied the group's ledger; \
        start it again with --join TOKEN";
    CommandError::Input(reason.to_owned())
}

/// Returns the address of the leader that the survivor's group still has.
pub(crate) async fn find_leader(survivor: &Survivor<'_>, owner: &Target) -> Option<String> {
    let others = survivor.others.iter().cloned().reduce(|list, address| format!("{list},{address}"))?;
    let mut leader_watch = LeaderWatch::new(&owner.key, owner.coordinator, &others, &owner.connection());
    Some(without_tcp(&leader_watch.leader_within(MEMBERS_TIMEOUT).await.ok()?.address))
}

/// Begins a generation if `--alone` was added at this start, and prevents a member from continuing alone by mistake, which
/// would fork the ledger.
///
/// # Errors
/// Fails with the way to start this coordinator.
pub async fn settle_alone(
    state_dir: &Path,
    alone: bool,
    key: &SecretKey,
    certificates: Option<&CertificateFiles>,
) -> Result<(), CommandError> {
    let flag = AloneFlag::read(state_dir, alone).map_err(ServeError::state(state_dir))?;
    if alone && let Some(survivor) = Survivor::read(state_dir, key)? {
        let membership = Membership::read(state_dir).map_err(ServeError::state(state_dir))?;
        let membership = membership.filter(|own| !own.is_leaving);
        let owner = Target::of_owner(String::new(), key, certificates.cloned());
        if flag == AloneFlag::Repeated && membership.is_some() {
            eprintln!(
                "--alone is ignored, because the last start had it too; `coordinator recover` recovers again"
            );
        } else if let Some(leader) = find_leader(&survivor, &owner).await {
            // After an unrecorded start with the flag, `serve` has founded this group, and a peer may have any role in it.
            let may_be_left_over =
                membership.is_some_and(|own| own.is_founder || PeerState::dir(state_dir).exists());
            if flag != AloneFlag::Unrecorded || !may_be_left_over {
                return Err(CommandError::Input(format!(
                    "another coordinator of the group leads, at {leader}: start this one without --alone, or a copy with --join TOKEN"
                )));
            }
            eprintln!("--alone is ignored, because another coordinator of the group leads, at {leader}");
        } else {
            let generation = Box::pin(survivor.begin_generation()).await?;
            eprintln!(
                "generation {generation} has begun from this ledger, which may lack the last decisions; --alone acts again \
                 only after a start without it"
            );
        }
    }
    check_membership(state_dir)?;
    Ok(AloneFlag::record(state_dir, alone).map_err(ServeError::state(state_dir))?)
}

fn check_membership(state_dir: &Path) -> Result<(), CommandError> {
    let failed = |source| CommandError::File { action: "use", path: state_dir.to_owned(), source };
    let addresses = without_tcp(&state::read_address(state_dir).unwrap_or_default());
    let membership = Membership::read(state_dir).map_err(failed)?;
    match membership {
        Some(membership)
            if membership.join_addresses.is_some() && !state_dir.join(DATABASE_FILE).exists() =>
        {
            Err(interrupted_join())
        }
        Some(membership) if membership.is_leaving => {
            let reason = "this coordinator was interrupted while leaving its group; \
                start it again with --alone";
            Err(CommandError::Input(reason.to_owned()))
        }
        None if names_several(&addresses) => Err(CommandError::Input(format!(
            "{} is a copy of the state of a coordinator that shares its ledger with others, at {addresses}; join them with --join \
             TOKEN, or start it with --alone if they are permanently lost",
            state_dir.display()
        ))),
        _ => Ok(()),
    }
}
