//! Fetches the JavaScript client and the console's tools with npm.

use std::path::Path;

use anyhow::Result;

use super::pins::{NODE, WEB};
use super::{Item, client};
use crate::workspace::cache;

pub(super) fn items() -> Vec<Item> {
    vec![item("JavaScript client (npm)", "node", NODE), item("web tools (npm)", "web", WEB)]
}

fn item(name: &str, folder: &str, packages: &'static [&str]) -> Item {
    Item {
        name: name.into(),
        folder: cache().join(folder),
        recipe: packages.join(" "),
        make: Box::new(move |folder| make(folder, packages)),
    }
}

fn make(folder: &Path, packages: &[&str]) -> Result<()> {
    let install = [
        "install",
        "--prefix",
        ".",
        "--no-audit",
        "--no-fund",
        "--ignore-scripts",
        "--loglevel=error",
    ];
    client("npm", folder, &[&install, packages].concat())
}
