//! A UDP proxy in front of a coordinator that delays datagrams and drops some of them, and all that cross a
//! [`Partition`].

use std::{
    collections::{HashMap, VecDeque},
    io::ErrorKind,
    net::{SocketAddr, UdpSocket},
    sync::{
        Arc, OnceLock, Weak,
        atomic::{AtomicBool, AtomicU64, Ordering},
        mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel},
    },
    thread,
    time::{Duration, Instant},
};

use crate::partition::{DatagramFate, Partition};

/// The one-way delay at the start.
pub const DELAY_MS: u64 = 10;
/// One in this many datagrams is dropped in each direction.
const DROP_ONE_IN: usize = 50;
/// The capacity of the channel to the delivery thread.
const IN_FLIGHT_MAX: usize = 4096;
/// How often the proxy's threads check whether the test has ended.
const POLL_INTERVAL: Duration = Duration::from_millis(100);
/// A peer's socket and thread end after this silence. Each call has a new port, so a long test has thousands of peers.
const PEER_SILENCE_MAX: Duration = Duration::from_secs(30);

pub struct SlowWire {
    address: SocketAddr,
    target: Arc<OnceLock<SocketAddr>>,
    has_ended: Arc<AtomicBool>,
    delay_ms: Arc<AtomicU64>,
}

/// A datagram in flight.
struct DelayedDatagram {
    sent_at: Instant,
    socket: Arc<UdpSocket>,
    /// The sender, which the recipient does not see.
    from: SocketAddr,
    to: SocketAddr,
    bytes: Vec<u8>,
}

impl SlowWire {
    /// Creates a proxy without a target.
    ///
    /// # Panics
    /// If a socket cannot be bound.
    #[must_use]
    pub fn new(partition: Arc<Partition>) -> Self {
        let front = Arc::new(socket(POLL_INTERVAL));
        let address = front.local_addr().expect("it is bound");
        let target = Arc::<OnceLock<SocketAddr>>::default();
        let has_ended = Arc::<AtomicBool>::default();
        let (sender, sent) = sync_channel(IN_FLIGHT_MAX);
        let delay_ms = Arc::new(AtomicU64::new(DELAY_MS));
        let wire = Self {
            address,
            target: Arc::clone(&target),
            has_ended: Arc::clone(&has_ended),
            delay_ms: Arc::clone(&delay_ms),
        };
        let obeyed = Arc::clone(&partition);
        thread::spawn(move || deliver(&sent, &delay_ms, &obeyed));
        thread::spawn(move || {
            // Use one socket per peer, so that the coordinator can tell the peers apart.
            let mut backs: HashMap<[SocketAddr; 2], Weak<UdpSocket>> = HashMap::new();
            receive_loop(&front, &has_ended, OnSilence::GoOn, |bytes, peer| {
                let Some(to) = partition.destination(address, target.get().copied()) else { return };
                let known = backs.entry([peer, to]).or_default();
                let outgoing = known.upgrade().unwrap_or_else(|| {
                    let back = Arc::new(socket(PEER_SILENCE_MAX));
                    *known = Arc::downgrade(&back);
                    let back_reader = Arc::clone(&back);
                    let front = Arc::clone(&front);
                    let ended = Arc::clone(&has_ended);
                    let sender = sender.clone();
                    let partition = Arc::clone(&partition);
                    thread::spawn(move || {
                        receive_loop(&back_reader, &ended, OnSilence::End, |bytes, _| {
                            if partition.destination(address, Some(to)) == Some(to) {
                                enqueue(&sender, &front, to, peer, bytes);
                            }
                        });
                    });
                    back
                });
                enqueue(&sender, &outgoing, peer, to, bytes);
            });
        });
        wire
    }

    /// Returns the address that peers should connect to.
    #[must_use]
    pub fn address(&self) -> String {
        self.address.to_string()
    }

    pub fn set_round_trip_ms(&self, round_trip_ms: u64) {
        self.delay_ms.store(round_trip_ms / 2, Ordering::Relaxed);
    }

    /// Sets the coordinator's address as the target.
    ///
    /// # Panics
    /// If `coordinator` is not a socket address.
    pub fn set_target(&self, coordinator: &str) {
        // A second call is ignored, because the address stays the same after a restart.
        let _ = self.target.set(coordinator.parse().expect("a loopback address"));
    }
}

impl Drop for SlowWire {
    fn drop(&mut self) {
        self.has_ended.store(true, Ordering::Relaxed);
    }
}

fn socket(read_timeout: Duration) -> UdpSocket {
    let socket = UdpSocket::bind("127.0.0.1:0").expect("a free port");
    socket.set_read_timeout(Some(read_timeout)).expect("a positive time");
    socket
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum OnSilence {
    GoOn,
    End,
}

/// Passes received datagrams to `forward`, except for the dropped ones.
fn receive_loop(
    socket: &UdpSocket,
    has_ended: &AtomicBool,
    on_silence: OnSilence,
    mut forward: impl FnMut(&[u8], SocketAddr),
) {
    let mut buffer = vec![0; 65_536];
    let mut count = 0;
    loop {
        let received = socket.recv_from(&mut buffer);
        let is_silent = received.as_ref().is_err_and(|error| error.kind() == ErrorKind::WouldBlock);
        if has_ended.load(Ordering::Relaxed) || (is_silent && on_silence == OnSilence::End) {
            return;
        }
        let Ok((length, from)) = received else { continue };
        count += 1;
        if count % DROP_ONE_IN > 0 {
            forward(&buffer[..length], from);
        }
    }
}

fn enqueue(
    sender: &SyncSender<DelayedDatagram>,
    outgoing: &Arc<UdpSocket>,
    from: SocketAddr,
    to: SocketAddr,
    bytes: &[u8],
) {
    let sent = DelayedDatagram {
        sent_at: Instant::now(),
        socket: Arc::clone(outgoing),
        from,
        to,
        bytes: bytes.to_vec(),
    };
    // The receiver is gone once the proxy has ended.
    let _ = sender.send(sent);
}

/// Sends each datagram when it is due. All have the same delay, so their order is preserved outside a partition.
fn deliver(sent: &Receiver<DelayedDatagram>, delay_ms: &AtomicU64, partition: &Partition) {
    let mut in_flight: VecDeque<DelayedDatagram> = VecDeque::new();
    loop {
        let delay = Duration::from_millis(delay_ms.load(Ordering::Relaxed));
        let left = in_flight.front().map(|first| delay.saturating_sub(first.sent_at.elapsed()));
        match sent.recv_timeout(left.unwrap_or(POLL_INTERVAL)) {
            Ok(next) => in_flight.push_back(next),
            Err(RecvTimeoutError::Timeout) => {
                let Some(due) = in_flight.pop_front() else { continue };
                match partition.fate([due.from, due.to]) {
                    // The recipient may be gone.
                    DatagramFate::Passes => drop(due.socket.send_to(&due.bytes, due.to)),
                    DatagramFate::Dropped => {}
                    DatagramFate::Undecided => {
                        in_flight.push_back(DelayedDatagram { sent_at: Instant::now(), ..due });
                    }
                }
            }
            Err(RecvTimeoutError::Disconnected) => return,
        }
    }
}
