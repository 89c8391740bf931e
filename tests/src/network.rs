//! Simulates separate hosts with network namespaces joined by a bridge.
//!
//! This requires root with its usual capabilities, and the `ip` command.
#![cfg(target_os = "linux")]

use std::{
    fs::{self, File},
    os::fd::AsFd,
    path::{Path, PathBuf},
    process::Command,
    sync::atomic::{AtomicU32, Ordering},
    thread,
};

use rustix::thread::{LinkNameSpaceType, move_into_link_name_space};
use tempfile::TempDir;

use crate::process::executable;

/// The `/etc/hosts` of every host. `many.example.org` has several addresses, all on loopback.
const HOSTS_FILE: &str = "127.0.0.1 localhost\n10.77.0.1 big.example.org\n\
                     127.0.0.1 many.example.org\n127.0.0.2 many.example.org\n127.0.0.3 many.example.org\n";

/// Returns the commands under `heading` in a page of the manual, in order: the lines of `sh` blocks, and the lines of
/// `console` blocks that begin with a prompt.
///
/// # Panics
/// If there is no such heading.
#[must_use]
pub fn commands(page: &str, heading: &str) -> Vec<String> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(page);
    let page = fs::read_to_string(path).expect("the page is there");
    let (_, section) = page.split_once(&format!("\n## {heading}\n")).expect("the heading is there");
    let section = section.split("\n## ").next().unwrap_or_default();
    let mut found = Vec::new();
    for block in section.split("```").skip(1).step_by(2) {
        // A block in a list is indented.
        let mut lines = block.lines().map(str::trim);
        match lines.next() {
            Some("console") => found.extend(lines.filter_map(|line| line.strip_prefix("$ "))),
            Some("sh") => found.extend(lines.filter(|line| !line.is_empty())),
            _ => {}
        }
    }
    found.into_iter().map(str::to_owned).collect()
}

/// A rule in the language of nftables, and the packets that it applies to.
#[derive(Debug, Clone, Copy)]
pub enum FirewallRule {
    Incoming(&'static str),
    Outgoing(&'static str),
}

/// A set of hosts, each with its own home directory.
pub struct NamespaceNetwork {
    hosts: &'static [&'static str],
    /// The prefix of the namespace names.
    prefix: String,
    folder: TempDir,
}

impl NamespaceNetwork {
    /// Creates the network. The first host is `big.example.org`, and each host resolves `many.example.org` to
    /// itself. If this user cannot create namespaces, prints a notice to standard error and returns `None`.
    ///
    /// # Panics
    /// If the network cannot be created as root in CI.
    #[must_use]
    pub fn of(hosts: &'static [&'static str]) -> Option<Self> {
        Self::unless_skipped(Self::new(hosts))
    }

    /// Like [`NamespaceNetwork::of`], for a test that calls [`NamespaceNetwork::filter`], which needs the `nft` command.
    ///
    /// # Panics
    /// If the network or its firewalls cannot be created as root in CI.
    #[must_use]
    pub fn with_firewalls(hosts: &'static [&'static str]) -> Option<Self> {
        Self::unless_skipped(Self::new(hosts).and_then(|network| {
            hosts.iter().try_for_each(|host| network.nft(host, "add table inet test"))?;
            Ok(network)
        }))
    }

    fn unless_skipped(network: Result<Self, String>) -> Option<Self> {
        match network {
            Ok(network) => Some(network),
            Err(reason) => {
                eprintln!("SKIPPED: there are no hosts for this test: {reason}");
                None
            }
        }
    }

    fn new(hosts: &'static [&'static str]) -> Result<Self, String> {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let number = COUNT.fetch_add(1, Ordering::Relaxed);
        let network = Self {
            hosts,
            prefix: format!("quorate-{}-{number}", std::process::id()),
            folder: tempfile::tempdir().expect("a temporary folder"),
        };
        let bridge = network.namespace("bridge");
        ip(&["netns", "add", &bridge])?;
        ip(&["-n", &bridge, "link", "add", "bridge", "type", "bridge"])?;
        ip(&["-n", &bridge, "link", "set", "bridge", "up"])?;
        for (number, host) in (1..).zip(hosts) {
            let name = network.namespace(host);
            ip(&["netns", "add", &name])?;
            ip(&[
                "-n", &bridge, "link", "add", host, "type", "veth", "peer", "name", "eth0", "netns", &name,
            ])?;
            ip(&["-n", &bridge, "link", "set", host, "master", "bridge", "up"])?;
            ip(&["-n", &name, "address", "add", &format!("10.77.0.{number}/24"), "dev", "eth0"])?;
            ip(&["-n", &name, "link", "set", "eth0", "up"])?;
            ip(&["-n", &name, "link", "set", "lo", "up"])?;
            fs::create_dir(network.home(host)).expect("a fresh name");
            // `ip netns exec` mounts these files into `/etc`.
            fs::create_dir_all(network.etc_dir(host)).map_err(|error| error.to_string())?;
            for (name, text) in [("hosts", HOSTS_FILE), ("host.conf", "multi on\n")] {
                fs::write(network.etc_dir(host).join(name), text).map_err(|error| error.to_string())?;
            }
        }
        Ok(network)
    }

    fn namespace(&self, host: &str) -> String {
        format!("{}-{host}", self.prefix)
    }

    fn etc_dir(&self, host: &str) -> PathBuf {
        Path::new("/etc/netns").join(self.namespace(host))
    }

    /// Returns the user's home directory on a host.
    #[must_use]
    pub fn home(&self, host: &str) -> PathBuf {
        self.folder.path().join(host)
    }

    /// Builds a command that runs a shell line on a host, in its home directory.
    ///
    /// # Panics
    /// If the executables were not built.
    #[must_use]
    pub fn shell(&self, host: &str, line: &str) -> Command {
        let folder = executable("coordinator").parent().expect("it is in a folder").display().to_string();
        let path = std::env::var("PATH").unwrap_or_default();
        let mut command = self.command(host, Path::new("sh"));
        command.args(["-c", &format!("exec {line}")]).env("PATH", format!("{folder}:{path}"));
        command
    }

    /// Builds a command that runs `program` on a host, in its home directory.
    #[must_use]
    pub fn command(&self, host: &str, program: &Path) -> Command {
        let mut command = Command::new("ip");
        command
            .args(["netns", "exec", &self.namespace(host)])
            .arg(program)
            .env_clear()
            .env("PATH", std::env::var("PATH").unwrap_or_default())
            .env("HOME", self.home(host))
            .env(crate::process::NORMAL_PRIORITY, "true")
            .current_dir(self.home(host));
        command
    }

    fn nft(&self, host: &str, commands: &str) -> Result<(), String> {
        ip(&["netns", "exec", &self.namespace(host), "nft", commands])
    }

    /// Adds a rule to the firewall of a host.
    ///
    /// # Panics
    /// If `nft` fails.
    pub fn filter(&self, host: &str, rule: FirewallRule) {
        let (hook, rule) = match rule {
            FirewallRule::Incoming(rule) => ("input", rule),
            FirewallRule::Outgoing(rule) => ("output", rule),
        };
        let chain = format!("add chain inet test {hook} {{ type filter hook {hook} priority 0; }}");
        self.nft(host, &format!("{chain}; add rule inet test {hook} {rule}"))
            .expect("it is our own namespace");
    }

    /// Runs `work` on a thread whose sockets, and those of the threads that it starts, are on `host`.
    ///
    /// # Panics
    /// If the thread cannot enter the namespace, or `work` panics.
    pub fn run_on(&self, host: &str, work: impl FnOnce() + Send) {
        let namespace =
            File::open(Path::new("/var/run/netns").join(self.namespace(host))).expect("it exists");
        thread::scope(|scope| {
            scope.spawn(|| {
                move_into_link_name_space(namespace.as_fd(), Some(LinkNameSpaceType::Network))
                    .expect("it is our own namespace");
                work();
            });
        });
    }

    /// Copies the tokens from the first host to the others.
    ///
    /// # Panics
    /// If a file cannot be copied.
    pub fn copy_tokens(&self) {
        for entry in fs::read_dir(self.home(self.hosts[0])).expect("its home") {
            let token = entry.expect("an entry").path();
            if token.extension().is_some_and(|extension| extension == "token") {
                for host in &self.hosts[1..] {
                    let copy = self.home(host).join(token.file_name().expect("a file"));
                    fs::copy(&token, copy).expect("room");
                }
            }
        }
    }

    /// Leaves a host with only its loopback address.
    pub fn remove_address(&self, host: &str) {
        ip(&["-n", &self.namespace(host), "address", "flush", "dev", "eth0"]).expect("it is our own link");
    }

    /// Replaces the IP address of a host.
    pub fn set_address(&self, host: &str, address: &str) {
        let name = self.namespace(host);
        self.remove_address(host);
        ip(&["-n", &name, "address", "add", &format!("{address}/24"), "dev", "eth0"])
            .expect("it is our own link");
    }

    /// Disconnects a host from all others, or reconnects it.
    ///
    /// # Panics
    /// If `ip` fails.
    pub fn set_cut(&self, host: &str, is_cut: bool) {
        let state = if is_cut { "down" } else { "up" };
        ip(&["-n", &self.namespace("bridge"), "link", "set", host, state]).expect("it is our own link");
    }
}

impl Drop for NamespaceNetwork {
    fn drop(&mut self) {
        for host in self.hosts.iter().chain(&["bridge"]) {
            // Errors are ignored, because the namespace may never have been created.
            let _ = ip(&["netns", "delete", &self.namespace(host)]);
            let _ = fs::remove_dir_all(self.etc_dir(host));
        }
    }
}

fn ip(arguments: &[&str]) -> Result<(), String> {
    let output = Command::new("ip").args(arguments).output().map_err(|error| format!("ip: {error}"))?;
    let stderr = String::from_utf8_lossy(&output.stderr).trim().to_owned();
    if output.status.success() { Ok(()) } else { Err(format!("ip {}: {stderr}", arguments.join(" "))) }
}
