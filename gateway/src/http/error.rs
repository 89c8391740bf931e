//! Turns errors into HTTP responses, with the message that a command would print and a status code that
//! scripts can act on.

use axum::{
    Json,
    body::to_bytes,
    extract::Request,
    http::{StatusCode, header},
    middleware::Next,
    response::{IntoResponse, Response},
};
use client::exit::CommandError;
use schemars::JsonSchema;
use serde::Serialize;
use wire::refusal::RefusalCode;

/// The longest message of a library that is passed on.
const MESSAGE_BYTES_MAX: usize = 4096;

#[derive(Debug, Clone, Serialize, JsonSchema, thiserror::Error)]
#[schemars(rename = "Refusal")]
#[error("{error}")]
pub(crate) struct ApiError {
    #[serde(skip)]
    status: StatusCode,
    /// A sentence.
    error: String,
    /// The cause, for programs, such as `no_value` or `unknown_job`. A later version may add codes.
    #[schemars(with = "String")]
    code: RefusalCode,
}

impl ApiError {
    pub(crate) fn new(status: StatusCode, error: impl Into<String>) -> Self {
        let code = match status {
            StatusCode::UNAUTHORIZED | StatusCode::FORBIDDEN => RefusalCode::Forbidden,
            StatusCode::NOT_FOUND => RefusalCode::NotFound,
            StatusCode::METHOD_NOT_ALLOWED => RefusalCode::UnknownRoute,
            StatusCode::PRECONDITION_FAILED => RefusalCode::VersionMismatch,
            StatusCode::PAYLOAD_TOO_LARGE | StatusCode::TOO_MANY_REQUESTS => RefusalCode::OverLimit,
            StatusCode::SERVICE_UNAVAILABLE => RefusalCode::Unavailable,
            StatusCode::BAD_REQUEST
            | StatusCode::UNSUPPORTED_MEDIA_TYPE
            | StatusCode::RANGE_NOT_SATISFIABLE
            | StatusCode::UNPROCESSABLE_ENTITY => RefusalCode::Invalid,
            _ => RefusalCode::Other,
        };
        Self { status, error: error.into(), code }
    }

    /// Replaces the code that follows from the status.
    pub(crate) fn with_code(self, code: RefusalCode) -> Self {
        Self { code, ..self }
    }

    pub(crate) fn too_long(bytes_max: u64) -> Self {
        let error = format!("the body has more than {bytes_max} bytes, which is the limit");
        Self::new(StatusCode::PAYLOAD_TOO_LARGE, error)
    }
}

impl From<CommandError> for ApiError {
    fn from(error: CommandError) -> Self {
        let status = match error {
            CommandError::Input(_) => StatusCode::BAD_REQUEST,
            CommandError::Refused(refusal) => {
                return Self::new(StatusCode::CONFLICT, refusal.reason).with_code(refusal.code);
            }
            CommandError::Connect(_)
            | CommandError::Broken(_)
            | CommandError::ProposalUnanswered { .. }
            | CommandError::RetiredKey { .. }
            | CommandError::Leaderless(_) => StatusCode::SERVICE_UNAVAILABLE,
            _ => StatusCode::INTERNAL_SERVER_ERROR,
        };
        Self::new(status, error.to_string())
    }
}

impl IntoResponse for ApiError {
    fn into_response(self) -> Response {
        let challenge =
            (self.status == StatusCode::UNAUTHORIZED).then_some([(header::WWW_AUTHENTICATE, "Bearer")]);
        (self.status, challenge, Json(self)).into_response()
    }
}

/// Middleware that turns the refusals of the HTTP libraries into objects like our own.
pub(crate) async fn as_objects(request: Request, next: Next) -> Response {
    let method = request.method().clone();
    let response = next.run(request).await;
    let is_error = response.status().is_client_error() || response.status().is_server_error();
    let is_object =
        response.headers().get(header::CONTENT_TYPE).is_some_and(|kind| kind == "application/json");
    // A range of report.json is refused with the type of that file.
    if !is_error || is_object && response.status() != StatusCode::RANGE_NOT_SATISFIABLE {
        return response;
    }
    let (mut parts, body) = response.into_parts();
    let text = |name| parts.headers.get(name).and_then(|value| value.to_str().ok()).unwrap_or_default();
    let error = match parts.status {
        StatusCode::METHOD_NOT_ALLOWED => format!("this route does not take {method}"),
        StatusCode::RANGE_NOT_SATISFIABLE => {
            let length = text(header::CONTENT_RANGE).trim_start_matches("bytes */");
            format!("the header Range must name one range within the file's {length} bytes")
        }
        status => match to_bytes(body, MESSAGE_BYTES_MAX).await {
            Ok(message) if !message.is_empty() => String::from_utf8_lossy(&message).into_owned(),
            _ => status.canonical_reason().unwrap_or_default().to_lowercase(),
        },
    };
    parts.headers.remove(header::CONTENT_LENGTH);
    parts.headers.remove(header::CONTENT_TYPE);
    (parts.headers, ApiError::new(parts.status, error)).into_response()
}
