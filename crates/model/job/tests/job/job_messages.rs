//! Checks the exact message for each error in a job file, including its position, value, limit and remedy.

use job::JobSpec;

const DIGITS: &str = "name = \"x\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 10\n";

/// An input and the complete error output expected for it.
type Case = (&'static str, &'static str);

/// Complete job files.
const WHOLE: &[Case] = &[
    (
        "name = \"x\"\nkind = \"digits\"\n",
        "j:1:1: missing key `digits`; add a table [digits] with `constant` and `decimals`",
    ),
    (
        "name = \"x\"\nkind = \"expressions\"\n",
        "j:1:1: missing key `expressions`; add a table [expressions] with `check` or `file`",
    ),
    (
        "name = \"x\"\nkind = \"digits\"\n[digits]\ndecimals = 1\n",
        "j:3:1: missing key `constant` in [digits]; add `constant = \"pi\"`",
    ),
    (
        "name = \"x\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\n",
        "j:3:1: missing key `decimals` in [digits]; add `decimals = 1_000_000`",
    ),
    ("name = \"x\"\nkind = \"digit\"\n", "j:2:8: `kind` is `digit`; did you mean `digits`?"),
    (
        "name = \"x\"\nkind = \"vote\"\n",
        "j:2:8: `kind` is `vote`; known are `digits`, `hex-digits`, `series`, `expressions`, `program` and `screening`",
    ),
    (
        "name = \"\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 1\n",
        "j:1:8: `name` is ``; use 1 to 64 lowercase letters, digits and `-`, the first a letter or a digit: it names the results directory",
    ),
    (
        "name = \"../etc\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 1\n",
        "j:1:8: `name` is `../etc`; use 1 to 64 lowercase letters, digits and `-`, the first a letter or a digit: it names the results directory",
    ),
    (
        "name = \"x\"\nkind = \"digits\"\n[digits]\nconstant = \"log(2)\"\ndecimals = 1\n",
        "j:4:12: `log` without a base is ambiguous in a constant; write `ln(x)` for the natural logarithm, or `log(x, 10)`",
    ),
    (
        "name = \"x\"\nkind = \"digits\"\n[digits]\nconstant = \"ln3\"\ndecimals = 1\n",
        "j:4:12: no constant is named `ln3`; did you mean `ln2`?",
    ),
    (
        "name = \"x\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 1e6\n",
        "j:5:12: `decimals` must be an integer, not a float; write `decimals = 1_000_000`",
    ),
    (
        "name = \"x\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = -1\n",
        "j:5:12: `decimals` is -1; it must be from 1 to 10000000000",
    ),
    (
        "name = \"x\"\nkind = \"digits\"\ndigits = 3\n",
        "j:3:1: `digits` must be a table, not an integer; write a table: its name in brackets, then one key per line",
    ),
    ("name = \"x\nkind = \"digits\"\n", "j:1:10: not valid TOML: invalid basic string, expected `\"`"),
    (
        "name = \"x\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = 99999999999999999999999\n",
        "j:5:12: `decimals` is 99999999999999999999999; it must be from 1 to 10000000000",
    ),
];

/// Lines prepended to a `digits` job.
const ABOVE_DIGITS: &[Case] = &[
    (
        "description = \"a\\nb\"\n",
        "j:1:15: `description` has 3 bytes or several lines; write one line of at most 1024 bytes",
    ),
    (
        "colour = 1\n",
        "j:1:1: unknown key `colour`; known are `name`, `description`, `kind`, `priority`, `digits`, `hex-digits`, `series`, `expressions`, `program`, `screening` and `policy`",
    ),
    ("name = \"y\"\n", "j:2:1: not valid TOML: `name` is already there; keep one of the two"),
];

/// Lines appended to a `digits` job.
const BELOW_DIGITS: &[Case] = &[(
    "[expressions]\ncheck = [\"1\"]\n",
    "j:6:1: [expressions] does not belong to a job of kind `digits`; remove it, or write `kind = \"expressions\"`",
)];

/// Contents of the `[hex-digits]` table.
const HEX_DIGITS: &[Case] = &[
    (
        "",
        "j:3:1: missing key `constant` in [hex-digits]; add `constant = \"pi\"`\n\
         j:3:1: missing key `after` in [hex-digits]; add `after = 1_000_000`: the digits that follow the first million after the point\n\
         j:3:1: missing key `digits` in [hex-digits]; add `digits = 32`",
    ),
    (
        "constant = \"e\"\nafter = 1\ndigits = 8\n",
        "j:4:12: `constant` is `e`; known are `pi`, `ln2`, `pi-squared` and `catalan`",
    ),
    (
        "constant = \"catalan\"\nformula = \"bbp\"\nafter = 1\ndigits = 8\n",
        "j:5:11: `formula` is `bbp`; known are `broadhurst`",
    ),
    (
        "constant = \"pi\"\nformula = \"belard\"\nafter = 1\ndigits = 8\n",
        "j:5:11: `formula` is `belard`; did you mean `bellard`?",
    ),
    (
        "constant = \"pi\"\nafter = 10_000_000_000_000_001\ndigits = 33\nguard_bits = 7\n",
        "j:5:9: `after` is 10000000000000001; it must be from 0 to 10000000000000000\n\
         j:6:10: `digits` is 33; it must be from 1 to 32\n\
         j:7:14: `guard_bits` is 7; it must be from 8 to 64",
    ),
    (
        "constant = \"pi-squared\"\nafter = 1_000_000_000\ndigits = 8\n",
        "j:5:9: `after` is 1000000000; the limit for the formula bbp of pi-squared is 759250059, where its denominators reach 2^63; ask for an earlier position",
    ),
    (
        "constant = \"pi\"\nafter = 1\ndigits = 8\n[policy]\ndistinct = [\"formula\"]\n",
        "j:8:1: `distinct` names `formula`, and the tasks of this kind of job have only one; remove it",
    ),
];

/// Contents of the `[expressions]` table.
const EXPRESSIONS: &[Case] = &[
    (
        "",
        "j:3:1: [expressions] names no expressions; add `check = [\"2 * 2 * 2 * 2 == 16\"]` or `file = \"lines.txt\"`",
    ),
    ("check = []\n", "j:4:9: the job has no expressions; write at least one"),
    ("check = [\"1\"]\nfile = \"x\"\n", "j:5:1: [expressions] has both `check` and `file`; keep one of them"),
    (
        "check = \"1 == 1\"\n",
        "j:4:9: `check` must be a list of strings, not a string; write `check = [\"2 * 2 * 2 * 2 == 16\"]`",
    ),
    (
        "check = [\"1\"]\n[policy]\ndistinct = [\"engine\"]\n",
        "j:6:1: `distinct` names `engine`, and the tasks of this kind of job have only one; remove it",
    ),
    (
        "check = [\"1\"]\nagree_digits = 10_001\n",
        "j:5:16: `agree_digits` is 10001; it must be from 1 to 10000",
    ),
    (
        "file = \"../x\"\n",
        "j:4:8: `file` is `../x`; write a path relative to the job file's directory, with `/` between names and without `..`, of at most 1024 bytes",
    ),
    (
        "file = \"/etc/passwd\"\n",
        "j:4:8: `file` is `/etc/passwd`; write a path relative to the job file's directory, with `/` between names and without `..`, of at most 1024 bytes",
    ),
    (
        "check = [\"count(n in 1..=10^22: n == n)\"]\n",
        "j:4:11: the range has 10000000000000000000000 values, which is more than 1000000000 tasks of 1099511627776 values; split it into several jobs",
    ),
    (
        "check = [\"count(a in 1..=2^64, b in 1..=2^64: a != b)\"]\n",
        "j:4:11: the range has at least 2^128 values, which is more than 1000000000 tasks of 1099511627776 values; split it into several jobs",
    ),
    (
        "check = [\"1\"]\n[policy]\ndistinct = [\"formula\"]\n",
        "j:6:1: `distinct` names `formula`, and the tasks of this kind of job have only one; remove it",
    ),
];

/// Contents of the `[program]` table.
const PROGRAM: &[Case] = &[
    ("", "j:3:1: missing key `file` in [program]; add `file = \"search.wasm\"`"),
    (
        "file = \"../x\"\n",
        "j:4:8: `file` is `../x`; write a path relative to the job file's directory, with `/` between names and without `..`, of at most 1024 bytes",
    ),
    (
        "file = \"x\"\nfirst = 1\nlast = 2\nlines = \"y\"\n",
        "j:7:1: [program] has both `first` and `lines`; a run has one input, so keep one of them",
    ),
    ("file = \"x\"\nfirst = 1\n", "j:3:1: missing key `last` in [program]; add `last = 1_000_000`"),
    ("file = \"x\"\nfirst = 5\nlast = 4\n", "j:6:8: `last` is 4, which is below `first`, 5"),
    (
        "file = \"x\"\nfirst = 1\nlast = 1_000_000_000_000_000\n",
        "j:6:1: the runs make more than 1000000000 tasks; raise `step` or `batch`",
    ),
    (
        "file = \"x\"\nfirst = 1\nlast = 9\nbatch = 1000\noutput_kib = 1000\n",
        "j:6:1: a task of 1000 runs with outputs of up to 1000 KiB has more than the 262144 KiB that are allowed; lower `batch` or `output_kib`",
    ),
    (
        "file = \"x\"\narguments = [\"a\\u0000b\"]\n",
        "j:5:13: `arguments` has 1 strings of 3 bytes in total; the limit is 64 strings of 4096 bytes in total, without NUL characters",
    ),
    ("file = \"x\"\nmemory_mib = 5000\n", "j:5:14: `memory_mib` is 5000; it must be from 1 to 4096"),
];

/// Contents of the `[policy]` table of a `digits` job.
const POLICY: &[Case] = &[
    ("quorum = 0\n", "j:7:10: `quorum` is 0; it must be from 1 to 1000"),
    ("tolerate = 500\n", "j:7:12: `tolerate` is 500; it must be from 0 to 499"),
    ("electorate = \"al\"\n", "j:7:14: `electorate` is `al`; did you mean `all`?"),
    (
        "lease = \"60\"\n",
        "j:7:9: `lease` is `60`, which is not a duration; write a number with its unit, such as \"60s\" or \"5m\"",
    ),
    ("lease = \"2days\"\n", "j:7:9: `lease` is 2days; it must be from 1s to 1day"),
    ("audits = 2\n", "j:7:1: unknown key `audits` in [policy]; did you mean `audit`?"),
    ("leese = \"60s\"\n", "j:7:1: unknown key `leese` in [policy]; did you mean `lease`?"),
    (
        "quorum = 1\ntolerate = 1\n",
        "j:7:1: `quorum` is 1 and `tolerate` is 1, so faulty workers could decide alone; set `quorum` to at least 2",
    ),
    (
        "replicas = 3\nquorum = 4\n",
        "j:8:1: `quorum` is 4, which `replicas` = 3 cannot reach; set `replicas` to at least 4, or `quorum` to at most 3",
    ),
    (
        "replicas = 5\nquorum = 2\n",
        "j:8:1: `quorum` is 2, which is not more than half of `replicas` = 5; set `quorum` to at least 3",
    ),
    (
        "replicas = 7\nmax_replicas = 5\n",
        "j:7:1: `replicas` is 7, which is more than `max_replicas` = 5; set `max_replicas` to at least 7",
    ),
    (
        "tolerate = 1\nquorum = 3\nreplicas = 3\nmax_replicas = 3\n",
        "j:10:1: `max_replicas` is 3, so `tolerate` = 1 faulty workers can block a `quorum` of 3; set `max_replicas` to at least 4",
    ),
    (
        "distinct = [\"formula\", \"operator\", \"formula\"]\n",
        "j:7:1: `distinct` names `formula` twice; name it once",
    ),
    (
        "distinct = [\"operator\"]\nquorum = 1\nreplicas = 1\n",
        "j:7:1: `distinct` needs two winning ballots, but `quorum` = 1 gives only one; set `quorum` to at least 2, or remove `distinct`",
    ),
    (
        "mode = \"audited\"\nquorum = 1\nreplicas = 1\n",
        "j:7:1: `mode` is \"audited\" and `quorum` is 1, so no worker would audit; set `quorum` to at least 2, or `audit` to at least 1",
    ),
    ("mode = \"audit\"\n", "j:7:8: `mode` is `audit`; did you mean `audited`?"),
    (
        "audit = 9\n",
        "j:7:1: `audit` is 9, and `max_replicas` = 9 leaves no spare worker for a failed audit; set `max_replicas` to at least 10",
    ),
    (
        "mode = \"audited\"\ndistinct = [\"formula\"]\n",
        "j:8:1: `distinct` names `formula` and `mode` is \"audited\": auditors do not compute, so they cannot differ in it; \
         remove it, or set `mode` to \"replicated\" and `audit` to at least 1",
    ),
];

fn check(cases: &[Case], file: impl Fn(&str) -> String) {
    for (lines, message) in cases {
        let text = file(lines);
        let errors = JobSpec::parse(&text).expect_err("the job file must be refused");
        assert_eq!(errors.render("j"), *message, "of the job file\n{text}");
    }
}

#[test]
fn each_mistake_in_a_whole_file_has_its_message() {
    check(WHOLE, str::to_owned);
    check(ABOVE_DIGITS, |lines| format!("{lines}{DIGITS}"));
    check(BELOW_DIGITS, |lines| format!("{DIGITS}{lines}"));
}

#[test]
fn each_mistake_about_a_program_has_its_message() {
    check(PROGRAM, |lines| format!("name = \"x\"\nkind = \"program\"\n[program]\n{lines}"));
}

#[test]
fn each_mistake_in_a_window_of_hexadecimal_digits_has_its_message() {
    check(HEX_DIGITS, |lines| format!("name = \"x\"\nkind = \"hex-digits\"\n[hex-digits]\n{lines}"));
}

#[test]
fn each_mistake_in_the_expressions_has_its_message() {
    check(EXPRESSIONS, |lines| format!("name = \"x\"\nkind = \"expressions\"\n[expressions]\n{lines}"));
}

#[test]
fn each_mistake_in_a_policy_has_its_message() {
    check(POLICY, |lines| format!("{DIGITS}[policy]\n{lines}"));
}
