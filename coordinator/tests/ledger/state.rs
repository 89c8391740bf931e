//! Tests that the state stays bounded but retains every dissenter that is not yet corrected.

use record::{
    ledger::{Decided, Record},
    state::{RECENT_TASKS_MAX, State},
};
use wire::ballot::CountedBallot;

use crate::fixtures::{ballot, decided, entry, outcome, submitted, worker};

#[test]
fn an_old_task_leaves_the_state_unless_a_dissenter_is_uncorrected() {
    let (mut state, job) = (State::default(), submitted(1).job);
    let apply = |state: &mut State, record| assert_eq!(state.apply(&entry(record)), []);
    apply(&mut state, Record::Submitted(submitted(1)));
    apply(&mut state, Record::Decided(decided(job, 0, &[1, 2], &[3])));
    let unanimous = decided(job, 1, &[1, 2], &[]);
    for index in 1..RECENT_TASKS_MAX as u64 + 10 {
        apply(&mut state, Record::Decided(Decided { index, ..unanimous.clone() }));
    }
    let recent = &state.job(job).and_then(|job| job.votes.as_ref()).expect("an open job").recent;
    assert_eq!(recent.len(), RECENT_TASKS_MAX + 1);
    assert!(recent[&0].uncorrected().eq([worker(3).node_id()]) && !recent.contains_key(&1));

    let late = CountedBallot { ballot: ballot(job, 1, 3, outcome(9).0).sign(&worker(3)), compute_us: 1 };
    apply(&mut state, Record::Late(late));
    for index in [0, 1] {
        apply(
            &mut state,
            Record::Corrected { job, index, worker: worker(3).node_id(), accepted: outcome(index).0 },
        );
    }
    assert_eq!(state.job(job).map(|job| (job.dissents, job.corrections)), Some((2, 2)));
    assert!(state.apply(&entry(Record::Decided(unanimous)))[0].is_fatal(), "task 1 stays decided");
}
