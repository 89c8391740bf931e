//! Follows changes of addresses while a coordinator runs: notices its own, gives the group hints, and as leader records
//! where the members are.

use std::{net::SocketAddr, path::Path, time::Duration};

use group::{Group, Member};
use tokio::time::{Instant, sleep};
use tracing::{info, warn};
use transport::{
    address_list::{is_placeholder, is_unspecified, udp_of},
    task,
};

use super::{hints, member_service::MemberService, membership::Membership, own_address};
use crate::server::{member_group::MemberGroup, state};

const PERIOD: Duration = Duration::from_millis(500);
/// How long the others may fail to call this member before it warns, and resigns if it leads. They find a member that has
/// moved sooner.
const UNCALLED_MAX: Duration = Duration::from_secs(3);

/// Runs until it is dropped. `wildcard` is the listener's address, if this coordinator finds its own among the interfaces.
pub(super) async fn run(service: &MemberService, state_dir: &Path, wildcard: Option<SocketAddr>) {
    tokio::join!(
        follow_own_address(service, state_dir, wildcard),
        suggest_addresses(service, state_dir),
        record_moves(service),
        resign_if_uncalled(service)
    );
}

async fn follow_own_address(service: &MemberService, state_dir: &Path, wildcard: Option<SocketAddr>) {
    let first = service.address();
    let mut stored = None;
    loop {
        let listed = service.group().and_then(|group| {
            let members = group.views().now().members;
            Some(members.into_iter().find(|member| member.number == group.member())?.address)
        });
        if let Some(bound) = wildcard {
            let earlier = listed.clone().unwrap_or_else(|| first.clone());
            let state_dir = state_dir.to_owned();
            if let Ok(found) =
                task::spawn_blocking(move || own_address::find(bound, Some(&earlier), &state_dir)).await
                && found != service.address()
            {
                warn!(address = %found, "this machine has a new address");
                service.tcp.move_own(&found);
            }
        }
        let address = service.address();
        if let Some(group) = service.group() {
            group.announce(&address);
        }
        // An address from `--advertise` may be another machine's by now.
        let is_local = wildcard.is_some() || is_unspecified(&address);
        let address = listed.filter(|_| !is_local).unwrap_or(address);
        if stored.as_ref() != Some(&address) {
            match store_own_address(service, state_dir, address.clone()) {
                Ok(false) => {}
                Ok(true) => stored = Some(address),
                Err(error) => {
                    warn!(%error, "commands on this machine may not find this coordinator");
                    stored = Some(address);
                }
            }
        }
        sleep(PERIOD).await;
    }
}

/// Stores where commands on this machine reach this coordinator.
///
/// Returns `false` while this coordinator joins, because the admission writes the same file.
fn store_own_address(service: &MemberService, state_dir: &Path, address: String) -> std::io::Result<bool> {
    match Membership::read(state_dir)? {
        Some(own) if own.join_addresses.is_some() => return Ok(false),
        Some(own) if own.address == address => {}
        Some(own) => Membership { address, ..own }.write(state_dir)?,
        None => state::write_address(state_dir, &service.tcp.own().borrow())?,
    }
    Ok(true)
}

/// A member may have been given the address of any other peer.
async fn suggest_addresses(service: &MemberService, state_dir: &Path) {
    loop {
        let state_dir = state_dir.to_owned();
        let stored = task::spawn_blocking(move || hints::stored(&state_dir)).await.unwrap_or_default();
        if let Some(group) = service.group() {
            let newest = service.roster().newest();
            let entries = newest.iter().flat_map(|newest| &newest.roster.entries);
            let listed = entries.map(|entry| udp_of(&entry.address).to_owned());
            let all = listed.chain(stored).chain(service.tcp.remembered.iter().cloned());
            group.suggest(all.filter(|address| !is_placeholder(address)).collect());
        }
        sleep(PERIOD).await;
    }
}

/// Writes each new address into the log once it has lasted for a period, so that it survives a restart of all members.
async fn record_moves(service: &MemberService) {
    let mut seen: Vec<Member> = Vec::new();
    loop {
        sleep(PERIOD).await;
        let Some(group) = service.group() else { continue };
        let earlier = std::mem::replace(&mut seen, group.moved_members());
        // A change of the membership would also finish a change of the voters that the steward may want to take back.
        if !group.views().now().leads || group.views().is_between_steps() || service.health().majority_lost {
            continue;
        }
        let mut has_moved = false;
        for member in seen.iter().filter(|member| earlier.contains(member)) {
            if group.relocate(member.number, member.address.clone()).await.is_ok() {
                warn!(address = %member.address, "a member has a new address");
                has_moved |= member.number == group.member() && group.was_elsewhere(&member.address);
            }
        }
        if has_moved {
            // Workers and clients leave a dead connection at once when they hear of a new leader.
            hand_over(service, &group);
        }
    }
}

async fn resign_if_uncalled(service: &MemberService) {
    let mut uncalled_since = None;
    let mut has_warned = false;
    loop {
        sleep(PERIOD).await;
        let Some(group) = service.group().filter(Group::takes_no_calls) else {
            uncalled_since = None;
            has_warned = false;
            continue;
        };
        if uncalled_since.get_or_insert_with(Instant::now).elapsed() < UNCALLED_MAX {
            continue;
        }
        uncalled_since = None;
        if !std::mem::replace(&mut has_warned, true) {
            warn!(address = %service.address(), "the other members cannot reach this one; check its firewall and --advertise");
        }
        let view = group.views().now();
        let voters = view.members.iter().filter(|member| member.votes).count();
        // A successor cannot ask this member for its vote.
        if view.leads && 2 * group.callable_voters().len() > voters {
            warn!("this coordinator resigns, because nobody can call it");
            hand_over(service, &group);
        }
    }
}

fn hand_over(service: &MemberService, group: &Group) {
    if let Some(successor) =
        group.callable_voters().iter().find(|voter| service.hand_over(&voter.address).is_ok())
    {
        info!(successor = %successor.address, "handing the leadership over");
    }
}
