//! Asks an HTTP proxy for a tunnel, with the method CONNECT (RFC 9110, section 9.3.6).

use std::{fmt::Write, io};

use tokio::{
    io::{AsyncBufReadExt, AsyncReadExt, AsyncWriteExt, BufReader},
    net::TcpStream,
};

use crate::close::printable;

/// The size limit for the head of the proxy's response.
const RESPONSE_BYTES_MAX: u64 = 16 * 1024;

/// Each message follows the words "the proxy at HOST:PORT".
#[derive(Debug, thiserror::Error)]
pub(crate) enum TunnelError {
    #[error("cannot be reached: {0}")]
    Io(#[from] io::Error),
    #[error("gives no HTTP response")]
    NoResponse,
    #[error("asks for a password ({0}); write the proxy as http://USER:PASSWORD@HOST:PORT")]
    NeedsPassword(String),
    #[error("does not accept the user and password with basic authentication ({0})")]
    WrongPassword(String),
    #[error("forbids the tunnel ({0}); many proxies allow only port 443")]
    Forbidden(String),
    #[error("refuses the tunnel ({0})")]
    Refused(String),
    /// The proxy is willing, and the fault lies behind it.
    #[error("cannot reach it ({0})")]
    Unreachable(String),
}

/// Turns a stream to a proxy into a stream to `target`. The proxy resolves the target's name.
pub(super) async fn open_tunnel(
    stream: &mut TcpStream,
    target: &str,
    credentials: Option<&str>,
) -> Result<(), TunnelError> {
    let mut request = format!("CONNECT {target} HTTP/1.1\r\nHost: {target}\r\nUser-Agent: quorate\r\n");
    if let Some(credentials) = credentials {
        // Writing to a string cannot fail.
        let _ = write!(request, "Proxy-Authorization: Basic {credentials}\r\n");
    }
    request.push_str("\r\n");
    stream.write_all(request.as_bytes()).await?;
    // The buffer cannot swallow a packet, because a QUIC server never sends first.
    let mut response = BufReader::new(stream.take(RESPONSE_BYTES_MAX));
    let mut line = Vec::new();
    response.read_until(b'\n', &mut line).await?;
    check_status(&printable(&line), credentials.is_some())?;
    while !line.trim_ascii().is_empty() {
        line.clear();
        if response.read_until(b'\n', &mut line).await? == 0 {
            return Err(TunnelError::NoResponse);
        }
    }
    Ok(())
}

fn check_status(line: &str, has_credentials: bool) -> Result<(), TunnelError> {
    let status = line.strip_prefix("HTTP/").and_then(|rest| rest.split_once(' '));
    let status = status.ok_or(TunnelError::NoResponse)?.1.trim().to_owned();
    let code = status.split(' ').next().and_then(|code| code.parse::<u16>().ok());
    Err(match code.ok_or(TunnelError::NoResponse)? {
        200..300 => return Ok(()),
        // Some proxies answer a wrong password with 401.
        401 | 407 if has_credentials => TunnelError::WrongPassword(status),
        401 | 407 => TunnelError::NeedsPassword(status),
        403 => TunnelError::Forbidden(status),
        500 | 502..=504 => TunnelError::Unreachable(status),
        _ => TunnelError::Refused(status),
    })
}
