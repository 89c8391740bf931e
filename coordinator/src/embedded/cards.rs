//! Decides whether an embedded cluster may use cards, and starts the process that then holds its workers.

use std::{
    env,
    ffi::OsString,
    io::{self, Write as _},
    path::Path,
    process::Stdio,
};

use cli::worker_args::GpuDrivingArgs;
use job::{plan::Plan, policy::Policy, task::Weight};
use serde_json::Value;
use tokio::{
    io::{AsyncBufReadExt as _, BufReader},
    process::{Child, ChildStderr, Command},
};
use tracing::warn;
use transport::task;
use wire::{domain::Axis, idle_card::IdleCardCause, token::Token};
use worker::embedded::{CoreSharing, EmbeddedWorkers};

use crate::exit::CommandError;

/// On Linux, a card needs one of these: the nodes of Mesa's drivers, of NVIDIA's, or of WSL.
const CARD_PATHS: [&str; 4] = ["/dev/dri", "/dev/nvidiactl", "/proc/driver/nvidia", "/dev/dxg"];
/// These name Vulkan drivers, which may reach a card in another way.
const DRIVER_VARIABLES: [&str; 3] = ["VK_DRIVER_FILES", "VK_ADD_DRIVER_FILES", "VK_ICD_FILENAMES"];

/// Which local GPUs an embedded cluster uses.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum GpuUse {
    None,
    /// Like `None`. If the machine seems to have a card, the result gives this cause.
    Closed(IdleCardCause),
    /// The cores begin at once, and hardware GPUs join them if the job lasts.
    WhereFaster,
    /// The policy needs a GPU's ballot. The job waits until the GPUs are open, and takes a software adapter if there is no
    /// other.
    Needed,
    /// Like `Needed`, and the GPUs get every task that they can compute.
    Preferred,
}

impl GpuUse {
    #[must_use]
    pub fn for_job(plan: &Plan, policy: &Policy, prefers_gpu: bool) -> Self {
        let is_light = || {
            plan.tasks() == 1
                && !plan.may_usually_grow()
                && plan.task(0).is_some_and(|task| task.weight() != Weight::Heavy)
        };
        match () {
            () if !plan.may_use_card() => Self::Closed(IdleCardCause::NoKernel),
            () if prefers_gpu => Self::Preferred,
            () if plan.has_kernel()
                && policy.distinct.iter().any(|axis| matches!(axis, Axis::Engine | Axis::Device)) =>
            {
                Self::Needed
            }
            () if is_light() => Self::Closed(IdleCardCause::TooSmall),
            () if may_have_card() => Self::WhereFaster,
            () => Self::None,
        }
    }

    /// Returns why no card computes while the workers run in this process, if the machine seems to have one.
    pub(super) fn closed_cause(self) -> Option<IdleCardCause> {
        let cause = match self {
            Self::None => return None,
            Self::Closed(cause) => cause,
            Self::WhereFaster | Self::Needed | Self::Preferred => IdleCardCause::NoProcess,
        };
        worker::machine::card_signs::seems_to_have_card().then_some(cause)
    }
}

/// Answers without loading a driver.
fn may_have_card() -> bool {
    cfg!(not(target_os = "linux"))
        || CARD_PATHS.iter().any(|path| Path::new(path).exists())
        || DRIVER_VARIABLES.iter().any(|name| env::var_os(name).is_some())
}

/// Writes the token to a private file, and returns the argument that names it. Other users may enter the folder.
fn write_token(folder: &Path, token: &str) -> io::Result<OsString> {
    let path = folder.join("token");
    system::files::create_private_file(&path)?.write_all(token.as_bytes())?;
    let mut argument = OsString::from("@");
    argument.push(path);
    Ok(argument)
}

/// Returns a command for the executable `worker` beside this one, with the flags that choose and drive the cards.
fn worker_command(choices: &[String], driving: GpuDrivingArgs) -> io::Result<Command> {
    let mut command =
        Command::new(env::current_exe()?.with_file_name(format!("worker{}", env::consts::EXE_SUFFIX)));
    command.args(["--config", ""]).args(driving.flags());
    command.args(choices.iter().map(|choice| format!("--gpu={choice}")));
    Ok(command)
}

/// Fails if a value of `--gpu` matches no adapter.
pub(super) async fn check_choices(choices: &[String], driving: GpuDrivingArgs) -> Result<(), CommandError> {
    if choices.is_empty() {
        return Ok(());
    }
    let check = async {
        worker_command(choices, driving)?
            .arg("--check-gpu")
            .stdin(Stdio::null())
            .kill_on_drop(true)
            .output()
            .await
    };
    let output = check.await.map_err(|error| {
        CommandError::Input(format!("--gpu needs the executable `worker` beside this one ({error})"))
    })?;
    if output.status.success() {
        return Ok(());
    }
    // A driver may have printed lines before the worker's error.
    let messages = String::from_utf8_lossy(&output.stderr);
    let error = messages.rsplit_once("error: --gpu: ").map_or(&*messages, |(_, error)| error);
    Err(CommandError::Input(format!("--gpu: {}", error.trim())))
}

/// Starts `workers` in the executable `worker` beside this one. It exits when its standard input is closed.
pub(super) fn start_process(
    workers: &EmbeddedWorkers,
    token: &Token,
    gpus: GpuUse,
    choices: &[String],
    driving: GpuDrivingArgs,
) -> io::Result<Child> {
    let at_token = write_token(&workers.dir, &token.to_text())?;
    let mut command = worker_command(choices, driving)?;
    command.args(["--log", "off,worker::gpus=warn", "--log-format", "json"]);
    command.arg("--join").arg(at_token);
    command.arg("--state-dir").arg(&workers.dir);
    command.arg("--copies").arg(workers.honest.to_string());
    command.arg("--embedded").arg(if gpus == GpuUse::WhereFaster { "hardware" } else { "any" });
    command.args((gpus == GpuUse::Preferred).then_some("--prefer-gpu"));
    command.args(workers.liar.then_some("--embedded-liar"));
    command.args((workers.cores == CoreSharing::InTurns).then_some("--embedded-turns"));
    command.args(workers.hands_over.then_some("--embedded-handover"));
    let mut child = command
        .stdin(Stdio::piped())
        .stdout(Stdio::null())
        .stderr(Stdio::piped())
        .kill_on_drop(true)
        .spawn()?;
    if let Some(log) = child.stderr.take() {
        task::spawn(repeat_failures(log));
    }
    Ok(child)
}

/// Logs the failures of cards, and drops what their drivers print.
async fn repeat_failures(log: ChildStderr) {
    let mut lines = BufReader::new(log).split(b'\n');
    while let Ok(Some(line)) = lines.next_segment().await {
        let event: Value = serde_json::from_slice(&line).unwrap_or_default();
        if let Some(message) = event["fields"]["message"].as_str() {
            warn!(error = event["fields"]["error"].as_str(), "{message}");
        }
    }
}

#[cfg(test)]
mod tests {
    use job::JobSpec;

    use super::*;

    #[test]
    fn other_users_cannot_read_the_token() {
        let folder = tempfile::tempdir().expect("a folder");
        write_token(folder.path(), "secret").expect("room");
        let file = std::fs::File::open(folder.path().join("token")).expect("it was written");
        assert!(!system::files::is_open_to_others(&file));
    }

    #[test]
    fn decimals_get_a_card_from_a_million_on() {
        for (decimals, expected) in
            [(999_999, GpuUse::Closed(IdleCardCause::NoKernel)), (1_000_000, GpuUse::Preferred)]
        {
            let text = format!(
                "name = \"e\"\nkind = \"digits\"\n[digits]\nconstant = \"e\"\ndecimals = {decimals}\n"
            );
            let spec = JobSpec::parse(&text).expect("a job");
            let plan = Plan::new(&spec, None).expect("a plan");
            assert_eq!(GpuUse::for_job(&plan, &spec.policy, true), expected);
        }
    }
}
