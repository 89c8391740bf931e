//! Random bytes, by which a submission is a job of its own.

use std::io;

/// Bytes that nobody has drawn before.
///
/// # Errors
/// When the system gives none.
pub fn nonce() -> io::Result<[u8; 16]> {
    let mut nonce = [0; 16];
    getrandom::fill(&mut nonce).map_err(io::Error::other)?;
    Ok(nonce)
}
