//! Serves `coordinator ledger show` and `coordinator ledger archive` while the running coordinator holds the
//! database open.

use ledger::{LedgerError, LedgerReader, Listing};
use transport::{Stream, task};
use wire::{
    codec,
    message::{EntrySelection, Response},
};

use super::ClientRequestError;
use crate::server::refusal::RequestRefusal;

pub(crate) async fn find_job(
    stream: &mut Stream,
    text: String,
    ledger: &LedgerReader,
) -> Result<(), ClientRequestError> {
    let ledger = ledger.clone();
    let found = task::spawn_blocking(move || ledger.find_job(&text))
        .await
        .map_err(|_| ClientRequestError::Stopping)?;
    finish(stream, found.map(Response::Match)).await
}

pub(crate) async fn list(
    stream: &mut Stream,
    selection: EntrySelection,
    ledger: &LedgerReader,
) -> Result<(), ClientRequestError> {
    match send_pages(stream, selection, ledger.clone()).await {
        Ok(()) => finish(stream, Ok(Response::Done)).await,
        Err(ClientRequestError::Ledger(error)) => finish(stream, Err(error)).await,
        Err(error) => Err(error),
    }
}

pub(crate) async fn archive(
    stream: &mut Stream,
    directory: String,
    before_ms: u64,
    ledger: &LedgerReader,
) -> Result<(), ClientRequestError> {
    let ledger = ledger.clone();
    let archived = task::spawn_blocking(move || ledger.archive(&directory, before_ms))
        .await
        .map_err(|_| ClientRequestError::Stopping)?;
    finish(stream, archived.map(Response::Archived)).await
}

async fn finish(
    stream: &mut Stream,
    response: Result<Response, LedgerError>,
) -> Result<(), ClientRequestError> {
    stream.writer.feed(&response.map_err(RequestRefusal::Ledger)?).await?;
    Ok(stream.writer.finish().await?)
}

async fn send_pages(
    stream: &mut Stream,
    selection: EntrySelection,
    ledger: LedgerReader,
) -> Result<(), ClientRequestError> {
    let mut listing = task::spawn_blocking(move || Listing::new(ledger, selection))
        .await
        .map_err(|_| ClientRequestError::Stopping)??;
    loop {
        let page;
        (page, listing) = task::spawn_blocking(move || (listing.next_page(), listing))
            .await
            .map_err(|_| ClientRequestError::Stopping)?;
        let mut page = page?;
        if page.is_empty() {
            return Ok(());
        }
        page.retain(|(_, entry)| selection.reads_units || !entry.record.is_about_units());
        page.retain(|(_, entry)| selection.reads_participants || !entry.record.is_about_participants());
        page.retain(|(_, entry)| entry.record.entry_level() <= selection.entry_level);
        // A client takes an empty page for the end.
        if page.is_empty() {
            continue;
        }
        let bytes = codec::encode(&page);
        stream.writer.feed(&Response::Entries { length_bytes: bytes.len() as u64 }).await?;
        stream.writer.send_bytes(bytes.into()).await?;
    }
}
