//! Builds the project's executables, runs them as child processes without the user's settings, and measures
//! their CPU time.

use std::{
    env,
    error::Error,
    fs,
    io::{BufRead, BufReader, Read},
    path::Path,
    process::{Child, Command, Stdio},
    sync::mpsc::{SyncSender, sync_channel},
    thread,
};

use nix::{
    sys::{
        resource::{UsageWho, getrusage},
        signal::{Signal, kill},
        time::{TimeVal, TimeValLike},
    },
    unistd::Pid,
};

/// The maximum number of buffered output lines. Beyond it, the child blocks when it writes.
const LINES_WAITING_MAX: usize = 64 * 1024;

/// Returns a command for cargo, in the workspace.
#[must_use]
pub fn cargo() -> Command {
    let mut command = Command::new(env::var_os("CARGO").unwrap_or_else(|| "cargo".into()));
    command.current_dir(concat!(env!("CARGO_MANIFEST_DIR"), "/.."));
    command
}

/// Builds `coordinator` and `worker` in the release profile, unless they are up to date.
///
/// # Errors
/// Fails if cargo cannot be run or the build fails.
pub fn build() -> Result<(), Box<dyn Error>> {
    build_with(&[])
}

/// Like [`build`], but also builds `packages`.
///
/// # Errors
/// Fails if cargo cannot be run or the build fails.
pub fn build_with(packages: &[&str]) -> Result<(), Box<dyn Error>> {
    let mut command = cargo();
    command.args(["build", "--quiet", "--release", "-p", "quorate-coordinator", "-p", "quorate-worker"]);
    command.args(packages.iter().flat_map(|package| ["-p", package]));
    let status = command.status()?;
    if status.success() { Ok(()) } else { Err(format!("the executables cannot be built: {status}").into()) }
}

/// Returns a command for one of the project's executables, with all `QUORATE_` variables removed.
///
/// # Errors
/// Fails if the executable is not built.
pub fn command(name: &str) -> Result<Command, Box<dyn Error>> {
    let path = quorate_tests::executables::profile_folder().join(name);
    if !path.exists() {
        return Err(format!("{} is missing; run this with `cargo bench`", path.display()).into());
    }
    Ok(command_at(&path))
}

/// Like [`command`], for an executable anywhere.
#[must_use]
pub fn command_at(path: &Path) -> Command {
    let mut command = Command::new(path);
    for (key, _) in env::vars_os().filter(|(key, _)| key.to_string_lossy().starts_with("QUORATE_")) {
        command.env_remove(key);
    }
    command.stdin(Stdio::null());
    command
}

/// Runs a command to completion and returns its standard output.
///
/// # Errors
/// Fails if the command cannot be started or fails.
pub fn run(command: &mut Command) -> Result<Vec<u8>, Box<dyn Error>> {
    let output = command.output()?;
    if output.status.success() {
        return Ok(output.stdout);
    }
    let errors = String::from_utf8_lossy(&output.stderr).into_owned();
    Err(format!("{} failed with {}: {errors}", command.get_program().display(), output.status).into())
}

/// Runs a command to completion and returns its standard output and the CPU seconds of all its threads.
///
/// # Errors
/// Fails if the command cannot be started or fails.
pub fn run_timed(command: &mut Command) -> Result<(Vec<u8>, f64), Box<dyn Error>> {
    let before = children_cpu_s()?;
    let printed = run(command)?;
    Ok((printed, children_cpu_s()? - before))
}

/// Returns the user plus system CPU seconds of this process.
///
/// # Errors
/// Fails if `getrusage` fails.
pub fn own_cpu_s() -> Result<f64, Box<dyn Error>> {
    let usage = getrusage(UsageWho::RUSAGE_SELF)?;
    Ok(seconds(usage.user_time()) + seconds(usage.system_time()))
}

/// Returns the user plus system CPU seconds of another running process.
///
/// # Errors
/// Fails if no process has this id.
pub fn cpu_s_of(process: u32) -> Result<f64, Box<dyn Error>> {
    let malformed = || format!("/proc/{process}/stat has an unexpected format");
    let stat = fs::read_to_string(format!("/proc/{process}/stat"))?;
    let (_, fields) = stat.rsplit_once(')').ok_or_else(malformed)?;
    let times: Vec<f64> =
        fields.split_whitespace().skip(11).take(2).map_while(|ticks| ticks.parse().ok()).collect();
    let [user, system] = times[..] else { return Err(malformed().into()) };
    // Linux reports these times in hundredths of a second, regardless of the scheduler's tick rate.
    Ok((user + system) / 100.0)
}

/// Returns the user plus system CPU seconds of all children that have exited.
fn children_cpu_s() -> Result<f64, Box<dyn Error>> {
    let usage = getrusage(UsageWho::RUSAGE_CHILDREN)?;
    Ok(seconds(usage.user_time()) + seconds(usage.system_time()))
}

#[expect(clippy::cast_precision_loss, reason = "2^53 microseconds are enough")]
fn seconds(time: TimeVal) -> f64 {
    time.num_microseconds() as f64 / 1e6
}

/// A child process that is killed when this handle is dropped.
#[derive(Debug)]
pub struct BackgroundProcess(Child);

impl BackgroundProcess {
    /// Starts a command, waits until it prints a line that contains `text`, and returns that line too.
    ///
    /// # Errors
    /// Fails if the command cannot be started or exits without printing such a line.
    pub fn start(command: &mut Command, text: &str) -> Result<(Self, String), Box<dyn Error>> {
        let mut child = command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn()?;
        let (sender, lines) = sync_channel(LINES_WAITING_MAX);
        if let Some(output) = child.stdout.take() {
            forward_lines(output, sender.clone());
        }
        if let Some(errors) = child.stderr.take() {
            forward_lines(errors, sender);
        }
        let process = Self(child);
        match lines.iter().find(|line| line.contains(text)) {
            Some(line) => Ok((process, line)),
            None => {
                Err(format!("{} ended without a line with `{text}`", command.get_program().display()).into())
            }
        }
    }
}

/// Forwards lines to `lines`. Keeps reading after the receiver is dropped, so that the child never blocks on
/// its pipe.
fn forward_lines(output: impl Read + Send + 'static, lines: SyncSender<String>) {
    thread::spawn(move || {
        for line in BufReader::new(output).lines().map_while(Result::ok) {
            // The receiver is dropped once the awaited line has arrived.
            let _ = lines.send(line);
        }
    });
}

impl BackgroundProcess {
    #[must_use]
    pub fn id(&self) -> u32 {
        self.0.id()
    }

    pub fn is_running(&mut self) -> bool {
        matches!(self.0.try_wait(), Ok(None))
    }

    /// Sends SIGTERM, as a service manager does, and waits for the exit.
    ///
    /// # Errors
    /// Fails if the process cannot be signalled.
    pub fn terminate(&mut self) -> Result<(), Box<dyn Error>> {
        kill(Pid::from_raw(self.id().try_into()?), Signal::SIGTERM)?;
        self.0.wait()?;
        Ok(())
    }
}

impl Drop for BackgroundProcess {
    fn drop(&mut self) {
        // The process may have exited already.
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}
