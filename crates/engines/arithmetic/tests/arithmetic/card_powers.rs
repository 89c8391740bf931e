//! Tests batches of long powers on a stand-in for a card: their values, their checks, and what becomes of them if it fails.

use std::{
    ops::Range,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, AtomicU32, AtomicU64, Ordering::Relaxed},
    },
    time::{Duration, Instant},
};

use arithmetic::{
    card::{AddendShape, CardError, CardOperation, CardProgress, CardRoom, CardSpan, LongCard},
    checkpoint::Checkpoints,
    control::{Cancelled, Control},
    modular::{
        Power,
        card::{CardDemand, ChainCard, ChainQueue, DryRun, PowerSource, TaskPowers},
    },
};
use rug::{Integer, integer::Order};

use crate::modular::{InterruptingStore, by_gmp, form, random, with_forms};

/// What goes wrong at the operation with some index.
#[derive(Debug, Clone, Copy)]
enum Mishap {
    FlippedBit,
    Skipped,
    /// All the memory is zeroed, once.
    Zeroed,
    /// Every later result is 0.
    Zeros,
    Lost,
    /// The task is cancelled.
    Cancelled,
}

#[derive(Debug, Default)]
struct CardState {
    mishap: Mutex<Option<(u64, Mishap)>>,
    memory_words_max: Option<u32>,
    /// Without cores, the card is faster than they are.
    has_no_cores: bool,
    operations: AtomicU64,
    /// The most numbers that one product has had.
    batch_max: AtomicU32,
    is_out_of_service: AtomicBool,
    task: Mutex<Control>,
}

/// Computes with rug.
#[derive(Debug, Clone, Default)]
struct StandInCard {
    state: Arc<CardState>,
    memory: Vec<u32>,
}

fn place(span: CardSpan, index: u32) -> Range<usize> {
    let start = (span.address + index * span.stride) as usize;
    start..start + span.words as usize
}

fn shaped(mut number: Integer, shape: AddendShape) -> Integer {
    if let Some(cut) = shape.cut {
        number.keep_bits_mut(cut.try_into().unwrap());
    }
    number <<= i32::try_from(shape.shift).unwrap();
    if shape.is_negated { -number } else { number }
}

impl StandInCard {
    fn failing(at: u64, mishap: Mishap) -> Self {
        let card = Self::default();
        *card.state.mishap.lock().unwrap() = Some((at, mishap));
        card
    }

    fn get(&self, span: CardSpan, index: u32) -> Integer {
        Integer::from_digits(&self.memory[place(span, index)], Order::Lsf).keep_signed_bits(32 * span.words)
    }

    fn fill(&mut self, span: CardSpan, number: impl Fn(&Self, u32) -> Integer) -> Range<usize> {
        for index in 0..span.count {
            let number = number(self, index).keep_bits(32 * span.words);
            number.write_digits(&mut self.memory[place(span, index)], Order::Lsf);
        }
        place(span, 0)
    }

    /// Returns the place of a result.
    fn apply(&mut self, operation: &CardOperation) -> Range<usize> {
        match operation {
            CardOperation::Write { address, words } => {
                let place = *address as usize..*address as usize + words.len();
                self.memory[place.clone()].copy_from_slice(words);
                place
            }
            CardOperation::Products { factors, sums } => {
                self.state.batch_max.fetch_max(sums[0].result.count, Relaxed);
                self.fill(sums[0].result, |card, index| {
                    let product =
                        |[a, b]: &[usize; 2]| card.get(factors[*a], index) * card.get(factors[*b], index);
                    sums[0].pairs.iter().map(product).sum()
                })
            }
            CardOperation::Sums(sums) => sums.iter().fold(0..0, |_, sum| {
                self.fill(sum.result, |card, index| {
                    sum.addends.iter().map(|(span, shape)| shaped(card.get(*span, index), *shape)).sum()
                })
            }),
            other => panic!("no power needs {other:?}"),
        }
    }
}

impl LongCard for StandInCard {
    fn reserve(&mut self, product_words: u64) -> CardRoom {
        let product_words = u32::try_from(product_words).unwrap();
        let memory_words = self.state.memory_words_max.unwrap_or(u32::MAX).min(7 * product_words);
        self.memory = vec![0xa5c3_5a3c; memory_words as usize];
        CardRoom { memory_words, product_words }
    }

    fn run(
        &mut self,
        operations: &[CardOperation],
        reads: &[Range<u32>],
        progress: CardProgress<'_>,
    ) -> Result<Vec<Vec<u32>>, CardError> {
        let mishap = *self.state.mishap.lock().unwrap();
        for operation in operations {
            let index = self.state.operations.fetch_add(1, Relaxed);
            match mishap {
                Some((at, Mishap::Lost)) if index >= at => return Err(CardError::Stopped),
                Some((at, Mishap::Cancelled)) if index == at => self.state.task.lock().unwrap().cancel(),
                Some((at, Mishap::Skipped)) if index == at => {}
                Some((at, Mishap::Zeroed)) if index == at => self.memory.fill(0),
                Some((at, Mishap::Zeros)) if index >= at => self.memory.fill(0),
                Some((at, Mishap::FlippedBit)) if index == at => {
                    let result = self.apply(operation);
                    self.memory[result.start] ^= 1 << (at % 32);
                }
                _ => drop(self.apply(operation)),
            }
        }
        let read = |range: &Range<u32>| self.memory[range.start as usize..range.end as usize].to_vec();
        if progress(1000) { Ok(reads.iter().map(read).collect()) } else { Err(CardError::Stopped) }
    }

    fn reject(&mut self) {
        self.state.is_out_of_service.store(true, Relaxed);
    }
}

impl ChainCard for StandInCard {
    fn open(&self) -> Option<Box<dyn LongCard>> {
        (!self.state.is_out_of_service.load(Relaxed)).then(|| Box::new(self.clone()) as Box<dyn LongCard>)
    }

    fn spawn(&self, serve: Box<dyn FnOnce() + Send>) {
        rayon::ThreadPoolBuilder::new().num_threads(1).build().unwrap().spawn(serve);
    }

    fn cores(&self) -> u32 {
        if self.state.has_no_cores { 0 } else { 64 }
    }
}

/// A task with one power at each position.
#[derive(Debug, Clone)]
struct PowerList {
    powers: Vec<Power>,
    pieces: u32,
}

impl PowerSource for PowerList {
    fn positions(&self) -> u128 {
        self.powers.len() as u128
    }

    fn dry_run(&self, first: u128, run: &DryRun, _task: &Control) -> u128 {
        for power in &self.powers[usize::try_from(first).unwrap()..] {
            drop(power.residues(self.pieces, run.control()));
        }
        self.positions()
    }
}

fn low_control() -> Control {
    let control = Control::default();
    control.lower_thresholds();
    control
}

impl PowerList {
    fn of(moduli: Vec<Integer>, base: impl Fn(u32, &Integer) -> Integer) -> Self {
        let power = |(index, modulus): (u32, Integer)| Power {
            base: base(index, &modulus),
            exponent: random(modulus.significant_bits() - 37 * index % 200, index.into()),
            modulus,
        };
        Self { powers: (0..).zip(moduli).map(power).collect(), pieces: 1 }
    }

    fn attach(&self, queue: &Arc<ChainQueue>, demand: CardDemand, control: &Control) -> Arc<TaskPowers> {
        TaskPowers::attach(Box::new(Arc::clone(queue)), demand, Box::new(self.clone()), control)
    }

    /// Compares every residue with GMP's.
    fn check(&self, control: &Control) -> Result<(), Cancelled> {
        for power in &self.powers {
            let shift = |piece: u32| power.piece_bits(self.pieces) * (self.pieces - piece);
            let cut =
                |piece| by_gmp(&Power { exponent: power.exponent.clone() >> shift(piece), ..power.clone() });
            let expected: Vec<_> = (1..=self.pieces).map(cut).collect();
            assert!(power.residues(self.pieces, control)? == expected, "modulo {:x}", power.modulus);
        }
        Ok(())
    }

    fn check_on(&self, card: &StandInCard) -> Control {
        let control = low_control();
        self.attach(&ChainQueue::new(Box::new(card.clone())), CardDemand::Forced, &control);
        self.check(&control).unwrap();
        control
    }
}

fn general_moduli(bits: u32, count: u32) -> Vec<Integer> {
    (0..count).map(|index| random(bits + 5 * index, 7 + u64::from(index)) | 1_u32).collect()
}

/// Returns the first base from `start` on that is coprime to `modulus`.
fn coprime_from(mut start: Integer, modulus: &Integer) -> Integer {
    while Integer::from(start.gcd_ref(modulus)) != 1 {
        start += 1;
    }
    start
}

fn short_base(index: u32, modulus: &Integer) -> Integer {
    coprime_from((3 + index).into(), modulus)
}

#[test]
fn every_reduction_gives_the_powers_of_gmp_for_bases_of_every_length() {
    let mersennes = [1201, 1213, 1279].map(|shift| form(1, shift, -1)).to_vec();
    let far_apart = vec![form(3, 1030, 1), form(3, 2000, 1)];
    let ones =
        vec![form(1, 1056, -1) - (Integer::from(1) << 500), form(1, 1055, 1) + (Integer::from(1) << 500)];
    let singles = [-1, 1].map(|addend| vec![form(1, 1120, addend)]);
    for moduli in
        [general_moduli(1100, 4), with_forms(1100), mersennes, far_apart, ones].into_iter().chain(singles)
    {
        for base_bits in [2, 4, 9, 21, 63, 64, 1000] {
            let base = |index: u32, modulus: &Integer| coprime_from(random(base_bits, index.into()), modulus);
            let control = PowerList::of(moduli.clone(), base).check_on(&StandInCard::default());
            assert_eq!(control.failed_checks(), 0, "bases of {base_bits} bits");
            assert!(control.card_share_permille() > Some(800), "bases of {base_bits} bits");
        }
    }
}

#[test]
fn a_card_gives_the_residues_of_a_witness() {
    for pieces in [2, 5, 13] {
        let list = PowerList { pieces, ..PowerList::of(general_moduli(1100, 5), short_base) };
        let control = list.check_on(&StandInCard::default());
        assert!(control.failed_checks() == 0 && control.card_work() > 0, "{pieces} pieces");
    }
}

#[test]
fn the_cores_keep_the_powers_that_a_card_cannot_compute_or_check() {
    let even = random(1100, 1) << 1;
    let power_of_three = Integer::from(Integer::u_pow_u(3, 700));
    let card = StandInCard::default();
    let control = PowerList::of(vec![even, power_of_three], |_, _| 3.into()).check_on(&card);
    assert_eq!((card.state.operations.load(Relaxed), control.card_work()), (0, 0));
}

#[test]
fn the_powers_of_several_tasks_share_a_batch_as_far_as_the_memory_allows() {
    for (memory_words_max, batch) in [(None, 6), (Some(10_000), 4), (Some(1_000), 0)] {
        let card = StandInCard {
            state: Arc::new(CardState { memory_words_max, ..CardState::default() }),
            memory: vec![],
        };
        let queue = ChainQueue::new(Box::new(card.clone()));
        let lists = [1100, 1150, 1200]
            .map(|bits| (PowerList::of(general_moduli(bits, 2), short_base), low_control()));
        let gathering = queue.gather();
        for (list, control) in &lists {
            list.attach(&queue, CardDemand::Forced, control).foresee(control);
        }
        drop(gathering);
        for (list, control) in &lists {
            list.check(control).unwrap();
        }
        assert_eq!(card.state.batch_max.load(Relaxed), batch);
    }
}

#[test]
fn an_error_at_any_kind_of_operation_is_mended_on_the_card() {
    for moduli in [general_moduli(600, 2), vec![form(3, 600, 1), form(5, 610, -1)]] {
        let list = PowerList::of(moduli, short_base);
        let sound = StandInCard::default();
        list.check_on(&sound);
        let operations = sound.state.operations.load(Relaxed);
        for mishap in [Mishap::FlippedBit, Mishap::Skipped, Mishap::Zeroed] {
            let mut caught = 0;
            for at in (0..12).chain((12..operations).step_by(211)).chain(operations - 8..operations) {
                let card = StandInCard::failing(at, mishap);
                let control = list.check_on(&card);
                assert!(control.card_work() > control.host_work(), "{mishap:?} at {at}");
                assert!(!card.state.is_out_of_service.load(Relaxed), "{mishap:?} at {at}");
                caught += control.failed_checks().min(1);
            }
            assert!(caught > 15, "{mishap:?} was caught {caught} times");
        }
    }
}

#[test]
fn the_cores_go_on_where_a_lost_or_broken_card_has_stopped() {
    let list = PowerList::of(general_moduli(1100, 3), short_base);
    for (at, has_kept_work) in [(0, false), (3000, true)] {
        for (mishap, is_rejected) in [(Mishap::Lost, false), (Mishap::Zeros, true)] {
            let card = StandInCard::failing(at, mishap);
            let control = list.check_on(&card);
            assert_eq!(control.card_work() > 0, has_kept_work, "{mishap:?} at {at}");
            assert_eq!(card.state.is_out_of_service.load(Relaxed), is_rejected, "{mishap:?} at {at}");
        }
    }
}

#[test]
fn a_cancelled_chain_resumes_from_its_checkpoint() {
    let list = PowerList { pieces: 3, ..PowerList::of(vec![form(1, 2203, -1)], short_base) };
    let store = Arc::new(InterruptingStore::default());
    let run = |card: &StandInCard| {
        let control = low_control();
        control.set_checkpoints(Checkpoints::new(Arc::<InterruptingStore>::clone(&store), Duration::ZERO));
        *card.state.task.lock().unwrap() = control.clone();
        list.attach(&ChainQueue::new(Box::new(card.clone())), CardDemand::Forced, &control);
        list.check(&control)
    };
    let whole = StandInCard::default();
    list.check_on(&whole);
    let operations = whole.state.operations.load(Relaxed);
    assert_eq!(run(&StandInCard::failing(operations * 3 / 4, Mishap::Cancelled)), Err(Cancelled));
    let second = StandInCard::default();
    assert_eq!(run(&second), Ok(()));
    assert!((1..operations / 2).contains(&second.state.operations.load(Relaxed)));
}

#[test]
fn a_card_that_was_never_timed_gets_no_short_batch_unless_it_is_forced() {
    let list = PowerList::of(general_moduli(1100, 3), short_base);
    let control = low_control();
    list.attach(&ChainQueue::new(Box::new(StandInCard::default())), CardDemand::IfFaster, &control);
    list.check(&control).unwrap();
    assert!(control.card_work() == 0 && control.host_work() > 0);
}

#[test]
fn a_long_batch_waits_until_the_card_is_timed_and_then_runs_where_it_ends_sooner() {
    let list = PowerList::of(general_moduli(1100, 3), short_base);
    let faster = StandInCard {
        state: Arc::new(CardState { has_no_cores: true, ..CardState::default() }),
        memory: vec![],
    };
    let control = low_control();
    list.attach(&ChainQueue::new(Box::new(faster)), CardDemand::IfFaster, &control);
    list.check(&control).unwrap();
    assert!(control.card_work() > 0 && control.host_work() == 0);

    // The stand-in takes many times as long as one core for these powers, which take each core minutes.
    let mut list = PowerList::of(general_moduli(1100, 8), short_base);
    for power in &mut list.powers {
        power.exponent <<= 1 << 26;
    }
    let slower = StandInCard::default();
    let control = low_control();
    let powers = list.attach(&ChainQueue::new(Box::new(slower.clone())), CardDemand::IfFaster, &control);
    powers.foresee(&control);
    let deadline = Instant::now() + Duration::from_mins(2);
    while powers.is_pending(&control) {
        assert!(Instant::now() < deadline, "the batch has not come back to its task");
        assert!(slower.state.operations.load(Relaxed) < 100_000, "the card has got the batch");
        std::thread::sleep(Duration::from_millis(10));
    }
    assert!(slower.state.operations.load(Relaxed) > 0, "the card was not timed");
}
