//! Tells without a card whether one would settle enough points of a scan to name itself in a ballot.
//!
//! [`Scan::kernel_obstacle`] looks only at the operations of a statement. This trial also looks at its numbers: it runs the
//! routines at some places of the range, within the [limits of a kernel](kernel), and counts the runs that a card would
//! hand back. Its work is counted and not timed, so every machine gives the same forecast.

mod kernel;

use arithmetic::{control::Control, modular::card::DryRun};
use expression::{Function, Scan};
use job::{
    answers::Version,
    card_limit::{CardExtent, CardLimit},
    expressions::{ScanTask, point_names},
};
use wire::limits::WORK_UNITS_MAX;

use self::kernel::{HandBack, TrialKernel, factors};
pub use self::kernel::{KERNEL_TURNS_MAX, SIEVED_FACTOR_BITS};
use super::{
    accelerator::BatchShape,
    foresight::{meets_long_powers, tried_end},
    stage::{Stage, StageRules},
    walk::PointWalk,
};
use crate::{
    budget::rules::AnswerRules, choices::Choices, comparison::ComparedEvaluator, points::point::PointSetup,
    routine::PointRun,
};

/// The middles of this many equal parts of the range are tried.
const PLACES: u128 = 8;
/// A card still has most of a scan that fails at this many places.
const EXCEPTIONS_MAX: usize = 2;
/// A card hands back a whole run for one point, and shortens its runs to this length.
const RUN_POINTS: u32 = 8;
const PLACE_RUNS: usize = 128;
/// A card gives up once it has handed back a quarter of its points. A promise leaves room for the error of the sample.
const RUNS_PER_RETURNED_MIN: usize = 5;
/// The runs of a place end after this many instructions, but there are at least [`RUNS_PER_RETURNED_MIN`] of them.
const PLACE_STEPS: u64 = 1 << 17;
/// A place ends after this many instructions in any case.
const PLACE_STEPS_MAX: u64 = 1 << 20;
/// A task waits for a trial only if a point is handed back within this many instructions.
const TASK_STEPS_MAX: u64 = 1 << 11;
/// The runs of a task with more points have at least [`RUN_POINTS`] points.
const SHORT_TASK_POINTS_MAX: u128 = 1 << 12;
/// Shorter rows get no sieve.
const SIEVED_ROW_POINTS_MIN: u128 = 1 << 10;
/// No routine for a card depends on it.
const AGREE_DIGITS: u32 = 20;

/// Returns what keeps the first `positions` of a scan from a card, in the newest version of answers.
#[must_use]
pub fn card_limit(scan: &Scan, positions: u128) -> Option<CardLimit> {
    let limit = match scan.kernel_obstacle() {
        Some(obstacle) => CardLimit { extent: CardExtent::Nothing, cause: obstacle.to_string() },
        None => kernel_limit(scan, positions)?,
    };
    let has_long_powers = limit.extent < CardExtent::Most && has_long_powers(scan, positions);
    Some(if has_long_powers { CardLimit { extent: CardExtent::LongPowers, ..limit } } else { limit })
}

/// Tries the middle and the end of the range, and two early places. The later numbers of a search may be too long for any test.
fn has_long_powers(scan: &Scan, positions: u128) -> bool {
    let run = DryRun::beside(&Control::default());
    let choices = Choices::of(Version::NEWEST);
    let rules = AnswerRules { agree_digits: AGREE_DIGITS, choices, work: 1 };
    let setup = PointSetup { rules, point_units: WORK_UNITS_MAX, captured: &[], control: run.control() };
    let meets = |last: u128| meets_long_powers(scan, setup, &tried_end(&(0..=last)));
    positions.checked_sub(1).is_some_and(|last| [last / 2, last, last.isqrt(), 0].into_iter().any(meets))
}

/// Like [`card_limit`], for the scan's kernel alone.
fn kernel_limit(scan: &Scan, positions: u128) -> Option<CardLimit> {
    let control = Control::default();
    let terms = scan.running.iter().flat_map(|running| &running.sums).map(|sum| &sum.terms);
    let limit = |(part, positions): (&Scan, u128)| {
        let trial = ScanTrial::new(part, Version::NEWEST, &control)?;
        let mut failures: Vec<_> = places(positions).filter_map(|place| trial.at(place, positions)).collect();
        let extent = match failures.len() {
            0 => return None,
            1..=EXCEPTIONS_MAX => CardExtent::Most,
            count if (count as u128) < PLACES => CardExtent::Part,
            _ => CardExtent::Nothing,
        };
        let ReturnedPoint { point, cause } = failures.swap_remove(0);
        Some(CardLimit {
            extent,
            cause: format!("{cause} at points such as {}", point_names::named(part, &point)),
        })
    };
    let parts = terms.filter_map(|terms| Some((terms, positions.min(terms.positions()?))));
    [(scan, positions)].into_iter().chain(parts).filter_map(limit).min_by_key(|limit| limit.extent)
}

/// Returns whether a card should leave a task to the cores, because [`card_limit`] gives its kernel nothing of the scan.
///
/// A card finds that out by itself, except in two cases. It could settle most points of a short task one by one, while the
/// cores do nearly all the work. And it could factor just enough numbers by trial division, far more slowly than the cores.
#[must_use]
pub fn is_beyond_cards(task: &ScanTask, control: &Control) -> bool {
    let is_short = task.last.saturating_sub(task.first) < SHORT_TASK_POINTS_MAX;
    let is_named =
        |function: &Function| factors(*function) && task.statement.text().contains(function.name());
    // The trial computes each constant from its text.
    let captured = task.requested.iter().flat_map(|part| &part.request.request().captured);
    let is_tried = (is_short || Function::ALL.iter().any(is_named)) && captured.flatten().next().is_none();
    let is_beyond = |scan: &Scan| {
        let trial = ScanTrial::new(scan, task.answers, control)?;
        let positions = scan.positions()?;
        trial.sample(task.first, positions, TASK_STEPS_MAX)?.returned.first()?;
        // A card may take more turns than the trial allows.
        let fails =
            |place| trial.at(place, positions).is_some_and(|returned| returned.cause != HandBack::Turns);
        Some(places(positions).all(fails))
    };
    task.checked_scan().filter(|scan| is_tried && scan.running.is_none()).and_then(is_beyond) == Some(true)
}

fn places(positions: u128) -> impl Iterator<Item = u128> {
    (0..PLACES).map(move |part| positions / PLACES * part + positions / (2 * PLACES))
}

/// The first point that a card would hand back at some place.
struct ReturnedPoint {
    point: Vec<i128>,
    cause: HandBack,
}

/// The runs that were tried at one place.
#[derive(Default)]
struct PlaceSample {
    tried: usize,
    /// A point of each run that a card would hand back.
    returned: Vec<ReturnedPoint>,
}

struct ScanTrial<'s> {
    stage: Stage<'s>,
}

impl<'s> ScanTrial<'s> {
    /// Returns `None` if the constants of the scan are refused.
    fn new(scan: &'s Scan, answers: Version, control: &'s Control) -> Option<Self> {
        let rules = AnswerRules { agree_digits: AGREE_DIGITS, choices: Choices::of(answers), work: 1 };
        let setup = PointSetup { rules, point_units: WORK_UNITS_MAX, captured: &[], control };
        let evaluator = ComparedEvaluator::new(scan, setup, None).ok()?;
        let rules = StageRules { uses_routines: true, point_units: WORK_UNITS_MAX, control };
        Some(Self { stage: Stage::new(scan, evaluator, rules) })
    }

    /// Tries the points from `place` on, and returns one of them if a card would hand back too many.
    fn at(&self, place: u128, positions: u128) -> Option<ReturnedPoint> {
        let PlaceSample { tried, mut returned } = self.sample(place, positions, PLACE_STEPS_MAX)?;
        (returned.len() * RUNS_PER_RETURNED_MIN > tried).then(|| returned.swap_remove(0))
    }

    fn sample(&self, place: u128, positions: u128, steps_max: u64) -> Option<PlaceSample> {
        let Stage { scan, evaluator, rules, .. } = &self.stage;
        let points = u64::from(RUN_POINTS) * PLACE_RUNS as u64;
        // A place near the end begins earlier.
        let is_box = scan.box_sides.len() == scan.header.variables.len();
        let place = if is_box { place.min(positions.saturating_sub(points.into())) } else { place };
        let mut walk = PointWalk::new(scan, evaluator, &(place..=positions.checked_sub(1)?), rules.control);
        let row = walk.row().ok()??.sides().last()?;
        let row = scan.box_sides.last().filter(|_| is_box).unwrap_or(&row);
        let has_long_rows =
            scan.header.variables.len() == 1 || row.end().abs_diff(*row.start()) >= SIEVED_ROW_POINTS_MIN;
        let runs = walk.take(BatchShape { run_length: RUN_POINTS, runs: PLACE_RUNS, points }, &[]).ok()?;

        let tiers = self.stage.tiers(&runs);
        let routines = tiers.accelerated().iter().take_while(|routine| !routine.has_balls());
        let mut kernels: Vec<_> = routines.map(|routine| TrialKernel::new(routine, has_long_rows)).collect();
        let mut steps = 0;
        let mut sample = PlaceSample::default();
        for run in &runs {
            if steps > PLACE_STEPS && sample.tried >= RUNS_PER_RETURNED_MIN {
                break;
            }
            match Self::first_returned(&mut kernels, run, &mut steps, steps_max) {
                Some(ReturnedPoint { cause: HandBack::Unknown, .. }) => break,
                point => sample.returned.extend(point),
            }
            sample.tried += 1;
        }
        Some(sample)
    }

    /// Returns the first point of `run` that the last kernel hands back, unless some kernel settles the whole run.
    fn first_returned(
        kernels: &mut [TrialKernel<'_>],
        run: &PointRun,
        steps: &mut u64,
        steps_max: u64,
    ) -> Option<ReturnedPoint> {
        let point = |offset: u32| [run.outer.as_slice(), &[run.first + i128::from(offset)]].concat();
        let mut returned = ReturnedPoint { point: point(0), cause: HandBack::NoKernel };
        for kernel in kernels {
            kernel.begin_run(run);
            returned = (0..run.length).map(point).find_map(|point| {
                let cause = kernel.evaluate(&point, steps, steps_max).err()?;
                Some(ReturnedPoint { point, cause })
            })?;
            // A wider kernel takes no fewer turns.
            if !returned.cause.is_certain() {
                break;
            }
        }
        Some(returned)
    }
}
