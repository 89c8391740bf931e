//! Registers the kinds of job. `traits.rs` says what a kind implements.
//!
//! A new kind gets a module here, an entry in [`KINDS`], and a variant each in [`Work`], [`Task`] and [`Outcome`].
//! Encodings name a variant, so its name must never change. Code outside a folder named `kinds` never matches on
//! these enums.

mod attachment;
pub mod claims;
pub mod closed_form;
pub mod comparison;
mod decimals;
pub mod digits;
mod excerpts;
pub mod expressions;
pub mod fleet_screening;
pub mod hex_digits;
pub mod programs;
pub mod series;
pub(crate) mod shortcuts;
mod table_entry;
pub(crate) mod traits;
pub(crate) mod value_difference;
pub(crate) mod value_header;

use serde::{Deserialize, Serialize};

pub use attachment::{Attachment, AttachmentData, DirectoryFile, NormalizedInput};
pub(crate) use closed_form::CLOSED_FORMS;
pub use expressions::{SearchRange, SearchView};
pub(crate) use table_entry::KindEntry;
pub use traits::{Assessment, BareFileJob, GrowthWording, RepairedJob};
use traits::{OutcomeKind, TaskKind, WorkKind};

use crate::screening;

/// Defines an enum with one variant per kind, and a `kind` method that returns the variant as a trait object.
macro_rules! registry {
    ($(#[$about:meta])* $list:ident of $role:ident { $($(#[$line:meta])* $name:ident($kind:ty),)+ }) => {
        $(#[$about])*
        pub enum $list {
            $($(#[$line])* $name($kind),)+
        }

        impl $list {
            pub(crate) fn kind(&self) -> &dyn $role {
                match self {
                    $(Self::$name(kind) => kind,)+
                }
            }
        }

        $(impl From<$kind> for $list {
            fn from(kind: $kind) -> Self {
                Self::$name(kind)
            }
        })+
    };
}

registry! {
    /// The computation that a job requests.
    #[derive(Debug, Clone, PartialEq, Eq)]
    Work of WorkKind {
        /// Decimal digits of a constant.
        Digits(digits::Digits),
        /// Decimal digits of an expression.
        ClosedForm(closed_form::ClosedFormDigits),
        /// The verdict on a file of decimals.
        Claim(claims::Claim),
        /// A window of hexadecimal digits of a constant.
        HexDigits(hex_digits::HexDigits),
        /// Decimal digits of a positive number, computed with two formulas that the job supplies.
        Series(series::SeriesDigits),
        Expressions(expressions::Expressions),
        /// The output of a program that the job supplies.
        Program(programs::Program),
        /// The verdict on each core and card of some workers.
        Screening(fleet_screening::FleetScreening),
    }
}

impl Work {
    /// Returns whether the job tests workers, whose outcomes are then reports and not answers.
    #[must_use]
    pub fn is_screening(&self) -> bool {
        matches!(self, Self::Screening(_))
    }
}

/// The job file table of each kind.
pub(crate) const KINDS: &[KindEntry] = &[
    KindEntry::of::<claims::DigitsTable>(),
    KindEntry::of::<hex_digits::HexDigits>(),
    KindEntry::of::<series::SeriesDigits>(),
    KindEntry::of::<expressions::Expressions>(),
    KindEntry::of::<programs::Program>(),
    KindEntry::of::<fleet_screening::FleetScreening>(),
];

registry! {
    /// A unit of computation for a worker.
    #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
    Task of TaskKind {
        /// The first decimals of a constant, truncated.
        Digits(digits::Digits),
        /// A batch of independent expressions.
        Expressions(expressions::Batch),
        /// One expression for every integer of a range.
        Range(expressions::RangeTask),
        /// A range of terms of a BBP-type series, summed modulo 1.
        HexTerms(hex_digits::HexTerms),
        /// The first decimals of a positive number defined by two formulas of the job, truncated.
        Series(series::SeriesDigits),
        /// Runs of a program that the job supplies.
        Program(programs::ProgramTask),
        /// Windows of hexadecimal digits of the number in a file.
        Conversion(claims::Conversion),
        /// The decimals in a file against those of a constant.
        Comparison(claims::FileComparison),
        /// The decimals of a constant at given places.
        Excerpts(claims::Excerpts),
        /// The digits in a file against those of a multiple of a constant, in any base.
        RadixComparison(claims::RadixComparison),
        /// The decimals in a file against those of a closed form.
        FormComparison(claims::FileComparison<closed_form::ClosedForm>),
        /// The decimals of a closed form at given places.
        FormExcerpts(claims::Excerpts<closed_form::ClosedForm>),
        /// The digits in a file against those of a closed form, in any base.
        FormRadixComparison(claims::RadixComparison<closed_form::ClosedForm>),
        /// A range of the points of a statement.
        Scan(expressions::ScanTask),
        /// The tests of one worker's cores and cards.
        Screening(screening::ScreeningTask),
        /// The first decimals of an expression, truncated towards zero.
        ClosedForm(closed_form::ClosedFormDigits),
    }
}

registry! {
    /// The canonical result of a task.
    #[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
    Outcome of OutcomeKind {
        /// A minus if the number is negative, the integer part, a point and the requested decimals, in ASCII. Excerpts have only decimals.
        Digits(String),
        /// One answer per expression, in order.
        Answers(Vec<expressions::Answer>),
        Range(expressions::RangeAnswer),
        /// The sum of a range of terms modulo 1, at the precision that the task specifies.
        HexSum(hex_digits::Fraction),
        /// The result of each run of a program, in order.
        Runs(Vec<programs::Run>),
        Converted(claims::ConvertedDecimals),
        Compared(claims::CommonPrefix),
        Scan(expressions::ScannedBlocks),
        Screened(screening::MachineReport),
    }
}

/// Describes tasks that a job adds to its plan, because they follow from the accepted outcomes of all earlier ones.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum Stage {
    /// A step of the search for a claim's first wrong decimal.
    Search(claims::SearchStage),
    /// The next steps of the lines that have asked for a scan.
    Lines(expressions::LineStage),
}

/// The format of an [`Attachment::Formatted`]. The package `user_files` has a reader for each.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileFormat<'s> {
    /// The claimed digits of a constant, in any supported layout.
    Digits(&'s claims::Claim),
}
