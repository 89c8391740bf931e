//! Loads a job file and its attachments, normalizes them and plans the job, so that every error is reported
//! before submission. The normalized text is what gets submitted, hashed and stored.

use std::{
    fmt, fs, io,
    path::{Path, PathBuf},
    sync::Arc,
};

use job::{Attachment, AttachmentData, JobFileErrors, JobSpec, Work, expressions, plan::Plan};
use wire::{
    domain::Axis,
    history::RETIRED_KEYS,
    limits::{ATTACHED_FILE_BYTES_MAX, JOB_FILE_BYTES_MAX, NAME_BYTES_MAX, PROGRAM_DATA_BYTES_MAX},
};

use crate::{
    claim_file,
    digit_file::DigitFileError,
    local_pieces::LocalPieces,
    text_file::{self, ReadError},
};

/// Shows the user a note or a warning at once, since it may explain an error that follows.
pub type Notify = fn(fmt::Arguments<'_>);

/// A validated job file with its attachments and plan.
#[derive(Debug)]
pub struct CheckedJob {
    pub text: String,
    pub spec: JobSpec,
    pub file: Option<Arc<str>>,
    pub plan: Plan,
    /// Empty if the job was not read from its files.
    pub pieces: Arc<LocalPieces>,
}

#[derive(Debug, thiserror::Error)]
pub enum UnusableJob {
    /// A file is missing or cannot be opened.
    #[error("cannot read {}: {source}", path.display())]
    Unreadable { path: PathBuf, source: io::Error },
    /// The job is invalid. Holds the rendered errors, which name the file.
    #[error("{0}")]
    Invalid(String),
}

impl CheckedJob {
    /// Reads, parses and plans the job in a file.
    ///
    /// # Errors
    /// [`UnusableJob`] if a file cannot be read or the job is invalid.
    pub fn read(path: &Path, notify: Notify) -> Result<Self, UnusableJob> {
        let directory = path.parent().unwrap_or(Path::new(""));
        Self::read_with(path, notify, |attachment, pieces| {
            read_attachment(&directory.join(attachment.path()), attachment, pieces)
        })
    }

    /// Like [`CheckedJob::read`], but `read` loads the attachments.
    ///
    /// # Errors
    /// As [`CheckedJob::read`].
    pub fn read_with(
        path: &Path,
        notify: Notify,
        read: impl FnMut(Attachment<'_>, &mut LocalPieces) -> Result<AttachmentData, UnusableJob>,
    ) -> Result<Self, UnusableJob> {
        let may_be_list = path.extension().is_none_or(|extension| !extension.eq_ignore_ascii_case("toml"))
            && path.is_file();
        let limit_bytes = if may_be_list { ATTACHED_FILE_BYTES_MAX } else { JOB_FILE_BYTES_MAX as u64 };
        let text = with_path(path, text_file::read(path, limit_bytes))?;
        if may_be_list && expressions::is_list(&text) {
            return Self::from_list(text, &path.file_name().unwrap_or_default().to_string_lossy(), notify);
        }
        Self::check(&text, &path.display().to_string(), notify, read)
    }

    /// Builds a job that checks a bare list of expressions with the default policy.
    ///
    /// # Errors
    /// As [`CheckedJob::read`].
    pub fn from_list(mut list: String, file_name: &str, notify: Notify) -> Result<Self, UnusableJob> {
        let text = expressions::job_for_list(file_name);
        let indented = text.trim_end().replace('\n', "\n  ");
        notify(format_args!("note: this is a list of expressions; it is read as the job file\n  {indented}"));
        Self::check(&text, file_name, notify, |_, _| Ok(AttachmentData::Text(std::mem::take(&mut list))))
    }

    /// Parses and plans a job. `shown` is the file name for messages, and `read` loads the attachments.
    ///
    /// # Errors
    /// As [`CheckedJob::read`].
    pub fn check(
        text: &str,
        shown: &str,
        notify: Notify,
        mut read: impl FnMut(Attachment<'_>, &mut LocalPieces) -> Result<AttachmentData, UnusableJob>,
    ) -> Result<Self, UnusableJob> {
        let invalid =
            |errors: JobFileErrors| UnusableJob::Invalid(errors.render(shown).trim_end().to_owned());
        let parse = |text: &str| match JobSpec::parse(text) {
            Ok(spec) => Ok((text.to_owned(), spec, None)),
            Err(errors) => {
                let (text, note) = expressions::respelled_job(text).ok_or(errors)?;
                JobSpec::parse(&text).map(|spec| (text, spec, Some(note)))
            }
        };
        let (text, spec, respelled) = text_file::parse_leniently(text, parse).map_err(invalid)?;
        let may_be_retired = RETIRED_KEYS.iter().any(|key| text.contains(key));
        if may_be_retired
            && let Some(warning) =
                JobSpec::parse_recorded(&text).map_err(invalid)?.policy.retirement_warning()
        {
            notify(format_args!("warning: {warning}"));
        }
        let mut pieces = LocalPieces::default();
        let files = spec.attachments().into_iter().map(|wanted| read(wanted, &mut pieces));
        let files = files.collect::<Result<_, _>>()?;
        let normalized = spec.normalize(files).map_err(invalid)?;
        let plan = Plan::new(&spec, normalized.file.clone()).map_err(invalid)?;
        pieces.extend(normalized.pieces);
        for note in respelled.into_iter().chain(normalized.notes) {
            notify(format_args!("note: {note}"));
        }
        let text = job::history::unlike_a_question(text);
        Ok(Self { text, spec, file: normalized.file, plan, pieces: Arc::new(pieces) })
    }

    /// Builds a job that does `work` with this job's files and policy. `number` is appended to the name.
    ///
    /// # Errors
    /// If `work` does not fit the files.
    pub fn follow_up(&self, work: Work, number: u32) -> Result<Self, UnusableJob> {
        let mut spec = JobSpec { work, ..self.spec.clone() };
        let suffix = format!("-{number}");
        spec.name.truncate(NAME_BYTES_MAX - suffix.len());
        spec.name.push_str(&suffix);
        if matches!(spec.work, Work::HexDigits(_)) {
            // A window has only one formula.
            spec.policy.distinct.retain(|axis| *axis != Axis::Formula);
        }
        let file = self.file.clone().filter(|_| !spec.attachments().is_empty());
        let plan =
            Plan::new(&spec, file.clone()).map_err(|errors| UnusableJob::Invalid(errors.to_string()))?;
        Ok(Self { text: spec.to_toml(), spec, file, plan, pieces: Arc::clone(&self.pieces) })
    }
}

/// Reads an attachment from `path`, and adds any pieces of it to `pieces`.
///
/// # Errors
/// As [`CheckedJob::read`].
pub fn read_attachment(
    path: &Path,
    attachment: Attachment<'_>,
    pieces: &mut LocalPieces,
) -> Result<AttachmentData, UnusableJob> {
    match attachment {
        Attachment::Text(_) => {
            with_path(path, text_file::read(path, ATTACHED_FILE_BYTES_MAX)).map(AttachmentData::Text)
        }
        Attachment::Bytes(_) => {
            with_path(path, text_file::read_bytes(path, ATTACHED_FILE_BYTES_MAX)).map(AttachmentData::Bytes)
        }
        Attachment::Directory(_) => read_directory(path).map(AttachmentData::Directory),
        Attachment::Data(_) => {
            let list = text_file::check_size(path, PROGRAM_DATA_BYTES_MAX).and_then(|is_file| {
                // A pipe or a device cannot be read again.
                let is_no_file = || io::Error::other("it is not a regular file");
                Ok(if is_file { pieces.add_file(path)? } else { Err(is_no_file())? })
            });
            with_path(path, list).map(AttachmentData::Pieces)
        }
        Attachment::Digits(_, constant) => match claim_file::read(path, constant, pieces) {
            Ok(manifest) => Ok(AttachmentData::Digits(manifest)),
            Err(DigitFileError::System(source)) => {
                Err(UnusableJob::Unreadable { path: path.to_owned(), source })
            }
            Err(error) => Err(UnusableJob::Invalid(format!("{} {error}", path.display()))),
        },
    }
}

/// Reads the files of a directory in name order, skipping dot files and `Thumbs.db`.
fn read_directory(directory: &Path) -> Result<Vec<Vec<u8>>, UnusableJob> {
    let unreadable = |source| UnusableJob::Unreadable { path: directory.to_owned(), source };
    let found =
        fs::read_dir(directory).and_then(Iterator::collect::<io::Result<Vec<_>>>).map_err(unreadable)?;
    let mut names: Vec<_> = found.into_iter().map(|entry| entry.file_name()).collect();
    names.retain(|name| !name.as_encoded_bytes().starts_with(b".") && name != "Thumbs.db");
    names.sort();
    let bytes: u64 =
        names.iter().filter_map(|name| directory.join(name).metadata().ok()).map(|file| file.len()).sum();
    let limit = PROGRAM_DATA_BYTES_MAX;
    if bytes > limit {
        let directory = directory.display();
        return Err(UnusableJob::Invalid(format!(
            "the files in {directory} have {bytes} bytes and the limit is {limit}; split them among several jobs"
        )));
    }
    let mut files = Vec::new();
    let mut left = limit;
    for name in names {
        let path = directory.join(name);
        let bytes = with_path(&path, text_file::read_bytes(&path, left))?;
        left -= bytes.len() as u64;
        files.push(bytes);
    }
    Ok(files)
}

/// Converts a read error into an error that names `path`.
///
/// # Errors
/// [`UnusableJob`] if `read` is an error.
pub fn with_path<T>(path: &Path, read: Result<T, ReadError>) -> Result<T, UnusableJob> {
    read.map_err(|error| match error {
        ReadError::System(source) => UnusableJob::Unreadable { path: path.to_owned(), source },
        ReadError::TooLong { .. } => {
            UnusableJob::Invalid(format!("{} {error}; split it into several jobs", path.display()))
        }
        ReadError::NotText(error) => UnusableJob::Invalid(format!("{} {error}", path.display())),
    })
}
