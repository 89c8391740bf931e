//! Checks that docs/reference/commands.md lists exactly the commands and flags of `--help`, in the same groups, and
//! what `--version` prints.

use std::collections::{BTreeMap, BTreeSet};

use quorate_tests::process::{command, run, succeeds};

/// The sections of a help whose flags many commands share. The page names these flags once, at its top.
const SHARED_SECTIONS: [&str; 3] =
    ["Settings and logs", "Which coordinator", "Certificates of your organisation"];
/// The flags that clap adds.
const BUILT_IN_FLAGS: [&str; 2] = ["--help", "--version"];

#[derive(Debug, Default)]
struct Reference {
    shared_flags: BTreeSet<String>,
    /// By the words that are typed, such as `coordinator ledger show`.
    commands: BTreeMap<String, ListedCommand>,
}

#[derive(Debug, PartialEq, Eq)]
struct ListedCommand {
    /// The title of the command's group; empty if its executable has no groups.
    group: String,
    flags: BTreeSet<String>,
}

fn flags_in(text: &str) -> impl Iterator<Item = String> {
    let words = text.split(|character: char| character != '-' && !character.is_ascii_alphanumeric());
    words.filter(|word| word.len() > 2 && word.starts_with("--")).map(str::to_owned)
}

/// Adds the command `typed` and all below it, as their help describes them.
fn read_help(typed: &str, group: &str, reference: &mut Reference) {
    let words: Vec<&str> = typed.split(' ').collect();
    let help = succeeds(&run(command(words[0]).args(&words[1..]).arg("--help")));
    let mut section = "";
    let mut title = group;
    let mut flags = BTreeSet::new();
    for line in help.lines() {
        let text = line.trim_start();
        let first_word = text.split(' ').next().unwrap_or_default();
        match line.len() - text.len() {
            0 => section = text.strip_suffix(':').unwrap_or(section),
            1 => title = text.strip_suffix(':').expect("a title ends in a colon"),
            2 if section == "Commands" && first_word != "help" => {
                read_help(&format!("{typed} {first_word}"), title, reference);
            }
            2 | 6 if text.starts_with('-') => {
                let flag = flags_in(text).next().expect("every flag has a long name");
                if SHARED_SECTIONS.contains(&section) || BUILT_IN_FLAGS.contains(&flag.as_str()) {
                    reference.shared_flags.insert(flag);
                } else {
                    flags.insert(flag);
                }
            }
            _ => {}
        }
    }
    let needs_subcommand = help.lines().any(|line| line.starts_with("Usage:") && line.ends_with("<COMMAND>"));
    if !needs_subcommand || !flags.is_empty() {
        reference.commands.insert(typed.to_owned(), ListedCommand { group: group.to_owned(), flags });
    }
}

fn read_page() -> Reference {
    let page = concat!(env!("CARGO_MANIFEST_DIR"), "/../docs/reference/commands.md");
    let page = std::fs::read_to_string(page).expect("the page is there");
    let mut sections = page.split("\n## ");
    let shared_flags = flags_in(sections.next().unwrap_or_default()).collect();
    let mut commands = BTreeMap::new();
    for section in sections.filter(|section| section.starts_with('`')) {
        let executable = section.split('`').nth(1).unwrap_or_default();
        let mut group = "";
        for line in section.lines() {
            group = line.strip_prefix("### ").unwrap_or(group);
            let Some(row) = line.strip_prefix("| ") else { continue };
            let cells: Vec<&str> = row.split('|').collect();
            for usage in cells[0].split('`').skip(1).step_by(2) {
                // Arguments are written in capitals.
                let names = usage.split(' ').filter(|word| {
                    !word.starts_with('-')
                        && word.bytes().all(|byte| byte.is_ascii_lowercase() || byte == b'-')
                });
                let mut typed: Vec<&str> = std::iter::once(executable).chain(names).collect();
                typed.dedup();
                let listing = ListedCommand { group: group.to_owned(), flags: flags_in(cells[2]).collect() };
                assert!(commands.insert(typed.join(" "), listing).is_none(), "`{usage}` is listed twice");
            }
        }
    }
    Reference { shared_flags, commands }
}

#[test]
fn the_page_of_commands_lists_exactly_the_commands_and_flags_of_the_help() {
    let mut help = Reference::default();
    read_help("coordinator", "", &mut help);
    read_help("worker", "", &mut help);
    let page = read_page();
    for typed in help.commands.keys().chain(page.commands.keys()) {
        assert_eq!(
            page.commands.get(typed),
            help.commands.get(typed),
            "docs/reference/commands.md on `{typed}`"
        );
    }
    assert_eq!(page.shared_flags, help.shared_flags, "the flags at the top of docs/reference/commands.md");
}

#[test]
fn every_way_to_ask_the_coordinator_for_help_shows_the_groups() {
    for arguments in [&["-h"][..], &["help"], &[]] {
        let output = run(command("coordinator").env_remove("QUORATE_CONFIG").args(arguments));
        let help = if arguments.is_empty() { output.stderr } else { output.stdout };
        let help = String::from_utf8_lossy(&help);
        assert!(help.contains("Commands:\n\n Find something out:\n  submit "), "{arguments:?}: {help}");
    }
}

#[test]
fn the_version_of_every_executable_names_a_commit() {
    for executable in ["coordinator", "worker", "quorate-gateway", "quorate-sandbox"] {
        let version = succeeds(&run(command(executable).arg("--version")));
        let start = format!("{executable} {} (commit ", env!("CARGO_PKG_VERSION"));
        assert!(version.starts_with(&start), "{version}");
    }
}
