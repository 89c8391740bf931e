//! Decides which of two generations counts.
//!
//! Only the first generation at which two lineages differ is judged, so a void generation gains nothing by a further
//! recovery. A coordinator takes the members and the revoked keys from its own records, never from the claim.

use std::{cmp::Reverse, collections::BTreeSet};

use wire::{
    generation::{GenerationClaim, KeyHolder, SignedGeneration, VoidReason},
    identity::{NodeId, Signature},
};

/// Returns the key under which the ledger revokes a member. The group knows only the number, which begins the member's key.
pub(crate) fn member_identity(member: u64) -> NodeId {
    let mut key = [0; 32];
    key[..8].copy_from_slice(&member.to_be_bytes());
    NodeId(key)
}

/// Returns the number of the last generation.
pub(super) fn number_of(lineage: &[SignedGeneration]) -> u64 {
    lineage.last().map_or(0, |last| last.generation.number)
}

/// Returns the first generation of `theirs` that is no ancestor of `own`. A long lineage lacks its oldest generations.
pub(super) fn first_foreign<'l>(
    own: &[SignedGeneration],
    theirs: &'l [SignedGeneration],
) -> Option<&'l SignedGeneration> {
    let oldest = own.first().map_or(0, |first| first.generation.number);
    theirs.iter().find(|signed| signed.generation.number >= oldest && !own.contains(signed))
}

/// What a coordinator knows when it judges a generation.
pub(super) struct OwnRecords {
    pub(super) claim: GenerationClaim,
    pub(super) member: Option<u64>,
    /// The members of its group.
    pub(super) members: Vec<KeyHolder>,
    pub(super) entries: u64,
    pub(super) lacks_majority: bool,
    pub(super) revoked: BTreeSet<NodeId>,
    pub(super) copies: Vec<Signature>,
}

impl OwnRecords {
    /// Returns whether a member, or the peer that runs it, is revoked.
    pub(super) fn is_revoked(&self, member: u64) -> bool {
        let former = self.claim.lineage.iter().flat_map(|signed| &signed.generation.members);
        let mut holders = self.members.iter().chain(former).filter(|holder| holder.member == member);
        self.revoked.iter().any(|key| key.number() == member)
            || holders.any(|holder| holder.peer.is_some_and(|peer| self.revoked.contains(&peer)))
    }

    /// Returns the own generation that another survivor of the same group has begun beside `theirs`.
    fn sibling_of(&self, theirs: &SignedGeneration) -> Option<&SignedGeneration> {
        self.claim.lineage.iter().find(|own| own.generation.number == theirs.generation.number)
    }

    /// Returns why `lineage` counts for nothing here.
    pub(super) fn objection(&self, lineage: &[SignedGeneration]) -> Option<VoidReason> {
        let signed = first_foreign(&self.claim.lineage, lineage)?;
        let theirs = &signed.generation;
        let founder = theirs.founder.number();
        // A member that was away has missed the admission of a founder whose ledger is longer.
        let was_member = if let Some(own) = self.sibling_of(signed).map(|own| &own.generation) {
            own.lists(founder) || theirs.lists(own.founder.number()) && theirs.base.size > own.base.size
        } else {
            // A new member knows no members until the leader's log arrives.
            let is_behind = self.members.is_empty() || self.lacks_majority && theirs.base.size > self.entries;
            self.claim.members.contains(&founder)
                || is_behind && self.member.is_some_and(|own| theirs.lists(own))
        };
        if !signed.is_signed_by_member() {
            Some(VoidReason::Backup)
        } else if self.is_revoked(founder) {
            Some(VoidReason::Revoked)
        } else if self.member == Some(founder) || self.copies.contains(&signed.signature) {
            Some(VoidReason::Copy)
        } else {
            (!was_member).then_some(VoidReason::Removed)
        }
    }

    /// Returns whether `claim` replaces the own generation.
    pub(super) fn is_replaced_by(&self, claim: &GenerationClaim) -> bool {
        let Some(theirs) = first_foreign(&self.claim.lineage, &claim.lineage) else { return false };
        self.objection(&claim.lineage).is_none()
            && self.sibling_of(theirs).is_none_or(|own| rank(claim, theirs) > rank(&self.claim, own))
    }
}

/// Orders the generations of two survivors alike on both sides.
fn rank(claim: &GenerationClaim, signed: &SignedGeneration) -> (bool, u64, Reverse<u64>, Signature) {
    (
        claim.members.len() > 1,
        signed.generation.base.size,
        Reverse(signed.generation.began_ms),
        signed.signature,
    )
}
