//! Tests which finished jobs the machine retains: questions and other jobs have separate limits, and a
//! restart retains the same jobs.

use job::policy::Policy;
use vote::{Config, Input, Machine, Output, TaskTerms, Tasks};
use wire::ids::JobId;

use crate::cluster::{takeover, task};

struct SingleTask {
    is_question: bool,
}

impl Tasks for SingleTask {
    fn count(&self) -> u64 {
        1
    }
    fn terms(&self, index: u64) -> TaskTerms {
        TaskTerms::of(&task(index))
    }
    fn is_question(&self) -> bool {
        self.is_question
    }
}

/// Every third job is not a question.
fn tasks_of(job: JobId) -> Box<dyn Tasks> {
    Box::new(SingleTask { is_question: !job.0[0].is_multiple_of(3) })
}

fn known(machine: &Machine) -> Vec<u8> {
    machine.jobs().map(|(job, _)| job.0[0]).collect()
}

#[test]
fn questions_evict_only_questions_before_and_after_a_restart() {
    let config = Config { finished_jobs_max: 2, ..Config::default() };
    let mut machine = Machine::new(config, [1; 32]);
    let mut log = Vec::new();
    for number in 0..12 {
        let job = JobId([number; 16]);
        let policy = Policy::default();
        machine.handle(Input::synthetic_job(job, policy, tasks_of(job)), 0).expect("it is new");
        machine.handle(Input::JobAbandoned { job }, 0).expect("it is known");
        while let Some(output) = machine.poll_output() {
            if let Output::Record(entry) = output {
                log.push(*entry);
            }
        }
    }
    assert_eq!(known(&machine), [6, 9, 10, 11]);
    let mut again = Machine::new(config, [2; 32]);
    again.take_over(takeover(&log, false, tasks_of), 0);
    assert_eq!(known(&again), known(&machine));
    assert_eq!((again.open_jobs(), again.jobs_known()), (0, 4));
}
