//! Implements the commands that list and manage workers and clients: `workers`, `clients`, `share`, `remove`,
//! `drain` and `readmit`.

use std::{
    process::ExitCode,
    time::{Duration, SystemTime},
};

use cli::byte_size::ByteSize;
use record::setting::{ClusterSetting, ON, account_name};
use serde::Serialize;
use wire::{
    generation::KeyHolder,
    identity::NodeId,
    message::Request,
    peer::RosterEntry,
    status::{ClientStatus, WorkerFailures, WorkerStatus},
};

use super::{session, unit_table};
use crate::{
    arguments::{OneWorker, Query, Readmit, Remove, Share, WorkersArgs},
    client::{
        Client,
        load_text::{card_lines, cores_text, memory_text, rates_text},
    },
    exit::{CommandError, DONE},
    group::recovery::member_identity,
    server::admission::OWNER,
};

/// The maximum number of workers removed by one request, so that the request fits in a frame.
const REMOVE_BATCH_MAX: usize = 1024;

pub(super) async fn workers(arguments: WorkersArgs) -> Result<ExitCode, CommandError> {
    let Query { json, reach } = arguments.query;
    let client = session::read_only_client(&reach).await?;
    let workers = client.workers().await?;
    let units = match arguments.units.as_deref() {
        None => None,
        Some("") => Some(client.units(None).await?),
        Some(text) => Some(client.units(Some(find(text, workers.iter().map(NamedNode::from))?)).await?),
    };
    session::note_if_stale(&client).await;
    client.close().await;
    if let Some(units) = units {
        unit_table::print_units(&units, &workers, json);
    } else if json {
        let output = workers.iter().map(|status| WorkerJson { status, state: status.state() });
        println!("{}", serde_json::json!(output.collect::<Vec<_>>()));
    } else if workers.is_empty() {
        println!("no workers; add one with a token from `coordinator token --operator NAME`");
    } else {
        print_workers(&workers);
    }
    Ok(ExitCode::from(DONE))
}

/// A worker as `--json` shows it.
#[derive(Serialize)]
struct WorkerJson<'a> {
    #[serde(flatten)]
    status: &'a WorkerStatus,
    /// The state as the table prints it.
    state: &'static str,
}

/// Returns the width of a column that keeps its longest cell apart from the next column.
fn column_width<'c>(width_min: usize, cells: impl Iterator<Item = &'c String>) -> usize {
    cells.map(|cell| cell.chars().count() + 2).fold(width_min, usize::max)
}

fn print_workers(workers: &[WorkerStatus]) {
    let names = column_width(20, workers.iter().map(|worker| &worker.name));
    let operators = column_width(16, workers.iter().map(|worker| &worker.operator));
    println!(
        "{:<10}{:<names$}{:<operators$}{:<14}{:>7}{:>9}{:>9}{:>13}{:>10}  engines",
        "key", "name", "operator", "state", "leases", "ballots", "dissents", "cores busy", "memory"
    );
    for worker in workers {
        println!(
            "{:<10}{:<names$}{:<operators$}{:<14}{:>7}{:>9}{:>9}{:>13}{:>10}  {}{}",
            worker.worker.short(),
            worker.name,
            worker.operator,
            worker.state(),
            worker.leases,
            worker.ballots,
            worker.dissents,
            cores_text(worker),
            memory_text(worker),
            worker.engines.join(", "),
            worker.memory_bytes.map_or(String::new(), |bytes| format!("; {} for tasks", ByteSize(bytes)))
        );
        for standing in &worker.standing {
            if let Some(quarantine) = &standing.quarantine {
                println!(
                    "{:<10}{} in quarantine: {}; it is readmitted after a delay, or by `coordinator readmit`",
                    "", standing.engine, quarantine.reason
                );
            }
        }
        for line in failure_lines(worker.worker, worker.failing.as_ref()) {
            println!("{:<10}{line}", "");
        }
        unit_table::print_faulty_units(worker);
        if !worker.rates.is_empty() {
            println!("{:<10}rate: {}", "", rates_text(&worker.rates));
        }
        for line in card_lines(worker) {
            println!("{:<10}{line}", "");
        }
    }
}

/// Says why a worker keeps failing, and how its rest ends.
fn failure_lines(worker: NodeId, failing: Option<&WorkerFailures>) -> Vec<String> {
    let Some(failures) = failing else { return Vec::new() };
    let remedy = failures.rest_ms.map(|_| {
        format!("after a repair, restart the worker or run `coordinator readmit {}`", worker.short())
    });
    [failures.describe()].into_iter().chain(remedy).collect()
}

pub(super) async fn clients(arguments: Query) -> Result<ExitCode, CommandError> {
    let client = session::read_only_client(&arguments.reach).await?;
    let clients = client.clients().await?;
    session::note_if_stale(&client).await;
    client.close().await;
    if arguments.json {
        println!("{}", serde_json::json!(clients));
    } else if clients.is_empty() {
        println!(
            "no clients but the operator; add one with a token from `coordinator token --client --operator NAME`"
        );
    } else {
        print_clients(&clients);
    }
    Ok(ExitCode::from(DONE))
}

fn print_clients(clients: &[ClientStatus]) {
    let operators = column_width(16, clients.iter().map(|client| &client.operator));
    println!("{:<10}{:<operators$}{:<14}{:<22}share", "key", "operator", "state", "since");
    for client in clients {
        let since = SystemTime::UNIX_EPOCH + Duration::from_millis(client.since_ms);
        let state = if client.connected { "connected" } else { "away" };
        let since = humantime::format_rfc3339_seconds(since);
        println!(
            "{:<10}{:<operators$}{state:<14}{since}  {}",
            client.client.short(),
            client.operator,
            client.share
        );
    }
}

pub(super) async fn remove(arguments: Remove) -> Result<ExitCode, CommandError> {
    let client = session::client(&arguments.reach).await?;
    let workers = client.workers().await?;
    let removed: Vec<&WorkerStatus> = match &arguments.worker {
        Some(text) => {
            let key = find(text, workers.iter().map(NamedNode::from))?;
            workers.iter().filter(|worker| worker.worker == key).collect()
        }
        None => workers.iter().filter(|worker| !worker.connected).collect(),
    };
    for part in removed.chunks(REMOVE_BATCH_MAX) {
        client.request(Request::Remove(part.iter().map(|worker| worker.worker).collect())).await?;
    }
    client.close().await;
    for worker in &removed {
        println!("worker {} ({}) is off the list until it comes back", worker.name, worker.worker.short());
    }
    if removed.is_empty() {
        println!("no worker is gone");
    }
    Ok(ExitCode::from(DONE))
}

pub(super) async fn share(arguments: Share) -> Result<ExitCode, CommandError> {
    let Share { client: mut operator, weight, reach } = arguments;
    let client = session::client(&reach).await?;
    let clients = client.clients().await?;
    if operator != OWNER && clients.iter().all(|known| known.operator != operator) {
        let key = find(&operator, clients.iter().map(NamedNode::from))?;
        operator =
            clients.into_iter().find(|known| known.client == key).map_or(operator, |known| known.operator);
    }
    client.set(&ClusterSetting::Share(account_name(&operator)), &weight.to_string()).await?;
    client.close().await;
    println!("the clients of {operator} have a share of {weight}");
    Ok(ExitCode::from(DONE))
}

async fn find_worker(client: &Client, text: &str) -> Result<WorkerStatus, CommandError> {
    let mut workers = client.workers().await?;
    let key = find(text, workers.iter().map(NamedNode::from))?;
    workers.retain(|worker| worker.worker == key);
    Ok(workers.swap_remove(0))
}

pub(super) async fn drain(arguments: OneWorker) -> Result<ExitCode, CommandError> {
    let client = session::client(&arguments.reach).await?;
    let WorkerStatus { worker, name, leases, .. } = find_worker(&client, &arguments.worker).await?;
    client.set(&ClusterSetting::Drained(worker), ON).await?;
    client.close().await;
    let key = worker.short();
    println!(
        "worker {name} ({key}) gets no new tasks until `coordinator readmit {key}`; leases to finish: {leases}"
    );
    Ok(ExitCode::from(DONE))
}

pub(super) async fn readmit(arguments: Readmit) -> Result<ExitCode, CommandError> {
    let OneWorker { worker, reach } = arguments.worker;
    let client = session::client(&reach).await?;
    let WorkerStatus { worker, name, draining, standing, faulty_units, failing, .. } =
        find_worker(&client, &worker).await?;
    if let Some(unit) = arguments.unit {
        client.request(Request::ReadmitUnit { worker, unit }).await?;
        client.close().await;
        println!("{unit} of worker {name} ({}) is released from quarantine", worker.short());
        return Ok(ExitCode::from(DONE));
    }
    let has_held_units = faulty_units.iter().any(|unit| unit.quarantine.is_some());
    if draining {
        client.set(&ClusterSetting::Drained(worker), "").await?;
    }
    let has_held_engine = standing.iter().any(|engine| engine.quarantine.is_some());
    if !draining || has_held_units || has_held_engine || failing.is_some() {
        client.request(Request::Readmit(worker)).await?;
    }
    client.close().await;
    println!("worker {name} ({}) gets leases again", worker.short());
    if has_held_units {
        println!("its cores and cards are released from quarantine");
    }
    if let Some(failures) = failing {
        let rest = if failures.rest_ms.is_some() { "its rest has ended, and " } else { "" };
        println!("{rest}its failures are forgotten");
    }
    Ok(ExitCode::from(DONE))
}

/// A worker, client, peer or member that the user can select by name or key prefix.
#[derive(Debug)]
pub(super) struct NamedNode {
    key: NodeId,
    /// For a client, the name of its operator.
    name: String,
    /// Shown in the list of candidates if the selection is ambiguous.
    description: String,
}

impl NamedNode {
    /// Returns `None` for a member that is no peer.
    pub(super) fn of_peer(peer: &RosterEntry) -> Option<Self> {
        let RosterEntry { key, name, address, .. } = peer;
        Some(Self { key: (*key)?, description: format!("peer {name} at {address}"), name: name.clone() })
    }

    pub(super) fn matches(&self, text: &str) -> bool {
        !text.is_empty() && (self.name == text || self.key.to_string().starts_with(text))
    }
}

impl From<&KeyHolder> for NamedNode {
    fn from(holder: &KeyHolder) -> Self {
        let description = format!("the member at {}", holder.address);
        Self { key: member_identity(holder.member), name: String::new(), description }
    }
}

impl From<&WorkerStatus> for NamedNode {
    fn from(worker: &WorkerStatus) -> Self {
        let description = format!("worker {} of {}", worker.name, worker.operator);
        Self { key: worker.worker, name: worker.name.clone(), description }
    }
}

impl From<&ClientStatus> for NamedNode {
    fn from(client: &ClientStatus) -> Self {
        let description = format!("a client of {}", client.operator);
        Self { key: client.client, name: client.operator.clone(), description }
    }
}

/// Returns the key of the only node that has this name or key prefix.
pub(super) fn find(text: &str, members: impl Iterator<Item = NamedNode>) -> Result<NodeId, CommandError> {
    let mut matches: Vec<NamedNode> = members.filter(|member| member.matches(text)).collect();
    // The same key may belong to both a worker and a client.
    matches.sort_by_key(|member| member.key);
    matches.dedup_by_key(|member| member.key);
    match &matches[..] {
        [member] => Ok(member.key),
        [] => Err(CommandError::Input(format!(
            "no worker or client has the name or key prefix `{text}`; `coordinator workers` and `coordinator clients` list \
             names and keys"
        ))),
        several => {
            let one =
                |member: &NamedNode| format!("{} ({})", &member.key.to_string()[..16], member.description);
            let several: Vec<String> = several.iter().map(one).collect();
            Err(CommandError::Input(format!(
                "`{text}` is ambiguous: {}; give a key prefix",
                several.join(" or ")
            )))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn member(first: u8, name: &str) -> NamedNode {
        let mut key = [7; 32];
        key[0] = first;
        NamedNode { key: NodeId(key), name: name.to_owned(), description: "a node".to_owned() }
    }

    fn lookup(text: &str) -> Result<u8, String> {
        let members = [member(0xad, "ada"), member(0xae, "bob"), member(0xbb, "bob"), member(0xcc, "")];
        find(text, members.into_iter()).map(|key| key.0[0]).map_err(|error| error.to_string())
    }

    #[test]
    fn a_failing_worker_has_its_reason_as_plain_text_and_a_remedy_while_it_rests() {
        let worker = NodeId([0xab; 32]);
        let once = WorkerFailures { tasks: 1, reason: "disk\x1b[2J\nfull".to_owned(), rest_ms: None };
        assert_eq!(
            failure_lines(worker, Some(&once)),
            ["failed 1 task that others completed: disk [2J full"]
        );
        let resting = WorkerFailures { tasks: 3, reason: "disk full".to_owned(), rest_ms: Some(120_000) };
        let expected = [
            "failed 3 tasks that others completed, and rests for about 2 min: disk full",
            "after a repair, restart the worker or run `coordinator readmit abababab`",
        ];
        assert_eq!(failure_lines(worker, Some(&resting)), expected);
        assert!(failure_lines(worker, None).is_empty());
    }

    #[test]
    fn a_name_or_key_prefix_must_match_exactly_one_node() {
        for (text, key) in [("ada", 0xad), ("ad", 0xad), ("bb0", 0xbb), ("c", 0xcc)] {
            assert_eq!(lookup(text), Ok(key), "{text}");
        }
        for (text, expected) in
            [("a", "or ae0707"), ("bob", "ae0707"), ("eve", "name or key prefix `eve`"), ("", "no worker")]
        {
            let output = lookup(text).expect_err("no unique match");
            assert!(output.contains(expected), "{text}: {output}");
        }
    }
}
