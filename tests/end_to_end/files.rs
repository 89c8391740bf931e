//! Tests input files in the encodings and line endings that editors produce. Each must yield the same job, or
//! an error that says what to do.

use std::{fs, path::Path};

use quorate_tests::process::{command, run};

const JOB: &str = "name = \"a\"\nkind = \"expressions\"\n[expressions]\nfile = \"list.txt\"\n";
const LIST: &str = "# café\n2 + 2 == 5\n3 + 3 == 6\n";

fn utf16(text: &str, bytes: fn(u16) -> [u8; 2]) -> Vec<u8> {
    format!("\u{feff}{text}").encode_utf16().flat_map(bytes).collect()
}

/// Runs `worker compute` on a job and its expression file. Returns the exit code, the standard error and the
/// written value.
fn computed(folder: &Path, job: &[u8], list: &[u8]) -> (Option<i32>, String, String) {
    let job_file = folder.join("job.toml");
    let value = folder.join("value.txt");
    fs::write(&job_file, job).expect("writable");
    fs::write(folder.join("list.txt"), list).expect("writable");
    let output = run(command("worker").arg("compute").arg(&job_file).arg("--out").arg(&value));
    let written = fs::read_to_string(&value).unwrap_or_default();
    let _ = fs::remove_file(&value);
    (output.status.code(), String::from_utf8_lossy(&output.stderr).into_owned(), written)
}

#[test]
fn a_job_is_the_same_whichever_editor_saved_its_files() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let saved = |text: &str| {
        [
            text.as_bytes().to_vec(),
            format!("\u{feff}{text}").into_bytes(),
            text.replace('\n', "\r\n").into_bytes(),
            text.replace('\n', "\r").into_bytes(),
            text.replacen('\n', "\r", 1).into_bytes(),
            text.replace(' ', "\u{a0}").into_bytes(),
            utf16(text, u16::to_le_bytes),
            utf16(text, u16::to_be_bytes),
        ]
    };
    for (job, list) in saved(JOB).into_iter().zip(saved(LIST)) {
        let (code, messages, value) = computed(folder.path(), &job, &list);
        assert_eq!(code, Some(0), "{messages}");
        assert_eq!(value, "false\t2 + 2 == 5\ntrue\t3 + 3 == 6\n");
    }
}

#[test]
fn a_file_in_another_encoding_and_one_over_the_limit_are_refused_by_both_executables_alike() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let refused = |expected: &str| {
        for (executable, arguments) in
            [("worker", &["compute"][..]), ("coordinator", &["submit", "--embedded"])]
        {
            let output = run(command(executable).args(arguments).arg(folder.path().join("job.toml")));
            let messages = String::from_utf8_lossy(&output.stderr).into_owned();
            assert_eq!(output.status.code(), Some(2), "{messages}");
            assert!(messages.contains(expected), "{executable}: {messages}");
        }
    };
    computed(folder.path(), JOB.as_bytes(), b"2 + 2 == 4\n# caf\xe9\n");
    refused("list.txt is not UTF-8 text (line 2, after `# caf`); save it as UTF-8");
    computed(folder.path(), JOB.as_bytes(), b"5!=121\n");
    refused("list.txt:1:1: `5!=121` can be read in two ways");
    // A sparse file takes no disk space, but reading it would take minutes.
    let list = fs::File::create(folder.path().join("list.txt")).expect("writable");
    list.set_len(1 << 40).expect("a file may have a hole");
    refused("list.txt has 1099511627776 bytes and the limit is 268435456");
}

#[test]
fn a_value_in_another_layout_is_accepted_and_the_first_wrong_digit_is_named() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let certificate =
        Path::new(env!("CARGO_MANIFEST_DIR")).join("../crates/model/record/tests/vectors/digits.quorate");
    for (value, code, expected) in [
        ("2.7182818284", 0, "all 12 bytes of it"),
        ("2.7182818284\r\n", 0, "in another layout"),
        ("e = 2.\n71828 18284 : 10\n", 0, "in another layout"),
        ("2.7182810284", 1, "decimal 7 is 0 in it, and 8 as this machine computes it"),
        ("2.7182", 1, "it ends after decimal 4 of 10, with 6 bytes of 12"),
    ] {
        let file = folder.path().join("value.txt");
        fs::write(&file, value).expect("writable");
        let output = run(command("coordinator").arg("verify").arg(&certificate).arg("--value").arg(&file));
        let messages = String::from_utf8_lossy(&output.stdout) + String::from_utf8_lossy(&output.stderr);
        assert_eq!(output.status.code(), Some(code), "{value:?}: {messages}");
        assert!(messages.contains(expected), "{value:?}: {messages}");
    }
}
