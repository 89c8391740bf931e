//! Compares two rosters on one stream.
//!
//! The side that opens the stream sends its version, and the other side answers with its own. The side with the higher
//! version then sends its roster.

use std::{future::pending, time::Duration};

use tokio::time::{sleep, timeout};
use tracing::debug;
use wire::{
    message::{Hello, Introduction},
    peer::{GossipMessage, RosterError},
};

use crate::{
    CloseCode, Connection, FrameError, Opening, Stream, StreamError,
    known_roster::{CheckedRoster, KnownRoster},
};

/// The longest time that one exchange may take.
pub(super) const EXCHANGE_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause after an offer. A watching node gets only the last of the rosters that are signed meanwhile.
const OFFER_PAUSE: Duration = Duration::from_secs(1);

#[derive(Debug, thiserror::Error)]
pub(super) enum ExchangeError {
    #[error(transparent)]
    Frame(#[from] FrameError),
    #[error(transparent)]
    Stream(#[from] StreamError),
    #[error(transparent)]
    Roster(#[from] RosterError),
    #[error("the other side sent a message out of turn")]
    OutOfTurn,
    #[error("the exchange took longer than {} s", EXCHANGE_TIMEOUT.as_secs())]
    TimedOut,
}

/// Returns the opening of a control stream without a credential.
pub(super) fn anonymous_hello(introduction: Introduction) -> Opening {
    Opening::Control(Hello::new(None, introduction))
}

/// Answers a peer whose hello on `stream` was [`Introduction::Gossip`], and closes the connection. Ends within five seconds.
pub async fn answer(connection: &Connection, mut stream: Stream, roster: &KnownRoster) {
    let answered = within_timeout(async {
        let theirs = read_version(&mut stream).await?;
        let own = roster.newest();
        stream.writer.send(&GossipMessage::Version(version_of(own.as_deref()))).await?;
        transfer(&mut stream, own.as_deref(), theirs, roster).await
    });
    match answered.await {
        Ok(()) => connection.close(CloseCode::Finished, ""),
        Err(error) => {
            debug!(peer = %connection.peer().short(), %error, "rosters were not compared");
            connection.close(CloseCode::BadInput, &error.to_string());
        }
    }
}

/// Offers the roster to the watch or client on `connection`, now and after every change.
///
/// The first offer has no timeout, so a node that does not know rosters costs one idle stream.
pub async fn offer(connection: &Connection, roster: &KnownRoster) -> ! {
    let mut changes = roster.subscribe();
    loop {
        let has_roster = changes.borrow_and_update().is_some();
        if has_roster {
            if let Err(error) = Box::pin(compare(connection, roster)).await {
                debug!(peer = %connection.peer().short(), %error, "the roster was not taken");
            }
            sleep(OFFER_PAUSE).await;
        }
        if changes.changed().await.is_err() {
            // Unreachable, because `roster` holds the sender.
            pending::<!>().await;
        }
    }
}

/// Opens a stream, and leaves both sides with the newer roster.
pub(super) async fn compare(connection: &Connection, roster: &KnownRoster) -> Result<(), ExchangeError> {
    let own = roster.newest();
    let mut stream = connection.open_stream(&anonymous_hello(Introduction::Gossip)).await?;
    stream.writer.send(&GossipMessage::Version(version_of(own.as_deref()))).await?;
    let theirs = read_version(&mut stream).await?;
    transfer(&mut stream, own.as_deref(), theirs, roster).await
}

/// Takes the roster that the other side offers on `stream`, if it is newer. Returns whether a roster of this cluster arrived.
pub(super) async fn take_offer(mut stream: Stream, roster: &KnownRoster) -> Result<bool, ExchangeError> {
    within_timeout(async {
        if !matches!(
            stream.opening().await?,
            Opening::Control(Hello { introduction: Introduction::Gossip, .. })
        ) {
            return Err(ExchangeError::OutOfTurn);
        }
        let theirs = read_version(&mut stream).await?;
        // The other side may belong to another cluster, so this side never claims to have something for it.
        let own = version_of(roster.newest().as_deref()).min(theirs);
        stream.writer.send(&GossipMessage::Version(own)).await?;
        if own < theirs {
            read_roster(&mut stream, roster).await?;
        }
        Ok(own < theirs)
    })
    .await
}

pub(super) async fn within_timeout<T>(
    exchange: impl Future<Output = Result<T, ExchangeError>>,
) -> Result<T, ExchangeError> {
    timeout(EXCHANGE_TIMEOUT, exchange).await.unwrap_or(Err(ExchangeError::TimedOut))
}

/// Sends or receives the newer roster, once both sides have sent their versions.
async fn transfer(
    stream: &mut Stream,
    own: Option<&CheckedRoster>,
    theirs: u64,
    roster: &KnownRoster,
) -> Result<(), ExchangeError> {
    if version_of(own) < theirs {
        return read_roster(stream, roster).await;
    }
    if let Some(own) = own.filter(|own| own.roster.version > theirs) {
        stream.writer.feed(&GossipMessage::Roster(own.signed.clone())).await?;
    }
    // The other side drops the stream when it has read all. Closing the connection earlier could discard what it has not read.
    let _ = stream.writer.finish().await;
    if version_of(own) > theirs {
        let _ = stream.reader.next::<GossipMessage>().await;
    } else {
        let _ = stream.writer.delivered().await;
    }
    Ok(())
}

pub(super) fn version_of(roster: Option<&CheckedRoster>) -> u64 {
    roster.map_or(0, |known| known.roster.version)
}

async fn read_version(stream: &mut Stream) -> Result<u64, ExchangeError> {
    match stream.reader.require().await? {
        GossipMessage::Version(version) => Ok(version),
        GossipMessage::Roster(_) => Err(ExchangeError::OutOfTurn),
    }
}

async fn read_roster(stream: &mut Stream, roster: &KnownRoster) -> Result<(), ExchangeError> {
    let GossipMessage::Roster(signed) = stream.reader.require().await? else {
        return Err(ExchangeError::OutOfTurn);
    };
    roster.offer(signed)?;
    Ok(())
}
