//! Locates the coordinator's default state directory, and accesses the files in it that `coordinator token`
//! uses: the listening address and the log of issued grants.

use std::{
    fs,
    io::{self, Write},
    path::Path,
};

pub use client::reach::{ADDRESS_FILE, coordinator_dir, read_address, write_address};
use wire::token::Grant;

use crate::exit::CommandError;

/// The file that lists the grants of issued tokens, one JSON object per line, without their secrets.
const GRANTS_FILE: &str = "tokens";

/// Appends a token's grant to the log, so that the operator can list the issued tokens.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn record_grant(state_dir: &Path, grant: &Grant) -> io::Result<()> {
    let line = format!("{}\n", serde_json::json!(grant));
    // Append in a single write, because several processes may issue tokens concurrently.
    let mut file = fs::OpenOptions::new().create(true).append(true).open(state_dir.join(GRANTS_FILE))?;
    file.write_all(line.as_bytes())
}

/// Empties the log, because the key that issued the tokens is retired.
///
/// # Errors
/// Fails if the file cannot be written.
pub fn forget_grants(state_dir: &Path) -> io::Result<()> {
    match fs::remove_file(state_dir.join(GRANTS_FILE)) {
        Err(error) if error.kind() != io::ErrorKind::NotFound => Err(error),
        _ => Ok(()),
    }
}

/// Reads the grants of all tokens that were issued from this state directory.
///
/// # Errors
/// Fails if the file cannot be read.
pub fn read_grants(state_dir: &Path) -> Result<Vec<Grant>, CommandError> {
    let path = state_dir.join(GRANTS_FILE);
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(source) => return Err(CommandError::File { action: "read", path, source }),
    };
    Ok(text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect())
}
