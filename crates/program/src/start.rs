//! From the command line to arguments that every layer has had its say in.

use std::{any::TypeId, borrow::Cow, ffi::OsString, path::PathBuf, process::ExitCode};

use clap::{
    Args, Command, CommandFactory, FromArgMatches,
    builder::{PathBufValueParser, Resettable, TypedValueParser as _},
    error::{ContextKind, ContextValue},
};

use crate::{
    DEFAULT_CONFIG, exit,
    file::{self, FileError, Place},
    folders,
    logging::{self, LogFormat},
    output, secret, settings, table,
};

/// What a program says about itself.
#[derive(Debug, Clone, Copy)]
pub struct Program {
    /// The table of the configuration file that is its own: `coordinator` or `worker`.
    pub table: &'static str,
    /// Which logs it writes where nobody says otherwise.
    pub log: &'static str,
    /// The defaults that depend on the machine, by the key of their setting.
    pub computed: fn(&str) -> Option<String>,
}

// The arguments that both programs have. (As documentation, this would be printed as what the program is for.)
#[derive(Debug, Args)]
#[command(next_help_heading = "Settings and logs")]
struct Shared {
    /// The configuration file; an empty name: none [default: quorate/config.toml in the user's configuration folder]
    #[arg(long, global = true, env = "QUORATE_CONFIG", value_name = "FILE")]
    config: Option<OsString>,
    /// Print each setting, its value, and where that comes from, and do nothing else
    #[arg(long, global = true)]
    print_config: bool,
    /// Print a configuration file with every setting, explained, at its default
    #[arg(long, global = true)]
    print_default_config: bool,
    /// How logs are written to standard error
    #[arg(long, global = true, env = "QUORATE_LOG_FORMAT", default_value = "human", value_enum)]
    log_format: LogFormat,
    /// Which logs are written, as `warn`, `info`, `worker=debug`
    #[arg(long, global = true, env = "QUORATE_LOG", default_value = "info", value_name = "FILTER",
          value_parser = logging::parse_filter)]
    log: String,
}

/// Why a program did not start.
#[derive(Debug, thiserror::Error)]
enum StartError {
    /// The command line; or help, which was asked for.
    #[error(transparent)]
    Usage(#[from] clap::Error),
    /// The configuration file.
    #[error(transparent)]
    File(#[from] FileError),
}

impl StartError {
    /// Tells the user, and gives the code to end with.
    fn report(self) -> ExitCode {
        ExitCode::from(match self {
            Self::Usage(help) if !help.use_stderr() => {
                output::note(help.print());
                exit::DONE
            }
            Self::Usage(error) => {
                // It repeats what was typed, which may be a token in a wrong place.
                match secret::hidden(&error.render().to_string()) {
                    // Where standard error is gone, nobody can be told.
                    Cow::Borrowed(_) => drop(error.print()),
                    Cow::Owned(hidden) => crate::eprintln!("{}", hidden.trim_end()),
                }
                exit::NEITHER
            }
            Self::File(error) => {
                crate::eprintln!("error: {error}");
                if matches!(error, FileError::Unreadable { .. }) { exit::FILES } else { exit::NEITHER }
            }
        })
    }
}

impl Program {
    /// The whole command line of the program whose own arguments are `A`.
    pub fn command<A: CommandFactory>(&self) -> Command {
        let command = Shared::augment_args(A::command()).after_help(exit::help());
        with_home(command.mut_arg("log", |arg| arg.default_value(self.log)))
    }

    /// The script with which a shell completes what is typed for the program.
    pub fn completions<A: CommandFactory>(&self, shell: clap_complete::Shell) -> String {
        let mut script = Vec::new();
        clap_complete::generate(shell, &mut self.command::<A>(), self.table, &mut script);
        String::from_utf8_lossy(&script).into_owned()
    }
}

/// The command whose paths may begin with the user's home: see [`folders::expanded`].
fn with_home(command: Command) -> Command {
    let command = command.mut_args(|arg| {
        if arg.get_value_parser().type_id() == TypeId::of::<PathBuf>() {
            arg.value_parser(PathBufValueParser::new().map(folders::expanded))
        } else {
            arg
        }
    });
    command.mut_subcommands(with_home)
}

/// Runs a program: reads the command line, the environment and the configuration file, starts logging, and hands what
/// was asked for to `run`, unless that was to print the settings. Gives the code to end with.
pub fn run<A: CommandFactory + FromArgMatches>(
    program: &Program,
    run: impl FnOnce(A) -> ExitCode,
) -> ExitCode {
    folders::keep_temporary_files_on_disk();
    let code = match start(program, &std::env::args_os().collect::<Vec<_>>()) {
        Ok(Some(arguments)) => run(arguments),
        Ok(None) => ExitCode::SUCCESS,
        Err(error) => error.report(),
    };
    output::finish(code)
}

fn start<A: CommandFactory + FromArgMatches>(
    program: &Program,
    arguments: &[OsString],
) -> Result<Option<A>, StartError> {
    let command = program.command::<A>();
    // Who asks for the settings need not say what else to do.
    let relaxed = relaxed(settings::without_empty(command.clone()));
    if let Ok(matches) = relaxed.try_get_matches_from(arguments) {
        let shared = Shared::from_arg_matches(&matches)?;
        if shared.print_default_config {
            crate::print!("{DEFAULT_CONFIG}");
            return Ok(None);
        }
        if shared.print_config {
            print(program, &command, &matches, shared.config)?;
            return Ok(None);
        }
    }
    // What is wrong on the command line, and help, need no file.
    let matches = settings::without_empty(command.clone()).try_get_matches_from(arguments);
    let matches = matches.map_err(|error| with_synonym(error, &command))?;
    let place = place(Shared::from_arg_matches(&matches)?.config);
    let matches = match file::read(&place, program.table, &settings::of(&command))? {
        Some(file) => {
            let command = settings::with_defaults(command, &file.values);
            settings::without_empty(command).try_get_matches_from(arguments)?
        }
        None => matches,
    };
    let shared = Shared::from_arg_matches(&matches)?;
    logging::start(&shared.log, shared.log_format);
    Ok(Some(A::from_arg_matches(&matches)?))
}

/// Commands of other programs, and the command that does the same here.
const SYNONYMS: [(&[&str], &str); 6] = [
    (&["stop", "cancel", "kill", "abort"], "abandon"),
    (&["list", "ls", "jobs", "history", "queue", "ps"], "status"),
    (&["run"], "submit"),
    (&["hold", "suspend"], "pause"),
    (&["continue", "unpause"], "resume"),
    (&["undrain", "uncordon"], "readmit"),
];

/// Suggests the command that an unknown one means, instead of the one that is spelled most like it.
fn with_synonym(mut error: clap::Error, command: &Command) -> clap::Error {
    if let Some(ContextValue::String(typed)) = error.get(ContextKind::InvalidSubcommand)
        && let Some((_, meant)) = SYNONYMS.iter().find(|(words, _)| words.contains(&typed.as_str()))
        && command.find_subcommand(meant).is_some()
    {
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::String((*meant).to_owned()));
    }
    error
}

fn relaxed(command: Command) -> Command {
    let command = command.subcommand_required(false).arg_required_else_help(false);
    command
        .mut_args(|arg| arg.required(false).required_unless_present(Resettable::Reset))
        .mut_subcommands(relaxed)
}

fn place(named: Option<OsString>) -> Place {
    match named {
        Some(name) if name.is_empty() => Place::Nowhere,
        Some(name) => Place::Named(folders::expanded(PathBuf::from(name))),
        None => folders::config_file().map_or(Place::Nowhere, Place::Usual),
    }
}

fn print(
    program: &Program,
    command: &Command,
    matches: &clap::ArgMatches,
    named: Option<OsString>,
) -> Result<(), FileError> {
    let (settings, place) = (settings::of(command), place(named));
    let file = file::read(&place, program.table, &settings)?;
    let (path, told) = match (&place, &file) {
        (Place::Named(path) | Place::Usual(path), Some(_)) => (Some(path), path.display().to_string()),
        (Place::Named(path) | Place::Usual(path), None) => (None, format!("{} (not there)", path.display())),
        (Place::Nowhere, _) => (None, "(none)".to_owned()),
    };
    let both = path.map(PathBuf::as_path).zip(file.as_ref());
    let table = table::render(&settings, matches, both, program.computed);
    crate::print!("configuration file: {told}\n\n{table}");
    Ok(())
}
