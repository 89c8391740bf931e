//! Chooses and connects to the coordinator that a command uses.

use std::time::Duration;

use ledger::time;
use transport::{address_list, awaited::NoLeader};
use wire::health::RECOVERY_ADVICE;

use crate::{
    arguments::Reach,
    client::{
        Client, Target,
        reach::{default_target, named_target, target},
    },
    exit::CommandError,
};

/// How long to wait for the default coordinator's list of workers before starting an embedded cluster
/// instead.
const LOCAL_TIMEOUT: Duration = Duration::from_secs(1);

/// Replaces `LOCAL_TIMEOUT` for a group. It must be longer than a client's search for the leader.
const GROUP_TIMEOUT: Duration = Duration::from_secs(15);

/// Where a job or a question is submitted.
pub(super) enum Destination {
    /// A coordinator, with the connection that was used to probe it, if any.
    Cluster(Box<(Target, Option<Client>)>),
    /// An embedded cluster, with the reason if the user did not request one.
    Embedded(Option<String>),
}

impl Destination {
    /// Chooses the coordinator that the user named, or else the default coordinator if it has workers.
    pub(super) async fn find(reach: &Reach, embedded: bool, quiet: bool) -> Result<Self, CommandError> {
        if embedded {
            return Ok(Self::Embedded(None));
        }
        if let Some(target) = named_target(reach)? {
            return Ok(Self::Cluster(Box::new((target, None))));
        }
        let Some(target) = default_target(reach)? else {
            return Ok(Self::Embedded(Some("no coordinator is configured".to_owned())));
        };
        let address = address_list::without_tcp(&target.address);
        // A group may be in an election, with its workers still reconnecting.
        let is_group = target.is_group();
        let timeout = if is_group { GROUP_TIMEOUT } else { LOCAL_TIMEOUT };
        let workers = async {
            let client = Client::connect(&target).await?;
            let connected = connected_workers(&client, is_group).await?;
            Ok::<_, CommandError>((client, connected))
        };
        match tokio::time::timeout(timeout, workers).await {
            Ok(Ok((client, None))) => {
                client.close().await;
                Ok(Self::Embedded(Some(format!("the coordinator at {address} has no workers"))))
            }
            Ok(Ok((client, Some(connected)))) => {
                if !quiet {
                    eprintln!(
                        "asking the coordinator at {address}, which has {}",
                        number_of_workers(connected)
                    );
                }
                Ok(Self::Cluster(Box::new((target, Some(client)))))
            }
            Ok(Err(error)) if is_group => Err(error),
            Err(_) if is_group => Err(CommandError::Leaderless(NoLeader::at(&address))),
            Ok(Err(error)) => {
                Ok(Self::Embedded(Some(format!("the coordinator at {address} is unavailable ({error})"))))
            }
            Err(_) => Ok(Self::Embedded(Some(format!("the coordinator at {address} does not answer")))),
        }
    }
}

/// Counts the connected workers. Returns `None` if none is connected, unless a group knows some that may return.
async fn connected_workers(client: &Client, is_group: bool) -> Result<Option<usize>, CommandError> {
    // The list of a large cluster would take longer than the probe may.
    let counted = client.health().await.ok().and_then(|health| health.connected_workers);
    if let Some(count @ 1..) = counted.and_then(|count| usize::try_from(count).ok()) {
        return Ok(Some(count));
    }
    let workers = client.workers().await?;
    let count = workers.iter().filter(|worker| worker.connected).count();
    Ok((count > 0 || is_group && !workers.is_empty()).then_some(count))
}

/// Names the ways out if fewer workers are connected than must agree.
pub(super) async fn note_lack_of_workers(client: &Client, quorum: u32) {
    let connected = client.health().await.ok().and_then(|health| health.connected_workers);
    if let Some(connected) = connected.filter(|connected| *connected < u64::from(quorum)) {
        eprintln!(
            "note: {} must agree, and the cluster has {connected}; start a worker, or press Ctrl-C and add --embedded to \
             compute on this machine alone",
            number_of_workers(quorum as usize)
        );
    }
}

/// Prints that an embedded cluster is starting, and why.
pub(super) fn announce_embedded(reason: Option<&str>, workers: &str) {
    let reason = reason.map_or_default(|reason| format!("{reason}: "));
    eprintln!("{reason}starting an embedded cluster of {workers}");
}

/// Formats "1 worker" or "N workers".
pub(super) fn number_of_workers(count: usize) -> String {
    format!("{count} worker{}", if count == 1 { "" } else { "s" })
}

/// Like [`client()`], for read-only commands: if there is no leader, any reachable member answers.
pub(super) async fn read_only_client(reach: &Reach) -> Result<Client, CommandError> {
    Client::connect_read_only(&target(reach)?).await
}

/// If a follower answered, prints its address, the time of its newest entry, and the missing voters.
pub(super) async fn note_if_stale(client: &Client) {
    if let Some(address) = client.follower_address() {
        let age =
            client.newest_entry_ms().await.map(|at_ms| format!("; its newest entry is from {}", time(at_ms)));
        eprintln!(
            "no leader was found: showing the state of the follower at {address}{}",
            age.unwrap_or_default()
        );
    }
    if let Some(no_leader) = client.no_leader() {
        eprintln!("{}; {RECOVERY_ADVICE}", no_leader.awaited());
    }
}

/// Prints the coordinator's health warnings, if it reports any.
pub(super) async fn print_warnings(client: &Client) {
    for (title, details) in client.health().await.unwrap_or_default().warnings() {
        eprintln!("warning: {title}: {details}");
    }
}

/// Connects to the coordinator that the user named, or else to the one in the local state directory.
pub(super) async fn client(reach: &Reach) -> Result<Client, CommandError> {
    Client::connect(&target(reach)?).await
}
