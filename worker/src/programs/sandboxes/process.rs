//! Talks to one sandbox process. It serves one request at a time, and is killed if its task is cancelled.

use std::{
    io::{self, Read, Write},
    path::PathBuf,
    process::{Child, ChildStdin, ChildStdout, Command, ExitStatus, Stdio},
    sync::{
        Arc,
        mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel},
    },
    thread,
};

use cli::console::{StandardStream, for_child};
use compute::programs::NotRun;
use job::programs::{SandboxRequest, SandboxResponse};
use wire::{
    codec,
    limits::{DECODED_OUTCOME_BYTES_MAX, PROGRAM_TASK_OUTPUT_KIB_MAX},
};

use super::shared_work::CANCEL_POLL_INTERVAL;
use crate::{
    load::process::CountedChild,
    machine::confinement::{ConfinedProcess, Confinement},
};

/// The sandbox binary, which is installed next to this one.
pub(super) const NAME: &str = "quorate-sandbox";
/// The maximum size of a response, which holds a task's outputs plus a small overhead for each.
const RESPONSE_BYTES_MAX: u64 = 2 * PROGRAM_TASK_OUTPUT_KIB_MAX as u64 * 1024;
const _: () = assert!(RESPONSE_BYTES_MAX <= DECODED_OUTCOME_BYTES_MAX);

/// The sandbox binary, and the cores that its processes avoid.
#[derive(Debug, Clone)]
pub(super) struct SandboxExecutable {
    pub(super) path: PathBuf,
    pub(super) confinement: Arc<Confinement>,
}

/// A sandbox process. It is killed on drop.
#[derive(Debug)]
pub(super) struct SandboxProcess {
    child: Child,
    confined: Option<ConfinedProcess>,
    counted: Option<CountedChild>,
    requests: ChildStdin,
    responses: Receiver<io::Result<Vec<u8>>>,
}

/// The error for a response that does not fit its request.
pub(super) fn unexpected() -> NotRun {
    NotRun::Failed(format!("{NAME} has an incompatible version"))
}

impl SandboxProcess {
    pub(super) fn start(program: &SandboxExecutable) -> Result<Self, NotRun> {
        Self::spawn(program)
            .map_err(|error| NotRun::Failed(format!("{} does not start: {error}", program.path.display())))
    }

    fn spawn(program: &SandboxExecutable) -> io::Result<Self> {
        let mut command = Command::new(&program.path);
        command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(for_child(StandardStream::Error));
        let mut child = command.spawn()?;
        system::priority::mark_computing_child(&child);
        let (Some(requests), Some(output)) = (child.stdin.take(), child.stdout.take()) else {
            return Err(io::ErrorKind::BrokenPipe.into());
        };
        let (sender, responses) = sync_channel(1);
        thread::Builder::new()
            .name("sandbox".to_owned())
            .spawn(move || forward_responses(output, &sender))?;
        let confined = Some(program.confinement.admit_process(child.id()));
        let counted = Some(CountedChild::new(child.id()));
        Ok(Self { child, confined, counted, requests, responses })
    }

    /// After an error the process must be dropped, because it is unknown which programs it has loaded.
    pub(super) fn request(
        &mut self,
        request: &SandboxRequest,
        is_wanted: &dyn Fn() -> bool,
    ) -> Result<SandboxResponse, NotRun> {
        let bytes = codec::encode(request);
        let length =
            u32::try_from(bytes.len()).map_err(|_| NotRun::Failed("the inputs are too long".to_owned()))?;
        let sent =
            self.requests.write_all(&length.to_be_bytes()).and_then(|()| self.requests.write_all(&bytes));
        sent.and_then(|()| self.requests.flush()).map_err(|error| self.ended(&error))?;
        loop {
            match self.responses.recv_timeout(CANCEL_POLL_INTERVAL) {
                Ok(response) => return decode(&response.map_err(|error| self.ended(&error))?),
                Err(RecvTimeoutError::Timeout) if is_wanted() => {}
                Err(RecvTimeoutError::Timeout) => return Err(NotRun::Cancelled),
                Err(RecvTimeoutError::Disconnected) => {
                    return Err(self.ended(&io::ErrorKind::UnexpectedEof.into()));
                }
            }
        }
    }

    /// Ends a process whose pipe has failed, and says how it ended. The signal tells which limit it has exceeded.
    fn ended(&mut self, error: &io::Error) -> NotRun {
        let status = self.end().map_or_else(|error| error.to_string(), |status| status.to_string());
        NotRun::Failed(format!(
            "{NAME} ended while it ran the program ({status}), perhaps for lack of memory: {error}"
        ))
    }

    fn end(&mut self) -> io::Result<ExitStatus> {
        self.confined = None;
        self.counted = None;
        // The process may have exited already.
        let _ = self.child.kill();
        self.child.wait()
    }
}

impl Drop for SandboxProcess {
    fn drop(&mut self) {
        let _ = self.end();
    }
}

fn decode(response: &[u8]) -> Result<SandboxResponse, NotRun> {
    match codec::decode("answer", response, response.len()) {
        Ok(SandboxResponse::Failed(reason)) => Err(NotRun::Invalid(reason)),
        Ok(SandboxResponse::Unable(reason)) => Err(NotRun::Failed(reason)),
        Ok(response) => Ok(response),
        Err(error) => Err(NotRun::Failed(format!("{NAME}: {error}"))),
    }
}

/// Forwards the sandbox's responses until a read fails or the receiver is gone.
fn forward_responses(mut output: ChildStdout, responses: &SyncSender<io::Result<Vec<u8>>>) {
    loop {
        let response = read_response(&mut output);
        let is_last = response.is_err();
        if responses.send(response).is_err() || is_last {
            return;
        }
    }
}

fn read_response(output: &mut ChildStdout) -> io::Result<Vec<u8>> {
    let mut length = [0; 4];
    output.read_exact(&mut length)?;
    let length = u64::from(u32::from_be_bytes(length));
    if length > RESPONSE_BYTES_MAX {
        return Err(io::Error::other("an answer is too long"));
    }
    let mut response = Vec::new();
    output.take(length).read_to_end(&mut response)?;
    Ok(response)
}
