//! Holds what only earlier versions of the protocol and of the vote need. Nothing here changes.

mod refusals;
mod votes;

pub use refusals::refusal_from_sentence;
pub use votes::*;

/// Returns whether a job in the status of version 0.2 is a question. That version tells only the name.
pub(crate) fn is_name_of_a_question(name: &str) -> bool {
    name == "ask"
}

/// The ALPN of the first protocol version. Its connections are accepted so that the response to their hello
/// can name the version to install.
pub const ALPN: &[u8] = b"quorate/1";
