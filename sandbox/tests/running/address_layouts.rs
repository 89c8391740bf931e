//! Tests that `ulimit -v` and `ulimit -d` change no report: a run ends as without them, or this machine is unable.

use std::process::Command;

use job::programs::{Bounds, SandboxResponse};

use crate::{SandboxChild, exceptions::throwing, input, newest_request, request};

const BOUNDS: Bounds = Bounds { instructions: 100_000_000, memory_mib: 4096, output_kib: 4 };

fn limited(flag: char, mib: u64) -> SandboxChild {
    let mut shell = Command::new("sh");
    shell.args([
        "-c",
        &format!("ulimit -{flag} {}; exec \"$0\"", mib << 10),
        env!("CARGO_BIN_EXE_quorate-sandbox"),
    ]);
    // A worker under such a limit sets the first variable too. The second makes the room the same on every machine.
    SandboxChild::spawn(shell.env("MALLOC_ARENA_MAX", "1").env("RAYON_NUM_THREADS", "2"))
}

/// Returns a program that exits with `value`.
fn exiting_with(value: &str) -> Vec<u8> {
    let text = format!(
        r#"(module (import "wasi_snapshot_preview1" "proc_exit" (func $exit (param i32))) (table 1 funcref)
           (memory (export "memory") 1) (data (i32.const 8) "\2a") (func (export "_start") {value} (call $exit)))"#
    );
    text.into_bytes()
}

#[test]
fn a_run_has_the_same_report_under_every_limit_that_it_fits() {
    let programs = [
        "(i32.load (i32.const 8))",
        "(i32.load (i32.const 65532))",
        "(i32.load (i32.const 65533))",
        "(drop (i32.load (i32.const -1))) (i32.const 0)",
        "(i32.load offset=0xffffffff (memory.size))",
        "(i32.load offset=0x20000 (memory.size))",
        "(memory.fill (i32.const 9) (i32.const 1) (i32.const 65536)) (i32.const 0)",
        // Within 1 GiB this growth moves the memory.
        "(i32.store8 (i32.const 9) (memory.grow (i32.const 4500))) (i32.load (i32.const 8))",
        "(memory.grow (i32.const 65536))",
        "(table.grow (ref.null func) (i32.const 1000))",
        "(table.grow (ref.null func) (i32.const 10000000))",
        "(loop (br 0)) (i32.const 0)",
    ]
    .map(exiting_with);
    let runs = || vec![input(&[], ""); 2];
    let mut requests = vec![newest_request(&throwing(8000, true, ""), BOUNDS, runs())];
    for program in &programs {
        requests.extend([request, newest_request].map(|build| build(program, BOUNDS, runs())));
    }
    let mut free = SandboxChild::start();
    let mut others = [limited('v', 8192), limited('v', 1024), limited('d', 800)];
    for (number, request) in requests.iter().enumerate() {
        let expected = free.send(request);
        assert!(matches!(expected, SandboxResponse::Done(_)), "request {number}: {expected:?}");
        for sandbox in &mut others {
            assert_eq!(sandbox.send(request), expected, "request {number}");
        }
    }
}

#[test]
fn a_run_that_does_not_fit_has_no_outcome() {
    let many_tables = format!("(module {} (func (export \"_start\")))", "(table 1 funcref)".repeat(9));
    for mut sandbox in [limited('v', 1024), limited('d', 800)] {
        for program in [&exiting_with("(memory.grow (i32.const 20000))"), many_tables.as_bytes()] {
            for build in [request, newest_request] {
                let response = sandbox.send(&build(program, BOUNDS, vec![input(&[], "")]));
                assert!(matches!(response, SandboxResponse::Unable(_)), "{response:?}");
            }
        }
    }
}
