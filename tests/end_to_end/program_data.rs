//! Tests the long files of a program on real workers: data files, and inputs that travel in pieces.

use std::{fs, net::UdpSocket, path::Path};

use quorate_tests::{
    cluster::{Cluster, WorkerSpec, last_json},
    process::{Process, TIMEOUT, command, printed, run},
};
use transport::blob;
use wire::{
    identity::{NodeId, SecretKey},
    limits::PIECE_BYTES_MAX,
    message::BlobName,
};

use crate::programs::{job, three_and_a_liar, workers};

/// `prepare` reads the last five bytes of `/data/table.bin`. A run writes them, and the first line of its input.
const TAIL: &str = r#"(module
  (import "wasi_snapshot_preview1" "path_open" (func $open (param i32 i32 i32 i32 i32 i64 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_seek" (func $seek (param i32 i64 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_read" (func $read (param i32 i32 i32 i32) (result i32)))
  (import "wasi_snapshot_preview1" "fd_write" (func $write (param i32 i32 i32 i32) (result i32)))
  (memory (export "memory") 1)
  (data (i32.const 0) "\40\00\00\00\05\00\00\00" "\45\00\00\00\02\00\00\00" "table.bin")
  (func (export "prepare")
    (drop (call $open (i32.const 3) (i32.const 0) (i32.const 16) (i32.const 9) (i32.const 0) (i64.const 2)
      (i64.const 0) (i32.const 0) (i32.const 32)))
    (drop (call $seek (i32.load (i32.const 32)) (i64.const -5) (i32.const 2) (i32.const 40)))
    (drop (call $read (i32.load (i32.const 32)) (i32.const 0) (i32.const 1) (i32.const 40))))
  (func (export "_start")
    (drop (call $read (i32.const 0) (i32.const 8) (i32.const 1) (i32.const 40)))
    (drop (call $write (i32.const 1) (i32.const 0) (i32.const 2) (i32.const 40)))))"#;

const KEYS: &str = "data = [\"table.bin\"]\nlines = \"lines.txt\"\n[policy]\nelectorate = \"all\"\n";

/// Writes `lines.txt`, and a `table.bin` of different pieces that ends with `tail `.
fn write_files(folder: &Path, pieces: u8) {
    let mut table: Vec<Vec<u8>> = (1..pieces).map(|number| vec![number; PIECE_BYTES_MAX]).collect();
    table.push(b"tail ".to_vec());
    fs::write(folder.join("table.bin"), table.concat()).expect("writable");
    fs::write(folder.join("lines.txt"), "a\nb\n").expect("writable");
}

/// Waits until a worker has a job's pieces. Returns how many came from its disk, peers and the coordinator.
fn origins(worker: &mut Process) -> [u8; 3] {
    let line = worker.wait_for("the pieces of a job's files are here");
    ["from_disk=", "from_peers=", "from_coordinator="].map(|field| {
        let count = line.split_once(field).and_then(|(_, rest)| rest.split(' ').next()?.parse().ok());
        count.unwrap_or_else(|| panic!("{line}"))
    })
}

fn recheck(cluster: &Cluster, data: &[&str]) -> (Option<i32>, String) {
    let mut verify = command("coordinator");
    verify.args(["verify", "--recheck", "out/certificate.quorate"]).current_dir(cluster.folder());
    let output = run(verify.args(data.iter().flat_map(|path| ["--data", path])));
    (output.status.code(), printed(&output))
}

#[test]
fn workers_share_a_data_file_and_its_certificate_names_it_by_digest() {
    let mut cluster = Cluster::start();
    let mut workers = three_and_a_liar(&mut cluster);
    write_files(cluster.folder(), 3);
    let (code, text) = cluster.submit(&job(&cluster, TAIL, KEYS)).wait();
    assert_eq!((code, cluster.results().value.as_str()), (Some(0), "tail a\ntail b\n"), "{text}");
    assert_eq!(cluster.results().report["dissenters"][0]["name"], "mallory");
    let sent: u8 = workers.iter_mut().map(|worker| origins(worker)[2]).sum();
    assert_eq!(sent, 3, "the coordinator sends each piece once");

    let certificate = fs::metadata(cluster.folder().join("out/certificate.quorate")).expect("it exists");
    assert!(certificate.len() < 20_000, "{} bytes", certificate.len());
    fs::rename(cluster.folder().join("table.bin"), cluster.folder().join("copy")).expect("it exists");
    let (code, text) = recheck(&cluster, &["copy"]);
    assert!(code == Some(0) && text.contains("the file given with --data has them"), "{text}");
    let (code, text) = recheck(&cluster, &[]);
    assert!(code != Some(0) && text.contains("--data"), "{text}");
    let (code, text) = recheck(&cluster, &["lines.txt"]);
    assert!(code == Some(1) && text.contains("lines.txt does not have the data"), "{text}");
}

#[test]
fn workers_over_tcp_get_all_pieces_from_the_coordinator() {
    let mut cluster = Cluster::start_with(&["--tcp", "127.0.0.1:0"]);
    // The token keeps the coordinator's TCP port, and names a UDP port that never answers.
    let silent = UdpSocket::bind("127.0.0.1:0").expect("a free port");
    let through = Some(silent.local_addr().expect("it is bound").to_string());
    let mut workers = ["ada", "bea"].map(|name| {
        let through = through.clone();
        cluster.worker(&WorkerSpec { name, operator: name, programs: true, through, ..WorkerSpec::default() })
    });
    write_files(cluster.folder(), 3);
    let (code, text) = cluster.submit(&job(&cluster, TAIL, KEYS)).wait();
    assert_eq!((code, cluster.results().value.as_str()), (Some(0), "tail a\ntail b\n"), "{text}");
    assert_eq!(workers.each_mut().map(origins), [[0, 0, 3]; 2]);
}

#[test]
fn a_worker_that_is_killed_while_it_fetches_data_continues_where_it_was() {
    const PIECES: u8 = 24;
    let mut cluster = Cluster::start();
    let mut first = workers(&mut cluster, &["ada"]);
    write_files(cluster.folder(), PIECES);
    let submitted = cluster.submit(&job(&cluster, TAIL, &format!("{KEYS}replicas = 1\n")));
    first[0].wait_for("a piece has arrived");
    first[0].kill();
    let [from_disk, _, from_coordinator] = origins(&mut workers(&mut cluster, &["ada"])[0]);
    assert!(from_disk > 0 && from_disk + from_coordinator == PIECES, "{from_disk} and {from_coordinator}");
    let _again = workers(&mut cluster, &["ada"]);
    let (code, text) = submitted.wait();
    assert_eq!((code, cluster.results().value.as_str()), (Some(0), "tail a\ntail b\n"), "{text}");
}

#[tokio::test]
async fn a_worker_gives_no_piece_to_a_stranger() {
    let mut cluster = Cluster::start();
    let mut workers = workers(&mut cluster, &["ada", "bea"]);
    write_files(cluster.folder(), 1);
    assert_eq!(cluster.submit(&job(&cluster, TAIL, KEYS)).wait().0, Some(0));
    let line = workers[0].wait_for("offering pieces");
    let address =
        line.split_once("address=").and_then(|(_, rest)| rest.split(' ').next()).expect("an address");
    let ada: NodeId = serde_json::from_value(cluster.worker_status("ada")["worker"].clone()).expect("a key");
    let stranger = SecretKey::from_seed(&[66; 32]);
    let connection = transport::connect(&stranger, ada, address, TIMEOUT).await.expect("it listens");
    let piece = BlobName::AttachedFile(job::pieces::digest_of_piece(b"tail "));
    let error = blob::fetch(&connection, piece, 5).await.expect_err("a refusal");
    assert!(format!("{error:?}").contains("only workers of this cluster"), "{error:?}");
}

#[test]
#[ignore = "long: half a minute"]
fn inputs_that_do_not_fit_in_a_submission_travel_in_pieces() {
    let mut cluster = Cluster::start();
    let _workers = workers(&mut cluster, &["ada", "bea"]);
    write_files(cluster.folder(), 1);
    fs::create_dir(cluster.folder().join("inputs")).expect("a folder");
    for name in ["w", "x", "y", "z"] {
        let path = cluster.folder().join("inputs").join(name);
        fs::write(&path, format!("{name}\n")).expect("writable");
        fs::File::options().write(true).open(path).and_then(|file| file.set_len(50_400_000)).expect("sparse");
    }
    let (code, text) =
        cluster.submit(&job(&cluster, TAIL, "data = [\"table.bin\"]\nfolder = \"inputs\"\n")).wait();
    assert_eq!(
        (code, cluster.results().value.as_str()),
        (Some(0), "tail w\ntail x\ntail y\ntail z\n"),
        "{text}"
    );
    let (code, text) = recheck(&cluster, &["inputs", "table.bin"]);
    assert_eq!(code, Some(0), "{text}");
}

#[test]
fn check_proposes_limits_that_fit_and_repeats_one_run() {
    let cluster = Cluster::start();
    write_files(cluster.folder(), 2);
    let check = |program: &str, keys: &str, more: &[&str]| {
        let output = run(command("coordinator").arg("check").arg(job(&cluster, program, keys)).args(more));
        (output.status.code(), printed(&output))
    };
    let proposed = &last_json(&check(TAIL, KEYS, &["--json"]).1)["proposed"];
    assert_eq!((&proposed["instructions"], &proposed["memory_mib"]), (&1_000_000.into(), &16.into()));

    let complaining = TAIL.replace("(call $write (i32.const 1)", "(call $write (i32.const 2)");
    let (code, text) = check(&complaining, KEYS, &["--run", "2"]);
    assert!(code == Some(0) && text.contains("run 2 took") && text.contains("errors: tail b"), "{text}");
    let (code, text) = check(TAIL, KEYS, &["--run", "3"]);
    assert!(code == Some(2) && text.contains("its runs are 1 to 2"), "{text}");

    for (keys, message) in [
        ("data = [\"missing.bin\"]", "missing.bin"),
        ("data = [\"table.bin\", \"./table.bin\"]", "each with a name of its own"),
        ("data = [\"../table.bin\"]", "`data`"),
        ("chain = true", "count the stages with `first` and `last`"),
    ] {
        let (code, text) = check(TAIL, keys, &[]);
        assert!(code != Some(0) && text.contains(message), "{keys}: {text}");
    }
}

#[test]
fn a_component_is_refused_with_the_target_to_build_for() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    fs::write(folder.path().join("own.wasm"), b"\0asm\x0d\0\x01\0").expect("writable");
    let text = "name = \"own\"\nkind = \"program\"\n[program]\nfile = \"own.wasm\"\n";
    fs::write(folder.path().join("own.toml"), text).expect("writable");
    let text = printed(&run(command("coordinator").args(["check", "own.toml"]).current_dir(folder.path())));
    assert!(text.contains("is a component") && text.contains("for wasm32-wasip1 instead"), "{text}");
}
