//! Tests that an answer claims no more than was found: digits are significant ones, and a note names a header without
//! values and `%` of a fraction. Each statement runs as a job, so shared ones are cut and joined.

use arithmetic::control::Control;
use evaluator::{
    answer::{AnswerRules, answer_knowing},
    choices::Choices,
    scan::{CpuOnly, ScanProgress, scan_task},
};
use job::{
    JobSpec,
    answers::Version,
    expressions::ScannedBlocks,
    history::plan_for_version,
    outcome::Outcome,
    plan::{Plan, ResultAssembler},
    task::Task,
};

const AGREES: &str = "agrees to 100 digits";
const NEAR_ZERO: &str = "both sides are within 1e-100 of zero";
/// It is zero, and its interval of about 1e-120 never narrows.
const BLUR: &str = "(sum(k in 1..=20000: pi) - 20000 * pi)";

fn job(statement: &str) -> JobSpec {
    let text = format!("name = 'n'\nkind = 'expressions'\n[expressions]\ntasks = 3\ncheck = ['{statement}']");
    JobSpec::parse(&text).unwrap()
}

fn outcome(task: Task, answers: Version) -> Outcome {
    let control = Control::default();
    let rules = AnswerRules { choices: Choices::of(answers), ..AnswerRules::newest(100) };
    match task {
        Task::Expressions(batch) => Outcome::Answers(
            batch
                .expressions
                .iter()
                .map(|text| answer_knowing(text, rules, &batch.known, &control).unwrap())
                .collect(),
        ),
        Task::Scan(task) => Outcome::Scan(ScannedBlocks(
            scan_task(&task, ScanProgress::default(), &CpuOnly, &mut |_| {}, &control).unwrap(),
        )),
        other => panic!("{other:?}"),
    }
}

/// Returns the answer and its note.
pub(crate) fn ask_in(version: Version, statement: &str) -> (String, String) {
    let plan = Plan::with_version(&job(statement), None, version).unwrap();
    let mut assembler = ResultAssembler::new(&plan);
    let mut value = Vec::new();
    while assembler.has_next_task() {
        let bytes = outcome(assembler.plan().task(assembler.next_task()).unwrap(), version).to_bytes();
        assembler.push(Some(&Outcome::from_bytes(&bytes, bytes.len()).unwrap()), &mut value).unwrap();
    }
    assembler.finish(&mut value).unwrap();
    let value = String::from_utf8(value).unwrap();
    let mut columns = value.trim_end().split('\t').map(str::to_owned);
    (columns.next().unwrap(), columns.nth(1).unwrap_or_default())
}

fn assert_answers(cases: &[(&str, &str)]) {
    for (statement, expected) in cases {
        assert_eq!(ask_in(Version::NEWEST, statement).0, *expected, "{statement}");
    }
}

fn note(statement: &str) -> String {
    ask_in(Version::NEWEST, statement).1
}

#[test]
fn sides_that_are_not_zero_agree_only_by_significant_digits() {
    assert_answers(&[
        ("zeta(6000) - 1 == 3^-6000", "false"),
        ("zeta(6000) - 1 == 2^-6000", AGREES),
        ("zeta(5400) - 1 == 2^-5400", AGREES),
        ("zeta(6000) - 1 > 2^-6000", "true"),
        ("not 1 + exp(-5000) - 1 == -exp(-5000)", "true"),
        ("1 + exp(-5000) - 1 == 1.0002 * exp(-5000)", "false (the sides part after 3 significant digits)"),
        (
            "for n in 1..=5: 1 + exp(-1000 * n) - 1 == exp(-1000 * min(n, 4))",
            "false (counterexample 5; not every smaller value is settled)",
        ),
        (&format!("{BLUR} + 1e-90 == 1e-90"), "agrees to 30 digits"),
        ("1 + exp(-5000) - 1 == 0.999 * exp(-5000)", "false (the sides part after 3 significant digits)"),
        ("exp(-300) == 0", "false"),
    ]);
}

#[test]
fn sides_without_a_known_digit_get_a_bound() {
    for relation in ["==", "!=", "<", "<=", ">", ">="] {
        assert_answers(&[(&format!("sqrt(2) - sqrt(2) {relation} 0"), NEAR_ZERO)]);
    }
    assert_answers(&[
        ("0 == zeta(6000) - 1", NEAR_ZERO),
        ("sin(pi) == sin(2 * pi)", NEAR_ZERO),
        ("all(k in 1..=100: sqrt(2)^2 - 2 == exp(-10^7))", NEAR_ZERO),
        ("10^2000 * sin(pi) == 0", NEAR_ZERO),
        (&format!("{BLUR} == -exp(-401)"), NEAR_ZERO),
        (&format!("{BLUR} * 1e100 == 0"), "both sides are within 1e-20 of zero"),
    ]);
    assert!(ask_in(Version::NEWEST, "1 / sin(pi) == 0").0.starts_with("refused"));
}

#[test]
fn several_open_comparisons_give_the_weakest_answer() {
    assert_answers(&[
        ("pi == pi and sin(pi) == 0", NEAR_ZERO),
        ("sin(pi) == 0 and pi == pi", NEAR_ZERO),
        ("not (pi == pi or sin(pi) == 0)", NEAR_ZERO),
        ("exp(-10^7) == exp(-10^7) == pi - pi", NEAR_ZERO),
        ("all(n in 1..=9: n * pi - 7 * pi == (n - 7) * pi)", NEAR_ZERO),
        ("for n in 1..=99: n * pi - 72 * pi == (n - 72) * pi", &format!("{NEAR_ZERO} (at 72)")),
        ("for n in 1..=3 if pi == pi: sin(pi) == 0", &format!("{NEAR_ZERO} (at 1)")),
    ]);
}

#[test]
fn a_header_that_never_has_a_value_is_noted() {
    for (statement, expected) in [
        ("for n in 0..=1000 if 3*n % 2 == 11: n % 11 == 8", "`for` checked no value"),
        ("for n in 1..=9 if sin(n) > 2: n < 0", "`for` checked no value"),
        ("for a in 1..=9, b in a..a: a < 0", "`for` checked no value"),
        ("for n in 5..=floor(pi): n < 0", "`for` checked no value"),
        ("find n in 1..=999 if n < 0: n > 0", "0 hits in all; `find` checked no value"),
        ("count(n in 1..=999 if n < 0: n > 0) == 0", "`count` checked no value"),
        ("sum(n in 1..=10^5 if n < 0: n)", "`sum` had no term"),
        ("product(n in 9..=1: n)", "`product` had no term"),
        ("all(n in 1..=9: n > 0) and not exists(n in 9..1: n > 0)", "`exists` checked no value"),
        ("all(n in 1..=9: all(k in n..n: k < 0))", "`all` checked no value"),
        (
            "for n in 1..=999: all(k in 1..=3: k > 0) and all(k in 1..=3 if k > n + 3: k < 0)",
            "`all` checked no value",
        ),
        ("for n in 1..=999: exists(k in n..1: k > 0)", "`exists` checked no value"),
        ("let c = count(k in 3..1: k > 0): for n in 1..=9: n > c", "`count` checked no value"),
        ("count(n in 1..=9: n < 0) == sum(k in 3..1: k)", "`sum` had no term"),
    ] {
        assert_eq!(
            note(statement),
            format!("{expected}: its range is empty, or nothing passes its filter"),
            "{statement}"
        );
    }
}

#[test]
fn a_remainder_of_a_fraction_is_noted() {
    for statement in [
        "for p in 5..=100 if is_prime(p): sum(k in 1..p: 1/k) % p^2 == 0",
        "2^-1 % 7",
        "5 % (2/3) == 1/3",
        "let f(x) = x % 7: f(bernoulli(4)) == 3",
        "let h = 0.5 % 7: for n in 1..=9: n > h",
        "count(n in 1..=999 if n / if(n == 777, 2, 1) % 5 == 0: n > 0)",
        "count(n in 1..=9: n > 5) == 1/2 % 7",
    ] {
        assert!(note(statement).starts_with("`%` of a fraction"), "{statement}");
    }
}

#[test]
fn ordinary_statements_have_no_note() {
    for statement in [
        "for n in 1..=99999 if n == 77777: n > 0",
        "for n in 1..=999 if n == 777: n < 0",
        "for n in 1..=999 if 1 // (n - 1) > 5: n > 0",
        "for n in 2..=999 if is_prime(n): all(d in 2..n: n % d != 0)",
        "for n in 1..=999: n > 0 or all(k in 1..=3: k > 0)",
        "let f(n) = sum(k in 1..n: k): f(1) + f(3) == 3",
        "for n in 1..=999: n * (n + 1) / 2 % 1 == 0",
        "pi % 1 < 7/2 // 1",
    ] {
        assert_eq!(note(statement), "", "{statement}");
    }
}

#[test]
fn earlier_peers_get_version_4_with_its_answers() {
    for known in [Version::Fourth, Version::Fifth] {
        assert_eq!(plan_for_version(&job("1"), None, known).unwrap().answer_version(), Version::Fourth);
    }
    for (statement, expected) in [
        ("zeta(6000) - 1 == 3^-6000", AGREES),
        ("sin(pi) == 0", AGREES),
        ("0 == 10^-20", "false (the sides part after 20 significant digits)"),
        ("for n in 1..=999 if n < 0: n > 0", "true"),
        ("for n in 1..=999: all(k in n..n: k < 0)", "true"),
        ("1/2 % 7", "0.5"),
    ] {
        assert_eq!(ask_in(Version::Fourth, statement), (expected.to_owned(), String::new()), "{statement}");
    }
}
