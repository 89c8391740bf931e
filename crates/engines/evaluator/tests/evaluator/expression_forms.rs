//! Tests reducers, `let`, `if`, iteration and users' functions: their values, their refusals, and what they cost.

mod reference;

use arithmetic::control::Control;
use evaluator::{
    answer::{AnswerRules, answer},
    choices::Choices,
    routine::FoldedChecksum,
    scan,
    words::{STEP_UNITS, TURN_UNITS, WIDE_STEP_UNITS},
};
use job::{
    answers::Version,
    expressions::{Answer, BlockEnd, Checksum, Message, Refusal, RefusalKind, ScanTask, ScannedBlock, Words},
};
use wire::limits::RANGE_VALUE_WORK_UNITS_MAX;

use crate::random_statements::{whole_task, whole_task_in};

const RULES: AnswerRules = AnswerRules { agree_digits: 100, choices: Choices::of(Version::Fourth), work: 1 };
/// Its sides agree, and nothing proves it.
const UNSETTLED: &str = "sqrt(2)^2 == 2";

fn ask(text: &str) -> Answer {
    answer(text, RULES, &Control::default()).unwrap()
}

/// `?` stands for [`UNSETTLED`].
fn assert_answers(cases: &[(&str, &str)]) {
    for (text, expected) in cases {
        assert_eq!(ask(&text.replace('?', UNSETTLED)).to_string(), *expected, "{text}");
    }
}

fn refusal(text: &str) -> Refusal {
    match ask(text) {
        Answer::Refused(refusal) => refusal,
        other => panic!("{text}: {other}"),
    }
}

fn words(refusal: &Refusal) -> Words {
    let Message::Words(words, _) = refusal.message else { panic!("{refusal:?}") };
    words
}

fn exact_block(task: &ScanTask) -> ScannedBlock {
    scan::scan_block_exactly(task, task.first..=task.last, 0, &Control::default()).unwrap()
}

/// Evaluates `body` with the budget of one point, which is a hundredth of that of an expression. It stands in a bound, which
/// gets no raised budget and reads no tables.
fn refusal_at_point(body: &str, work: u32) -> Option<Refusal> {
    let statement = format!("for unused in 1..=10^6, one in if({body}, 1, 0)..=1: one == 1");
    let task = ScanTask { last: 0, work, ..whole_task(&statement) };
    match exact_block(&task).end? {
        BlockEnd::Refused(_, refusal) => Some(refusal),
        BlockEnd::Counterexample(_) => panic!("{body} is false"),
    }
}

fn advised_work(refusal: &Refusal) -> u32 {
    let message = refusal.message.to_string();
    let (_, advice) = message.split_once("`ask --work ").unwrap_or_else(|| panic!("{message}"));
    let work = advice.split('`').next().unwrap();
    assert!(message.contains(&format!("`work = {work}`")), "{message}");
    work.parse().unwrap()
}

#[test]
fn random_forms_have_the_values_of_a_simple_reference() {
    let cases = test_scale::cases(4000);
    let mut answered = 0;
    for seed in 0..cases {
        let reference::RandomCase { text, value } = reference::random_case(seed);
        if let Some(value) = value {
            let check = format!("({text}) == {value}");
            assert!(matches!(ask(&check), Answer::True { .. }), "{check}: {}", ask(&text));
            answered += 1;
        } else {
            assert!(matches!(refusal(&text).kind, RefusalKind::Undefined | RefusalKind::Type), "{text}");
        }
    }
    assert!(answered > cases / 2 && answered < cases * 19 / 20, "{answered}");
}

#[test]
fn the_examples_of_the_language_have_their_answers() {
    assert_answers(&[
        ("sum(k in 1..=100: k^3) == 5050^2", "true"),
        ("sum(k in 1..=20: 1/k)", "55835135/15519504"),
        ("product(k in 2..=1000: 1 - 1/k^2)", "0.5005"),
        ("count(n in 1..=10^6 if is_prime(n): is_prime(n + 2))", "8169"),
        ("count(s in 1..512720: is_prime(512720^2 + s^2))", "42666"),
        ("sum(n in 1..=10^6: moebius(n))", "212"),
        ("max(n in 1..=10000: divisor_count(n))", "64"),
        ("let m = 2^61 - 1: is_prime(m) and not is_prime(m + 2)", "true"),
        ("steps(x = 27, x != 1, if(x % 2 == 0, x / 2, 3*x + 1))", "111"),
        ("prime_pi(10^8)", "5761455"),
        ("next_prime(10^30)", "1000000000000000000000000000057"),
        ("bernoulli(30)", "8615841276005/14322"),
        ("jacobi(1001, 9907)", "-1"),
        ("digit_sum(2^1000)", "1366"),
        ("isqrt(10^41)", "316227766016837933199"),
        ("round(0.5 + 10^-30)", "1"),
        ("0xFF * 0b11", "765"),
        ("is_prime(2^4423 - 1)", "true"),
        ("gamma(1/2)^2 == pi", "agrees to 100 digits"),
        ("zeta(1/2) < -1.46035450880958 and zeta(1/2) > -1.46035450880959", "true"),
        ("erf(1) > 0.8427007929 and erf(1) < 0.8427007930", "true"),
        ("sum(n in 2..70000: 1 / (n * ln(n)^2)) > 2.02", "true"),
    ]);
}

#[test]
#[ignore = "ci: takes ten seconds"]
fn the_default_budget_covers_the_long_examples_and_ends_an_endless_one() {
    assert_answers(&[
        ("count(n in 1..=10^7: is_prime(n))", "664579"),
        ("max(n in 1..=100000: steps(x = n, x != 1, if(x % 2 == 0, x / 2, 3*x + 1)))", "350"),
    ]);
    assert_eq!(words(&refusal("steps(x = 1, x > 0, x)")), Words::EndlessIteration);
}

#[test]
fn an_empty_range_gives_the_neutral_value() {
    assert_answers(&[
        ("sum(k in 5..=4: k)", "0"),
        ("product(k in 5..5: 1/0)", "1"),
        ("count(k in 1..=9 if k > 9: k > 0)", "0"),
        ("exists(a in 1..=3, b in 9..a: 1 == 1)", "false"),
        ("all(k in 10^50..=-10^50: 1 == 2)", "true"),
        ("min(k in 5..=4: k)", "refused: `min` of no values is not defined; widen its range or its filter"),
    ]);
    assert_eq!(words(&refusal("max(k in 1..=4 if k > 4: pi)")), Words::NoTerms);
}

#[test]
fn bounds_are_integers_of_any_size() {
    assert_answers(&[
        ("sum(k in 10^50..=10^50 + 3: k - 10^50)", "6"),
        ("sum(k in 2^127 - 2..2^127 + 2: k - 2^127)", "-2"),
        ("sum(k in -2^127 - 2..=-2^127 + 1: k + 2^127)", "-2"),
        ("exists(k in -2^127..=2^127 - 1: k > -2^127)", "true"),
        ("sum(k in 6/3..=floor(pi): k)", "5"),
    ]);
    for text in
        ["sum(k in 1..=7/2: k)", "1 + count(k in pi..=9: k > 0)", "all(a in 1..=2, b in 1..=sqrt(a): a > 0)"]
    {
        let refusal = refusal(text);
        assert_eq!((refusal.kind, words(&refusal)), (RefusalKind::Type, Words::BoundOfRange), "{text}");
    }
    let task = whole_task("for a in 0..=1, b in a * 2^127 - 2..a * (2^127 + 1): a >= 0");
    let Some(BlockEnd::Refused(point, refusal)) = exact_block(&task).end else { panic!() };
    assert_eq!((point, words(&refusal)), (vec![1], Words::TooLargeVariable));
}

#[test]
fn only_the_parts_that_decide_are_evaluated() {
    assert_answers(&[
        ("exists(k in 1..=10^30: 6 / (3 - k) == 6)", "true"),
        ("all(a in 1..=10^30, b in 1..=10^30: 6 / (3 - b) < 6)", "false"),
        ("if(1 < 2, 3, 1/0)", "3"),
        ("if(1 > 2, 1/0 == 1, 2 == 2)", "true"),
        ("iterate(x = 5, x < 0, 1/0)", "5"),
        ("sum(k in -2..=2 if k != 0: 1/k^2)", "2.5"),
    ]);
}

#[test]
fn an_unused_value_of_let_must_be_defined() {
    for value in ["1/0", "ln(-pi)", "tan(pi/2)", "sum(k in 1..=3: sqrt(2 - pi))"] {
        for text in [format!("let x = {value}: 1 == 1"), format!("let f(x) = 1: f({value}) == 1")] {
            assert_eq!(refusal(&text).kind, RefusalKind::Undefined, "{text}");
        }
    }
}

#[test]
fn exists_and_all_follow_kleenes_logic() {
    let agrees = "agrees to 100 digits";
    assert_answers(&[
        ("exists(k in 1..=3: k == 3 or ?)", "true"),
        ("exists(k in 1..=3: k == 1 and ?)", agrees),
        ("all(k in 1..=3: k < 3 and ?)", "false"),
        ("all(k in 1..=3: k > 1 or ?)", agrees),
        ("not all(k in 1..=3: ?)", agrees),
        ("exists(k in 1..=3 if ?: k == 2)", agrees),
        ("exists(k in 1..=3 if ?: k == 4)", "false"),
        ("exists(k in 1..=3 if k == 3 or ?: k > 0)", "true"),
        ("all(k in 1..=3 if ?: k != 2)", agrees),
        ("all(k in 1..=3 if ?: k != 4)", "true"),
        ("all(k in 1..=3 if k == 3 or ?: k < 0)", "false"),
        ("count(k in 1..=3 if k == 3 or ?: k == 3)", "1"),
    ]);
}

#[test]
fn an_unsettled_condition_is_refused() {
    for text in [
        "if(?, 1, 1)",
        "iterate(x = 1, x < 3 and ?, x + 1)",
        "steps(x = 1, ?, x)",
        "count(k in 1..=3: ?)",
        "count(k in 1..=3 if ?: k == 2)",
        "sum(k in 1..=3 if ?: 0)",
        "max(k in 1..=3 if k < 3 or ?: k)",
    ] {
        assert_eq!(words(&refusal(&text.replace('?', UNSETTLED))), Words::ConditionAgrees, "{text}");
    }
    let probable = refusal_at_point("if(is_prime(2^4096 + 1761), 1, 1) == 1", 1).unwrap();
    assert_eq!(words(&probable), Words::ConditionProbablePrime);
}

#[test]
fn an_unsettled_filter_of_a_scan_counts_only_where_the_body_matters() {
    for (head, body, first) in [("for", "n != 4 and n != 6", 4), ("find", "n == 5 or n == 7", 5)] {
        let block = exact_block(&whole_task(&format!("{head} n in 1..=9 if {UNSETTLED}: {body}")));
        let unsettled = block.unsettled.unwrap();
        assert_eq!((unsettled.count, unsettled.first, block.hits, block.end), (2, vec![first], 0, None));
    }
    let sum = exact_block(&whole_task(&format!("sum(n in 1..=10^6 if n < 3 or {UNSETTLED}: n)")));
    assert!(matches!(sum.end, Some(BlockEnd::Refused(point, _)) if point == [3]));
}

#[test]
fn enclosed_values_pass_through_every_form() {
    let agrees = "agrees to 100 digits";
    assert_answers(&[
        ("sum(k in 1..=50: ln(k)) == ln(50!)", agrees),
        ("product(k in 1..=30: sqrt(k)) == sqrt(30!)", agrees),
        ("sum(k in 1..=12: sin(pi * k / 6)) == 0", agrees),
        ("sum(k in 0..=1000: (-30 * pi)^k / k!) == exp(-30 * pi)", agrees),
        ("sum(k in 1..=3: sqrt(k^2)) == 6", "true"),
        ("max(k in 1..=100: sin(k)) == sin(33)", agrees),
        ("min(k in 1..=100: sin(k)) == sin(11)", agrees),
        ("max(k in 1..=9: sqrt(k)) == 3 and min(k in 1..=9: sqrt(k)) == 1", "true"),
        ("max(k in 1..=10: sqrt(k)) > 3.16 and min(pi, 3.2) < 3.15 and max(0, -pi) == 0", "true"),
        ("min(k in 1..=20000: sin(k)) == sin(19514)", agrees),
        ("max(2, sqrt(2)^2) == 2", agrees),
        ("let x = sqrt(2): let y = x * x: floor(10^200 * x + y) % 1000", "149"),
        ("let f(x) = x * x - x: f(phi) == 1", agrees),
        (
            "round(pi) == 3 and round(-e) == -3 and round(10^40 * pi) % 10 == 2 and prime_pi(10 * pi) == 11",
            "true",
        ),
        ("count(k in 1..=1000: sin(k) > 0)", "500"),
        ("steps(x = 1, abs(x - cos(x)) > 1e-50, cos(x))", "290"),
    ]);
    assert_eq!(refusal("round(sqrt(2)^2 / 4)").kind, RefusalKind::Undefined);
}

#[test]
fn code_that_doubles_at_each_use_stays_small() {
    let squares = "let x = x * x: ".repeat(100);
    assert_answers(&[
        (&format!("let x = 1 + pi / 2^100: {squares} 23.14 < x < 23.15"), "true"),
        ("iterate(x = pi, x < 10^4, (x + x) / 2 + 1) == 9997 + pi", "agrees to 100 digits"),
    ]);
}

#[test]
fn a_long_sum_of_enclosed_terms_claims_only_the_digits_that_it_keeps() {
    let excess = "(sum(k in 1..=20000: pi) - 20000 * pi)";
    assert_answers(&[
        (&format!("{excess} + 1e-110 > 0"), "true"),
        (&format!("{excess} + 1e-200 > 0"), "agrees to 100 digits"),
        (&format!("{excess} * 1e110 < 1"), "true"),
    ]);
    // The interval holds 2, but it has only a few digits more than are shown.
    assert_eq!(words(&refusal(&format!("2 - 1e-130 + {excess} * 1e18"))), Words::Unsettled);
}

#[test]
fn long_exact_sums_and_products_fit_the_budget() {
    assert_answers(&[
        ("product(k in 1..=200000: k) == 200000!", "true"),
        ("floor(10^6 * sum(k in 1..=100000: 1/k))", "12090146"),
        ("product(k in 0..=3000: k - 2000)", "0"),
        ("sum(k in 0..=3000: (-2)^k) == (2^3001 + 1) / 3", "true"),
        ("max(k in 1..=3000: (-2)^k + 1/k) == 2^3000 + 1/3000", "true"),
    ]);
}

#[test]
fn a_function_sees_the_variables_of_its_definition() {
    assert_answers(&[
        ("let a = 1: let f(x) = a + x: let a = 100: let b = 1000: f(b) + a + b", "2101"),
        ("let f(x, y) = x - y: let g(x, y) = f(y, x) * x + y: sum(k in 2..=3: g(k, f(9, k)) + k)", "37"),
    ]);
    let task = whole_task("let f(x) = 2 * x: let c = 7: find n in 1..=30: f(n) == c + f(c) - 1");
    assert_eq!(exact_block(&task).listed, [[10]]);
}

#[test]
fn a_point_does_not_depend_on_the_points_before_it() {
    // Each point needs the constant to more digits than it was enclosed to, which takes most of its budget.
    let statement = "let c = sum(k in 2..=100: ln(k)): for n in 1..=10^6: floor(c * 10^if(n == 1, 200, 400)) > 0 and \
                     steps(x = if(n == 1, 0, 98000), x > 0, x - 1) >= 0";
    // In later versions, the second point would get a raised budget, since the first is cheap.
    let task = ScanTask { last: 1, ..whole_task_in(Version::Eighth, statement) };
    let alone = exact_block(&ScanTask { first: 1, ..task.clone() }).end;
    assert!(matches!(alone, Some(BlockEnd::Refused(..))));
    assert_eq!(exact_block(&task).end, alone);
}

#[test]
fn loops_cost_what_the_contract_says() {
    const STEP: u64 = STEP_UNITS;
    const TURN: u64 = TURN_UNITS;
    const BOUND_STEPS: u64 = 3;
    // Each body has N turns. Its other steps include the comparison around the loop.
    for (body, steps, turn_units) in [
        ("steps(x = N, x > 0, x - 1) > 0", 7, TURN + 6 * STEP),
        ("sum(k in 1..=N: k) > 0", 5, TURN + 2 * STEP),
        ("all(k in 1..=N if k > 0: not k < 0 or k == 0)", 4, TURN + 8 * STEP),
        ("count(a in 1..=N, b in 1..a - a: b > 0) == 0", 6, 6 * STEP),
        ("max(k in 1..=N: if(k > 0, let y = -k * k: y + y, 0)) < 0", 5, TURN + 13 * STEP),
        ("all(k in 1..=N: 1e30 > k)", 4, TURN + 3 * STEP),
    ] {
        let turns = (RANGE_VALUE_WORK_UNITS_MAX - (steps + BOUND_STEPS) * STEP) / turn_units;
        let refusal = |turns: u64| refusal_at_point(&body.replace('N', &turns.to_string()), 1);
        assert_eq!(refusal(turns), None, "{body}");
        assert_eq!(refusal(turns + 1).map(|refusal| refusal.kind), Some(RefusalKind::Work), "{body}");
    }
}

#[test]
fn a_step_on_wide_integers_keeps_its_bound() {
    for (term, steps) in [
        ("1e300", 1),
        ("-(1e300 + k)", 4),
        ("1e150 * 1e150 / 1e100 // 7 % 1e90", 9),
        ("3^640", 3),
        ("(-1)^1e300", 4),
        ("abs(min(1e300, max(k, 1e299)))", 6),
        ("if(1e300 > 1e299, 1, 0)", 5),
    ] {
        let turns = RANGE_VALUE_WORK_UNITS_MAX / (TURN_UNITS + (steps + 1) * WIDE_STEP_UNITS) - 1;
        for reducer in ["sum", "max"] {
            assert_eq!(
                refusal_at_point(&format!("{reducer}(k in 1..={turns}: {term}) != 0"), 1),
                None,
                "{term}"
            );
        }
    }
}

#[test]
fn the_estimated_work_for_a_regular_range_is_enough_and_not_far_more() {
    for body in [
        "sum(k in 1..=800000: k^2) > 0",
        "sum(k in 1..=2000000: k % 7) > 0",
        "count(a in 1..=1200, b in 1..=1200: a < b) > 0",
        "sum(n in 1..=2000: sum(k in 1..=n: k)) > 0",
        "count(a in 1..=200, b in 1..=a, c in 1..=b: c > 0) > 0",
        "sum(k in 1..=700000: k) == sum(k in 1..=700000: k) + 0 * sum(k in 1..=700000: k)",
        "all(k in 1..=10^6: k > 0)",
        "max(n in 1..=4000: steps(x = n, x != 1, if(x % 2 == 0, x / 2, 3*x + 1))) > 0",
        "sum(k in 1..=30000: 1/k) > 0",
        "sum(k in 1..=3000: ln(k)) > 0",
        "sum(k in 1..=12000: ln(k)) > 0",
        "powmod(3, 2^63, 10^60000 + 1) >= 0",
    ] {
        let refusal = refusal_at_point(body, 1).unwrap_or_else(|| panic!("{body}"));
        assert_eq!(words(&refusal), Words::TryEstimatedWork, "{body}");
        let work = advised_work(&refusal);
        assert_eq!(refusal_at_point(body, work), None, "{body}");
        assert!(work <= 20 || refusal_at_point(body, work / 20).is_some(), "{body}: {work}");
    }
}

#[test]
fn a_refusal_admits_what_it_does_not_know() {
    let doubling = "let f(x) = f(x) + f(x): ".repeat(40);
    for (body, expected) in [
        ("steps(x = 1, x > 0, x) > 0", Words::EndlessIteration),
        ("sum(k in 1..=9: iterate(x = k, x > 2, x + sum(j in 1..=9: j))) > 0", Words::EndlessIteration),
        ("exists(k in 1..=10^30: k < 0)", Words::UnknownWork),
        (&format!("let f(x) = x: {doubling} f(1) > 0"), Words::UnknownWork),
        ("sum(k in 1..=10^30: k) > 0", Words::BeyondAllWork),
    ] {
        let refusal = refusal_at_point(body, 2).unwrap();
        assert_eq!((refusal.kind, words(&refusal)), (RefusalKind::Work, expected), "{body}");
        assert!(expected == Words::BeyondAllWork || advised_work(&refusal) == 20, "{body}");
    }
}

#[test]
fn a_reducer_with_too_many_turns_is_refused_before_its_budget_is_spent() {
    // The budget would reach each division by zero.
    for text in [
        "sum(k in 1..=10^9: 1 // (k - 10^6))",
        "count(a in 1..=10^5, b in 1..=10^5: 1 // (a - 10) < b)",
        "sum(a in 1..=10^9, b in 1..1 // (a - 10^6): b)",
    ] {
        assert_eq!(words(&refusal(text)), Words::EstimatedWork, "{text}");
    }
}

#[test]
fn work_multiplies_the_budget_only_in_the_fourth_version() {
    // It is charged more than the default, and takes much less.
    let text = "powmod(0, 2^(10^6), 2^(10^4) + 1)";
    let ask = |answers, work| {
        answer(text, AnswerRules { choices: Choices::of(answers), work, ..RULES }, &Control::default())
            .unwrap()
    };
    assert_eq!(ask(Version::Fourth, advised_work(&refusal(text))).to_string(), "0");
    let Answer::Refused(old) = ask(Version::Third, 1000) else { panic!() };
    assert_eq!(old.message, Words::TooMuchWork.of([Message::shown(2_000_000_000)]));
}

#[test]
fn copies_of_a_large_value_are_bounded_together() {
    let copies = "let x = x: ".repeat(100);
    let refusal = refusal(&format!("let x = 2^(2^24 + 1): {copies} x > 0"));
    assert_eq!((refusal.kind, words(&refusal)), (RefusalKind::Size, Words::TooMuchHeld));
    assert_answers(&[("let x = 2^(2^24 + 1): count(k in 1..=100: x > k)", "100")]);
}

#[test]
fn the_deepest_forms_fit_on_the_usual_stack_of_a_thread() {
    let deepest = |open: &str, close: &str| {
        let nested = |depth: usize| format!("{}pi{}", open.repeat(depth), close.repeat(depth));
        (40..=200).rev().map(nested).find(|text| expression::parse(text).is_ok()).unwrap()
    };
    let mut texts = vec![
        deepest("sum(k in 1..=1: k * ", ")"),
        deepest("if(1 < 2, ", ", 0)"),
        deepest("let x = 1: x * ", ""),
        deepest("iterate(x = ", ", x < 0, x)"),
    ];
    texts.push(format!("let f(x) = x: {} f(pi)", "let f(x) = 1 * f(x): ".repeat(60)));
    texts.push("iterate(x = pi + 1000, x > 4, x - 1)".to_owned());
    let run = move || {
        for text in &texts {
            assert!(ask(text).to_string().starts_with("3.14159"), "{}: {}", &text[..20], ask(text));
        }
    };
    std::thread::Builder::new().stack_size(2 << 20).spawn(run).unwrap().join().unwrap();
}

#[test]
fn the_checksum_of_a_point_absorbs_what_is_outside_loops() {
    for (statement, absorbed) in [
        ("for a in 3..=3, b in a + 1..=4 if a < 9: not is_square(b + 1)", &[3, 4, 3, 9, 5, 0][..]),
        ("let c = sum(k in 1..=3: k): for n in 2..=2: c > if(is_prime(n), -1, 0)", &[2, 6, 2, 1, -1]),
        ("for n in 5..=5: count(a in 1..=n, b in 1..=if(a > 0, 2, 0) if a > b: a > 3) == 4", &[5, 10, 4, 4]),
        (
            "let f(x) = if(x > 1, 1, 0): for n in 4..=4: steps(x = n, f(x) > 0, x - 1) > f(n)",
            &[4, 3, 3, 4, 1, 1],
        ),
        ("find n in 7..=7: exists(k in 1..=99: k == n)", &[7, 7]),
        ("sum(n in 3..=10^6: n + 2^128)", &[3, 3]),
    ] {
        let mut checksum = FoldedChecksum::default();
        for value in absorbed {
            checksum.absorb(i128::cast_unsigned(*value));
        }
        let block = exact_block(&ScanTask { last: 0, ..whole_task(statement) });
        assert_eq!(block.checksum, u64::from(checksum.0), "{statement}");
    }
}

#[test]
fn the_checksum_of_an_expression_covers_the_turns_and_the_value_of_a_loop() {
    let checksum = |text: &str| -> Checksum {
        let Answer::True { checksum } = ask(text) else { panic!("{text}") };
        checksum
    };
    let base = checksum("0 * count(k in 1..=9: k > 5) == 0");
    assert_eq!(base, checksum("0 * count(k in 11..=19: 15 > k) == 0"));
    assert_ne!(base, checksum("0 * count(k in 0..=9: k > 5) == 0"));
    assert_ne!(base, checksum("0 * count(k in 1..=9: k > 6) == 0"));
    assert_ne!(checksum("exists(k in 1..=9: k == 4)"), checksum("exists(k in 1..=9: k == 5)"));
}

#[test]
fn a_false_comparison_within_a_form_keeps_its_digits() {
    assert_answers(&[
        ("let x = 1000: if(x < 5, x > 0, x == 1001)", "false (the sides part after 3 significant digits)"),
        ("all(x in 1000..=1000: x == 1001)", "false"),
    ]);
}

#[test]
fn an_earlier_version_charges_nothing_for_a_value_of_a_range_that_stays_in_words() {
    let calls = "powmod(2,n,3)+".repeat(4000);
    let third = AnswerRules { choices: Choices::of(Version::Third), ..RULES };
    for (last_term, is_free) in
        [("1", true), ("1.5", false), ("2^127 // 2", false), ("powmod(2, 2, 2^64)", false)]
    {
        let text = format!("for n in 2^126..=2^126: {calls}{last_term} > 0 or 1/0 > 0");
        match answer(&text, third, &Control::default()).unwrap() {
            Answer::Refused(refusal) => assert!(!is_free && refusal.kind == RefusalKind::Work, "{last_term}"),
            answer => assert!(is_free && matches!(answer, Answer::True { .. }), "{last_term}"),
        }
    }
}

#[test]
fn earlier_versions_and_batches_refuse_what_they_lack() {
    let third = AnswerRules { choices: Choices::of(Version::Third), ..RULES };
    for (text, kind) in [
        ("sum(k in 1..=3: k)", RefusalKind::Syntax),
        ("zeta(1/2)", RefusalKind::Type),
        ("zeta(pi)", RefusalKind::Type),
        ("zeta(0)", RefusalKind::Undefined),
    ] {
        let answer = answer(text, third, &Control::default()).unwrap();
        assert!(matches!(answer, Answer::Refused(refusal) if refusal.kind == kind), "{text}");
    }
    for text in ["find n in 1..=9: n > 3", "for a in 1..=3, b in 1..=3: a < 9"] {
        assert_eq!(words(&refusal(text)), Words::ScanInBatch);
    }
}
