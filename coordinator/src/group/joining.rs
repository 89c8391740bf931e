//! Joins an existing group: fetches the group's key and ledger, and then requests membership from the leader.

use std::{
    fs::{self, OpenOptions},
    io::Write,
    path::{Path, PathBuf},
    time::Duration,
};

use ledger::{DATABASE_FILE, HEAD_FILE, acknowledged_head, restore_head};
use tokio::time::timeout;
use tracing::{debug, info, warn};
use transport::{
    Backoff, CertificateFiles, CloseCode, Connection, ConnectionConfig, FrameError, LeaderWatch, Opening,
    Stream, address_list, connect_with, identity, leader_watch,
};
use wire::{
    group::{GroupRequest, GroupResponse},
    head::Head,
    identity::SecretKey,
    message::{Hello, Introduction, Welcome},
    token::{Credential, Token},
};

use super::{hints, ledger_copier::has_expired, member_calls, membership::Membership, rotation};
use crate::{
    client::{Client, Target},
    exit::CommandError,
    server::{files::FileKeeper, local_ledger::LocalLedger},
};

/// The timeout for connecting, and for the response to a hello.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(10);
/// How long a starting member waits for the group's member list. The group may be starting too.
const MEMBERS_TIMEOUT: Duration = Duration::from_secs(2);
/// The maximum number of retries if the connection breaks during a join.
const JOIN_RETRIES_MAX: u32 = 5;

/// As [`join`], and tries again if the connection breaks. That happens if another coordinator joins at the same time,
/// because the first coordinator then founds the group and resets all connections.
///
/// # Errors
/// As [`join`].
pub async fn join_with_retries(
    state_dir: &Path,
    token: &Token,
    address: String,
    votes: bool,
    certificates: Option<CertificateFiles>,
) -> Result<(), CommandError> {
    let mut backoff = Backoff::new();
    loop {
        match Box::pin(join(state_dir, token, address.clone(), votes, certificates.clone())).await {
            Err(error) if error.is_broken() && backoff.failures() < JOIN_RETRIES_MAX => backoff.wait().await,
            joined => return joined,
        }
    }
}

/// Returns the last head that is stored in `state_dir`.
pub(super) fn stored_head(state_dir: &Path) -> Result<Head, CommandError> {
    let head = acknowledged_head(state_dir).map_err(CommandError::coordinator)?;
    let head = head.ok_or_else(|| CommandError::Unchecked(format!("{HEAD_FILE} is missing or damaged")))?;
    Ok(head.head)
}

/// Checks that the leader's ledger continues the copy with this head, or that all entries of the copy have expired.
async fn check_continued(client: &Client, head: Head) -> Result<(), CommandError> {
    match client.follow_ledger(head.tree, &[]).await?.next().await {
        Err(error) if has_expired(&error) => {}
        segment => return segment.map(drop),
    }
    if client.health().await?.expiry.expired.is_some_and(|expired| expired.supersedes(head.at_ms)) {
        return Ok(());
    }
    Err(CommandError::refused("the ledger here has entries that the leader never had".to_owned()))
}

/// Checks that the copy in `state_dir` is not needed: the leader at `target` does not list `member`, and its ledger
/// continues the copy up to the last stored head.
///
/// # Errors
/// Fails if the copy is needed, or if that cannot be found out.
pub async fn check_dispensable(state_dir: &Path, member: u64, target: &Target) -> Result<(), CommandError> {
    let head = stored_head(state_dir)?;
    let asked = async {
        let client = Client::connect(target).await?;
        check_continued(&client, head).await?;
        let is_listed = client.members().await?.iter().any(|listed| listed.number == member);
        client.close().await;
        if is_listed {
            Err(CommandError::refused("the leader lists it as a member".to_owned()))
        } else {
            Ok(())
        }
    };
    let answered = timeout(RESPONSE_TIMEOUT, Box::pin(asked)).await;
    answered.unwrap_or_else(|_| Err(CommandError::Broken("the leader does not answer".to_owned())))
}

/// Prepares `state_dir` for a new member of the group that `token` names. `votes` selects whether the member
/// asks to be a voter. Does nothing if the directory already belongs to a member. The caller must hold the
/// directory's lock.
///
/// # Errors
/// Fails if the group is unreachable or refuses, or if the directory holds another coordinator's state.
pub async fn join(
    state_dir: &Path,
    token: &Token,
    address: String,
    votes: bool,
    certificates: Option<CertificateFiles>,
) -> Result<(), CommandError> {
    let failed = |action| {
        let path = state_dir.to_owned();
        move |source| CommandError::File { action, path, source }
    };
    let has_key = state_dir.join(identity::KEY_FILE).exists();
    if has_key
        && !rotation::is_of_cluster(
            token,
            identity::load_or_create(state_dir)?.node_id(),
            state_dir,
            certificates.as_ref(),
        )
        .await
    {
        let reason = format!(
            "{} holds the state of another coordinator; name a new directory with --state-dir",
            state_dir.display()
        );
        return Err(CommandError::Input(reason));
    }
    // Members reach each other over UDP, so a machine that has only TCP must not become one.
    let token = &Token { address: address_list::without_tcp(&token.address), ..token.clone() };
    let database = state_dir.join(DATABASE_FILE);
    let target = |key| Target::of_owner(token.address.clone(), &key, certificates.clone());
    if let Some(membership) = Membership::read(state_dir).map_err(failed("read"))?
        && database.exists()
    {
        if membership.join_addresses.is_some() {
            // An earlier attempt may have been interrupted just before this step.
            restore_head(state_dir).map_err(CommandError::coordinator)?;
        }
        if !was_removed(state_dir, &target(identity::load_or_create(state_dir)?)).await {
            return Ok(());
        }
    }
    // A member number is never reused.
    Membership::delete(state_dir).map_err(failed("write in"))?;
    // Write the membership first, so that an interrupted join cannot start as a standalone coordinator.
    let membership = Membership::new(state_dir, address).map_err(failed("write in"))?;
    let membership = Membership { join_addresses: Some(token.address.clone()), votes, ..membership };
    membership.write(state_dir).map_err(failed("write in"))?;
    let key = if has_key {
        identity::load_or_create(state_dir)?
    } else {
        let key = fetch_key(token, &ConnectionConfig::with_certificates(certificates.clone())).await?;
        identity::load_or_store(state_dir, &key)?
    };
    // Connect even if the ledger is already here: the token may be this machine's own, with no group behind
    // it.
    let client = Client::connect(&target(key)).await?;
    if !database.exists() {
        eprintln!("fetching the ledger from {}", token.address);
        let temp_path = state_dir.join(format!(".{DATABASE_FILE}"));
        let file = OpenOptions::new().write(true).create(true).truncate(true).open(&temp_path);
        let mut file = file.map_err(failed("write in"))?;
        client.ledger(|chunk| file.write_all(chunk).map_err(failed("write in"))).await?;
        file.sync_all().map_err(failed("write in"))?;
        fs::rename(temp_path, database).map_err(failed("write in"))?;
        restore_head(state_dir).map_err(CommandError::coordinator)?;
    } else if client.health().await.is_ok_and(|health| health.expiry.expired.is_some()) {
        // The leader admits a copy that it cannot compare.
        check_continued(&client, stored_head(state_dir)?).await?;
    }
    client.close().await;
    Ok(())
}

/// Returns whether the group reports that this coordinator was removed from it.
pub(super) async fn was_removed(state_dir: &Path, target: &Target) -> bool {
    let members = async { Client::connect(target).await?.members().await };
    let Ok(Ok(members)) = timeout(MEMBERS_TIMEOUT, members).await else { return false };
    // A coordinator that is still joining is not listed either.
    let membership =
        Membership::read(state_dir).ok().flatten().filter(|membership| membership.join_addresses.is_none());
    let is_listed = |own: Membership| members.iter().any(|member| member.number == own.member);
    !members.is_empty() && membership.is_some_and(|membership| !is_listed(membership))
}

/// Sends a coordinator's hello to the token's addresses in order, and returns the first connection that is
/// accepted.
async fn handshake_with_any(
    key: &SecretKey,
    token: &Token,
    config: &ConnectionConfig,
) -> Result<(Connection, Stream), CommandError> {
    let mut failed = None;
    for address in leader_watch::addresses(&token.address) {
        match handshake(key, token, address, config).await {
            Err(CommandError::Connect(error)) if error.is_temporary() => failed = Some(error),
            greeted => return greeted,
        }
    }
    match failed {
        Some(error) => Err(error.into()),
        None => Err(CommandError::Input("the token names no address".to_owned())),
    }
}

async fn handshake(
    key: &SecretKey,
    token: &Token,
    address: &str,
    config: &ConnectionConfig,
) -> Result<(Connection, Stream), CommandError> {
    let credential = Some(Credential::from(token));
    let connection = connect_with(key, token.coordinator, address, RESPONSE_TIMEOUT, config).await?;
    let hello = Hello::new(credential, Introduction::Coordinator);
    let mut stream = connection.open_stream(&Opening::Control(hello)).await?;
    match stream.reader.require_within::<Welcome>(RESPONSE_TIMEOUT).await {
        Ok(Welcome::Accepted { .. }) => Ok((connection, stream)),
        Ok(Welcome::Refused { reason, .. }) => Err(CommandError::refused(reason)),
        Err(error) if error.is_bad_input() || matches!(error, FrameError::Ended { .. }) => {
            let reason = "the coordinator there is too old to form a group; install this version there";
            Err(CommandError::refused(reason.to_owned()))
        }
        Err(error) => Err(error.into()),
    }
}

/// Fetches the key that all coordinators of the group share.
async fn fetch_key(token: &Token, config: &ConnectionConfig) -> Result<SecretKey, CommandError> {
    let temporary_key = identity::generate()?;
    let (connection, _control) = handshake_with_any(&temporary_key, token, config).await?;
    let answer = member_calls::call(&connection, GroupRequest::Key).await?;
    connection.close_and_flush(CloseCode::Finished, "received the key").await;
    match answer {
        GroupResponse::Key(seed) if SecretKey::from_seed(&seed).node_id() == token.coordinator => {
            Ok(SecretKey::from_seed(&seed))
        }
        GroupResponse::Refused(reason) => Err(CommandError::refused(reason)),
        _ => Err(CommandError::Broken("the response does not contain the group's key".to_owned())),
    }
}

/// Asks the leader to admit this coordinator, and retries until it does.
pub(super) async fn request_admission(
    target: Target,
    membership: Membership,
    state_dir: PathBuf,
    disk: LocalLedger,
    files: FileKeeper,
) {
    let Target { key, coordinator, address, .. } = &target;
    let config = target.connection();
    let mut leader_watch = LeaderWatch::new(key, *coordinator, address, &config);
    let mut last_reason = String::new();
    let mut backoff = Backoff::between_ms(50, 400);
    loop {
        let Ok(leader) = leader_watch.leader_within(RESPONSE_TIMEOUT).await else {
            let known = format!("{address},{}", hints::stored(&state_dir).join(","));
            leader_watch = LeaderWatch::new(key, *coordinator, &known, &config);
            continue;
        };
        let leader = address_list::without_tcp(&leader.address);
        match request_once(&target, &membership, &disk, &files, &leader, &config).await {
            Ok(GroupResponse::Done) => break,
            Ok(GroupResponse::Refused(reason)) if last_reason != reason => {
                warn!(%reason, %leader, "this coordinator was not admitted to the group; retrying");
                last_reason = reason;
            }
            answer => debug!(?answer, "retrying the request to join the group"),
        }
        backoff.wait().await;
    }
    info!("this coordinator shares the ledger now");
    if let Err(error) = (Membership { join_addresses: None, ..membership }).write(&state_dir) {
        warn!(%error, "cannot record the admission; the request is repeated at the next start");
    }
}

async fn request_once(
    target: &Target,
    membership: &Membership,
    disk: &LocalLedger,
    files: &FileKeeper,
    leader: &str,
    config: &ConnectionConfig,
) -> Result<GroupResponse, CommandError> {
    let connection = connect_with(&target.key, target.coordinator, leader, RESPONSE_TIMEOUT, config).await?;
    let hello = Hello::new(None, Introduction::Coordinator);
    let _control = connection.open_stream(&Opening::Control(hello)).await?;
    // Once this member votes, the others may leave, so it must have every file first.
    let restoration = files.restore_all(&connection).await;
    let restoration = restoration.map_err(|error| CommandError::Broken(error.to_string()))?;
    if !restoration.missing.is_empty() && restoration.answers == 0 {
        return Err(CommandError::Broken("the leader stopped sending files".to_owned()));
    }
    let Membership { member, address, votes, .. } = membership.clone();
    let address = connection.announced_address(&address);
    let request = GroupRequest::Admit { member, address, ledger: disk.head().head.tree, votes };
    let answer = member_calls::call(&connection, request).await?;
    connection.close(CloseCode::Finished, "done");
    Ok(answer)
}
