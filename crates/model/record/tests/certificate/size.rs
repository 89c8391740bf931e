//! Builds the certificate of a long scan from its plan, without computing anything.

use expression::Goal;
use job::{
    answers::Version,
    expressions::{ScanTask, ScannedBlock, ScannedBlocks},
    outcome::Outcome,
    task::Task,
};
use record::ledger::Record;
use wire::status::JobState;

use super::scenario::{JobScenario, counted, worker};

/// Returns the certificate of a `for`, a `find` or a `count` in 200 tasks, on each of which three workers with long names
/// agree. It is as long as such a certificate gets: every point is a hit, and the third ballot has its own entry.
pub(crate) fn unanimous_certificate(statement: &str) -> Vec<u8> {
    let text =
        format!("name = 'ask'\nkind = 'expressions'\n[expressions]\ntasks = 200\ncheck = ['{statement}']");
    let mut scenario = JobScenario::with_version(&text, None, Version::NEWEST);
    for index in 0..scenario.plan.tasks() {
        let Task::Scan(task) = scenario.task(index) else { panic!("`{statement}` is no scan") };
        let outcome = Outcome::Scan(all_hits(&task));
        let [first, second, third] = [1, 2, 3].map(|number| {
            let mut ballot = scenario.ballot(index, number, &outcome);
            ballot.domain.device = "AMD Ryzen Threadripper PRO 7995WX 96-Cores".into();
            ballot.domain.build = "0.3.0 (0123456789ab), GMP 6.3.0, MPFR 4.2.1".into();
            ballot.sign(&worker(number))
        });
        let decided = scenario.decided(index, Some(&outcome), vec![first, second]);
        scenario.records.extend([Record::Decided(decided), Record::Late(counted(third))]);
        scenario.outcomes.push(Some(outcome.to_bytes()));
    }
    scenario.over(JobState::Reconciled);
    scenario.certificate()
}

/// Returns the outcome of a task whose body is true at every position.
fn all_hits(task: &ScanTask) -> ScannedBlocks {
    let scan = task.checked_scan().expect("a task of a plan");
    let mut earlier_hits = 0;
    let mut blocks = Vec::new();
    for positions in task.blocks() {
        let length = u64::try_from(positions.end() - positions.start() + 1).expect("at most 2^40");
        let hits = if scan.goal == Goal::Holds { 0 } else { length };
        let listed = positions.zip(0..task.listed_max(scan.goal, earlier_hits));
        let listed = listed.map(|(position, _)| scan.point_at(position)).collect();
        blocks.push(ScannedBlock { checksum: u64::MAX, hits, listed, ..ScannedBlock::default() });
        earlier_hits += hits;
    }
    let blocks = ScannedBlocks(blocks);
    task.check_shape(&blocks).expect("the blocks fit their task");
    blocks
}
