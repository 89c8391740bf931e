//! Reads the text of `--help` into its parts.
//!
//! A help begins with its description and its usage. Sections follow, each under a title that is not indented. The
//! indentation of a line in a section tells whether the line begins an item or continues one.

use quorate_tests::process::{command, run, succeeds};

pub(super) const EXECUTABLES: [&str; 4] = ["coordinator", "worker", "quorate-gateway", "quorate-sandbox"];

#[derive(Debug, Default)]
pub(super) struct CommandHelp {
    /// The words that are typed, such as `coordinator ledger show`.
    pub(super) name: String,
    /// The title under which the executable's help lists the command or its parent. Empty if there are no groups.
    pub(super) group: String,
    /// The paragraphs of the description. The first one is the summary.
    pub(super) description: Vec<String>,
    pub(super) usage: Vec<String>,
    /// The name and the group of each subcommand.
    subcommands: Vec<(String, String)>,
    /// The flags and positional arguments, without `--help` and `--version`.
    pub(super) arguments: Vec<Argument>,
    /// Each code with the lines of its meaning.
    pub(super) exit_codes: Vec<(String, Vec<String>)>,
    /// The lines of the last section if its title is "Examples", and otherwise none.
    pub(super) examples: Vec<String>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(super) struct Argument {
    /// The title of the section in which the help lists the argument.
    pub(super) section: String,
    /// The argument with the name of its value, such as `--listen <IP:PORT>`.
    pub(super) form: String,
    pub(super) meaning: String,
    /// Each possible value with its meaning, which may be empty.
    pub(super) values: Vec<(String, String)>,
    pub(super) default: Option<String>,
    /// The environment variable, which only a setting has.
    pub(super) variable: Option<String>,
}

impl CommandHelp {
    /// Returns the help of every command of every executable. A command is followed by its subcommands.
    pub(super) fn of_all() -> Vec<Self> {
        EXECUTABLES.into_iter().flat_map(|executable| Self::with_subcommands(executable, "")).collect()
    }

    fn with_subcommands(name: &str, group: &str) -> Vec<Self> {
        let help = Self { group: group.to_owned(), ..Self::of(name) };
        let below = help.subcommands.iter().flat_map(|(subcommand, title)| {
            Self::with_subcommands(
                &format!("{name} {subcommand}"),
                if title.is_empty() { group } else { title },
            )
        });
        let below: Vec<Self> = below.collect();
        std::iter::once(help).chain(below).collect()
    }

    pub(super) fn of(name: &str) -> Self {
        let words: Vec<&str> = name.split(' ').collect();
        // Clap wraps its text at `COLUMNS`, but never later than at 100 characters.
        let text = succeeds(&run(command(words[0]).args(&words[1..]).arg("--help").env("COLUMNS", "100")));
        let (description, rest) = text.split_once("\n\nUsage: ").expect("a description, and then the usage");
        let (usage, rest) = rest.split_once("\n\n").expect("sections after the usage");
        let mut help = Self {
            name: name.to_owned(),
            description: description.split("\n\n").map(one_line).collect(),
            usage: usage.lines().map(one_line).collect(),
            ..Self::default()
        };
        for section in blocks(rest.lines(), |line| indentation(line) == Some(0)) {
            let title = section[0].strip_suffix(':').expect("a title ends in a colon");
            help.read_section(title, &section[1..]);
        }
        help
    }

    fn read_section(&mut self, title: &str, lines: &[&str]) {
        self.examples.clear();
        let lines = lines.iter().copied();
        match title {
            "Examples" => self.examples = lines.map(|line| line.trim().to_owned()).collect(),
            "Commands" => {
                let mut group = "";
                for line in lines {
                    let name = line.split_whitespace().next().unwrap_or_default();
                    match indentation(line) {
                        Some(1) => group = line.trim().trim_end_matches(':'),
                        Some(2) if name != "help" => {
                            self.subcommands.push((name.to_owned(), group.to_owned()));
                        }
                        _ => {}
                    }
                }
            }
            "Exit codes" => {
                for item in blocks(lines, begins_item) {
                    let (code, first) = item[0].trim().split_once("  ").expect("a code and its meaning");
                    let meaning = std::iter::once(first).chain(item[1..].iter().copied()).map(one_line);
                    self.exit_codes
                        .push((code.to_owned(), meaning.filter(|line| !line.is_empty()).collect()));
                }
            }
            _ => {
                let items = blocks(lines, begins_item);
                let arguments = items.iter().map(|item| Argument::read(title, item));
                self.arguments.extend(arguments.filter(|it| !matches!(it.name(), "--help" | "--version")));
            }
        }
    }

    pub(super) fn executable(&self) -> &str {
        self.name.split(' ').next().unwrap_or_default()
    }

    /// Returns whether the command does nothing without a subcommand.
    pub(super) fn needs_subcommand(&self) -> bool {
        self.usage.iter().all(|usage| usage.ends_with("<COMMAND>"))
    }
}

impl Argument {
    /// In a long help, the first line has only the argument's form.
    fn read(section: &str, lines: &[&str]) -> Self {
        // A short flag stands before the long one.
        let form = lines[0].trim().rsplit(", ").next().unwrap_or_default().to_owned();
        let mut text = one_line(&lines[1..].join(" "));
        let variable = take_note(&mut text, "env").map(|note| note.split('=').take(1).collect());
        let default = take_note(&mut text, "default");
        let plain_values = take_note(&mut text, "possible values");
        let mut values: Vec<(String, String)> = plain_values
            .iter()
            .flat_map(|list| list.split(", "))
            .map(|it| (it.to_owned(), String::new()))
            .collect();
        let mut parts = text.split(" Possible values:");
        let meaning = parts.next().unwrap_or_default().to_owned();
        assert!(!meaning.is_empty(), "the help does not explain `{form}`");
        for value in parts.flat_map(|list| list.split(" - ").skip(1)) {
            let (name, meaning) = value.split_once(": ").expect("a value and its meaning");
            values.push((name.to_owned(), meaning.to_owned()));
        }
        Self { section: section.to_owned(), form, meaning, values, default, variable }
    }

    /// Returns the flag without its value, or the whole form of a positional argument.
    pub(super) fn name(&self) -> &str {
        if self.is_flag() { self.form.split([' ', '[']).next().unwrap_or_default() } else { &self.form }
    }

    pub(super) fn is_flag(&self) -> bool {
        self.form.starts_with('-')
    }
}

/// Removes `[label: note]` from `text`, and returns the note.
fn take_note(text: &mut String, label: &str) -> Option<String> {
    let (before, rest) = text.split_once(&format!(" [{label}: "))?;
    let (note, after) = rest.split_once(']')?;
    let note = note.to_owned();
    *text = format!("{before}{after}");
    Some(note)
}

/// Returns `None` for a blank line.
fn indentation(line: &str) -> Option<usize> {
    line.find(|character| character != ' ')
}

/// Arguments and exit codes are indented by at most six blanks, and their further lines by more.
fn begins_item(line: &str) -> bool {
    indentation(line).is_some_and(|blanks| blanks <= 6)
}

/// Divides `lines` into blocks, each of which starts at a line that satisfies `begins`.
fn blocks<'t>(lines: impl Iterator<Item = &'t str>, begins: impl Fn(&str) -> bool) -> Vec<Vec<&'t str>> {
    let lines: Vec<&str> = lines.collect();
    lines.chunk_by(|_, next| !begins(next)).map(<[_]>::to_vec).collect()
}

fn one_line(text: &str) -> String {
    text.split_whitespace().collect::<Vec<_>>().join(" ")
}
