//! What both programs do before they do anything of their own.
//!
//! [`run`] reads the command line, the environment and the configuration file, each of which speaks louder than the
//! one after it, and starts logging. A *setting* is an argument that has an environment variable; nothing else makes
//! it one, so a new setting is declared once, beside its flag, and is at once a variable and a key of the file.
//! What the programs print goes through [`output`], what they end with stands in [`exit`], and [`secret`] reads tokens and
//! keeps them out of messages. [`text_file`] reads the files that a person names, and [`job_file`] jobs. [`folders`], [`known`],
//! [`parse_name`], [`Address`], [`Certificates`] and [`interrupted`] are the rest of what they share.
#![forbid(unsafe_code)]

mod address;
mod certificates;
pub mod exit;
mod file;
pub mod folders;
pub mod job_file;
pub mod known;
mod logging;
mod name;
pub mod output;
pub mod secret;
mod settings;
mod signal;
mod start;
mod table;
pub mod text_file;

pub use address::{Address, AddressError, parse_address};
pub use certificates::{Certificates, IncompleteCertificates};
pub use name::parse_name;
pub use signal::{Signal, interrupted, next_signal};
pub use start::{Program, run};

/// The commented default configuration file: every setting of both programs, each with its default.
pub const DEFAULT_CONFIG: &str = include_str!("config.toml");
