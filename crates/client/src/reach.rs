//! Finds the coordinator that a command talks to: the one in the flags, on this machine, or used last.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use clap::Args;
use program::{Certificates, folders};

use crate::{Target, exit::CommandError, state_dir};

/// The heading of these flags in help texts.
pub const WHICH: &str = "Which coordinator";

/// Where a coordinator keeps its state.
#[derive(Debug, Clone, Args)]
pub struct StateDir {
    /// Where the coordinator keeps its key and its state [default: quorate/coordinator in the user's state folder]
    #[arg(long, env = "QUORATE_COORDINATOR_STATE_DIR", value_name = "DIR", help_heading = WHICH)]
    pub state_dir: Option<PathBuf>,
    /// What it shows beside its key, and what a client of it does.
    #[command(flatten)]
    pub certificates: Certificates,
}

/// Which coordinator a client talks to.
#[derive(Debug, Clone, Args)]
pub struct Reach {
    /// The coordinator: HOST:PORT where its state directory is on this machine, else a client token. @FILE reads it from a
    /// file, and - from standard input, which keeps a token out of the list of processes
    #[arg(long, env = "QUORATE_COORDINATOR", value_name = "HOST:PORT|@FILE|-|TOKEN", hide_env_values = true, help_heading = WHICH)]
    pub coordinator: Option<String>,
    /// Where it keeps its state.
    #[command(flatten)]
    pub state: StateDir,
}

/// Name of the file with the address under which a coordinator is reached.
const ADDRESS_FILE: &str = "address";
/// Name of the file in which a gateway writes its address, with the key.
pub const GATEWAY_ADDRESS_FILE: &str = "address";

/// The default state directory of the coordinator.
pub fn coordinator_dir(given: Option<&Path>) -> PathBuf {
    given.map_or_else(|| folders::state("coordinator"), Path::to_owned)
}

/// Writes down under which address a coordinator is reached.
///
/// # Errors
/// When the file cannot be written.
pub fn write_address(state_dir: &Path, address: &str) -> io::Result<()> {
    fs::write(state_dir.join(ADDRESS_FILE), format!("{address}\n"))
}

/// Under which address the coordinator said that it is reached, when it last started.
pub fn read_address(state_dir: &Path) -> Option<String> {
    let text = fs::read_to_string(state_dir.join(ADDRESS_FILE)).ok()?;
    let address = text.trim();
    (!address.is_empty()).then(|| address.to_owned())
}

/// The coordinator that the user named, if any.
///
/// # Errors
/// [`CommandError`] if its address, token or key cannot be used.
pub fn named(reach: &Reach) -> Result<Option<Target>, CommandError> {
    let coordinator_dir = coordinator_dir(reach.state.state_dir.as_deref());
    reach
        .coordinator
        .as_deref()
        .map(|text| Target::resolve(text, &coordinator_dir, &state_dir()))
        .map(|target| target?.showing(&reach.state.certificates))
        .transpose()
}

/// The coordinator whose state is here, if any has run, else the one that let this client in last.
///
/// # Errors
/// [`CommandError`] if its address, token or key cannot be used.
pub fn usual(reach: &Reach) -> Result<Option<Target>, CommandError> {
    let coordinator_dir = coordinator_dir(reach.state.state_dir.as_deref());
    let target = match read_address(&coordinator_dir) {
        Some(address) => Target::resolve(&address, &coordinator_dir, &state_dir()).map(Some),
        None => Target::last_used(&state_dir()),
    };
    target?.map(|target| target.showing(&reach.state.certificates)).transpose()
}

/// The coordinator that the user named, or the usual one.
///
/// # Errors
/// [`CommandError`] if its address, token or key cannot be used.
pub fn target(reach: &Reach) -> Result<Target, CommandError> {
    if let Some(target) = named(reach)? {
        return Ok(target);
    }
    usual(reach)?.ok_or_else(|| {
        CommandError::Input(
            "no coordinator is configured: name one with --coordinator or QUORATE_COORDINATOR, or start one with \
             `coordinator serve`"
                .to_owned(),
        )
    })
}
