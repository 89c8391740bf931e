//! Tracks this coordinator's own address, and where the members of the group also take connections over TCP.
//!
//! Raft's addresses stay plain. Each member tells its TCP address in its answers to probes, and a member that is away keeps
//! the one that it last told.

use std::{collections::BTreeMap, net::SocketAddr};

use group::{Member, View};
use tokio::sync::watch;
use transport::address_list::{addresses, host_of, is_placeholder, tcp_of, udp_of, with_tcp};

pub(super) struct TcpEntries {
    /// The address that this coordinator advertises, with its TCP entry.
    own: watch::Sender<String>,
    /// The members' addresses before this start.
    pub(super) remembered: Vec<String>,
    /// The other members' TCP addresses, by their addresses in Raft.
    others: watch::Sender<BTreeMap<String, String>>,
}

impl TcpEntries {
    /// Starts from `remembered`, the list of addresses that this coordinator last published.
    pub(super) fn new(own: String, remembered: &str) -> Self {
        let pair = |address| Some((udp_of(address).to_owned(), tcp_of(address)?.to_owned()));
        Self {
            own: watch::Sender::new(own),
            remembered: addresses(remembered).map(|address| udp_of(address).to_owned()).collect(),
            others: watch::Sender::new(addresses(remembered).filter_map(pair).collect()),
        }
    }

    pub(super) fn own(&self) -> watch::Receiver<String> {
        self.own.subscribe()
    }

    pub(super) fn own_tcp(&self) -> Option<String> {
        tcp_of(&self.own.borrow()).map(str::to_owned)
    }

    /// Changes this coordinator's address. A TCP entry with the same host moves along.
    pub(super) fn move_own(&self, udp: &str) {
        self.own.send_modify(|own| {
            let tcp = tcp_of(own).map(|tcp| match tcp.rsplit_once(':') {
                Some((host, port)) if host == host_of(udp_of(own)) => format!("{}:{port}", host_of(udp)),
                _ => tcp.to_owned(),
            });
            *own = with_tcp(udp, tcp.as_deref());
        });
    }

    /// Records what the member at `address` has answered to a probe.
    pub(super) fn record(&self, address: &str, tcp: Option<String>) {
        self.others.send_if_modified(|others| {
            let has_changed = others.get(address) != tcp.as_ref();
            match tcp {
                Some(tcp) => others.insert(address.to_owned(), tcp),
                None => others.remove(address),
            };
            has_changed
        });
    }

    /// Returns a receiver that is notified of the next change.
    pub(super) fn subscribe(&self) -> watch::Receiver<BTreeMap<String, String>> {
        self.others.subscribe()
    }

    /// Returns the list of the members' addresses with their TCP entries.
    pub(super) fn list(&self, view: &View, own_number: u64) -> String {
        let own = self.own_tcp();
        let others = self.others.borrow();
        let address_of = |member: &Member| {
            let tcp = if member.number == own_number { own.as_ref() } else { others.get(&member.address) };
            with_tcp(&member.address, tcp.map(|tcp| with_known_host(tcp, &member.address)).as_deref())
        };
        let located = view.members.iter().filter(|member| !is_placeholder(&member.address));
        located.map(address_of).chain(view.detours.iter().cloned()).collect::<Vec<_>>().join(",")
    }
}

/// Replaces a wildcard host in `tcp` with the host at which the group has found the member.
fn with_known_host(tcp: &str, member_address: &str) -> String {
    match tcp.parse::<SocketAddr>() {
        Ok(tcp) if tcp.ip().is_unspecified() => format!("{}:{}", host_of(member_address), tcp.port()),
        _ => tcp.to_owned(),
    }
}
