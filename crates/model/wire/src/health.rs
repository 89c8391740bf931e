//! Defines a coordinator's health measurements and the warnings derived from them. The log,
//! `coordinator status` and the metrics all report these.

use std::collections::{BTreeMap, BTreeSet};

use serde::{Deserialize, Serialize};

use crate::{
    disk::DiskFigures,
    expiry::ExpiryStatus,
    generation::{ForkNotice, KeptEntries},
    status::format_estimate,
};

/// The largest clock offset that raises no warning. A smaller offset may be only the round-trip time of the
/// probe that measured it.
const CLOCK_OFFSET_MS_MAX: u64 = 5_000;
const QUESTION_AGE_MS_MAX: u64 = 60_000;

/// Follows each message about a lost majority.
pub const RECOVERY_ADVICE: &str = "if the missing machines are lost for good, see docs/operate/recovery.md";

/// The latest measurements of one coordinator. Members are identified by their addresses.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Health {
    /// Whether at least half of the voters are unreachable.
    pub majority_lost: bool,
    /// The members that do not respond to probes.
    pub away: BTreeSet<String>,
    /// The names of the peers among them.
    pub away_names: BTreeMap<String, String>,
    /// The voters among them, as messages name them.
    pub awaited_voters: Vec<String>,
    /// How far each member's clock is ahead of the local clock.
    pub clock_offsets_ms: BTreeMap<String, i64>,
    /// How far the newest entry's timestamp is ahead of the local clock.
    pub ledger_ahead_ms: u64,
    /// The free space in the state directory.
    pub free_disk_bytes: Option<u64>,
    /// `None` if the disk cannot be measured, or the coordinator's version reports only `free_disk_bytes`.
    pub disk: Option<DiskFigures>,
    /// The disks of the other members that respond.
    pub member_disks: BTreeMap<String, DiskFigures>,
    /// Why new work is refused, with the remedy.
    pub work_refused: Option<String>,
    /// The age of the oldest unanswered question; 0 on a follower.
    pub oldest_question_ms: u64,
    /// The number of archive files that are not found.
    pub missing_archives: u64,
    /// The recorded path of the first of them.
    pub first_missing_archive: Option<String>,
    pub expiry: ExpiryStatus,
    /// The number of recoveries that have led to this coordinator's generation.
    pub generation: u64,
    /// Why this coordinator decides nothing, if another generation has replaced its own.
    pub superseded: Option<String>,
    /// The forks that nobody has acknowledged.
    pub forks: Vec<ForkNotice>,
    /// The number of connected workers. `None` from a follower, and up to version 0.5.
    pub connected_workers: Option<u64>,
}

impl Health {
    /// Returns the conditions that need an operator's attention. Each key is a title that stays the same
    /// while the condition lasts, and its value gives the details.
    #[must_use]
    pub fn warnings(&self) -> BTreeMap<String, String> {
        let mut warnings = BTreeMap::new();
        if self.majority_lost {
            let awaited = match self.awaited_voters.as_slice() {
                [] => String::new(),
                voters => format!("; waiting for {}", voters.join(", ")),
            };
            warnings.insert(
                "majority lost".to_owned(),
                format!("nothing is decided until more than half of the coordinators are back{awaited}; {RECOVERY_ADVICE}"),
            );
        }
        for address in &self.away {
            let name = self.away_names.get(address).map_or("it", String::as_str);
            warnings.insert(
                format!("member away at {address}"),
                format!("check that {name} runs, and that --advertise names an address that reaches it"),
            );
        }
        for (address, offset_ms) in &self.clock_offsets_ms {
            if offset_ms.unsigned_abs() > CLOCK_OFFSET_MS_MAX {
                let direction = if *offset_ms > 0 { "ahead" } else { "behind" };
                warnings.insert(
                    format!("clock differs at {address}"),
                    format!(
                        "it is {} {direction}; synchronise the clocks",
                        format_estimate(offset_ms.unsigned_abs())
                    ),
                );
            }
        }
        if self.ledger_ahead_ms > CLOCK_OFFSET_MS_MAX {
            let ahead = format_estimate(self.ledger_ahead_ms);
            warnings.insert("ledger ahead of the clock".to_owned(), format!("a clock is or was wrong; new entries are dated {ahead} ahead, because timestamps must not decrease"));
        }
        let earlier =
            self.free_disk_bytes.map(|free_bytes| DiskFigures { free_bytes, ..DiskFigures::default() });
        if let Some(details) = self.disk.or(earlier).and_then(|disk| disk.warning()) {
            warnings.insert("disk nearly full".to_owned(), details);
        }
        for (address, disk) in &self.member_disks {
            warnings
                .extend(disk.warning().map(|details| (format!("disk nearly full at {address}"), details)));
        }
        if let Some(reason) = &self.work_refused {
            warnings.insert("new work refused".to_owned(), reason.clone());
        }
        if self.oldest_question_ms > QUESTION_AGE_MS_MAX {
            warnings.insert(
                "question unanswered".to_owned(),
                format!("the oldest has waited {}", format_estimate(self.oldest_question_ms)),
            );
        }
        if let Some(path) = &self.first_missing_archive {
            let more = match self.missing_archives {
                0 | 1 => String::new(),
                count => format!(" and {} more", count - 1),
            };
            warnings.insert(
                "archive missing".to_owned(),
                format!(
                    "old results, the history of values and backups need {path}{more}; restore the directory, or \
                     make `ledger.archive` in the state directory a link to it"
                ),
            );
        }
        warnings.extend(self.expiry.warning());
        if let Some(reason) = &self.superseded {
            warnings.insert(
                "superseded".to_owned(),
                format!("{reason}. This coordinator decides nothing; a peer returns by itself, and `serve` with --join TOKEN"),
            );
        }
        warnings.extend(self.forks.iter().map(|fork| (fork.title(), fork.details())));
        warnings
    }

    /// Returns the most entries that one superseded member keeps. Several members usually keep the same ones.
    #[must_use]
    pub fn kept_entries(&self) -> u64 {
        self.forks.iter().filter_map(|fork| fork.kept).map(|kept| kept.count).max().unwrap_or(0)
    }
}

impl ForkNotice {
    #[must_use]
    pub fn title(&self) -> String {
        let subject = if self.kept.is_some() { "entries kept" } else { "second cluster" };
        format!("{subject} at {}", self.address)
    }

    fn details(&self) -> String {
        let finding = match self.kept {
            Some(KeptEntries { from, count, is_upper_bound }) => {
                let loss = if is_upper_bound {
                    format!("may lack up to {count} of the entries there (too many have expired to compare them)")
                } else {
                    format!("lacks {count} of the entries there")
                };
                format!(
                    "after a recovery the cluster {loss}, which clients may have been told; stop that member, read them \
                     on its machine with `coordinator ledger show --from {from}`"
                )
            }
            None => "a coordinator there has led with this cluster's key and a ledger of its own; stop one of the two \
                     clusters, or change the key if they still share it"
                .to_owned(),
        };
        format!("{finding}, then run `coordinator recover --acknowledge`")
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_measurements_past_their_limits_are_warnings() {
        let health = |excess: u8| Health {
            clock_offsets_ms: [("a:1".to_owned(), -5_000 - i64::from(excess))].into(),
            ledger_ahead_ms: 5_000 + u64::from(excess),
            free_disk_bytes: Some(1_000_000_000 - u64::from(excess)),
            oldest_question_ms: 60_000 + u64::from(excess),
            ..Health::default()
        };
        assert!(health(0).warnings().is_empty());
        let warnings = health(1).warnings();
        assert_eq!(warnings.len(), 4);
        assert!(warnings["clock differs at a:1"].contains("behind"));
    }
}
