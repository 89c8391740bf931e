//! Reads and writes the tables of a job file, and defines their errors. The `kinds` and `policy` modules
//! interpret the tables.

mod errors;
mod fault;
mod writer;

use std::{
    ops::RangeInclusive,
    path::{Component, Path},
    time::Duration,
};

use wire::limits::TEXT_BYTES_MAX;

use crate::strict_toml;

pub(crate) use crate::strict_toml::{
    AtOffset, Section, TomlField, TomlString, TomlStrings, did_you_mean, nearest, quoted,
};
pub use errors::{JobFileError, JobFileErrors};
pub use fault::JobFileFault;
pub(crate) use fault::TableFault;
pub(crate) use writer::{TableWriter, job_for_file, list, string};

pub(crate) type JobFaults = strict_toml::Faults<JobFileFault>;
pub(crate) type JobKeys = strict_toml::TableKeys<'static>;

impl Section<'_> {
    /// Reads the path of a file or directory, relative to the job file.
    pub(crate) fn relative_path(
        &self,
        key: &'static str,
        example: &'static str,
        faults: &mut JobFaults,
    ) -> TomlField<String> {
        self.string(key, example, faults)
            .and_then(|written, offset| relative_path(key, written, offset, faults))
    }

    /// Reads a duration such as `"5m"`, in milliseconds.
    pub(crate) fn duration_ms(
        &self,
        key: &'static str,
        bounds: RangeInclusive<u64>,
        example: &str,
        faults: &mut JobFaults,
    ) -> TomlField<u64> {
        self.string(key, example, faults).and_then(|value, offset| {
            let Ok(duration) = humantime::parse_duration(value) else {
                faults.push(offset, JobFileFault::Duration { key, value: quoted(value) });
                return None;
            };
            let duration_ms = u64::try_from(duration.as_millis()).unwrap_or(u64::MAX);
            if bounds.contains(&duration_ms) {
                return Some(duration_ms);
            }
            let format_ms = |ms| humantime::format_duration(Duration::from_millis(ms)).to_string();
            let min = format_ms(*bounds.start());
            let max = format_ms(*bounds.end());
            faults.push(offset, JobFileFault::DurationBounds { key, value: quoted(value), min, max });
            None
        })
    }
}

/// Checks a path that `key` gives at `offset`, and strips any leading `./`.
pub(crate) fn relative_path(
    key: &'static str,
    written: &str,
    offset: usize,
    faults: &mut JobFaults,
) -> Option<String> {
    let value = written.trim_start_matches("./");
    let is_plain = !value.is_empty()
        && value.len() <= TEXT_BYTES_MAX
        && !value.ends_with('/')
        && !value.chars().any(|character| character.is_control() || matches!(character, '\\' | ':'))
        && Path::new(value).components().all(|part| matches!(part, Component::Normal(_)));
    if !is_plain {
        faults.push(offset, JobFileFault::Path { key, value: quoted(written) });
    }
    is_plain.then(|| value.to_owned())
}
