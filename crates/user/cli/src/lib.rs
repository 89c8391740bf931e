//! Provides the startup code and helpers that the executables share.
//!
//! [`run`] reads the command line, the environment and the configuration file, in that order of precedence,
//! and starts logging. A *setting* is any argument that has an environment variable. It is declared once,
//! with its flag, and is then also a key of the configuration file.
//!
//! [`output`] handles printing, [`exit`] lists the exit codes, and [`secret`] reads tokens and redacts them
//! in messages. The other shared items are [`paths`],
//! [`known_coordinators`], [`parse_name`], [`Address`], [`TlsArgs`] and [`interrupted`].
#![forbid(unsafe_code)]

mod address;
pub mod byte_size;
mod certificates;
mod command_groups;
mod config_file;
pub mod console;
pub mod exit;
pub mod known_coordinators;
mod logging;
mod name;
pub mod output;
pub mod paths;
pub mod peer_state;
mod print_config;
pub mod replace_file;
pub mod screening;
pub mod secret;
mod settings;
mod signal;
mod start;
pub mod worker_args;

pub use address::{Address, AddressError, parse_address};
pub use certificates::{IncompleteTlsArgs, TlsArgs};
pub use command_groups::CommandGroup;
pub use logging::log_flags;
pub use name::{host_name, parse_name};
pub use signal::{Signal, detached, detached_after_drain, interrupted, interrupted_again, next_signal};
pub use start::{ExecutableInfo, coordinator_state_dir, run};

/// The commented default configuration file, which lists every setting of coordinator and worker with its default.
pub const DEFAULT_CONFIG: &str = include_str!("config.toml");
