//! Defines the interface through which the server reaches the other coordinators of its group.

use std::{
    collections::BTreeSet,
    error::Error,
    pin::Pin,
    sync::{Arc, Mutex, PoisonError, Weak},
};

use record::ledger::KeyChanged;
use tokio::task::JoinError;
use transport::{Connection, Stream, identity::IdentityError, known_roster::KnownRoster};
use wire::{
    cosigned::Cosigned,
    health::Health,
    identity::NodeId,
    key_change::KeyChangeFault,
    key_request::{KeyRequest, KeyResponse},
    merkle::TreeRoot,
    message::{BlobName, Hello},
    peer::{PeerIntroduction, PeerStatus},
    status::MemberStatus,
};

use super::{files::RestoreFileError, room::RoomGate};

pub type MemberFuture<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// Why the leadership or the membership of a group was not changed as its operator asked.
#[derive(Debug, thiserror::Error)]
pub enum MemberChangeError {
    #[error("this coordinator belongs to no group")]
    NoGroup,
    #[error("no coordinator of the group is at {address}; they are at {}", members.join(", "))]
    UnknownAddress { address: String, members: Vec<String> },
    #[error("the coordinator at {0} has no vote; run `coordinator members promote {0}` first")]
    NoVote(String),
    #[error("the coordinator at {0} is away; it can lead once it runs")]
    SuccessorAway(String),
    #[error("the coordinator at {0} is away; it can vote once it runs")]
    LearnerAway(String),
    #[error("the coordinator at {0} is still catching up; try again in a minute")]
    CatchingUp(String),
    #[error(transparent)]
    Files(#[from] RestoreFileError),
    /// Raft has not made the change.
    #[error(transparent)]
    Raft(Box<dyn Error + Send + Sync>),
    #[error(transparent)]
    Task(#[from] JoinError),
}

/// Why the cluster's key was not changed.
#[derive(Debug, thiserror::Error)]
pub enum RotationError {
    #[error("an embedded cluster keeps its key")]
    Embedded,
    #[error("the members of the group are being changed; try again")]
    Unsettled,
    #[error(
        "{0} is revoked but still a member, and would get the new key; run `coordinator members remove` on it first"
    )]
    RevokedMember(String),
    #[error("{0} runs a version that cannot change the key; upgrade it first")]
    OldMember(String),
    #[error("the leader has no key of its own to sign with; remove it, and let it join again")]
    NoOwnKey,
    #[error("only {signed} of {voters} voters have signed, and more than half must: {}", failures.join("; "))]
    NoMajority { signed: usize, voters: usize, failures: Vec<String> },
    #[error(transparent)]
    Invalid(#[from] KeyChangeFault),
    #[error(transparent)]
    Random(#[from] IdentityError),
    #[error("the leader cannot store the new key: {0}")]
    Disk(#[from] std::io::Error),
}

/// The connection of a peer whose credential the leader has checked. It has not been welcomed yet.
pub struct AdmittedPeer {
    pub connection: Connection,
    pub stream: Stream,
    pub introduction: PeerIntroduction,
    pub operator: String,
    /// The addresses for its welcome.
    pub coordinators: Vec<String>,
}

/// Refers to the group of a running coordinator, which starts anew at each change of the key. It keeps no ledger open.
#[derive(Debug, Clone, Default)]
pub struct CurrentGroup(Arc<Mutex<Option<Weak<dyn MemberGroup>>>>);

impl CurrentGroup {
    pub(crate) fn set(&self, group: Weak<dyn MemberGroup>) {
        *self.0.lock().unwrap_or_else(PoisonError::into_inner) = Some(group);
    }

    /// Lists the members as this coordinator knows them. Returns `None` while it starts anew.
    pub(crate) fn members(&self) -> Option<Vec<MemberStatus>> {
        let group = self.0.lock().unwrap_or_else(PoisonError::into_inner).as_ref()?.upgrade()?;
        Some(group.members())
    }
}

/// The server's view of its group. A standalone coordinator uses it to accept the first member that joins.
pub trait MemberGroup: Send + Sync {
    /// Serves another coordinator that has sent its hello, until the connection ends.
    fn serve_member(
        self: Arc<Self>,
        connection: Connection,
        control: Stream,
        hello: Hello,
    ) -> MemberFuture<()>;

    /// Serves a peer's link to the leader, until the connection or the term ends.
    fn serve_link(&self, peer: AdmittedPeer) -> MemberFuture<()>;

    /// Lists the peers and their roles. A follower answers from its roster.
    fn peers(self: Arc<Self>) -> MemberFuture<Vec<PeerStatus>>;

    fn roster(&self) -> &KnownRoster;

    /// Returns the entry that changes the cluster's key, once a majority of the voters has stored the new one.
    fn prepare_key_change(self: Arc<Self>) -> MemberFuture<Result<KeyChanged, RotationError>>;

    /// Returns the responses to a request from the holder of the key `sender`.
    fn answer_about_key(
        self: Arc<Self>,
        sender: NodeId,
        request: KeyRequest,
    ) -> MemberFuture<Vec<KeyResponse>>;

    /// Confirms that this coordinator is still the leader. After a pause or a partition it may have been
    /// deposed without knowing.
    fn confirm_leadership(&self) -> MemberFuture<bool>;

    /// Makes the other members fetch a local long outcome or attached file. Resolves when a majority of the group has
    /// the file.
    fn replicate_file(&self, file: BlobName) -> MemberFuture<()>;

    /// Reads these files, and replaces each missing or damaged one with a copy from another member, if any has one.
    fn restore_files(&self, files: BTreeSet<BlobName>) -> MemberFuture<()>;

    /// Collects the signatures of all available members on a tree root of the ledger. Returns `None` on a
    /// standalone coordinator.
    fn cosign(&self, tree: TreeRoot) -> MemberFuture<Option<Cosigned>>;

    /// Lists the members of the group. The list is empty on a standalone coordinator.
    fn members(&self) -> Vec<MemberStatus>;

    fn health(&self) -> Health;

    fn room(&self) -> &RoomGate;

    /// Returns whether every other member has said that it can decode the entries about units.
    fn all_read_units(&self) -> bool;

    /// Returns whether no other member has said that it cannot decode the entries about participants.
    fn none_rejects_participants(&self) -> bool;

    /// Returns the lowest [entry level](wire::limits::ENTRY_LEVEL) of the members, or `None` while a first answer is awaited.
    fn entry_level(&self) -> Option<u32>;

    /// Starts transferring the leadership to the member at `address`.
    ///
    /// # Errors
    /// Returns the reason why that member cannot become leader.
    fn hand_over(&self, address: &str) -> Result<(), MemberChangeError>;

    /// Removes the member at `address` from the group.
    fn dismiss(&self, address: String) -> MemberFuture<Result<(), MemberChangeError>>;

    /// Makes the member at `address` a voter.
    fn promote(&self, address: String) -> MemberFuture<Result<(), MemberChangeError>>;
}
