//! Generates the random nonce that makes each submission a distinct job.

use std::io;

/// Returns 16 random bytes from the operating system.
///
/// # Errors
/// If the system's random source fails.
pub fn nonce() -> io::Result<[u8; 16]> {
    let mut nonce = [0; 16];
    getrandom::fill(&mut nonce).map_err(io::Error::other)?;
    Ok(nonce)
}
