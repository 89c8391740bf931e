//! Defines the contradictions that a policy can contain. Each message is one sentence that names the key to
//! change.

use wire::domain::Axis;

use crate::file::TableFault;

#[derive(Debug, Clone, PartialEq, Eq, thiserror::Error)]
#[non_exhaustive]
pub enum PolicyFault {
    /// The tolerated faulty workers could form a quorum.
    #[error(
        "`quorum` is {quorum} and `tolerate` is {tolerate}, so faulty workers could decide alone; set `quorum` to at \
         least {}",
        tolerate.saturating_add(1)
    )]
    QuorumTolerated { quorum: u32, tolerate: u32 },
    /// The initial replicas cannot reach the quorum.
    #[error(
        "`quorum` is {quorum}, which `replicas` = {replicas} cannot reach; set `replicas` to at least {quorum}, or \
         `quorum` to at most {replicas}"
    )]
    QuorumOverReplicas { quorum: u32, replicas: u32 },
    /// A minority of the replicas would be a quorum.
    #[error(
        "`quorum` is {quorum}, which is not more than half of `replicas` = {replicas}; set `quorum` to at least {}",
        replicas / 2 + 1
    )]
    QuorumNoMajority { quorum: u32, replicas: u32 },
    #[error(
        "`replicas` is {replicas}, which is more than `max_replicas` = {max_replicas}; set `max_replicas` to at \
         least {replicas}"
    )]
    ReplicasOverMax { replicas: u32, max_replicas: u32 },
    /// The tolerated faulty workers could keep every dispute undecided.
    #[error(
        "`max_replicas` is {max_replicas}, so `tolerate` = {tolerate} faulty workers can block a `quorum` of {quorum}; set \
         `max_replicas` to at least {}",
        quorum.saturating_add(*tolerate)
    )]
    MaxReplicasTooFew { max_replicas: u32, quorum: u32, tolerate: u32 },
    #[error("`distinct` names `{axis}` twice; name it once")]
    DistinctTwice { axis: Axis },
    /// The tasks support only one value on this axis.
    #[error("`distinct` names `{axis}`, and the tasks of this kind of job have only one; remove it")]
    DistinctImpossible { axis: Axis },
    /// `distinct` needs at least two winning ballots.
    #[error(
        "`distinct` needs two winning ballots, but `quorum` = 1 gives only one; set `quorum` to at least 2, \
         or remove `distinct`"
    )]
    DistinctWithQuorumOne,
    /// The tasks cannot be audited.
    #[error(
        "`{key}` asks for audits, but this job cannot be audited (decimals from series, expressions, \
         ranges and programs with a `check` can); remove it"
    )]
    AuditImpossible {
        /// The key that requests audits.
        key: &'static str,
    },
    /// Audited mode with no auditor.
    #[error(
        "`mode` is \"audited\" and `quorum` is 1, so no worker would audit; set `quorum` to at least 2, or `audit` to at least 1"
    )]
    NoAuditor,
    /// The audits need more workers than a task may have.
    #[error(
        "`audit` is {audit}, and `max_replicas` = {max_replicas} leaves no spare worker for a failed audit; set `max_replicas` to at \
         least {}",
        audit.saturating_add(1)
    )]
    AuditOverMax { audit: u32, max_replicas: u32 },
    /// Auditors have no engine or formula in which they could differ.
    #[error(
        "`distinct` names `{axis}` and `mode` is \"audited\": auditors do not compute, so they cannot differ in it; remove \
         it, or set `mode` to \"replicated\" and `audit` to at least 1"
    )]
    AuditedDistinct { axis: Axis },
    /// Audits are combined with `electorate = "all"`.
    #[error(
        "`electorate = \"all\"` cannot be combined with audits, because an auditor must see the outcome; \
         remove one of them"
    )]
    AuditWithFullElectorate,
    #[error("`adaptive` cannot be combined with `{key}`; remove one of them")]
    AdaptiveWith { key: &'static str },
    #[error("`{key}` must be above 0 and below {bound}, and needs `adaptive = true`")]
    AdaptiveBound { key: &'static str, bound: &'static str },
}

impl TableFault for PolicyFault {}

impl PolicyFault {
    /// The keys involved, most relevant first.
    #[must_use]
    pub fn keys(&self) -> &'static [&'static str] {
        match self {
            Self::QuorumTolerated { .. } => &["quorum", "tolerate", "replicas"],
            Self::QuorumOverReplicas { .. } | Self::QuorumNoMajority { .. } => {
                &["quorum", "replicas", "tolerate"]
            }
            Self::ReplicasOverMax { .. } => &["replicas", "max_replicas"],
            Self::MaxReplicasTooFew { .. } => &["max_replicas", "quorum", "tolerate"],
            Self::DistinctTwice { .. } | Self::DistinctImpossible { .. } | Self::DistinctWithQuorumOne => {
                &["distinct"]
            }
            Self::AuditImpossible { .. } | Self::NoAuditor => &["mode", "audit"],
            Self::AuditOverMax { .. } => &["audit", "max_replicas"],
            Self::AuditedDistinct { .. } => &["distinct", "mode"],
            Self::AuditWithFullElectorate => &["electorate"],
            Self::AdaptiveWith { .. } | Self::AdaptiveBound { .. } => &["adaptive"],
        }
    }
}
