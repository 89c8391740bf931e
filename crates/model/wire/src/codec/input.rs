//! Splits MessagePack into tokens. This is compiled once for all decoders.

use std::fmt;

use rmp::Marker;
use serde::de::{self, Expected, Unexpected};

/// Why the input is malformed. It is one pointer, because every decoder returns it from many places.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
#[expect(clippy::box_collection, reason = "a `String` has three words")]
pub(super) struct ReadError(Box<String>);

impl ReadError {
    #[cold]
    #[inline(never)]
    pub(super) fn new(message: &dyn fmt::Display) -> Self {
        Self(Box::new(message.to_string()))
    }
}

/// Serde's own versions of these methods would be compiled in each crate that decodes.
impl de::Error for ReadError {
    fn custom<T: fmt::Display>(message: T) -> Self {
        Self::new(&message)
    }

    #[cold]
    #[inline(never)]
    fn invalid_length(length: usize, expected: &dyn Expected) -> Self {
        Self::new(&de::value::Error::invalid_length(length, expected))
    }

    #[cold]
    #[inline(never)]
    fn missing_field(field: &'static str) -> Self {
        Self::new(&de::value::Error::missing_field(field))
    }

    #[cold]
    #[inline(never)]
    fn duplicate_field(field: &'static str) -> Self {
        Self::new(&de::value::Error::duplicate_field(field))
    }
}

/// A whole scalar, or the header of a container.
#[derive(Clone, Copy)]
pub(super) enum Token<'de> {
    Nil,
    Bool(bool),
    Unsigned(u64),
    Signed(i64),
    Float,
    /// Not yet checked to be UTF-8.
    Text(&'de [u8]),
    Binary(&'de [u8]),
    Array(u32),
    Map(u32),
}

impl Token<'_> {
    #[cold]
    #[inline(never)]
    pub(super) fn mismatch(self, expected: &str) -> ReadError {
        let found = match self {
            Self::Nil => Unexpected::Unit,
            Self::Bool(value) => Unexpected::Bool(value),
            Self::Unsigned(value) => Unexpected::Unsigned(value),
            Self::Signed(value) => Unexpected::Signed(value),
            Self::Float => Unexpected::Other("float"),
            Self::Text(_) => Unexpected::Other("string"),
            Self::Binary(bytes) => Unexpected::Bytes(bytes),
            Self::Array(_) => Unexpected::Seq,
            Self::Map(_) => Unexpected::Map,
        };
        de::Error::invalid_type(found, &expected)
    }
}

/// The bytes that remain to be read.
#[derive(Clone, Copy)]
pub(super) struct Input<'de>(pub(super) &'de [u8]);

impl<'de> Input<'de> {
    pub(super) fn token(&mut self) -> Result<Token<'de>, ReadError> {
        let [marker] = self.array()?;
        Ok(match Marker::from_u8(marker) {
            Marker::Null => Token::Nil,
            Marker::True => Token::Bool(true),
            Marker::False => Token::Bool(false),
            Marker::FixPos(value) => Token::Unsigned(value.into()),
            Marker::U8 => Token::Unsigned(self.number::<1>()?.into()),
            Marker::U16 => Token::Unsigned(self.number::<2>()?.into()),
            Marker::U32 => Token::Unsigned(self.number::<4>()?.into()),
            Marker::U64 => Token::Unsigned(u64::from_be_bytes(self.array()?)),
            Marker::FixNeg(value) => Token::Signed(value.into()),
            Marker::I8 => Token::Signed(i8::from_be_bytes(self.array()?).into()),
            Marker::I16 => Token::Signed(i16::from_be_bytes(self.array()?).into()),
            Marker::I32 => Token::Signed(i32::from_be_bytes(self.array()?).into()),
            Marker::I64 => Token::Signed(i64::from_be_bytes(self.array()?)),
            Marker::F32 => self.bytes(4).map(|_| Token::Float)?,
            Marker::F64 => self.bytes(8).map(|_| Token::Float)?,
            Marker::FixStr(length) => Token::Text(self.bytes(length.into())?),
            Marker::Str8 => Token::Text(self.counted_bytes::<1>()?),
            Marker::Str16 => Token::Text(self.counted_bytes::<2>()?),
            Marker::Str32 => Token::Text(self.counted_bytes::<4>()?),
            Marker::Bin8 => Token::Binary(self.counted_bytes::<1>()?),
            Marker::Bin16 => Token::Binary(self.counted_bytes::<2>()?),
            Marker::Bin32 => Token::Binary(self.counted_bytes::<4>()?),
            Marker::FixArray(length) => Token::Array(length.into()),
            Marker::Array16 => Token::Array(self.number::<2>()?),
            Marker::Array32 => Token::Array(self.number::<4>()?),
            Marker::FixMap(length) => Token::Map(length.into()),
            Marker::Map16 => Token::Map(self.number::<2>()?),
            Marker::Map32 => Token::Map(self.number::<4>()?),
            other => return Err(ReadError::new(&format_args!("unexpected marker {other:?}"))),
        })
    }

    /// Reads a big-endian number of `N` bytes, at most four.
    pub(super) fn number<const N: usize>(&mut self) -> Result<u32, ReadError> {
        Ok(self.array::<N>()?.into_iter().fold(0, |number, byte| number << 8 | u32::from(byte)))
    }

    /// Reads a length of `N` bytes, and then as many bytes as it says.
    fn counted_bytes<const N: usize>(&mut self) -> Result<&'de [u8], ReadError> {
        let length = self.number::<N>()?;
        self.bytes(length)
    }

    pub(super) fn bytes(&mut self, length: u32) -> Result<&'de [u8], ReadError> {
        self.0.split_off(..length as usize).ok_or_else(cut_off)
    }

    fn array<const N: usize>(&mut self) -> Result<[u8; N], ReadError> {
        let (array, rest) = self.0.split_first_chunk().ok_or_else(cut_off)?;
        self.0 = rest;
        Ok(*array)
    }
}

fn cut_off() -> ReadError {
    ReadError::new(&"the input ends within a value")
}
