//! Collects the members' signatures on a root of the shared ledger. Each member signs with its own key.

use std::{collections::BTreeSet, time::Duration};

use group::Group;
use ledger::{LedgerError, LedgerReader};
use tokio::{task::JoinSet, time::timeout};
use tracing::{debug, warn};
use transport::task;
use wire::{
    cosigned::{Cosignature, Cosigned},
    expiry::ExpiredEntries,
    group::{GroupRequest, GroupResponse},
    identity::SecretKey,
    merkle::{MerkleError, TreeRoot},
};

use super::member_calls::{call, other_members};
use crate::server::local_ledger::LocalLedger;

/// How long a member may take to sign. The certificate omits the signature of a slower member.
const SIGN_TIMEOUT: Duration = Duration::from_millis(500);

/// Returns the root of the ledger's first `size` entries.
pub(super) async fn root(ledger: &LedgerReader, size: u64) -> Option<TreeRoot> {
    let ledger = ledger.clone();
    task::spawn_blocking(move || ledger.root(size)).await.ok()?.ok()
}

/// How another coordinator's tree stands to the local ledger.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum TreeComparison {
    Prefix,
    Differs,
    /// The tree ends among the expired entries, so it may be either.
    Expired(ExpiredEntries),
}

/// Returns `None` if the ledger cannot be read.
pub(super) async fn compare(ledger: &LedgerReader, tree: TreeRoot) -> Option<TreeComparison> {
    let ledger = ledger.clone();
    match task::spawn_blocking(move || ledger.root(tree.size)).await.ok()? {
        Ok(root) if root == tree => Some(TreeComparison::Prefix),
        Ok(_) | Err(LedgerError::Tree(MerkleError::Size { .. })) => Some(TreeComparison::Differs),
        Err(LedgerError::Expired(expired)) => Some(TreeComparison::Expired(expired)),
        Err(_) => None,
    }
}

/// Returns the member numbers of all voters.
pub(super) fn voters(group: &Group) -> BTreeSet<u64> {
    let members = group.views().now().members;
    members.into_iter().filter(|member| member.votes).map(|member| member.number).collect()
}

/// Signs `tree` for another member if it is a prefix of the local ledger.
pub(super) async fn sign(
    group: &Group,
    key: Option<&SecretKey>,
    disk: &LocalLedger,
    tree: TreeRoot,
) -> GroupResponse {
    let refused = |reason: &str| GroupResponse::Refused(reason.to_owned());
    let Some(key) = key else { return refused("this coordinator has no key of its own") };
    // Entries that were just committed may not be applied here yet.
    let mut progress = disk.progress();
    let applied = progress.wait_for(|progress| progress.head.head.tree.size >= tree.size);
    if timeout(group.extend_timeout(SIGN_TIMEOUT), applied).await.is_err() {
        return refused("the ledger here does not have that many entries");
    }
    // Sync before signing. Otherwise a power failure could lose the signed entries, and others could replace
    // them.
    if disk.sync().await.is_err() {
        return refused("the disk here has failed");
    }
    let comparison = compare(disk.reader(), tree).await;
    if let Some(TreeComparison::Expired(_)) = comparison {
        return refused("those entries have expired here");
    }
    if comparison != Some(TreeComparison::Prefix) {
        warn!(
            size = tree.size,
            "a member asks to sign a root that differs from this ledger: that member or its disk is faulty"
        );
        return refused("the ledger here has a different root");
    }
    let ledger = disk.head().head.coordinator;
    GroupResponse::Cosigned(Cosignature::new(key, ledger, tree, &voters(group)))
}

/// Collects the signatures of all reachable members on `tree`. Returns `None` if no member signs.
pub(super) async fn collect_signatures(
    group: &Group,
    key: Option<SecretKey>,
    disk: &LocalLedger,
    tree: TreeRoot,
) -> Option<Cosigned> {
    let ledger = disk.head().head.coordinator;
    let members = voters(group);
    let own = key.map(|key| Cosignature::new(&key, ledger, tree, &members));
    // Confirming the leadership sends a heartbeat, which gives the followers the current commit index.
    let _ = group.confirm_leadership().await;
    let limit = group.extend_timeout(SIGN_TIMEOUT);
    let mut requests = JoinSet::new();
    for member in other_members(group) {
        if let Some(connection) = group.connection(&member) {
            requests.spawn(async move {
                match timeout(limit, call(&connection, GroupRequest::Cosign(tree))).await {
                    Ok(Ok(GroupResponse::Cosigned(signed))) => Some(signed),
                    answer => {
                        debug!(?answer, address = %member.address, "a head was not cosigned");
                        None
                    }
                }
            });
        }
    }
    // Like the other members, sign only durable entries.
    let own = if disk.sync().await.is_ok() { own } else { None };
    let theirs = requests.join_all().await.into_iter().flatten();
    // During a membership change, a member may have signed for a different set of voters.
    let signatures = own.into_iter().chain(theirs);
    let signatures: BTreeSet<Cosignature> =
        signatures.filter(|signature| signature.is_authentic(ledger, tree, &members)).collect();
    (!signatures.is_empty()).then_some(Cosigned { members, signatures })
}
