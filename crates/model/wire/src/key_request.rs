//! Defines the requests about a change of the cluster's key. Each is the hello of a connection of its own, so a member can
//! send it under its own key, which a stolen machine does not share.

use serde::{Deserialize, Serialize};

use crate::{
    cosigned::Cosignature,
    identity::NodeId,
    key_change::{KeyChange, KeySuccession},
};

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyRequest {
    /// Any node asks for the changes. A [`KeyResponse::Change`] follows for each, and then [`KeyResponse::Done`].
    Changes,
    /// The leader asks a member to fetch and store the new key. The response is [`KeyResponse::Approved`].
    Approve(KeySuccession),
    /// A member asks for the [`KeyResponse::Secret`] of this key.
    Secret(NodeId),
    /// A member tells its own address to one that has missed a change. A wildcard IP stands for the source of the connection.
    /// The response is [`KeyResponse::Done`].
    AskAt(String),
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub enum KeyResponse {
    Change(Box<KeyChange>),
    Approved(Cosignature),
    /// The key's seed.
    Secret([u8; 32]),
    /// The leader does not list the requester.
    NoMember,
    Done,
    /// The request fails for this reason, which may pass.
    Refused(String),
}
