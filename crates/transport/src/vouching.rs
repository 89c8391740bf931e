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
const WORD_BYTES: usize = 32 + 64;

#[derive(Debug, Clone, Copy)]
enum Side {
    Client,
    Server,
}

/// Runs the server's side of the exchange and returns the client's key.
///
/// # Errors
/// A message that explains why the client could not be authenticated.
pub(crate) async fn meet_client(connection: &Connection, key: &SecretKey) -> Result<NodeId, String> {
    let (mut sender, mut receiver) = connection.accept_bi().await.map_err(|error| error.to_string())?;
    let client = hear(connection, Side::Client, &mut receiver).await?;
    say(connection, Side::Server, key, &mut sender).await?;
    Ok(client)
}

/// Runs the client's side of the exchange and returns the server's key.
///
/// # Errors
/// A message that explains why the server could not be authenticated.
pub(crate) async fn meet_server(connection: &Connection, key: &SecretKey) -> Result<NodeId, String> {
    let (mut sender, mut receiver) = connection.open_bi().await.map_err(|error| error.to_string())?;
    say(connection, Side::Client, key, &mut sender).await?;
    hear(connection, Side::Server, &mut receiver).await
}

async fn say(
    connection: &Connection,
    side: Side,
    key: &SecretKey,
    sender: &mut SendStream,
) -> Result<(), String> {
    let signature = key.sign(&of_this_connection(connection, side)?);
    let word = [&key.node_id().0[..], &signature.0].concat();
    sender.write_all(&word).await.map_err(|error| error.to_string())?;
    sender.finish().map_err(|error| error.to_string())
}

async fn hear(connection: &Connection, side: Side, receiver: &mut RecvStream) -> Result<NodeId, String> {
    let mut word = [0; WORD_BYTES];
    receiver.read_exact(&mut word).await.map_err(|error| error.to_string())?;
    let (node, signature) = word.split_at(32);
    let node = NodeId(node.try_into().map_err(|_| "its key is cut off")?);
    let signature = Signature(signature.try_into().map_err(|_| "its signature is cut off")?);
    if node.is_sound() && node.has_signed(&of_this_connection(connection, side)?, &signature) {
        Ok(node)
    } else {
        Err("it does not prove its key".to_owned())
    }
}

fn of_this_connection(connection: &Connection, side: Side) -> Result<Digest, String> {
    let mut secret = [0; 32];
    let exported = connection.export_keying_material(&mut secret, LABEL, &[side as u8]);
    exported.map_err(|_| "this build of TLS derives no keys".to_owned())?;
    Ok(Digest::of(Domain::Node, &secret))
}
