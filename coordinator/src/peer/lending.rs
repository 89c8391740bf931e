//! Lends the leader the files in a peer's state directory. The leader fetches its missing files before it orders
//! the peer to delete its copy. By then the peer's coordinator may have stopped.

use std::{io, path::Path};

use ledger::{FILES_DIR, OUTCOMES_DIR};
use tracing::debug;
use transport::{
    Connection, Opening,
    blob::{self, Blob, BlobSource},
};
use wire::message::BlobName;

struct LentFiles<'d> {
    state_dir: &'d Path,
}

impl BlobSource for LentFiles<'_> {
    async fn open(&self, name: BlobName) -> io::Result<Option<Blob>> {
        let path = match name {
            BlobName::Outcome(digest) => self.state_dir.join(OUTCOMES_DIR).join(digest.to_string()),
            BlobName::AttachedFile(digest) => self.state_dir.join(FILES_DIR).join(digest.to_string()),
            _ => return Ok(None),
        };
        Blob::from_file(&path).await
    }
}

/// Answers the leader's requests for files, one at a time.
pub(super) async fn lend_files(leader: &Connection, state_dir: &Path) -> ! {
    while let Ok(mut stream) = leader.accept_stream().await {
        if let Ok(Opening::Blob(request)) = stream.opening().await
            && let Err(error) = blob::serve(stream, request, &LentFiles { state_dir }).await
        {
            debug!(%error, "the leader did not get a file");
        }
    }
    // The control stream reports why the connection has ended.
    std::future::pending().await
}
