//! Measures how fast statements about ranges of integers are checked, against plain C loops, PARI/GP, primesieve and an
//! earlier release: `cargo bench -p quorate-benches --bench ranges`.
//!
//! Every time is the processor time of a whole process with one thread, and all contenders must give the same answer. On
//! lavapipe it is the time that a worker of a small cluster spends on the job. `QUORATE_BASELINE` names the `coordinator`
//! of that release, beside which its `worker` must lie.
//!
//! Options: `--rounds N` (default 5); `--items N`, the number of values of `n^5 % 30 == n % 30` (default 40 million), to
//! which the other ranges are scaled; and any number of `--only TEXT`, for just the rows whose titles contain such a text.

#[path = "../crates/model/record/tests/certificate"]
mod certificate {
    #[expect(dead_code, reason = "the tests use the rest")]
    mod scenario;
    pub(crate) mod size;
}

#[path = "ranges/famous.rs"]
mod famous;
#[path = "ranges/wordings.rs"]
mod wordings;

use std::{
    env,
    error::Error,
    fs::{self, File},
    path::{Path, PathBuf},
    process::{Command, ExitCode},
};

use quorate_benches::{
    arguments::measure_rows_with,
    cluster::BenchCluster,
    executable::{build, cargo, command, command_at, cpu_s_of, run, run_timed},
    meter::{install_meter, metered_report, on_software_driver},
    timing::Rounds,
};
use wire::domain::Engine;

type BenchResult<T> = Result<T, Box<dyn Error>>;

const VALUES: u32 = 40_000_000;
const FIFTH_POWERS: &str = "n^5 % 30 == n % 30";
const LOOPS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/ranges/loops");
/// A GPU must vote on every task, so the worker cannot leave one to its CPU.
const CPU_AND_GPU: &str = "[policy]\ntolerate = 0\nreplicas = 2\nquorum = 2\ndistinct = [\"engine\"]\n";
const NO_BASELINE: &str = "not measured: QUORATE_BASELINE names no coordinator";
/// The instructions of each variant of the interpreting kernel, `range_check` at 64 bits, by RADV 22.3.6 for `navi21`.
const INTERPRETER_INSTRUCTIONS: [(&str, f64); 2] = [("32-bit", 1351.0), ("64-bit", 1190.0)];
const NO_GP: &str = "not measured: install pari-gp";
const NO_LAVAPIPE: &str = "not measured: install mesa-vulkan-drivers";
const C_RATIO_MAX: f64 = 2.5;
const BASELINE_RATIO_MAX: f64 = 1.05;
const TWIN_PRIMES: &str = "count(n in 10^12..=10^12 + BOUND: is_prime(n) and is_prime(n + 2))";
const DESCENT: &str =
    "for n in 10^12..=10^12 + BOUND: iterate(x = n, x >= n, if(x % 2 == 0, x / 2, 3*x + 1)) < n";

/// A statement that also exists as a loop in C and in GP.
struct LoopedStatement {
    title: &'static str,
    /// Its name in `ranges/loops.c` and `ranges/loops.gp`.
    function: &'static str,
    /// `BOUND` stands for the end of its range.
    text: &'static str,
    /// The end of its range for [`VALUES`] values.
    bound: f64,
    variables: i32,
    gp_ratio_max: f64,
}

const STATEMENTS: [LoopedStatement; 6] = [
    LoopedStatement {
        title: "n * (n + 1) * (2*n + 1) % 6 == 0",
        function: "polynomial",
        text: "for n in 1..=BOUND: n * (n + 1) * (2*n + 1) % 6 == 0",
        bound: 4e7,
        variables: 1,
        gp_ratio_max: 0.1,
    },
    LoopedStatement {
        title: "gcd",
        function: "coprime",
        text: "count(n in 1..=BOUND: gcd(n^2 + 1, n + 1000000) == 1)",
        bound: 1e7,
        variables: 1,
        gp_ratio_max: 0.1,
    },
    LoopedStatement {
        title: "is_prime with powmod",
        function: "wieferich",
        text: "find p in 3..=BOUND if is_prime(p): powmod(2, p - 1, p^2) == 1",
        bound: 2e7,
        variables: 1,
        gp_ratio_max: 0.5,
    },
    LoopedStatement {
        title: "Collatz, until below the start",
        function: "descent",
        text: "for n in 2..=BOUND: iterate(x = n, x >= n, if(x % 2 == 0, x / 2, 3*x + 1)) < n",
        bound: 1e7,
        variables: 1,
        gp_ratio_max: 0.1,
    },
    LoopedStatement {
        title: "Collatz, until 1",
        function: "longest",
        text: "max(n in 1..=BOUND: steps(x = n, x != 1, if(x % 2 == 0, x / 2, 3*x + 1)))",
        bound: 3e5,
        variables: 1,
        gp_ratio_max: 0.1,
    },
    LoopedStatement {
        title: "a count over two variables",
        function: "triples",
        text: "count(a in 1..=BOUND, b in a..=BOUND: is_square(a^2 + b^2))",
        bound: 1e4,
        variables: 2,
        gp_ratio_max: 0.1,
    },
];

/// A search that also exists in idiomatic GP.
struct Search {
    title: &'static str,
    /// Its name in `ranges/loops.gp`.
    function: &'static str,
    /// `BOUND` stands for the end of its range.
    text: &'static str,
    /// The end of its range for [`VALUES`] values.
    bound: f64,
}

const SEARCHES: [Search; 4] = [
    Search {
        title: "prime gaps",
        function: "gaps",
        text: "max(p in 2..=BOUND if is_prime(p): next_prime(p) - p)",
        bound: 1e8,
    },
    Search {
        title: "Mertens' function at every n",
        function: "mertens",
        text: "for n in 201..=BOUND: 4 * sum(k in 1..=n: moebius(k))^2 < n",
        bound: 1e8,
    },
    Search {
        title: "Brun's sum",
        function: "brun",
        text: "floor(10^12 * sum(p in 3..=BOUND if is_prime(p) and is_prime(p + 2): 1/p + 1/(p + 2)))",
        bound: 1e8,
    },
    Search {
        title: "Wall-Sun-Sun primes, and near ones",
        function: "wallsunsun",
        text: "find p in 7..=BOUND if is_prime(p): fib(p - kronecker(5, p)) % p^2 <= p",
        bound: 1e7,
    },
];

/// What a contender has answered, and its processor time.
struct TimedAnswer {
    answer: String,
    seconds: f64,
}

fn main() -> ExitCode {
    measure_rows_with("ranges", VALUES, measure)
}

fn measure(rounds: usize, values: u32, only: &[String]) -> BenchResult<()> {
    build()?;
    let dir = tempfile::tempdir()?;
    let ours = PathBuf::from(command("coordinator")?.get_program());
    let baseline = env::var_os("QUORATE_BASELINE").map(PathBuf::from);
    let native = dir.path().join("loops");
    run(Command::new("gcc").args(["-O2", "-o"]).arg(&native).args([&format!("{LOOPS}.c"), "-lm"]))?;
    let gpus = run(command("worker")?.arg("gpus")).unwrap_or_default();
    let bench = RangeBench {
        dir: dir.path(),
        rounds,
        scale: f64::from(values) / f64::from(VALUES),
        only,
        ours: &ours,
        baseline: baseline.as_deref(),
        native: &native,
        has_gp: run(Command::new("gp").arg("--version-short")).is_ok(),
        has_lavapipe: String::from_utf8_lossy(&gpus).contains("llvmpipe"),
    };
    println!("processor time on one thread, medians of {rounds} rounds");
    println!("{:58}{:>10}{:>10}{:>9}{:>9}", "", "ours", "theirs", "ratio", "at most");
    bench.fifth_powers(values)?;
    bench.loops()?;
    bench.twin_primes()?;
    bench.searches()?;
    bench.lander_and_parkin()?;
    bench.goldbach()?;
    bench.wordings()?;
    bench.searches_on_lavapipe()?;
    bench.short_rows()?;
    bench.polya()?;
    if bench.wants("instructions on navi21") {
        print_instructions()?;
    }
    if bench.wants("certificate") {
        print_certificate();
    }
    Ok(())
}

struct RangeBench<'a> {
    dir: &'a Path,
    rounds: usize,
    /// The factor by which the ranges are longer than by default.
    scale: f64,
    /// A row runs if its title contains one of these, or if there are none.
    only: &'a [String],
    /// The path of our `coordinator`.
    ours: &'a Path,
    baseline: Option<&'a Path>,
    /// The executable of `ranges/loops.c`.
    native: &'a Path,
    has_gp: bool,
    has_lavapipe: bool,
}

impl RangeBench<'_> {
    fn wants(&self, title: &str) -> bool {
        self.only.is_empty() || self.only.iter().any(|text| title.contains(text))
    }

    /// Like [`RangeBench::wants`], and says so if the driver is missing.
    fn wants_on_lavapipe(&self, title: &str) -> bool {
        if self.wants(title) && !self.has_lavapipe {
            println!("{title:58}{NO_LAVAPIPE}");
        }
        self.wants(title) && self.has_lavapipe
    }

    /// Scales the end that this many variables share.
    fn scaled(&self, bound: f64, variables: i32) -> String {
        format!("{:.0}", bound * self.scale.powf(f64::from(variables).recip()))
    }

    fn fifth_powers(&self, values: u32) -> BenchResult<()> {
        let early = format!("for n in 1..={values}: {FIFTH_POWERS}");
        let late = format!("for n in 10^12 + 1..=10^12 + {values}: {FIFTH_POWERS}");
        for engine in [Engine::Cpu, Engine::Gpu] {
            let name = if engine == Engine::Cpu { "CPU" } else { "lavapipe" };
            let title = format!("{FIFTH_POWERS}, {name}, against the baseline");
            let is_wanted =
                if engine == Engine::Cpu { self.wants(&title) } else { self.wants_on_lavapipe(&title) };
            if !is_wanted {
                continue;
            }
            let contender = if engine == Engine::Cpu { Self::on_cpu } else { Self::on_lavapipe };
            let times = self.in_turns(|| {
                Ok(vec![
                    Some(contender(self, self.ours, &early)?),
                    self.baseline.map(|baseline| contender(self, baseline, &early)).transpose()?,
                    Some(contender(self, self.ours, &late)?),
                ])
            })?;
            print_times(&title, &times, [0, 1], BASELINE_RATIO_MAX, NO_BASELINE);
            print_times("  from 10^12 on, against the start", &times, [2, 0], 2.0, "");
        }
        Ok(())
    }

    fn loops(&self) -> BenchResult<()> {
        for statement in STATEMENTS {
            let title = format!("{}, against C", statement.title);
            if !self.wants(&title) {
                continue;
            }
            let bound = self.scaled(statement.bound, statement.variables);
            let text = statement.text.replace("BOUND", &bound);
            let times = self.in_turns(|| {
                Ok(vec![
                    Some(self.on_cpu(self.ours, &text)?),
                    Some(printed(Command::new(self.native).args([statement.function, &bound]))?),
                    self.has_gp.then(|| self.in_gp(statement.function, &bound)).transpose()?,
                    self.baseline.map(|baseline| self.on_cpu(baseline, &text)).transpose()?,
                ])
            })?;
            print_times(&title, &times, [0, 1], C_RATIO_MAX, "");
            print_times("  against PARI/GP", &times, [0, 2], statement.gp_ratio_max, NO_GP);
            print_times("  against the baseline", &times, [0, 3], BASELINE_RATIO_MAX, NO_BASELINE);
        }
        Ok(())
    }

    fn twin_primes(&self) -> BenchResult<()> {
        // The first value, the power of ten that gives their number, and the largest ratio.
        const STRETCHES: [(&str, i32, f64); 6] = [
            ("10^12", 9, 3.0),
            ("10^15", 9, 5.0),
            ("10^18", 9, 5.0),
            ("10^12", 8, 5.0),
            ("10^15", 8, 5.0),
            ("10^18", 8, 5.0),
        ];
        let has_primesieve = run(Command::new("primesieve").arg("--version")).is_ok();
        for (first, exponent, ratio_max) in STRETCHES {
            let title = format!("twin primes in 10^{exponent} values from {first}, against primesieve");
            if !self.wants(&title) {
                continue;
            }
            let bound = self.scaled(10_f64.powi(exponent), 1);
            let statement = TWIN_PRIMES.replace("10^12", first).replace("BOUND", &bound);
            // It counts the pairs that lie wholly within its range.
            let end = format!("{first}+{bound}+2");
            let theirs = || {
                printed(Command::new("primesieve").args([first, &end, "--count=2", "--threads=1", "--quiet"]))
            };
            let times = self.in_turns(|| {
                Ok(vec![Some(self.on_cpu(self.ours, &statement)?), has_primesieve.then(theirs).transpose()?])
            })?;
            print_times(&title, &times, [0, 1], ratio_max, "not measured: install primesieve");
        }
        Ok(())
    }

    fn searches(&self) -> BenchResult<()> {
        for search in SEARCHES {
            let title = format!("{}, against PARI/GP", search.title);
            if !self.wants(&title) {
                continue;
            }
            let bound = self.scaled(search.bound, 1);
            let times = self.in_turns(|| {
                Ok(vec![
                    Some(self.on_cpu(self.ours, &search.text.replace("BOUND", &bound))?),
                    self.has_gp.then(|| self.in_gp(search.function, &bound)).transpose()?,
                ])
            })?;
            print_times(&title, &times, [0, 1], 1.0 / 3.0, NO_GP);
        }
        Ok(())
    }

    fn lander_and_parkin(&self) -> BenchResult<()> {
        const TITLE: &str = "Lander and Parkin's fifth powers, against C";
        const TEXT: &str = "find a in 1..BOUND, b in a..BOUND, c in b..BOUND, d in c..BOUND: is_power(a^5 + b^5 + c^5 + d^5, 5)";
        if !self.wants(TITLE) {
            return Ok(());
        }
        // A shorter range has no hit.
        let bound = if self.scale > 1.0 { self.scaled(140.0, 4) } else { "140".to_owned() };
        let times = self.in_turns(|| {
            Ok(vec![
                Some(self.on_cpu(self.ours, &TEXT.replace("BOUND", &bound))?),
                Some(printed(Command::new(self.native).args(["lander", &bound]))?),
            ])
        })?;
        print_times(TITLE, &times, [0, 1], 2.0, "");
        Ok(())
    }

    fn searches_on_lavapipe(&self) -> BenchResult<()> {
        for (name, text, bound, ratio_max) in
            [("twin primes", TWIN_PRIMES, 6e7, 0.05), ("Collatz", DESCENT, 1e8, 0.5)]
        {
            let title = format!("{name} from 10^12, lavapipe, against the baseline");
            if !self.wants_on_lavapipe(&title) {
                continue;
            }
            let text = text.replace("BOUND", &self.scaled(bound, 1));
            let times = self.in_turns(|| {
                Ok(vec![
                    Some(self.on_lavapipe(self.ours, &text)?),
                    self.baseline.map(|baseline| self.on_lavapipe(baseline, &text)).transpose()?,
                ])
            })?;
            print_times(&title, &times, [0, 1], ratio_max, NO_BASELINE);
        }
        Ok(())
    }

    fn short_rows(&self) -> BenchResult<()> {
        let text = format!("count(a in 1..={}, b in 1..=10: (a*a + b) % 7 == 0)", self.scaled(1e7, 1));
        self.host_share("the host's time for rows of ten, against one core", &text, "tasks = 1\n", 0.02)
    }

    /// Meters the thread that feeds the card, as the benchmark `cards` does. `keys` are those of the card's job.
    fn host_share(&self, title: &str, text: &str, keys: &str, ratio_max: f64) -> BenchResult<()> {
        if !cfg!(target_os = "linux") || !self.wants_on_lavapipe(title) {
            return Ok(());
        }
        install_meter(self.dir)?;
        let on_card = || -> BenchResult<TimedAnswer> {
            let dir = tempfile::tempdir_in(self.dir)?;
            let value = dir.path().join("value.txt");
            let mut worker = on_software_driver(&self.ours.with_file_name("worker"), self.dir);
            worker.args(["compute", "--gpu", "--threads", "1", "--out"]).arg(&value);
            let report = metered_report(worker.arg(self.job_file_with(text, "", keys)?), self.dir)?;
            let seconds = report["host_s"].as_f64().ok_or("the meter has no time")?;
            Ok(TimedAnswer { answer: first_answer(&value)?, seconds })
        };
        let times = self.in_turns(|| Ok(vec![Some(on_card()?), Some(self.on_cpu(self.ours, text)?)]))?;
        print_times(title, &times, [0, 1], ratio_max, "");
        Ok(())
    }

    /// Runs the rounds, and checks that the contenders of each agree. `None` stands for one that is not installed.
    fn in_turns(&self, round: impl Fn() -> BenchResult<Vec<Option<TimedAnswer>>>) -> BenchResult<Rounds> {
        let mut times = Rounds::default();
        for _ in 0..self.rounds {
            let contenders = round()?;
            let answers: Vec<_> = contenders.iter().flatten().map(|timed| &timed.answer).collect();
            if answers.iter().any(|answer| *answer != answers[0] || answer.starts_with("refused")) {
                return Err(format!("the contenders answer {answers:?}").into());
            }
            times.push(contenders.iter().map(|timed| Some(timed.as_ref()?.seconds)).collect());
        }
        Ok(times)
    }

    fn job_file(&self, statement: &str, policy: &str) -> BenchResult<PathBuf> {
        self.job_file_with(statement, policy, "")
    }

    /// `keys` are further lines of the table `expressions`.
    fn job_file_with(&self, statement: &str, policy: &str, keys: &str) -> BenchResult<PathBuf> {
        let path = self.dir.join("job.toml");
        fs::write(
            &path,
            format!(
                "name = \"range\"\nkind = \"expressions\"\n{policy}[expressions]\n{keys}check = [\"{statement}\"]\n"
            ),
        )?;
        Ok(path)
    }

    fn on_cpu(&self, coordinator: &Path, statement: &str) -> BenchResult<TimedAnswer> {
        let dir = tempfile::tempdir_in(self.dir)?;
        let value = dir.path().join("value.txt");
        let mut worker = command_at(&coordinator.with_file_name("worker"));
        worker.args(["compute", "--threads", "1", "--out"]).arg(&value).arg(self.job_file(statement, "")?);
        let (_, seconds) = run_timed(&mut worker)?;
        Ok(TimedAnswer { answer: first_answer(&value)?, seconds })
    }

    /// Counts the time from the submission on. That includes compiling the statement's kernel, but not the worker's start.
    fn on_lavapipe(&self, coordinator: &Path, statement: &str) -> BenchResult<TimedAnswer> {
        let dir = tempfile::tempdir_in(self.dir)?;
        let mut cluster = BenchCluster::of_release(coordinator, dir.path())?;
        cluster.add_worker(&[])?;
        let worker = cluster.add_worker(&["--gpu=llvmpipe"])?;
        let results = dir.path().join("results");
        let submit = |statement: &str| {
            run(cluster
                .client(&["submit"])
                .arg("--out")
                .arg(&results)
                .arg(self.job_file(statement, CPU_AND_GPU)?))
        };
        // The worker has tested its adapter once it has answered this.
        submit("for n in 1..=1000: n > 0")?;
        fs::remove_dir_all(&results)?;
        let before = cpu_s_with_cards(worker)?;
        submit(statement)?;
        let seconds = cpu_s_with_cards(worker)? - before;
        Ok(TimedAnswer { answer: first_answer(&results.join("value.txt"))?, seconds })
    }

    fn in_gp(&self, function: &str, bound: &str) -> BenchResult<TimedAnswer> {
        let script = self.dir.join("script.gp");
        fs::write(&script, format!("print({function}({bound}))\n"))?;
        // `forfactored` overflows the default stack.
        let arguments = ["--quiet", "--fast", "-s", "256M", &format!("{LOOPS}.gp")];
        printed(Command::new("gp").args(arguments).stdin(File::open(script)?))
    }
}

/// Returns the processor time of a worker, and of the processes in which it runs its cards.
fn cpu_s_with_cards(worker: u32) -> BenchResult<f64> {
    let parent = format!("\nPPid:\t{worker}\n");
    let mut seconds = cpu_s_of(worker)?;
    for entry in fs::read_dir("/proc")?.flatten() {
        if let Ok(process) = entry.file_name().to_string_lossy().parse()
            && fs::read_to_string(entry.path().join("status")).is_ok_and(|status| status.contains(&parent))
        {
            seconds += cpu_s_of(process)?;
        }
    }
    Ok(seconds)
}

fn printed(command: &mut Command) -> BenchResult<TimedAnswer> {
    let (output, seconds) = run_timed(command)?;
    Ok(TimedAnswer { answer: String::from_utf8(output)?.trim().to_owned(), seconds })
}

fn first_answer(value: &Path) -> BenchResult<String> {
    Ok(fs::read_to_string(value)?.split_once('\t').ok_or("the value has no answer")?.0.to_owned())
}

/// Prints the times of two contenders and their ratio, or `absence` if the second did not run.
fn print_times(title: &str, times: &Rounds, contenders: [usize; 2], ratio_max: f64, absence: &str) {
    let [ours, theirs] =
        contenders.map(|contender| format!("{:.3} s", times.median(contender).unwrap_or(f64::NAN)));
    match times.ratio(contenders[0], contenders[1]) {
        Some(ratio) => print_row(title, [&ours, &theirs], ratio, ratio_max),
        None => println!("{title:58}{ours:>10}  {absence}"),
    }
}

fn print_row(title: &str, figures: [&str; 2], ratio: f64, ratio_max: f64) {
    let verdict = if ratio <= ratio_max { "holds" } else { "MISSED" };
    println!("{title:58}{:>10}{:>10}{ratio:>9.3}{ratio_max:>9.3}  {verdict}", figures[0], figures[1]);
}

/// Takes the instructions of the generated kernel from the benchmark `kernels`.
fn print_instructions() -> BenchResult<()> {
    const KERNEL: &str = "scan, n^5 % 30";
    let mut kernels = cargo();
    kernels.args(["bench", "--quiet", "--package", "quorate-benches", "--bench", "kernels", "--"]);
    let table = String::from_utf8(run(kernels.args(["--family", "navi21", "--kernel", KERNEL]))?)?;
    for (variant, interpreter) in INTERPRETER_INSTRUCTIONS {
        let title = format!("instructions on navi21, {variant}, against the interpreter");
        let row =
            table.lines().find_map(|line| line.strip_prefix(KERNEL)?.trim_start().strip_prefix(variant));
        match row.and_then(|row| row.split_whitespace().next()) {
            Some(ours) => print_row(
                &title,
                [ours, &interpreter.to_string()],
                ours.parse::<f64>()? / interpreter,
                1.0 / 3.0,
            ),
            None => println!("{title:58}not measured: {}", table.trim()),
        }
    }
    Ok(())
}

#[expect(clippy::cast_precision_loss, reason = "a certificate is far shorter than 2^53 bytes")]
fn print_certificate() {
    let statements = ["for n in 1..=10^12: BODY", "count(n in 1..=10^12: BODY)", "find n in 1..=10^12: BODY"];
    let sizes = statements
        .map(|text| certificate::size::unanimous_certificate(&text.replace("BODY", FIFTH_POWERS)).len());
    let megabytes = sizes.into_iter().fold(0, usize::max) as f64 / 1e6;
    let title = "certificate of 200 tasks, largest of for, count, find";
    print_row(title, [&format!("{megabytes:.3} MB"), "1 MB"], megabytes, 1.0);
}
