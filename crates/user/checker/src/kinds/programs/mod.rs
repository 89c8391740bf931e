//! Runs a job's program on this machine (`runs.rs`), and compares files with the long files that it had.

mod long_files;
mod runs;
mod warnings;

use std::path::Path;

use client::exit::CommandError;
use job::{
    plan::Plan,
    programs::{Inputs, LongFiles, Program, ProgramTasks},
};
use user_files::{job_file::CheckedJob, local_pieces::LocalPieces};

use super::traits::{JobWarning, LocalChecks, PackedFiles, TaskInputs, Trial};
pub use runs::SingleRun;
use runs::TrialRun;

impl LocalChecks for Program {
    fn trial(&self, job: &CheckedJob) -> Result<Option<Box<dyn Trial>>, CommandError> {
        Ok(TrialRun::of(job)?.map(|trial| Box::new(trial) as _))
    }

    fn warnings(&self, plan: &Plan) -> Vec<JobWarning> {
        plan.task_list().map_or_default(|tasks| warnings::of_modules(self, tasks))
    }

    fn inputs(&self, plan: &Plan) -> Option<TaskInputs> {
        let layout = plan.task_list::<ProgramTasks>()?.first().layout;
        Some(Box::new(move |index| layout.inputs(index)))
    }

    fn packed_files<'p>(&'p self, plan: &'p Plan) -> Option<PackedFiles<'p>> {
        let files = plan.task_list::<ProgramTasks>()?.files();
        let check = self.check.clone().zip(files.check());
        // A program may be its own check.
        let check = check.filter(|(path, code)| *path != self.file || *code != files.program());
        let programs = [(self.file.clone(), files.program())].into_iter().chain(check);
        let programs = programs.map(|(path, code)| (path, code.bytes.to_vec()));
        let inputs = (0..files.inputs()).map_while(|number| files.input(number));
        let inputs: PackedFiles<'p> = match &self.inputs {
            Inputs::Lines(path) if files.long().inputs.is_none() => {
                Box::new(std::iter::once((path.clone(), inputs.flatten().collect())))
            }
            Inputs::Directory(folder) => {
                let digits = files.inputs().to_string().len();
                // A name that some system reads as a path, or none, gives way to the run's number.
                let name = move |number: u64| match files.input_name(number) {
                    Some(name) if !name.contains(['\\', ':']) => format!("{folder}/{name}"),
                    _ => format!("{folder}/{:0digits$}", number + 1),
                };
                Box::new((0..).map(name).zip(inputs))
            }
            _ => Box::new(std::iter::empty()),
        };
        Some(Box::new(programs.chain(inputs)))
    }

    fn data_noun(&self, plan: &Plan) -> Option<&'static str> {
        long_files(plan).map(|_| "data")
    }

    fn data_paths(&self, plan: &Plan) -> Vec<&str> {
        let mut paths: Vec<&str> = self.packages.iter().chain(&self.data).map(String::as_str).collect();
        if let Inputs::Lines(path) | Inputs::Directory(path) = &self.inputs
            && long_files(plan).is_some_and(|long| long.inputs.is_some())
        {
            paths.push(path);
        }
        paths
    }

    fn check_data(&self, path: &Path, plan: &Plan, pieces: &mut LocalPieces) -> Result<bool, CommandError> {
        long_files(plan).map_or(Ok(false), |long| long_files::check(self, long, path, pieces))
    }

    fn add_installed(&self, plan: &Plan, pieces: &mut LocalPieces) -> Result<(), CommandError> {
        let python = long_files(plan).and_then(|long| long.python.as_ref());
        python.map_or(Ok(()), |python| long_files::add_runtime(python, pieces))
    }

    fn describe_data(&self, plan: &Plan, given: &LocalPieces) -> Vec<String> {
        long_files(plan).map_or_default(|long| long_files::describe(self, long, given))
    }
}

/// Returns `None` if the job has no long file.
fn long_files(plan: &Plan) -> Option<&LongFiles> {
    Some(plan.task_list::<ProgramTasks>()?.files().long())
        .filter(|long| long.shared_lists().next().is_some() || long.inputs.is_some())
}
