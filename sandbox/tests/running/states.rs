//! Tests prepared states that are kept apart from the machine code, and the count of the runs that start in them.

use std::{fs, path::PathBuf};

use job::programs::{
    Bounds, CodeCacheSettings, Run, RunAbort, RunReport, SandboxAction, SandboxRequest, SandboxResponse, Trap,
};
use tempfile::{NamedTempFile, TempDir};

use crate::{SandboxChild, input, newest_request, prepared::SQUARES, private_folder};

/// A sandbox with one program, and a folder for its states and its machine code.
struct PreparingSandbox {
    child: SandboxChild,
    request: SandboxRequest,
    folder: TempDir,
}

impl PreparingSandbox {
    fn with(program: &str, arguments: &[&str]) -> Self {
        let folder = private_folder();
        let code_cache =
            Some(CodeCacheSettings { folder: folder.path().join("code"), room_bytes: 1 << 30, machine: 1 });
        let bounds = Bounds { output_kib: 1024, memory_mib: 2, ..Bounds::default() };
        let mut request =
            SandboxRequest { code_cache, ..newest_request(program.as_bytes(), bounds, Vec::new()) };
        let mut child = SandboxChild::start_with(arguments);
        let response = child.send(&request);
        assert!(matches!(response, SandboxResponse::Compiled(_)), "{response:?}");
        request.program = None;
        request.runs = vec![input(&[], "")];
        Self { child, request, folder }
    }

    fn new_file(&self) -> PathBuf {
        NamedTempFile::new_in(&self.folder).expect("a file").keep().expect("it stays").1
    }

    /// Calls `prepare`. Later calls start in its state.
    fn prepare(&mut self) -> RunReport {
        let file = self.new_file();
        let report = self.report(SandboxAction::PrepareInto(file.clone()));
        self.request.state = Some(file);
        report
    }

    fn run(&mut self) -> RunReport {
        self.report(SandboxAction::Run)
    }

    fn report(&mut self, action: SandboxAction) -> RunReport {
        match self.child.send(&SandboxRequest { action, ..self.request.clone() }) {
            SandboxResponse::Done(mut reports) => reports.remove(0),
            other => panic!("{other:?}"),
        }
    }

    fn compilations(&self) -> usize {
        fs::read_dir(self.folder.path().join("code")).expect("the cache").count()
    }
}

/// Its start function adds 100 to the global, and `prepare` adds 1, and 10 to the byte that a data segment sets to 5.
fn counting_program(start: &str) -> String {
    format!(
        r#"(module
          (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
          (memory (export "memory") 1)
          (global $calls (mut i32) (i32.const 0))
          (global $five i32 (i32.add (i32.const 2) (i32.const 3)))
          (data $first (offset (i32.sub (i32.mul (global.get $five) (i32.const 4)) (i32.const 3))) "\05")
          (func $begin (global.set $calls (i32.add (global.get $calls) (i32.const 100)))) (start $begin)
          (func $sum (result i32) (i32.add (global.get $calls) (i32.load8_u (i32.const 17))))
          (func (export "prepare")
            (drop (memory.grow (i32.const 1)))
            (global.set $calls (i32.add (global.get $calls) (i32.const 1)))
            (i32.store8 (i32.const 17) (i32.add (i32.load8_u (i32.const 17)) (i32.const 10))))
          (func (export "_start") (local $n i32) {start}))"#
    )
}

fn exited(code: u32) -> Run {
    Run::Ended { code, output: Vec::new() }
}

#[test]
fn a_run_from_a_state_gives_what_prepare_and_start_give_together() {
    let mut sandbox = PreparingSandbox::with(SQUARES, &[]);
    let plain = sandbox.run();
    assert_eq!(plain.run.result().map(<[u8]>::len), Some(10 << 16));
    let preparation = sandbox.prepare();
    for _ in 0..3 {
        let prepared = sandbox.run();
        assert!(prepared.run == plain.run, "the memories differ");
        assert_eq!(prepared.memory_bytes, plain.memory_bytes);
        let saved = plain.instructions - prepared.instructions;
        assert!(saved.abs_diff(preparation.instructions) < 10, "{saved}, not {}", preparation.instructions);
    }
    sandbox.request.state = None;
    assert!(sandbox.run() == plain, "a run without the state finds some of it");
    assert_eq!(sandbox.compilations(), 1);
}

#[test]
fn each_preparation_goes_on_from_the_one_before_and_leaves_it_unchanged() {
    let mut sandbox = PreparingSandbox::with(&counting_program("(call $exit (call $sum))"), &[]);
    let mut states = vec![None];
    for _ in 0..3 {
        sandbox.prepare();
        states.push(sandbox.request.state.clone());
    }
    for (steps, state) in (0..).zip(states) {
        sandbox.request.state = state;
        let report = sandbox.run();
        assert_eq!(report.run, exited(105 + 11 * steps));
        assert_eq!(report.memory_bytes, u64::from(1 + steps) << 16);
    }
}

#[test]
fn a_state_keeps_the_bounds_of_its_memory_and_of_its_dropped_segments() {
    for (start, expected) in [
        ("(call $exit (i32.load (i32.const 131068)))", exited(0)),
        ("(drop (i32.load (i32.const 131069)))", Run::Stopped(RunAbort::Trap(Trap::OutOfBounds))),
        (
            "(memory.init $first (i32.const 0) (i32.const 0) (i32.const 1))",
            Run::Stopped(RunAbort::Trap(Trap::OutOfBounds)),
        ),
        ("(call $exit (memory.grow (i32.const 30)))", exited(2)),
        ("(call $exit (memory.grow (i32.const 31)))", Run::Stopped(RunAbort::Memory)),
    ] {
        let mut sandbox = PreparingSandbox::with(&counting_program(start), &[]);
        sandbox.prepare();
        assert_eq!(sandbox.run().run, expected, "{start}");
    }
}

#[test]
fn runs_from_a_state_end_as_with_fuel_and_need_it_only_close_to_their_limit() {
    let work =
        "(loop (br_if 0 (i32.lt_u (local.tee $n (i32.add (local.get $n) (i32.const 1))) (i32.const 999))))";
    let count = PreparingSandbox::with(&counting_program(work), &[]).run().instructions;
    for ending in [
        "(drop (call $sum))",
        "(drop (i32.load (i32.sub (call $sum) (i32.const 117))))",
        "(drop (i32.div_u (local.get $n) (i32.const 0)))",
        "(drop (memory.grow (call $sum)))",
    ] {
        let program = counting_program(&format!("{work} {ending}"));
        let mut own = PreparingSandbox::with(&program, &[]);
        let mut fuel = PreparingSandbox::with(&program, &["--fuel"]);
        assert_eq!(own.prepare(), fuel.prepare());
        let unlimited = fuel.run();
        assert_eq!(own.run().run, unlimited.run, "{ending}");
        assert_eq!(own.compilations(), 1, "{ending}");
        let mut runs = Vec::new();
        for limit in (count - 30..count + 40).chain([1, 4000, 100_000, 1_000_000]) {
            own.request.bounds.instructions = limit;
            fuel.request.bounds.instructions = limit;
            runs.push(fuel.run().run);
            assert_eq!(Some(&own.run().run), runs.last(), "{ending} at a limit of {limit}");
        }
        assert_eq!(runs[0], Run::Stopped(RunAbort::Instructions));
        assert_eq!(runs[69], unlimited.run);
        assert_eq!(own.compilations(), 2, "the code with fuel is kept for {ending}");
    }
}

#[test]
fn instantiation_costs_no_instructions() {
    let count = |declarations: &str, arguments: &[&str]| {
        let program =
            format!(r#"(module (memory (export "memory") 9) {declarations} (func $f (export "_start")))"#);
        PreparingSandbox::with(&program, arguments).run().instructions
    };
    // Wasmtime cannot map a segment whose address it has to compute.
    let copied = format!(
        r#"(table 9 funcref) (elem (i32.add (i32.const 1) (i32.const 1)) $f $f)
           (data (offset (i32.add (i32.const 1) (i32.const 1))) "{}")"#,
        "data".repeat(1000)
    );
    for arguments in [&[][..], &["--fuel"]] {
        assert_eq!(count(&copied, arguments), count("", &[]));
    }
}

#[test]
fn a_program_that_cannot_be_instantiated_has_an_outcome() {
    for (declarations, abort) in [
        (r#"(data (i32.const 65535) "abc")"#, RunAbort::Trap(Trap::OutOfBounds)),
        ("(table 1 funcref) (elem (i32.const 4) 0)", RunAbort::Trap(Trap::OutOfBounds)),
        ("(table 10000001 funcref)", RunAbort::Memory),
    ] {
        for prepare in ["", r#"(export "prepare")"#] {
            let program = format!(r#"(module (memory 1) {declarations} (func (export "_start") {prepare}))"#);
            assert_eq!(PreparingSandbox::with(&program, &[]).run().run, Run::Stopped(abort), "{program}");
        }
    }
}

#[test]
fn a_start_function_is_counted_and_limited() {
    let program = r#"(module (func $begin (loop (br 0))) (start $begin) (func (export "_start")))"#;
    for arguments in [&[][..], &["--fuel"]] {
        let mut sandbox = PreparingSandbox::with(program, arguments);
        sandbox.request.bounds.instructions = 1000;
        assert_eq!(sandbox.run().run, Run::Stopped(RunAbort::Instructions));
    }
}

#[test]
fn a_prepare_that_exits_with_0_gives_no_answers() {
    let program =
        counting_program("").replace("(drop (memory.grow (i32.const 1)))", "(call $exit (i32.const 0))");
    let mut sandbox = PreparingSandbox::with(&program, &[]);
    sandbox.request.action = SandboxAction::PrepareInto(sandbox.new_file());
    let response = sandbox.child.send(&sandbox.request);
    assert!(
        matches!(&response, SandboxResponse::Failed(why) if why.contains("let it return")),
        "{response:?}"
    );
}

#[test]
fn a_program_that_changes_what_no_state_holds_is_refused() {
    for (program, reason) in [
        (counting_program("(data.drop $first)"), "drops segments"),
        (counting_program("").replace("(data", "(global (mut funcref) (ref.null func)) (data"), "reference"),
    ] {
        let response =
            SandboxChild::start().send(&newest_request(program.as_bytes(), Bounds::default(), Vec::new()));
        assert!(matches!(&response, SandboxResponse::Failed(why) if why.contains(reason)), "{response:?}");
    }
}

#[test]
fn a_descriptor_that_prepare_left_open_stays_closed_and_names_no_other_file() {
    // Each call creates a file and leaves it open. A run exits with its own descriptor, plus 100 times the error of a
    // seek in the one that the last preparation opened.
    let program = r#"(module
      (import "wasi_snapshot_preview1" "path_open" (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
      (import "wasi_snapshot_preview1" "fd_tell" (func $tell (param i32 i32) (result i32)))
      (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
      (memory (export "memory") 1)
      (data (i32.const 0) "f")
      (func $create (param $result i32)
        (drop (call $open (i32.const 3) (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 1)
          (i64.const 0x66) (i64.const 0) (i32.const 0) (local.get $result))))
      (func (export "prepare") (call $create (i32.const 8)))
      (func (export "_start")
        (call $create (i32.const 12))
        (call $exit (i32.add (i32.load (i32.const 12))
          (i32.mul (i32.const 100) (call $tell (i32.load (i32.const 8)) (i32.const 16)))))))"#;
    let bad_descriptor = 8;
    let mut sandbox = PreparingSandbox::with(program, &[]);
    for own in [5, 6] {
        sandbox.prepare();
        assert_eq!(sandbox.run().run, exited(own + 100 * bad_descriptor));
    }
}

#[test]
fn a_function_of_wasi_with_other_parameters_is_not_implemented() {
    let program = r#"(module
      (import "wasi_snapshot_preview1" "sock_accept" (func $accept (param i32 i32) (result i32)))
      (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
      (memory (export "memory") 1)
      (func (export "_start") (call $exit (call $accept (i32.const 0) (i32.const 0)))))"#;
    let not_implemented = 52;
    assert_eq!(PreparingSandbox::with(program, &[]).run().run, exited(not_implemented));
}
