//! Checks the sandbox's own instruction counter against wasmtime's fuel, which `--fuel` selects. Both must
//! give the same report under every limit.

use job::programs::{
    Bounds, ProgramImage, Run, RunAbort, RunReport, RunSetup, RunTraces, SandboxRequest, SandboxResponse,
    Trap,
};
use rand::{RngExt, SeedableRng, rngs::SmallRng, seq::IndexedRandom};

use crate::{SandboxChild, input, request};

/// The number of random programs, and of functions in each.
const PROGRAMS: u64 = 18;
const FUNCTIONS: usize = 4;
/// More instructions than any of the programs that end needs.
const PLENTY: u64 = 100_000_000;
/// The name under which the sandbox exports its counter.
const COUNTER: &str = "quorate:instructions-left";

/// Steps a generator of random numbers in the program, and gives 8 bits of it.
const DRAW: &str =
    "(global.set $state (i32.add (i32.mul (global.get $state) (i32.const 1664525)) (i32.const 1013904223)))
    (i32.shr_u (global.get $state) (i32.const 24))";
/// Declarations for which wasmtime may charge at instantiation, or whose data a repeated run must get back.
const DECLARATIONS: [&str; 7] = [
    "",
    "(data (i32.const 60) \"overlaps\") (data (i32.const 66) \"both\")",
    "(data (i32.add (i32.const 60) (i32.const 5)) \"computed\") (data (i32.const 70) \"after\")",
    "(data (i32.const 30000000) \"far away\")",
    "(global i32 (i32.add (i32.const 1) (i32.const 2)))",
    "(elem func $f0 $f1)",
    "(elem (i32.const 0) funcref (ref.func $f0))",
];
/// The ways to end a run early.
const ENDINGS: [&str; 7] = [
    "(unreachable)",
    "(call $exit (i32.const 3))",
    "(drop (i32.div_u (i32.const 1) (i32.load (i32.const 32))))",
    "(drop (i32.load (i32.const -1)))",
    "(memory.fill (i32.const -1) (i32.const 0) (i32.const 500))",
    "(drop (memory.grow (i32.const 60000)))",
    "(i32.store (i32.const 4) (i32.const 70000)) (call $print (i32.const 1))",
];

/// The tags of the programs that throw.
const TAGS: &str = "(tag $plain) (tag $other) (tag $number (param i32))";
const THROWS: [&str; 3] = ["(throw $plain)", "(throw $other)", "(throw $number (global.get $state))"];

/// Generates WebAssembly text for functions with random control flow.
struct FlowGenerator {
    random: SmallRng,
    /// The index of the current function, which may call only earlier ones.
    function: usize,
    /// For each label that is open, including the function's, whether it is a loop.
    labels: Vec<bool>,
    has_exceptions: bool,
}

impl FlowGenerator {
    fn condition(&mut self) -> String {
        format!("{DRAW} (i32.lt_u (i32.const {}))", self.random.random_range(20..200))
    }

    fn forward_label(&mut self) -> usize {
        let depths = self.labels.iter().rev().enumerate().filter(|(_, is_loop)| !**is_loop);
        let depths: Vec<usize> = depths.map(|(depth, _)| depth).collect();
        *depths.choose(&mut self.random).expect("the function has one")
    }

    fn any_label(&mut self) -> usize {
        self.random.random_range(0..self.labels.len())
    }

    /// Generates the statements within a new label.
    fn nested(&mut self, is_loop: bool) -> String {
        self.labels.push(is_loop);
        let count = self.random.random_range(0..if self.labels.len() < 3 { 6 } else { 3 });
        let text: String = (0..count).map(|_| self.statement() + "\n").collect();
        let last = match self.random.random_range(0..14) {
            0 => format!("(br {}) (drop (i32.const 0))", self.forward_label()),
            1 | 2 => {
                let first = self.any_label();
                let second = self.any_label();
                let default = self.forward_label();
                format!("{DRAW} (i32.and (i32.const 3)) (br_table {first} {second} {default})")
            }
            3 if self.function > 0 => format!("(return_call $f{})", self.function - 1),
            4 => "(return)".to_owned(),
            5 | 6 if is_loop => format!("{} (br_if {}) (br 0)", self.condition(), self.forward_label()),
            _ if is_loop => format!("{} (br_if 0)", self.condition()),
            _ => String::new(),
        };
        self.labels.pop();
        text + &last
    }

    /// Generates a throw, or a `try_table` whose handlers lead to labels of any kind.
    fn exceptional_statement(&mut self) -> String {
        let throw = THROWS.choose(&mut self.random).expect("there are some");
        let throw = format!("{} (if (then {throw}))", self.condition());
        let kinds = if self.labels.len() < 6 { 6 } else { 1 };
        let kind = self.random.random_range(0..kinds);
        if kind == 0 {
            return throw;
        }
        let plain = self.any_label();
        let all = self.any_label();
        let body = self.nested(false);
        match kind {
            1 => format!("(try_table (catch $plain {plain}) {throw} {body})"),
            2 => format!("(try_table (catch $plain {plain}) (catch_all {all}) {throw} {body})"),
            3 => format!("(try_table (catch_all {all}) {body})"),
            4 => format!(
                "(block $done (block $caught (result i32)
                   (try_table (catch $number $caught) {throw} {} (br_if $done)) (i32.const 5))
                 (global.set $state (i32.xor (global.get $state) (i32.const 9))) (drop))",
                self.condition()
            ),
            _ => format!(
                "(block $done (block $caught (result exnref) (try_table (catch_all_ref $caught) {throw}) (br $done))
                 (call $print (i32.const 2)) (throw_ref))"
            ),
        }
    }

    fn statement(&mut self) -> String {
        if self.has_exceptions && self.random.random_bool(0.3) {
            return self.exceptional_statement();
        }
        let length = *[0, 1, 16, 128, 129, 300].choose(&mut self.random).expect("there are some");
        let kinds = if self.labels.len() < 5 { 22 } else { 15 };
        match self.random.random_range(0..kinds) {
            0 => format!("{} (br_if {})", self.condition(), self.any_label()),
            1 => format!("{} (br_if {})", self.condition(), self.forward_label()),
            2 | 3 if self.function > 0 => format!("(call $f{})", self.random.random_range(0..self.function)),
            4 if self.function > 0 => format!("(call_indirect (i32.const {}))", self.function - 1),
            5 => format!("(memory.fill (i32.const 90) (global.get $state) (i32.const {length}))"),
            6 => format!("(i32.const 100) (i32.const 60) {DRAW} (memory.copy)"),
            // Wasmtime sees that this length is constant.
            7 => format!(
                "(local.set $length (i32.const {length}))
                 (memory.init $passive (i32.const 120) (i32.const 0) (local.get $length))"
            ),
            8 => format!("(call $print (i32.const {}))", self.random.random_range(1..=2)),
            9 => format!("(drop (call $random (i32.const 110) (i32.const {length})))"),
            10 => "(f32.store (i32.const 80) (f32.sqrt (f32.load (i32.const 100)))) (nop)".to_owned(),
            11 => format!(
                "(i32.const 84) (i32.const 1)
                 (loop (param i32) (result i32) (i32.add (i32.const 1)) {} (br_if 0)) (i32.store)",
                self.condition()
            ),
            12 if self.random.random_bool(0.4) => {
                let ending = ENDINGS.choose(&mut self.random).expect("there are some");
                format!("{} (if (then {ending}))", self.condition())
            }
            15 | 16 => format!("(block {})", self.nested(false)),
            17..=19 => format!("(loop {})", self.nested(true)),
            20 => format!("{} (if (then {}))", self.condition(), self.nested(false)),
            21 => format!(
                "{} (if (then {}) (else {}))",
                self.condition(),
                self.nested(false),
                self.nested(false)
            ),
            _ => "(i32.store (i32.const 76) (i32.add (i32.load (i32.const 76)) (global.get $state)))"
                .to_owned(),
        }
    }
}

fn random_program(seed: u64, has_exceptions: bool) -> String {
    let mut generator = FlowGenerator {
        random: SmallRng::seed_from_u64(seed),
        function: 0,
        labels: Vec::new(),
        has_exceptions,
    };
    let mut declarations = String::new();
    for function in 0..FUNCTIONS {
        generator.function = function;
        let body = generator.nested(false);
        declarations.extend(["(func $f", &function.to_string(), " (local $length i32) ", &body, ")\n"]);
    }
    declarations += "(table funcref (elem $f0 $f1 $f2 $f3))";
    declarations += DECLARATIONS.choose(&mut generator.random).expect("there are some");
    let mut calls = ["(call $f3)", "(call $f2)", "(call $f1)", "(call $f3)"].map(str::to_owned);
    if has_exceptions {
        declarations += TAGS;
        calls = calls.map(|call| format!("(block (try_table (catch_all 0) {call}))"));
    }
    let calls = calls.join(" ") + " (call $print (i32.const 1))";
    program(&declarations, &format!("{calls} {}", generator.nested(false).replace("$length", "0")))
}

/// Returns a program whose `$print` writes 80 bytes of its memory to a file descriptor.
fn program(declarations: &str, start: &str) -> String {
    format!(
        "(module
           (import \"wasi_snapshot_preview1\" \"fd_write\" (func $write (param i32 i32 i32 i32) (result i32)))
           (import \"wasi_snapshot_preview1\" \"random_get\" (func $random (param i32 i32) (result i32)))
           (import \"wasi_snapshot_preview1\" \"proc_exit\" (func $exit (param i32)))
           (memory (export \"memory\") 500)
           (global $state (mut i32) (i32.const 1))
           (data (i32.const 0) \"\\38\\00\\00\\00\\50\")
           (data (i32.const 64) \"some text\")
           (data $passive \"{}\")
           (func $print (param i32) (drop (call $write (local.get 0) (i32.const 0) (i32.const 1) (i32.const 8))))
           {declarations}
           (func (export \"_start\") (local i32) {start}))",
        "passive".repeat(50)
    )
}

/// Returns the oldest rules that have the program's instructions.
fn rules_for(program: &str) -> u32 {
    if program.contains(TAGS) { 3 } else { 2 }
}

fn request_for(program: &str, bounds: Bounds) -> SandboxRequest {
    let setup = RunSetup::of_rules(rules_for(program));
    SandboxRequest { setup, ..request(program.as_bytes(), bounds, Vec::new()) }
}

fn compile(sandbox: &mut SandboxChild, program: &str) -> Vec<u8> {
    match sandbox.send(&request_for(program, Bounds::default())) {
        SandboxResponse::Compiled(code) => code,
        other => panic!("{other:?}\n{program}"),
    }
}

/// Runs a program that the sandbox has already, unless `code` is given.
fn run_until(
    sandbox: &mut SandboxChild,
    program: &str,
    code: Option<Vec<u8>>,
    limit: u64,
) -> Result<RunReport, String> {
    let mut order = request_for(program, Bounds { instructions: limit, ..Bounds::default() });
    order.runs.push(input(&[], ""));
    match sandbox.send(&SandboxRequest { program: code.map(ProgramImage::Compiled), ..order }) {
        SandboxResponse::Done(mut reports) => Ok(reports.remove(0)),
        SandboxResponse::Failed(reason) | SandboxResponse::Unable(reason) => Err(reason),
        other => panic!("the request had a run: {other:?}"),
    }
}

fn position(code: &[u8], part: &[u8]) -> Option<usize> {
    code.windows(part.len()).rposition(|window| window == part)
}

/// Drops what the third rules leave open, and nobody votes on. They only estimate the count after a trap or a lack of
/// memory. And they charge a host call after its work, so a run may leave a trace just beyond its limit.
fn comparable(program: &str, report: RunReport) -> RunReport {
    let is_estimated = match report.run {
        Run::Stopped(RunAbort::Trap(Trap::Unreachable | Trap::Exception)) => false,
        Run::Stopped(RunAbort::Trap(_) | RunAbort::Memory) => rules_for(program) == 3,
        _ => false,
    };
    let may_overrun = report.run == Run::Stopped(RunAbort::Instructions) && rules_for(program) == 3;
    RunReport {
        instructions: if is_estimated { 0 } else { report.instructions },
        traces: if may_overrun { RunTraces::default() } else { report.traces },
        ..report
    }
}

/// A sandbox as workers start it, and the reference.
struct ComparedSandboxes {
    own: SandboxChild,
    fuel: SandboxChild,
}

impl ComparedSandboxes {
    fn start() -> Self {
        Self { own: SandboxChild::start(), fuel: SandboxChild::start_with(&["--fuel"]) }
    }

    /// Compares the reports at many limits. Returns how the program ends with plenty of instructions, and
    /// whether it got the sandbox's own counter.
    fn compare(&mut self, program: &str) -> (Run, bool) {
        let code = compile(&mut self.own, program);
        let has_counter = position(&code, COUNTER.as_bytes()).is_some();
        compile(&mut self.fuel, program);
        let full = run_until(&mut self.fuel, program, None, PLENTY).expect("it runs");
        let own = run_until(&mut self.own, program, Some(code), PLENTY).expect("it runs");
        assert_eq!(comparable(program, own), comparable(program, full.clone()), "{program}");
        let exact = full.instructions;
        let around =
            (0..12).chain([20, 40, 80, 130, 300]).flat_map(|by| [exact.saturating_sub(by), exact + by]);
        for limit in around.chain((1..12).map(|part| exact * part / 12)).chain([1, 2, 3]) {
            let [own, reference] = [&mut self.own, &mut self.fuel].map(|sandbox| {
                run_until(sandbox, program, None, limit).map(|report| comparable(program, report))
            });
            assert_eq!(own, reference, "at a limit of {limit}: {program}");
        }
        (full.run, has_counter)
    }
}

#[test]
fn random_programs_end_as_with_fuel_under_every_limit() {
    let mut sandboxes = ComparedSandboxes::start();
    let mut stops = Vec::new();
    let programs = test_scale::at_least(PROGRAMS);
    for seed in 0..programs {
        let (run, has_counter) = sandboxes.compare(&random_program(seed, false));
        assert!(has_counter, "program {seed} was left to fuel");
        if let Run::Stopped(stop) = run {
            stops.push(stop);
        }
    }
    assert!((1..programs / 2).contains(&(stops.len() as u64)), "the programs are too alike: {stops:?}");
}

#[test]
fn random_programs_with_exceptions_end_as_with_fuel_under_every_limit() {
    let mut sandboxes = ComparedSandboxes::start();
    let mut endings = Vec::new();
    for seed in 0..test_scale::cases(PROGRAMS).max(PROGRAMS / 2) {
        let (run, has_counter) = sandboxes.compare(&random_program(seed, true));
        assert!(has_counter, "program {seed} was left to fuel");
        endings.push(run);
    }
    assert!(endings.contains(&Run::Stopped(RunAbort::Trap(Trap::Exception))), "{endings:?}");
    assert!(endings.iter().any(|run| run.result().is_some()), "{endings:?}");
}

#[test]
fn every_way_to_the_label_of_a_handler_is_counted_as_with_fuel() {
    // `$fail` throws if the lowest bit of the turn is set. The other bits choose among the branches.
    let declarations = format!(
        "{TAGS} (global $turn (mut i32) (i32.const 0))
         (func $next (global.set $turn (i32.add (global.get $turn) (i32.const 1))))
         (func $fail (call $next) (if (i32.and (global.get $turn) (i32.const 1)) (then (throw $plain))))"
    );
    let bit = |number: u32| format!("(i32.and (global.get $turn) (i32.const {}))", 1 << number);
    let handled = format!(
        "(try_table (catch $plain 0) (call $fail) (br_if 1 {}) (if {} (then (throw $plain))))
         (if {} (then (br_table 0 1 {})))",
        bit(1),
        bit(2),
        bit(3),
        bit(4)
    );
    let mut sandboxes = ComparedSandboxes::start();
    for body in [
        handled.clone(),
        format!("(block {handled})"),
        format!("(loop {handled})"),
        format!("(try_table {handled})"),
        format!("(if {} (then {handled}))", bit(5)),
        format!("(if {} (then {handled}) (else (drop (i32.const 1))))", bit(5)),
        format!("(if {} (then (drop (i32.const 1))) (else {handled}))", bit(5)),
    ] {
        let declarations =
            format!("{declarations} (func $case (call $next) (call $next) (drop (i32.const 1)) {body})");
        let start = "(loop (call $case) (br_if 0 (i32.lt_u (global.get $turn) (i32.const 300))))";
        let (run, has_counter) = sandboxes.compare(&program(&declarations, start));
        assert!(has_counter && run.result().is_some(), "{body}: {run:?}");
    }
}

#[test]
fn tables_that_share_only_some_labels_are_counted_as_with_fuel() {
    let work = "(drop (i32.const 1))";
    let choice =
        |shift: u32| format!("(i32.and (i32.shr_u (local.get 0) (i32.const {shift})) (i32.const 1))");
    // The last table joins the labels of the other two, which were reached with different counts.
    let start = format!(
        "(loop $again (block $a (block $b (block $c (block $d
           (br_if $a (i32.const 0)) (br_if $b (i32.const 0)) (br_if $d (i32.const 0))
           (if {} (then {work} (br_table $a $b {})))
           (if {} (then {work} {work} (br_table $c $d {})))
           {work} {work} {work} (br_table $b $c {})) {work}) {work}) {work})
         (br_if $again (i32.lt_u (local.tee 0 (i32.add (local.get 0) (i32.const 1))) (i32.const 8))))",
        choice(1),
        choice(0),
        choice(2),
        choice(0),
        choice(0)
    );
    let (run, has_counter) = ComparedSandboxes::start().compare(&program("", &start));
    assert!(has_counter && run.result().is_some(), "{run:?}");
}

#[test]
fn a_loop_of_throws_pays_for_each_of_them() {
    let program =
        program(TAGS, "(loop (try_table (catch_all 0) (call $print (i32.const 1)) (throw $plain)))");
    let mut sandbox = SandboxChild::start();
    compile(&mut sandbox, &program);
    // Without that charge, these instructions would print more than the run may.
    let report = run_until(&mut sandbox, &program, None, 200_000).expect("it runs");
    assert_eq!(report.run, Run::Stopped(RunAbort::Instructions));
}

#[test]
fn every_ending_is_reported_as_with_fuel() {
    let mut sandboxes = ComparedSandboxes::start();
    for ending in ENDINGS {
        // Wasmtime checks its fuel before the first `memory.fill`, but not before the second.
        let start = format!(
            "(call $print (i32.const 2)) (loop (br_if 0 (i32.ne (local.tee 0 (i32.add (local.get 0) (i32.const 1))) (i32.const 9))))
             (memory.fill (i32.const 90) (i32.const 1) (local.get 0))
             (local.set 0 (i32.const 128)) (memory.fill (i32.const 90) (i32.const 1) (local.get 0)) {ending}"
        );
        let (run, has_counter) = sandboxes.compare(&program("", &start));
        assert!(has_counter && !matches!(run, Run::Ended { code: 0, .. }), "{ending}: {run:?}");
    }
}

#[test]
fn programs_that_only_fuel_can_count_are_left_to_it() {
    let mut sandboxes = ComparedSandboxes::start();
    for (declarations, start) in [
        ("(func $first (call $print (i32.const 1))) (start $first)", ""),
        ("(table 20 funcref)", "(table.fill (i32.const 0) (ref.null func) (i32.const 20))"),
        ("", "(block (drop (br_on_null 0 (ref.null func))) (call $print (i32.const 1)))"),
    ] {
        let (run, has_counter) = sandboxes.compare(&program(declarations, start));
        assert!(!has_counter && matches!(run, Run::Ended { code: 0, .. }), "{declarations} {start}: {run:?}");
    }
}

#[test]
fn only_a_run_that_the_counter_cannot_settle_is_repeated() {
    let mut sandbox = SandboxChild::start();
    let stopped = |stop| Some(Run::Stopped(stop));
    for (start, expected) in [
        ("", Some(Run::Ended { code: 0, output: Vec::new() })),
        ("(call $exit (i32.const 3))", Some(Run::Ended { code: 3, output: Vec::new() })),
        ("(unreachable)", stopped(RunAbort::Trap(Trap::Unreachable))),
        ("(loop (br 0))", stopped(RunAbort::Instructions)),
        ("(loop (br_if 0 (i32.const 1)))", stopped(RunAbort::Instructions)),
        ("(return_call 4)", stopped(RunAbort::Instructions)),
        ("(memory.fill (i32.const 0) (i32.const 0) (i32.const 5000))", stopped(RunAbort::Instructions)),
        ("(drop (call $random (i32.const 0) (i32.const 5000)))", stopped(RunAbort::Instructions)),
        ("(drop (i32.load (i32.const -1)))", None),
    ] {
        let program = program("", start);
        // A repetition fails, because the module that it would compile is damaged.
        let mut code = compile(&mut sandbox, &program);
        let source = position(&code, b"\0asm").expect("the compiled program carries its source");
        code[source + 1] = b'x';
        let report = run_until(&mut sandbox, &program, Some(code), 1000);
        assert_eq!(report.ok().map(|report| report.run), expected, "{start}");
    }
}

#[test]
fn a_program_cannot_reach_the_counter() {
    let mut sandbox = SandboxChild::start();
    for (start, mentions) in [
        ("(global.set 1 (i64.const 1000))", "unknown global"),
        ("(local.set 1 (i64.const 1000))", "unknown local"),
    ] {
        let response = sandbox.send(&request(program("", start).as_bytes(), Bounds::default(), Vec::new()));
        assert!(
            matches!(&response, SandboxResponse::Failed(reason) if reason.contains(mentions)),
            "{response:?}"
        );
    }
    let impostor = program(
        &format!("(global $left (export \"{COUNTER}\") (mut i64) (i64.const 0))"),
        "(loop (global.set $left (i64.const 1000000)) (call $print (i32.const 2)) (br 0))",
    );
    let code = compile(&mut sandbox, &impostor);
    let report = run_until(&mut sandbox, &impostor, Some(code), 1000).expect("it runs");
    assert_eq!(report.run, Run::Stopped(RunAbort::Instructions));
}

#[test]
fn the_deepest_recursion_that_fuel_allows_still_works() {
    let mut sandboxes = ComparedSandboxes::start();
    let program = program(
        "(func $down (global.set $state (i32.add (global.get $state) (i32.const 1))) (call $down))",
        "(call $down)",
    );
    compile(&mut sandboxes.fuel, &program);
    compile(&mut sandboxes.own, &program);
    // The highest limit that stops the program before its stack overflows.
    let mut low = 1;
    let mut high = PLENTY;
    while high - low > 1 {
        let middle = u64::midpoint(low, high);
        *(if run_until(&mut sandboxes.fuel, &program, None, middle).is_ok() {
            &mut low
        } else {
            &mut high
        }) = middle;
    }
    let report = run_until(&mut sandboxes.own, &program, None, low).expect("its stack suffices");
    assert_eq!(report.run, Run::Stopped(RunAbort::Instructions));
}

#[test]
fn a_compiled_program_holds_its_data_once() {
    let data = "0123456789".repeat(30_000);
    let code =
        compile(&mut SandboxChild::start(), &program(&format!("(data (i32.const 4096) \"{data}\")"), ""));
    assert!((data.len()..data.len() * 3 / 2).contains(&code.len()), "{} bytes", code.len());
}
