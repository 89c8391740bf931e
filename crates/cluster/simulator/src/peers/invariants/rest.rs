//! States the goal that the roles must reach once the faults have ended, by the true state of the machines.

use roles::RoleSettings;
use wire::peer::PeerRole;

use super::decisions::{PASSED_OVER_PERIODS_MAX, STOPPED_PERIODS};
use crate::peers::{machines::SimSite, raft::SimRaft, scenario::MachineKind};

/// The time for elections, copies of the ledger and changes, which no setting shortens.
const WORK_MS: u64 = 60_000;

/// The goal must be reached within this time: the longest wait for a peer, twice, because a peer that is removed after
/// the first waits again; the wait for a lost member under two leaders; and the wait for a stopped reserve.
pub(in crate::peers) fn rest_after_ms_max(settings: RoleSettings) -> u64 {
    (2 * PASSED_OVER_PERIODS_MAX + 2 + STOPPED_PERIODS) * settings.replace_after_ms + WORK_MS
}

/// The goal must be reached with this many changes: three for each machine.
pub(in crate::peers) fn changes_max(site: &SimSite) -> u64 {
    3 * site.machines.len() as u64
}

/// Returns what is missing from the goal, or `None` if it is reached.
pub(in crate::peers) fn unrest(
    settings: RoleSettings,
    site: &SimSite,
    raft: &SimRaft,
) -> Option<&'static str> {
    let Some(leader) = raft.leader().filter(|leader| raft.is_idle(*leader)) else {
        return Some("no leader has committed its log");
    };
    let configuration = raft.configuration(leader);
    let plan = |machine: usize| site.machines[machine].plan;
    let is_fit = |machine: &usize| {
        site.machines[*machine].is_up()
            && site.has_room(*machine)
            && plan(*machine).kind != MachineKind::Firewalled
    };
    let in_role = |role| site.all().filter(move |machine| configuration.role(*machine) == role);
    let pin = |machine: usize| site.machines[machine].listed.pinned_role;
    let peers =
        |role| in_role(role).filter(|machine| plan(*machine).kind.is_peer() && pin(*machine).is_none());
    let in_zone = |machine: usize| {
        in_role(PeerRole::Voter).filter(|voter| plan(*voter).zone == plan(machine).zone).count()
    };

    let voters = in_role(PeerRole::Voter).count();
    let followers: Vec<usize> = peers(PeerRole::Voter).filter(|voter| *voter != leader).collect();
    let immovable = voters - followers.len();
    let voters_max = usize::from(settings.voters).max(immovable + (immovable + 1) % 2);
    let free: Vec<usize> = peers(PeerRole::Reserve).chain(peers(PeerRole::Spare)).filter(is_fit).collect();
    let has_free_spare = peers(PeerRole::Spare).any(|spare| is_fit(&spare));
    let reserves = in_role(PeerRole::Reserve).filter(|reserve| pin(*reserve).is_none()).count();

    // A pinned voter can be gone for good, and no swap for zones is risked then.
    let are_voters_up = in_role(PeerRole::Voter).all(|voter| site.machines[voter].is_up());
    let could_spread = |peer: &usize| followers.iter().any(|voter| in_zone(*voter) >= in_zone(*peer) + 2);
    let keeps_key = |spare: usize| site.machines[spare].is_up() && raft.holds_ledger(spare);
    let is_dispensable = |voter: usize| {
        let others =
            || in_role(PeerRole::Voter).filter(|other| *other != voter && site.machines[*other].is_up());
        let has_heir = others().any(|other| matches!(pin(other), None | Some(PeerRole::Voter)));
        !free.is_empty() || (has_heir && 2 * others().count() > voters - 1)
    };
    let is_misplaced = |machine: usize| match (configuration.role(machine), pin(machine)) {
        (PeerRole::Voter, Some(PeerRole::Reserve | PeerRole::Spare)) => is_dispensable(machine),
        (PeerRole::Reserve, Some(PeerRole::Spare)) => true,
        (role, Some(pinned)) => role != pinned && is_fit(&machine),
        (_, None) => false,
    };
    let flaws = [
        (site.all().any(is_misplaced), "a peer lacks its pinned role"),
        (voters % 2 == 0 && !(followers.is_empty() && free.is_empty()), "the number of voters is even"),
        (voters > voters_max, "there are too many voters"),
        (voters < voters_max && free.len() >= 2, "there are too few voters"),
        (
            !free.is_empty() && !peers(PeerRole::Voter).all(|voter| is_fit(&voter)),
            "an unfit voter is not replaced",
        ),
        (are_voters_up && free.iter().any(could_spread), "the voters could be spread over more zones"),
        (reserves > 2, "there are too many reserves"),
        (has_free_spare && reserves < 2, "there are too few reserves"),
        (
            has_free_spare && !peers(PeerRole::Reserve).all(|peer| is_fit(&peer)),
            "an unfit reserve is not replaced",
        ),
        (in_role(PeerRole::Spare).any(keeps_key), "a spare holds the ledger"),
    ];
    flaws.into_iter().find_map(|(applies, flaw)| applies.then_some(flaw))
}
