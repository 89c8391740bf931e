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

/// Runs the server's side of the exchange and returns the client's key.
///
/// # Errors
/// A message that explains why the client could not be authenticated.
pub(crate) async fn authenticate_client(connection: &Connection, key: &SecretKey) -> Result<NodeId, String> {
    let (mut sender, mut receiver) = connection.accept_bi().await.map_err(|error| error.to_string())?;
    let client = receive_proof(connection, ProofSender::Client, &mut receiver).await?;
    send_proof(connection, ProofSender::Server, key, &mut sender).await?;
    Ok(client)
}

/// Runs the client's side of the exchange and returns the server's key.
///
/// # Errors
/// A message that explains why the server could not be authenticated.
pub(crate) async fn authenticate_server(connection: &Connection, key: &SecretKey) -> Result<NodeId, String> {
    let (mut sender, mut receiver) = connection.open_bi().await.map_err(|error| error.to_string())?;
    send_proof(connection, ProofSender::Client, key, &mut sender).await?;
    receive_proof(connection, ProofSender::Server, &mut receiver).await
}

async fn send_proof(
    connection: &Connection,
    side: ProofSender,
    key: &SecretKey,
    sender: &mut SendStream,
) -> Result<(), String> {
    let signature = key.sign(&session_digest(connection, side)?);
    let proof = [&key.node_id().0[..], &signature.0].concat();
    sender.write_all(&proof).await.map_err(|error| error.to_string())?;
    sender.finish().map_err(|error| error.to_string())
}

async fn receive_proof(
    connection: &Connection,
    side: ProofSender,
    receiver: &mut RecvStream,
) -> Result<NodeId, String> {
    let mut proof = [0; PROOF_BYTES];
    receiver.read_exact(&mut proof).await.map_err(|error| error.to_string())?;
    let (node, signature) = proof.split_at(32);
    let node = NodeId(node.try_into().map_err(|_| "its key is cut off")?);
    let signature = Signature(signature.try_into().map_err(|_| "its signature is cut off")?);
    if node.is_valid() && node.has_signed(&session_digest(connection, side)?, &signature) {
        Ok(node)
    } else {
        Err("its key proof is invalid".to_owned())
    }
}

fn session_digest(connection: &Connection, side: ProofSender) -> Result<Digest, String> {
    let mut secret = [0; 32];
    let exported = connection.export_keying_material(&mut secret, LABEL, &[side as u8]);
    exported.map_err(|_| "this build of TLS cannot export keying material".to_owned())?;
    Ok(Digest::of(Domain::Node, &secret))
}
