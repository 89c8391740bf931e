//! Encodes the records that gained fields after version 1 of the entry format. The canonical encoding identifies
//! fields by position, so a new field comes last, and is omitted where it has the value that its absence stands for.
//! An old entry thus keeps its bytes and its place in the Merkle tree.

use job::{answers::Version, history::reads_as_question, policy::Policy};
use serde::{Deserialize, Serialize, Serializer, ser::SerializeStruct};
use wire::{
    digest::Digest,
    identity::NodeId,
    ids::JobId,
    limits::{FLOORS_ENTRY_LEVEL, TENTH_ANSWERS_ENTRY_LEVEL},
};

use super::{Decided, Record, Submitted};
use crate::participation::{Departure, Left, Participation};

impl Record {
    /// Returns whether this is a record about units, which the releases up to `4d0b393` cannot decode.
    #[must_use]
    pub fn is_about_units(&self) -> bool {
        matches!(
            self,
            Self::UnitsScreened(_)
                | Self::UnitsVoted(_)
                | Self::UnitDissented(_)
                | Self::UnitQuarantined(_)
                | Self::UnitReadmitted { .. }
        )
    }

    /// Returns whether this is a record about participants, which the releases up to `fec40a2` cannot decode.
    #[must_use]
    pub fn is_about_participants(&self) -> bool {
        matches!(self, Self::Participation(_))
    }

    /// Returns the lowest [`ENTRY_LEVEL`](wire::limits::ENTRY_LEVEL) of a release that can decode this record.
    #[must_use]
    pub fn entry_level(&self) -> u32 {
        match self {
            Self::Participation(participation) => match **participation {
                Participation::Floor(_)
                | Participation::Dismissed { .. }
                | Participation::Left(Left { cause: Departure::Forced, .. }) => FLOORS_ENTRY_LEVEL,
                _ => 0,
            },
            Self::Submitted(submitted) if submitted.answers >= Version::Tenth => TENTH_ANSWERS_ENTRY_LEVEL,
            _ => 0,
        }
    }
}

/// A [`Submitted`] as it is read.
#[derive(Deserialize)]
pub(super) struct StoredSubmission {
    job: JobId,
    nonce: [u8; 16],
    submitter: NodeId,
    policy: Policy,
    text: String,
    file: Option<Digest>,
    #[serde(default)]
    answers: Version,
    #[serde(default)]
    is_question: Option<bool>,
}

impl From<StoredSubmission> for Submitted {
    fn from(stored: StoredSubmission) -> Self {
        let StoredSubmission { job, nonce, submitter, policy, text, file, answers, is_question } = stored;
        let is_question = is_question.unwrap_or_else(|| reads_as_question(&text));
        Self { job, nonce, submitter, policy, text, file, answers, is_question }
    }
}

impl Serialize for Submitted {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { job, nonce, submitter, policy, text, file, answers, is_question } = self;
        let with_mark = *is_question != reads_as_question(text);
        let with_answers = with_mark || !answers.is_first();
        let fields = 6 + usize::from(with_answers) + usize::from(with_mark);
        let mut submitted = serializer.serialize_struct("Submitted", fields)?;
        submitted.serialize_field("job", job)?;
        submitted.serialize_field("nonce", nonce)?;
        submitted.serialize_field("submitter", submitter)?;
        submitted.serialize_field("policy", policy)?;
        submitted.serialize_field("text", text)?;
        submitted.serialize_field("file", file)?;
        if with_answers {
            submitted.serialize_field("answers", answers)?;
        }
        if with_mark {
            submitted.serialize_field("is_question", is_question)?;
        }
        submitted.end()
    }
}

impl Serialize for Decided {
    fn serialize<S: Serializer>(&self, serializer: S) -> Result<S::Ok, S::Error> {
        let Self { job, index, task, verdict, quorum, opened_ms, disputed, .. } = self;
        let Self { ballots, equivocations, audits, ways, .. } = self;
        let with_audits = !audits.is_empty() || ways.is_some();
        let fields = 9 + usize::from(with_audits) + usize::from(ways.is_some());
        let mut decided = serializer.serialize_struct("Decided", fields)?;
        decided.serialize_field("job", job)?;
        decided.serialize_field("index", index)?;
        decided.serialize_field("task", task)?;
        decided.serialize_field("verdict", verdict)?;
        decided.serialize_field("quorum", quorum)?;
        decided.serialize_field("opened_ms", opened_ms)?;
        decided.serialize_field("disputed", disputed)?;
        decided.serialize_field("ballots", ballots)?;
        decided.serialize_field("equivocations", equivocations)?;
        if with_audits {
            decided.serialize_field("audits", audits)?;
        }
        if ways.is_some() {
            decided.serialize_field("ways", ways)?;
        }
        decided.end()
    }
}
