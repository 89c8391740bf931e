//! Proves node identities on connections that use an organisation's certificates, which prove only
//! membership. Each side signs a secret exported from the TLS session with its node key.
//!
//! The proofs are exchanged on the first stream, before any other data: the client's key and signature, then
//! the server's. A proof cannot be replayed on another connection or reflected to its sender.

use quinn::{Connection, RecvStream, SendStream};
use wire::{
    digest::{Digest, Domain},
    identity::{NodeId, SecretKey, Signature},
};

/// The label for the TLS exporter (RFC 5705).
const LABEL: &[u8] = b"EXPORTER-quorate-node";
/// The size of a key and a signature.
const PROOF_BYTES: usize = 32 + 64;

#[derive(Debug, Clone, Copy)]
enum ProofSender {
    Client,
    Server,
}

/// Why the peer could not be authenticated.
#[derive(Debug, thiserror::Error)]
pub(crate) enum KeyProofError {
    #[error(transparent)]
    Connection(#[from] quinn::ConnectionError),
    #[error(transparent)]
    Write(#[from] quinn::WriteError),
    #[error(transparent)]
    Closed(#[from] quinn::ClosedStream),
    #[error(transparent)]
    Read(#[from] quinn::ReadExactError),
    #[error("its key proof is invalid")]
    Invalid,
    #[error("this build of TLS cannot export keying material")]
    NoExporter,
}

/// Runs the server's side of the exchange and returns the client's key.
pub(crate) async fn authenticate_client(
    connection: &Connection,
    key: &SecretKey,
) -> Result<NodeId, KeyProofError> {
    let (mut sender, mut receiver) = connection.accept_bi().await?;
    let client = receive_proof(connection, ProofSender::Client, &mut receiver).await?;
    send_proof(connection, ProofSender::Server, key, &mut sender).await?;
    Ok(client)
}

/// Runs the client's side of the exchange and returns the server's key.
pub(crate) async fn authenticate_server(
    connection: &Connection,
    key: &SecretKey,
) -> Result<NodeId, KeyProofError> {
    let (mut sender, mut receiver) = connection.open_bi().await?;
    send_proof(connection, ProofSender::Client, key, &mut sender).await?;
    receive_proof(connection, ProofSender::Server, &mut receiver).await
}

async fn send_proof(
    connection: &Connection,
    side: ProofSender,
    key: &SecretKey,
    sender: &mut SendStream,
) -> Result<(), KeyProofError> {
    let signature = key.sign(&session_digest(connection, side)?);
    let proof = [&key.node_id().0[..], &signature.0].concat();
    sender.write_all(&proof).await?;
    Ok(sender.finish()?)
}

async fn receive_proof(
    connection: &Connection,
    side: ProofSender,
    receiver: &mut RecvStream,
) -> Result<NodeId, KeyProofError> {
    let mut node = NodeId([0; 32]);
    let mut signature = Signature([0; 64]);
    let mut proof = [0; PROOF_BYTES];
    receiver.read_exact(&mut proof).await?;
    let (node_bytes, signature_bytes) = proof.split_at(node.0.len());
    node.0.copy_from_slice(node_bytes);
    signature.0.copy_from_slice(signature_bytes);
    if node.is_valid() && node.has_signed(&session_digest(connection, side)?, &signature) {
        Ok(node)
    } else {
        Err(KeyProofError::Invalid)
    }
}

fn session_digest(connection: &Connection, side: ProofSender) -> Result<Digest, KeyProofError> {
    let mut secret = [0; 32];
    let exported = connection.export_keying_material(&mut secret, LABEL, &[side as u8]);
    exported.map_err(|_| KeyProofError::NoExporter)?;
    Ok(Digest::of(Domain::Node, &secret))
}
