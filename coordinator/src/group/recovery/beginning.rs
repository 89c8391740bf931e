//! Begins a generation in the state directory of a stopped member, or of a group's backup.

use std::{
    collections::{BTreeMap, BTreeSet},
    io,
    path::Path,
};

use cli::peer_state::PeerState;
use ledger::{Durability, stopped_journal, unix_now_ms};
use transport::{
    address_list::{addresses, names_several, udp_of},
    identity,
    known_roster::KnownRoster,
};
use wire::{
    generation::{Generation, KeyHolder},
    identity::SecretKey,
    limits::LINEAGE_MAX,
};

use super::{rule::number_of, stored::StoredGenerations};
use crate::{
    group::{membership::Membership, roster_file, standalone::apply_whole_log},
    server::{ServeError, local_ledger::StateLocation, state},
};

/// A state directory that can begin a generation. The caller holds its lock.
pub(crate) struct Survivor<'s> {
    location: StateLocation<'s>,
    /// `None` for a backup.
    membership: Option<Membership>,
    member_key: Option<SecretKey>,
    members: Vec<KeyHolder>,
    /// The addresses of the other members.
    pub(crate) others: BTreeSet<String>,
    /// The addresses of all peers, any of which may have become a member.
    peers: BTreeSet<String>,
    stored: StoredGenerations,
}

impl<'s> Survivor<'s> {
    /// Returns `None` for a standalone coordinator, which needs no recovery.
    pub(crate) fn read(state_dir: &'s Path, key: &'s SecretKey) -> Result<Option<Self>, ServeError> {
        let failed = || ServeError::state(state_dir);
        let membership = Membership::read(state_dir).map_err(failed())?;
        let listed = state::read_address(state_dir).unwrap_or_default();
        if membership.is_none() && !names_several(&listed) {
            return Ok(None);
        }
        let roster = KnownRoster::new(key.node_id());
        roster_file::load(state_dir, &roster);
        // Without a roster, only the members are told of the recovery.
        let _ = PeerState::read_roster(state_dir).map(|stored| roster.offer(stored));
        let entries = roster.newest().map_or_default(|newest| newest.roster.entries.clone());
        let mut others: BTreeSet<String> =
            addresses(&listed).map(|address| udp_of(address).to_owned()).collect();
        let mut members = BTreeMap::new();
        if let Some(own) = &membership {
            members = group::stored_members(&stopped_journal(state_dir)?).map_err(failed())?;
            others.extend(members.values().cloned());
            others.remove(members.entry(own.member).or_insert_with(|| own.address.clone()));
        }
        Ok(Some(Self {
            location: StateLocation { key, state_dir, durability: Durability::Synced },
            member_key: membership.as_ref().and_then(|own| own.key(state_dir)),
            membership,
            members: with_peers(members, &roster),
            others,
            peers: entries.iter().map(|entry| udp_of(&entry.address).to_owned()).collect(),
            stored: StoredGenerations::read(state_dir).map_err(failed())?,
        }))
    }

    /// Returns whether the other members will accept this directory's signature.
    pub(crate) fn has_member_key(&self) -> bool {
        self.member_key.is_some()
    }

    /// Applies the whole log, signs the generation, and leaves the group. Returns the number of the generation. An
    /// interrupted call must be repeated.
    pub(crate) async fn begin_generation(self) -> Result<u64, ServeError> {
        let Self { location, membership, member_key, members, others, peers, mut stored } = self;
        let state_dir = location.state_dir;
        let failed = || ServeError::state(state_dir);
        let base = apply_whole_log(location, membership.as_ref()).await?;
        let key = member_key
            .map_or_else(identity::generate, Ok)
            .map_err(|error| ServeError::Random(error.to_string()))?;
        let founder = key.node_id();
        if stored.lineage.last().is_none_or(|last| last.generation.founder != founder) {
            let number = number_of(&stored.lineage).saturating_add(1);
            for member in &members {
                stored.add_key_holder(member);
            }
            stored
                .lineage
                .push(Generation { number, founder, began_ms: unix_now_ms(), base, members }.sign(&key));
            stored.lineage.drain(..stored.lineage.len().saturating_sub(LINEAGE_MAX));
            stored.former_addresses = others.union(&peers).cloned().collect();
        }
        // Entries that this member has kept are part of the cluster's ledger again.
        let own_notice = stored.superseded.take().and_then(|superseded| superseded.notice);
        stored.notices.retain(|notice| Some(notice.id) != own_notice);
        let finish = || -> io::Result<()> {
            stored.write(state_dir)?;
            state::write_address(state_dir, membership.as_ref().map_or("", |own| &own.address))?;
            Membership::delete(state_dir)
        };
        finish().map_err(failed())?;
        Ok(number_of(&stored.lineage))
    }
}

/// Returns the address that a standalone survivor had as a member.
pub(crate) fn address_before_recovery(state_dir: &Path) -> Option<String> {
    let is_standalone = Membership::read(state_dir).ok()?.is_none();
    let newest = StoredGenerations::read(state_dir).ok()?.lineage.pop().filter(|_| is_standalone)?;
    let Generation { founder, members, .. } = newest.generation;
    Some(members.into_iter().find(|member| member.member == founder.number())?.address)
}

/// Adds to each member's number and address the peer that the roster names.
pub(super) fn with_peers(members: BTreeMap<u64, String>, roster: &KnownRoster) -> Vec<KeyHolder> {
    let newest = roster.newest();
    let peer_of =
        |member| newest.as_ref()?.roster.entries.iter().find(|entry| entry.member == Some(member))?.key;
    members
        .into_iter()
        .map(|(member, address)| KeyHolder { member, address, peer: peer_of(member) })
        .collect()
}
