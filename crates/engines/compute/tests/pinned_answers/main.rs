//! Tests that every version of answers is still computed as its release computed it, byte for byte.
//!
//! Each row of the tables in `quick/` and `long/` is a job. Tabs separate its columns:
//!
//! 1. one digest for each version from 1 on, over the ids and outcomes of all tasks, or dashes if that version cannot
//!    plan the job;
//! 2. further keys of the job file, separated by commas;
//! 3. the statement. If the job has more lines, each has a column of its own. A statement with `{A|B}` stands for two
//!    lines, one with `A` and one with `B`.
//!
//! **A recorded digest never changes.** If one differs, the code is wrong: workers of two releases would disagree. A
//! better answer needs a new version.
//!
//! The digests of versions 1 to 9 come from release 0.5.0. To pin another statement, add a row that begins with a tab.
//! Check out `f0e577ad`, copy this folder there, run the following, and copy the tables back:
//!
//! ```text
//! QUORATE_PINS_RECORD=1 cargo test --profile ci -p quorate-compute --test pinned_answers -- --include-ignored
//! ```
//!
//! That only appends the digests that a row lacks. To pin a new version, raise [`PINNED_VERSIONS`], and run the same at
//! the commit that releases it.
//!
//! `QUORATE_PINS_FOLDER` names a folder whose tables replace those of `quick/`. With it, two commits can be compared on
//! any statements.

mod answer;

use std::{
    env, fs,
    num::NonZeroUsize,
    panic::{self, AssertUnwindSafe},
    path::{Path, PathBuf},
    sync::Mutex,
    thread,
};

use arithmetic::control::Control;
use job::answers::Version;

use crate::answer::answer;

/// The versions from 1 to this one are pinned. No release gave 3 or 5 to expressions, but a task can name them.
const PINNED_VERSIONS: u32 = 9;
const STACK_BYTES: usize = 16 << 20;
const SHOWN_CHARS_MAX: usize = 400;

/// A row of a table.
struct PinnedJob {
    /// The file and the line number.
    place: String,
    digests: Vec<String>,
    keys: String,
    /// Separated by tabs.
    lines: String,
    faults: Vec<String>,
}

impl PinnedJob {
    /// Returns `None` for a comment or an empty line.
    fn parse(row: &str, place: String) -> Option<Self> {
        if row.is_empty() || row.starts_with('#') {
            return None;
        }
        let columns: Vec<&str> = row.splitn(3, '\t').collect();
        let [digests, keys, lines] = columns[..] else { panic!("{place} has fewer than three columns") };
        let digests = digests.split_whitespace().map(str::to_owned).collect();
        Some(Self { place, digests, keys: keys.to_owned(), lines: lines.to_owned(), faults: Vec::new() })
    }

    fn row(&self) -> String {
        format!("{}\t{}\t{}", self.digests.join(" "), self.keys, self.lines)
    }

    /// Computes the job in each version, and notes the differences in `faults`.
    fn check(&mut self, records: bool) {
        let keys = self.keys.replace(',', "\n");
        let lines = self.lines.split('\t').map(with_both_choices).collect::<Vec<_>>().join("\n");
        for (column, number) in (1..=PINNED_VERSIONS).enumerate() {
            let version = Version::try_from(number).expect("a released version");
            let run = AssertUnwindSafe(|| answer(version, &keys, &lines, &Control::default()));
            let Ok(today) = panic::catch_unwind(run) else {
                self.note_fault(number, "a panic");
                return;
            };
            match self.digests.get(column) {
                Some(pinned) if *pinned == today.digest => {}
                Some(_) => self.note_fault(number, &today.text),
                None if records => self.digests.push(today.digest),
                None => self.note_fault(number, "no digest is recorded"),
            }
        }
    }

    fn note_fault(&mut self, version: u32, today: &str) {
        let shown = |text: &str| text.trim_end().chars().take(SHOWN_CHARS_MAX).collect::<String>();
        let Self { place, keys, lines, .. } = self;
        self.faults.push(format!(
            "{place}, version {version}: {} {keys}\n    today: {}",
            shown(lines),
            shown(today)
        ));
    }
}

/// Writes a statement that has `{A|B}` as two lines.
fn with_both_choices(statement: &str) -> String {
    match statement.split(['{', '|', '}']).collect::<Vec<_>>()[..] {
        [start, first, second, end] => format!("{start}{first}{end}\n{start}{second}{end}"),
        _ => statement.to_owned(),
    }
}

/// Checks the jobs on all cores. Each core has a pool of its own, so that no job waits inside another.
fn check_all(jobs: &mut [Option<PinnedJob>], records: bool) {
    let queue = Mutex::new(jobs.iter_mut().flatten());
    let next = || queue.lock().expect("no panic holds the lock").next();
    let work = || {
        while let Some(job) = next() {
            job.check(records);
        }
    };
    thread::scope(|scope| {
        for _ in 0..thread::available_parallelism().map_or(1, NonZeroUsize::get) {
            let pool = rayon::ThreadPoolBuilder::new().num_threads(1).stack_size(STACK_BYTES).build();
            scope.spawn(move || pool.expect("a thread can start").install(work));
        }
    });
}

/// Returns the faults of a table.
fn check_table(path: &Path, records: bool) -> Vec<String> {
    let name = path.file_name().expect("a file").display();
    let table = fs::read_to_string(path).expect("a readable table");
    let parse = |(number, row)| PinnedJob::parse(row, format!("{name}:{number}"));
    let mut jobs: Vec<Option<PinnedJob>> = (1..).zip(table.lines()).map(parse).collect();
    check_all(&mut jobs, records);
    if records {
        let recorded =
            |(job, row): (&Option<PinnedJob>, &str)| job.as_ref().map_or(row.to_owned(), PinnedJob::row);
        let rows: Vec<String> = jobs.iter().zip(table.lines()).map(recorded).collect();
        fs::write(path, rows.join("\n") + "\n").expect("a writable table");
    }
    jobs.into_iter().flatten().flat_map(|job| job.faults).collect()
}

fn assert_pinned(folder: &Path) {
    let records = env::var_os("QUORATE_PINS_RECORD").is_some();
    let entries = fs::read_dir(folder).expect("a folder of tables");
    let mut tables: Vec<PathBuf> = entries.map(|entry| entry.expect("a readable folder").path()).collect();
    tables.retain(|path| path.extension().is_some_and(|extension| extension == "tsv"));
    tables.sort();
    assert!(!tables.is_empty(), "{} has no table", folder.display());
    let faults: Vec<String> = tables.iter().flat_map(|table| check_table(table, records)).collect();
    assert!(
        faults.is_empty(),
        "{}\n{} outcomes differ from the pinned ones",
        faults.join("\n"),
        faults.len()
    );
}

fn own_folder(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/pinned_answers").join(name)
}

#[test]
fn every_version_gives_its_pinned_outcomes() {
    assert_pinned(&env::var_os("QUORATE_PINS_FOLDER").map_or_else(|| own_folder("quick"), PathBuf::from));
}

#[test]
#[ignore = "long: a minute"]
fn every_version_gives_its_pinned_outcomes_where_the_work_is_long() {
    assert_pinned(&own_folder("long"));
}
