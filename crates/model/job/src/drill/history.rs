//! Maps the names of retired drills to current ones.

use super::Misbehaviour;

/// Retired drills, each with the drill that runs in its place.
const RETIRED: [(&str, &str); 3] = [
    ("replay", "equivocate"),
    ("series-bit-flip", "wrong-always"),
    ("series-bit-flip=lasting", "wrong-always"),
];

pub(super) fn replacement(text: &str) -> Option<&'static str> {
    RETIRED.into_iter().find_map(|(retired, current)| (retired == text).then_some(current))
}

impl Misbehaviour {
    /// Returns a warning that names the replacement, if this drill is retired.
    #[must_use]
    pub fn retirement_warning(&self) -> Option<String> {
        replacement(&self.text)
            .map(|current| format!("the drill `{self}` is retired: `{current}` runs in its place"))
    }
}
