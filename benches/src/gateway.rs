//! Runs a gateway for a benchmark's cluster, and sends requests to it. Dropping the gateway kills it.

use std::{
    error::Error,
    io::{Read, Write},
    net::TcpStream,
    path::Path,
};

use crate::{
    cluster::BenchCluster,
    executable::{BackgroundProcess, command_at},
};

#[derive(Debug)]
pub struct GatewayProcess {
    process: BackgroundProcess,
    address: String,
    key: String,
}

impl GatewayProcess {
    /// Starts the gateway that lies beside the cluster's coordinator.
    ///
    /// # Errors
    /// Fails if the gateway does not start.
    pub fn start(cluster: &BenchCluster) -> Result<Self, Box<dyn Error>> {
        let mut gateway =
            command_at(&Path::new(cluster.client(&[]).get_program()).with_file_name("quorate-gateway"));
        gateway.args(["--listen", "127.0.0.1:0"]).env("XDG_STATE_HOME", cluster.dir().join("gateway"));
        let (process, line) =
            BackgroundProcess::start(cluster.add_connection_args(&mut gateway), "the cluster at http://")?;
        let url = line.split_once("http://").and_then(|(_, url)| url.trim().split_once("/#"));
        let (address, key) = url.ok_or("the gateway did not print its address")?;
        Ok(Self { process, address: address.to_owned(), key: key.to_owned() })
    }

    /// Sends an HTTP request on a new connection and returns the response body.
    ///
    /// # Errors
    /// Fails unless the gateway answers with a success.
    pub fn request(&self, request: &str, body: &str) -> Result<String, Box<dyn Error + Send + Sync>> {
        let Self { address, key, .. } = self;
        let length = body.len();
        let mut stream = TcpStream::connect(address)?;
        write!(
            stream,
            "{request} HTTP/1.1\r\nHost: {address}\r\nAuthorization: Bearer {key}\r\nConnection: close\r\n\
             Content-Length: {length}\r\n\r\n{body}"
        )?;
        let mut response = String::new();
        stream.read_to_string(&mut response)?;
        let (head, body) = response.split_once("\r\n\r\n").ok_or("the response headers are incomplete")?;
        if head.starts_with("HTTP/1.1 2") { Ok(body.to_owned()) } else { Err(response.into()) }
    }

    /// Requests a route below `/api/v1/`.
    ///
    /// # Errors
    /// As [`Self::request`].
    pub fn get(&self, route: &str) -> Result<String, Box<dyn Error + Send + Sync>> {
        self.request(&format!("GET /api/v1/{route}"), "")
    }

    /// Returns the process id.
    #[must_use]
    pub fn id(&self) -> u32 {
        self.process.id()
    }
}
