//! Serves agreed values to clients: a single value with its proof, a list, or a stream of changes.
//!
//! A leader that is cut off may not know that it was replaced. So before it tells a value as current, a majority
//! confirms that it still leads (Raft's read index). A follower's answers are told as stale, and need no confirmation.

pub(super) mod history;

use std::{ops::Range, pin::pin};

use ledger::{LedgerError, LedgerReader};
use record::{
    agreed::{ChangeCursor, ChangePage, Proposal, ProposalError},
    ledger::{Entry, Record},
};
use transport::{Stream, task};
use wire::{
    agreed::{AgreedChange, ChangeScope},
    message::Response,
};

use super::{ClientRequestError, CoreRequest, ServerContext, call_core, check_same_term, confirm_current};
use crate::server::{core::Requester, refusal::RequestRefusal};

/// The number of entries that are read in one transaction. Their values take at most 16 MiB.
const SCANNED_ENTRIES_MAX: u64 = 1024;

/// Sets or deletes a value.
pub(super) async fn propose(
    proposal: Proposal,
    by: Requester,
    shared: &ServerContext,
) -> Result<Response, ClientRequestError> {
    let attempt = || {
        let proposal = proposal.clone();
        call_core(shared, move |reply| CoreRequest::Propose { proposal, by, reply })
    };
    let mut agreed = attempt().await?;
    if agreed.is_err() {
        // The commit confirms a write. A refusal commits nothing, so it counts only after a confirmation.
        confirm_current(shared).await?;
        agreed = attempt().await?;
    }
    Ok(agreed?.into())
}

/// Returns the value of `key` with the inclusion proof of its ledger entry.
pub(super) async fn get_with_proof(
    key: String,
    shared: &ServerContext,
) -> Result<Response, ClientRequestError> {
    // A value that is read after the request arrived is current if this term still leads after that, so the two overlap.
    let read = async { Ok(read_with_proof(key, shared).await) };
    let ((), response) = tokio::try_join!(confirm_current(shared), read)?;
    check_same_term(shared)?;
    response
}

async fn read_with_proof(key: String, shared: &ServerContext) -> Result<Response, ClientRequestError> {
    let requested = key.clone();
    let Some(value) = call_core(shared, |reply| CoreRequest::Agreed { key: requested, reply }).await? else {
        return Err(RequestRefusal::from(ProposalError::NoValue { key }).into());
    };
    let ledger = shared.ledger.clone();
    let proven = task::spawn_blocking(move || match ledger.prove_value(&value) {
        Ok(proof) => Ok(Response::Agreed { value, proof: Some(Box::new(proof)) }),
        Err(error) => Err(RequestRefusal::Unprovable { key, source: Box::new(error) }),
    });
    Ok(proven.await.map_err(|_| ClientRequestError::Stopping)??)
}

/// Sends the changes under `prefix`. Returns the last response when a list is complete, or the client has left.
pub(super) async fn send_changes(
    stream: &mut Stream,
    prefix: String,
    scope: ChangeScope,
    shared: &ServerContext,
) -> Result<Response, ClientRequestError> {
    confirm_current(shared).await?;
    ChangeSender::new(stream, prefix, scope, shared).run().await
}

/// Sends committed changes to one client, in ledger order.
struct ChangeSender<'s> {
    stream: &'s mut Stream,
    shared: &'s ServerContext,
    scope: ChangeScope,
    cursor: ChangeCursor,
    knows_deletions: bool,
    is_first_page: bool,
}

impl<'s> ChangeSender<'s> {
    fn new(stream: &'s mut Stream, prefix: String, scope: ChangeScope, shared: &'s ServerContext) -> Self {
        let cursor = match scope {
            ChangeScope::List => ChangeCursor { prefix, position: 0, deletions_from: None },
            ChangeScope::Watch { deletions_from } => ChangeCursor { prefix, position: 0, deletions_from },
            ChangeScope::History { from } => {
                ChangeCursor { prefix, position: from, deletions_from: Some(from) }
            }
        };
        Self { stream, shared, scope, cursor, knows_deletions: true, is_first_page: true }
    }

    async fn run(mut self) -> Result<Response, ClientRequestError> {
        let mut commits = self.shared.agreed.subscribe();
        let mut left = pin!(self.stream.writer.stopped());
        loop {
            commits.borrow_and_update();
            while self.send_page().await? {}
            if self.scope == ChangeScope::List {
                return Ok(Response::Done);
            }
            self.stream.writer.flush().await?;
            tokio::select! {
                update = commits.changed() => update.map_err(|_| ClientRequestError::Stopping)?,
                () = &mut left => return Err(ClientRequestError::Gone),
            }
        }
    }

    /// Sends the next few changes. Returns whether there may be more.
    async fn send_page(&mut self) -> Result<bool, ClientRequestError> {
        let cursor = self.cursor.clone();
        let ChangePage { mut changes, deletions_held_from, ledger_size } =
            call_core(self.shared, |reply| CoreRequest::Changes { cursor, reply }).await?;
        let deletions_from = self.cursor.deletions_from.unwrap_or(u64::MAX).min(ledger_size);
        self.cursor.deletions_from = Some(deletions_from);

        // The positions at which the ledger may have a wanted change that the page lacks.
        let mut unlisted = self.cursor.position.max(deletions_from)..deletions_held_from;
        if let (ChangeScope::History { .. }, Some(last)) = (self.scope, changes.last()) {
            // A key's last change is its value or a deletion, so no replaced value is later than these.
            unlisted.end = unlisted.end.max(last.position() + 1);
        }
        if std::mem::take(&mut self.is_first_page) {
            self.subscribe(&unlisted).await?;
        }
        if !unlisted.is_empty() {
            changes.retain(|change| change.position() < unlisted.start);
        }

        if let Some(last) = changes.last() {
            self.cursor.position = last.position() + 1;
            self.send(changes).await?;
        } else if unlisted.is_empty() {
            self.cursor.position = self.cursor.position.max(ledger_size);
            return Ok(false);
        } else {
            self.send_from_ledger(unlisted).await?;
        }
        Ok(true)
    }

    /// Accepts the request, unless the entries that it needs have expired.
    async fn subscribe(&mut self, needed: &Range<u64>) -> Result<(), ClientRequestError> {
        if !needed.is_empty() {
            self.read_changes(needed.start..needed.start).await?;
        }
        if self.knows_deletions {
            self.stream.writer.feed(&Response::Subscribed).await?;
        }
        Ok(())
    }

    async fn send_from_ledger(&mut self, mut positions: Range<u64>) -> Result<(), ClientRequestError> {
        self.cursor.position = positions.end;
        while !positions.is_empty() {
            let (changes, next) = self.read_changes(positions.clone()).await?;
            positions.start = next;
            self.send(changes).await?;
            self.stream.writer.flush().await?;
        }
        Ok(())
    }

    async fn read_changes(
        &mut self,
        positions: Range<u64>,
    ) -> Result<(Vec<AgreedChange>, u64), ClientRequestError> {
        let ledger = self.shared.ledger.clone();
        let prefix = self.cursor.prefix.clone();
        let found = task::spawn_blocking(move || changes_in(&ledger, &prefix, positions)).await;
        Ok(found.map_err(|_| ClientRequestError::Stopping)?.map_err(RequestRefusal::Ledger)?)
    }

    async fn send(&mut self, changes: Vec<AgreedChange>) -> Result<(), ClientRequestError> {
        for change in changes {
            if self.knows_deletions || history::is_sent(&change, self.scope)? {
                self.stream.writer.feed(&Response::from(change)).await?;
            }
        }
        Ok(())
    }
}

/// Returns the changes among the first few entries at `positions`, and the position at which to go on.
fn changes_in(
    ledger: &LedgerReader,
    prefix: &str,
    positions: Range<u64>,
) -> Result<(Vec<AgreedChange>, u64), LedgerError> {
    let mut changes = Vec::new();
    for (count, found) in (0..).zip(ledger.entries_for_prefix(prefix, positions.clone())?) {
        let (position, Entry { at_ms, record }) = found?;
        if count == SCANNED_ENTRIES_MAX {
            return Ok((changes, position));
        }
        if let Record::Agreed(agreed) = record
            && agreed.key.starts_with(prefix)
        {
            changes.push(agreed.into_change(position, at_ms));
        }
    }
    Ok((changes, positions.end))
}
