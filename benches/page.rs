//! Measures the cost of the gateway's status page for a cluster with a thousand workers and ten thousand
//! jobs: `cargo bench -p quorate-benches --bench page`.
//!
//! It first times the first visit to a finished job, on a cluster of its own with 200 workers that all vote on each of 2,000
//! tasks. `QUORATE_BASELINE` may name the `coordinator` of another version, which is then measured too.
//!
//! It then sends the requests of the overview at the pace of the page. It decides checks alternately with the page closed and
//! open, and compares the CPU time of the coordinator and the gateway. It counts the bytes for one viewer while a search
//! keeps all workers busy. Last it reads the whole list of jobs, and reports the gateway's peak memory.
//! Options: `--rounds N` (default 5), `--items N` (default 50000).

use std::{
    env,
    error::Error,
    fs,
    ops::Deref,
    path::Path,
    process::{Command, ExitCode},
    sync::{
        Mutex, PoisonError,
        mpsc::{Receiver, RecvTimeoutError, sync_channel},
    },
    thread,
    time::{Duration, Instant},
};

use quorate_benches::{
    arguments::measure_with,
    cluster::{BenchCluster, LoadKind},
    executable::{build_with, command, cpu_s_of, run},
    gateway::GatewayProcess,
    timing::Rounds,
};
use serde_json::Value;

/// The number of worker processes, and the number of workers in each.
const WORKERS: (usize, usize) = (4, 250);
const JOBS: usize = 10_000;
/// The number of concurrent job submissions.
const CONCURRENT_SUBMITS: usize = 16;
/// What the overview polls: each route with its least pause in seconds, and the bytes a second below which a longer pause
/// keeps it. They are those of `gateway/src/page/`.
const PAGE_ROUTES: [(&str, f64, f64); 7] = [
    ("overview", 1.0, f64::INFINITY),
    ("outage", 1.0, f64::INFINITY),
    ("timeline?seconds=60", 1.0, 90_000.0),
    (WORK_ROUTE, 1.0, 10_000.0),
    ("load?workers=brief", 2.0, 20_000.0),
    ("units?workers=brief", 5.0, 10_000.0),
    ("peers", 2.0, 10_000.0),
];
/// Stands for the route of the job that the overview names first.
const WORK_ROUTE: &str = "work";
/// It outlasts the measurement, and has tasks for all workers.
const SEARCH: &str = "name = 'search'\nkind = 'expressions'\n[expressions]\ntasks = 100_000\n\
                      check = ['find n in 1..=10^10: powmod(2, n, n) == 2 and n % 1000 == 1']\n";
/// The time that the stream of tasks shows. Bytes are counted for this long, once the stream is full.
const STREAM_SPAN: Duration = Duration::from_mins(1);
/// The size of the job whose page is measured. Every worker votes on every task.
const JOB_WORKERS: usize = 200;
const JOB_TASKS: usize = 2_000;
/// The routes that the page of a finished job requests, below that of the job. It reads only the start of the value.
const JOB_ROUTES: [&str; 6] =
    ["", "/summary", "/tasks?limit=25", "/ballots?limit=10", "/files/job.toml", "/files/value.txt"];
const VIEWERS: usize = 4;

fn main() -> ExitCode {
    measure_with("page", 50_000, measure)
}

/// A gateway with the requests of the page.
struct ViewedGateway(GatewayProcess);

impl Deref for ViewedGateway {
    type Target = GatewayProcess;

    fn deref(&self) -> &GatewayProcess {
        &self.0
    }
}

impl ViewedGateway {
    fn wait_for_workers(&self, count: usize) -> Result<(), Box<dyn Error + Send + Sync>> {
        loop {
            let workers: Vec<Value> = serde_json::from_str(&self.get("workers")?)?;
            if workers.iter().filter(|worker| worker["connected"] == true).count() == count {
                return Ok(());
            }
        }
    }

    /// Returns the bytes of the document, its style and the scripts that it imports.
    fn page_bytes(&self) -> Result<usize, Box<dyn Error + Send + Sync>> {
        let mut paths = ["/", "/page.css", "/page/work.css", "/page/ask.css", "/page/page.js"]
            .map(str::to_owned)
            .to_vec();
        let mut bytes = 0;
        let mut next = 0;
        while let Some(path) = paths.get(next) {
            let text = self.request(&format!("GET {path}"), "")?;
            bytes += text.len();
            next += 1;
            for (name, _) in text.split("from \"./").skip(1).filter_map(|rest| rest.split_once('"')) {
                let import = format!("/page/{name}");
                if !paths.contains(&import) {
                    paths.push(import);
                }
            }
        }
        Ok(bytes)
    }

    /// Polls like an open overview while `work` runs. Returns the bytes of the answers.
    fn watch(&self, work: impl FnOnce() -> Result<(), Box<dyn Error>>) -> Result<f64, Box<dyn Error>> {
        let running = &Mutex::new(None);
        thread::scope(|scope| {
            let polls = PAGE_ROUTES.map(|route| {
                let (open, closed) = sync_channel(1);
                (open, scope.spawn(move || self.poll(route, running, &closed)))
            });
            work()?;
            // Dropping its sender ends a poll.
            let threads = polls.map(|(_, thread)| thread);
            threads
                .into_iter()
                .map(|thread| thread.join().map_err(|_| "a poll panicked")?.map_err(boxed))
                .sum()
        })
    }

    /// `running` holds the id of the job that the overview names first.
    fn poll(
        &self,
        (route, pause_s, bytes_per_s): (&str, f64, f64),
        running: &Mutex<Option<String>>,
        closed: &Receiver<()>,
    ) -> Result<f64, Box<dyn Error + Send + Sync>> {
        let mut total = 0.0;
        loop {
            let job = running.lock().unwrap_or_else(PoisonError::into_inner).clone();
            let answer = match (route, job) {
                (WORK_ROUTE, None) => String::new(),
                (WORK_ROUTE, Some(job)) => self.get(&format!("jobs/{job}/work"))?,
                _ => self.get(route)?,
            };
            if route == "overview" {
                let first = &serde_json::from_str::<Value>(&answer)?["jobs"]["running"]["first"][0];
                *running.lock().unwrap_or_else(PoisonError::into_inner) =
                    first["job"].as_str().map(str::to_owned);
            }
            let bytes = f64::from(u32::try_from(answer.len())?);
            total += bytes;
            let pause = Duration::from_secs_f64(pause_s.max(bytes / bytes_per_s));
            if closed.recv_timeout(pause) != Err(RecvTimeoutError::Timeout) {
                return Ok(total);
            }
        }
    }

    fn submit(&self, first: usize) -> Result<(), Box<dyn Error + Send + Sync>> {
        (first..JOBS).step_by(CONCURRENT_SUBMITS).try_for_each(|number| {
            let check = format!("{number} + 1 == {}", number + 1);
            let job = format!(
                "name = \"job-{number}\"\nkind = \"expressions\"\n[expressions]\ncheck = [\"{check}\"]\n"
            );
            self.request("POST /api/v1/jobs", &job).map(drop)
        })
    }
}

fn boxed(error: Box<dyn Error + Send + Sync>) -> Box<dyn Error> {
    error
}

/// Returns the seconds of the first visit.
fn measure_job_page(coordinator: &Path) -> Result<f64, Box<dyn Error>> {
    let dir = tempfile::tempdir()?;
    let mut cluster = BenchCluster::of_release(coordinator, dir.path())?;
    cluster.add_worker(&["--copies", &JOB_WORKERS.to_string()])?;
    let gateway = ViewedGateway(GatewayProcess::start(&cluster)?);
    gateway.wait_for_workers(JOB_WORKERS).map_err(boxed)?;
    let checks: Vec<String> = (0..JOB_TASKS).map(|number| format!("{number} + 1")).collect();
    let job = format!(
        "name = \"wide\"\nkind = \"expressions\"\n[expressions]\nbatch = 1\ncheck = {checks:?}\n\
         [policy]\nquorum = {JOB_WORKERS}\nreplicas = {JOB_WORKERS}\n"
    );
    gateway.request("POST /api/v1/jobs", &job).map_err(boxed)?;
    // The stream ends with the job.
    gateway.get("jobs/wide/events").map_err(boxed)?;

    let started = Instant::now();
    let mut bytes = gateway.page_bytes().map_err(boxed)?;
    for route in JOB_ROUTES {
        bytes += gateway.get(&format!("jobs/wide{route}")).map_err(boxed)?.len();
    }
    let took_s = started.elapsed().as_secs_f64();
    let report_bytes = gateway.get("jobs/wide/files/report.json").map_err(boxed)?.len();
    println!("a job with {JOB_WORKERS} workers and {JOB_TASKS} tasks, on {}", coordinator.display());
    println!("  its page downloads {} kB; report.json has {} kB", bytes / 1000, report_bytes / 1000);
    println!("  the first visit, for which the gateway fetches the results: {took_s:.2} s");
    Ok(took_s)
}

/// Checks for [`STREAM_SPAN`] that the search goes on.
fn follow_search(gateway: &ViewedGateway) -> Result<(), Box<dyn Error>> {
    let started = Instant::now();
    while started.elapsed() < STREAM_SPAN {
        thread::sleep(Duration::from_secs(1));
        let overview: Value = serde_json::from_str(&gateway.get("overview").map_err(boxed)?)?;
        if overview["jobs"]["running"]["count"] == 0 {
            return Err("the search has ended before the measurement".into());
        }
    }
    Ok(())
}

fn measure_bytes(gateway: &ViewedGateway, worker_ids: &[u32]) -> Result<(), Box<dyn Error>> {
    // A thousand busy threads would starve the coordinator, and slow answers would pass for few bytes.
    for id in worker_ids {
        run(Command::new("chrt").args(["--idle", "--all-tasks", "--pid", "0", &id.to_string()]))?;
    }
    gateway.request("POST /api/v1/jobs", SEARCH).map_err(boxed)?;
    follow_search(gateway)?;
    let started = Instant::now();
    let bytes = gateway.watch(|| follow_search(gateway))?;
    let rate = bytes / started.elapsed().as_secs_f64() / 1e3;
    let overview: Value = serde_json::from_str(&gateway.get("overview").map_err(boxed)?)?;
    println!("  one viewer, while {} workers are busy: {rate:.0} kB/s", overview["workers"]["busy"]);
    gateway.request("POST /api/v1/jobs/search/stop", "").map(drop).map_err(boxed)
}

fn measure(rounds: usize, items: u32) -> Result<(), Box<dyn Error>> {
    build_with(&["quorate-gateway"])?;
    let visit_s = measure_job_page(command("coordinator")?.get_program().as_ref())?;
    if let Some(baseline) = env::var_os("QUORATE_BASELINE") {
        println!("  this version / the baseline: {:.3}", visit_s / measure_job_page(baseline.as_ref())?);
    }
    println!("{} workers, {JOBS} jobs", WORKERS.0 * WORKERS.1);
    let dir = tempfile::tempdir()?;
    let mut cluster = BenchCluster::start(dir.path())?;
    let (processes, copies) = WORKERS;
    let mut worker_ids = Vec::new();
    for _ in 0..processes {
        worker_ids.push(cluster.add_worker(&["--copies", &copies.to_string()])?);
    }
    let gateway = ViewedGateway(GatewayProcess::start(&cluster)?);
    gateway.wait_for_workers(processes * copies).map_err(boxed)?;
    thread::scope(|scope| {
        let gateway = &gateway;
        let submitted: Vec<_> =
            (0..CONCURRENT_SUBMITS).map(|first| scope.spawn(move || gateway.submit(first))).collect();
        submitted.into_iter().try_for_each(|handle| {
            handle.join().unwrap_or_else(|_| Err("a submitting thread panicked".into()))
        })
    })
    .map_err(boxed)?;

    let mut cpu = Rounds::default();
    for _ in 0..rounds {
        let mut times = Vec::new();
        for is_watched in [false, true] {
            let spent_s =
                || Ok::<_, Box<dyn Error>>(cpu_s_of(cluster.coordinator_id())? + cpu_s_of(gateway.id())?);
            let before_s = spent_s()?;
            let decide = || cluster.rate(LoadKind::Single, items).map(drop);
            if is_watched {
                gateway.watch(decide)?;
            } else {
                decide()?;
            }
            times.push(Some(spent_s()? - before_s));
        }
        cpu.push(times);
    }
    println!("  CPU time per verdict, page open / page closed: {:.2}", cpu.ratio(1, 0).unwrap_or(f64::NAN));
    measure_bytes(&gateway, &worker_ids)?;
    let started = Instant::now();
    let viewers = thread::scope(|scope| {
        [(); VIEWERS]
            .map(|()| scope.spawn(|| gateway.get("jobs").is_ok()))
            .map(|viewer| viewer.join().unwrap_or(false))
    });
    if viewers.contains(&false) {
        return Err("the list of all jobs did not arrive".into());
    }
    println!("  all jobs for {VIEWERS} viewers at once: {:.0} ms", 1e3 * started.elapsed().as_secs_f64());
    let status = fs::read_to_string(format!("/proc/{}/status", gateway.id()))?;
    let peak = status.lines().find_map(|line| line.strip_prefix("VmHWM:")).unwrap_or("unknown");
    println!("  peak memory of the gateway: {}", peak.trim());
    Ok(())
}
