//! Reads and writes the tables of a job file, and defines their errors. The `kinds` and `policy` modules
//! interpret the tables.

mod errors;
mod fault;
mod written;

use std::path::{Component, Path};

use wire::limits::TEXT_BYTES_MAX;

use crate::strict_toml;

pub(crate) use crate::strict_toml::{Field, Located, Section, Text, Texts, did_you_mean, nearest, quoted};
pub use errors::{JobFileError, JobFileErrors};
pub use fault::JobFileFault;
pub(crate) use fault::OwnFault;
pub(crate) use written::{TableText, list, string};

pub(crate) type Faults = strict_toml::Faults<JobFileFault>;
pub(crate) type Keys = strict_toml::Keys<'static>;

impl Section<'_> {
    /// Reads the path of a file or directory, relative to the job file. Strips any leading `./`.
    pub(crate) fn path_beside(
        &self,
        key: &'static str,
        example: &'static str,
        faults: &mut Faults,
    ) -> Field<String> {
        self.string(key, example, faults).and_then(|written, offset| {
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
        })
    }
}
