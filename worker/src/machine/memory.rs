//! Decides how much memory the tasks may have, and tracks their reservations.
//!
//! GMP aborts the process if an allocation fails. Each task therefore reserves an upper bound
//! ([`compute::engine::memory_bytes`]) before it starts. A task that does not fit alongside the running tasks
//! waits for them. A task that would not fit even alone is refused, with the needed and the available size.
//! Memory that a running task has allocated counts once, as part of its reservation. All workers in a process share
//! one `MemoryBudget`.
//!
//! A command that computes for its own user may take all that the system gives, including swap. A worker that joins a
//! cluster only [borrows](borrow) the memory: it stays within its bound, takes only free physical memory, and leaves the
//! owner a reserve. Caches and cards can do with less, so in every process they take only such memory.

use std::{
    num::NonZeroUsize,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

use arithmetic::control::Control;
use cli::byte_size::ByteSize;
use compute::engine::EXPRESSION_BYTES;
use system::machine::{MachineMemory, MemoryBound};
use wire::{ballot::ReplicaId, memory::TooLarge};

use super::memory_limits::MemoryLimits;
pub use super::memory_limits::{AddressSpaceTooSmall, check_address_space, reexec_if_memory_limited};

/// How often a task that waits for memory retries and checks for cancellation.
const RETRY_INTERVAL: Duration = Duration::from_millis(100);
/// How often a task that has waited for others retries if it then seems too large. The allocator may take some seconds to
/// return their memory to the system.
const RETRIES_AFTER_WAITING: u32 = 50;
/// How often a task retries while other programs hold its memory. Without these retries, the worker would refuse the tasks of
/// a large job as fast as the coordinator can lease them.
const RETRIES_WHILE_HELD: u32 = 10;
/// A cache takes at most one part in this many of the memory that is not reserved.
const SPARE_SHARE: u64 = 3;
/// The owner's reserve is one part in this many of the machine's memory, up to [`OWNER_RESERVE_BYTES_MAX`].
const OWNER_SHARE: u64 = 10;
const OWNER_RESERVE_BYTES_MAX: u64 = 2_000_000_000;
/// While programs run, each cache of the sandboxes keeps at most one part in this many of the bound for other programs.
const SANDBOX_CACHE_SHARE: u64 = 16;

/// When a task last found the memory reserved by others.
static AWAITED_AT: Mutex<Option<Instant>> = Mutex::new(None);
static MEMORY: Mutex<MemoryBudget> = Mutex::new(MemoryBudget::EMPTY);

/// The terms on which a worker uses the memory of its owner's machine.
#[derive(Debug, Clone, Copy)]
pub struct MemoryLoan {
    /// The value of `--memory`.
    pub bound_bytes: Option<u64>,
    pub threads: NonZeroUsize,
}

#[derive(Debug)]
struct MemoryBudget {
    /// `None` if the process computes for its own user.
    loan: Option<MemoryLoan>,
    /// The sum of all reservations.
    reserved: u64,
    /// The part of that which cards hold. It does not show in the memory of this process.
    on_cards: u64,
    /// The bytes of each replica that has a reservation.
    replicas: Vec<(ReplicaId, u64)>,
    /// The machine's memory when no task was running.
    idle: Option<MachineMemory>,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MemoryHolder {
    Replica(ReplicaId),
    Card,
    Other,
}

/// The memory that a reservation may draw on.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum MemoryReach {
    /// All that the system gives.
    Allocatable,
    /// Free physical memory beyond the owner's reserve.
    Unused,
}

/// Reserved bytes. They are released on drop.
#[derive(Debug)]
pub struct Reservation {
    bytes: u64,
    holder: MemoryHolder,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum NoMemory {
    Cancelled,
    /// The task would not fit even alone.
    TooLarge(TooLarge),
}

fn budget() -> MutexGuard<'static, MemoryBudget> {
    MEMORY.lock().unwrap_or_else(PoisonError::into_inner)
}

/// Expressions reserve nothing, so this leaves space for one on each thread, up to half of the total.
fn without_headroom(total_bytes: u64, threads: NonZeroUsize) -> u64 {
    total_bytes - EXPRESSION_BYTES.saturating_mul(threads.get() as u64).min(total_bytes / 2)
}

impl MemoryBudget {
    const EMPTY: Self = Self { loan: None, reserved: 0, on_cards: 0, replicas: Vec::new(), idle: None };

    /// Must be called under the lock, so that the figures match the reservations.
    fn measure(&mut self) -> MemoryLimits {
        let limits = MemoryLimits::now();
        if self.reserved == 0 {
            self.idle = limits.machine;
        }
        limits
    }

    fn bound_bytes(&self) -> Option<u64> {
        self.loan?.bound_bytes
    }

    fn reach_of_tasks(&self) -> MemoryReach {
        if self.loan.is_some() { MemoryReach::Unused } else { MemoryReach::Allocatable }
    }

    /// Returns the memory that stays free for the owner. A bound near the machine's size lessens it.
    fn owner_reserve_bytes(&self, machine: MachineMemory) -> u64 {
        let beyond_bound = machine.installed_bytes.saturating_sub(self.bound_bytes().unwrap_or(0));
        (machine.installed_bytes / OWNER_SHARE).min(OWNER_RESERVE_BYTES_MAX).min(beyond_bound)
    }

    /// Returns the bytes that a borrowing worker would have for tasks if other programs used none.
    fn capacity(&self, threads: NonZeroUsize, limits: MemoryLimits) -> Option<u64> {
        let reserve_bytes = limits.machine.map_or(0, |machine| self.owner_reserve_bytes(machine));
        self.capacity_beside(reserve_bytes, threads, limits)
    }

    /// Returns the capacity if `reserve_bytes` stay free. What the idle process uses is not for tasks.
    fn capacity_beside(
        &self,
        reserve_bytes: u64,
        threads: NonZeroUsize,
        limits: MemoryLimits,
    ) -> Option<u64> {
        let idle = self.idle.or(limits.machine);
        let own_bytes = idle.map_or(0, |idle| idle.physical.own);
        let lendable =
            limits.machine.map(|machine| machine.installed_bytes.saturating_sub(reserve_bytes + own_bytes));
        // The process's size includes its code, which a cgroup counts as free.
        let free_bytes = idle.map_or(0, |idle| idle.allocatable.free);
        let below_ceiling =
            limits.ceiling_bytes.map(|bytes| bytes.saturating_sub(own_bytes).max(free_bytes.min(bytes)));
        let all = [lendable, below_ceiling, limits.address_space, self.bound_bytes()];
        Some(without_headroom(all.into_iter().flatten().min()?, threads))
    }

    /// Returns the owner's reserve if a task lacks free memory beyond it, and the machine could hold the task without it.
    fn hindering_reserve_bytes(&self, needed_bytes: u64, limits: MemoryLimits) -> Option<u64> {
        let threads = self.loan?.threads;
        let machine = limits.machine?;
        let reserve_bytes = self.owner_reserve_bytes(machine);
        let beyond_reserve = without_headroom(machine.physical.free.saturating_sub(reserve_bytes), threads);
        let could_fit = needed_bytes <= self.capacity_beside(0, threads, limits)?;
        (reserve_bytes > 0 && could_fit && needed_bytes > beyond_reserve).then_some(reserve_bytes)
    }

    /// Returns the bytes that would be available for tasks if none were running. `unseen_bytes` of the reservations count as
    /// allocated outside this process.
    fn available(
        &self,
        reach: MemoryReach,
        threads: NonZeroUsize,
        limits: MemoryLimits,
        unseen_bytes: u64,
    ) -> u64 {
        let without_tasks = |now: MemoryBound, idle: MemoryBound| {
            let allocated = now.own.saturating_sub(idle.own).saturating_add(unseen_bytes);
            now.free.saturating_add(allocated.min(self.reserved))
        };
        let of_machine = limits.machine.map(|machine| {
            let idle = self.idle.unwrap_or(machine);
            let allocatable = without_tasks(machine.allocatable, idle.allocatable);
            let physical = without_tasks(machine.physical, idle.physical);
            match reach {
                MemoryReach::Allocatable => allocatable,
                MemoryReach::Unused => {
                    allocatable.min(physical.saturating_sub(self.owner_reserve_bytes(machine)))
                }
            }
        });
        let total = [of_machine, limits.address_space, self.bound_bytes()].into_iter().flatten().min();
        without_headroom(total.unwrap_or(u64::MAX), threads)
    }

    /// Returns the size of the largest task that fits alone.
    fn largest_task(&self, threads: NonZeroUsize, limits: MemoryLimits) -> u64 {
        self.available(self.reach_of_tasks(), threads, limits, self.on_cards)
    }

    /// Returns the bytes that can be reserved now. Nothing tells how much of their memory the cards have touched, so they
    /// count as still to take all of it.
    fn unreserved(&self, reach: MemoryReach, threads: NonZeroUsize, limits: MemoryLimits) -> u64 {
        self.available(reach, threads, limits, 0).saturating_sub(self.reserved)
    }

    /// Returns whether a task can begin now, or an error if it would not fit even alone.
    fn admits(
        &self,
        needed_bytes: u64,
        threads: NonZeroUsize,
        limits: MemoryLimits,
    ) -> Result<bool, TooLarge> {
        let capacity = self.loan.and_then(|_| self.capacity(threads, limits));
        for available_bytes in capacity.into_iter().chain([self.largest_task(threads, limits)]) {
            if needed_bytes > available_bytes {
                return Err(TooLarge { needed_bytes, available_bytes });
            }
        }
        Ok(needed_bytes <= self.unreserved(self.reach_of_tasks(), threads, limits))
    }

    /// Returns whether only the memory that other programs hold keeps a task from a borrowing worker.
    fn is_held(&self, needed_bytes: u64, limits: MemoryLimits) -> bool {
        self.loan
            .and_then(|loan| self.capacity(loan.threads, limits))
            .is_some_and(|bytes| needed_bytes <= bytes)
    }

    /// Returns whether half of the owner's reserve is used up. The other half keeps small changes from ending tasks.
    fn is_owner_short(&self, limits: MemoryLimits) -> bool {
        let is_short = |machine: MachineMemory| machine.physical.free < self.owner_reserve_bytes(machine) / 2;
        self.loan.is_some() && limits.machine.is_some_and(is_short)
    }

    fn spare_for_cache(&self, threads: NonZeroUsize, limits: MemoryLimits) -> u64 {
        self.unreserved(MemoryReach::Unused, threads, limits) / SPARE_SHARE
    }

    fn threads(&self) -> NonZeroUsize {
        let all = || std::thread::available_parallelism().unwrap_or(NonZeroUsize::MIN);
        self.loan.map_or_else(all, |loan| loan.threads)
    }

    fn take(&mut self, bytes: u64, holder: MemoryHolder) -> Reservation {
        self.reserved += bytes;
        match holder {
            MemoryHolder::Replica(replica) => self.replicas.push((replica, bytes)),
            MemoryHolder::Card => self.on_cards += bytes,
            MemoryHolder::Other => {}
        }
        Reservation { bytes, holder }
    }

    fn release(&mut self, bytes: u64, holder: MemoryHolder) {
        self.reserved -= bytes;
        match holder {
            MemoryHolder::Replica(replica) => {
                if let Some(position) = self.replicas.iter().position(|held| *held == (replica, bytes)) {
                    self.replicas.remove(position);
                }
            }
            MemoryHolder::Card => self.on_cards -= bytes,
            MemoryHolder::Other => {}
        }
    }
}

impl Reservation {
    #[must_use]
    pub fn bytes(&self) -> u64 {
        self.bytes
    }

    /// Releases all but `bytes`.
    pub fn shrink_to(&mut self, bytes: u64) {
        let mut budget = budget();
        let kept = budget.take(bytes.min(self.bytes), self.holder);
        drop(budget);
        *self = kept;
    }
}

impl Drop for Reservation {
    fn drop(&mut self) {
        budget().release(self.bytes, self.holder);
    }
}

/// Makes all workers of this process yield to the owner's programs. Call it before the first task.
pub fn borrow(loan: MemoryLoan) {
    budget().loan = Some(loan);
}

/// Returns the message of `error`, with its cause if the user can remove that.
#[must_use]
pub fn explain(error: &TooLarge) -> String {
    let limits = MemoryLimits::now();
    let budget = budget();
    let reserve = budget.hindering_reserve_bytes(error.needed_bytes, limits).map(|bytes| {
        format!("a reserve of {}, unless its --memory is at least the machine's size", ByteSize(bytes))
    });
    if budget.is_held(error.needed_bytes, limits) {
        let held =
            format!("{error} while other programs use the rest; it takes the task when they free enough");
        return match reserve {
            Some(reserve) => format!("{held}; it also leaves them {reserve}"),
            None => held,
        };
    }
    if let Some(reserve) = reserve {
        return format!("{error}, because it leaves other programs {reserve}");
    }
    let free = limits.machine.map(|machine| machine.allocatable.free);
    let is_tightest = |bytes: &u64| {
        [free, limits.address_space, budget.bound_bytes()].into_iter().flatten().all(|other| *bytes <= other)
    };
    if let Some(bound_bytes) = budget.bound_bytes().filter(is_tightest) {
        return format!("{error}, because its --memory is {}", ByteSize(bound_bytes));
    }
    if limits.address_space.as_ref().is_some_and(is_tightest) {
        return format!("{error}, because its address space is limited; raise `ulimit -v` or `ulimit -d`");
    }
    error.to_string()
}

/// Returns whether a task that was refused would fit, were it not for other programs.
pub(crate) fn is_held_by_others(error: &TooLarge) -> bool {
    budget().is_held(error.needed_bytes, MemoryLimits::now())
}

/// Returns `Ok(None)` if the task must wait for other tasks, and an error if it would not fit even alone.
fn try_reserve(
    bytes: u64,
    holder: MemoryHolder,
    threads: NonZeroUsize,
) -> Result<Option<Reservation>, TooLarge> {
    let mut budget = budget();
    let limits = budget.measure();
    Ok(budget.admits(bytes, threads, limits)?.then(|| budget.take(bytes, holder)))
}

/// Reserves memory without waiting, for a task that runs alone.
pub(crate) fn reserve_now(bytes: u64, threads: NonZeroUsize) -> Result<Option<Reservation>, TooLarge> {
    if bytes == 0 {
        return Ok(None);
    }
    try_reserve(bytes, MemoryHolder::Other, threads)
}

/// Reserves up to `bytes_max` for a cache, without waiting. It gets nothing while a task waits for memory.
pub(crate) fn reserve_spare(bytes_max: u64, threads: NonZeroUsize) -> Reservation {
    let bytes_max = if is_awaited() { 0 } else { bytes_max };
    let mut budget = budget();
    let limits = budget.measure();
    let bytes = budget.spare_for_cache(threads, limits).min(bytes_max);
    budget.take(bytes, MemoryHolder::Other)
}

/// Reserves up to `bytes_max` for a card that shares the machine's memory, without waiting.
pub fn reserve_for_card(bytes_max: u64) -> Reservation {
    let mut budget = budget();
    let limits = budget.measure();
    let bytes = budget.unreserved(MemoryReach::Unused, budget.threads(), limits).min(bytes_max);
    budget.take(bytes, MemoryHolder::Card)
}

/// Returns whether the worker only borrows the memory.
pub(crate) fn is_borrowed() -> bool {
    budget().loan.is_some()
}

/// Returns how much a cache of the sandboxes may keep beside the running program. Its own limit is `bytes_max`.
pub(crate) fn sandbox_cache_bytes(bytes_max: u64) -> u64 {
    budget().bound_bytes().map_or(bytes_max, |bound_bytes| bytes_max.min(bound_bytes / SANDBOX_CACHE_SHARE))
}

/// Returns whether a task of this process waits for memory.
fn is_awaited() -> bool {
    AWAITED_AT
        .lock()
        .unwrap_or_else(PoisonError::into_inner)
        .is_some_and(|at| at.elapsed() < 5 * RETRY_INTERVAL)
}

/// Returns whether a task or the owner needs the memory of the caches.
pub(crate) fn is_wanted() -> bool {
    is_awaited() || budget().is_owner_short(MemoryLimits::now())
}

/// Returns the replica with the largest reservation if the owner is short of memory, and the reason to give it up.
pub(crate) fn replica_to_give_up() -> Option<(ReplicaId, TooLarge)> {
    let mut budget = budget();
    let loan = budget.loan?;
    // Among equals, the youngest has the least work to lose.
    let (replica, needed_bytes) = *budget.replicas.iter().max_by_key(|(_, bytes)| *bytes)?;
    let limits = budget.measure();
    let for_others = budget.reserved - needed_bytes;
    let available_bytes =
        budget.available(MemoryReach::Unused, loan.threads, limits, 0).saturating_sub(for_others);
    budget.is_owner_short(limits).then_some((replica, TooLarge { needed_bytes, available_bytes }))
}

/// Returns the bytes available for tasks when none is running, or `None` if the system does not report it.
pub(crate) fn available_bytes(threads: NonZeroUsize) -> Option<u64> {
    let mut budget = budget();
    let limits = budget.measure();
    budget.capacity(threads, limits).map(|_| budget.largest_task(threads, limits))
}

/// Returns the memory that the worker tells the coordinator. Clients refuse a job that is too large for every worker, so a
/// borrowing worker includes what other programs hold at the moment.
pub(crate) fn offered_bytes(threads: NonZeroUsize) -> Option<u64> {
    if !is_borrowed() {
        return available_bytes(threads);
    }
    let mut budget = budget();
    let limits = budget.measure();
    budget.capacity(threads, limits)
}

/// Waits until other tasks have released enough memory, and reserves it. Smaller tasks may overtake this one.
pub(crate) async fn reserve(
    replica: ReplicaId,
    bytes: u64,
    threads: NonZeroUsize,
    control: &Control,
) -> Result<Option<Reservation>, NoMemory> {
    if bytes == 0 {
        return Ok(None);
    }
    let mut retries = None;
    loop {
        control.check().map_err(|_| NoMemory::Cancelled)?;
        match try_reserve(bytes, MemoryHolder::Replica(replica), threads) {
            Ok(Some(reserved)) => return Ok(Some(reserved)),
            Ok(None) => retries = Some(RETRIES_AFTER_WAITING),
            Err(error) => {
                let left =
                    retries.unwrap_or_else(|| if is_held_by_others(&error) { RETRIES_WHILE_HELD } else { 0 });
                retries = Some(left.checked_sub(1).ok_or(NoMemory::TooLarge(error))?);
            }
        }
        *AWAITED_AT.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now());
        tokio::time::sleep(RETRY_INTERVAL).await;
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const MEGABYTE: u64 = 1_000_000;
    const THREADS: NonZeroUsize = NonZeroUsize::MIN;

    /// A machine of 10 GB with 4 GB of free swap. The arguments are in MB.
    fn machine(free: u64, own: u64) -> MemoryLimits {
        let physical = MemoryBound { free: free * MEGABYTE, own: own * MEGABYTE };
        let allocatable = MemoryBound { free: (free + 4000) * MEGABYTE, ..physical };
        let machine = MachineMemory { installed_bytes: 10_000 * MEGABYTE, physical, allocatable };
        MemoryLimits { machine: Some(machine), ..MemoryLimits::default() }
    }

    fn own_budget() -> MemoryBudget {
        MemoryBudget { idle: machine(0, 20).machine, ..MemoryBudget::EMPTY }
    }

    fn borrowed(bound_megabytes: Option<u64>) -> MemoryBudget {
        let bound_bytes = bound_megabytes.map(|megabytes| megabytes * MEGABYTE);
        MemoryBudget { loan: Some(MemoryLoan { bound_bytes, threads: THREADS }), ..own_budget() }
    }

    fn hold(budget: &mut MemoryBudget, megabytes: u64, holder: MemoryHolder) {
        // Dropping the reservation would release it from the global `MEMORY` instead of this instance.
        std::mem::forget(budget.take(megabytes * MEGABYTE, holder));
    }

    fn admits(budget: &MemoryBudget, megabytes: u64, limits: MemoryLimits) -> Result<bool, u64> {
        let admitted = budget.admits(megabytes * MEGABYTE, THREADS, limits);
        admitted.map_err(|error| (error.available_bytes + EXPRESSION_BYTES) / MEGABYTE)
    }

    #[test]
    fn a_cache_reserves_only_a_share_of_the_spare_memory() {
        let mut budget = own_budget();
        let limits = MemoryLimits {
            address_space: Some(900 * MEGABYTE + EXPRESSION_BYTES),
            ..MemoryLimits::default()
        };
        assert_eq!(budget.spare_for_cache(THREADS, limits), 300 * MEGABYTE);
        hold(&mut budget, 270, MemoryHolder::Other);
        assert_eq!(budget.spare_for_cache(THREADS, limits), 210 * MEGABYTE);
        assert_eq!(budget.spare_for_cache(THREADS, machine(1000, 20)), 0);
    }

    #[test]
    fn a_task_waits_for_reserved_memory_and_is_refused_if_it_can_never_fit() {
        let mut budget = own_budget();
        assert_eq!(admits(&budget, 4600, machine(1000, 20)), Ok(true));
        hold(&mut budget, 600, MemoryHolder::Other);
        // The first task has allocated 500 of its 600 MB, so 100 MB of the available memory are still reserved for it.
        assert_eq!(admits(&budget, 4400, machine(500, 520)), Ok(false));
        assert_eq!(admits(&budget, 4300, machine(500, 520)), Ok(true));
        assert_eq!(admits(&budget, 5000, machine(500, 520)), Err(5000));
    }

    #[test]
    fn a_borrower_takes_neither_swap_nor_the_reserve_unless_its_bound_is_the_whole_machine() {
        for (bound, expected) in [(None, 2000), (Some(8000), 2000), (Some(9500), 2500), (Some(50_000), 3000)]
        {
            let budget = borrowed(bound);
            assert_eq!(admits(&budget, 3500, machine(3000, 20)), Err(expected));
            assert!(budget.is_held(3500 * MEGABYTE, machine(3000, 20)));
            assert!(!budget.is_held(10_000 * MEGABYTE, machine(3000, 20)));
            assert_eq!(budget.is_owner_short(machine(100, 20)), expected < 3000);
        }
        assert!(!own_budget().is_owner_short(machine(100, 20)));
    }

    #[test]
    fn a_container_offers_its_limit_less_the_idle_process() {
        let budget = borrowed(None);
        let limits = MemoryLimits { ceiling_bytes: Some(5000 * MEGABYTE), ..machine(9000, 20) };
        assert_eq!(budget.capacity(THREADS, limits), Some(4980 * MEGABYTE - EXPRESSION_BYTES));
        assert!(!budget.is_held(4990 * MEGABYTE - EXPRESSION_BYTES, limits));
    }

    #[test]
    fn the_reserve_is_named_only_for_a_task_that_could_fit_without_it() {
        let named = |bound, megabytes: u64| {
            borrowed(bound).hindering_reserve_bytes(megabytes * MEGABYTE, machine(9500, 20))
        };
        assert_eq!([named(None, 8700), named(None, 9300)], [Some(1000 * MEGABYTE); 2]);
        assert_eq!([named(None, 10_000), named(Some(8000), 8700), named(Some(50_000), 9700)], [None; 3]);
    }

    #[test]
    fn the_bound_holds_for_tasks_and_cards_together() {
        let mut budget = borrowed(Some(2000));
        let limits = machine(9000, 20);
        assert_eq!(admits(&budget, 2000, limits), Err(2000));
        hold(&mut budget, 1000, MemoryHolder::Other);
        hold(&mut budget, 600, MemoryHolder::Card);
        assert_eq!(
            budget.unreserved(MemoryReach::Unused, THREADS, limits),
            400 * MEGABYTE - EXPRESSION_BYTES
        );
        assert_eq!(admits(&budget, 400, limits), Ok(false));
    }

    #[test]
    fn a_task_waits_for_the_memory_that_a_card_has_allocated() {
        let mut budget = borrowed(None);
        hold(&mut budget, 4000, MemoryHolder::Card);
        assert_eq!(admits(&budget, 6000, machine(5000, 20)), Ok(false));
    }
}
