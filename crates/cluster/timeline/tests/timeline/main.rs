//! Tests the timeline with a vote that the tests play themselves.

mod bounds;
mod cluster;
mod rates;
mod replicas;
