//! Cuts some of a test's processes off from all others, without privileges. The proxies in front of the coordinators
//! ask it about each datagram, and it finds the owners of the two ports in `/proc`. It can also lead an address to
//! another coordinator, or to none.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    net::SocketAddr,
    sync::{
        Arc, Mutex, MutexGuard, PoisonError,
        mpsc::{Receiver, RecvTimeoutError, SyncSender, sync_channel},
    },
    thread,
    time::Duration,
};

/// The ports are read again after this time, because `/proc` may skip a socket while others are opened.
const PORTS_VALID_FOR: Duration = Duration::from_millis(200);
const UNKNOWN_PORTS_MAX: usize = 4096;

#[derive(Default)]
pub struct Partition {
    cut: Mutex<Option<ActiveCut>>,
    /// The proxies that lead elsewhere than to their own targets, by their addresses.
    routes: Mutex<BTreeMap<SocketAddr, Option<SocketAddr>>>,
}

struct ActiveCut {
    sides: Arc<PortSides>,
    unknown_ports: SyncSender<u16>,
    dropped_datagrams: u64,
}

/// Knows on which side of a cut each port lies.
struct PortSides {
    processes: Vec<u32>,
    /// For each port that was seen, whether one of these processes has it.
    ports: Mutex<BTreeMap<u16, bool>>,
}

pub(crate) enum DatagramFate {
    Passes,
    Dropped,
    /// The owner of a port is being looked up, and the proxy must ask again.
    Undecided,
}

impl Partition {
    /// From now on, these processes reach only each other.
    pub fn cut_off(&self, processes: &[u32]) {
        let sides = Arc::new(PortSides { processes: processes.to_vec(), ports: Mutex::default() });
        sides.read();
        let (unknown_ports, asked) = sync_channel(UNKNOWN_PORTS_MAX);
        *self.cut() = Some(ActiveCut { sides: Arc::clone(&sides), unknown_ports, dropped_datagrams: 0 });
        // On a busy machine a reading takes longer than an election may, so no proxy waits for one.
        thread::spawn(move || sides.keep_current(&asked));
    }

    /// Ends the partition, and returns the number of datagrams that it dropped.
    pub fn heal(&self) -> u64 {
        self.cut().take().map_or(0, |cut| cut.dropped_datagrams)
    }

    /// From now on, the proxy at `address` leads to the listener `to`, or nowhere.
    pub(crate) fn route(&self, address: &str, to: Option<&str>) {
        let parse = |address: &str| address.parse().expect("a loopback address");
        self.routes.lock().unwrap_or_else(PoisonError::into_inner).insert(parse(address), to.map(parse));
    }

    /// Returns where the proxy at `address`, which has this `target`, sends a datagram.
    pub(crate) fn destination(&self, address: SocketAddr, target: Option<SocketAddr>) -> Option<SocketAddr> {
        self.routes.lock().unwrap_or_else(PoisonError::into_inner).get(&address).copied().unwrap_or(target)
    }

    /// Returns what happens to a datagram between two sockets of this machine.
    pub(crate) fn fate(&self, ends: [SocketAddr; 2]) -> DatagramFate {
        let mut cut = self.cut();
        let Some(cut) = cut.as_mut() else { return DatagramFate::Passes };
        match ends.map(|end| cut.is_cut_off(end.port())) {
            [Some(one), Some(other)] if one == other => DatagramFate::Passes,
            [Some(_), Some(_)] => {
                cut.dropped_datagrams += 1;
                DatagramFate::Dropped
            }
            _ => DatagramFate::Undecided,
        }
    }

    fn cut(&self) -> MutexGuard<'_, Option<ActiveCut>> {
        self.cut.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ActiveCut {
    fn is_cut_off(&self, port: u16) -> Option<bool> {
        let known = self.sides.ports().get(&port).copied();
        if known.is_none() {
            // The proxy asks again.
            let _ = self.unknown_ports.try_send(port);
        }
        known
    }
}

impl PortSides {
    /// Runs until the cut ends.
    fn keep_current(&self, asked: &Receiver<u16>) {
        loop {
            let first = asked.recv_timeout(PORTS_VALID_FOR);
            if first == Err(RecvTimeoutError::Disconnected) {
                return;
            }
            let unknown: Vec<u16> = first.into_iter().chain(asked.try_iter()).collect();
            self.read();
            // A port that was asked for and is not listed has been closed.
            for port in unknown {
                self.ports().entry(port).or_default();
            }
        }
    }

    fn read(&self) {
        // The tables come first, so that a socket which is opened in between stays unknown.
        let tables: String =
            ["/proc/net/udp", "/proc/net/udp6"].into_iter().flat_map(fs::read_to_string).collect();
        let cut_off = socket_inodes(&self.processes);
        let mut ports = self.ports().clone();
        for socket in tables.lines().filter_map(ListedSocket::parse) {
            *ports.entry(socket.port).or_default() |= cut_off.contains(socket.inode);
        }
        *self.ports() = ports;
    }

    fn ports(&self) -> MutexGuard<'_, BTreeMap<u16, bool>> {
        self.ports.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

/// A line of `/proc/net/udp`.
struct ListedSocket<'a> {
    port: u16,
    inode: &'a str,
}

impl<'a> ListedSocket<'a> {
    /// The local address is the second column, and the inode is the fourth from the end.
    fn parse(line: &'a str) -> Option<Self> {
        let mut columns = line.split_ascii_whitespace();
        let (_, port) = columns.nth(1)?.rsplit_once(':')?;
        Some(Self { port: u16::from_str_radix(port, 16).ok()?, inode: columns.nth_back(3)? })
    }
}

fn socket_inodes(processes: &[u32]) -> BTreeSet<String> {
    let descriptors =
        processes.iter().flat_map(|id| fs::read_dir(format!("/proc/{id}/fd"))).flatten().flatten();
    descriptors
        .flat_map(|entry| fs::read_link(entry.path()))
        .filter_map(|file| Some(file.to_str()?.strip_prefix("socket:[")?.strip_suffix(']')?.to_owned()))
        .collect()
}
