//! Renders the generated part of docs/reference/commands.md.

use super::{
    help::{Argument, CommandHelp},
    markdown::{self, enumeration, link, paragraph, sentence, table},
};

/// The section of the help whose flags every command of `coordinator` and `worker` takes.
const GLOBAL_SECTION: &str = "Settings and logs";
/// The sections of the help whose flags many commands take. The page explains these flags once.
const SHARED_SECTIONS: [&str; 3] = ["Which coordinator", "Certificates of your organisation", GLOBAL_SECTION];
/// A command, and another one whose flags it takes too. The page explains these flags only for the other command.
const BORROWED_FLAGS: [(&str, &str); 2] =
    [("coordinator peer", "coordinator serve"), ("coordinator peer", "worker")];

pub(super) fn render(commands: &[CommandHelp]) -> String {
    let shared = shared_flags(commands);
    let mut blocks = index(commands);
    for command in commands {
        blocks.extend(section(command, commands, &shared));
    }
    blocks.extend(shared_section(commands, &shared));
    let codes = commands[0].exit_codes.iter().map(|(code, lines)| [code.clone(), lines.join("<br>")]);
    blocks.extend(["## Exit codes".to_owned(), table(["code", "meaning"], codes)]);
    blocks.join("\n\n")
}

fn is_same_flag(one: &Argument, other: &Argument) -> bool {
    one.form == other.form && one.meaning == other.meaning
}

/// Returns the flags of the shared sections, as the first command that has each one explains it.
fn shared_flags(commands: &[CommandHelp]) -> Vec<&Argument> {
    let mut shared: Vec<&Argument> = Vec::new();
    for argument in commands.iter().flat_map(|command| &command.arguments) {
        let is_new = shared.iter().all(|known| known.name() != argument.name());
        if is_new && SHARED_SECTIONS.contains(&argument.section.as_str()) {
            shared.push(argument);
        }
    }
    shared
}

fn index(commands: &[CommandHelp]) -> Vec<String> {
    let listed: Vec<&CommandHelp> = commands.iter().filter(|command| !command.needs_subcommand()).collect();
    let title = |command: &CommandHelp| match command.executable() {
        "coordinator" => command.group.clone(),
        "worker" => "Compute and test on one machine".to_owned(),
        _ => "Serve HTTP, and run programs".to_owned(),
    };
    let mut blocks = vec!["## Index".to_owned()];
    for group in listed.chunk_by(|one, next| title(one) == title(next)) {
        let rows = group.iter().map(|it| [link(&it.name, &it.name), sentence(&it.description[0])]);
        blocks.extend([format!("### {}", title(group[0])), table(["command", "purpose"], rows)]);
    }
    blocks
}

fn section(command: &CommandHelp, commands: &[CommandHelp], shared: &[&Argument]) -> Vec<String> {
    let is_executable = command.name == command.executable();
    let mut blocks = vec![format!("{} `{}`", if is_executable { "##" } else { "###" }, command.name)];
    blocks.extend(command.description.iter().map(|text| paragraph(&sentence(text))));
    // The sections of the subcommands follow at once, and have the same examples.
    if command.needs_subcommand() && !is_executable {
        return blocks;
    }
    blocks.push(format!("```text\n{}\n```", command.usage.join("\n")));
    let mut own: Vec<&Argument> = command.arguments.iter().collect();
    let mut notes = Vec::new();
    let common: Vec<_> = own.extract_if(.., |flag| shared.iter().any(|it| is_same_flag(it, flag))).collect();
    for (_, lender) in BORROWED_FLAGS.iter().filter(|(borrower, _)| *borrower == command.name) {
        let lent = &commands.iter().find(|it| it.name == *lender).expect("a command").arguments;
        let is_lent =
            |flag: &mut &Argument| lent.iter().any(|it| is_same_flag(it, flag) && it.default == flag.default);
        let flags = enumeration(own.extract_if(.., is_lent).map(Argument::name));
        notes.push(format!("The command also takes these flags of {}: {flags}.", link(lender, lender)));
    }
    let common = enumeration(common.iter().filter(|flag| flag.section != GLOBAL_SECTION).map(|it| it.name()));
    notes.extend((!common.is_empty()).then(|| format!("[Shared flags](#shared-flags): {common}.")));
    blocks.extend(tables(&own));
    blocks.extend(notes.iter().map(|note| paragraph(note)));
    blocks.push(format!("```sh\n{}\n```", command.examples.join("\n")));
    blocks
}

/// Returns a table of the plain arguments and flags, and one for each further section of the help.
fn tables(arguments: &[&Argument]) -> Vec<String> {
    let title = |argument: &Argument| match argument.section.as_str() {
        "Arguments" | "Options" => None,
        title if SHARED_SECTIONS.contains(&title) => None,
        title => Some(format!("**{title}**")),
    };
    let mut blocks = Vec::new();
    for part in arguments.chunk_by(|one, next| title(one) == title(next)) {
        blocks.extend(title(part[0]));
        blocks.push(argument_table(part.iter().map(|it| (*it, markdown::default(it))).collect()));
    }
    blocks
}

/// Lists arguments, each with the cell of its default. The column of defaults is left out if it is empty.
fn argument_table(arguments: Vec<(&Argument, String)>) -> String {
    let kind = if arguments.iter().all(|(argument, _)| argument.is_flag()) { "flag" } else { "argument" };
    let has_defaults = arguments.iter().any(|(_, default)| !default.is_empty());
    let rows =
        arguments.into_iter().map(|(it, default)| [format!("`{}`", it.form), markdown::meaning(it), default]);
    if has_defaults {
        table([kind, "meaning", "default"], rows)
    } else {
        table([kind, "meaning"], rows.map(|[form, meaning, _]| [form, meaning]))
    }
}

fn shared_section(commands: &[CommandHelp], shared: &[&Argument]) -> Vec<String> {
    let defaults = |flag: &Argument| {
        markdown::defaults(commands.iter().filter_map(|command| {
            Some((command.name.as_str(), command.arguments.iter().find(|it| is_same_flag(it, flag))?))
        }))
    };
    let introduction = format!(
        "Every command of `coordinator` and `worker` takes the flags under \"{GLOBAL_SECTION}\". The section of each \
         command says which of the other shared flags it takes."
    );
    let mut blocks = vec!["## Shared flags".to_owned(), paragraph(&introduction)];
    for title in SHARED_SECTIONS {
        let flags = shared.iter().filter(|flag| flag.section == title);
        blocks
            .extend([format!("### {title}"), argument_table(flags.map(|it| (*it, defaults(it))).collect())]);
    }
    blocks
}
