//! What commands share when they talk to a coordinator: which one.

use std::time::Duration;

use transport::lookout;

use crate::{
    arguments::Reach,
    client::{
        Client, Target,
        reach::{named, target, usual},
    },
    exit::CommandError,
    ledger::time,
};

/// How long the usual coordinator may take to say that it has workers, before a cluster of one's own is quicker.
const HERE_TIMEOUT: Duration = Duration::from_secs(1);

/// How long several may take: longer than a client looks for the one that leads.
const GROUP_TIMEOUT: Duration = Duration::from_secs(15);

/// Where a job or a question goes.
pub(super) enum Place {
    /// To a coordinator; the connection that found it is used further.
    Cluster(Box<(Target, Option<Client>)>),
    /// To a cluster in this process, for this reason, where the user did not ask for it.
    Embedded(Option<String>),
}

impl Place {
    /// To the coordinator that the user named, else to the usual one if it has workers.
    pub(super) async fn find(reach: &Reach, embedded: bool, quiet: bool) -> Result<Self, CommandError> {
        if embedded {
            return Ok(Self::Embedded(None));
        }
        if let Some(target) = named(reach)? {
            return Ok(Self::Cluster(Box::new((target, None))));
        }
        let Some(target) = usual(reach)? else {
            return Ok(Self::Embedded(Some("no coordinator is configured".to_owned())));
        };
        let address = &target.address;
        // Several coordinators may be agreeing on who leads, and their workers on their way there.
        let is_group = lookout::addresses(address).nth(1).is_some();
        let patience = if is_group { GROUP_TIMEOUT } else { HERE_TIMEOUT };
        let workers = async {
            let client = Client::connect(&target).await?;
            let workers = client.workers().await?;
            let count = workers.iter().filter(|worker| worker.connected || is_group).count();
            Ok::<_, CommandError>((client, count))
        };
        match tokio::time::timeout(patience, workers).await {
            Ok(Ok((client, 0))) => {
                client.close().await;
                Ok(Self::Embedded(Some(format!("the coordinator at {address} has no workers"))))
            }
            Ok(Ok((client, workers))) => {
                if !quiet {
                    eprintln!(
                        "asking the coordinator at {address}, which has {}",
                        number_of_workers(workers)
                    );
                }
                Ok(Self::Cluster(Box::new((target, Some(client)))))
            }
            Ok(Err(error)) if is_group => Err(error),
            Err(_) if is_group => Err(CommandError::Leaderless(address.clone())),
            Ok(Err(error)) => {
                Ok(Self::Embedded(Some(format!("the coordinator at {address} cannot be asked ({error})"))))
            }
            Err(_) => Ok(Self::Embedded(Some(format!("the coordinator at {address} does not answer")))),
        }
    }
}

/// Says that an embedded cluster is started, and why.
pub(super) fn say_embedded(reason: Option<&str>, workers: &str) {
    let reason = reason.map(|reason| format!("{reason}: ")).unwrap_or_default();
    eprintln!("{reason}starting an embedded cluster of {workers}");
}

/// So many workers, in words.
pub(super) fn number_of_workers(count: usize) -> String {
    format!("{count} worker{}", if count == 1 { "" } else { "s" })
}

/// As [`client`], for a command that changes nothing: where no coordinator leads, one that is there answers.
pub(super) async fn asking(reach: &Reach) -> Result<Client, CommandError> {
    Client::connect_to_ask(&target(reach)?).await
}

/// If no leader answered, names the coordinator that did and the age of its ledger.
pub(super) async fn note_if_stale(client: &Client) {
    if let Some(address) = client.told_by() {
        let age =
            client.newest_entry_ms().await.map(|at_ms| format!("; its newest entry is from {}", time(at_ms)));
        eprintln!("no leader was found: this is what the one at {address} has{}", age.unwrap_or_default());
    }
}

/// Prints the coordinator's warnings. An older version has none.
pub(super) async fn print_warnings(client: &Client) {
    for (title, details) in client.health().await.unwrap_or_default().warnings() {
        eprintln!("warning: {title}: {details}");
    }
}

/// A client of the coordinator that the user named, or of the one whose state is here.
pub(super) async fn client(reach: &Reach) -> Result<Client, CommandError> {
    Client::connect(&target(reach)?).await
}
