//! Tells whether a thread has stayed on one core, without pinning it.
//!
//! The core before and after a task proves nothing, because the thread may have left and returned. Linux counts for each
//! thread how often it got a core (`schedstat`, a microsecond to read) and how often it changed cores (`sched`, ten
//! times that). If either count is unchanged, the thread has stayed. Without these files no stay is confirmed.

use std::{
    cell::RefCell,
    fs::File,
    sync::atomic::{AtomicUsize, Ordering},
    time::{Duration, Instant},
};

use screening::machine::cores;
use system::files::read_at;

const TURNS_PATH: &str = "/proc/thread-self/schedstat";
const MIGRATIONS_PATH: &str = "/proc/thread-self/sched";
/// A thread reads its count of migrations at most this often, so that reading takes at most 1 % of its time.
const MIGRATIONS_INTERVAL: Duration = Duration::from_millis(1);
/// A stay that begins this long after the last reading takes a new one, because the thread has probably moved since.
const MIGRATIONS_AGE_MAX: Duration = Duration::from_millis(10);
/// So many threads keep their file open. The others open it each time, since a process may have only 1024 descriptors.
const OPEN_FILES_MAX: usize = 128;

static OPEN_FILES: AtomicUsize = AtomicUsize::new(0);

thread_local! {
    static COUNTS: RefCell<SchedulerCounts> = RefCell::default();
}

/// The time that a thread spends on one core. It means something only on that thread.
#[derive(Debug, Clone, Copy)]
pub(crate) struct CoreStay {
    pub(crate) core: u16,
    turns: Option<u64>,
    migrations: Option<u64>,
}

impl CoreStay {
    /// Returns `None` if the system does not tell the core.
    pub(crate) fn begin() -> Option<Self> {
        if cfg!(not(target_os = "linux")) {
            return None;
        }
        COUNTS.with_borrow_mut(|counts| {
            counts.read_migrations_after(MIGRATIONS_AGE_MAX);
            let turns = counts.turns();
            // The core is read last, so that a move before this line shows in the counts.
            Some(Self { core: cores::current_core()?, turns, migrations: counts.migrations })
        })
    }

    /// Returns whether the thread is known to have run on no other core since the stay began.
    pub(crate) fn has_lasted(self) -> bool {
        COUNTS.with_borrow_mut(|counts| {
            let is_same_turn = self.turns.is_some() && counts.turns() == self.turns;
            let has_not_moved = is_same_turn
                || counts.read_migrations_after(MIGRATIONS_INTERVAL)
                    && self.migrations.is_some()
                    && counts.migrations == self.migrations;
            has_not_moved && cores::current_core() == Some(self.core)
        })
    }
}

/// Reads the scheduler's counts of the calling thread.
#[derive(Default)]
struct SchedulerCounts {
    turns_file: Option<File>,
    migrations: Option<u64>,
    migrations_read_at: Option<Instant>,
}

impl SchedulerCounts {
    /// Returns how often the thread got a core.
    fn turns(&mut self) -> Option<u64> {
        if let Some(file) = &self.turns_file {
            return turns_in(file);
        }
        let file = File::open(TURNS_PATH).ok()?;
        let turns = turns_in(&file);
        if OPEN_FILES.fetch_add(1, Ordering::Relaxed) < OPEN_FILES_MAX {
            self.turns_file = Some(file);
        } else {
            OPEN_FILES.fetch_sub(1, Ordering::Relaxed);
        }
        turns
    }

    /// Reads the count of migrations, unless the last reading is younger than `age`. Returns whether it did.
    fn read_migrations_after(&mut self, age: Duration) -> bool {
        let is_due = self.migrations_read_at.is_none_or(|read_at| read_at.elapsed() >= age);
        if is_due {
            self.migrations = read_migrations();
            self.migrations_read_at = Some(Instant::now());
        }
        is_due
    }
}

impl Drop for SchedulerCounts {
    fn drop(&mut self) {
        if self.turns_file.is_some() {
            OPEN_FILES.fetch_sub(1, Ordering::Relaxed);
        }
    }
}

fn turns_in(file: &File) -> Option<u64> {
    // The file has three numbers of at most 20 digits.
    let mut bytes = [0; 64];
    let length = read_at(file, &mut bytes, 0).ok()?;
    let turns = std::str::from_utf8(&bytes[..length]).ok()?.split_ascii_whitespace().nth(2)?.parse().ok()?;
    // A kernel that does not count writes 0.
    (turns > 0).then_some(turns)
}

fn read_migrations() -> Option<u64> {
    // The count is among the first lines, so one read suffices.
    let mut bytes = [0; 4096];
    let length = read_at(&File::open(MIGRATIONS_PATH).ok()?, &mut bytes, 0).ok()?;
    let (whole_lines, _) = std::str::from_utf8(&bytes[..length]).ok()?.rsplit_once('\n')?;
    migrations_in(whole_lines)
}

fn migrations_in(text: &str) -> Option<u64> {
    let line = text.lines().find(|line| line.starts_with("se.nr_migrations "))?;
    line.rsplit_once(':')?.1.trim().parse().ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    #[ignore = "ci: needs two cores"]
    fn a_thread_that_leaves_its_core_and_returns_has_not_stayed() {
        let [first, .., last] = cores::allowed_cores()[..] else {
            return println!("SKIPPED: the test needs two cores to pin a thread to");
        };
        let travel = move || {
            cores::pin_to(first).expect("the core is allowed");
            let stay = CoreStay::begin().expect("the core is known");
            assert_eq!(stay.core, first);
            // The count of migrations is due again when the stay is checked.
            let has_lasted = || {
                COUNTS.with_borrow_mut(|counts| counts.migrations_read_at = None);
                stay.has_lasted()
            };
            std::thread::yield_now();
            assert!(has_lasted() || stay.migrations.is_none());
            cores::pin_to(last).expect("the core is allowed");
            cores::pin_to(first).expect("the core is allowed");
            assert!(!has_lasted());
            assert!(!stay.has_lasted());
        };
        std::thread::spawn(travel).join().expect("the assertions hold");
    }
}
