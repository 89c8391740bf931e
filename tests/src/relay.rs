//! A UDP proxy between one worker and the coordinator, which a test can cut temporarily.

use std::{
    net::{SocketAddr, UdpSocket},
    sync::{
        Arc, Mutex, PoisonError,
        atomic::{AtomicBool, Ordering},
    },
    thread,
    time::{Duration, Instant},
};

pub struct Relay {
    address: SocketAddr,
    state: Arc<RelayState>,
}

struct RelayState {
    /// All datagrams are dropped until this time.
    cut_until: Mutex<Option<Instant>>,
    /// The worker's source address, once it has sent a datagram.
    worker: Mutex<Option<SocketAddr>>,
    ended: AtomicBool,
}

impl RelayState {
    fn is_cut(&self) -> bool {
        let cut_until = self.cut_until.lock().unwrap_or_else(PoisonError::into_inner);
        cut_until.is_some_and(|until| Instant::now() < until)
    }
}

impl Relay {
    /// Starts a relay to the address `coordinator`.
    ///
    /// # Panics
    /// If a socket cannot be bound.
    #[must_use]
    pub fn to(coordinator: &str) -> Self {
        let front = UdpSocket::bind("127.0.0.1:0").expect("a free port");
        let back = UdpSocket::bind("127.0.0.1:0").expect("a free port");
        back.connect(coordinator).expect("a loopback address");
        let address = front.local_addr().expect("it is bound");
        let state = Arc::new(RelayState {
            cut_until: Mutex::new(None),
            worker: Mutex::new(None),
            ended: AtomicBool::new(false),
        });
        for socket in [&front, &back] {
            socket.set_read_timeout(Some(Duration::from_millis(100))).expect("a positive time");
        }
        let front_too = front.try_clone().expect("a socket");
        let back_too = back.try_clone().expect("a socket");
        let upstream = Arc::clone(&state);
        let downstream = Arc::clone(&state);
        thread::spawn(move || {
            pump(&upstream, &front, |bytes, from| {
                *upstream.worker.lock().unwrap_or_else(PoisonError::into_inner) = Some(from);
                // QUIC tolerates lost datagrams.
                let _ = back_too.send(bytes);
            });
        });
        thread::spawn(move || {
            pump(&downstream, &back, |bytes, _| {
                if let Some(worker) = *downstream.worker.lock().unwrap_or_else(PoisonError::into_inner) {
                    let _ = front_too.send_to(bytes, worker);
                }
            });
        });
        Self { address, state }
    }

    /// Returns the address that the worker should connect to.
    #[must_use]
    pub fn address(&self) -> String {
        self.address.to_string()
    }

    /// Drops all datagrams for `time`.
    pub fn cut_for(&self, time: Duration) {
        *self.state.cut_until.lock().unwrap_or_else(PoisonError::into_inner) = Some(Instant::now() + time);
    }
}

impl Drop for Relay {
    fn drop(&mut self) {
        self.state.ended.store(true, Ordering::Relaxed);
    }
}

fn pump(state: &RelayState, socket: &UdpSocket, forward: impl Fn(&[u8], SocketAddr)) {
    let mut buffer = vec![0; 65_536];
    while !state.ended.load(Ordering::Relaxed) {
        if let Ok((length, from)) = socket.recv_from(&mut buffer)
            && !state.is_cut()
        {
            forward(&buffer[..length], from);
        }
    }
}
