//! Tests which preparations a worker runs, and which states it keeps, with real sandboxes.

use std::thread;

use compute::programs::{NotRun, Preparation, ProgramLaunch};
use job::programs::{Bounds, Code, Run, RunAbort, RunInput, RunReport, RunSetup, SANDBOX_RULES};
use quorate_tests::process::executable;
use wire::digest::Digest;
use worker::programs::Sandboxes;

/// `prepare` reads a letter, appends it to a text, grows the memory by 1 MiB and counts to 10,000. After an `r` it draws a
/// random number, and after a `!` it traps. A run writes the text.
const LETTERS: &str = r#"(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "random_get" (func $random (param i32 i32) (result i32)))
  (memory (export "memory") 1)
  (global $end (mut i32) (i32.const 100))
  (func (export "prepare") (local $n i32)
    (i32.store (i32.const 0) (global.get $end)) (i32.store (i32.const 4) (i32.const 1))
    (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8)))
    (if (i32.eq (i32.load8_u (global.get $end)) (i32.const 114)) (then (drop (call $random (i32.const 8) (i32.const 1)))))
    (if (i32.eq (i32.load8_u (global.get $end)) (i32.const 33)) (then (unreachable)))
    (global.set $end (i32.add (global.get $end) (i32.const 1)))
    (drop (memory.grow (i32.const 16)))
    (loop (br_if 0 (i32.lt_u (local.tee $n (i32.add (local.get $n) (i32.const 1))) (i32.const 10000)))))
  (func (export "_start")
    (i32.store (i32.const 0) (i32.const 100)) (i32.store (i32.const 4) (i32.sub (global.get $end) (i32.const 100)))
    (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))))"#;

fn new_worker() -> Sandboxes {
    Sandboxes::of(executable("quorate-sandbox")).expect("it is built").without_code_cache()
}

/// Runs `program` after a preparation for each of `letters`. The key of each is made of the start of `keys`, so a state
/// that was kept shows the letters of an earlier launch.
fn launch(
    worker: &Sandboxes,
    program: &str,
    keys: &str,
    letters: &str,
    bounds: Bounds,
) -> Result<RunReport, NotRun> {
    let preparation = |(index, letter): (usize, u8)| Preparation {
        key: Digest(blake3::hash(&keys.as_bytes()[..=index]).into()),
        arguments: Vec::new(),
        input: vec![letter],
        data_files: 0,
    };
    let preparations: Vec<_> = letters.bytes().enumerate().map(preparation).collect();
    let code = Code::new(program.into());
    let setup = RunSetup::of_rules(SANDBOX_RULES);
    let launch = ProgramLaunch { code: &code, bounds, setup: &setup, data: &[], preparations: &preparations };
    let input = RunInput {
        arguments: Vec::new(),
        input: Vec::new(),
        input_path: None,
        files: Vec::new(),
        seed: [0; 32],
    };
    let reports = worker.launch(launch, vec![input; 2], &|| true)?;
    assert_eq!(reports, [reports[0].clone(), reports[0].clone()]);
    Ok(reports[0].clone())
}

fn report(worker: &Sandboxes, keys: &str, letters: &str, bounds: Bounds) -> RunReport {
    launch(worker, LETTERS, keys, letters, bounds).expect("it runs")
}

fn text(worker: &Sandboxes, keys: &str, letters: &str) -> String {
    let report = report(worker, keys, letters, Bounds::default());
    String::from_utf8_lossy(report.run.result().expect("it is not refused")).into_owned()
}

#[test]
fn a_worker_runs_only_the_missing_steps_and_shares_no_state_with_another() {
    let worker = new_worker();
    assert_eq!(text(&worker, "123", "abc"), "abc");
    assert_eq!(text(&worker, "124", "xyz"), "abz");
    thread::scope(|scope| {
        let worker = &worker;
        let tasks = ["kkd", "lle", "mmf"].map(|letters| scope.spawn(move || text(worker, "125", letters)));
        let texts = tasks.map(|task| task.join().expect("it ends"));
        assert!(texts.iter().all(|text| *text == texts[0] && text.starts_with("ab")), "{texts:?}");
    });
    assert_eq!(text(&new_worker(), "123", "xyz"), "xyz");
}

#[test]
fn a_kept_state_gives_what_a_new_worker_gives_under_every_limit() {
    let worker = new_worker();
    let count = report(&new_worker(), "12", "ab", Bounds::default()).instructions;
    let instructions = [100, count - 100, count - 1, count, count + 1, count * 2];
    let mut limits = instructions.map(|instructions| Bounds { instructions, ..Bounds::default() }).to_vec();
    limits.extend([1, 2, 3].map(|memory_mib| Bounds { memory_mib, ..Bounds::default() }));
    let expected: Vec<_> = limits.iter().map(|bounds| report(&new_worker(), "12", "ab", *bounds)).collect();
    assert_eq!(expected[1].run, Run::Stopped(RunAbort::Instructions));
    assert_eq!(expected[7].run, Run::Stopped(RunAbort::Memory));
    for (bounds, expected) in limits.iter().zip(&expected).cycle().take(2 * limits.len()) {
        assert_eq!(report(&worker, "12", "ab", *bounds), *expected, "{bounds:?}");
    }
    let other_limits = Bounds { instructions: count * 3, memory_mib: 4, output_kib: 1 };
    assert_eq!(report(&worker, "12", "xy", other_limits).run.result(), Some(&b"ab"[..]));
}

#[test]
fn runs_tell_of_a_trap_and_of_random_numbers_in_any_step() {
    let worker = new_worker();
    for _ in 0..2 {
        assert!(report(&worker, "ra", "ra", Bounds::default()).traces.has_prepared_random);
        assert!(!report(&worker, "ab", "ab", Bounds::default()).traces.has_prepared_random);
        assert!(report(&worker, "a!b", "a!b", Bounds::default()).run.refusal().is_some());
    }
}

#[test]
fn the_states_that_were_used_last_are_kept() {
    let worker = new_worker();
    assert_eq!(text(&worker, "12", "ab"), "ab");
    for key in '3'..='z' {
        assert_eq!(text(&worker, &format!("1{key}"), "xy"), "ay");
    }
    assert_eq!(text(&worker, "12", "xy"), "ay");
}

#[test]
fn only_a_program_that_no_machine_can_run_is_invalid() {
    let worker = new_worker();
    let failure = |program| launch(&worker, program, "1", "a", Bounds::default()).err();
    assert!(matches!(failure("(module (func (export \"_start\") (i32.const 1)))"), Some(NotRun::Invalid(_))));
    let endless = "(module (func $f (export \"prepare\") (call $f)) (func (export \"_start\")))";
    assert!(matches!(failure(endless), Some(NotRun::Failed(reason)) if reason.contains("stack")));
    assert_eq!(failure("(module (func (export \"_start\")))"), None);
}

#[test]
fn a_state_is_prepared_again_by_another_worker_and_after_a_quarantine() {
    let output = |worker: &Sandboxes, letters| {
        let report = launch(worker, LETTERS, "k", letters, Bounds::default()).expect("it runs");
        report.run.result().expect("it ends").to_vec()
    };
    let worker = new_worker();
    assert_eq!([output(&worker, "a"), output(&worker, "b")], [b"a"; 2]);
    assert_eq!(output(&new_worker(), "b"), b"b");
    worker.drop_caches().expect("it has no files");
    assert_eq!(output(&worker, "c"), b"c");
}
