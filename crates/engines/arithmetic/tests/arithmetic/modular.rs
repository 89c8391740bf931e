//! Tests powers and Lucas sequences modulo long numbers: their values, their checks and their checkpoints.

use std::{
    collections::BTreeMap,
    io::{self, Write},
    sync::{Arc, Mutex},
    time::Duration,
};

use arithmetic::{
    checkpoint::{CheckpointEvent, CheckpointStorage, Checkpoints},
    control::{Cancelled, Control, FaultDrill, Site},
    modular::{Form, Power, lucas_term, squaring_meets},
    product::sample,
};
use rug::{Integer, integer::Order};

/// Returns a number of exactly `bits` bits.
pub(crate) fn random(bits: u32, seed: u64) -> Integer {
    let number = Integer::from_digits(&sample(bits.div_ceil(64) as usize, seed << 32), Order::Lsf);
    number.keep_bits(bits) | (Integer::from(1) << (bits - 1))
}

pub(crate) fn form(multiplier: u64, shift: u32, addend: i64) -> Integer {
    (Integer::from(multiplier) << shift) + addend
}

/// Returns numbers of about `bits` bits that have a form. The last two are divisors.
pub(crate) fn with_forms(bits: u32) -> Vec<Integer> {
    let even = bits.next_multiple_of(2);
    vec![
        form(1, bits, -1),
        form(1, bits, 1),
        form(3, bits, 1),
        form(22_971, bits, -1),
        form(1, bits, -129_437),
        form(u64::MAX, bits, i64::MAX),
        form(1, even + 1, 1) / 3,
        form(5, even, 1) / 3,
    ]
}

/// Returns numbers of about `bits` bits that have none. Some have regular digits.
fn without_forms(bits: u32) -> Vec<Integer> {
    vec![
        random(bits, 1) | 1_u32,
        random(bits, 2) << 70,
        Integer::from(1) << bits,
        form(1, bits, 1) - (Integer::from(1) << (bits / 2)),
        Integer::from(Integer::u_pow_u(10, bits * 3 / 10)) + 7,
    ]
}

pub(crate) fn by_gmp(power: &Power) -> Integer {
    power.base.clone().pow_mod(&power.exponent, &power.modulus).unwrap()
}

fn plain_lucas_term(trace: u32, index: &Integer, modulus: &Integer) -> Integer {
    let mut terms = [Integer::from(2), Integer::from(trace)];
    for bit in (0..index.significant_bits()).rev().map(|bit| usize::from(index.get_bit(bit))) {
        terms[1 - bit] = (Integer::from(&terms[0] * &terms[1]) - trace).modulo(modulus);
        terms[bit] = (terms[bit].clone().square() - 2_u32).modulo(modulus);
    }
    terms[0].clone()
}

/// Returns a power for each kind of reduction.
fn sample_powers() -> [Power; 2] {
    [form(3, 2_000, 1), random(26_000, 3) | 1_u32].map(|modulus| Power {
        base: Integer::from(65_537),
        exponent: random(150, 4),
        modulus,
    })
}

#[test]
fn a_form_is_found_from_the_bits_alone() {
    for number in with_forms(1_000) {
        let Form { multiplier, shift, addend } = Form::of(&number).unwrap();
        assert!(((multiplier << shift) + addend).is_divisible(&number));
    }
    assert!(without_forms(1_000).iter().all(|number| Form::of(number).is_none()));
}

#[test]
fn powers_are_those_of_gmp() {
    let control = Control::default();
    for (bits, exponent_bits) in [(1_100, 1_100), (6_400, 90), (10_000, 70), (27_000, 40)] {
        for modulus in with_forms(bits).into_iter().chain(without_forms(bits)) {
            let near_top = Integer::from(&modulus - 1);
            for base in [0.into(), 1.into(), 2.into(), 65_535.into(), random(bits - 30, 5), near_top] {
                let power = Power { base, exponent: random(exponent_bits, 6), modulus: modulus.clone() };
                assert!(power.value(&control).unwrap() == by_gmp(&power), "{bits} bits");
            }
        }
    }
    assert_eq!(control.failed_checks(), 0);
}

#[test]
fn every_length_of_transform_reduces_rightly() {
    let control = Control::default();
    let mut bits = 4_000;
    while bits < 300_000 {
        let near_word = bits / 64 * 64;
        for modulus in [random(near_word, 7), random(near_word + 1, 8), form(3, bits, -1)] {
            let power = Power { base: Integer::from(&modulus - 5), exponent: 0xbf_ffff.into(), modulus };
            assert!(power.value(&control).unwrap() == by_gmp(&power), "{bits} bits");
        }
        bits += bits / 7;
    }
    assert_eq!(control.failed_checks(), 0);
}

#[test]
fn residues_are_the_powers_to_the_first_pieces() {
    for exponent in [Integer::new(), 1.into(), 6.into(), random(100, 9), random(1_001, 9)] {
        for pieces in [1, 2, 7, 64] {
            let power = Power { base: 3.into(), exponent: exponent.clone(), modulus: form(5, 1_000, -3) };
            let expected = (0..pieces).rev().map(|later| {
                by_gmp(&Power {
                    exponent: exponent.clone() >> (later * power.piece_bits(pieces)),
                    ..power.clone()
                })
            });
            assert!(power.residues(pieces, &Control::default()).unwrap().into_iter().eq(expected));
        }
    }
}

#[test]
fn lucas_terms_are_those_of_the_plain_ladder() {
    let control = Control::default();
    for bits in [1_100, 26_000] {
        for modulus in with_forms(bits).into_iter().chain(without_forms(bits)) {
            for index in [Integer::new(), 1.into(), 2.into(), random(30, 10) << 20] {
                let term = lucas_term(&5.into(), &index, &modulus, &control).unwrap();
                assert!(term == plain_lucas_term(5, &index, &modulus), "{bits} bits");
            }
        }
    }
    assert_eq!(control.failed_checks(), 0);
}

#[test]
fn squaring_meets_only_its_first_terms() {
    let mersenne = form(1, 1_279, -1);
    let meets = |count| squaring_meets(&4.into(), 2, &0.into(), count, &mersenne, &Control::default());
    assert_eq!([1_277, 1_278].map(meets), [Ok(false), Ok(true)]);
}

type Computation = Box<dyn Fn(&Control) -> Result<Vec<Integer>, Cancelled>>;

/// Returns computations with the site of their checks.
fn computations() -> Vec<(Site, Computation)> {
    let mut all: Vec<(Site, Computation)> = Vec::new();
    for power in sample_powers() {
        let Power { exponent, modulus, .. } = power.clone();
        let shares_factor = Power { modulus: modulus.clone() * &power.base, ..power.clone() };
        all.push((Site::ModularPower, Box::new(move |control| power.residues(3, control))));
        all.push((Site::Arithmetic, Box::new(move |control| shares_factor.residues(2, control))));
        let lucas = move |control: &Control| Ok(vec![lucas_term(&5.into(), &exponent, &modulus, control)?]);
        all.push((Site::Arithmetic, Box::new(lucas)));
    }
    all
}

#[test]
fn a_flipped_bit_is_mended_and_a_second_one_is_a_fault() {
    for (site, compute) in computations() {
        let expected = compute(&Control::default()).unwrap();
        let first = FaultDrill { site, result_index: 0, bit: 777, repeats: false, checks_enabled: true };
        let counting = Control::with_drill(FaultDrill { result_index: u64::MAX, ..first });
        compute(&counting).unwrap();
        let results = counting.drilled_results();
        for result_index in [0, 1, results / 2, results - 1] {
            let control = Control::with_drill(FaultDrill { result_index, ..first });
            assert!(compute(&control).unwrap() == expected);
            assert_eq!((control.failed_checks(), control.fault()), (1, None));
        }
        let middle = FaultDrill { result_index: results / 2, ..first };
        let unchecked = Control::with_drill(FaultDrill { checks_enabled: false, ..middle });
        assert!(compute(&unchecked).unwrap() != expected, "the drill changes the result");
        let repeating = Control::with_drill(FaultDrill { repeats: true, ..middle });
        assert_eq!(compute(&repeating), Err(Cancelled));
        assert_eq!(repeating.fault().map(|fault| fault.site), Some(site));
    }
}

/// Zeros satisfy the equation of the check.
#[test]
fn a_residue_that_becomes_zero_is_mended() {
    // Every power of 2 modulo a Mersenne number has one bit. Here that is the lowest, which the drill flips.
    let power = Power { base: 2.into(), exponent: Integer::from(1_279) << 200, modulus: form(1, 1_279, -1) };
    let drill = FaultDrill {
        site: Site::ModularPower,
        result_index: 5,
        bit: 0,
        repeats: false,
        checks_enabled: true,
    };
    let unchecked = Control::with_drill(FaultDrill { checks_enabled: false, ..drill });
    assert_eq!(power.value(&unchecked), Ok(0.into()));
    assert_eq!(power.value(&Control::with_drill(drill)), Ok(1.into()));
}

/// Cancels its computation at the sixth checkpoint.
#[derive(Debug, Default)]
pub(crate) struct InterruptingStore {
    entries: Mutex<BTreeMap<String, Vec<u8>>>,
    control: Control,
    events: Mutex<Vec<&'static str>>,
}

impl InterruptingStore {
    fn count(&self, event: &str) -> usize {
        self.events.lock().unwrap().iter().filter(|other| **other == event).count()
    }
}

impl CheckpointStorage for InterruptingStore {
    fn names(&self) -> Vec<String> {
        self.entries.lock().unwrap().keys().cloned().collect()
    }

    fn read(&self, name: &str, bytes_max: u64) -> io::Result<Vec<u8>> {
        let bytes = self.entries.lock().unwrap()[name].clone();
        assert!(bytes.len() as u64 <= bytes_max);
        Ok(bytes)
    }

    fn write(
        &self,
        name: &str,
        _: u64,
        fill: &mut dyn FnMut(&mut dyn Write) -> io::Result<()>,
    ) -> io::Result<()> {
        fill(self.entries.lock().unwrap().entry(name.to_owned()).or_default())
    }

    fn remove(&self, name: &str) {
        self.entries.lock().unwrap().remove(name);
    }

    fn notify(&self, event: &CheckpointEvent<'_>) {
        self.events.lock().unwrap().push(match event {
            CheckpointEvent::Resumed { .. } => "resumed",
            CheckpointEvent::Saved { .. } => "saved",
            CheckpointEvent::Rejected { .. } | CheckpointEvent::WriteFailed { .. } => "failed",
        });
        if self.count("saved") == 6 {
            self.control.cancel();
        }
    }
}

#[test]
fn a_cancelled_computation_resumes_unless_its_checkpoint_is_damaged() {
    for (_, compute) in computations() {
        let expected = compute(&Control::default()).unwrap();
        for is_damaged in [false, true] {
            let store = Arc::new(InterruptingStore::default());
            store.control.set_checkpoints(Checkpoints::new(store.clone(), Duration::ZERO));
            store.control.expect_steps(1);
            assert_eq!(compute(&store.control), Err(Cancelled));
            assert!((400..700).contains(&store.control.permille()), "{}", store.control.permille());
            for bytes in store.entries.lock().unwrap().values_mut() {
                bytes[200] ^= u8::from(is_damaged);
            }
            let control = Control::default();
            control.set_checkpoints(Checkpoints::new(store.clone(), Duration::MAX));
            assert!(compute(&control).unwrap() == expected);
            assert_eq!(
                [store.count("resumed"), store.count("failed")],
                [!is_damaged, is_damaged].map(usize::from)
            );
        }
    }
}
