//! Compares outcomes under an earlier version of answers with those of the newest version.

use job::{answers::Version, outcome::Outcome, plan::Plan};
use serde_json::{Value, json};

/// The differences between the certificate's version of answers and the newest one.
#[derive(Default)]
pub(super) struct VersionChanges {
    /// The number of tasks whose outcome differs.
    changed: u64,
    /// The location of the first difference.
    first_change: Option<String>,
}

impl VersionChanges {
    /// Compares the encoded outcomes of task `index` under both versions.
    pub(super) fn add(&mut self, plan: &Plan, index: u64, earlier: &[u8], newest: &[u8]) {
        let read = |bytes: &[u8]| {
            Outcome::decode_for_display(bytes, bytes.len()).ok().map(Outcome::without_refusal_messages)
        };
        if let (Some(earlier), Some(newest)) = (read(earlier), read(newest))
            && earlier != newest
        {
            self.changed += 1;
            let location = || plan.describe_difference(index, &earlier, &newest);
            self.first_change = self.first_change.take().or_else(location);
        }
    }

    pub(super) fn sentence(&self) -> String {
        let newest = Version::BEFORE_SCANS.number();
        let tasks = if self.changed == 1 { "1 task".to_owned() } else { format!("{} tasks", self.changed) };
        let changed = match (self.changed, &self.first_change) {
            (0, _) => "which says the same".to_owned(),
            (_, Some(location)) => format!("which says otherwise in {tasks}, at first in {location}"),
            (_, None) => format!("which says otherwise in {tasks}"),
        };
        format!("its answers are of an earlier version, and were compared with version {newest}, {changed}")
    }

    pub(super) fn to_json(&self) -> Value {
        json!({ "version": Version::BEFORE_SCANS.number(), "changed_tasks": self.changed, "first_change": self.first_change })
    }
}
