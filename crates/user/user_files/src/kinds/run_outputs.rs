//! Writes the files that a program's `outputs` name to a folder, and compares such a folder with the outcomes.
//!
//! The file `PATH` of run `N` is `N/PATH`. The last run of a fold is called `fold`, and an earlier one `fold-TASK`.
//!
//! Paths come from workers. The folder is new, and gets only folders and new regular files, so no path leads through
//! a link or replaces a file. A path may still leave the folder, or not suit the file system: it may be too long, or
//! equal another one but for its case. That file becomes `N.renamed/K`, if it is the run's file number `K`.

use std::{
    collections::BTreeMap,
    fs::{self, File},
    io::{self, Write as _},
    path::{Path, PathBuf},
};

use job::{
    outcome::Outcome,
    plan::Plan,
    programs::{OutputFile, ProgramStep, ProgramTasks, RunLayout},
    strict_toml::quoted,
};
use system::files::plain_path;
use wire::thousands::counted;

/// The name of the folder within a job's results.
pub const OUTPUTS_DIR: &str = "outputs";
/// File managers leave these in any folder that they have shown.
const FILE_MANAGER_FILES: [&str; 3] = [".DS_Store", "Thumbs.db", "desktop.ini"];

/// Returns whether the job's runs can have output files.
#[must_use]
pub fn are_expected(plan: &Plan) -> bool {
    layout_of(plan).is_some()
}

fn layout_of(plan: &Plan) -> Option<RunLayout> {
    let first = plan.task_list::<ProgramTasks>()?.first();
    (!first.setup.sandbox.outputs.is_empty()).then_some(first.layout)
}

/// An output file with its two possible places, relative to the folder.
struct PlacedFile<'o> {
    file: &'o OutputFile,
    /// `None` if the file's path is not a plain relative one.
    own_place: Option<PathBuf>,
    renamed_place: PathBuf,
}

fn placed_files(layout: RunLayout, index: u64, outcome: &Outcome) -> Vec<PlacedFile<'_>> {
    let Outcome::Runs(runs) = outcome else { return Vec::new() };
    let names = match layout.step(index) {
        Some(ProgramStep::Runs(numbers)) => numbers.map(|number| (number + 1).to_string()).collect(),
        Some(ProgramStep::Fold(_)) if index + 1 == layout.tasks() => vec!["fold".to_owned()],
        Some(ProgramStep::Fold(_)) => vec![format!("fold-{index}")],
        None => Vec::new(),
    };
    let mut placed = Vec::new();
    for (name, run) in names.iter().zip(runs) {
        placed.extend((1_u64..).zip(run.files()).map(|(number, file)| PlacedFile {
            file,
            own_place: plain_path(&file.path).map(|path| Path::new(name).join(path)),
            renamed_place: Path::new(&format!("{name}.renamed")).join(number.to_string()),
        }));
    }
    placed
}

/// Writes the output files of one job.
#[derive(Debug)]
pub struct OutputWriter {
    folder: PathBuf,
    layout: RunLayout,
    written: WrittenOutputs,
}

/// Counts the files that an [`OutputWriter`] has written.
#[derive(Debug, Default)]
pub struct WrittenOutputs {
    pub files: u64,
    /// The number of files that were written under another path.
    pub renamed: u64,
    /// The path of the first such file, and its place in the folder.
    first_renamed: Option<(String, PathBuf)>,
}

impl OutputWriter {
    /// Creates `folder`. Returns `None`, and creates nothing, if the job has no `outputs`.
    ///
    /// # Errors
    /// If `folder` exists, or cannot be created.
    pub fn create(plan: &Plan, folder: PathBuf) -> io::Result<Option<Self>> {
        let Some(layout) = layout_of(plan) else { return Ok(None) };
        fs::create_dir(&folder)?;
        Ok(Some(Self { folder, layout, written: WrittenOutputs::default() }))
    }

    /// Writes the files in the outcome of task `index`.
    ///
    /// # Errors
    /// If a file cannot be written in either of its places.
    pub fn add(&mut self, index: u64, outcome: &Outcome) -> io::Result<()> {
        for PlacedFile { file, own_place, renamed_place } in placed_files(self.layout, index, outcome) {
            if let Some(mut out) = own_place.and_then(|place| self.create_file(&place).ok()) {
                out.write_all(&file.bytes)?;
            } else {
                self.create_file(&renamed_place)?.write_all(&file.bytes)?;
                self.written.renamed += 1;
                self.written.first_renamed.get_or_insert_with(|| (file.path.clone(), renamed_place));
            }
            self.written.files += 1;
        }
        Ok(())
    }

    fn create_file(&self, place: &Path) -> io::Result<File> {
        let path = self.folder.join(place);
        path.parent().map_or(Ok(()), fs::create_dir_all)?;
        File::create_new(path)
    }

    #[must_use]
    pub fn finish(self) -> WrittenOutputs {
        self.written
    }
}

impl WrittenOutputs {
    /// Says where the files are, if their folder is now called `folder`.
    #[must_use]
    pub fn sentence(&self, folder: &Path) -> String {
        if self.files == 0 {
            return "no output files: no run that counts left a file that `outputs` names".to_owned();
        }
        let sentence = format!("{} in {}, by run", counted(self.files, "output file"), folder.display());
        let Some((path, place)) = &self.first_renamed else { return sentence };
        format!(
            "{sentence}; this file system cannot hold the paths of {}, and the first, `{}`, became {}",
            counted(self.renamed, "file"),
            quoted(path),
            place.display()
        )
    }
}

/// Why a folder does not hold exactly the accepted output files.
#[derive(Debug, thiserror::Error)]
pub enum OutputMismatch {
    #[error("{} is not the accepted output file: they part at byte {byte}", shown(path))]
    Differs { path: PathBuf, byte: usize },
    #[error(
        "{} is not the accepted output file: it has {bytes} bytes instead of {accepted_bytes}",
        shown(path)
    )]
    Length { path: PathBuf, bytes: u64, accepted_bytes: usize },
    #[error("the accepted output file {} is missing", shown(.0))]
    Missing(PathBuf),
    #[error("{} is not among the accepted output files", shown(.0))]
    Foreign(PathBuf),
    #[error("cannot read {}: {source}", shown(path))]
    Unreadable { path: PathBuf, source: io::Error },
}

/// Formats a path whose parts may come from workers.
fn shown(path: &Path) -> String {
    path.to_string_lossy().replace(char::is_control, "?")
}

fn unreadable(path: &Path) -> impl Fn(io::Error) -> OutputMismatch {
    move |source| OutputMismatch::Unreadable { path: path.to_owned(), source }
}

/// Compares a folder with the output files of one job.
#[derive(Debug)]
pub struct OutputComparison {
    folder: PathBuf,
    layout: RunLayout,
    /// The files of the folder that no outcome has had so far, by [`without_case`].
    unmatched: BTreeMap<String, Vec<PathBuf>>,
    files: u64,
    mismatch: Option<OutputMismatch>,
}

/// A file system that ignores case lists a file under the spelling with which its folders were first created.
fn without_case(path: &Path) -> String {
    path.to_string_lossy().to_lowercase()
}

impl OutputComparison {
    /// Returns `None` if the job has no `outputs`, or if there is no such folder.
    #[must_use]
    pub fn of(plan: &Plan, folder: PathBuf) -> Option<Self> {
        let layout = layout_of(plan).filter(|_| folder.is_dir())?;
        let mut comparison = Self { folder, layout, unmatched: BTreeMap::new(), files: 0, mismatch: None };
        comparison.mismatch = comparison.list_files().err();
        Some(comparison)
    }

    fn list_files(&mut self) -> Result<(), OutputMismatch> {
        let mut folders = vec![self.folder.clone()];
        while let Some(folder) = folders.pop() {
            for entry in fs::read_dir(&folder).map_err(unreadable(&folder))? {
                let entry = entry.map_err(unreadable(&folder))?;
                let path = entry.path();
                let kind = entry.file_type().map_err(unreadable(&path))?;
                if kind.is_dir() {
                    folders.push(path);
                } else if kind.is_file() {
                    self.unmatched.entry(without_case(&path)).or_default().push(path);
                } else {
                    return Err(OutputMismatch::Foreign(path));
                }
            }
        }
        Ok(())
    }

    /// Compares the files in the outcome of task `index`.
    pub fn add(&mut self, index: u64, outcome: &Outcome) {
        if self.mismatch.is_none() {
            let placed = placed_files(self.layout, index, outcome);
            self.mismatch = placed.into_iter().try_for_each(|placed| self.compare(placed)).err();
        }
    }

    fn compare(&mut self, placed: PlacedFile<'_>) -> Result<(), OutputMismatch> {
        let renamed = self.folder.join(&placed.renamed_place);
        let own = placed.own_place.filter(|_| !renamed.is_file());
        let path = own.map_or(renamed, |place| self.folder.join(place));
        let spellings = self.unmatched.get_mut(&without_case(&path));
        let Some(spellings) = spellings.filter(|spellings| !spellings.is_empty() && path.is_file()) else {
            return Err(OutputMismatch::Missing(path));
        };
        spellings.swap_remove(spellings.iter().position(|spelling| *spelling == path).unwrap_or(0));
        self.files += 1;

        let accepted = &placed.file.bytes;
        let bytes = path.metadata().map_err(unreadable(&path))?.len();
        if bytes != accepted.len() as u64 {
            return Err(OutputMismatch::Length { path, bytes, accepted_bytes: accepted.len() });
        }
        let found = fs::read(&path).map_err(unreadable(&path))?;
        if found == *accepted {
            return Ok(());
        }
        let byte = found.iter().zip(accepted).take_while(|(found, accepted)| found == accepted).count();
        Err(OutputMismatch::Differs { path, byte })
    }

    /// Returns the number of files, after the last outcome.
    ///
    /// # Errors
    /// The first [`OutputMismatch`].
    pub fn finish(self) -> Result<u64, OutputMismatch> {
        let is_foreign = |path: &PathBuf| !FILE_MANAGER_FILES.iter().any(|name| path.ends_with(name));
        let foreign = || self.unmatched.into_values().flatten().find(is_foreign).map(OutputMismatch::Foreign);
        self.mismatch.or_else(foreign).map_or(Ok(self.files), Err)
    }
}
