//! Other coordinators that share the ledger, as this one's server knows them.

use std::{pin::Pin, sync::Arc};

use transport::{Connection, Stream};
use wire::{
    cosigned::Cosigned,
    health::Health,
    merkle::TreeRoot,
    message::{BlobName, Hello},
    status::MemberStatus,
};

/// What somebody waits for.
pub type Later<T> = Pin<Box<dyn Future<Output = T> + Send>>;

/// The way to the others of a group, or for the first of them to come.
pub trait Colleagues: Send + Sync {
    /// Serves another coordinator, which has said hello, until its connection ends.
    fn meet(self: Arc<Self>, connection: Connection, conversation: Stream, hello: Hello) -> Later<()>;

    /// Whether this coordinator leads still: it may have been away for a while, and not know of another one.
    fn leads(&self) -> Later<bool>;

    /// Has others fetch a long outcome or an expression file that is here; a majority of the group has it when this is over.
    fn copy(&self, file: BlobName) -> Later<()>;

    /// Has each that can sign that the ledger has had this tree; none where this coordinator is alone.
    fn cosign(&self, tree: TreeRoot) -> Later<Option<Cosigned>>;

    /// Who belongs to the group; nobody where this coordinator is alone.
    fn members(&self) -> Vec<MemberStatus>;

    fn health(&self) -> Health;

    /// Starts handing the leadership to the member at an address.
    ///
    /// # Errors
    /// Why that member cannot lead.
    fn hand_over(&self, address: &str) -> Result<(), String>;

    /// Takes the member at an address out of the group.
    fn dismiss(&self, address: String) -> Later<Result<(), String>>;

    /// Gives the member at an address a vote.
    fn promote(&self, address: String) -> Later<Result<(), String>>;
}
