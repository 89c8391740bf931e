//! Starts tokio tasks with their types erased.
//!
//! Tokio compiles its task machinery anew for every type of future or closure. These functions box the work, so all callers
//! share one copy, at the cost of an allocation or two for each task.

use std::{any::Any, pin::Pin};

use tokio::task::{JoinError, JoinHandle};

/// A future with its type erased.
///
/// The body of an `async fn` is compiled in every crate that awaits it. A function that returns this type instead is compiled
/// once, in its own crate and at that crate's optimisation level.
pub type BoxFuture<'a, T> = Pin<Box<dyn Future<Output = T> + Send + 'a>>;

type AnyOutput = Box<dyn Any + Send>;

/// Erases the type of a future.
pub fn boxed<'a, T>(future: impl Future<Output = T> + Send + 'a) -> BoxFuture<'a, T> {
    Box::pin(future)
}

/// As [`tokio::spawn`].
pub fn spawn(future: impl Future<Output = ()> + Send + 'static) -> JoinHandle<()> {
    spawn_erased(Box::pin(future))
}

#[inline(never)]
fn spawn_erased(future: BoxFuture<'static, ()>) -> JoinHandle<()> {
    tokio::spawn(future)
}

/// As [`tokio::task::spawn_blocking`]: the work starts at once, and runs to its end even if the future is dropped.
///
/// # Errors
/// If the work panics, or the runtime shuts down before the work starts.
pub fn spawn_blocking<T: Send + 'static>(
    work: impl FnOnce() -> T + Send + 'static,
) -> impl Future<Output = Result<T, JoinError>> {
    output_of(spawn_blocking_erased(Box::new(move || Box::new(work()))))
}

#[inline(never)]
fn spawn_blocking_erased(work: Box<dyn FnOnce() -> AnyOutput + Send>) -> JoinHandle<AnyOutput> {
    tokio::task::spawn_blocking(work)
}

async fn output_of<T: 'static>(task: JoinHandle<AnyOutput>) -> Result<T, JoinError> {
    Ok(*task.await?.downcast().expect("`spawn_blocking` boxed a value of this type"))
}
