//! Tests that an audited search for long primes is proven on a cluster with a liar.

use std::fs;

use client::{
    Client,
    results_folder::{JobPhase, REPORT_FILE, ResultSource, VALUE_FILE, collect},
};
use coordinator::embedded::{EmbeddedCluster, EmbeddedConfig};
use job::{JobSpec, plan::Plan};
use record::{
    certificate::{CERTIFICATE_FILE, verify},
    report::JobReport,
};

#[tokio::test(flavor = "multi_thread")]
async fn auditors_evaluate_every_task_of_a_search_for_long_primes() {
    // Some tasks have no candidate that survives trial division, and so have an empty witness.
    let text = "name = \"proth\"\nkind = \"expressions\"\n[expressions]\n\
                check = [\"find n in 2150..=2250: is_prime(3*2^n + 1)\"]\ntasks = 16\n[policy]\nmode = \"audited\"\n";
    let plan = Plan::new(&JobSpec::parse(text).expect("a job"), None).expect("a plan");
    let config = EmbeddedConfig { liar: true, ..EmbeddedConfig::of(4) };
    let cluster = EmbeddedCluster::start(config).await.expect("a cluster");
    let client = Client::connect(&cluster.target()).await.expect("a client");
    let root = tempfile::tempdir().expect("a temporary folder");
    let folder = root.path().join("proth");
    let (job, _, stream) = client.run(text, None, |_| {}).await.expect("a result");
    let source = ResultSource { client: &client, job, plan: &plan, file: None, with_outputs: true };
    let certificate = client.certificate(job, true).await;
    collect(source, stream, Some(certificate), &folder, JobPhase::Decided).await.expect("written");

    let value = fs::read_to_string(folder.join(VALUE_FILE)).expect("a value");
    assert!(value.starts_with("2208\t"), "{value}");
    let report: JobReport =
        serde_json::from_slice(&fs::read(folder.join(REPORT_FILE)).expect("a report")).expect("it is JSON");
    assert!(report.worth.contains("Auditors evaluated every task again"), "{}", report.worth);
    let certificate = fs::read(folder.join(CERTIFICATE_FILE)).expect("a certificate");
    let findings = verify(&certificate[..], &[]).expect("the certificate verifies");
    assert_eq!((findings.evaluated_by_audits, findings.accepted), (findings.tasks, findings.tasks));
    client.close().await;
    cluster.stop().await;
}
