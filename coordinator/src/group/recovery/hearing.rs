//! Answers the requests about generations, and acts on another coordinator's report.

use std::time::Duration;

use ledger::unix_now_ms;
use tokio::{task::JoinSet, time::timeout};
use tracing::{debug, warn};
use transport::{Connection, task};
use wire::{
    codec,
    digest::{Digest, Domain},
    generation::{
        ForkNotice, GenerationClaim, GenerationReport, GenerationRequest, GenerationResponse, KeptEntries,
        VoidReason,
    },
    group::GroupResponse,
    limits::GROUP_MEMBERS_MAX,
};

use super::{
    asking::{AskFailure, AskedCoordinator},
    keeper::{GenerationKeeper, KeeperPhase},
    rule::{OwnRecords, first_foreign, number_of},
    stored::{StoredGenerations, Supersession},
};
use crate::{
    group::{cosigning, standalone::trees_in_log},
    server::admission::is_host_and_port,
};

/// How long a member may take to object to a successor.
const OBJECTION_TIMEOUT: Duration = Duration::from_secs(1);
/// Replaces it for the member that is said to have recovered. Only that member can tell that a copy has signed.
const FOUNDER_TIMEOUT: Duration = Duration::from_secs(4);

impl GenerationKeeper {
    /// Answers a node that has proven the cluster's key.
    pub(in crate::group) async fn answer(
        &self,
        request: GenerationRequest,
        connection: &Connection,
    ) -> GroupResponse {
        let refused = || GroupResponse::Refused("the ledger here cannot be read".to_owned());
        let response =
            self.context.stop.run_until_cancelled(task::boxed(self.response_to(request, connection)));
        response.await.flatten().map_or_else(refused, GroupResponse::Generation)
    }

    async fn response_to(
        &self,
        request: GenerationRequest,
        connection: &Connection,
    ) -> Option<GenerationResponse> {
        let disk = &self.context.disk;
        Some(match request {
            GenerationRequest::Report(theirs) => {
                if let Some(mut theirs) = theirs.filter(|theirs| theirs.instance != self.instance) {
                    complete_addresses(&mut theirs, connection);
                    if !self.hear(&theirs).await? && theirs.leads {
                        self.callers.send_if_modified(|callers| {
                            callers.len() < GROUP_MEMBERS_MAX && callers.insert(theirs.address)
                        });
                    }
                }
                GenerationResponse::Report(Box::new(self.report().await))
            }
            GenerationRequest::Judge(lineage) => {
                let records = self.records().await?;
                let objection = records.objection(&lineage);
                // Only a leader knows the present members, and a restored backup has never known any.
                let knows_members = records.member.is_some() || !records.claim.lineage.is_empty();
                let is_certain =
                    objection != Some(VoidReason::Removed) || knows_members && self.leads().await;
                GenerationResponse::Objection(objection.filter(|_| is_certain))
            }
            GenerationRequest::Continues(tree) => match cosigning::compare(disk.reader(), tree).await? {
                cosigning::TreeComparison::Expired(expired) => GenerationResponse::Expired(expired),
                found => GenerationResponse::Holds(found == cosigning::TreeComparison::Prefix),
            },
            GenerationRequest::IsRevoked(member) => {
                GenerationResponse::Holds(self.records().await?.is_revoked(member))
            }
            GenerationRequest::Acknowledge(ids) => {
                let acknowledge = |stored: &mut StoredGenerations| {
                    for notice in &mut stored.notices {
                        notice.is_acknowledged |= ids.contains(&notice.id);
                    }
                };
                GenerationResponse::Holds(self.update(acknowledge).await)
            }
        })
    }

    /// Acts on a report. Returns whether its sender belongs to this group, or `None` if the ledger cannot be read.
    pub(super) async fn hear(&self, theirs: &GenerationReport) -> Option<bool> {
        let records = self.records().await?;
        let is_fellow = is_fellow(&records, theirs);
        if theirs.member.is_some_and(|member| records.is_revoked(member)) {
            return Some(is_fellow);
        }
        if is_fellow {
            self.update(|stored| learn_from_fellow(stored, theirs)).await;
        }
        let followed = self.stored.borrow().successor().cloned();
        let is_foreign =
            |claim: &GenerationClaim| first_foreign(&records.claim.lineage, &claim.lineage).is_some();
        let is_revoked = records.objection(&theirs.own.lineage) == Some(VoidReason::Revoked);
        match (&theirs.successor, followed) {
            (Some(successor), None) if !is_foreign(successor) && !is_revoked => {
                self.update(|stored| learn_kept_entries(stored, theirs)).await;
            }
            (Some(successor), None) if is_fellow => self.consider(successor).await?,
            (None, Some(followed)) if theirs.leads && followed.lineage == theirs.own.lineage => {
                let follow = |stored: &mut StoredGenerations| {
                    learn_kept_entries(stored, theirs);
                    if let Some(superseded) = &mut stored.superseded {
                        superseded.successor = theirs.own.clone();
                    }
                };
                self.update(follow).await;
            }
            (None, followed) if !is_fellow && (followed.is_none() || theirs.leads) => {
                self.consider(&theirs.own).await?;
            }
            _ => {}
        }
        Some(is_fellow)
    }

    /// Takes only the warnings about kept entries from a former member whose cluster key is retired.
    pub(super) async fn hear_retired(&self, theirs: &GenerationReport) {
        let Some((records, member)) = self.records().await.zip(theirs.member) else { return };
        if theirs.successor.is_some() && !records.claim.lineage.is_empty() && !records.is_revoked(member) {
            let notices = theirs.notices.iter().filter(|notice| {
                notice.kept.is_some() && !notice.is_acknowledged && is_host_and_port(&notice.address)
            });
            self.update(|stored| notices.for_each(|notice| stored.add_notice(notice))).await;
        }
    }

    /// Obeys `claim` if it replaces the own generation, and no member objects.
    async fn consider(&self, claim: &GenerationClaim) -> Option<()> {
        let _consulting = self.consulting.lock().await;
        let records = self.records().await?;
        let Some(signed) = first_foreign(&records.claim.lineage, &claim.lineage) else { return Some(()) };
        let is_followed =
            self.stored.borrow().successor().is_some_and(|followed| followed.lineage == claim.lineage);
        let objection = if !is_followed && records.is_replaced_by(claim) {
            let objection = self.consult_members(&records, claim, signed.generation.founder.number()).await;
            if objection.is_none() {
                self.yield_to(claim, None).await;
            }
            objection
        } else {
            records.objection(&claim.lineage)
        };
        if let Some(reason) = objection {
            debug!("the generation at {} counts for nothing: {reason}", claim.addresses.join(", "));
        }
        // The original may be away when the copy calls again.
        if objection == Some(VoidReason::Copy) {
            self.update(|stored| stored.add_copy(signed.signature)).await;
        }
        Some(())
    }

    /// Returns the first objection of another member. This member may have missed a revocation or a removal.
    async fn consult_members(
        &self,
        records: &OwnRecords,
        claim: &GenerationClaim,
        founder: u64,
    ) -> Option<VoidReason> {
        let mut answers = JoinSet::new();
        let others = records.members.iter().filter(|other| Some(other.member) != records.member);
        for other in others.filter(|other| !records.is_revoked(other.member)) {
            let owner = self.context.owner.clone();
            let address = other.address.clone();
            let lineage = claim.lineage.clone();
            let is_founder = other.member == founder;
            let asked = async move {
                match AskedCoordinator::dial(&owner, &address).await.ok()?.objection(lineage).await {
                    // A version that knows no generations has begun none.
                    Err(AskFailure::Unsupported) if is_founder => Some(VoidReason::Copy),
                    answer => answer.ok()?,
                }
            };
            answers.spawn(timeout(
                if is_founder { FOUNDER_TIMEOUT } else { OBJECTION_TIMEOUT },
                task::boxed(asked),
            ));
        }
        while let Some(answer) = answers.join_next().await {
            if let Ok(Ok(Some(reason))) = answer {
                return Some(reason);
            }
        }
        None
    }

    async fn yield_to(&self, successor: &GenerationClaim, objection: Option<VoidReason>) {
        let superseded = Supersession { successor: successor.clone(), objection, kept: None, notice: None };
        self.update(|stored| stored.superseded = Some(superseded)).await;
    }

    /// Asks a leader what its report leaves open. Returns `None` if it does not answer.
    pub(super) async fn question_leader(
        &self,
        leader: &AskedCoordinator,
        theirs: &GenerationReport,
    ) -> Option<()> {
        let records = self.records().await?;
        if theirs.member.is_some_and(|member| records.is_revoked(member)) {
            return Some(());
        }
        let superseded = self.stored.borrow().superseded.clone();
        match superseded {
            Some(superseded) if is_fellow(&records, theirs) => {
                if let Some(reason) = leader.objection(superseded.successor.lineage).await.ok()? {
                    warn!(
                        "this member returns to its group; the other generation counts for nothing: {reason}"
                    );
                    let resume = |stored: &mut StoredGenerations| {
                        stored.superseded = None;
                        stored.notices.retain(|notice| Some(notice.id) != superseded.notice);
                    };
                    self.update(resume).await;
                }
            }
            Some(superseded)
                if superseded.kept.is_none() && superseded.successor.lineage == theirs.own.lineage =>
            {
                let kept = self.compare_ledgers(leader).await?;
                let address = self.own_address();
                let id = Digest::of(Domain::Generation, &codec::encode(&(self.instance, unix_now_ms())));
                let record = |stored: &mut StoredGenerations| {
                    if stored.superseded.as_ref() == Some(&superseded) {
                        stored.superseded =
                            Some(Supersession { kept: Some(kept), notice: Some(id), ..superseded });
                        if kept.count > 0 {
                            stored.add_notice(&ForkNotice {
                                id,
                                address,
                                kept: Some(kept),
                                is_acknowledged: false,
                            });
                        }
                    }
                };
                self.update(record).await;
            }
            // If each side holds the other to be void, neither stops.
            None if !is_fellow(&records, theirs) && records.objection(&theirs.own.lineage).is_none() => {
                let objection = leader.objection(records.claim.lineage).await.ok()?;
                // A generation that others have joined is in use, and the objecting group may itself be made of old copies.
                let is_alone = records.members.len() <= 1;
                if objection.is_some_and(|reason| is_alone || reason == VoidReason::Revoked) {
                    self.yield_to(&theirs.own, objection).await;
                }
            }
            _ => {}
        }
        Some(())
    }

    /// Finds the entries that the leader lacks. The whole log counts, because a member cannot tell which part of it was
    /// reported to clients.
    async fn compare_ledgers(&self, leader: &AskedCoordinator) -> Option<KeptEntries> {
        self.phase.subscribe().wait_for(|phase| matches!(phase, KeeperPhase::AtRest)).await.ok()?;
        let disk = self.context.disk.clone();
        let applied = disk.head().head.tree.size;
        let logged = task::spawn_blocking(move || trees_in_log(&disk)).await.ok()?;
        let size = logged.last().map_or(applied, |tree| tree.size);
        let continues = |tree| leader.holds(GenerationRequest::Continues(tree));
        // Entries that cannot be compared any more count as lacking, so that the owner decides about them.
        let kept = |from, is_upper_bound| Some(KeptEntries { from, count: size - from, is_upper_bound });
        let mut has_log_expired = false;
        for tree in logged.into_iter().rev() {
            match continues(tree).await {
                Ok(true) => return kept(tree.size, has_log_expired),
                Ok(false) => {}
                Err(AskFailure::Expired(_)) => has_log_expired = true,
                Err(_) => return None,
            }
        }
        // The search starts at the end, because old entries may be in an archive that is not at hand.
        let own_base = self.context.disk.reader().expired().ok()?.map_or(0, |expired| expired.base);
        let mut untried = own_base.max(1)..applied + 1;
        let mut shared = 0;
        let mut step = 1_u64;
        while !untried.is_empty() {
            let tried = untried.end.saturating_sub(step).max(untried.start.midpoint(untried.end));
            let answer = match cosigning::root(self.context.disk.reader(), tried).await {
                Some(tree) => continues(tree).await,
                None => Ok(false),
            };
            match answer {
                Ok(true) => {
                    shared = tried;
                    untried.start = tried + 1;
                }
                Ok(false) => untried.end = tried,
                Err(AskFailure::Expired(expired)) => untried.start = expired.base.max(tried + 1),
                Err(_) => return None,
            }
            step = step.saturating_mul(2);
        }
        kept(shared, has_log_expired || shared + 1 < untried.end)
    }
}

/// Replaces a wildcard in the sender's addresses.
pub(super) fn complete_addresses(report: &mut GenerationReport, connection: &Connection) {
    for address in report.own.addresses.iter_mut().chain([&mut report.address]) {
        *address = connection.understood_address(address);
    }
}

/// A member's number is never reused, so two generations share none.
fn is_fellow(records: &OwnRecords, theirs: &GenerationReport) -> bool {
    theirs
        .own
        .members
        .iter()
        .chain(&theirs.member)
        .any(|member| records.claim.members.contains(member) || records.member == Some(*member))
}

fn learn_from_fellow(stored: &mut StoredGenerations, theirs: &GenerationReport) {
    if number_of(&theirs.own.lineage) > number_of(&stored.lineage) {
        stored.lineage.clone_from(&theirs.own.lineage);
    }
    for notice in theirs.notices.iter().filter(|_| theirs.successor.is_none()) {
        stored.add_notice(notice);
    }
    for copy in &theirs.copies {
        stored.add_copy(*copy);
    }
    for holder in &theirs.key_holders {
        stored.add_key_holder(holder);
    }
}

pub(super) fn learn_kept_entries(stored: &mut StoredGenerations, theirs: &GenerationReport) {
    for notice in theirs.notices.iter().filter(|notice| notice.kept.is_some()) {
        stored.add_notice(notice);
    }
}
