//! Tests the HTTP gateway: authentication, a job from submission to result, and the Python client.

use std::{
    fs,
    io::{BufRead, BufReader, Read, Write},
    net::{TcpListener, TcpStream},
    os::unix::fs::PermissionsExt,
    process::Command,
};

use quorate_tests::{
    cluster::{Cluster, WorkerSpec},
    group::CoordinatorGroup,
    poll::Polling,
    process::{Process, TIMEOUT, command, executable, run, succeeds, until},
};
use serde_json::Value;
use wire::{
    head::{ProvenEntry, SignedHead},
    merkle::AuditPath,
};

pub(crate) struct Gateway {
    process: Process,
    address: String,
    key: String,
}

#[derive(Debug)]
pub(crate) struct GatewayResponse {
    pub(crate) status: u16,
    pub(crate) headers: String,
    pub(crate) body: String,
}

impl GatewayResponse {
    pub(crate) fn json(&self) -> Value {
        serde_json::from_str(&self.body).unwrap_or_else(|error| panic!("{error}: {}", self.body))
    }
}

impl Gateway {
    pub(crate) fn start(cluster: &Cluster) -> Self {
        Self::start_with(cluster, &[], &[])
    }

    pub(crate) fn start_with(cluster: &Cluster, more: &[&str], variables: &[(&str, &str)]) -> Self {
        let mut gateway = command("quorate-gateway");
        gateway.args(more).envs(variables.iter().copied());
        gateway.args(["--listen", "127.0.0.1:0", "--coordinator", cluster.address(), "--state-dir"]);
        gateway.arg(cluster.state_dir()).env("XDG_STATE_HOME", cluster.folder().join("gateway"));
        Self::of(Process::start(&mut gateway))
    }

    pub(crate) fn of(mut process: Process) -> Self {
        let line = process.wait_for("the cluster at http://");
        Self::announced(&line, process)
    }

    /// Returns the gateway whose address `process` has printed in `line`.
    pub(crate) fn announced(line: &str, process: Process) -> Self {
        let (_, url) = line.split_once("http://").expect("it is in the line");
        let (address, key) = url.split_once("/#").expect("the key follows the address");
        Self { address: address.to_owned(), key: key.trim().to_owned(), process }
    }

    #[cfg(target_os = "linux")]
    pub(crate) fn process(&mut self) -> &mut Process {
        &mut self.process
    }

    /// The address for the Python client, with the key.
    pub(crate) fn url(&self) -> String {
        format!("{}/#{}", self.address, self.key)
    }

    /// Sends one request on a new connection, which closes after the response.
    fn send(&self, request: &str, headers: &[&str], body: impl AsRef<[u8]>) -> GatewayResponse {
        let mut stream = TcpStream::connect(&self.address).expect("it listens");
        stream.set_read_timeout(Some(TIMEOUT)).expect("a valid timeout");
        let host_header = if headers.iter().any(|header| header.starts_with("Host:")) {
            String::new()
        } else {
            format!("Host: {}\r\n", self.address)
        };
        let headers: String = headers.iter().flat_map(|header| [*header, "\r\n"]).collect();
        let length = if headers.contains("chunked") {
            String::new()
        } else {
            format!("Content-Length: {}\r\n", body.as_ref().len())
        };
        let text = format!("{request} HTTP/1.1\r\n{host_header}{headers}Connection: close\r\n{length}\r\n");
        stream.write_all(&[text.as_bytes(), body.as_ref()].concat()).expect("it reads");
        let mut answer = String::new();
        stream.read_to_string(&mut answer).expect("it answers in time");
        let (headers, body) = answer.split_once("\r\n\r\n").expect("headers end");
        let status = headers.split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
        GatewayResponse { status, headers: headers.to_lowercase(), body: body.to_owned() }
    }

    /// Opens a stream of events. It returns the response with the first event, or with the whole body of a refusal.
    pub(crate) fn first_event(&self, path: &str) -> (GatewayResponse, TcpStream) {
        let mut stream = TcpStream::connect(&self.address).expect("it listens");
        stream.set_read_timeout(Some(TIMEOUT)).expect("a valid timeout");
        let Self { address, key, .. } = self;
        let request = format!(
            "GET {path} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {key}\r\nConnection: close\r\n\r\n"
        );
        stream.write_all(request.as_bytes()).expect("it reads");
        let mut lines = BufReader::new(&stream).lines().map(|line| line.expect("it answers in time"));
        let headers: Vec<String> = lines.by_ref().take_while(|line| !line.is_empty()).collect();
        let status = headers[0].split(' ').nth(1).and_then(|status| status.parse().ok()).expect("a status");
        let body = lines.find_map(|line| Some(line[line.find('{')?..].to_owned())).expect("an object");
        (GatewayResponse { status, headers: headers.join("\n").to_lowercase(), body }, stream)
    }

    pub(crate) fn with_key(
        &self,
        request: &str,
        headers: &[&str],
        body: impl AsRef<[u8]>,
    ) -> GatewayResponse {
        let key = format!("Authorization: Bearer {}", self.key);
        self.send(request, &[&[&*key], headers].concat(), body)
    }
}

#[test]
fn a_request_needs_the_key_and_an_allowed_host() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    assert_eq!(gateway.send("GET /healthz", &[], "").status, 200);
    assert_eq!(gateway.send("GET /readyz", &[], "").status, 200);
    let page = gateway.send("GET /", &[], "");
    assert!(page.status == 200 && page.headers.contains("content-security-policy: default-src 'none'"));
    // Every route in the OpenAPI document exists and requires the key.
    let described = gateway.with_key("GET /api/v1/openapi.json", &[], "").json();
    let paths = described["paths"].as_object().expect("paths");
    assert!(paths.len() > 8);
    for (path, methods) in paths {
        for (method, operation) in methods.as_object().expect("methods") {
            assert!(operation["operationId"].is_string(), "{method} {path}");
            let request = format!(
                "{} {}",
                method.to_uppercase(),
                path.replace("{job}", "none")
                    .replace("{file}", "value.txt")
                    .replace("{task}", "0")
                    .replace("{position}", "last")
                    .replace("{key}", "a/b")
            );
            let refused = gateway.send(&request, &[], "");
            assert!(refused.status == 401 && refused.json()["error"].is_string(), "{request}");
            let known = gateway.with_key(&request, &[], "");
            assert!(
                known.status != 405 && !known.body.contains("there is no such route"),
                "{request}: {}",
                known.body
            );
        }
    }
    let cookie = gateway.with_key("POST /session", &[], "");
    let cookie = cookie
        .headers
        .lines()
        .find_map(|line| line.strip_prefix("set-cookie: "))
        .expect("a cookie")
        .to_owned();
    assert!(cookie.contains("httponly") && cookie.contains("samesite=strict"));
    let cookie = format!("Cookie: {}", cookie.split(';').next().expect("a name and a value"));
    assert_eq!(gateway.send("GET /api/v1/jobs", &[&cookie], "").status, 200);
    assert_eq!(gateway.send("GET /healthz", &["Host: other.example"], "").status, 403);
    assert_eq!(gateway.with_key("POST /session", &["Origin: http://other.example"], "").status, 403);
}

#[test]
fn a_job_is_submitted_followed_and_read_in_parts() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea \"<script>\"", "cai"]);
    let gateway = Gateway::start(&cluster);
    let wrong = gateway.with_key("POST /api/v1/jobs", &[], "name = \"x\"");
    assert!(
        wrong.status == 400
            && wrong.json()["error"].as_str().is_some_and(|error| error.contains("missing key"))
    );
    let text = "name = \"pi\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 1_000\n";
    let submitted = gateway.with_key("POST /api/v1/jobs", &[], text);
    assert_eq!(submitted.status, 201, "{}", submitted.body);
    let job = submitted.json()["job"].as_str().expect("its id").to_owned();
    let events = gateway.with_key(&format!("GET /api/v1/jobs/{job}/events"), &[], "");
    assert!(events.body.contains("\"state\":\"reconciled\""), "{}", events.body);
    let value = format!("GET /api/v1/jobs/{job}/files/value.txt");
    let part = gateway.with_key(&value, &["Range: bytes=0-6"], "");
    assert_eq!((part.status, part.body.trim()), (206, "3.14159"));
    let date = part.headers.lines().find_map(|line| line.strip_prefix("last-modified: ")).expect("a date");
    let mut date: Vec<String> = date.split(' ').map(str::to_owned).collect();
    // The test's client lowers the case of all headers.
    for word in [0, 2] {
        date[word][..1].make_ascii_uppercase();
    }
    let same_file = format!("If-Range: {}", date.join(" ").replace("gmt", "GMT"));
    let tag = part.headers.lines().find_map(|line| line.strip_prefix("etag: ")).expect("a tag");
    let same_tag = format!("If-Range: {tag}");
    for (headers, status) in [
        (&["Range: bytes=0-6", &same_file][..], 206),
        (&["Range: bytes=0-6", &same_tag], 206),
        (&["Range: bytes=0-6", "If-Range: \"other\""], 200),
        (&["Range: bytes=0-6", "If-Range: Thu, 01 Jan 2026 00:00:00 GMT"], 200),
        (&["Range: lines=0-6"], 200),
    ] {
        assert_eq!(gateway.with_key(&value, headers, "").status, status, "{headers:?}");
    }
    let lower_case = format!("Authorization: bearer {}", gateway.key);
    assert_eq!(gateway.send(&value, &[&lower_case], "").status, 200);
    assert!(gateway.send(&value, &[], "").headers.contains("www-authenticate: bearer"));
    let votes = gateway.with_key("GET /api/v1/votes", &[], "").json();
    let votes = votes.as_array().expect("votes");
    assert!(
        votes.len() > 1 && votes.iter().all(|vote| vote["agrees"] == true && vote["job"] == *job),
        "{votes:?}"
    );
    let certificate = gateway.with_key("GET /api/v1/jobs/pi/files/report.json", &[], "").json();
    assert_eq!(certificate["job_id"], job);
    assert_eq!(gateway.with_key("GET /api/v1/jobs/pi/files/other", &[], "").status, 404);
    let metrics = gateway.with_key("GET /metrics", &[], "").body;
    assert!(metrics.contains("quorate_jobs{state=\"reconciled\"} 1"), "{metrics}");
    let entries = metrics.lines().find_map(|line| line.strip_prefix("quorate_ledger_entries "));
    assert!(
        entries.is_some_and(|entries| entries.parse::<u64>().is_ok_and(|entries| entries > 3)),
        "{metrics}"
    );
    assert!(metrics.contains("name=\"bea \\\"<script>\\\"\""), "{metrics}");
}

#[test]
fn every_refusal_is_an_object_with_a_sentence() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    succeeds(&cluster.run_client(&["submit", "arithmetic"]));
    let gateway = Gateway::start(&cluster);
    for (request, headers, status, words) in [
        ("GET /api/v1/jobs?limit=many", &[][..], 400, "limit"),
        ("GET /api/v1/jobs?colour=red", &[], 400, "colour"),
        ("GET /api/v1/jobs?state=done", &[], 400, "reconciled"),
        ("GET /api/v1/jobs/%ff", &[], 400, "UTF-8"),
        ("DELETE /api/v1/jobs", &[], 405, "DELETE"),
        ("POST /healthz", &[], 405, "POST"),
        ("GET /api/v1/jobs/arithmetic/files/value.txt", &["Range: bytes=99999999-"], 416, "Range"),
        ("GET /api/v1/jobs/arithmetic/files/report.json", &["Range: bytes=x"], 416, "Range"),
    ] {
        let refused = gateway.with_key(request, headers, "");
        let is_told = refused.json()["error"].as_str().is_some_and(|error| error.contains(words));
        assert!(refused.status == status && is_told, "{request}: {} {}", refused.status, refused.body);
    }
    assert!(gateway.with_key("DELETE /api/v1/jobs", &[], "").headers.contains("allow: get"));
}

#[test]
#[cfg(target_os = "linux")]
fn a_long_body_is_refused_without_being_held() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let blanks = " ".repeat(200 << 20);
    let json = ["Content-Type: application/json"];
    let form = ["Content-Type: multipart/form-data; boundary=b"];
    for (request, headers, start) in [
        ("POST /api/v1/jobs", &[][..], ""),
        ("POST /api/v1/jobs", &json, "{\"job\": \""),
        ("POST /api/v1/ask", &json, ""),
        ("PUT /api/v1/values/key", &[], ""),
        ("POST /api/v1/verify", &form, ""),
        ("POST /api/v1/check", &form, "--b\r\nContent-Disposition:"),
        (
            "POST /api/v1/jobs",
            &form,
            "--b\r\nContent-Disposition: form-data; name=job; filename=a.toml\r\n\r\n",
        ),
    ] {
        let refused = gateway.with_key(request, headers, [start, &blanks, "\r\n--b--\r\n"].concat());
        assert!(refused.status == 400 && refused.body.contains("limit"), "{request}: {}", refused.body);
    }
    assert!(gateway.process.peak_resident_kib() < 100 << 10, "{} KiB", gateway.process.peak_resident_kib());
}

#[test]
fn a_question_is_answered_and_a_ledger_entry_has_a_valid_proof() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let gateway = Gateway::start(&cluster);
    let ask = |body: &str| gateway.with_key("POST /api/v1/ask", &[], body);
    let asked = ask("{\"expression\": \"2 + 2 == 5\"}");
    assert_eq!((asked.status, asked.json()["answer"].as_str()), (200, Some("false")), "{}", asked.body);
    assert!(asked.json()["ballots"].as_array().is_some_and(|ballots| ballots.len() > 1));
    let unclear = ask("{\"expression\": \"5!=121\"}");
    assert!(unclear.status == 400 && unclear.body.contains("121"), "{}", unclear.body);
    assert_eq!(ask("2 + 2").status, 400);

    // The ledger has several entries, so the path from the leaf to the root has siblings.
    let last = gateway.with_key("GET /api/v1/ledger/last", &[], "").json();
    let position = last["position"].as_u64().expect("a number");
    let first = gateway.with_key("GET /api/v1/ledger/0", &[], "").json();
    let path = AuditPath {
        position: 0,
        siblings: serde_json::from_value(first["siblings"].clone()).expect("digests"),
    };
    let head: SignedHead = serde_json::from_value(first["head"].clone()).expect("a signed head");
    let bytes = first["bytes"].as_str().expect("hexadecimal digits");
    let entry: Vec<u8> = (0..bytes.len() / 2)
        .map(|at| u8::from_str_radix(&bytes[2 * at..2 * at + 2], 16).expect("a byte"))
        .collect();
    assert!(ProvenEntry { head, path, entry }.is_valid(head.head.coordinator), "{first}");
    assert!(position > 0 && head.head.tree.size > position && first["entry"].is_object(), "{first}");
    assert_eq!(gateway.with_key("GET /api/v1/ledger/first", &[], "").status, 400);
    let beyond = gateway.with_key("GET /api/v1/ledger/1000000", &[], "");
    assert!(beyond.status == 409 && beyond.json()["error"].is_string(), "{}", beyond.body);
}

#[test]
fn a_connection_beyond_the_limit_is_refused_and_the_others_are_served() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let mut idle: Vec<TcpStream> = Vec::new();
    for _ in 0..1024 {
        idle.push(TcpStream::connect(&gateway.address).expect("it listens"));
    }
    let refused = gateway.with_key("GET /api/v1/jobs", &[], "");
    assert!(
        refused.status == 503 && refused.json()["error"].as_str().is_some_and(|error| error.contains("1024"))
    );
    // An existing connection is still served.
    let mut first = idle.remove(0);
    write!(first, "GET /healthz HTTP/1.1\r\nHost: localhost\r\nConnection: close\r\n\r\n").expect("it reads");
    let mut answer = String::new();
    first.read_to_string(&mut answer).expect("it answers");
    assert!(answer.starts_with("HTTP/1.1 200"), "{answer}");
    // An idle connection is closed after a timeout.
    let mut silent = idle.remove(0);
    silent.set_read_timeout(Some(TIMEOUT)).expect("a valid timeout");
    assert_eq!(silent.read(&mut [0]).expect("it is closed"), 0);
    let again = gateway.with_key("GET /api/v1/jobs", &[], "");
    assert_eq!(again.status, 200, "{}", again.body);
}

#[test]
fn a_submitted_job_is_in_the_next_list_despite_concurrent_requests() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    for number in 0..20 {
        let text =
            format!("name = \"job-{number}\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"1 < 2\"]\n");
        // Another client lists the jobs at the same moment.
        let mut other = TcpStream::connect(&gateway.address).expect("it listens");
        let host = &gateway.address;
        let key = &gateway.key;
        let list_request =
            format!("GET /api/v1/jobs HTTP/1.1\r\nHost: {host}\r\nAuthorization: Bearer {key}\r\n\r\n");
        other.write_all(list_request.as_bytes()).expect("it reads");
        assert_eq!(gateway.with_key("POST /api/v1/jobs", &[], &text).status, 201);
        let listed = gateway.with_key(&format!("GET /api/v1/jobs?name=job-{number}"), &[], "");
        assert_eq!(listed.json().as_array().map(Vec::len), Some(1), "{}", listed.body);
    }
}

#[test]
fn a_command_is_notified_when_a_job_ends() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let [notifier, received] = ["notify", "told"].map(|name| cluster.folder().join(name));
    let script = format!(
        "#!/bin/sh\nprintf '%s' \"$QUORATE_EVENT $QUORATE_JOB_STATE $QUORATE_JOB_NAME\" >{0}.part && mv {0}.part {0}\n",
        received.display()
    );
    fs::write(&notifier, script).expect("writable");
    fs::set_permissions(&notifier, fs::Permissions::from_mode(0o755)).expect("the test owns the file");
    let gateway = Gateway::start_with(&cluster, &["--notify", notifier.to_str().expect("a path")], &[]);
    let text = "name = \"hundred\"\nkind = \"digits\"\n[digits]\nconstant = \"pi\"\ndecimals = 100\n";
    let submitted = gateway.with_key("POST /api/v1/jobs", &[], text);
    assert_eq!(submitted.status, 201, "{}", submitted.body);
    let mut polling = Polling::within(TIMEOUT);
    while !received.exists() {
        assert!(polling.pause(), "the notification command never ran");
    }
    assert_eq!(fs::read_to_string(received).expect("readable"), "ended reconciled hundred");
}

#[test]
fn a_trace_collector_receives_a_span_when_a_job_ends() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let collector = TcpListener::bind("127.0.0.1:0").expect("a port");
    let endpoint = format!("http://{}", collector.local_addr().expect("it listens"));
    let variables = [
        ("OTEL_EXPORTER_OTLP_ENDPOINT", &*endpoint),
        ("OTEL_BSP_SCHEDULE_DELAY", "50"),
        ("OTEL_RESOURCE_ATTRIBUTES", "site=basement"),
    ];
    let gateway = Gateway::start_with(&cluster, &[], &variables);
    let text = "name = \"sums\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"1 + 1 == 2\"]\n";
    assert_eq!(gateway.with_key("POST /api/v1/jobs", &[], text).status, 201);
    let (mut stream, _) = collector.accept().expect("the gateway connects");
    stream.set_read_timeout(Some(TIMEOUT)).expect("a valid timeout");
    let mut received = Vec::new();
    let mut piece = [0; 4096];
    while !String::from_utf8_lossy(&received).contains("quorate.corrections") {
        let length = stream.read(&mut piece).expect("more of the request");
        assert!(length > 0, "{}", String::from_utf8_lossy(&received));
        received.extend(&piece[..length]);
    }
    let received = String::from_utf8_lossy(&received).into_owned();
    assert!(
        received.starts_with("POST /v1/traces") && received.contains("sums") && received.contains("basement"),
        "{received}"
    );
    stream.write_all(b"HTTP/1.1 200 OK\r\nContent-Length: 0\r\n\r\n").expect("it reads");
}

#[test]
fn a_script_in_python_gets_digits_and_answers() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea", "cai"]);
    let gateway = Gateway::start(&cluster);
    let script = "import sys\nfrom quorate import Cluster, QuorateError\ncluster = Cluster(sys.argv[1])\n\
                  print(cluster.submit('ln2-digits').result().value[:12])\n\
                  print([row['answer'] for row in cluster.check(['2 + 2 == 4', '2 + 2 == 5', '7 * 6'])])\n\
                  print(sorted(p.name for p in cluster.submit('arithmetic').result().save(sys.argv[2]).iterdir()))\n\
                  try: cluster.submit('no-such-job')\nexcept QuorateError as error: print(error)\n";
    let mut python = Command::new("python3");
    python.args(["-c", script, &format!("http://{}/#{}", gateway.address, gateway.key)]);
    python.arg(cluster.folder().join("saved")).env("PYTHONDONTWRITEBYTECODE", "1");
    python.env("PYTHONPATH", concat!(env!("CARGO_MANIFEST_DIR"), "/../clients/python/src"));
    let printed = succeeds(&run(&mut python));
    let expected = "0.6931471805\n['true', 'false', '42']\n\
                    ['ballots.json', 'certificate.quorate', 'report.html', 'report.json', 'value.txt']\n\
                    no ready-made job is named `no-such-job`";
    assert_eq!(printed, expected);
}

/// A Python script that runs a command in a pseudo-terminal until all given words have appeared, presses `q`,
/// and prints the exit code.
const IN_A_TERMINAL: &str = "\
import fcntl, os, pty, signal, struct, sys, termios
signal.alarm(120)
child, terminal = pty.fork()
if child == 0:
    fcntl.ioctl(0, termios.TIOCSWINSZ, struct.pack('HHHH', 40, 140, 0, 0))
    os.execv(sys.argv[2], sys.argv[2:])
shown = b''
while not all(word in shown for word in sys.argv[1].encode().split()):
    shown += os.read(terminal, 65536)
os.write(terminal, b'q')
try:
    while os.read(terminal, 65536):
        pass
except OSError:
    pass
print(os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]))
";

#[test]
fn the_cluster_is_shown_in_a_terminal() {
    let mut cluster = Cluster::start();
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    assert_eq!(cluster.run_client(&["submit", "pi-hex-digits", "--detach"]).status.code(), Some(0));
    let mut python = Command::new("python3");
    python.args(["-c", IN_A_TERMINAL, "jobs: pi-hex-digits workers: ada bea alive"]);
    python.arg(executable("coordinator")).args(["top", "--coordinator", cluster.address(), "--state-dir"]);
    let shown = run(python.arg(cluster.state_dir()).env("TERM", "xterm"));
    assert_eq!(succeeds(&shown), "0");
    // Without a terminal, `top` fails and suggests `status`.
    let elsewhere = cluster.run_client(&["top"]);
    assert!(String::from_utf8_lossy(&elsewhere.stderr).contains("coordinator status"), "{elsewhere:?}");
}

#[test]
fn a_coordinator_starts_the_page_and_opens_it() {
    let folder = tempfile::tempdir().expect("a temporary folder");
    let mut serve = command("coordinator");
    serve.args(["serve", "--listen", "127.0.0.1:0", "--http", "127.0.0.1:0", "--state-dir"]);
    let mut coordinator =
        Process::start(serve.arg(folder.path().join("state")).env("XDG_STATE_HOME", folder.path()));
    let line = coordinator.wait_for("the cluster at http://");
    let mut open = command("coordinator");
    let opened = succeeds(&run(open.arg("open").env("XDG_STATE_HOME", folder.path()).env("BROWSER", "true")));
    assert!(line.ends_with(&opened) && opened.contains("/#"), "{line} and {opened}");
    assert_eq!(succeeds(&run(open.arg("pi-digits"))), opened.replace("/#", "/jobs/pi-digits#"));
}

#[test]
fn after_a_crash_the_page_is_back_at_its_port_and_the_browser_is_signed_in() {
    let home = tempfile::tempdir().expect("a temporary folder");
    let command_in_home = |words: &[&str]| {
        let mut coordinator = command("coordinator");
        coordinator.args(words).env("HOME", home.path()).env("BROWSER", "true").env_remove("XDG_STATE_HOME");
        coordinator
    };
    let serve = |http: &str, state: &str| {
        Gateway::of(Process::start(&mut command_in_home(&[
            "serve",
            "--listen",
            "127.0.0.1:0",
            "--http",
            http,
            "--state-dir",
            state,
        ])))
    };
    let cookie = |gateway: &Gateway| {
        let headers = gateway.with_key("POST /session", &[], "").headers;
        headers
            .split_once("set-cookie: ")
            .and_then(|(_, rest)| rest.split(';').next())
            .expect("a cookie")
            .to_owned()
    };
    let mut first = serve("127.0.0.1:0", "~/state");
    succeeds(&run(&mut command_in_home(&["open"])));
    let sign_in = home.path().join("quorate-sign-in.html");
    assert_eq!(sign_in.metadata().expect("outside hidden folders").permissions().mode() & 0o077, 0);
    let session = cookie(&first);
    assert!(!sign_in.exists());
    assert_ne!(session.split('=').next(), cookie(&serve("127.0.0.1:0", "~/other")).split('=').next());

    first.with_key("POST /api/v1/jobs", &["Content-Type: application/json"], "{\"name\": \"pi-digits\"}");
    let mut follower = TcpStream::connect(&first.address).expect("it listens");
    write!(
        follower,
        "GET /api/v1/jobs/pi-digits/events HTTP/1.1\r\nHost: localhost\r\nCookie: {session}\r\n\r\n"
    )
    .expect("it reads");
    let mut headers =
        BufReader::new(&follower).lines().map_while(Result::ok).take_while(|line| !line.is_empty());
    assert!(headers.any(|line| line == "x-accel-buffering: no"));
    first.process.kill();
    let second = serve(&first.address, "~/state");
    let status = |cookie: &str| second.send("GET /api/v1/jobs", &[&format!("Cookie: {cookie}")], "").status;
    assert_eq!((status(&session), status(&session.replace('=', "=9"))), (200, 401));
}

#[test]
#[ignore = "long: half a minute"]
fn a_dissent_stays_among_the_votes_and_questions_use_bounded_memory() {
    let mut cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let mut liar = cluster.worker(&WorkerSpec {
        name: "liar",
        operator: "liar",
        misbehave: Some("wrong-always"),
        ..WorkerSpec::default()
    });
    let asker = Process::start(&mut cluster.client(&["ask", "1 == 1"]));
    cluster.wait_for_worker("liar", |liar| liar["ballots"] == 1);
    let _workers = cluster.honest_workers(&["ada", "bea"]);
    assert_eq!(asker.wait().0, Some(0));
    liar.end();
    let ask = |times| {
        for _ in 0..times {
            assert_eq!(
                gateway.with_key("POST /api/v1/ask", &[], "{\"expression\": \"2 × 2 == 4\"}").json()["answer"],
                "true"
            );
        }
    };
    let get = |path: &str| gateway.with_key(&format!("GET {path}"), &[], "").body;
    ask(50);
    until(|| get("/api/v1/votes"), |votes| votes.contains("\"agrees\":false"));
    assert!(get("/api/v1/jobs").contains("\"outvoted\":[\"liar\"]"));
    let metrics = get("/metrics");
    assert!(metrics.lines().filter(|line| line.ends_with(" counter")).all(|line| line.contains("_total ")));
    assert!(
        metrics.contains("quorate_worker_dissents_total{") && metrics.contains("quorate_worker_dissents{")
    );
    ask(350);
    assert!(gateway.process.resident_kib() < 64 * 1024);
}

#[test]
fn a_member_that_is_away_is_among_the_warnings() {
    let mut group = CoordinatorGroup::start(3);
    let leader = group.leader();
    let mut gateway = command("quorate-gateway");
    gateway.args(["--listen", "127.0.0.1:0", "--state-dir"]).arg(group.state_dir(leader));
    let gateway = Gateway::of(Process::start(gateway.env("XDG_STATE_HOME", group.folder().join("gateway"))));
    let follower = (leader + 1) % 3;
    let title = format!("\"title\":\"member away at {}\"", group.address(follower));
    let warnings = || gateway.with_key("GET /api/v1/warnings", &[], "").body;
    until(warnings, |text| text.starts_with('[') && !text.contains(&title));
    group.kill(follower);
    until(warnings, |text| text.contains(&title));
}

#[test]
fn the_metrics_report_a_lost_majority() {
    let mut group = CoordinatorGroup::start(2);
    let mut gateway = command("quorate-gateway");
    gateway.args(["--listen", "127.0.0.1:0", "--state-dir"]).arg(group.state_dir(0));
    let gateway = Gateway::of(Process::start(gateway.env("XDG_STATE_HOME", group.folder().join("gateway"))));
    let metrics = || gateway.with_key("GET /metrics", &[], "").body;
    until(metrics, |text| {
        text.contains("\nquorate_majority_lost 0") && text.contains("\nquorate_disk_free_bytes ")
    });
    group.kill(group.leader());
    until(metrics, |text| {
        text.contains("\nquorate_majority_lost 1") && text.contains("\nquorate_members_away 1")
    });
}

#[test]
fn the_parts_of_a_report_agree_with_it_and_do_not_grow_with_workers_times_tasks() {
    let mut cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let _liar = cluster.worker(&WorkerSpec {
        name: "liar",
        operator: "liar",
        misbehave: Some("wrong-always"),
        ..WorkerSpec::default()
    });
    let mut fleet = command("worker");
    fleet.args(["--join", &cluster.token("fleet", &[]), "--threads", "1", "--copies", "27", "--state-dir"]);
    let _fleet = Process::start(fleet.arg(cluster.worker_dir("fleet")));
    let get = |route: &str| gateway.with_key(&format!("GET /api/v1/{route}"), &[], "");
    until(|| get("counts?limit=1").json(), |counts| counts[0]["alive"] == 28);
    // Returns the bytes of the parts that the job's page reads.
    let run_job = |name: &str, tasks: usize, quorum: usize| {
        let checks: Vec<String> = (0..tasks).map(|number| format!("{number} + 1")).collect();
        let policy = format!("[policy]\nquorum = {quorum}\nreplicas = {}\n", quorum + 1);
        let text = format!(
            "name = \"{name}\"\nkind = \"expressions\"\n[expressions]\nbatch = 1\ncheck = {checks:?}\n{policy}"
        );
        assert_eq!(gateway.with_key("POST /api/v1/jobs", &[], text).status, 201);
        until(|| get(&format!("jobs/{name}/summary")).status, |status| *status == 200);
        ["summary", "tasks", "ballots"]
            .map(|part| get(&format!("jobs/{name}/{part}")).body.len())
            .iter()
            .sum::<usize>()
    };
    let large_bytes = run_job("large", 100, 27);
    let small_bytes = run_job("small", 25, 13);
    assert!(
        4 * large_bytes < 5 * small_bytes,
        "eight times the ballots: {large_bytes} against {small_bytes} bytes"
    );

    let report = get("jobs/large/files/report.json").json();
    let verdicts = report["verdicts"].as_array().expect("a list");
    let ballots = |task: &Value| task["ballots"].as_array().expect("a list").clone();
    let summary = get("jobs/large/summary").json();
    assert_eq!((&summary["worth"], &summary["conclusion"]), (&report["worth"], &report["conclusion"]));
    assert_eq!(get("jobs/large/tasks/99").json()["ballots"], verdicts[99]["ballots"]);
    let last = get("jobs/large/tasks?sort=-computes&offset=1&limit=1").json();
    assert_eq!((&last["total"], &last["rows"][0]["index"]), (&100.into(), &98.into()), "{last}");
    assert_eq!(last["rows"][0]["ballot_count"], ballots(&verdicts[98]).len());
    let all = get("jobs/large/ballots").json();
    assert_eq!(all["total"], verdicts.iter().map(|task| ballots(task).len()).sum::<usize>());
    let lies =
        verdicts.iter().filter(|task| ballots(task).iter().any(|ballot| ballot["name"] == "liar")).count();
    assert!(lies > 0 && all["rows"][0]["name"] == "liar", "{all}");
    for query in ["show=disputed", "search=LIAR"] {
        let found = get(&format!("jobs/large/tasks?{query}")).json();
        assert_eq!(
            (&found["matching"], &found["rows"][0]["ballots"][0]["right"]),
            (&lies.into(), &false.into())
        );
    }
    for (route, status) in [("tasks/100", 404), ("tasks?limit=201", 400), ("ballots?sort=colour", 400)] {
        assert_eq!(get(&format!("jobs/large/{route}")).status, status, "{route}");
    }
}

#[test]
fn the_second_key_and_its_cookie_only_read() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let mut open = command("coordinator");
    open.args(["open", "--read-only"]).env("XDG_STATE_HOME", cluster.folder().join("gateway"));
    let address = succeeds(&run(&mut open));
    let (_, read_key) = address.split_once('#').expect("the key follows the address");
    let access = gateway.with_key("GET /api/v1/access", &[], "").json();
    assert_eq!((&access["read_only"], &access["read_key"]), (&false.into(), &read_key.into()));

    let cookie_of = |response: GatewayResponse| {
        let cookie = response.headers.split("set-cookie: ").nth(1).and_then(|rest| rest.split(';').next());
        format!("Cookie: {}", cookie.expect("a cookie"))
    };
    let bearer = format!("Authorization: Bearer {read_key}");
    let cookie = cookie_of(gateway.send("POST /session", &[&bearer], ""));
    let renewed = cookie_of(gateway.send("POST /session", &[&cookie], ""));
    let document = gateway.with_key("GET /api/v1/openapi.json", &[], "").json();
    for credential in [&bearer, &cookie, &renewed] {
        assert_eq!(gateway.send("GET /api/v1/jobs", &[credential], "").status, 200);
        let access = gateway.send("GET /api/v1/access", &[credential], "");
        assert!(access.json()["read_only"] == true && !access.body.contains(&gateway.key), "{access:?}");
        for (path, methods) in document["paths"].as_object().expect("paths") {
            let writing = methods.as_object().expect("methods").keys().filter(|method| *method != "get");
            for method in writing.filter(|_| path != "/session") {
                let request = format!("{} {}", method.to_uppercase(), path.replace(['{', '}'], ""));
                let response = gateway.send(&request, &[credential], "");
                assert_eq!(
                    (response.status, &response.json()["code"]),
                    (403, &"forbidden".into()),
                    "{request}"
                );
            }
        }
    }
    let with_both = cookie_of(gateway.with_key("POST /session", &[&cookie], ""));
    assert_eq!(gateway.send("GET /api/v1/access", &[&with_both], "").json()["read_only"], false);
}

#[test]
fn a_line_is_parsed_after_earlier_definitions() {
    let cluster = Cluster::start();
    let gateway = Gateway::start(&cluster);
    let parse = |expression: &str| {
        let body =
            serde_json::json!({ "expression": expression, "definitions": ["let N = 5", "let f(n) = n²"] });
        gateway.with_key("POST /api/v1/parse", &[], body.to_string()).json()
    };
    let defined = parse("let g(n) = f(n) + 1");
    assert!(defined["kind"] == "definition" && defined["name"] == "g", "{defined}");
    let question = parse("f(pi)");
    assert!(
        question["expression"] == "let f(n) = n^2: f(pi)" && question["may_be_long"] == false,
        "{question}"
    );
    assert_eq!(parse("exp(pi)")["constant"], "exp(pi)");
    assert_eq!(parse("count(n in 1..=N: is_prime(n))")["may_be_long"], true);
    let table = parse("table(n in 1..N: n)");
    assert!(table["kind"] == "table" && table["expression"] == "let N = 5: table(n in 1..N: n)", "{table}");
    assert!(table["notes"][0].as_str().is_some_and(|note| note.contains("`1..N` is 4")), "{table}");
    assert!(parse("g(1)")["error"].as_str().is_some_and(|error| error.contains("`g` is no known function")));
}
