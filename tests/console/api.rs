//! A client of the console's API.

use std::io::Write;
use std::net::{SocketAddr, TcpStream};

use anyhow::{Context, Result};
use harness::admin::{DEADLINE, connect, settings};
use harness::http::{self, Reply};
use harness::{ChildProcess, Kind, Runner, Server, ports};
use serde_json::{Value, json};

/// Starts a server with its console, and returns the console's address.
pub fn start_embedded(lines: &str, token: Option<&str>) -> Result<(Server, SocketAddr)> {
    let port = ports::free(1);
    let server = Server::temporary(Kind::rookeeper(), |folder| {
        let mut settings = settings(folder, &format!("{lines} rookeeper.consolePort={port}"));
        settings.env.extend(token.map(|it| ("ROOKEEPER_CONSOLE_TOKEN".into(), it.into())));
        settings
    })?;
    server.wait_for_log("console is at")?;
    Ok((server, ([127, 0, 0, 1], port).into()))
}

/// Starts `rookeeper console`, and returns its address.
pub fn start_separate(servers: &str) -> Result<(ChildProcess, SocketAddr)> {
    let mut command = Runner::rookeeper();
    command.args(["console", "--listen", "127.0.0.1:0", "--server", servers]);
    let mut process = ChildProcess::start(&mut command)?;

    let line = process.wait_for_line("console is at")?;
    let address = line.split('/').find_map(|part| part.parse().ok()).context(line)?;
    Ok((process, address))
}

pub struct Tab {
    address: SocketAddr,
    headers: String,
}

impl Tab {
    /// A tab without a session, which claims to show the page of `origin`.
    pub fn new(address: SocketAddr, origin: &str, token: &str) -> Tab {
        let headers = format!(
            "Host: {origin}\r\nOrigin: http://{origin}\r\nAuthorization: Bearer {token}\r\n"
        );
        Tab { address, headers }
    }

    /// Adds lines to each request, as a proxy does.
    pub fn with_headers(mut self, lines: &str) -> Tab {
        self.headers += lines;
        self
    }

    pub fn open(self) -> Result<Tab> {
        self.open_with(&json!({}))
    }

    /// Opens a session with a digest login, which succeeds with any password.
    pub fn sign_in(self, user: &str, password: &str) -> Result<Tab> {
        self.open_with(&json!({"scheme": "digest", "user": user, "password": password}))
    }

    pub fn open_with(mut self, login: &Value) -> Result<Tab> {
        let reply = self.call("open", login)?;
        let key = reply["tab"].as_str().with_context(|| reply.to_string())?;
        self.headers += &format!("X-Rookeeper-Tab: {key}\r\n");
        Ok(self)
    }

    pub fn call(&self, operation: &str, body: &Value) -> Result<Value> {
        let (line, body) = (format!("POST /api/{operation}"), body.to_string());
        http::send(self.address, &line, &self.headers, body.as_bytes(), DEADLINE)?.json()
    }

    /// Sends a request that announces `length` bytes.
    pub fn send(&self, operation: &str, length: usize, body: &str) -> Result<Reply> {
        Reply::read(&mut self.begin(operation, length, body)?)
    }

    /// Sends a request, and leaves the response unread.
    pub fn begin(&self, operation: &str, length: usize, body: &str) -> Result<TcpStream> {
        let (mut socket, headers) = (connect(self.address)?, &self.headers);
        let head = format!("POST /api/{operation} HTTP/1.1\r\n{headers}Content-Length: {length}");
        socket.write_all(format!("{head}\r\n\r\n{body}").as_bytes())?;
        Ok(socket)
    }

    /// Returns the kind of the failure, or `ok`.
    pub fn outcome(&self, operation: &str, body: &Value) -> Result<String> {
        Ok(self.call(operation, body)?["failure"].as_str().unwrap_or("ok").to_owned())
    }
}
