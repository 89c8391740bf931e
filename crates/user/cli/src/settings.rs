//! Derives an executable's settings from its clap definition. Every argument that has an environment variable is
//! a setting.

use std::{any::TypeId, collections::BTreeMap, error::Error as _, num};

use clap::{Arg, Command, error::ContextKind};

use crate::{address::parse_address, secret, worker_args};

pub(crate) const WORKER_TABLE: &str = "worker";

#[derive(Debug, Clone)]
pub(crate) struct Setting {
    arg: Arg,
}

/// The TOML type of a setting in the configuration file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum SettingType {
    Text,
    Number,
    Switch,
}

/// Returns the settings of a command and its subcommands, in declaration order. Excludes `config`, which
/// cannot be set in the file that it names.
pub(crate) fn of(command: &Command) -> Vec<Setting> {
    let mut settings = Vec::new();
    gather(command, &mut settings);
    // Global settings come last.
    settings.sort_by_key(|setting| setting.arg.is_global_set());
    settings
}

/// The settings of one invocation, by the table of the configuration file that holds them.
pub(crate) struct TableSettings {
    /// Those of the executable's own table. The chosen subcommand's default applies.
    pub(crate) own: Vec<Setting>,
    /// Those that the chosen subcommand takes from `[worker]`, because it starts a worker.
    pub(crate) of_worker: Vec<Setting>,
}

impl TableSettings {
    pub(crate) fn new(command: &Command, table: &str, subcommand: Option<&str>) -> Self {
        let all = of(command);
        if table == WORKER_TABLE {
            return Self { own: all, of_worker: Vec::new() };
        }
        let chosen = subcommand.and_then(|name| command.find_subcommand(name)).map_or_default(of);
        let worker_keys = worker_args::keys();
        let is_of_worker = |setting: &Setting| worker_keys.iter().any(|key| key == setting.key());
        let as_chosen = |setting: Setting| {
            chosen.iter().find(|other| other.key() == setting.key()).cloned().unwrap_or(setting)
        };
        let own = all.into_iter().filter(|setting| !is_of_worker(setting)).map(as_chosen).collect();
        Self { own, of_worker: chosen.into_iter().filter(is_of_worker).collect() }
    }

    /// Returns whether the subcommand knows all keys of `[worker]`. One with an embedded cluster does not.
    pub(crate) fn knows_worker_table(&self) -> bool {
        self.of_worker.iter().any(|setting| setting.key() == "join")
    }
}

fn gather(command: &Command, settings: &mut Vec<Setting>) {
    for arg in command.get_arguments() {
        let is_setting = arg.get_env().is_some() && arg.get_id() != "config";
        if is_setting && !settings.iter().any(|setting| setting.arg.get_id() == arg.get_id()) {
            settings.push(Setting { arg: arg.clone() });
        }
    }
    command.get_subcommands().for_each(|subcommand| gather(subcommand, settings));
}

impl Setting {
    /// The key in the configuration file, which is the argument's id.
    pub(crate) fn key(&self) -> &str {
        self.arg.get_id().as_str()
    }

    pub(crate) fn flag(&self) -> String {
        format!("--{}", self.arg.get_long().unwrap_or_else(|| self.key()))
    }

    /// The name of the environment variable.
    pub(crate) fn variable(&self) -> String {
        self.arg.get_env().unwrap_or_default().to_string_lossy().into_owned()
    }

    /// The declared default, or `None` if the setting has no default or a machine-dependent one.
    pub(crate) fn default(&self) -> Option<String> {
        match self.arg.get_default_values().first() {
            Some(value) => Some(value.to_string_lossy().into_owned()),
            // Clap sets the default of a switch only when it parses the command line.
            None => (self.kind() == SettingType::Switch).then(|| "false".to_owned()),
        }
    }

    pub(crate) fn kind(&self) -> SettingType {
        let is = |id: TypeId| self.arg.get_value_parser().type_id() == id;
        let numbers = [
            TypeId::of::<num::NonZeroUsize>(),
            TypeId::of::<num::NonZeroU64>(),
            TypeId::of::<num::NonZeroU32>(),
            TypeId::of::<usize>(),
            TypeId::of::<u64>(),
            TypeId::of::<u32>(),
            TypeId::of::<u16>(),
            TypeId::of::<u8>(),
        ];
        match () {
            () if !self.arg.get_action().takes_values() => SettingType::Switch,
            () if numbers.into_iter().any(is) => SettingType::Number,
            () => SettingType::Text,
        }
    }

    /// Formats the value for display. A secret is cut to a short prefix.
    ///
    /// An argument whose environment value is hidden in the help may hold a secret. An address, `-` and
    /// `@FILE` are not secret.
    pub(crate) fn display_value(&self, value: &str) -> String {
        let is_public = value == "-" || value.starts_with('@') || parse_address(value).is_ok();
        if self.arg.is_hide_env_values_set() && !is_public {
            return secret::abbreviate(value);
        }
        secret::redact(value).into_owned()
    }

    /// Validates a value. An error holds the reason and a suggestion.
    pub(crate) fn check(&self, value: &str) -> Result<(), (String, String)> {
        if self.kind() == SettingType::Switch {
            return Ok(());
        }
        // Clap cannot run one argument's parser directly, so build a command with only this argument.
        let alone = Command::new("setting").no_binary_name(true).disable_help_flag(true);
        let arg = self.arg.clone().env(None).global(false).required(false);
        let written = format!("{}={value}", self.flag());
        let Err(error) = alone.arg(arg).try_get_matches_from([written]) else { return Ok(()) };
        let valid_values = error.get(ContextKind::ValidValue).map(ToString::to_string);
        Err(match (valid_values, error.source()) {
            (Some(valid_values), _) => (format!("it must be one of {valid_values}"), String::new()),
            (None, Some(source)) => (source.to_string(), self.example()),
            (None, None) => ("it has the wrong form".to_owned(), self.example()),
        })
    }

    fn example(&self) -> String {
        self.default().map_or_default(|default| format!("; the default is `{default}`"))
    }
}

/// Replaces the command's defaults with the values from the file. Clap then applies the precedence: flag,
/// environment variable, file.
pub(crate) fn with_defaults(command: Command, values: &BTreeMap<String, String>) -> Command {
    let replaced = command.mut_args(|arg| match values.get(arg.get_id().as_str()) {
        Some(value) if arg.get_env().is_some() => arg.default_value(value.clone()),
        _ => arg,
    });
    replaced.mut_subcommands(|subcommand| with_defaults(subcommand, values))
}

/// Makes the command ignore empty environment variables, except for `config`, where an empty value disables
/// the file.
pub(crate) fn ignore_empty_env(command: Command) -> Command {
    let updated = command.mut_args(|arg| {
        let is_empty = arg.get_env().and_then(std::env::var_os).is_some_and(|value| value.is_empty());
        if is_empty && arg.get_id() != "config" { arg.env(None) } else { arg }
    });
    updated.mut_subcommands(ignore_empty_env)
}
