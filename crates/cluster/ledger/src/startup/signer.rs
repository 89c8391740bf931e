//! Decides whether a key may sign a ledger's heads.

use std::path::Path;

use transport::key_chain_file::{self, KEY_CHAIN_FILE};
use wire::identity::NodeId;

use crate::{error::LedgerError, reader::LedgerReader, tables::keys::LedgerKeys};

/// Returns the ledger's keys, which include `ours`. If the ledger has not reached the change that introduced `ours`, the
/// missing changes come from the file beside it.
///
/// # Errors
/// [`LedgerError::Foreign`] if no changes lead from the founder's key to `ours`.
pub(crate) fn keys_including(reader: &LedgerReader, ours: NodeId) -> Result<LedgerKeys, LedgerError> {
    let path = reader.path();
    let mut keys = reader.keys()?;
    if !keys.contains(ours) {
        let state_dir = path.parent().unwrap_or(Path::new("."));
        let chain = key_chain_file::load(state_dir)
            .map_err(LedgerError::io("read", &state_dir.join(KEY_CHAIN_FILE)))?;
        keys.extend(chain.changes());
    }
    if !keys.contains(ours) {
        return Err(LedgerError::Foreign { path: path.to_owned(), owner: keys.current(), ours });
    }
    Ok(keys)
}
