//! Tests `coordinator verify FILE --constant NAME` and jobs with a `claim`, as a user with a file of digits
//! runs them.

use std::{
    fs,
    path::Path,
    process::{Command, Output},
};

use quorate_tests::{
    cluster::{Cluster, ResultFiles, WorkerSpec, last_json},
    digit_layouts::{grouped, gzip, layouts},
    group::CoordinatorGroup,
    process::{Process, command, printed, run, succeeds, until},
};
use serde_json::{Value, json};

use crate::gateway::Gateway;

/// Computes the decimals of a constant in `folder`, without the integer part.
pub(crate) fn decimals_of(folder: &Path, constant: &str, count: usize) -> String {
    let job = folder.join("digits.toml");
    let out = folder.join(format!("{constant}.value"));
    let text =
        format!("name = \"d\"\nkind = \"digits\"\n[digits]\nconstant = \"{constant}\"\ndecimals = {count}\n");
    fs::write(&job, text).expect("writable");
    succeeds(&run(command("worker").arg("compute").arg(job).arg("--out").arg(&out)));
    fs::read_to_string(out).expect("written")[2..].to_owned()
}

/// Adds `digits` to the decimals from `place` on, counted from 1, and drops a carry into the integer part.
fn plus(decimals: &str, place: usize, digits: &str) -> String {
    let mut sum = decimals.as_bytes().to_vec();
    let mut carry = 0;
    let addends = digits.bytes().rev().chain(std::iter::repeat(b'0'));
    for (digit, addend) in sum[..place - 1 + digits.len()].iter_mut().rev().zip(addends) {
        let total = *digit - b'0' + addend - b'0' + carry;
        *digit = b'0' + total % 10;
        carry = total / 10;
    }
    String::from_utf8(sum).expect("digits")
}

/// Raises one decimal by 3, modulo 10.
fn changed(decimals: &str, place: usize) -> String {
    let digit = (decimals.as_bytes()[place - 1] - b'0' + 3) % 10;
    format!("{}{digit}{}", &decimals[..place - 1], &decimals[place..])
}

fn json_of(output: &Output) -> Value {
    last_json(&printed(output))
}

/// Returns files that claim to be pi: the integer part, the decimals, and what the verdict must say.
fn cases(folder: &Path) -> Vec<(&'static str, String, String)> {
    let pi = decimals_of(folder, "pi", 20_000);
    let e = decimals_of(folder, "e", 20_000);
    let wrong = |text: String, place: &str, mistake: &str| {
        ("3", text, format!("wrong decimal is {place}: *{mistake}"))
    };
    assert_eq!(
        &pi[14_999..15_003],
        "5442",
        "the decimals that are swapped and left out differ from their neighbours"
    );
    vec![
        ("3", pi.clone(), "right: the file is pi up to decimal 20,000".to_owned()),
        wrong([&pi[..14_999], &pi[15_000..]].concat(), "15,000", "a digit is missing there"),
        ("2", e, "wrong: *the file begins like e".to_owned()),
        wrong(changed(&pi, 2), "2", "one digit was changed"),
        wrong(changed(&pi, 12_345), "12,345", "one digit was changed"),
        wrong(changed(&pi, 20_000), "20,000", "one digit was changed"),
        wrong([&pi[..14_999], "45", &pi[15_001..]].concat(), "15,000", "two digits are swapped"),
        // 2^-20.
        wrong(plus(&pi, 7, "95367431640625"), "6", ""),
        wrong(plus(&pi, 1, "5"), "1", "one digit was changed"),
        ("3", pi[..13_579].to_owned(), "right: the file is pi up to decimal 13,579".to_owned()),
    ]
}

/// Verifies each case in the layouts that `is_tried` selects by the indices of case and layout.
fn verify_cases(is_tried: impl Fn(usize, usize) -> bool) {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bob"]);
    for (case, (integer_part, decimals, expected)) in cases(cluster.folder()).into_iter().enumerate() {
        for (_, (name, bytes)) in
            (0..).zip(layouts(integer_part, &decimals)).filter(|(layout, _)| is_tried(case, *layout))
        {
            fs::write(cluster.folder().join(name), bytes).expect("writable");
            let output = cluster.run_client(&["verify", name, "--constant", "pi"]);
            let text = printed(&output);
            let is_verdict = |line: &str| expected.split('*').all(|part| line.contains(part));
            assert!(text.lines().any(is_verdict), "{name}: `{expected}` is missing in:\n{text}");
            assert_eq!(
                output.status.code(),
                Some(i32::from(!expected.starts_with("right"))),
                "{name}: {text}"
            );
        }
    }
}

#[test]
fn each_kind_of_file_gets_its_verdict() {
    verify_cases(|case, layout| case == 0 || layout == case || layout == (case + 4) % 10);
}

#[test]
#[ignore = "long: half a minute"]
fn each_kind_of_file_gets_its_verdict_in_every_layout() {
    verify_cases(|_, _| true);
}

#[test]
fn the_certificate_of_a_claim_holds_offline_and_names_its_file() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let pi = decimals_of(folder.path(), "pi", 12_000);
    let coordinator =
        |arguments: &str| run(command("coordinator").args(arguments.split(' ')).current_dir(folder.path()));
    fs::write(folder.path().join("pi.txt"), format!("3.{pi}")).expect("writable");
    fs::write(folder.path().join("pi.gz"), gzip(format!("{pi}\n").as_bytes())).expect("writable");
    fs::write(folder.path().join("other.txt"), format!("3.{}", changed(&pi, 11_000))).expect("writable");
    let job = "name = \"mine\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\nclaim = \"pi.txt\"\n\
               [policy]\ndistinct = [\"formula\"]\n";
    fs::write(folder.path().join("mine.toml"), job).expect("writable");
    assert!(succeeds(&coordinator("check mine.toml")).contains("3 tasks"));
    succeeds(&coordinator("submit mine.toml --embedded --no-gpu"));
    let certificate = "verify results/mine/certificate.quorate";
    let text = succeeds(&coordinator(certificate));
    for part in [
        "right: the file is pi up to decimal 12,000",
        "the window: by bellard on the cpu",
        "to binary: on the cpu",
        "an accidental error would pass with a probability of at most 2^-96",
    ] {
        assert!(text.contains(part), "`{part}` is missing in:\n{text}");
    }
    // The first two ballots decide, and may be by any two formulas.
    let line =
        text.lines().find(|line| line.contains("decimals of pi: by ")).expect("a line with the formulas");
    let is_named = |formula: &&str| line.contains(&format!("by {formula} on the cpu"));
    assert!(
        ["chudnovsky", "ramanujan", "gauss-legendre"].into_iter().filter(is_named).count() >= 2,
        "{line}"
    );
    let text = succeeds(&coordinator(&format!(
        "{certificate} --data pi.gz --recheck --value results/mine/value.txt"
    )));
    assert!(
        text.contains("pi.gz has the digits") && text.contains("3 tasks gave the same digests"),
        "{text}"
    );
    assert_eq!(json_of(&coordinator(&format!("{certificate} --json")))["claim"]["right"], true);
    for (arguments, code, part) in [
        (format!("{certificate} --data other.txt"), 1, "does not have the digits"),
        (format!("{certificate} --recheck"), 2, "--data"),
        (format!("{certificate} --embedded"), 2, "--constant"),
        ("verify mine.toml".to_owned(), 1, "--constant pi"),
        ("verify pi.txt --constant e --method window".to_owned(), 2, "e has no formula for a window"),
        ("verify missing.txt --constant pi".to_owned(), 6, "cannot read missing.txt"),
    ] {
        let output = coordinator(&arguments);
        assert!(
            output.status.code() == Some(code) && printed(&output).contains(part),
            "{}",
            printed(&output)
        );
    }
    let alone = run(command("worker").args(["compute", "mine.toml"]).current_dir(folder.path()));
    assert!(succeeds(&alone).contains("right: the file is pi"));
}

#[test]
fn a_liar_is_outvoted_and_named_in_the_window_and_in_the_conversion() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::write(folder.path().join("pi.txt"), decimals_of(folder.path(), "pi", 11_000)).expect("writable");
    let output = run(command("coordinator")
        .args(["verify", "pi.txt", "--constant", "pi", "--embedded-liar", "--no-gpu", "--json"])
        .current_dir(folder.path()));
    let summary = json_of(&output);
    assert_eq!((output.status.code(), &summary["claim"]["right"]), (Some(0), &json!(true)), "{summary}");
    let liar = &summary["dissenters"][0];
    assert_eq!(liar["name"], "embedded-liar");
    let places = liar["where_first"].to_string();
    assert!(places.contains("the sum of terms") && places.contains("the conversion of the file"), "{places}");
}

const FOUND: &str = "wrong: the first wrong decimal is 23,456";
/// Delays each ballot, so that a search lasts long enough to be disturbed.
const SLOW: &str = "slow=100ms";

/// Writes `pi.txt` with two wrong decimals, and returns the arguments that find the first by halving.
fn write_wrong_pi(folder: &Path) -> [&'static str; 7] {
    let pi = decimals_of(folder, "pi", 30_000);
    fs::write(folder.join("pi.txt"), changed(&changed(&pi, 23_456), 25_000)).expect("writable");
    ["verify", "pi.txt", "--constant", "pi", "--method", "window", "--json"]
}

fn python() -> Command {
    let mut python = Command::new("python3");
    python.env("PYTHONDONTWRITEBYTECODE", "1");
    python.env("PYTHONPATH", concat!(env!("CARGO_MANIFEST_DIR"), "/../clients/python/src"));
    python
}

/// Asserts that the search has found the decimal, and that both verifiers derive its stages.
fn assert_found(folder: &Path, code: Option<i32>, text: &str) -> Value {
    let summary = last_json(text);
    assert_eq!((code, &summary["claim"]["decimal"]), (Some(1), &json!(23_456)), "{text}");
    let certificate = folder.join("results/claim-pi/certificate.quorate");
    let verified = json_of(&run(command("coordinator").arg("verify").arg(&certificate).arg("--json")));
    assert_eq!(verified["claim"]["verdict"], summary["claim"]["verdict"], "{verified}");
    let stages = &summary["search"]["jobs"];
    assert_eq!(&verified["findings"]["stages"], stages);
    let said = succeeds(&run(python().args(["-m", "quorate.verifier"]).arg(&certificate)));
    assert!(said.contains(&format!("{stages} stages derived")), "{said}");
    summary
}

#[test]
fn one_job_finds_the_first_wrong_decimal_for_everybody_who_asks() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bob"]);
    let output = cluster.run_client(&write_wrong_pi(cluster.folder()));
    let summary = assert_found(cluster.folder(), output.status.code(), &printed(&output));
    let claim = &summary["claim"];
    assert_eq!((&claim["decimals"], &claim["proof"]["method"]), (&json!(30_000), &json!("window")));
    for asking in ["result", "watch"] {
        let output = cluster.run_client(&[asking, "claim-pi", "--out", asking]);
        assert!(output.status.code() == Some(1) && printed(&output).contains(FOUND), "{}", printed(&output));
    }
    let listed = || succeeds(&cluster.run_client(&["status", "--json"]));
    let jobs: Vec<Value> = serde_json::from_str(&until(listed, |jobs| jobs.contains(FOUND))).expect("JSON");
    assert_eq!(jobs.len(), 1);
    // Without its outcomes, the job still has its tasks and a certificate.
    let id = summary["job_id"].as_str().expect("an id");
    succeeds(&cluster.run_client(&["forget", id]));
    let forgotten = json_of(&cluster.run_client(&["result", id, "--out", "forgotten", "--json"]));
    assert_eq!((&forgotten["tasks"], &forgotten["search"]["output"]), (&summary["tasks"], &Value::Null));
    let text = succeeds(&run(command("coordinator")
        .arg("verify")
        .arg(cluster.folder().join("forgotten/certificate.quorate"))));
    assert!(text.contains("from stage 1 on") && !text.contains(FOUND), "{text}");
    let gateway = Gateway::start(&cluster);
    let script = "import sys\nfrom quorate import Cluster\n\
                  job = open('results/claim-pi/job.toml').read()\n\
                  print(Cluster(sys.argv[1]).submit(job=job, files={'pi.txt': open('pi.txt', 'rb').read()}).result().conclusion)";
    let address = format!("http://{}", gateway.url());
    let said = succeeds(&run(python().args(["-c", script, &address]).current_dir(cluster.folder())));
    assert!(said.starts_with(FOUND), "{said}");
}

#[test]
fn each_stage_of_a_search_has_the_files_of_a_job() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let coordinator =
        |arguments: &[&str]| run(command("coordinator").args(arguments).current_dir(folder.path()));
    let output =
        coordinator(&[&write_wrong_pi(folder.path())[..], &["--embedded-liar", "--no-gpu"]].concat());
    let search = assert_found(folder.path(), output.status.code(), &printed(&output))["search"].take();
    let last = search["output"].as_str().expect("a folder");
    assert_eq!(last, format!("results/claim-pi/search/{}", search["jobs"]));
    for (dir, tasks, value) in [("results/claim-pi/search/1", 1, ""), (last, 3, FOUND)] {
        let [certificate, file, job] =
            ["certificate.quorate", "value.txt", "job.toml"].map(|it| format!("{dir}/{it}"));
        let written = ResultFiles::read(&folder.path().join(dir));
        assert_eq!((&written.report["tasks"], &written.report["accepted"]), (&json!(tasks), &json!(tasks)));
        assert!(written.value.starts_with(value), "{}", written.value);
        let text = succeeds(&coordinator(&[
            "verify",
            &certificate,
            "--value",
            &file,
            "--data",
            "pi.txt",
            "--recheck",
        ]));
        assert!(text.contains(FOUND) && text.contains("is the accepted value of stage"), "{text}");
        // The job file computes the stage's value again.
        fs::copy(folder.path().join(job), folder.path().join("stage.toml")).expect("writable");
        let again = format!("again-{tasks}");
        run(command("worker").args(["compute", "stage.toml", "--out", &again]).current_dir(folder.path()));
        assert_eq!(fs::read_to_string(folder.path().join(again)).expect("written"), written.value);
    }
}

#[test]
fn a_search_goes_on_after_a_crash() {
    let mut cluster = Cluster::start();
    let _workers = ["ada", "bob"].map(|name| {
        cluster.worker(&WorkerSpec { name, operator: name, misbehave: Some(SLOW), ..WorkerSpec::default() })
    });
    let verify = Process::start(&mut cluster.client(&write_wrong_pi(cluster.folder())));
    cluster.coordinator().wait_for("tasks=5");
    cluster.crash_coordinator();
    cluster.coordinator().wait_for("job extended");
    let (code, text) = verify.wait();
    assert_found(cluster.folder(), code, &text);
}

#[test]
fn a_search_goes_on_under_the_next_leader() {
    let mut group = CoordinatorGroup::start(3);
    let _workers = ["ada", "bob"].map(|name| {
        let token = succeeds(&group.run_on_member(0, &["token", "--operator", name]));
        let arguments =
            ["--name", name, "--threads", "1", "--misbehave", SLOW, "--join", &token, "--state-dir"];
        Process::start(command("worker").args(arguments).arg(group.folder().join(name)))
    });
    let leader = group.leader();
    let verify = Process::start(&mut group.client(&write_wrong_pi(group.folder())));
    group.process(leader).wait_for("tasks=5");
    group.kill(leader);
    let (code, text) = verify.wait();
    assert_found(group.folder(), code, &text);
}

#[test]
fn an_abandoned_search_still_proves_the_file_wrong() {
    let mut cluster = Cluster::start();
    let _workers = ["ada", "bob"].map(|name| {
        cluster.worker(&WorkerSpec { name, operator: name, misbehave: Some(SLOW), ..WorkerSpec::default() })
    });
    let mut verify = Process::start(&mut cluster.client(&write_wrong_pi(cluster.folder())[..6]));
    verify.wait_for("the file is wrong; searching");
    succeeds(&cluster.run_client(&["abandon", "claim-pi"]));
    let (code, text) = verify.wait();
    assert!(code == Some(1) && text.contains("the search has stopped: the job was abandoned"), "{text}");
    let certificate = cluster.folder().join("results/claim-pi/certificate.quorate");
    let text = succeeds(&run(command("coordinator").arg("verify").arg(&certificate)));
    assert!(text.contains("between decimals 10,001 and 30,000") && text.contains("has not found"), "{text}");
    succeeds(&run(python().args(["-m", "quorate.verifier"]).arg(&certificate)));
}

#[test]
fn a_claim_is_not_described_by_the_decimals_that_it_computes() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::write(folder.path().join("pi.txt"), format!("3.{}", decimals_of(folder.path(), "pi", 100)))
        .expect("writable");
    let output =
        run(command("coordinator").args(["verify", "pi.txt", "--no-gpu"]).current_dir(folder.path()));
    let text = printed(&output);
    assert!(
        text.contains("the verification of a file, in 1 task") && !text.contains("356 decimals"),
        "{text}"
    );
}

#[test]
fn other_constants_tables_and_files_that_end_early_get_their_verdicts() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bob"]);
    let root = decimals_of(cluster.folder(), "sqrt(2)", 30_000);
    let pi = decimals_of(cluster.folder(), "pi", 30_000);
    let table = |last: &str| format!("place,digits\n100,{}\n30000,{last}\n", &pi[90..100]).into_bytes();
    let packed = gzip(format!("3.{pi}").as_bytes());
    for (bytes, constant, code, part) in [
        (format!("1.{root}").into_bytes(), "sqrt(2)", 0, "also against a forger"),
        (changed(&root, 20_001).into_bytes(), "sqrt(2)", 1, "the first wrong decimal is 20,001"),
        (table(&pi[29_990..]), "pi", 0, "every spot check agrees with pi"),
        (table(&changed(&pi[29_990..], 2)), "pi", 1, "the first wrong decimal is 29,992"),
        (packed[..packed.len() / 2].to_vec(), "pi", 1, "cut short: the file ends early, and is pi up to"),
    ] {
        fs::write(cluster.folder().join("digits"), bytes).expect("writable");
        let output = cluster.run_client(&["verify", "digits", "--constant", constant]);
        assert!(
            output.status.code() == Some(code) && printed(&output).contains(part),
            "{}",
            printed(&output)
        );
    }
}

#[test]
fn the_verdict_accounts_for_every_number_and_line() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bob"]);
    let pi = decimals_of(cluster.folder(), "pi", 12_000);
    let lemniscate = "50 | 0990286324\n";
    let two = format!("Run 7\nMine: 3.{}\nKnown: 3.{}\n", changed(&pi[..50], 21), &pi[..60]);
    let long = format!("Known: 3.{}\nMine: 3.{}\n", &pi[..50], changed(&pi, 11_000));
    let table = format!("50 | {}\n5000 | 0000000001\n10^10 | 1234567890\n", &pi[40..50]);
    for (text, flags, code, parts) in [
        (&*two, "", 1, "is 21: the number in line 2*line 3: right*not checked: the digits in line 1"),
        (&long, "--constant pi", 1, "the first wrong decimal is 11,000: the number in line 2"),
        (
            &table,
            "--constant pi --decimals 100",
            0,
            "not checked: the spot checks beyond decimal 100 in lines 2 to 3",
        ),
        ("3.1416", "--constant pi", 0, "up to decimal 4, which is rounded"),
        ("3.1416", "--constant pi --strict", 1, "rounded up, not truncated"),
        ("3.243f6a8885a308d413198a2e", "", 1, "the first wrong hexadecimal digit is 16"),
        ("0.6931471805", "--constant Log(2)", 0, "log(2) means the natural logarithm"),
        ("1.6180339887", "--constant phi", 0, "the file is golden-ratio"),
        ("1.4142135623", "--constant sqrt2", 0, "the file is sqrt(2)"),
        (lemniscate, "--constant lemniscate", 0, "agrees with twice lemniscate"),
    ] {
        fs::write(cluster.folder().join("digits"), text).expect("writable");
        for json in ["", "--json"] {
            let line = format!("verify digits {flags} {json}");
            let output = cluster.run_client(&line.split_whitespace().collect::<Vec<_>>());
            let said = if json.is_empty() { printed(&output) } else { json_of(&output)["claim"].to_string() };
            assert!(
                output.status.code() == Some(code) && parts.split('*').all(|part| said.contains(part)),
                "{line}: {said}"
            );
        }
    }
}

#[test]
fn a_closed_form_is_verified_from_a_pipe_and_both_verifiers_accept_its_certificate() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bob"]);
    let tau = decimals_of(cluster.folder(), "2*pi", 10_500);
    let several = format!(
        "a = 0.14159265358979;\nb = 0.70710678118654;\nc = -6.{tau};\n\nplace,digits\n50,{}\n",
        &tau[40..50]
    );
    let unknown = "a = 3.14159265358979;\nb = 2.68545200106530;\n";
    let piped = |path: &Path, line: &str| {
        let mut command = cluster.client(&line.split_whitespace().collect::<Vec<_>>());
        command.stdin(fs::File::open(path).expect("readable")).output().expect("it runs")
    };
    let file = cluster.folder().join("digits");
    let certificate = cluster.folder().join("results/claim-stdin/certificate.quorate");
    for (text, flags, code, part) in [
        (&*several, "--constant -2*pi", 0, "4 of the file's 4 parts are right"),
        ("6.487ed5110b4611a62633145c", "--constant 2*pi", 0, "hexadecimal digit 24"),
        ("1.970071114017046993e+434", "--constant exp(1000)", 0, "right: "),
        ("23.1406926327792690067290", "", 1, "where exp(pi) has 5"),
        ("14.1421356237309504880168", "", 2, "a wrong sqrt(2) or another constant"),
        (unknown, "--all", 2, "1 of 2 numbers was checked"),
    ] {
        fs::write(&file, text).expect("writable");
        let output = piped(&file, &format!("verify - {flags}"));
        assert!(
            output.status.code() == Some(code) && printed(&output).contains(part),
            "{}",
            printed(&output)
        );
        let checked = succeeds(&piped(&certificate, "verify - --data digits --recheck"));
        assert!(checked.contains(part), "{checked}");
        succeeds(&run(python().args(["-m", "quorate.verifier"]).arg(&certificate)));
    }
    let gateway = Gateway::start(&cluster);
    let script = "import sys\nfrom quorate import Cluster\n\
                  job = f'name = \"c\"\\nkind = \"digits\"\\n[digits]\\nclaim = \"f\"\\nconstant = \"{sys.argv[2]}\"'\n\
                  print(Cluster(sys.argv[1]).submit(job=job, files={'f': b'-0.36651292058166'}).result().conclusion)";
    let address = format!("http://{}", gateway.url());
    for (constant, part) in [("ln(ln(2))", "right: the file is"), ("ln(-2)", "cannot be compared")] {
        let said = printed(&run(python().args(["-c", script, &address, constant])));
        assert!(said.contains(part), "{said}");
    }
}

#[test]
fn a_long_file_is_not_wrong_for_its_layout_by_any_method() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bob"]);
    let pi = decimals_of(cluster.folder(), "pi", 12_100);
    let page = |range: std::ops::Range<usize>| grouped(&pi[range], 100, "\n");
    let whole = page(0..12_000);
    for (digits, code, part) in [
        (format!("{whole}\n\n1999"), 0, "right: the file is pi up to decimal 12,000"),
        (format!("{whole}\nrest = {};", &pi[12_000..12_030]), 2, "error: ./pi.txt continues pi in line 121"),
        (
            format!("{}\n17\n{}", page(0..11_000), page(11_000..12_000)),
            2,
            "error: ./pi.txt has digits in line 111",
        ),
    ] {
        fs::write(cluster.folder().join("pi.txt"), format!("3.{digits}")).expect("writable");
        for method in ["window", "computation"] {
            let output = cluster.run_client(&["verify", "./pi.txt", "--method", method]);
            let text = printed(&output);
            assert!(output.status.code() == Some(code) && text.contains(part), "{method}: {text}");
        }
    }
    succeeds(&run(python()
        .args(["-m", "quorate.verifier"])
        .arg(cluster.folder().join("results/claim-pi/certificate.quorate"))));
}

#[test]
fn a_claim_survives_a_crash_and_its_pieces_travel_once() {
    let mut cluster = Cluster::start();
    fs::write(cluster.folder().join("pi.txt"), decimals_of(cluster.folder(), "pi", 11_000))
        .expect("writable");
    let job = "name = \"mine\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\nclaim = \"pi.txt\"\n";
    let job = cluster.job_file("mine", job);
    let mut submit = cluster.submit(&job);
    until(|| printed(&cluster.run_client(&["status"])), |status| status.contains("mine"));
    cluster.crash_coordinator();
    let workers = cluster.honest_workers(&["ada", "bob"]);
    submit.wait_for("\"right\":true");
    let piece = |state: &Path| {
        fs::read_dir(state.join("pieces")).expect("a cache").flatten().next().expect("a piece").path()
    };
    let modified = |path: &Path| fs::metadata(path).and_then(|file| file.modified()).expect("a time");
    let cached = piece(&cluster.worker_dir("ada"));
    let at_coordinator = cluster.state_dir().join("ledger.files").join(cached.file_name().expect("a name"));
    let before = [&cached, &at_coordinator].map(|path| modified(path));
    drop(workers);
    fs::write(piece(&cluster.worker_dir("bob")), "damaged").expect("writable");
    let _workers = cluster.honest_workers(&["ada", "bob"]);
    let (code, text) = cluster.submit(&job).wait();
    assert_eq!((code, [&cached, &at_coordinator].map(|path| modified(path))), (Some(0), before), "{text}");
}

#[test]
fn a_claim_survives_the_loss_of_the_leader() {
    let mut group = CoordinatorGroup::start(3);
    fs::write(group.folder().join("pi.txt"), decimals_of(group.folder(), "pi", 11_000)).expect("writable");
    let mut verify = Process::start(&mut group.client(&["verify", "pi.txt", "--constant", "pi"]));
    verify.wait_for("3 tasks");
    group.kill(group.leader());
    let _workers = group.workers(&["ada", "bob"]);
    let (code, text) = verify.wait();
    assert_eq!(code, Some(0), "{text}");
}
