//! Tests `verify --recheck --sample` on certificates whose author holds all keys.

use std::{num::NonZeroU32, path::PathBuf};

use checker::verification::{CertificateCheck, RecheckScope, VerifyOptions};
use job::{
    answers::Version,
    expressions::{BlockEnd, Checksum, RangeAnswer},
    outcome::Outcome,
};
use quorate_tests::{
    cluster::last_json,
    process::{command, printed, run},
};
use serde_json::{Value, json};
use tempfile::TempDir;

use crate::forger::Forgery;

const BLOCKS_PER_TASK: usize = 16;
/// The tasks of each statement. They have 400 blocks.
const TASKS: usize = 25;
/// Every block has some hits, so one more keeps its shape.
const COUNT: &str = "count(n in 1..=4000: gcd(n, 6) == 1)";

fn job_of(lines: &[&str], keys: &str) -> String {
    format!("name = \"mine\"\nkind = \"expressions\"\n[expressions]\ncheck = {lines:?}\n{keys}\n")
}

fn scans(lines: &[&str]) -> Forgery {
    Forgery::honest(&job_of(lines, &format!("tasks = {TASKS}")), Version::NEWEST)
}

/// Returns [`COUNT`] with one hit too many in each of these blocks.
fn with_false_blocks(honest: &Forgery, blocks: impl Iterator<Item = usize>) -> Forgery {
    let mut forgery = honest.clone();
    for number in blocks {
        forgery.blocks(number / BLOCKS_PER_TASK)[number % BLOCKS_PER_TASK].hits += 1;
    }
    forgery
}

struct WrittenCertificate {
    path: PathBuf,
    _folder: TempDir,
}

impl WrittenCertificate {
    fn of(forgery: &Forgery) -> Self {
        let folder = tempfile::tempdir().expect("a temporary folder");
        let path = folder.path().join("certificate.quorate");
        forgery.write(&path);
        Self { path, _folder: folder }
    }

    fn verify(&self, recheck: Option<RecheckScope>) -> Result<Value, String> {
        let options =
            VerifyOptions { file: self.path.clone(), recheck, is_quiet: true, ..Default::default() };
        CertificateCheck::of(&options).map(|check| check.to_json()).map_err(|error| error.to_string())
    }

    /// Returns the field `sample` of the JSON.
    fn sample(&self, size: u32, seed: u64) -> Result<Value, String> {
        let size = NonZeroU32::new(size).expect("not 0");
        self.verify(Some(RecheckScope::Sample { size, seed: Some(seed) }))
            .map(|mut found| found["sample"].take())
    }

    fn run_verify(&self, flags: &[&str]) -> (Option<i32>, String) {
        let output = run(command("coordinator").arg("verify").arg(&self.path).args(flags));
        (output.status.code(), printed(&output))
    }
}

#[track_caller]
fn assert_contains(text: &str, part: &str) {
    assert!(text.contains(part), "`{part}` is missing in:\n{text}");
}

#[test]
fn a_tenth_of_false_blocks_fails_a_sample_of_80_in_99_of_100_trials() {
    let honest = scans(&[COUNT]);
    let mut caught = 0;
    // The false blocks are spread evenly, or side by side at the start, in the middle or at the end.
    for (start, step) in [(3, 10), (0, 1), (170, 1), (360, 1)] {
        let forged = WrittenCertificate::of(&with_false_blocks(&honest, (start..).step_by(step).take(40)));
        let found = forged.verify(None).expect("all signatures are valid");
        assert_ne!(found["conclusion"]["kind"], "undecided", "the shape betrays nothing");
        for seed in (start as u64..).take(25) {
            let Err(reason) = forged.sample(80, seed) else { continue };
            assert_contains(&reason, "hits, but has");
            caught += 1;
        }
    }
    assert!(caught >= 99, "{caught} of 100");
}

#[test]
fn a_single_false_block_is_hit_as_often_as_the_report_says() {
    let honest =
        Forgery::honest(&job_of(&["count(n in 1..=320: gcd(n, 6) == 1)"], "tasks = 2"), Version::NEWEST);
    for block in [0, 31] {
        let forged = WrittenCertificate::of(&with_false_blocks(&honest, [block].into_iter()));
        let caught = (0..400).filter(|seed| forged.sample(8, *seed).is_err()).count();
        // 100 are expected, with a standard deviation of 8.7.
        assert!((74..=126).contains(&caught), "block {block}: {caught} of 400");
        assert!(forged.sample(32, 0).is_err() && forged.verify(Some(RecheckScope::All)).is_err());
    }
}

#[test]
fn an_honest_certificate_passes_with_the_hypergeometric_odds() {
    let certificate = WrittenCertificate::of(&scans(&[COUNT]));
    for seed in 0..10 {
        let sample = certificate.sample(80, seed).expect("it is honest");
        assert_eq!([&sample["units"], &sample["drawn"], &sample["computed"]], [400, 80, 80]);
        // PARI/GP: 1 - binomial(400 - k, 80) / binomial(400, 80) first reaches 0.99 at this k.
        assert_eq!(sample["catches"]["false_units"], 21);
        let probability = sample["catches"]["probability"].as_f64().expect("a number");
        assert!((probability - 0.991_953_669_365).abs() < 1e-9, "{probability}");
    }
    let all = certificate.sample(u32::MAX, 0).expect("it is honest");
    assert_eq!((&all["computed"], &all["complete"]), (&json!(400), &json!(true)));
    assert_eq!(certificate.verify(Some(RecheckScope::All)).expect("it is honest")["rechecked_tasks"], TASKS);
}

#[test]
fn the_command_says_what_it_drew_and_how_to_repeat_the_draw() {
    let honest = scans(&[COUNT]);
    let certificate = WrittenCertificate::of(&honest);
    let (code, text) = certificate.run_verify(&["--recheck", "--sample", "80"]);
    assert_eq!(code, Some(0), "{text}");
    assert_contains(&text, "80 of 400 blocks, drawn at random");
    assert_contains(&text, "would have caught 21 false blocks (5.25 %) with a probability of 99.19 %");
    assert_contains(&text, "not computed: the other 320 blocks");
    assert!(!text.contains("gave the same digest"), "{text}");
    assert_contains(&certificate.run_verify(&["--recheck", "--sample", "400"]).1, "covers everything");
    let draw = || last_json(&certificate.run_verify(&["--recheck", "--sample", "1", "--json"]).1);
    let first = draw();
    assert_eq!(first["rechecked_tasks"], Value::Null);
    assert_ne!(
        first["sample"]["seed"],
        draw()["sample"]["seed"],
        "the seed does not come from the certificate"
    );
    for misuse in [&["--sample", "80"][..], &["--recheck", "--sample", "0"], &["--recheck", "--seed", "1"]] {
        assert_eq!(certificate.run_verify(misuse).0, Some(2), "{misuse:?}");
    }

    let forged = WrittenCertificate::of(&with_false_blocks(&honest, (0..400).step_by(10)));
    let (code, text) = forged.run_verify(&[]);
    assert_eq!(code, Some(0), "{text}");
    assert_contains(&text, "--recheck --sample 80");
    let (code, text) = forged.run_verify(&["--recheck", "--sample", "80", "--seed", "7", "--json"]);
    assert_eq!(code, Some(1), "{text}");
    assert_eq!(last_json(&text)["holds"], false);
    assert_contains(&text, "the block of n = ");
    assert_contains(&text, "--seed 7 repeats this draw");
}

#[test]
fn cheap_lines_do_not_dilute_the_draw_from_a_long_range() {
    let mut lines = vec!["for n in 1..=16: n > 0"; 100];
    lines.insert(50, "count(n in 1..=64000: is_prime(n))");
    lines.push("1 + 1 == 2");
    let mut forgery = Forgery::honest(&job_of(&lines, "tasks = 1"), Version::NEWEST);
    let sample = WrittenCertificate::of(&forgery).sample(16, 0).expect("it is honest");
    assert_eq!([&sample["units"], &sample["blocks"], &sample["ranges"]], [1617, 1616, 101]);
    assert!(
        sample["computed"].as_u64() <= Some(32) && sample["untouched_ranges"].as_u64() >= Some(84),
        "{sample}"
    );
    assert_eq!(sample["long_ranges"][0]["statement"], lines[50]);
    assert_eq!(sample["long_ranges"][0]["drawn"], 15);
    // A uniform draw alone would find these two of 1,617 units once in 50 trials.
    forgery.blocks(50)[3].hits += 1;
    forgery.blocks(50)[9].hits += 1;
    let forged = WrittenCertificate::of(&forgery);
    assert!((0..5).all(|seed| forged.sample(16, seed).is_err()));
}

#[test]
fn an_impossible_shape_or_an_invented_point_fails_the_smallest_sample() {
    let wieferich = scans(&["find p in 1..=4000 if is_prime(p): powmod(2, p - 1, p^2) == 1"]);
    let sample = WrittenCertificate::of(&wieferich).sample(3, 0).expect("it is honest");
    assert_eq!([&sample["named_points"], &sample["computed_points"]], [2, 2]);
    let fails = |honest: &Forgery, edit: &dyn Fn(&mut Forgery), part: &str| {
        let mut forgery = honest.clone();
        edit(&mut forgery);
        let forged = WrittenCertificate::of(&forgery);
        for seed in 0..3 {
            assert_contains(&forged.sample(3, seed).expect_err("it is forged"), part);
        }
    };
    fails(&wieferich, &|forgery| forgery.blocks(6).truncate(12), "has 12 blocks, and the task has 16");
    // 1093 is in the 14th block of the 7th task.
    fails(&wieferich, &|forgery| forgery.blocks(6)[13].listed.clear(), "lists more or fewer hits");
    let move_hit = |forgery: &mut Forgery| forgery.blocks(6)[13].listed = vec![vec![1091]];
    fails(&wieferich, &move_hit, "claims a hit at p = 1091, but has a hit at p = 1093");
    let end_early = |forgery: &mut Forgery| {
        forgery.blocks(20).truncate(1);
        forgery.blocks(20)[0].end = Some(BlockEnd::Counterexample(vec![3205]));
    };
    fails(
        &scans(&["for n in 1..=4000: n^5 % 30 == n % 30"]),
        &end_early,
        "claims a counterexample at n = 3205",
    );
}

#[test]
fn the_value_that_a_reducer_is_compared_with_is_always_computed() {
    let mut forgery = scans(&[&format!("{COUNT} == 1334")]);
    let sample = WrittenCertificate::of(&forgery).sample(2, 0).expect("it is honest");
    assert_eq!([&sample["ranges"], &sample["computed_points"]], [1, 2]);
    // The last two tasks round the value down and up.
    forgery.outcomes[TASKS..].clone_from_slice(&scans(&[&format!("{COUNT} == 1333")]).outcomes[TASKS..]);
    let forged = WrittenCertificate::of(&forgery);
    assert_eq!(forged.verify(None).expect("all signatures are valid")["conclusion"]["kind"], "holds");
    assert!((0..3).all(|seed| forged.sample(2, seed).is_err()));
}

#[test]
fn a_withheld_outcome_is_one_unit_and_an_undecided_task_is_none() {
    let mut forgery = Forgery::honest(&job_of(&[COUNT], "tasks = 4"), Version::NEWEST);
    forgery.outcomes[0] = None;
    forgery.withheld = 2..3;
    let certificate = WrittenCertificate::of(&forgery);
    let sample = certificate.sample(33, 0).expect("nothing in it is false");
    assert_eq!([&sample["units"], &sample["blocks"], &sample["unaccepted_tasks"]], [33, 32, 1]);
    let (_, text) = certificate.run_verify(&["--recheck", "--sample", "33"]);
    assert!(text.starts_with("undecided"), "{text}");
    assert_contains(&text, "not in the draw: 1 task without an accepted outcome");
    forgery.blocks(2)[5].hits += 1;
    assert_contains(&WrittenCertificate::of(&forgery).sample(33, 0).expect_err("it is forged"), "task 2 ");
}

#[test]
fn the_tasks_of_other_jobs_are_drawn_whole() {
    let digits = "name = \"e\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 100\n";
    let batches = job_of(&["1 + 1 == 2", "2^100", "pi > 3"], "batch = 1");
    let old_ranges = job_of(&["for n in 1..=100: n > 0", "for n in 0..=100: is_prime(n^2 + n + 41)"], "");
    for (text, version) in
        [(digits, Version::First), (&batches, Version::NEWEST), (&old_ranges, Version::Second)]
    {
        let mut forgery = Forgery::honest(text, version);
        let tasks = forgery.outcomes.len();
        let sample = WrittenCertificate::of(&forgery).sample(1, 0).expect("it is honest");
        assert_eq!([&sample["units"], &sample["blocks"]], [tasks, 0], "{text}");
        forgery.outcomes[0] = forgery.outcomes[0].as_ref().map(Outcome::falsified);
        assert_contains(&WrittenCertificate::of(&forgery).sample(3, 0).expect_err("it is forged"), "task 0 ");
    }
    let mut forgery = Forgery::honest(&job_of(&["for n in 1..=100: n > 0"; 20], ""), Version::Second);
    let invented = RangeAnswer::Counterexample { value: 50, checksum: Checksum([0; 16]) };
    forgery.outcomes[7] = Some(Outcome::Range(invented));
    assert_contains(
        &WrittenCertificate::of(&forgery).sample(1, 0).expect_err("it is forged"),
        "but at 50 the answer",
    );
}

#[test]
fn the_reference_alone_confirms_honest_answers_and_says_what_it_leaves_out() {
    let lines = [
        "let f(n) = n^2 + n + 41",
        COUNT,
        "for n in 0..=100: is_prime(f(n))",
        "find n in 1..=4000: n % 7 == 0",
        "sum(n in 1..=20000: n % 9) == 5",
        "sqrt(2)",
        "1 / 0",
    ];
    let certificate = WrittenCertificate::of(&scans(&lines));
    let (code, text) = certificate.run_verify(&["--recheck", "--plain"]);
    assert_eq!(code, Some(0), "{text}");
    assert_contains(&text, "note: the reference evaluator may take about");
    assert_contains(&text, "by the reference evaluator alone, 5 expressions had the same answers");
    assert_contains(&text, "anything about 1 expression without a proven answer");

    let integral = WrittenCertificate::of(&scans(&[COUNT, "integral(x in 0..1: x) < 1"]));
    let (code, text) = integral.run_verify(&["--recheck", "--plain"]);
    assert_eq!(code, Some(6), "{text}");
    assert_contains(&text, "confirmed 1 of 2 answers");
}

#[test]
fn the_reference_alone_refutes_a_single_false_block() {
    let forged = WrittenCertificate::of(&with_false_blocks(&scans(&[COUNT]), [200].into_iter()));
    let (code, text) = forged.run_verify(&["--recheck", "--plain"]);
    assert_eq!(code, Some(1), "{text}");
    assert_contains(&text, "has the answer `1334`, but the reference evaluator gives `1333`");
}
