//! Stops a member whose state directory is a copy of another machine's, for good.
//!
//! The copy lacks the votes and entries that its original has acknowledged since. If it took the seat later, while the
//! original is away, the group could lose committed entries. So a file marks it.

use std::{
    fs::{self, File},
    io::{self, Write},
    path::{Path, PathBuf},
};

use tracing::warn;
use transport::directory::sync_directory;

use crate::{Raft, search::MemberSearch, view::Originality};

/// Holds the original's address.
const FILE: &str = "copy-of";

/// Returns why the member in `dir` must not start, if it is marked.
pub(crate) fn refusal(dir: &Path) -> Option<String> {
    Originality::CopyOf(fs::read_to_string(dir.join(FILE)).ok()?).failure()
}

/// Looks for an original at the `recorded` address, and then runs the search until Raft stops or the member proves to be a
/// copy.
pub(crate) async fn guard(search: MemberSearch, recorded: Option<String>, raft: Raft, dir: PathBuf) {
    let links = search.links.clone();
    let original = match recorded {
        Some(address) if search.finds_original(&address).await => Some(address),
        recorded => {
            links.originality.send_replace(Originality::Original);
            let found_later = async {
                let address = recorded?;
                search.finds_original_later(&address).await.then_some(address)
            };
            tokio::select! {
                original = search.clone().run() => original,
                Some(address) = found_later => Some(address),
            }
        }
    };
    let Some(original) = original else { return links.close() };
    // Raft's messages wait until the mark is written.
    links.originality.send_replace(Originality::Unchecked);
    links.close();
    if let Err(error) = mark(&dir, &original) {
        warn!(%error, "this copy of a member cannot be marked; never start it again");
    }
    links.originality.send_replace(Originality::CopyOf(original));
    // A failed shutdown also ends Raft.
    let _ = raft.shutdown().await;
}

fn mark(dir: &Path, original: &str) -> io::Result<()> {
    let mut file = File::create(dir.join(FILE))?;
    file.write_all(original.as_bytes())?;
    file.sync_all()?;
    sync_directory(dir)
}
