//! Decides from the environment's variables whether a host is reached through a proxy, as curl does for an HTTPS URL.

use std::{fmt, net::IpAddr};

use ipnet::IpNet;

/// The names of the variables, in the order in which they apply.
const PROXY_NAMES: [&str; 4] = ["https_proxy", "HTTPS_PROXY", "all_proxy", "ALL_PROXY"];
const EXCEPTION_NAMES: [&str; 2] = ["no_proxy", "NO_PROXY"];

/// The proxy for connections over TCP, and the hosts that are reached without it. The default is no proxy.
#[derive(Clone, Default, PartialEq, Eq)]
pub struct ProxyVariables {
    /// The name of the variable that holds the proxy's URL, and that URL.
    proxy: Option<(&'static str, String)>,
    exceptions: String,
}

impl ProxyVariables {
    /// Reads the variables through `value_of`. An empty variable counts as unset.
    pub fn read(value_of: impl Fn(&str) -> Option<String>) -> Self {
        let set = |name: &'static str| Some((name, value_of(name).filter(|value| !value.is_empty())?));
        let exceptions = EXCEPTION_NAMES.into_iter().find_map(set).map_or_default(|(_, value)| value);
        Self { proxy: PROXY_NAMES.into_iter().find_map(set), exceptions }
    }

    pub(crate) fn of_process() -> Self {
        Self::read(|name| std::env::var_os(name).map(|value| value.to_string_lossy().into_owned()))
    }

    /// Returns the name of the variable and the URL of the proxy for `host`, or `None` if the host is reached directly.
    pub(crate) fn proxy_for(&self, host: &str) -> Option<(&'static str, &str)> {
        let (name, url) = self.proxy.as_ref()?;
        let host = host.trim_matches(['[', ']']);
        // An unspecified address means this machine, which it would not mean to the proxy.
        let is_own = host.parse().is_ok_and(|host: IpAddr| host.is_unspecified());
        let mut exceptions = self.exceptions.split([',', ' ', '\t']).filter(|pattern| !pattern.is_empty());
        let is_excepted = self.exceptions == "*" || exceptions.any(|pattern| covers(pattern, host));
        (!is_own && !is_excepted).then_some((name, url))
    }
}

/// Returns whether `host` is the address `pattern`, lies in that network, or is that domain or a name in it.
fn covers(pattern: &str, host: &str) -> bool {
    if let Ok(host) = host.parse::<IpAddr>() {
        return pattern.parse() == Ok(host)
            || pattern.parse().is_ok_and(|network: IpNet| network.contains(&host));
    }
    let domain = pattern.trim_matches('.').to_ascii_lowercase();
    let host = host.trim_end_matches('.').to_ascii_lowercase();
    host.strip_suffix(&domain).is_some_and(|front| front.is_empty() || front.ends_with('.'))
}

/// Leaves out the URL, which may hold a password.
impl fmt::Debug for ProxyVariables {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("ProxyVariables").field("exceptions", &self.exceptions).finish_non_exhaustive()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn variables(set: &[(&str, &str)]) -> ProxyVariables {
        ProxyVariables::read(|name| set.iter().find(|pair| pair.0 == name).map(|pair| pair.1.to_owned()))
    }

    #[test]
    fn the_variables_apply_in_the_order_of_curl() {
        let all = [("https_proxy", "a"), ("HTTPS_PROXY", "b"), ("all_proxy", "c"), ("ALL_PROXY", "d")];
        for first in 0..all.len() {
            assert_eq!(variables(&all[first..]).proxy_for("host"), Some(all[first]));
        }
        assert_eq!(variables(&[("https_proxy", ""), all[1]]).proxy_for("host"), Some(all[1]));
        assert_eq!(variables(&[("HTTP_PROXY", "a"), ("http_proxy", "a")]).proxy_for("host"), None);
        assert!(
            variables(&[all[0], ("no_proxy", "other"), ("NO_PROXY", "host")]).proxy_for("host").is_some()
        );
    }

    #[test]
    fn exceptions_cover_domains_addresses_and_networks() {
        for (exceptions, host, is_direct) in [
            ("*", "10.0.0.1", true),
            ("example.org", "EXAMPLE.org.", true),
            ("a, .example.org", "big.example.org", true),
            (".example.org", "example.org", true),
            ("example.org", "anexample.org", false),
            ("big.example.org", "example.org", false),
            (".,,", "example.org", false),
            ("10.0.0.0/8", "10.77.0.1", true),
            ("10.0.0.0/16", "10.77.0.1", false),
            ("0.1", "10.77.0.1", false),
            ("::1", "[::1]", true),
            ("", "0.0.0.0", true),
            ("", "localhost", false),
        ] {
            let variables = variables(&[("HTTPS_PROXY", "proxy"), ("NO_PROXY", exceptions)]);
            assert_eq!(variables.proxy_for(host).is_none(), is_direct, "{host} with {exceptions}");
        }
    }
}
