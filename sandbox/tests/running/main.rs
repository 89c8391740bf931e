//! Tests the sandbox process through the protocol that a worker uses. Every run must end with its output or
//! with a reason, whatever the program does.

#[cfg(target_os = "linux")]
mod address_layouts;
mod call_script;
mod code_cache;
mod counting;
mod data_files;
mod environment;
mod exceptions;
mod file_model;
mod file_system;
mod host_calls;
mod hostile;
mod nan_canonicalization;
mod prepared;
mod samples;
mod states;

use std::{
    fs::Permissions,
    io::{Read, Write},
    os::unix::fs::PermissionsExt,
    process::{Child, Command, Stdio},
};

use job::programs::{
    Bounds, Code, ProgramImage, Run, RunInput, RunReport, RunSetup, SANDBOX_RULES, SandboxAction,
    SandboxRequest, SandboxResponse,
};
use wire::codec;

struct SandboxChild(Child);

impl SandboxChild {
    fn start() -> Self {
        Self::start_with(&[])
    }

    fn start_with(arguments: &[&str]) -> Self {
        let mut command = Command::new(env!("CARGO_BIN_EXE_quorate-sandbox"));
        Self::spawn(command.args(arguments))
    }

    fn spawn(command: &mut Command) -> Self {
        Self(command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts"))
    }

    fn send(&mut self, request: &SandboxRequest) -> SandboxResponse {
        let bytes = codec::encode(request);
        let requests = self.0.stdin.as_mut().expect("it reads");
        requests.write_all(&u32::try_from(bytes.len()).unwrap().to_be_bytes()).expect("it reads");
        requests.write_all(&bytes).expect("it reads");
        let responses = self.0.stdout.as_mut().expect("it answers");
        let mut length = [0; 4];
        responses.read_exact(&mut length).expect("it answers");
        let mut response = vec![0; u32::from_be_bytes(length) as usize];
        responses.read_exact(&mut response).expect("it answers");
        codec::decode("answer", &response, response.len()).expect("an answer")
    }
}

/// The sandbox exits when its standard input closes.
impl Drop for SandboxChild {
    fn drop(&mut self) {
        drop(self.0.stdin.take());
        let ended = self.0.wait().expect("it ends");
        assert!(std::thread::panicking() || ended.success(), "{ended}");
    }
}

fn input(arguments: &[&str], input: &str) -> RunInput {
    let arguments = arguments.iter().map(|text| (*text).to_owned()).collect();
    RunInput {
        arguments,
        input: input.as_bytes().to_vec(),
        input_path: None,
        files: Vec::new(),
        seed: [7; 32],
    }
}

fn request(program: &[u8], bounds: Bounds, runs: Vec<RunInput>) -> SandboxRequest {
    let Code { digest, bytes } = Code::new(program.to_vec());
    SandboxRequest {
        digest,
        program: Some(ProgramImage::Source(bytes.to_vec())),
        bounds,
        setup: RunSetup::of_rules(2),
        runs,
        data: Vec::new(),
        action: SandboxAction::Run,
        state: None,
        code_cache: None,
    }
}

/// Returns a request under the newest rules.
fn newest_request(program: &[u8], bounds: Bounds, runs: Vec<RunInput>) -> SandboxRequest {
    SandboxRequest { setup: RunSetup::of_rules(SANDBOX_RULES), ..request(program, bounds, runs) }
}

/// Returns a temporary folder that nobody else can write to, whatever the umask.
fn private_folder() -> tempfile::TempDir {
    tempfile::Builder::new().permissions(Permissions::from_mode(0o700)).tempdir().expect("a folder")
}

/// Runs a program once in a fresh sandbox.
fn run(program: &[u8], bounds: Bounds, given: RunInput) -> Result<RunReport, String> {
    match SandboxChild::start().send(&request(program, bounds, vec![given])) {
        SandboxResponse::Done(reports) => Ok(reports.into_iter().next().expect("one run")),
        SandboxResponse::Failed(reason) | SandboxResponse::Unable(reason) => Err(reason),
        _ => panic!("the request had a run"),
    }
}

/// Returns the output of a program that must succeed.
fn output_of(program: &[u8], given: RunInput) -> String {
    match run(program, Bounds::default(), given).expect("it runs").run {
        Run::Ended { code: 0, output } => String::from_utf8(output).expect("text"),
        other => panic!("it ended otherwise: {other:?}"),
    }
}

#[test]
fn one_sandbox_runs_what_another_compiled() {
    let mut order = request(
        b"(module (memory (export \"memory\") 1) (func (export \"_start\")))",
        Bounds::default(),
        Vec::new(),
    );
    let mut compiler = SandboxChild::start();
    let SandboxResponse::Compiled(code) = compiler.send(&order) else {
        panic!("a request without runs returns the compiled program")
    };
    order.program = None;
    order.runs = vec![input(&[], "")];
    let expected = compiler.send(&order);
    assert!(matches!(expected, SandboxResponse::Done(_)));
    assert_eq!(
        SandboxChild::start().send(&SandboxRequest { program: Some(ProgramImage::Compiled(code)), ..order }),
        expected
    );
}
