//! Submits lists of statements to an embedded cluster, and compares the answers with known ones and with PARI/GP's.

use std::{fmt::Write as _, fs, process::Command};

use quorate_tests::process::{command, printed, run};

use crate::language_statements::{GP_PRELUDE, StatementGenerator};

const RANDOM_STATEMENTS: u64 = 2_000;

/// Lines that define names for the statements of [`KNOWN`].
const DEFINITIONS: [&str; 4] = [
    "let limit = 10^4",
    "let aliquot(n) = sigma(n) - n",
    "let is_amicable(n) = aliquot(n) > n and aliquot(aliquot(n)) == n",
    "let collatz(x) = if(x % 2 == 0, x / 2, 3*x + 1)",
];

/// Every construct and every function that the basic grammar lacks. PARI/GP gave the answers.
const KNOWN: [(&str, &str); 42] = [
    ("for a in 1..=40, b in a..=40 if gcd(a, b) == 1: totient(a*b) == totient(a) * totient(b)", "true"),
    ("for a in 1..9 if a > 2, b in 1..a: a^b > b^a", "false (smallest counterexample a = 4, b = 2)"),
    ("for n in 0..=isqrt(limit): is_prime(n^2 + n + 41)", "false (smallest counterexample 40)"),
    ("for n in 1..=200: sum(d in 1..=n if n % d == 0: totient(d)) == n", "true"),
    ("for n in 2..=prime_pi(100): is_prime(n) or not all(d in 2..n: n % d != 0)", "true"),
    ("for count in 1..=100: count * (count + 1) % 2 == 0", "true"),
    ("find n in 2..limit: is_amicable(n)", "220, 1184, 2620, 5020, 6232"),
    ("find n in 2^64 - 60..=2^64 + 20: is_prime(n)", "18446744073709551557, 18446744073709551629"),
    ("find a in 1..=12, b in a..=12: is_square(a^2 + b^2)", "(3, 4), (5, 12), (6, 8), (9, 12)"),
    ("find n in 2..=1000: is_square(n^2 + 1)", "none"),
    ("count(n in 1..=limit: is_prime(n))", "1229"),
    ("count(a in 1..=100, b in 1..=100: gcd(a, b) == 1) == 6087", "true"),
    ("limit / ln(limit) > count(n in 1..=limit: is_prime(n))", "false"),
    ("sum(n in 1..=20000: divisor_count(n))", "201177"),
    ("sum(n in 1..=20000: moebius(n) * digit_sum(n))", "496"),
    ("max(n in 1..=20000: steps(x = n, x != 1, collatz(x)))", "278"),
    ("min(a in 2..=200, b in 2..=200 if a^3 != b^2: abs(a^3 - b^2))", "1"),
    ("sum(k in 1..=10: 1/k)", "7381/2520"),
    ("product(p in 2..=30 if is_prime(p): p)", "6469693230"),
    ("sum(k in 1..1: k) + product(k in 1..1: k) + count(k in 1..1: k > 0)", "1"),
    ("all(k in 1..1: k > 5) and not exists(k in 1..1: k > 0)", "true"),
    ("min(k in 1..1: k)", "refused"),
    ("exists(k in 0..=10^30: 1 / (3 - k) == 1)", "true"),
    ("if(1 < 2, 3, 1 / 0)", "3"),
    ("for n in -3..=3: 6 // n != 0", "refused"),
    ("sum(k in 1..=pi: k)", "refused"),
    ("let limit = 3: let f(a, b) = a*limit + b: let limit = 4: f(limit, 1)", "13"),
    ("iterate(x = 2^100, x > 9, digit_sum(x))", "7"),
    ("sigma(2^64 + 1, 2) % 10^9", "989881860"),
    ("next_prime(2^128) - 2^128", "51"),
    ("prime_pi(10^6)", "78498"),
    ("jacobi(-2, 10^9 + 7)", "-1"),
    ("bernoulli(12)", "-691/2730"),
    ("round(-5/2) + min(3, 1, 2) + max(1/2, 7)", "6"),
    ("bit_and(-0xF0, 0xFF) + bit_or(0b101, 0b11) + bit_xor(2^70, -1) + 2^70", "22"),
    ("gamma(11)", "3628800"),
    ("gamma(1/3) * gamma(2/3) == 2 * pi / sqrt(3)", "agrees to 100 digits"),
    ("digamma(1) == -euler_gamma", "agrees to 100 digits"),
    ("floor(10^9 * zeta(3/2))", "2612375348"),
    ("floor(10^9 * erf(1/2))", "520499877"),
    ("floor(10^9 * li(2))", "1045163780"),
    ("floor(10^9 * agm(1, sqrt(2)))", "1198140234"),
];

/// Answers the list in one job. Leaves out the reason of a refusal, and a remark on a plain `false`.
fn answers<'l>(lines: impl Iterator<Item = &'l str>) -> Vec<String> {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let list = folder.path().join("statements.txt");
    fs::write(&list, lines.flat_map(|line| [line, "\n"]).collect::<String>()).expect("writable");
    let out = folder.path().join("out");
    let output =
        run(command("coordinator").arg("submit").arg(&list).arg("--out").arg(&out).arg("--embedded"));
    let value = fs::read_to_string(out.join("value.txt")).unwrap_or_else(|_| panic!("{}", printed(&output)));
    let answer = |line: &str| match line.split('\t').next().unwrap_or_default() {
        refusal if refusal.starts_with("refused") => "refused".to_owned(),
        // The workers have looked on beyond a refused point, at which PARI/GP stops.
        later if later.ends_with("not every smaller value is settled)") => "refused".to_owned(),
        remark if remark.starts_with("false") && !remark.contains("counterexample") => "false".to_owned(),
        answer => answer.to_owned(),
    };
    value.lines().map(answer).collect()
}

/// Asserts that each statement has its expected answer, and lists all that do not.
fn assert_answers(expected: &[(&str, &str)], answers: &[String]) {
    assert_eq!(answers.len(), expected.len(), "a line of the value for each statement");
    let wrong = expected.iter().zip(answers).filter(|((_, expected), answer)| expected != answer);
    let wrong: Vec<String> = wrong
        .map(|((statement, expected), answer)| format!("{statement}\n  {answer}\n  instead of {expected}"))
        .collect();
    assert!(wrong.is_empty(), "{} answers differ:\n{}", wrong.len(), wrong.join("\n"));
}

#[test]
fn every_construct_and_function_gives_its_known_answer() {
    let lines = DEFINITIONS.into_iter().chain(KNOWN.map(|(statement, _)| statement));
    assert_answers(&KNOWN, &answers(lines));
}

/// Returns a line for each program: its value, or `refused` if it divides by zero or has a reducer without a value.
fn gp_answers<'p>(programs: impl Iterator<Item = &'p str>) -> String {
    let mut script = GP_PRELUDE.to_owned();
    for program in programs {
        let is_undefined = r#"errname(E) == "e_INV" || errname(E) == "e_USER""#;
        writeln!(script, r#"print(iferr({program}, E, "refused", {is_undefined}));"#).expect("a string");
    }
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    fs::write(&file, script).expect("writable");
    let mut gp = Command::new("gp");
    gp.args(["--quiet", "--fast", "--stacksize", "100M"]).stdin(file.reopen().expect("readable"));
    let output = gp.output().expect("PARI/GP starts; `scripts/setup pari` installs it");
    assert!(
        output.status.success() && output.stderr.is_empty(),
        "{}",
        String::from_utf8_lossy(&output.stderr)
    );
    String::from_utf8(output.stdout).expect("text")
}

#[test]
#[ignore = "long: some minutes"]
fn random_statements_get_the_answers_of_pari() {
    let statements: Vec<_> = (0..RANDOM_STATEMENTS).map(StatementGenerator::statement).collect();
    let of_gp = gp_answers(statements.iter().map(|statement| statement.gp.as_str()));
    assert_eq!(of_gp.lines().count(), statements.len());
    let refused = of_gp.lines().filter(|answer| *answer == "refused").count();
    assert!(refused < statements.len() / 5, "{refused} statements are undefined, and test little");
    let ours = || statements.iter().map(|statement| statement.ours.as_str());
    assert_answers(&ours().zip(of_gp.lines()).collect::<Vec<_>>(), &answers(ours()));
}
