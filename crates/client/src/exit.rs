//! The exit codes, and the errors behind them: those of the table in [`program::exit`].

use std::{error::Error, path::PathBuf, process::ExitCode};

pub use program::exit::{DONE, FALSE, FILES, INCOMPLETE, INTERRUPTED, NEITHER, REFUSED, UNREACHABLE};
use program::{IncompleteCertificates, secret::SecretError};
use transport::{ConnectError, FrameError, StreamError, identity::IdentityError};

/// Why a command failed, in one sentence for its user.
#[derive(Debug, thiserror::Error)]
pub enum CommandError {
    /// What the user gave is wrong.
    #[error("{0}")]
    Input(String),
    /// Not all of the certificates' files.
    #[error(transparent)]
    Certificates(#[from] IncompleteCertificates),
    /// The coordinator said no.
    #[error("{0}")]
    Refused(String),
    /// No connection.
    #[error(transparent)]
    Connect(#[from] ConnectError),
    /// The connection broke.
    #[error("the connection to the coordinator broke: {0}; is it still running?")]
    Broken(String),
    /// The coordinators at these addresses share a ledger, and none of them can lead.
    #[error(
        "none of the coordinators at {0} leads: more than half of them must be there and reach each other"
    )]
    Leaderless(String),
    /// A file.
    #[error("cannot {action} {}: {source}", path.display())]
    File {
        /// `read`, `write` and the like.
        action: &'static str,
        path: PathBuf,
        /// What the system said.
        source: std::io::Error,
    },
    #[error("cannot start: {0}")]
    Runtime(std::io::Error),
    /// A token that is kept elsewhere.
    #[error(transparent)]
    Secret(#[from] SecretError),
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A coordinator on this machine cannot start or go on, or its ledger cannot be read.
    #[error(transparent)]
    Coordinator(Box<dyn Error + Send + Sync>),
    /// A worker of the embedded cluster did not start.
    #[error("the embedded cluster did not start: {0}")]
    Embedded(String),
    /// A certificate, a value or a task does not hold.
    #[error("{0}")]
    Unproven(String),
    /// Ctrl-C.
    #[error("interrupted; nothing was written")]
    Interrupted,
}

impl CommandError {
    /// Whether a connection was lost that may be made anew.
    pub fn is_broken(&self) -> bool {
        matches!(self, Self::Broken(_) | Self::Leaderless(_))
    }

    /// The code that a program ends with.
    pub fn exit_code(&self) -> ExitCode {
        ExitCode::from(match self {
            Self::Unproven(_) => FALSE,
            Self::Input(_) | Self::Certificates(_) | Self::Secret(SecretError::NoToken { .. }) => NEITHER,
            Self::Connect(_) | Self::Broken(_) | Self::Leaderless(_) => UNREACHABLE,
            Self::Refused(_) => REFUSED,
            Self::File { .. }
            | Self::Secret(SecretError::Unreadable { .. })
            | Self::Runtime(_)
            | Self::Identity(_)
            | Self::Coordinator(_)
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
