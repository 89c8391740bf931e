//! Reads one TOML table and checks its keys, types and bounds. Errors are collected without stopping, so that
//! all of them can be reported.

use std::ops::{Range, RangeInclusive};

use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

use super::{Fault, Faults, did_you_mean, quoted};

/// The keys that a table may have.
#[derive(Debug, Clone, Copy)]
pub struct Keys<'k> {
    /// The dotted name of the table. Empty at the top level.
    pub table: &'k str,
    pub known: &'k [&'k str],
}

impl<'k> Keys<'k> {
    /// The last component of the table's name.
    fn key(&self) -> &'k str {
        self.table.rsplit('.').next().unwrap_or(self.table)
    }
}

/// A value and its byte offset in the file.
#[derive(Debug, Clone, Copy)]
pub struct Located<T> {
    pub value: T,
    pub offset: usize,
}

/// The result of reading one key.
#[derive(Debug, Clone, Copy)]
pub enum Field<T> {
    Absent,
    /// The value is invalid, and the error has already been reported.
    Bad,
    Good(Located<T>),
}

impl<T> Field<T> {
    pub fn good(self) -> Option<Located<T>> {
        match self {
            Self::Good(located) => Some(located),
            Self::Absent | Self::Bad => None,
        }
    }

    /// Returns the value, `absent` if the key is missing, or `None` if the value is invalid.
    pub fn or(self, absent: T) -> Option<T> {
        match self {
            Self::Absent => Some(absent),
            Self::Bad => None,
            Self::Good(located) => Some(located.value),
        }
    }

    pub fn is_absent(&self) -> bool {
        matches!(self, Self::Absent)
    }

    /// Converts a valid value with `read`, which must report an error whenever it returns `None`.
    pub fn and_then<U>(self, read: impl FnOnce(T, usize) -> Option<U>) -> Field<U> {
        match self {
            Self::Absent => Field::Absent,
            Self::Bad => Field::Bad,
            Self::Good(Located { value, offset }) => {
                read(value, offset).map_or(Field::Bad, |value| Field::Good(Located { value, offset }))
            }
        }
    }
}

/// The string elements of a list.
#[derive(Debug)]
pub struct Texts<'t> {
    pub texts: Vec<Text<'t>>,
    /// Whether every element was a string. Other elements have already been reported.
    pub are_all: bool,
}

/// A string and its byte range in the file, including the quotes.
#[derive(Debug, Clone)]
pub struct Text<'t> {
    pub value: &'t str,
    pub written: Range<usize>,
}

/// A TOML table with its allowed keys.
#[derive(Debug)]
pub struct Section<'t> {
    keys: Keys<'t>,
    table: &'t DeTable<'t>,
    offset: usize,
}

impl<'t> Section<'t> {
    /// Wraps the whole document. The caller must handle unknown keys, as with [`Self::unchecked_table`].
    #[must_use]
    pub fn unchecked_top(keys: Keys<'t>, document: &'t DeTable<'t>) -> Self {
        Self { keys, table: document, offset: 0 }
    }

    /// Reports every unknown key.
    pub fn check_keys<F: From<Fault>>(&self, faults: &mut Faults<F>) {
        for (name, offset, _) in self.unknown_keys() {
            faults.push(offset, self.unknown(name));
        }
    }

    /// Returns the name, offset and value of each unknown key.
    pub fn unknown_keys(&self) -> impl Iterator<Item = (&'t str, usize, &'t DeValue<'t>)> {
        let named =
            self.table.iter().map(|(key, value)| (&**key.get_ref(), key.span().start, value.get_ref()));
        named.filter(|(name, _, _)| !self.keys.known.contains(name))
    }

    /// Builds the error for an unknown key.
    pub fn unknown(&self, name: &str) -> Fault {
        Fault::UnknownKey {
            key: quoted(name),
            place: self.place(),
            help: did_you_mean(name, self.keys.known),
        }
    }

    fn place(&self) -> String {
        if self.keys.table.is_empty() { String::new() } else { format!(" in [{}]", self.keys.table) }
    }

    /// The byte offset of the table.
    pub fn offset(&self) -> usize {
        self.offset
    }

    /// The byte offset of `key`, or of the table if the key is missing.
    pub fn offset_of(&self, key: &str) -> usize {
        let place = |(key, value): (&Spanned<_>, &Spanned<DeValue<'_>>)| match value.get_ref() {
            // For a table header, point at its opening bracket.
            DeValue::Table(_) => key.span().start.min(value.span().start),
            _ => key.span().start,
        };
        self.table.get_key_value(key).map_or(self.offset, place)
    }

    pub fn has(&self, key: &str) -> bool {
        self.table.contains_key(key)
    }

    /// Reports a missing key, unless a syntax error may have hidden it.
    pub fn missing<F: From<Fault>>(&self, key: &str, example: &str, faults: &mut Faults<F>) {
        if !faults.is_broken() {
            faults.push(
                self.offset,
                Fault::Missing { key: key.to_owned(), place: self.place(), example: example.to_owned() },
            );
        }
    }

    /// Reads a required key with `read`, and reports it if it is missing.
    pub fn needed<T, F: From<Fault>>(
        &self,
        key: &'static str,
        example: &'static str,
        faults: &mut Faults<F>,
        read: impl FnOnce(&Self, &'static str, &'static str, &mut Faults<F>) -> Field<T>,
    ) -> Option<Located<T>> {
        let field = read(self, key, example, faults);
        if field.is_absent() {
            self.missing(key, example, faults);
        }
        field.good()
    }

    /// Reads a nested table and reports its unknown keys.
    pub fn table<F: From<Fault>>(&self, keys: Keys<'t>, faults: &mut Faults<F>) -> Field<Section<'t>> {
        let field = self.unchecked_table(keys, faults);
        if let Field::Good(table) = &field {
            table.value.check_keys(faults);
        }
        field
    }

    /// Like [`Self::table`], but the caller must handle unknown keys.
    pub fn unchecked_table<F: From<Fault>>(
        &self,
        keys: Keys<'t>,
        faults: &mut Faults<F>,
    ) -> Field<Section<'t>> {
        let Some(value) = self.table.get(keys.key()) else { return Field::Absent };
        let offset = self.offset_of(keys.key());
        match value.get_ref() {
            DeValue::Table(table) => Field::Good(Located { value: Section { keys, table, offset }, offset }),
            other => {
                let example = "a table: its name in brackets, then one key a line";
                faults.push(offset, wrong_type(keys.key(), "a table", type_of(other), example));
                Field::Bad
            }
        }
    }

    /// Reads an array of tables. The field is invalid if any element is not a table.
    pub fn tables<F: From<Fault>>(&self, keys: Keys<'t>, faults: &mut Faults<F>) -> Field<Vec<Section<'t>>> {
        let example = "its name in double brackets, then one key a line";
        let read = self.read(keys.key(), "a list of tables", example, faults, |value| match value {
            DeValue::Array(elements) => {
                let tables = elements.iter().map(|element| match element.get_ref() {
                    DeValue::Table(table) => Some((table, element.span().start)),
                    _ => None,
                });
                tables.collect::<Option<Vec<_>>>()
            }
            _ => None,
        });
        read.and_then(|tables, _| {
            let open = |(table, offset)| Section { keys, table, offset };
            let tables: Vec<Section<'t>> = tables.into_iter().map(open).collect();
            for table in &tables {
                table.check_keys(faults);
            }
            Some(tables)
        })
    }

    pub fn string<F: From<Fault>>(&self, key: &str, example: &str, faults: &mut Faults<F>) -> Field<&'t str> {
        self.read(key, "a string", example, faults, |value| match value {
            DeValue::String(text) => Some(&**text),
            _ => None,
        })
    }

    pub fn boolean<F: From<Fault>>(&self, key: &str, example: &str, faults: &mut Faults<F>) -> Field<bool> {
        self.read(key, "true or false", example, faults, |value| match value {
            DeValue::Boolean(value) => Some(*value),
            _ => None,
        })
    }

    /// Reads an integer of any size as its digits and radix.
    pub fn digits<F: From<Fault>>(
        &self,
        key: &str,
        example: &str,
        faults: &mut Faults<F>,
    ) -> Field<(&'t str, u32)> {
        self.read(key, "an integer", example, faults, |value| match value {
            DeValue::Integer(number) => Some((number.as_str(), number.radix())),
            _ => None,
        })
    }

    pub fn integer<F: From<Fault>>(
        &self,
        key: &str,
        bounds: RangeInclusive<u64>,
        example: &str,
        faults: &mut Faults<F>,
    ) -> Field<u64> {
        self.digits(key, example, faults).and_then(|(digits, radix), offset| {
            let number = u64::from_str_radix(digits, radix).ok().filter(|number| bounds.contains(number));
            if number.is_none() {
                let value =
                    if radix == 10 { quoted(digits) } else { format!("{} (base {radix})", quoted(digits)) };
                let (min, max) = (*bounds.start(), *bounds.end());
                faults.push(offset, Fault::OutOfBounds { key: key.to_owned(), value, min, max });
            }
            number
        })
    }

    /// Like [`Section::integer`], for a `u32`.
    pub fn number<F: From<Fault>>(
        &self,
        key: &str,
        bounds: RangeInclusive<u32>,
        example: &str,
        faults: &mut Faults<F>,
    ) -> Field<u32> {
        let bounds = u64::from(*bounds.start())..=u64::from(*bounds.end());
        self.integer(key, bounds, example, faults).and_then(|number, _| u32::try_from(number).ok())
    }

    /// Returns whether the value of `key` is `false`.
    pub fn is_off(&self, key: &str) -> bool {
        matches!(self.table.get(key).map(Spanned::get_ref), Some(DeValue::Boolean(false)))
    }

    /// Reads a number from 0 to 1, multiplies it by `whole` and rounds the product.
    pub fn parts(&self, key: &str, whole: f64) -> Option<u64> {
        let digits = match self.table.get(key)?.get_ref() {
            DeValue::Float(number) => number.as_str(),
            DeValue::Integer(number) => number.as_str(),
            _ => return None,
        };
        let number = digits.parse::<f64>().ok().filter(|number| (0.0..=1.0).contains(number))?;
        #[expect(
            clippy::cast_possible_truncation,
            clippy::cast_sign_loss,
            reason = "between 0 and 10^12"
        )]
        let parts = (number * whole).round() as u64;
        Some(parts)
    }

    pub fn signed_integer<F: From<Fault>>(
        &self,
        key: &str,
        example: &str,
        faults: &mut Faults<F>,
    ) -> Field<i64> {
        self.read(key, "an integer of at most 63 bits", example, faults, |value| match value {
            DeValue::Integer(number) => i64::from_str_radix(number.as_str(), number.radix()).ok(),
            _ => None,
        })
    }

    /// Reads a list of strings, and reports each element of another type.
    pub fn strings<F: From<Fault>>(
        &self,
        key: &str,
        example: &str,
        faults: &mut Faults<F>,
    ) -> Field<Texts<'t>> {
        let read = self.read(key, "a list of strings", example, faults, |value| match value {
            DeValue::Array(elements) => Some(elements),
            _ => None,
        });
        read.and_then(|elements, _| {
            let mut texts = Vec::with_capacity(elements.len());
            for element in elements {
                match element.get_ref() {
                    DeValue::String(value) => texts.push(Text { value, written: element.span() }),
                    other => {
                        let fault = wrong_type(key, "a list of strings", list_with(other), example);
                        faults.push(element.span().start, fault);
                    }
                }
            }
            let are_all = texts.len() == elements.len();
            Some(Texts { texts, are_all })
        })
    }

    fn read<T, F: From<Fault>>(
        &self,
        key: &str,
        expected: &'static str,
        example: &str,
        faults: &mut Faults<F>,
        get: impl FnOnce(&'t DeValue<'t>) -> Option<T>,
    ) -> Field<T> {
        let Some(value) = self.table.get(key) else { return Field::Absent };
        let offset = value.span().start;
        let Some(value) = get(Spanned::get_ref(value)) else {
            faults.push(offset, wrong_type(key, expected, type_of(value.get_ref()), example));
            return Field::Bad;
        };
        Field::Good(Located { value, offset })
    }
}

fn wrong_type(key: &str, expected: &'static str, found: &'static str, example: &str) -> Fault {
    Fault::WrongType { key: key.to_owned(), expected, found, example: example.to_owned() }
}

fn type_of(value: &DeValue<'_>) -> &'static str {
    match value {
        DeValue::String(_) => "a string",
        DeValue::Integer(_) => "an integer",
        DeValue::Float(_) => "a float",
        DeValue::Boolean(_) => "true or false",
        DeValue::Datetime(_) => "a date or time",
        DeValue::Array(_) => "a list",
        DeValue::Table(_) => "a table",
    }
}

fn list_with(value: &DeValue<'_>) -> &'static str {
    match value {
        DeValue::String(_) => "a list of strings",
        DeValue::Integer(_) => "a list with an integer in it",
        DeValue::Float(_) => "a list with a float in it",
        DeValue::Boolean(_) => "a list with true or false in it",
        DeValue::Datetime(_) => "a list with a date or time in it",
        DeValue::Array(_) => "a list with a list in it",
        DeValue::Table(_) => "a list with a table in it",
    }
}
