//! Remembers which workers have asked for each piece, so that later ones can fetch it from them.

use std::{
    collections::{BTreeMap, VecDeque},
    net::SocketAddr,
    sync::{Mutex, PoisonError},
};

use wire::{
    digest::Digest,
    identity::NodeId,
    limits::{PIECES_CACHED_MAX, PIECES_OPEN_MAX},
};

/// The number of workers that are remembered for a piece, and the number that are named to another.
const REMEMBERED_MAX: usize = 32;
const NAMED_MAX: usize = 3;

/// The holders of each piece, in the order in which they asked.
#[derive(Debug, Default)]
pub struct PieceHolders(Mutex<BTreeMap<Digest, VecDeque<(NodeId, SocketAddr)>>>);

impl PieceHolders {
    /// Returns some workers that asked for `piece` before `worker` did, and records `worker` as a holder unless
    /// its port is 0.
    pub fn introduce(&self, piece: Digest, worker: NodeId, address: SocketAddr) -> Vec<(NodeId, SocketAddr)> {
        let mut pieces = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if pieces.len() > PIECES_OPEN_MAX + PIECES_CACHED_MAX {
            pieces.clear();
        }
        let holders = pieces.entry(piece).or_default();
        let position = holders.iter().position(|(known, _)| *known == worker);
        let earlier = position.unwrap_or(holders.len());
        // The digest varies the choice from piece to piece, which spreads the load.
        let first = usize::from(piece.0[0] ^ worker.0[0]);
        let named = (0..earlier.min(NAMED_MAX)).map(|offset| holders[(first + offset) % earlier]).collect();
        match position {
            Some(position) => holders[position].1 = address,
            None if address.port() == 0 => {}
            None => holders.push_back((worker, address)),
        }
        if holders.len() > REMEMBERED_MAX {
            holders.pop_front();
        }
        named
    }
}
