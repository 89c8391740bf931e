//! Runs the jobs that find the first wrong decimal of a claim, and writes their results next to the claim's.

use std::{
    path::{Path, PathBuf},
    time::{Duration, Instant},
};

use job::{
    Work,
    claims::{ClaimMethod, ClaimSearch, ClaimVerdict, SearchStep},
};
use program::job_file::CheckedJob;
use record::report::DissenterReport;
use wire::{ids::JobId, message::Request, thousands::with_commas};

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
    /// The verdict that names the first wrong decimal, and the directory with its certificate. `None` after an
    /// error, or if a job of the search ended undecided.
    pub found: Option<(ClaimVerdict, PathBuf)>,
    pub error: Option<String>,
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
    /// Runs the search and closes the client. The file is proven wrong already, so an error only ends the search.
    pub(crate) async fn run(mut self, client: Client, search: ClaimSearch) -> SearchReport {
        let (mut report, began) = (SearchReport::default(), Instant::now());
        match self.run_steps(client, search, &mut report).await {
            Ok(client) => client.close().await,
            Err(error) => report.error = Some(error.to_string()),
        }
        SearchReport { elapsed: began.elapsed(), ..report }
    }

    async fn run_steps(
        &mut self,
        mut client: Client,
        mut search: ClaimSearch,
        report: &mut SearchReport,
    ) -> Result<Client, CommandError> {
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
        Ok(client)
    }

    async fn run_job(
        &mut self,
        client: Client,
        work: Work,
        number: u32,
    ) -> Result<(Client, WrittenResults), CommandError> {
        let mut may_give_up = matches!(&work, Work::Claim(claim) if claim.method == ClaimMethod::Computation);
        let (client, id) = client.submit_with_retry(&self.claim.follow_up(work, number)?).await?;
        *self.running = Some(id);
        let folder = self.folder.join(SEARCH_DIR).join(number.to_string());
        let mut display = Display::delayed(self.is_quiet);
        let follow = async |client: &Client| {
            let mut updates = client.progress(id).await?;
            let mut progress = updates.next().await?;
            while !progress.state.is_over() {
                display.show(&progress);
                if may_give_up && progress.waits_for_memory() {
                    // The verdict is then undecided, and the search goes on by halving.
                    client.request(Request::Abandon(id)).await?;
                    may_give_up = false;
                }
                progress = updates.next().await?;
            }
            client.results_into(id, &folder).await
        };
        Box::pin(client.with_retry(follow, || {})).await
    }
}
