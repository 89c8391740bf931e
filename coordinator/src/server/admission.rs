//! Decides which nodes may connect. The coordinator admits its own key, any key with a token that it issued,
//! any peer with its pass, and any enrolled key. It rejects revoked and retired keys.
//!
//! A node needs a token only once. The ledger then records the key with its role and operator, and the node
//! can reconnect without a token. This module keeps a copy of those records for all connection tasks to read.

use std::{
    collections::BTreeSet,
    num::NonZeroU16,
    sync::{PoisonError, RwLock, RwLockReadGuard},
    time::{SystemTime, UNIX_EPOCH},
};

use record::{ledger::Entry, state::Members};
use wire::{
    identity::{NodeId, SecretKey},
    limits::{
        CAPABILITIES_MAX, CARDS_MAX, CORES_MAX, NAME_BYTES_MAX, PROTOCOL_VERSION, RESUMES_MAX, TICKETS_MAX,
        TOKEN_ADDRESS_BYTES_MAX,
    },
    message::{Hello, Introduction},
    peer::PeerIntroduction,
    refusal::RefusalCode,
    token::{Credential, Role, TokenError},
    unit::{Unit, UnitIdentity},
};

#[derive(Debug)]
pub struct Admission {
    key: SecretKey,
    members: RwLock<Members>,
}

const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Why a node is rejected. The message is shown to the node's user.
#[derive(Debug, thiserror::Error, PartialEq, Eq)]
pub enum AdmissionError {
    #[error(
        "this coordinator speaks version {PROTOCOL_VERSION} of the protocol and you speak version {0}; install quorate {VERSION} \
         on both sides"
    )]
    Version(u32),
    #[error("a join token is needed; ask the coordinator's operator to run `coordinator token`")]
    NoCredential,
    #[error(transparent)]
    Token(#[from] TokenError),
    #[error("the key {0} is revoked; ask the coordinator's operator")]
    Revoked(NodeId),
    #[error("the key {0} is retired and gives no rights, because the cluster has changed its key")]
    Retired(NodeId),
    /// The hello has an invalid field.
    #[error("the introduction is not acceptable: {0}")]
    Introduction(&'static str),
}

impl AdmissionError {
    /// Returns whether a retry with the same key and token may succeed after the coordinator changes. A node
    /// without a token was enrolled earlier, so its rejection may mean that the coordinator is temporarily
    /// running on an old copy of its state.
    pub fn is_temporary(&self) -> bool {
        matches!(self, Self::Version(_) | Self::Introduction(_) | Self::NoCredential)
    }

    pub fn code(&self) -> RefusalCode {
        match self {
            Self::Version(_) | Self::Introduction(_) => RefusalCode::Invalid,
            Self::NoCredential | Self::Token(_) | Self::Revoked(_) | Self::Retired(_) => {
                RefusalCode::Forbidden
            }
        }
    }
}

impl Admission {
    pub fn new(key: SecretKey) -> Self {
        Self { key, members: RwLock::default() }
    }

    pub(crate) fn set_members(&self, members: Members) {
        *self.members.write().unwrap_or_else(PoisonError::into_inner) = members;
    }

    /// Applies a ledger entry that enrols, revokes or otherwise changes a key.
    pub fn apply(&self, entry: &Entry) {
        // Most entries concern jobs and do not need the lock.
        if entry.record.job().is_none() {
            // `ledger verify` reports invalid entries.
            let _ = self.members.write().unwrap_or_else(PoisonError::into_inner).apply(entry);
        }
    }

    /// Checks the hello of `peer` and returns the name of its operator.
    ///
    /// # Errors
    /// Fails if the peer is not admitted.
    pub fn check(&self, peer: NodeId, hello: &Hello) -> Result<String, AdmissionError> {
        if hello.protocol_version != PROTOCOL_VERSION {
            return Err(AdmissionError::Version(hello.protocol_version));
        }
        let role = match &hello.introduction {
            Introduction::Client
            | Introduction::Reader
            | Introduction::LeaderWatch
            | Introduction::Keys(_)
            | Introduction::Gossip => Role::Client,
            Introduction::Peer(peer) => {
                check_peer(peer).map_err(AdmissionError::Introduction)?;
                Role::Peer
            }
            Introduction::Coordinator => Role::Coordinator,
            Introduction::Worker(worker) => {
                let names = [&worker.name, &worker.build];
                let devices = worker.engines.iter().map(|engine| &engine.device);
                let capabilities = worker.capabilities.names();
                if !names.into_iter().chain(devices).chain(capabilities).all(|name| is_printable_name(name)) {
                    return Err(AdmissionError::Introduction(
                        "a name has more than 64 bytes, or a control character",
                    ));
                }
                if worker.engines.is_empty() || worker.engines.len() > 64 {
                    return Err(AdmissionError::Introduction("a worker needs from 1 to 64 engines"));
                }
                if worker.capabilities.names().len() > CAPABILITIES_MAX {
                    return Err(AdmissionError::Introduction("the worker lists too many capabilities"));
                }
                if worker.resumes.len() > RESUMES_MAX || worker.continuity.tickets.len() > TICKETS_MAX {
                    return Err(AdmissionError::Introduction("the worker resumes too many replicas"));
                }
                check_units(&worker.units).map_err(AdmissionError::Introduction)?;
                Role::Worker
            }
        };
        // Only the operator and the other coordinators of the group hold the coordinator's key.
        if role != Role::Worker && self.is_owner(peer) {
            return Ok(OWNER.to_owned());
        }
        let members = self.members();
        if members.revoked.contains(&peer) {
            return Err(AdmissionError::Revoked(peer));
        }
        if members.keys.has_retired(peer) {
            return Err(AdmissionError::Retired(peer));
        }
        let granted = match &hello.credential {
            Some(credential) => {
                let checked = self.check_credential(credential, peer, role).map_err(Into::into);
                checked.map(|()| &credential.grant.operator)
            }
            None => Err(AdmissionError::NoCredential),
        };
        let enrolled = || match role {
            Role::Worker => members.workers.get(&peer).map(|worker| &worker.operator),
            Role::Client => members.clients.get(&peer).map(|client| &client.operator),
            Role::Coordinator | Role::Peer => None,
        };
        // The thief of a retired key could forge any pass, so the change of the key lists the peers that need none.
        let kept = || {
            let operator = members.workers.get(&peer).map_or(OWNER, |worker| &worker.operator);
            (role != Role::Coordinator && members.kept_peers.contains(&peer)).then(|| operator.to_owned())
        };
        granted.cloned().or_else(|error| enrolled().cloned().or_else(kept).ok_or(error))
    }

    /// A pass admits its holder as a peer and as a client. A coordinator's token also admits a peer, which gets less with it.
    /// Nothing that a peer holds admits a coordinator, because a coordinator may ask for the cluster's key.
    fn check_credential(
        &self,
        credential: &Credential,
        holder: NodeId,
        role: Role,
    ) -> Result<(), TokenError> {
        if matches!(role, Role::Peer | Role::Client) && credential.is_pass_of(&self.key, holder) {
            return Ok(());
        }
        let is_wider = role == Role::Peer && credential.grant.role == Role::Coordinator;
        credential.check(&self.key, if is_wider { Role::Coordinator } else { role }, unix_now_s())
    }

    pub(crate) fn key(&self) -> &SecretKey {
        &self.key
    }

    /// Returns whether `node` is the coordinator's own key, which identifies the operator.
    pub fn is_owner(&self, node: NodeId) -> bool {
        node == self.key.node_id()
    }

    pub(crate) fn is_revoked(&self, node: &NodeId) -> bool {
        self.members().revoked.contains(node)
    }

    fn members(&self) -> RwLockReadGuard<'_, Members> {
        self.members.read().unwrap_or_else(PoisonError::into_inner)
    }
}

/// Checks the texts of a peer's hello, which enter the roster, and returns what is wrong with them.
fn check_peer(peer: &PeerIntroduction) -> Result<(), &'static str> {
    if ![&peer.name].into_iter().chain(&peer.zone).all(|name| is_printable_name(name)) {
        return Err("a peer's name or zone has more than 64 bytes, or a control character");
    }
    if !is_host_and_port(&peer.address) {
        return Err("a peer's address must be HOST:PORT, of at most 255 bytes");
    }
    Ok(())
}

/// Returns whether an address from another node is safe to store and to print.
pub(crate) fn is_host_and_port(address: &str) -> bool {
    // A comma would add an entry to every list of addresses.
    let is_plain = |byte: u8| byte.is_ascii_alphanumeric() || b".-_:[]%".contains(&byte);
    let has_both = address
        .rsplit_once(':')
        .is_some_and(|(host, port)| !host.is_empty() && port.parse::<NonZeroU16>().is_ok());
    address.len() <= TOKEN_ADDRESS_BYTES_MAX && address.bytes().all(is_plain) && has_both
}

/// Checks the units of a hello, and returns what is wrong with them.
fn check_units(units: &[UnitIdentity]) -> Result<(), &'static str> {
    let is_core = |identity: &&UnitIdentity| !matches!(identity.unit, Unit::Gpu(_));
    let cores = units.iter().filter(is_core).count();
    if cores > CORES_MAX || units.len() - cores > CARDS_MAX {
        return Err("the worker names too many cores or cards");
    }
    if units.iter().map(|identity| identity.unit).collect::<BTreeSet<_>>().len() < units.len() {
        return Err("the worker names a core or a card twice");
    }
    if units.iter().filter(is_core).any(|core| core.card.is_some()) {
        return Err("the worker describes a core as a card");
    }
    let cards = units.iter().filter_map(|identity| identity.card.as_ref());
    let mut texts =
        cards.flat_map(|card| [&card.model].into_iter().chain(&card.bus_address).chain(&card.uuid));
    if !texts.all(|text| is_printable_name(text)) {
        return Err("a card's description has more than 64 bytes, or a control character");
    }
    Ok(())
}

/// Returns whether a name from a peer is safe to store and to print in logs, tables and reports.
pub(crate) fn is_printable_name(name: &str) -> bool {
    name.len() <= NAME_BYTES_MAX && !name.chars().any(char::is_control)
}

pub fn unix_now_s() -> u64 {
    SystemTime::now().duration_since(UNIX_EPOCH).map_or(0, |since| since.as_secs())
}

/// The operator name of a client that holds the coordinator's own key.
pub const OWNER: &str = "owner";

#[cfg(test)]
mod tests {
    use record::ledger::Enrolment;
    use wire::{
        domain::Engine,
        message::{EngineIntroduction, WorkerIntroduction},
        peer::PeerReport,
        token::{Grant, Token},
    };

    use record::ledger::Record;

    use super::*;

    fn key(number: u8) -> SecretKey {
        SecretKey::from_seed(&[number; 32])
    }

    fn client(credential: Option<Credential>) -> Hello {
        Hello::new(credential, Introduction::Client)
    }

    fn introduction(name: &str, device: &str, build: &str) -> WorkerIntroduction {
        WorkerIntroduction {
            units: Vec::new(),
            name: name.to_owned(),
            engines: vec![EngineIntroduction { engine: Engine::Cpu, device: device.to_owned() }],
            build: build.to_owned(),
            slots: 1,
            resumes: Vec::new(),
            memory_bytes: None,
            capabilities: job::task::worker_capabilities(&[]),
            wrong_cards: Vec::new(),
            drops_caches: false,
            continuity: wire::message::WorkerContinuity::default(),
            topology: wire::topology::CoreTopology::default(),
        }
    }

    fn token(issuer: &SecretKey, role: Role, expires_unix_s: u64) -> Credential {
        let grant = Grant { role, operator: "alice".to_owned(), expires_unix_s };
        Credential::from(&Token::issue("127.0.0.1:1".to_owned(), issuer, grant))
    }

    #[test]
    fn each_rejection_explains_its_reason() {
        let admission = Admission::new(key(1));
        let stranger = key(2).node_id();
        let refusal = |hello: &Hello| admission.check(stranger, hello).expect_err("refused").to_string();
        let later = unix_now_s() + 60;
        assert!(refusal(&client(None)).contains("a join token is needed"));
        assert!(
            refusal(&client(Some(token(&key(3), Role::Client, later))))
                .contains("not issued by this coordinator")
        );
        assert!(refusal(&client(Some(token(&key(1), Role::Worker, later)))).contains("is for a worker"));
        assert!(refusal(&client(Some(token(&key(1), Role::Client, 5)))).contains("expired"));
        let other_version = Hello { protocol_version: 9, ..client(None) };
        assert!(refusal(&other_version).contains("version 9"));
        let good = client(Some(token(&key(1), Role::Client, later)));
        assert_eq!(admission.check(stranger, &good), Ok("alice".to_owned()));
    }

    #[test]
    fn a_token_cannot_be_changed_into_one_for_another_operator() {
        let admission = Admission::new(key(1));
        let mut credential = token(&key(1), Role::Client, unix_now_s() + 60);
        credential.grant.operator = "bob".to_owned();
        assert_eq!(
            admission.check(key(2).node_id(), &client(Some(credential))),
            Err(AdmissionError::Token(TokenError::Foreign))
        );
    }

    #[test]
    fn the_units_of_a_hello_are_checked_against_the_limits() {
        let check = |units: Vec<UnitIdentity>| {
            let worker = WorkerIntroduction { units, ..introduction("Ada's", "a CPU", "1.0") };
            let hello = Hello {
                introduction: Introduction::Worker(worker),
                ..client(Some(token(&key(1), Role::Worker, unix_now_s() + 60)))
            };
            Admission::new(key(1)).check(key(2).node_id(), &hello).is_ok()
        };
        let plain = |cores: usize, cards: usize| {
            let units = (0..).take(cores).map(Unit::Core).chain((0..).take(cards).map(Unit::Gpu));
            units.map(|unit| UnitIdentity { unit, card: None }).collect::<Vec<_>>()
        };
        let described = |unit, uuid: &str| {
            let model = "a card".to_owned();
            let card = wire::unit::CardIdentity { model, bus_address: None, uuid: Some(uuid.to_owned()) };
            vec![UnitIdentity { unit, card: Some(card) }]
        };
        assert!(check(plain(CORES_MAX, CARDS_MAX)) && check(described(Unit::Gpu(0), "1")));
        assert!(!check(plain(CORES_MAX + 1, 0)) && !check(plain(0, CARDS_MAX + 1)));
        assert!(!check([plain(1, 0), plain(1, 0)].concat()) && !check(described(Unit::Core(0), "1")));
        assert!(!check(described(Unit::Gpu(0), "\u{1b}[2J")));
        assert!(!check(described(Unit::Gpu(0), &"1".repeat(NAME_BYTES_MAX + 1))));
    }

    #[test]
    fn a_worker_may_list_unknown_capabilities_up_to_a_limit() {
        let check = |count: usize| {
            let names: Vec<String> = (0..count).map(|number| format!("future-{number}")).collect();
            let capabilities = names.iter().map(|name| (name.as_str(), 1)).collect();
            let worker = WorkerIntroduction { capabilities, ..introduction("Ada's", "a CPU", "1.0") };
            let hello = Hello {
                introduction: Introduction::Worker(worker),
                ..client(Some(token(&key(1), Role::Worker, unix_now_s() + 60)))
            };
            Admission::new(key(1)).check(key(2).node_id(), &hello)
        };
        assert_eq!(check(CAPABILITIES_MAX), Ok("alice".to_owned()));
        assert!(matches!(check(CAPABILITIES_MAX + 1), Err(AdmissionError::Introduction(_))));
    }

    #[test]
    fn a_worker_whose_names_would_garble_a_log_is_refused() {
        let admission = Admission::new(key(1));
        let worker = |name: &str, device: &str, build: &str| Hello {
            introduction: Introduction::Worker(introduction(name, device, build)),
            ..client(Some(token(&key(1), Role::Worker, unix_now_s() + 60)))
        };
        let check = |hello: &Hello| admission.check(key(2).node_id(), hello);
        assert_eq!(check(&worker("Ada's", "a CPU", "1.0")), Ok("alice".to_owned()));
        let long = "a".repeat(NAME_BYTES_MAX + 1);
        for bad in ["a\nWARN forged", "\u{1b}[2J", long.as_str()] {
            for hello in
                [worker(bad, "a CPU", "1.0"), worker("Ada's", bad, "1.0"), worker("Ada's", "a CPU", bad)]
            {
                assert!(matches!(check(&hello), Err(AdmissionError::Introduction(_))), "{hello:?}");
            }
        }
    }

    #[test]
    fn the_coordinators_own_key_is_a_client_without_a_token() {
        let admission = Admission::new(key(1));
        assert_eq!(admission.check(key(1).node_id(), &client(None)), Ok("owner".to_owned()));
    }

    fn peer(name: &str, address: &str, zone: Option<&str>) -> Introduction {
        Introduction::Peer(PeerIntroduction {
            name: name.to_owned(),
            address: address.to_owned(),
            zone: zone.map(str::to_owned),
            report: PeerReport::default(),
        })
    }

    #[test]
    fn nothing_that_a_peer_holds_admits_a_coordinator() {
        let admission = Admission::new(key(1));
        let holder = key(2).node_id();
        let later = unix_now_s() + 60;
        let introductions = [
            peer("a", "a:1", None),
            Introduction::Client,
            Introduction::Reader,
            worker(None).introduction,
            Introduction::Coordinator,
        ];
        let admitted = |credential: &Credential| {
            introductions.clone().map(|introduction| {
                admission.check(holder, &Hello { introduction, ..client(Some(credential.clone())) }).is_ok()
            })
        };
        let pass = Credential::issue_pass(&key(1), holder, "alice".to_owned());
        assert_eq!(admitted(&pass), [true, true, true, false, false]);
        assert_eq!(admitted(&token(&key(1), Role::Peer, later)), [true, false, false, false, false]);
        assert_eq!(admitted(&token(&key(1), Role::Coordinator, later)), [true, false, false, false, true]);
        assert_eq!(admitted(&token(&key(1), Role::Worker, later)), [false, false, false, true, false]);
        let mut raised = pass.clone();
        raised.grant.role = Role::Coordinator;
        let foreign = Credential::issue_pass(&key(3), holder, "alice".to_owned());
        let stolen = Credential::issue_pass(&key(1), key(4).node_id(), "alice".to_owned());
        for refused in [raised, foreign, stolen, token(&key(1), Role::Peer, 5)] {
            assert_eq!(admitted(&refused), [false; 5]);
        }
        admission.apply(&Entry { at_ms: 1, record: Record::Revoked { node: holder } });
        assert_eq!(admitted(&pass), [false; 5]);
    }

    #[test]
    fn the_texts_of_a_peer_are_checked_against_the_limits() {
        let is_admitted = |introduction| {
            let hello = Hello { introduction, ..client(Some(token(&key(1), Role::Peer, unix_now_s() + 60))) };
            Admission::new(key(1)).check(key(2).node_id(), &hello).is_ok()
        };
        let name = "n".repeat(NAME_BYTES_MAX);
        let address = format!("{}:1", "h".repeat(TOKEN_ADDRESS_BYTES_MAX - 2));
        assert!(is_admitted(peer(&name, &address, Some(&name))));
        assert!(is_admitted(peer("a", "[fe80::1%2]:7676", None)));
        for bad in [format!("{name}n").as_str(), "a\nWARN forged"] {
            assert!(!is_admitted(peer(bad, "a:1", None)) && !is_admitted(peer("a", "a:1", Some(bad))));
        }
        for bad in [format!("h{address}").as_str(), "", "a", ":1", "a:0", "a:65536", "a:1,b:2", "\u{1b}[2J:1"]
        {
            assert!(!is_admitted(peer("a", bad, None)), "{bad}");
        }
    }

    fn worker(credential: Option<Credential>) -> Hello {
        Hello {
            introduction: Introduction::Worker(introduction("Ada's", "a CPU", "1.0")),
            ..client(credential)
        }
    }

    fn enrolled(at_ms: u64, number: u8, operator: &str, role: Role) -> Entry {
        let node = key(number).node_id();
        let operator = operator.to_owned();
        let record = match role {
            Role::Client | Role::Coordinator | Role::Peer => {
                Record::ClientEnrolled { client: node, operator }
            }
            Role::Worker => {
                let WorkerIntroduction { name, engines, build, .. } = introduction("Ada's", "a CPU", "1.0");
                Record::Enrolled(Enrolment { worker: node, name, operator, engines, build })
            }
        };
        Entry { at_ms, record }
    }

    #[test]
    fn an_enrolled_key_reconnects_without_a_token_only_in_its_role() {
        let admission = Admission::new(key(1));
        admission.apply(&enrolled(1, 2, "alice", Role::Worker));
        admission.apply(&enrolled(1, 3, "bob", Role::Client));
        let expired = |role| Some(token(&key(1), role, 5));
        for (number, hello, operator) in [
            (2, worker(None), Ok("alice")),
            (2, worker(expired(Role::Worker)), Ok("alice")),
            (2, client(None), Err(AdmissionError::NoCredential)),
            (3, client(None), Ok("bob")),
            (3, client(expired(Role::Client)), Ok("bob")),
            (3, worker(None), Err(AdmissionError::NoCredential)),
            (4, worker(None), Err(AdmissionError::NoCredential)),
        ] {
            let result = admission.check(key(number).node_id(), &hello);
            assert_eq!(result, operator.map(ToOwned::to_owned), "key {number}: {hello:?}");
        }
    }

    #[test]
    fn a_valid_token_moves_an_enrolled_key_to_its_operator() {
        let admission = Admission::new(key(1));
        admission.apply(&enrolled(7, 2, "bob", Role::Client));
        let good = client(Some(token(&key(1), Role::Client, unix_now_s() + 60)));
        let node = key(2).node_id();
        assert_eq!(admission.check(node, &good), Ok("alice".to_owned()));
        admission.apply(&enrolled(9, 2, "alice", Role::Client));
        assert_eq!(admission.check(node, &client(None)), Ok("alice".to_owned()));
        assert_eq!(admission.members().clients.get(&node).map(|client| client.since_ms), Some(7));
    }

    #[test]
    fn a_revoked_key_is_rejected_even_with_a_valid_token() {
        let admission = Admission::new(key(1));
        let node = key(2).node_id();
        for entry in [
            enrolled(1, 2, "alice", Role::Client),
            Entry { at_ms: 2, record: Record::Revoked { node } },
            Entry { at_ms: 3, record: Record::Revoked { node: key(1).node_id() } },
        ] {
            admission.apply(&entry);
        }
        let good = client(Some(token(&key(1), Role::Client, unix_now_s() + 60)));
        assert_eq!(admission.check(node, &good), Err(AdmissionError::Revoked(node)));
        assert!(admission.members().clients.keys().all(|client| admission.is_revoked(client)));
        assert!(admission.check(key(3).node_id(), &good).is_ok());
        let owner = admission.check(key(1).node_id(), &client(None));
        assert_eq!(owner, Ok("owner".to_owned()), "the operator cannot be locked out");
    }
}
