//! Describes what the service does at this moment, for [`crate::activity`].

use wire::domain::Engine;

use super::Service;
use crate::activity::{Activity, CoordinatorConnection, TaskActivity};

impl Service {
    pub(super) fn describe(&self) -> Activity {
        let notes = self.executor.monitor.task_notes();
        let mut activity = Activity {
            connection: self.session.as_ref().map(|session| CoordinatorConnection {
                address: session.connection.remote_address().to_string(),
                operator: self.domain.operator.to_string(),
            }),
            is_busy: !notes.computing.is_empty() || self.executor.has_light_work(),
            ..Activity::default()
        };
        for (replica, running) in self.running_in_order() {
            if running.control.check().is_err() {
                continue;
            }
            activity.is_busy = true;
            let subject = match running.key {
                Some(_) => notes.subjects.get(&replica.task).cloned(),
                None => Some("a check of another worker's result".to_owned()),
            };
            let Some(subject) = subject else {
                activity.other_tasks += 1;
                continue;
            };
            let whereabouts = running.control.whereabouts();
            let card = whereabouts.unit.filter(|unit| unit.engine() == Engine::Gpu);
            activity.tasks.push(TaskActivity {
                job: replica.job.to_string(),
                subject,
                is_waiting: !notes.computing.contains(&replica.task),
                progress_permille: running.control.permille(),
                phase: whereabouts.phase.map(str::to_owned),
                card: card.map(|card| card.to_string()),
            });
        }
        activity.shorten();
        activity
    }
}
