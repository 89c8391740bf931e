//! Plays thousands of idle workers in one process. Each has its own key and connection, and sends what a real worker sends.

use std::{
    error::Error,
    net::{Ipv4Addr, SocketAddr},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering},
    },
    time::Duration,
};

use tokio::{
    sync::Semaphore,
    time::{MissedTickBehavior, interval},
};
use transport::{
    Backoff, ClientEndpoints, Connection, ConnectionConfig, Opening, Stream, blob::fetch_head, connect_from,
    task,
};
use wire::{
    domain::Engine,
    identity::SecretKey,
    limits::{HEARTBEAT_MS_MAX, HEARTBEAT_MS_MIN},
    load::WorkerLoad,
    message::{
        CoordinatorMessage, EngineIntroduction, Hello, Introduction, Welcome, WorkerContinuity,
        WorkerIntroduction, WorkerMessage,
    },
    token::{Credential, Token},
    topology::CoreTopology,
    unit::{Unit, UnitIdentity},
};

/// The number of workers that share a socket.
const SOCKET_WORKERS: u32 = 1000;
/// The number of workers that join at a time. One process does the cryptography of all their machines.
const JOINING_MAX: usize = 128;
const CORES: u16 = 8;
const JOIN_TIMEOUT: Duration = Duration::from_secs(10);
/// How often a real worker fetches the ledger's head.
const HEAD_INTERVAL: Duration = Duration::from_mins(5);

type SendableError = Box<dyn Error + Send + Sync>;

/// Workers that stay connected until their runtime ends.
pub(crate) struct IdleFleet {
    token: Token,
    joining: Semaphore,
    connected: AtomicUsize,
    /// The attempts to join that failed, and the connections that were lost.
    setbacks: AtomicUsize,
}

struct IdleSession {
    connection: Connection,
    stream: Stream,
    heartbeat_ms: u64,
}

impl IdleFleet {
    /// Must be called within a tokio runtime.
    pub(crate) fn start(token: &str, workers: u32) -> Result<Arc<Self>, Box<dyn Error>> {
        let fleet = Arc::new(Self {
            token: Token::from_text(token)?,
            joining: Semaphore::new(JOINING_MAX),
            connected: AtomicUsize::new(0),
            setbacks: AtomicUsize::new(0),
        });
        for first in (0..workers).step_by(SOCKET_WORKERS as usize) {
            let endpoints = ClientEndpoints::on_one_socket(SocketAddr::from((Ipv4Addr::LOCALHOST, 0)))?;
            for number in first..workers.min(first + SOCKET_WORKERS) {
                task::spawn(Arc::clone(&fleet).stay_connected(number, endpoints.clone()));
            }
        }
        Ok(fleet)
    }

    pub(crate) fn connected(&self) -> usize {
        self.connected.load(Ordering::Relaxed)
    }

    pub(crate) fn setbacks(&self) -> usize {
        self.setbacks.load(Ordering::Relaxed)
    }

    async fn stay_connected(self: Arc<Self>, number: u32, mut endpoints: ClientEndpoints) {
        let mut backoff = Backoff::new();
        loop {
            if let Ok(session) = task::boxed(self.join(number, &mut endpoints)).await {
                backoff.reset();
                self.connected.fetch_add(1, Ordering::Relaxed);
                session.idle().await;
                self.connected.fetch_sub(1, Ordering::Relaxed);
            }
            self.setbacks.fetch_add(1, Ordering::Relaxed);
            backoff.wait().await;
        }
    }

    async fn join(&self, number: u32, endpoints: &mut ClientEndpoints) -> Result<IdleSession, SendableError> {
        let _turn = self.joining.acquire().await?;
        let key = SecretKey::from_seed(blake3::hash(&number.to_be_bytes()).as_bytes());
        let config = ConnectionConfig::default().patient();
        let token = &self.token;
        let connection =
            connect_from(endpoints, &key, token.coordinator, &token.address, JOIN_TIMEOUT, &config).await?;
        let hello = Hello::new(Some(Credential::from(token)), introduction(number));
        let mut stream = connection.open_stream(&Opening::Control(hello)).await?;
        match stream.reader.require_within(JOIN_TIMEOUT).await? {
            Welcome::Accepted { heartbeat_ms, .. } => Ok(IdleSession { connection, stream, heartbeat_ms }),
            Welcome::Refused { reason, .. } => Err(reason.into()),
        }
    }
}

impl IdleSession {
    /// Returns when the connection is lost.
    async fn idle(self) {
        let Self { connection, mut stream, heartbeat_ms } = self;
        let ticks_of = |heartbeat_ms: u64| {
            let mut ticks =
                interval(Duration::from_millis(heartbeat_ms.clamp(HEARTBEAT_MS_MIN, HEARTBEAT_MS_MAX)));
            ticks.set_missed_tick_behavior(MissedTickBehavior::Delay);
            ticks
        };
        let heartbeats = async {
            let mut ticks = ticks_of(heartbeat_ms);
            loop {
                tokio::select! {
                    _ = ticks.tick() => if stream.writer.send(&heartbeat()).await.is_err() { return },
                    message = stream.reader.next() => match message {
                        Ok(Some(CoordinatorMessage::Pace { heartbeat_ms })) => ticks = ticks_of(heartbeat_ms),
                        Ok(Some(_)) => {}
                        Ok(None) | Err(_) => return,
                    },
                }
            }
        };
        let heads = async {
            while task::boxed(fetch_head(&connection)).await.is_some() {
                tokio::time::sleep(HEAD_INTERVAL).await;
            }
        };
        tokio::select! {
            () = heartbeats => {}
            () = heads => {}
        }
    }
}

fn introduction(number: u32) -> Introduction {
    Introduction::Worker(WorkerIntroduction {
        units: (0..CORES).map(|core| UnitIdentity { unit: Unit::Core(core), card: None }).collect(),
        name: format!("idle-{number}"),
        engines: vec![EngineIntroduction { engine: Engine::Cpu, device: "a processor".to_owned() }],
        build: env!("CARGO_PKG_VERSION").to_owned(),
        slots: 1,
        resumes: Vec::new(),
        memory_bytes: Some(16 << 30),
        capabilities: job::task::worker_capabilities(&[]),
        wrong_cards: Vec::new(),
        drops_caches: true,
        continuity: WorkerContinuity {
            process: Some(number.into()),
            tickets: Vec::new(),
            follows_pace: true,
            paused: false,
        },
        topology: CoreTopology::default(),
    })
}

fn heartbeat() -> WorkerMessage {
    let load = WorkerLoad {
        cores: CORES,
        busy_permille: Some(0),
        resident_bytes: Some(20 << 20),
        cards: Vec::new(),
    };
    WorkerMessage::Heartbeat {
        in_progress: Vec::new(),
        draining: false,
        paused: false,
        stderr: Vec::new(),
        load: Some(load),
        details: Vec::new(),
    }
}
