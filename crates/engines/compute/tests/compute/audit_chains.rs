//! Tests the audit of "composite": an honest witness saves the auditor the chains, and no forged one hides a prime.

use std::{
    fmt,
    sync::{Arc, Mutex},
    time::Duration,
};

use arithmetic::{
    control::{Cancelled, Control},
    modular::{Power, PowerEngine, TestOracle},
};
use compute::{
    audit::{AuditFault, AuditFinding, ChainWitness, Strength, audit, witness_bytes_max},
    engine::{run_on_cpu, run_on_cpu_with_witness},
};
use evaluator::{
    answer::{AnswerRules, answer},
    scan::scan_block_exactly,
};
use job::{
    answers::Version,
    expressions::{Batch, ScanTask, ScannedBlocks},
    outcome::Outcome,
    task::{AuditMethod, Task},
};
use rug::{Integer, ops::Pow as _};
use wire::formula::Formula;

use crate::{fixtures::checkpoints::InMemoryCheckpoints, random_statements::whole_task};

const PROVEN: AuditFinding = AuditFinding::Passed { strength: Strength::ErrorBelow { log2: -36 } };
/// It has one hit, at 2208, and more points than a sampling audit computes whole.
const SEARCH: &str = "find n in 2100..=2400: is_prime(3*2^n + 1)";
const PIECES: u32 = 12;

fn scan(text: &str) -> Task {
    ScanTask { hits: 20, ..whole_task(text) }.into()
}

fn lines(texts: &[&str]) -> Task {
    let expressions = texts.iter().copied().collect();
    Batch { agree_digits: 20, expressions, answers: Version::NEWEST, work: 1, known: Vec::new() }.into()
}

fn proth(shift: u32) -> Integer {
    (Integer::from(3) << shift) + 1_u32
}

/// An outcome with its witness.
#[derive(Debug, Clone)]
struct Evidence {
    outcome: Outcome,
    witness: Vec<u8>,
}

fn honest_with(task: &Task, control: &Control) -> Evidence {
    let (outcome, witness) = run_on_cpu_with_witness(task, Formula::Direct, control).unwrap();
    Evidence { outcome, witness: witness.expect("the task has long tests").to_bytes() }
}

fn honest(task: &Task) -> Evidence {
    honest_with(task, &Control::default())
}

/// Notes the modulus of each long power that a task computes.
#[derive(Debug, Default)]
struct PowerLog(Mutex<Vec<Integer>>);

impl PowerEngine for PowerLog {
    fn residues(&self, power: &Power, pieces: u32, control: &Control) -> Result<Vec<Integer>, Cancelled> {
        self.0.lock().unwrap().push(power.modulus.clone());
        power.residues_on_cpu(pieces, control)
    }
}

/// Returns the finding, and the different numbers modulo which the auditor has computed a whole power.
fn logged_audit(task: &Task, evidence: &Evidence, seed: u8) -> (AuditFinding, Vec<Integer>) {
    let control = Control::default();
    let log = Arc::new(PowerLog::default());
    control.set_power_engine(log.clone());
    let outcome = evidence.outcome.to_bytes();
    let finding =
        audit(task, Formula::Direct, &outcome, Some(&evidence.witness), &[seed; 32], &control).unwrap();
    let mut moduli = log.0.lock().unwrap().clone();
    moduli.sort();
    moduli.dedup();
    (finding, moduli)
}

fn audited(task: &Task, evidence: &Evidence, seed: u8) -> AuditFinding {
    logged_audit(task, evidence, seed).0
}

fn fault(task: &Task, evidence: &Evidence, seed: u8) -> AuditFault {
    match audited(task, evidence, seed) {
        AuditFinding::Failed(fault) => fault,
        passed @ AuditFinding::Passed { .. } => panic!("with the seed {seed}: {passed:?}"),
    }
}

type Forgery = Box<dyn Fn(&Power, &mut Vec<Integer>) + Send + Sync>;

/// Calls every number composite. It keeps the true residues of a composite, and forges the residues of a prime.
struct Liar {
    forgery: Forgery,
    witness: Mutex<ChainWitness>,
}

impl fmt::Debug for Liar {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("Liar")
    }
}

impl TestOracle for Liar {
    fn is_minus_one(&self, power: &Power, control: &Control) -> Result<bool, Cancelled> {
        let mut residues = power.residues(PIECES, control)?;
        if residues.last().unwrap().clone() + 1_u32 == power.modulus {
            (self.forgery)(power, &mut residues);
        }
        if !residues.is_empty() {
            self.witness.lock().unwrap().insert(power, residues);
        }
        Ok(false)
    }
}

/// Computes a task without the reference evaluator, which would contradict a liar.
fn without_reference(task: &Task, control: &Control) -> Outcome {
    match task {
        Task::Expressions(batch) => {
            let rules = AnswerRules::newest(batch.agree_digits);
            Outcome::Answers(
                batch.expressions.iter().map(|text| answer(text, rules, control).unwrap()).collect(),
            )
        }
        Task::Scan(scan) => {
            let blocks =
                scan.blocks().map(|positions| scan_block_exactly(scan, positions, 0, control).unwrap());
            Outcome::Scan(ScannedBlocks(blocks.collect()))
        }
        other => panic!("{other:?} has no expressions"),
    }
}

fn lie(task: &Task, forgery: impl Fn(&Power, &mut Vec<Integer>) + Send + Sync + 'static) -> Evidence {
    let liar = Arc::new(Liar { forgery: Box::new(forgery), witness: Mutex::default() });
    let control = Control::default();
    control.set_test_oracle(liar.clone());
    let outcome = without_reference(task, &control);
    let witness = liar.witness.lock().unwrap().clone().encode().to_bytes();
    Evidence { outcome, witness }
}

fn power_mod(base: &Integer, exponent: &Integer, modulus: &Integer) -> Integer {
    base.pow_mod_ref(exponent, modulus).unwrap().into()
}

/// Returns a number of exactly this order modulo a prime.
fn root_of_unity(prime: &Integer, order: u32) -> Integer {
    let (cofactor, remainder) = Integer::from(prime - 1_u32).div_rem(order.into());
    assert_eq!(remainder, 0);
    let is_primitive = |root: &Integer| {
        let mut proper_divisors = (1..order).filter(|divisor| order.is_multiple_of(*divisor));
        proper_divisors.all(|divisor| power_mod(root, &divisor.into(), prime) != 1)
    };
    (2..1000).map(|base: u32| power_mod(&base.into(), &cofactor, prime)).find(is_primitive).unwrap()
}

/// Multiplies residue `index` by `error`, and computes the later ones from it. Only one equation is then false.
fn plant(power: &Power, residues: &mut [Integer], index: usize, mut error: Integer) {
    let squarings = Integer::from(2).pow(power.piece_bits(PIECES));
    for residue in &mut residues[index..] {
        *residue = residue.clone() * &error % &power.modulus;
        error = power_mod(&error, &squarings, &power.modulus);
    }
}

#[test]
fn with_an_honest_witness_the_auditor_computes_only_the_hits() {
    for task in [
        scan(SEARCH),
        scan("count(n in 2190..=2230: is_prime(3*2^n + 1) and is_prime(3*2^n + 1))"),
        scan("for n in 2100..=2400: not is_prime(3*2^n + 1)"),
        lines(&["is_prime(3*2^2208 + 1)", "1 + 1", "is_prime((2^1279 - 1) * (2^2203 - 1))"]),
    ] {
        let evidence = honest(&task);
        assert_eq!(task.audits(), AuditMethod::Chains);
        assert_eq!(evidence.outcome, run_on_cpu(&task, Formula::Direct, &Control::default()).unwrap());
        assert_eq!(logged_audit(&task, &evidence, 1), (PROVEN, vec![proth(2208)]));
    }
}

#[test]
fn numbers_of_every_form_have_witnesses() {
    for text in [
        "find k in 8..=80: is_prime(10^700 + k)",
        "find n in 2300..=2340: is_prime(1234567*2^n - 1)",
        "find p in 2300..=2400: is_prime(p) and is_prime(2^p - 1)",
        "find p in 2300..=2400: is_prime(p) and is_prime((2^p + 1) / 3)",
        "find n in 330..=339: is_prime(n! - 1)",
    ] {
        let task = scan(text);
        let evidence = honest(&task);
        assert!(!evidence.witness.is_empty(), "{text}");
        let (finding, computed) = logged_audit(&task, &evidence, 1);
        assert_eq!((finding, computed.len()), (PROVEN, 0), "{text}");
    }
}

#[test]
fn a_chain_that_the_witness_lacks_is_computed() {
    let task = scan(SEARCH);
    let whole = honest(&task);
    let (finding, all) = logged_audit(&task, &Evidence { witness: Vec::new(), ..whole.clone() }, 1);
    assert_eq!(finding, PROVEN);
    let outcome = whole.outcome.to_bytes();
    assert_eq!(audit(&task, Formula::Direct, &outcome, None, &[1; 32], &Control::default()), Ok(PROVEN));

    // A prover that resumes from a checkpoint has lost the earlier chains.
    let heavy = Task::from(ScanTask { hits: 20, work: 2, ..whole_task(SEARCH) });
    let store = InMemoryCheckpoints::with(std::collections::BTreeMap::new(), 500);
    assert!(run_on_cpu_with_witness(&heavy, Formula::Direct, &store.control(Duration::ZERO)).is_err());
    let store = InMemoryCheckpoints::with(store.entries(), u64::MAX);
    let resumed = honest_with(&heavy, &store.control(Duration::MAX));
    let (finding, some) = logged_audit(&heavy, &resumed, 1);
    assert_eq!(finding, PROVEN);
    assert!(1 < some.len() && some.len() < all.len(), "{} of {}", some.len(), all.len());
}

#[test]
fn a_liar_who_finds_no_prime_to_hide_passes() {
    for task in [
        scan("find n in 2100..=2200: is_prime(3*2^n + 1)"),
        lines(&["is_prime((2^1279 - 1) * (2^2203 - 1))"]),
    ] {
        assert_eq!(logged_audit(&task, &lie(&task, |_, _| panic!("no prime")), 1), (PROVEN, Vec::new()));
    }
}

#[test]
fn a_liar_gains_nothing_by_withholding_residues() {
    let task = scan(SEARCH);
    let without_prime = lie(&task, |_, residues| residues.clear());
    let without_any = Evidence { witness: Vec::new(), ..without_prime.clone() };
    for (evidence, seed) in [(&without_prime, 1), (&without_prime, 2), (&without_any, 3)] {
        let fault = fault(&task, evidence, seed).to_string();
        assert!(fault.ends_with("claims no further hit, but has a hit at n = 2208"), "{fault}");
    }
}

#[test]
fn residues_out_of_range_and_those_of_another_number_are_forged() {
    let forgeries: [fn(&Power, &mut Vec<Integer>); 6] = [
        |_, residues| residues.fill(Integer::new()),
        |_, residues| residues[5..].fill(Integer::new()),
        |power, residues| residues.fill(power.modulus.clone()),
        |power, residues| *residues.last_mut().unwrap() += &power.modulus,
        |_, residues| *residues.last_mut().unwrap() = 2.into(),
        |power, residues| {
            let other = Power { modulus: power.modulus.clone() - 2_u32, ..power.clone() };
            *residues = other.residues(PIECES, &Control::default()).unwrap();
        },
    ];
    for task in [lines(&["is_prime(3*2^2208 + 1)"]), scan("find n in 2200..=2215: is_prime(3*2^n + 1)")] {
        for (forgery, seed) in forgeries.into_iter().zip(0..) {
            assert_eq!(fault(&task, &lie(&task, forgery), seed), AuditFault::Chain { bits: 2210 }, "{seed}");
        }
    }
}

/// N - 1 of this prime has the factors 4093 and 4099, which are the primes next to the bound of 4096.
const SMOOTH_PRIME: &str = "102*5*7*9*4093*4099*2^2100 + 1";

#[test]
fn a_result_times_a_root_of_unity_fails_whatever_its_order_is() {
    for (prime, orders) in [
        ("3*2^2208 + 1", [1, 2, 3, 4, 3072, 4096, 3 * 4096, 8192]),
        (SMOOTH_PRIME, [5, 9, 315, 4093, 2 * 4093, 4099, 2 * 4099, 8192]),
    ] {
        let task = lines(&[&format!("is_prime({prime})")]);
        for order in orders {
            let evidence = lie(&task, move |power, residues| {
                let last = residues.len() - 1;
                plant(power, residues, last, root_of_unity(&power.modulus, order));
            });
            // The rounds alone would let a low order pass for some of these seeds.
            for seed in 0..if order <= 4 { 24 } else { 2 } {
                let is_forged = matches!(fault(&task, &evidence, seed), AuditFault::Chain { .. });
                assert_eq!(is_forged, order.is_multiple_of(4099) || order == 8192, "order {order}");
            }
        }
    }
}

#[test]
fn an_error_in_any_one_equation_fails() {
    let task = lines(&[&format!("is_prime({SMOOTH_PRIME})")]);
    for index in 0..PIECES as usize {
        let evidence = lie(&task, move |power, residues| {
            plant(power, residues, index, root_of_unity(&power.modulus, 4099));
        });
        assert!(matches!(fault(&task, &evidence, 1), AuditFault::Chain { .. }), "{index}");
    }
}

#[test]
fn errors_that_cancel_in_the_plain_product_fail() {
    let task = lines(&[&format!("is_prime({SMOOTH_PRIME})")]);
    let evidence = lie(&task, |power, residues| {
        let root = root_of_unity(&power.modulus, 4099);
        plant(power, residues, 3, root.clone());
        plant(power, residues, 7, root.invert(&power.modulus).unwrap());
    });
    assert!(matches!(fault(&task, &evidence, 1), AuditFault::Chain { .. }));
}

#[test]
fn a_witness_with_too_few_or_too_many_pieces_is_not_read() {
    let task = lines(&["is_prime(3*2^2208 + 1)"]);
    for pieces in [1, 2, 500, 20_000] {
        let evidence = lie(&task, move |_, residues| *residues = vec![2.into(); pieces]);
        assert!(matches!(fault(&task, &evidence, 1), AuditFault::Answer { .. }), "{pieces}");
    }
}

#[test]
fn a_false_hit_fails() {
    let task = scan(SEARCH);
    let mut evidence = honest(&task);
    let Outcome::Scan(blocks) = &mut evidence.outcome else { panic!("a scan has blocks") };
    blocks.0[0].hits += 1;
    blocks.0[0].listed.push(vec![2101]);
    let fault = fault(&task, &evidence, 1).to_string();
    assert!(fault.contains("claims a hit at n = 2101"), "{fault}");
}

/// Negates every long power.
#[derive(Debug)]
struct Negating;

impl PowerEngine for Negating {
    fn residues(&self, power: &Power, pieces: u32, control: &Control) -> Result<Vec<Integer>, Cancelled> {
        let mut residues = power.residues_on_cpu(pieces, control)?;
        if pieces == 1 {
            residues[0] = power.modulus.clone() - &residues[0];
        }
        Ok(residues)
    }
}

#[test]
fn no_value_of_a_power_is_read_from_a_witness() {
    // One of the powers is the chain of the test.
    let task = lines(&["let N = (2^1279 - 1) * (2^2203 - 1): \
                        if(is_prime(N), 0, sum(a in 3..=31: powmod(a, (N - 1) / 2, N)) % 10^30)"]);
    let right = honest(&task);
    assert_eq!(audited(&task, &right, 1), PROVEN);
    let control = Control::default();
    control.set_power_engine(Arc::new(Negating));
    let wrong = honest_with(&task, &control);
    assert_eq!(wrong.witness, right.witness);
    assert!(matches!(fault(&task, &wrong, 1), AuditFault::Answer { .. }));
}

#[test]
fn a_damaged_witness_fails_or_is_not_read() {
    let task = lines(&["is_prime((2^1279 - 1) * (2^2203 - 1))"]);
    let right = honest(&task);
    let with = |witness: Vec<u8>| Evidence { witness, ..right.clone() };
    let malformed = AuditFault::Witness { name: "chain" };
    for length in (1..60).chain([right.witness.len() - 8, right.witness.len() - 1]) {
        assert_eq!(fault(&task, &with(right.witness[..length].to_vec()), 1), malformed);
    }
    for field in [32..40, 40..48] {
        for count in [0, 1, 1 << 32, 1 << 61, u64::MAX] {
            let mut witness = right.witness.clone();
            witness[field.clone()].copy_from_slice(&count.to_le_bytes());
            assert_eq!(fault(&task, &with(witness), 1), malformed);
        }
    }
    assert!(matches!(fault(&task, &with(right.witness.repeat(2)), 1), AuditFault::Witness { .. }));
    let too_long = vec![0; usize::try_from(witness_bytes_max(&task, Formula::Direct)).unwrap() + 1];
    assert!(matches!(fault(&task, &with(too_long), 1), AuditFault::WitnessTooLong { .. }));
    assert_eq!(task.witness_bytes_max(), witness_bytes_max(&task, Formula::Direct));
    for at in (0..right.witness.len()).step_by(211) {
        let mut witness = right.witness.clone();
        witness[at] ^= 1 << (at % 8);
        // A chain with another name belongs to no test.
        assert_eq!(audited(&task, &with(witness), 1) == PROVEN, at < 32, "{at}");
    }
}

#[test]
fn a_used_control_takes_nothing_from_an_earlier_witness() {
    let task = scan("find n in 2200..=2215: is_prime(3*2^n + 1)");
    let forged = lie(&task, |_, residues| residues.fill(Integer::new()));
    let right = honest(&task);
    let control = Control::default();
    let passes = |evidence: &Evidence| {
        let outcome = evidence.outcome.to_bytes();
        audit(&task, Formula::Direct, &outcome, Some(&evidence.witness), &[1; 32], &control).unwrap()
            == PROVEN
    };
    assert_eq!([&forged, &right, &forged].map(passes), [false, true, false]);
}

#[test]
fn tasks_without_long_tests_and_earlier_versions_keep_their_sample() {
    let earlier = ScanTask { answers: Version::Ninth, hits: 20, ..whole_task(SEARCH) };
    for task in [
        earlier.into(),
        scan("count(n in 1..=20000: is_prime(n^2 + 1))"),
        scan("find n in 1..=400: is_prime(3*2^n + 1)"),
        scan("find n in 1..=2000000: n % 1000000 == 0 and is_prime(10^700 + n)"),
    ] {
        assert_eq!((task.audits(), task.is_evaluated_by_audits()), (AuditMethod::SampledItems, false));
        let (outcome, witness) =
            run_on_cpu_with_witness(&task, Formula::Direct, &Control::default()).unwrap();
        assert_eq!(witness, None);
        let finding = audited(&task, &Evidence { outcome, witness: Vec::new() }, 1);
        let AuditFinding::Passed { strength: Strength::Sampled { checked, members } } = finding else {
            panic!("{finding:?}")
        };
        assert!(u128::from(checked) < members / 4);
    }
}

#[test]
fn among_many_other_lines_every_long_test_is_audited_and_the_rest_is_a_sample() {
    let mut texts = vec!["1 + 1"; 40];
    texts[17] = "is_prime(3*2^2208 + 1)";
    let task = lines(&texts);
    assert!(!task.is_evaluated_by_audits());
    let finding = audited(&task, &honest(&task), 1);
    assert!(matches!(
        finding,
        AuditFinding::Passed { strength: Strength::Sampled { checked: ..=9, members: 40 } }
    ));
    let evidence = lie(&task, |_, residues| residues.clear());
    for seed in 0..4 {
        assert!(matches!(fault(&task, &evidence, seed), AuditFault::Answer { number: 18, .. }));
    }
}

#[test]
fn tasks_with_the_same_outcome_have_witnesses_of_different_names() {
    let outcome = wire::digest::Digest([7; 32]);
    let [one, other] = [SEARCH, "find n in 2401..=2500: is_prime(3*2^n + 1)"].map(scan);
    assert_ne!(one.witness_name(outcome), other.witness_name(outcome));
}
