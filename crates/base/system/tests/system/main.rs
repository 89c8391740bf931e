//! Tests that each function keeps its promise. `make test-platforms` also runs these tests for Windows.

mod children;
mod files;
mod resources;
