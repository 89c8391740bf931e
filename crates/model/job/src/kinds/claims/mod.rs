//! Implements claims: jobs of kind `digits` that verify the decimals in a user's file.
//!
//! The client reduces the file to a [`ClaimManifest`] (`manifest.rs`) and to pieces of packed digits
//! (`packing.rs`). The plan picks the tasks (`plan.rs`, `task.rs`). Their outcomes give a [`NumberVerdict`] on each
//! number (`comparer.rs`, `spots.rs`), and these give the [`ClaimVerdict`] (`verdict.rs`).
//! A hexadecimal window shows that some decimal is wrong (`window.rs`). A search finds it (`search.rs`), and adds
//! each of its steps to the plan as a stage (`growth.rs`).

mod account;
mod assembler;
mod comparer;
mod conclusion;
mod constant;
mod doubts;
mod growth;
mod history;
mod manifest;
mod mistake;
mod number_verdict;
mod packing;
mod plan;
mod radius;
mod radix;
mod resemblance;
mod search;
mod spots;
mod stage;
mod task;
mod verdict;
mod window;

use std::{any::Any, str::FromStr, sync::Arc};

use wire::limits::{DECIMALS_MAX, EARLIER_DECIMALS_MAX};

pub use account::{BlocksRead, FileAccount, LineSpan, SetEnd, SkipReason, SkippedLines};
pub use constant::{ClaimedConstant, SpelledConstant, TaskConstant};
pub use doubts::{LayoutDoubts, LayoutSeam, PassedGroup};
pub use manifest::{ClaimManifest, ClaimedNumber, DigitsEnd, NumberBasis, NumberForm, SpotCheck};
pub use mistake::Mistake;
pub use number_verdict::{ClaimFinding, ClaimProof, NumberEnding, NumberVerdict};
pub use packing::{
    DECIMALS_PER_PIECE, DECIMALS_PER_WORD, DigitPacker, FOLLOWING_DECIMALS, FractionDigits, PackedDecimals,
};
pub use plan::ClaimTasks;
pub use radius::Radius;
pub use radix::{Radix, digit_value};
pub use stage::SearchStage;
pub use task::{CommonPrefix, Conversion, ConvertedDecimals, Excerpts, FileComparison, RadixComparison};
pub use verdict::ClaimVerdict;
pub use window::ENDING_DECIMALS;

use crate::{
    answers::Version,
    capability::Capability,
    file::{
        JobFaults, JobFileErrors, JobFileFault, JobKeys, Section, TableFault, TableWriter, did_you_mean,
        quoted,
    },
    kinds::{
        Attachment, AttachmentData, FileFormat, NormalizedInput, Work,
        closed_form::{self, CLOSED_FORMS, ClosedFormDigits},
        digits::{Constant, LONG_DECIMALS},
        traits::{GrowthRule, Table, TaskList, WorkKind},
    },
    policy::TaskMethods,
    value::ValueForm,
};

/// The number of leading decimals that are always computed and compared. A window misses a difference that is
/// a short sum of powers of two, and only an error in the first few decimals is such a sum by accident.
pub const HEAD_DECIMALS: u64 = 10_000;

/// The claim that a file holds the decimals of a constant.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Claim {
    pub constant: ClaimedConstant,
    /// Whether the job calls the constant `log(N)`.
    pub is_named_log: bool,
    /// The file's path, relative to the job file.
    pub file: String,
    /// The number of decimals to verify, or `None` for all that the file has.
    pub decimals: Option<u64>,
    pub method: ClaimMethod,
    /// Whether every digit must be the constant's, also one that is rounded or beyond a stated precision.
    pub is_strict: bool,
    /// Whether the file is refused if one of its long numbers cannot be checked.
    pub wants_all: bool,
    /// If set, the workers report the file's hexadecimal digits from this decimal on, for a search.
    pub search_from: Option<u64>,
}

/// What a reader looks for in the file of a claim.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct WantedDigits {
    pub constant: ClaimedConstant,
    /// Whether the file's first digits suggested the constant, and nobody has claimed it.
    pub is_guessed: bool,
    /// The sign, the integer part and the first decimals of a closed form. The reader knows those of a named constant.
    pub first_digits: Option<String>,
    /// The reader stops within a number that has more digits than this, and leaves the rest of the file unread.
    pub beginning_digits: Option<u64>,
}

impl From<Constant> for WantedDigits {
    fn from(constant: Constant) -> Self {
        Self { constant: constant.into(), is_guessed: false, first_digits: None, beginning_digits: None }
    }
}

/// How a claim is verified.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum ClaimMethod {
    /// A window if the constant has a formula for one. A search takes whichever way is less work.
    #[default]
    Cheapest,
    /// A window, and a search halves to the end.
    Window,
    /// Every decimal is computed and compared.
    Computation,
}

impl ClaimMethod {
    const ALL: [Self; 3] = [Self::Cheapest, Self::Window, Self::Computation];

    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Cheapest => "cheapest",
            Self::Window => "window",
            Self::Computation => "computation",
        }
    }
}

/// A name that is no [`ClaimMethod`]. The message suggests the nearest one.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[error("{help}")]
pub struct UnknownClaimMethod {
    help: String,
}

impl FromStr for ClaimMethod {
    type Err = UnknownClaimMethod;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let known = Self::ALL.into_iter().find(|method| method.name() == text);
        known.ok_or_else(|| UnknownClaimMethod { help: did_you_mean(text, &Self::ALL.map(Self::name)) })
    }
}

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
enum ClaimFault {
    #[error("`{0}` applies to a file of digits; add `claim = \"FILE\"`, or remove it")]
    WithoutClaim(&'static str),
    #[error(
        "{0} has no formula for a window of hexadecimal digits, as pi, ln2 and catalan have; leave out the method"
    )]
    NoWindow(ClaimedConstant),
    #[error("every spot check of the file is beyond decimal {0}; raise `decimals`, or leave it out")]
    NoSpotWithin(u64),
    #[error(
        "the description of the file of digits is missing or malformed; submit the job with `coordinator submit`"
    )]
    Manifest,
}

impl TableFault for ClaimFault {}

/// The work that a `[digits]` table requests: decimals, or the verdict on a claim.
pub(super) struct DigitsTable(Work);

impl From<DigitsTable> for Work {
    fn from(table: DigitsTable) -> Self {
        table.0
    }
}

impl Table for DigitsTable {
    const KEYS: JobKeys = JobKeys {
        table: "digits",
        known: &["constant", "equals", "decimals", "claim", "method", "strict", "all", "search_from"],
    };
    const EXAMPLE: &'static str = "a table [digits] with `constant` and `decimals`";
    const METHODS: TaskMethods = TaskMethods { formulas: 2, engines: 2, audited: 1 };
    const CAPABILITIES: &'static [&'static Capability] = &[&LONG_DECIMALS, &CLOSED_FORMS];

    fn read(section: &Section<'_>, _text: &str, faults: &mut JobFaults) -> Option<Self> {
        if section.has("claim") {
            return Some(Self(Claim::read(section, faults)?.into()));
        }
        for key in ["method", "strict", "all", "search_from"].into_iter().filter(|key| section.has(key)) {
            faults.push(section.offset_of(key), ClaimFault::WithoutClaim(key));
        }
        Some(Self(closed_form::read_decimals(section, faults)?))
    }
}

impl Claim {
    fn read(section: &Section<'_>, faults: &mut JobFaults) -> Option<Self> {
        let named = SpelledConstant::read(section, faults);
        let constant = named.as_ref().map(|named| named.constant.clone());
        let file = section.relative_path("claim", "`claim = \"pi.txt\"`", faults).valid();
        let mut optional = |key, example| {
            let read = section.integer(key, 1..=DECIMALS_MAX, example, faults);
            read.and_then(|value, _| Some(Some(value))).or(None)
        };
        let decimals = optional("decimals", "`decimals = 1_000_000`");
        let search_from = optional("search_from", "`search_from = 500_000`");
        let is_strict = section.boolean("strict", "`strict = true`", faults).or(false);
        let wants_all = section.boolean("all", "`all = true`", faults).or(false);
        let method = section.string("method", "`method = \"computation\"`", faults);
        let method = method.and_then(|value, offset| {
            let fault = match (value.parse(), &constant) {
                (Ok(ClaimMethod::Window), Some(constant)) if constant.hexadecimal().is_none() => {
                    ClaimFault::NoWindow(constant.clone()).into()
                }
                (Ok(method), _) => return Some(method),
                (Err(UnknownClaimMethod { help }), _) => {
                    JobFileFault::UnknownValue { key: "method", value: quoted(value), help }
                }
            };
            faults.push(offset, fault);
            None
        });
        Some(Self {
            constant: constant?,
            is_named_log: named?.is_named_log,
            is_strict: is_strict?,
            wants_all: wants_all?,
            file: file?.value,
            decimals: decimals?,
            method: method.or(ClaimMethod::Cheapest)?,
            search_from: search_from?,
        })
    }

    /// Says how much of its file the claim needs. A file within the limit of earlier releases is read to its end, so
    /// that it has the same manifest as with them.
    #[must_use]
    pub fn wanted_digits(&self) -> WantedDigits {
        let with_following = |decimals: u64| {
            decimals.saturating_add(FOLLOWING_DECIMALS).clamp(EARLIER_DECIMALS_MAX, DECIMALS_MAX)
        };
        WantedDigits {
            constant: self.constant.clone(),
            is_guessed: false,
            first_digits: None,
            beginning_digits: self.decimals.map(with_following),
        }
    }

    /// Returns the decimals of the claim's constant that are compared with a file, if that constant is a closed form.
    #[must_use]
    pub fn form_computation(&self, manifest: &ClaimManifest) -> Option<ClosedFormDigits> {
        let ClaimedConstant::Form(form) = &self.constant else { return None };
        let tasks = ClaimTasks::new(self, Arc::new(manifest.clone())).ok()?;
        Some(form.first(tasks.last_decimal()?))
    }

    /// The constant as the job names it.
    fn constant_name(&self) -> String {
        SpelledConstant { constant: self.constant.clone(), is_named_log: self.is_named_log }.to_string()
    }

    /// `file` is the text of the manifest.
    fn tasks(&self, file: Option<&str>) -> Result<ClaimTasks, ClaimFault> {
        let manifest = file.and_then(ClaimManifest::parse).ok_or(ClaimFault::Manifest)?;
        ClaimTasks::new(self, Arc::new(manifest))
    }

    fn error(&self, fault: ClaimFault) -> JobFileErrors {
        let mut faults = JobFaults::default();
        faults.push(0, fault);
        faults.into_errors("", Some(&self.file))
    }
}

impl WorkKind for Claim {
    fn name(&self) -> &'static str {
        DigitsTable::KEYS.table
    }

    fn methods(&self) -> TaskMethods {
        TaskMethods { formulas: self.constant.formulas().len(), engines: 2, audited: 0 }
    }

    fn states_identity(&self) -> bool {
        self.constant.equals().is_some()
    }

    fn value_form(&self) -> ValueForm {
        ValueForm::Assessment
    }

    fn attachments(&self) -> Vec<Attachment<'_>> {
        vec![Attachment::Formatted(&self.file, FileFormat::Digits(self))]
    }

    fn may_read_pieces(&self) -> bool {
        true
    }

    fn normalize(&self, mut files: Vec<AttachmentData>) -> Result<NormalizedInput, JobFileErrors> {
        let Some(AttachmentData::Text(manifest)) = files.pop() else {
            return Err(self.error(ClaimFault::Manifest));
        };
        Ok(NormalizedInput { file: Some(manifest.into()), ..NormalizedInput::default() })
    }

    fn write(&self, table: &mut TableWriter) {
        table.text("constant", &self.constant_name());
        if let Some(equals) = self.constant.equals() {
            table.text("equals", equals);
        }
        table.text("claim", &self.file);
        table.text("method", self.method.name());
        if self.is_strict {
            table.plain("strict", true);
        }
        if self.wants_all {
            table.plain("all", true);
        }
        for (key, value) in [("decimals", self.decimals), ("search_from", self.search_from)] {
            if let Some(value) = value {
                table.plain(key, value);
            }
        }
    }

    fn plan(&self, file: Option<Arc<str>>, _answers: Version) -> Result<Arc<dyn TaskList>, JobFileErrors> {
        Ok(Arc::new(self.tasks(file.as_deref()).map_err(|fault| self.error(fault))?))
    }

    fn growth_rule(&self, tasks: &dyn TaskList) -> Option<Arc<dyn GrowthRule>> {
        let first: &ClaimTasks = (tasks as &dyn Any).downcast_ref()?;
        Some(Arc::new(growth::SearchRule::of(first.with_claim(self)?)?))
    }
}
