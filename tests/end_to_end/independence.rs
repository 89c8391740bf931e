//! Tests that no replica or recheck uses what another machine has computed, and that a quarantine drops a worker's caches.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use quorate_tests::{
    cluster::{Cluster, ResultFiles},
    process::{Process, command, printed, run, succeeds},
};
use worker::machine::identity::MachineIdentity;

pub(crate) const PRINTS_244: &str = r#"(module
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1) (data (i32.const 0) "\08\00\00\00\04\00\00\00244\n")
  (func (export "_start") (drop (call $write (i32.const 1) (i32.const 0) (i32.const 1) (i32.const 16)))))"#;
const JOB: &str = "name = \"p\"\nkind = \"program\"\n[program]\nfile = \"p.wat\"\n";
const DROPPED: &str = "has dropped its caches";

fn entries(folder: &Path) -> Vec<PathBuf> {
    fs::read_dir(folder).into_iter().flatten().map(|entry| entry.expect("an entry").path()).collect()
}

/// Builds a command that works in `folder`, and keeps its caches there under `name`.
fn with_caches(executable: &str, folder: &Path, name: &str) -> Command {
    let mut command = command(executable);
    command.current_dir(folder).env("XDG_CACHE_HOME", folder.join(name));
    command.env("QUORATE_CODE_CACHE", folder.join(name).join("code"));
    command
}

/// Leaves ada the file of a faulty compiler: its hash is right, and its program prints 245.
fn compile_wrongly(folder: &Path) -> PathBuf {
    fs::write(folder.join("p.wat"), PRINTS_244).expect("writable");
    fs::write(folder.join("alone.toml"), format!("{JOB}[policy]\ntolerate = 0\n")).expect("writable");
    succeeds(&run(with_caches("worker", folder, "ada").args(["compute", "alone.toml"])));
    let file = entries(&folder.join("ada/code")).pop().expect("the code is kept");
    let key = file.file_stem().and_then(|stem| stem.to_str()).expect("a name");
    assert!(key.starts_with(&format!("{:016x}", MachineIdentity::own().until_reboot)), "{key}");
    let mut code = fs::read(&file).expect("readable");
    code.truncate(code.len() - blake3::OUT_LEN);
    let place = code.windows(4).position(|bytes| bytes == b"244\n").expect("the program's data");
    code[place + 2] ^= 1;
    let hash = blake3::keyed_hash(blake3::Hash::from_hex(key).expect("a key").as_bytes(), &code);
    fs::write(&file, [&code[..], hash.as_bytes()].concat()).expect("writable");
    file
}

fn start_worker(cluster: &Cluster, name: &str, flags: &[&str]) -> Process {
    let mut worker = with_caches("worker", cluster.folder(), name);
    worker.args(["--join", &cluster.token(name, &[]), "--name", name, "--programs", "--threads", "1"]);
    Process::start(worker.args(flags).arg("--state-dir").arg(cluster.worker_dir(name)))
}

/// Starts ada, and waits for its ballots on three tasks. Returns that worker and the client.
fn vote_wrongly(cluster: &Cluster, flags: &[&str]) -> (Process, Process) {
    let mut ada = start_worker(cluster, "ada", flags);
    ada.wait_for("joined");
    let submitted = cluster.submit(&cluster.job_file("three", &format!("{JOB}first = 1\nlast = 3\n")));
    cluster.wait_for_worker("ada", |status| status["ballots"] == 3);
    (ada, submitted)
}

/// Has two sound workers decide the job and leave. That puts ada in quarantine, from which it is then released.
fn outvote_and_readmit(cluster: &Cluster, submitted: Process) {
    let sound = ["bea", "cai"].map(|name| start_worker(cluster, name, &[]));
    let (code, text) = submitted.wait();
    assert_eq!(code, Some(0), "{text}");
    for worker in sound {
        worker.interrupt();
        assert!(!worker.wait().1.contains(DROPPED));
    }
    succeeds(&cluster.run_client(&["readmit", "ada"]));
}

fn value_of_the_only_worker(cluster: &Cluster, out: &str) -> String {
    succeeds(&cluster.run_client(&["submit", "alone.toml", "--out", out]));
    ResultFiles::read(&cluster.folder().join(out)).value
}

#[test]
fn a_recheck_does_not_repeat_the_error_in_kept_machine_code() {
    let folder = tempfile::tempdir().expect("a folder");
    compile_wrongly(folder.path());
    let coordinator = || with_caches("coordinator", folder.path(), "ada");
    succeeds(&run(coordinator().args(["submit", "alone.toml", "--embedded", "--no-gpu", "--out", "out"])));
    assert_eq!(ResultFiles::read(&folder.path().join("out")).value, "245\n");
    for scope in [&[][..], &["--sample", "1"]] {
        let output = run(coordinator().args(["verify", "--recheck", "out/certificate.quorate"]).args(scope));
        assert!(!output.status.success() && printed(&output).contains("agreed are wrong"), "{output:?}");
    }
}

#[test]
fn a_quarantine_drops_the_machine_code_and_the_checkpoints_of_its_worker() {
    let cluster = Cluster::start();
    let wrong = compile_wrongly(cluster.folder());
    let foreign = wrong.with_file_name(format!("{}.code", "0".repeat(64)));
    fs::write(&foreign, "of another machine").expect("writable");
    let (mut ada, submitted) = vote_wrongly(&cluster, &[]);
    let checkpoints = cluster.worker_dir("ada").join("checkpoints/of-a-task");
    fs::create_dir_all(&checkpoints).expect("writable");
    outvote_and_readmit(&cluster, submitted);
    ada.wait_for(DROPPED);
    assert!(!wrong.exists() && !checkpoints.exists() && foreign.exists());
    assert_eq!(value_of_the_only_worker(&cluster, "after"), "244\n");
}

#[test]
fn a_worker_that_was_offline_during_its_quarantine_drops_its_caches_once() {
    let mut cluster = Cluster::start();
    compile_wrongly(cluster.folder());
    let (ada, submitted) = vote_wrongly(&cluster, &[]);
    ada.interrupt();
    assert!(!ada.wait().1.contains(DROPPED));
    outvote_and_readmit(&cluster, submitted);
    cluster.crash_coordinator();
    for start in ["first", "second"] {
        let ada = start_worker(&cluster, "ada", &[]);
        assert_eq!(value_of_the_only_worker(&cluster, start), "244\n");
        ada.interrupt();
        assert_eq!(ada.wait().1.contains(DROPPED), start == "first");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn drivers_keep_shaders_for_one_machine_until_a_quarantine() {
    if crate::gpu::no_adapter() {
        return;
    }
    let cluster = Cluster::start();
    compile_wrongly(cluster.folder());
    let (mut ada, submitted) = vote_wrongly(&cluster, &["--gpu", "--prefer-gpu"]);
    let caches = cluster.folder().join("ada");
    assert_eq!(entries(&caches).len(), 2, "only `code` and `quorate`: {:?}", entries(&caches));
    let shaders = caches.join(format!("quorate/shaders/{:016x}", MachineIdentity::own().until_reboot));
    assert!(shaders.exists());
    outvote_and_readmit(&cluster, submitted);
    ada.wait_for(DROPPED);
    assert!(!shaders.exists());
    let _job = cluster.job_file("hex", &format!("{}[policy]\ntolerate = 0\n", crate::gpu::HEX));
    succeeds(&cluster.run_client(&["submit", "hex.toml"]));
    ada.wait_for("has compiled its kernels anew");
}

/// Identifies a clone of one image. `card` is the address of its network card, if it sees one.
#[cfg(target_os = "linux")]
fn cloned_machine(name: &str, boot: &str, card: Option<&str>) -> MachineIdentity {
    let root = tempfile::tempdir().expect("a folder");
    let write = |path: &str, text: &str| {
        let path = root.path().join(path);
        fs::create_dir_all(path.parent().expect("a folder"))
            .and_then(|()| fs::write(&path, text))
            .expect("writable");
    };
    write("etc/machine-id", "of the image");
    write("proc/sys/kernel/hostname", name);
    write("proc/sys/kernel/random/boot_id", boot);
    write("sys/class/net/lo/addr_assign_type", "0");
    write("sys/class/net/lo/address", "00:00");
    if let Some(address) = card {
        write("sys/class/net/eth0/device", "");
        write("sys/class/net/eth0/addr_assign_type", "0");
        write("sys/class/net/eth0/address", address);
    }
    MachineIdentity::below(root.path())
}

#[test]
#[cfg(target_os = "linux")]
fn clones_of_one_image_are_different_machines() {
    let node = cloned_machine("node", "1", Some("aa"));
    assert_eq!(node, cloned_machine("node", "1", Some("aa")));
    let rebooted = cloned_machine("node", "2", Some("aa"));
    assert!(rebooted.lasting == node.lasting && rebooted.until_reboot != node.until_reboot);
    for [one, other] in [
        [node, cloned_machine("other", "1", Some("aa"))],
        [node, cloned_machine("node", "1", Some("bb"))],
        [cloned_machine("node", "1", None), cloned_machine("node", "2", None)],
        [cloned_machine("node", "", None), cloned_machine("node", "", None)],
    ] {
        assert!(one.lasting != other.lasting && one.until_reboot != other.until_reboot);
    }
}
