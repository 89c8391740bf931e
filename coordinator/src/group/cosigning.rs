//! The signatures of coordinators under the ledger that they share, each with a key of its own.

use std::{collections::BTreeSet, time::Duration};

use group::Group;
use tokio::{task::JoinSet, time::timeout};
use tracing::{debug, warn};
use transport::task;
use wire::{
    cosigned::{Cosignature, Cosigned},
    group::{GroupRequest, GroupResponse},
    identity::SecretKey,
    merkle::TreeRoot,
};

use super::peers::{ask, others};
use crate::{ledger::Reader, server::disk::Disk};

/// How long a coordinator may take to sign. One that hangs is not waited for: the others' signatures do.
const PATIENCE: Duration = Duration::from_millis(500);

/// The tree of a ledger when it had so many entries.
pub(super) async fn root(ledger: &Reader, size: u64) -> Option<TreeRoot> {
    let ledger = ledger.clone();
    task::spawn_blocking(move || ledger.root(size)).await.ok()?.ok()
}

/// The numbers of all that vote.
fn voters(group: &Group) -> BTreeSet<u64> {
    let members = group.views().now().members;
    members.into_iter().filter(|member| member.votes).map(|member| member.number).collect()
}

/// Signs for another coordinator that the ledger has had this tree, if it is so here as well.
pub(super) async fn sign(
    (group, key): (&Group, Option<&SecretKey>),
    disk: &Disk,
    tree: TreeRoot,
) -> GroupResponse {
    let refused = |reason: &str| GroupResponse::Refused(reason.to_owned());
    let Some(key) = key else { return refused("this coordinator has no key of its own") };
    // What was just decided is here in a moment.
    let mut progress = disk.progress();
    let is_there = progress.wait_for(|progress| progress.head.head.tree.size >= tree.size);
    if timeout(PATIENCE, is_there).await.is_err() {
        return refused("the ledger here is not that far");
    }
    // What is signed must not change: after a power cut another ledger could have come in its place.
    if disk.settle().await.is_err() {
        return refused("the disk here has failed");
    }
    if root(disk.reader(), tree.size).await != Some(tree) {
        warn!(
            size = tree.size,
            "another coordinator asks this one to sign a ledger that never was: it lies, or its disk does"
        );
        return refused("the ledger here is another one");
    }
    let ledger = disk.head().head.coordinator;
    GroupResponse::Cosigned(Cosignature::new(key, ledger, tree, &voters(group)))
}

/// Has each that can sign that the ledger has had this tree; none where nobody can.
pub(super) async fn gather(
    (group, key): (&Group, Option<SecretKey>),
    disk: &Disk,
    tree: TreeRoot,
) -> Option<Cosigned> {
    let (ledger, members) = (disk.head().head.coordinator, voters(group));
    let own = key.map(|key| Cosignature::new(&key, ledger, tree, &members));
    // The others may not know yet that it is decided: they hear it with this.
    let _ = group.lead().await;
    let mut asked = JoinSet::new();
    for member in others(group) {
        if let Some(connection) = group.connection(&member) {
            asked.spawn(async move {
                match timeout(PATIENCE, ask(&connection, GroupRequest::Cosign(tree))).await {
                    Ok(Ok(GroupResponse::Cosigned(signed))) => Some(signed),
                    answer => {
                        debug!(?answer, address = %member.address, "a head was not cosigned");
                        None
                    }
                }
            });
        }
    }
    // As for the others: it must not change any more.
    let own = if disk.settle().await.is_ok() { own } else { None };
    let theirs = asked.join_all().await.into_iter().flatten();
    // Where the members are just changing, not all see the same ones.
    let signatures = own.into_iter().chain(theirs);
    let signatures: BTreeSet<Cosignature> =
        signatures.filter(|one| one.is_authentic(ledger, tree, &members)).collect();
    (!signatures.is_empty()).then_some(Cosigned { members, signatures })
}
