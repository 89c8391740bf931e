//! Counts the locks that are lost while three coordinators change their key and restart one by one.
//!
//! The cluster's owner and a client with a token each hold a lock with the default time to live.

use std::{
    error::Error,
    process::Command,
    thread,
    time::{Duration, Instant},
};

use quorate_benches::{
    cluster::BenchCluster,
    executable::{BackgroundProcess, command, run},
};
use serde_json::Value;
use wire::limits::LOCK_TTL_MS_DEFAULT;

const COORDINATORS: usize = 3;
const ROUNDS: usize = 10;
const SETTLE_TIMEOUT: Duration = Duration::from_mins(1);
const POLL_PAUSE: Duration = Duration::from_millis(100);

/// Holds a lock, and takes it again after each loss.
struct Holder {
    lock: Command,
    process: BackgroundProcess,
    losses: u32,
}

impl Holder {
    fn start(mut lock: Command) -> Result<Self, Box<dyn Error>> {
        lock.args(["--", "sh", "-c", "echo granted; exec sleep 86400"]);
        let (process, _) = BackgroundProcess::start(&mut lock, "granted")?;
        Ok(Self { lock, process, losses: 0 })
    }

    fn check(&mut self) -> Result<(), Box<dyn Error>> {
        if !self.process.is_running() {
            self.losses += 1;
            self.process = BackgroundProcess::start(&mut self.lock, "granted")?.0;
        }
        Ok(())
    }
}

pub(super) fn measure() -> Result<(), Box<dyn Error>> {
    let dir = tempfile::tempdir()?;
    let mut cluster = BenchCluster::start(dir.path())?;
    for _ in 1..COORDINATORS {
        cluster.add_coordinator()?;
    }
    let of_owner = Holder::start(cluster.client(&["lock", "of-owner"]))?;
    let of_client = Holder::start(lock_with_token(&cluster)?)?;
    let mut holders = [of_owner, of_client];
    for _ in 0..ROUNDS {
        run(&mut cluster.client(&["rotate-key"]))?;
        settle(&cluster)?;
        for index in 0..COORDINATORS {
            cluster.restart_coordinator(index)?;
            settle(&cluster)?;
            holders.iter_mut().try_for_each(Holder::check)?;
        }
    }
    // A holder that has not found the last leader gives up within its time to live, and then tries to leave.
    let end = Instant::now() + 2 * Duration::from_millis(LOCK_TTL_MS_DEFAULT);
    while Instant::now() < end {
        thread::sleep(POLL_PAUSE);
        holders.iter_mut().try_for_each(Holder::check)?;
    }
    let losses: u32 = holders.iter().map(|holder| holder.losses).sum();
    println!("locks lost in {ROUNDS} changes of the key and {ROUNDS} rolling restarts: {losses}");
    Ok(())
}

fn lock_with_token(cluster: &BenchCluster) -> Result<Command, Box<dyn Error>> {
    let mut token = command("coordinator")?;
    token.args(["token", "--client", "--operator", "bench", "--state-dir"]).arg(cluster.state_dir());
    let token = String::from_utf8(run(&mut token)?)?;
    let mut lock = command("coordinator")?;
    lock.args(["lock", "of-client", "--coordinator", token.trim()]);
    lock.env("XDG_STATE_HOME", cluster.dir().join("client"));
    Ok(lock)
}

/// Waits until one member leads and all have caught up, as an operator does before the next step.
fn settle(cluster: &BenchCluster) -> Result<(), Box<dyn Error>> {
    let began = Instant::now();
    while began.elapsed() < SETTLE_TIMEOUT {
        thread::sleep(POLL_PAUSE);
        let Ok(listed) = run(&mut cluster.client(&["members", "--json"])) else { continue };
        let members: Vec<Value> = serde_json::from_slice(&listed)?;
        if members.iter().any(|member| member["leads"] == true)
            && members.iter().all(|member| member["reached"] == true && member["behind"] == 0)
        {
            return Ok(());
        }
    }
    Err("the group has not settled within a minute".into())
}
