//! Reads the members of a group from a journal, without starting Raft.

use std::{collections::BTreeMap, io};

use journal::{JournalContents, Payload};
use openraft::Membership;
use wire::codec;

use crate::{EntryPayload, MemberAddress, storage::read_snapshot};

/// Returns the address of each member in the newest membership of the log, by member number.
///
/// # Errors
/// Fails if the log cannot be decoded.
pub fn stored_members(journal: &JournalContents) -> io::Result<BTreeMap<u64, String>> {
    let addresses = |membership: &Membership<u64, MemberAddress>| {
        membership.nodes().map(|(number, address)| (*number, address.0.clone())).collect()
    };
    let stored = read_snapshot(journal)?;
    // Released versions purge the log up to a snapshot before that is installed.
    let snapshot = stored.pending.as_deref().unwrap_or(&stored);
    let first = snapshot.applied.map_or(0, |applied| applied.index + 1);
    for (_, payload) in journal.entries(first..u64::MAX).rev() {
        if let Payload::Control(bytes) = payload
            && let EntryPayload::Membership(membership) =
                codec::decode("entry of Raft", bytes, bytes.len()).map_err(io::Error::other)?
        {
            return Ok(addresses(&membership));
        }
    }
    Ok(addresses(snapshot.membership.membership()))
}
