//! Plans a fleet: its machines, how they come and go, and the job that they compute.

use job::policy::{MAX_REPLICAS_DEFAULT, Policy};
use wire::{domain::Axis, ids::JobId};

use crate::{
    options::Tactic,
    rng::{RngStream, SimRng, per_million},
    values::spread,
};

/// The one job of a fleet.
pub(super) const JOB: JobId = JobId([0; 16]);

const SECOND_MS: u64 = 1000;
const MINUTE_MS: u64 = 60 * SECOND_MS;
const HOUR_MS: u64 = 60 * MINUTE_MS;

/// What a machine does with its leases.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Conduct {
    Sound,
    /// Fails every task at once.
    Broken,
    /// Computes a wrong value of its own.
    Lies,
    /// Reports some progress, and never answers.
    Pretends,
    /// Votes for the same wrong value as the other colluders.
    Colludes(Tactic),
}

/// What the faulty machines of a small fleet may do.
const FAULTS: [Conduct; 4] =
    [Conduct::Lies, Conduct::Pretends, Conduct::Colludes(Tactic::Stall), Conduct::Colludes(Tactic::Return)];

/// A place in the fleet. A newcomer that takes it is like the machine before.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct PlannedMachine {
    /// In thousandths of the speed for which task lengths are given.
    pub speed_permille: u64,
    pub conduct: Conduct,
}

/// How machines come and go. Their times on and off are exponentially distributed.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Churn {
    pub mean_on_ms: u64,
    pub mean_off_ms: u64,
    /// The share of departures after which a newcomer takes the place.
    pub for_good_per_million: u32,
    /// Whether faulty machines are replaced too. The fleet then has ever more faulty identities, and exceeds any fault bound.
    pub replaces_faulty: bool,
    /// The share of departures in which the machine sleeps, so that its process goes on afterwards.
    pub sleep_per_million: u32,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct TaskLengths {
    pub count: u64,
    pub usual_ms: u64,
    /// One task in this many is long.
    pub long_one_in: u64,
    pub long_ms: u64,
}

impl TaskLengths {
    fn even(count: u64, usual_ms: u64) -> Self {
        Self { count, usual_ms, long_one_in: 1, long_ms: usual_ms }
    }
}

#[derive(Debug, Clone, PartialEq)]
pub struct FleetPlan {
    pub seed: u64,
    pub machines: Vec<PlannedMachine>,
    /// How many tasks a machine computes at once, each at its full speed.
    pub slots: u32,
    pub policy: Policy,
    pub tasks: TaskLengths,
    /// Whether tasks report their progress and keep checkpoints.
    pub is_resumable: bool,
    /// `None` if every machine stays on.
    pub churn: Option<Churn>,
    /// The time between two changes of the leader. `None` if it never changes.
    pub term_ms: Option<u64>,
    pub heartbeat_ms: u64,
    pub quarantines: bool,
    /// The job must have ended by this time.
    pub horizon_ms: u64,
}

/// Draws a speed from a log-uniform distribution that spreads tenfold, and has a mean of about 1000.
fn draw_speed(rng: &mut SimRng) -> u64 {
    // The factor is the hundredth root of ten.
    (0..rng.in_range(0..=100)).fold(255_000, |millionths, _| millionths * 10_233 / 10_000) / 1000
}

impl FleetPlan {
    /// 100,000 tasks of ten minutes on the large fleet. One in a hundred is twenty times as long.
    #[must_use]
    pub fn many_tasks(seed: u64) -> Self {
        let usual_ms = 10 * MINUTE_MS;
        Self::large(seed, TaskLengths { count: 100_000, usual_ms, long_one_in: 100, long_ms: 20 * usual_ms })
    }

    /// 300 tasks of thirty hours on the large fleet.
    #[must_use]
    pub fn long_tasks(seed: u64) -> Self {
        Self::large(seed, TaskLengths::even(300, 30 * HOUR_MS))
    }

    /// 2,000 machines that are on for four hours and off for eight. One in a hundred is broken, and one in two hundred
    /// lies. The leader changes every six hours.
    fn large(seed: u64, tasks: TaskLengths) -> Self {
        let rng = &mut SimRng::new(seed, RngStream::Scenario);
        let machine = |number: u32| PlannedMachine {
            speed_permille: draw_speed(rng),
            conduct: match number % 200 {
                0 | 100 => Conduct::Broken,
                1 => Conduct::Lies,
                _ => Conduct::Sound,
            },
        };
        Self {
            seed,
            machines: (0..2000).map(machine).collect(),
            slots: 1,
            policy: Policy { lease_ms: 5 * MINUTE_MS, ..Policy::default() },
            tasks,
            is_resumable: true,
            churn: Some(Churn {
                mean_on_ms: 4 * HOUR_MS,
                mean_off_ms: 8 * HOUR_MS,
                for_good_per_million: 50_000,
                replaces_faulty: true,
                sleep_per_million: 0,
            }),
            term_ms: Some(6 * HOUR_MS),
            heartbeat_ms: MINUTE_MS,
            quarantines: true,
            horizon_ms: 1000 * HOUR_MS,
        }
    }

    /// Draws a small fleet with enough sound machines for its job.
    #[must_use]
    pub fn draw(seed: u64) -> Self {
        let rng = &mut SimRng::new(seed, RngStream::Scenario);
        let tolerate = rng.pick(&[0, 1, 1, 1, 2]).unwrap_or(1);
        let mut policy = Policy::tolerating(tolerate);
        if tolerate > 0 && rng.happens(200_000) {
            policy.distinct = vec![Axis::Formula];
        }
        let sound = policy.replicas + rng.pick(&[0, 1, 3, 9, 30, 80]).unwrap_or(0);
        let has_equal_speeds = rng.happens(300_000);
        let faulty = rng.in_range_u32(0..=tolerate);
        let broken = if rng.happens(300_000) { rng.in_range_u32(1..=12) } else { 0 };
        let mut machine = |number: u32| PlannedMachine {
            speed_permille: if has_equal_speeds { 1000 } else { draw_speed(rng) },
            conduct: match number.checked_sub(sound) {
                None => Conduct::Sound,
                Some(other) if other >= faulty => Conduct::Broken,
                Some(_) => rng.pick(&FAULTS).unwrap_or(Conduct::Lies),
            },
        };
        let machines = (0..sound + faulty + broken).map(&mut machine).collect();
        let usual_ms = rng.pick(&[5, 200, 10 * SECOND_MS, 2 * MINUTE_MS]).unwrap_or(5);
        let long_ms = usual_ms.max(SECOND_MS) * rng.pick(&[1, 4, 20]).unwrap_or(1);
        let tasks = TaskLengths { count: rng.in_range(1..=40), usual_ms, long_one_in: 6, long_ms };
        let is_resumable = rng.happens(600_000);
        // Without checkpoints, a machine must sometimes stay on for a whole task.
        let mean_on_ms =
            if is_resumable { long_ms / 4 + 10 * SECOND_MS } else { 4 * long_ms + 10 * SECOND_MS };
        let churn = rng.happens(600_000).then(|| Churn {
            mean_on_ms,
            mean_off_ms: mean_on_ms * rng.in_range(1..=3),
            for_good_per_million: rng.pick(&[0, 50_000]).unwrap_or(0),
            replaces_faulty: false,
            sleep_per_million: 300_000,
        });
        Self {
            seed,
            machines,
            slots: rng.in_range_u32(1..=2),
            policy,
            tasks,
            is_resumable,
            churn,
            term_ms: rng.happens(500_000).then(|| 8 * mean_on_ms),
            heartbeat_ms: (long_ms / 50).clamp(SECOND_MS, 10 * SECOND_MS),
            quarantines: true,
            horizon_ms: 24 * HOUR_MS + 2000 * long_ms,
        }
    }

    /// Plans 30 machines or more, each of which colludes with this probability. They have slots for all tasks at once,
    /// as the workers of a world do.
    #[must_use]
    pub fn colluding(seed: u64, collude: f64, replicas: u32, tactic: Tactic, tasks: u32) -> Self {
        let rng = &mut SimRng::new(seed, RngStream::Scenario);
        let machine = |_| PlannedMachine {
            speed_permille: rng.in_range(700..=1400),
            conduct: if rng.happens(per_million(collude)) {
                Conduct::Colludes(tactic)
            } else {
                Conduct::Sound
            },
        };
        let policy = Policy {
            quorum: replicas / 2 + 1,
            replicas,
            max_replicas: replicas.max(MAX_REPLICAS_DEFAULT),
            ..Policy::tolerating(replicas.saturating_sub(1) / 2)
        };
        Self {
            seed,
            machines: (0..replicas.max(30)).map(machine).collect(),
            slots: 64,
            policy,
            tasks: TaskLengths::even(tasks.into(), MINUTE_MS),
            is_resumable: true,
            churn: None,
            term_ms: None,
            heartbeat_ms: 2 * SECOND_MS,
            quarantines: false,
            horizon_ms: 24 * HOUR_MS,
        }
    }

    /// The time that a task takes at the speed 1000.
    #[must_use]
    pub fn length_ms(&self, index: u64) -> u64 {
        let [a, b, c, d, ..] = spread(index, self.seed);
        let is_long = u64::from(u32::from_le_bytes([a, b, c, d])) % self.tasks.long_one_in == 0;
        if is_long { self.tasks.long_ms } else { self.tasks.usual_ms }
    }

    /// The time that computing each task once takes at the speed 1000.
    #[must_use]
    pub fn work_ms(&self) -> u64 {
        (0..self.tasks.count).map(|index| self.length_ms(index)).sum()
    }

    #[must_use]
    pub fn colluders(&self) -> u32 {
        let colluders =
            self.machines.iter().filter(|machine| matches!(machine.conduct, Conduct::Colludes(_)));
        u32::try_from(colluders.count()).unwrap_or(u32::MAX)
    }
}
