//! Fetches a job's verdicts and accepted outcomes a few at a time, also while the job runs.

use bytes::Bytes;
use job::outcome::Outcome;
use record::verdict::Verdict;
use serde::{Deserialize, Serialize};
use wire::{
    digest::Digest,
    ids::JobId,
    limits::DECODED_OUTCOME_BYTES_MAX,
    message::{Request, Response},
};

use crate::{
    Client, RESPONSE_TIMEOUT, accepted, certified, exit::CommandError, history, kinds::runs::RunCounts,
    next_response, unexpected,
};

/// The verdicts among some consecutive entries of a job.
#[derive(Debug, Default, Serialize, Deserialize)]
pub struct VerdictPage {
    /// Present if the page begins with the job's first entry.
    pub counts: Option<RunCounts>,
    /// By task index, in the order in which the tasks were decided.
    pub verdicts: Vec<(u64, Verdict)>,
    /// The number of the job's entries up to the end of the page.
    pub entries: u64,
    /// Whether the page has the job's end, which no verdict follows.
    pub is_over: bool,
}

impl Client {
    /// Returns the next committed verdicts of a job with a program. See [`Request::Verdicts`].
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn verdicts(
        &self,
        job: JobId,
        after_entries: u64,
        awaited: bool,
    ) -> Result<VerdictPage, CommandError> {
        let mut stream = self.open(Request::Verdicts { job, after_entries, awaited }).await?;
        match next_response(&mut stream).await?.map(accepted).transpose()? {
            Some(Response::Verdicts { length_bytes }) => {
                Ok(certified::value(&mut stream, length_bytes).await?)
            }
            Some(other) => Err(unexpected(&other)),
            None => Err(history::unknown_request()),
        }
    }

    /// Returns the outcomes of the first few `digests`, each checked against its digest. The list is empty if the
    /// coordinator does not have the first. See [`Request::Outcomes`].
    ///
    /// # Errors
    /// As [`Client::request`].
    pub async fn outcomes(
        &self,
        job: JobId,
        digests: &[Digest],
        awaited: bool,
    ) -> Result<Vec<Bytes>, CommandError> {
        let mut stream = self.open(Request::Outcomes { job, digests: digests.to_vec(), awaited }).await?;
        let mut outcomes = Vec::new();
        loop {
            let length_bytes = match accepted(stream.reader.require_within(RESPONSE_TIMEOUT).await?)? {
                Response::Outcome { length_bytes } => length_bytes,
                Response::Done => return Ok(outcomes),
                other => return Err(unexpected(&other)),
            };
            let bytes =
                stream.reader.exact_bytes(length_bytes, DECODED_OUTCOME_BYTES_MAX, RESPONSE_TIMEOUT).await?;
            if digests.get(outcomes.len()) != Some(&Outcome::digest_of_bytes(&bytes)) {
                return Err(CommandError::Unproven(
                    "the coordinator sent an outcome that is not the accepted one; run `coordinator ledger verify`"
                        .to_owned(),
                ));
            }
            outcomes.push(bytes.into());
        }
    }
}
