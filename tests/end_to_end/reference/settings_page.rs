//! Renders the generated part of docs/reference/settings.md.
//!
//! The default configuration file supplies the keys of each table, each with a sample value. The help supplies the
//! flag, the variable, the default and the meaning.

use super::{
    help::{Argument, CommandHelp},
    markdown::{self, enumeration, paragraph, table},
};

/// A setting's row names the commands that take it, if there are at most this many.
const NAMED_COMMANDS_MAX: usize = 2;

struct Setting<'h> {
    /// The setting's line in the configuration file, such as `threads = 4`. The gateway reads no file.
    line: Option<&'h str>,
    /// Each command that takes the setting, with its flag.
    uses: Vec<(&'h str, &'h Argument)>,
}

impl<'h> Setting<'h> {
    fn find(commands: &'h [CommandHelp], executable: &str, flag: &str, line: Option<&'h str>) -> Self {
        let uses =
            commands.iter().filter(|command| command.executable() == executable).filter_map(|command| {
                let argument =
                    command.arguments.iter().find(|it| it.name() == flag && it.variable.is_some())?;
                Some((command.name.as_str(), argument))
            });
        let uses: Vec<_> = uses.collect();
        assert!(!uses.is_empty(), "no command of `{executable}` has the setting `{flag}`");
        Self { line, uses }
    }

    fn argument(&self) -> &'h Argument {
        self.uses[0].1
    }

    fn variable(&self) -> &'h str {
        self.argument().variable.as_deref().unwrap_or_default()
    }

    fn row(&self) -> [String; 3] {
        let argument = self.argument();
        let names = [argument.name(), self.variable()].into_iter().chain(self.line);
        let mut meaning = markdown::meaning(argument);
        let subcommands: Option<Vec<&str>> =
            self.uses.iter().map(|(command, _)| command.strip_prefix("coordinator ")).collect();
        if let Some(subcommands) = subcommands.filter(|names| names.len() <= NAMED_COMMANDS_MAX) {
            meaning = format!("For {}. {meaning}", enumeration(subcommands));
        }
        let default = match markdown::defaults(self.uses.iter().copied()) {
            default if !default.is_empty() => default,
            _ if argument.form == argument.name() => "`false`".to_owned(),
            _ => "none".to_owned(),
        };
        [names.map(|name| format!("`{name}`")).collect::<Vec<_>>().join("<br>"), meaning, default]
    }
}

/// Returns the settings of an executable's table in the default configuration file.
fn of_table<'h>(commands: &'h [CommandHelp], template: &'h str, executable: &str) -> Vec<Setting<'h>> {
    let header = format!("[{executable}]");
    let lines = template.lines().skip_while(|line| *line != header).skip(1);
    let settings = lines.take_while(|line| !line.starts_with('[')).filter_map(|line| {
        // A setting is commented out without a blank.
        let line = line.strip_prefix('#').filter(|rest| !rest.starts_with(' '))?;
        let flag = format!("--{}", line.split_once(" = ")?.0.replace('_', "-"));
        Some(Setting::find(commands, executable, &flag, Some(line)))
    });
    settings.collect()
}

/// `template` is the output of `--print-default-config`.
pub(super) fn render(commands: &[CommandHelp], template: &str) -> String {
    let mut coordinator = of_table(commands, template, "coordinator");
    let mut worker = of_table(commands, template, "worker");
    let mut both: Vec<Setting<'_>> =
        coordinator.extract_if(.., |one| worker.iter().any(|it| it.variable() == one.variable())).collect();
    for setting in &mut both {
        let variable = setting.variable();
        setting.uses.extend(worker.extract_if(.., |it| it.variable() == variable).flat_map(|it| it.uses));
    }
    let in_file: Vec<&str> =
        [&coordinator, &worker, &both].into_iter().flatten().map(Setting::variable).collect();

    let gateway = commands.iter().find(|command| command.name == "quorate-gateway").expect("a command");
    let flags = gateway.arguments.iter().filter(|argument| argument.variable.is_some());
    let (inherited, of_gateway): (Vec<_>, Vec<_>) = flags
        .map(|flag| Setting::find(commands, &gateway.name, flag.name(), None))
        .partition(|setting| in_file.contains(&setting.variable()));

    for variable in commands.iter().flat_map(|it| &it.arguments).filter_map(|it| it.variable.as_deref()) {
        let is_listed = in_file.contains(&variable) || of_gateway.iter().any(|it| it.variable() == variable);
        // The page's introduction explains the variable that names the file.
        assert!(is_listed || variable == "QUORATE_CONFIG", "config.toml has no key for {variable}");
    }

    let gateway_introduction = format!(
        "The gateway reads no configuration file. Besides the settings below, it takes the flags and \
         variables of {}.",
        enumeration(inherited.iter().map(|setting| setting.argument().name()))
    );
    let all_names = "flag, variable and key";
    let sections = [
        ("`coordinator`", "These keys belong in the table `[coordinator]`.", all_names, &coordinator),
        ("`worker`", "These keys belong in the table `[worker]`.", all_names, &worker),
        (
            "both",
            "Each table has these keys, and each executable reads those of its own table.",
            all_names,
            &both,
        ),
        ("`quorate-gateway`", &gateway_introduction, "flag and variable", &of_gateway),
    ];
    let blocks = sections.map(|(title, introduction, names, settings)| {
        let table = table([names, "meaning", "default"], settings.iter().map(Setting::row));
        format!("## Settings of {title}\n\n{}\n\n{table}", paragraph(introduction))
    });
    blocks.join("\n\n")
}
