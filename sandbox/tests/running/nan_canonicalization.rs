//! Checks the sandbox's NaN canonicalization on random programs. The reference is Cranelift's built-in
//! canonicalization, which replaces the result of every instruction.

use job::programs::{Bounds, Run, RunReport, RunSetup, SandboxRequest, SandboxResponse};
use rand::{RngExt, SeedableRng, rngs::SmallRng, seq::IndexedRandom};
use wasmtime::{Caller, Config, Engine, Extern, Linker, Memory, Module, Store};

use crate::{SandboxChild, input, request, run};

/// The number of random programs, and of functions in each.
const PROGRAMS: u64 = 5;
const FUNCTIONS: u32 = 24;
/// The size of the memory that the programs write, and the number of 16-byte slots per function.
const MEMORY_BYTES: u32 = 16 * 1024;
const SLOTS: u32 = 16;

/// Ordinary values, infinities and several NaNs.
const DOUBLES: [&str; 10] =
    ["0", "-0", "1.5", "-3", "1e300", "inf", "-inf", "nan", "-nan", "nan:0x8000000000abc"];
const SINGLES: [&str; 9] = ["0", "-0", "2.5", "-7", "3e38", "inf", "-inf", "-nan", "nan:0x400abc"];
/// Shuffles that keep lanes of 8 bytes whole, lanes of 4 bytes, and none.
const SHUFFLES: [&str; 3] = [
    "8 9 10 11 12 13 14 15 16 17 18 19 20 21 22 23",
    "4 5 6 7 0 1 2 3 28 29 30 31 16 17 18 19",
    "1 2 3 4 5 6 7 8 9 10 11 12 13 14 15 16",
];

/// Generates WebAssembly text for random floating-point functions that store all their results.
struct WatGenerator {
    random: SmallRng,
    /// The index of the current function, which may call only earlier ones.
    function: u32,
}

impl WatGenerator {
    fn one_of<'t>(&mut self, texts: &[&'t str]) -> &'t str {
        texts.choose(&mut self.random).expect("there are some")
    }

    fn slot(&mut self) -> u32 {
        1024 + 16 * (self.function * SLOTS + self.random.random_range(0..SLOTS))
    }

    /// Generates an `f64` expression nested at most `depth` levels deep.
    fn double(&mut self, depth: u32) -> String {
        if depth == 0 {
            return match self.random.random_range(0..3) {
                0 => format!("(f64.const {})", self.one_of(&DOUBLES)),
                1 => format!("(f64.load (i32.const {}))", self.slot()),
                _ => format!("(local.get $d{})", self.random.random_range(0..3)),
            };
        }
        let next = depth - 1;
        match self.random.random_range(0..20) {
            0..=6 => {
                let operator = self.one_of(&["add", "sub", "mul", "div", "min", "max"]);
                format!("(f64.{operator} {} {})", self.double(next), self.double(next))
            }
            9 | 10 => {
                let operator = self.one_of(&["sqrt", "neg", "abs", "ceil", "floor", "trunc", "nearest"]);
                format!("(f64.{operator} {})", self.double(next))
            }
            11 => format!("(f64.copysign {} {})", self.double(next), self.double(next)),
            12 => format!("(f64.promote_f32 {})", self.single(next)),
            13 => format!("(select {} {} {})", self.double(next), self.double(next), self.condition(next)),
            14 => format!(
                "(if (result f64) {} (then {}) (else {}))",
                self.condition(next),
                self.double(next),
                self.double(next)
            ),
            7 | 8 | 15 => format!("(local.tee $d{} {})", self.random.random_range(0..3), self.double(next)),
            16 => format!("(f64.reinterpret_i64 (i64.xor (i64.const 1) {}))", self.bits(next)),
            17 => format!("(f64x2.extract_lane 1 {})", self.vector(next)),
            18 if self.function > 0 => format!(
                "(call $f{} {} {})",
                self.random.random_range(0..self.function),
                self.double(next),
                self.single(next)
            ),
            _ => format!(
                "(block $out (result f64) (br_if $out {} {}) (drop) {})",
                self.double(next),
                self.condition(next),
                self.double(next)
            ),
        }
    }

    fn single(&mut self, depth: u32) -> String {
        if depth == 0 {
            return match self.random.random_range(0..3) {
                0 => format!("(f32.const {})", self.one_of(&SINGLES)),
                1 => format!("(f32.load (i32.const {}))", self.slot()),
                _ => format!("(local.get $s{})", self.random.random_range(0..2)),
            };
        }
        let next = depth - 1;
        match self.random.random_range(0..8) {
            0..=4 => {
                let operator = self.one_of(&["add", "sub", "mul", "div", "min", "max", "copysign"]);
                format!("(f32.{operator} {} {})", self.single(next), self.single(next))
            }
            5 => format!("(f32.sqrt {})", self.single(next)),
            6 => format!("(f32.demote_f64 {})", self.double(next)),
            _ => format!("(f32x4.extract_lane 2 {})", self.vector(next)),
        }
    }

    fn vector(&mut self, depth: u32) -> String {
        if depth == 0 {
            return match self.random.random_range(0..4) {
                0 => format!("(v128.load (i32.const {}))", self.slot()),
                1 => format!("(v128.const f64x2 {} {})", self.one_of(&DOUBLES), self.one_of(&DOUBLES)),
                2 => format!("(v128.const f32x4 {})", [(); 4].map(|()| self.one_of(&SINGLES)).join(" ")),
                _ => "(local.get $v)".to_owned(),
            };
        }
        let next = depth - 1;
        let shape = self.one_of(&["f64x2", "f32x4"]);
        match self.random.random_range(0..12) {
            0..=3 => {
                let operator = self.one_of(&["add", "sub", "mul", "div", "min", "max", "pmin", "pmax"]);
                format!("({shape}.{operator} {} {})", self.vector(next), self.vector(next))
            }
            4 => format!("(f64x2.splat {})", self.double(next)),
            5 => format!("(f32x4.splat {})", self.single(next)),
            6 => format!(
                "(i8x16.shuffle {} {} {})",
                self.one_of(&SHUFFLES),
                self.vector(next),
                self.vector(next)
            ),
            7 => format!(
                "({} {})",
                self.one_of(&["f32x4.demote_f64x2_zero", "f64x2.promote_low_f32x4"]),
                self.vector(next)
            ),
            8 => format!("(local.tee $v {})", self.vector(next)),
            _ => format!("({shape}.{} {})", self.one_of(&["sqrt", "neg", "abs"]), self.vector(next)),
        }
    }

    /// Generates a condition. Only some of the variants can observe NaN bits.
    fn condition(&mut self, depth: u32) -> String {
        match self.random.random_range(0..4) {
            0 => format!("(f32.ge {} {})", self.single(depth), self.single(depth)),
            1 => format!("(i64.gt_s {} (i64.const 0))", self.bits(depth)),
            2 => format!("(i32.trunc_sat_f64_s {})", self.double(depth)),
            _ => format!("(f64.lt {} {})", self.double(depth), self.double(depth)),
        }
    }

    fn bits(&mut self, depth: u32) -> String {
        format!("(i64.reinterpret_f64 {})", self.double(depth))
    }

    fn statement(&mut self) -> String {
        let slot = self.slot();
        match self.random.random_range(0..8) {
            0..=2 => format!("(f64.store (i32.const {slot}) {})", self.double(4)),
            3 => format!("(f32.store (i32.const {slot}) {})", self.single(3)),
            4 => format!("(v128.store (i32.const {slot}) {})", self.vector(3)),
            5 => format!("(local.set $s{} {})", self.random.random_range(0..2), self.single(3)),
            6 => format!("(if {} (then (nop) (local.set $d1 {})))", self.condition(2), self.double(3)),
            _ => format!("(local.set $d{} {})", self.random.random_range(0..3), self.double(4)),
        }
    }

    fn function(&mut self) -> String {
        let [before, within]: [String; 2] =
            [3, 4].map(|count| (0..count).map(|_| self.statement() + "\n").collect());
        let variables: String = [("f64", "d0"), ("f64", "d1"), ("f64", "d2"), ("f32", "s0"), ("f32", "s1")]
            .map(|(kind, name)| format!("({kind}.store (i32.const {}) (local.get ${name}))\n", self.slot()))
            .concat();
        let number = self.function;
        let result = self.double(3);
        format!(
            "(func $f{number} (param $d0 f64) (param $s0 f32) (result f64)
               (local $d1 f64) (local $d2 f64) (local $s1 f32) (local $v v128) (local $turn i32)
               {before}
               (loop $again {within}
                 (br_if $again (i32.lt_u (local.tee $turn (i32.add (local.get $turn) (i32.const 1))) (i32.const 3))))
               {variables}
               {result})"
        )
    }
}

/// Generates a program that ends by writing its memory to standard output.
fn program(seed: u64) -> String {
    let mut generator = WatGenerator { random: SmallRng::seed_from_u64(seed), function: 0 };
    let mut functions = String::new();
    let mut calls = String::new();
    for function in 0..FUNCTIONS {
        generator.function = function;
        functions += &generator.function();
        let double = generator.one_of(&DOUBLES);
        let single = generator.one_of(&SINGLES);
        let offset = 64 + 8 * function;
        let call = format!("(call $f{function} (f64.const {double}) (f32.const {single}))");
        calls.extend(["(f64.store (i32.const ", &offset.to_string(), ") ", &call, ")\n"]);
    }
    program_of(&functions, &calls)
}

/// Returns a program that runs `calls`, and then writes its memory to standard output.
fn program_of(functions: &str, calls: &str) -> String {
    format!(
        "(module
           (import \"wasi_snapshot_preview1\" \"fd_write\" (func $write (param i32 i32 i32 i32) (result i32)))
           (memory (export \"memory\") 1)
           (data (i32.const 1024) \"\\01\\02\\03\\04\\05\\06\\f7\\ff\\07\\08\\09\\0a\\0b\\0c\\f9\\7f\\01\\00\\00\\ff\\01\\00\\c0\\ff\")
           {functions}
           (func (export \"_start\")
             {calls}
             (i32.store (i32.const 0) (i32.const 64))
             (i32.store (i32.const 4) (i32.const {}))
             (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))))",
        MEMORY_BYTES - 64
    )
}

/// Runs `program` with Cranelift's NaN canonicalization. Returns its output and the fuel consumed.
fn run_reference(program: &str) -> (Vec<u8>, u64) {
    let mut config = Config::new();
    config.consume_fuel(true).cranelift_nan_canonicalization(true);
    let engine = Engine::new(&config).expect("it starts");
    let module = Module::new(&engine, wat::parse_str(program).expect("a program")).expect("a program");
    let mut linker = Linker::new(&engine);
    let write = |mut caller: Caller<'_, Vec<u8>>, _: i32, _: i32, _: i32, _: i32| {
        let memory: Memory = caller.get_export("memory").and_then(Extern::into_memory).expect("one");
        let written = memory.data(&caller)[64..MEMORY_BYTES as usize].to_vec();
        *caller.data_mut() = written;
        0
    };
    linker.func_wrap("wasi_snapshot_preview1", "fd_write", write).expect("the only one");
    let mut store = Store::new(&engine, Vec::new());
    store.set_fuel(u64::MAX / 4).expect("it is counted");
    let instance = linker.instantiate(&mut store, &module).expect("it fits");
    let start = instance.get_typed_func::<(), ()>(&mut store, "_start").expect("it has one");
    start.call(&mut store, ()).expect("it ends");
    let left = store.get_fuel().expect("it is counted");
    (store.into_data(), u64::MAX / 4 - left)
}

#[test]
fn a_vector_of_nans_has_canonical_bits_after_any_two_instructions() {
    let shapes = ["f32x4", "f64x2"];
    let mut steps = vec!["f32x4.demote_f64x2_zero".to_owned(), "f64x2.promote_low_f32x4".to_owned()];
    steps.extend(SHUFFLES.map(|lanes| format!("(v128.const f64x2 1 2) i8x16.shuffle {lanes}")));
    for shape in shapes {
        steps.extend(["neg", "abs"].map(|name| format!("{shape}.{name}")));
        steps.extend(["add", "pmin", "pmax"].map(|name| format!("(v128.const f64x2 1 2) {shape}.{name}")));
        steps.push(format!("{shape}.extract_lane 1 {}.sqrt {shape}.splat", &shape[..3]));
    }
    let mut stores = String::new();
    let mut address = 2048;
    for shape in shapes {
        for (first, second) in steps.iter().flat_map(|first| steps.iter().map(move |second| (first, second)))
        {
            // The root of a negative number is a NaN whose sign depends on the CPU.
            let root = format!("(i32.const {address}) ({shape}.sqrt (v128.load (i32.const 64)))");
            stores.extend([&root, " ", first, " ", second, " v128.store\n"]);
            address += 16;
        }
    }
    let program = program_of(
        "(data (i32.const 64) \"\\01\\02\\03\\c4\\05\\06\\07\\c8\\09\\0a\\0b\\cc\\0d\\0e\\0f\\c0\")",
        &stores,
    );
    let report = run(program.as_bytes(), Bounds::default(), input(&[], "")).expect("it runs");
    assert!(report.run == Run::Ended { code: 0, output: run_reference(&program).0 }, "the bits differ");
}

#[test]
fn a_nan_has_canonical_bits_wherever_an_exception_takes_it() {
    let mut functions =
        "(data (i32.const 64) \"\\01\\02\\03\\c4\\05\\06\\07\\c8\\09\\0a\\0b\\cc\\0d\\0e\\0f\\c0\")
        (tag $empty) (func $fail (throw $empty))"
            .to_owned();
    let mut calls = String::new();
    let mut address = 2048;
    for (kind, shape) in [("f32", "f32"), ("f64", "f64"), ("v128", "f32x4"), ("v128", "f64x2")] {
        let nan = format!("({shape}.sqrt ({kind}.load (i32.const 64)))");
        let other = format!("({kind}.load (i32.const 64))");
        let tag = format!("$tag_{shape}");
        functions.extend([format!("(tag {tag} (param {kind})) (func $throw_{shape} (throw {tag} {nan}))")]);
        let catch =
            |body: &str| format!("(block (result {kind}) (try_table (catch {tag} 0) {body}) {other})");
        for path in [
            // In the payload.
            catch(&format!("(throw {tag} {nan})")),
            catch(&format!("(call $throw_{shape})")),
            catch(&format!("(local.set 0 {nan}) (throw {tag} (local.get 0))")),
            catch(&format!(
                "(block (result exnref) (try_table (catch_all_ref 0) (throw {tag} {nan})) (unreachable)) (throw_ref)"
            )),
            // In a local that only the handler sees.
            format!(
                "(block (try_table (catch_all 0) (local.set 0 {nan}) (call $fail) (local.set 0 {other}))) (local.get 0)"
            ),
            // On the stack: below the handler, as a parameter, and as a result.
            format!("{nan} (block (try_table (catch_all 0) (call $fail)))"),
            format!(
                "(block (result {kind}) {nan} (try_table (param {kind}) (catch {tag} 0) (throw {tag})) {other})"
            ),
            format!("(try_table (result {kind}) {nan})"),
        ] {
            functions.extend([format!(
                "(func $at{address} (local {kind}) (i32.const {address}) {path} ({kind}.store))\n"
            )]);
            calls.extend([format!("(call $at{address})")]);
            address += 16;
        }
    }
    let program = program_of(&functions, &calls);
    let order = request(program.as_bytes(), Bounds::default(), vec![input(&[], "")]);
    let response = SandboxChild::start().send(&SandboxRequest { setup: RunSetup::of_rules(3), ..order });
    let SandboxResponse::Done(reports) = response else { panic!("{response:?}") };
    assert!(reports[0].run == Run::Ended { code: 0, output: run_reference(&program).0 }, "the bits differ");
}

#[test]
fn nan_bits_and_fuel_match_cranelifts_canonicalization() {
    let mut sandbox = SandboxChild::start();
    let mut nan_count = 0;
    for seed in 0..test_scale::at_least(PROGRAMS) {
        let program = program(seed);
        let bounds = Bounds { output_kib: 16, ..Bounds::default() };
        let report = match sandbox.send(&request(program.as_bytes(), bounds, vec![input(&[], "")])) {
            SandboxResponse::Done(report) => report.into_iter().next().expect("one run"),
            other => panic!("program {seed}: {other:?}"),
        };
        let (written, instructions) = run_reference(&program);
        let RunReport { run: Run::Ended { code: 0, output }, .. } = &report else {
            panic!("program {seed}: {report:?}")
        };
        let differences: Vec<usize> =
            (0..written.len()).filter(|offset| written[*offset] != output[*offset]).collect();
        assert!(differences.is_empty(), "program {seed} differs at {differences:?}");
        // The sandbox also charges for `fd_write`: one unit per iovec and per byte.
        let writing = 1 + written.len() as u64;
        assert_eq!(report.instructions, instructions + writing, "program {seed}");
        nan_count += written.chunks(8).filter(|bytes| bytes.ends_with(&[0xf8, 0x7f])).count();
    }
    assert!(nan_count > 100, "{nan_count} results are NaN, too few for a meaningful test");
}
