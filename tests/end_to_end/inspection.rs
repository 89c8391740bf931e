//! Tests what the gateway shows and checks beside results: open votes, jobs before they run, and certificates.

use std::fs;

use quorate_tests::{
    cluster::{Cluster, WorkerSpec},
    process::{command, printed, run, succeeds, until},
};
use serde_json::{Value, json};

use crate::gateway::{Gateway, GatewayResponse};

const PI: &str = "name = \"pi\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 1_000\n";
const FORM: &str = "Content-Type: multipart/form-data; boundary=--a-boundary";
/// A program that copies up to 100 bytes from its input to its output.
const ECHO: &str = r#"(module
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "\10\00\00\00\64\00\00\00")
  (func (export "_start")
    (drop (call $read (i32.const 0) (i32.const 0) (i32.const 1) (i32.const 4)))
    (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 8)))))"#;
const ECHO_JOB: &str =
    "name = \"echo\"\nkind = \"program\"\n[program]\nfile = \"build/echo.wat\"\nfolder = \"inputs\"\n";

/// The field, the file name and the content of a part of a form.
pub(crate) type FormPart<'p> = (&'p str, &'p str, &'p [u8]);

fn form(parts: &[FormPart<'_>]) -> Vec<u8> {
    let mut body = Vec::new();
    for (field, name, content) in parts {
        let head = format!(
            "----a-boundary\r\nContent-Disposition: form-data; name=\"{field}\"; filename=\"{name}\"\r\n\r\n"
        );
        body.extend([head.as_bytes(), content, b"\r\n"].concat());
    }
    body.extend(b"----a-boundary--\r\n");
    body
}

pub(crate) fn post(gateway: &Gateway, route: &str, parts: &[FormPart<'_>]) -> GatewayResponse {
    gateway.with_key(&format!("POST /api/v1/{route}"), &[FORM], form(parts))
}

fn get(gateway: &Gateway, route: &str) -> GatewayResponse {
    gateway.with_key(&format!("GET /api/v1/{route}"), &[], "")
}

#[track_caller]
fn assert_refused(response: &GatewayResponse, words: &str) {
    let error = response.json()["error"].as_str().unwrap_or_default().to_owned();
    assert!(response.status == 400 && error.contains(words), "{} {}", response.status, response.body);
    assert!(!error.contains("quorate-upload"), "{error}");
}

#[test]
fn ballots_are_seen_one_by_one_and_the_report_quotes_the_outvoted_digits() {
    let mut cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let text = format!("{PI}[policy]\nquorum = 3\nreplicas = 3\nmax_replicas = 7\n");
    assert_eq!(gateway.with_key("POST /api/v1/jobs", &[], &text).status, 201);
    assert_eq!(get(&gateway, "jobs/pi/files/job.toml").body, text);
    assert_eq!(get(&gateway, "jobs/none/open-votes").status, 404);

    let mut workers = Vec::new();
    for (name, misbehave, expected) in [
        ("mallory", Some("wrong-always"), json!([[["mallory"], 3]])),
        ("ada", None, json!([[["mallory"], 3], [["ada"], 3]])),
        ("bea", None, json!([[["ada", "bea"], 3], [["mallory"], 3]])),
    ] {
        workers.push(cluster.worker(&WorkerSpec {
            name,
            operator: name,
            misbehave,
            ..WorkerSpec::default()
        }));
        let sides = || {
            let votes = get(&gateway, "jobs/pi/open-votes");
            assert!(!votes.body.contains("digest"), "a worker could copy it: {}", votes.body);
            let side = |answer: &Value| {
                let names =
                    answer["voters"].as_array().into_iter().flatten().map(|voter| voter["name"].clone());
                json!([names.collect::<Value>(), answer["ballots_needed"]])
            };
            votes.json()[0]["answers"].as_array().into_iter().flatten().map(side).collect::<Value>()
        };
        until(sides, |sides| *sides == expected);
    }
    let _last = cluster.honest_workers(&["cai"]);
    assert!(get(&gateway, "jobs/pi/events").body.contains("reconciled"));
    assert_eq!(get(&gateway, "jobs/pi/open-votes").json(), json!([]));

    let report = get(&gateway, "jobs/pi/files/report.json").json();
    let dissent = &report["dissenters"][0]["where_first"][0];
    let decimal =
        dissent["place"].as_str().and_then(|place| place.strip_prefix("decimal ")?.parse::<usize>().ok());
    let at = 1 + decimal.expect("the place is a decimal and nothing else");
    let [accepted, outvoted] = ["accepted", "outvoted"]
        .map(|side| dissent["excerpts"][side].as_str().expect("an excerpt").trim_matches('…'));
    let value = get(&gateway, "jobs/pi/files/value.txt").body;
    let from = at.saturating_sub(10);
    assert_eq!(accepted, &value[from..value.len().min(at + 10)]);
    assert_eq!(accepted.bytes().zip(outvoted.bytes()).position(|(one, other)| one != other), Some(at - from));
}

#[test]
fn a_job_is_checked_with_the_messages_of_the_command() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let by_command = |text: &str| {
        let path = cluster.job_file("mine", text);
        run(command("coordinator").args(["check", "mine.toml"]).current_dir(path.parent().expect("a folder")))
    };
    let checked = post(&gateway, "check", &[("job", "mine.toml", PI.as_bytes())]).json();
    assert_eq!(checked["text"].as_str().map(str::trim_end), Some(succeeds(&by_command(PI)).trim_end()));
    assert!(checked["sound"] == true && checked["memory_bytes"].is_u64() && checked["estimated_s"].is_f64());

    let misspelt = PI.replace("decimals", "decimls");
    let refused = post(&gateway, "check", &[("job", "mine.toml", misspelt.as_bytes())]);
    assert_refused(&refused, "mine.toml");
    assert!(printed(&by_command(&misspelt)).contains(refused.json()["error"].as_str().expect("a sentence")));

    let utf16: Vec<u8> = "\u{feff}2 × 3\r\n1 > 2\r\n".encode_utf16().flat_map(u16::to_le_bytes).collect();
    let list = post(&gateway, "check", &[("job", "My %22sums%22.txt", &utf16)]).json();
    assert_eq!(list["job"], "my-sums", "{list}");
    assert!(list["notes"].as_str().is_some_and(|notes| notes.contains("a list of expressions")), "{list}");

    assert_eq!(gateway.with_key("POST /api/v1/check", &[], &utf16).json()["job"], "expressions");

    let json = ["Content-Type: application/json"];
    assert_eq!(
        gateway.with_key("POST /api/v1/check", &json, "{\"name\": \"arithmetic\"}").json()["sound"],
        true
    );
    assert_eq!(get(&gateway, "jobs").json(), json!([]), "a check submits nothing");
}

#[test]
fn a_form_carries_a_program_and_a_folder_of_inputs() {
    let mut cluster = Cluster::start();
    let worker = |name| WorkerSpec { name, operator: name, programs: true, ..WorkerSpec::default() };
    let _workers = ["ada", "bea"].map(|name| cluster.worker(&worker(name)));
    let gateway = Gateway::start(&cluster);
    let parts: [FormPart<'_>; 5] = [
        ("job", "echo.toml", ECHO_JOB.as_bytes()),
        ("files", "echo.wat", ECHO.as_bytes()),
        ("files", "work/inputs/b.txt", b"second\n"),
        ("files", "work/inputs/a.txt", b"first\n"),
        ("files", "work/inputs/.DS_Store", b"hidden\n"),
    ];
    let checked = post(&gateway, "check", &parts).json();
    assert!(checked["sound"] == true && checked["runs"][0]["output"] == "first\n", "{checked}");
    assert_eq!(post(&gateway, "jobs", &parts).status, 201);
    assert!(get(&gateway, "jobs/echo/events").body.contains("reconciled"));
    assert_eq!(get(&gateway, "jobs/echo/files/value.txt").body, "first\nsecond\n");

    let trap = b"(module (memory (export \"memory\") 1) (func (export \"_start\") unreachable))";
    let failed = post(&gateway, "check", &[parts[0], ("files", "echo.wat", trap), parts[2]]).json();
    assert!(failed["sound"] == false && failed["text"].to_string().contains("run 1 was stopped"), "{failed}");

    let cautious = Gateway::start_with(&cluster, &["--no-trial-runs"], &[]);
    let untimed = post(&cautious, "check", &parts).json();
    assert!(
        untimed["runs"].is_null() && untimed["text"].to_string().contains("runs no programs"),
        "{untimed}"
    );
}

#[test]
fn a_form_may_arrive_in_chunks_of_any_length() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let job = b"name = \"sums\"\nkind = \"expressions\"\n[expressions]\nfile = \"a.txt\"\nbatch = 1\n";
    let whole = form(&[("job", "sums.toml", job), ("files", "a.txt", b"1 + 1\r\n2 + 2\r\n--3\r\n")]);
    for length in [1, 2, 13, whole.len() - 1, whole.len()] {
        let framed = |chunk: &[u8]| [format!("{:x}\r\n", chunk.len()).as_bytes(), chunk, b"\r\n"].concat();
        let body: Vec<u8> = whole.chunks(length).chain([&[][..]]).flat_map(framed).collect();
        let checked = gateway.with_key("POST /api/v1/check", &[FORM, "Transfer-Encoding: chunked"], body);
        assert_eq!(checked.json()["tasks"], 3, "{length}: {}", checked.body);
    }
    assert_refused(
        &gateway.with_key("POST /api/v1/jobs", &[FORM], &whole[..whole.len() - 25]),
        "not a valid form",
    );
}

#[test]
fn a_form_reaches_no_file_of_the_gateways_machine() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let secret = cluster.folder().join("secret.txt");
    fs::write(&secret, "1 + 1\n").expect("the folder is writable");
    let secret = secret.to_str().expect("UTF-8");
    for route in ["check", "jobs"] {
        for named in [secret, "Cargo.toml", "../job/sums.toml"] {
            let text =
                format!("name = \"sums\"\nkind = \"expressions\"\n[expressions]\nfile = \"{named}\"\n");
            assert_refused(&post(&gateway, route, &[("job", "sums.toml", text.as_bytes())]), named);
        }
        let outside = format!("../../../../../..{secret}");
        let job = ("job", "pi.toml", PI.as_bytes());
        assert!(post(&gateway, route, &[job, ("files", secret, b"x")]).status < 300);
        assert!(post(&gateway, route, &[job, ("files", &outside, b"x")]).status < 300);
        assert_eq!(fs::read_to_string(secret).expect("it is there"), "1 + 1\n");
        assert_refused(&post(&gateway, route, &[job, ("files", "a", b""), ("files", "a", b"")]), "twice");
        assert_refused(&post(&gateway, route, &[job, ("colour", "a", b"")]), "no field `colour`");
        assert_refused(&post(&gateway, route, &[("files", "a", b"")]), "no `job`");
    }
}

#[test]
fn a_certificate_is_checked_with_the_sentences_of_the_command() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    assert_eq!(cluster.submit(&cluster.job_file("pi", PI)).wait().0, Some(0));
    let gateway = Gateway::start(&cluster);
    let out = cluster.folder().join("out");
    let [certificate, value] =
        ["certificate.quorate", "value.txt"].map(|name| fs::read(out.join(name)).expect("a result file"));
    let with_value = |name, value: &[u8]| {
        post(
            &gateway,
            "verify",
            &[("certificate", "certificate.quorate", &certificate), ("value", name, value)],
        )
        .json()
    };
    let by_command = |more: &[&str]| {
        let verify = ["verify", "certificate.quorate", "--value", "value.txt"];
        succeeds(&run(command("coordinator").args(verify).args(more).current_dir(&out)))
    };

    let mut good = with_value("value.txt", &value);
    let fields = good.as_object_mut().expect("an object");
    let [headline, sections] = ["headline", "sections"].map(|field| fields.remove(field).expect("the field"));
    assert_eq!(good, serde_json::from_str::<Value>(&by_command(&["--json"])).expect("JSON"));
    let mut lines = Vec::from(
        [&good["conclusion"]["sentence"], &headline]
            .map(|line| line.as_str().expect("a sentence").to_owned()),
    );
    let remarks = good["conclusion"]["remarks"].as_array().expect("remarks");
    assert!(remarks.is_empty(), "{remarks:?}");
    for section in sections.as_array().expect("sections") {
        lines.push(format!("{}:", section["title"].as_str().expect("a title")));
        let sentences = section["sentences"].as_array().expect("sentences").iter().filter_map(Value::as_str);
        lines.extend(sentences.map(|sentence| format!("  - {sentence}")));
    }
    let advice =
        "to test it without trusting any key: coordinator verify certificate.quorate --recheck --sample 80";
    assert_eq!(format!("{}\n{advice}", lines.join("\n")), by_command(&[]).trim_end());

    let digits = String::from_utf8_lossy(&value);
    assert_eq!(with_value("pi.txt", format!("{digits}\r\n").as_bytes())["value"]["exact"], false);
    let wrong = with_value("pi.txt", digits.replacen("999999", "899999", 1).as_bytes());
    let reason =
        "pi.txt is not the accepted value: decimal 762 is 8 in it, and 9 as this machine computes it";
    assert_eq!(wrong, json!({ "holds": false, "reason": reason }));

    let alone = |bytes: &[u8]| gateway.with_key("POST /api/v1/verify", &[], bytes).json();
    assert_eq!(alone(&certificate)["holds"], true);
    let mut changed = certificate.clone();
    changed[certificate.len() / 2] ^= 1;
    for bytes in [&changed, &certificate[..100], &value, &[]] {
        let answer = alone(bytes);
        assert!(
            answer["holds"] == false && answer["reason"].to_string().starts_with("\"certificate.quorate: "),
            "{answer}"
        );
    }

    let keys = good["findings"]["workers"]
        .as_array()
        .expect("workers")
        .iter()
        .filter_map(|it| it["worker"].as_str());
    let trusting = |keys: &str| {
        post(&gateway, "verify", &[("certificate", "c", &certificate), ("trust", "", keys.as_bytes())])
    };
    let keys: Vec<&str> = keys.collect();
    assert_eq!(trusting(&keys.join(" ")).json()["findings"]["trusted"]["workers"], true);
    assert_eq!(trusting(keys[0]).json()["holds"], false);
    assert_refused(&trusting("ada"), "64 hexadecimal digits");
    assert_refused(&post(&gateway, "verify", &[("value", "value.txt", &value)]), "no `certificate`");
}
