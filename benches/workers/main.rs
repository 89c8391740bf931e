//! Measures what idle workers cost their coordinator: `cargo bench -p quorate-benches --bench workers`.
//!
//! It first starts a coordinator and real worker processes, and measures the coordinator's processor time. If
//! `QUORATE_BASELINE` names the `coordinator` of another version, that version and its workers are measured too.
//!
//! It then plays a large fleet over loopback. It measures the time to join, the coordinator's processor time and memory,
//! and the time and size of the commands, the page's requests and the metrics.
//!
//! | option | default | meaning |
//! |---|---|---|
//! | `--processes N` | 300 | the number of real workers; 0 leaves that part out |
//! | `--workers N` | 20000 | the number of played workers; 0 leaves that part out |
//! | `--seconds N` | 60 | the duration of each measurement of processor time |
//! | `--heartbeat DURATION` | | for `coordinator serve`, but not for that of the baseline |
//! | `--built` | | takes the executables of the benchmark's own profile as they are |

mod idle;

use std::{
    env,
    error::Error,
    fs,
    path::Path,
    process::ExitCode,
    thread,
    time::{Duration, Instant},
};

use quorate_benches::{
    cluster::BenchCluster,
    executable::{build_with, command, cpu_s_of, run},
    gateway::GatewayProcess,
};
use serde_json::Value;
use wire::limits::WORKERS_MAX;

use self::idle::IdleFleet;

const USAGE: &str =
    "usage: workers [--processes N] [--workers N] [--seconds N] [--heartbeat DURATION] [--built]";
const PROCESSES_MAX: u32 = 1000;
const SECONDS_MAX: u32 = 3600;
/// The benchmark fails if the fleet takes longer to join.
const JOINING_TIME_MAX: Duration = Duration::from_mins(5);
/// The time in which the paces settle, and the connections end their probes of the path.
const SETTLING_TIME: Duration = Duration::from_secs(10);
const POLL_INTERVAL: Duration = Duration::from_millis(50);
const COMMANDS: [&[&str]; 3] = [&["status"], &["workers"], &["workers", "--json"]];
/// The requests of the page, and the metrics.
const ROUTES: [&str; 7] = [
    "/api/v1/overview",
    "/api/v1/timeline?seconds=60",
    "/api/v1/load?workers=brief",
    "/api/v1/rows/workers?limit=15",
    "/api/v1/units?workers=brief",
    "/metrics",
    "/metrics?workers=all",
];
/// An open overview sends the first requests of [`ROUTES`] once a second.
const POLLED_ROUTES: usize = 2;

struct WorkersOptions {
    processes: u32,
    workers: u32,
    seconds: u32,
    heartbeat: Option<String>,
    is_built: bool,
}

impl WorkersOptions {
    fn parse(mut args: impl Iterator<Item = String>) -> Result<Self, Box<dyn Error>> {
        let mut options =
            Self { processes: 300, workers: 20_000, seconds: 60, heartbeat: None, is_built: false };
        while let Some(arg) = args.next() {
            let mut value = || args.next().ok_or_else(|| format!("{arg} needs a value; {USAGE}"));
            match arg.as_str() {
                "--processes" => options.processes = value()?.parse::<u32>()?.min(PROCESSES_MAX),
                "--workers" => options.workers = value()?.parse::<u32>()?.min(WORKERS_MAX.try_into()?),
                "--seconds" => options.seconds = value()?.parse::<u32>()?.clamp(1, SECONDS_MAX),
                "--heartbeat" => options.heartbeat = Some(value()?),
                "--built" => options.is_built = true,
                // Cargo passes this flag to every benchmark.
                "--bench" => {}
                _ => return Err(format!("unknown argument {arg}; {USAGE}").into()),
            }
        }
        Ok(options)
    }

    fn serve_arguments(&self) -> Vec<&str> {
        self.heartbeat.iter().flat_map(|heartbeat| ["--heartbeat", heartbeat]).collect()
    }

    fn duration(&self) -> Duration {
        Duration::from_secs(self.seconds.into())
    }
}

fn main() -> ExitCode {
    match WorkersOptions::parse(env::args().skip(1)).and_then(|options| measure(&options)) {
        Ok(()) => ExitCode::SUCCESS,
        Err(error) => {
            eprintln!("error: {error}");
            ExitCode::FAILURE
        }
    }
}

fn measure(options: &WorkersOptions) -> Result<(), Box<dyn Error>> {
    if !options.is_built {
        build_with(&["quorate-gateway"])?;
    }
    let coordinator = command("coordinator")?;
    let coordinator = Path::new(coordinator.get_program());
    if options.processes > 0 {
        let own = measure_processes(coordinator, &options.serve_arguments(), options)?;
        if let Some(baseline) = env::var_os("QUORATE_BASELINE") {
            println!(
                "  this version / the baseline: {:.2}",
                own / measure_processes(baseline.as_ref(), &[], options)?
            );
        }
    }
    if options.workers > 0 {
        measure_fleet(coordinator, options)?;
    }
    Ok(())
}

/// Returns the coordinator's share of a core.
fn measure_processes(
    coordinator: &Path,
    arguments: &[&str],
    options: &WorkersOptions,
) -> Result<f64, Box<dyn Error>> {
    println!("{} worker processes, on {}", options.processes, coordinator.display());
    let dir = tempfile::tempdir()?;
    let mut cluster = BenchCluster::with_arguments(coordinator, dir.path(), arguments)?;
    let [empty_cores] = cores_used([cluster.coordinator_id()], SETTLING_TIME, || Ok(()))?;
    for _ in 0..options.processes {
        cluster.add_worker(&[])?;
    }
    let cores = measure_idle_cost(&cluster, options.processes, options.duration())?;
    println!("  that includes what it uses without workers: {empty_cores:.3} cores");
    print_liveness(&cluster)?;
    Ok(cores)
}

fn measure_fleet(coordinator: &Path, options: &WorkersOptions) -> Result<(), Box<dyn Error>> {
    println!("{} played workers, on {}", options.workers, coordinator.display());
    let dir = tempfile::tempdir()?;
    let cluster = BenchCluster::with_arguments(coordinator, dir.path(), &options.serve_arguments())?;
    let id = cluster.coordinator_id();
    let empty_kb = resident_kb(id)?;
    let runtime = tokio::runtime::Builder::new_multi_thread().enable_all().build()?;
    let _entered = runtime.enter();

    let began = Instant::now();
    let fleet = IdleFleet::start(cluster.token(), options.workers)?;
    while fleet.connected() < options.workers as usize {
        if began.elapsed() > JOINING_TIME_MAX {
            return Err(format!("only {} workers have joined in time", fleet.connected()).into());
        }
        thread::sleep(POLL_INTERVAL);
    }
    let took_s = began.elapsed().as_secs_f64();
    println!(
        "  all have joined after {took_s:.1} s, and {:.1} s of the coordinator's processor",
        cpu_s_of(id)?
    );

    measure_idle_cost(&cluster, options.workers, options.duration())?;
    let kb = resident_kb(id)?;
    let each_kb = (kb - empty_kb) / f64::from(options.workers);
    println!("  its memory: {each_kb:.0} kB for each worker, {:.0} MB in all", kb / 1e3);

    measure_views(&cluster, options)?;
    print_liveness(&cluster)?;
    println!("  failed attempts to join, and lost connections: {}", fleet.setbacks());
    Ok(())
}

fn measure_views(cluster: &BenchCluster, options: &WorkersOptions) -> Result<(), Box<dyn Error>> {
    for arguments in COMMANDS {
        let name = format!("coordinator {}", arguments.join(" "));
        print_answer(&name, || Ok(run(&mut cluster.client(arguments))?.len()))?;
    }
    let gateway = GatewayProcess::start(cluster)?;
    let get = |route: &str| -> Result<usize, Box<dyn Error>> {
        Ok(gateway.request(&format!("GET {route}"), "").map_err(|error| error.to_string())?.len())
    };
    for route in ROUTES {
        print_answer(route, || get(route))?;
    }
    let poll = || ROUTES[..POLLED_ROUTES].iter().try_for_each(|route| get(route).map(drop));
    let [coordinator_cores, gateway_cores] =
        cores_used([cluster.coordinator_id(), gateway.id()], options.duration(), poll)?;
    println!(
        "  with the overview open: the coordinator {coordinator_cores:.3} cores, the gateway {gateway_cores:.3}"
    );
    println!("  the gateway's memory: {:.0} MB", resident_kb(gateway.id())? / 1e3);
    Ok(())
}

/// Times `ask` twice, because the gateway keeps what it has fetched. `ask` returns the bytes of its answer.
fn print_answer(name: &str, ask: impl Fn() -> Result<usize, Box<dyn Error>>) -> Result<(), Box<dyn Error>> {
    let began = Instant::now();
    ask()?;
    let first_ms = began.elapsed().as_millis();
    let began = Instant::now();
    let kb = ask()?.div_ceil(1000);
    println!("  {name:<32}{first_ms:>6} ms, again {:>6} ms{kb:>8} kB", began.elapsed().as_millis());
    Ok(())
}

/// Returns the coordinator's share of a core, once the cluster has settled.
fn measure_idle_cost(
    cluster: &BenchCluster,
    workers: u32,
    duration: Duration,
) -> Result<f64, Box<dyn Error>> {
    let measure = |duration| cores_used([cluster.coordinator_id()], duration, || Ok(()));
    measure(SETTLING_TIME)?;
    let [cores] = measure(duration)?;
    let each_ms = 1e3 * cores / f64::from(workers);
    println!(
        "  the coordinator's processor: {each_ms:.4} ms a second for each worker, {cores:.3} cores in all"
    );
    Ok(cores)
}

/// A coordinator that had lost its workers would look cheap.
fn print_liveness(cluster: &BenchCluster) -> Result<(), Box<dyn Error>> {
    let workers: Vec<Value> = serde_json::from_slice(&run(&mut cluster.client(&["workers", "--json"]))?)?;
    let alive = workers.iter().filter(|worker| worker["state"] == "alive").count();
    println!("  alive at the end: {alive} of {}", workers.len());
    Ok(())
}

/// Returns the share of a core that each process uses during `duration`. Calls `each_second` meanwhile.
fn cores_used<const N: usize>(
    processes: [u32; N],
    duration: Duration,
    each_second: impl Fn() -> Result<(), Box<dyn Error>>,
) -> Result<[f64; N], Box<dyn Error>> {
    let mut used = [0.0; N];
    for (used, process) in used.iter_mut().zip(processes) {
        *used = cpu_s_of(process)?;
    }
    let began = Instant::now();
    while began.elapsed() < duration {
        each_second()?;
        thread::sleep(Duration::from_secs(1));
    }
    for (used, process) in used.iter_mut().zip(processes) {
        *used = (cpu_s_of(process)? - *used) / began.elapsed().as_secs_f64();
    }
    Ok(used)
}

fn resident_kb(process: u32) -> Result<f64, Box<dyn Error>> {
    let status = fs::read_to_string(format!("/proc/{process}/status"))?;
    let resident = status.lines().find_map(|line| line.strip_prefix("VmRSS:")?.split_whitespace().next());
    Ok(1.024 * resident.ok_or("the system does not report the resident memory")?.parse::<f64>()?)
}
