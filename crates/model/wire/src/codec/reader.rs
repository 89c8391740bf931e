//! Decodes MessagePack as rmp-serde does, with far less machine code.
//!
//! rmp-serde offers every kind of token to every visitor, so each type's decoder is compiled for all of them, and a second
//! time for a list of bytes. This reader calls only the methods that fit the type that a visitor asks for. It leaves rare
//! types to rmp-serde. Both accept the same bytes, which the fuzz targets check side by side.
//!
//! A visitor that takes several types must ask for them with `deserialize_any`.

use rmp_serde::decode::ReadReader;
use serde::{
    Deserialize, Deserializer,
    de::{DeserializeSeed, EnumAccess, IgnoredAny, MapAccess, SeqAccess, VariantAccess, Visitor},
};

use super::input::{Input, ReadError, Token};
use crate::limits::DECODE_DEPTH_MAX;

const NIL: u8 = 0xc0;

pub(super) struct Reader<'de> {
    input: Input<'de>,
    /// Counts down with each open container, and must not reach 0.
    depth_left: usize,
    /// Whether a binary value stands for a list of small numbers, and is being read byte by byte.
    is_in_binary: bool,
}

/// The header of a container.
#[derive(Clone, Copy)]
struct Opened {
    length: u32,
    is_map: bool,
}

/// A field or a variant.
enum Identifier<'de> {
    Index(u64),
    Name(&'de [u8]),
    /// Only a struct with a flattened field accepts this, and ignores it.
    OtherScalar,
}

impl<'de> Reader<'de> {
    pub(super) fn new(bytes: &'de [u8]) -> Self {
        Self { input: Input(bytes), depth_left: DECODE_DEPTH_MAX, is_in_binary: false }
    }

    pub(super) fn unread_bytes(&self) -> usize {
        self.input.0.len()
    }

    fn token(&mut self) -> Result<Token<'de>, ReadError> {
        if self.is_in_binary {
            return Ok(Token::Unsigned(self.input.number::<1>()?.into()));
        }
        self.input.token()
    }

    fn refuse_in_binary(&self) -> Result<(), ReadError> {
        if self.is_in_binary { Err(ReadError::new(&"a byte stands where no number may")) } else { Ok(()) }
    }

    fn unsigned(&mut self) -> Result<u64, ReadError> {
        match self.token()? {
            Token::Unsigned(value) => Ok(value),
            Token::Signed(value @ 0..) => Ok(value.unsigned_abs()),
            other => Err(other.mismatch("an unsigned integer")),
        }
    }

    fn signed(&mut self) -> Result<i64, ReadError> {
        match self.token()? {
            Token::Signed(value) => Ok(value),
            Token::Unsigned(value) if value.cast_signed() >= 0 => Ok(value.cast_signed()),
            other => Err(other.mismatch("a signed integer")),
        }
    }

    fn nil(&mut self) -> Result<(), ReadError> {
        match self.token()? {
            Token::Nil => Ok(()),
            other => Err(other.mismatch("nil")),
        }
    }

    /// Skips a nil, and returns whether there was one.
    fn skip_nil(&mut self) -> Result<bool, ReadError> {
        self.refuse_in_binary()?;
        let Some(rest) = self.input.0.strip_prefix(&[NIL]) else { return Ok(false) };
        self.input = Input(rest);
        Ok(true)
    }

    fn identifier(&mut self) -> Result<Identifier<'de>, ReadError> {
        match self.token()? {
            Token::Text(name) | Token::Binary(name) => Ok(Identifier::Name(name)),
            Token::Unsigned(index) => Ok(Identifier::Index(index)),
            Token::Nil | Token::Bool(_) | Token::Signed(_) | Token::Float => Ok(Identifier::OtherScalar),
            other => Err(other.mismatch("a name")),
        }
    }

    fn open(&mut self, expected: &str) -> Result<Opened, ReadError> {
        let start = self.input.0;
        match self.token()? {
            Token::Array(length) => self.descend(Opened { length, is_map: false }),
            Token::Map(length) => self.descend(Opened { length, is_map: true }),
            Token::Binary(bytes) => {
                let header_bytes = start.len() - self.unread_bytes() - bytes.len();
                self.input = Input(&start[header_bytes..]);
                self.is_in_binary = true;
                Ok(Opened { length: u32::try_from(bytes.len()).unwrap_or(u32::MAX), is_map: false })
            }
            other => Err(other.mismatch(expected)),
        }
    }

    fn open_list(&mut self) -> Result<u32, ReadError> {
        let Opened { length, is_map } = self.open("a list")?;
        if is_map { Err(Token::Map(length).mismatch("a list")) } else { Ok(length) }
    }

    fn open_map(&mut self) -> Result<u32, ReadError> {
        let Opened { length, is_map } = self.open("a map")?;
        if is_map { Ok(length) } else { Err(Token::Array(length).mismatch("a map")) }
    }

    fn descend(&mut self, opened: Opened) -> Result<Opened, ReadError> {
        if self.depth_left <= 1 {
            return Err(ReadError::new(&"depth limit exceeded"));
        }
        self.depth_left -= 1;
        Ok(opened)
    }

    /// Returns whether the variant has content. It is then a map with one entry, and otherwise a bare identifier.
    fn open_variant(&mut self) -> Result<bool, ReadError> {
        self.refuse_in_binary()?;
        let mut ahead = self.input;
        let has_content = matches!(ahead.token()?, Token::Map(1));
        if has_content {
            self.input = ahead;
        }
        Ok(has_content)
    }

    fn general_reader(&mut self) -> rmp_serde::Deserializer<ReadReader<&mut &'de [u8]>> {
        let mut reader = rmp_serde::Deserializer::new(&mut self.input.0);
        reader.set_max_depth(self.depth_left);
        reader
    }

    fn skip_value(&mut self) -> Result<(), ReadError> {
        if self.is_in_binary {
            return self.token().map(drop);
        }
        IgnoredAny::deserialize(&mut self.general_reader()).map(drop).map_err(|error| ReadError::new(&error))
    }
}

/// Defines methods that call `$target` with their visitor.
macro_rules! forward {
    ($target:ident: $($method:ident($($ignored:ty),*))+) => {$(
        fn $method<V: Visitor<'de>>(self, $(_: $ignored,)* visitor: V) -> Result<V::Value, ReadError> {
            self.$target(visitor)
        }
    )+};
}

/// Defines methods that leave their value to rmp-serde.
macro_rules! forward_to_general_reader {
    ($($method:ident($($name:ident)?))+) => {$(
        fn $method<V: Visitor<'de>>(self, $($name: &'static str,)? visitor: V) -> Result<V::Value, ReadError> {
            if self.is_in_binary {
                return self.deserialize_u64(visitor);
            }
            self.general_reader().$method($($name,)? visitor).map_err(|error| ReadError::new(&error))
        }
    )+};
}

impl<'de> Deserializer<'de> for &mut Reader<'de> {
    type Error = ReadError;

    fn is_human_readable(&self) -> bool {
        false
    }

    forward!(deserialize_u64: deserialize_u8() deserialize_u16() deserialize_u32());
    forward!(deserialize_i64: deserialize_i8() deserialize_i16() deserialize_i32());
    forward!(deserialize_str: deserialize_char() deserialize_string());
    forward!(deserialize_bytes: deserialize_byte_buf());
    forward!(deserialize_seq: deserialize_tuple(usize) deserialize_tuple_struct(&'static str, usize));
    forward_to_general_reader!(deserialize_any() deserialize_unit_struct(name));
    forward_to_general_reader!(deserialize_f32() deserialize_f64() deserialize_i128() deserialize_u128());

    fn deserialize_bool<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        match self.token()? {
            Token::Bool(value) => visitor.visit_bool(value),
            other => Err(other.mismatch("a boolean")),
        }
    }

    fn deserialize_u64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        visitor.visit_u64(self.unsigned()?)
    }

    fn deserialize_i64<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        visitor.visit_i64(self.signed()?)
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        match self.token()? {
            Token::Text(bytes) => {
                visitor.visit_borrowed_str(str::from_utf8(bytes).map_err(|error| ReadError::new(&error))?)
            }
            Token::Binary(bytes) => visitor.visit_borrowed_bytes(bytes),
            other => Err(other.mismatch("a string")),
        }
    }

    fn deserialize_bytes<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        let start = self.input;
        if let Token::Binary(bytes) | Token::Text(bytes) = self.token()? {
            return visitor.visit_borrowed_bytes(bytes);
        }
        self.input = start;
        self.deserialize_seq(visitor)
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        if self.skip_nil()? { visitor.visit_none() } else { visitor.visit_some(self) }
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        self.nil()?;
        visitor.visit_unit()
    }

    fn deserialize_newtype_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        self.refuse_in_binary()?;
        visitor.visit_newtype_struct(self)
    }

    #[inline(never)]
    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        let mut items = Items { left: self.open_list()?, reader: self };
        let value = visitor.visit_seq(&mut items);
        items.close(value.is_ok())?;
        value
    }

    #[inline(never)]
    fn deserialize_map<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        let mut items = Items { left: self.open_map()?, reader: self };
        let value = visitor.visit_map(&mut items);
        items.close(value.is_ok())?;
        value
    }

    #[inline(never)]
    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        let Opened { length, is_map } = self.open("a struct")?;
        let mut items = Items { left: length, reader: self };
        let value = if is_map { visitor.visit_map(&mut items) } else { visitor.visit_seq(&mut items) };
        items.close(value.is_ok())?;
        value
    }

    #[inline(never)]
    fn deserialize_enum<V: Visitor<'de>>(
        self,
        _: &'static str,
        _: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        visitor.visit_enum(Variant { has_content: self.open_variant()?, reader: self })
    }

    fn deserialize_identifier<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        match self.identifier()? {
            Identifier::Name(name) => visitor.visit_borrowed_bytes(name),
            Identifier::Index(index) => visitor.visit_u64(index),
            Identifier::OtherScalar => visitor.visit_unit(),
        }
    }

    fn deserialize_ignored_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, ReadError> {
        self.skip_value()?;
        visitor.visit_unit()
    }
}

/// The elements of an open list, or the entries of an open map.
struct Items<'r, 'de> {
    reader: &'r mut Reader<'de>,
    left: u32,
}

impl Items<'_, '_> {
    /// Ends the container, unless its visitor has failed.
    fn close(&mut self, was_read: bool) -> Result<(), ReadError> {
        if !was_read {
            return Ok(());
        }
        if std::mem::take(&mut self.reader.is_in_binary) {
            // rmp-serde ignores the rest of a binary value.
            return self.reader.input.bytes(self.left).map(drop);
        }
        self.reader.depth_left += 1;
        match self.left {
            0 => Ok(()),
            left => Err(ReadError::new(&format_args!("a list or map has {left} more items than expected"))),
        }
    }
}

/// `#[inline(never)]` makes all fields of one type share their code.
impl<'de> SeqAccess<'de> for Items<'_, 'de> {
    type Error = ReadError;

    #[inline(never)]
    fn next_element_seed<T: DeserializeSeed<'de>>(&mut self, seed: T) -> Result<Option<T::Value>, ReadError> {
        let Some(left) = self.left.checked_sub(1) else { return Ok(None) };
        self.left = left;
        seed.deserialize(&mut *self.reader).map(Some)
    }

    fn size_hint(&self) -> Option<usize> {
        Some(self.reader.unread_bytes().min(self.left as usize))
    }
}

impl<'de> MapAccess<'de> for Items<'_, 'de> {
    type Error = ReadError;

    fn next_key_seed<K: DeserializeSeed<'de>>(&mut self, seed: K) -> Result<Option<K::Value>, ReadError> {
        self.next_element_seed(seed)
    }

    #[inline(never)]
    fn next_value_seed<V: DeserializeSeed<'de>>(&mut self, seed: V) -> Result<V::Value, ReadError> {
        seed.deserialize(&mut *self.reader)
    }

    fn size_hint(&self) -> Option<usize> {
        SeqAccess::size_hint(self)
    }
}

struct Variant<'r, 'de> {
    reader: &'r mut Reader<'de>,
    has_content: bool,
}

impl<'r, 'de> Variant<'r, 'de> {
    fn content(self) -> Result<&'r mut Reader<'de>, ReadError> {
        if self.has_content { Ok(self.reader) } else { Err(ReadError::new(&"a variant lacks its content")) }
    }
}

impl<'de> EnumAccess<'de> for Variant<'_, 'de> {
    type Error = ReadError;
    type Variant = Self;

    fn variant_seed<V: DeserializeSeed<'de>>(self, seed: V) -> Result<(V::Value, Self), ReadError> {
        Ok((seed.deserialize(&mut *self.reader)?, self))
    }
}

impl<'de> VariantAccess<'de> for Variant<'_, 'de> {
    type Error = ReadError;

    fn unit_variant(self) -> Result<(), ReadError> {
        if self.has_content { self.reader.nil() } else { Ok(()) }
    }

    #[inline(never)]
    fn newtype_variant_seed<T: DeserializeSeed<'de>>(self, seed: T) -> Result<T::Value, ReadError> {
        seed.deserialize(self.content()?)
    }

    fn tuple_variant<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, ReadError> {
        self.content()?.deserialize_seq(visitor)
    }

    fn struct_variant<V: Visitor<'de>>(
        self,
        fields: &'static [&'static str],
        visitor: V,
    ) -> Result<V::Value, ReadError> {
        self.content()?.deserialize_struct("", fields, visitor)
    }
}
