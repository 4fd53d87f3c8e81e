//! Runs the programs of `dev/clients/console`, which drive the web console in Chromium.

use std::path::Path;
use std::process::Command;

use anyhow::Result;

use super::workspace;

/// Returns the command for a program. It and its browser keep their files in `folder`.
///
/// # Errors
/// Returns an error if the working directory is unusable.
pub fn command(program: &str, folder: &Path) -> Result<Command> {
    let mut node = Command::new("node");
    node.arg(workspace::root().join("dev/clients/console").join(program));
    node.current_dir(folder);
    node.env("NODE_PATH", workspace::cache().join("web/node_modules"));
    node.env("ROOKEEPER_BIN", std::path::absolute(workspace::binary())?);
    node.env("CHROMIUM_ROOT", workspace::cache().join("chromium"));
    Ok(node)
}
