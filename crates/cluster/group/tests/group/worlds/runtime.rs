//! Implements a single-threaded async runtime with a virtual clock. A seed determines the order of ready
//! tasks and all random delays. Idle virtual time costs no real time.
//!
//! One source of nondeterminism remains: tokio wakes the receivers of a watch channel in a random order.

use std::{
    cell::RefCell,
    collections::BTreeMap,
    convert::Infallible,
    fmt,
    future::Future,
    ops::{Add, AddAssign, RangeInclusive, Sub, SubAssign},
    pin::Pin,
    sync::{
        Arc, Mutex, PoisonError, Weak,
        atomic::{AtomicBool, Ordering},
    },
    task::{Context, Poll, Wake, Waker},
    time::Duration,
};

use openraft::AsyncRuntime;
use openraft_rt_tokio::{TokioMpsc, TokioMutex, TokioOneshot, TokioWatch};
use tokio::sync::oneshot;

/// The clock's initial value. It is not zero, because some code subtracts from the current time.
const CLOCK_START: Duration = Duration::from_hours(1);

thread_local! {
    static WORLD: RefCell<RuntimeState> = RefCell::new(RuntimeState::new(0));
}

struct RuntimeState {
    now: Duration,
    /// Keyed by deadline and sequence number.
    timers: BTreeMap<(Duration, u64), Waker>,
    sequence: u64,
    ready: Arc<Mutex<Vec<Arc<RuntimeTask>>>>,
    tasks: Vec<Weak<RuntimeTask>>,
    rng: RuntimeRng,
}

impl RuntimeState {
    fn new(seed: u64) -> Self {
        Self {
            now: CLOCK_START,
            timers: BTreeMap::new(),
            sequence: 0,
            ready: Arc::default(),
            tasks: Vec::new(),
            rng: RuntimeRng(seed),
        }
    }
}

fn with_world<T>(access: impl FnOnce(&mut RuntimeState) -> T) -> T {
    WORLD.with_borrow_mut(access)
}

/// The `SplitMix64` generator.
#[derive(Debug, Clone)]
pub(crate) struct RuntimeRng(u64);

impl RuntimeRng {
    fn draw(&mut self) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mixed = (self.0 ^ self.0 >> 30).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        let mixed = (mixed ^ mixed >> 27).wrapping_mul(0x94d0_49bb_1331_11eb);
        mixed ^ mixed >> 31
    }
}

impl rand::TryRng for RuntimeRng {
    type Error = Infallible;

    fn try_next_u32(&mut self) -> Result<u32, Infallible> {
        Ok((self.draw() >> 32) as u32)
    }

    fn try_next_u64(&mut self) -> Result<u64, Infallible> {
        Ok(self.draw())
    }

    fn try_fill_bytes(&mut self, bytes: &mut [u8]) -> Result<(), Infallible> {
        for chunk in bytes.chunks_mut(8) {
            chunk.copy_from_slice(&self.draw().to_le_bytes()[..chunk.len()]);
        }
        Ok(())
    }
}

/// Returns a uniformly random number in `range`.
pub(crate) fn random_in(range: RangeInclusive<u64>) -> u64 {
    let count = range.end() - range.start() + 1;
    range.start() + with_world(|world| world.rng.draw()) % count
}

/// Returns `true` with a probability of `percent` percent.
pub(crate) fn with_probability(percent: u64) -> bool {
    random_in(0..=99) < percent
}

struct RuntimeTask {
    work: Mutex<Option<Pin<Box<dyn Future<Output = ()> + Send>>>>,
    ready: Arc<Mutex<Vec<Arc<RuntimeTask>>>>,
    is_ready: AtomicBool,
}

impl Wake for RuntimeTask {
    fn wake(self: Arc<Self>) {
        if !self.is_ready.swap(true, Ordering::Relaxed) {
            let ready = Arc::clone(&self.ready);
            ready.lock().unwrap_or_else(PoisonError::into_inner).push(self);
        }
    }
}

impl RuntimeTask {
    fn run(self: &Arc<Self>) {
        self.is_ready.store(false, Ordering::Relaxed);
        let waker = Waker::from(Arc::clone(self));
        let mut work = self.work.lock().unwrap_or_else(PoisonError::into_inner);
        let is_done = match work.as_mut() {
            Some(work) => work.as_mut().poll(&mut Context::from_waker(&waker)).is_ready(),
            None => false,
        };
        if is_done {
            *work = None;
        }
    }
}

/// Runs `future` to completion in a new world with this seed.
///
/// # Panics
/// Panics on a deadlock, when no task is ready and no timer is pending.
pub(crate) fn run<F>(seed: u64, future: F) -> F::Output
where
    F: Future + Send + 'static,
    F::Output: Send + 'static,
{
    WORLD.set(RuntimeState::new(seed));
    let ready = with_world(|world| Arc::clone(&world.ready));
    let mut outcome = SeededRuntime::spawn(future);
    let outcome = loop {
        let count = ready.lock().unwrap_or_else(PoisonError::into_inner).len() as u64;
        if count > 0 {
            let index = usize::try_from(random_in(0..=count - 1)).unwrap_or(0);
            let task = ready.lock().unwrap_or_else(PoisonError::into_inner).swap_remove(index);
            task.run();
            continue;
        }
        if let Ok(outcome) = outcome.0.try_recv() {
            break outcome;
        }
        let next = with_world(|world| {
            let ((at, _), waker) = world.timers.pop_first()?;
            world.now = world.now.max(at);
            Some(waker)
        });
        next.expect("a timer is pending until the future completes").wake();
    };
    // Drop the remaining tasks explicitly, because tasks that wait for each other would leak.
    let tasks = with_world(|world| std::mem::take(&mut world.tasks));
    for task in tasks.iter().filter_map(Weak::upgrade) {
        let work = task.work.lock().unwrap_or_else(PoisonError::into_inner).take();
        drop(work);
    }
    outcome
}

/// An instant of the virtual clock.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct VirtualInstant(Duration);

impl openraft::Instant for VirtualInstant {
    fn now() -> Self {
        Self(with_world(|world| world.now))
    }

    fn checked_add(&self, time: Duration) -> Option<Self> {
        self.0.checked_add(time).map(Self)
    }

    fn checked_sub(&self, time: Duration) -> Option<Self> {
        self.0.checked_sub(time).map(Self)
    }
}

impl Add<Duration> for VirtualInstant {
    type Output = Self;

    fn add(self, time: Duration) -> Self {
        Self(self.0 + time)
    }
}

impl AddAssign<Duration> for VirtualInstant {
    fn add_assign(&mut self, time: Duration) {
        self.0 += time;
    }
}

impl Sub<Duration> for VirtualInstant {
    type Output = Self;

    fn sub(self, time: Duration) -> Self {
        Self(self.0.saturating_sub(time))
    }
}

impl Sub for VirtualInstant {
    type Output = Duration;

    fn sub(self, earlier: Self) -> Duration {
        self.0.saturating_sub(earlier.0)
    }
}

impl SubAssign<Duration> for VirtualInstant {
    fn sub_assign(&mut self, time: Duration) {
        self.0 = self.0.saturating_sub(time);
    }
}

#[derive(Debug)]
pub(crate) struct Sleep {
    until: Duration,
    timer: Option<(Duration, u64)>,
}

impl Future for Sleep {
    type Output = ();

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<()> {
        let until = self.until;
        let timer = self.timer;
        let timer = with_world(|world| {
            if world.now >= until {
                return None;
            }
            let timer = timer.unwrap_or_else(|| {
                world.sequence += 1;
                (until, world.sequence)
            });
            world.timers.insert(timer, context.waker().clone());
            Some(timer)
        });
        self.timer = timer;
        if timer.is_some() { Poll::Pending } else { Poll::Ready(()) }
    }
}

impl Drop for Sleep {
    fn drop(&mut self) {
        if let Some(timer) = self.timer {
            // The thread-local may already be destroyed when the thread exits.
            let waker = WORLD.try_with(|world| world.borrow_mut().timers.remove(&timer));
            drop(waker);
        }
    }
}

/// A future with a timeout.
pub(crate) struct WithTimeout<F> {
    future: Pin<Box<F>>,
    sleep: Sleep,
}

#[derive(Debug)]
pub(crate) struct Elapsed;

impl fmt::Display for Elapsed {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("timed out")
    }
}

impl<F: Future> Future for WithTimeout<F> {
    type Output = Result<F::Output, Elapsed>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        if let Poll::Ready(outcome) = self.future.as_mut().poll(context) {
            return Poll::Ready(Ok(outcome));
        }
        Pin::new(&mut self.sleep).poll(context).map(|()| Err(Elapsed))
    }
}

#[derive(Debug)]
pub(crate) struct SimJoinHandle<T>(oneshot::Receiver<T>);

/// The task was dropped before it finished.
#[derive(Debug)]
pub(crate) struct TaskDropped;

impl fmt::Display for TaskDropped {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("the task was dropped")
    }
}

impl<T> Future for SimJoinHandle<T> {
    type Output = Result<T, TaskDropped>;

    fn poll(mut self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<Self::Output> {
        Pin::new(&mut self.0).poll(context).map_err(|_| TaskDropped)
    }
}

/// The runtime as openraft's `AsyncRuntime`.
#[derive(Debug, Default, PartialEq, Eq)]
pub(crate) struct SeededRuntime;

impl AsyncRuntime for SeededRuntime {
    type JoinError = TaskDropped;
    type JoinHandle<T: openraft::OptionalSend + 'static> = SimJoinHandle<T>;
    type Sleep = Sleep;
    type Instant = VirtualInstant;
    type TimeoutError = Elapsed;
    type Timeout<R, T: Future<Output = R> + openraft::OptionalSend> = WithTimeout<T>;
    type ThreadLocalRng = RuntimeRng;
    type Mpsc = TokioMpsc;
    type Watch = TokioWatch;
    type Oneshot = TokioOneshot;
    type Mutex<T: openraft::OptionalSend + 'static> = TokioMutex<T>;

    fn new(_threads: usize) -> Self {
        Self
    }

    fn block_on<F: Future<Output = T>, T>(&mut self, _: F) -> T {
        unreachable!("a world needs a seed, so `run` starts it")
    }

    fn spawn<T>(future: T) -> SimJoinHandle<T::Output>
    where
        T: Future + Send + 'static,
        T::Output: Send + 'static,
    {
        let (sender, receiver) = oneshot::channel();
        let work = async move {
            // The join handle may have been dropped.
            let _ = sender.send(future.await);
        };
        let task = with_world(|world| {
            let task = Arc::new(RuntimeTask {
                work: Mutex::new(Some(Box::pin(work))),
                ready: Arc::clone(&world.ready),
                is_ready: AtomicBool::new(false),
            });
            world.tasks.push(Arc::downgrade(&task));
            task
        });
        task.wake();
        SimJoinHandle(receiver)
    }

    fn sleep(time: Duration) -> Sleep {
        Sleep { until: with_world(|world| world.now) + time, timer: None }
    }

    fn sleep_until(deadline: VirtualInstant) -> Sleep {
        Sleep { until: deadline.0, timer: None }
    }

    fn timeout<R, F: Future<Output = R> + Send>(time: Duration, future: F) -> WithTimeout<F> {
        WithTimeout { future: Box::pin(future), sleep: Self::sleep(time) }
    }

    fn timeout_at<R, F: Future<Output = R> + Send>(deadline: VirtualInstant, future: F) -> WithTimeout<F> {
        WithTimeout { future: Box::pin(future), sleep: Self::sleep_until(deadline) }
    }

    fn is_panic(_: &TaskDropped) -> bool {
        false
    }

    fn thread_rng() -> RuntimeRng {
        RuntimeRng(random_in(0..=u64::MAX - 1))
    }
}
