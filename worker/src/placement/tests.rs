//! Runs jobs on a model of a machine, in virtual time.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::{Duration, Instant},
};

use wire::{identity::SecretKey, ids::JobId, unit::Unit};

use super::{
    board::{LaneBoard, ProbeKind},
    is_card_faster,
    request::{CardTaskClass, ComputeLane, LaneRequest},
};
use crate::machine::{
    card_records::RecordedRate,
    gpus::{GpuNeed, ServingCard},
};

const STEPS: f64 = 1000.0;
const CORES: ComputeLane = ComputeLane::Cores;
const FIRST: ComputeLane = ComputeLane::Card(Unit::Gpu(0));
const SECOND: ComputeLane = ComputeLane::Card(Unit::Gpu(1));

#[derive(Clone, Copy)]
struct ModelJob<'g> {
    /// Each card's speed, as a multiple of the cores'.
    gains: &'g [f64],
    is_hardware: bool,
    /// The cores end several tasks together this many times as fast as one after the other.
    sharing_gain: f64,
    opened_after_s: f64,
    /// Samples make a card seem this many times as fast as it is.
    sample_bias: f64,
    /// The recorded times of a task: on the cores, and on a card.
    recorded_s: Option<(f64, f64)>,
    record_age: Duration,
    /// Each worker computes every task, and holds four leases.
    workers: u8,
    tasks: u64,
    /// The cores' time for a task.
    task_s: f64,
    tick_s: f64,
    work: CardTaskClass,
    need: GpuNeed,
    prefers_cards: bool,
}

const RANGE: ModelJob<'_> = ModelJob {
    gains: &[],
    is_hardware: true,
    sharing_gain: 1.0,
    opened_after_s: 0.0,
    sample_bias: 1.0,
    recorded_s: None,
    record_age: Duration::ZERO,
    workers: 1,
    tasks: 40,
    task_s: 2.0,
    tick_s: 0.05,
    work: CardTaskClass::Kernel,
    need: GpuNeed::Optional,
    prefers_cards: false,
};
const DECIMALS: ModelJob<'_> =
    ModelJob { workers: 3, tasks: 1, task_s: 20.0, work: CardTaskClass::Decimals, ..RANGE };

struct ModelReplica {
    number: u64,
    worker: u8,
    index: u64,
    lane: Option<ComputeLane>,
    progress: f64,
}

#[derive(Debug, Default)]
struct ModelResult {
    virtual_s: f64,
    /// How often a card was sampled.
    probes: u32,
    preparations: u32,
    /// The lane that worked first.
    first_lane: Option<ComputeLane>,
    /// The lanes of each task's replicas, in the order in which they ended.
    lanes: BTreeMap<u64, Vec<ComputeLane>>,
}

impl ModelResult {
    fn replicas_in(&self, lane: ComputeLane) -> usize {
        self.lanes.values().flatten().filter(|used| **used == lane).count()
    }
}

impl ModelJob<'_> {
    fn cards(&self) -> Vec<ServingCard> {
        let numbered = (0..).zip(self.gains);
        numbered
            .map(|(number, _)| ServingCard {
                unit: Unit::Gpu(number),
                device: String::new(),
                is_hardware: self.is_hardware,
            })
            .collect()
    }

    fn request(&self, worker: u8, index: u64) -> LaneRequest {
        LaneRequest {
            task: (JobId([0; 16]), index),
            worker: SecretKey::from_seed(&[worker; 32]).node_id(),
            routine: "a routine".into(),
            steps: STEPS,
            work: self.work,
            need: self.need,
            avoided: BTreeSet::new(),
            expected_card_step_s: self.recorded_s.map(|(_, card_s)| card_s / STEPS),
        }
    }

    fn time_s(&self, lane: ComputeLane) -> f64 {
        match lane {
            ComputeLane::Card(Unit::Gpu(number)) => self.task_s / self.gains[usize::from(number)],
            _ => self.task_s,
        }
    }

    fn run(self) -> ModelResult {
        let mut board = LaneBoard::new(self.prefers_cards, Instant::now());
        let mut result = ModelResult::default();
        let mut unleased: Vec<_> = (0..self.workers).map(|worker| (worker, 0..self.tasks)).collect();
        let mut leased: Vec<ModelReplica> = Vec::new();
        loop {
            let cards = if result.virtual_s < self.opened_after_s { Vec::new() } else { self.cards() };
            board.expects_cards = cards.len() < self.gains.len();
            board.advance(cards, board.now + Duration::from_secs_f64(self.tick_s));
            for replica in leased.extract_if(.., |replica| replica.progress > 0.9999) {
                let lane = replica.lane.expect("it has run");
                board.finish(replica.number, lane);
                result.lanes.entry(replica.index).or_default().push(lane);
            }
            for (worker, indices) in &mut unleased {
                let held = leased.iter().filter(|replica| replica.worker == *worker).count();
                for index in indices.take(4 - held) {
                    let number = board.enter(self.request(*worker, index));
                    leased.push(ModelReplica { number, worker: *worker, index, lane: None, progress: 0.0 });
                }
            }
            if leased.is_empty() {
                return result;
            }
            board.recall(|(_, lane)| {
                let (on_cores_s, on_card_s) = self.recorded_s?;
                let task_s = if *lane == CORES { on_cores_s } else { on_card_s };
                Some(RecordedRate { step_s: task_s / STEPS, age: self.record_age })
            });
            board.assign();
            let busy: Vec<_> = leased.iter().filter_map(|replica| board.lane(replica.number)).collect();
            result.first_lane = result.first_lane.or(busy.first().copied());
            let may_wait = self.recorded_s.is_some() && result.first_lane.is_none();
            assert!(
                (may_wait || !busy.is_empty()) && result.virtual_s < 1000.0,
                "the job is stuck: {board:?}"
            );
            for replica in &mut leased {
                if replica.lane != board.lane(replica.number) {
                    replica.lane = board.lane(replica.number);
                    replica.progress = 0.0;
                }
                let Some(lane) = replica.lane else { continue };
                let shared_s: f64 =
                    busy.iter().filter(|used| **used == lane).map(|_| self.time_s(lane)).sum();
                let gain = if lane == CORES { self.sharing_gain } else { 1.0 };
                replica.progress += self.tick_s / self.time_s(lane).max(shared_s / gain);
                board.report_progress(replica.number, lane, replica.progress);
            }
            for replica in &leased {
                let Some(order) = board.begin_probe(replica.number) else { continue };
                match order.kind {
                    ProbeKind::SampleCard(card) => {
                        board.end_probe(order, Some(self.time_s(ComputeLane::Card(card)) / self.sample_bias));
                        result.probes += 1;
                    }
                    ProbeKind::SampleCores => board.end_probe(order, Some(self.task_s)),
                    ProbeKind::PrepareCard(_) => {
                        board.end_preparation(order);
                        result.preparations += 1;
                    }
                }
            }
            result.virtual_s += self.tick_s;
        }
    }
}

#[test]
fn a_slow_card_gets_nothing_and_is_measured_once_a_minute() {
    for work in [CardTaskClass::Kernel, CardTaskClass::Decimals] {
        let result = ModelJob { gains: &[0.05], work, ..RANGE }.run();
        assert_eq!(result.replicas_in(CORES), 40);
        assert_eq!(result.probes, 2);
    }
}

#[test]
fn tasks_return_from_a_slow_card_whose_samples_were_cheap() {
    for (tasks, task_s) in [(1, 200.0), (10, 20.0)] {
        let result = ModelJob { gains: &[0.02], sample_bias: 5000.0, tasks, task_s, ..RANGE }.run();
        assert!(result.virtual_s < 1.25 * 200.0, "{result:?}");
    }
}

#[test]
fn a_card_and_cores_of_like_speed_add_their_rates() {
    for gains in [&[0.5], &[1.0], &[2.0]] {
        let result = ModelJob { gains, ..RANGE }.run();
        assert!(result.virtual_s < 1.15 * 80.0 / (1.0 + gains[0]), "{gains:?}: {result:?}");
    }
}

#[test]
fn a_short_job_measures_no_card() {
    let result = ModelJob { gains: &[100.0], tasks: 2, task_s: 0.1, ..RANGE }.run();
    assert_eq!(result.replicas_in(CORES), 2);
    assert_eq!(result.probes, 0);
}

#[test]
fn two_fast_cards_that_open_late_both_vote_on_every_task_before_either_votes_again() {
    for job in [ModelJob { workers: 3, task_s: 20.0, ..RANGE }, DECIMALS] {
        let result = ModelJob { gains: &[100.0, 30.0], opened_after_s: 2.0, ..job }.run();
        for lanes in result.lanes.values() {
            assert!(lanes[..2].contains(&FIRST) && lanes[..2].contains(&SECOND), "{result:?}");
        }
    }
}

#[test]
fn replicas_share_the_only_card_that_is_faster_than_the_cores() {
    for gains in [&[20.0][..], &[20.0, 0.1]] {
        assert_eq!(ModelJob { gains, ..DECIMALS }.run().lanes[&0], [FIRST; 3]);
    }
}

#[test]
fn a_task_that_is_nearly_done_stays_on_the_cores() {
    let job = ModelJob { gains: &[4.0], workers: 1, ..DECIMALS };
    assert_eq!(ModelJob { opened_after_s: 2.0, ..job }.run().lanes[&0], [FIRST]);
    assert_eq!(ModelJob { opened_after_s: 17.0, ..job }.run().lanes[&0], [CORES]);
}

#[test]
fn a_slow_card_casts_the_one_ballot_that_the_policy_needs_and_all_if_it_is_preferred() {
    let job = ModelJob { gains: &[0.2], workers: 2, need: GpuNeed::Required, ..DECIMALS };
    assert_eq!(job.run().lanes[&0], [FIRST, CORES]);
    assert_eq!(ModelJob { prefers_cards: true, ..job }.run().lanes[&0], [FIRST; 2]);
}

#[test]
fn a_task_goes_from_a_lost_card_to_the_next_and_from_one_that_declines_to_the_cores() {
    let job = ModelJob { gains: &[9.0, 9.0], need: GpuNeed::Required, ..RANGE };
    let mut board = LaneBoard::new(false, Instant::now());
    let number = board.enter(job.request(0, 0));
    for (lost, lane) in [(0, FIRST), (1, SECOND)] {
        board.advance(job.cards().split_off(lost), board.now);
        board.assign();
        assert_eq!(board.lane(number), Some(lane));
    }
    board.decline(number, SECOND);
    board.advance(job.cards(), board.now);
    board.assign();
    assert_eq!(board.lane(number), Some(CORES));
}

/// Returns jobs for a machine with `threads`, of which one task keeps only some busy: a twentieth of it is serial.
fn jobs_on(threads: f64) -> Vec<ModelJob<'static>> {
    let speedup = 1.0 / (0.05 + 0.95 / threads);
    let jobs = [(1, 1, 200.0), (2, 1, 200.0), (3, 1, 200.0), (1, 6, 50.0)];
    let decimals = jobs.map(|(workers, tasks, task_s)| ModelJob { workers, tasks, task_s, ..DECIMALS });
    let ranges = [1, 3].map(|workers| ModelJob { workers, tasks: 6, task_s: 30.0, ..RANGE });
    let scaled = |job: ModelJob<'static>| ModelJob {
        task_s: job.task_s / speedup,
        tick_s: job.task_s / speedup / 20.0,
        sharing_gain: threads / speedup,
        ..job
    };
    decimals.into_iter().chain(ranges).map(scaled).collect()
}

#[test]
fn no_card_delays_a_job_much_and_a_fast_one_shortens_it_on_any_number_of_threads() {
    let mut failures = Vec::new();
    for threads in [2.0, 8.0, 32.0, 128.0] {
        for job in jobs_on(threads) {
            let alone_s = job.run().virtual_s;
            for gain in [0.1, 0.3, 0.5, 0.7, 1.0, 1.5, 3.0, 10.0, 100.0] {
                // Samples that flatter the card may cost as much as they are wrong.
                for (sample_bias, share_max) in [(0.5, 1.2), (1.0, 1.2), (2.0, 2.0)] {
                    let share = ModelJob { gains: &[gain], sample_bias, ..job }.run().virtual_s / alone_s;
                    if share > if gain >= 10.0 { 0.7 } else { share_max } {
                        let ModelJob { workers, tasks, .. } = job;
                        failures.push(format!("{threads} threads, {workers} x {tasks} tasks, gain {gain}, bias {sample_bias}: {share:.2}"));
                    }
                }
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[test]
fn a_slower_card_takes_a_replica_while_the_cores_compute_another() {
    for (workers, gain) in [(2, 0.7), (3, 0.5)] {
        let result = ModelJob { gains: &[gain], workers, ..DECIMALS }.run();
        assert_eq!(result.replicas_in(FIRST), 1, "{result:?}");
        assert!(result.virtual_s < 0.8 * f64::from(workers) * DECIMALS.task_s, "{result:?}");
    }
    assert_eq!(ModelJob { gains: &[0.7], workers: 1, ..DECIMALS }.run().lanes[&0], [CORES]);
}

#[test]
fn a_software_adapter_is_not_measured_for_decimals() {
    let result = ModelJob { gains: &[9.0], is_hardware: false, ..DECIMALS }.run();
    assert_eq!((result.probes, result.replicas_in(FIRST)), (0, 0));
}

#[test]
fn a_card_sums_the_series_of_an_audit_only_if_it_is_long_and_the_card_is_faster() {
    let at = |term_s: f64| {
        move |terms: std::ops::Range<u64>| {
            Some(term_s * f64::from(u32::try_from(terms.end - terms.start).ok()?))
        }
    };
    assert!(is_card_faster(5..1 << 26, true, at(1e-7), at(1e-8)));
    assert!(!is_card_faster(5..1 << 26, true, at(1e-7), at(1e-6)));
    assert!(!is_card_faster(5..1 << 26, true, at(1e-7), |_| None));
    assert!(!is_card_faster(5..1 << 20, true, at(1e-7), |_| panic!("a short series waits for no card")));
    assert!(!is_card_faster(5..1 << 24, false, at(1e-7), |_| panic!("it is too short to open a card")));
    assert!(is_card_faster(5..1 << 26, false, at(1e-7), at(1e-8)));
}

/// One task of 20 seconds, for a card that is ten times as fast as the cores, as the records say.
const RECORDED: ModelJob<'_> =
    ModelJob { gains: &[10.0], recorded_s: Some((20.0, 2.0)), opened_after_s: 0.5, workers: 1, ..DECIMALS };

#[test]
fn a_long_task_with_recorded_rates_begins_on_the_card_without_samples() {
    let result = RECORDED.run();
    assert_eq!((result.first_lane, result.probes, result.preparations), (Some(FIRST), 0, 1));
}

#[test]
fn a_short_task_with_recorded_rates_neither_waits_for_a_card_nor_opens_it() {
    let job = ModelJob { task_s: 0.2, recorded_s: Some((0.2, 0.02)), opened_after_s: 0.0, ..RECORDED };
    let result = job.run();
    assert_eq!((result.first_lane, result.probes, result.preparations), (Some(CORES), 0, 0));
}

#[test]
fn the_cores_begin_if_a_recorded_card_does_not_open() {
    let result = ModelJob { opened_after_s: f64::INFINITY, ..RECORDED }.run();
    assert!(result.virtual_s < 23.5, "{result:?}");
}

#[test]
fn a_slow_card_loses_its_task_whatever_the_records_say() {
    for recorded_s in [(20.0, 2.0), (20.0, 1e-12), (1e6, 2.0), (1e6, 400.0)] {
        let result = ModelJob { gains: &[0.05], recorded_s: Some(recorded_s), ..RECORDED }.run();
        assert!(result.lanes[&0] == [CORES] && result.virtual_s < 26.0, "{recorded_s:?}: {result:?}");
    }
}

#[test]
fn a_fast_card_that_is_recorded_as_slow_gets_another_chance_in_a_long_job_or_after_an_hour() {
    let job = ModelJob { task_s: 5.0, recorded_s: Some((5.0, 500.0)), ..RECORDED };
    assert_eq!(job.run().probes, 0);
    assert_eq!(ModelJob { record_age: Duration::from_hours(1), ..job }.run().lanes[&0], [FIRST]);
    assert_eq!(ModelJob { task_s: 50.0, ..job }.run().lanes[&0], [FIRST]);
}

#[test]
fn cores_that_are_recorded_as_fast_lose_their_task() {
    assert_eq!(ModelJob { recorded_s: Some((1e-9, 2.0)), ..RECORDED }.run().lanes[&0], [FIRST]);
}

#[test]
fn a_closed_card_gets_no_short_task_but_one_that_needs_it() {
    for (need, lane) in [(GpuNeed::Optional, CORES), (GpuNeed::Required, FIRST)] {
        let job = ModelJob { gains: &[10.0], need, ..RANGE };
        let mut board = LaneBoard::new(false, Instant::now());
        board.advance(job.cards(), board.now);
        let earlier = board.enter(ModelJob { need: GpuNeed::Optional, ..job }.request(0, 0));
        board.assign();
        board.advance(job.cards(), board.now + Duration::from_millis(300));
        board.assign();
        let order = board.begin_probe(earlier).expect("the cores are busy");
        board.end_probe(order, Some(0.03));
        board.finish(earlier, CORES);
        board.note_closed(Unit::Gpu(0));
        let number = board.enter(job.request(0, 1));
        board.assign();
        assert_eq!(board.lane(number), Some(lane));
        assert!(board.begin_probe(number).is_none());
    }
}

#[test]
fn only_long_decimals_are_forecast_to_be_long_without_a_record() {
    for (work, steps, is_long) in [
        (CardTaskClass::Decimals, 2e7, true),
        (CardTaskClass::Decimals, 1e5, false),
        (CardTaskClass::Kernel, 1e15, false),
    ] {
        let mut board = LaneBoard::new(false, Instant::now());
        let number = board.enter(LaneRequest { steps, ..ModelJob { work, ..RANGE }.request(0, 0) });
        assert_eq!(board.is_long(number, 16.0), is_long);
    }
}

#[test]
fn samples_of_a_new_formula_do_not_delay_the_task_whose_rates_are_recorded() {
    let mut board = LaneBoard::new(false, Instant::now());
    board.advance(RECORDED.cards(), board.now);
    let recorded = board.enter(RECORDED.request(0, 0));
    board.recall(|(_, lane)| {
        let task_s = if *lane == CORES { 20.0 } else { 2.0 };
        Some(RecordedRate { step_s: task_s / STEPS, age: Duration::ZERO })
    });
    let new = board.enter(LaneRequest { routine: "another formula".into(), ..RECORDED.request(1, 0) });
    board.assign();
    board.advance(RECORDED.cards(), board.now + Duration::from_secs(1));
    board.assign();
    assert!(board.begin_probe(new).is_none());
    let order = board.begin_probe(recorded).expect("the card is of use");
    board.end_preparation(order);
    assert_eq!(board.begin_probe(new).map(|order| order.kind), Some(ProbeKind::SampleCard(Unit::Gpu(0))));
}
