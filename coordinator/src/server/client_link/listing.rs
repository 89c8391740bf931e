//! Serves `coordinator ledger show` and `coordinator ledger archive` while the running coordinator holds the
//! database open.

use transport::{Stream, task};
use wire::{
    codec,
    message::{Response, Selection},
};

use super::Unanswered;
use crate::ledger::{LedgerError, Listing, Reader};

pub(crate) async fn find_job(stream: &mut Stream, text: String, ledger: &Reader) -> Result<(), Unanswered> {
    let ledger = ledger.clone();
    let found =
        task::spawn_blocking(move || ledger.find_job(&text)).await.map_err(|_| Unanswered::Stopping)?;
    finish(stream, found.map(Response::Match)).await
}

pub(crate) async fn list(
    stream: &mut Stream,
    selection: Selection,
    ledger: &Reader,
) -> Result<(), Unanswered> {
    match send_pages(stream, selection, ledger.clone()).await {
        Ok(()) => finish(stream, Ok(Response::Done)).await,
        Err(Unanswered::Ledger(error)) => finish(stream, Err(error)).await,
        Err(error) => Err(error),
    }
}

pub(crate) async fn archive(
    stream: &mut Stream,
    folder: String,
    before_ms: u64,
    ledger: &Reader,
) -> Result<(), Unanswered> {
    let ledger = ledger.clone();
    let archived = task::spawn_blocking(move || ledger.archive(&folder, before_ms))
        .await
        .map_err(|_| Unanswered::Stopping)?;
    finish(stream, archived.map(Response::Archived)).await
}

async fn finish(stream: &mut Stream, answer: Result<Response, LedgerError>) -> Result<(), Unanswered> {
    stream.writer.feed(&answer.unwrap_or_else(|error| Response::Error(error.to_string()))).await?;
    Ok(stream.writer.finish().await?)
}

async fn send_pages(stream: &mut Stream, selection: Selection, ledger: Reader) -> Result<(), Unanswered> {
    let mut listing = task::spawn_blocking(move || Listing::new(ledger, selection))
        .await
        .map_err(|_| Unanswered::Stopping)??;
    loop {
        let page;
        (page, listing) = task::spawn_blocking(move || (listing.next_page(), listing))
            .await
            .map_err(|_| Unanswered::Stopping)?;
        let page = page?;
        if page.is_empty() {
            return Ok(());
        }
        let bytes = codec::encode(&page);
        stream.writer.feed(&Response::Entries { length_bytes: bytes.len() as u64 }).await?;
        stream.writer.send_bytes(bytes.into()).await?;
    }
}
