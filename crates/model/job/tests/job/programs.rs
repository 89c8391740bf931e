//! Tests the keys of `[program]`, the tasks that follow from them, and what is said about their runs.

use std::sync::Arc;

use job::{
    Attachment, AttachmentData, DirectoryFile, JobSpec,
    answers::Version,
    history::plan_for_version,
    outcome::Outcome,
    pieces::PieceList,
    plan::{Plan, ResultAssembler, VoteEnding},
    programs::{OutputFile, ProgramTask, ProgramTasks, Run, RunAbort},
    task::Task,
};
use proptest::prelude::*;
use wire::{conclusion::Conclusion, status::JobState};

const LINES: &str = "\"a\"\n\n[1, 2]\n\"c\"\n";

fn parse(keys: &str) -> Result<JobSpec, String> {
    let file = if keys.contains("file =") { "" } else { "file = 'p.wat'\n" };
    JobSpec::parse(&format!("name = 'x'\nkind = 'program'\n[program]\n{file}{keys}\n"))
        .map_err(|errors| errors.to_string())
}

struct PackedJob {
    spec: JobSpec,
    file: Option<Arc<str>>,
    plan: Plan,
}

fn pack(keys: &str, lines: &str) -> Result<PackedJob, String> {
    let spec = parse(keys)?;
    let load = |wanted| match wanted {
        Attachment::Text("p.wat") => AttachmentData::Text("(module)".to_owned()),
        Attachment::Text(_) => AttachmentData::Text(lines.to_owned()),
        Attachment::Script(_) => AttachmentData::Bytes(b"pass".to_vec()),
        Attachment::Directory(_) => {
            let file = |name: &str| DirectoryFile { name: name.to_owned(), bytes: b"p cnf".to_vec() };
            AttachmentData::Directory(vec![file("a b.cnf"), file("ö.cnf")])
        }
        Attachment::Data("tree") | Attachment::Package(_) => {
            AttachmentData::Tree(PieceList::cut([vec![0; 8]]).0)
        }
        _ => AttachmentData::Pieces(PieceList::cut([vec![1]]).0),
    };
    let packed = spec
        .normalize(spec.attachments().into_iter().map(load).collect())
        .map_err(|errors| errors.to_string())?;
    let plan = Plan::new(&spec, packed.file.clone()).map_err(|errors| errors.to_string())?;
    Ok(PackedJob { spec, file: packed.file, plan: plan.with_item_names(packed.item_names) })
}

fn plan(keys: &str) -> Plan {
    pack(keys, LINES).expect("a valid job").plan
}

fn tasks(plan: &Plan) -> &ProgramTasks {
    plan.task_list().expect("a program")
}

fn task(keys: &str) -> ProgramTask {
    tasks(&plan(keys)).first().clone()
}

fn ended(code: u32, output: &str) -> Run {
    Run::Ended { code, output: output.into() }
}

fn finished(code: u32, output: &str, files: &[(&str, &str)]) -> Run {
    let files =
        files.iter().map(|file| OutputFile { path: file.0.to_owned(), bytes: file.1.into() }).collect();
    Run::Finished { code, is_answer: true, output: output.into(), files }
}

/// Returns the conclusion and the value of a job with one run in each task.
fn conclude(plan: &Plan, runs: &[Run]) -> (Conclusion, String) {
    let mut value = Vec::new();
    let mut assembler = ResultAssembler::new(plan);
    for run in runs {
        assembler.push(Some(&vec![run.clone()].into()), &mut value).expect("it fits");
    }
    let vote = VoteEnding {
        state: JobState::Reconciled,
        accepted: runs.len() as u64,
        failed: 0,
        unchecked: None,
        voided: None,
    };
    let conclusion = assembler.reading(&mut value).expect("it fits").conclude(&vote);
    (conclusion, String::from_utf8(value).expect("text"))
}

fn difference(plan: &Plan, index: u64, accepted: Run, other: Run) -> String {
    plan.describe_difference(index, &vec![accepted].into(), &vec![other].into()).expect("they differ")
}

#[test]
fn each_mistake_in_a_key_is_named_with_its_remedy() {
    let long = "x".repeat(17_000);
    for (keys, expected) in [
        ("environment = { A = 1 }", "`A` must be a string, not an integer"),
        ("environment = ['A=1']", "must be a table of strings"),
        ("environment = { 'A=B' = '1' }", "the variable `A=B` is invalid"),
        (&format!("environment = {{ A = '{long}' }}"), "`environment` has 17002 bytes"),
        ("outputs = ['../x']", "`../x` cannot be an output"),
        ("outputs = ['/tmp/x']", "`/tmp/x` cannot be an output"),
        ("outputs = ['data/x']", "outside the read-only folders"),
        ("outputs = ['.']", "`.` cannot be an output"),
        ("outputs = ['out/a', './out/']", "has both `out/a` and `out`"),
        (&format!("outputs = ['{long}']"), "`outputs` has 17000 bytes"),
        ("exit_codes = []", "`exit_codes` has 0 codes"),
        ("exit_codes = 10", "must be a list of integers, not an integer"),
        ("exit_codes = ['10']", "not a list with a string in it"),
        ("exit_codes = [-1]", "`exit_codes` is -1; it must be from 0 to"),
        ("scratch_mib = 4097", "it must be from 1 to 4096"),
        ("placeholders = true\narguments = ['{number}']", "`{number}` is no placeholder"),
        ("placeholders = true\narguments = ['a}']", "belongs to no placeholder"),
        ("placeholders = true\narguments = ['{run']", "belongs to no placeholder"),
        ("placeholders = true\narguments = ['{first}']", "it needs `first` and `last`"),
        ("placeholders = true\narguments = ['{name}']\nlines = 'l'", "it needs `folder`"),
        ("placeholders = true\narguments = ['{line}']\nlines = 'l'\nstep = 2", "`lines`, without `step`"),
        ("placeholders = true\narguments = ['{file}']\nfirst = 1\nlast = 2", "`lines`, `folder` or `chain`"),
        ("packages = ['a.whl']", "`packages` is for a Python script"),
        ("function = 'f'\nlines = 'l'", "`function` is for a Python script"),
        ("file = 'p.py'\nfunction = 'f()'\nlines = 'l'", "`f()` is not the name of a function"),
        ("file = 'p.py'\nfunction = 'f'", "has nothing to be called on"),
        ("file = 'p.py'\nfunction = 'f'\nlines = 'l'\nfold = true", "`fold` is for a whole script"),
        (
            "file = 'p.py'\nfunction = 'f'\nlines = 'l'\nexit_codes = [1]",
            "`exit_codes` is for a whole script",
        ),
        (
            "file = 'p.py'\nfunction = 'f'\nunpack = true\nfirst = 1\nlast = 2",
            "it needs `function` and `lines`",
        ),
        ("file = 'p.py'\nunpack = true\nlines = 'l'", "it needs `function` and `lines`"),
        ("file = 'p.py'\nexit_codes = [0, 1]", "with which Python also ends at an exception"),
        ("step = 2", "missing key `first`"),
    ] {
        let message = parse(keys).expect_err(keys);
        assert!(message.contains(expected), "{keys:.80}: {message:.300}");
    }
    let keys = "placeholders = true\narguments = ['{line}{line}{line}{line}']\nlines = 'l'";
    let message = pack(keys, &format!("a\n{long}\n")).err().expect("too long");
    assert!(message.contains("for input 2, the arguments have more than 65536 bytes"), "{message}");
}

#[test]
fn the_keys_of_a_script_are_written_as_they_are_read() {
    for keys in [
        "file = 'p.py'\nfunction = 'größe'\nunpack = true\nlines = 'l'\nstep = 7\npackages = ['a.whl', 'lib/']",
        "placeholders = true\narguments = ['{{{run}}}']",
    ] {
        let spec = parse(keys).expect("valid");
        assert_eq!(JobSpec::parse(&spec.to_toml()).expect("valid"), spec);
    }
}

#[test]
fn placeholders_are_filled_in_only_where_the_job_asks_for_them() {
    let run = |keys: &str, number| {
        let plan = plan(keys);
        let files = tasks(&plan).files();
        let input = files.input(number).unwrap_or_default();
        let run = tasks(&plan).first().run(number, input, files.input_name(number)).expect("valid");
        (run.arguments.join("|"), run.input_path)
    };
    let range = "first = -3\nlast = 9\nstep = 5";
    assert_eq!(run(&format!("arguments = ['{{run}}']\n{range}"), 1), ("{run}|2|6".to_owned(), None));
    assert_eq!(run(&format!("placeholders = true\narguments = ['{{run}}/3']\n{range}"), 1).0, "2/3|2|6");
    assert_eq!(run(&format!("placeholders = true\narguments = ['-n{{last}}']\n{range}"), 2).0, "-n9");
    assert_eq!(
        run("placeholders = true\narguments = ['{{{line}}}', '{{line}}']\nlines = 'l'", 1).0,
        "{[1, 2]}|{line}"
    );
    let named = run("placeholders = true\narguments = ['{file}', '{name}']\nfolder = 'in'", 1);
    assert_eq!(named, ("/input/ö.cnf|ö.cnf".to_owned(), Some("/input/ö.cnf".to_owned())));

    let folding = task("placeholders = true\narguments = ['{line}', '{file}']\nlines = 'l'\nfold = true");
    let fold = folding.fold(b"outputs".to_vec()).expect("valid");
    assert_eq!(fold.arguments, ["", "/input/input", "fold"]);
    assert_eq!(fold.input_path.as_deref(), Some("/input/input"));
}

#[test]
fn a_check_program_gets_the_input_the_files_and_the_exit_code_of_the_run() {
    let task = task(
        "placeholders = true\narguments = ['{file}']\nfolder = 'in'\noutputs = ['proof']\nexit_codes = [20]",
    );
    let run = task.run(0, b"p cnf".to_vec(), Some("a")).expect("valid");
    let check = task.check(run, &finished(20, "s UNSAT", &[("proof", "0")]));
    assert_eq!(check.arguments, ["/input/a", "check", "5", "20"]);
    assert_eq!(check.input, b"p cnfs UNSAT");
    assert_eq!(check.files, finished(0, "", &[("proof", "0"), ("input/a", "p cnf")]).files());
}

#[test]
fn step_gives_a_run_several_lines() {
    let plan = plan("lines = 'l'\nstep = 2");
    let inputs: Vec<_> = (0..plan.tasks()).filter_map(|number| tasks(&plan).files().input(number)).collect();
    assert_eq!(inputs, [&b"\"a\"\n[1, 2]\n"[..], b"\"c\"\n"]);
}

#[test]
fn a_refusal_advises_no_higher_limit_where_there_is_none() {
    for (keys, abort) in [
        ("output_kib = 16384", RunAbort::Output),
        ("memory_mib = 4096", RunAbort::Memory),
        ("instructions = 100_000_000_000_000", RunAbort::Instructions),
    ] {
        let refusal = |keys| tasks(&plan(keys)).refusal(0, &Run::Stopped(abort)).expect("it was stopped");
        assert!(refusal("").contains("; raise `"), "{keys}");
        assert!(refusal(keys).contains("` is at its largest, so split"), "{keys}");
    }
}

#[test]
fn a_job_that_uses_nothing_new_is_planned_for_earlier_peers_and_no_other_is() {
    let earlier = |keys: &str, known| {
        let PackedJob { spec, file, plan } = pack(keys, LINES).expect("valid");
        assert_eq!((plan.answer_version(), tasks(&plan).first().setup.sandbox.rules), (Version::Sixth, 4));
        let earlier = plan_for_version(&spec, file, known)?;
        let recorded = plan.as_recorded(earlier.answer_version()).expect("valid");
        assert_eq!(recorded.task_bytes(0), earlier.task_bytes(0));
        Some((earlier.answer_version().number(), tasks(&earlier).first().setup.sandbox.rules))
    };
    assert_eq!(earlier("folder = 'in'", Version::Fourth), Some((2, 1)));
    assert_eq!(earlier("data = ['w']", Version::Second), Some((2, 2)));
    assert_eq!(earlier("lines = 'l'\nfold = true", Version::Fourth), Some((3, 1)));
    assert_eq!(earlier("lines = 'l'\nfold = true", Version::Second), Some((2, 1)));
    assert_eq!(earlier("", Version::Fifth), Some((5, 3)));
    assert_eq!(earlier("", Version::Sixth), None);
    for keys in [
        "file = 'p.py'",
        "data = ['tree']",
        "environment = { A = '' }",
        "outputs = ['a']",
        "exit_codes = [0]",
        "scratch_mib = 64",
        "placeholders = true",
        "lines = 'l'\nstep = 2",
    ] {
        assert_eq!(earlier(keys, Version::Fourth), None, "{keys}");
    }
    let plain = pack("folder = 'in'", "").expect("valid").file;
    assert_eq!(plain.as_deref(), Some("KG1vZHVsZSk=\n\ncCBjbmY=\ncCBjbmY=\n"));
}

#[test]
fn a_task_decodes_as_it_was_encoded_under_each_version() {
    let PackedJob { spec, file, plan: newest } = pack("lines = 'l'\nfold = true", LINES).expect("valid");
    let third = Plan::with_version(&spec, file, Version::Third).expect("valid");
    // The choice `Program`, an array of eight, and the rules as a number.
    assert!(third.task_bytes(0).expect("a task").starts_with(b"\x81\xa7Program\x98\x01"));
    for plan in [newest, third, plan("file = 'p.py'\nfunction = 'f'\nlines = 'l'\nenvironment = { A = 'b' }")]
    {
        for index in 0..plan.tasks() {
            let task = plan.task_after(index, |_| None).expect("a task");
            assert_eq!(Task::from_bytes(&task.to_bytes()), Ok(task));
        }
    }
}

#[test]
fn packed_files_that_are_not_those_of_the_job_file_are_refused() {
    let jobs = ["", "file = 'p.py'", "file = 'p.py'\npackages = ['a']", "file = 'p.py'\npackages = ['b']"];
    for one in jobs {
        for other in jobs {
            let planned = Plan::new(&parse(one).expect("valid"), pack(other, "").expect("valid").file);
            assert_eq!(planned.is_ok(), one == other, "{one} with the files of {other}");
        }
    }
    let unnamed = pack("folder = 'in'", "").expect("valid").file;
    assert!(Plan::new(&parse("folder = 'in'\nplaceholders = true").expect("valid"), unnamed).is_err());
}

#[test]
fn a_refused_run_is_named_with_its_file_and_the_key_that_would_accept_it() {
    let expected = "run 2 (in/ö.cnf): it ended with the code 10, which is not in `exit_codes`";
    let describe = |plan: &Plan| plan.failed_items(1, &vec![ended(10, "s SAT")].into())[0].to_string();
    assert_eq!(describe(&plan("folder = 'in'")), expected);
    assert_eq!(describe(&plan("folder = 'in'").as_recorded(Version::Second).expect("valid")), expected);
    let PackedJob { spec, file, .. } = pack("folder = 'in'\nscratch_mib = 1", "").expect("valid");
    assert_eq!(describe(&Plan::new(&spec, file).expect("valid")), expected);
    // Recorded jobs have this line in their values.
    assert_eq!(conclude(&plan(""), &[ended(10, "")]).1, "refused: it ended with the code 10\n");
}

#[test]
fn the_conclusion_tells_exit_codes_and_files_and_which_runs_wrote_none() {
    let plan = plan("lines = 'l'\nexit_codes = [10, 20]\noutputs = ['proof']");
    let mut runs = [finished(20, "", &[("proof/a", "12345")]), finished(10, "", &[]), finished(10, "", &[])];
    let (conclusion, _) = conclude(&plan, &runs);
    assert_eq!(
        conclusion.sentence,
        "computed: 3 runs of p.wat wrote nothing, and left 1 file of 5 bytes; 2 runs ended with the code 10, 1 run \
         ended with the code 20"
    );
    assert_eq!(conclusion.remarks, ["2 runs did not write proof, which `outputs` names; the first is run 2"]);
    runs[1] = Run::Stopped(RunAbort::Instructions);
    let (conclusion, _) = conclude(&plan, &runs);
    assert!(conclusion.sentence.starts_with("partly failed: 1 of 3 runs"), "{conclusion:?}");
    assert_eq!(conclusion.remarks[0], "1 run ended with the code 10, 1 run ended with the code 20");
}

#[test]
fn a_difference_names_the_code_the_file_or_the_call() {
    let files = plan("exit_codes = [10, 20]\noutputs = ['a', 'b']");
    let accepted = || finished(10, "x", &[("a", "1 2"), ("b", "")]);
    for (other, expected) in [
        (finished(20, "x", &[]), "run 1, the exit code 20 instead of 10"),
        (finished(10, "x", &[("a", "1 3")]), "run 1, the file a, line 1, word 2: `3` instead of `2`"),
        (finished(10, "x", &[("b", "")]), "run 1, the file a is missing"),
        (finished(10, "x", &[("a", "1 2"), ("a2", "")]), "run 1, a further file a2"),
    ] {
        assert_eq!(difference(&files, 0, accepted(), other), expected);
    }
    let zero = |last| ended(0, &format!("21.0220396387715549926284{last}"));
    assert_eq!(
        difference(&plan(""), 0, zero(7), zero(8)),
        "run 1, line 1, word 1: `…203963877155499262848` instead of `…203963877155499262847`"
    );
    let range = plan("file = 'p.py'\nfunction = 'f'\nfirst = 10\nlast = 30\nstep = 6");
    let differ = |accepted, other| difference(&range, 1, ended(0, accepted), ended(0, other));
    assert_eq!(differ("4\n112\n20\n", "4\n113\n21\n"), "f(17): 113 instead of 112");
    assert_eq!(differ("4\n112\n", "4\n"), "f(17): nothing instead of 112");
    assert_eq!(differ("4\n", "4\n5\n"), "run 2 (16 to 21), line 2, word 1: `5` instead of nothing");
    let lines = plan("file = 'p.py'\nfunction = 'f'\nunpack = true\nlines = 'l'\nstep = 2");
    let said = difference(&lines, 0, ended(0, "1\n3\n"), ended(1, "1\n!{}\n"));
    assert_eq!(said, "f(*[1, 2]) at input 2: an exception instead of 3");
}

#[test]
fn the_exception_of_a_function_is_named_with_its_input() {
    let reason = |keys: &str, last: &str| {
        let plan = plan(&format!("file = 'p.py'\nfunction = 'f'\nstep = 2\n{keys}"));
        tasks(&plan).refusal(1, &ended(1, last)).expect("it failed")
    };
    let raised = r#"!{"call": 0, "input": "'c'", "error": "ValueError: a\nb", "traceback": ""}"#;
    assert_eq!(reason("lines = 'l'", raised), "f('c') at input 3 raised ValueError: a b");
    assert_eq!(reason("first = 5\nlast = 9", raised), "f(7) raised ValueError: a b");
    let loading = r#"!{"call": null, "input": null, "error": "SyntaxError: x", "traceback": ""}"#;
    assert_eq!(reason("lines = 'l'", loading), "loading p.py raised SyntaxError: x");
    assert_eq!(reason("lines = 'l'", "!{"), "it ended with the code 1");
}

#[test]
fn the_run_of_a_function_counts_only_with_one_line_for_each_input() {
    let range = task("file = 'p.py'\nfunction = 'f'\nfirst = 1\nlast = 5\nstep = 3");
    let lines = task("file = 'p.py'\nfunction = 'f'\nlines = 'l'\nstep = 3");
    assert_eq!(
        [range.calls(0, b""), range.calls(1, b""), lines.calls(0, b"1\n2\n")],
        [Some(3), Some(2), Some(2)]
    );
    for output in ["", "1\n", "1\n2", "1\n2\n3", "1\n2\n3\n"] {
        assert_eq!(range.flaw_of(&ended(0, output), Some(2)), Some(RunAbort::Results), "{output:?}");
    }
    assert_eq!(range.flaw_of(&ended(0, "1\n2\n"), Some(2)), None);
    assert_eq!(range.flaw_of(&ended(1, "!{}\n"), Some(2)), None);
}

#[test]
fn a_setup_allows_only_what_a_sandbox_can_return() {
    let setup = task("exit_codes = [10]\noutputs = ['out']").setup.sandbox.clone();
    assert!(setup.allows(&finished(10, "", &[("out/a", ""), ("out/b", "")])));
    for run in [
        ended(0, ""),
        finished(0, "", &[]),
        finished(10, "", &[("other", "")]),
        finished(10, "", &[("out/../x", "")]),
        finished(10, "", &[("out/b", ""), ("out/a", "")]),
        finished(10, "", &[("out", ""), ("out/a", "")]),
    ] {
        assert!(!setup.allows(&run), "{run:?}");
    }
}

#[test]
fn a_script_is_known_by_its_name_or_its_lines_and_a_job_file_is_none() {
    let content = |text, name| JobSpec::for_bare_file(text, name).map(|job| job.content);
    assert_eq!(content("2 + 2 == 4\n", Some("My Search.PY")), Some("a Python script"));
    assert_eq!(content("import math\n2 + 2 == 4\n", None), Some("a Python script"));
    assert_eq!(content("2 + 2 == 4\n", None), Some("a list of expressions"));
    assert_eq!(content("#!/usr/bin/python3\nprint(1)\n", Some("search")), Some("a Python script"));
    for list in ["#! checked against python\n2 + 2 == 5\n", "2 + 2 == 5\nprint(2^10)\n"] {
        assert_ne!(content(list, None), Some("a Python script"));
    }
    assert_ne!(content("2 + 2 == 5\nimport math\n", Some("list.txt")), Some("a Python script"));
    assert_eq!(content("description = '''\nimport taxes\n'''\n", None), None);
    assert_eq!(content("kind = program\nimport x\n", None), None);
    let job = JobSpec::for_bare_file("", Some("My Search.PY")).expect("a script");
    assert_eq!(JobSpec::parse(&job.text).expect("valid").name, "my-search");
}

fn any_run() -> impl Strategy<Value = Run> {
    let bytes = || prop::collection::vec(prop::sample::select(b"19 \n!x\xff".to_vec()), 0..60);
    let files =
        prop::collection::vec(("[ab]", bytes()).prop_map(|(path, bytes)| OutputFile { path, bytes }), 0..3);
    prop_oneof![
        Just(Run::Stopped(RunAbort::Results)),
        (0..2_u32, bytes()).prop_map(|(code, output)| Run::Ended { code, output }),
        (any::<u32>(), any::<bool>(), bytes(), files)
            .prop_map(|(code, is_answer, output, files)| Run::Finished { code, is_answer, output, files }),
    ]
}

proptest! {
    #![proptest_config(test_scale::property(256))]

    #[test]
    fn any_run_is_falsified_described_and_no_longer_than_it_counts(run in any_run(), other in any_run()) {
        let outcome = Outcome::from(vec![run.clone()]);
        let plan = plan("file = 'p.py'\nfunction = 'f'\nlines = 'l'\nstep = 2");
        prop_assert!(plan.describe_difference(0, &outcome, &outcome.falsified()).is_some());
        prop_assert_eq!(plan.describe_difference(1, &outcome, &vec![other.clone()].into()).is_some(), run != other);
        let output_bytes = run.exit().map_or(0, |(_, output)| output.len() as u64);
        let counted = output_bytes + run.files().iter().map(OutputFile::counted_bytes).sum::<u64>();
        prop_assert!(outcome.to_bytes().len() as u64 <= counted + 64);
    }
}
