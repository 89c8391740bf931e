//! Cuts some of a test's processes off from all others, without privileges. The proxies in front of the coordinators
//! ask it about each datagram, and it finds the owners of the two ports in `/proc`. It can also lead an address to
//! another coordinator, or to none.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    net::SocketAddr,
    sync::{Mutex, MutexGuard, PoisonError},
    time::{Duration, Instant},
};

/// The ports are read again after this time, because `/proc` may skip a socket while others are opened.
const PORTS_VALID_FOR: Duration = Duration::from_millis(200);

#[derive(Default)]
pub struct Partition {
    cut: Mutex<Option<ActiveCut>>,
    /// The proxies that lead elsewhere than to their own targets, by their addresses.
    routes: Mutex<BTreeMap<SocketAddr, Option<SocketAddr>>>,
}

struct ActiveCut {
    processes: Vec<u32>,
    /// For each port that was seen, whether one of these processes has it.
    ports: BTreeMap<u16, bool>,
    read_at: Instant,
    dropped_datagrams: u64,
}

impl Partition {
    /// From now on, these processes reach only each other.
    pub fn cut_off(&self, processes: &[u32]) {
        let processes = processes.to_vec();
        *self.cut() = Some(ActiveCut {
            processes,
            ports: BTreeMap::new(),
            read_at: Instant::now(),
            dropped_datagrams: 0,
        });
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

    /// Returns whether a datagram between two sockets of this machine is dropped.
    pub(crate) fn drops(&self, one: SocketAddr, other: SocketAddr) -> bool {
        self.cut().as_mut().is_some_and(|cut| {
            let is_dropped = cut.is_cut_off(one.port()) != cut.is_cut_off(other.port());
            cut.dropped_datagrams += u64::from(is_dropped);
            is_dropped
        })
    }

    fn cut(&self) -> MutexGuard<'_, Option<ActiveCut>> {
        self.cut.lock().unwrap_or_else(PoisonError::into_inner)
    }
}

impl ActiveCut {
    fn is_cut_off(&mut self, port: u16) -> bool {
        if !self.ports.contains_key(&port) || self.read_at.elapsed() > PORTS_VALID_FOR {
            self.ports.extend(udp_ports(&self.processes).into_iter().map(|port| (port, true)));
            self.read_at = Instant::now();
        }
        *self.ports.entry(port).or_default()
    }
}

/// Returns the local ports of the processes' UDP sockets.
fn udp_ports(processes: &[u32]) -> Vec<u16> {
    let descriptors =
        processes.iter().flat_map(|id| fs::read_dir(format!("/proc/{id}/fd"))).flatten().flatten();
    let files: BTreeSet<String> = descriptors
        .flat_map(|entry| fs::read_link(entry.path()))
        .map(|path| path.display().to_string())
        .collect();
    let own_port = |line: &str| {
        let columns: Vec<&str> = line.split_whitespace().collect();
        let (_, port) = columns.get(1)?.split_once(':')?;
        let inode = columns.get(9)?;
        u16::from_str_radix(port, 16).ok().filter(|_| files.contains(&format!("socket:[{inode}]")))
    };
    let tables: String =
        ["/proc/net/udp", "/proc/net/udp6"].into_iter().flat_map(fs::read_to_string).collect();
    tables.lines().filter_map(own_port).collect()
}
