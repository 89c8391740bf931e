//! Tests exceptions and the deep stack, which earlier rules do not have.

use job::programs::{Bounds, Run, RunAbort, RunReport, SandboxResponse, Trap};

use crate::{SandboxChild, input, newest_request, request};

const BOUNDS: Bounds = Bounds { instructions: 1 << 40, memory_mib: 1, output_kib: 1 };

fn program(declarations: &str, start: &str) -> Vec<u8> {
    let text = format!(
        r#"(module (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32)))
           (memory (export "memory") 1) {declarations} (func (export "_start") (local $n i32) {start}))"#
    );
    text.into_bytes()
}

fn respond(program: &[u8]) -> SandboxResponse {
    SandboxChild::start().send(&newest_request(program, BOUNDS, vec![input(&[], ""); 2]))
}

fn report(program: &[u8]) -> RunReport {
    let response = respond(program);
    let SandboxResponse::Done(reports) = &response else { panic!("{response:?}") };
    assert_eq!(reports[0], reports[1]);
    reports[0].clone()
}

/// Returns a program that throws so many exceptions of a kilobyte. With `is_kept`, each holds the one before.
pub(crate) fn throwing(count: u32, is_kept: bool, declarations: &str) -> Vec<u8> {
    let previous = if is_kept { "(local.get $last)" } else { "(ref.null exn)" };
    let declarations = format!(
        "(tag $large (param exnref {})) {declarations}
         (func $throw (param $last exnref) (result exnref)
           (block $caught (result exnref)
             (try_table (catch_all_ref $caught) (throw $large {previous} {})) (unreachable)))",
        "v128 ".repeat(64),
        "(v128.const i64x2 1 2)".repeat(64)
    );
    let start = format!(
        "(local $last exnref)
         (loop (local.set $last (call $throw (local.get $last)))
           (br_if 0 (i32.lt_u (local.tee $n (i32.add (local.get $n) (i32.const 1))) (i32.const {count}))))
         (call $exit (memory.grow (i32.const 1)))"
    );
    program(&declarations, &start)
}

#[test]
fn a_caught_exception_brings_its_value_and_an_uncaught_one_is_an_outcome() {
    for (start, expected) in [
        (
            "(call $exit (block $caught (result i32) (try_table (catch $e $caught) (call $throw)) (unreachable)))",
            Run::Ended { code: 7, output: Vec::new() },
        ),
        ("(call $throw)", Run::Stopped(RunAbort::Trap(Trap::Exception))),
        ("(throw_ref (ref.null exn))", Run::Stopped(RunAbort::Trap(Trap::Call))),
        ("(drop (memory.grow (i32.const 16)))", Run::Stopped(RunAbort::Memory)),
    ] {
        let declarations = "(tag $e (param i32)) (func $throw (throw $e (i32.const 7)))";
        assert_eq!(report(&program(declarations, start)).run, expected, "{start}");
    }
}

#[test]
fn exceptions_do_not_count_as_memory() {
    for declarations in ["", r#"(func (export "prepare"))"#] {
        for (count, is_kept) in [(80_000, false), (8_000, true)] {
            let report = report(&throwing(count, is_kept, declarations));
            assert_eq!(report.run, Run::Ended { code: 1, output: Vec::new() });
            assert_eq!(report.memory_bytes, 2 << 16);
        }
    }
}

#[test]
fn too_many_live_exceptions_are_a_local_failure_and_not_an_outcome() {
    let reason = "the program keeps more exceptions alive than their heap holds";
    assert_eq!(respond(&throwing(80_000, true, "")), SandboxResponse::Unable(reason.to_owned()));
}

#[test]
fn the_legacy_encoding_is_refused_with_a_remedy() {
    let response = respond(&program("(tag $e)", "try throw $e catch $e end"));
    assert!(matches!(&response, SandboxResponse::Failed(why) if why.contains("exnref")), "{response:?}");
}

#[test]
fn earlier_rules_have_neither_exceptions_nor_external_references() {
    for declarations in ["(tag $e)", "(global externref (ref.null extern))", "(func (local exnref))"] {
        let response = SandboxChild::start().send(&request(&program(declarations, ""), BOUNDS, Vec::new()));
        assert!(matches!(response, SandboxResponse::Failed(_)), "{declarations}");
    }
}

#[test]
fn all_rules_take_the_parts_of_garbage_collection_that_need_no_heap() {
    for (declarations, start, is_taken) in [
        ("(rec (type (func)) (type (func (param i32))))", "", true),
        ("(global $a i32 (i32.const 4)) (global i32 (global.get $a))", "", true),
        ("", "(drop (ref.test (ref func) (ref.null func)))", true),
        ("(type $pair (struct))", "(drop (struct.new $pair))", false),
        ("(type (array i8))", "", false),
    ] {
        for request in [request, newest_request] {
            let response =
                SandboxChild::start().send(&request(&program(declarations, start), BOUNDS, Vec::new()));
            assert_eq!(matches!(response, SandboxResponse::Compiled(_)), is_taken, "{declarations}{start}");
        }
    }
}

#[test]
fn the_stack_holds_a_million_frames_and_its_end_is_a_local_failure() {
    let down = "(func $down (param i32) (if (local.get 0) (then (call $down (i32.sub (local.get 0) (i32.const 1))))))";
    let deep = program(down, "(call $down (i32.const 1000000))");
    assert_eq!(report(&deep).run, Run::Ended { code: 0, output: Vec::new() });
    let exhausted =
        SandboxResponse::Unable("the program exhausted its stack; make its recursion less deep".into());
    assert_eq!(SandboxChild::start().send(&request(&deep, BOUNDS, vec![input(&[], "")])), exhausted);
    assert_eq!(respond(&program(down, "(call $down (i32.const -1))")), exhausted);
}
