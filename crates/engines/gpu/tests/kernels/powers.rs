//! Compares batches of long powers on every adapter with GMP, and searches for long primes with the CPU.

use std::sync::Arc;

use arithmetic::{
    card::LongCard,
    control::Control,
    modular::{
        Power,
        card::{CardDemand, ChainCard, ChainQueue, DryRun, PowerSource, TaskPowers},
    },
    product::sample,
};
use compute::engine::{has_long_powers, power_source, run_on_cpu, run_on_cpu_with_witness};
use gpu::GpuEngine;
use job::{outcome::Outcome, task::Task};
use rug::{Integer, integer::Order};
use wire::formula::Formula;

use crate::{
    adapters::{engines, long_card, open_engines},
    random_statements::whole_task,
};

#[derive(Debug)]
struct EngineCard(Arc<GpuEngine>);

impl ChainCard for EngineCard {
    fn open(&self) -> Option<Box<dyn LongCard>> {
        self.0.in_service().then(|| long_card(&self.0, u64::MAX))
    }

    fn spawn(&self, serve: Box<dyn FnOnce() + Send>) {
        std::thread::spawn(serve);
    }

    fn cores(&self) -> u32 {
        1
    }
}

#[derive(Debug)]
struct PowerList(Vec<Power>);

impl PowerSource for PowerList {
    fn positions(&self) -> u128 {
        1
    }

    fn dry_run(&self, _first: u128, run: &DryRun, _task: &Control) -> u128 {
        for power in &self.0 {
            drop(power.value(run.control()));
        }
        1
    }
}

fn on_card(engine: &Arc<GpuEngine>, source: Box<dyn PowerSource>) -> Control {
    let control = Control::default();
    control.lower_thresholds();
    let queue = ChainQueue::new(Box::new(EngineCard(Arc::clone(engine))));
    TaskPowers::attach(Box::new(queue), CardDemand::Forced, source, &control).foresee(&control);
    control
}

fn random(bits: u32, seed: u64) -> Integer {
    Integer::from_digits(&sample(bits.div_ceil(64) as usize, seed << 32), Order::Lsf).keep_bits(bits) | 1_u32
}

fn form(multiplier: u32, shift: u32, addend: i32) -> Integer {
    (Integer::from(multiplier) << shift) + addend
}

#[test]
fn powers_are_those_of_gmp_with_short_products_and_with_one_and_two_passes() {
    for (engine, bits) in engines().iter().cycle().zip([1100, 1500, 20_000, 70_000]) {
        let general = vec![random(bits, 1), random(bits + 70, 2)];
        let forms = vec![form(3, bits, 1), form(1, bits + 41, -1), form(22_971, bits + 9, -129_437)];
        let batches =
            [(general, 5), (forms, 50), (vec![form(1, bits, -1)], 900), (vec![form(1, bits, 1)], 20)];
        for (moduli, base_bits) in batches {
            let power = |(index, modulus): (u32, Integer)| {
                let mut bases = (0..).map(|seed| random(base_bits, seed) + 2_u32);
                let base = bases.find(|base| base.clone().gcd(&modulus) == 1).expect("a unit");
                Power { base, exponent: random(70 + 20 * index, 3), modulus }
            };
            let powers: Vec<Power> = (0..).zip(moduli).map(power).collect();
            let control = on_card(engine, Box::new(PowerList(powers.clone())));
            for power in powers {
                let found = power.value(&control).expect("nobody cancels");
                assert!(Ok(found) == power.base.pow_mod(&power.exponent, &power.modulus), "{bits} bits");
            }
            assert!(
                control.card_work() > 0 && control.failed_checks() == 0,
                "{bits} bits, bases of {base_bits}"
            );
        }
    }
}

/// Returns the control of the card's computation, and the hits.
fn search(engine: &Arc<GpuEngine>, statement: &str) -> (Control, Vec<i128>) {
    let task = Arc::new(Task::Scan(whole_task(statement)));
    let control = on_card(engine, power_source(Arc::clone(&task), false));
    assert!(has_long_powers(&task, &control), "{statement}");
    let outcome = run_on_cpu(&task, Formula::Direct, &control).expect("an outcome");
    assert_eq!(
        outcome,
        run_on_cpu(&task, Formula::Direct, &Control::default()).expect("an outcome"),
        "{statement}"
    );
    let Outcome::Scan(blocks) = outcome else { panic!("{statement} is no scan") };
    (control, blocks.0.iter().flat_map(|block| &block.listed).map(|point| point[0]).collect())
}

#[test]
fn searches_find_their_known_primes_on_a_card() {
    let searches: [(&str, &[i128]); 3] = [
        ("find p in 515..=610 if is_prime(p): powmod(3, 2^p - 2, 2^p - 1) == 1", &[521, 607]),
        ("find n in 515..=600: is_prime(3*2^n + 1)", &[534]),
        ("find b in 260..=290: is_prime(b^64 + 1)", &[274]),
    ];
    for (engine, (statement, primes)) in engines().iter().cycle().zip(searches) {
        let (control, hits) = search(engine, statement);
        assert_eq!((&hits[..], control.failed_checks()), (primes, 0), "{statement}");
        assert!(control.card_share_permille() > Some(500), "{statement}");
    }
}

#[test]
fn a_card_that_flips_bits_or_is_lost_costs_no_prime() {
    // Only one candidate survives trial division. With two, the drill would flip a bit between their numbers.
    const STATEMENT: &str = "find n in 534..=535: is_prime(3*2^n + 1)";
    let Some(flipping) = open_engines().pop() else { return };
    let flipping = Arc::new(flipping.with_bit_flip());
    let (control, hits) = search(&flipping, STATEMENT);
    assert_eq!(hits, [534]);
    assert!(control.failed_checks() > 0 && !flipping.in_service());

    let lost = Arc::new(open_engines().remove(0));
    lost.destroy();
    let (control, hits) = search(&lost, STATEMENT);
    assert!(hits == [534] && control.card_work() == 0);
}

#[test]
fn a_card_gives_a_prover_the_witness_of_the_cpu() {
    let Some(engine) = engines().first() else { return };
    let task = Arc::new(Task::Scan(whole_task("find n in 2195..=2214: is_prime(3*2^n + 1)")));
    let prove = |control: &Control| {
        let (outcome, witness) =
            run_on_cpu_with_witness(&task, Formula::Direct, control).expect("an outcome");
        (outcome, witness.expect("a witness").to_bytes())
    };
    let control = on_card(engine, power_source(Arc::clone(&task), true));
    let on_cpu = prove(&Control::default());
    assert!(on_cpu.1.len() > 1000, "the witness has no chain");
    assert!(prove(&control) == on_cpu);
    assert!(control.card_share_permille() > Some(800));
}
