//! Dispatches the command line of `coordinator` to the module that implements each command.

mod abandon;
mod agreed;
mod ask;
mod backup;
mod bench;
mod check;
mod digits;
mod example;
mod find_members;
mod first_start;
mod forget;
pub mod gateway;
pub mod language;
mod ledger;
mod ledger_archive;
mod ledger_show;
mod ledger_view;
#[cfg(unix)]
mod lock;
mod locks;
mod members;
mod nodes;
mod pause;
mod peer;
mod policies;
mod probe;
pub mod query;
mod recover;
mod revoke;
mod rotate_key;
mod screen;
mod serve;
mod session;
mod shards;
mod simulate;
mod simulate_fleets;
mod simulate_peers;
mod simulation_report;
mod standby;
mod submit;
mod token;
mod unit_table;
mod verify;
mod watch;

use std::{io, process::ExitCode};

use cli::{
    ExecutableInfo,
    console::{self, ConsoleUse},
    paths,
};
use system::UnixFeature;
use tokio::runtime::{Builder, Runtime};

use crate::{
    arguments::{BenchCommand, CoordinatorArgs, CoordinatorCommand},
    exit::{CommandError, DONE},
};

/// The executable's settings table and default settings.
pub const EXECUTABLE: ExecutableInfo = ExecutableInfo {
    table: "coordinator",
    log: "warn",
    command_groups: crate::arguments::COMMAND_GROUPS,
    usage_tip: digits::usage_tip,
    computed_default: |key| match key {
        "state_dir" => Some(paths::state("coordinator").display().to_string()),
        "name" => Some(cli::host_name()),
        "threads" => std::thread::available_parallelism().ok().map(|threads| threads.to_string()),
        _ => None,
    },
};

/// Runs one command to completion.
///
/// # Errors
/// Returns the command's [`CommandError`], which determines the exit code.
pub fn block_on(command: CoordinatorCommand) -> Result<ExitCode, CommandError> {
    unix_feature(&command).map_or(Ok(()), UnixFeature::require)?;
    if let Some(usage) = console_use(&command) {
        console::decouple(usage);
    }
    let runtime = runtime(&command).map_err(CommandError::Runtime)?;
    let result = runtime.block_on(run(command));
    // Do not wait for blocking tasks: all required work is complete.
    runtime.shutdown_background();
    result
}

/// Returns `None` for a command that may wait for its console. `lock` decouples itself, once it has blocked its signals.
fn console_use(command: &CoordinatorCommand) -> Option<ConsoleUse> {
    match command {
        CoordinatorCommand::Serve(_) | CoordinatorCommand::Peer(_) => Some(ConsoleUse::Node),
        CoordinatorCommand::Submit(_)
        | CoordinatorCommand::Digits(_)
        | CoordinatorCommand::Ask(_)
        | CoordinatorCommand::Screen(_)
        | CoordinatorCommand::Watch(_) => Some(ConsoleUse::Command),
        _ => None,
    }
}

/// Returns what the command needs that Windows lacks.
fn unix_feature(command: &CoordinatorCommand) -> Option<UnixFeature> {
    match command {
        CoordinatorCommand::Serve(_)
        | CoordinatorCommand::Peer(_)
        | CoordinatorCommand::Token(_)
        | CoordinatorCommand::Recover(_)
        | CoordinatorCommand::Backup(_)
        | CoordinatorCommand::Ledger(_) => Some(UnixFeature::Serving),
        CoordinatorCommand::Bench(arguments) => match &arguments.command {
            BenchCommand::Agreement(arguments) => arguments.durable.then_some(UnixFeature::Serving),
        },
        CoordinatorCommand::Open { .. } | CoordinatorCommand::Top(_) => Some(UnixFeature::Gateway),
        _ => None,
    }
}

/// Builds the runtime for a command. A question to a remote coordinator takes a few milliseconds, and wakeups
/// between threads would be a large part of that. Only commands that serve, compute or write much data get a
/// multi-threaded runtime.
fn runtime(command: &CoordinatorCommand) -> io::Result<Runtime> {
    let is_multi_threaded = match command {
        CoordinatorCommand::Ask(arguments) => arguments.embedded || arguments.reach.coordinator.is_none(),
        CoordinatorCommand::Verify(arguments) => arguments.constant.is_some(),
        CoordinatorCommand::Status(_)
        | CoordinatorCommand::Workers(_)
        | CoordinatorCommand::Clients(_)
        | CoordinatorCommand::Members(_)
        | CoordinatorCommand::Probe(_)
        | CoordinatorCommand::Propose(_)
        | CoordinatorCommand::Get(_)
        | CoordinatorCommand::Delete(_)
        | CoordinatorCommand::Lock(_)
        | CoordinatorCommand::Locks(_)
        | CoordinatorCommand::Shards(_)
        | CoordinatorCommand::Remove(_)
        | CoordinatorCommand::Abandon(_)
        | CoordinatorCommand::Forget(_)
        | CoordinatorCommand::Readmit(_)
        | CoordinatorCommand::Drain(_)
        | CoordinatorCommand::Share(_)
        | CoordinatorCommand::Pause(_)
        | CoordinatorCommand::Resume(_)
        | CoordinatorCommand::Revoke(_)
        | CoordinatorCommand::RotateKey(_)
        | CoordinatorCommand::Token(_)
        | CoordinatorCommand::Ledger(_)
        | CoordinatorCommand::Recover(_)
        | CoordinatorCommand::Backup(_)
        | CoordinatorCommand::Simulate(_)
        | CoordinatorCommand::Example(_)
        | CoordinatorCommand::Check(_)
        | CoordinatorCommand::Open { .. }
        | CoordinatorCommand::Top(_)
        | CoordinatorCommand::Completions { .. } => false,
        CoordinatorCommand::Serve(_)
        | CoordinatorCommand::Peer(_)
        | CoordinatorCommand::Submit(_)
        | CoordinatorCommand::Digits(_)
        | CoordinatorCommand::Screen(_)
        | CoordinatorCommand::Watch(_)
        | CoordinatorCommand::Result(_)
        | CoordinatorCommand::Bench(_) => true,
    };
    let mut builder =
        if is_multi_threaded { Builder::new_multi_thread() } else { Builder::new_current_thread() };
    builder.enable_all().build()
}

async fn run(command: CoordinatorCommand) -> Result<ExitCode, CommandError> {
    match command {
        CoordinatorCommand::Serve(arguments) => serve::run(arguments).await,
        CoordinatorCommand::Peer(arguments) => Box::pin(peer::run(*arguments)).await,
        CoordinatorCommand::Submit(arguments) => Box::pin(submit::run(arguments)).await,
        CoordinatorCommand::Screen(arguments) => Ok(Box::pin(screen::run(arguments)).await),
        CoordinatorCommand::Watch(arguments) => watch::run(arguments).await,
        CoordinatorCommand::Propose(arguments) => agreed::propose(arguments).await,
        CoordinatorCommand::Get(arguments) => agreed::get(arguments).await,
        CoordinatorCommand::Delete(arguments) => agreed::delete(arguments).await,
        #[cfg(windows)]
        CoordinatorCommand::Lock(_) => Err(UnixFeature::Locks.into()),
        #[cfg(unix)]
        CoordinatorCommand::Lock(arguments) => Box::pin(lock::run(arguments)).await,
        CoordinatorCommand::Locks(arguments) => locks::run(arguments).await,
        CoordinatorCommand::Shards(arguments) => shards::run(arguments).await,
        CoordinatorCommand::Example(arguments) => example::run(&arguments),
        CoordinatorCommand::Check(arguments) => check::run(&arguments),
        CoordinatorCommand::Ask(arguments) => Ok(ask::run(arguments).await),
        CoordinatorCommand::Digits(arguments) => Box::pin(digits::run(arguments)).await,
        CoordinatorCommand::Status(arguments) => query::status(arguments).await,
        CoordinatorCommand::Workers(arguments) => nodes::workers(arguments).await,
        CoordinatorCommand::Clients(arguments) => nodes::clients(arguments).await,
        CoordinatorCommand::Members(arguments) => members::run(arguments).await,
        CoordinatorCommand::Probe(arguments) => probe::run(arguments).await,
        CoordinatorCommand::Remove(arguments) => nodes::remove(arguments).await,
        CoordinatorCommand::Result(arguments) => watch::result(arguments).await,
        CoordinatorCommand::Verify(arguments) => verify::run(arguments).await,
        CoordinatorCommand::Abandon(arguments) => abandon::run(arguments).await,
        CoordinatorCommand::Pause(arguments) => pause::run(arguments, true).await,
        CoordinatorCommand::Resume(arguments) => pause::run(arguments, false).await,
        CoordinatorCommand::Drain(arguments) => nodes::drain(arguments).await,
        CoordinatorCommand::Share(arguments) => nodes::share(arguments).await,
        CoordinatorCommand::Forget(arguments) => forget::run(arguments).await,
        CoordinatorCommand::Token(arguments) => token::issue(arguments),
        CoordinatorCommand::Readmit(arguments) => nodes::readmit(arguments).await,
        CoordinatorCommand::Revoke(arguments) => Box::pin(revoke::run(arguments)).await,
        CoordinatorCommand::Recover(arguments) => Box::pin(recover::run(arguments)).await,
        CoordinatorCommand::RotateKey(arguments) => rotate_key::run(arguments).await,
        CoordinatorCommand::Ledger(arguments) => ledger::run(arguments.command).await,
        CoordinatorCommand::Backup(arguments) => backup::run(arguments).await,
        CoordinatorCommand::Bench(arguments) => match arguments.command {
            BenchCommand::Agreement(arguments) => bench::agreement(arguments).await,
        },
        CoordinatorCommand::Simulate(arguments) if arguments.policies => policies::run(&arguments),
        CoordinatorCommand::Simulate(arguments) => match (arguments.peer_worlds, arguments.fleets) {
            (Some(worlds), _) => simulate_peers::run(&arguments, worlds.get()),
            (None, Some(fleets)) => Ok(simulate_fleets::run(&arguments, fleets.get())),
            (None, None) => simulate::run(&arguments),
        },
        CoordinatorCommand::Open { job, read_only } => gateway::open(job.as_deref(), read_only).await,
        CoordinatorCommand::Top(reach) => gateway::top(&reach).await,
        CoordinatorCommand::Completions { shell } => {
            print!("{}", EXECUTABLE.completions::<CoordinatorArgs>(shell));
            Ok(ExitCode::from(DONE))
        }
    }
}
