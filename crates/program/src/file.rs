//! Reads and validates the configuration file, up to a size limit. Each program checks only its own table.

use std::{
    collections::BTreeMap,
    io,
    path::{Path, PathBuf},
};

use job::strict_toml::{self, Faults, Keys, Mistakes, Section, did_you_mean, position, quoted};
use toml::de::DeValue;
use wire::limits::CONFIG_FILE_BYTES_MAX;

use crate::{
    settings::{Kind, Setting},
    text_file::{self, NotText, ReadError},
};

/// One table per program.
const TABLES: [&str; 2] = ["coordinator", "worker"];

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Place {
    /// A path that the user gave. The file must exist.
    Named(PathBuf),
    /// The default path. The file is optional.
    Usual(PathBuf),
    /// No file: the user has no home directory or has disabled the file.
    Nowhere,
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
    Unreadable {
        path: PathBuf,
        source: io::Error,
    },
    #[error(
        "the configuration file {} has more than {CONFIG_FILE_BYTES_MAX} bytes, the limit; check the path",
        path.display()
    )]
    TooLong { path: PathBuf },
    #[error("the configuration file {} {error}", path.display())]
    NotText { path: PathBuf, error: NotText },
    /// The file has syntax errors or invalid settings.
    #[error("the configuration file cannot be used\n{}", mistakes.lines(&format!("{}:", path.display())))]
    Mistakes { path: PathBuf, mistakes: Mistakes<Fault> },
}

/// One error in the configuration file.
#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
pub(crate) enum Fault {
    #[error(transparent)]
    Toml(#[from] strict_toml::Fault),
    #[error("unknown table [{table}]; {help}")]
    UnknownTable { table: String, help: String },
    #[error("`{key}` is outside the tables; move it under [coordinator] or [worker]")]
    Homeless { key: String },
    #[error("`{key}` is `{value}`, which cannot be used: {reason}{help}")]
    BadValue { key: String, value: String, reason: String, help: String },
}

/// Reads the file, if there is one. `table` and `settings` belong to the calling program.
pub(crate) fn read(
    place: &Place,
    table: &'static str,
    settings: &[Setting],
) -> Result<Option<FileValues>, FileError> {
    let (path, may_be_absent) = match place {
        Place::Named(path) => (path, false),
        Place::Usual(path) => (path, true),
        Place::Nowhere => return Ok(None),
    };
    let path = path.clone();
    match text_file::read(&path, CONFIG_FILE_BYTES_MAX) {
        Ok(text) => text_file::parsed(&text, |text| parse(&path, text, table, settings)).map(Some),
        Err(ReadError::System(error)) if may_be_absent && is_absence(&error) => Ok(None),
        Err(ReadError::System(source)) => Err(FileError::Unreadable { path, source }),
        Err(ReadError::TooLong { .. }) => Err(FileError::TooLong { path }),
        Err(ReadError::NotText(error)) => Err(FileError::NotText { path, error }),
    }
}

fn is_absence(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::NotFound | io::ErrorKind::NotADirectory)
}

fn parse(
    path: &Path,
    text: &str,
    table: &'static str,
    settings: &[Setting],
) -> Result<FileValues, FileError> {
    let mut faults = Faults::default();
    let document = strict_toml::parse(text, &mut faults);
    let top = Section::unchecked_top(Keys { table: "", known: &TABLES }, &document);
    let mut found = FileValues::default();
    if !faults.has_broken_heading(text) {
        check_tables(&top, table, &mut faults);
        let known: Vec<&str> = settings.iter().map(Setting::key).collect();
        if let Some(own) = top.table(Keys { table, known: &known }, &mut faults).good() {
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
    Err(FileError::Mistakes { path: path.to_owned(), mistakes: faults.into_mistakes(text) })
}

/// Reports unknown top-level keys and tables. The other program's table is only checked to be a table.
fn check_tables(top: &Section<'_>, own: &str, faults: &mut Faults<Fault>) {
    for (name, offset, value) in top.unknown_keys() {
        let fault = match value {
            DeValue::Table(_) => {
                Fault::UnknownTable { table: quoted(name), help: did_you_mean(name, &TABLES) }
            }
            _ => Fault::Homeless { key: quoted(name) },
        };
        faults.push(offset, fault);
    }
    for table in TABLES.into_iter().filter(|table| *table != own) {
        top.unchecked_table(Keys { table, known: &[] }, faults);
    }
}

/// Returns a setting's value as it would be written after its flag. Returns `None` if the value is missing or
/// invalid, and reports an invalid one.
fn value_of(setting: &Setting, table: &Section<'_>, faults: &mut Faults<Fault>) -> Option<String> {
    let key = setting.key();
    let text = match setting.kind() {
        Kind::Text => {
            let default = setting.default().map(|text| format!("\"{text}\""));
            let example = default.as_deref().unwrap_or("it in quotes");
            table.string(key, example, faults).and_then(|text, _| Some(text.to_owned()))
        }
        Kind::Switch => {
            let read = table.boolean(key, "it without quotes", faults);
            read.and_then(|value, _| Some(value.to_string()))
        }
        Kind::Number => {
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
            let value = quoted(&setting.shown(&text));
            faults.push(offset, Fault::BadValue { key: key.to_owned(), value, reason, help });
            None
        }
    });
    checked.good().map(|located| located.value)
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
        let read = parse(Path::new("c.toml"), text, "worker", &settings());
        read.map_err(|error| error.to_string())
    }

    #[test]
    fn values_become_what_flags_would_say() {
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
    fn each_mistake_has_its_sentence() {
        for (text, says) in [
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
            let told = read_text(text).err().unwrap_or_else(|| panic!("{text} is accepted"));
            assert!(told.contains(says), "{told}");
        }
        assert!(!read_text("[worker]\njoin = \"hunter2hunter2\"\n").unwrap_err().contains("hunter2"));
    }

    #[test]
    fn more_mistakes_than_a_screen_holds_are_counted() {
        let many: Vec<String> = (0..25).map(|number| format!("key{number} = 1")).collect();
        let told = read_text(&format!("[worker]\n{}", many.join("\n"))).unwrap_err();
        assert_eq!(told.lines().count(), 22, "{told}");
        assert!(told.ends_with("and 5 more errors"), "{told}");
    }

    proptest! {
        #[test]
        fn no_file_makes_the_reader_panic(bytes in prop::collection::vec(any::<u8>(), 0..200)) {
            if let Ok(text) = text_file::text_of(bytes) {
                let _ = parse(Path::new("c.toml"), &text, "worker", &settings());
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
