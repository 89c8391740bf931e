//! Finds what may give a program an output that its user does not expect, and on which all workers would still agree.
//! Some of it shows in the module, and some in the traces of a run.

use std::{
    io::{self, Write as _},
    process::{Command, Stdio},
};

use job::{
    programs::{Code, ConstructorOrder, ModuleTraits, Program, ProgramTask, ProgramTasks, RunReport},
    strict_toml::quoted,
};
use wire::codec;
use worker::programs::Sandboxes;

use crate::kinds::traits::JobWarning;

/// The flags that give C and C++ a stack of 8 MiB whose overflow ends the run.
pub(super) const STACK_FLAGS: &str = "-Wl,-z,stack-size=8388608,--stack-first";
/// The placeholders that pass a run's input as an argument.
const INPUT_PLACEHOLDERS: [&str; 3] = ["{line}", "{file}", "{name}"];

/// Returns the warnings about the job's modules. Compiles and runs nothing.
pub(super) fn of_modules(program: &Program, tasks: &ProgramTasks) -> Vec<JobWarning> {
    let setup = &tasks.first().setup;
    let mut warnings = Vec::new();
    if setup.script.is_none() {
        warnings.extend(of_module(&program.file, tasks.files().program()));
    }
    if let (Some(path), Some(code), None) = (&program.check, tasks.files().check(), &setup.check_script) {
        warnings.extend(of_module(path, code));
    }
    warnings
}

fn of_module(path: &str, code: &Code) -> Vec<JobWarning> {
    let name = quoted(path);
    let traits = match traits_of(code) {
        Ok(traits) => traits,
        Err(error) => {
            let message = format!("{name} was not inspected: {error}");
            return vec![JobWarning { kind: JobWarning::NOT_INSPECTED, message }];
        }
    };
    let stack = traits.has_unguarded_stack.then(|| JobWarning {
        kind: "unguarded_stack",
        message: format!(
            "the stack of {name} grows down into its static data, so an overflow changes the output and all workers \
             still agree; link it with {STACK_FLAGS}"
        ),
    });
    let constructors = traits.constructors.map(|order| {
        let when = match order {
            ConstructorOrder::BeforeAndAfter => "run again in each run, after `prepare`, and reset what it stored there",
            ConstructorOrder::OnlyAfter => "run only after `prepare`, which finds these objects uninitialised",
        };
        JobWarning {
            kind: "constructors",
            message: format!(
                "the constructors of the global objects in {name} {when}; let `prepare` use only plain globals, \
                 such as a pointer to what it allocates"
            ),
        }
    });
    stack.into_iter().chain(constructors).collect()
}

/// Has the sandbox read a module, because only it has a parser.
fn traits_of(code: &Code) -> io::Result<ModuleTraits> {
    let sandboxes = Sandboxes::next_to_current_exe().map_err(io::Error::other)?;
    let mut command = Command::new(sandboxes.executable());
    command.arg("--traits").stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::null());
    let mut child = command.spawn()?;
    // The sandbox reads everything before it writes. If it stops reading, its exit status shows that.
    let _ = child.stdin.take().map(|mut input| input.write_all(&code.bytes));
    let output = child.wait_with_output()?;
    if !output.status.success() {
        return Err(io::Error::other("the sandbox cannot read it, or has another version"));
    }
    codec::decode("traits of a module", &output.stdout, output.stdout.len()).map_err(io::Error::other)
}

/// Returns the warnings that follow from some runs of the job whose first task is `task`.
pub(super) fn of_runs(task: &ProgramTask, runs: &[RunReport]) -> Vec<JobWarning> {
    let mut warnings = Vec::new();
    let mut warn = |kind, message: &str| warnings.push(JobWarning { kind, message: message.to_owned() });
    // Python's launcher seeds its generator again in each run.
    if task.setup.script.is_none() && runs.iter().any(|report| report.traces.has_prepared_random) {
        warn(
            "random_in_prepare",
            "`prepare` drew random numbers, and they are the same for every run; if it seeds a generator, seed that \
             again in each run",
        );
    }
    let passes_input = |argument: &String| INPUT_PLACEHOLDERS.iter().any(|name| argument.contains(name));
    let is_input_passed = task.setup.has_placeholders && task.arguments.iter().any(passes_input);
    let is_unread = |report: &RunReport| report.traces.has_unread_input;
    // A run that failed may just not have come to its input.
    let has_answer = runs.iter().any(|report| report.run.result().is_some());
    if !is_input_passed && has_answer && runs.iter().all(is_unread) {
        warn(
            "unread_input",
            "the program did not read its input, which is on standard input; to pass it as an argument, set \
             `placeholders = true` and write {line} or {file} in `arguments`",
        );
    }
    if runs.iter().any(|report| report.traces.has_filled_scratch) {
        warn("full_scratch", "a run had no room left for its files, so a write failed; raise `scratch_mib`");
    }
    warnings
}
