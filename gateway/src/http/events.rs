//! Sends a stream as server-sent events.

use std::time::Duration;

use axum::response::{
    IntoResponse, Response,
    sse::{Event, KeepAlive, Sse},
};
use futures_util::Stream;

const USUAL_PULSE: Duration = Duration::from_secs(15);

pub(crate) fn event_stream(
    events: impl Stream<Item = Result<Event, axum::Error>> + Send + 'static,
) -> Response {
    event_stream_with_pulse(USUAL_PULSE, events)
}

/// An idle stream gets a comment after each `pulse`.
pub(crate) fn event_stream_with_pulse(
    pulse: Duration,
    events: impl Stream<Item = Result<Event, axum::Error>> + Send + 'static,
) -> Response {
    // Without this header, nginx holds events back until its buffer is full.
    ([("x-accel-buffering", "no")], Sse::new(events).keep_alive(KeepAlive::new().interval(pulse)))
        .into_response()
}
