//! Defines the messages with which an operator lists locks and ends their holders.

use serde::{Deserialize, Serialize};

use crate::identity::NodeId;

/// A request about locks. The response is a list of [`LockPlace`].
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum LockRequest {
    /// Lists the holder and then the waiters of this lock, or of each lock.
    List(Option<String>),
    /// Operator only. The response has the holder as it was before.
    End(HolderEnd),
}

/// An order to end the holder of a lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct HolderEnd {
    pub lock: String,
    /// If set, the holder must have this number.
    pub number: Option<u64>,
    /// Whether the lock passes on although the holder may still be at work.
    pub risks_two_holders: bool,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum PlaceState {
    Holds,
    /// The owner has ended the holder, which keeps the lock until it has stopped or its time is over.
    Stopping,
    Waits,
}

impl PlaceState {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Holds => "holds",
            Self::Stopping => "stopping",
            Self::Waits => "waits",
        }
    }
}

/// One line of `coordinator locks`: a participant that holds or awaits a lock.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct LockPlace {
    pub lock: String,
    pub state: PlaceState,
    pub name: String,
    /// The operator of the client through which it has joined.
    pub operator: String,
    pub client: NodeId,
    /// `None` while it waits.
    pub number: Option<u64>,
    /// How long it has held or awaited the lock. `None` if that began before all coordinators were upgraded.
    pub age_ms: Option<u64>,
    pub ttl_ms: u64,
}
