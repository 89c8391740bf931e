//! Tests how statements are cut into tasks, what the keys of a job change, and lines that define names.

use std::sync::Arc;

use job::{
    JobFileErrors, JobSpec,
    answers::Version,
    expressions::ScanTask,
    history::plan_for_version,
    plan::{Plan, ResultAssembler},
    screening::Workload,
    task::{Task, Weight},
};
use proptest::prelude::*;
use wire::limits::{DEFINITIONS_MAX, TASK_SCAN_VALUES_MAX};

fn file_job(keys: &str) -> JobSpec {
    JobSpec::parse(&format!("name = \"x\"\nkind = \"expressions\"\n[expressions]\nfile = \"l\"\n{keys}"))
        .expect("valid")
}

fn planned(keys: &str, lines: &str) -> Result<Plan, JobFileErrors> {
    Plan::new(&file_job(keys), Some(Arc::from(lines)))
}

pub(crate) fn plan(keys: &str, lines: &str) -> Plan {
    planned(keys, lines).unwrap_or_else(|errors| panic!("{errors}"))
}

pub(crate) fn scan_task(plan: &Plan, index: u64) -> ScanTask {
    match plan.task(index) {
        Some(Task::Scan(task)) => task,
        other => panic!("{other:?} is no scan"),
    }
}

fn texts(plan: &Plan, index: u64) -> Vec<String> {
    let task = plan.task(index).expect("a task");
    assert_eq!(plan.task_bytes(index), Some(task.to_bytes()));
    assert_eq!(Task::from_bytes(&task.to_bytes()).as_ref(), Ok(&task));
    match task {
        Task::Expressions(batch) => batch.expressions.iter().map(str::to_owned).collect(),
        Task::Scan(task) => vec![task.statement.text().to_owned()],
        other => panic!("{other:?} has no expressions"),
    }
}

fn ninth_plan(lines: &str) -> Plan {
    Plan::with_version(&file_job(""), Some(Arc::from(lines)), Version::Ninth).expect("valid")
}

#[test]
fn a_long_scan_is_left_to_the_workers_where_version_9_has_at_most_200_tasks() {
    for (line, released_tasks) in [
        ("for n in 1..=10^8: n > 0", 200),
        ("for n in 1..=200 * 2^40: n > 0", 200),
        ("find n in 1..=1000 * 2^40: n > 0", 1000),
        ("for n in 1..=10^10 if is_prime(n): n > 0", 150),
        ("exists(n in 1..=10^12: n < 0)", 200),
        ("count(n in 1..=10^12: n > 0) > pi", 202),
        ("count(a in 1..=10^5, b in 1..=a: a > b)", 98),
        ("find p in 5..=20000 if is_prime(p): ((p - 1)! + 1) % p^2 == 0", 1),
        ("for n in 1..=20000: 2^n > n", 1),
    ] {
        let plan = plan("", line);
        assert!(matches!(plan.task(0), Some(Task::Expressions(_))) && plan.may_usually_grow(), "{line}");
        assert_eq!((plan.tasks(), ninth_plan(line).tasks()), (1, released_tasks), "{line}");
    }
}

#[test]
fn a_client_follows_a_job_that_was_recorded_in_version_9() {
    let recorded = |lines| plan("", lines).as_recorded(Version::Ninth).expect("valid");
    assert!(recorded("first(n in 1..: n > 5)").may_usually_grow());
    assert_eq!(recorded("for n in 1..=10^12: n > 0").tasks(), 200);
}

#[test]
fn a_screening_samples_the_points_of_a_long_scan() {
    let own = plan("", "for n in 1..=10^12: n > 0");
    let screened = own.as_recorded(own.answer_version().for_workloads()).expect("valid");
    assert!(Workload::sample(&screened).len() == 200 && Workload::uses_cards(&screened));
}

#[test]
fn a_short_scan_is_shared_at_once_if_its_values_may_be_costly() {
    for (line, tasks) in [
        ("find n in 2001..=2320: omega(3*2^n + 1) == 1", 32),
        ("find b in 1..=320: is_prime(b^64 + 1)", 32),
        ("find n in 1..=320: is_prime(10^100 + n) or is_prime(30! + n) or is_prime(fib(99) + n)", 32),
        ("count(n in 1..=320: sigma(1_000_000_000_000_000_000_000_000 + n) % 2 == 1)", 32),
        ("for n in 1..=320: zeta(1 + 1/n) > n", 32),
        ("find n in 1..=100: totient(2^n - 1) > n", 1),
        ("let m(p) = 2^p - 1: find p in 1..=320: totient(m(p)) > p", 32),
        ("for n in 1..=320: 2^n > n", 1),
        ("for n in 5..=320: is_prime(n) or (n - 1)! % n == 0", 1),
        ("find n in 2^64..=2^64 + 320: is_prime(n^2 + (-1)^n) and n != 5", 1),
    ] {
        let plan = plan("", line);
        assert!(!plan.may_usually_grow(), "{line}");
        assert_eq!((plan.tasks(), ninth_plan(line).tasks()), (tasks, 1), "{line}");
    }
}

#[test]
fn a_scan_that_may_test_very_long_numbers_is_left_to_the_workers() {
    for line in [
        "find p in 9000..=9700 if is_prime(p): powmod(3, 2^p - 2, 2^p - 1) == 1",
        "find n in 2001..=2320: is_prime(3*2^n + 1)",
        "find b in 1..=320: is_prime(b^256 + 1)",
        "find n in 1..=2: is_prime(n! + 1)",
        "for n in 1..=9: next_prime(10^200 + n) > 0",
        "let m(p) = 2^p - 1: find p in 1..=320: is_prime(m(p))",
    ] {
        let plan = plan("", line);
        assert!(matches!(plan.task(0), Some(Task::Expressions(_))) && plan.may_usually_grow(), "{line}");
        assert!(matches!(ninth_plan(line).task(0), Some(Task::Scan(_))), "{line}");
    }
}

#[test]
fn a_line_that_may_test_a_very_long_number_is_heavy_and_keeps_checkpoints() {
    for (line, is_long) in [
        ("is_prime(2^1024 - 105) and is_prime(10^100 + 267) and is_prime(27! + 1)", false),
        ("is_prime(7) and 2^86243 > 1", false),
        ("is_prime(2^86243 - 1)", true),
        ("is_prime(974! - 1)", true),
        (&format!("powmod(3, 2^99, 1{}) > 1", "0".repeat(300)), true),
    ] {
        let task = plan("", line).task(0).expect("a task");
        assert_eq!(
            (task.weight() == Weight::Heavy, task.execution().is_resumable),
            (is_long, is_long),
            "{line}"
        );
    }
}

#[test]
fn a_scan_that_is_cut_from_its_text_gets_tasks_for_its_length() {
    for (keys, line, tasks) in [
        ("", "for n in 1..=1000: n > 0", 1),
        ("", "for n in 1..=10^6: n > 0", 4),
        ("", "for n in 1..=200 * 2^18: n > 0", 200),
        ("", "for n in 0..=200 * 2^40: n > 0", 1),
        ("", "for n in 1..=10^8: totient(n) > 0", 24),
        ("", "for n in 1..=10^9 if is_prime(n): n > 0", 16),
        ("", "product(n in 1..=10^12: 1)", 200),
        ("", "exists(n in 1..=10^30: n < 0)", 1),
        ("", "for a in 1..=100, b in a..=10^5: a < b", 15),
        ("", "for a in 1..=3: sum(k in 1..=10^6: k) > a", 3),
        ("", "for n in 1..=10^5: steps(x = n, x > 1, x // 2) < 99", 16),
        ("", "for n in 1..=10^7: steps(x = n, x > 1, x // 2) < 99", 39),
        ("", "for n in 1..=10^5: max(k in 1..=n: k) > 0", 98),
        ("", "for n in 1..=prime_pi(100): n > 0", 1),
        ("work = 1000", "for n in 1..=1000: n > 0", 4),
        ("tasks = 7", "for n in 1..=10^12: n > 0", 7),
        ("tasks = 7", "for n in 1..=3: n > 0", 3),
        ("tasks = 1", "for n in 0..=2^40: n > 0", 2),
        ("tasks = 5", "count(n in 1..=100: n > 0) > pi", 7),
    ] {
        assert_eq!(plan(keys, line).tasks(), tasks, "{keys} {line}");
    }
}

#[test]
fn version_6_cuts_every_range_from_its_text() {
    for (line, tasks) in [
        ("for n in 1..=10^8: n > 0", 200),
        ("for n in 1..=10^7: n > 0", 39),
        ("for a in 1..=100, b in a..=10^9: a < b", 15),
        ("for n in 1..=10^5: sum(k in 1..=n: k) > 0", 98),
        ("exists(n in 1..=10^12: n < 0)", 1),
    ] {
        let plan = Plan::with_version(&file_job(""), Some(Arc::from(line)), Version::Sixth).expect("valid");
        assert_eq!((plan.tasks(), plan.may_grow()), (tasks, false), "{line}");
    }
}

#[test]
fn only_a_job_with_a_header_in_a_batch_usually_grows() {
    for (lines, may_grow) in [
        ("1 + 1 == 2\nsin(1) < min(1, 2)\nlet inner = 3: inner", false),
        ("for n in 1..=10^6: n > 0\ncount(n in 1..9: n > 0)", false),
        ("let f(n) = sum(k in 1..=n: k)\n2 + 2", false),
        ("let f(n) = sum(k in 1..=n: k)\nf(2)", true),
        ("1\nfirst(n in 1..: n > 5)", true),
        ("for n in 1..=9 with s = 0 then s + n: s > 0", true),
    ] {
        let plan = plan("", lines);
        assert_eq!((plan.may_usually_grow(), plan.answer_version()), (may_grow, Version::NEWEST), "{lines}");
        assert!(plan.growth_wording().is_none() && (plan.has_kernel() || !may_grow), "{lines}");
    }
}

#[test]
fn a_line_that_needs_version_7_is_never_planned_for_an_earlier_one() {
    let earlier = |lines: &str, known| plan_for_version(&file_job(""), Some(Arc::from(lines)), known);
    for known in [Version::Third, Version::Fifth, Version::Sixth] {
        for lines in ["1\nis_prime(5) == (1 < 2)", "omega(12)", "first(n in 1..: n > 5)"] {
            assert!(earlier(lines, known).is_none(), "{lines} {known:?}");
        }
        assert!(earlier("(1 < 2) + 3", known).is_some(), "every version refuses it");
    }
}

#[test]
fn a_line_that_needs_version_8_is_never_planned_for_an_earlier_one() {
    let earlier = |lines: &str, known| plan_for_version(&file_job(""), Some(Arc::from(lines)), known);
    for known in [Version::Third, Version::Fifth, Version::Sixth, Version::Seventh] {
        for lines in ["1\ni^2", "zeta(2, 3)", "sum(k in 1..: 1/k^2)", "is_prime(5) == (1 < 2) and i == i"] {
            assert!(earlier(lines, known).is_none(), "{lines} {known:?}");
        }
    }
    let released = earlier("let i = 5\nfirst(n in 1..: n > i)", Version::Seventh).expect("a plan");
    assert_eq!(released.answer_version(), Version::Seventh);
}

#[test]
fn a_list_with_very_many_tasks_spreads_its_later_ranges_no_further() {
    let lines = "for n in 1..=10^9: n > 0\n".repeat(6000);
    let plan = plan("", &lines);
    // The first 256 lines share one batch.
    assert_eq!(plan.tasks(), 1 + 5243 * 200 + 501);
    let last = scan_task(&plan, plan.tasks() - 1);
    assert_eq!(last.first..=last.last, 0..=999_999_999);
}

#[test]
fn the_keys_reach_the_tasks_and_are_written_only_if_given() {
    let plan = plan("work = 5\nhits = 3", "2^10\nfind n in 1..9: n > 0\ncount(n in 1..9: n > 0)");
    assert!(matches!(plan.task(0), Some(Task::Expressions(batch)) if batch.work == 5));
    assert_eq!(texts(&plan, 0), ["2^10"]);
    let keys = [1, 2].map(|index| scan_task(&plan, index)).map(|task| (task.work, task.hits));
    assert_eq!(keys, [(5, 3), (5, 0)]);
    assert!((0..3).all(|index| plan.task(index).is_some_and(|task| task.weight() == Weight::Heavy)));
    let written = file_job("").to_toml();
    assert!(!["work", "hits", "tasks"].iter().any(|key| written.contains(key)), "{written}");
}

#[test]
fn a_scan_needs_the_newest_version_and_names_the_gpu_if_it_has_a_kernel() {
    for (line, engines) in [("count(n in 1..9: is_prime(n))", 2), ("for n in 1..9: sin(n) < 1", 1)] {
        let plan = plan("", line);
        let task = plan.task(0).expect("a task");
        assert_eq!(task.needs(), Vec::from_iter(Version::NEWEST.need()));
        assert_eq!((task.engines().len(), plan.has_kernel()), (engines, engines == 2), "{line}");
    }
}

#[test]
fn two_tasks_round_a_compared_value() {
    let rounded = plan("", "let _ = 3: _ / 2 < count(n in 1..9: n > 0)");
    assert_eq!(texts(&rounded, 1), ["let _ = 3: sum(__ in 0..=0: floor(_ / 2))"]);
    assert_eq!(texts(&rounded, 2), ["let _ = 3: sum(__ in 0..=0: ceil(_ / 2))"]);
    assert!(rounded.summary(2).starts_with("the ceiling of the compared value of `let _"));
    let hidden = plan("", "let sum = 3: count(n in 1..9: n > 0) > sum");
    assert!(matches!((hidden.tasks(), hidden.task(0)), (1, Some(Task::Expressions(_)))));
}

#[test]
fn tasks_hold_the_definitions_that_they_use_and_results_show_the_lines_alone() {
    let lines = "let N = 5\nlet f(n) = n + N\nf(1)\n# again\nlet N = 7\n1 + 1\nN + f(2)\nfor n in 1..N: n > 0\nlet M = 1";
    let plan = plan("", lines);
    assert_eq!(plan.tasks(), 2);
    let expected =
        ["let N = 5: let f(n) = n + N: f(1)", "1 + 1", "let N = 5: let f(n) = n + N: let N = 7: N + f(2)"];
    assert_eq!(texts(&plan, 0), expected);
    assert_eq!(texts(&plan, 1), ["let N = 7: for n in 1..N: n > 0"]);
    assert_eq!(
        [plan.summary(0), plan.summary(1)],
        ["expressions 1 to 3", "n = 1 to 6 of `for n in 1..N: n > 0`"]
    );
    let mut value = Vec::new();
    ResultAssembler::new(&plan).finish(&mut value).expect("writing to a Vec cannot fail");
    let expected =
        "undecided\tf(1)\nundecided\t1 + 1\nundecided\tN + f(2)\nundecided\tfor n in 1..N: n > 0\n";
    assert_eq!(String::from_utf8(value).as_deref(), Ok(expected));
    assert!(JobSpec::for_bare_file("let f(n) = n^2\nf(3) == 9\n", None).is_some());
}

#[test]
fn errors_near_definitions_name_their_own_line_and_column() {
    let first_line = |errors: JobFileErrors| errors.to_string().lines().next().unwrap_or_default().to_owned();
    for (lines, expected) in [
        ("let f(n) = n^2\n  f(1) + g(2)", "l:2:10: not an expression: `g` is no known function"),
        ("1\nlet f(n) = n +* 2", "l:2:15: not an expression: expected a number"),
        ("let p(n) = n > 1\n2 + p(3)", "l:2:5: not an expression: expected a number"),
        ("f(1)\nlet f(n) = n", "l:1:1: not an expression: `f` is no known function"),
        ("let f(n) = n", "l:1:1: the job has no expressions"),
    ] {
        let found = first_line(planned("", lines).expect_err("invalid"));
        assert!(found.starts_with(expected), "{found}");
    }
    let inline = "name = \"x\"\nkind = \"expressions\"\n[expressions]\ncheck = [\n\"let N = 3\",\n\"N + M\"]";
    let found = first_line(JobSpec::parse(inline).expect_err("invalid"));
    assert!(found.starts_with("6:6: not an expression: `M` is no known"), "{found}");
}

#[test]
fn definitions_are_limited_in_number_and_in_the_length_of_their_copies() {
    let errors = planned("", &"let a = 1\n".repeat(DEFINITIONS_MAX + 1)).expect_err("too many");
    assert!(
        errors.to_string().starts_with("l:100001:1: the job has more than 100000 definitions"),
        "{errors}"
    );
    let check = format!("check = [\"let a ={}1\"{}]", " ".repeat(60_000), ", \"a\"".repeat(70));
    let errors = JobSpec::parse(&format!("name = \"x\"\nkind = \"expressions\"\n[expressions]\n{check}"));
    let errors = errors.expect_err("too long").to_string();
    assert!(errors.contains("the copies have more than 4194304 bytes"), "{errors}");
}

#[test]
fn only_a_job_that_needs_nothing_new_is_planned_for_earlier_releases() {
    let earlier =
        |keys: &str, lines: &str| plan_for_version(&file_job(keys), Some(Arc::from(lines)), Version::Third);
    let lines = "1 < 2\nfor n in 1..=10^7: n > 0";
    let chosen = earlier("", lines).expect("the old grammar");
    let recorded = plan("", lines).as_recorded(Version::Second).expect("the old grammar");
    for plan in [chosen, recorded] {
        assert_eq!((plan.answer_version(), plan.tasks()), (Version::Second, 4));
    }
    for (keys, lines) in
        [("work = 1", "1"), ("", "0xFF"), ("", "let a = 1\na"), ("", "for n in 1..3!: n > 0")]
    {
        assert!(earlier(keys, lines).is_none(), "{keys} {lines}");
    }
    let digits =
        JobSpec::parse("name='x'\nkind='digits'\n[digits]\nconstant='e'\ndecimals=9").expect("valid");
    assert!(plan_for_version(&digits, None, Version::Third).is_none());
}

proptest! {
    #![proptest_config(test_scale::property(64))]

    #[test]
    fn the_blocks_of_all_tasks_cover_every_position_once(
        bits in 0..50_u32,
        more in 0..999_u128,
        tasks in prop::option::of(1..300_u32),
    ) {
        let positions = (1 << bits) + more;
        let keys = tasks.map_or_default(|tasks| format!("tasks = {tasks}"));
        let line = format!("find n in -2^126 - 2^126..-2^126 - 2^126 + {positions}: n < 0");
        let plan = if tasks.is_some() { plan(&keys, &line) } else { ninth_plan(&line) };
        let mut next = 0;
        for task in (0..plan.tasks()).map(|index| scan_task(&plan, index)) {
            prop_assert!(task.checked_scan().is_some() && task.last - task.first < TASK_SCAN_VALUES_MAX.into());
            prop_assert!(task.blocks().count() <= 16);
            for block in task.blocks() {
                prop_assert_eq!(*block.start(), next);
                next = block.end() + 1;
            }
        }
        prop_assert_eq!(next, positions);
    }
}
