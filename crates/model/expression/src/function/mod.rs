//! Describes each function of the language in one row: its name, arguments, first dialect, properties, cost and help.
//!
//! `table.rs` has the rows of the built-in functions, and [`library`] those of the functions that a formula defines. The
//! engines hold only the implementations. An algorithm for long numbers charges for its own steps, and a bound on the
//! value stands beside the code that relies on it.
//!
//! Plans, checksums and counted work depend on the rows. So only the help of a released function may change.

pub mod library;
mod row;
mod table;

use std::sync::LazyLock;

use self::library::LibraryFunction;
use self::table::BUILT_IN;
pub(crate) use self::{
    row::{Arguments, Help, Topic},
    table::{IS_POWER, IS_PRIME, IS_SQUARE},
};
pub use self::{
    row::{FunctionRow, Gives, Takes, WordCost},
    table::Function,
};
use crate::Dialect;

impl Function {
    pub const ALL: [Self; BUILT_IN.len() + LibraryFunction::COUNT] = {
        let mut all = [Self::Sqrt; BUILT_IN.len() + LibraryFunction::COUNT];
        let (built_in, library) = all.split_at_mut(BUILT_IN.len());
        built_in.copy_from_slice(BUILT_IN);
        let mut row = 0;
        while (row as usize) < library.len() {
            library[row as usize] = Self::Library(LibraryFunction(row));
            row += 1;
        }
        all
    };

    #[must_use]
    #[inline]
    pub fn row(self) -> &'static FunctionRow {
        table::row_of(self)
    }

    /// Returns the functions that have this name in `dialect`, in the order of their rows.
    pub fn named(name: &[u8], dialect: Dialect) -> impl Iterator<Item = Self> {
        static BY_FIRST_BYTE: LazyLock<Vec<Vec<(Function, &FunctionRow)>>> = LazyLock::new(|| {
            let mut lists = vec![Vec::new(); 1 << u8::BITS];
            for function in Function::ALL {
                let row = function.row();
                lists[usize::from(row.name.as_bytes()[0])].push((function, row));
            }
            lists
        });
        BY_FIRST_BYTE[name.first().map_or(0, |first| usize::from(*first))]
            .iter()
            .filter(move |(_, row)| row.name.as_bytes() == name && dialect.includes(row.since))
            .map(|(function, _)| *function)
    }

    /// Returns whether most of its values are not exact, even for integers.
    #[must_use]
    pub fn is_irrational(self) -> bool {
        self.row().gives == Gives::Real
    }

    /// Returns whether the checksum of a scan with real terms takes its integer values. It leaves out the functions that
    /// may give a real number, and those of which `%` may compute only a remainder.
    #[must_use]
    pub fn is_evidence(self) -> bool {
        let row = self.row();
        !matches!(row.gives, Gives::Real | Gives::Argument) && !row.is_modular
    }
}

/// Returns all rows, also those that give a truth.
pub(crate) fn rows() -> impl Iterator<Item = &'static FunctionRow> {
    Function::ALL.into_iter().map(Function::row).chain([&IS_PRIME, &IS_SQUARE, &IS_POWER])
}
