//! Lays out the tables of jobs, workers, and coordinators or peers as lines of text.

use std::iter;

use client::{
    job_table::{JOB_COLUMNS, is_listed, job_cells},
    load_text::{card_lines, cores_text, memory_text, rates_text},
    peer_table::{PEER_COLUMNS, PeerRow, peers_title},
};
use unicode_width::{UnicodeWidthChar, UnicodeWidthStr};
use wire::{
    conclusion::ConclusionKind,
    peer::PeerRole,
    status::{JobState, JobStatus, Liveness, MemberStatus, WorkerFailures, WorkerStatus},
};

use super::terminal::ScreenSize;
use crate::{
    cluster::{ClusterView, outage::ClusterOutage},
    http::error::ApiError,
};

/// The lines of a table beside its rows: the title, the names of the columns, and a blank line after it.
const FRAME_LINES: usize = 3;
/// The rows of jobs that are shown however many workers there are.
const JOB_ROWS_MIN: usize = 3;
/// The columns of the job table that a narrow terminal drops, first to last.
const DROPPED_COLUMNS: [&str; 8] =
    ["id", "age", "accepted", "disputes", "rate", "time left", "done", BOUND_COLUMN];
const BOUND_COLUMN: &str = "settled up to";
const BOUND_WIDTH_MAX: usize = 40;
/// The columns of the worker table that a narrow terminal drops, first to last.
const DROPPED_WORKER_COLUMNS: [&str; 4] = ["engines", "operator", "leases", "ballots"];
/// The width of a rate such as `999.9 k expressions/s`.
const RATE_WIDTH: usize = 21;
/// The columns of the peer table that a narrow terminal drops, first to last.
const DROPPED_PEER_COLUMNS: [&str; 2] = ["address", "behind"];
/// The width that the peer table tries to leave for its last column, which has sentences.
const PEER_NOTE_WIDTH: usize = 40;
/// The width at which the other columns of the peer table are cut.
const PEER_CELL_WIDTH_MAX: usize = 24;

/// The style of a line. Each has the number of its escape sequence.
#[derive(Clone, Copy)]
enum LineStyle {
    Plain = 0,
    Bold = 1,
    Dim = 2,
    Red = 31,
    Green = 32,
    Yellow = 33,
    Cyan = 36,
}

struct ScreenLine {
    text: String,
    style: LineStyle,
    is_selected: bool,
}

impl ScreenLine {
    fn new(text: impl Into<String>, style: LineStyle) -> Self {
        Self { text: text.into(), style, is_selected: false }
    }

    fn blank() -> Self {
        Self::new("", LineStyle::Plain)
    }

    fn render(&self, columns: usize) -> String {
        let reversed = if self.is_selected { ";7" } else { "" };
        format!("\x1b[{}{reversed}m{}\x1b[0m", self.style as u8, fitted(&self.text, columns))
    }
}

/// Cuts or pads `text` to `columns`, and drops its control characters: other machines choose these texts.
fn fitted(text: &str, columns: usize) -> String {
    let mut cell = String::new();
    let mut left = columns;
    for character in cli::output::with_visible_marks(text).chars().filter(|character| !character.is_control())
    {
        let Some(rest) = left.checked_sub(character.width().unwrap_or(0)) else { break };
        cell.push(character);
        left = rest;
    }
    cell + &" ".repeat(left)
}

/// The selected row of the job table, and the first one that is visible.
#[derive(Default)]
pub(super) struct JobCursor {
    selected: usize,
    first: usize,
}

impl JobCursor {
    pub(super) fn move_by(&mut self, rows: isize) {
        self.selected = self.selected.saturating_add_signed(rows);
    }

    /// Keeps the selection among `count` rows, and scrolls as little as needed to show it among `visible` ones.
    fn settle(&mut self, count: usize, visible: usize) {
        self.selected = self.selected.min(count.saturating_sub(1));
        self.first = self.first.clamp(self.selected.saturating_sub(visible.saturating_sub(1)), self.selected);
    }
}

#[derive(Clone, Copy)]
struct ScreenColumn {
    name: &'static str,
    width: usize,
}

const fn column(name: &'static str, width: usize) -> ScreenColumn {
    ScreenColumn { name, width }
}

struct ScreenTable {
    title: String,
    columns: Vec<ScreenColumn>,
    rows: Vec<ScreenLine>,
}

impl ScreenTable {
    fn row(&self, cells: impl IntoIterator<Item = impl AsRef<str>>, style: LineStyle) -> ScreenLine {
        let cells = self.columns.iter().zip(cells).map(|(column, cell)| fitted(cell.as_ref(), column.width));
        ScreenLine::new(cells.collect::<Vec<_>>().join(" "), style)
    }

    fn push(&mut self, cells: impl IntoIterator<Item = impl AsRef<str>>, style: LineStyle) {
        self.rows.push(self.row(cells, style));
    }

    /// Returns exactly `height` lines, with the rows from `first` on.
    fn into_lines(self, first: usize, height: usize) -> impl Iterator<Item = ScreenLine> {
        let names = self.row(self.columns.iter().map(|column| column.name), LineStyle::Bold);
        let rows = self.rows.into_iter().skip(first).take(height.saturating_sub(FRAME_LINES));
        let head = [ScreenLine::new(self.title, LineStyle::Plain), names];
        head.into_iter().chain(rows).chain(iter::repeat_with(ScreenLine::blank)).take(height)
    }
}

/// Returns a line for each row of the screen.
pub(super) fn lines(
    view: Result<&ClusterView, &ApiError>,
    cursor: &mut JobCursor,
    size: ScreenSize,
) -> Vec<String> {
    let lines = match view {
        Ok(view) => cluster_lines(view, false, cursor, size),
        Err(error) => vec![ScreenLine::new(error.to_string(), LineStyle::Red)],
    };
    rendered(lines, size)
}

/// Like [`lines`], with the missing machines and the age of the state on top.
pub(super) fn outage_lines(outage: &ClusterOutage, cursor: &mut JobCursor, size: ScreenSize) -> Vec<String> {
    let sentences = [outage.report.cause.clone(), format!("not current: {}", outage.report.source)];
    let texts = sentences
        .iter()
        .map(String::as_str)
        .chain(outage.report.advice)
        .flat_map(|sentence| wrapped(sentence, size.columns));
    let mut lines: Vec<_> = texts.map(|text| ScreenLine::new(text, LineStyle::Red)).collect();
    if outage.report.survivor.is_some() {
        let rest = ScreenSize { rows: size.rows.saturating_sub(lines.len()), ..size };
        lines.extend(cluster_lines(&outage.view, true, cursor, rest));
    }
    rendered(lines, size)
}

/// Breaks a sentence between its words.
fn wrapped(sentence: &str, columns: usize) -> Vec<String> {
    let mut lines: Vec<String> = Vec::new();
    for word in sentence.split_inclusive(' ') {
        match lines.last_mut() {
            Some(line) if line.width() + word.width() <= columns => line.push_str(word),
            _ => lines.push(word.to_owned()),
        }
    }
    lines
}

fn rendered(mut lines: Vec<ScreenLine>, size: ScreenSize) -> Vec<String> {
    lines.resize_with(size.rows, ScreenLine::blank);
    lines.iter().map(|line| line.render(size.columns)).collect()
}

fn cluster_lines(
    view: &ClusterView,
    is_stale: bool,
    cursor: &mut JobCursor,
    size: ScreenSize,
) -> Vec<ScreenLine> {
    let ClusterView { jobs, workers, members, peers, .. } = view;
    let workers = workers_table(workers, is_stale, size);
    let tables_height = size.rows.saturating_sub(1);
    let spare = tables_height.saturating_sub(FRAME_LINES + JOB_ROWS_MIN);
    let members_height = if !peers.is_empty() {
        // Peers are as many as workers, so both get half of the room, and what the other leaves.
        let left_by_workers = spare.saturating_sub(FRAME_LINES + workers.rows.len());
        left_by_workers.max(spare.div_ceil(2)).min(FRAME_LINES + peers.len())
    } else if members.is_empty() {
        0
    } else {
        spare.min(FRAME_LINES + members.len())
    };
    let members = if peers.is_empty() {
        members_table(members, size.columns)
    } else {
        peers_table(peers, members, size.columns, members_height.saturating_sub(FRAME_LINES))
    };
    let workers_height = (spare - members_height).min(FRAME_LINES + workers.rows.len());
    let jobs_height = tables_height - workers_height - members_height;
    let mut jobs = jobs_table(jobs, size.columns);
    cursor.settle(jobs.rows.len(), jobs_height.saturating_sub(FRAME_LINES));
    if let Some(row) = jobs.rows.get_mut(cursor.selected) {
        row.is_selected = true;
    }
    jobs.into_lines(cursor.first, jobs_height)
        .chain(workers.into_lines(0, workers_height))
        .chain(members.into_lines(0, members_height))
        .chain([ScreenLine::new("q quits, arrows scroll", LineStyle::Dim)])
        .collect()
}

/// Returns the columns of the job table that fit in the terminal.
fn job_columns(jobs: &[&JobStatus], screen_width: usize) -> Vec<ScreenColumn> {
    let name_width = jobs.iter().map(|job| job.name.len()).fold("name".len(), usize::max);
    let widths = [12, name_width, 13, 10, 4, 11, 15, 8, 11];
    let mut columns: Vec<_> =
        iter::zip(JOB_COLUMNS, widths).map(|(name, width)| column(name, width)).collect();
    if let Some(width) = jobs.iter().filter_map(|job| bound_of(job)).map(UnicodeWidthStr::width).max() {
        columns.push(column(BOUND_COLUMN, width.max(BOUND_COLUMN.len())));
    }
    if jobs.iter().any(|job| !job.outvoted.is_empty()) {
        columns.push(column("outvoted", 16));
    }
    if jobs.iter().any(|job| !job.rates.is_empty()) {
        columns.push(column("rate", RATE_WIDTH));
    }
    fitting(columns, &DROPPED_COLUMNS, screen_width)
}

/// Returns the last settled point of one of the job's searches, unless its column would cut it.
fn bound_of(job: &JobStatus) -> Option<&str> {
    let point = match &job.conclusion {
        Some(conclusion) => &conclusion.bounds.first()?.up_to,
        None => job.progress.search.as_ref()?.settled.as_ref()?,
    };
    (point.width() <= BOUND_WIDTH_MAX).then_some(point)
}

/// Drops one of the `dispensable` columns after the other until the rest fit.
fn fitting(mut columns: Vec<ScreenColumn>, dispensable: &[&str], screen_width: usize) -> Vec<ScreenColumn> {
    for dropped in dispensable {
        if columns.iter().map(|column| column.width + 1).sum::<usize>() >= screen_width {
            columns.retain(|column| column.name != *dropped);
        }
    }
    columns
}

fn jobs_table(jobs: &[JobStatus], screen_width: usize) -> ScreenTable {
    let mut jobs: Vec<&JobStatus> = jobs.iter().filter(|job| is_listed(job)).collect();
    jobs.sort_by_key(|job| (job.progress.state.is_over(), job.age_ms));
    let running = jobs.iter().filter(|job| !job.progress.state.is_over()).count();
    let columns = job_columns(&jobs, screen_width);
    let title = format!("jobs: {running} running, {} in all", jobs.len());
    let mut table = ScreenTable { title, columns: columns.clone(), rows: Vec::new() };
    for job in jobs {
        let style = match job.conclusion.as_ref().map(|conclusion| conclusion.kind) {
            Some(ConclusionKind::DoesNotHold | ConclusionKind::PartlyFailed) => LineStyle::Red,
            // Somebody has stopped it on purpose.
            _ if job.progress.state == JobState::Abandoned => LineStyle::Plain,
            Some(ConclusionKind::Undecided) => LineStyle::Yellow,
            _ if job.progress.is_stuck() => LineStyle::Yellow,
            // The row of the outvoted worker has the alarm.
            _ if !job.outvoted.is_empty() => LineStyle::Plain,
            _ if job.progress.disputes > 0 => LineStyle::Yellow,
            Some(ConclusionKind::Holds) => LineStyle::Green,
            Some(ConclusionKind::Value) => LineStyle::Cyan,
            None => LineStyle::Plain,
        };
        let cells = iter::zip(JOB_COLUMNS, job_cells(job)).chain([
            (BOUND_COLUMN, bound_of(job).unwrap_or_default().to_owned()),
            ("outvoted", job.outvoted.join(", ")),
            ("rate", rates_text(&job.rates)),
        ]);
        let shown = cells.filter(|(name, _)| columns.iter().any(|column| column.name == *name));
        table.push(shown.map(|(_, cell)| cell), style);
    }
    table
}

fn workers_table(workers: &[WorkerStatus], is_stale: bool, size: ScreenSize) -> ScreenTable {
    let screen_width = size.columns;
    let alive = workers.iter().filter(|worker| worker.liveness == Liveness::Alive && !worker.paused).count();
    let alive = if is_stale { "only a leader knows which".to_owned() } else { alive.to_string() };
    // The screen may have room for only a few rows, so the workers in trouble come first.
    let mut workers: Vec<_> = workers.iter().collect();
    workers.sort_by_key(|worker| {
        (!has_quarantine(worker), worker.failing.is_none(), worker.faulty_units.is_empty())
    });
    let paused = workers.iter().filter(|worker| worker.paused && worker.liveness == Liveness::Alive).count();
    let paused = (paused > 0).then(|| format!("{paused} paused"));
    let failing = workers.iter().filter(|worker| worker.failing.is_some()).count();
    let failing = (failing > 0).then(|| format!("{failing} failing"));
    let faults: Vec<_> =
        failing.into_iter().chain(workers.iter().flat_map(|worker| faults(worker))).chain(paused).collect();
    let named_faults = if faults.is_empty() { String::new() } else { format!("; {}", faults.join("; ")) };
    let title = format!("workers: {alive} of {} are alive{named_faults}", workers.len());
    workers.truncate(size.rows);
    let widest = |text: fn(&WorkerStatus) -> String| {
        workers.iter().map(|worker| text(worker).width()).max().unwrap_or(0)
    };
    let all_columns = [
        column("worker", widest(|worker| worker.name.clone()).clamp(8, 20)),
        column("operator", widest(|worker| worker.operator.clone()).clamp(8, 16)),
        column("state", widest(|worker| worker_state(worker).to_owned()).max(8)),
        column("leases", 6),
        column("ballots", 10),
        column("dissents", 8),
        column("cores busy", 11),
        column("memory", 8),
        column("rate", widest(|worker| rates_text(&worker.rates)).clamp(RATE_WIDTH, 2 * RATE_WIDTH)),
        column("engines", 16),
    ];
    let mut columns = fitting(all_columns.to_vec(), &DROPPED_WORKER_COLUMNS, screen_width);
    if let Some(last) = columns.last_mut() {
        last.width = screen_width;
    }
    let mut table = ScreenTable { title, columns: columns.clone(), rows: Vec::new() };
    for worker in workers {
        let cells = [
            worker.name.clone(),
            worker.operator.clone(),
            if is_stale { "unknown" } else { worker_state(worker) }.to_owned(),
            worker.leases.to_string(),
            worker.ballots.to_string(),
            worker.dissents.to_string(),
            cores_text(worker),
            memory_text(worker),
            rates_text(&worker.rates),
            worker.engines.join(", "),
        ];
        let style = match worker.liveness {
            _ if has_quarantine(worker) || worker.is_resting() => LineStyle::Red,
            _ if worker.failing.is_some() => LineStyle::Yellow,
            _ if worker.dissents > 0 || !worker.faulty_units.is_empty() => LineStyle::Yellow,
            Liveness::Alive if !worker.paused => LineStyle::Plain,
            _ => LineStyle::Dim,
        };
        let shown = iter::zip(all_columns, cells)
            .filter(|(own, _)| columns.iter().any(|column| column.name == own.name));
        table.push(shown.map(|(_, cell)| cell), style);
        let notes = worker.failing.iter().map(WorkerFailures::describe).chain(card_lines(worker));
        table.rows.extend(notes.map(|line| ScreenLine::new(format!("  {line}"), style)));
    }
    table
}

fn is_quarantined(worker: &WorkerStatus) -> bool {
    worker.quarantined_engines().next().is_some()
}

fn has_quarantine(worker: &WorkerStatus) -> bool {
    is_quarantined(worker) || worker.faulty_units.iter().any(|status| status.quarantine.is_some())
}

/// Names the worker's engines in quarantine, or else its faulty units.
fn faults(worker: &WorkerStatus) -> Vec<String> {
    let engines: Vec<_> = worker.quarantined_engines().map(|engine| engine.to_string()).collect();
    if engines.is_empty() {
        return unit_faults(worker).collect();
    }
    vec![format!("{} of {} in quarantine", engines.join(", "), worker.name)]
}

fn worker_state(worker: &WorkerStatus) -> &'static str {
    match worker {
        _ if worker.connected && is_quarantined(worker) => "quarantine",
        _ if worker.connected && worker.is_resting() => "resting",
        _ => worker.state(),
    }
}

/// Names the worker's units in quarantine, and then its other units with errors.
fn unit_faults(worker: &WorkerStatus) -> impl Iterator<Item = String> {
    [(true, "in quarantine"), (false, "with errors")].into_iter().filter_map(|(is_held, words)| {
        let chosen = worker.faulty_units.iter().filter(|status| status.quarantine.is_some() == is_held);
        let units: Vec<_> = chosen.map(|status| status.unit.to_string()).collect();
        (!units.is_empty()).then(|| format!("{} of {} {words}", units.join(", "), worker.name))
    })
}

fn members_table(members: &[MemberStatus], screen_width: usize) -> ScreenTable {
    let term = members.iter().map(|member| member.term).max().unwrap_or(0);
    let mut table = ScreenTable {
        title: format!("coordinators: term {term}"),
        columns: vec![column("coordinator", 32), column("state", 12), column("behind", screen_width)],
        rows: Vec::new(),
    };
    for member in members {
        let style = if member.reached { LineStyle::Plain } else { LineStyle::Red };
        table.push([&*member.address, member.state(), &member.behind.to_string()], style);
    }
    table
}

/// Replaces the table of coordinators, because every member has a row here.
fn peers_table(
    peers: &[PeerRow],
    members: &[MemberStatus],
    screen_width: usize,
    rows_max: usize,
) -> ScreenTable {
    let term = members.iter().map(|member| member.term).max();
    let term = term.map_or_default(|term| format!("; term {term}"));
    let cut = if peers.len() > rows_max { format!("; {rows_max} shown") } else { String::new() };
    let title = format!("{}{term}{cut}", peers_title(peers));
    // The screen may have room for only a few rows, so the spares without trouble come last.
    let mut peers: Vec<_> = peers.iter().collect();
    peers.sort_by_key(|peer| {
        (peer.role, peer.role == PeerRole::Spare && !peer.is_missing() && peer.obstacle.is_none())
    });
    peers.truncate(rows_max);
    let rows: Vec<_> = peers.iter().map(|peer| peer_cells(peer, members)).collect();
    let columns = peer_columns(&rows, screen_width);
    let mut table = ScreenTable { title, columns: columns.clone(), rows: Vec::new() };
    for (peer, cells) in iter::zip(peers, rows) {
        let style = match peer {
            _ if peer.is_missing() => LineStyle::Red,
            PeerRow { obstacle: Some(_), .. } => LineStyle::Yellow,
            _ => LineStyle::Plain,
        };
        let shown = cells.into_iter().filter(|(name, _)| columns.iter().any(|column| column.name == *name));
        table.push(shown.map(|(_, cell)| cell), style);
    }
    table
}

/// Returns a peer's cells with the names of their columns. The last one begins with the obstacle, if there is one.
fn peer_cells(peer: &PeerRow, members: &[MemberStatus]) -> Vec<(&'static str, String)> {
    let mut cells: Vec<_> = iter::zip(PEER_COLUMNS, peer.cells()).collect();
    let last = cells.len() - 1;
    if peer.obstacle.is_some() {
        cells[last].1 = format!("{}; {}", peer.words.obstacle, cells[last].1);
    }
    let member = members.iter().find(|member| Some(member.number) == peer.member);
    cells.insert(last, ("behind", member.map_or_default(|member| member.behind.to_string())));
    cells
}

/// Returns the columns of the peer table that leave room for its last one.
fn peer_columns(rows: &[Vec<(&'static str, String)>], screen_width: usize) -> Vec<ScreenColumn> {
    let names = rows.first().into_iter().flatten().map(|(name, _)| *name);
    let mut columns = Vec::new();
    for (index, name) in names.enumerate() {
        let widest = rows.iter().map(|cells| cells[index].1.width()).fold(name.len(), usize::max);
        columns.push(column(name, widest.min(PEER_CELL_WIDTH_MAX)));
    }
    let note = columns.pop().map(|note| column(note.name, screen_width));
    for dropped in DROPPED_PEER_COLUMNS {
        if columns.iter().map(|column| column.width + 1).sum::<usize>() + PEER_NOTE_WIDTH > screen_width {
            columns.retain(|column| column.name != dropped);
        }
    }
    columns.extend(note);
    columns
}

#[cfg(test)]
mod tests {
    use wire::{
        domain::Engine,
        identity::NodeId,
        ids::JobId,
        peer::{PeerStatus, RoleChangeNote, RosterEntry},
        status::{EngineStanding, JobProgress, QuarantineStatus},
        unit::{Unit, UnitStatus},
    };

    use super::*;
    use crate::cluster::made_up::{resting_worker, sound_worker};

    fn job(name: &str, outvoted: &str) -> JobStatus {
        JobStatus {
            question: None,
            rates: Vec::new(),
            job: JobId([1; 16]),
            name: name.to_owned(),
            owner: "ada".to_owned(),
            conclusion: None,
            progress: JobProgress::starting(),
            age_ms: 5,
            outvoted: vec![outvoted.to_owned()],
        }
    }

    fn screen_of(jobs: Vec<JobStatus>, cursor: &mut JobCursor, rows: usize) -> Vec<String> {
        lines(Ok(&ClusterView { jobs, ..ClusterView::default() }), cursor, ScreenSize { columns: 80, rows })
    }

    #[test]
    fn eighty_columns_show_the_name_of_a_job_and_who_was_outvoted() {
        let name = "a-conjecture-on-twin-primes";
        let screen = screen_of(vec![job(name, "liar")], &mut JobCursor::default(), 24).concat();
        assert!([name, "running", "liar"].iter().all(|text| screen.contains(text)), "{screen}");
    }

    #[test]
    fn the_selected_job_stays_visible_on_a_screen_of_any_height() {
        let jobs: Vec<_> = (0..40).map(|number| job(&format!("job-{number}"), "liar")).collect();
        for rows in 1..50 {
            let mut cursor = JobCursor::default();
            for (step, name) in [(0, "job-0 "), (100, "job-39 "), (-30, "job-9 ")] {
                cursor.move_by(step);
                let screen = screen_of(jobs.clone(), &mut cursor, rows);
                assert_eq!(screen.len(), rows);
                let is_visible = screen.iter().any(|line| line.contains(";7m") && line.contains(name));
                assert_eq!(is_visible, rows > FRAME_LINES + 1, "{screen:#?}");
            }
        }
    }

    fn worker(name: &str, faulty_units: Vec<UnitStatus>) -> WorkerStatus {
        WorkerStatus { name: name.to_owned(), faulty_units, ..sound_worker(1) }
    }

    #[test]
    fn a_resting_worker_comes_first_with_its_reason() {
        let mut workers: Vec<_> = (0..20_000).map(sound_worker).collect();
        workers.push(resting_worker(20_000, "disk\x1b full"));
        let view = ClusterView { workers: workers.into(), ..ClusterView::default() };
        let screen = lines(Ok(&view), &mut JobCursor::default(), ScreenSize { columns: 100, rows: 24 });
        let has = |texts: &[&str]| screen.iter().any(|line| texts.iter().all(|text| line.contains(text)));
        assert!(has(&["20001 of 20001 are alive; 1 failing"]), "{screen:#?}");
        assert!(has(&["\x1b[31mnode-20000 ", "resting"]), "{screen:#?}");
        assert!(has(&["failed 3 tasks", "rests for about 2 min: disk  full"]), "{screen:#?}");
    }

    #[test]
    fn a_unit_in_quarantine_is_named_although_its_worker_is_the_last_of_many() {
        let card = UnitStatus {
            worker: NodeId([1; 32]),
            unit: Unit::Gpu(1),
            card: None,
            verdict: None,
            screened_ms: None,
            rounds: 0,
            wrong_rounds: 0,
            ballots: 9,
            dissents: 3,
            first_error_ms: Some(1),
            last_error_ms: Some(2),
            first_thread: None,
            quarantine: Some("it dissents".to_owned()),
        };
        let mut workers = vec![worker("sound", Vec::new()); 99];
        workers.push(worker("last", vec![card]));
        let view = ClusterView { workers: workers.into(), ..ClusterView::default() };
        let screen = lines(Ok(&view), &mut JobCursor::default(), ScreenSize { columns: 80, rows: 24 });
        assert!(screen.iter().any(|line| line.contains("gpu 1 of last in quarantine")), "{screen:#?}");
        assert!(screen.iter().any(|line| line.starts_with("\x1b[31mlast ")), "{screen:#?}");
    }

    #[test]
    fn an_engine_in_quarantine_is_named_in_words() {
        let cpu = EngineStanding {
            engine: Engine::Cpu,
            confirmed: 0,
            dissents: 3,
            failed_audits: 0,
            equivocations: 0,
            broken_seals: 0,
            error_ppm: 0,
            error_ppm_max: 0,
            quarantine: Some(QuarantineStatus { reason: String::new(), right_in_a_row: 0, needed: 0 }),
            awaits_test: None,
        };
        let mut workers = vec![worker("sound", Vec::new()); 99];
        workers.push(WorkerStatus { standing: vec![cpu], ..worker("last", Vec::new()) });
        let view = ClusterView { workers: workers.into(), ..ClusterView::default() };
        let screen = lines(Ok(&view), &mut JobCursor::default(), ScreenSize { columns: 80, rows: 24 });
        assert!(screen.iter().any(|line| line.contains("cpu of last in quarantine")), "{screen:#?}");
        assert!(
            screen.iter().any(|line| line.contains("mlast ") && line.contains("quarantine")),
            "{screen:#?}"
        );
    }

    fn peer(number: u8) -> PeerRow {
        let entry = RosterEntry {
            key: Some(NodeId([number; 32])),
            name: format!("node-{number}"),
            address: format!("10.0.0.{number}:7676"),
            zone: None,
            role: if number < 3 { PeerRole::Voter } else { PeerRole::Spare },
            member: None,
            last_change: Some(RoleChangeNote { at_ms: 0, reason: "it joined".to_owned() }),
            pinned_role: None,
            is_stopped: false,
        };
        let status = PeerStatus {
            entry,
            leads: number == 0,
            reached: number != 127,
            round_trip_us: Some(250),
            sent_bytes: Some(1_000),
            received_bytes: Some(2_000),
            obstacle: None,
            delay: None,
        };
        PeerRow::new(status, true, 5_000)
    }

    #[test]
    fn many_peers_leave_room_for_workers_and_the_last_one_is_shown_if_it_is_missing() {
        let view = ClusterView {
            workers: vec![worker("sound", Vec::new()); 128].into(),
            peers: (0..128).map(peer).collect(),
            ..ClusterView::default()
        };
        let screen = |rows| lines(Ok(&view), &mut JobCursor::default(), ScreenSize { columns: 80, rows });
        for rows in 0..200 {
            assert_eq!(screen(rows).len(), rows);
        }
        let screen = screen(24);
        let has = |texts: &[&str]| screen.iter().any(|line| texts.iter().all(|text| line.contains(text)));
        assert!(has(&["peers: 3 voters, 0 reserves, 125 spares; 1 missing; 6 shown"]), "{screen:#?}");
        assert!(
            has(&["node-0 ", "voter", "leader", "0.25 ms", "1.0 kB", "2.0 kB", "5 s ago: it joined"]),
            "{screen:#?}"
        );
        assert!(has(&["\x1b[31mnode-127 ", "missing"]) && has(&["sound"]), "{screen:#?}");
    }

    #[test]
    fn a_cell_has_its_width_and_no_control_character() {
        assert_eq!(fitted("a\x1b[2J\n", 6), "a[2J  ");
        assert_eq!(fitted("計算機", 5), "計算 ");
    }
}
