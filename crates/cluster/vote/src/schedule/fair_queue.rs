//! Orders jobs by hierarchical start-time fair queueing (Goyal, Vin and Cheng, 1996).
//!
//! The tree has three levels: accounts, their users, and the users' jobs. Each node has a virtual time: the
//! worker time that it has used, divided by its share. Siblings are served by priority, then by lowest
//! virtual time. A new node starts at its parent's clock, so idle time earns no credit. A node that is behind
//! that clock has *credit*, and a node that is ahead of it has *debt*.

use std::cmp::Reverse;

use job::Priority;

/// The ids of an account, a user and a job.
pub(super) type QueuePath = [Id; 3];
type Id = [u8; 16];

/// The maximum credit of a node. Credit builds up while no free worker can compute the node's tasks.
const CREDIT_NS_MAX: i128 = 5_000_000_000;
/// A node with more children than this drops the debts of its idle children.
const CHILDREN_MAX: usize = 2 * wire::limits::JOBS_OPEN_MAX;

/// A node of the tree. The root is the whole queue.
#[derive(Debug, Default)]
pub(super) struct FairQueue {
    id: Id,
    priority: Priority,
    virtual_ns: i128,
    /// Whether a job at or below this node may want workers.
    is_waiting: bool,
    /// The virtual time of the child that was served last.
    clock_ns: i128,
    /// Sorted by [`Self::rank`].
    children: Vec<Self>,
}

impl FairQueue {
    fn rank(&self) -> (Reverse<Priority>, i128) {
        (Reverse(self.priority), self.virtual_ns)
    }

    fn position(&self, id: &Id) -> Option<usize> {
        self.children.iter().position(|child| child.id == *id)
    }

    /// Inserts a child behind its siblings of equal rank, and returns its position.
    fn insert(&mut self, child: Self) -> usize {
        let at = self.children.partition_point(|sibling| sibling.rank() <= child.rank());
        self.children.insert(at, child);
        at
    }

    fn waiting_children(&self) -> impl Iterator<Item = &Self> {
        self.children.iter().filter(|child| child.is_waiting)
    }

    /// The jobs that may want workers, in service order.
    pub(super) fn waiting(&self) -> impl Iterator<Item = QueuePath> {
        self.waiting_children().flat_map(|account| {
            account
                .waiting_children()
                .flat_map(|user| user.waiting_children().map(|job| [account.id, user.id, job.id]))
        })
    }

    /// Marks a job as waiting, and adds it if it is new.
    pub(super) fn enqueue(&mut self, path: &[Id], priority: Priority) {
        self.is_waiting = true;
        let Some((id, below)) = path.split_first() else { return };
        let at = self.position(id).unwrap_or_else(|| {
            let priority = if below.is_empty() { priority } else { Priority::Normal };
            self.insert(Self { id: *id, priority, virtual_ns: self.clock_ns, ..Self::default() })
        });
        self.children[at].enqueue(below, priority);
    }

    /// Marks a job as not waiting, and removes it if it `is_over`.
    pub(super) fn dequeue(&mut self, path: &[Id], is_over: bool) {
        if let Some((id, below)) = path.split_first()
            && let Some(at) = self.position(id)
        {
            self.children[at].dequeue(below, is_over);
            if is_over && below.is_empty() {
                self.children.remove(at);
            } else if is_over {
                // A debt outlives its job, or a series of short jobs would always come first.
                let keeps_debts = self.children.len() <= CHILDREN_MAX;
                self.children.retain(|child| {
                    !child.children.is_empty() || keeps_debts && child.virtual_ns > self.clock_ns
                });
            }
        }
        self.is_waiting = self.children.iter().any(|child| child.is_waiting);
    }

    /// Advances the clocks along the path of a job that was just served.
    pub(super) fn serve(&mut self, path: &[Id]) {
        if let Some((id, below)) = path.split_first()
            && let Some(at) = self.position(id)
        {
            self.clock_ns = self.clock_ns.max(self.children[at].virtual_ns);
            self.children[at].serve(below);
        }
    }

    /// Charges every node along `path`; a negative amount is a refund. `share` applies to the first node
    /// only.
    pub(super) fn charge(&mut self, path: &[Id], used_us: i64, share: u32) {
        let Some((id, below)) = path.split_first() else { return };
        let Some(at) = self.position(id) else { return };
        let mut child = self.children.remove(at);
        let weighted_ns = i128::from(used_us.saturating_mul(1000) / i64::from(share.max(1)));
        child.virtual_ns = child.virtual_ns.max(self.clock_ns - CREDIT_NS_MAX) + weighted_ns;
        child.charge(below, used_us, 1);
        if self.waiting_children().next().is_none() {
            // Time that no sibling wanted is neither debt nor credit.
            child.virtual_ns = child.virtual_ns.max(self.clock_ns);
            self.clock_ns = child.virtual_ns;
        }
        self.insert(child);
    }
}
