//! Finds the coordinator for a command: the one named in the flags, else the one on this machine, else the
//! one used last.

use std::{
    fs, io,
    path::{Path, PathBuf},
};

use clap::Args;
use cli::{
    AddressError, TlsArgs, parse_address, paths,
    replace_file::{FileSync, replace_public_file},
};
use transport::address_list::{addresses, tcp_of, udp_of, with_tcp};

use crate::{Target, exit::CommandError, peer_machine, state_dir};

/// The heading of these flags in `--help`.
pub const COORDINATOR_HEADING: &str = "Which coordinator";

/// Where a coordinator keeps its state.
#[derive(Debug, Clone, Args)]
pub struct StateDir {
    /// The directory in which the coordinator on this machine keeps its key and its state
    /// [default: quorate/coordinator in the user's state directory]
    #[arg(long, env = paths::COORDINATOR_STATE_VARIABLE, value_name = "DIR", help_heading = COORDINATOR_HEADING)]
    pub state_dir: Option<PathBuf>,
    /// The TLS certificates of the coordinator or client.
    #[command(flatten)]
    pub certificates: TlsArgs,
}

/// Selects the coordinator that a client connects to.
#[derive(Debug, Clone, Args)]
pub struct Reach {
    /// The coordinator to talk to. Give its address if its state directory is on this machine, and otherwise
    /// a token from `coordinator token --client`. `@FILE` reads the token from a file, and `-` from standard
    /// input, which keeps it out of the process list [default: this machine's coordinator, or else the last
    /// one that admitted this client]
    #[arg(long, env = "QUORATE_COORDINATOR", value_name = "HOST:PORT|@FILE|-|TOKEN", hide_env_values = true, help_heading = COORDINATOR_HEADING)]
    pub coordinator: Option<String>,
    #[command(flatten)]
    pub state: StateDir,
}

/// Name of the file that holds a coordinator's advertised address.
pub const ADDRESS_FILE: &str = "address";
/// Name of the file that holds a gateway's URL, including its access key.
pub const GATEWAY_ADDRESS_FILE: &str = "address";
/// Name of the file that holds a gateway's URL with the key that only reads.
pub const GATEWAY_READING_ADDRESS_FILE: &str = "read-only-address";

/// Returns `given`, or else the coordinator's default state directory.
pub fn coordinator_dir(given: Option<&Path>) -> PathBuf {
    given.map_or_else(|| paths::state("coordinator"), Path::to_owned)
}

/// Parses and normalizes a list of addresses, each of which may have a TCP entry.
///
/// # Errors
/// As [`parse_address`], also for a list without any address.
pub fn parse_addresses(text: &str) -> Result<String, AddressError> {
    let parse = |address| {
        let tcp = tcp_of(address).map(parse_address).transpose()?;
        Ok(with_tcp(&parse_address(udp_of(address))?, tcp.as_deref()))
    };
    let parsed = addresses(text).map(parse).collect::<Result<Vec<_>, _>>()?;
    if parsed.is_empty() { Err(AddressError::Host(text.to_owned())) } else { Ok(parsed.join(",")) }
}

/// Records a coordinator's advertised address. The file is replaced as a whole, because commands read it at any time.
///
/// # Errors
/// If the file cannot be written.
pub fn write_address(state_dir: &Path, address: &str) -> io::Result<()> {
    replace_public_file(&state_dir.join(ADDRESS_FILE), format!("{address}\n").as_bytes(), FileSync::Never)
}

/// Returns the address that the coordinator advertised at its last start.
pub fn read_address(state_dir: &Path) -> Option<String> {
    let text = fs::read_to_string(state_dir.join(ADDRESS_FILE)).ok()?;
    let address = text.trim();
    (!address.is_empty()).then(|| address.to_owned())
}

/// Returns the coordinator that the user named, if any.
///
/// # Errors
/// [`CommandError`] if its address, token or key cannot be used.
pub fn named_target(reach: &Reach) -> Result<Option<Target>, CommandError> {
    let coordinator_dir = coordinator_dir(reach.state.state_dir.as_deref());
    reach
        .coordinator
        .as_deref()
        .map(|text| Target::resolve(text, &coordinator_dir, &state_dir()))
        .map(|target| target?.with_certificates(&reach.state.certificates))
        .transpose()
}

/// Returns the cluster of the coordinator or peer that has run with the local state directory, or else the one that last admitted
/// this client.
///
/// # Errors
/// [`CommandError`] if its address, token or key cannot be used.
pub fn default_target(reach: &Reach) -> Result<Option<Target>, CommandError> {
    let coordinator_dir = coordinator_dir(reach.state.state_dir.as_deref());
    let target = match read_address(&coordinator_dir) {
        Some(address) => Target::resolve(&address, &coordinator_dir, &state_dir()).map(Some),
        None => match peer_machine::peer_state(&coordinator_dir)? {
            Some(state) => peer_machine::target(state, &coordinator_dir, None).map(Some),
            None => Target::last_used(&state_dir()),
        },
    };
    target?.map(|target| target.with_certificates(&reach.state.certificates)).transpose()
}

/// Returns the coordinator that the user named, or else the default one.
///
/// # Errors
/// [`CommandError`] if its address, token or key cannot be used.
pub fn target(reach: &Reach) -> Result<Target, CommandError> {
    if let Some(target) = named_target(reach)? {
        return Ok(target);
    }
    default_target(reach)?.ok_or_else(|| {
        let or_start = if cfg!(windows) { "" } else { ", or start one with `coordinator serve`" };
        CommandError::Input(format!(
            "no coordinator is configured: name one with --coordinator or QUORATE_COORDINATOR{or_start}"
        ))
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_reader_never_finds_the_address_half_written() {
        let dir = tempfile::tempdir().expect("a temporary directory");
        let write = || write_address(dir.path(), "a:1").expect("writable");
        write();
        std::thread::scope(|scope| {
            let writer = scope.spawn(|| (0..200).for_each(|_| write()));
            while !writer.is_finished() {
                assert_eq!(read_address(dir.path()).as_deref(), Some("a:1"));
            }
        });
    }
}
