//! Tests the parts of the transport that need no socket.

mod address_lists;
mod backoff;
mod frame_samples;
mod frames;
mod gossip;
mod identity;
mod state_lock;
