//! Where a coordinator keeps its state where nobody says otherwise, and what `serve` and `token` leave there for `token`.

use std::{
    fs,
    io::{self, Write},
    path::Path,
};

pub use client::reach::{coordinator_dir, read_address, write_address};
use wire::token::Grant;

use crate::exit::CommandError;

/// Name of the file with what was granted by tokens, one in JSON a line, without their secrets.
const GRANTS_FILE: &str = "tokens";

/// Notes what a token grants, for those who want to know which tokens are about.
///
/// # Errors
/// When the file cannot be written.
pub fn note_grant(state_dir: &Path, grant: &Grant) -> io::Result<()> {
    let line = format!("{}\n", serde_json::json!(grant));
    // Appended in one write: several tokens may be made at once.
    let mut file = fs::OpenOptions::new().create(true).append(true).open(state_dir.join(GRANTS_FILE))?;
    file.write_all(line.as_bytes())
}

/// What was ever granted by tokens that were made with this state directory.
///
/// # Errors
/// When the file cannot be read.
pub fn read_grants(state_dir: &Path) -> Result<Vec<Grant>, CommandError> {
    let path = state_dir.join(GRANTS_FILE);
    let text = match fs::read_to_string(&path) {
        Ok(text) => text,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(Vec::new()),
        Err(source) => return Err(CommandError::File { action: "read", path, source }),
    };
    Ok(text.lines().filter_map(|line| serde_json::from_str(line).ok()).collect())
}
