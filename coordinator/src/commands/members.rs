//! Implements `coordinator members`, which lists and manages the coordinators that share a ledger.

use std::process::ExitCode;

use transport::Backoff;
use wire::{message::Request, status::MemberStatus};

use super::session;
use crate::{
    arguments::{MembersArgs, MembersCommand},
    client::{Client, Target, reach},
    exit::{CommandError, DONE},
};

/// With backoff, these attempts take about 15 seconds in total.
const HANDOVER_ATTEMPTS_MAX: u32 = 7;

pub(super) async fn run(arguments: MembersArgs) -> Result<ExitCode, CommandError> {
    if let Some(command) = arguments.command {
        return match command {
            MembersCommand::Lead { address, reach } => lead(&reach::target(&reach)?, &address).await,
            MembersCommand::Remove { address, reach } => {
                Box::pin(remove(session::client(&reach).await?, address)).await
            }
            MembersCommand::Promote { address, reach } => {
                let client = session::client(&reach).await?;
                client.request(Request::Promote(address.clone())).await?;
                client.close().await;
                println!("the coordinator at {address} votes");
                Ok(ExitCode::from(DONE))
            }
        };
    }
    let client = session::read_only_client(&arguments.reach).await?;
    let members = client.members().await?;
    session::note_if_stale(&client).await;
    if !arguments.json {
        session::print_warnings(&client).await;
    }
    client.close().await;
    if arguments.json {
        println!("{}", serde_json::json!(members));
    } else if members.is_empty() {
        println!(
            "this coordinator is alone; `coordinator token --coordinator` makes a token for another one, and `coordinator serve \
             --join TOKEN` starts it"
        );
    } else {
        print(&members);
    }
    Ok(ExitCode::from(DONE))
}

/// A leader that removes itself may close its connections before it answers. Its successor then tells whether the
/// removal was committed.
async fn remove(mut client: Client, address: String) -> Result<ExitCode, CommandError> {
    let mut backoff = Backoff::new();
    let mut removed = client.request(Request::Dismiss(address.clone())).await.map(drop);
    while let Err(error) = removed {
        if !error.is_broken() {
            return Err(error);
        }
        client = client.reconnect(&mut backoff, error).await?;
        removed = match client.members().await {
            Ok(members) if !members.is_empty() && members.iter().all(|member| member.address != address) => {
                Ok(())
            }
            Ok(_) => client.request(Request::Dismiss(address.clone())).await.map(drop),
            Err(error) => Err(error),
        };
    }
    client.close().await;
    println!("the coordinator at {address} was removed and will stop by itself");
    Ok(ExitCode::from(DONE))
}

/// Requests a handover until the coordinator at `address` is the leader. The old leader closes its
/// connections when it steps down.
async fn lead(target: &Target, address: &str) -> Result<ExitCode, CommandError> {
    let mut backoff = Backoff::new();
    loop {
        let client = Client::connect(target).await?;
        let leads = async {
            client.request(Request::HandOver(address.to_owned())).await?;
            Ok::<_, CommandError>(
                client.members().await?.iter().any(|member| member.leads && member.address == address),
            )
        };
        let leads = leads.await;
        client.close().await;
        match leads {
            Ok(true) => break,
            Err(error) if !error.is_broken() => return Err(error),
            _ if backoff.failures() < HANDOVER_ATTEMPTS_MAX => backoff.wait().await,
            _ => {
                return Err(CommandError::Refused(format!(
                    "the coordinator at {address} did not take over: it is far behind, or it or the leader runs an older version"
                )));
            }
        }
    }
    println!("the coordinator at {address} leads");
    Ok(ExitCode::from(DONE))
}

/// Prints the coordinators as a table.
pub(super) fn print(members: &[MemberStatus]) {
    let term = members.iter().map(|member| member.term).max().unwrap_or(0);
    println!("{:<31} {:<12}{:>8}  {:<17}term {term}", "coordinator", "state", "behind", "key");
    for member in members {
        println!("{:<31} {:<12}{:>8}  {}", member.address, member.state(), member.behind, key(member.number));
    }
}

/// Formats a member's number, which is a prefix of its key. Members from early versions have a small number
/// and no key.
fn key(number: u64) -> String {
    if number >> 32 == 0 { "-".to_owned() } else { format!("{number:016x}") }
}
