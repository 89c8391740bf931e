//! Receives a job in any of its forms, and plans it with the files that came with it.

use std::{
    collections::BTreeMap,
    io::Read,
    path::{Path, PathBuf},
};

use axum::{
    body::Body,
    http::{HeaderMap, header},
};
use client::{
    digit_list::{self, ListedConstant},
    exit::CommandError,
    ready_made,
};
use data_encoding::BASE64;
use job::{Attachment, AttachmentData, JobSpec};
use serde::{Deserialize, Serialize};
use user_files::{
    job_file::{CheckedJob, UnusableJob, read_attachment},
    kinds,
    local_pieces::LocalPieces,
    text_file,
};
use wire::limits::JOB_FILE_BYTES_MAX;

use crate::{
    http::error::ApiError,
    request::{
        body,
        submit_body::SubmitBody,
        upload::{Upload, UploadedFiles, form_boundary, relative},
    },
};

/// The field of a form that has the job file, or a list of expressions.
const JOB: &str = "job";
/// The field of a form that has the files that the job file names.
const FILES: &str = "files";

/// A job as a request has it.
#[derive(Serialize, Deserialize)]
pub(crate) enum SentJob {
    InMemory(SubmitBody),
    OnDisk(UploadedFiles),
}

impl SentJob {
    /// Receives a form, JSON, or a job file or list alone. The files of a form exist until the upload is dropped.
    pub(crate) async fn receive(headers: &HeaderMap, body: Body) -> Result<(Self, Option<Upload>), ApiError> {
        if let Some(boundary) = form_boundary(headers) {
            let upload = Upload::of_form(body, boundary, &[JOB, FILES]).await?;
            return Ok((Self::OnDisk(upload.files.clone()), Some(upload)));
        }
        let kind = headers.get(header::CONTENT_TYPE);
        let sent = if kind.is_some_and(|kind| kind.as_bytes().starts_with(b"application/json")) {
            body::parse(body, SubmitBody::parse).await?
        } else {
            let decode = |reader: &mut dyn Read| {
                text_file::read_from(reader, JOB_FILE_BYTES_MAX as u64)
                    .map_err(|error| format!("the job file {error}"))
            };
            let job = body::parse(body, decode).await?;
            match JobSpec::for_bare_file(&job, None) {
                Some(bare) => {
                    SubmitBody::Custom { job: bare.text, expressions: Some(job), files: BTreeMap::new() }
                }
                None => SubmitBody::Custom { job, expressions: None, files: BTreeMap::new() },
            }
        };
        Ok((Self::InMemory(sent), None))
    }

    /// Names the constant if a file of its digits was sent in place of a list or a job file. Blocks.
    pub(crate) fn digits_of(&self) -> Option<ListedConstant> {
        match self {
            Self::InMemory(SubmitBody::ReadyMade { .. }) => None,
            Self::InMemory(SubmitBody::Custom { job, expressions, .. }) => {
                digit_list::digits_of(expressions.as_ref().unwrap_or(job).as_bytes())
            }
            Self::OnDisk(files) => digit_list::digits_of_file(&files.single(JOB).ok()??),
        }
    }

    /// Parses and plans the job. Blocks. It reads no file of this machine but the uploaded ones.
    pub(crate) fn plan(self) -> Result<CheckedJob, CommandError> {
        match self {
            Self::InMemory(SubmitBody::ReadyMade { name }) => ready_made::checked(&name)
                .unwrap_or_else(|| Err(CommandError::Input(format!("no ready-made job is named `{name}`")))),
            Self::InMemory(SubmitBody::Custom { job, mut expressions, files }) => {
                let read =
                    |wanted: Attachment<'_>, pieces: &mut LocalPieces| match (wanted, expressions.take()) {
                        (Attachment::Text(_), Some(text)) => Ok(AttachmentData::Text(text)),
                        _ => decode_attachment(&files, wanted, pieces),
                    };
                Ok(CheckedJob::check(&job, "the job", cli::output::tell, read)?)
            }
            Self::OnDisk(files) => {
                plan_form(&files).map_err(|error| CommandError::Input(files.with_names(&error.to_string())))
            }
        }
    }
}

fn plan_form(files: &UploadedFiles) -> Result<CheckedJob, UnusableJob> {
    let job = files.single(JOB).map_err(|error| UnusableJob::Invalid(error.to_string()))?;
    let job = job.ok_or_else(|| UnusableJob::Invalid(format!("the form has no `{JOB}`")))?;
    let mut taken: BTreeMap<PathBuf, PathBuf> = BTreeMap::new();
    CheckedJob::read_with(&job, cli::output::tell, |attachment, pieces| {
        let wanted = relative(attachment.path());
        let is_folder = matches!(attachment, Attachment::Directory(_));
        // One file never stands for two.
        let is_free = |found: &&Path| *taken.entry(found.into()).or_insert_with(|| wanted.clone()) == wanted;
        let found = find(files, &wanted, is_folder).filter(is_free).ok_or_else(|| {
            let noun = if is_folder { "folder" } else { "file" };
            let path = attachment.path();
            UnusableJob::Invalid(format!("the job names the {noun} {path}, which was not sent with it"))
        })?;
        read_attachment(&files.path(FILES, found), attachment, pieces)
    })
}

/// Finds the uploaded file or folder that a job file calls `wanted`. A browser reveals only the part of a path
/// below what was dropped, so a path also matches if it is the only one that shares a whole end with `wanted`.
fn find<'f>(files: &'f UploadedFiles, wanted: &Path, is_folder: bool) -> Option<&'f Path> {
    let names = files.names(FILES).filter_map(|name| if is_folder { name.parent() } else { Some(name) });
    let mut alike: Vec<&Path> = names
        .filter(|name| {
            *name == wanted
                || name.file_name() == wanted.file_name()
                    && (name.ends_with(wanted) || wanted.ends_with(name))
        })
        .collect();
    alike.sort_unstable();
    alike.dedup();
    match alike[..] {
        [only] => Some(only),
        _ => alike.into_iter().find(|name| *name == wanted),
    }
}

/// Looks up a file or directory that the job references among the `files` of a JSON body.
fn decode_attachment(
    files: &BTreeMap<String, String>,
    wanted: Attachment<'_>,
    pieces: &mut LocalPieces,
) -> Result<AttachmentData, UnusableJob> {
    let invalid = UnusableJob::Invalid;
    let decode = |(name, text): (&String, &String)| {
        BASE64
            .decode(text.as_bytes())
            .map_err(|error| invalid(format!("the file {name} is not valid base64: {error}")))
    };
    let file = |name: &str| {
        let missing = || invalid(format!("the job names the file {name}, which is missing from `files`"));
        files.get_key_value(name).ok_or_else(missing).and_then(decode)
    };
    Ok(match wanted {
        Attachment::Text(name) => {
            let text = String::from_utf8(file(name)?);
            AttachmentData::Text(text.map_err(|_| invalid(format!("the file {name} is not valid UTF-8")))?)
        }
        Attachment::Bytes(name) => AttachmentData::Bytes(file(name)?),
        Attachment::Data(name) => {
            let (list, cut) = job::pieces::PieceList::cut([file(name)?]);
            pieces.extend(cut);
            AttachmentData::Pieces(list)
        }
        Attachment::Formatted(name, format) => {
            let description = kinds::read_from(&file(name)?[..], format, pieces);
            AttachmentData::Text(description.map_err(|error| invalid(format!("the file {name} {error}")))?)
        }
        Attachment::Directory(name) => {
            let is_within = |path: &str| path.strip_prefix(name).is_some_and(|rest| rest.starts_with('/'));
            let within = files.iter().filter(|(path, _)| is_within(path));
            AttachmentData::Directory(within.map(decode).collect::<Result<_, _>>()?)
        }
    })
}
