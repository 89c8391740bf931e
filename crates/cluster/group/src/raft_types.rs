//! Chooses openraft's types for votes and errors.

use std::{error::Error, fmt};

use openraft::{RaftTypeConfig, errors::ErrorSource, vote::leader_id_std};
use serde::{Deserialize, Serialize};

/// The candidate in a vote that names none. No member has this number.
pub(crate) const NOBODY: u64 = u64::MAX;

/// A term and its candidate. A term has at most one leader.
pub type LeaderId = leader_id_std::LeaderId<u64, u64>;
pub(crate) type Vote = openraft::Vote<LeaderId>;

/// The types that a member shares with its simulation.
pub trait GroupTypes: RaftTypeConfig<NodeId = u64, Term = u64, LeaderId = LeaderId, Vote = Vote> {}

impl<C: RaftTypeConfig<NodeId = u64, Term = u64, LeaderId = LeaderId, Vote = Vote>> GroupTypes for C {}

/// The cause of an error, for the operator. openraft's own type would add the name of the cause's type.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ErrorText(String);

impl fmt::Display for ErrorText {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str(&self.0)
    }
}

impl Error for ErrorText {}

impl ErrorSource for ErrorText {
    fn from_error<E: Error + 'static>(error: &E) -> Self {
        Self(error.to_string())
    }

    fn from_string(message: impl ToString) -> Self {
        Self(message.to_string())
    }
}
