//! Encodes what a worker has found by comparing its fast pass with the reference evaluator. A worker signs a finding
//! as it signs an outcome: as a ballot on the digest of its bytes.

use wire::{
    codec,
    limits::{FINDING_BYTES_MAX, FINDING_VALUE_CHARS_MAX},
};

pub use super::expressions::{ComparedPlace, Difference};

/// The first byte of a finding. `MessagePack` never uses it, so no outcome begins with it.
const FINDING_MARK: u8 = 0xC1;

/// The result of one comparison. Its texts are short and printable, whichever worker has written them.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding(Option<Box<Difference>>);

impl Finding {
    /// `difference` is `None` if the fast pass and the reference agree.
    #[must_use]
    pub fn new(difference: Option<Difference>) -> Self {
        Self(difference.map(|mut difference| {
            for text in [&mut difference.point, &mut difference.fast, &mut difference.reference] {
                *text = shortened(text);
            }
            Box::new(difference)
        }))
    }

    #[must_use]
    pub fn difference(&self) -> Option<&Difference> {
        self.0.as_deref()
    }

    /// Returns the canonical encoding. A receiver takes at most [`FINDING_BYTES_MAX`] bytes.
    #[must_use]
    pub fn to_bytes(&self) -> Vec<u8> {
        [&[FINDING_MARK][..], &codec::encode(&self.0)].concat()
    }

    /// Returns `None` unless [`Finding::to_bytes`] writes these bytes, and they are within the limit.
    #[must_use]
    pub fn from_bytes(bytes: &[u8]) -> Option<Self> {
        let encoded = bytes.strip_prefix(&[FINDING_MARK])?;
        let finding = Self::new(codec::decode("finding", encoded, FINDING_BYTES_MAX - 1).ok()?);
        (finding.to_bytes() == bytes).then_some(finding)
    }
}

/// Replaces control characters, and leaves out the middle of a long text. Two long values may differ at either end.
fn shortened(text: &str) -> String {
    const END_CHARS: usize = (FINDING_VALUE_CHARS_MAX - 1) / 2;

    let mut characters: Vec<char> = text.replace(char::is_control, " ").chars().collect();
    let length = characters.len();
    if length > FINDING_VALUE_CHARS_MAX {
        characters.splice(END_CHARS..length - END_CHARS, ['…']);
    }
    characters.into_iter().collect()
}
