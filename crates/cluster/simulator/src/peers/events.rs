//! Counts what happens in worlds of peers, and keeps the lines that `--show` prints.

use std::{collections::BTreeMap, fmt::Arguments};

/// Something that a campaign counts.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum PeerEvent {
    ZonedWorld,
    MixedWorld,
    Flapping,
    Crash,
    Loss,
    LeaderLostInChange,
    Stop,
    StopOfAll,
    Release,
    UnreleasedStop,
    Partition,
    PartitionInChange,
    FullDisk,
    ReturnAfterWeek,
    OperatorCommand,
    Pin,
    Election,
    InheritedJoint,
    InheritedEven,
    LostChange,
    DeposedChange,
    StaleChange,
    Recruitment,
    Promotion,
    Demotion,
    Removal,
    Handover,
    ZoneSwap,
    FailedChange,
}

impl PeerEvent {
    /// Each event with its key in JSON and its label in the table.
    pub const ALL: [(Self, &'static str, &'static str); 29] = [
        (Self::ZonedWorld, "worlds_with_zones", "worlds with zones"),
        (Self::MixedWorld, "worlds_with_fixed_members", "worlds with members that are no peers"),
        (Self::Flapping, "flapping", "machines that flapped"),
        (Self::Crash, "crashes", "crashes"),
        (Self::Loss, "losses", "peers lost for good"),
        (Self::LeaderLostInChange, "leaders_crashed_in_change", "leaders that crashed during a change"),
        (Self::Stop, "stops", "peers told to stop"),
        (Self::StopOfAll, "stops_of_all", "stops of all peers at once"),
        (Self::Release, "releases", "stops that the leader released"),
        (Self::UnreleasedStop, "unreleased_stops", "stops at the time limit"),
        (Self::Partition, "partitions", "partitions"),
        (Self::PartitionInChange, "partitions_in_change", "partitions during a change"),
        (Self::FullDisk, "full_disks", "full disks"),
        (Self::ReturnAfterWeek, "returns_after_week", "peers that returned after a week"),
        (Self::OperatorCommand, "operator_commands", "commands of the operator"),
        (Self::Pin, "pins", "restarts with another --role"),
        (Self::Election, "elections", "elections"),
        (Self::InheritedJoint, "inherited_joint", "leaders that inherited half a change"),
        (Self::InheritedEven, "inherited_even", "leaders that inherited an even number"),
        (Self::LostChange, "lost_changes", "elections that dropped a change"),
        (Self::DeposedChange, "deposed_changes", "changes begun by a deposed leader"),
        (Self::StaleChange, "stale_changes", "changes begun on stale observations"),
        (Self::Recruitment, "recruitments", "recruitments begun"),
        (Self::Promotion, "promotions", "promotions begun"),
        (Self::Demotion, "demotions", "demotions begun"),
        (Self::Removal, "removals", "removals begun"),
        (Self::Handover, "handovers", "handovers of the lead begun"),
        (Self::ZoneSwap, "zone_swaps", "promotions for zones"),
        (Self::FailedChange, "failed_changes", "changes that failed"),
    ];
}

/// The counts of events, and optionally a line for each.
#[derive(Debug, Clone, Default)]
pub struct PeerChronicle {
    counts: BTreeMap<PeerEvent, u64>,
    lines: Option<Vec<String>>,
}

impl PeerChronicle {
    pub(super) fn new(keeps_lines: bool) -> Self {
        Self { counts: BTreeMap::new(), lines: keeps_lines.then(Vec::new) }
    }

    #[must_use]
    pub fn count(&self, event: PeerEvent) -> u64 {
        self.counts.get(&event).copied().unwrap_or(0)
    }

    #[must_use]
    pub fn lines(&self) -> &[String] {
        self.lines.as_deref().unwrap_or_default()
    }

    pub(super) fn note(&mut self, event: PeerEvent) {
        self.note_if(true, event);
    }

    pub(super) fn note_if(&mut self, happened: bool, event: PeerEvent) {
        *self.counts.entry(event).or_default() += u64::from(happened);
    }

    pub(super) fn tell(&mut self, now_ms: u64, text: Arguments<'_>) {
        if let Some(lines) = &mut self.lines {
            lines.push(format!("{:>7}.{:02} s  {text}", now_ms / 1000, now_ms % 1000 / 10));
        }
    }

    pub(super) fn add_counts(&mut self, other: &Self) {
        for (event, count) in &other.counts {
            *self.counts.entry(*event).or_default() += count;
        }
    }
}
