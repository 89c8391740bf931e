//! Tunes QUIC for a path that is a TCP stream.
//!
//! A stream loses nothing and takes packets of any size, and TCP already controls congestion. A second controller above it
//! would only repeat the slow start, so QUIC sends whenever the stream has room.

use std::{any::Any, sync::Arc, time::Instant};

use quinn::{
    TransportConfig,
    congestion::{Controller, ControllerFactory},
};

use crate::config::{ConnectionConfig, DATAGRAM_BYTES_MAX};

/// quinn does not pace a window that exceeds 32 bits. Flow control still bounds the data in flight.
const WINDOW_BYTES: u64 = 1 << 32;

pub(crate) fn transport_config(connection: &ConnectionConfig) -> Arc<TransportConfig> {
    let mut config = connection.to_quinn();
    config
        .mtu_discovery_config(None)
        .initial_mtu(DATAGRAM_BYTES_MAX)
        .min_mtu(DATAGRAM_BYTES_MAX)
        .congestion_controller_factory(Arc::new(OpenWindow));
    Arc::new(config)
}

struct OpenWindow;

impl ControllerFactory for OpenWindow {
    fn build(self: Arc<Self>, _now: Instant, _mtu: u16) -> Box<dyn Controller> {
        Box::new(Self)
    }
}

impl Controller for OpenWindow {
    fn on_congestion_event(&mut self, _now: Instant, _sent: Instant, _is_persistent: bool, _lost_bytes: u64) {
    }

    fn on_mtu_update(&mut self, _mtu: u16) {}

    fn window(&self) -> u64 {
        WINDOW_BYTES
    }

    fn clone_box(&self) -> Box<dyn Controller> {
        Box::new(Self)
    }

    fn initial_window(&self) -> u64 {
        WINDOW_BYTES
    }

    fn into_any(self: Box<Self>) -> Box<dyn Any> {
        self
    }
}
