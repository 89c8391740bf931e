//! Implements `coordinator members`, which lists and manages the coordinators that share a ledger, and the peers.

use std::process::ExitCode;

use cli::parse_address;
use serde_json::json;
use transport::Backoff;
use wire::{
    identity::NodeId,
    message::Request,
    peer::{PeerRole, RosterEntry},
    status::MemberStatus,
    thousands::with_commas,
};

use super::session;
use crate::{
    arguments::{MemberName, MembersArgs, MembersCommand},
    client::{
        Client, Target,
        columns::aligned,
        peer_table::{peer_rows, peers_text},
        reach,
        summary::printable,
    },
    exit::{CommandError, DONE},
};

/// With backoff, these attempts take about 15 seconds in total.
const HANDOVER_ATTEMPTS_MAX: u32 = 7;

const ALONE: &str = "this coordinator is alone: no other machine holds its ledger";
const HOW_TO_ADD_PEER: &str = "to add a peer: run `coordinator token --peer` here, and `coordinator peer --join TOKEN` on the other machine";
const HOW_TO_ADD_COORDINATOR: &str = "to add a coordinator: run `coordinator token --coordinator` here, and `coordinator serve --join TOKEN` on the other machine";

pub(super) async fn run(arguments: MembersArgs) -> Result<ExitCode, CommandError> {
    match arguments.command {
        None => list(&arguments).await?,
        Some(MembersCommand::Lead { member, reach }) => lead(&reach::target(&reach)?, &member).await?,
        Some(MembersCommand::Remove { member, reach }) => {
            Box::pin(remove(session::client(&reach).await?, &member)).await?;
        }
        Some(MembersCommand::Find { addresses, state }) => {
            Box::pin(super::find_members::run(&addresses, state)).await?;
        }
        Some(MembersCommand::Promote { member, reach }) => {
            promote(session::client(&reach).await?, &member).await?;
        }
    }
    Ok(ExitCode::from(DONE))
}

async fn list(arguments: &MembersArgs) -> Result<(), CommandError> {
    let client = session::read_only_client(&arguments.reach).await?;
    let members = client.members().await?;
    let peers = if arguments.peers || !arguments.json { peer_rows(&client).await? } else { Vec::new() };
    session::note_if_stale(&client).await;
    if !arguments.json {
        session::print_warnings(&client).await;
    }
    client.close().await;
    if arguments.json {
        println!("{}", if arguments.peers { json!(peers) } else { json!(members) });
        return Ok(());
    }
    if arguments.peers && peers.is_empty() {
        println!("no peers\n{HOW_TO_ADD_PEER}");
    }
    if !arguments.peers {
        if members.is_empty() {
            println!("{ALONE}\n{HOW_TO_ADD_PEER}");
            if peers.is_empty() {
                println!("{HOW_TO_ADD_COORDINATOR}");
            }
        } else {
            print(&members);
        }
    }
    if !peers.is_empty() {
        print!("{}{}", if arguments.peers { "" } else { "\n" }, peers_text(&peers));
    }
    Ok(())
}

/// The member that a command acts on.
struct ChosenMember {
    address: String,
    /// Its own key, if it is a peer.
    peer: Option<NodeId>,
    pinned_role: Option<PeerRole>,
    /// What messages call it.
    title: String,
}

impl ChosenMember {
    /// Looks the member up among the peers. Reconnects if the leader changes meanwhile.
    async fn ask(mut client: Client, name: &MemberName) -> Result<(Client, Self), CommandError> {
        let mut backoff = Backoff::new();
        loop {
            match client.peers().await {
                Err(error) if error.is_broken() => client = client.reconnect(&mut backoff, error).await?,
                peers => {
                    let entries: Vec<_> = peers?.into_iter().map(|peer| peer.entry).collect();
                    return Ok((client, Self::find(&entries, name)?));
                }
            }
        }
    }

    fn find(entries: &[RosterEntry], name: &MemberName) -> Result<Self, CommandError> {
        let peers = entries.iter().filter(|entry| entry.key.is_some());
        match name {
            MemberName::Address(address) => {
                // The leader judges an address, also that of a spare: a lost member may have had it.
                let mut members = peers.filter(|peer| peer.role != PeerRole::Spare);
                Ok(members
                    .find(|peer| peer.address == *address)
                    .map_or_else(|| Self::at(address), Self::of_peer))
            }
            MemberName::Peer(name) => match peers.filter(|peer| peer.name == *name).collect::<Vec<_>>()[..] {
                [RosterEntry { role: PeerRole::Spare, key: Some(key), .. }] => {
                    Err(CommandError::refused(format!(
                        "the peer {name} is a spare, and only the leader makes a spare a member; `coordinator revoke {key}` bans it"
                    )))
                }
                [peer] => Ok(Self::of_peer(peer)),
                [] if entries.is_empty() => parse_address(name)
                    .map(|address| Self::at(&address))
                    .map_err(|error| CommandError::Input(error.to_string())),
                [] => Err(CommandError::Input(format!(
                    "no peer is named `{name}`; give a name or a HOST:PORT that `coordinator members` lists"
                ))),
                ref several => {
                    let addresses: Vec<_> = several.iter().map(|peer| printable(&peer.address)).collect();
                    Err(CommandError::Input(format!(
                        "several peers are named `{name}`; give an address: {}",
                        addresses.join(" or ")
                    )))
                }
            },
        }
    }

    fn at(address: &str) -> Self {
        Self {
            address: address.to_owned(),
            peer: None,
            pinned_role: None,
            title: format!("the coordinator at {address}"),
        }
    }

    fn of_peer(peer: &RosterEntry) -> Self {
        let title = printable(&format!("the peer {} at {}", peer.name, peer.address));
        Self { address: peer.address.clone(), peer: peer.key, pinned_role: peer.pinned_role, title }
    }

    /// Refuses a vote or the lead, which the leader would take back at once.
    fn check_may_vote(&self) -> Result<(), CommandError> {
        match self.pinned_role {
            None | Some(PeerRole::Voter) => Ok(()),
            Some(role) => Err(CommandError::refused(format!(
                "{} has --role {}; start it with --role voter or --role auto first",
                self.title,
                role.name()
            ))),
        }
    }
}

async fn promote(client: Client, name: &MemberName) -> Result<(), CommandError> {
    let (client, member) = ChosenMember::ask(client, name).await?;
    member.check_may_vote()?;
    let ChosenMember { address, peer, title, .. } = member;
    client.request(Request::Promote(address)).await?;
    client.close().await;
    println!("{title} votes");
    if peer.is_some() {
        println!(
            "if there are now more voters than --voters says, the leader takes a vote back, perhaps this one"
        );
    }
    Ok(())
}

/// A leader that removes itself may close its connections before it answers. Its successor then tells whether the
/// removal was committed.
async fn remove(client: Client, name: &MemberName) -> Result<(), CommandError> {
    let (mut client, member) = ChosenMember::ask(client, name).await?;
    let ChosenMember { address, peer, title, .. } = member;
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
    match peer {
        Some(key) => println!(
            "{title} was removed from the group; it goes on as a spare, and may be chosen again. `coordinator revoke {key}` bans it"
        ),
        None => println!("{title} was removed and will stop by itself"),
    }
    eprintln!("note: {}", super::revoke::KEY_ADVICE);
    Ok(())
}

/// Requests a handover until the named member is the leader. The old leader closes its
/// connections when it steps down.
async fn lead(target: &Target, name: &MemberName) -> Result<(), CommandError> {
    let mut backoff = Backoff::new();
    let (mut client, member) = ChosenMember::ask(Client::connect(target).await?, name).await?;
    member.check_may_vote()?;
    let ChosenMember { address, title, .. } = member;
    loop {
        let leads = async {
            client.request(Request::HandOver(address.clone())).await?;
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
                return Err(CommandError::refused(format!(
                    "{title} did not take over: it is far behind, or it or the leader runs an older version"
                )));
            }
        }
        client = Client::connect(target).await?;
    }
    println!("{title} leads");
    Ok(())
}

/// Prints the coordinators as a table below its title, ordered by address.
pub(super) fn print(members: &[MemberStatus]) {
    let term = members.iter().map(|member| member.term).max().unwrap_or(0);
    let voting = members.iter().filter(|member| member.votes).count();
    println!("coordinators: {voting} with a vote, {} without; election term {term}", members.len() - voting);
    let mut rows: Vec<_> = members.iter().map(cells).collect();
    rows.sort();
    rows.insert(0, ["address", "state", "entries behind", "key"].map(str::to_owned));
    for line in aligned(&rows) {
        println!("{line}");
    }
}

fn cells(member: &MemberStatus) -> [String; 4] {
    [member.address.clone(), member.state().to_owned(), with_commas(member.behind), key(member.number)]
}

/// Formats a member's number, which is a prefix of its key. Members from early versions have a small number
/// and no key.
fn key(number: u64) -> String {
    if number >> 32 == 0 { "-".to_owned() } else { format!("{number:016x}") }
}
