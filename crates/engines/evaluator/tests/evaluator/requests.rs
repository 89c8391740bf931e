//! Tests which scans a line requests, and that shared, running and resumed evaluation agree with plain evaluation.

use arithmetic::control::Control;
use evaluator::{
    answer::{AnswerRules, answer, answer_knowing},
    choices::Choices,
};
use job::{
    answers::Version,
    expressions::{
        Answer, BlockEnd, CarriedValue, Message, Point, Refusal, RefusalKind, ScanPasses, ScanRequest, Words,
    },
};

use crate::shared_lines::{Cluster, evaluate, request, short_request};

const QUICK: Cluster = Cluster { task_positions: 1 << 19, is_thorough: false };

const DEFINITIONS: &str =
    "let c = 3: let mertens(x) = sum(k in 1..=x: moebius(k)): let zeta_to(x, s) = sum(k in 1..=x: 1/k^s): ";

/// Each has the variable n.
const HEADERS: [&str; 16] = [
    "n in 1..=90",
    "n in -7..40",
    "n in 50..=120 if is_prime(n)",
    "n in 1..=floor(sqrt(5000)) if n % c != 1",
    "n in 2..=60 if sum(k in 1..=n: k % 3) % 2 == 0",
    "n in 1..=20, m in n..=n + 2",
    "n in 1..=30 if n % 4 != 0, m in divisors(n) if m > 1",
    "m in 1..=4, n in m..=25",
    "m in -2..=3 if m != 1, n in 3..=20",
    "m in 1..=6 if 1/(m - 3) > -9, n in 1..m - 2",
    "m in 1..=6 if 1/(m - 4) > -9, n in 1..=5",
    "n in [12, 5, 12, 40, 1]",
    "m in [3, 3, 2], n in 1..=12",
    "m in 90..=110, n in digits(m)",
    "m in 2..=40, n in prime_factors(m), j in 1..=2",
    "n in 5..=floor(pi)",
];

const TERMS: [&str; 22] = [
    "n^2 - 40*n",
    "n * (n + 1) / 2",
    "n/3 + 1/7",
    "(-1)^n * n / 6",
    "1 / (n - 17)^0 + 60 // (n - 37)",
    "2^(5*abs(n))",
    "mertens(n)",
    "mertens(n + 1) - 2*mertens(n - 2)",
    "sum(k in 3..n: k^2)",
    "sum(k in -4..=n - 3: (-1)^k * k)",
    "sum(k in 1..=n if is_prime(k): k) - count(k in 1..=n: is_square(k))",
    "count(k in 1..=n + c if k % 2 == 1: is_prime(k))",
    "sum(k in 1..=n: 2^(3*k))",
    "sum(k in 1..=n: 100 // (k - 29))",
    "if(n < 29, sum(k in 1..=n: 100 // (k - 29)), n)",
    "let t = n - 1: sum(k in 0..=t: bit_xor(k, c))",
    "max(j in 1..=2: j * sum(k in 1..=n: totient(k)))",
    "sum(k in 1..=n: k * n)",
    "numerator(zeta_to(n, 2)) % 1000",
    "floor(100 * sum(k in 1..=n if is_prime(k): ln(k)))",
    "floor(50 * sum(k in 1..=n: 1/k))",
    "floor(9 * sum(k in 1..=n: 1/(k - 21)))",
];

const RECURRENCES: [(&str, &str); 4] = [
    (" with s = 0 then s + n", "s"),
    (" with (a, b) = (0, 1) then (b, a + b + n)", "a"),
    (" with h = c then h + 1/(n^2 + 1)", "numerator(h) % 97"),
    (" with x = 2 then sqrt(x + n^2 + 1/3)", "floor(1000 * x)"),
];

/// Draws by a linear congruence.
struct Draws(u64);

impl Draws {
    fn pick<T: Copy>(&mut self, choices: &[T]) -> T {
        self.0 = self.0.wrapping_mul(6_364_136_223_846_793_005).wrapping_add(1_442_695_040_888_963_407);
        choices[usize::try_from(self.0 >> 33).unwrap() % choices.len()]
    }

    fn cluster(&mut self) -> Cluster {
        Cluster { task_positions: self.pick(&[5, 16, 17, 33, 1000]), is_thorough: true }
    }

    fn header_and_term(&mut self) -> (String, &'static str) {
        let header = self.pick(&HEADERS);
        if self.pick(&[false, false, false, false, true]) {
            let (recurrence, term) = self.pick(&RECURRENCES);
            return (format!("{header}{recurrence}"), term);
        }
        (header.to_owned(), self.pick(&TERMS))
    }
}

/// Returns the answer as it is shown, without the point that the refusal of a scan names.
fn shown(answer: &Answer) -> String {
    match answer {
        Answer::Refused(refusal) => match &refusal.message {
            Message::Words(Words::AtValue, parts) => format!("refused: {}", parts[2]),
            _ => answer.to_string(),
        },
        _ => answer.to_string(),
    }
}

fn assert_same_when_shared(cluster: Cluster, reducer: &str, header: &str, body: &str) {
    let (text, request) = short_request(DEFINITIONS, reducer, header, body);
    let known = cluster.known(&text, &request);
    let mut falsified = known.clone();
    falsified.end =
        Some(BlockEnd::Refused(Vec::new(), Refusal { kind: RefusalKind::Depth, message: "x".into() }));
    falsified.unsettled = None;
    assert_eq!(evaluate(&text, &[falsified]).to_string(), "refused: x", "the known scan is used: {text}");
    // A line that knows any scan is evaluated, even if its words suggest long tests. This one belongs to no reducer.
    let mut unrelated = known.clone();
    unrelated.request.header = None;
    assert_eq!(
        shown(&evaluate(&text, &[known])),
        shown(&evaluate(&text, &[unrelated])),
        "{text} in {cluster:?}"
    );
}

#[test]
fn a_shared_reducer_has_the_value_that_it_has_in_place() {
    let mut draws = Draws(1);
    for _ in 0..test_scale::cases(150) {
        let (header, term) = draws.header_and_term();
        let reducer = draws.pick(&["sum", "sum", "min", "max", "last"]);
        assert_same_when_shared(draws.cluster(), reducer, &header, term);
    }
}

#[test]
fn a_shared_condition_is_decided_as_it_is_in_place() {
    let mut draws = Draws(2);
    for _ in 0..test_scale::cases(150) {
        let (header, term) = draws.header_and_term();
        let test = draws.pick(&["% 7 == 3", "% 41 == 5", "% 41 != 5", "> 300", "< 10^6"]);
        let reducer = draws.pick(&["count", "count", "first", "exists", "all"]);
        assert_same_when_shared(draws.cluster(), reducer, &header, &format!("floor({term}) {test}"));
    }
}

#[test]
fn long_blocks_resume_within_themselves() {
    let cluster = Cluster { task_positions: 9000, is_thorough: true };
    assert_same_when_shared(cluster, "count", "n in 1..=9001 with s = 0 then s + n", "s % 7 == 0");
    assert_same_when_shared(cluster, "max", "n in 1..=9001", "sigma(n) / n");
    assert_same_when_shared(cluster, "min", "n in 1..=9001 if n % 2 == 1", "totient(n) / n");
    assert_same_when_shared(cluster, "sum", "a in 1..=3, b in 1000 * a..=4000 * a", "b / a");
    let text = "find n in 2..=9000: sum(k in 1..=n: (-1)^big_omega(k)) >= 0";
    assert_eq!(hits(cluster, text), [2, 4, 6, 10, 16, 26, 40, 96, 586].map(|n| vec![n]));
}

fn hits(cluster: Cluster, text: &str) -> Vec<Point> {
    cluster.blocks(text, &request(text)).into_iter().flat_map(|block| block.listed).collect()
}

#[test]
fn a_find_lists_its_hits_in_the_order_of_its_header() {
    let cluster = Cluster { task_positions: 7, is_thorough: true };
    assert_eq!(
        hits(cluster, "find n in [1729, 341, 1105, 1729]: powmod(3, n - 1, n) == 1"),
        [[1729], [1105], [1729]]
    );
    assert_eq!(
        hits(cluster, "find n in 10..=12, d in divisors(n): d > 5"),
        [[10, 10], [11, 11], [12, 6], [12, 12]]
    );
    assert_eq!(
        hits(cluster, "find p in 2..=99 if is_prime(p) with s = 0 then s + p: s % p == 0"),
        [[2], [5], [71]]
    );
    for (text, kind) in
        [("for x in [1, 1/2]: x > 0", RefusalKind::Type), ("for x in [2^200]: x > 0", RefusalKind::Size)]
    {
        let end = cluster.blocks(text, &request(text)).remove(0).end;
        assert!(matches!(end, Some(BlockEnd::Refused(_, refusal)) if refusal.kind == kind), "{text}");
    }
}

#[test]
fn terms_that_are_no_integers_keep_all_compared_digits() {
    let cluster = Cluster { task_positions: 70, is_thorough: true };
    for (reducer, header, term) in [
        ("sum", "n in 1..=150", "1/n^2"),
        ("sum", "n in 1..=150 if is_prime(n)", "ln(n) - 1/n"),
        ("product", "n in 2..=150 if is_prime(n)", "1 - 1/n^2"),
        ("product", "n in 1..=90", "sin(n) * 3"),
        ("max", "n in 1..=150", "sin(n)"),
        ("min", "n in 1..=150", "if(n % 2 == 0, 1/n, exp(-n))"),
        ("last", "n in 1..=150 with x = 1 then cos(x)", "x"),
    ] {
        let (reduced, request) = short_request("", reducer, header, term);
        let known = cluster.known(&reduced, &request);
        let plain = format!("{reduced} == {reduced}");
        // Only the first of the two is known.
        assert_eq!(
            evaluate(&plain, std::slice::from_ref(&known)).to_string(),
            "agrees to 30 digits",
            "{reduced}"
        );
        let apart = format!("{reduced} == {reduced} * (1 + 10^-110)");
        assert!(evaluate(&apart, &[known]).to_string().starts_with("false"), "{reduced}");
    }
}

#[test]
fn a_running_sum_that_starts_too_far_away_is_refused_only_where_it_is_read() {
    for header in ["n in 10^20..=10^20 + 40", "m in 1..=2, n in 10^20..=10^20 + 40"] {
        let text = format!("for {header}: n < 10^20 + 30 or sum(k in 1..=n: k) > 0");
        let end = Cluster { task_positions: 7, is_thorough: true }
            .blocks(&text, &request(&text))
            .pop()
            .unwrap()
            .end;
        let Some(BlockEnd::Refused(point, refusal)) = end else { panic!("{text} ends with {end:?}") };
        assert_eq!((point.last(), refusal.kind), (Some(&(10_i128.pow(20) + 30)), RefusalKind::Work));
    }
}

#[test]
fn a_long_sum_of_fractions_goes_on_as_an_enclosure() {
    let text = "find n in 1..=400: floor(sum(k in 1..=n: 1 + 1/(2^999 + k))) != n";
    let blocks = Cluster { task_positions: 250, is_thorough: false }.blocks(text, &request(text));
    let is_exact = |index: usize| matches!(&blocks[index].extras.carried[..], [CarriedValue::Value(sum)] if sum.is_exact());
    assert!(is_exact(0) && !is_exact(blocks.len() - 1));
}

#[test]
fn a_request_has_the_sides_and_the_passes_of_its_statement() {
    use ScanPasses::{InOrder, Independent, RunningSums};
    let open = 2 + i128::from(u64::MAX);
    for (text, sides, hulls, lead_in, passes) in [
        ("for n in 1..=floor(exp(9)), d in divisors(n): d > 0", vec![(1, 8103)], 0, 0, Independent),
        ("for a in 1..=3, b in a..=10^9 * a: b > 0", vec![(1, 3), (1, 3_000_000_000)], 1, 0, Independent),
        ("for a in 1..=3, b in 10^(4*a)..=10^(4*a) + 10^7: b > 0", vec![(1, 3)], 0, 0, Independent),
        (
            "for n in 10^8..=10^9: sum(k in 1..=n: moebius(k)) < n",
            vec![(1, 1_000_000_000)],
            1,
            99_999_999,
            RunningSums,
        ),
        (
            "for n in 1..=10^9 if n < 10^8: sum(k in 1..=n: moebius(k)) < n",
            vec![(1, 1_000_000_000)],
            0,
            0,
            Independent,
        ),
        (
            "for q in 3..=9, n in 1..=10^6: sum(k in 1..=n: kronecker(q, k)) < n",
            vec![(3, 9)],
            0,
            0,
            Independent,
        ),
        (
            "for n in 1..=10^9: sum(k in 1..=n: moebius(k)) < n or sum(k in 1..=n: omega(k)) > 0",
            vec![(1, 1_000_000_000)],
            0,
            0,
            RunningSums,
        ),
        ("for n in 1..=10^6: sum(k in 1..=n: 1/k) > ln(n)", vec![(1, 1_000_000)], 0, 0, InOrder),
        ("for n in 1..=10^6: sum(k in 1..=n: gcd(k, n)) > 0", vec![(1, 1_000_000)], 0, 0, Independent),
        ("for n in 1..=9 with s = 0 then s + n: s > 0", vec![(1, 9)], 0, 0, InOrder),
        ("find n in [3, 4]: n > 0", vec![], 0, 0, Independent),
        ("first(n in 2..: sum(k in 1..=n: (-1)^big_omega(k)) > 0)", vec![(2, open)], 0, 0, RunningSums),
        ("1 + first(n in 2..: n < 0)", vec![(2, open)], 0, 0, Independent),
    ] {
        let request = request(text);
        assert_eq!((&request.sides, request.hulls, request.lead_in), (&sides, hulls, lead_in), "{text}");
        assert_eq!((request.summary.passes, request.is_open), (passes, text.contains("..:")), "{text}");
        assert!(
            request.scan(text, Version::NEWEST).is_some()
                && request.scan("for n in [1], m in [2], k in [3]: n > 0", Version::NEWEST).is_none(),
            "{text}"
        );
    }
}

#[test]
fn a_long_reducer_is_shared_wherever_it_stands() {
    for (text, expected, scans) in [
        ("if(1 < 2, 2 * first(n in 1..: n^2 > 10^12), 0)", "2000002", 1),
        ("let f(x) = first(n in 1..: n > x): f(10^6) + f(2 * 10^6) - f(10^6)", "2000001", 2),
        ("sum(j in 1..=2: first(n in 1..: n > 10^6 + j))", "2000005", 2),
    ] {
        let (answer, taken) = QUICK.answer(text);
        assert_eq!((answer.to_string().as_str(), taken), (expected, scans), "{text}");
    }
    let long = "n in 1..=3, m in n..=10^9";
    let in_function =
        request(&format!("let big = 2^9999: let f(x, y) = sum({long}: m / x): f(sqrt(2), big)"));
    let is_exact = in_function.captured.iter().map(|value| value.as_ref().unwrap().is_exact());
    assert_eq!(is_exact.collect::<Vec<_>>(), [true, false, true], "only x is used");
    assert_eq!(request(&format!("let x = sqrt(2): sum({long}: m / x)")).captured, [None]);
    assert_eq!(request(&format!("count({long}: m > n)")).header, None);
    assert_eq!(request(&format!("count({long}: m > n) + 1")).header, Some(0));
}

#[test]
fn a_search_takes_the_scans_of_its_leading_lets_first() {
    let text = "let m = first(n in 1..: n > 10^6): find k in m..=m + 3: k % 2 == 0";
    let known = QUICK.known(text, &request(text));
    let Answer::Needs(whole) = evaluate(text, &[known]) else { panic!("the `find` is requested next") };
    let hits: Vec<_> = QUICK.blocks(text, &whole).into_iter().flat_map(|block| block.listed).collect();
    assert_eq!(hits, [[1_000_002], [1_000_004]]);
}

#[test]
fn what_no_scan_can_answer_stays_refused() {
    for text in [
        "sum(n in 1..=10^30: 1/n)",
        "sum(n in 2^200..=2^200 + 10^12: 1/n)",
        "count_distinct(n in 1..=10^12: n)",
    ] {
        assert!(
            matches!(evaluate(text, &[]), Answer::Refused(refusal) if refusal.kind == RefusalKind::Work),
            "{text}"
        );
    }
    let sixth = AnswerRules { choices: Choices::of(Version::Sixth), ..AnswerRules::newest(30) };
    assert!(matches!(answer("sum(n in 1..=10^10: 1/n)", sixth, &Control::default()), Ok(Answer::Refused(_))));
}

#[test]
fn hits_that_rest_on_probable_primes_are_listed_apart() {
    // Both numbers are prime, and too long for a proof.
    let found = |condition: &str| {
        let text = format!(
            "find n in 1..=10^4 if n == 1761 or n == 1762 or n == 7227: let p = 2^4096 + n: {condition} or sum(k in 1..=0: k) > 0"
        );
        let blocks = QUICK.blocks(&text, &request(&text));
        let unsettled: u64 =
            blocks.iter().filter_map(|block| block.unsettled.as_ref()).map(|points| points.count).sum();
        (blocks.into_iter().flat_map(|block| block.extras.probable.listed).collect::<Vec<_>>(), unsettled)
    };
    assert_eq!(found("is_prime(p)"), (vec![vec![1761], vec![7227]], 2));
    assert_eq!(found("not is_prime(p)"), (vec![], 2));
}

#[test]
fn a_known_scan_serves_only_the_values_that_it_has_captured() {
    let text = |argument: &str| format!("let f(x) = sum(n in 1..=10^10: n * x): f({argument}) == 6 * pi");
    let short = ScanRequest { sides: vec![(1, 3)], ..request(&text("pi")) };
    let known = [QUICK.known(&text("pi"), &short)];
    assert_eq!(evaluate(&text("pi"), &known).to_string(), "agrees to 30 digits");
    assert!(matches!(evaluate(&text("pi + 10^-100"), &known), Answer::Needs(_)));
}

#[test]
fn a_reducer_is_requested_if_the_budget_runs_out_after_it() {
    // Each of these powers is charged much more than it takes.
    let sum = "sum(n in 1..=20: powmod(0, 2^63 + n, 2^48000 + 1))";
    assert_eq!(evaluate(sum, &[]).to_string(), "0");
    assert_eq!(request(&format!("{sum} + prime_pi(10^14)")).sides, [(1, 20)]);
}

#[test]
fn a_compared_count_with_a_probable_prime_is_not_refused() {
    let count = "count(n in [1761, 1762]: is_prime(2^4096 + n))";
    assert_eq!(QUICK.answer(&format!("{count} == 1")).0.to_string(), "probably prime");
    assert_eq!(request(count).header, None);
    assert!(matches!(evaluate(&format!("{count} + 1"), &[]), Answer::Refused(_)));
}

#[test]
fn a_first_ends_at_a_probable_prime_and_names_it() {
    let in_place = "first(n in 1760..: is_prime(2^4096 + n))";
    let requested = "first(n in -10^6..: n > 1760 and is_prime(2^4096 + n))";
    for (text, scans) in [(in_place, 0), (requested, 1)] {
        let (answer, requests) = QUICK.answer(text);
        assert!(
            answer.to_string().contains("the first hit may be 1761, but that depends on a probable"),
            "{answer}"
        );
        assert_eq!(requests, scans);
    }
}

#[test]
fn sums_that_are_hardly_read_are_not_carried() {
    for text in [
        "for n in 10^11..=10^11 + 5: n > 0 or sum(k in 1..=n: k) > 0",
        "for n in 1..=10^4: n > 30 or sum(k in 1..=n: prime_pi(k^3)) >= 0",
    ] {
        let request = request(text);
        assert_eq!(request.summary.passes, ScanPasses::Independent, "{text}");
        let blocks = QUICK.blocks(text, &request);
        assert!(blocks.iter().all(|block| block.end.is_none() && block.unsettled.is_none()), "{text}");
    }
    assert_eq!(request("for n in 1..=10^4: sum(k in 1..=n: k) > 0").summary.passes, ScanPasses::RunningSums);
}

/// The division by zero is well within the budget, so only an early request does not meet it.
#[test]
fn a_sample_shares_a_count_of_fewer_points_than_other_reducers() {
    let is_requested = |reducer: &str, version| {
        let text = reducer.replace('H', "n in 2..=10^6").replace('T', "ln(n) / (30000 - n)");
        let rules = AnswerRules { choices: Choices::of(version), ..AnswerRules::newest(30) };
        matches!(answer_knowing(&text, rules, &[], &Control::default()).unwrap(), Answer::Needs(_))
    };
    assert!(is_requested("count(H: T > 1) / 10^6", Version::Ninth));
    assert!(!is_requested("count(H: T > 1) / 10^6", Version::Eighth));
    // Their scans would round real terms, and refuse very long ones.
    for reducer in ["max(H: T)", "1 + sum(H: floor(T))"] {
        assert!(!is_requested(reducer, Version::Ninth), "{reducer}");
    }
}
