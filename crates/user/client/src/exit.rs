//! Defines the errors of commands and maps them to the exit codes in [`cli::exit`].

use std::{error::Error, path::PathBuf, process::ExitCode};

use wire::{health::RECOVERY_ADVICE, refusal::Refusal};

pub use cli::exit::{DONE, FALSE, FILES, INCOMPLETE, INTERRUPTED, NEITHER, REFUSED, UNREACHABLE};
use cli::{IncompleteTlsArgs, secret::SecretError};
use transport::{ConnectError, FrameError, StreamError, awaited::NoLeader, identity::IdentityError};
use wire::identity::NodeId;

/// The advice for a cluster whose machines may not find each other.
pub const FIND_ADVICE: &str =
    "if all have new addresses, run `coordinator members find HOST:PORT` on one, with the address of another";

/// Why a command failed, in one sentence for its user.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// The user's input is invalid.
    #[error("{0}")]
    Input(String),
    /// A job has shown that the thing which it tests cannot be judged as it was given.
    #[error("{subject} {reason}")]
    Unjudged { subject: String, reason: String },
    #[error(transparent)]
    NotOnWindows(#[from] system::UnixFeature),
    /// Only some of the TLS certificate files were given.
    #[error(transparent)]
    Certificates(#[from] IncompleteTlsArgs),
    /// The coordinator refused the request.
    #[error("{0}")]
    Refused(Refusal),
    /// It passes if the member on this machine returns and fetches the new key.
    #[error(
        "the key {} on this machine is retired and gives no rights, because the cluster has changed its key to {}; \
         use a member that runs",
        retired.short(),
        current.short()
    )]
    RetiredKey { retired: NodeId, current: NodeId },
    #[error(transparent)]
    Connect(#[from] ConnectError),
    #[error("the connection to the coordinator broke: {0}; is it still running?")]
    Broken(String),
    /// The connection broke after a proposal was sent.
    #[error(
        "the connection to the coordinator broke: {reason}; the proposal for `{key}` may have been agreed: read the \
         key before you repeat it"
    )]
    ProposalUnanswered { key: String, reason: String },
    #[error("{0}; {FIND_ADVICE}; {RECOVERY_ADVICE}")]
    Leaderless(NoLeader),
    /// A file operation failed.
    #[error("cannot {action} {}: {source}", path.display())]
    File {
        /// A verb such as `read` or `write`.
        action: &'static str,
        path: PathBuf,
        source: std::io::Error,
    },
    #[error("cannot start: {0}")]
    Runtime(std::io::Error),
    /// A token could not be read from its file or from standard input.
    #[error(transparent)]
    Secret(#[from] SecretError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A local coordinator cannot start or continue, or its ledger cannot be read.
    #[error(transparent)]
    Coordinator(Box<dyn Error + Send + Sync>),
    /// A worker of the embedded cluster did not start.
    #[error("the embedded cluster did not start: {0}")]
    Embedded(String),
    /// A certificate, value or task failed verification.
    #[error("{0}")]
    Unproven(String),
    /// This machine could not recompute a task, which says nothing about the certificate.
    #[error("not checked: {0}")]
    Unchecked(String),
    /// The user pressed Ctrl-C.
    #[error("interrupted; nothing was written")]
    Interrupted,
}

impl CommandError {
    /// Returns a refusal whose cause has no code of its own.
    pub fn refused(reason: String) -> Self {
        Self::Refused(Refusal::other(reason))
    }

    /// Wraps an error of a local coordinator or its ledger.
    pub fn coordinator(error: impl Error + Send + Sync + 'static) -> Self {
        Self::Coordinator(Box::new(error))
    }

    /// Returns whether reconnecting may fix the error.
    pub fn is_broken(&self) -> bool {
        matches!(self, Self::Broken(_) | Self::Leaderless(_))
    }

    pub fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self {
            Self::Unproven(_) => FALSE,
            Self::Input(_)
            | Self::Unjudged { .. }
            | Self::NotOnWindows(_)
            | Self::Certificates(_)
            | Self::Secret(SecretError::NoToken { .. }) => NEITHER,
            Self::Connect(_) | Self::Broken(_) | Self::ProposalUnanswered { .. } | Self::Leaderless(_) => {
                UNREACHABLE
            }
            Self::Refused(_) | Self::RetiredKey { .. } => REFUSED,
            Self::File { .. }
            | Self::Secret(SecretError::Unreadable { .. })
            | Self::Runtime(_)
            | Self::Identity(_)
            | Self::Coordinator(_)
            | Self::Unchecked(_)
            | Self::Embedded(_) => FILES,
            Self::Interrupted => INTERRUPTED,
        })
    }
}

impl From<StreamError> for CommandError {
    fn from(error: StreamError) -> Self {
        Self::Broken(error.to_string())
    }
}

impl From<FrameError> for CommandError {
    fn from(error: FrameError) -> Self {
        Self::Broken(error.to_string())
    }
}
