//! Validates proposals for agreed values and stores the current value of each key.
//!
//! A version never returns, so a compare-and-set cannot mistake a new value for one that was deleted. A deleted key
//! leaves nothing behind, so a key without a value begins above the highest version that any deleted key had.

use std::{
    collections::{BTreeMap, VecDeque},
    ops::RangeInclusive,
};

use serde::{Deserialize, Serialize};
use wire::{
    agreed::{AgreedChange, AgreedValue, Deletion},
    identity::NodeId,
    limits::{AGREED_BYTES_MAX, AGREED_KEY_BYTES_MAX, AGREED_VALUE_BYTES_MAX, DELETIONS_HELD_MAX},
};

/// The prefix of the keys that hold cluster settings. There are few of them, and the total size limit never
/// rejects them.
pub const SETTINGS_PREFIX: &str = "cluster/";

/// The memory charged for each value in addition to its key and text.
const OVERHEAD_BYTES: usize = 256;
/// The approximate size of one page of values.
const PAGE_BYTES: usize = 64 * 1024;

/// A request to change a key.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Proposal {
    pub key: String,
    /// `None` deletes the key.
    pub value: Option<String>,
    /// If set, the key must have this version, where 0 means no value.
    pub if_version: Option<u64>,
}

/// The ledger record of a change to a key.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Agreed {
    pub key: String,
    /// `None` deletes the key. A value is encoded as a plain string, and a deletion as nil.
    pub value: Option<String>,
    /// The version of the new value, or of the deleted one.
    pub version: u64,
    /// The node that proposed the change.
    pub by: NodeId,
}

impl Agreed {
    /// Returns the change that this record makes as the entry at `position`.
    #[must_use]
    pub fn into_change(self, position: u64, at_ms: u64) -> AgreedChange {
        let Self { key, value, version, by } = self;
        match value {
            Some(value) => AgreedChange::Value(AgreedValue { key, value, version, by, at_ms, position }),
            None => AgreedChange::Deletion(Deletion { key, version, by, at_ms, position }),
        }
    }
}

impl From<AgreedValue> for Agreed {
    fn from(AgreedValue { key, value, version, by, .. }: AgreedValue) -> Self {
        Self { key, value: Some(value), version, by }
    }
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
    /// A key without a value cannot be read or deleted. Clients up to version 0.3 recognise this sentence.
    #[error("nothing was agreed on for `{key}`")]
    NoValue { key: String },
    /// The key's current version is not the expected one.
    #[error("`{key}` has {}, and not version {expected}; read its current value and propose again", describe_version(*.version))]
    Version { key: String, version: u64, expected: u64 },
    #[error(
        "the agreed values would exceed their total limit of {AGREED_BYTES_MAX} bytes, which includes \
         {OVERHEAD_BYTES} bytes of overhead per value; delete keys, or propose shorter values"
    )]
    Full,
    #[error(
        "`{key}` is under the sharded prefix `{prefix}`, so only the owner of its shard may change it; join the prefix, \
         or free it with `coordinator shards {prefix} --free`"
    )]
    Sharded { key: String, prefix: String },
    /// A ledger entry breaks the sequence of its key's versions.
    #[error("the entry for `{key}` has version {version}, and not version {due}")]
    Recorded { key: String, version: u64, due: u64 },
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
    /// A snapshot omits this field until the first deletion.
    #[serde(default, skip_serializing_if = "DeletedKeys::is_empty")]
    deleted: DeletedKeys,
}

/// All that remains of deleted keys. Its size is bounded.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
struct DeletedKeys {
    /// The highest version that a deleted key had.
    version_max: u64,
    /// Every deletion at `recent_from` or later, the oldest first.
    recent: VecDeque<Deletion>,
    recent_from: u64,
}

impl DeletedKeys {
    fn is_empty(&self) -> bool {
        self.recent.is_empty()
    }

    fn push(&mut self, deletion: Deletion) {
        self.version_max = self.version_max.max(deletion.version);
        self.recent.push_back(deletion);
        if self.recent.len() > DELETIONS_HELD_MAX
            && let Some(oldest) = self.recent.pop_front()
        {
            self.recent_from = oldest.position + 1;
        }
    }
}

/// Selects the current values and recent deletions under a prefix.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangeCursor {
    pub prefix: String,
    /// The position of the first change.
    pub position: u64,
    /// Deletions before this position are omitted. `None` omits all.
    pub deletions_from: Option<u64>,
}

/// The next few changes that a [`ChangeCursor`] selects.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ChangePage {
    /// In ledger order. An empty page marks the end.
    pub changes: Vec<AgreedChange>,
    /// Only the ledger has the deletions before this position.
    pub deletions_held_from: u64,
    /// The size of the ledger when the page was read.
    pub ledger_size: u64,
}

impl AgreedValues {
    /// Validates a proposal and returns the record to append.
    ///
    /// # Errors
    /// [`ProposalError`] if the key, the value or the version is invalid, or the store is full.
    pub fn propose(&self, proposal: Proposal, by: NodeId) -> Result<Agreed, ProposalError> {
        let Proposal { key, value, if_version } = proposal;
        let current = self.get(&key);
        let recorded_version = self.totals().version_of_record(&key, current, value.is_some())?;
        let version = current.map_or(0, |current| current.version);
        if let Some(expected) = if_version.filter(|expected| *expected != version) {
            return Err(ProposalError::Version { key, version, expected });
        }
        let agreed = Agreed { key, value, version: recorded_version, by };
        self.totals().check(&agreed, current)?;
        Ok(agreed)
    }

    /// Applies the record at this position of the ledger. Returns whether its key had a value.
    ///
    /// # Errors
    /// [`ProposalError`] if the record is invalid. The store is then unchanged.
    pub fn apply(&mut self, agreed: &Agreed, position: u64, at_ms: u64) -> Result<bool, ProposalError> {
        let totals = self.totals();
        let current = self.values.get_mut(&agreed.key);
        self.bytes = totals.check(agreed, current.as_deref())?;
        let had_value = current.is_some();
        if let (Some(current), Some(value)) = (current, &agreed.value) {
            let Agreed { version, by, .. } = *agreed;
            let key = std::mem::take(&mut current.key);
            *current = AgreedValue { key, value: value.clone(), version, by, at_ms, position };
            return Ok(true);
        }
        match agreed.clone().into_change(position, at_ms) {
            AgreedChange::Value(value) => drop(self.values.insert(value.key.clone(), value)),
            AgreedChange::Deletion(deletion) => {
                self.values.remove(&deletion.key);
                self.deleted.push(deletion);
            }
        }
        Ok(had_value)
    }

    pub fn get(&self, key: &str) -> Option<&AgreedValue> {
        self.values.get(key)
    }

    /// Returns the values whose keys begin with `prefix`, ordered by key.
    pub fn under(&self, prefix: &str) -> impl Iterator<Item = &AgreedValue> {
        let values = self.values.range(prefix.to_owned()..).map(|(_, value)| value);
        values.take_while(move |value| value.key.starts_with(prefix))
    }

    /// Returns what the last entry about a key did, unless that is an old deletion.
    pub fn last_change(&self, key: &str) -> Option<AgreedChange> {
        let deletion = || self.deleted.recent.iter().rfind(|deletion| deletion.key == key).cloned();
        self.get(key).cloned().map(AgreedChange::Value).or_else(|| deletion().map(AgreedChange::Deletion))
    }

    /// Returns the ledger positions of the current values.
    pub fn positions(&self) -> impl Iterator<Item = u64> {
        self.values.values().map(|value| value.position)
    }

    /// Returns one page of changes. `ledger_size` is the number of entries that were applied.
    pub fn page(&self, cursor: &ChangeCursor, ledger_size: u64) -> ChangePage {
        let ChangeCursor { prefix, position, deletions_from } = cursor;
        let mut values: Vec<&AgreedValue> =
            self.under(prefix).filter(|value| value.position >= *position).collect();
        values.sort_by_key(|value| value.position);
        let mut values = values.into_iter().peekable();

        let first_deletion = deletions_from.map_or(u64::MAX, |from| from.max(*position));
        let recent = &self.deleted.recent;
        let deletions = recent.range(recent.partition_point(|deletion| deletion.position < first_deletion)..);
        let mut deletions = deletions.filter(|deletion| deletion.key.starts_with(prefix)).peekable();

        let mut changes = Vec::new();
        let mut bytes = 0;
        while bytes < PAGE_BYTES {
            let next_value = values.peek().map_or(u64::MAX, |value| value.position);
            if let Some(deletion) = deletions.next_if(|deletion| deletion.position < next_value) {
                bytes += size_of(&deletion.key, "");
                changes.push(AgreedChange::Deletion(deletion.clone()));
            } else if let Some(value) = values.next() {
                bytes += size_of(&value.key, &value.value);
                changes.push(AgreedChange::Value(value.clone()));
            } else {
                break;
            }
        }
        ChangePage { changes, deletions_held_from: self.deleted.recent_from, ledger_size }
    }

    /// Returns the keys of the settings that have a non-empty value.
    pub fn settings(&self) -> impl Iterator<Item = &str> {
        self.under(SETTINGS_PREFIX)
            .filter(|agreed| !agreed.value.is_empty())
            .map(|agreed| agreed.key.as_str())
    }

    fn totals(&self) -> StoreTotals {
        StoreTotals { bytes: self.bytes, deleted_version_max: self.deleted.version_max }
    }
}

/// What the rules for one key need to know of all others.
#[derive(Clone, Copy)]
struct StoreTotals {
    bytes: usize,
    deleted_version_max: u64,
}

impl StoreTotals {
    /// Returns the version that the key's next record must have.
    fn version_of_record(
        self,
        key: &str,
        current: Option<&AgreedValue>,
        has_value: bool,
    ) -> Result<u64, ProposalError> {
        match (current, has_value) {
            (Some(current), true) => Ok(current.version + 1),
            (Some(current), false) => Ok(current.version),
            (None, true) => Ok(self.deleted_version_max + 1),
            (None, false) => Err(ProposalError::NoValue { key: key.to_owned() }),
        }
    }

    /// Checks that the record is a valid next change of its key, which has the value `current`. Returns the total size
    /// after applying it.
    fn check(self, agreed: &Agreed, current: Option<&AgreedValue>) -> Result<usize, ProposalError> {
        let Agreed { key, value, version, .. } = agreed;
        check_text(key, value.as_deref().unwrap_or_default())?;
        let due = self.version_of_record(key, current, value.is_some())?;
        if *version != due {
            return Err(ProposalError::Recorded { key: key.clone(), version: *version, due });
        }
        let others = self.bytes - current.map_or(0, |value| size_of(&value.key, &value.value));
        let Some(value) = value else { return Ok(others) };
        let bytes = others + size_of(key, value);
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
    let has_forbidden = !is_within(key, b'!'..=b'~') && key.contains(is_forbidden);
    if key.is_empty() || key.len() > AGREED_KEY_BYTES_MAX || has_forbidden {
        return Err(ProposalError::Key);
    }
    let is_control = |character: char| character.is_control() && !"\n\t".contains(character);
    let is_plain = || is_within(value, b' '..=b'~');
    // Reject a lone carriage return, which would overwrite the preceding text on a terminal.
    if value.len() > AGREED_VALUE_BYTES_MAX || !is_plain() && value.replace("\r\n", "\n").contains(is_control)
    {
        return Err(ProposalError::Value);
    }
    Ok(())
}

/// Has no early exit, so that the compiler tests many bytes at once.
fn is_within(text: &str, bytes: RangeInclusive<u8>) -> bool {
    let (lowest, highest) = bytes.into_inner();
    text.bytes().map(|byte| byte.wrapping_sub(lowest)).fold(0, u8::max) <= highest - lowest
}

#[cfg(test)]
mod tests {
    use super::*;

    const BY: NodeId = NodeId([1; 32]);

    /// The position of the next entry.
    fn ledger_size(values: &AgreedValues) -> u64 {
        let deletions = values.deleted.recent.back().map(|deletion| deletion.position);
        values.positions().chain(deletions).max().map_or(1, |last| last + 1)
    }

    fn change(
        values: &mut AgreedValues,
        key: &str,
        value: Option<&str>,
        if_version: Option<u64>,
    ) -> Result<u64, ProposalError> {
        let proposal = Proposal { key: key.to_owned(), value: value.map(str::to_owned), if_version };
        let agreed = values.propose(proposal, BY)?;
        values.apply(&agreed, ledger_size(values), 7)?;
        Ok(agreed.version)
    }

    fn propose(
        values: &mut AgreedValues,
        key: &str,
        value: &str,
        if_version: Option<u64>,
    ) -> Result<u64, ProposalError> {
        change(values, key, Some(value), if_version)
    }

    fn page(values: &AgreedValues, prefix: &str, position: u64) -> Vec<AgreedChange> {
        let cursor = ChangeCursor { prefix: prefix.to_owned(), position, deletions_from: Some(0) };
        values.page(&cursor, ledger_size(values)).changes
    }

    #[test]
    fn a_version_does_not_return_after_a_deletion_and_deleted_keys_take_no_room() {
        let mut values = AgreedValues::default();
        let no_value = Err(ProposalError::NoValue { key: "a".to_owned() });
        assert_eq!(change(&mut values, "a", None, Some(0)), no_value);
        for key in ["a", "a", "b"] {
            propose(&mut values, key, "", None).expect("within the limit");
        }
        assert!(matches!(change(&mut values, "a", None, Some(1)), Err(ProposalError::Version { .. })));
        assert_eq!(change(&mut values, "a", None, Some(2)), Ok(2));
        assert_eq!(change(&mut values, "a", None, None), no_value);
        assert_eq!(change(&mut values, "b", None, None), Ok(1));
        let mut sizes = Vec::new();
        for number in 0..3 * DELETIONS_HELD_MAX {
            let key = format!("lock/{number:05}");
            propose(&mut values, &key, "held", Some(0)).expect("a new key");
            change(&mut values, &key, None, None).expect("it has a value");
            sizes.push(wire::codec::encode(&values).len());
        }
        assert_eq!(values.bytes, 0);
        assert_eq!(sizes.get(2 * DELETIONS_HELD_MAX), sizes.last(), "the snapshot stops growing");
        let bytes = wire::codec::encode(&values);
        let mut values: AgreedValues = wire::codec::decode("values", &bytes, bytes.len()).expect("valid");
        assert!(propose(&mut values, "a", "x", Some(2)).is_err());
        assert_eq!(propose(&mut values, "a", "x", Some(0)), Ok(3 + 3 * DELETIONS_HELD_MAX as u64));
    }

    #[test]
    fn values_are_encoded_as_by_programs_that_know_no_deletions_and_these_cannot_read_a_deletion() {
        use wire::codec::{decode, encode};
        let record = |value: Option<&str>| {
            encode(&Agreed { key: "a".to_owned(), value: value.map(str::to_owned), version: 1, by: BY })
        };
        assert_eq!(record(Some("")), encode(&("a", "", 1, BY)));
        assert!(decode::<(String, String, u64, NodeId)>("record", &record(None), 100).is_err());
        let mut values = AgreedValues::default();
        propose(&mut values, "a", "x", None).expect("within the limit");
        let snapshot = encode(&(&values.values, values.bytes));
        assert_eq!(decode("values", &snapshot, snapshot.len()), Ok(values));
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
        let again = Agreed { key: "a".to_owned(), value: Some("z".to_owned()), version: 2, by: BY };
        assert!(matches!(values.apply(&again, 9, 7), Err(ProposalError::Recorded { .. })));
    }

    #[test]
    fn keys_are_listed_by_prefix_in_the_order_of_their_last_change() {
        let mut values = AgreedValues::default();
        for key in ["ab/1", "a", "ab/2", "b", "ab/1"] {
            propose(&mut values, key, "x", None).expect("within the limit");
        }
        let found = |prefix: &str, position| -> Vec<String> {
            page(&values, prefix, position).iter().map(|change| change.key().to_owned()).collect()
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
        let mut pages = vec![page(&values, "", 0)];
        while let Some(last) = pages.last().and_then(|page| page.last()) {
            pages.push(page(&values, "", last.position() + 1));
        }
        assert!(pages.len() > 200 && pages.iter().all(|page| page.len() < 10), "pages are small");
        assert_eq!(pages.iter().map(Vec::len).sum::<usize>(), values.values.len());
    }
}
