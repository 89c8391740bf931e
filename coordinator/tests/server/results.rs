//! Tests how a client writes the results directory for a job on an embedded cluster.

use std::fs::{self, File};

use client::{
    Client, ResultTiming,
    report::BallotFiles,
    results_folder::{
        BALLOTS_FILE, JobPhase, REPORT_FILE, ResultSource, VALUE_FILE, certificate::CertificateFile, collect,
        finalise,
    },
};
use coordinator::embedded::{EmbeddedCluster, EmbeddedConfig};
use job::{JobSpec, plan::Plan};
use record::{
    certificate::{CERTIFICATE_FILE, verify},
    report::JobReport,
};

#[tokio::test(flavor = "multi_thread")]
async fn results_are_finalised_in_place_unless_another_job_replaced_them() {
    let text =
        "name = \"sums\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"1 + 1\", \"2 + 2\"]\nbatch = 1\n";
    let plan = Plan::new(&JobSpec::parse(text).expect("a job"), None).expect("a plan");
    let cluster = EmbeddedCluster::start(EmbeddedConfig::of(3)).await.expect("a cluster");
    let client = Client::connect(&cluster.target()).await.expect("a client");
    let root = tempfile::tempdir().expect("a temporary folder");
    let folder = root.path().join("sums");
    let (job, _, stream) = client.run(text, None, |_| {}).await.expect("a result");
    let source = ResultSource { client: &client, job, plan: &plan, file: None, with_outputs: true };
    let certificate = client.certificate(job, true).await;
    let early =
        collect(source, stream, Some(certificate), &folder, JobPhase::Decided).await.expect("written");
    fs::write(folder.join(BALLOTS_FILE), "old").expect("writable");
    let (stream, certificate) = client
        .result_and_certificate(job, Some(plan.clone()), ResultTiming::Now, BallotFiles::All)
        .await
        .expect("a result");
    let renewed = finalise(early, source, stream, certificate).await.expect("written");
    let renewed = renewed.expect("the directory holds no other job");
    assert!(fs::read(folder.join(BALLOTS_FILE)).expect("ballots").starts_with(b"["));
    let certificate = fs::read(folder.join(CERTIFICATE_FILE)).expect("a certificate");
    assert_eq!(verify(&certificate[..], &[]).expect("the certificate verifies").outcomes, 2);
    assert_eq!(fs::read_to_string(folder.join(VALUE_FILE)).expect("a value"), "2\t1 + 1\n4\t2 + 2\n");
    fs::write(folder.join(REPORT_FILE), "{\"job\": \"sums\", \"job_id\": \"another\"}").expect("writable");
    let (stream, certificate) = client
        .result_and_certificate(job, Some(plan.clone()), ResultTiming::Now, BallotFiles::All)
        .await
        .expect("a result");
    let renewed = finalise(renewed, source, stream, certificate).await.expect("nothing to write");
    assert!(renewed.is_none(), "the other job's results stay as they are");
    let left: Vec<_> = fs::read_dir(root.path()).expect("a folder").collect();
    assert_eq!(left.len(), 1, "nothing half-written is left: {left:?}");
    client.close().await;
    cluster.stop().await;
}

#[tokio::test(flavor = "multi_thread")]
async fn results_written_during_a_job_match_results_written_after_it() {
    // Use more tasks than a report buffers while it waits for late entries.
    let lines = (0..9_000).map(|number| format!("{number} + 1 == {}", number + 1));
    let lines = lines.collect::<Vec<_>>().join("\n");
    let text = "name = \"many\"\nkind = \"expressions\"\n[expressions]\nfile = \"many.txt\"\nbatch = 1\n";
    let plan = Plan::new(&JobSpec::parse(text).expect("a job"), Some(lines.as_str().into())).expect("a plan");
    let config = EmbeddedConfig { liar: true, ..EmbeddedConfig::of(3) };
    let cluster = EmbeddedCluster::start(config).await.expect("a cluster");
    let client = Client::connect(&cluster.target()).await.expect("a client");
    let job = client.submit(text, Some(lines.clone().into()), [1; 16]).await.expect("the job is accepted");
    let root = tempfile::tempdir().expect("a temporary folder");
    let mut reports = Vec::new();
    for wanted in [ResultTiming::WhenFinished, ResultTiming::Now] {
        let (stream, certificate) = client
            .result_and_certificate(job, Some(plan.clone()), wanted, BallotFiles::All)
            .await
            .expect("a result");
        let certificate = certificate.expect("a certificate");
        let folder = root.path().join(format!("{wanted:?}"));
        let source =
            ResultSource { client: &client, job, plan: &plan, file: Some(&lines), with_outputs: true };
        let written = collect(source, stream, Some(Ok(certificate)), &folder, JobPhase::Decided)
            .await
            .expect("written");
        assert_eq!(written.report.accepted, 9_000);
        let certificate = File::open(folder.join(CERTIFICATE_FILE)).expect("a certificate");
        let found = verify(std::io::BufReader::new(certificate), &[]).expect("the certificate verifies");
        assert_eq!((found.accepted, found.outcomes), (9_000, 9_000));
        let report = fs::read(folder.join(REPORT_FILE)).expect("a report");
        let report: JobReport = serde_json::from_slice(&report).expect("a report");
        let reported: Vec<_> =
            report.verdicts.into_iter().map(|reported| (reported.index, reported.digest)).collect();
        reports.push((reported, fs::read(folder.join(VALUE_FILE)).expect("a value")));
        client.watch(job, |_| {}).await.expect("it ends");
    }
    assert_eq!(reports[0], reports[1]);
    // An older client gets the same two files from the coordinator, but for the conclusion that leads the report.
    let mut sent = client.result(job, false).await.expect("a result");
    let mut report = Vec::new();
    let mut ballots = Vec::new();
    while let Some(piece) = sent.next_report_chunk().await.expect("readable") {
        report.extend(piece);
    }
    while let Some(piece) = sent.next_ballots_chunk().await.expect("readable") {
        ballots.extend(piece);
    }
    let read = |name| fs::read(root.path().join("Now").join(name)).expect("a file");
    let own_report = read(REPORT_FILE);
    let conclusion = own_report.strip_suffix(&report[1..]).expect("the same fields follow the conclusion");
    assert!(String::from_utf8_lossy(conclusion).contains("true: all 9,000 statements are proven"));
    assert!(ballots == read(BALLOTS_FILE));
    assert!(reports[0].0.iter().map(|(index, _)| *index).eq(0..9_000));
    client.close().await;
    cluster.stop().await;
}

/// With two replicas no ballot arrives after the verdict, so the certificate's length does not change.
const TEXT: &str = "name = \"lines\"\nkind = \"expressions\"\n[expressions]\nfile = \"lines.txt\"\nbatch = 1\n\
                        [policy]\nreplicas = 2\n";
const FILE: &str = "1 + 1 == 2\n2 + 2 == 4\n";

#[tokio::test(flavor = "multi_thread")]
async fn a_wrongly_completed_certificate_is_fetched_again_in_full() {
    let plan = Plan::new(&JobSpec::parse(TEXT).expect("a job"), Some(FILE.into())).expect("a plan");
    let cluster = EmbeddedCluster::start(EmbeddedConfig::of(3)).await.expect("a cluster");
    let client = Client::connect(&cluster.target()).await.expect("a client");
    let (job, _, mut result) = client.run(TEXT, Some(FILE.into()), |_| {}).await.expect("a result");
    let mut outcomes = Vec::new();
    for index in 0..plan.tasks() {
        let outcome = result.next_outcome(plan.outcome_bytes_max(index)).await;
        outcomes.push(outcome.expect("readable").expect("it is accepted"));
    }
    let folder = tempfile::tempdir().expect("a folder");
    let mut lengths = Vec::new();
    for is_damaged in [false, true] {
        let path = folder.path().join(is_damaged.to_string());
        let stream = client.certificate(job, true).await.expect("it is decided");
        let file = CertificateFile::begin(&client, job, stream, Some(FILE.as_bytes()), true, path.clone());
        let mut file = file.await.expect("readable");
        file.outcome(Some(&outcomes[0])).expect("writable");
        file.outcome((!is_damaged).then_some(&outcomes[1][..])).expect("writable");
        file.finish().await.expect("it is whole");
        let bytes = std::fs::read(&path).expect("a file");
        let found = verify(&bytes[..], &[]).expect("the certificate verifies");
        assert_eq!((found.accepted, found.outcomes), (2, 2));
        lengths.push(bytes.len());
    }
    assert_eq!(lengths[0], lengths[1]);
    client.close().await;
    cluster.stop().await;
}
