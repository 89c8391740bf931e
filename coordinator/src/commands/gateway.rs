//! Launches `quorate-gateway`, which displays the cluster. `coordinator serve --http` starts it as a server,
//! `coordinator open` opens its web page, and `coordinator top` runs its terminal view.

use std::{
    env::{self, consts::EXE_SUFFIX},
    ffi::OsStr,
    fs, io,
    net::{Ipv4Addr, SocketAddr, TcpStream},
    path::{Path, PathBuf},
    process::{ExitCode, Stdio},
    time::Duration,
};

use cli::{
    paths,
    replace_file::{FileSync, replace_file},
};
use client::reach::{GATEWAY_ADDRESS_FILE, GATEWAY_READING_ADDRESS_FILE};
use tokio::process::{Child, Command};

use crate::{
    arguments::{Reach, StateDir},
    exit::{CommandError, DONE, INTERRUPTED},
};

const EXECUTABLE: &str = "quorate-gateway";
const HOW_TO_BUILD: &str = "`make build` puts it into target/release, with the other executables";
/// The system commands that open a URL. `BROWSER` takes precedence.
const OPENERS: [&str; 2] = ["xdg-open", "open"];

/// Starts the gateway next to this executable, connected to `coordinator`, or without one to the cluster of the
/// peer in `state_dir`. The gateway exits when its standard input closes, that is, when the returned handle is dropped.
pub(super) fn start(
    listen: SocketAddr,
    coordinator: Option<SocketAddr>,
    state: &StateDir,
    state_dir: &Path,
    advertised: &str,
) -> Result<Child, CommandError> {
    let path = executable();
    let mut command = Command::new(&path);
    command.arg("--listen").arg(listen.to_string());
    if let Some(mut coordinator) = coordinator {
        if coordinator.ip().is_unspecified() {
            coordinator.set_ip(Ipv4Addr::LOCALHOST.into());
        }
        command.arg("--coordinator").arg(coordinator.to_string());
    } else {
        // The user's settings may name another cluster.
        command.env_remove("QUORATE_COORDINATOR").env("QUORATE_CONFIG", "");
    }
    command.arg("--state-dir").arg(state_dir).arg("--attached").stdin(Stdio::piped());
    command.args(certificates(state));
    // Browsers may use the advertised host name, which is also the name in the TLS certificates.
    if let Some((host, _)) =
        advertised.rsplit_once(':').filter(|(host, _)| host.contains(char::is_alphabetic))
    {
        command.arg("--host").arg(host);
    }
    command.spawn().map_err(|source| not_started(path, source))
}

/// Runs the gateway's terminal view.
pub(super) async fn top(reach: &Reach) -> Result<ExitCode, CommandError> {
    let path = executable();
    let mut command = Command::new(&path);
    command.arg("top").args(certificates(&reach.state));
    if let Some(state_dir) = &reach.state.state_dir {
        command.arg("--state-dir").arg(state_dir);
    }
    if let Some(coordinator) = &reach.coordinator {
        // The value may be a token, so keep it out of the process list.
        command.env("QUORATE_COORDINATOR", coordinator);
    }
    let ended = command.status().await;
    let status = ended.map_err(|source| not_started(path, source))?;
    let code = status.code().and_then(|code| u8::try_from(code).ok());
    Ok(ExitCode::from(code.unwrap_or(INTERRUPTED)))
}

fn not_started(path: PathBuf, mut source: io::Error) -> CommandError {
    if source.kind() == io::ErrorKind::NotFound {
        source = io::Error::new(source.kind(), format!("{source}; {HOW_TO_BUILD}"));
    }
    CommandError::File { action: "start", path, source }
}

fn executable() -> PathBuf {
    env::current_exe().unwrap_or_default().with_file_name(format!("{EXECUTABLE}{EXE_SUFFIX}"))
}

/// Returns the TLS flags that this process was given, to pass on to the gateway.
pub(super) fn certificates(state: &StateDir) -> impl Iterator<Item = &OsStr> {
    let files = &state.certificates;
    let flags = [("--tls-cert", &files.tls_cert), ("--tls-key", &files.tls_key), ("--tls-ca", &files.tls_ca)];
    flags
        .into_iter()
        .flat_map(|(flag, file)| file.iter().flat_map(move |file| [flag.as_ref(), file.as_os_str()]))
}

/// Opens the overview, or the page of `job`, at the most recently started gateway on this machine. With `is_read_only`, it
/// only prints the address, with the key that only reads.
pub(super) async fn open(job: Option<&str>, is_read_only: bool) -> Result<ExitCode, CommandError> {
    let file = if is_read_only { GATEWAY_READING_ADDRESS_FILE } else { GATEWAY_ADDRESS_FILE };
    let Ok(address) = fs::read_to_string(paths::state("gateway").join(file)) else {
        return Err(CommandError::Input(format!("no gateway was started here; {}", how_to_start())));
    };
    if has_stopped(&address) {
        eprintln!("warning: the gateway that was started here has stopped; {}", how_to_start());
    }
    let is_in_name = |sign: char| sign.is_ascii_alphanumeric() || sign == '-';
    let address = match job {
        None => address.trim().to_owned(),
        Some(job) if job.chars().all(is_in_name) => {
            address.trim().replacen("/#", &format!("/jobs/{job}#"), 1)
        }
        Some(job) => {
            return Err(CommandError::Input(format!("`{job}` is neither the name nor the id of a job")));
        }
    };
    println!("{address}");
    if is_read_only {
        return Ok(ExitCode::from(DONE));
    }
    // The URL contains a key. To keep it out of the process list, the browser opens a file that redirects to
    // the URL.
    let page = paths::sign_in_file();
    let text = format!("<!doctype html><meta http-equiv=\"refresh\" content=\"0;url={address}\">");
    write_private(&page, &text).map_err(|source| CommandError::File {
        action: "write",
        path: page.clone(),
        source,
    })?;
    let own = env::var("BROWSER").ok().filter(|browser| !browser.is_empty());
    for opener in own.as_deref().into_iter().chain(OPENERS) {
        let mut command = Command::new(opener);
        let opened = command.arg(&page).stdout(Stdio::null()).stderr(Stdio::null()).status().await;
        // If no opener works, the user can copy the printed URL.
        if opened.is_ok_and(|status| status.success()) {
            return Ok(ExitCode::from(DONE));
        }
    }
    // The gateway removes the file at sign-in, but no browser was started.
    let _ = fs::remove_file(&page);
    Ok(ExitCode::from(DONE))
}

/// Returns advice that works beside a coordinator or a peer that is running.
fn how_to_start() -> String {
    let building =
        if executable().exists() { String::new() } else { format!("; it is missing, and {HOW_TO_BUILD}") };
    format!(
        "`{EXECUTABLE}` serves the page beside a running coordinator or peer, and takes the same --state-dir{building}"
    )
}

/// Returns whether nothing listens at the port of this address. A host's name is not looked up.
fn has_stopped(address: &str) -> bool {
    let socket = address.split('/').nth(2).and_then(|host| host.parse::<SocketAddr>().ok());
    let connected = socket.map(|socket| TcpStream::connect_timeout(&socket, Duration::from_secs(1)));
    matches!(connected, Some(Err(error)) if error.kind() == io::ErrorKind::ConnectionRefused)
}

/// Replaces a file with one that only its owner can read.
fn write_private(path: &Path, text: &str) -> io::Result<()> {
    replace_file(path, text.as_bytes(), FileSync::Never)
}
