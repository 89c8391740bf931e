//! Creates and loads the file that holds a node's secret key.
//!
//! The key is generated at the first start and never replaced here, because a node with a new key is a different
//! node. The file also holds the public key, so that corruption is detected. It is created atomically. If two
//! processes start in one directory at the same time, both use the key of the first.

use std::{
    fs::{self, File},
    io::{self, Read, Write},
    path::{Path, PathBuf},
};

use data_encoding::HEXLOWER;
use system::files::{MAKE_PRIVATE_ADVICE, create_private_file, create_private_folder, is_open_to_others};
use tracing::warn;
use wire::identity::{NodeId, SecretKey};

use crate::directory::sync_directory;

/// The name of the key file in the state directory.
pub const KEY_FILE: &str = "node.key";

/// The first line of the key file.
const HEADER: &str = "quorate node key 1: keep it secret, and never give one key to two machines";
const FILE_BYTES_MAX: u64 = 1024;

/// Why a key could not be loaded or created.
#[derive(Debug, thiserror::Error)]
pub enum IdentityError {
    #[error("cannot {action} {}: {source}; choose another directory with --state-dir, or change its permissions", path.display())]
    Io { action: &'static str, path: PathBuf, source: io::Error },
    #[error(
        "the key file {} is damaged ({reason}); restore it from a copy, or move it away to become a new node", path.display()
    )]
    Damaged { path: PathBuf, reason: KeyFileDamage },
    #[error("the operating system gives no random bytes for a new key: {0}")]
    Random(String),
}

/// What is wrong with a key file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, thiserror::Error)]
pub enum KeyFileDamage {
    #[error("it is longer than a key file")]
    TooLong,
    #[error("it is not text")]
    NotText,
    #[error("its first line is not that of a key file")]
    Header,
    #[error("its secret key is missing")]
    NoSecretKey,
    #[error("its public key is missing")]
    NoPublicKey,
    #[error("its secret key is not 64 hexadecimal digits")]
    SecretKey,
    #[error("its public key does not belong to its secret key")]
    PublicKey,
    #[error("lines follow the keys")]
    FurtherLines,
}

/// Loads the key in `state_dir`, or generates one if there is none. A missing directory is created with
/// access for the owner only. Blocks on disk I/O.
///
/// # Errors
/// [`IdentityError`]. A damaged file is left unchanged.
pub fn load_or_create(state_dir: &Path) -> Result<SecretKey, IdentityError> {
    if let Some(key) = load(state_dir)? {
        return Ok(key);
    }
    // Another process may have created a key in the meantime.
    load_or_store(state_dir, &generate()?)
}

/// Draws a new key.
///
/// # Errors
/// [`IdentityError::Random`].
pub fn generate() -> Result<SecretKey, IdentityError> {
    let mut seed = [0; 32];
    getrandom::fill(&mut seed).map_err(|error| IdentityError::Random(error.to_string()))?;
    Ok(SecretKey::from_seed(&seed))
}

/// Stores `key` in `state_dir` unless a key is already there, and returns the key that the directory then
/// holds. A missing directory is created. Blocks on disk I/O.
///
/// # Errors
/// As [`load_or_create`].
pub fn load_or_store(state_dir: &Path, key: &SecretKey) -> Result<SecretKey, IdentityError> {
    let path = state_dir.join(KEY_FILE);
    create_private_folder(state_dir).map_err(|source| failed("create", state_dir, source))?;
    if create(state_dir, &path, key)? {
        return Ok(key.clone());
    }
    load(state_dir)?.ok_or_else(|| failed("read", &path, io::ErrorKind::NotFound.into()))
}

fn failed(action: &'static str, path: &Path, source: io::Error) -> IdentityError {
    IdentityError::Io { action, path: path.to_owned(), source }
}

/// Loads the key in `state_dir`. Returns `None` if there is no key file.
///
/// # Errors
/// As [`load_or_create`].
pub fn load(state_dir: &Path) -> Result<Option<SecretKey>, IdentityError> {
    let path = &state_dir.join(KEY_FILE);
    let file = match File::open(path) {
        Ok(file) => file,
        Err(error) if error.kind() == io::ErrorKind::NotFound => return Ok(None),
        Err(error) => return Err(failed("open", path, error)),
    };
    let mut bytes = Vec::new();
    (&file).take(FILE_BYTES_MAX + 1).read_to_end(&mut bytes).map_err(|error| failed("read", path, error))?;
    let damaged = |reason| IdentityError::Damaged { path: path.to_owned(), reason };
    if bytes.len() as u64 > FILE_BYTES_MAX {
        return Err(damaged(KeyFileDamage::TooLong));
    }
    let key =
        std::str::from_utf8(&bytes).map_err(|_| KeyFileDamage::NotText).and_then(parse).map_err(damaged)?;
    if is_open_to_others(&file) {
        warn!(path = %path.display(), "others on this machine can use the node's key; {MAKE_PRIVATE_ADVICE}");
    }
    Ok(Some(key))
}

fn parse(text: &str) -> Result<SecretKey, KeyFileDamage> {
    let mut lines = text.lines();
    if lines.next() != Some(HEADER) {
        return Err(KeyFileDamage::Header);
    }
    let secret =
        lines.next().and_then(|line| line.strip_prefix("secret ")).ok_or(KeyFileDamage::NoSecretKey)?;
    let public =
        lines.next().and_then(|line| line.strip_prefix("public ")).ok_or(KeyFileDamage::NoPublicKey)?;
    let seed = HEXLOWER.decode(secret.as_bytes()).ok().and_then(|seed| <[u8; 32]>::try_from(seed).ok());
    let key = SecretKey::from_seed(&seed.ok_or(KeyFileDamage::SecretKey)?);
    if NodeId::from_hex(public) != Some(key.node_id()) {
        return Err(KeyFileDamage::PublicKey);
    }
    if lines.next().is_some() {
        return Err(KeyFileDamage::FurtherLines);
    }
    Ok(key)
}

/// Writes the key file. Returns `false` if it already exists.
fn create(state_dir: &Path, path: &Path, key: &SecretKey) -> Result<bool, IdentityError> {
    let text = format!("{HEADER}\nsecret {}\npublic {}\n", HEXLOWER.encode(&key.seed()), key.node_id());
    let unique = getrandom::u64().map_err(|error| IdentityError::Random(error.to_string()))?;
    let temporary = state_dir.join(format!(".{KEY_FILE}.{unique:016x}"));
    write_new(&temporary, text.as_bytes()).map_err(|error| failed("write", &temporary, error))?;
    // Unlike a rename, a hard link fails if the name exists, so an existing key is never replaced.
    let linked = fs::hard_link(&temporary, path);
    let created = match linked {
        Ok(()) => Ok(true),
        Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(false),
        // The file system has no hard links, so write the file in place. A crash during the write leaves a
        // file that `load` rejects.
        Err(_) => match write_new(path, text.as_bytes()) {
            Ok(()) => Ok(true),
            Err(error) if error.kind() == io::ErrorKind::AlreadyExists => Ok(false),
            Err(error) => Err(failed("write", path, error)),
        },
    };
    if let Err(error) = fs::remove_file(&temporary) {
        warn!(path = %temporary.display(), %error, "a temporary key file could not be removed");
    }
    if matches!(created, Ok(true)) {
        sync_directory(state_dir).map_err(|error| failed("write", state_dir, error))?;
    }
    created
}

fn write_new(path: &Path, bytes: &[u8]) -> io::Result<()> {
    let mut file = create_private_file(path)?;
    file.write_all(bytes)?;
    file.sync_all()
}
