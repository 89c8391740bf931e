//! A started program: its lines as they come, its end, and no way to outlive the test.

use std::{
    io::{BufRead, BufReader},
    path::PathBuf,
    process::{Child, Command, Output, Stdio},
    sync::mpsc::{Receiver, RecvTimeoutError, sync_channel},
    thread,
    time::{Duration, Instant},
};

/// So many lines wait to be read; beyond them the program waits when it writes.
const LINES_WAITING_MAX: usize = 64 * 1024;

/// How long a test waits for anything before it fails.
pub const PATIENCE: Duration = Duration::from_mins(3);

/// The path of one of our programs, built beside the test.
///
/// # Panics
/// When it was not built: `make test` builds it first.
#[must_use]
pub fn program(name: &str) -> PathBuf {
    let test = std::env::current_exe().expect("a test knows its own path");
    let folder = test.parent().and_then(|deps| deps.parent()).expect("tests are in target/PROFILE/deps");
    let path = folder.join(name);
    assert!(path.exists(), "{} is missing; `cargo build --workspace --bins` makes it", path.display());
    path
}

/// A command without any of the user's own settings: no variable and no configuration file.
#[must_use]
pub fn command(name: &str) -> Command {
    let mut command = Command::new(program(name));
    for (key, _) in std::env::vars().filter(|(key, _)| key.starts_with("QUORATE_")) {
        command.env_remove(key);
    }
    // Nor a coordinator that let this user in before: whoever needs a state folder names one.
    command.env("XDG_STATE_HOME", "/no-such-folder").env("QUORATE_CONFIG", "").stdin(Stdio::null());
    command
}

/// Runs a command to its end.
///
/// # Panics
/// When it cannot be started.
pub fn run(command: &mut Command) -> Output {
    command.output().expect("the program starts")
}

/// What a command printed that must succeed.
///
/// # Panics
/// When it does not.
#[expect(clippy::must_use_candidate, reason = "that it succeeds is often all that is wanted")]
pub fn succeeds(output: &Output) -> String {
    assert!(output.status.success(), "{output:?}");
    String::from_utf8_lossy(&output.stdout).trim().to_owned()
}

/// Standard output, then standard error.
#[must_use]
pub fn printed(output: &Output) -> String {
    String::from_utf8_lossy(&[&output.stdout[..], &output.stderr].concat()).into_owned()
}

/// Observes until the observation is the expected one, and returns it.
///
/// # Panics
/// After [`PATIENCE`].
#[track_caller]
pub fn until<T: std::fmt::Debug>(mut observe: impl FnMut() -> T, is_expected: impl Fn(&T) -> bool) -> T {
    let deadline = Instant::now() + PATIENCE;
    loop {
        let seen = observe();
        if is_expected(&seen) {
            return seen;
        }
        assert!(Instant::now() < deadline, "it stayed {seen:?}");
    }
}

/// A program that runs beside the test.
pub struct Process {
    child: Child,
    lines: Receiver<String>,
    seen: Vec<String>,
}

impl Process {
    /// Starts a command and listens to its output and its errors.
    ///
    /// # Panics
    /// When it cannot be started.
    #[must_use]
    pub fn start(command: &mut Command) -> Self {
        let mut child =
            command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("the program starts");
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
        Self { child, lines, seen: Vec::new() }
    }

    /// Waits for a line that contains `text`, and returns it.
    ///
    /// # Panics
    /// When none comes in time.
    pub fn wait_for(&mut self, text: &str) -> String {
        self.wait_for_any(&[text])
    }

    /// As [`Process::wait_for`], for a line with any of these texts.
    ///
    /// # Panics
    /// When none comes in time.
    pub fn wait_for_any(&mut self, texts: &[&str]) -> String {
        let deadline = Instant::now() + PATIENCE;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            match self.lines.recv_timeout(left) {
                Ok(line) => {
                    self.seen.push(line.clone());
                    if texts.iter().any(|text| line.contains(text)) {
                        return line;
                    }
                }
                Err(why) => {
                    let (texts, seen) = (texts.join("` or `"), self.seen.join("\n"));
                    let state = match why {
                        RecvTimeoutError::Timeout => "still running",
                        RecvTimeoutError::Disconnected => "at its end",
                    };
                    panic!("no line with `{texts}` from a process that is {state}; there was:\n{seen}")
                }
            }
        }
    }

    /// The last lines that it printed, for the message of a test that fails; what was not yet waited for is gone then.
    #[must_use]
    pub fn last_words(&self) -> String {
        let lines: Vec<String> = self.seen.iter().cloned().chain(self.lines.try_iter()).collect();
        lines[lines.len().saturating_sub(40)..].join("\n")
    }

    /// The memory that it holds, in KiB.
    ///
    /// # Panics
    /// When the system does not tell.
    #[must_use]
    pub fn resident_kib(&self) -> u64 {
        let path = format!("/proc/{}/status", self.child.id());
        let status = std::fs::read_to_string(path).expect("a running process has a status");
        let line = status.lines().find(|line| line.starts_with("VmRSS:")).expect("it tells its memory");
        line.split_whitespace().nth(1).and_then(|kib| kib.parse().ok()).expect("a number of KiB")
    }

    /// Asks it to stop as Ctrl-C does.
    ///
    /// # Panics
    /// When the signal cannot be sent.
    pub fn interrupt(&self) {
        self.signal("INT");
    }

    /// Stops it in the middle of whatever it does, as a machine that sleeps, until [`Process::go_on`].
    ///
    /// # Panics
    /// When the signal cannot be sent.
    pub fn stop(&self) {
        self.signal("STOP");
    }

    /// Lets it go on after [`Process::stop`].
    ///
    /// # Panics
    /// When the signal cannot be sent.
    pub fn go_on(&self) {
        self.signal("CONT");
    }

    /// Asks it to stop as a service manager does.
    pub fn terminate(&self) {
        self.signal("TERM");
    }

    /// The folders in `/proc` of the processes that it started.
    #[must_use]
    pub fn children(&self) -> Vec<PathBuf> {
        let parent = format!("\nPPid:\t{}\n", self.child.id());
        let all = std::fs::read_dir("/proc").into_iter().flatten().flatten().map(|entry| entry.path());
        all.filter(|path| {
            std::fs::read_to_string(path.join("status")).is_ok_and(|status| status.contains(&parent))
        })
        .collect()
    }

    fn signal(&self, name: &str) {
        // `kill` is in every shell, and not on every machine.
        let sent = Command::new("sh").args(["-c", &format!("kill -{name} {}", self.child.id())]).status();
        assert!(sent.is_ok_and(|status| status.success()), "our own child can be signalled");
    }

    /// Ends it as a power cut would: SIGKILL, no goodbye.
    ///
    /// # Panics
    /// When the system refuses.
    pub fn kill(&mut self) {
        self.child.kill().expect("our own child can be killed");
        self.child.wait().expect("our own child can be waited for");
    }

    /// Waits for its end; returns the exit code and everything it printed.
    ///
    /// # Panics
    /// When it does not end in time.
    pub fn wait(self) -> (Option<i32>, String) {
        self.wait_within(PATIENCE)
    }

    /// As [`Process::wait`], for one that has much to do.
    ///
    /// # Panics
    /// When it does not end within `patience`.
    pub fn wait_within(mut self, patience: Duration) -> (Option<i32>, String) {
        self.finish(patience)
    }

    /// Ends it as Ctrl-C does if it still runs, and waits until it is gone.
    ///
    /// # Panics
    /// When it does not end in time.
    pub fn end(&mut self) {
        if matches!(self.child.try_wait(), Ok(None)) {
            self.interrupt();
        }
        self.finish(PATIENCE);
    }

    fn finish(&mut self, patience: Duration) -> (Option<i32>, String) {
        let deadline = Instant::now() + patience;
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            match self.lines.recv_timeout(left) {
                Ok(line) => self.seen.push(line),
                Err(RecvTimeoutError::Disconnected) => break,
                Err(RecvTimeoutError::Timeout) => {
                    panic!("it does not end; it said:\n{}", self.seen.join("\n"))
                }
            }
        }
        let status = self.child.wait().expect("our own child can be waited for");
        (status.code(), std::mem::take(&mut self.seen).join("\n"))
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // It may have ended by itself.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
