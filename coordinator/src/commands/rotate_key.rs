//! Implements `coordinator rotate-key`, which replaces the cluster's key.

use std::{process::ExitCode, time::Duration};

use serde::Serialize;
use tokio::time::timeout;
use transport::Backoff;
use wire::{identity::NodeId, message::Request, peer::PeerStatus, status::MemberStatus};

use super::session;
use crate::{
    arguments::Query,
    client::Client,
    exit::{CommandError, DONE},
    group::is_listed_as_revoked,
};

/// How long the leader may take to restart after the commit, before it is asked again.
const RESTART_TIMEOUT: Duration = Duration::from_secs(5);

#[derive(Serialize)]
struct RotationReport {
    old_key: NodeId,
    new_key: NodeId,
    /// 0 for a coordinator without a group.
    voters: usize,
    signatures: usize,
    /// The members hold the new key, or fetch it when they return.
    members: Vec<KeptMachine>,
    /// The other peers, which stay admitted.
    spares: Vec<KeptMachine>,
}

#[derive(Serialize)]
struct KeptMachine {
    /// `None` for a member that is no peer.
    name: Option<String>,
    address: String,
    reached: bool,
}

pub(super) async fn run(arguments: Query) -> Result<ExitCode, CommandError> {
    let mut client = session::client(&arguments.reach).await?;
    let old_key = client.coordinator();
    let mut members = Vec::new();
    let mut peers = Vec::new();
    let mut backoff = Backoff::between_ms(20, 500);
    // Only a leader that serves under another key shows that the change is complete.
    while client.coordinator() == old_key {
        let asked = async {
            members = client.members().await?;
            peers = client.peers().await?;
            client.request_if_known(Request::RotateKey).await?;
            Ok(timeout(RESTART_TIMEOUT, client.connection().closed()).await)
        };
        let broken = match asked.await {
            Ok(_) => {
                CommandError::Broken("the change is committed, but no leader has the new key yet".to_owned())
            }
            Err(error) if CommandError::is_broken(&error) => error,
            Err(error) => return Err(error),
        };
        client = client.reconnect(&mut backoff, broken).await?;
    }
    let report = RotationReport::new(&client, old_key, &members, &peers);
    client.close().await;
    if arguments.json {
        println!("{}", serde_json::json!(report));
    } else {
        report.print();
    }
    Ok(ExitCode::from(DONE))
}

impl RotationReport {
    fn new(client: &Client, old_key: NodeId, members: &[MemberStatus], peers: &[PeerStatus]) -> Self {
        let chain = client.key_chain();
        let change = chain.changes().iter().find(|change| change.succession.old == old_key);
        let of_member = |member: &MemberStatus| {
            let peer = peers
                .iter()
                .find(|peer| peer.entry.key.is_some() && peer.entry.member == Some(member.number));
            let name = peer.map(|peer| peer.entry.name.clone());
            KeptMachine { name, address: member.address.clone(), reached: member.reached }
        };
        let spares = peers
            .iter()
            .filter(|peer| peer.entry.member.is_none() && !peer.leads && !is_listed_as_revoked(peer))
            .map(|peer| KeptMachine {
                name: Some(peer.entry.name.clone()),
                address: peer.entry.address.clone(),
                reached: peer.reached,
            });
        Self {
            old_key,
            new_key: client.coordinator(),
            voters: change.map_or(0, |change| change.succession.voters.len()),
            signatures: change.map_or(0, |change| change.approvals.len()),
            members: members.iter().map(of_member).collect(),
            spares: spares.collect(),
        }
    }

    fn print(&self) {
        println!("the cluster's key is now {}", self.new_key);
        if self.voters > 0 {
            println!("{} of {} voters have signed the change", self.signatures, self.voters);
        }
        print_machines("these members get the new key:", &self.members);
        print_machines("these peers stay admitted, and get it if they become members:", &self.spares);
        if !self.members.is_empty() || !self.spares.is_empty() {
            println!(
                "if one of these machines is lost or unknown to you, revoke it and change the key again"
            );
        }
        println!("the old key {} gives no rights, and its tokens admit nobody", self.old_key.short());
        println!(
            "enrolled workers and clients follow by themselves; an earlier version of them must be upgraded first"
        );
        println!("backups and standbys hold the old key: make them anew");
    }
}

fn print_machines(heading: &str, machines: &[KeptMachine]) {
    if !machines.is_empty() {
        println!("{heading}");
    }
    for KeptMachine { name, address, reached } in machines {
        let name = name.as_ref().map_or_default(|name| format!("{name} at "));
        println!("  {name}{address}{}", if *reached { "" } else { " (away)" });
    }
}
