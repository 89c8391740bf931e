//! Implements `coordinator lock`, which runs a command while it holds a lock.
//!
//! This process waits for the lock and sends the heartbeats. A second one, the [`guard`], runs the command and stops it
//! when the lease runs out. So the command also stops if this process is suspended or killed.

mod clock;
mod descendants;
mod guard;
mod orders;
mod participant;
mod relay;
mod signals;

use std::{pin::pin, process::ExitCode, time::Duration};

use cli::console::{self, ConsoleUse};
use client::participants::{has_ended, new_key};
use record::participation::check_application;
use tokio::{
    sync::{mpsc, watch},
    time::{sleep, timeout},
};
use wire::participant::{Application, LockQueue, ParticipantProof, Place, Subject};

use self::{
    guard::GuardProcess,
    orders::{Lease, Order, Report},
    participant::{Heard, LeaderLink},
    signals::ReceivedSignal,
};
use crate::{
    arguments::Lock,
    exit::{CommandError, UNREACHABLE},
};

/// How long the command tries to tell the leader that the lock is free. Otherwise the lock ends with its time to live.
const LEAVE_TIMEOUT: Duration = Duration::from_secs(3);
/// How long a new holder waits for a heartbeat that is answered in time.
const FRESH_LEASE_TIMEOUT: Duration = Duration::from_secs(15);

/// A lock that this process holds.
struct HeldLock {
    place: Place,
    heard: watch::Receiver<Heard>,
    lease: Lease,
}

pub(super) async fn run(arguments: Lock) -> Result<ExitCode, CommandError> {
    let Lock { key, ttl, wait, holder, guard, tied_to, command, reach } = arguments;
    if let Some(pipes) = guard {
        return guard::run(&pipes, &command).map_err(CommandError::Runtime);
    }
    if let Some(permit) = tied_to {
        return guard::become_command(permit, &command).map_err(CommandError::Runtime);
    }
    let subject = Subject::Lock(key.clone());
    let application = Application {
        name: holder.unwrap_or_else(|| format!("{}-{}", cli::host_name(), std::process::id())),
        ttl_ms: ttl
            .map_or(subject.default_ttl_ms(), |ttl| u64::try_from(ttl.as_millis()).unwrap_or(u64::MAX)),
        subject,
    };
    check_application(&application).map_err(|error| CommandError::Input(error.to_string()))?;
    // This may wait for a pasted token, which Ctrl-C must be able to end.
    let target = client::reach::target(&reach)?;
    let mut signals = signals::receive().map_err(CommandError::Runtime)?;
    // The thread that prints also sends the heartbeats.
    console::decouple(ConsoleUse::Node);
    let guard = GuardProcess::start(&command).map_err(CommandError::Runtime)?;
    let link = tokio::select! {
        client = client::Client::connect(&target) => LeaderLink::new(client?),
        Some(signal) = signals.recv() => return Ok(signals::exit_by(signal.number)),
    };

    let mut joined = None;
    let ending = tokio::select! {
        acquired = acquire(&link, &application, wait, &mut joined) => match acquired {
            Ok(held) => Ok(hold(held, guard, &mut signals).await),
            Err(error) => Err(error),
        },
        Some(signal) = signals.recv() => Ok(Report::Signalled(signal.number)),
    };
    // A process that still runs gets at least the time to live.
    if let Some(proof) = joined.filter(|_| !matches!(ending, Ok(Report::Unstoppable))) {
        let _ = timeout(LEAVE_TIMEOUT, link.leave(proof)).await;
    }
    link.close().await;
    match ending? {
        Report::Exited(code) => return Ok(ExitCode::from(code)),
        Report::Signalled(number) => return Ok(signals::exit_by(number)),
        Report::NotStarted(reason) => return Err(CommandError::Runtime(std::io::Error::other(reason))),
        Report::Stopped => eprintln!(
            "error: the lock `{key}` is lost, because its lease was not renewed; the command was stopped"
        ),
        Report::Unstoppable => {
            eprintln!(
                "error: the lock `{key}` is lost, but a process of the command could not be stopped and still runs"
            );
        }
    }
    Ok(ExitCode::from(UNREACHABLE))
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
        let granted = match place.waits_for.as_ref().map(describe) {
            None => Ok(place),
            Some(queue) => {
                if wait != Some(Duration::ZERO) {
                    eprintln!("waiting for {subject}: {queue}");
                }
                tokio::select! {
                    granted = link.await_lock(proof) => granted,
                    () = &mut patience => {
                        let reason = format!("{subject} is not free, so the command was not run: {queue}");
                        return Err(CommandError::refused(reason));
                    }
                }
            }
        };
        match granted {
            Ok(place) => {
                if let Some(held) = with_fresh_lease(place, heard).await? {
                    return Ok(held);
                }
            }
            Err(error) if has_ended(&error) => {}
            Err(error) => return Err(error),
        }
        // A holder that the owner has ended keeps its lock until it leaves.
        let _ = timeout(LEAVE_TIMEOUT, link.leave(proof)).await;
        eprintln!("this command has lost its place before it began, so it joins the queue again");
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
async fn with_fresh_lease(
    place: Place,
    mut heard: watch::Receiver<Heard>,
) -> Result<Option<HeldLock>, CommandError> {
    let is_settled = |heard: &Heard| match *heard {
        Heard::At(sent_ms) => Lease::after(sent_ms, &place).is_fresh(clock::now_ms()),
        Heard::Ended => true,
    };
    let settled = timeout(FRESH_LEASE_TIMEOUT, heard.wait_for(is_settled)).await.map_err(|_| {
        CommandError::Broken(
            "no heartbeat is answered in time, so the command was not run; a slow link needs a longer --ttl"
                .to_owned(),
        )
    })?;
    Ok(match settled.map_or(Heard::Ended, |settled| *settled) {
        Heard::At(sent_ms) => Some(HeldLock { lease: Lease::after(sent_ms, &place), place, heard }),
        Heard::Ended => None,
    })
}

/// Has the guard run the command, and renews its lease until the command has ended.
async fn hold(
    held: HeldLock,
    mut guard: GuardProcess,
    signals: &mut mpsc::Receiver<ReceivedSignal>,
) -> Report {
    let HeldLock { place, mut heard, lease } = held;
    guard.send(Order::Start { number: place.number, lease }).await;
    let report = loop {
        let order = tokio::select! {
            report = guard.report() => break report,
            Ok(()) = heard.changed() => match *heard.borrow_and_update() {
                Heard::At(sent_ms) => Order::Renew(Lease::after(sent_ms, &place)),
                Heard::Ended => Order::Stop,
            },
            Some(signal) = signals.recv() => Order::Signal(signal),
        };
        guard.send(order).await;
    };
    report.unwrap_or_else(|| {
        eprintln!("the process that watched over the command has ended");
        if descendants::kill_all() { Report::Stopped } else { Report::Unstoppable }
    })
}
