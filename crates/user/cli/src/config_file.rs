//! Reads and validates the configuration file, up to a size limit. Each executable checks only its own table.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

use job::strict_toml::{self, FaultReport, Faults, Section, TableKeys, did_you_mean, position, quoted};
use toml::de::DeValue;
use user_files::text_file::{self, NotText, ReadError};
use wire::limits::CONFIG_FILE_BYTES_MAX;

use crate::{
    settings::{Setting, SettingType, TableSettings, WORKER_TABLE},
    worker_args::KEYS_OF_BOTH,
};

/// One table per executable.
const TABLES: [&str; 2] = ["coordinator", WORKER_TABLE];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum ConfigLocation {
    /// A path that the user gave. The file must exist.
    Explicit(PathBuf),
    /// The default path. The file is optional.
    Standard(PathBuf),
    /// No file: the user has no home directory or has disabled the file.
    Disabled,
}

#[derive(Debug, Default)]
pub(crate) struct FileValues {
    /// The value of each setting in the file, by key.
    pub(crate) values: BTreeMap<String, String>,
    /// The line number of each setting, by key.
    pub(crate) lines: BTreeMap<String, usize>,
}

#[derive(Debug, thiserror::Error)]
pub(crate) enum FileError {
    /// The file is missing or cannot be opened.
    #[error(
        "cannot read the configuration file {}: {source}; set --config or QUORATE_CONFIG to another file, or \
         to an empty string for none", path.display()
    )]
    Unreadable { path: PathBuf, source: io::Error },
    #[error(
        "the configuration file {} has more than {CONFIG_FILE_BYTES_MAX} bytes, the limit; check the path",
        path.display()
    )]
    TooLong { path: PathBuf },
    #[error("the configuration file {} {error}", path.display())]
    NotText { path: PathBuf, error: NotText },
    /// The file has syntax errors or invalid settings.
    #[error("the configuration file cannot be used\n{}", mistakes.lines(&format!("{}:", path.display())))]
    Invalid { path: PathBuf, mistakes: FaultReport<ConfigFault> },
}

/// One error in the configuration file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum ConfigFault {
    #[error(transparent)]
    Toml(#[from] strict_toml::TomlFault),
    #[error("unknown table [{table}]; {help}")]
    UnknownTable { table: String, help: String },
    #[error("`{key}` is outside the tables; move it under [coordinator] or [worker]")]
    OutsideTables { key: String },
    #[error("`{key}` is `{value}`, which cannot be used: {reason}{help}")]
    BadValue { key: String, value: String, reason: String, help: String },
}

/// What happens to the keys of a table that are not among the caller's settings.
#[derive(Clone, Copy)]
pub(crate) enum OtherKeys {
    Refused,
    Ignored,
}

/// Reads the file, if there is one. `table` and `settings` belong to the calling executable.
pub(crate) fn read(
    location: &ConfigLocation,
    table: &'static str,
    settings: &TableSettings,
) -> Result<Option<FileValues>, FileError> {
    let Some(mut found) = read_table(location, table, &settings.own, OtherKeys::Refused)? else {
        return Ok(None);
    };
    if settings.of_worker.is_empty() {
        return Ok(Some(found));
    }
    let of_worker = if settings.knows_worker_table() {
        let of_both = settings.own.iter().filter(|setting| KEYS_OF_BOTH.contains(&setting.key()));
        let known: Vec<Setting> = settings.of_worker.iter().chain(of_both).cloned().collect();
        read_table(location, WORKER_TABLE, &known, OtherKeys::Refused)?
    } else {
        read_table(location, WORKER_TABLE, &settings.of_worker, OtherKeys::Ignored)?
    };
    let of_worker = of_worker.unwrap_or_default();
    let applies = |key: &String| !KEYS_OF_BOTH.contains(&key.as_str());
    found.values.extend(of_worker.values.into_iter().filter(|entry| applies(&entry.0)));
    found.lines.extend(of_worker.lines.into_iter().filter(|entry| applies(&entry.0)));
    Ok(Some(found))
}

pub(crate) fn read_table(
    location: &ConfigLocation,
    table: &'static str,
    settings: &[Setting],
    others: OtherKeys,
) -> Result<Option<FileValues>, FileError> {
    let (path, may_be_absent) = match location {
        ConfigLocation::Explicit(path) => (path, false),
        ConfigLocation::Standard(path) => (path, true),
        ConfigLocation::Disabled => return Ok(None),
    };
    let path = path.clone();
    match text_file::read(&path, CONFIG_FILE_BYTES_MAX) {
        Ok(text) => {
            text_file::parse_leniently(&text, |text| parse(&path, text, table, settings, others)).map(Some)
        }
        Err(ReadError::System(error)) if may_be_absent && is_not_found(&error) => Ok(None),
        Err(ReadError::System(source)) => Err(FileError::Unreadable { path, source }),
        Err(ReadError::TooLong { .. }) => Err(FileError::TooLong { path }),
        Err(ReadError::NotText(error)) => Err(FileError::NotText { path, error }),
    }
}

fn is_not_found(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}

fn parse(
    path: &Path,
    text: &str,
    table: &'static str,
    settings: &[Setting],
    others: OtherKeys,
) -> Result<FileValues, FileError> {
    let mut faults = Faults::default();
    let document = strict_toml::parse(text, &mut faults);
    let top = Section::unchecked_top(TableKeys { table: "", known: &TABLES }, &document);
    let mut found = FileValues::default();
    if !faults.has_broken_heading(text) {
        check_tables(&top, table, &mut faults);
        let known: Vec<&str> = settings.iter().map(Setting::key).collect();
        let keys = TableKeys { table, known: &known };
        let own = match others {
            OtherKeys::Refused => top.table(keys, &mut faults),
            OtherKeys::Ignored => top.unchecked_table(keys, &mut faults),
        };
        if let Some(own) = own.valid() {
            for setting in settings {
                if let Some(value) = value_of(setting, &own.value, &mut faults) {
                    let line = position(text, own.value.offset_of(setting.key())).0;
                    found.lines.insert(setting.key().to_owned(), line);
                    found.values.insert(setting.key().to_owned(), value);
                }
            }
        }
    }
    if faults.is_empty() {
        return Ok(found);
    }
    Err(FileError::Invalid { path: path.to_owned(), mistakes: faults.into_report(text) })
}

/// Reports unknown top-level keys and tables. The other executable's table is only checked to be a table.
fn check_tables(top: &Section<'_>, own: &str, faults: &mut Faults<ConfigFault>) {
    for (name, offset, value) in top.unknown_keys() {
        let fault = match value {
            DeValue::Table(_) => {
                ConfigFault::UnknownTable { table: quoted(name), help: did_you_mean(name, &TABLES) }
            }
            _ => ConfigFault::OutsideTables { key: quoted(name) },
        };
        faults.push(offset, fault);
    }
    for table in TABLES.into_iter().filter(|table| *table != own) {
        top.unchecked_table(TableKeys { table, known: &[] }, faults);
    }
}

/// Returns a setting's value as it would be written after its flag. Returns `None` if the value is missing or
/// invalid, and reports an invalid one.
fn value_of(setting: &Setting, table: &Section<'_>, faults: &mut Faults<ConfigFault>) -> Option<String> {
    let key = setting.key();
    let text = match setting.kind() {
        SettingType::Text => {
            let default = setting.default().map(|text| format!("\"{text}\""));
            let example = default.as_deref().unwrap_or("it in quotes");
            table.string(key, example, faults).and_then(|text, _| Some(text.to_owned()))
        }
        SettingType::Switch => {
            let read = table.boolean(key, "it without quotes", faults);
            read.and_then(|value, _| Some(value.to_string()))
        }
        SettingType::Number => {
            let read = table.digits(key, "it without quotes, as in 4", faults);
            // A number that does not fit in a `u64` goes unchanged to the setting's own parser.
            read.and_then(|(digits, radix), _| {
                let number = u64::from_str_radix(digits, radix);
                Some(number.map_or_else(|_| digits.to_owned(), |number| number.to_string()))
            })
        }
    };
    let checked = text.and_then(|text, offset| match setting.check(&text) {
        Ok(()) => Some(text),
        Err((reason, help)) => {
            let value = quoted(&setting.display_value(&text));
            faults.push(offset, ConfigFault::BadValue { key: key.to_owned(), value, reason, help });
            None
        }
    });
    checked.valid().map(|located| located.value)
}

#[cfg(test)]
mod tests {
    use std::{net::SocketAddr, num::NonZeroUsize};

    use clap::{Arg, ArgAction, Command, value_parser};
    use proptest::prelude::*;

    use super::*;
    use crate::settings;

    fn settings() -> Vec<Setting> {
        let arg = |id: &'static str| Arg::new(id).long(id).env(id.to_uppercase());
        let command = Command::new("worker")
            .arg(arg("listen").value_parser(value_parser!(SocketAddr)).default_value("127.0.0.1:1"))
            .arg(arg("threads").value_parser(value_parser!(NonZeroUsize)))
            .arg(arg("gpu").action(ArgAction::SetTrue))
            .arg(arg("join").hide_env_values(true).value_parser(["abcdefgh"]))
            .arg(Arg::new("drill").long("drill"));
        settings::of(&command)
    }

    fn read_text(text: &str) -> Result<FileValues, String> {
        let read = parse(Path::new("c.toml"), text, "worker", &settings(), OtherKeys::Refused);
        read.map_err(|error| error.to_string())
    }

    #[test]
    fn values_are_converted_to_flag_syntax() {
        let text = "[worker]\nlisten = \"[::1]:5\"\nthreads = 0x1_0\n\ngpu = true\n";
        let found = read_text(text).unwrap();
        let value = |key: &str| (found.values[key].as_str(), found.lines[key]);
        assert_eq!(
            [value("listen"), value("threads"), value("gpu")],
            [("[::1]:5", 2), ("16", 3), ("true", 5)]
        );
        assert_eq!(read_text("").unwrap().values.len(), 0);
        // Some editors write a byte order mark.
        assert_eq!(read_text("\u{feff}[worker]\nthreads = 2\n").unwrap().values["threads"], "2");
    }

    #[test]
    fn each_error_has_its_message() {
        for (text, expected) in [
            (
                "[worker]\nthreads = 99999999999999999999\n",
                "c.toml:2:11: `threads` is `99999999999999999999`, which",
            ),
            ("[worker]\nthreads = -1\n", "c.toml:2:11: `threads` is `-1`, which"),
            ("[worker]\ngpu = \"yes\"\n", "c.toml:2:7: `gpu` must be true or false, not a string"),
            ("[worker]\ndrill = \"x\"\n", "unknown key `drill`"),
            ("[worker]\njoin = \"hunter2hunter2\"\n", "`join` is `hun…`, which"),
            ("\u{feff}tasks = 1\n", "c.toml:1:1: `tasks` is outside"),
            ("worker = 1\n", "c.toml:1:1: `worker` must be a table"),
            ("[worker]\nthreads = 1\nthreads = 2\n", "c.toml:3:"),
            ("[[worker]]\nthreads = 1\n", "`worker` must be a table, not a list"),
            ("[worker]\n\"thr\\u001beads\" = 1\n", "unknown key `thr eads`"),
        ] {
            let message = read_text(text).err().unwrap_or_else(|| panic!("{text} is accepted"));
            assert!(message.contains(expected), "{message}");
        }
        assert!(!read_text("[worker]\njoin = \"hunter2hunter2\"\n").unwrap_err().contains("hunter2"));
    }

    #[test]
    fn errors_beyond_the_limit_are_counted() {
        let many: Vec<String> = (0..25).map(|number| format!("key{number} = 1")).collect();
        let message = read_text(&format!("[worker]\n{}", many.join("\n"))).unwrap_err();
        assert_eq!(message.lines().count(), 22, "{message}");
        assert!(message.ends_with("and 5 more errors"), "{message}");
    }

    proptest! {
        #![proptest_config(test_scale::property(256))]

        #[test]
        fn no_file_makes_the_reader_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            if let Ok(text) = text_file::decode(bytes) {
                let _ = parse(Path::new("c.toml"), &text, "worker", &settings(), OtherKeys::Refused);
            }
        }

        #[test]
        fn no_nearly_valid_file_makes_the_reader_panic(
            parts in prop::collection::vec(
                prop::sample::select(vec![
                    "[worker]", "[coordinator]", "threads", "listen", "=", " ", "\n", "\"", "1", "é", "\u{feff}", "[",
                    "]", "{", "}", ".", "true", "#", "'''",
                ]),
                0..40,
            ),
        ) {
            let text: String = parts.concat();
            if let Err(told) = read_text(&text) {
                prop_assert!(told.contains("c.toml:"), "{}", told);
            }
        }
    }
}
