//! Submits a checked job, and sends the pieces of its long files that the coordinator lacks.

use std::{path::PathBuf, sync::Arc};

use bytes::Bytes;
use futures_util::{StreamExt as _, TryStreamExt as _, stream};
use job::pieces::PieceSource as _;
use transport::task;
use user_files::job_file::CheckedJob;
use wire::{
    digest::Digest,
    ids::JobId,
    message::{Request, Response},
};

use crate::{
    Attendance, Client, RESPONSE_TIMEOUT, accepted, exit::CommandError, history, nonce::nonce, unexpected,
};

/// The number of pieces in transfer at once.
const UPLOADS: usize = 3;
/// How often missing pieces are sent. Other jobs can push them out of the coordinator's cache before the job is
/// admitted.
const ROUNDS_MAX: usize = 3;

impl Client {
    /// Submits a job for one of this client's users, who take turns within the client's share. A retry with the
    /// same nonce returns the same job, and sends only the pieces that have not arrived.
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn submit_job(
        &self,
        user: u64,
        job: &CheckedJob,
        nonce: [u8; 16],
    ) -> Result<JobId, CommandError> {
        let file = job.file.clone().map(|file| Bytes::from_owner(Arc::<[u8]>::from(file)));
        for round in 0..=ROUNDS_MAX {
            let sent = self.send_submission(user, &job.text, file.clone(), nonce, Attendance::Leaves).await;
            match sent.map_err(history::explain_refusal)?.0 {
                Response::Submitted(id) => return Ok(id),
                Response::MissingPieces(missing) if round < ROUNDS_MAX => {
                    let uploads = stream::iter(missing).map(|digest| self.send_piece(job, digest));
                    uploads.buffer_unordered(UPLOADS).try_collect::<()>().await?;
                }
                Response::MissingPieces(_) => {}
                other => return Err(unexpected(&other)),
            }
        }
        let reason = "the coordinator is receiving too many long files at once; submit the job again later";
        Err(CommandError::refused(reason.to_owned()))
    }

    /// Submits a job, and continues on a new connection if this one breaks. Returns the working client and the
    /// job's id.
    ///
    /// # Errors
    /// As [`Client::request`] and [`Client::reconnect`].
    pub async fn submit_with_retry(self, job: &CheckedJob) -> Result<(Self, JobId), CommandError> {
        let nonce = nonce().map_err(CommandError::Runtime)?;
        self.with_retry(async |client| client.submit_job(0, job, nonce).await, || {}).await
    }

    async fn send_piece(&self, job: &CheckedJob, digest: Digest) -> Result<(), CommandError> {
        let pieces = Arc::clone(&job.pieces);
        let read = task::spawn_blocking(move || pieces.piece(&digest)).await;
        let bytes = read.map_err(std::io::Error::other).flatten().map_err(|source| CommandError::File {
            action: "read",
            path: PathBuf::from("a piece of the job's files"),
            source,
        })?;
        let request = Request::Piece { digest, length_bytes: bytes.len() as u64 };
        let mut stream = self.send(request, vec![bytes.into()]).await?;
        match accepted(stream.reader.require_within(RESPONSE_TIMEOUT).await?)? {
            Response::Done => Ok(()),
            other => Err(unexpected(&other)),
        }
    }
}
