//! Reads the limit on the ledger, from `--keep-ledger` or from the setting of the cluster.

use cli::byte_size::{ByteSize, NotAByteSize};
use ledger::LedgerLimit;

/// An empty database and its last block take much of this.
const LIMIT_MIN: ByteSize = ByteSize(1_000_000);

#[derive(Debug, Clone, Copy, thiserror::Error)]
pub enum InvalidLimit {
    #[error(transparent)]
    NoSize(#[from] NotAByteSize),
    #[error("a ledger needs at least {LIMIT_MIN}")]
    TooSmall,
}

/// # Errors
/// If the text is no size, or too small for a ledger.
pub fn parse_limit(text: &str) -> Result<LedgerLimit, InvalidLimit> {
    let ByteSize(bytes) = text.parse()?;
    if bytes >= LIMIT_MIN.0 { Ok(LedgerLimit { bytes }) } else { Err(InvalidLimit::TooSmall) }
}
