//! Tests the rules of the policy one at a time. The simulator tests them together, under faults.

mod cluster;
mod delays;
mod pins;
mod reasons;
mod restarts;
mod rules;
