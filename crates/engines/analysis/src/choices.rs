//! Says which methods an evaluation may use. Stored answers depend on them, down to the counted work.

use job::answers::Version;

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum Methods {
    /// Those of version 8 of answers. They bound fewer formulas, and a refusal does not mark a rounded place.
    Eighth,
    #[default]
    Newest,
}

impl Methods {
    #[must_use]
    pub fn of(version: Version) -> Self {
        if version >= Version::Ninth { Self::Newest } else { Self::Eighth }
    }

    pub(crate) fn are_newest(self) -> bool {
        self == Self::Newest
    }
}
