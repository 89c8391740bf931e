//! Recognises the token in a service's flags, although the cluster has changed its key.

use std::path::Path;

use tokio::task::JoinSet;
use transport::{
    CertificateFiles, ConnectionConfig, address_list, identity, key_chain_file, key_exchange::KeyCaller, task,
};
use wire::{identity::NodeId, token::Token};

/// Returns whether `token` comes from the cluster that the node in `state_dir` knows by the key `known`. The token may be older
/// than a change of the key, or newer than one that the node has missed.
pub(crate) async fn is_of_cluster(
    token: &Token,
    known: NodeId,
    state_dir: &Path,
    certificates: Option<&CertificateFiles>,
) -> bool {
    let stored = key_chain_file::load(state_dir).unwrap_or_default();
    if stored.follow(token.coordinator) == stored.follow(known) {
        return true;
    }
    let Ok(key) = identity::generate() else { return false };
    let caller = KeyCaller { key, config: ConnectionConfig::with_certificates(certificates.cloned()) };
    let mut questions = JoinSet::new();
    for address in address_list::addresses(&token.address).map(str::to_owned) {
        let caller = caller.clone();
        questions.spawn(task::boxed(async move { caller.changes_after(known, &address).await }));
    }
    while let Some(answer) = questions.join_next().await {
        if answer.ok().flatten().is_some_and(|chain| chain.follow(token.coordinator) == chain.follow(known)) {
            return true;
        }
    }
    false
}
