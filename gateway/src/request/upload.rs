//! Receives files into a temporary folder, so that long ones take no memory.

use std::{
    fs, io,
    path::{Component, Path, PathBuf},
    sync::atomic::{AtomicUsize, Ordering::Relaxed},
};

use axum::{
    body::{Body, Bytes},
    http::{HeaderMap, StatusCode, header},
};
use futures_util::{Stream, StreamExt as _, TryStreamExt as _, stream};
use serde::{Deserialize, Serialize};
use tempfile::TempDir;
use tokio::{io::AsyncWriteExt as _, time::timeout};

use crate::{http::error::ApiError, request::body::SILENCE_MAX};

/// The maximum size of a body: room for ten thousand million digits in groups, and a certificate.
const UPLOAD_BYTES_MAX: u64 = 20 << 30;
const UPLOAD_FILES_MAX: usize = 100_000;
/// The maximum number of bytes that the parser of a form may hold while it looks for the next file.
const UNPARSED_BYTES_MAX: usize = 8 << 20;

/// The files of one request. They are removed on drop.
pub(crate) struct Upload {
    _folder: TempDir,
    pub(crate) files: UploadedFiles,
}

/// Where the files of an [`Upload`] are: each field of the form is a folder.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct UploadedFiles {
    folder: PathBuf,
    /// The field and the relative path of each file.
    names: Vec<(String, PathBuf)>,
}

#[derive(Debug, thiserror::Error)]
#[error("the form has more than one `{0}`")]
pub(crate) struct RepeatedField(String);

impl UploadedFiles {
    /// The relative paths of a field's files.
    pub(crate) fn names<'f>(&'f self, field: &'f str) -> impl Iterator<Item = &'f Path> {
        self.names.iter().filter(move |(of, _)| of == field).map(|(_, name)| &**name)
    }

    pub(crate) fn path(&self, field: &str, name: &Path) -> PathBuf {
        self.folder.join(field).join(name)
    }

    /// Returns the path of a field's only file, or `None` if it has none.
    pub(crate) fn single(&self, field: &str) -> Result<Option<PathBuf>, RepeatedField> {
        let mut names = self.names(field);
        match (names.next(), names.next()) {
            (_, Some(_)) => Err(RepeatedField(field.to_owned())),
            (name, None) => Ok(name.map(|name| self.path(field, name))),
        }
    }

    /// Replaces the temporary paths in `text` by the names that the files were sent with.
    pub(crate) fn with_names(&self, text: &str) -> String {
        let folder = format!("{}/", self.folder.display());
        let mut parts = text.split(&folder);
        let first = parts.next().unwrap_or_default().to_owned();
        parts.fold(first, |text, part| text + part.split_once('/').map_or(part, |(_field, rest)| rest))
    }
}

/// Returns the boundary between the parts of a `multipart/form-data` body, or `None` for any other body.
pub(crate) fn form_boundary(headers: &HeaderMap) -> Option<String> {
    multer::parse_boundary(headers.get(header::CONTENT_TYPE)?.to_str().ok()?).ok()
}

impl Upload {
    /// Receives a form that has only these `fields`.
    pub(crate) async fn of_form(body: Body, boundary: String, fields: &[&str]) -> Result<Self, ApiError> {
        let mut chunks = Box::pin(bounded_chunks(body));
        let received = Self::parse_form(&mut chunks, boundary, fields).await;
        // A client that is still sending would get a reset instead of the answer.
        while let Some(Ok(_)) = chunks.next().await {}
        received
    }

    /// Receives a body that is a single file.
    pub(crate) async fn of_file(body: Body, field: &str, name: &str) -> Result<Self, ApiError> {
        let mut upload = Self::empty()?;
        upload.store(field, name, bounded_chunks(body)).await?;
        Ok(upload)
    }

    fn empty() -> Result<Self, ApiError> {
        let folder = tempfile::Builder::new().prefix("quorate-upload-").tempdir();
        let folder = folder.map_err(|error| cannot_store("the files", &error))?;
        let files = UploadedFiles { folder: folder.path().to_owned(), names: Vec::new() };
        Ok(Self { _folder: folder, files })
    }

    async fn parse_form(
        chunks: impl Stream<Item = Result<Bytes, ApiError>> + Send,
        boundary: String,
        fields: &[&str],
    ) -> Result<Self, ApiError> {
        // The parser holds all that precedes the first boundary, and a header of any length.
        let unparsed_bytes = &AtomicUsize::new(0);
        let paced = one_at_a_time(chunks).map(|chunk| match chunk {
            Ok(chunk) if unparsed_bytes.fetch_add(chunk.len(), Relaxed) > UNPARSED_BYTES_MAX => {
                Err(refusal(format!(
                    "the form has more than {UNPARSED_BYTES_MAX} bytes outside its files, which is the limit"
                )))
            }
            chunk => chunk,
        });
        let mut upload = Self::empty()?;
        let mut form = multer::Multipart::new(paced, boundary);
        while let Some(part) = form.next_field().await.map_err(form_error)? {
            let field = part.name().unwrap_or_default().to_owned();
            if !fields.contains(&&*field) {
                return Err(refusal(format!(
                    "the form has no field `{field}`; it has {}",
                    fields.join(", ")
                )));
            }
            if upload.files.names.len() == UPLOAD_FILES_MAX {
                return Err(refusal(format!(
                    "the form has more than {UPLOAD_FILES_MAX} files, which is the limit"
                )));
            }
            // Browsers and curl write a quotation mark in a file name like this.
            let name = part.file_name().unwrap_or_default().replace("%22", "\"");
            let content = part.inspect(|_| unparsed_bytes.store(0, Relaxed)).map_err(form_error);
            upload.store(&field, &name, content).await?;
            unparsed_bytes.store(0, Relaxed);
        }
        Ok(upload)
    }

    async fn store(
        &mut self,
        field: &str,
        name: &str,
        content: impl Stream<Item = Result<Bytes, ApiError>>,
    ) -> Result<(), ApiError> {
        let name =
            Some(relative(name)).filter(|name| name.file_name().is_some()).unwrap_or_else(|| field.into());
        let path = self.files.path(field, &name);
        let failed = |error: io::Error| cannot_store(&name.display().to_string(), &error);
        fs::create_dir_all(path.parent().unwrap_or(&path)).map_err(failed)?;
        let mut file = tokio::fs::File::create_new(&path).await.map_err(failed)?;
        let mut content = std::pin::pin!(content);
        while let Some(chunk) = content.try_next().await? {
            file.write_all(&chunk).await.map_err(failed)?;
        }
        file.flush().await.map_err(failed)?;
        // NFS may report a quota only now, and has then lost a part of the file.
        file.sync_data().await.map_err(failed)?;
        self.files.names.push((field.to_owned(), name));
        Ok(())
    }
}

/// Returns `path` without a root, `.` and `..`, so that it stays within any folder.
pub(crate) fn relative(path: &str) -> PathBuf {
    Path::new(path).components().filter(|part| matches!(part, Component::Normal(_))).collect()
}

/// Returns the chunks of a body. They end with an error once it is too long or has stalled.
fn bounded_chunks(body: Body) -> impl Stream<Item = Result<Bytes, ApiError>> + Send {
    let next = async |(mut chunks, received_bytes): (axum::body::BodyDataStream, u64)| {
        let broken = |cause: &dyn std::fmt::Display| refusal(format!("the body did not arrive: {cause}"));
        let chunk = timeout(SILENCE_MAX, chunks.next()).await.map_err(|error| broken(&error))?;
        let Some(chunk) = chunk.transpose().map_err(|error| broken(&error))? else { return Ok(None) };
        let received_bytes = received_bytes + chunk.len() as u64;
        if received_bytes > UPLOAD_BYTES_MAX {
            return Err(ApiError::too_long(UPLOAD_BYTES_MAX));
        }
        Ok(Some((chunk, (chunks, received_bytes))))
    };
    stream::try_unfold((body.into_data_stream(), 0), next).fuse()
}

/// Returns `Pending` before each item and before the end. Multer 3.1 buffers every chunk that is ready, and misses the
/// first boundary if its chunk and the end arrive in one poll.
fn one_at_a_time<T: Send>(items: impl Stream<Item = T> + Send) -> impl Stream<Item = T> + Send {
    stream::unfold(Box::pin(items), |mut items| async move {
        tokio::task::yield_now().await;
        Some((items.next().await?, items))
    })
}

fn refusal(error: String) -> ApiError {
    ApiError::new(StatusCode::BAD_REQUEST, error)
}

fn form_error(error: multer::Error) -> ApiError {
    match error {
        multer::Error::StreamReadFailed(cause) => {
            cause.downcast().map_or_else(|cause| refusal(cause.to_string()), |own| *own)
        }
        error => refusal(format!("the body is not a valid form: {error}")),
    }
}

fn cannot_store(name: &str, error: &io::Error) -> ApiError {
    use io::ErrorKind::{AlreadyExists, InvalidFilename, InvalidInput, NotADirectory};
    match error.kind() {
        AlreadyExists | NotADirectory => refusal(format!("the name {name} occurs twice in the form")),
        InvalidFilename | InvalidInput => refusal(format!("{name} is not a valid name for a file")),
        _ if system::files::is_no_room(error) => ApiError::new(
            StatusCode::INTERNAL_SERVER_ERROR,
            format!(
                "the gateway cannot store {name}: {error}; free some space in its TMPDIR, or name another"
            ),
        )
        .with_code(wire::refusal::RefusalCode::NoRoom),
        _ => ApiError::new(
            StatusCode::INTERNAL_SERVER_ERROR,
            format!("the gateway cannot store {name}: {error}"),
        ),
    }
}
