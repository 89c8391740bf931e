//! Runs a job's program on this machine (`runs.rs`), and compares files with the long files that it had.

mod runs;

use std::path::Path;

use client::exit::CommandError;
use job::{
    Attachment, AttachmentData,
    pieces::PieceList,
    plan::Plan,
    programs::{Inputs, LongFiles, Program, ProgramTasks, inputs_of},
    strict_toml::quoted,
};
use user_files::{
    job_file::{CheckedJob, read_attachment},
    local_pieces::LocalPieces,
};
use wire::thousands::with_commas;

use super::traits::{LocalChecks, TaskInputs, Trial};
pub use runs::SingleRun;
use runs::TrialRun;

impl LocalChecks for Program {
    fn trial(&self, job: &CheckedJob) -> Result<Option<Box<dyn Trial>>, CommandError> {
        Ok(TrialRun::of(job)?.map(|trial| Box::new(trial) as _))
    }

    fn inputs(&self, plan: &Plan) -> Option<TaskInputs> {
        let layout = plan.task_list::<ProgramTasks>()?.first().layout;
        Some(Box::new(move |index| layout.inputs(index)))
    }

    fn data_noun(&self, plan: &Plan) -> Option<&'static str> {
        long_files(plan).map(|_| "data")
    }

    fn data_paths(&self, plan: &Plan) -> Vec<&str> {
        let mut paths: Vec<&str> = self.data.iter().map(String::as_str).collect();
        if let Inputs::Lines(path) | Inputs::Directory(path) = &self.inputs
            && long_files(plan).is_some_and(|long| long.inputs.is_some())
        {
            paths.push(path);
        }
        paths
    }

    /// `path` may have a data file of the job, under any name, or all its inputs.
    fn check_data(&self, path: &Path, plan: &Plan, pieces: &mut LocalPieces) -> Result<bool, CommandError> {
        let Some(long) = long_files(plan) else { return Ok(false) };
        if !path.is_dir()
            && let AttachmentData::Pieces(found) = read_attachment(path, Attachment::Data(""), pieces)?
            && long.data.iter().any(|(_, list)| *list == found)
        {
            return Ok(true);
        }
        let Some((recorded, _)) = &long.inputs else { return Ok(false) };
        let attachment = match self.inputs {
            Inputs::Directory(_) if path.is_dir() => Attachment::Directory(""),
            Inputs::Lines(_) => Attachment::Text(""),
            _ => return Ok(false),
        };
        let (found, cut) = PieceList::cut(inputs_of(read_attachment(path, attachment, pieces)?));
        pieces.extend(cut);
        Ok(found == *recorded)
    }

    fn describe_data(&self, plan: &Plan, given: &LocalPieces) -> Vec<String> {
        let describe = |(name, list): &(String, PieceList)| {
            let is_given = list.digests.iter().all(|piece| given.contains(piece));
            let state = if is_given {
                "the file given with --data has them"
            } else {
                "--data FILE compares a file with them"
            };
            let name = quoted(name);
            let bytes = with_commas(list.length_bytes);
            format!("the program had /data/{name}, whose {bytes} bytes are named by digests; {state}")
        };
        long_files(plan).into_iter().flat_map(|long| &long.data).map(describe).collect()
    }
}

/// Returns `None` if the job has no long file.
fn long_files(plan: &Plan) -> Option<&LongFiles> {
    Some(plan.task_list::<ProgramTasks>()?.files().long()).filter(|long| **long != LongFiles::default())
}
