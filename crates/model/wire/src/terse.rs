//! Encodes the parts of messages that travel once for each replica, without the names of their fields.
//!
//! The decoders of all releases take a field's index in place of its name, and skip an index that they do not know. A
//! struct that is written in this way may therefore gain fields only at its end.

use serde::{Serialize, Serializer, ser::SerializeMap};

use crate::ballot::ReplicaId;

/// A value with a shorter encoding, which its derived decoder reads.
pub(crate) trait TerseForm {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error>;
}

pub(crate) struct Terse<'v, T>(pub(crate) &'v T);

impl<T: TerseForm> Serialize for Terse<'_, T> {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        self.0.write(serializer)
    }
}

/// For `serde(serialize_with)`.
pub(crate) fn list<T: TerseForm, S: Serializer>(items: &[T], serializer: S) -> Result<S::Ok, S::Error> {
    serializer.collect_seq(items.iter().map(Terse))
}

/// Writes the fields of a struct in the order of their declaration.
pub(crate) struct NumberedFields<M> {
    map: M,
    index: u8,
}

impl<M: SerializeMap> NumberedFields<M> {
    /// `optional` says which of the optional fields are set.
    pub(crate) fn begin<S: Serializer<SerializeMap = M>>(
        serializer: S,
        required: usize,
        optional: &[bool],
    ) -> Result<Self, S::Error> {
        let count = required + optional.iter().filter(|is_set| **is_set).count();
        Ok(Self { map: serializer.serialize_map(Some(count))?, index: 0 })
    }

    pub(crate) fn required(&mut self, value: &impl Serialize) -> Result<(), M::Error> {
        self.optional(Some(value))
    }

    pub(crate) fn optional(&mut self, value: Option<impl Serialize>) -> Result<(), M::Error> {
        if let Some(value) = value {
            self.map.serialize_entry(&self.index, &value)?;
        }
        self.index += 1;
        Ok(())
    }

    pub(crate) fn end(self) -> Result<M::Ok, M::Error> {
        self.map.end()
    }
}

/// Ballots sign this array, so it never gains a field.
impl TerseForm for ReplicaId {
    fn write<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { job, index, task, number } = self;
        (job, index, task, number).serialize(serializer)
    }
}
