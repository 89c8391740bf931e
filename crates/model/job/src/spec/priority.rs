//! Defines the priority of a job relative to the other jobs of the same submitter.

use std::str::FromStr;

use toml::de::DeTable;

/// A job gets workers before the same submitter's jobs of lower priority. Priority has no effect on other
/// clients.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, PartialOrd, Ord)]
pub enum Priority {
    Low,
    #[default]
    Normal,
    High,
}

impl Priority {
    pub(super) const KEY: &str = "priority";
    pub(super) const ALL: [Self; 3] = [Self::Low, Self::Normal, Self::High];

    /// The name used in job files and on the command line.
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Low => "low",
            Self::Normal => "normal",
            Self::High => "high",
        }
    }

    /// Sets this priority in the text of a valid job file, and leaves the remaining text unchanged.
    pub fn set_in(self, text: &mut String) {
        let value = format!("\"{}\"", self.name());
        match DeTable::parse(text).ok().and_then(|table| Some(table.get_ref().get(Self::KEY)?.span())) {
            Some(span) => text.replace_range(span, &value),
            None => text.insert_str(0, &format!("{} = {value}\n", Self::KEY)),
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
#[error("a priority is low, normal or high")]
pub struct UnknownPriority;

impl FromStr for Priority {
    type Err = UnknownPriority;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        Self::ALL.into_iter().find(|priority| priority.name() == text).ok_or(UnknownPriority)
    }
}
