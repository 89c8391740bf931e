//! Prints the findings of `worker screen` and `coordinator screen`, and gives their exit code.

mod ocp;

use std::time::{Duration, SystemTime};

use job::screening::ScreeningFindings;
use wire::{limits::SCREENING_MS_MAX, unit::UnitVerdict};

use crate::exit;

/// The exit code of every error but wrong usage, so that no error reads as a fault of the hardware.
pub const ERROR_EXIT_CODE: u8 = exit::INCOMPLETE;

/// The form in which findings are printed.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, clap::ValueEnum)]
pub enum FindingsFormat {
    /// A report for people
    #[default]
    Text,
    /// One line of at most 80 characters, for health checks
    Line,
    /// One JSON object
    Json,
    /// Lines of JSON in the Open Compute Project's format for diagnostics
    Ocp,
}

/// The flags that choose a [`FindingsFormat`].
#[derive(Debug, Clone, Copy, clap::Args)]
pub struct FindingsFormatArgs {
    /// The form of the report
    #[arg(long, value_enum, default_value_t)]
    format: FindingsFormat,
    /// The same as --format json
    #[arg(long, conflicts_with = "format")]
    json: bool,
}

impl FindingsFormatArgs {
    #[must_use]
    pub fn format(self) -> FindingsFormat {
        if self.json { FindingsFormat::Json } else { self.format }
    }
}

impl FindingsFormat {
    /// Returns the text to print, which ends with a line feed. `started` is when the screening began.
    #[must_use]
    pub fn render(self, findings: &ScreeningFindings, started: SystemTime) -> String {
        match self {
            Self::Text => findings.to_string(),
            Self::Line => format!("{}\n", findings.headline()),
            Self::Json => format!("{}\n", findings.to_json()),
            Self::Ocp => ocp::lines(findings, started),
        }
    }
}

/// Returns 0 if all units pass, 1 if one fails, and otherwise 3.
#[must_use]
pub fn exit_code(findings: &ScreeningFindings) -> u8 {
    match findings.verdict() {
        UnitVerdict::Pass => exit::DONE,
        UnitVerdict::Fail => exit::FALSE,
        UnitVerdict::Unknown => exit::INCOMPLETE,
    }
}

/// Parses the value of `--for` or `--wait`.
///
/// # Errors
/// A message for clap, if the text is no time from a millisecond to a week.
pub fn parse_screening_time(text: &str) -> Result<Duration, String> {
    let time = humantime::parse_duration(text).map_err(|error| error.to_string())?;
    let is_allowed = (1..=u128::from(SCREENING_MS_MAX)).contains(&time.as_millis());
    is_allowed.then_some(time).ok_or_else(|| "the time must be from 1ms to 7days".to_owned())
}
