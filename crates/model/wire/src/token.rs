//! Issues, parses and verifies join tokens. A token is one line of text that gives a node the coordinator's
//! address and public key, and proves that the coordinator invited the node.
//!
//! A token's secret is the BLAKE3 digest of the coordinator's secret key and the grant, so the coordinator
//! can verify a token without storing a list. The text is `quorate1.` followed by lowercase base32 without
//! padding.

use std::net::SocketAddr;

use data_encoding::{Encoding, Specification};
use serde::{Deserialize, Serialize};

use crate::{
    codec,
    digest::{Digest, Domain, Hasher},
    identity::{NodeId, SecretKey},
    limits::{NAME_BYTES_MAX, TOKEN_ADDRESS_BYTES_MAX, TOKEN_CHARS_MAX},
};

const PREFIX: &str = "quorate1.";

/// The role that a token grants to its bearer.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Role {
    /// Computes tasks and casts ballots.
    Worker,
    /// Submits jobs and reads results.
    Client,
    /// Replicates the ledger and receives the group's key.
    Coordinator,
    /// Computes and submits, and becomes a coordinator when the leader chooses it.
    Peer,
}

impl Role {
    #[must_use]
    pub fn name(self) -> &'static str {
        match self {
            Self::Worker => "worker",
            Self::Client => "client",
            Self::Coordinator => "coordinator",
            Self::Peer => "peer",
        }
    }
}

/// The rights that a token gives to its bearer.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Grant {
    pub role: Role,
    /// The bearer's operator.
    pub operator: String,
    /// The token cannot be used to join after this time.
    pub expires_unix_s: u64,
}

#[derive(Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Token {
    /// The coordinator's `host:port`. The host is a name or an IP address.
    pub address: String,
    /// The key with which the coordinator must authenticate.
    pub coordinator: NodeId,
    pub grant: Grant,
    /// Proves that the coordinator issued the grant.
    pub secret: Digest,
}

/// Why a token is rejected.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum TokenError {
    #[error("this is not a join token: it must start with `{PREFIX}`; print one with `coordinator token`")]
    Prefix,
    #[error(
        "a join token has at most {TOKEN_CHARS_MAX} characters and this one has {0}; was it pasted twice?"
    )]
    TooLong(usize),
    #[error("the join token is damaged ({0}); copy the whole line that `coordinator token` printed")]
    Damaged(String),
    #[error(
        "the join token was not issued by this coordinator, or the cluster has changed its key since; ask its operator for a new one"
    )]
    Foreign,
    /// Holds the role that the token was issued for.
    #[error(
        "this token is for a {0}; `coordinator token` makes one for a worker, with --client one for a client, with \
         --peer one for a peer, and with --coordinator one for another coordinator"
    )]
    Role(&'static str),
    /// Holds the number of seconds since the token expired.
    #[error("the join token expired {} ago; ask for a new one (`coordinator token --expires 24h`)", format_duration(*.0))]
    Expired(u64),
}

/// Formats a duration in a single unit, rounded down.
fn format_duration(seconds: u64) -> String {
    match seconds {
        0..120 => format!("{seconds} s"),
        120..7_200 => format!("{} minutes", seconds / 60),
        7_200..172_800 => format!("{} hours", seconds / 3_600),
        _ => format!("{} days", seconds / 86_400),
    }
}

fn alphabet() -> Encoding {
    let mut specification = Specification::new();
    specification.symbols.push_str("abcdefghijklmnopqrstuvwxyz234567");
    specification.encoding().expect("a lowercase base32 alphabet is a valid specification")
}

impl Grant {
    fn secret(&self, key: &SecretKey) -> Digest {
        let mut hasher = Hasher::new(Domain::Token);
        hasher.update(&key.seed());
        hasher.update(&codec::encode(self));
        hasher.finish()
    }

    fn pass_secret(&self, key: &SecretKey, holder: NodeId) -> Digest {
        let mut hasher = Hasher::new(Domain::Token);
        hasher.update(&key.seed());
        // A pair is encoded with another first byte than a grant, so no token has the secret of a pass.
        hasher.update(&codec::encode(&(holder, self)));
        hasher.finish()
    }
}

impl Token {
    /// Issues a token for the coordinator that listens at `address` and owns `key`.
    #[must_use]
    pub fn issue(address: String, key: &SecretKey, grant: Grant) -> Self {
        let secret = grant.secret(key);
        Self { address, coordinator: key.node_id(), grant, secret }
    }

    /// Returns the token as one line of text. The last four encoded bytes are a checksum that detects typing
    /// errors.
    #[must_use]
    pub fn to_text(&self) -> String {
        let mut bytes = codec::encode(self);
        bytes.extend_from_slice(&Digest::of(Domain::Token, &bytes).0[..4]);
        format!("{PREFIX}{}", alphabet().encode(&bytes))
    }

    /// Parses a token, ignoring surrounding white space.
    ///
    /// # Errors
    /// [`TokenError::Prefix`], [`TokenError::TooLong`] or [`TokenError::Damaged`].
    pub fn from_text(text: &str) -> Result<Self, TokenError> {
        let text = text.trim();
        if text.len() > TOKEN_CHARS_MAX {
            return Err(TokenError::TooLong(text.len()));
        }
        let body = text.strip_prefix(PREFIX).ok_or(TokenError::Prefix)?;
        let damaged = |reason: &str| TokenError::Damaged(reason.to_owned());
        let bytes =
            alphabet().decode(body.as_bytes()).map_err(|error| TokenError::Damaged(error.to_string()))?;
        let (content, checksum) = bytes.split_last_chunk::<4>().ok_or_else(|| damaged("too short"))?;
        if Digest::of(Domain::Token, content).0[..4] != checksum[..] {
            return Err(damaged("its checksum does not match"));
        }
        let token: Self = codec::decode("join token", content, TOKEN_CHARS_MAX)
            .map_err(|error| TokenError::Damaged(error.to_string()))?;
        if token.grant.operator.len() > NAME_BYTES_MAX || token.address.len() > TOKEN_ADDRESS_BYTES_MAX {
            return Err(damaged("a field is too long"));
        }
        Ok(token)
    }

    /// Returns the address if it can be used without a DNS lookup.
    #[must_use]
    pub fn socket_address(&self) -> Option<SocketAddr> {
        self.address.parse().ok()
    }
}

/// The part of a token that a node presents when it joins.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Credential {
    pub grant: Grant,
    pub secret: Digest,
}

impl From<&Token> for Credential {
    fn from(token: &Token) -> Self {
        Self { grant: token.grant.clone(), secret: token.secret }
    }
}

impl Credential {
    /// Issues a peer's pass: a credential that does not expire, and is valid only for the key `holder`.
    #[must_use]
    pub fn issue_pass(key: &SecretKey, holder: NodeId, operator: String) -> Self {
        let grant = Grant { role: Role::Peer, operator, expires_unix_s: u64::MAX };
        Self { secret: grant.pass_secret(key, holder), grant }
    }

    /// Returns whether the coordinator with `key` issued this credential as the pass of `holder`.
    #[must_use]
    pub fn is_pass_of(&self, key: &SecretKey, holder: NodeId) -> bool {
        self.has_secret(&self.grant.pass_secret(key, holder))
    }

    /// Hashes both secrets before comparing them, so that the comparison's timing leaks nothing about the expected one.
    fn has_secret(&self, expected: &Digest) -> bool {
        Digest::of(Domain::Token, &self.secret.0) == Digest::of(Domain::Token, &expected.0)
    }

    /// Checks that the coordinator with `key` issued this credential for `role`, and that it has not expired.
    ///
    /// # Errors
    /// [`TokenError::Foreign`], [`TokenError::Role`] or [`TokenError::Expired`].
    pub fn check(&self, key: &SecretKey, role: Role, now_unix_s: u64) -> Result<(), TokenError> {
        if !self.has_secret(&self.grant.secret(key)) {
            return Err(TokenError::Foreign);
        }
        if self.grant.role != role {
            return Err(TokenError::Role(self.grant.role.name()));
        }
        if now_unix_s > self.grant.expires_unix_s {
            return Err(TokenError::Expired(now_unix_s - self.grant.expires_unix_s));
        }
        Ok(())
    }
}

impl std::fmt::Debug for Token {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Token")
            .field("address", &self.address)
            .field("coordinator", &self.coordinator)
            .field("grant", &self.grant)
            .finish_non_exhaustive()
    }
}
