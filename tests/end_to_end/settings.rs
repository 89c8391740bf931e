//! Tests layered settings: the precedence of flags, environment, file and defaults, and the errors for an
//! unusable configuration file.

use std::{
    path::{Path, PathBuf},
    process::{Command, Output},
};

use quorate_tests::{
    cluster::Cluster,
    process::{self, NO_GPU_RECORDS, NORMAL_PRIORITY, Process, run},
};
use tempfile::TempDir;

/// One line of `--print-config`.
#[derive(Debug, PartialEq, Eq)]
struct PrintedSetting {
    setting: String,
    value: String,
    source: String,
}

/// Builds a command without the settings that the other tests give it.
fn command(name: &str) -> Command {
    let mut command = process::command(name);
    command.env_remove(NORMAL_PRIORITY).env_remove(NO_GPU_RECORDS);
    command
}

fn folder() -> TempDir {
    tempfile::tempdir().expect("a temporary folder")
}

fn write_config(folder: &TempDir, text: &str) -> PathBuf {
    let path = folder.path().join("config.toml");
    std::fs::write(&path, text).expect("writable");
    path
}

fn all_output(output: &Output) -> String {
    String::from_utf8_lossy(&output.stdout).into_owned() + &String::from_utf8_lossy(&output.stderr)
}

fn print_config(command: &mut Command) -> String {
    let output = run(command.arg("--print-config"));
    assert_eq!(output.status.code(), Some(0), "{}", all_output(&output));
    String::from_utf8(output.stdout).expect("UTF-8")
}

fn rows(command: &mut Command) -> Vec<PrintedSetting> {
    let printed = print_config(command);
    let lines = printed.lines().skip_while(|line| !line.starts_with("setting")).skip(1);
    let row = |line: &str| {
        let columns: Vec<&str> =
            line.split("  ").map(str::trim).filter(|column| !column.is_empty()).collect();
        let [setting, value, source] = columns[..] else { panic!("no row: {line}") };
        PrintedSetting { setting: setting.to_owned(), value: value.to_owned(), source: source.to_owned() }
    };
    lines.map(row).collect()
}

fn row(setting: &str, value: &str, source: &str) -> PrintedSetting {
    PrintedSetting { setting: setting.to_owned(), value: value.to_owned(), source: source.to_owned() }
}

/// Runs an executable with an unusable configuration file, asserts the exit code, and returns the output.
fn refused(executable: &str, path: &Path, code: i32) -> String {
    let output = run(command(executable).arg("--print-config").arg("--config").arg(path));
    assert_eq!(output.status.code(), Some(code), "{}", all_output(&output));
    all_output(&output)
}

#[test]
fn the_precedence_is_flag_then_variable_then_file_then_default() {
    let folder = folder();
    let all = "[coordinator]\nlisten = \"127.0.0.1:1\"\nadvertise = \"file:1\"\nlog = \"error\"\n";
    let file = write_config(&folder, &format!("# Ours.\n{all}log_format = \"json\"\n"));
    let mut layers = command("coordinator");
    layers.args(["serve", "--listen", "127.0.0.1:3", "--suspicion", "12", "--config"]).arg(&file);
    layers.env("QUORATE_HEARTBEAT", "2s");
    layers.env("QUORATE_LISTEN", "127.0.0.1:2").env("QUORATE_ADVERTISE", "variable:2");
    layers.env("QUORATE_COORDINATOR_STATE_DIR", "there");
    let file = file.display();
    let expected = [
        row("coordinator", "(none)", "default"),
        row("state_dir", "there", "environment QUORATE_COORDINATOR_STATE_DIR"),
        row("tls_cert", "(none)", "default"),
        row("tls_key", "(none)", "default"),
        row("tls_ca", "(none)", "default"),
        row("listen", "127.0.0.1:3", "flag --listen"),
        row("advertise", "variable:2", "environment QUORATE_ADVERTISE"),
        row("tcp", "(none)", "default"),
        row("advertise_tcp", "(none)", "default"),
        row("heartbeat", "2s", "environment QUORATE_HEARTBEAT"),
        row("suspicion", "12", "flag --suspicion"),
        row("keep", "20GB", "default"),
        row("keep_ledger", "(none)", "default"),
        row("voters", "3", "default"),
        row("replace_after", "15s", "default"),
        row("zone", "(none)", "default"),
        row("role", "auto", "default"),
        row("log_format", "json", &format!("file {file}:6")),
        row("log", "error", &format!("file {file}:5")),
    ];
    assert_eq!(rows(&mut layers), expected);
}

#[test]
fn a_cluster_runs_from_a_config_file_that_flags_and_variables_override() {
    let cluster = Cluster::start();
    let folder = folder();
    let token = cluster.token("alice", &[]);
    let state = folder.path().join("worker");
    let worker = format!(
        "[worker]\njoin = \"{token}\"\nname = \"filed\"\nthreads = 1\nstate_dir = '{}'\n",
        state.display()
    );
    let client = format!(
        "[coordinator]\ncoordinator = \"{}\"\nstate_dir = '{}'\n",
        cluster.address(),
        cluster.folder().join("coordinator").display()
    );
    let file = write_config(&folder, &(worker + &client));
    let mut process = Process::start(command("worker").arg("--config").arg(&file));
    process.wait_for("joined");
    assert!(state.exists());
    let mut overriding = command("worker");
    let elsewhere = folder.path().join("elsewhere");
    overriding
        .env("QUORATE_CONFIG", &file)
        .env("QUORATE_WORKER_NAME", "varied")
        .arg("--state-dir")
        .arg(&elsewhere);
    let mut second = Process::start(&mut overriding);
    second.wait_for("joined");
    assert!(elsewhere.exists(), "the flag overrides the file");
    let workers = run(command("coordinator").arg("workers").env("QUORATE_CONFIG", &file));
    for name in ["filed", "varied"] {
        assert!(all_output(&workers).contains(name), "{}", all_output(&workers));
    }
}

#[test]
fn the_users_own_file_is_found_and_may_be_absent() {
    let home = folder();
    let ask = || {
        let mut ask = command("worker");
        ask.env_remove("QUORATE_CONFIG").env_remove("XDG_CONFIG_HOME").env("HOME", home.path());
        ask
    };
    let first = print_config(&mut ask());
    let path = first.lines().next().and_then(|line| line.strip_prefix("configuration file: "));
    let path = Path::new(path.and_then(|line| line.strip_suffix(" (not there)")).expect("it names the file"));
    assert!(path.starts_with(home.path()) && path.ends_with("quorate/config.toml"), "{}", path.display());
    std::fs::create_dir_all(path.parent().expect("a folder")).expect("writable");
    std::fs::write(path, "[worker]\nname = \"home\"\n").expect("writable");
    assert!(rows(&mut ask()).contains(&row("name", "home", &format!("file {}:2", path.display()))));
    let without = rows(ask().env("QUORATE_CONFIG", ""));
    assert!(without.iter().all(|row| row.source == "default"), "an empty name means no file: {without:?}");
}

#[test]
fn all_errors_in_a_file_are_reported_at_once_and_nothing_starts() {
    let folder = folder();
    let text = "[coordinator]\nlisten = \"nowhere\"\nlsten = \"127.0.0.1:1\"\nlog_format = \"xml\"\nlog = 5\n\n[worke]\n";
    let file = write_config(&folder, text);
    let output = run(command("coordinator").args(["serve", "--config"]).arg(&file));
    assert_eq!(output.status.code(), Some(2));
    let path = file.display();
    let expected = [
        "error: the configuration file cannot be used".to_owned(),
        format!(
            "{path}:2:10: `listen` is `nowhere`, which cannot be used: it must be an IP address and a port, as \
             in 127.0.0.1:7676, or 0.0.0.0:7676 for all addresses of this machine; the default is `127.0.0.1:7676`"
        ),
        format!("{path}:3:1: unknown key `lsten` in [coordinator]; did you mean `listen`?"),
        format!("{path}:4:14: `log_format` is `xml`, which cannot be used: it must be one of human, json"),
        format!("{path}:5:7: `log` must be a string, not an integer; write \"warn\""),
        format!("{path}:7:2: unknown table [worke]; did you mean `worker`?"),
    ];
    assert_eq!(all_output(&output).lines().collect::<Vec<_>>(), expected);
}

#[test]
fn a_worker_checks_its_own_table_and_leaves_the_other_to_the_coordinator() {
    let folder = folder();
    let file = write_config(&folder, "[coordinator]\nlsten = 1\n[worker]\nname = \"ada\"\n");
    assert!(rows(command("worker").arg("--config").arg(&file)).iter().any(|row| row.value == "ada"));
    let file = write_config(&folder, "threads = 2\n[worker]\nthreads = \"many\"\n");
    let type_errors = refused("worker", &file, 2);
    let wrong = "3:11: `threads` must be an integer, not a string; write it without quotes, as in 4";
    assert!(type_errors.contains(wrong), "{type_errors}");
    assert!(type_errors.contains("1:1: `threads` is outside the tables; move it under"), "{type_errors}");
    let file = write_config(&folder, "[worker]\nthreads = 0\n");
    assert!(refused("worker", &file, 2).contains("2:11: `threads` is `0`, which cannot be used: "));
}

#[test]
fn a_file_that_is_missing_too_large_or_no_text_is_named_with_a_remedy() {
    let folder = folder();
    let missing = folder.path().join("no-such.toml");
    let message = refused("worker", &missing, 6);
    assert!(
        message.contains(&format!("cannot read the configuration file {}: ", missing.display())),
        "{message}"
    );
    assert!(message.contains("set --config or QUORATE_CONFIG to another file"), "{message}");
    let by_variable = run(command("coordinator").args(["status"]).env("QUORATE_CONFIG", &missing));
    assert_eq!(by_variable.status.code(), Some(6), "{}", all_output(&by_variable));
    let large = write_config(&folder, &"#".repeat(64 * 1024 + 1));
    assert!(refused("worker", &large, 2).contains("more than 65536 bytes"));
    std::fs::write(&large, b"[worker]\nname = \"\xff\"\n").expect("writable");
    assert!(refused("coordinator", &large, 2).contains("not UTF-8 text (line 2, after `name = \"`)"));
    let broken = write_config(&folder, "[worker\nname = \n");
    let message = refused("worker", &broken, 2);
    assert!(message.contains("config.toml:1:") && message.contains("not valid TOML: "), "{message}");
}

#[test]
fn a_tilde_in_a_path_is_expanded_without_a_shell() {
    let home = folder();
    let folder = folder();
    let file = write_config(
        &home,
        "[coordinator]\nstate_dir = \"~/kept\"\nadvertise = \"big.example.org\"\nlog = \"warning\"\n",
    );
    let mut serve = command("coordinator");
    serve.args(["serve", "--listen", "127.0.0.1:0", "--config", "~/config.toml"]);
    let mut serving = Process::start(serve.env("HOME", home.path()).current_dir(folder.path()));
    let line = serving.wait_for("listening on ");
    assert!(file.exists() && line.contains(&format!("{}", home.path().join("kept").display())), "{line}");
    // The advertised address has no port, so it gets the port that the coordinator listens on.
    let port = line.split_once("listening on 127.0.0.1:").and_then(|(_, rest)| rest.split(' ').next());
    let address =
        std::fs::read_to_string(home.path().join("kept/address")).expect("it is written when it listens");
    assert_eq!(address.trim(), format!("big.example.org:{}", port.expect("a port")));
    assert_eq!(std::fs::read_dir(folder.path()).expect("readable").count(), 0, "nothing is named `~`");
}

#[test]
fn malformed_values_are_refused_with_a_remedy() {
    for (arguments, expected) in [
        (&["serve", "--advertise", "http://big:7676"][..], "write HOST:PORT"),
        (&["serve", "--advertise", "big one:7676"], "is not a host name"),
        (&["serve", "--listen", "0.0.0.0"], "an IP address and a port"),
        (&["serve", "--heartbeat", "2"], "time unit needed"),
        (&["token", "--operator", "ada", "--address", "big"], "as in big:7676"),
        (&["status", "--log", "verbose"], "`verbose` is not a log level"),
        (&["status", "--coordinator", "big"], "as in big:7676"),
    ] {
        let output = run(command("coordinator").args(arguments));
        assert!(
            output.status.code() == Some(2) && all_output(&output).contains(expected),
            "{}",
            all_output(&output)
        );
    }
}

#[test]
fn an_empty_variable_counts_as_unset() {
    let empty = || {
        let mut empty = command("coordinator");
        for name in ["LISTEN", "ADVERTISE", "HEARTBEAT", "COORDINATOR", "COORDINATOR_STATE_DIR", "LOG"] {
            empty.env(format!("QUORATE_{name}"), "");
        }
        empty
    };
    assert_eq!(rows(&mut empty()), rows(&mut command("coordinator")));
    let asked = run(empty().args(["ask", "2 + 2 == 4"]));
    assert!(
        asked.status.success() && all_output(&asked).contains("embedded cluster"),
        "{}",
        all_output(&asked)
    );
}

#[test]
fn a_token_is_never_shown_whole() {
    let cluster = Cluster::start();
    let folder = folder();
    for (executable, table, key, flag, variable, token) in [
        ("worker", "worker", "join", "--join", "QUORATE_JOIN", cluster.token("alice", &[])),
        (
            "coordinator",
            "coordinator",
            "coordinator",
            "--coordinator",
            "QUORATE_COORDINATOR",
            cluster.token("alice", &["--client"]),
        ),
    ] {
        let file = write_config(&folder, &format!("[{table}]\n{key} = \"{token}\"\n"));
        let bad = folder.path().join("bad.toml");
        std::fs::write(&bad, format!("[{table}]\n{key} = [\"{token}\"]\nnmae = 1\n")).expect("writable");
        let base = || {
            let mut base = command(executable);
            base.args((executable == "coordinator").then_some("status"));
            base
        };
        let shown = [
            print_config(base().arg("--config").arg(&file)),
            print_config(base().env(variable, &token)),
            print_config(base().args([flag, &token])),
        ];
        for table in &shown {
            let beginning = format!("{}…", &token[..12]);
            assert!(table.contains(&beginning), "its beginning tells tokens apart: {table}");
        }
        let help = all_output(&run(base().arg("--help").env(variable, &token)));
        let message = all_output(&run(base().arg("--config").arg(&bad)));
        assert!(message.contains("must be a string, not a list"), "{message}");
        for text in shown.iter().chain([&help, &message]) {
            assert!(!text.contains(&token[12..24]), "{text}");
        }
    }
}

/// Uncomments every setting in the default file. Also returns the keys whose default depends on the machine.
fn uncommented(text: &str) -> (String, Vec<String>) {
    let mut enabled = String::new();
    let mut machine_specific = Vec::new();
    let mut is_example = false;
    for line in text.lines() {
        let setting =
            line.strip_prefix('#').filter(|rest| rest.starts_with(|c: char| c.is_ascii_lowercase()));
        if let Some((setting, key)) = setting.and_then(|rest| Some((rest, rest.split_once(" = ")?.0))) {
            if is_example {
                machine_specific.push(key.to_owned());
            }
            enabled.push_str(setting);
        } else {
            enabled.push_str(line);
        }
        is_example = line.ends_with("For example:");
        enabled.push('\n');
    }
    (enabled, machine_specific)
}

#[test]
fn the_default_file_has_every_setting_at_its_default() {
    let folder = folder();
    for executable in ["coordinator", "worker"] {
        let output = run(command(executable).arg("--print-default-config"));
        assert_eq!(output.status.code(), Some(0));
        let text = String::from_utf8(output.stdout).expect("UTF-8");
        let defaults = rows(&mut command(executable));
        let file = write_config(&folder, &text);
        assert_eq!(
            rows(command(executable).arg("--config").arg(&file)),
            defaults,
            "the unedited default file changes nothing"
        );
        let (enabled, machine_specific) = uncommented(&text);
        let file = write_config(&folder, &enabled);
        let from_file = rows(command(executable).arg("--config").arg(&file));
        for (default, from_file) in defaults.iter().zip(&from_file) {
            assert!(
                from_file.source.starts_with("file "),
                "`{}` is missing in config.toml",
                from_file.setting
            );
            let depends = machine_specific.contains(&from_file.setting);
            assert!(
                depends || default.value == from_file.value,
                "config.toml has another default: {default:?}, {from_file:?}"
            );
        }
        assert_eq!(defaults.len(), from_file.len());
    }
}

#[test]
fn printing_the_settings_needs_no_other_arguments() {
    for arguments in
        [&["--print-config"][..], &["submit", "--print-config"], &["token", "--print-default-config"]]
    {
        let output = run(command("coordinator").args(arguments));
        assert_eq!(output.status.code(), Some(0), "{}", all_output(&output));
        assert!(all_output(&output).contains("listen"), "{}", all_output(&output));
    }
    let output = run(&mut command("coordinator"));
    assert_eq!(output.status.code(), Some(2), "without it a command is needed: {}", all_output(&output));
}
