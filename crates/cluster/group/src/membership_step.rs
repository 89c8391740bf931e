//! Changes the voters in two steps. After the first one, the old and the new voters must both have a majority.
//!
//! openraft would omit that step if only one voter comes or goes. Released versions always take it, and a leader takes back its
//! own interrupted removal from there; see [`Group::finish_change`](crate::Group::finish_change).

use std::{collections::BTreeMap, fmt};

use openraft::{
    ChangeMembers, Membership, Node, Raft,
    errors::{ClientWriteError, MembershipError, RaftError},
    membership::RaftMembershipEdit,
    storage::RaftStateMachine,
};

use crate::{GroupTypes, lease::write_once_established};

/// The next step of a change. Raft appends one entry for it.
#[derive(Debug)]
pub struct MembershipStep<N: Node>(ChangeMembers<u64, N>);

impl<N: Node> fmt::Display for MembershipStep<N> {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(formatter)
    }
}

impl<N: Node> RaftMembershipEdit<Membership<u64, N>> for MembershipStep<N> {
    type Error = <ChangeMembers<u64, N> as RaftMembershipEdit<Membership<u64, N>>>::Error;

    fn apply(
        self,
        current: &Membership<u64, N>,
        retain: bool,
    ) -> Result<Membership<u64, N>, MembershipError<u64, Self::Error>> {
        let goal = self.0.apply(current, retain)?;
        let sets = current.get_joint_config();
        let (Some(old), [new]) = (sets.last(), goal.get_joint_config().as_slice()) else { return Ok(goal) };
        if sets.contains(new) {
            return Ok(goal);
        }
        let old_voters = current.nodes().filter(|(number, _)| old.contains(number));
        let nodes: BTreeMap<u64, N> =
            old_voters.chain(goal.nodes()).map(|(number, node)| (*number, node.clone())).collect();
        Ok(Membership::new(vec![old.clone(), new.clone()], nodes)?)
    }
}

/// Commits the steps of `change`. With `retain`, a voter that loses its vote stays as a learner.
///
/// # Errors
/// Fails if this member is not the leader, or if another membership change is in progress.
pub async fn change_membership<C, S, N>(
    raft: &Raft<C, S>,
    change: ChangeMembers<u64, N>,
    retain: bool,
) -> Result<(), RaftError<C, ClientWriteError<C>>>
where
    C: GroupTypes<Membership = Membership<u64, N>, MembershipEdit = MembershipStep<N>>,
    S: RaftStateMachine<C>,
    N: Node,
{
    let step = || raft.change_membership(MembershipStep(change.clone()), retain);
    let first = write_once_established(raft, step).await?;
    let is_between_steps = first.membership.is_some_and(|first| first.get_joint_config().len() > 1);
    if is_between_steps && !matches!(change, ChangeMembers::AddNodes(_)) {
        write_once_established(raft, step).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use ChangeMembers::{AddVoterIds, RemoveNodes, RemoveVoters, ReplaceAllVoters};
    use openraft::EmptyNode;

    use super::*;

    fn set(numbers: &[u64]) -> BTreeSet<u64> {
        numbers.iter().copied().collect()
    }

    fn members(voters: &[&[u64]], learners: &[u64]) -> Membership<u64, EmptyNode> {
        Membership::new_with_defaults(voters.iter().copied().map(set).collect(), set(learners))
    }

    #[test]
    fn every_change_of_the_voters_passes_through_both_sets() {
        let settled = members(&[&[1, 2, 3]], &[4]);
        let removing = members(&[&[1, 2, 3], &[1, 2]], &[4]);
        let promoting = members(&[&[1, 2, 3], &[1, 2, 3, 4]], &[]);
        for (current, change, retain, next) in [
            (&settled, AddVoterIds(set(&[4])), false, &promoting),
            (&promoting, AddVoterIds(set(&[4])), false, &members(&[&[1, 2, 3, 4]], &[])),
            (&settled, RemoveVoters(set(&[3])), false, &removing),
            (&removing, RemoveVoters(set(&[3])), false, &members(&[&[1, 2]], &[4])),
            (&removing, RemoveVoters(set(&[3])), true, &members(&[&[1, 2]], &[3, 4])),
            (&removing, AddVoterIds(set(&[])), false, &members(&[&[1, 2]], &[4])),
            (&removing, ReplaceAllVoters(set(&[1, 2, 3])), false, &settled),
            (&removing, AddVoterIds(set(&[4])), false, &members(&[&[1, 2], &[1, 2, 4]], &[])),
            (&removing, RemoveNodes(set(&[4])), false, &members(&[&[1, 2, 3], &[1, 2]], &[])),
            (&settled, RemoveNodes(set(&[4])), false, &members(&[&[1, 2, 3]], &[])),
        ] {
            let case = format!("{change} in {current}");
            assert_eq!(&MembershipStep(change).apply(current, retain).expect(&case), next, "{case}");
        }
    }
}
