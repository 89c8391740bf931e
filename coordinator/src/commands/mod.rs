//! Dispatches the command line of `coordinator` to the module that implements each command.

mod abandon;
mod agreed;
mod ask;
mod backup;
mod bench;
mod check;
mod example;
mod forget;
pub mod gateway;
mod held_ledger;
mod ledger;
mod ledger_archive;
mod ledger_show;
mod members;
mod nodes;
mod pause;
mod policies;
pub mod query;
mod serve;
mod session;
mod simulate;
mod standby;
mod submit;
mod telling;
mod token;
mod verify;
mod watch;

use std::{io, process::ExitCode};

use program::{Program, folders};
use tokio::runtime::{Builder, Runtime};

use crate::{
    arguments::{Arguments, BenchWhat, Command},
    exit::{CommandError, DONE},
};

/// The program's settings table and default settings.
pub const PROGRAM: Program = Program {
    table: "coordinator",
    log: "warn",
    computed: |key| (key == "state_dir").then(|| folders::state("coordinator").display().to_string()),
};

/// Runs one command to completion.
///
/// # Errors
/// Returns the command's [`CommandError`], which determines the exit code.
pub fn block_on(command: Command) -> Result<ExitCode, CommandError> {
    let runtime = runtime(&command).map_err(CommandError::Runtime)?;
    let result = runtime.block_on(run(command));
    // Do not wait for blocking tasks: all required work is complete.
    runtime.shutdown_background();
    result
}

/// Builds the runtime for a command. A question to a remote coordinator takes a few milliseconds, and wakeups
/// between threads would be a large part of that. Only commands that serve, compute or write much data get a
/// multi-threaded runtime.
fn runtime(command: &Command) -> io::Result<Runtime> {
    let threads = match command {
        Command::Ask(arguments) => arguments.embedded || arguments.reach.coordinator.is_none(),
        Command::Verify(_)
        | Command::Status(_)
        | Command::Workers(_)
        | Command::Clients(_)
        | Command::Members(_)
        | Command::Propose(_)
        | Command::Get(_)
        | Command::Remove(_)
        | Command::Abandon(_)
        | Command::Forget(_)
        | Command::Readmit(_)
        | Command::Drain(_)
        | Command::Share(_)
        | Command::Pause(_)
        | Command::Resume(_)
        | Command::Revoke(_)
        | Command::Token(_)
        | Command::Ledger(_)
        | Command::Backup(_)
        | Command::Simulate(_)
        | Command::Example(_)
        | Command::Check(_)
        | Command::Open
        | Command::Top(_)
        | Command::Completions { .. } => false,
        Command::Serve(_)
        | Command::Submit(_)
        | Command::Watch(_)
        | Command::Result(_)
        | Command::Bench(_) => true,
    };
    let mut builder = if threads { Builder::new_multi_thread() } else { Builder::new_current_thread() };
    builder.enable_all().build()
}

async fn run(command: Command) -> Result<ExitCode, CommandError> {
    match command {
        Command::Serve(arguments) => serve::run(arguments).await,
        Command::Submit(arguments) => submit::run(arguments).await,
        Command::Watch(arguments) => watch::run(arguments).await,
        Command::Propose(arguments) => agreed::propose(arguments).await,
        Command::Get(arguments) => agreed::get(arguments).await,
        Command::Example(arguments) => example::run(&arguments),
        Command::Check(arguments) => check::run(&arguments),
        Command::Ask(arguments) => Ok(ask::run(arguments).await),
        Command::Status(arguments) => query::status(arguments).await,
        Command::Workers(arguments) => nodes::workers(arguments).await,
        Command::Clients(arguments) => nodes::clients(arguments).await,
        Command::Members(arguments) => members::run(arguments).await,
        Command::Remove(arguments) => nodes::remove(arguments).await,
        Command::Result(arguments) => watch::result(arguments).await,
        Command::Verify(arguments) => verify::run(&arguments),
        Command::Abandon(arguments) => abandon::run(arguments).await,
        Command::Pause(arguments) => pause::run(arguments, true).await,
        Command::Resume(arguments) => pause::run(arguments, false).await,
        Command::Drain(arguments) => nodes::drain(arguments).await,
        Command::Share(arguments) => nodes::share(arguments).await,
        Command::Forget(arguments) => forget::run(arguments).await,
        Command::Token(arguments) => token::issue(arguments),
        Command::Readmit(arguments) => nodes::readmit(arguments).await,
        Command::Revoke(arguments) => nodes::revoke(arguments).await,
        Command::Ledger(arguments) => ledger::run(arguments.what).await,
        Command::Backup(arguments) => backup::run(arguments).await,
        Command::Bench(arguments) => match arguments.what {
            BenchWhat::Agreement(arguments) => bench::agreement(arguments).await,
        },
        Command::Simulate(arguments) if arguments.policies => policies::run(&arguments),
        Command::Simulate(arguments) => simulate::run(&arguments),
        Command::Open => gateway::open().await,
        Command::Top(reach) => gateway::top(&reach).await,
        Command::Completions { shell } => {
            print!("{}", PROGRAM.completions::<Arguments>(shell));
            Ok(ExitCode::from(DONE))
        }
    }
}
