//! Checks the sandbox's own instruction counter against wasmtime's fuel, which `--fuel` selects. Both must
//! give the same report under every limit.

use job::programs::{Bounds, ProgramImage, Run, RunAbort, RunReport, SandboxRequest, SandboxResponse, Trap};
use rand::{Rng, SeedableRng, rngs::SmallRng, seq::SliceRandom};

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

/// Generates WebAssembly text for functions with random control flow.
struct FlowGenerator {
    random: SmallRng,
    /// The index of the current function, which may call only earlier ones.
    function: usize,
    /// For each label that is open, including the function's, whether it is a loop.
    labels: Vec<bool>,
}

impl FlowGenerator {
    fn condition(&mut self) -> String {
        format!("{DRAW} (i32.lt_u (i32.const {}))", self.random.gen_range(20..200))
    }

    fn forward_label(&mut self) -> usize {
        let depths = self.labels.iter().rev().enumerate().filter(|(_, is_loop)| !**is_loop);
        let depths: Vec<usize> = depths.map(|(depth, _)| depth).collect();
        *depths.choose(&mut self.random).expect("the function has one")
    }

    fn any_label(&mut self) -> usize {
        self.random.gen_range(0..self.labels.len())
    }

    /// Generates the statements within a new label.
    fn nested(&mut self, is_loop: bool) -> String {
        self.labels.push(is_loop);
        let count = self.random.gen_range(0..if self.labels.len() < 3 { 6 } else { 3 });
        let text: String = (0..count).map(|_| self.statement() + "\n").collect();
        let last = match self.random.gen_range(0..14) {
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

    fn statement(&mut self) -> String {
        let length = *[0, 1, 16, 128, 129, 300].choose(&mut self.random).expect("there are some");
        let kinds = if self.labels.len() < 5 { 22 } else { 15 };
        match self.random.gen_range(0..kinds) {
            0 => format!("{} (br_if {})", self.condition(), self.any_label()),
            1 => format!("{} (br_if {})", self.condition(), self.forward_label()),
            2 | 3 if self.function > 0 => format!("(call $f{})", self.random.gen_range(0..self.function)),
            4 if self.function > 0 => format!("(call_indirect (i32.const {}))", self.function - 1),
            5 => format!("(memory.fill (i32.const 90) (global.get $state) (i32.const {length}))"),
            6 => format!("(i32.const 100) (i32.const 60) {DRAW} (memory.copy)"),
            // Wasmtime sees that this length is constant.
            7 => format!(
                "(local.set $length (i32.const {length}))
                 (memory.init $passive (i32.const 120) (i32.const 0) (local.get $length))"
            ),
            8 => format!("(call $print (i32.const {}))", self.random.gen_range(1..=2)),
            9 => format!("(drop (call $random (i32.const 110) (i32.const {length})))"),
            10 => "(f32.store (i32.const 80) (f32.sqrt (f32.load (i32.const 100)))) (nop)".to_owned(),
            11 => format!(
                "(i32.const 84) (i32.const 1)
                 (loop (param i32) (result i32) (i32.add (i32.const 1)) {} (br_if 0)) (i32.store)",
                self.condition()
            ),
            12 if self.random.gen_bool(0.4) => {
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

fn random_program(seed: u64) -> String {
    let mut generator =
        FlowGenerator { random: SmallRng::seed_from_u64(seed), function: 0, labels: Vec::new() };
    let mut declarations = String::new();
    for function in 0..FUNCTIONS {
        generator.function = function;
        let body = generator.nested(false);
        declarations.extend(["(func $f", &function.to_string(), " (local $length i32) ", &body, ")\n"]);
    }
    declarations += "(table funcref (elem $f0 $f1 $f2 $f3))";
    declarations += DECLARATIONS.choose(&mut generator.random).expect("there are some");
    let calls = "(call $f3) (call $f2) (call $f1) (call $f3) (call $print (i32.const 1))";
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

fn compile(sandbox: &mut SandboxChild, program: &str) -> Vec<u8> {
    match sandbox.send(&request(program.as_bytes(), Bounds::default(), Vec::new())) {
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
    let order = request(
        program.as_bytes(),
        Bounds { instructions: limit, ..Bounds::default() },
        vec![input(&[], "")],
    );
    match sandbox.send(&SandboxRequest { program: code.map(ProgramImage::Compiled), ..order }) {
        SandboxResponse::Done(mut reports) => Ok(reports.remove(0)),
        SandboxResponse::Failed(reason) => Err(reason),
        SandboxResponse::Compiled(_) | SandboxResponse::Prepared { .. } => panic!("the request had a run"),
    }
}

fn position(code: &[u8], part: &[u8]) -> Option<usize> {
    code.windows(part.len()).rposition(|window| window == part)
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
        assert_eq!(run_until(&mut self.own, program, Some(code), PLENTY).as_ref(), Ok(&full), "{program}");
        let exact = full.instructions;
        let around =
            (0..12).chain([20, 40, 80, 130, 300]).flat_map(|by| [exact.saturating_sub(by), exact + by]);
        for limit in around.chain((1..12).map(|part| exact * part / 12)).chain([1, 2, 3]) {
            let [own, reference] =
                [&mut self.own, &mut self.fuel].map(|sandbox| run_until(sandbox, program, None, limit));
            assert_eq!(own, reference, "at a limit of {limit}: {program}");
        }
        (full.run, has_counter)
    }
}

#[test]
fn random_programs_end_as_with_fuel_under_every_limit() {
    let mut sandboxes = ComparedSandboxes::start();
    let mut stops = Vec::new();
    for seed in 0..PROGRAMS {
        let (run, has_counter) = sandboxes.compare(&random_program(seed));
        assert!(has_counter, "program {seed} was left to fuel");
        if let Run::Stopped(stop) = run {
            stops.push(stop);
        }
    }
    assert!((1..PROGRAMS / 2).contains(&(stops.len() as u64)), "the programs are too alike: {stops:?}");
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
