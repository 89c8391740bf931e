//! Runs executables for tests: reads their output line by line, waits for their exit, and kills them when the
//! test ends.

use std::{
    io::{BufRead, BufReader},
    path::PathBuf,
    process::{Child, Command, Output, Stdio},
    sync::mpsc::{Receiver, RecvTimeoutError, sync_channel},
    thread,
    time::{Duration, Instant},
};

pub use crate::executables::executable;
use crate::poll::Polling;

/// The maximum number of unread lines. Beyond it, the executable blocks when it writes.
const LINES_WAITING_MAX: usize = 64 * 1024;

/// The timeout for everything that a test waits for. It only ends a hang, so it allows for a very busy machine.
pub const TIMEOUT: Duration = Duration::from_mins(10);

/// The variable that keeps a worker from lowering its priority.
pub const NORMAL_PRIORITY: &str = "QUORATE_WORKER_NORMAL_PRIORITY";
/// A test of the records removes this variable, and names a cache directory of its own.
pub const NO_GPU_RECORDS: &str = "QUORATE_NO_GPU_RECORDS";
/// What a server prints once it has its ports.
const LISTENING: &str = "listening on";
/// The system's text for `EADDRINUSE`.
const PORT_IS_TAKEN: &str = "Address already in use";

/// Builds a command that ignores the user's own settings: `QUORATE_` variables, proxies and the configuration file.
#[must_use]
pub fn command(name: &str) -> Command {
    let mut command = Command::new(executable(name));
    let is_setting = |key: &str| key.starts_with("QUORATE_") || key.to_ascii_lowercase().ends_with("_proxy");
    for (key, _) in std::env::vars().filter(|(key, _)| is_setting(key)) {
        command.env_remove(key);
    }
    // The tests that run beside a worker would leave it no processor time.
    command.env(NORMAL_PRIORITY, "true");
    // No test may keep the real machine awake.
    command.env("DBUS_SYSTEM_BUS_ADDRESS", "unix:path=/proc/no-such-folder/bus");
    // Also hide the user's known coordinators, in a folder that not even root can create.
    // A test that needs a state directory names one.
    command.env("XDG_STATE_HOME", "/proc/no-such-folder").env("QUORATE_CONFIG", "").stdin(Stdio::null());
    // The speed that one test measures must steer no other test, and none of the user's commands.
    command.env(NO_GPU_RECORDS, "true");
    command
}

/// Runs a command to completion.
///
/// # Panics
/// If the command cannot be started.
pub fn run(command: &mut Command) -> Output {
    command.output().expect("the executable starts")
}

/// Runs a server that is expected to refuse its start. It waits for a taken port, as [`Process::start_server`] does.
#[must_use]
pub fn run_server(run_once: impl FnMut() -> Output) -> Output {
    until(run_once, |output| !printed(output).contains(PORT_IS_TAKEN))
}

/// Asserts that a command succeeded, and returns its trimmed standard output.
///
/// # Panics
/// If the command failed.
#[expect(clippy::must_use_candidate, reason = "callers often need only the assertion")]
#[track_caller]
pub fn succeeds(output: &Output) -> String {
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

/// Returns standard output followed by standard error.
#[must_use]
pub fn printed(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

/// Calls `observe` until its result satisfies `is_expected`, and returns that result.
///
/// # Panics
/// After [`TIMEOUT`].
#[track_caller]
pub fn until<T: std::fmt::Debug>(mut observe: impl FnMut() -> T, is_expected: impl Fn(&T) -> bool) -> T {
    let mut polling = Polling::within(TIMEOUT);
    loop {
        let seen = observe();
        if is_expected(&seen) {
            return seen;
        }
        assert!(polling.pause(), "timed out; last seen: {seen:?}");
    }
}

/// A child process that runs alongside the test.
pub struct Process {
    child: Child,
    lines: Receiver<String>,
    seen: Vec<String>,
    /// The command of a server that does not listen yet.
    starting_server: Option<Command>,
}

impl Process {
    /// Starts a command and captures its standard output and standard error.
    ///
    /// # Panics
    /// If the command cannot be started.
    #[must_use]
    pub fn start(command: &mut Command) -> Self {
        let mut child =
            command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the executable starts");
        let (sender, lines) = sync_channel(LINES_WAITING_MAX);
        let output = child.stdout.take().expect("it is piped");
        let errors = child.stderr.take().expect("it is piped");
        let to_output = sender.clone();
        thread::spawn(move || {
            BufReader::new(output).lines().map_while(Result::ok).try_for_each(|l| to_output.send(l))
        });
        thread::spawn(move || {
            BufReader::new(errors).lines().map_while(Result::ok).try_for_each(|l| sender.send(l))
        });
        Self { child, lines, seen: Vec::new(), starting_server: None }
    }

    /// Starts a server on a port that the test has just released. The system may lend that port to another test's client
    /// first. So until the server listens, a wait for its output starts it again whenever it finds the port taken.
    ///
    /// # Panics
    /// If the command cannot be started.
    #[must_use]
    pub fn start_server(mut command: Command) -> Self {
        let mut server = Self::start(&mut command);
        server.starting_server = Some(command);
        server
    }

    /// Waits for a line that contains `text`, and returns it.
    ///
    /// # Panics
    /// If no such line arrives in time.
    pub fn wait_for(&mut self, text: &str) -> String {
        self.wait_for_any(&[text])
    }

    /// As [`Process::wait_for`], but a line that an earlier wait has consumed counts too.
    ///
    /// # Panics
    /// If no such line arrives in time.
    pub fn wait_until_printed(&mut self, text: &str) -> String {
        let earlier = self.seen.iter().find(|line| line.contains(text)).cloned();
        earlier.unwrap_or_else(|| self.wait_for(text))
    }

    /// As [`Process::wait_for`], for a line that contains any of `texts`.
    ///
    /// # Panics
    /// If no such line arrives in time.
    pub fn wait_for_any(&mut self, texts: &[&str]) -> String {
        let deadline = Instant::now() + TIMEOUT;
        let mut restarts = Polling::within(TIMEOUT);
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            match self.lines.recv_timeout(left) {
                Ok(line) => {
                    self.seen.push(line.clone());
                    if line.contains(LISTENING) {
                        self.starting_server = None;
                    }
                    if line.contains(PORT_IS_TAKEN)
                        && let Some(command) = self.starting_server.take()
                    {
                        assert!(restarts.pause(), "the port stays taken: {line}");
                        self.kill();
                        *self = Self::start_server(command);
                    }
                    if texts.iter().any(|text| line.contains(text)) {
                        return line;
                    }
                }
                Err(error) => {
                    let texts = texts.join("` or `");
                    let seen = self.seen.join("\n");
                    let state = match error {
                        RecvTimeoutError::Timeout => "still running",
                        RecvTimeoutError::Disconnected => "finished",
                    };
                    panic!("no line with `{texts}` from a process that is {state}; its output:\n{seen}")
                }
            }
        }
    }

    /// Consumes the lines that have arrived, so that the next wait finds only a later one.
    pub fn skip_output(&mut self) {
        self.seen.extend(self.lines.try_iter());
    }

    /// Returns the last 40 lines of output, for a failure message. Consumes all unread lines.
    #[must_use]
    pub fn recent_output(&self) -> String {
        let lines: Vec<String> = self.seen.iter().cloned().chain(self.lines.try_iter()).collect();
        lines[lines.len().saturating_sub(40)..].join("\n")
    }

    #[must_use]
    pub fn id(&self) -> u32 {
        self.child.id()
    }

    /// Returns the resident memory in KiB.
    ///
    /// # Panics
    /// If the system does not report it.
    #[must_use]
    pub fn resident_kib(&self) -> u64 {
        self.status_kib("VmRSS:")
    }

    /// Returns the largest resident memory so far in KiB.
    ///
    /// # Panics
    /// If the system does not report it.
    #[must_use]
    pub fn peak_resident_kib(&self) -> u64 {
        self.status_kib("VmHWM:")
    }

    fn status_kib(&self, field: &str) -> u64 {
        let path = format!("/proc/{}/status", self.child.id());
        let status = std::fs::read_to_string(path).expect("a running process has a status");
        let line = status.lines().find(|line| line.starts_with(field)).expect("a line for the field");
        line.split_whitespace().nth(1).and_then(|kib| kib.parse().ok()).expect("a number of KiB")
    }

    /// Sends SIGINT, as Ctrl-C does.
    ///
    /// # Panics
    /// If the signal cannot be sent.
    pub fn interrupt(&self) {
        self.signal("INT");
    }

    /// Suspends the process, like a machine that goes to sleep, until [`Process::resume`]. Returns once all
    /// its threads have stopped.
    ///
    /// # Panics
    /// If the signal cannot be sent, or the process does not stop.
    pub fn suspend(&self) {
        self.signal("STOP");
        // The signal only wakes one thread. The others run on until that one gets a core.
        let mut polling = Polling::within(TIMEOUT);
        while self.has_running_thread() {
            assert!(polling.pause(), "the process does not stop");
        }
    }

    /// Resumes the process after [`Process::suspend`].
    ///
    /// # Panics
    /// If the signal cannot be sent.
    pub fn resume(&self) {
        self.signal("CONT");
    }

    /// Sends SIGTERM, as a service manager does.
    pub fn terminate(&self) {
        self.signal("TERM");
    }

    /// Returns the `/proc` directories of the process's children.
    #[must_use]
    pub fn children(&self) -> Vec<PathBuf> {
        let parent = format!("\nPPid:\t{}\n", self.child.id());
        let all = std::fs::read_dir("/proc").into_iter().flatten().flatten().map(|entry| entry.path());
        all.filter(|path| {
            std::fs::read_to_string(path.join("status")).is_ok_and(|status| status.contains(&parent))
        })
        .collect()
    }

    /// Returns whether `/proc` shows a thread that is neither stopped nor dead.
    fn has_running_thread(&self) -> bool {
        let threads =
            std::fs::read_dir(format!("/proc/{}/task", self.child.id())).into_iter().flatten().flatten();
        threads
            .filter_map(|thread| std::fs::read_to_string(thread.path().join("status")).ok())
            .any(|status| !["T", "Z", "X"].iter().any(|state| status.contains(&format!("\nState:\t{state}"))))
    }

    /// Sends the signal with this name, such as `HUP`.
    ///
    /// # Panics
    /// If the signal cannot be sent.
    pub fn signal(&self, name: &str) {
        // Every shell has a `kill` builtin, but not every machine has the binary.
        let sent = Command::new("sh").args(["-c", &format!("kill -{name} {}", self.child.id())]).status();
        assert!(sent.is_ok_and(|status| status.success()), "our own child can be signalled");
    }

    /// Kills the process with SIGKILL, to simulate a crash.
    ///
    /// # Panics
    /// If the process cannot be killed.
    pub fn kill(&mut self) {
        self.child.kill().expect("our own child can be killed");
        self.child.wait().expect("our own child can be waited for");
    }

    /// Waits for the process to exit, and returns its exit code and all of its output.
    ///
    /// # Panics
    /// If the process does not exit in time.
    pub fn wait(self) -> (Option<i32>, String) {
        self.wait_within(TIMEOUT)
    }

    /// As [`Process::wait`], with a custom timeout.
    ///
    /// # Panics
    /// If the process does not exit within `timeout`.
    pub fn wait_within(mut self, timeout: Duration) -> (Option<i32>, String) {
        self.finish(timeout)
    }

    /// Sends SIGINT if the process is still running, and waits for it to exit.
    ///
    /// # Panics
    /// If the process does not exit in time.
    pub fn end(&mut self) {
        if matches!(self.child.try_wait(), Ok(None)) {
            self.interrupt();
        }
        self.finish(TIMEOUT);
    }

    fn finish(&mut self, timeout: Duration) -> (Option<i32>, String) {
        let deadline = Instant::now() + timeout;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            match self.lines.recv_timeout(left) {
                Ok(line) => self.seen.push(line),
                Err(RecvTimeoutError::Disconnected) => break,
                Err(RecvTimeoutError::Timeout) => {
                    panic!("the process does not exit; its output:\n{}", self.seen.join("\n"))
                }
            }
        }
        let status = self.child.wait().expect("our own child can be waited for");
        (status.code(), std::mem::take(&mut self.seen).join("\n"))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
