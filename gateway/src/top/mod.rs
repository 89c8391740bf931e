//! `coordinator top`: shows a live view of the cluster in a terminal.

use std::{io, sync::Arc, time::Duration};

use axum::http::StatusCode;
use client::{
    exit::CommandError,
    job_table::{JOB_COLUMNS, is_listed, job_cells},
};
use ratatui::{
    Frame,
    crossterm::event::{self, Event, KeyCode, KeyEventKind, KeyModifiers},
    layout::{Constraint, Layout},
    style::{Color, Modifier, Style, Stylize},
    text::Line,
    widgets::{Block, Cell, Row, Table, TableState},
};
use tokio::sync::watch;
use wire::{
    conclusion::ConclusionKind,
    status::{JobStatus, Liveness, MemberStatus, WorkerStatus},
};

use crate::{
    cluster::{ClusterHandle, ClusterView},
    http::error::ApiError,
};

const POLL_INTERVAL: Duration = Duration::from_secs(1);
const DRAW_INTERVAL: Duration = Duration::from_millis(200);
/// The number of rows that Page Up and Page Down scroll.
const PAGE_ROWS: u16 = 10;

/// Shows the cluster until `q` is pressed.
pub(crate) fn run(cluster: Arc<ClusterHandle>) -> Result<(), CommandError> {
    let reason = |error: io::Error| {
        CommandError::Input(format!(
            "this needs a terminal ({error}); `coordinator status` prints the current status"
        ))
    };
    let mut terminal = ratatui::try_init().map_err(reason)?;
    let mut jobs = TableState::default().with_selected(0);
    // Poll in a separate task, so that keys still work while the coordinator does not respond.
    let (sender, latest) =
        watch::channel(Err(ApiError::new(StatusCode::SERVICE_UNAVAILABLE, "asking the coordinator")));
    tokio::spawn(async move {
        loop {
            drop(sender.send_replace(cluster.view().await));
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    });
    let ended = loop {
        let view = latest.borrow().clone();
        if let Err(error) = terminal.draw(|frame| draw(frame, view.as_deref(), &mut jobs)) {
            break Err(CommandError::Runtime(error));
        }
        match handle_input(&mut jobs) {
            Ok(true) => break Ok(()),
            Ok(false) => {}
            Err(error) => break Err(CommandError::Runtime(error)),
        }
    };
    ratatui::restore();
    ended
}

/// Handles input for up to one frame. Returns whether the user asked to quit.
fn handle_input(jobs: &mut TableState) -> io::Result<bool> {
    if !event::poll(DRAW_INTERVAL)? {
        return Ok(false);
    }
    let Event::Key(key) = event::read()? else { return Ok(false) };
    if key.kind == KeyEventKind::Release {
        return Ok(false);
    }
    match key.code {
        KeyCode::Char('q') | KeyCode::Esc => return Ok(true),
        KeyCode::Char('c') if key.modifiers.contains(KeyModifiers::CONTROL) => return Ok(true),
        KeyCode::Down => jobs.scroll_down_by(1),
        KeyCode::Up => jobs.scroll_up_by(1),
        KeyCode::PageDown => jobs.scroll_down_by(PAGE_ROWS),
        KeyCode::PageUp => jobs.scroll_up_by(PAGE_ROWS),
        _ => {}
    }
    Ok(false)
}

fn draw(frame: &mut Frame<'_>, view: Result<&ClusterView, &ApiError>, selected: &mut TableState) {
    let view = match view {
        Ok(view) => view,
        Err(fault) => return frame.render_widget(Line::from(fault.to_string()).red(), frame.area()),
    };
    let ClusterView { jobs, workers, members, .. } = view;
    let rows = |count: usize| Constraint::Max(u16::try_from(count).unwrap_or(u16::MAX).saturating_add(3));
    let [above, middle, below, keys] = Layout::vertical([
        Constraint::Fill(1),
        rows(workers.len()),
        if members.is_empty() { Constraint::Length(0) } else { rows(members.len()) },
        Constraint::Length(1),
    ])
    .areas(frame.area());
    frame.render_stateful_widget(jobs_table(jobs, above.width), above, selected);
    frame.render_widget(workers_table(workers), middle);
    if !members.is_empty() {
        frame.render_widget(members_table(members), below);
    }
    frame.render_widget(Line::from("q quits, arrows scroll").dim(), keys);
}

fn table<'t>(title: String, names: &[&'static str], widths: &[u16], rows: Vec<Row<'t>>) -> Table<'t> {
    let widths =
        widths.iter().map(|width| if *width == 0 { Constraint::Fill(1) } else { Constraint::Length(*width) });
    let names = Row::new(names.iter().copied().map(Cell::from)).style(Modifier::BOLD);
    Table::new(rows, widths).header(names).block(Block::bordered().title(title))
}

/// Returns the columns of the job table that fit in the terminal. Columns are dropped in this order: id, age,
/// accepted, disputes, time left, done.
fn fitting_columns(widths: &[u16], terminal_width: u16) -> Vec<usize> {
    let mut shown: Vec<usize> = (0..widths.len()).filter(|column| widths[*column] > 0).collect();
    for dropped in [0, 8, 6, 7, 5, 4] {
        if shown.iter().map(|column| widths[*column] + 1).sum::<u16>() >= terminal_width {
            shown.retain(|column| *column != dropped);
        }
    }
    shown
}

fn jobs_table(jobs: &[JobStatus], width: u16) -> Table<'_> {
    let mut jobs: Vec<&JobStatus> = jobs.iter().filter(|job| is_listed(job)).collect();
    let name_width = jobs.iter().filter_map(|job| u16::try_from(job.name.len()).ok()).fold(4, u16::max);
    let outvoted_width = if jobs.iter().all(|job| job.outvoted.is_empty()) { 0 } else { 16 };
    let widths = [12, name_width, 13, 10, 4, 11, 15, 8, 11, outvoted_width];
    let shown = fitting_columns(&widths, width);
    jobs.sort_by_key(|job| (job.progress.state.is_over(), job.age_ms));
    let running = jobs.iter().filter(|job| !job.progress.state.is_over()).count();
    let rows = jobs.iter().map(|job| {
        let cells = job_cells(job);
        let row = Row::new(
            shown.iter().map(|column| cells.get(*column).cloned().unwrap_or_else(|| job.outvoted.join(", "))),
        );
        match job.conclusion.as_ref().map(|conclusion| conclusion.kind) {
            Some(ConclusionKind::DoesNotHold | ConclusionKind::PartlyFailed) => row.style(Color::Red),
            Some(ConclusionKind::Undecided) => row.style(Color::Yellow),
            _ if job.progress.disputes > 0 => row.style(Color::Yellow),
            Some(ConclusionKind::Holds) => row.style(Color::Green),
            Some(ConclusionKind::Value) => row.style(Color::Cyan),
            None => row,
        }
    });
    let title = format!("jobs: {running} running, {} in all", jobs.len());
    let (names, widths): (Vec<_>, Vec<_>) = shown
        .iter()
        .map(|column| (*JOB_COLUMNS.get(*column).unwrap_or(&"outvoted"), widths[*column]))
        .unzip();
    let table = table(title, &names, &widths, rows.collect());
    table.row_highlight_style(Style::new().add_modifier(Modifier::REVERSED))
}

fn workers_table(workers: &[WorkerStatus]) -> Table<'_> {
    let alive = workers.iter().filter(|worker| worker.liveness == Liveness::Alive).count();
    let rows = workers.iter().map(|worker| {
        let row = Row::new([
            worker.name.clone(),
            worker.operator.clone(),
            worker.state().to_owned(),
            worker.leases.to_string(),
            worker.ballots.to_string(),
            worker.dissents.to_string(),
            worker.engines.join(", "),
        ]);
        match worker.liveness {
            _ if worker.dissents > 0 => row.style(Color::Yellow),
            Liveness::Alive => row,
            _ => row.style(Modifier::DIM),
        }
    });
    let names = ["worker", "operator", "state", "leases", "ballots", "dissents", "engines"];
    let title = format!("workers: {alive} of {} are alive", workers.len());
    table(title, &names, &[20, 16, 10, 8, 10, 9, 0], rows.collect())
}

fn members_table(members: &[MemberStatus]) -> Table<'_> {
    let rows = members.iter().map(|member| {
        let row = Row::new([member.address.clone(), member.state().to_owned(), member.behind.to_string()]);
        if member.reached { row } else { row.style(Color::Red) }
    });
    let term = members.iter().map(|member| member.term).max().unwrap_or(0);
    table(
        format!("coordinators: term {term}"),
        &["coordinator", "state", "behind"],
        &[32, 12, 0],
        rows.collect(),
    )
}

#[cfg(test)]
mod tests {
    use ratatui::{Terminal, backend::TestBackend};
    use wire::{ids::JobId, status::JobProgress};

    use super::*;

    #[test]
    fn eighty_columns_show_the_name_of_a_job_and_who_was_outvoted() {
        let name = "a-conjecture-on-twin-primes".to_owned();
        let job = JobStatus {
            job: JobId([1; 16]),
            name: name.clone(),
            owner: "ada".to_owned(),
            conclusion: None,
            progress: JobProgress::starting(),
            age_ms: 5,
            outvoted: vec!["liar".to_owned()],
        };
        let view = ClusterView { jobs: vec![job], ..ClusterView::default() };
        let mut terminal = Terminal::new(TestBackend::new(80, 24)).expect("a terminal");
        terminal.draw(|frame| draw(frame, Ok(&view), &mut TableState::default())).expect("a frame");
        let screen = terminal.backend().to_string();
        assert!([&name, "running", "liar"].iter().all(|text| screen.contains(text)), "{screen}");
    }
}
