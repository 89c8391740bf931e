//! Tests that a job file is either accepted or rejected as a whole, and that a rejection lists every error
//! with its position and remedy.

use job::{
    JobFileErrors, JobSpec, Work, ask_job_text,
    digits::{Constant, Digits},
    expressions::{ExpressionSource, Expressions},
    history::{reads_as_question, unlike_a_question},
    policy::{Electorate, Policy},
};
use wire::{domain::Axis, limits::JOB_FILE_BYTES_MAX};

const DIGITS: &str = "name = \"x\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 10\n";
const EXPRESSIONS: &str = "name = \"x\"\nkind = \"expressions\"\n[expressions]\n";

fn parsed(text: &str) -> JobSpec {
    JobSpec::parse(text).unwrap_or_else(|errors| panic!("{}", errors.render("job.toml")))
}

fn refused(text: &str) -> JobFileErrors {
    JobSpec::parse(text).expect_err("the job file must be refused")
}

fn messages(text: &str) -> Vec<String> {
    refused(text).render("j").lines().map(str::to_owned).collect()
}

fn digits_with_policy(policy: &str) -> String {
    format!("{DIGITS}[policy]\n{policy}")
}

fn expressions_with(keys: &str) -> String {
    format!("{EXPRESSIONS}{keys}")
}

fn with_default_keys(source: ExpressionSource) -> Work {
    Expressions { agree_digits: 100, batch: None, work: None, hits: None, tasks: None, source }.into()
}

#[test]
fn a_job_of_digits_is_read_with_every_default() {
    let expected = JobSpec {
        priority: job::Priority::Normal,
        name: "x".to_owned(),
        description: String::new(),
        work: Work::Digits(Digits { constant: Constant::Pi, decimals: 10 }),
        policy: Policy::tolerating(1),
        names_replicas: false,
    };
    assert_eq!(parsed(DIGITS), expected);
}

#[test]
fn every_key_of_a_job_of_expressions_is_read() {
    let text = "name = \"all-keys-9\"\ndescription = \"what it is\"\nkind = \"expressions\"\n\
                [expressions]\ncheck = [\"1 == 1\", 'for n in 1..=3: n == n']\nagree_digits = 50\nbatch = 7\n\
                [policy]\ntolerate = 2\nquorum = 4\nreplicas = 6\nmax_replicas = 0x10\n\
                distinct = [\"operator\", \"device\"]\nelectorate = \"all\"\nsealed = false\nadaptive = false\nlease = \"1m 30s\"\n";
    let check = vec!["1 == 1".to_owned(), "for n in 1..=3: n == n".to_owned()];
    let expected = JobSpec {
        priority: job::Priority::Normal,
        name: "all-keys-9".to_owned(),
        names_replicas: true,
        description: "what it is".to_owned(),
        work: Work::Expressions(Expressions {
            work: None,
            hits: None,
            tasks: None,
            agree_digits: 50,
            batch: Some(7),
            source: ExpressionSource::Inline(check.into()),
        }),
        policy: Policy {
            tolerate: 2,
            quorum: 4,
            replicas: 6,
            max_replicas: 16,
            distinct: vec![Axis::Operator, Axis::Device],
            electorate: Electorate::All,
            lease_ms: 90_000,
            ..Policy::default()
        },
    };
    assert_eq!(parsed(text), expected);
    assert_eq!(parsed(&expected.to_toml()), expected, "the job round-trips through TOML");
}

#[test]
fn an_expression_file_is_named_by_a_path_below_the_job_file() {
    let spec = parsed(&expressions_with("file = \"lists/lines.txt\"\n"));
    let source = ExpressionSource::File("lists/lines.txt".to_owned());
    assert_eq!(spec.work, with_default_keys(source));
}

#[test]
fn all_errors_are_reported_at_once_in_file_order() {
    let text = "nam = \"A b\"\nname = \"A b\"\nkind = \"digits\"\n[digits]\nconstant = \"pie\"\ndecimls = 3\n\
                decimals = 0\n[policy]\nquorum = \"2\"\nadaptive = 1\ndistinct = [\"formular\", 3]\nlease = 60\n";
    assert_eq!(
        messages(text),
        [
            "j:1:1: unknown key `nam`; did you mean `name`?",
            "j:2:8: `name` is `A b`; use 1 to 64 lowercase letters, digits and `-`, the first a letter or a digit: \
             it names the results directory",
            "j:5:12: `pie` is no constant: `pie` is no known constant or variable",
            "j:6:1: unknown key `decimls` in [digits]; did you mean `decimals`?",
            "j:7:12: `decimals` is 0; it must be from 1 to 10000000000",
            "j:9:10: `quorum` must be an integer, not a string; write `quorum = 2`",
            "j:10:12: `adaptive` must be true or false, not an integer; write `adaptive = false`",
            "j:11:13: `distinct` is `formular`; did you mean `formula`?",
            "j:11:25: `distinct` must be a list of strings, not a list with an integer in it; write `distinct = \
             [\"formula\"]`",
            "j:12:9: `lease` must be a string, not an integer; write `lease = \"60s\"`",
        ]
    );
}

#[test]
fn retired_keys_give_an_ordinary_vote() {
    let job = |policy: &str| {
        let digits = "name = \"x\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 5\n";
        format!("{digits}[policy]\n{policy}")
    };
    assert_eq!(parsed(&job("sealed = true")), parsed(&job("")));
    for (keys, workers, lead) in [("adaptive = true", 14, 27), ("adaptive = true\nfaulty = 0.01", 4, 4)] {
        let policy = parsed(&job(keys)).policy;
        let recorded = JobSpec::parse_recorded(&job(keys)).expect("an old job").policy;
        assert_eq!((policy.quorum, policy.replicas, policy.retired.lead()), (workers, workers, Some(lead)));
        assert!(recorded.quorum == 1 && recorded.allows(&policy) && !recorded.allows(&Policy::default()));
    }
    for keys in
        ["error = 1e-6", "adaptive = true\nfaulty = 0.5", "adaptive = true\ntolerate = 3", "sealed = 1"]
    {
        assert_eq!(messages(&job(keys)).len(), 1, "{keys}");
    }
    assert_eq!(parsed(&job("sealed = false\nadaptive = false\n")), parsed(&job("")));
}

#[test]
fn an_empty_file_reports_the_missing_keys() {
    let expected = [
        "j:1:1: missing key `name`; add `name = \"pi-digits\"`",
        "j:1:1: missing key `kind`; add `kind = \"digits\"`, `\"hex-digits\"`, `\"series\"`, `\"expressions\"`, `\"program\"` or `\"screening\"`",
    ];
    assert_eq!(messages(""), expected);
}

#[test]
fn a_file_that_is_too_large_is_not_read() {
    let text = format!("{DIGITS}#{}", "x".repeat(JOB_FILE_BYTES_MAX));
    let message = "j:1:1: the job file has 4194371 bytes and the limit is 4194304; put the expressions in a file of \
                   their own, `file = \"lines.txt\"`";
    assert_eq!(messages(&text), [message]);
}

#[test]
fn a_syntax_error_is_marked_with_a_caret() {
    let text = expressions_with("check = [\n    \"1 == 1\",\n    \"2 * * 2\",\n]\n");
    let expected = "jobs/x.toml:6:10: not an expression: expected a number, a name, `(` or `-`, found `*`\n      \
                    | 2 * * 2\n      |     ^";
    assert_eq!(refused(&text).render("jobs/x.toml"), expected);
}

#[test]
fn syntax_error_positions_are_exact_in_strings_without_escapes() {
    for (written, column) in [("'1 +'", 14), ("\"\"\"1 +\"\"\"", 16), ("\"\\u0031 +\"", 10)] {
        let error = &refused(&expressions_with(&format!("check = [{written}]\n"))).errors()[0].clone();
        assert_eq!((error.line, error.column), (4, column), "in {written}");
    }
}

#[test]
fn columns_count_characters() {
    let error = &refused(&expressions_with("check = [\"1\"] # é\n'ключ' = 1 \nfile = 3")).errors()[0].clone();
    assert_eq!((error.line, error.column), (5, 1));
    let text = "name = \"x\"\nkind = \"digits\"\ndigits = { 'é' = 1, constant = \"e\", decimals = 0 }\n";
    let columns: Vec<usize> = refused(text).errors().iter().map(|error| error.column).collect();
    assert_eq!(columns, [12, 48]);
}

#[test]
fn expressions_over_a_limit_are_accepted_because_their_refusal_is_voted_on() {
    let deep = format!("{}1{}", "(".repeat(100_000), ")".repeat(100_000));
    let long = format!("1{}", " + 1".repeat(50_000));
    for expression in ["9^9^9^9", "(10^9)!", "1/0", "(1 < 2) + 3", &deep, &long] {
        let spec = parsed(&ask_job_text(expression));
        let source = ExpressionSource::Inline(vec![expression.to_owned()].into());
        assert_eq!(spec.work, with_default_keys(source));
    }
}

#[test]
fn toml_syntax_errors_neither_hide_nor_cause_other_errors() {
    let text = "name = \"x\"\nkind = \"digits\"\n[digits]\nconstant = pi\ndecimals = 0\n[policy]\nquorum =\nadaptive = 1\n";
    assert_eq!(
        messages(text),
        [
            "j:4:12: not valid TOML: write `\"pi\"` for `pi`",
            "j:5:12: `decimals` is 0; it must be from 1 to 10000000000",
            "j:7:9: not valid TOML: the value is missing",
            "j:8:12: `adaptive` must be true or false, not an integer; write `adaptive = false`",
        ]
    );
    assert_eq!(
        messages("name = \"x\"\nkind = \"digits\"\n[digits\nconstant = \"pi\"\n"),
        ["j:3:8: not valid TOML: unclosed table, expected `]`"],
        "the keys under a broken heading may belong to another table"
    );
}

#[test]
fn only_the_first_twenty_mistakes_are_shown_and_the_rest_is_counted() {
    let keys: Vec<String> = (0..25).map(|number| format!("zzzz{number:02} = 1")).collect();
    let errors = refused(&format!("{}\n{DIGITS}", keys.join("\n")));
    assert_eq!((errors.errors().len(), errors.more()), (20, 5));
    assert_eq!(
        errors.errors().iter().map(|error| error.line).collect::<Vec<_>>(),
        (1..=20).collect::<Vec<_>>()
    );
    assert!(errors.render("j").ends_with("\nand 5 more errors"));
    let errors = refused(&"\u{1}\n".repeat(50_000));
    assert_eq!((errors.errors().len(), errors.more()), (20, 49_980));
}

#[test]
fn values_in_messages_are_short_and_carry_no_control_characters() {
    let text = format!(
        "name = \"\\u001b[31m{}\"\nkind = \"digits\"\n[digits]\nconstant=\"e\"\ndecimals=1\n",
        "A".repeat(5000)
    );
    let shown = refused(&text).render("j");
    assert!(shown.len() < 300 && !shown.contains('\u{1b}'), "{shown:?}");
}

#[test]
fn omitted_policy_keys_are_derived_from_the_given_ones() {
    for (policy, expected) in [
        ("", (1, 2, 3, 9)),
        ("tolerate = 0", (0, 1, 1, 9)),
        ("tolerate = 2", (2, 3, 5, 9)),
        ("tolerate = 6", (6, 7, 13, 13)),
        ("quorum = 3", (2, 3, 5, 9)),
        ("replicas = 7", (3, 4, 7, 9)),
        ("replicas = 2\nquorum = 2", (0, 2, 2, 9)),
        ("replicas = 2\nquorum = 2\ntolerate = 1", (1, 2, 2, 9)),
        ("replicas = 5\nquorum = 3", (2, 3, 5, 9)),
        ("quorum = 1\nreplicas = 1", (0, 1, 1, 9)),
        ("tolerate = 1\nreplicas = 5", (1, 3, 5, 9)),
        ("tolerate = 499", (499, 500, 999, 999)),
    ] {
        let Policy { tolerate, quorum, replicas, max_replicas, .. } =
            parsed(&digits_with_policy(policy)).policy;
        assert_eq!((tolerate, quorum, replicas, max_replicas), expected, "of {policy:?}");
    }
}

#[test]
fn ask_makes_a_valid_job_of_any_expression() {
    for expression in ["2 * 2 * 2 * 2 == 16", "1 <\n\t2", "for n in 1..=9: n == n"] {
        let text = ask_job_text(expression);
        assert!(reads_as_question(&text) && !reads_as_question(&text.replace("\"ask\"", "\"asked\"")));
        let spec = parsed(&text);
        let as_job = unlike_a_question(text);
        assert!(!reads_as_question(&as_job) && parsed(&as_job) == spec);
        assert_eq!(spec.name, "ask");
        assert_eq!(spec.policy, Policy::default());
        let source = ExpressionSource::Inline(vec![expression.to_owned()].into());
        assert_eq!(spec.work, with_default_keys(source));
    }
    let errors = refused(&ask_job_text("\"]\nname = \"\\u{1}'''"));
    assert_eq!(errors.errors().len(), 1, "quotes and escapes stay inside the string: {errors}");
    assert!(errors.to_string().contains("not an expression"), "{errors}");
}

#[test]
fn a_priority_is_read_and_can_be_set_in_the_text() {
    let mut text =
        "# mine\nname = \"x\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 5\n".to_owned();
    for priority in [job::Priority::High, job::Priority::Low] {
        priority.set_in(&mut text);
        assert_eq!(parsed(&text).priority, priority);
        assert_eq!(parsed(&parsed(&text).to_toml()).priority, priority);
    }
    assert!(messages(&text.replace("low", "hihg"))[0].contains("did you mean `high`?"));
}
