//! Reads one TOML table and checks its keys, types and bounds. Errors are collected without stopping, so that
//! all of them can be reported.

use std::{
    collections::BTreeMap,
    ops::{Range, RangeInclusive},
};

use toml::{
    Spanned,
    de::{DeTable, DeValue},
};

use super::{Faults, TomlFault, did_you_mean, quoted};

/// The keys that a table may have.
#[derive(Debug, Clone, Copy)]
pub struct TableKeys<'k> {
    /// The dotted name of the table. Empty at the top level.
    pub table: &'k str,
    pub known: &'k [&'k str],
}

impl<'k> TableKeys<'k> {
    /// The last component of the table's name.
    fn key(&self) -> &'k str {
        self.table.rsplit('.').next().unwrap_or(self.table)
    }
}

/// A value and its byte offset in the file.
#[derive(Debug, Clone, Copy)]
pub struct AtOffset<T> {
    pub value: T,
    pub offset: usize,
}

/// The result of reading one key.
#[derive(Debug, Clone, Copy)]
pub enum TomlField<T> {
    Absent,
    /// The value is invalid, and the error has already been reported.
    Invalid,
    Valid(AtOffset<T>),
}

impl<T> TomlField<T> {
    pub fn valid(self) -> Option<AtOffset<T>> {
        match self {
            Self::Valid(located) => Some(located),
            Self::Absent | Self::Invalid => None,
        }
    }

    /// Returns the value, `default` if the key is missing, or `None` if the value is invalid.
    pub fn or(self, default: T) -> Option<T> {
        match self {
            Self::Absent => Some(default),
            Self::Invalid => None,
            Self::Valid(located) => Some(located.value),
        }
    }

    pub fn is_absent(&self) -> bool {
        matches!(self, Self::Absent)
    }

    /// Converts a valid value with `read`, which must report an error whenever it returns `None`.
    pub fn and_then<U>(self, read: impl FnOnce(T, usize) -> Option<U>) -> TomlField<U> {
        match self {
            Self::Absent => TomlField::Absent,
            Self::Invalid => TomlField::Invalid,
            Self::Valid(AtOffset { value, offset }) => read(value, offset)
                .map_or(TomlField::Invalid, |value| TomlField::Valid(AtOffset { value, offset })),
        }
    }
}

/// The string elements of a list.
#[derive(Debug)]
pub struct TomlStrings<'t> {
    pub texts: Vec<TomlString<'t>>,
    /// Whether every element was a string. Other elements have already been reported.
    pub all_strings: bool,
}

/// A string and its byte range in the file, including the quotes.
#[derive(Debug, Clone)]
pub struct TomlString<'t> {
    pub value: &'t str,
    pub span: Range<usize>,
}

/// A TOML table with its allowed keys.
#[derive(Debug)]
pub struct Section<'t> {
    keys: TableKeys<'t>,
    table: &'t DeTable<'t>,
    offset: usize,
}

impl<'t> Section<'t> {
    /// Wraps the whole document. The caller must handle unknown keys, as with [`Self::unchecked_table`].
    #[must_use]
    pub fn unchecked_top(keys: TableKeys<'t>, document: &'t DeTable<'t>) -> Self {
        Self { keys, table: document, offset: 0 }
    }

    /// Reports every unknown key.
    pub fn check_keys<F: From<TomlFault>>(&self, faults: &mut Faults<F>) {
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
    pub fn unknown(&self, name: &str) -> TomlFault {
        TomlFault::UnknownKey {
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
        let start_of = |(key, value): (&Spanned<_>, &Spanned<DeValue<'_>>)| match value.get_ref() {
            // For a table header, point at its opening bracket.
            DeValue::Table(_) => key.span().start.min(value.span().start),
            _ => key.span().start,
        };
        self.table.get_key_value(key).map_or(self.offset, start_of)
    }

    pub fn has(&self, key: &str) -> bool {
        self.table.contains_key(key)
    }

    /// Reports a missing key, unless a syntax error may have hidden it.
    pub fn missing<F: From<TomlFault>>(&self, key: &str, example: &str, faults: &mut Faults<F>) {
        if !faults.has_syntax_errors() {
            faults.push(
                self.offset,
                TomlFault::Missing { key: key.to_owned(), place: self.place(), example: example.to_owned() },
            );
        }
    }

    /// Reads a required key with `read`, and reports it if it is missing.
    pub fn required<T, F: From<TomlFault>>(
        &self,
        key: &'static str,
        example: &'static str,
        faults: &mut Faults<F>,
        read: impl FnOnce(&Self, &'static str, &'static str, &mut Faults<F>) -> TomlField<T>,
    ) -> Option<AtOffset<T>> {
        let field = read(self, key, example, faults);
        if field.is_absent() {
            self.missing(key, example, faults);
        }
        field.valid()
    }

    /// Reads a nested table and reports its unknown keys.
    pub fn table<F: From<TomlFault>>(
        &self,
        keys: TableKeys<'t>,
        faults: &mut Faults<F>,
    ) -> TomlField<Section<'t>> {
        let field = self.unchecked_table(keys, faults);
        if let TomlField::Valid(table) = &field {
            table.value.check_keys(faults);
        }
        field
    }

    /// Like [`Self::table`], but the caller must handle unknown keys.
    pub fn unchecked_table<F: From<TomlFault>>(
        &self,
        keys: TableKeys<'t>,
        faults: &mut Faults<F>,
    ) -> TomlField<Section<'t>> {
        let Some(value) = self.table.get(keys.key()) else { return TomlField::Absent };
        let offset = self.offset_of(keys.key());
        match value.get_ref() {
            DeValue::Table(table) => {
                TomlField::Valid(AtOffset { value: Section { keys, table, offset }, offset })
            }
            other => {
                let example = "a table: its name in brackets, then one key per line";
                faults.push(offset, wrong_type(keys.key(), "a table", type_of(other), example));
                TomlField::Invalid
            }
        }
    }

    /// Reads an array of tables. The field is invalid if any element is not a table.
    pub fn tables<F: From<TomlFault>>(
        &self,
        keys: TableKeys<'t>,
        faults: &mut Faults<F>,
    ) -> TomlField<Vec<Section<'t>>> {
        let example = "its name in double brackets, then one key per line";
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

    pub fn string<F: From<TomlFault>>(
        &self,
        key: &str,
        example: &str,
        faults: &mut Faults<F>,
    ) -> TomlField<&'t str> {
        self.read(key, "a string", example, faults, |value| match value {
            DeValue::String(text) => Some(&**text),
            _ => None,
        })
    }

    pub fn boolean<F: From<TomlFault>>(
        &self,
        key: &str,
        example: &str,
        faults: &mut Faults<F>,
    ) -> TomlField<bool> {
        self.read(key, "true or false", example, faults, |value| match value {
            DeValue::Boolean(value) => Some(*value),
            _ => None,
        })
    }

    /// Reads an integer of any size as its digits and radix.
    pub fn digits<F: From<TomlFault>>(
        &self,
        key: &str,
        example: &str,
        faults: &mut Faults<F>,
    ) -> TomlField<(&'t str, u32)> {
        self.read(key, "an integer", example, faults, |value| match value {
            DeValue::Integer(number) => Some((number.as_str(), number.radix())),
            _ => None,
        })
    }

    pub fn integer<F: From<TomlFault>>(
        &self,
        key: &str,
        bounds: RangeInclusive<u64>,
        example: &str,
        faults: &mut Faults<F>,
    ) -> TomlField<u64> {
        self.digits(key, example, faults).and_then(|(digits, radix), offset| {
            let number = u64::from_str_radix(digits, radix).ok().filter(|number| bounds.contains(number));
            if number.is_none() {
                let value =
                    if radix == 10 { quoted(digits) } else { format!("{} (base {radix})", quoted(digits)) };
                let min = *bounds.start();
                let max = *bounds.end();
                faults.push(offset, TomlFault::OutOfBounds { key: key.to_owned(), value, min, max });
            }
            number
        })
    }

    /// Like [`Section::integer`], for a `u32`.
    pub fn number<F: From<TomlFault>>(
        &self,
        key: &str,
        bounds: RangeInclusive<u32>,
        example: &str,
        faults: &mut Faults<F>,
    ) -> TomlField<u32> {
        let bounds = u64::from(*bounds.start())..=u64::from(*bounds.end());
        self.integer(key, bounds, example, faults).and_then(|number, _| u32::try_from(number).ok())
    }

    /// Returns whether the value of `key` is `false`.
    pub fn is_off(&self, key: &str) -> bool {
        matches!(self.table.get(key).map(Spanned::get_ref), Some(DeValue::Boolean(false)))
    }

    /// Reads a number from 0 to 1, multiplies it by `scale` and rounds the product.
    pub fn scaled_fraction(&self, key: &str, scale: f64) -> Option<u64> {
        let digits = match self.table.get(key)?.get_ref() {
            DeValue::Float(number) => number.as_str(),
            DeValue::Integer(number) => number.as_str(),
            _ => return None,
        };
        let number = digits.parse::<f64>().ok().filter(|number| (0.0..=1.0).contains(number))?;
        #[expect(clippy::cast_possible_truncation, clippy::cast_sign_loss, reason = "between 0 and 10^12")]
        let parts = (number * scale).round() as u64;
        Some(parts)
    }

    pub fn signed_integer<F: From<TomlFault>>(
        &self,
        key: &str,
        example: &str,
        faults: &mut Faults<F>,
    ) -> TomlField<i64> {
        self.read(key, "an integer of at most 63 bits", example, faults, |value| match value {
            DeValue::Integer(number) => i64::from_str_radix(number.as_str(), number.radix()).ok(),
            _ => None,
        })
    }

    /// Reads a list of strings, and reports each element of another type.
    pub fn strings<F: From<TomlFault>>(
        &self,
        key: &str,
        example: &str,
        faults: &mut Faults<F>,
    ) -> TomlField<TomlStrings<'t>> {
        let read = self.read(key, "a list of strings", example, faults, |value| match value {
            DeValue::Array(elements) => Some(elements),
            _ => None,
        });
        read.and_then(|elements, _| {
            let mut texts = Vec::with_capacity(elements.len());
            for element in elements {
                match element.get_ref() {
                    DeValue::String(value) => texts.push(TomlString { value, span: element.span() }),
                    other => {
                        let fault = wrong_type(key, "a list of strings", list_with(other), example);
                        faults.push(element.span().start, fault);
                    }
                }
            }
            let all_strings = texts.len() == elements.len();
            Some(TomlStrings { texts, all_strings })
        })
    }

    /// Reads a list of integers that fit a `u32`.
    pub fn numbers<F: From<TomlFault>>(
        &self,
        key: &str,
        example: &str,
        faults: &mut Faults<F>,
    ) -> TomlField<Vec<u32>> {
        let expected = "a list of integers";
        self.read(key, expected, example, faults, DeValue::as_array).and_then(|elements, _| {
            let read = |element: &Spanned<DeValue<'_>>| {
                let number = match element.get_ref() {
                    DeValue::Integer(number) => {
                        u32::from_str_radix(number.as_str(), number.radix()).map_err(|_| {
                            let value = quoted(&number.to_string());
                            TomlFault::OutOfBounds {
                                key: key.to_owned(),
                                value,
                                min: 0,
                                max: u32::MAX.into(),
                            }
                        })
                    }
                    other => Err(wrong_type(key, expected, list_with(other), example)),
                };
                number.map_err(|fault| faults.push(element.span().start, fault)).ok()
            };
            elements.iter().map(read).collect()
        })
    }

    /// Reads a table of strings with any keys.
    pub fn named_strings<F: From<TomlFault>>(
        &self,
        key: &str,
        example: &str,
        faults: &mut Faults<F>,
    ) -> TomlField<BTreeMap<&'t str, &'t str>> {
        self.read(key, "a table of strings", example, faults, DeValue::as_table).and_then(|table, _| {
            let mut strings = BTreeMap::new();
            for (name, value) in table {
                let name: &'t str = name.get_ref();
                let DeValue::String(text) = value.get_ref() else {
                    let fault = wrong_type(&quoted(name), "a string", type_of(value.get_ref()), example);
                    faults.push(value.span().start, fault);
                    return None;
                };
                strings.insert(name, &**text);
            }
            Some(strings)
        })
    }

    fn read<T, F: From<TomlFault>>(
        &self,
        key: &str,
        expected: &'static str,
        example: &str,
        faults: &mut Faults<F>,
        get: impl FnOnce(&'t DeValue<'t>) -> Option<T>,
    ) -> TomlField<T> {
        let Some(value) = self.table.get(key) else { return TomlField::Absent };
        let offset = value.span().start;
        let Some(value) = get(Spanned::get_ref(value)) else {
            faults.push(offset, wrong_type(key, expected, type_of(value.get_ref()), example));
            return TomlField::Invalid;
        };
        TomlField::Valid(AtOffset { value, offset })
    }
}

fn wrong_type(key: &str, expected: &'static str, found: &'static str, example: &str) -> TomlFault {
    TomlFault::WrongType { key: key.to_owned(), expected, found, example: example.to_owned() }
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
        DeValue::String(_) => "a list with a string in it",
        DeValue::Integer(_) => "a list with an integer in it",
        DeValue::Float(_) => "a list with a float in it",
        DeValue::Boolean(_) => "a list with true or false in it",
        DeValue::Datetime(_) => "a list with a date or time in it",
        DeValue::Array(_) => "a list with a list in it",
        DeValue::Table(_) => "a list with a table in it",
    }
}
