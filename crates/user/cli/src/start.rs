//! Starts an executable: merges the command line, the environment and the configuration file into its
//! arguments, and sets up logging.

use std::{any::TypeId, borrow::Cow, ffi::OsString, path::PathBuf, process::ExitCode};

use clap::{
    Arg, Args, Command, CommandFactory, FromArgMatches,
    builder::{PathBufValueParser, Resettable, TypedValueParser as _},
    error::{ContextKind, ContextValue},
};

use crate::{
    DEFAULT_CONFIG,
    command_groups::{self, CommandGroup},
    config_file::{self, ConfigLocation, FileError, OtherKeys},
    exit,
    logging::{self, LogFormat},
    output, paths, print_config, secret,
    settings::{self, TableSettings},
};

/// The static description of an executable.
#[derive(Debug, Clone, Copy)]
pub struct ExecutableInfo {
    /// The executable's table in the configuration file: `coordinator` or `worker`.
    pub table: &'static str,
    /// The default log filter.
    pub log: &'static str,
    /// Returns the machine-dependent default for a setting's key.
    pub computed_default: fn(&str) -> Option<String>,
    /// The groups of commands in `--help`. Empty for a plain list.
    pub command_groups: &'static [CommandGroup],
    /// Returns a tip for a usage error, given the words of the command line after the executable's name.
    pub usage_tip: fn(&clap::Error, &[&str]) -> Option<String>,
}

// The arguments common to both executables. Not a doc comment, because clap would print that as the executable's
// description.
#[derive(Debug, Args)]
#[command(next_help_heading = "Settings and logs")]
struct CommonArgs {
    /// The configuration file to read. An empty name reads none [default: quorate/config.toml in the user's
    /// configuration directory]
    #[arg(long, global = true, env = "QUORATE_CONFIG", value_name = "FILE")]
    config: Option<OsString>,
    /// Print the value of each setting and where it comes from, and exit
    #[arg(long, global = true)]
    print_config: bool,
    /// Print a configuration file that explains every setting and shows its default, and exit
    #[arg(long, global = true)]
    print_default_config: bool,
    /// The format of the logs on standard error
    #[arg(long, global = true, env = "QUORATE_LOG_FORMAT", default_value = "human", value_enum)]
    log_format: LogFormat,
    /// Which logs to write: a level (`off`, `error`, `warn`, `info`, `debug` or `trace`), or a filter such as
    /// `worker=debug`
    #[arg(long, global = true, env = "QUORATE_LOG", default_value = "info", value_name = "FILTER",
          value_parser = logging::parse_filter)]
    log: String,
}

#[derive(Debug, thiserror::Error)]
enum StartError {
    /// A usage error, or a request for help.
    #[error(transparent)]
    Usage(#[from] clap::Error),
    #[error(transparent)]
    File(#[from] FileError),
}

impl StartError {
    /// Prints the error and returns the exit code.
    fn report(self) -> ExitCode {
        ExitCode::from(match self {
            Self::Usage(help) if !help.use_stderr() => {
                output::record_write(help.print());
                exit::DONE
            }
            Self::Usage(error) => {
                // Clap echoes the input, which may contain a misplaced token.
                match secret::redact(&error.render().to_string()) {
                    // If standard error is closed, the error cannot be reported.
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

impl ExecutableInfo {
    /// Builds the complete clap command from the executable's own arguments `A` and the common ones.
    pub fn command<A: CommandFactory>(&self) -> Command {
        let command = CommonArgs::augment_args(A::command());
        let examples = command.get_after_help().map_or_default(ToString::to_string);
        let command = command.after_help(format!("{}\n\n{examples}", exit::HELP));
        with_home_expansion(command.mut_arg("log", |arg| arg.default_value(self.log)))
    }

    /// Generates the shell completion script.
    pub fn completions<A: CommandFactory>(&self, shell: clap_complete::Shell) -> String {
        let mut script = Vec::new();
        clap_complete::generate(shell, &mut self.command::<A>(), self.table, &mut script);
        String::from_utf8_lossy(&script).into_owned()
    }
}

/// Makes every path argument expand a leading `~`. See [`paths::expand_home`].
fn with_home_expansion(command: Command) -> Command {
    let command = command.mut_args(|arg| {
        if arg.get_value_parser().type_id() == TypeId::of::<PathBuf>() {
            arg.value_parser(PathBufValueParser::new().map(paths::expand_home))
        } else {
            arg
        }
    });
    command.mut_subcommands(with_home_expansion)
}

/// Reads the command line, the environment and the configuration file, starts logging and calls `run` with
/// the arguments. Skips `run` if the user only asked to print the configuration. Returns the exit code.
///
/// `version` is the text of `--version`.
pub fn run<A: CommandFactory + FromArgMatches>(
    executable: &ExecutableInfo,
    version: &'static str,
    run: impl FnOnce(A) -> ExitCode,
) -> ExitCode {
    system::files::survive_long_files();
    paths::keep_temporary_files_on_disk();
    let code = match start(executable, version, &std::env::args_os().collect::<Vec<_>>()) {
        Ok(Some(arguments)) => run(arguments),
        Ok(None) => ExitCode::SUCCESS,
        Err(error) => error.report(),
    };
    output::finish(code)
}

fn start<A: CommandFactory + FromArgMatches>(
    executable: &ExecutableInfo,
    version: &'static str,
    arguments: &[OsString],
) -> Result<Option<A>, StartError> {
    let command = executable.command::<A>().version(version);
    // Printing the configuration needs no subcommand or required arguments.
    let relaxed = relaxed(settings::ignore_empty_env(command.clone()));
    if let Ok(matches) = relaxed.try_get_matches_from(arguments) {
        let common = CommonArgs::from_arg_matches(&matches)?;
        if common.print_default_config {
            crate::print!("{DEFAULT_CONFIG}");
            return Ok(None);
        }
        if common.print_config {
            print_config(executable, &command, &matches, common.config)?;
            return Ok(None);
        }
    }
    // Report usage errors and print help before reading the file.
    let without_file = || settings::ignore_empty_env(command.clone());
    let matches = without_file().try_get_matches_from(arguments).map_err(|error| {
        let error = with_tip(with_synonym(error, &command), executable, arguments);
        command_groups::with_titles(error, executable.command_groups, without_file(), arguments)
    })?;
    let location = config_location(CommonArgs::from_arg_matches(&matches)?.config);
    let known = TableSettings::new(&command, executable.table, matches.subcommand_name());
    let matches = match config_file::read(&location, executable.table, &known)? {
        Some(file) => {
            let command = settings::with_defaults(command, &file.values);
            settings::ignore_empty_env(command).try_get_matches_from(arguments)?
        }
        None => matches,
    };
    let common = CommonArgs::from_arg_matches(&matches)?;
    logging::start(&common.log, common.log_format);
    Ok(Some(A::from_arg_matches(&matches)?))
}

/// Maps command names known from other tools to the equivalent command here.
const SYNONYMS: [(&[&str], &str); 7] = [
    (&["stop", "cancel", "kill", "abort"], "abandon"),
    (&["list", "ls", "jobs", "history", "queue", "ps"], "status"),
    (&["run"], "submit"),
    (&["decimals", "constant", "compute"], "digits"),
    (&["hold", "suspend"], "pause"),
    (&["continue", "unpause"], "resume"),
    (&["undrain", "uncordon"], "readmit"),
];

/// If an unknown command is in [`SYNONYMS`], suggests its equivalent instead of the closest spelling.
fn with_synonym(mut error: clap::Error, command: &Command) -> clap::Error {
    if let Some(ContextValue::String(typed)) = error.get(ContextKind::InvalidSubcommand)
        && let Some((_, meant)) = SYNONYMS.iter().find(|(words, _)| words.contains(&typed.as_str()))
        && command.find_subcommand(meant).is_some()
    {
        error.insert(ContextKind::SuggestedSubcommand, ContextValue::String((*meant).to_owned()));
    }
    error
}

/// Replaces clap's suggestions with the executable's own tip, if it has one.
fn with_tip(mut error: clap::Error, executable: &ExecutableInfo, arguments: &[OsString]) -> clap::Error {
    let words: Vec<&str> = arguments.iter().skip(1).filter_map(|word| word.to_str()).collect();
    if let Some(tip) = (executable.usage_tip)(&error, &words) {
        error.remove(ContextKind::SuggestedSubcommand);
        error.remove(ContextKind::SuggestedArg);
        error.insert(ContextKind::Suggested, ContextValue::StyledStrs(vec![tip.into()]));
    }
    error
}

fn relaxed(command: Command) -> Command {
    let command = command.subcommand_required(false).arg_required_else_help(false);
    command
        .mut_args(|arg| arg.required(false).required_unless_present(Resettable::Reset))
        .mut_subcommands(relaxed)
}

fn config_location(named: Option<OsString>) -> ConfigLocation {
    match named {
        Some(name) if name.is_empty() => ConfigLocation::Disabled,
        Some(name) => ConfigLocation::Explicit(paths::expand_home(PathBuf::from(name))),
        None => paths::config_file().map_or(ConfigLocation::Disabled, ConfigLocation::Standard),
    }
}

/// Returns the state directory that the environment or the configuration file gives to a coordinator or peer, if either
/// does. `config` is the value of `--config`.
///
/// # Errors
/// If the file cannot be read, or that setting is invalid.
pub fn coordinator_state_dir(config: Option<OsString>) -> Result<Option<PathBuf>, impl std::error::Error> {
    if let Some(dir) = std::env::var_os(paths::COORDINATOR_STATE_VARIABLE).filter(|dir| !dir.is_empty()) {
        return Ok(Some(paths::expand_home(dir.into())));
    }
    let arg = Arg::new("state_dir").long("state-dir").env(paths::COORDINATOR_STATE_VARIABLE);
    let known = settings::of(&Command::new("coordinator").arg(arg));
    config_file::read_table(&config_location(config), "coordinator", &known, OtherKeys::Ignored)
        .map(|file| Some(paths::expand_home(file?.values.remove("state_dir")?.into())))
}

fn print_config(
    executable: &ExecutableInfo,
    command: &Command,
    matches: &clap::ArgMatches,
    named: Option<OsString>,
) -> Result<(), FileError> {
    let settings = TableSettings::new(command, executable.table, matches.subcommand_name());
    let location = config_location(named);
    let file = config_file::read(&location, executable.table, &settings)?;
    let path = match &location {
        ConfigLocation::Explicit(path) | ConfigLocation::Standard(path) => Some(path.as_path()),
        ConfigLocation::Disabled => None,
    };
    let label = match path {
        Some(path) if file.is_some() => path.display().to_string(),
        Some(path) => format!("{} (not there)", path.display()),
        None => "(none)".to_owned(),
    };
    let both = path.zip(file.as_ref());
    let settings = [settings.own, settings.of_worker].concat();
    let table = print_config::render(&settings, matches, both, executable.computed_default);
    crate::print!("configuration file: {label}\n\n{table}");
    Ok(())
}
