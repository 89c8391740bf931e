//! Runs the scripts in `packages/` beside imitations of the programs that they call.
#![cfg(target_os = "linux")]

use std::{fs, path::Path, process::Command};

use quorate_tests::process::{printed, run, succeeds};

use crate::machine_screening::PACKAGES;

fn install(from: &Path, to: &Path) {
    // A file that this process had open for writing may be busy in another test's child.
    succeeds(&run(Command::new("install").arg("-D").args([from, to])));
}

fn imitate(folder: &Path, name: &str, body: &str) {
    let text = folder.join("text");
    fs::write(&text, format!("#!/bin/sh\n{body}\n")).expect("the folder is writable");
    install(&text, &folder.join(name));
}

#[test]
fn the_health_check_of_slurm_drains_after_a_fault_or_a_crash_and_logs_everything_else() {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    imitate(folder, "worker", "ulimit -c 0; eval \"$SCREENING\"");
    imitate(folder, "logger", "echo logger \"$@\"");
    // Slurm has a prefix of its own, and a shell stands in for its daemon.
    imitate(folder, "slurm/bin/scontrol", "echo scontrol \"$@\"; exit ${REFUSAL:-0}");
    let slurmd = folder.join("slurm/sbin/slurmd");
    install(Path::new("/bin/sh"), &slurmd);
    let check = |screening: &str| {
        let mut daemon = Command::new(&slurmd);
        daemon.args(["-c", "\"$0\"/slurm-health-check.sh; exit $?", PACKAGES]).env_clear();
        daemon.env("PATH", folder).env("SLURMD_NODENAME", "n7").env("SCREENING", screening);
        daemon
    };
    let said = |screening: &str| succeeds(&run(&mut check(screening)));
    let drain = "scontrol update NodeName=n7 State=DRAIN Reason=quorate:";
    assert_eq!(said("echo pass"), "");
    assert!(said("echo fail; exit 1").ends_with(&format!("{drain} fail")));
    assert!(said("kill -SEGV $$").ends_with(&format!("{drain} the screening crashed (SEGV)")));
    assert_eq!(
        said("echo late; exit 3"),
        "logger -t quorate -p daemon.warning no verdict (exit code 3): late"
    );
    for harmless in ["kill -KILL $$", "echo GLIBC not found >&2; exit 1"] {
        let said = said(harmless);
        assert!(said.contains("no verdict") && !said.contains(drain), "{said}");
    }
    let refused = run(check("echo fail; exit 1").env("REFUSAL", "1"));
    assert!(!refused.status.success() && printed(&refused).contains("n7 is not drained"), "{refused:?}");
}

#[test]
fn a_worker_in_kubernetes_has_the_name_of_its_node() {
    let folder = tempfile::tempdir().unwrap();
    imitate(folder.path(), "worker", "echo \"$2\"");
    for file in ["kubernetes.yaml", "kubernetes-gpu.yaml"] {
        let manifest = fs::read_to_string(Path::new(PACKAGES).join(file)).unwrap();
        assert!(manifest.contains("fieldPath: spec.nodeName"), "{file}");
        let script =
            manifest.split('\'').find(|quoted| quoted.starts_with("exec worker")).expect("a command");
        let name_on = |node: &str| {
            let mut shell = Command::new("/bin/sh");
            shell.args(["-c", script]).env("PATH", folder.path());
            succeeds(&run(shell.env("NODE", node).env("POD", "worker-8469884fdd-t6cf9")))
        };
        assert_eq!(name_on("rack1-a"), "rack1-a_t6cf9");
        assert_eq!(name_on(&"n".repeat(253)).len(), wire::limits::NAME_BYTES_MAX);
    }
}

#[test]
fn the_wheel_is_tagged_with_the_newest_glibc_that_an_executable_needs() {
    let folder = tempfile::tempdir().unwrap();
    // Each executable is linked to a library whose only symbol has the given version.
    let script = r#"
        mkdir -p bin share/doc/quorate && touch share/doc/quorate/copyright
        for version in "$@"; do
            echo "GLIBC_$version { f; };" >versions
            echo 'void f(void) {}' | cc -xc - -shared -nostdlib -Wl,--version-script=versions -o libf.so
            echo 'void f(void); void _start(void) { f(); }' | cc -xc - -nostdlib -L. -lf -o "bin/$version"
        done
        SOURCE_DATE_EPOCH=1700000000 python3 -B "$0/make_wheel.py" . . && ls *.whl && rm *.whl"#;
    let wheel_after_adding = |versions: &[&str]| {
        succeeds(&run(Command::new("sh").args(["-ec", script, PACKAGES]).args(versions).current_dir(&folder)))
    };
    assert!(wheel_after_adding(&["2.9", "2.28", "2.3.4"]).contains("-manylinux_2_28_"));
    assert!(wheel_after_adding(&["ABI_DT_RELR"]).contains("-manylinux_2_36_"));
}
