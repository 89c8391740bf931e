//! Implements `coordinator help language`, which lists the forms, functions and constants of expressions.

use std::{ffi::OsString, process::ExitCode};

use expression::guide::{GROUPS, GuideEntry};

use crate::exit::{DONE, NEITHER};

/// Prints the help if the command line asks for it. Clap's own `help` takes only the names of commands.
#[must_use]
pub fn help(command_line: &[OsString]) -> Option<ExitCode> {
    let [_, help, topic, words @ ..] = command_line else { return None };
    if help != "help" || topic != "language" {
        return None;
    }
    let words: Vec<_> = words.iter().map(|word| word.to_string_lossy().to_lowercase()).collect();
    let wanted = words.join(" ");
    let text = listing(|entry| entry.name == wanted).or_else(|| listing(|entry| mentions(entry, &wanted)));
    let Some(text) = text else {
        eprintln!(
            "error: nothing in the language mentions `{wanted}`; `coordinator help language` lists it all"
        );
        return Some(ExitCode::from(NEITHER));
    };
    print!("{text}");
    Some(ExitCode::from(DONE))
}

fn mentions(entry: &GuideEntry, word: &str) -> bool {
    [entry.usage, entry.meaning].iter().any(|text| text.to_lowercase().contains(word))
}

/// Returns `None` if no entry is wanted.
fn listing(is_wanted: impl Fn(&GuideEntry) -> bool) -> Option<String> {
    let groups = GROUPS.iter().filter_map(|group| {
        let entries: String = group.entries.iter().filter(|entry| is_wanted(entry)).map(lines).collect();
        (!entries.is_empty()).then(|| format!("{}:\n{entries}", group.title))
    });
    Some(groups.collect::<Vec<_>>().join("\n")).filter(|text| !text.is_empty())
}

fn lines(GuideEntry { usage, meaning, example, answer, .. }: &GuideEntry) -> String {
    format!("  {usage}\n      {meaning}\n      {example}  gives  {}\n", answer.replace('\n', "; "))
}
