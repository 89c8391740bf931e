//! Describes a cluster in which no leader answers, from what a surviving coordinator or the roster knows.

use std::{
    collections::BTreeMap,
    sync::Arc,
    time::{SystemTime, UNIX_EPOCH},
};

use client::{Client, Target, exit::CommandError, job_table::format_duration, peer_table::PeerRow};
use schemars::JsonSchema;
use serde::Serialize;
use transport::address_list::udp_of;
use wire::{
    health::RECOVERY_ADVICE,
    peer::{PeerRole, PeerStatus, RosterEntry},
};

use super::{
    view::{ClusterView, JobScope},
    workers::WorkerListCache,
};

/// Why the gateway has no current state, and what it shows instead.
#[derive(Debug, Clone, Serialize, JsonSchema)]
#[schemars(rename = "Outage")]
pub(crate) struct OutageReport {
    /// Whether the survivor misses half of the voters or more.
    pub(crate) majority_lost: bool,
    /// The address of the coordinator whose state is shown; none if no coordinator answers.
    pub(crate) survivor: Option<String>,
    /// The age of the survivor's newest entry.
    pub(crate) age_ms: Option<u64>,
    /// The coordinators that do not answer.
    pub(crate) missing: Vec<MissingMachine>,
    /// What is wrong, and which machines are missing. The wording may change.
    pub(crate) cause: String,
    /// Whose state is shown, and how old it is. The wording may change.
    pub(crate) source: String,
    /// What to do if the missing machines do not return; none if a leader may be found without them.
    pub(crate) advice: Option<&'static str>,
}

#[derive(Debug, Clone, Serialize, JsonSchema)]
pub(crate) struct MissingMachine {
    /// None for a coordinator that is no peer.
    name: Option<String>,
    address: String,
}

impl MissingMachine {
    fn new(address: &str, peer: Option<&PeerRow>) -> Self {
        let name = peer.map(|peer| peer.name.clone()).filter(|name| !name.is_empty());
        Self { name, address: address.to_owned() }
    }

    fn words(&self) -> String {
        self.name.as_ref().map_or_else(|| self.address.clone(), |name| format!("{name} at {}", self.address))
    }
}

/// The state of the cluster while no leader answers.
pub(crate) struct ClusterOutage {
    pub(crate) report: OutageReport,
    pub(super) survivor: Option<Arc<Client>>,
    /// Without a survivor it has only the peers.
    pub(crate) view: Arc<ClusterView>,
}

impl ClusterOutage {
    /// Returns `None` if the survivor does not answer.
    pub(super) async fn ask(survivor: Arc<Client>, workers: &WorkerListCache) -> Option<Self> {
        let workers = workers.recent(&survivor);
        let (view, newest_entry_ms) =
            tokio::join!(ClusterView::fetch(&survivor, JobScope::All, workers), survivor.newest_entry_ms());
        let mut view = view.ok()?;
        let mut missing = Vec::new();
        for member in &mut view.members {
            member.leads = false;
            let peer = view.peers.iter_mut().find(|peer| peer.member == Some(member.number));
            if !member.reached {
                missing.push(MissingMachine::new(&member.address, peer.as_deref()));
            }
            if let Some(peer) = peer {
                set_reached(peer, member.reached);
            }
        }
        let address = udp_of(&survivor.follower_address()?).to_owned();
        let age_ms = newest_entry_ms.map(|at_ms| now_ms().saturating_sub(at_ms));
        let age =
            age_ms.map_or_else(|| "of unknown age".to_owned(), |ms| format!("{} old", format_duration(ms)));
        let majority_lost = view.health.majority_lost;
        let trouble =
            if majority_lost { "the majority is lost, so nothing is decided" } else { "no leader answers" };
        let report = OutageReport {
            majority_lost,
            cause: with_missing(trouble, &missing),
            source: format!("this is the last state of {address}, whose newest entry is {age}"),
            advice: majority_lost.then_some(RECOVERY_ADVICE),
            survivor: Some(address),
            age_ms,
            missing,
        };
        Some(Self { report, survivor: Some(survivor), view: Arc::new(view) })
    }

    pub(super) fn without_survivor(target: &Target, rejection: Option<&CommandError>) -> Self {
        // The coordinators do answer then, so none of them is known to be missing.
        if let Some(retired @ CommandError::RetiredKey { .. }) = rejection {
            return Self::without_state(retired.to_string(), Vec::new(), Vec::new());
        }
        let reason = rejection.map_or_default(|reason| format!(" ({reason})"));
        let roster = target.ways_in.roster().newest();
        let peers: Vec<_> =
            roster.iter().flat_map(|known| &known.roster.entries).map(unreached_peer).collect();
        let machine =
            |address| MissingMachine::new(address, peers.iter().find(|peer| peer.address == address));
        let addresses = target.ways_in.members(&target.address);
        let missing: Vec<_> = addresses.iter().map(|address| machine(udp_of(address))).collect();
        Self::without_state(
            with_missing(&format!("no coordinator answers{reason}"), &missing),
            missing,
            peers,
        )
    }

    fn without_state(cause: String, missing: Vec<MissingMachine>, peers: Vec<PeerRow>) -> Self {
        let report = OutageReport {
            majority_lost: false,
            survivor: None,
            advice: (!missing.is_empty()).then_some(RECOVERY_ADVICE),
            age_ms: None,
            cause,
            source: "the state of jobs and workers is not known".to_owned(),
            missing,
        };
        Self { report, survivor: None, view: Arc::new(ClusterView { peers, ..ClusterView::default() }) }
    }

    /// Returns whether there can be no leader before a machine returns. Otherwise an election may just be slow.
    pub(super) fn needs_machines(&self) -> bool {
        self.report.majority_lost || self.survivor.is_none()
    }

    /// Returns the survivor's warnings, and one about the outage itself.
    pub(crate) fn warnings(&self) -> BTreeMap<String, String> {
        let mut warnings = self.view.health.warnings();
        warnings
            .insert("state not current".to_owned(), format!("{}; {}", self.report.cause, self.report.source));
        warnings
    }
}

fn with_missing(trouble: &str, missing: &[MissingMachine]) -> String {
    let mut machines: Vec<_> = missing.iter().map(MissingMachine::words).collect();
    machines.sort();
    if machines.is_empty() {
        trouble.to_owned()
    } else {
        format!("{trouble}; missing: {}", machines.join(", "))
    }
}

fn set_reached(peer: &mut PeerRow, is_reached: bool) {
    peer.reached = Some(is_reached);
    peer.words.state = if is_reached { "here" } else { "missing" };
}

/// The gateway calls no spare, so the state of a spare stays unknown.
fn unreached_peer(entry: &RosterEntry) -> PeerRow {
    let status = PeerStatus {
        entry: RosterEntry { address: udp_of(&entry.address).to_owned(), ..entry.clone() },
        leads: false,
        reached: false,
        round_trip_us: None,
        sent_bytes: None,
        received_bytes: None,
        obstacle: None,
        delay: None,
    };
    let mut peer = PeerRow::new(status, false, now_ms());
    if peer.role != PeerRole::Spare {
        set_reached(&mut peer, false);
    }
    peer
}

fn now_ms() -> u64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).unwrap_or_default();
    u64::try_from(now.as_millis()).unwrap_or(u64::MAX)
}
