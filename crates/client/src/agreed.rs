//! Proposes agreed values, reads them with their proofs, and follows their changes.

use std::{
    collections::BTreeMap,
    time::{Duration, Instant},
};

use record::{
    agreed::{Agreed, check_text},
    ledger::{Entry, Record},
    setting::ClusterSetting,
};
use transport::Backoff;
use wire::{
    agreed::AgreedValue,
    head::ProvenEntry,
    identity::NodeId,
    message::{Request, Response},
};

use super::{Client, accepted, unexpected};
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

    /// Proposes a value and returns the agreed result. With `if_version`, the key must currently have that
    /// version, where 0 means that it has no value.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn propose(
        &self,
        (key, value): (String, String),
        if_version: Option<u64>,
    ) -> Result<AgreedValue, CommandError> {
        check_text(&key, &value).map_err(|error| CommandError::Input(error.to_string()))?;
        match self.request(Request::Propose { key, value, if_version }).await? {
            Response::Agreed { value, .. } => Ok(value),
            other => Err(unexpected(&other)),
        }
    }

    /// Returns the value of a key and its verified inclusion proof.
    ///
    /// # Errors
    /// As [`Client::request`], or if the proof is invalid.
    pub async fn agreed(&self, key: String) -> Result<(AgreedValue, ProvenEntry), CommandError> {
        match self.request(Request::Agreed(key.clone())).await? {
            Response::Agreed { value, proof: Some(proof) } => {
                if value.key == key && is_proven(&value, &proof, self.coordinator()) {
                    return Ok((value, *proof));
                }
                let reason =
                    format!("the coordinator sent no valid inclusion proof for this value of `{key}`");
                Err(CommandError::Unproven(reason))
            }
            other => Err(unexpected(&other)),
        }
    }

    /// Passes the current values under `prefix` to the callback, then every change, until the callback
    /// returns `false`. Reconnects if the connection breaks. If a key changes again before its last change
    /// was sent, only the newest value is delivered.
    ///
    /// # Errors
    /// As [`Client::request`] and [`Client::reconnect`].
    pub async fn follow_agreed(
        self,
        prefix: &str,
        mut on_value: impl FnMut(AgreedValue) -> bool,
    ) -> Result<(), CommandError> {
        let (mut client, mut backoff, mut delivered) = (self, Backoff::new(), BTreeMap::new());
        loop {
            let began = Instant::now();
            let broken = match client.follow_agreed_once(prefix, &mut delivered, &mut on_value).await {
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
        delivered: &mut BTreeMap<String, AgreedValue>,
        on_value: &mut impl FnMut(AgreedValue) -> bool,
    ) -> Result<(), CommandError> {
        let mut stream = self.open(Request::FollowAgreed(prefix.to_owned())).await?;
        loop {
            match accepted(stream.reader.require().await?)? {
                Response::Agreed { value, .. } => {
                    // A new connection starts with the current values, so skip the ones already delivered.
                    let is_known =
                        delivered.insert(value.key.clone(), value.clone()).as_ref() == Some(&value);
                    if !is_known && !on_value(value) {
                        return Ok(());
                    }
                }
                other => return Err(unexpected(&other)),
            }
        }
    }
}

/// Returns whether `proof` shows the value at its stated position in this coordinator's ledger. A later entry
/// may have replaced the value.
fn is_proven(value: &AgreedValue, proof: &ProvenEntry, coordinator: NodeId) -> bool {
    let AgreedValue { key, value, version, by, at_ms, position } = value.clone();
    let agreed = Entry { at_ms, record: Record::Agreed(Agreed { key, value, version, by }) };
    agreed.to_bytes() == proof.entry && proof.path.position == position && proof.is_valid(coordinator)
}
