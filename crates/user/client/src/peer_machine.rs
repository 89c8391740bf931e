//! Reaches the cluster from a peer's machine, whatever the peer's role.
//!
//! On a member, a command acts as the owner, with the cluster's key. A spare does not hold that key, so there a command acts
//! as a client, with the peer's own key and pass. Nothing here writes to the state directory.

use std::path::Path;

use cli::peer_state::PeerState;
use transport::{
    WaysIn,
    address_list::{addresses, without_tcp},
    identity,
};
use wire::identity::NodeId;

use crate::{Target, exit::CommandError};

/// Returns the state of the peer that has run with `state_dir`, if any.
pub(crate) fn peer_state(state_dir: &Path) -> Result<Option<PeerState>, CommandError> {
    // A user who may not look into the directory, as after `su`, can still use a token or an embedded cluster.
    if !PeerState::dir(state_dir).exists() {
        return Ok(None);
    }
    PeerState::read(state_dir).map_err(CommandError::coordinator)
}

pub(crate) fn is_spare(state: &PeerState, state_dir: &Path) -> bool {
    state.has_partial_copy || !state_dir.join(identity::KEY_FILE).exists()
}

/// Returns the ways into `cluster` that the peer in `state_dir` has stored.
fn ways_in(cluster: NodeId, state_dir: &Path) -> WaysIn {
    WaysIn::new(cluster, None, PeerState::read_roster(state_dir))
}

/// Returns the addresses of the members, or all that the peer knows if it has no roster.
fn member_list(state: &PeerState, ways_in: &WaysIn) -> String {
    let members = ways_in.members("").join(",");
    if members.is_empty() { state.addresses.clone() } else { members }
}

/// Returns the target of a command on the machine of the peer with `state`. Without an `address`, it names the members.
pub(crate) fn target(
    state: PeerState,
    state_dir: &Path,
    address: Option<String>,
) -> Result<Target, CommandError> {
    let ways_in = ways_in(state.cluster, state_dir);
    let address = address.unwrap_or_else(|| member_list(&state, &ways_in));
    // The peer may delete the key at any moment, so it is read once, and never created.
    if !state.has_partial_copy
        && let Some(key) = identity::load(state_dir)?
    {
        let owner = Target::of_owner(address, &key, None).with_keys_in(state_dir);
        return Ok(if owner.coordinator == state.cluster { Target { ways_in, ..owner } } else { owner });
    }
    let (Some(key), Some(pass)) = (identity::load(&PeerState::dir(state_dir))?, state.pass) else {
        return Err(CommandError::Input(format!(
            "the peer with the state directory {} has not been admitted yet; start it with `coordinator peer`, and look at its \
             log",
            state_dir.display()
        )));
    };
    let credential = Some(pass);
    Ok(Target {
        address,
        coordinator: state.cluster,
        key,
        credential,
        known: None,
        certificates: None,
        ways_in,
        keys_dir: Some(state_dir.to_owned()),
    })
}

/// Fails if `state_dir` is a spare's. Call this before a command uses the cluster's key or the ledger's files.
///
/// # Errors
/// [`CommandError::Input`], which names the machines on which the command works.
pub fn refuse_on_spare(state_dir: &Path) -> Result<(), CommandError> {
    let Some(state) = peer_state(state_dir)?.filter(|state| is_spare(state, state_dir)) else {
        return Ok(());
    };
    let members = without_tcp(&member_list(&state, &ways_in(state.cluster, state_dir)));
    Err(CommandError::Input(format!(
        "this peer is a spare, which holds neither the cluster's key nor its ledger; run the command on a voter or a reserve, \
         last known at {}",
        addresses(&members).collect::<Vec<_>>().join(", ")
    )))
}
