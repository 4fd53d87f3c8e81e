//! The last lines of a start at a terminal.

use std::io::{self, IsTerminal};
use std::net::SocketAddr;
use std::path::Path;

use command::{Suggestion, eprint_line};
use config::USUAL_PORT;

use crate::logging;

/// True if a user seems to have typed the command. A script redirects one of the streams, and a
/// test container that has a terminal runs the server as its first process.
pub(super) fn has_reader() -> bool {
    let has_terminal =
        io::stdin().is_terminal() && io::stdout().is_terminal() && io::stderr().is_terminal();
    has_terminal && std::process::id() != 1
}

/// Tells a user where the server is, and what to type next.
pub(super) fn print(client: SocketAddr, console: Option<SocketAddr>, data_dir: &Path) {
    let address = format!("localhost:{}", client.port());
    let mut example = Suggestion::new("rookeeper create /greeting hello");
    if client.port() != USUAL_PORT {
        example = example.args(["--server", &address]);
    }

    // The log's own thread must not print its lines between these.
    logging::flush();
    eprint_line("\nRookeeper is ready. Ctrl-C stops it.");
    eprint_line(&format!("  clients  {address}"));
    if let Some(console) = console {
        eprint_line(&format!("  console  http://{console}/"));
    }
    eprint_line(&format!("  data     {}", data_dir.display()));
    eprint_line(&format!("In another terminal, try: {example}\n"));
}
