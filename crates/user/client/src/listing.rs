//! Reads selected entries from the ledger of a running coordinator.

use record::ledger::Entry;
use wire::{
    codec,
    limits::LEDGER_ENTRY_BYTES_MAX,
    message::{EntrySelection, JobMatch, Request, Response},
    refusal::Refusal,
};

use crate::{Client, RESPONSE_TIMEOUT, exit::CommandError, history, next_response, unexpected};

/// The maximum size of a page. A page is small, except that its last entry may have the maximum size of an
/// entry.
const PAGE_BYTES_MAX: u64 = 2 * LEDGER_ENTRY_BYTES_MAX as u64;

fn failure(response: Response) -> CommandError {
    match response {
        Response::Refused(Refusal { reason, .. }) | Response::Error(reason) => {
            CommandError::Coordinator(reason.into())
        }
        other => unexpected(&other),
    }
}

impl Client {
    /// Asks the coordinator to move old entries to a directory on its machine. Has no timeout.
    ///
    /// # Errors
    /// If the connection breaks, or the coordinator cannot write there.
    pub async fn archive_ledger(
        &self,
        directory: String,
        before_ms: u64,
    ) -> Result<wire::message::Archived, CommandError> {
        match self.open(Request::Archive { directory, before_ms }).await?.reader.next().await? {
            None => Err(history::unknown_request()),
            Some(Response::Archived(archived)) => Ok(archived),
            Some(other) => Err(failure(other)),
        }
    }

    /// Looks up a job by name or id prefix. Returns `None` if the coordinator is too old for this request and
    /// for [`Client::list_ledger`].
    ///
    /// # Errors
    /// If the connection breaks, or the coordinator cannot read its ledger.
    pub async fn find_in_ledger(&self, text: String) -> Result<Option<JobMatch>, CommandError> {
        match next_response(&mut self.open(Request::FindJob(text)).await?).await? {
            None => Ok(None),
            Some(Response::Match(found)) => Ok(Some(found)),
            Some(other) => Err(failure(other)),
        }
    }

    /// Passes pages of entries with their positions to `take`, until it returns `false`.
    ///
    /// # Errors
    /// As [`Client::find_in_ledger`].
    pub async fn list_ledger(
        &self,
        selection: EntrySelection,
        mut take: impl FnMut(&[(u64, Entry)]) -> bool,
    ) -> Result<(), CommandError> {
        let mut stream = self.open(Request::List(selection)).await?;
        loop {
            let length_bytes = match stream.reader.require_within(RESPONSE_TIMEOUT).await? {
                Response::Entries { length_bytes } => length_bytes,
                Response::Done => return Ok(()),
                other => return Err(failure(other)),
            };
            let bytes = stream.reader.exact_bytes(length_bytes, PAGE_BYTES_MAX, RESPONSE_TIMEOUT).await?;
            let page: Vec<_> = codec::decode("list of entries", &bytes, bytes.len())
                .map_err(|error| CommandError::Broken(error.to_string()))?;
            if !take(&page) {
                return Ok(());
            }
        }
    }
}
