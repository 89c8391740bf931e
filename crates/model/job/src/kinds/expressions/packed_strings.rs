//! Stores many short strings in one buffer, with the end offset of each.
//!
//! A task holds about a thousand expressions of a few bytes each. A `Vec<String>` would need one allocation
//! per expression whenever a task is built or decoded. This type needs two in total, and has the same
//! encoding as a list of strings.

use std::fmt;

use serde::{
    Deserialize, Deserializer, Serialize, Serializer,
    de::{DeserializeSeed, Error, SeqAccess, Visitor},
    ser::SerializeSeq,
};

#[derive(Clone, Default, PartialEq, Eq)]
pub struct PackedStrings {
    joined: String,
    /// The end offset of each string in `joined`.
    ends: Vec<usize>,
}

impl PackedStrings {
    #[must_use]
    pub fn len(&self) -> usize {
        self.ends.len()
    }

    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.ends.is_empty()
    }

    /// The total length of all strings.
    #[must_use]
    pub fn bytes(&self) -> usize {
        self.joined.len()
    }

    #[must_use]
    pub fn get(&self, index: usize) -> Option<&str> {
        let end = *self.ends.get(index)?;
        let start = index.checked_sub(1).and_then(|before| self.ends.get(before)).copied().unwrap_or(0);
        self.joined.get(start..end)
    }

    pub fn iter(&self) -> impl ExactSizeIterator<Item = &str> {
        let mut start = 0;
        self.ends.iter().map(move |&end| {
            let text = &self.joined[start..end];
            start = end;
            text
        })
    }

    pub fn push(&mut self, text: &str) {
        self.joined.push_str(text);
        self.ends.push(self.joined.len());
    }
}

impl<'t> FromIterator<&'t str> for PackedStrings {
    fn from_iter<I: IntoIterator<Item = &'t str>>(list: I) -> Self {
        let mut texts = Self::default();
        for text in list {
            texts.push(text);
        }
        texts
    }
}

impl fmt::Debug for PackedStrings {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_list().entries(self.iter()).finish()
    }
}

impl Serialize for PackedStrings {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let mut list = serializer.serialize_seq(Some(self.len()))?;
        for text in self.iter() {
            list.serialize_element(text)?;
        }
        list.end()
    }
}

impl<'de> Deserialize<'de> for PackedStrings {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_seq(PackedStringsVisitor)
    }
}

/// The maximum number of entries to preallocate when decoding. Enough for a large task.
const PREALLOCATED_MAX: usize = 8192;

struct PackedStringsVisitor;

impl<'de> Visitor<'de> for PackedStringsVisitor {
    type Value = PackedStrings;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a list of strings")
    }

    fn visit_seq<A: SeqAccess<'de>>(self, mut list: A) -> Result<PackedStrings, A::Error> {
        // The declared length is untrusted, so cap the preallocation.
        let capacity = list.size_hint().unwrap_or(0).min(PREALLOCATED_MAX);
        let mut texts = PackedStrings { joined: String::new(), ends: Vec::with_capacity(capacity) };
        while list.next_element_seed(AppendString(&mut texts))?.is_some() {}
        Ok(texts)
    }
}

/// Deserializes one string and appends it to the list.
struct AppendString<'a>(&'a mut PackedStrings);

impl<'de> DeserializeSeed<'de> for AppendString<'_> {
    type Value = ();

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<(), D::Error> {
        deserializer.deserialize_str(self)
    }
}

impl Visitor<'_> for AppendString<'_> {
    type Value = ();

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("a string")
    }

    fn visit_str<E: Error>(self, text: &str) -> Result<(), E> {
        self.0.push(text);
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;

    use super::*;
    use wire::codec;

    #[test]
    fn a_truncated_list_or_a_list_of_non_strings_is_refused() {
        // A list that declares 2^32 - 1 strings but has none, a list of one number, and a list of one string
        // with invalid UTF-8.
        for bytes in [&[0xdd, 0xff, 0xff, 0xff, 0xff][..], &[0x91, 5], &[0x91, 0xa1, 0xff]] {
            assert!(codec::decode::<PackedStrings>("list", bytes, 100).is_err(), "{bytes:?}");
        }
    }

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn texts_are_encoded_and_read_as_a_list_of_strings(list in prop::collection::vec("\\PC{0,40}", 0..40)) {
            let texts: PackedStrings = list.iter().map(String::as_str).collect();
            prop_assert_eq!((texts.len(), texts.is_empty()), (list.len(), list.is_empty()));
            prop_assert_eq!(texts.bytes(), list.concat().len());
            prop_assert_eq!(texts.iter().collect::<Vec<_>>(), list.clone());
            let one_by_one: Vec<&str> = (0..list.len()).filter_map(|number| texts.get(number)).collect();
            prop_assert_eq!(one_by_one, list.clone());
            prop_assert_eq!(texts.get(list.len()), None);
            let bytes = codec::encode(&list);
            prop_assert_eq!(codec::encode(&texts), bytes.clone());
            prop_assert_eq!(codec::decode_canonical("list", &bytes, bytes.len()), Ok(texts));
            prop_assert_eq!(format!("{list:?}"), format!("{:?}", codec::decode::<PackedStrings>("list", &bytes, bytes.len()).unwrap()));
        }
    }
}
