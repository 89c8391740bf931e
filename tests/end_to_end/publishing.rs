//! Tests `report.html`: what it shows, and what `coordinator verify` confirms of it.

use std::{fs, path::Path};

use quorate_tests::{
    cluster::Cluster,
    process::{Process, command, printed, run, succeeds},
};

use crate::gateway::Gateway;

const MARK: &str = "href=\"data:application/x-quorate-certificate;base64,";

fn report_in(folder: &Path) -> String {
    fs::read_to_string(folder.join("report.html")).expect("it is written")
}

/// Verifies a report in a folder of its own.
fn verify(report: impl AsRef<[u8]>, more: &[&str]) -> (Option<i32>, String) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::write(folder.path().join("report.html"), report).expect("room");
    let output =
        run(command("coordinator").args(["verify", "report.html"]).args(more).current_dir(folder.path()));
    (output.status.code(), printed(&output))
}

#[test]
fn the_report_of_a_question_has_the_result_and_only_its_certificate_counts() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    let question = "for n in 0..=99: is_prime(n^2 + n + 41)";
    assert_eq!(cluster.run_client(&["ask", question, "--out", "euler"]).status.code(), Some(1));
    succeeds(&run(command("coordinator").arg("verify").arg(cluster.folder().join("euler"))));
    let report = report_in(&cluster.folder().join("euler"));
    let answer = "false (smallest counterexample 40)";
    for part in
        [question, answer, "<td>ada</td>", "<td>bea</td>", "What is proven", "What is not proven", "cite"]
    {
        assert!(report.contains(part), "{part}");
    }
    for active in ["<script", "<link", "<img", "src=", "url(", "@import", "http:", "https:"] {
        assert!(!report.contains(active), "{active}");
    }

    let changed = report.replace(answer, "true").replace("0..=99", "0..=999");
    let utf_16: Vec<u8> = format!("\u{feff}{changed}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for saved in [changed.clone().into_bytes(), changed.replace('\n', "\r\n").into_bytes(), utf_16] {
        let (code, said) = verify(saved, &["--recheck"]);
        assert_eq!(code, Some(0), "{said}");
        assert!(said.contains(&format!("question: {question}\nanswer: {answer}\n")), "{said}");
        assert!(said.contains("visible text of this report was not checked"), "{said}");
    }

    let start = report.find(MARK).expect("it carries a certificate") + MARK.len();
    let other = if &report[start + 200..start + 201] == "A" { "B" } else { "A" };
    let damaged = format!("{}{other}{}", &report[..start + 200], &report[start + 201..]);
    for (refused, code, cause) in [
        (damaged, 1, "error"),
        (report[..start + 500].to_owned(), 1, "cut off"),
        (report.repeat(2), 1, "more than one certificate"),
        (report.replace(MARK, "title=\""), 6, "carries no certificate"),
    ] {
        let (actual, said) = verify(refused, &[]);
        assert!(actual == Some(code) && said.contains(cause) && !said.contains("answer:"), "{said}");
    }
}

#[test]
fn a_report_of_digits_is_not_taken_for_a_file_of_digits_and_gives_their_digest() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    succeeds(&cluster.run_client(&["digits", "pi", "2000", "--out", "pi"]));
    let folder = cluster.folder().join("pi");
    let report = report_in(&folder);
    assert!(report.contains("3.14159265358979") && report.contains("4780275900"));
    let value = folder.join("value.txt");
    let (code, said) = verify(report.replace("3.14159", "3.14158"), &["--value", &value.to_string_lossy()]);
    assert!(code == Some(0) && said.contains("question: 2,000 decimals of pi"), "{said}");
    let (code, said) = verify(&report, &[]);
    let digest = said.lines().find_map(|line| line.strip_prefix("digest: ")).unwrap_or("none");
    assert!(code == Some(0) && digest.len() == 64 && report.contains(digest), "{said}");
}

#[test]
fn an_interrupted_search_leaves_a_report_with_its_bound() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    let search = "find n in 1..: n^2 == 49";
    let mut asking = Process::start(&mut cluster.client(&["ask", search, "--out", "bound"]));
    asking.wait_for("settled up to");
    asking.interrupt();
    let (code, said) = asking.wait();
    assert!(code == Some(2) && !said.contains("nothing was written"), "{said}");
    let report = report_in(&cluster.folder().join("bound"));
    assert!(report.contains("1 hit up to n = ") && report.contains("no further hit or counterexample"));
    let (code, said) = verify(&report, &[]);
    assert!(code == Some(0) && said.starts_with("1 hit up to n = "), "{said}");
}

#[test]
fn a_long_list_says_what_its_report_leaves_out() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    let list = cluster
        .list_file("long.txt", &("pi != 4*atan(1)\n".to_owned() + &"1 < 2\n".repeat(1000) + "1 > 2\n"));
    succeeds(&cluster.run_client(&["submit", list]));
    let report = report_in(&cluster.folder().join("results/long"));
    for text in [&report, &verify(&report, &[]).1] {
        assert!(text.contains("false: the statement is false in expression 1002"), "{text}");
        assert!(
            text.contains("2 expressions of 1,002 are not shown") && !text.contains("agrees to"),
            "{text}"
        );
    }
}

#[test]
fn users_text_stays_text_in_reports_and_terminals() {
    let mut cluster = Cluster::start();
    let name = "<script>\u{202e}ada";
    let _workers = cluster.honest_workers(&[name, "bea"]);
    let job = format!(
        "# </pre><img src=x> \u{2067}{MARK}AAAA\"\nname = \"marks\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"1 < 2\"]\n"
    );
    let output = cluster.run_client(&["submit", &cluster.job_file("marks.toml", &job).to_string_lossy()]);
    let report = report_in(&cluster.folder().join("results/marks"));
    assert!(!report.contains("<script") && !report.contains("<img"));
    assert_eq!(verify(&report, &[]).0, Some(0));
    let workers = succeeds(&cluster.run_client(&["workers", "--json"]));
    for text in [&report, &printed(&output), &workers] {
        assert!(text.contains("\\u202eada") && !text.contains(['\u{202e}', '\u{2067}']), "{text}");
    }
    assert!(!cluster.coordinator().recent_output().contains('\u{202e}'));
    assert_eq!(cluster.worker_status(name)["name"], name);
    succeeds(&cluster.run_client(&["propose", "key", name]));
    assert_eq!(succeeds(&cluster.run_client(&["get", "key"])), name, "a script gets the value itself");
}

#[test]
fn the_gateway_serves_the_report_of_a_question() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    let gateway = Gateway::start(&cluster);
    let answer = gateway.with_key("POST /api/v1/ask", &[], "{\"expression\": \"6 * 7\"}").json();
    let job = answer["job"].as_str().expect("the job's id");
    let served = gateway.with_key(&format!("GET /api/v1/jobs/{job}/files/report.html"), &[], "");
    assert!(served.headers.contains("content-disposition: attachment"), "{served:?}");
    let changed = served.body.replace(">42<", ">43<");
    assert_ne!(changed, served.body);
    let checked = gateway.with_key("POST /api/v1/verify", &[], changed).json();
    assert!(checked["holds"] == true && checked["report"]["lines"][0]["answer"] == "42", "{checked}");
}
