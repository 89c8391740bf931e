//! Sends peers away: from a member number that the group does not have, when they stop, and when they are revoked.
//!
//! A peer deletes its ledger at [`PeerOrder::Leave`], so that order follows only on a confirmed read of the committed
//! membership. A peer that is joining reports a number that is no member either. It is told from a removed one by its
//! progress: within moments it either receives the ledger or is admitted.
//!
//! The peer may hold the last copy of a file, or of archived entries. So the leader first fetches from it the files that it
//! lacks, and gives no such order while one of its own archives is missing.

use std::time::Duration;

use roles::{Candidate, PeerObservation};
use tokio::time::{Instant, sleep, timeout};
use tracing::warn;
use transport::{CloseCode, Connection, task};
use wire::{identity::NodeId, peer::PeerOrder};

use super::{
    Errand, Steward,
    records::{KnownPeer, LeaveStep},
};
use crate::server::{admission::AdmissionError, files::FileKeeper};

/// The least time for which a peer may report a number that this leader has never seen, without any progress.
const UNKNOWN_NUMBER_TIMEOUT: Duration = Duration::from_secs(5);
/// How long a majority may take to confirm that a number is no member.
const CONFIRM_TIMEOUT: Duration = Duration::from_secs(5);
/// The pause after the missing files could not be fetched from a peer.
const FETCH_PAUSE: Duration = Duration::from_secs(2);

impl Steward {
    pub(super) fn send_away(&mut self, observations: &[PeerObservation], now: Instant) {
        let keys: Vec<NodeId> = self.census.peers.keys().copied().collect();
        for key in keys {
            self.check_number(key, now);
            self.release(key, observations, now);
        }
    }

    /// Returns the number that a peer reports although it is no member, and has had its time to become one.
    fn stale_number(&self, peer: &KnownPeer, now: Instant) -> Option<u64> {
        let link = peer.link.as_ref()?;
        let number = link.report.member.filter(|number| !self.census.members.contains_key(number))?;
        let idle = now - link.progress_at;
        let is_stale = if link.was_invited {
            idle >= self.join_patience()
        } else {
            let mut patience = self.stretched(UNKNOWN_NUMBER_TIMEOUT);
            if !link.report.was_admitted {
                patience = patience.max(self.replace_after()) + self.census.storing_time();
            }
            peer.former_member == Some(number) || idle >= patience
        };
        is_stale.then_some(number)
    }

    fn check_number(&mut self, peer: NodeId, now: Instant) {
        let Some(member) = self.census.peers.get(&peer).and_then(|known| self.stale_number(known, now))
        else {
            return;
        };
        let Some(known) = self.census.peers.get_mut(&peer) else { return };
        let Some(link) = known.link.as_mut().filter(|link| link.leave.is_none()) else { return };
        if self.context.members.health().missing_archives > 0 {
            if !link.awaits_archive {
                warn!("{} is no member, but keeps its ledger while an archive is missing here", known.name);
            }
            link.awaits_archive = true;
            return;
        }
        link.leave = Some(LeaveStep::Confirming);
        let session = link.session;
        let group = self.context.group.clone();
        let files = self.context.files.clone();
        let connection = link.ends.connection.clone();
        self.errands.spawn(task::boxed(async move {
            if !fetch_missing_files(&files, &connection).await {
                sleep(FETCH_PAUSE).await;
                return Errand::AbsenceChecked { peer, session, member, is_confirmed: false };
            }
            let is_confirmed = match group {
                Some(group) => timeout(CONFIRM_TIMEOUT, group.confirm_absence(member)).await == Ok(Ok(true)),
                None => true,
            };
            Errand::AbsenceChecked { peer, session, member, is_confirmed }
        }));
    }

    pub(super) fn on_absence_checked(&mut self, peer: NodeId, session: u64, member: u64, is_confirmed: bool) {
        let link = self.census.link_mut(peer, session);
        let Some(link) = link.filter(|link| link.report.member == Some(member)) else { return };
        link.leave = is_confirmed.then(|| LeaveStep::Ordered(Instant::now()));
        if is_confirmed {
            link.was_invited = false;
            link.ends.order(PeerOrder::Leave { member });
        }
    }

    /// Lets a stopping peer go, and ends the link of a revoked one, once nothing more is asked of it.
    fn release(&mut self, key: NodeId, observations: &[PeerObservation], now: Instant) {
        let Some(peer) = self.census.peers.get_mut(&key) else { return };
        let Some(link) = &mut peer.link else { return };
        // A revoked peer keeps its link until it has deleted the cluster's key.
        if peer.is_revoked
            && peer.member.is_none()
            && (link.report.member.is_none() || link.keeps_its_copy(now))
        {
            link.ends.connection.close(CloseCode::Refused, &AdmissionError::Revoked(key).to_string());
        }
        let was_removed = link.report.member.is_some() && link.report.member == peer.former_member;
        let awaits_leave = was_removed && !matches!(link.leave, Some(LeaveStep::Ordered(_)));
        // The roster tells the peer at its next start whom it waits for, and tells the next leader of this stop.
        if link.report.is_leaving
            && !self.publication.is_imminent()
            && !link.is_released
            && !awaits_leave
            && self.keeper.may_stop(Candidate::Peer(key), observations)
        {
            link.is_released = true;
            link.ends.order(PeerOrder::Released);
        }
    }
}

/// Fetches from a peer what the leader lacks. Returns whether the peer has nothing more that the leader needs.
async fn fetch_missing_files(files: &FileKeeper, peer: &Connection) -> bool {
    let restoration = files.restore_all(peer).await;
    restoration.is_ok_and(|restoration| restoration.missing.is_empty() || restoration.answers > 0)
}
