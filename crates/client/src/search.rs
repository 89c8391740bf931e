//! Runs the jobs that find the first wrong decimal of a claim, and writes their results next to the claim's.

use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use job::{
    Work,
    claims::{ClaimSearch, ClaimVerdict, SearchStep},
};
use program::job_file::CheckedJob;
use record::report::DissenterReport;
use wire::{ids::JobId, thousands::with_commas};

use crate::{
    Client,
    display::Display,
    exit::CommandError,
    results_folder::{ValueSummary, WrittenResults},
};

/// The directory within a claim's results that has one numbered directory for each job of the search.
const SEARCH_DIR: &str = "search";

/// What a search has done.
#[derive(Debug, Default)]
pub struct SearchReport {
    /// The verdict that names the first wrong decimal, and the directory with its certificate. `None` if a job
    /// of the search ended undecided.
    pub found: Option<(ClaimVerdict, PathBuf)>,
    pub jobs: u32,
    pub elapsed: Duration,
    /// The dissenters of each job.
    pub dissenters: Vec<DissenterReport>,
}

/// Runs the search for one claim.
pub(crate) struct Searcher<'s> {
    pub(crate) claim: &'s CheckedJob,
    /// The directory with the claim's results.
    pub(crate) folder: &'s Path,
    pub(crate) is_quiet: bool,
    /// The job that was submitted last, which an interrupted command abandons.
    pub(crate) running: &'s mut Option<JobId>,
}

impl Searcher<'_> {
    /// Returns the working client and the report.
    pub(crate) async fn run(
        mut self,
        mut client: Client,
        mut search: ClaimSearch,
    ) -> Result<(Client, SearchReport), CommandError> {
        let (mut report, began) = (SearchReport::default(), Instant::now());
        while let Some(step) = search.next_step() {
            report.jobs += 1;
            let (work, action) = match &step {
                SearchStep::Window(window) => (Work::from(*window), "halving the range"),
                SearchStep::Claim(claim) => (Work::from(claim.clone()), "verifying the file up to there"),
            };
            if !self.is_quiet {
                let [first, last] = search.range().map(with_commas);
                eprintln!("the first wrong decimal is between {first} and {last}; {action}");
            }
            let started = Instant::now();
            let (working, written) = self.run_job(client, work, report.jobs).await?;
            client = working;
            report.dissenters.extend(written.report.dissenters);
            match (step, written.value, written.claim) {
                (SearchStep::Window(window), ValueSummary::Line(digits), _) => {
                    let Ok(digits) = u128::from_str_radix(&digits, 16) else { break };
                    search.on_window(&window, digits, started.elapsed().as_secs_f64());
                }
                (SearchStep::Claim(claim), _, Some(verdict)) => {
                    if search.on_verdict(&claim, &verdict) {
                        report.found = Some((verdict, written.folder));
                        break;
                    }
                }
                _ => break,
            }
        }
        Ok((client, SearchReport { elapsed: began.elapsed(), ..report }))
    }

    async fn run_job(
        &mut self,
        client: Client,
        work: Work,
        number: u32,
    ) -> Result<(Client, WrittenResults), CommandError> {
        let (client, id) = client.submit_with_retry(&self.claim.follow_up(work, number)?).await?;
        *self.running = Some(id);
        let folder = self.folder.join(SEARCH_DIR).join(number.to_string());
        let mut display = Display::delayed(self.is_quiet);
        let follow = async |client: &Client| {
            client.watch(id, |progress| display.show(progress)).await?;
            client.results_into(id, &folder).await
        };
        Box::pin(client.with_retry(follow, || {})).await
    }
}
