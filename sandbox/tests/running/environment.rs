//! Tests the environment that a program sees and the result that the sandbox reports for it.

use job::programs::{Bounds, Run, RunAbort, SandboxResponse, Trap};

use crate::{SandboxChild, input, output_of, request, run};

/// Builds a module whose `_start` function has the body `body`.
fn module_with(body: &str) -> Vec<u8> {
    format!(
        "(module
           (import \"wasi_snapshot_preview1\" \"fd_write\" (func $write (param i32 i32 i32 i32) (result i32)))
           (import \"wasi_snapshot_preview1\" \"fd_read\" (func $read (param i32 i32 i32 i32) (result i32)))
           (import \"wasi_snapshot_preview1\" \"random_get\" (func $random (param i32 i32) (result i32)))
           (import \"wasi_snapshot_preview1\" \"clock_time_get\" (func $clock (param i32 i64 i32) (result i32)))
           (import \"wasi_snapshot_preview1\" \"proc_exit\" (func $exit (param i32)))
           (import \"wasi_snapshot_preview1\" \"path_open\"
             (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
           (memory (export \"memory\") 2)
           (func $put (param $length i32)
             (i32.store (i32.const 0) (i32.const 64))
             (i32.store (i32.const 4) (local.get $length))
             (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8))))
           (func (export \"_start\") {body}))"
    )
    .into_bytes()
}

/// Runs a module with the body `body` and returns the result.
fn run_body(body: &str) -> Run {
    run(&module_with(body), Bounds::default(), input(&[], "")).expect("it runs").run
}

#[test]
fn a_run_reads_its_input_and_ends_with_its_output_and_its_code() {
    let echo = "(i32.store (i32.const 0) (i32.const 64)) (i32.store (i32.const 4) (i32.const 100))
                (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 8)))
                (call $put (i32.load (i32.const 8)))";
    assert_eq!(output_of(&module_with(echo), input(&[], "one\ntwo\n")), "one\ntwo\n");
    let output = b"\0\0".to_vec();
    assert_eq!(
        run_body("(call $put (i32.const 2)) (call $exit (i32.const 3))"),
        Run::Ended { code: 3, output }
    );
}

#[test]
fn random_numbers_and_the_clock_are_the_same_for_the_same_run() {
    let random = module_with("(drop (call $random (i32.const 64) (i32.const 8))) (call $put (i32.const 8))");
    let drawn = |seed: u8| {
        let mut given = input(&[], "");
        given.seed = [seed; 32];
        run(&random, Bounds::default(), given).expect("it runs").run
    };
    assert_eq!(drawn(1), drawn(1));
    assert_ne!(drawn(1), drawn(2));
    let clock = "(drop (call $clock (i32.const 0) (i64.const 0) (i32.const 64))) (call $put (i32.const 8))";
    assert_eq!(run_body(clock), run_body(clock));
}

#[test]
fn there_are_no_files() {
    let open = "(i32.store (i32.const 64)
                  (call $open (i32.const 3) (i32.const 0) (i32.const 9) (i32.const 0) (i32.const 0) (i64.const 0) (i64.const 0)
                    (i32.const 0) (i32.const 0)))
                (call $put (i32.const 1))";
    assert_eq!(run_body(open), Run::Ended { code: 0, output: vec![8] });
}

#[test]
fn nans_are_canonical() {
    // Zero divided by zero, and a sum with a NaN that has a payload.
    for number in ["(f64.div (f64.const 0) (f64.const 0))", "(f64.add (f64.const -nan:0x123) (f64.const 1))"]
    {
        let found = run_body(&format!("(f64.store (i32.const 64) {number}) (call $put (i32.const 8))"));
        assert_eq!(found, Run::Ended { code: 0, output: vec![0, 0, 0, 0, 0, 0, 0xf8, 0x7f] }, "{number}");
    }
}

/// If a newer wasmtime counts fuel differently, `job::programs::SANDBOX_RULES` must be incremented.
#[test]
fn instruction_costs_match_the_rules_version() {
    let hundred = "(local $left i32) (local.set $left (i32.const 100))
                   (loop $more
                     (local.set $left (i32.sub (local.get $left) (i32.const 1)))
                     (br_if $more (local.get $left)))
                   (memory.fill (i32.const 64) (i32.const 7) (i32.const 1000))";
    let report = run(&module_with(hundred), Bounds::default(), input(&[], "")).expect("it runs");
    assert_eq!(report.instructions, 1607);
}

#[test]
fn each_trap_is_reported_by_kind() {
    for (body, trap) in [
        ("unreachable", Trap::Unreachable),
        ("(drop (i32.load (i32.const 200000)))", Trap::OutOfBounds),
        ("(drop (i32.div_u (i32.const 1) (i32.const 0)))", Trap::DivisionByZero),
        ("(drop (i32.trunc_f64_s (f64.const 1e10)))", Trap::Overflow),
    ] {
        assert_eq!(run_body(body), Run::Stopped(RunAbort::Trap(trap)), "{body}");
    }
}

#[test]
fn a_program_is_cached_and_its_runs_are_isolated() {
    let program = module_with(
        "(i32.store8 (i32.const 64) (i32.add (i32.load8_u (i32.const 64)) (i32.const 65))) (call $put (i32.const 1))",
    );
    let mut sandbox = SandboxChild::start();
    let mut order = request(&program, Bounds::default(), vec![input(&[], ""), input(&[], "")]);
    for _ in 0..2 {
        let SandboxResponse::Done(report) = sandbox.send(&order) else { panic!("it runs") };
        let a = Run::Ended { code: 0, output: b"A".to_vec() };
        assert!(report.len() == 2 && report.iter().all(|report| report.run == a), "{report:?}");
        order.program = None;
    }
}
