//! Implements `coordinator lock`, which runs a command while it holds a lock.
//!
//! This process waits for the lock and sends the heartbeats. A second one, the [`guard`], runs the command and stops it
//! when the lease runs out. So the command also stops if this process is suspended or killed.

mod clock;
mod descendants;
mod guard;
mod orders;
mod participant;

use std::{
    fs::File,
    pin::{Pin, pin},
    process::ExitCode,
    time::Duration,
};

use cli::{Signal, next_signal};
use client::participants::{has_ended, new_key};
use rustix::{process::getpgrp, termios::tcgetpgrp};
use tokio::{
    sync::watch,
    time::{sleep, timeout},
};
use wire::participant::{Application, LockQueue, ParticipantProof, Place, Subject};

use self::{
    guard::GuardProcess,
    orders::{Lease, Order, Report},
    participant::{Heard, LeaderLink},
};
use super::session;
use crate::{
    arguments::Lock,
    exit::{CommandError, INTERRUPTED, UNREACHABLE},
};

/// How long the command tries to tell the leader that the lock is free. Otherwise the lock ends with its time to live.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(3);

type NextSignal = Pin<Box<dyn Future<Output = Signal> + Send>>;

/// A lock that this process holds.
struct HeldLock {
    place: Place,
    heard: watch::Receiver<Heard>,
}

pub(super) async fn run(arguments: Lock) -> Result<ExitCode, CommandError> {
    let Lock { key, ttl, wait, holder, guard, command, reach } = arguments;
    if let Some(pipes) = guard {
        return guard::run(&pipes, &command).map_err(CommandError::Runtime);
    }
    let subject = Subject::Lock(key.clone());
    let application = Application {
        name: holder.unwrap_or_else(|| format!("{}-{}", cli::host_name(), std::process::id())),
        ttl_ms: ttl
            .map_or(subject.default_ttl_ms(), |ttl| u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX)),
        subject,
    };
    record::participation::check_application(&application)
        .map_err(|error| CommandError::Input(error.to_string()))?;
    let link = LeaderLink::new(session::client(&reach).await?);
    let guard = GuardProcess::start(&command).map_err(CommandError::Runtime)?;

    let mut signal: NextSignal = Box::pin(next_signal());
    let mut joined = None;
    let acquired = tokio::select! {
        held = acquire(&link, &application, wait, &mut joined) => held.map(Some),
        _ = &mut signal => Ok(None),
    };
    let ended = match acquired {
        Ok(Some(held)) => hold(held, guard, signal, &key).await,
        Ok(None) => Ok(ExitCode::from(INTERRUPTED)),
        Err(error) => Err(error),
    };
    if let Some(proof) = joined {
        let _ = timeout(LEAVE_TIMEOUT, link.leave(proof)).await;
    }
    link.close().await;
    ended
}

/// Waits for the lock, but for at most `wait` once it is known to be held. `joined` has the participant that must leave.
async fn acquire(
    link: &LeaderLink,
    application: &Application,
    wait: Option<Duration>,
    joined: &mut Option<ParticipantProof>,
) -> Result<HeldLock, CommandError> {
    let subject = &application.subject;
    let mut patience = pin!(sleep(wait.unwrap_or(Duration::MAX)));
    loop {
        let proof = *joined.insert(ParticipantProof::new(&new_key()?));
        let (place, heard) = link.join(proof, application).await?;
        let Some(queue) = &place.waits_for else {
            match with_fresh_lease(HeldLock { place, heard }).await {
                Some(held) => return Ok(held),
                None => continue,
            }
        };
        let queue = describe(queue);
        if wait != Some(Duration::ZERO) {
            eprintln!("waiting for {subject}: {queue}");
        }
        let granted = tokio::select! {
            granted = link.await_lock(proof) => granted,
            () = &mut patience => {
                return Err(CommandError::refused(format!("{subject} is not free, so the command was not run: {queue}")));
            }
        };
        match granted {
            Ok(place) => {
                if let Some(held) = with_fresh_lease(HeldLock { place, heard }).await {
                    return Ok(held);
                }
            }
            Err(error) if has_ended(&error) => {}
            Err(error) => return Err(error),
        }
        eprintln!("the leader has missed this command's heartbeats, so it joins the queue again");
    }
}

fn describe(LockQueue { holder, waiters }: &LockQueue) -> String {
    match waiters {
        0 => format!("{holder} holds it"),
        1 => format!("{holder} holds it, and 1 other is ahead"),
        _ => format!("{holder} holds it, and {waiters} others are ahead"),
    }
}

/// Waits until the lease has time left for the command. Returns `None` if the participant has ended.
async fn with_fresh_lease(mut held: HeldLock) -> Option<HeldLock> {
    let is_settled = |heard: &Heard| match *heard {
        Heard::At(sent_ms) => Lease::after(sent_ms, &held.place).is_fresh(clock::now_ms()),
        Heard::Ended => true,
    };
    let heard = *held.heard.wait_for(is_settled).await.ok()?;
    (heard != Heard::Ended).then_some(held)
}

/// Has the guard run the command, and renews its lease until the command has ended.
async fn hold(
    mut held: HeldLock,
    mut guard: GuardProcess,
    mut signal: NextSignal,
    key: &str,
) -> Result<ExitCode, CommandError> {
    let lease = |heard: &mut watch::Receiver<Heard>| match *heard.borrow_and_update() {
        Heard::At(sent_ms) => Lease::after(sent_ms, &held.place),
        Heard::Ended => Lease::OVER,
    };
    guard.send(Order::Start { number: held.place.number, lease: lease(&mut held.heard) }).await;
    let report = loop {
        tokio::select! {
            report = guard.report() => break report,
            Ok(()) = held.heard.changed() => guard.send(Order::Renew(lease(&mut held.heard))).await,
            received = &mut signal => {
                signal = Box::pin(next_signal());
                guard.send(match received {
                    Signal::Interrupt if is_in_foreground() => Order::TerminalHasInterrupted,
                    Signal::Interrupt => Order::Interrupt,
                    Signal::Terminate => Order::Terminate,
                }).await;
            }
        }
    };
    match report {
        Some(Report::Exited(code)) => return Ok(ExitCode::from(code)),
        Some(Report::NotStarted(reason)) => return Err(CommandError::Input(reason)),
        Some(Report::Stopped) => {
            eprintln!(
                "error: the lock `{key}` is lost, because no leader confirmed it in time; the command was stopped"
            );
        }
        Some(Report::Unstoppable) => {
            eprintln!(
                "error: the lock `{key}` is lost, but a process of the command could not be stopped and still runs"
            );
        }
        None => {
            let state =
                if descendants::kill_all() { "was stopped" } else { "could not be stopped and still runs" };
            eprintln!("error: the process that watched over the command has ended; the command {state}");
        }
    }
    Ok(ExitCode::from(UNREACHABLE))
}

/// Returns whether Ctrl-C at the terminal reaches this process group, and so also the command.
fn is_in_foreground() -> bool {
    File::open("/dev/tty").is_ok_and(|terminal| tcgetpgrp(&terminal) == Ok(getpgrp()))
}
