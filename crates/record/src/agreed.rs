//! Validates proposals for agreed values and stores the current value of each key.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use wire::{
    agreed::AgreedValue,
    identity::NodeId,
    limits::{AGREED_BYTES_MAX, AGREED_KEY_BYTES_MAX, AGREED_VALUE_BYTES_MAX},
};

/// The prefix of the keys that hold cluster settings. There are few of them, and the total size limit never
/// rejects them.
pub const SETTINGS_PREFIX: &str = "cluster/";

/// The memory charged for each value in addition to its key and text.
const OVERHEAD_BYTES: usize = 256;
/// The approximate size of one page of values.
const PAGE_BYTES: usize = 64 * 1024;

/// The ledger record of an agreed value.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agreed {
    pub key: String,
    pub value: String,
    /// 1 for the key's first value, incremented with each later one.
    pub version: u64,
    /// The node that proposed the value.
    pub by: NodeId,
}

/// Why a proposal is rejected.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub enum ProposalError {
    #[error("a key has from 1 to {AGREED_KEY_BYTES_MAX} bytes, and no space or control character")]
    Key,
    #[error(
        "a value has at most {AGREED_VALUE_BYTES_MAX} bytes, and no control character but line ends and tabs"
    )]
    Value,
    /// The key's current version is not the expected one.
    #[error("`{key}` has {}, and not version {expected}; read its current value and propose again", describe_version(*.version))]
    Version { key: String, version: u64, expected: u64 },
    #[error(
        "the agreed values would exceed their total limit of {AGREED_BYTES_MAX} bytes, which includes \
         {OVERHEAD_BYTES} bytes of overhead per value; propose shorter ones"
    )]
    Full,
}

fn describe_version(version: u64) -> String {
    if version == 0 { "no value".to_owned() } else { format!("version {version}") }
}

/// The current value of each key.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AgreedValues {
    values: BTreeMap<String, AgreedValue>,
    /// The total size, including `OVERHEAD_BYTES` per value.
    bytes: usize,
}

impl AgreedValues {
    /// Validates a proposal and returns the record to append. If `if_version` is set, the key must have that
    /// version, where 0 means no value.
    ///
    /// # Errors
    /// [`ProposalError`] if the key, the value or the version is invalid, or the store is full.
    pub fn propose(
        &self,
        (key, value): (String, String),
        if_version: Option<u64>,
        by: NodeId,
    ) -> Result<Agreed, ProposalError> {
        let version = self.version(&key);
        if let Some(expected) = if_version.filter(|expected| *expected != version) {
            return Err(ProposalError::Version { key, version, expected });
        }
        let agreed = Agreed { key, value, version: version + 1, by };
        self.check(&agreed)?;
        Ok(agreed)
    }

    /// Applies the record at this position of the ledger.
    ///
    /// # Errors
    /// [`ProposalError`] if the record is invalid. The store is then unchanged.
    pub fn apply(&mut self, agreed: &Agreed, position: u64, at_ms: u64) -> Result<(), ProposalError> {
        self.bytes = self.check(agreed)?;
        let Agreed { key, value, version, by } = agreed.clone();
        self.values.insert(key.clone(), AgreedValue { key, value, version, by, at_ms, position });
        Ok(())
    }

    pub fn get(&self, key: &str) -> Option<&AgreedValue> {
        self.values.get(key)
    }

    /// Returns one page of the values whose keys start with `prefix` and that were recorded at `position` or
    /// later, in ledger order. An empty page marks the end.
    pub fn page(&self, prefix: &str, position: u64) -> Vec<AgreedValue> {
        let values = self.values.range(prefix.to_owned()..).map(|(_, value)| value);
        let matching = values.take_while(|value| value.key.starts_with(prefix));
        let mut found: Vec<&AgreedValue> = matching.filter(|value| value.position >= position).collect();
        found.sort_by_key(|value| value.position);
        let mut remaining_bytes = PAGE_BYTES;
        let fits = |value: &&AgreedValue| {
            let fitted = remaining_bytes > 0;
            remaining_bytes = remaining_bytes.saturating_sub(size_of(&value.key, &value.value));
            fitted
        };
        found.into_iter().take_while(fits).cloned().collect()
    }

    /// Returns the keys of the settings that have a non-empty value.
    pub fn settings(&self) -> impl Iterator<Item = &str> {
        let settings = self
            .values
            .range(SETTINGS_PREFIX.to_owned()..)
            .take_while(|(key, _)| key.starts_with(SETTINGS_PREFIX));
        settings.filter(|(_, agreed)| !agreed.value.is_empty()).map(|(key, _)| key.as_str())
    }

    fn version(&self, key: &str) -> u64 {
        self.get(key).map_or(0, |value| value.version)
    }

    /// Checks that the record is a valid next value for its key, and returns the total size after applying
    /// it.
    fn check(&self, Agreed { key, value, version, .. }: &Agreed) -> Result<usize, ProposalError> {
        check_text(key, value)?;
        let current = self.version(key);
        if *version != current + 1 {
            return Err(ProposalError::Version {
                key: key.clone(),
                version: current,
                expected: version.saturating_sub(1),
            });
        }
        let before = self.get(key).map_or(0, |value| size_of(&value.key, &value.value));
        let bytes = self.bytes - before + size_of(key, value);
        let fits = bytes <= AGREED_BYTES_MAX || key.starts_with(SETTINGS_PREFIX);
        if fits { Ok(bytes) } else { Err(ProposalError::Full) }
    }
}

fn size_of(key: &str, value: &str) -> usize {
    key.len() + value.len() + OVERHEAD_BYTES
}

/// Checks the length and the characters of a key and its value.
///
/// # Errors
/// [`ProposalError::Key`] and [`ProposalError::Value`].
pub fn check_text(key: &str, value: &str) -> Result<(), ProposalError> {
    let is_forbidden = |character: char| character.is_control() || character.is_whitespace();
    if key.is_empty() || key.len() > AGREED_KEY_BYTES_MAX || key.contains(is_forbidden) {
        return Err(ProposalError::Key);
    }
    let is_control = |character: char| character.is_control() && !"\n\t".contains(character);
    // Reject a lone carriage return, which would overwrite the preceding text on a terminal.
    if value.len() > AGREED_VALUE_BYTES_MAX || value.replace("\r\n", "\n").contains(is_control) {
        return Err(ProposalError::Value);
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    const BY: NodeId = NodeId([1; 32]);

    fn propose(
        values: &mut AgreedValues,
        key: &str,
        value: &str,
        if_version: Option<u64>,
    ) -> Result<u64, ProposalError> {
        let agreed = values.propose((key.to_owned(), value.to_owned()), if_version, BY)?;
        let position = values.values.values().map(|value| value.position + 1).max().unwrap_or(1);
        values.apply(&agreed, position, 7)?;
        Ok(agreed.version)
    }

    #[test]
    fn versions_increment_and_a_stale_version_is_rejected() {
        let mut values = AgreedValues::default();
        assert_eq!(propose(&mut values, "a", "x", Some(0)), Ok(1));
        assert_eq!(propose(&mut values, "a", "y", Some(1)), Ok(2));
        assert_eq!(propose(&mut values, "b", "", None), Ok(1));
        let late = propose(&mut values, "a", "z", Some(1)).expect_err("the version is stale");
        assert!(late.to_string().contains("`a` has version 2, and not version 1"), "{late}");
        let absent = propose(&mut values, "c", "z", Some(1)).expect_err("the key has no value");
        assert!(absent.to_string().contains("`c` has no value"), "{absent}");
        assert_eq!(values.get("a").map(|value| (value.value.as_str(), value.version)), Some(("y", 2)));
        let again = Agreed { key: "a".to_owned(), value: "z".to_owned(), version: 2, by: BY };
        assert!(matches!(values.apply(&again, 9, 7), Err(ProposalError::Version { .. })));
    }

    #[test]
    fn keys_are_listed_by_prefix_in_the_order_of_their_last_change() {
        let mut values = AgreedValues::default();
        for key in ["ab/1", "a", "ab/2", "b", "ab/1"] {
            propose(&mut values, key, "x", None).expect("within the limit");
        }
        let found = |prefix: &str, position| -> Vec<String> {
            values.page(prefix, position).into_iter().map(|value| value.key).collect()
        };
        assert_eq!(found("ab/", 0), ["ab/2", "ab/1"]);
        assert_eq!(found("", 0), ["a", "ab/2", "b", "ab/1"]);
        assert_eq!(found("ab/", 4), ["ab/1"]);
        assert!(found("c", 0).is_empty());
    }

    #[test]
    fn invalid_or_oversized_values_are_rejected_without_effect() {
        let mut values = AgreedValues::default();
        let long = "x".repeat(AGREED_VALUE_BYTES_MAX);
        for key in ["", "a b", "a\nb", "\u{1b}[2J", &long] {
            assert_eq!(propose(&mut values, key, "x", None), Err(ProposalError::Key), "{key:?}");
        }
        assert_eq!(propose(&mut values, "a", &format!("{long}x"), None), Err(ProposalError::Value));
        for value in ["\u{1b}[2J", "new\rold"] {
            assert_eq!(propose(&mut values, "a", value, None), Err(ProposalError::Value), "{value:?}");
        }
        assert_eq!(propose(&mut values, "a", "three\nlines\tof\r\ntext", None), Ok(1));
        let mut number = 0;
        let full = loop {
            number += 1;
            match propose(&mut values, &number.to_string(), &long, None) {
                Ok(_) => {}
                Err(error) => break error,
            }
        };
        assert_eq!(full, ProposalError::Full);
        assert!((1000..=AGREED_BYTES_MAX / AGREED_VALUE_BYTES_MAX).contains(&number), "{number}");
        assert_eq!(propose(&mut values, "cluster/keep", &long, None), Ok(1), "settings always fit");
        for shorter in ["1", "2"] {
            assert_eq!(propose(&mut values, shorter, "short", None), Ok(2), "a shorter value fits");
        }
        assert_eq!(propose(&mut values, &number.to_string(), &long, None), Ok(1));
        let mut pages = vec![values.page("", 0)];
        while let Some(last) = pages.last().and_then(|page| page.last()) {
            pages.push(values.page("", last.position + 1));
        }
        assert!(pages.len() > 200 && pages.iter().all(|page| page.len() < 10), "pages are small");
        assert_eq!(pages.iter().map(Vec::len).sum::<usize>(), values.values.len());
    }
}
