//! Sets and deletes agreed values, reads them with their proofs, and follows their changes.

use std::{
    collections::BTreeMap,
    sync::PoisonError,
    time::{Duration, Instant},
};

use data_encoding::HEXLOWER;
use record::{
    agreed::{Proposal, check_text},
    ledger::{Entry, Record},
    setting::ClusterSetting,
};
use serde_json::{Value, json};
use transport::{Backoff, Stream};
use wire::{
    agreed::{AgreedChange, AgreedValue, ChangeScope},
    head::ProvenEntry,
    message::{Request, Response},
    refusal::{Refusal, RefusalCode},
};

use super::{Client, RESPONSE_TIMEOUT, accepted, next_response, unexpected};
use crate::exit::CommandError;

/// The backoff is reset after a connection has lasted this long.
const STABLE_CONNECTION: Duration = Duration::from_mins(1);

impl Client {
    /// Changes a setting of the cluster; an empty value restores the default.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn set(&self, setting: &ClusterSetting, value: &str) -> Result<(), CommandError> {
        self.request(Request::Propose { key: setting.key(), value: value.to_owned(), if_version: None })
            .await
            .map(drop)
    }

    /// Sets or deletes a value, and returns the agreed change.
    ///
    /// # Errors
    /// As [`Client::request`]. A key without a value cannot be deleted: see [`lacks_value`].
    pub async fn propose(&self, proposal: Proposal) -> Result<AgreedChange, CommandError> {
        let Proposal { key, value, if_version } = proposal;
        check_text(&key, value.as_deref().unwrap_or_default())
            .map_err(|error| CommandError::Input(error.to_string()))?;
        let request = match value {
            Some(value) => Request::Propose { key: key.clone(), value, if_version },
            None => Request::Delete { key: key.clone(), if_version },
        };
        let response = async { next_response(&mut self.open(request).await?).await };
        match response.await {
            Ok(Some(response)) => change_in(response),
            Ok(None) => {
                let reason =
                    "it sent no response: it has stopped leading, or is too old for the request".to_owned();
                Err(CommandError::ProposalUnanswered { key, reason })
            }
            Err(CommandError::Broken(reason)) => Err(CommandError::ProposalUnanswered { key, reason }),
            Err(error) => Err(error),
        }
    }

    /// Returns the value of a key and its verified inclusion proof.
    ///
    /// # Errors
    /// As [`Client::request`], or if the proof is invalid.
    pub async fn agreed(&self, key: String) -> Result<(AgreedValue, ProvenEntry), CommandError> {
        match self.request(Request::Agreed(key.clone())).await? {
            Response::Agreed { value, proof: Some(proof) } => {
                if value.key == key && self.is_proven(&value, &proof) {
                    return Ok((value, *proof));
                }
                let reason =
                    format!("the coordinator sent no valid inclusion proof for this value of `{key}`");
                Err(CommandError::Unproven(reason))
            }
            other => Err(unexpected(&other)),
        }
    }

    /// Returns whether `proof` shows the value at its stated position in this coordinator's ledger. A later entry
    /// may have replaced the value.
    fn is_proven(&self, value: &AgreedValue, proof: &ProvenEntry) -> bool {
        let agreed = Entry { at_ms: value.at_ms, record: Record::Agreed(value.clone().into()) };
        if agreed.to_bytes() != proof.entry || proof.path.position != value.position {
            return false;
        }
        if self.verified_head.read().unwrap_or_else(PoisonError::into_inner).as_deref() == Some(&proof.head) {
            return proof.head.head.tree.check_inclusion(&proof.entry, &proof.path).is_ok();
        }
        let is_valid = proof.is_valid(self.coordinator());
        if is_valid {
            *self.verified_head.write().unwrap_or_else(PoisonError::into_inner) = Some(Box::new(proof.head));
        }
        is_valid
    }

    /// Returns the current values under `prefix`, in the order of their last changes.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn list_agreed(&self, prefix: &str) -> Result<Vec<AgreedValue>, CommandError> {
        let mut changes = self.agreed_changes(prefix, ChangeScope::List).await?;
        // A key that changes during the listing arrives again.
        let mut values = BTreeMap::new();
        loop {
            let response = changes.0.reader.require_within(RESPONSE_TIMEOUT).await?;
            if matches!(response, Response::Done) {
                break;
            }
            match change_in(response)? {
                AgreedChange::Value(value) => values.insert(value.key.clone(), value),
                AgreedChange::Deletion(deletion) => values.remove(&deletion.key),
            };
        }
        let mut values: Vec<AgreedValue> = values.into_values().collect();
        values.sort_by_key(|value| value.position);
        Ok(values)
    }

    /// Opens a stream of changes under `prefix`.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn agreed_changes(
        &self,
        prefix: &str,
        scope: ChangeScope,
    ) -> Result<AgreedChanges, CommandError> {
        let prefix = prefix.to_owned();
        let mut stream = self.open(Request::Changes { prefix: prefix.clone(), scope }).await?;
        match next_response(&mut stream).await?.map(accepted).transpose()? {
            Some(Response::Subscribed) => Ok(AgreedChanges(stream)),
            Some(other) => Err(unexpected(&other)),
            // A coordinator that does not know the request has no deletions either.
            None => {
                let request = match scope {
                    ChangeScope::List => Request::ListAgreed(prefix),
                    ChangeScope::Watch { .. } => Request::FollowAgreed(prefix),
                    ChangeScope::History { from } => Request::AgreedHistory { prefix, from },
                };
                self.open(request).await.map(AgreedChanges)
            }
        }
    }

    /// Passes the current values under `prefix` to the callback, then every change, until the callback
    /// returns `false`. Reconnects if the connection breaks. A value that changes again before it was sent
    /// may be skipped.
    ///
    /// # Errors
    /// As [`Client::request`] and [`Client::reconnect`], or if the ledger was rolled back.
    pub async fn follow_agreed(
        self,
        prefix: &str,
        mut on_change: impl FnMut(AgreedChange) -> bool,
    ) -> Result<(), CommandError> {
        let mut client = self;
        let mut backoff = Backoff::new();
        let mut progress = WatchProgress::default();
        loop {
            let began = Instant::now();
            let broken = match client.follow_agreed_once(prefix, &mut progress, &mut on_change).await {
                Err(error) if error.is_broken() => error,
                ended => return ended,
            };
            // Keep backing off if connections break soon after they are made.
            if began.elapsed() > STABLE_CONNECTION {
                backoff.reset();
            }
            eprintln!("the connection to the coordinator broke; reconnecting");
            client = client.reconnect(&mut backoff, broken).await?;
        }
    }

    async fn follow_agreed_once(
        &self,
        prefix: &str,
        progress: &mut WatchProgress,
        on_change: &mut impl FnMut(AgreedChange) -> bool,
    ) -> Result<(), CommandError> {
        let mut seen = match progress.seen {
            Some(seen) => seen,
            None => self.entry_stamp(None).await?,
        };
        let scope = ChangeScope::Watch { deletions_from: Some(seen.position + 1) };
        let mut changes = self.agreed_changes(prefix, scope).await?;
        // A majority has just confirmed this leader, so its ledger is not merely behind.
        if progress.seen.replace(seen).is_some() && !self.has_entry(seen).await? {
            return Err(CommandError::refused(format!(
                "the ledger lacks the entry at position {} that this client has seen: the coordinator was restored \
                 from an older backup; discard the values that were printed, and begin again",
                seen.position
            )));
        }
        loop {
            let change = changes.next().await?;
            // A new connection starts with the current values, so skip the ones already delivered.
            if change.position() < progress.next_position {
                continue;
            }
            progress.next_position = change.position() + 1;
            if change.position() > seen.position {
                seen = EntryStamp { position: change.position(), at_ms: change.at_ms() };
                progress.seen = Some(seen);
            }
            if !on_change(change) {
                return Ok(());
            }
        }
    }

    /// Identifies the entry at `position`, or the last one.
    async fn entry_stamp(&self, position: Option<u64>) -> Result<EntryStamp, CommandError> {
        let (entry, proven) = self.ledger_entry(position).await?;
        Ok(EntryStamp { position: proven.path.position, at_ms: entry.at_ms })
    }

    /// Returns whether the ledger still has an entry. One that is in a missing archive counts as there.
    async fn has_entry(&self, seen: EntryStamp) -> Result<bool, CommandError> {
        match self.entry_stamp(Some(seen.position)).await {
            Err(CommandError::Refused(_)) => Ok(self.entry_stamp(None).await?.position > seen.position),
            found => Ok(found? == seen),
        }
    }
}

/// Tells an entry from another one at the same position of a restored ledger.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
struct EntryStamp {
    position: u64,
    at_ms: u64,
}

/// What a watcher remembers across connections.
#[derive(Debug, Default)]
struct WatchProgress {
    /// The changes before this position were delivered.
    next_position: u64,
    /// The last entry when the watch began, or a later change. `None` before the first connection.
    seen: Option<EntryStamp>,
}

/// A stream of changes to agreed values, in ledger order.
pub struct AgreedChanges(Stream);

impl AgreedChanges {
    /// Waits for the next change.
    ///
    /// # Errors
    /// If the connection breaks or the coordinator refuses the request.
    pub async fn next(&mut self) -> Result<AgreedChange, CommandError> {
        change_in(self.0.reader.require().await?)
    }
}

fn change_in(response: Response) -> Result<AgreedChange, CommandError> {
    match accepted(response)? {
        Response::Agreed { value, .. } => Ok(AgreedChange::Value(value)),
        Response::Deleted(deletion) => Ok(AgreedChange::Deletion(deletion)),
        other => Err(unexpected(&other)),
    }
}

/// Returns whether a read or a deletion was refused because the key has no value.
#[must_use]
pub fn lacks_value(error: &CommandError) -> bool {
    matches!(error, CommandError::Refused(Refusal { code: RefusalCode::NoValue, .. }))
}

/// Returns a change as JSON. A deletion has `"deleted": true`, and no `value`.
#[must_use]
pub fn change_json(change: &AgreedChange) -> Value {
    match change {
        AgreedChange::Value(value) => json!(value),
        AgreedChange::Deletion(deletion) => {
            let mut object = json!(deletion);
            object["deleted"] = true.into();
            object
        }
    }
}

/// Returns a value with its inclusion proof as JSON.
#[must_use]
pub fn proven_json(value: &AgreedValue, proof: &ProvenEntry) -> Value {
    let mut object = json!(value);
    object["proof"] = json!({ "head": proof.head, "siblings": proof.path.siblings, "entry": HEXLOWER.encode(&proof.entry) });
    object
}
