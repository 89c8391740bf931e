//! Reads Raft's messages. On a thin link the leader's heartbeats may queue behind a long append, so the bytes of that
//! append also show that the leader lives.

use std::{
    pin::pin,
    sync::{Arc, atomic::Ordering},
    time::Duration,
};

use tokio::time::timeout;
use transport::{FrameError, FrameReader, task::BoxFuture};

use crate::{Group, GroupCaller};

/// The size limit of a message, which holds several proposals or a single large one.
const MESSAGE_BYTES_MAX: u64 = 1024 * 1024 * 1024;
/// How long the transfer of a message may stall.
const STALL_TIMEOUT: Duration = Duration::from_secs(30);
/// How often a slow transfer is examined.
const PROGRESS_PERIOD: Duration = Duration::from_millis(100);

impl Group {
    /// Reads the encoded Raft message that follows a member's request header.
    ///
    /// # Errors
    /// Fails if the message stalls or exceeds the size limit.
    pub fn read_message<'a>(
        &self,
        caller: &'a GroupCaller,
        reader: &'a mut FrameReader,
        length_bytes: u64,
    ) -> BoxFuture<'a, Result<Vec<u8>, FrameError>> {
        // The future holds no log open, so a stopping member does not wait for a slow sender.
        let views = self.views();
        let links = self.links.clone();
        let has_advanced = Arc::clone(&self.has_append_advanced);
        Box::pin(async move {
            let mut message = pin!(reader.exact_bytes(length_bytes, MESSAGE_BYTES_MAX, STALL_TIMEOUT));
            let mut seen_bytes = 0;
            loop {
                if let Ok(message) = timeout(PROGRESS_PERIOD, &mut message).await {
                    return message;
                }
                let received_bytes = caller.connection().traffic().received_bytes;
                if received_bytes > seen_bytes && caller.leads(&views, &links) {
                    has_advanced.store(true, Ordering::Relaxed);
                }
                seen_bytes = received_bytes;
            }
        })
    }
}
