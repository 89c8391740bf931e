//! Divides the list of commands in `--help` into groups, for which clap has no setting.
//!
//! Clap still writes the list, and this module only inserts titles between its lines. No command can
//! therefore be missing from it.

use std::{ffi::OsString, fmt::Write as _};

use clap::{Command, builder::StyledStr, error::ErrorKind};

/// A run of consecutive commands, in the order of their definition.
#[derive(Debug, Clone, Copy)]
pub struct CommandGroup {
    /// What a person wants from these commands.
    pub title: &'static str,
    /// The name of the first command. The group ends where the next one begins.
    pub first: &'static str,
}

/// Inserts the titles if `error` is the help of `command` itself, and returns any other error unchanged.
pub(crate) fn with_titles(
    error: clap::Error,
    groups: &[CommandGroup],
    command: Command,
    arguments: &[OsString],
) -> clap::Error {
    if !matches!(error.kind(), ErrorKind::DisplayHelp | ErrorKind::DisplayHelpOnMissingArgumentOrSubcommand) {
        return error;
    }
    // The text of an error cannot be changed, so clap parses the arguments again. Subcommands do not inherit
    // the replaced help.
    let help = insert_titles(&error.render(), groups, &command);
    command.override_help(help).try_get_matches_from(arguments).err().unwrap_or(error)
}

fn insert_titles(help: &StyledStr, groups: &[CommandGroup], command: &Command) -> String {
    let style = command.get_styles().get_header();
    let plain = help.to_string();
    let styled = help.ansi().to_string();
    let mut text = String::new();
    for (plain_line, styled_line) in plain.lines().zip(styled.lines()) {
        // A command is indented by two blanks, and the further lines of its description by more.
        let name = plain_line.strip_prefix("  ").and_then(|rest| rest.split(' ').next());
        // Writing to a `String` cannot fail.
        if let Some(group) = groups.iter().find(|group| name == Some(group.first)) {
            let _ = writeln!(text, "\n {style}{}:{style:#}", group.title);
        }
        let _ = writeln!(text, "{styled_line}");
    }
    text
}
