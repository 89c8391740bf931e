//! Stores the *base* of a ledger whose beginning has expired: the state that follows from the entries before it.
//!
//! A base is no cache, unlike a snapshot. Nothing can rebuild it, so every later version must read it, and damage to it
//! stops the start.

use record::{
    ledger::{Enrolment, Entry, Record},
    state::{RuleViolation, State},
};
use redb::WriteTransaction;
use serde::{Deserialize, Serialize};
use serde_bytes::ByteBuf;
use wire::{
    codec,
    digest::{Digest, Domain},
    identity::{NodeId, SecretKey, Signature},
    merkle::TreeRoot,
};

use super::{BASE, LAYOUT_KEY, LAYOUT_WITH_BASE, META, blocks, keys::LedgerKeys, snapshot::Snapshot};
use crate::error::LedgerError;

const BASE_VERSION: u32 = 1;
/// The base is stored in parts, like a block with this number.
const BASE_BLOCK: u64 = 0;

#[derive(Default, Serialize, Deserialize)]
pub(crate) struct LedgerBase {
    pub(crate) state: State,
    /// The enrolments that a later one with another operator or other engines has replaced. Ballots may name them.
    former_enrolments: Vec<Enrolment>,
}

#[derive(Serialize, Deserialize)]
struct SignedBase {
    version: u32,
    signer: NodeId,
    signature: Signature,
    /// The tree of the entries before the base, and the [`LedgerBase`].
    content: ByteBuf,
}

impl LedgerBase {
    /// Reads and checks the base. It is empty if nothing has expired.
    pub(crate) fn read(snapshot: &Snapshot, keys: &LedgerKeys) -> Result<Self, LedgerError> {
        let Some(expired) = snapshot.expired() else { return Ok(Self::default()) };
        let damaged = |what: &str| LedgerError::damaged(snapshot.path(), format!("its base {what}"));
        let plain = blocks::unseal(BASE_BLOCK, &snapshot.stored_base(BASE_BLOCK)?);
        let plain = plain.ok_or_else(|| damaged("does not match its checksum"))?;
        let SignedBase { version, signer, signature, content } =
            codec::decode("base", &plain, plain.len()).map_err(|_| damaged("cannot be read"))?;
        if version != BASE_VERSION {
            return Err(LedgerError::Version {
                path: snapshot.path().to_owned(),
                found: version,
                known: BASE_VERSION,
            });
        }
        if !keys.contains(signer) || !signer.has_signed(&Digest::of(Domain::LedgerBase, &content), &signature)
        {
            return Err(damaged("is not signed by its cluster"));
        }
        let (tree, mut base): (TreeRoot, Self) =
            codec::decode("base", &content, content.len()).map_err(|_| damaged("cannot be read"))?;
        if base.state.size() != expired.base || tree != snapshot.root(expired.base)? {
            return Err(damaged("does not match its tree"));
        }
        base.state.set_founder(keys.founder);
        Ok(base)
    }

    /// Moves the base past the next entry.
    pub(crate) fn advance(&mut self, entry: &Entry) -> Result<(), LedgerError> {
        if let Record::Enrolled(next) = &entry.record
            && let Some(last) = self.state.members().workers.get(&next.worker)
            && !self.former_enrolments.iter().chain([next]).any(|other| is_same_domain(last, other))
        {
            self.former_enrolments.push(last.clone());
        }
        let position = self.state.size();
        match self.state.apply(entry).into_iter().find(RuleViolation::is_fatal) {
            Some(rule) => Err(LedgerError::inconsistent(position, &rule)),
            None => Ok(()),
        }
    }

    pub(crate) fn enrolments(&self) -> impl Iterator<Item = &Enrolment> {
        self.former_enrolments.iter().chain(self.state.members().workers.values())
    }

    /// Returns the bytes for [`write()`], after checking that they yield this base again.
    pub(crate) fn sign(&self, snapshot: &Snapshot, key: &SecretKey) -> Result<Vec<u8>, LedgerError> {
        let content = codec::encode(&(snapshot.root(self.state.size())?, self));
        codec::decode_canonical::<(TreeRoot, Self)>("base", &content, content.len()).map_err(|error| {
            LedgerError::Stuck(format!("the state cannot be stored, which is a bug: {error}"))
        })?;
        let signature = key.sign(&Digest::of(Domain::LedgerBase, &content));
        let signed =
            SignedBase { version: BASE_VERSION, signer: key.node_id(), signature, content: content.into() };
        Ok(blocks::seal(BASE_BLOCK, &codec::encode(&signed)))
    }
}

fn is_same_domain(one: &Enrolment, other: &Enrolment) -> bool {
    one.worker == other.worker && one.operator == other.operator && one.engines == other.engines
}

pub(crate) fn write(transaction: &WriteTransaction, signed: &[u8]) -> Result<(), redb::Error> {
    transaction.open_table(META)?.insert(LAYOUT_KEY, LAYOUT_WITH_BASE)?;
    let mut table = transaction.open_table(BASE)?;
    blocks::remove(&mut table, BASE_BLOCK)?;
    Ok(blocks::write_parts(&mut table, BASE_BLOCK, signed)?)
}
