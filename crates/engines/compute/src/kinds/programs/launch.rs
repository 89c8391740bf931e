//! Says what a sandbox gets for a job's program or check program: the code, the files, and the calls of `prepare`.
//!
//! A script runs in the interpreter of the job's runtime, which is prepared in steps. A worker keeps the state after
//! each step, so a new script costs only the last one.
//!
//! | step | arguments | sees |
//! |---|---|---|
//! | starts the interpreter | `start` | the standard library |
//! | imports the packages, if there are any | `packages` and their folders | also the packages |
//! | compiles the script on standard input | `script NAME`, or `function NAME FUNCTION INPUTS` | also the data |

use std::ops::Range;

use job::{
    pieces::{PieceList, PieceSource},
    programs::{Code, DataFile, FileExtent, LIBRARY_FILE, LongFiles, ProgramFiles, ProgramTask, RunSetup},
};
use wire::{
    codec,
    digest::{Digest, Domain},
};

use super::history;
use crate::{
    choices::{PreparationRule, SandboxChoices},
    programs::{NotRun, Preparation, ProgramLaunch},
};

/// One of the two programs of a job.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum ProgramRole {
    Main,
    Check,
}

/// Owns what a [`ProgramLaunch`] borrows.
pub(super) struct LaunchParts<'t> {
    task: &'t ProgramTask,
    code: &'t Code,
    setup: RunSetup,
    data: Vec<DataFile>,
    preparations: Vec<Preparation>,
}

/// A read-only file or folder, before its pieces are located.
struct PieceMount<'f> {
    path: String,
    is_tree: bool,
    list: &'f PieceList,
}

impl<'t> LaunchParts<'t> {
    pub(super) fn of(
        task: &'t ProgramTask,
        role: ProgramRole,
        files: &'t ProgramFiles,
        pieces: &dyn PieceSource,
    ) -> Result<Self, NotRun> {
        let mut setup = task.setup.sandbox.clone();
        let (source, script) = match role {
            ProgramRole::Main => (Some(files.program()), task.setup.script.as_deref()),
            ProgramRole::Check => {
                // A check program answers with the code 0, whichever codes the program has.
                setup.outputs.clear();
                setup.exit_codes = vec![0];
                (files.check(), task.setup.check_script.as_deref())
            }
        };
        let source = source.ok_or_else(|| NotRun::Failed("the job has no check program".to_owned()))?;
        let code = match script {
            None => source,
            Some(_) => files
                .interpreter(pieces)
                .map_err(|error| NotRun::Failed(format!("Python's interpreter cannot be read: {error}")))?,
        };
        let long = files.long();
        let mut mounts = if script.is_some() { python_mounts(long) } else { Vec::new() };
        let python_mounts = mounts.len();
        mounts.extend(long.data.iter().map(|data| PieceMount {
            path: format!("/data/{}", data.name),
            is_tree: data.is_tree,
            list: &data.list,
        }));
        let mut chain = PreparationChain::new(code, &setup, &mounts);
        if let Some(name) = script {
            chain.push(vec!["start".to_owned()], Vec::new(), python_mounts.min(1));
            if python_mounts > 1 {
                let folders = mounts[1..python_mounts].iter().map(|mount| mount.path.clone());
                chain.push(
                    ["packages".to_owned()].into_iter().chain(folders).collect(),
                    Vec::new(),
                    python_mounts,
                );
            }
            chain.push(script_arguments(task, role, name), source.bytes.to_vec(), mounts.len());
        } else if code.may_prepare() {
            match SandboxChoices::of(setup.rules).preparation {
                PreparationRule::Chained => chain.push(Vec::new(), Vec::new(), mounts.len()),
                PreparationRule::WithinRunLimits => {
                    chain.preparations.push(history::preparation(task, code, long));
                }
                PreparationRule::Never => {}
            }
        }
        let preparations = chain.preparations;
        let data = mounts.iter().map(|mount| mount.locate(pieces)).collect::<Result<_, _>>()?;
        Ok(Self { task, code, setup, data, preparations })
    }

    pub(super) fn launch(&self) -> ProgramLaunch<'_> {
        ProgramLaunch {
            code: self.code,
            bounds: self.task.bounds,
            setup: &self.setup,
            data: &self.data,
            preparations: &self.preparations,
        }
    }
}

/// Returns the standard library, and then the packages.
fn python_mounts(long: &LongFiles) -> Vec<PieceMount<'_>> {
    let library = long.python.iter().map(|python| PieceMount {
        path: format!("/python/{LIBRARY_FILE}"),
        is_tree: false,
        list: &python.library,
    });
    let packages = long.packages().iter().enumerate().map(|(number, package)| PieceMount {
        path: format!("/python/packages/{number}"),
        is_tree: true,
        list: &package.list,
    });
    library.chain(packages).collect()
}

fn script_arguments(task: &ProgramTask, role: ProgramRole, name: &str) -> Vec<String> {
    let Some(function) = task.setup.function.as_ref().filter(|_| role == ProgramRole::Main) else {
        return vec!["script".to_owned(), name.to_owned()];
    };
    let inputs = match task.numbers {
        Some(_) => "range",
        None if function.unpacks => "star-lines",
        None => "lines",
    };
    ["function", name, &function.name, inputs].map(str::to_owned).into()
}

impl PieceMount<'_> {
    fn locate(&self, pieces: &dyn PieceSource) -> Result<DataFile, NotRun> {
        let extent = |(digest, bytes): (Digest, Range<usize>)| {
            let (path, offset) = pieces.location(&digest).map_err(|error| {
                NotRun::Failed(format!("{} is not available on this machine: {error}", self.path))
            })?;
            Ok(FileExtent { path, offset, length_bytes: bytes.len() })
        };
        let extents =
            self.list.overlapping(0..self.list.length_bytes).map(extent).collect::<Result<_, NotRun>>()?;
        Ok(DataFile { path: self.path.clone(), is_tree: self.is_tree, extents })
    }
}

/// Derives the key of each preparation from that of the one before.
struct PreparationChain<'m> {
    mounts: &'m [PieceMount<'m>],
    key: Digest,
    preparations: Vec<Preparation>,
}

impl<'m> PreparationChain<'m> {
    fn new(code: &Code, setup: &RunSetup, mounts: &'m [PieceMount<'m>]) -> Self {
        let key =
            Digest::of(Domain::Checkpoint, &codec::encode(&(setup.rules, code.digest, &setup.environment)));
        Self { mounts, key, preparations: Vec::new() }
    }

    /// Adds a call that sees the first `data_files` mounts.
    fn push(&mut self, arguments: Vec<String>, input: Vec<u8>, data_files: usize) {
        let seen = self.mounts[..data_files].iter();
        let seen: Vec<_> = seen
            .map(|mount| (&mount.path, mount.is_tree, mount.list.length_bytes, &mount.list.digests))
            .collect();
        let input_digest = Digest::of(Domain::AttachedFile, &input);
        self.key =
            Digest::of(Domain::Checkpoint, &codec::encode(&(self.key, &arguments, input_digest, seen)));
        self.preparations.push(Preparation { key: self.key, arguments, input, data_files });
    }
}
