//! Holds what only earlier versions of the protocol and of the vote need. Nothing here changes.

mod votes;

pub use votes::*;

/// The ALPN of the first protocol version. Its connections are accepted so that the response to their hello
/// can name the version to install.
pub const ALPN: &[u8] = b"quorate/1";
