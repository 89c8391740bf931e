//! Implements `serve --join-file`: one command for every start of a coordinator that a scheduler runs.
//!
//! A coordinator with a ledger resumes. One without a ledger waits for the token and joins. Only the one with
//! `--found-with` may found a cluster, and it cannot tell a first start from the loss of its disk. So it founds
//! only while there is no token, and only if
//!
//! - each coordinator that it names answers that it has no state either, so that one that is down blocks it; and
//! - nothing else has arrived at its port for [`QUIET_ROUNDS`] rounds. The members and workers of a group call a
//!   lost member more often than that.
//!
//! Waiting coordinators have no key yet, so question and answer are plain datagrams at the listening address: a
//! prefix, a random number, and the name that was asked. A founder answers no question, so two founders that name
//! each other both wait.

use std::{
    collections::BTreeSet,
    net::SocketAddr,
    path::{Path, PathBuf},
    time::Duration,
};

use cli::secret;
use ledger::DATABASE_FILE;
use tokio::{
    net::{UdpSocket, lookup_host},
    time::{Instant, sleep, timeout, timeout_at},
};
use transport::{Backoff, CertificateFiles, address_list::udp_of, leader_watch, state_lock};
use wire::token::{Role, Token, TokenError};

use crate::{
    arguments::{Serve, ServerArgs},
    exit::CommandError,
    group::{self, Membership},
    server::{ServeError, state},
};

/// How often a waiting coordinator looks for the token, and a founder asks the others.
const ROUND: Duration = Duration::from_millis(500);
/// The number of rounds without a call after which a founder believes that nobody is looking for it.
const QUIET_ROUNDS: u32 = 10;
const LOOKUP_TIMEOUT: Duration = Duration::from_secs(2);
/// The two prefixes are equally long, so an answer is never larger than its question.
const QUESTION: &[u8] = b"quorate: no state? ";
const ANSWER: &[u8] = b"quorate: no state. ";
/// Holds a question with the longest host name. The rest of a longer datagram is dropped.
const DATAGRAM_BYTES: usize = 512;

/// A coordinator that starts with `--join-file`.
struct FirstStart<'a> {
    arguments: &'a Serve,
    token_file: &'a Path,
    state_dir: PathBuf,
}

/// Returns when the state directory holds the cluster's ledger, or when this coordinator may found a cluster.
pub(super) async fn prepare(arguments: &Serve, token_file: &Path) -> Result<(), CommandError> {
    let state_dir = state::coordinator_dir(arguments.state.state_dir.as_deref());
    system::files::create_private_folder(&state_dir).map_err(ServeError::state(&state_dir))?;
    let _lock = state_lock::lock_state_dir(&state_dir).map_err(ServeError::from)?;
    FirstStart { arguments, token_file, state_dir }.run().await
}

impl FirstStart<'_> {
    async fn run(&self) -> Result<(), CommandError> {
        let mut backoff = Backoff::between_ms(200, 2000);
        let mut last_failure = String::new();
        loop {
            let membership = Membership::read(&self.state_dir).map_err(ServeError::state(&self.state_dir))?;
            let is_joining = membership.as_ref().is_some_and(|own| own.join_addresses.is_some());
            if self.state_dir.join(DATABASE_FILE).exists() && !(is_joining && self.has_token()?) {
                return Ok(());
            }
            if !self.has_token()? {
                let socket = self.bind().await?;
                println!("waiting for a token in {}", self.token_file.display());
                let has_state = membership.is_some();
                match &self.arguments.found_with {
                    Some(others) if !has_state => {
                        if self.wait_to_found(&socket, others).await? {
                            println!("no cluster exists: founding one");
                            return Ok(());
                        }
                    }
                    _ => self.wait_for_token(&socket, has_state).await?,
                }
            }
            // `coordinator token >FILE` creates the file before it has the token.
            if self.token_file.metadata().is_ok_and(|file| file.is_file() && file.len() == 0) {
                report_change(
                    &mut last_failure,
                    format!("cannot join yet: {} is empty", self.token_file.display()),
                );
                sleep(ROUND).await;
                continue;
            }
            match self.join().await {
                Err(error) if is_temporary(&error) => {
                    report_change(&mut last_failure, format!("cannot join yet: {error}"));
                    backoff.wait().await;
                }
                joined => return joined,
            }
        }
    }

    /// A file that cannot be examined may hold a token, so that is an error.
    fn has_token(&self) -> Result<bool, CommandError> {
        let path = self.token_file;
        path.try_exists().map_err(|source| CommandError::File { action: "read", path: path.into(), source })
    }

    /// Waits for the token. A coordinator without state tells that to a founder who asks.
    async fn wait_for_token(&self, socket: &UdpSocket, has_state: bool) -> Result<(), CommandError> {
        while !self.has_token()? {
            let deadline = Instant::now() + ROUND;
            while let Some((datagram, sender)) = receive(socket, deadline).await {
                if !has_state && let Some(asked) = datagram.strip_prefix(QUESTION) {
                    // The founder asks again.
                    let _ = socket.send_to(&[ANSWER, asked].concat(), sender).await;
                }
            }
        }
        Ok(())
    }

    /// Returns `true` when this coordinator may found a cluster, and `false` when there is a token.
    async fn wait_to_found(&self, socket: &UdpSocket, others: &[String]) -> Result<bool, CommandError> {
        let nonce = getrandom::u64().map_err(|error| ServeError::Random(error.to_string()))?;
        let datagram_for =
            |prefix: &[u8], name: &str| [prefix, &nonce.to_be_bytes(), name.as_bytes()].concat();
        let mut rounds = 0_u32;
        let mut quiet_rounds = 0_u32;
        let mut last_reason = String::new();
        loop {
            for name in others {
                send(socket, &datagram_for(QUESTION, name), name).await;
            }
            let mut silent: BTreeSet<&str> = others.iter().map(String::as_str).collect();
            rounds = rounds.saturating_add(1);
            quiet_rounds = quiet_rounds.saturating_add(1);
            let deadline = Instant::now() + ROUND;
            while let Some((datagram, _)) = receive(socket, deadline).await {
                match others.iter().find(|name| datagram == datagram_for(ANSWER, name)) {
                    Some(name) => silent.retain(|other| other != name),
                    None => quiet_rounds = 0,
                }
            }
            if self.has_token()? {
                return Ok(false);
            }
            let reason = if rounds < QUIET_ROUNDS {
                continue;
            } else if quiet_rounds < QUIET_ROUNDS {
                "another node calls this address, so a cluster exists".to_owned()
            } else if let Some(name) = silent.first() {
                format!("{name} has not answered that it has no state, so a cluster may exist")
            } else {
                return Ok(true);
            };
            report_change(&mut last_reason, format!("founding no cluster: {reason}"));
        }
    }

    async fn bind(&self) -> Result<UdpSocket, CommandError> {
        let listen = self.arguments.server.listen;
        let socket = UdpSocket::bind(listen).await;
        socket.map_err(|error| CommandError::Input(format!("cannot listen on {listen}: {error}")))
    }

    async fn join(&self) -> Result<(), CommandError> {
        let ServerArgs { advertise, listen, .. } = &self.arguments.server;
        let own = advertise.clone().map_or(listen.to_string(), |own| own.or_port(listen.port()).to_string());
        let text = secret::read(&format!("@{}", self.token_file.display()))?;
        let mut token = Token::from_text(&text).map_err(|error| CommandError::Input(error.to_string()))?;
        if token.grant.role != Role::Coordinator {
            return Err(CommandError::Input(TokenError::Role(token.grant.role.name()).to_string()));
        }
        // The token may name this coordinator, which would cost a timeout.
        let mut addresses: Vec<&str> = leader_watch::addresses(&token.address).collect();
        addresses.sort_by_key(|address| udp_of(address) == own);
        token.address = addresses.join(",");
        let certificates = self.arguments.state.certificates.files()?.map(CertificateFiles::from);
        group::joining::join(&self.state_dir, &token, own, true, certificates).await
    }
}

/// Returns whether a join may succeed once the other coordinators are up and have a leader.
fn is_temporary(error: &CommandError) -> bool {
    match error {
        CommandError::Connect(error) => error.is_temporary(),
        other => other.is_broken(),
    }
}

fn report_change(last: &mut String, message: String) {
    if *last != message {
        eprintln!("{message}");
        *last = message;
    }
}

/// Sends a datagram to every address of `name`. A failure shows as a missing answer.
async fn send(socket: &UdpSocket, datagram: &[u8], name: &str) {
    let Ok(Ok(addresses)) = timeout(LOOKUP_TIMEOUT, lookup_host(name)).await else { return };
    let is_ipv6 = socket.local_addr().is_ok_and(|own| own.is_ipv6());
    for address in addresses.collect::<Vec<_>>() {
        let address = match address {
            SocketAddr::V4(ipv4) if is_ipv6 => (ipv4.ip().to_ipv6_mapped(), ipv4.port()).into(),
            _ => address,
        };
        let _ = socket.send_to(datagram, address).await;
    }
}

/// Returns the next datagram with its sender, or `None` at the deadline.
async fn receive(socket: &UdpSocket, deadline: Instant) -> Option<(Vec<u8>, SocketAddr)> {
    let mut buffer = [0; DATAGRAM_BYTES];
    while Instant::now() < deadline {
        if let Ok((length, sender)) = timeout_at(deadline, socket.recv_from(&mut buffer)).await.ok()? {
            return Some((buffer[..length].to_vec(), sender));
        }
    }
    None
}
