//! Finds the address of a member that listens on a wildcard, from this machine's interfaces. Nothing is sent.

use std::{
    net::{IpAddr, Ipv4Addr, SocketAddr},
    path::Path,
};

use transport::address_list::{addresses, is_loopback, udp_of};

use super::membership::Membership;
use crate::server::state;

/// An address of one of this machine's interfaces.
struct LocalIp {
    interface: String,
    ip: IpAddr,
}

/// Returns the address to advertise for the wildcard `bound`. `earlier` is the address that the others know.
pub(crate) fn find(bound: SocketAddr, earlier: Option<&str>, state_dir: &Path) -> String {
    let interfaces = if_addrs::get_if_addrs().unwrap_or_default().into_iter();
    let mut interfaces: Vec<_> = interfaces.filter(|interface| !interface.is_link_local()).collect();
    interfaces.sort_by_key(|interface| !interface.is_oper_up());
    let local: Vec<LocalIp> = interfaces
        .into_iter()
        .map(|interface| LocalIp { ip: interface.ip(), interface: interface.name })
        .collect();
    let host = earlier.and_then(|earlier| {
        kept_host(earlier, is_loopback(earlier) && is_group_on_loopback(state_dir), &local)
    });
    if let Some(host) = host {
        return format!("{host}:{}", bound.port());
    }
    // Other systems have no such file, and list their main interface first.
    let routes = std::fs::read_to_string("/proc/net/route").unwrap_or_default();
    SocketAddr::new(choose(&local, default_interface(&routes), bound.is_ipv6()), bound.port()).to_string()
}

/// Returns whether this member shares its machine with all the others. Their ports then differ.
fn is_group_on_loopback(state_dir: &Path) -> bool {
    let joined = Membership::read(state_dir).ok().flatten().and_then(|own| own.join_addresses);
    let is_joining = joined.is_some();
    let list = joined.or_else(|| state::read_address(state_dir)).unwrap_or_default();
    let members: Vec<&str> = addresses(&list).map(udp_of).collect();
    let has_others = is_joining || members.iter().any(|member| Some(member) != members.first());
    has_others && members.into_iter().all(is_loopback)
}

/// Returns the host of `earlier` if it is still of use. Tokens and the other members know it.
fn kept_host<'a>(earlier: &'a str, keeps_loopback: bool, local: &[LocalIp]) -> Option<&'a str> {
    let (host, _) = earlier.rsplit_once(':')?;
    let is_kept = match earlier.parse::<SocketAddr>().map(|address| address.ip()) {
        Ok(ip) if ip.is_loopback() => keeps_loopback,
        Ok(ip) => local.iter().any(|own| own.ip == ip),
        Err(_) => true,
    };
    is_kept.then_some(host)
}

/// Prefers IPv4, and then the interface of the default route. Falls back to loopback on a machine without a network.
fn choose(local: &[LocalIp], default_interface: Option<&str>, takes_ipv6: bool) -> IpAddr {
    let usable = local.iter().filter(|own| !own.ip.is_loopback() && (own.ip.is_ipv4() || takes_ipv6));
    let best = usable.min_by_key(|own| (own.ip.is_ipv6(), Some(own.interface.as_str()) != default_interface));
    best.map_or(Ipv4Addr::LOCALHOST.into(), |own| own.ip)
}

/// Returns the interface of the default route with the lowest metric, from the text of `/proc/net/route`.
fn default_interface(routes: &str) -> Option<&str> {
    let defaults = routes.lines().filter_map(|line| match line.split_whitespace().collect::<Vec<_>>()[..] {
        [interface, "00000000", _, _, _, _, metric, "00000000", ..] => {
            Some((metric.parse::<u32>().ok()?, interface))
        }
        _ => None,
    });
    defaults.min().map(|route| route.1)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn machine() -> Vec<LocalIp> {
        let listed =
            [("lo", "127.0.0.1"), ("eth0", "2001:db8::7"), ("docker0", "172.17.0.1"), ("eth0", "192.0.2.7")];
        listed
            .map(|own| LocalIp { interface: own.0.to_owned(), ip: own.1.parse().expect("an address") })
            .into()
    }

    #[test]
    fn the_interface_of_the_default_route_wins_over_a_bridge() {
        let routes = "Iface\tDestination\tGateway \tFlags\tRefCnt\tUse\tMetric\tMask\t\tMTU\tWindow\tIRTT\n\
            docker0\t000011AC\t00000000\t0001\t0\t0\t0\t0000FFFF\t0\t0\t0\n\
            wlan0\t00000000\t010200C0\t0003\t0\t0\t600\t00000000\t0\t0\t0\n\
            eth0\t00000000\t010200C0\t0003\t0\t0\t100\t00000000\t0\t0\t0\n";
        assert_eq!(choose(&machine(), default_interface(routes), true).to_string(), "192.0.2.7");
        assert_eq!(choose(&machine(), default_interface(""), false).to_string(), "172.17.0.1");
        assert_eq!(choose(&machine()[..2], None, true).to_string(), "2001:db8::7");
        assert_eq!(choose(&machine()[..2], None, false).to_string(), "127.0.0.1");
    }

    #[test]
    fn an_earlier_address_is_kept_while_it_can_be_used() {
        for (earlier, keeps_loopback, kept) in [
            ("172.17.0.1:1", false, Some("172.17.0.1")),
            ("192.0.2.8:1", true, None),
            ("big.example.org:1", false, Some("big.example.org")),
            ("127.0.0.1:1", false, None),
            ("127.0.0.1:1", true, Some("127.0.0.1")),
            ("0.0.0.0:1", false, None),
        ] {
            assert_eq!(kept_host(earlier, keeps_loopback, &machine()), kept, "{earlier}");
        }
    }
}
