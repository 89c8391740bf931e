//! Tests a GPU worker among CPU workers: its ballots agree with theirs, a flipped bit is outvoted, and a
//! missing kernel or adapter is reported.
//!
//! Without an adapter these tests fail, unless `QUORATE_GPU_TESTS=skip` is set.

use quorate_tests::{
    cluster::{Cluster, WorkerGpuUse, WorkerSpec, last_json},
    process::{Process, command, printed, run, succeeds},
};
use serde_json::Value;

/// A job with one task: the digits of pi after 2000 hexadecimal digits.
pub(crate) const HEX: &str =
    "name = \"hex\"\nkind = \"hex-digits\"\n[hex-digits]\nconstant = \"pi\"\nafter = 2000\ndigits = 16\n";

/// Returns whether the test must be skipped for lack of an adapter. Prints the adapter's name or the skip.
pub(crate) fn no_adapter() -> bool {
    // This refusal lists the adapters. `worker gpus` would also test and measure each of them.
    let messages = printed(&run(command("worker").arg("--gpu=no such card")));
    if let Some((_, adapters)) = messages.split_once("known are ") {
        println!("adapters: {adapters}");
        return false;
    }
    let may_skip = std::env::var("QUORATE_GPU_TESTS").is_ok_and(|value| value == "skip");
    assert!(may_skip, "{messages}; or set QUORATE_GPU_TESTS=skip to let the GPU tests pass without one");
    println!("SKIPPED: no GPU adapter, and QUORATE_GPU_TESTS=skip");
    true
}

pub(crate) fn gpu_worker(cluster: &mut Cluster, name: &str, misbehave: Option<&str>) -> Process {
    cluster.worker(&WorkerSpec {
        name,
        operator: name,
        misbehave,
        gpu: WorkerGpuUse::Always,
        ..WorkerSpec::default()
    })
}

fn ballots(report: &Value) -> &Vec<Value> {
    report["verdicts"][0]["ballots"].as_array().expect("a list of ballots")
}

#[test]
fn gpu_and_cpu_ballots_agree_on_hexadecimal_digits() {
    if no_adapter() {
        return;
    }
    let mut cluster = Cluster::start();
    let spec =
        WorkerSpec { name: "ada", operator: "ada", gpu: WorkerGpuUse::WhereFaster, ..WorkerSpec::default() };
    let _gpu = cluster.worker(&spec);
    let _cpu = cluster.honest_workers(&["bea", "cai"]);
    let job = cluster.job_file("hex", &format!("{HEX}[policy]\ndistinct = [\"engine\"]\n"));
    let (code, printed) = cluster.submit(&job).wait();
    assert_eq!(code, Some(0), "{printed}");
    let results = cluster.results();
    let engines: Vec<&str> =
        ballots(&results.report).iter().filter_map(|ballot| ballot["domain"]["engine"].as_str()).collect();
    assert!(engines.contains(&"gpu") && engines.contains(&"cpu"), "{engines:?}");
    assert_eq!(results.report["dissenters"], Value::Array(Vec::new()));
}

#[test]
fn a_flipped_bit_in_a_kernels_result_is_outvoted_and_its_device_named() {
    if no_adapter() {
        return;
    }
    let mut cluster = Cluster::start();
    let mut gpu = gpu_worker(&mut cluster, "mallory", Some("gpu-bit-flip"));
    let slow =
        |name| WorkerSpec { name, operator: name, misbehave: Some("slow=2s"), ..WorkerSpec::default() };
    let _cpu = ["bea", "cai", "dan"].map(|name| cluster.worker(&slow(name)));
    let job = cluster.job_file("hex", &format!("{HEX}[policy]\nquorum = 3\nreplicas = 4\n"));
    let (code, printed) = cluster.submit(&job).wait();
    assert_eq!(code, Some(0), "{printed}");
    assert_eq!(last_json(&printed)["corrections"], 1);
    let report = cluster.results().report;
    assert_eq!(report["dissenters"][0]["name"], "mallory");
    let domain = &report["dissenters"][0]["where_first"][0]["domain"];
    assert_eq!(domain["engine"], "gpu");
    let listed = run(command("worker").args(["gpus", "--json"]));
    let listed = last_json(&String::from_utf8_lossy(&listed.stdout));
    assert_eq!(domain["device"], listed["adapters"][0]["device"], "the adapter and its driver are named");
    gpu.wait_for("corrected");
}

#[test]
fn a_task_without_a_kernel_runs_on_the_cpu_and_its_ballot_says_so() {
    if no_adapter() {
        return;
    }
    let mut cluster = Cluster::start();
    let _gpu = gpu_worker(&mut cluster, "ada", None);
    let _cpu = cluster.honest_workers(&["bea", "cai"]);
    let text = "name = \"pi\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 5_000\n";
    let job = cluster.job_file("pi", &format!("{text}[policy]\nquorum = 3\nreplicas = 3\ntolerate = 1\n"));
    let (code, printed) = cluster.submit(&job).wait();
    assert_eq!(code, Some(0), "{printed}");
    let report = cluster.results().report;
    let ballot = ballots(&report).iter().find(|ballot| ballot["name"] == "ada").expect("its ballot");
    assert_eq!(ballot["domain"]["engine"], "cpu");
}

#[test]
#[ignore = "long: some minutes beside other tests"]
fn decimals_are_computed_on_the_card_and_stay_correct_on_a_faulty_gpu() {
    if no_adapter() {
        return;
    }
    let mut cluster = Cluster::start();
    let always = |name, misbehave| WorkerSpec {
        name,
        operator: name,
        misbehave,
        gpu: WorkerGpuUse::Always,
        ..WorkerSpec::default()
    };
    let _healthy = cluster.worker(&always("ada", None));
    let mut broken = cluster.worker(&always("bea", Some("gpu-bit-flip")));
    let _cpu = cluster.honest_workers(&["cai"]);
    let text = "name = \"pi\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 1_000_000\n";
    let job = cluster.job_file("pi", &format!("{text}[policy]\nquorum = 3\nreplicas = 3\n"));
    let (code, printed) = cluster.submit(&job).wait();
    assert_eq!(code, Some(0), "{printed}");
    let results = cluster.results();
    assert!(results.value.trim().ends_with("22090106105779458151"), "the millionth decimal");
    for (name, engine) in [("ada", "gpu"), ("bea", "cpu"), ("cai", "cpu")] {
        let ballot =
            ballots(&results.report).iter().find(|ballot| ballot["name"] == name).expect("its ballot");
        assert_eq!(
            (&ballot["domain"]["engine"], &ballot["standing"]),
            (&engine.into(), &"agrees".into()),
            "{name}"
        );
        assert_eq!(ballot["card_percent"].as_u64() >= Some(99), engine == "gpu", "{ballot}");
    }
    let messages = broken.wait_for("leaves service");
    assert!(messages.contains("two results failed their check"), "{messages}");
    // The worker joins again, and names the card.
    assert!(broken.wait_for("a unit is in quarantine").contains("gpu 0"));
}

#[test]
fn a_worker_that_loses_its_gpu_uses_the_cpu_until_the_gpu_is_reopened() {
    if no_adapter() {
        return;
    }
    let mut cluster = Cluster::start();
    let mut gpu = gpu_worker(&mut cluster, "ada", Some("gpu-lost"));
    let _cpu = cluster.honest_workers(&["bea", "cai"]);
    let job = cluster.job_file("hex", &format!("{HEX}[policy]\nquorum = 3\nreplicas = 3\ntolerate = 1\n"));
    let (code, printed) = cluster.submit(&job).wait();
    assert_eq!(code, Some(0), "{printed}");
    let report = cluster.results().report;
    let ballot = ballots(&report).iter().find(|ballot| ballot["name"] == "ada").expect("its ballot");
    assert_eq!((&ballot["domain"]["engine"], &ballot["standing"]), (&"cpu".into(), &"agrees".into()));
    let messages = gpu.wait_for("leaves service");
    assert!(
        messages.contains("was lost") && messages.contains("it will be opened and tested again"),
        "{messages}"
    );
    gpu.wait_for("a GPU is in service again: its known-answer tests passed");
    gpu.wait_for("joined");
    let job = cluster
        .job_file("again", &format!("{}[policy]\nquorum = 3\nreplicas = 3\n", HEX.replace("2000", "2001")));
    let (code, printed) = cluster.submit(&job).wait();
    assert_eq!(code, Some(0), "{printed}");
    let report = cluster.results().report;
    let ballot = ballots(&report).iter().find(|ballot| ballot["name"] == "ada").expect("its ballot");
    assert_eq!((&ballot["domain"]["engine"], &ballot["standing"]), (&"gpu".into(), &"agrees".into()));
}

#[test]
fn without_any_adapter_the_gpu_is_refused_with_the_cause() {
    // The test hides all drivers from the Vulkan loader. On other systems, another graphics API may still
    // find a GPU.
    if cfg!(not(target_os = "linux")) {
        return println!("SKIPPED: this test needs Linux");
    }
    let output = run(command("worker")
        .arg("--gpu")
        .env("VK_DRIVER_FILES", "/nonexistent")
        .env("VK_ICD_FILENAMES", "/nonexistent"));
    assert_eq!(output.status.code(), Some(2));
    let messages = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(messages.contains("error: --gpu: no GPU adapter was found; omit --gpu"), "{messages}");
    assert!(messages.contains("unset or correct VK_DRIVER_FILES"), "{messages}");
}

#[test]
fn gpus_names_a_driver_whose_library_does_not_load_also_in_json() {
    if cfg!(not(target_os = "linux")) {
        return println!("SKIPPED: this test needs Linux");
    }
    let folder = tempfile::tempdir().unwrap();
    let manifest = folder.path().join("gone.json");
    let text = r#"{"file_format_version": "1.0.0", "ICD": {"library_path": "libgone.so.7", "api_version": "1.3.0"}}"#;
    std::fs::write(&manifest, text).unwrap();
    let output = run(command("worker")
        .args(["gpus", "--json"])
        .env("VK_DRIVER_FILES", &manifest)
        .env("VK_ICD_FILENAMES", &manifest));
    assert_eq!(output.status.code(), Some(2));
    let listed: serde_json::Value = serde_json::from_slice(&output.stdout).unwrap();
    let problems = listed["problems"].as_array().unwrap();
    let problem = problems.iter().find(|problem| problem["code"] == "bad_library").expect("it is named");
    assert!(problem["finding"].as_str().unwrap().contains("libgone.so.7"), "{listed}");
    assert!(String::from_utf8_lossy(&output.stderr).contains(problem["remedy"].as_str().unwrap()));
}

#[test]
fn an_unknown_gpu_is_refused_with_a_list_of_the_known_ones() {
    if no_adapter() {
        return;
    }
    let output = run(command("worker").arg("--gpu=no such card"));
    assert_eq!(output.status.code(), Some(2));
    let messages = String::from_utf8_lossy(&output.stderr).into_owned();
    assert!(messages.contains("no GPU adapter is `no such card`; known are 0 ("), "{messages}");
}

#[test]
fn an_embedded_cluster_waits_for_a_gpu_only_if_the_job_needs_a_second_engine() {
    if no_adapter() {
        return;
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    for (policy, uses_one) in [("", false), ("[policy]\ndistinct = [\"engine\"]\n", true)] {
        std::fs::write(folder.path().join("hex.toml"), format!("{HEX}{policy}")).expect("writable");
        let mut submit = command("coordinator");
        submit.args(["submit", "hex.toml"]).env("HOME", folder.path()).env_remove("XDG_RUNTIME_DIR");
        let output = run(submit.current_dir(folder.path()));
        let messages = String::from_utf8_lossy(&output.stderr).into_owned();
        assert_eq!(output.status.code(), Some(0), "{messages}");
        assert_eq!(messages.contains("computes on a GPU"), uses_one, "{policy}: {messages}");
        assert!(!messages.contains("XDG_RUNTIME_DIR"), "a driver complains: {messages}");
    }
}

#[test]
fn the_workers_setting_gives_a_question_to_the_card_that_all_embedded_workers_share() {
    if no_adapter() {
        return;
    }
    let folder = tempfile::tempdir().expect("a temporary folder");
    let config = folder.path().join("config.toml");
    std::fs::write(&config, "[worker]\nprefer_gpu = true\ndrain_for = \"7s\"\n").expect("writable");
    let mut ask = command("coordinator");
    ask.args(["ask", "--embedded", "for n in 1..=5000: n^5 % 30 == n % 30"]).env("QUORATE_CONFIG", config);
    let printed = succeeds(&run(&mut ask));
    assert!(printed.contains("  gpu ") && !printed.contains("  cpu"), "{printed}");
    assert!(!printed.contains("llvmpipe") || printed.contains("The workers shared one card."), "{printed}");
    let printed = succeeds(&run(ask.arg("--no-gpu")));
    assert!(!printed.contains("  gpu "), "{printed}");
}

#[test]
#[cfg(target_os = "linux")]
fn embedded_workers_go_on_if_the_process_with_the_drivers_crashes() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    std::fs::write(folder.path().join("hex.toml"), HEX.replace("2000", "10_000_000_000")).expect("writable");
    let mut submit = command("coordinator");
    submit.args(["submit", "hex.toml", "--embedded", "--log", "info"]).current_dir(folder.path());
    submit.env("VK_ICD_FILENAMES", folder.path().join("none.json")).env("TMPDIR", folder.path());
    let mut submit = Process::start(&mut submit);
    submit.wait_for("job hex (");
    let children = submit.children();
    let id = children[0].file_name().expect("a process id").display();
    succeeds(&run(std::process::Command::new("sh").args(["-c", &format!("kill -KILL {id}")])));
    submit.wait_for("the workers go on without them");
    for _ in 0..3 {
        submit.wait_for("worker joined");
    }
}

/// Runs `worker compute --json` on a job, and returns its exit code, its report and its messages.
fn compute_alone(job: &str, flags: &[&str]) -> (Option<i32>, Option<Value>, String) {
    let folder = tempfile::tempdir().expect("a temporary folder");
    std::fs::write(folder.path().join("job.toml"), job).expect("writable");
    let output =
        run(command("worker").args(["compute", "--json"]).args(flags).arg(folder.path().join("job.toml")));
    let report = serde_json::from_slice(&output.stdout).ok();
    (output.status.code(), report, String::from_utf8_lossy(&output.stderr).into_owned())
}

#[test]
fn a_job_is_computed_on_the_gpu_alone_and_the_report_counts_the_tasks_without_a_kernel() {
    if no_adapter() {
        return;
    }
    let checks = r#"["for n in 1..=5000: n^5 % 30 == n % 30", "for n in 1..=5: factorial(n) > 0"]"#;
    let job = format!("name = \"two\"\nkind = \"expressions\"\n[expressions]\ncheck = {checks}\n");
    let (code, on_gpu, messages) = compute_alone(&job, &["--gpu"]);
    assert_eq!(code, Some(0), "{messages}");
    let on_gpu = on_gpu.expect("a report");
    let reference = compute_alone(&job, &[]).1.expect("a report");
    assert_eq!(on_gpu["digests"], reference["digests"]);
    assert_eq!((&on_gpu["gpu"]["tasks"], &on_gpu["tasks"]), (&1.into(), &2.into()));
    assert_eq!(reference["gpu"], Value::Null);
    let is_software = on_gpu["gpu"]["device"].as_str().expect("a name").contains("llvmpipe");
    assert_eq!(messages.contains("--gpu takes a software adapter"), is_software, "{messages}");
}

#[test]
fn a_second_card_of_one_model_names_the_same_device_as_the_first() {
    if cfg!(not(target_os = "linux")) || std::env::var("QUORATE_GPU_TESTS").is_ok_and(|value| value == "skip")
    {
        return println!("SKIPPED: this test needs Mesa's software driver");
    }
    // The Vulkan loader lists a driver once for each manifest.
    let folder = tempfile::tempdir().expect("a temporary folder");
    let manifest = r#"{"file_format_version": "1.0.0", "ICD": {"library_path": "libvulkan_lvp.so", "api_version": "1.3.0"}}"#;
    let manifests = ["0.json", "1.json"].map(|name| folder.path().join(name));
    for path in &manifests {
        std::fs::write(path, manifest).expect("writable");
    }
    std::fs::write(folder.path().join("hex.toml"), HEX).expect("writable");
    let mut compute = command("worker");
    compute.args(["compute", "--gpu=1", "--json", "hex.toml"]).current_dir(folder.path());
    let output = run(compute.env("VK_ICD_FILENAMES", std::env::join_paths(manifests).expect("plain paths")));
    let messages = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{messages}");
    let report = last_json(&String::from_utf8_lossy(&output.stdout));
    let device = report["gpu"]["device"].as_str().expect("the name that ballots give");
    assert!(messages.contains(&format!("{device} #2")), "only the log numbers the card: {messages}");
}
