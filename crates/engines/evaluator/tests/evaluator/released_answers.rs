//! Tests that the newest version of answers says at least what each released one says. Each statement runs as a job, with
//! all its stages.

use std::fmt::Write;

use arithmetic::control::Control;
use evaluator::{
    answer::{AnswerRules, answer_knowing},
    choices::Choices,
    scan::{CpuOnly, ScanProgress, answer_range, scan_block_exactly, scan_task},
};
use job::{
    JobSpec,
    answers::Version,
    expressions::ScannedBlocks,
    outcome::Outcome,
    plan::{Plan, ResultAssembler},
    task::Task,
};

/// Version 5 answers expressions as version 4 does, and version 3 as version 2.
const RELEASED: [Version; 6] =
    [Version::First, Version::Second, Version::Fourth, Version::Sixth, Version::Seventh, Version::Eighth];

/// The answer to a statement, and what stands beside it.
#[derive(Debug, PartialEq, Eq)]
pub(crate) struct Asked {
    pub(crate) answer: String,
    pub(crate) note: String,
}

fn outcome(task: &Task, answers: Version) -> Outcome {
    let control = Control::default();
    match task {
        Task::Scan(task) => {
            let blocks = scan_task(task, ScanProgress::default(), &CpuOnly, &mut |_| {}, &control).unwrap();
            if task.looks_on && task.last - task.first < 5000 {
                assert_eq!(blocks, [scan_block_exactly(task, task.first..=task.last, 0, &control).unwrap()]);
            }
            let blocks = ScannedBlocks(blocks);
            assert_eq!(task.check_shape(&blocks), Ok(()), "{task:?}");
            Outcome::Scan(blocks)
        }
        Task::Range(task) => Outcome::Range(answer_range(task, &CpuOnly, &control).unwrap()),
        Task::Expressions(batch) => {
            let rules = AnswerRules {
                agree_digits: batch.agree_digits,
                choices: Choices::of(answers),
                work: batch.work,
            };
            let answer = |text| answer_knowing(text, rules, &batch.known, &control).unwrap();
            Outcome::Answers(batch.expressions.iter().map(answer).collect())
        }
        other => panic!("no list of expressions has {other:?}"),
    }
}

/// `keys` are further lines of the job file. Returns `None` if the version does not take the job.
pub(crate) fn ask_in(answers: Version, keys: &str, statement: &str) -> Option<Asked> {
    let text = format!("name = 'n'\nkind = 'expressions'\n[expressions]\n{keys}\ncheck = ['{statement}']");
    let plan = Plan::with_version(&JobSpec::parse(&text).unwrap(), None, answers).ok()?;
    let mut assembler = ResultAssembler::new(&plan);
    let mut value = Vec::new();
    while assembler.has_next_task() {
        let task = assembler.plan().task(assembler.next_task()).unwrap();
        assembler.push(Some(&outcome(&task, answers)), &mut value).unwrap();
        assembler.skip_superfluous(&mut value).unwrap();
    }
    assembler.finish(&mut value).unwrap();
    let value = String::from_utf8(value).unwrap();
    let mut columns = value.trim_end().split('\t').map(str::to_owned);
    Some(Asked { answer: columns.next().unwrap(), note: columns.nth(1).unwrap_or_default() })
}

pub(crate) fn ask(statement: &str) -> Asked {
    ask_in(Version::NEWEST, "", statement).unwrap()
}

/// Asserts each answer with the default cut, and with several tasks.
pub(crate) fn assert_answers(cases: &[(&str, &str)]) {
    for (statement, expected) in cases {
        for keys in ["", "tasks = 3"] {
            assert_eq!(
                ask_in(Version::NEWEST, keys, statement).unwrap().answer,
                *expected,
                "{keys} {statement}"
            );
        }
    }
}

#[test]
fn a_point_that_running_sums_leave_open_gets_plain_sums() {
    let parity = "floor(sum(k in 1..=n: exp(k^2))) % 2 == 0";
    let growth = "sum(k in 1..=n: exp(-k^2)) < sum(k in 1..=n + 1: exp(-k^2))";
    assert_answers(&[
        (&format!("find n in 1..=floor(sqrt(400)): {parity}"), "1, 3, 4, 5, 7, 10, 12, 14, 16, 17, 19"),
        (&format!("count(n in 1..=2 * 10^4 if n <= 20: {parity})"), "11"),
        (&format!("for n in 1..=18, m in 1..=n: {growth} or m < n"), "true"),
        (&format!("for m in 1..=2, n in m..=20: {growth}"), "true"),
        (
            &format!("for n in 1..=floor(sqrt(400)): n < 19 or not {growth}"),
            "false (smallest counterexample 19)",
        ),
        ("for n in 1..=floor(sqrt(400)): abs(sum(k in 1..=n: i^k)) < 2", "true"),
    ]);
}

#[test]
fn an_identity_of_long_sums_does_not_take_plain_sums_at_every_point() {
    let identity = "for n in 9000..=11000: sum(k in 1..=n: 2 * sqrt(k)) == sum(k in 1..=n: sqrt(4*k))";
    assert_eq!(ask(identity).answer, "agrees to 100 digits (at 9000)");
}

/// Each of these would take minutes or hours if a term were added that no point reads.
#[test]
fn terms_that_no_point_reads_are_not_added() {
    assert_answers(&[
        ("for n in 1..=10^6 if n < 20: sum(k in 1..=n: k^k) > 0", "true"),
        ("find n in 1..=10^6 if n < 30: is_prime(sum(k in 1..=n: k^k))", "2, 5, 6, 10"),
        ("for n in 1..=10^6: if(n < 300, sum(k in 1..=n: k^k), n) > 0", "true"),
        ("for n in 2..=10^9: sum(k in 1..=n: k^k) < 10^50", "false (smallest counterexample 33)"),
        ("for n in 1..=30000: sum(k in 1..=n: k) > 0 and (n > 9 or sum(k in 1..=n: k^(30*k)) > 0)", "true"),
        ("for n in 10^12..=10^12 + 10^6: n > 100 or sum(k in 1..=n: moebius(k)) < 5", "true"),
        (
            "for n in 10^12..=10^12 + 10^6: n != 10^12 and sum(k in 1..=n: moebius(k)) < 5",
            "false (smallest counterexample 1000000000000)",
        ),
        ("for a in 1..=2, n in 1..=3 * 10^5: n > 9 or sum(k in 1..=n: k^k + a) > 0", "true"),
        ("for n in 1..=20000, m in 1..=2: n > 9 or sum(k in 1..=n: k^(9*k) / 3) > m - 2", "true"),
        ("exists(n in 1..=10^6 if n < 20: sum(k in 1..=n: k^k) < 0)", "false"),
        ("sum(n in 1..=10^6: if(n < 4, sum(k in 1..=n: k^k), 1))", "1000035"),
        (
            "find n in 1..=10^5: n % 30000 == 7 or (n < 9 and sum(k in 1..=n: k^k) % 2 == 1)",
            "1, 2, 5, 6, 7, 30007, 60007, 90007",
        ),
    ]);
}

#[test]
fn a_reducer_of_fractions_stays_exact_although_it_has_a_running_sum() {
    assert_eq!(ask("sum(n in 1..=1500: 1 / sum(k in 1..=n: k)) == 3000/1501").answer, "true");
}

#[test]
fn a_false_comparison_tells_the_value_of_its_reducer() {
    let count = "count(n in 1..=5000: sum(k in 1..=3: n % k) == 0)";
    assert_answers(&[
        (&format!("{count} == 5"), "false (the count is 833)"),
        (&format!("{count} == 833"), "true"),
        (&format!("if(1 < 2, pi, 0) > {count}"), "false (the count is 833)"),
        ("let m = sum(k in 1..=3: k): count(n in 1..=99: n % m == 0) < m", "false (the count is 16)"),
        ("count(n in 1..=9: n > 2) == count(n in 1..=9: n > 3)", "false (the count is 7)"),
        ("max(n in 1..=20000: sum(k in 1..=2: n % 7 + k)) < 3", "false (the maximum is 15)"),
    ]);
}

#[test]
fn a_for_that_is_refused_looks_on_for_a_counterexample() {
    for (statement, counterexample) in [
        ("for n in 0..=10^6: 10^6 // n != 1", "500001"),
        ("for n in 0..=9: 1/(n * (n - 1) * (n - 5)) < 0", "6"),
        ("for n in -3000..=3000: sqrt(n) != 3", "9"),
        ("for n in 0..=floor(sqrt(400)): sum(k in 1..=n: k) / n < 5", "9"),
        ("for n in [0, 7, 3]: 6 % n == 0", "7"),
        ("for a in 0..=5, b in 1..=6 // a: a * b != 4", "a = 1, b = 4"),
        ("for a in -1..=10^5 if 1/a > 0, b in 1..=2: a + b < 9000", "a = 8998, b = 2"),
        ("for n in 0..=99 with s = 0 then s + n: s / n < 5", "9"),
    ] {
        let expected = format!("false (counterexample {counterexample}; not every smaller value is settled)");
        assert_answers(&[(statement, &expected)]);
        assert!(ask(statement).note.starts_with("refused (at "), "{statement}");
    }
    let far = ask("for n in -10^12..=10^14: isqrt(n) < 5").answer;
    assert!(far.starts_with("false (counterexample "), "{far}");
}

#[test]
fn a_for_stays_refused_without_a_counterexample_and_says_whether_it_has_looked_everywhere() {
    let whole = ask("for n in 0..=10^5: 1 // n >= 0");
    assert!(whole.answer.starts_with("refused (at 0)") && whole.note.is_empty(), "{whole:?}");
    for statement in [
        // Such a point is charged far more than it takes.
        "for n in 0..=10^15: powmod(0, 2^99 + n, 2^3000 + 1) == 0 // n",
        "for n in 0..=99 with s = 0 then s + 1/n: s < 0",
    ] {
        let part = ask(statement);
        assert!(part.answer.starts_with("refused (at 0)"), "{part:?}");
        assert!(part.note.contains("not searched for a counterexample"), "{part:?}");
    }
    assert!(
        ask("for n in 0..: 9 // n != 1").answer.starts_with("refused (at 0)"),
        "an open range does not look on"
    );
    let released = ask_in(Version::Eighth, "", "for n in 0..=9: 9 // n != 1").unwrap();
    assert!(released.answer.starts_with("refused (at 0)"), "{released:?}");
}

/// Writes seeded statements, whose sums, filters and undefined values meet the rewrites.
struct Writer(u64);

impl Writer {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        choices[usize::try_from(self.0 >> 33).unwrap() % choices.len()]
    }

    fn sum(&mut self) -> String {
        let range = self.pick(&["1..=n", "1..=n", "1..n", "2..=n + 1", "-2..=n - 1", "1..=3"]);
        let filter = self.pick(&["", "", "", " if is_prime(k)", " if k % 3 != 1"]);
        let term = self.pick(&[
            "k",
            "k^k",
            "(-1)^k * k",
            "60 // (k - 13)",
            "1/k",
            "1/2^(9*k)",
            "exp(k^2)",
            "exp(-k^2)",
            "sqrt(k)",
            "n % 5",
        ]);
        format!("sum(k in {range}{filter}: {term})")
    }

    fn condition(&mut self) -> String {
        let sum = self.sum();
        let bound = self.pick(&[0, 1, 5, 17]);
        match self.pick(&[0, 1, 2, 3, 4, 5, 6, 7]) {
            0 => format!("floor({sum} + 1/7) % 3 != 1"),
            1 => format!("{sum} < {sum} + 10^-150"),
            2 => format!("{sum} != {}", self.sum()),
            3 => format!("n > {bound} or {sum} > -9"),
            4 => format!("{sum} / (n - {bound}) < 40"),
            5 => format!("count(k in 1..=n: is_prime(k)) != {bound}"),
            6 => format!("22 // (n - {bound}) != 2"),
            _ => format!("sqrt(n - {bound}) < 3"),
        }
    }

    /// Every version takes such a statement.
    fn basic_statement(&mut self) -> String {
        let body = self.pick(&[
            "22 // (n - 3) != 2",
            "sqrt(n - 5) < 3",
            "is_prime(n^2 + n + 17)",
            "n^3 % 6 == n % 6",
            "exp(n) > n",
        ]);
        format!("for n in {}..=20: {body}", self.pick(&[-2, 0, 4, 6]))
    }

    fn statement(&mut self) -> String {
        if self.pick(&[true, false, false, false, false, false, false, false]) {
            return self.basic_statement();
        }
        let (ranges, filter) = self.pick(&[
            ("n in 1..=21", ""),
            ("n in -3..20", " if n % 4 != 0"),
            ("n in 1..=floor(sqrt(400))", ""),
            ("n in 7..=floor(sqrt(500))", " if is_prime(n)"),
            ("n in 1..=5000", " if n < 21"),
            ("n in -5..=20000", " if n > 14 and n < 20"),
            ("n in 1..=18, m in n..=n + 1", ""),
            ("m in 1..=2, n in m..=19", " if n != 4"),
        ]);
        let mut rest = format!("{ranges}{filter}: ");
        let condition = self.condition();
        let form = self.pick(&["for", "for", "for", "find", "count", "compared", "all", "exists", "sum"]);
        if form == "sum" {
            write!(rest, "if({condition}, n, 1)").unwrap();
        } else {
            rest += &condition;
        }
        match form {
            "for" | "find" => format!("{form} {rest}"),
            "compared" => format!("count({rest}) == {}", self.pick(&["5", "pi", "sum(j in 1..=3: j)"])),
            _ => format!("{form}({rest})"),
        }
    }
}

/// Returns whether an answer decides its statement, or gives its value.
fn is_settled(answer: &str) -> bool {
    !["refused", "undecided", "agrees", "both sides", "probably"].iter().any(|open| answer.starts_with(open))
}

/// Returns whether `newest` is the same answer as `released`, or a stronger one.
fn says_as_much(newest: &str, released: &str) -> bool {
    let is_counterexample = |answer: &str| answer.starts_with("false (") && answer.contains("counterexample");
    match released {
        _ if newest == released => true,
        _ if released.starts_with("refused") => true,
        // Any counterexample is as good as one that is not called the smallest.
        _ if released.ends_with("not every smaller value is settled)") => is_counterexample(newest),
        _ if released == "false" || released.starts_with("false (the sides part") => {
            newest.starts_with("false (the ")
        }
        _ if is_settled(released) => false,
        // An open answer may name another point.
        _ => is_settled(newest) || newest.split(" (at ").next() == released.split(" (at ").next(),
    }
}

/// Returns whether a later version has corrected the answer of `version` on purpose. This is the whole list.
fn is_corrected(version: Version, released: &str, newest: &str) -> bool {
    // Up to version 5, sides near zero "agree" without a significant digit.
    version < Version::Sixth
        && released.starts_with("agrees")
        && (newest.starts_with("both sides") || newest.starts_with("agrees"))
}

#[test]
fn the_newest_version_says_at_least_what_each_released_one_says() {
    let mut writer = Writer(9);
    let mut settled = [0; RELEASED.len()];
    let mut stronger = 0;
    let mut losses = Vec::new();
    for _ in 0..test_scale::at_least(150) {
        let statement = writer.statement();
        let keys = writer.pick(&["", "", "tasks = 3"]);
        let newest = ask_in(Version::NEWEST, keys, &statement).unwrap().answer;
        for (version, settled) in RELEASED.into_iter().zip(&mut settled) {
            let Some(Asked { answer: released, .. }) = ask_in(version, keys, &statement) else { continue };
            *settled += usize::from(is_settled(&released));
            stronger +=
                usize::from(version == Version::Eighth && !is_settled(&released) && is_settled(&newest));
            if !says_as_much(&newest, &released) && !is_corrected(version, &released, &newest) {
                losses.push(format!("{keys} {statement}\n  {version:?}: {released}\n  newest: {newest}"));
            }
        }
    }
    assert!(losses.is_empty(), "{}", losses.join("\n"));
    assert!(settled.iter().all(|count| *count > 0) && stronger > 0, "{settled:?}, {stronger}");
}
