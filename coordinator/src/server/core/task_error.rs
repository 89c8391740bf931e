//! Defines the ways in which the core's background tasks fail.

use std::io;

use job::plan::UnplannableStage;
use tokio::task::JoinError;
use transport::blob::SpoolError;
use wire::{codec::DecodeError, digest::Digest};

/// Why an outcome or a witness was not fetched from a worker.
#[derive(Debug, thiserror::Error)]
pub enum WorkerFetchError {
    #[error("the worker is not connected")]
    NotConnected,
    #[error(transparent)]
    Transfer(#[from] SpoolError),
    #[error("the outcome cannot be stored: {0}")]
    OutcomeNotStored(io::Error),
    #[error("the witness cannot be stored: {0}")]
    WitnessNotStored(io::Error),
    #[error(transparent)]
    Thread(#[from] JoinError),
}

impl WorkerFetchError {
    /// Returns the error of the coordinator's own disk, for which the worker is not to blame.
    pub(super) fn disk_error(&self) -> Option<&io::Error> {
        match self {
            Self::Transfer(SpoolError::Disk(error))
            | Self::OutcomeNotStored(error)
            | Self::WitnessNotStored(error) => Some(error),
            Self::NotConnected | Self::Transfer(_) | Self::Thread(_) => None,
        }
    }
}

/// Why it is unknown whether a job has another stage.
#[derive(Debug, thiserror::Error)]
pub enum NextStageError {
    #[error("the accepted outcome {} is lost", .0.short())]
    OutcomeLost(Digest),
    #[error(transparent)]
    OutcomeMalformed(#[from] DecodeError),
    #[error(transparent)]
    Unplannable(#[from] UnplannableStage),
    #[error(transparent)]
    Thread(#[from] JoinError),
}
