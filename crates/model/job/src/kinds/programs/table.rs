//! Reads and writes the table `[program]` of a job file.

use std::collections::BTreeSet;

use wire::limits::{
    NAME_BYTES_MAX, PROGRAM_ARGUMENT_BYTES_MAX, PROGRAM_ARGUMENTS_MAX, PROGRAM_BATCH_MAX,
    PROGRAM_DATA_FILES_MAX, PROGRAM_ENVIRONMENT_BYTES_MAX, PROGRAM_EXIT_CODES_MAX, PROGRAM_INSTRUCTIONS_MAX,
    PROGRAM_MEMORY_MIB_MAX, PROGRAM_OUTPUT_KIB_MAX, PROGRAM_OUTPUT_PATHS_BYTES_MAX, PROGRAM_SCRATCH_MIB_MAX,
    PYTHON_PACKAGES_MAX,
};

use super::{
    Bounds, Inputs, IntegerRange, OutputUse, Program, PythonFunction, SandboxKeys,
    fault::ProgramFault,
    placeholders::{ArgumentTemplate, Placeholder},
    python::EXCEPTION_EXIT_CODE,
    python::is_script,
    setup::{is_at_or_below, is_writable_path},
    tree::last_part,
};
use crate::file::{
    AtOffset, JobFaults, JobKeys, Section, TableWriter, TomlField, quoted, relative_path, string,
};

pub(super) const KEYS: JobKeys = JobKeys {
    table: "program",
    known: &[
        "file",
        "check",
        "arguments",
        "placeholders",
        "environment",
        "first",
        "last",
        "step",
        "lines",
        "folder",
        "batch",
        "fold",
        "chain",
        "data",
        "outputs",
        "exit_codes",
        "packages",
        "function",
        "unpack",
        "instructions",
        "memory_mib",
        "output_kib",
        "scratch_mib",
    ],
};

/// The maximum length of the name of a function.
const FUNCTION_BYTES_MAX: usize = 4 * NAME_BYTES_MAX;

/// Returns the value of a key without a default, or `None` if it is invalid.
#[expect(clippy::option_option, reason = "an invalid key differs from an absent one")]
fn optional<T>(field: TomlField<T>) -> Option<Option<T>> {
    field.and_then(|value, _| Some(Some(value))).or(None)
}

pub(super) fn read(section: &Section<'_>, faults: &mut JobFaults) -> Option<Program> {
    let file = section.required("file", "`file = \"search.wasm\"`", faults, Section::relative_path);
    let check = section.relative_path("check", "`check = \"check.wasm\"`", faults);
    let arguments = arguments(section, faults);
    let has_placeholders = section.boolean("placeholders", "`placeholders = true`", faults).or(false);
    let step = section.integer("step", 1..=u64::MAX, "`step = 1_000`", faults).or(1);
    let inputs = inputs(section, step, faults);
    let folds = section.boolean("fold", "`fold = true`", faults).or(false);
    let batch = section.number("batch", 1..=PROGRAM_BATCH_MAX, "`batch = 100`", faults);
    let instructions = section.integer(
        "instructions",
        1..=PROGRAM_INSTRUCTIONS_MAX,
        "`instructions = 10_000_000_000`",
        faults,
    );
    let memory = section.number("memory_mib", 1..=PROGRAM_MEMORY_MIB_MAX, "`memory_mib = 256`", faults);
    let output = section.number("output_kib", 1..=PROGRAM_OUTPUT_KIB_MAX, "`output_kib = 64`", faults);
    let is_chain = section.boolean("chain", "`chain = true`", faults).or(false);
    let data = data(section, faults);
    let sandbox = sandbox_keys(section, faults);
    let packages = packages(section, faults);
    let function = function(section, faults);
    let outputs = match (folds?, is_chain?) {
        (_, true) => OutputUse::Chained,
        (true, false) => OutputUse::Folded,
        (false, false) => OutputUse::Concatenated,
    };
    let inputs = inputs?;
    let program = Program {
        file: file?.value,
        check: optional(check)?,
        arguments: arguments?,
        has_placeholders: has_placeholders?,
        lines_per_run: if matches!(inputs, Inputs::Lines(_)) { step? } else { 1 },
        inputs,
        batch: optional(batch)?,
        outputs,
        data: data?,
        sandbox: Box::new(sandbox?),
        packages: packages?,
        function: optional(function)?,
        instructions: optional(instructions)?,
        memory_mib: optional(memory)?,
        output_kib: output.or(Bounds::default().output_kib)?,
    };
    let are_stages =
        matches!(program.inputs, Inputs::Numbers(_)) && folds == Some(false) && program.batch.is_none();
    let checked = if outputs == OutputUse::Chained && !are_stages {
        Err(("chain", ProgramFault::Chain))
    } else {
        check_combination(&program)
    };
    checked.map_err(|(key, fault)| faults.push(section.offset_of(key), fault)).ok()?;
    Some(program)
}

/// Checks that the keys fit each other. The error names the key at which it is shown.
fn check_combination(program: &Program) -> Result<(), (&'static str, ProgramFault)> {
    if let Inputs::Numbers(numbers) = &program.inputs {
        program.layout(numbers.subranges()).map_err(|fault| ("last", fault))?;
    }
    check_placeholders(program).map_err(|fault| ("arguments", fault))?;
    if !program.packages.is_empty() && !program.has_script() {
        return Err(("packages", ProgramFault::NoScript { key: "packages" }));
    }
    program.function.as_ref().map_or(Ok(()), |function| check_function(program, function))?;
    let counts_exceptions =
        program.sandbox.exit_codes.iter().flatten().any(|code| *code == EXCEPTION_EXIT_CODE);
    if counts_exceptions && is_script(&program.file) {
        return Err(("exit_codes", ProgramFault::ExceptionAsAnswer));
    }
    Ok(())
}

fn check_placeholders(program: &Program) -> Result<(), ProgramFault> {
    let has_numbers = matches!(program.inputs, Inputs::Numbers(_));
    let has_lines = matches!(program.inputs, Inputs::Lines(_));
    let has_files = matches!(program.inputs, Inputs::Directory(_));
    for placeholder in ArgumentTemplate::parse(&program.arguments, program.has_placeholders)?.placeholders() {
        let (applies, needs) = match placeholder {
            Placeholder::Run => continue,
            Placeholder::First | Placeholder::Last => (has_numbers, "`first` and `last`"),
            Placeholder::Line => (has_lines && program.lines_per_run == 1, "`lines`, without `step`"),
            Placeholder::File => (
                has_lines || has_files || program.outputs == OutputUse::Chained,
                "`lines`, `folder` or `chain`",
            ),
            Placeholder::Name => (has_files, "`folder`"),
        };
        if !applies {
            return Err(ProgramFault::PlaceholderWithoutValue { name: placeholder.name(), needs });
        }
    }
    Ok(())
}

fn check_function(program: &Program, function: &PythonFunction) -> Result<(), (&'static str, ProgramFault)> {
    if !is_script(&program.file) {
        return Err(("function", ProgramFault::NoScript { key: "function" }));
    }
    match program.inputs {
        Inputs::None | Inputs::Directory(_) => return Err(("function", ProgramFault::FunctionInputs)),
        Inputs::Numbers(_) if function.unpacks => return Err(("unpack", ProgramFault::Unpack)),
        Inputs::Numbers(_) | Inputs::Lines(_) => {}
    }
    let excluded = [
        ("fold", program.outputs == OutputUse::Folded),
        ("chain", program.outputs == OutputUse::Chained),
        ("placeholders", program.has_placeholders),
        ("exit_codes", program.sandbox.exit_codes.is_some()),
    ];
    match excluded.into_iter().find(|(_, is_set)| *is_set) {
        Some((key, _)) => Err((key, ProgramFault::NotForFunction { key })),
        None => Ok(()),
    }
}

fn arguments(section: &Section<'_>, faults: &mut JobFaults) -> Option<Vec<String>> {
    let read = section.strings("arguments", "`arguments = [\"--depth\", \"7\"]`", faults);
    let read = read.and_then(|texts, offset| {
        let arguments: Vec<String> = texts.texts.iter().map(|text| text.value.to_owned()).collect();
        let bytes = arguments.iter().map(String::len).sum();
        let count = arguments.len();
        let is_good = count <= PROGRAM_ARGUMENTS_MAX
            && bytes <= PROGRAM_ARGUMENT_BYTES_MAX
            && !arguments.iter().any(|argument| argument.contains('\0'));
        if !is_good {
            faults.push(offset, ProgramFault::Arguments { count, bytes });
        }
        (is_good && texts.all_strings).then_some(arguments)
    });
    read.or(Vec::new())
}

/// Reads a list of paths of files or folders.
fn paths(
    section: &Section<'_>,
    key: &'static str,
    example: &str,
    faults: &mut JobFaults,
) -> TomlField<Vec<String>> {
    section.strings(key, example, faults).and_then(|texts, offset| {
        let written = texts.texts.iter().map(|text| text.value.strip_suffix('/').unwrap_or(text.value));
        let written = written.map(|path| path.trim_end_matches("/."));
        let paths = written.map(|path| relative_path(key, path, offset, faults)).collect::<Option<_>>();
        paths.filter(|_| texts.all_strings)
    })
}

fn data(section: &Section<'_>, faults: &mut JobFaults) -> Option<Vec<String>> {
    let read = paths(section, "data", "`data = [\"weights.bin\"]`", faults).and_then(|paths, offset| {
        let names: BTreeSet<&str> = paths.iter().map(|path| last_part(path)).collect();
        let is_good = names.len() == paths.len() && paths.len() <= PROGRAM_DATA_FILES_MAX;
        if !is_good {
            faults.push(offset, ProgramFault::DataFiles { count: paths.len(), names: names.len() });
        }
        is_good.then_some(paths)
    });
    read.or(Vec::new())
}

fn packages(section: &Section<'_>, faults: &mut JobFaults) -> Option<Vec<String>> {
    let example = "`packages = [\"mpmath-1.3.0-py3-none-any.whl\"]`";
    let read = paths(section, "packages", example, faults).and_then(|paths, offset| {
        let is_good = paths.len() <= PYTHON_PACKAGES_MAX;
        if !is_good {
            faults.push(offset, ProgramFault::Packages { count: paths.len() });
        }
        is_good.then_some(paths)
    });
    read.or(Vec::new())
}

fn function(section: &Section<'_>, faults: &mut JobFaults) -> TomlField<PythonFunction> {
    let name = section.string("function", "`function = \"f\"`", faults);
    let unpacks = section.boolean("unpack", "`unpack = true`", faults).or(false);
    if name.is_absent() && unpacks == Some(true) {
        faults.push(section.offset_of("unpack"), ProgramFault::Unpack);
        return TomlField::Invalid;
    }
    name.and_then(|name, offset| {
        // Python decides which characters beyond ASCII a name may have.
        let is_of_name = |sign: char| sign == '_' || sign.is_ascii_alphanumeric() || !sign.is_ascii();
        let is_good = name.len() <= FUNCTION_BYTES_MAX
            && name.starts_with(|first: char| !first.is_ascii_digit())
            && name.chars().all(is_of_name);
        if !is_good {
            faults.push(offset, ProgramFault::FunctionName { name: quoted(name) });
        }
        is_good.then_some(PythonFunction { name: name.to_owned(), unpacks: unpacks? })
    })
}

fn sandbox_keys(section: &Section<'_>, faults: &mut JobFaults) -> Option<SandboxKeys> {
    let environment = environment(section, faults);
    let outputs = outputs(section, faults);
    let exit_codes =
        section.numbers("exit_codes", "`exit_codes = [10, 20]`", faults).and_then(|codes, offset| {
            let codes: Vec<u32> = BTreeSet::from_iter(codes).into_iter().collect();
            let is_good = (1..=PROGRAM_EXIT_CODES_MAX).contains(&codes.len());
            if !is_good {
                faults.push(offset, ProgramFault::ExitCodes { count: codes.len() });
            }
            is_good.then_some(codes)
        });
    let scratch = section.number("scratch_mib", 1..=PROGRAM_SCRATCH_MIB_MAX, "`scratch_mib = 64`", faults);
    Some(SandboxKeys {
        environment: environment?,
        outputs: outputs?,
        exit_codes: optional(exit_codes)?,
        scratch_mib: optional(scratch)?,
    })
}

fn environment(section: &Section<'_>, faults: &mut JobFaults) -> Option<Vec<String>> {
    let read = section.named_strings("environment", "`environment = { SEED = \"7\" }`", faults);
    let read = read.and_then(|values, offset| {
        let mut variables = Vec::new();
        for (name, value) in values {
            if name.is_empty() || name.contains(['=', '\0']) || value.contains('\0') {
                faults.push(offset, ProgramFault::Variable { name: quoted(name) });
                return None;
            }
            variables.push(format!("{name}={value}"));
        }
        let bytes = variables.iter().map(String::len).sum();
        if bytes > PROGRAM_ENVIRONMENT_BYTES_MAX {
            faults.push(offset, ProgramFault::Environment { bytes });
            return None;
        }
        Some(variables)
    });
    read.or(Vec::new())
}

fn outputs(section: &Section<'_>, faults: &mut JobFaults) -> Option<Vec<String>> {
    let read = section.strings("outputs", "`outputs = [\"proof.txt\"]`", faults).and_then(|texts, offset| {
        let bytes = texts.texts.iter().map(|text| text.value.len()).sum();
        if bytes > PROGRAM_OUTPUT_PATHS_BYTES_MAX {
            faults.push(offset, ProgramFault::OutputPaths { bytes });
            return None;
        }
        let mut paths = Vec::<String>::new();
        for text in &texts.texts {
            let path = text.value.trim_start_matches("./");
            let path = path.strip_suffix('/').unwrap_or(path);
            let overlaps = |earlier: &&String| is_at_or_below(path, earlier) || is_at_or_below(earlier, path);
            if !is_writable_path(path) {
                faults.push(text.span.start, ProgramFault::OutputPath { path: quoted(text.value) });
                return None;
            }
            if let Some(earlier) = paths.iter().find(overlaps) {
                let fault = ProgramFault::OutputTwice { path: quoted(path), earlier: quoted(earlier) };
                faults.push(text.span.start, fault);
                return None;
            }
            paths.push(path.to_owned());
        }
        paths.sort();
        texts.all_strings.then_some(paths)
    });
    read.or(Vec::new())
}

/// `step` is `None` if that key is invalid.
fn inputs(section: &Section<'_>, step: Option<u64>, faults: &mut JobFaults) -> Option<Inputs> {
    let numbers = numbers(section, step, faults);
    let lines = section.relative_path("lines", "`lines = \"inputs.txt\"`", faults);
    let folder = section.relative_path("folder", "`folder = \"inputs\"`", faults);
    let given =
        [("first", !numbers.is_absent()), ("lines", !lines.is_absent()), ("folder", !folder.is_absent())];
    let mut given = given.into_iter().filter(|(_, is_given)| *is_given).map(|(key, _)| key);
    if let (Some(first), Some(second)) = (given.next(), given.next()) {
        faults.push(section.offset_of(second), ProgramFault::TwoInputs { first, second });
        return None;
    }
    let numbers = numbers.and_then(|numbers, _| Some(Inputs::Numbers(numbers)));
    let lines = lines.and_then(|path, _| Some(Inputs::Lines(path)));
    let folder = folder.and_then(|path, _| Some(Inputs::Directory(path)));
    let is_given = |field: &TomlField<Inputs>| !field.is_absent();
    [numbers, lines, folder].into_iter().find(is_given).unwrap_or(TomlField::Absent).or(Inputs::None)
}

fn numbers(section: &Section<'_>, step: Option<u64>, faults: &mut JobFaults) -> TomlField<IntegerRange> {
    let steps_numbers = section.has("step") && !section.has("lines");
    if !(section.has("first") || section.has("last") || steps_numbers) {
        return TomlField::Absent;
    }
    let first = section.required("first", "`first = 1`", faults, Section::signed_integer);
    let last = section.required("last", "`last = 1_000_000`", faults, Section::signed_integer);
    let (Some(AtOffset { value: first, offset }), Some(last), Some(step)) = (first, last, step) else {
        return TomlField::Invalid;
    };
    if last.value < first {
        faults.push(last.offset, ProgramFault::EmptyRange { first, last: last.value });
        return TomlField::Invalid;
    }
    TomlField::Valid(AtOffset { value: IntegerRange { first, last: last.value, step }, offset })
}

/// Writes only those keys of version 5 of answers that the job sets.
pub(super) fn write(program: &Program, table: &mut TableWriter) {
    table.text("file", &program.file);
    if let Some(check) = &program.check {
        table.text("check", check);
    }
    table.list("arguments", &program.arguments);
    if program.has_placeholders {
        table.plain("placeholders", true);
    }
    match &program.inputs {
        Inputs::None => {}
        Inputs::Numbers(IntegerRange { first, last, step }) => {
            table.plain("first", first);
            table.plain("last", last);
            table.plain("step", step);
        }
        Inputs::Lines(path) => table.text("lines", path),
        Inputs::Directory(path) => table.text("folder", path),
    }
    if program.lines_per_run != 1 {
        table.plain("step", program.lines_per_run);
    }
    if let Some(batch) = program.batch {
        table.plain("batch", batch);
    }
    table.plain("fold", program.outputs == OutputUse::Folded);
    if program.outputs == OutputUse::Chained {
        table.plain("chain", true);
    }
    if !program.data.is_empty() {
        table.list("data", &program.data);
    }
    if !program.packages.is_empty() {
        table.list("packages", &program.packages);
    }
    if let Some(function) = &program.function {
        table.text("function", &function.name);
        table.plain("unpack", function.unpacks);
    }
    write_sandbox_keys(&program.sandbox, table);
    if let Some(instructions) = program.instructions {
        table.plain("instructions", instructions);
    }
    if let Some(memory_mib) = program.memory_mib {
        table.plain("memory_mib", memory_mib);
    }
    table.plain("output_kib", program.output_kib);
}

fn write_sandbox_keys(keys: &SandboxKeys, table: &mut TableWriter) {
    if !keys.environment.is_empty() {
        // A key cannot be a string of several lines, and a string of JSON is one of TOML, but for one character.
        let key = |name: &str| serde_json::Value::from(name).to_string().replace('\x7f', "\\u007f");
        let variables = keys.environment.iter().filter_map(|variable| variable.split_once('='));
        let entries: Vec<String> =
            variables.map(|(name, value)| format!("{} = {}", key(name), string(value))).collect();
        table.plain("environment", format_args!("{{ {} }}", entries.join(", ")));
    }
    if !keys.outputs.is_empty() {
        table.list("outputs", &keys.outputs);
    }
    if let Some(codes) = &keys.exit_codes {
        table.plain("exit_codes", format_args!("{codes:?}"));
    }
    if let Some(scratch_mib) = keys.scratch_mib {
        table.plain("scratch_mib", scratch_mib);
    }
}
