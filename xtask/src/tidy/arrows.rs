//! Checks the allowed dependencies between crates.

use std::collections::BTreeMap;
use std::path::Path;

use anyhow::Result;
use serde_json::Value;

use super::CRATE_FOLDERS;
use crate::cargo::packages;
use crate::workspace::root;

/// Each crate and the crates that it may depend on. Dev-dependencies are unrestricted.
const ALLOWED_DEPENDENCIES: &[(&str, &[&str])] = &[
    ("base", &[]),
    ("formats", &[]),
    ("platform", &[]),
    ("wire", &["base"]),
    ("tree", &["wire", "base"]),
    ("zab", &["formats", "base"]),
    ("sasl", &["platform", "formats"]),
    ("node", &["tree", "zab", "wire", "base"]),
    ("storage", &["platform", "tree", "wire", "base"]),
    ("tls", &["platform", "formats"]),
    ("engine", &["node", "storage", "tree", "wire", "base"]),
    ("httpd", &["platform"]),
    ("metrics", &["platform", "formats", "tree", "wire", "base"]),
    ("config", &["platform", "formats", "httpd", "node", "sasl", "storage", "tls", "tree", "base"]),
    (
        "server",
        &[
            "platform", "formats", "config", "engine", "httpd", "inspect", "metrics", "node",
            "sasl", "storage", "tls", "tree", "wire", "base",
        ],
    ),
    ("session", &["wire", "base"]),
    ("client", &["platform", "formats", "session", "tls", "sasl", "wire", "base"]),
    ("recipes", &["platform", "client"]),
    ("command", &["formats", "wire"]),
    ("inspect", &["platform", "formats", "storage", "tree", "zab", "wire", "base"]),
    ("bench", &["tls", "sasl", "base"]),
    (
        "ops",
        &[
            "platform", "formats", "command", "inspect", "storage", "tree", "wire", "zab",
            "client", "base",
        ],
    ),
    (
        "cli",
        &[
            "platform", "formats", "command", "inspect", "ops", "config", "recipes", "wire",
            "storage", "tls", "tree", "client", "base",
        ],
    ),
    ("console", &["formats", "ops", "command", "inspect", "httpd", "client", "tls", "tree"]),
    ("sim", &["engine", "node", "storage", "session", "client", "recipes", "tree", "wire", "base"]),
    ("capture", &["node", "storage", "tree", "wire", "base"]),
    (
        "image",
        &["platform", "cli", "ops", "config", "formats", "sasl", "storage", "tree", "zab", "base"],
    ),
    ("devtools", &[]),
    ("scripts", &["tree", "wire", "base"]),
    (
        "harness",
        &["capture", "devtools", "config", "storage", "recipes", "client", "tree", "wire", "base"],
    ),
    ("checks", &[]),
    ("fuzz", &[]),
    ("measure", &[]),
    (
        "rookeeper",
        &[
            "platform", "formats", "command", "config", "image", "inspect", "server", "cli",
            "bench", "metrics", "ops", "console", "client", "storage", "tls", "tree", "wire",
        ],
    ),
];

/// External libraries that only the listed crates may use.
///
/// The recipes use tokio's channels and the simulator its I/O traits. Neither uses its runtime.
const CONFINED: &[(&str, &[&str])] = &[(
    "tokio",
    &[
        "platform", "server", "httpd", "client", "recipes", "ops", "cli", "console", "sim",
        "harness",
    ],
)];

/// A crate and its direct dependencies, without dev-dependencies. Workspace crates are named by
/// folder, and others by package.
struct Crate {
    name: String,
    uses: Vec<String>,
}

pub(super) fn check() -> Result<Vec<String>> {
    Ok(crates()?.iter().flat_map(problems).collect())
}

fn problems(subject: &Crate) -> Vec<String> {
    let name = &subject.name;
    let Some((_, allowed)) = ALLOWED_DEPENDENCIES.iter().find(|(from, _)| from == name) else {
        return vec![format!(
            "{name} has no row in the dependency table (xtask/src/tidy/arrows.rs)"
        )];
    };
    let known = |used: &str| ALLOWED_DEPENDENCIES.iter().any(|&(from, _)| from == used);
    let stray = subject.uses.iter().filter(|used| known(used) && !allowed.contains(&used.as_str()));
    let confined = CONFINED.iter().filter(|(library, users)| {
        subject.uses.iter().any(|used| used == library) && !users.contains(&name.as_str())
    });
    stray
        .map(|used| format!("{name} must not depend on {used}"))
        .chain(confined.map(|(library, users)| {
            format!("{name} must not depend on {library}; only {users:?} may")
        }))
        .collect()
}

/// The crates in [`CRATE_FOLDERS`], as cargo sees them.
fn crates() -> Result<Vec<Crate>> {
    let packages = packages()?;
    let folders: BTreeMap<&str, &str> = packages.iter().filter_map(folder).collect();
    let crates = packages.iter().filter_map(|package| {
        let name = folders.get(package["name"].as_str()?)?;
        Some(Crate { name: (*name).into(), uses: uses(package, &folders) })
    });
    Ok(crates.collect())
}

/// Returns a package's name and its folder, if it is in one of the [`CRATE_FOLDERS`].
fn folder(package: &Value) -> Option<(&str, &str)> {
    let source = Path::new(package["targets"][0]["src_path"].as_str()?);
    let inner = CRATE_FOLDERS.iter().find_map(|it| source.strip_prefix(root().join(it)).ok())?;
    let name = inner.iter().next()?.to_str()?;
    Some((package["name"].as_str()?, name))
}

fn uses(package: &Value, folders: &BTreeMap<&str, &str>) -> Vec<String> {
    let dependencies = package["dependencies"].as_array().into_iter().flatten();
    let product = dependencies.filter(|dependency| dependency["kind"] != "dev");
    let names = product.filter_map(|dependency| dependency["name"].as_str());
    names.map(|name| (*folders.get(name).unwrap_or(&name)).to_owned()).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn check(name: &str, uses: &[&str]) -> Vec<String> {
        problems(&Crate { name: name.into(), uses: uses.iter().map(|&used| used.into()).collect() })
    }

    #[test]
    fn forbidden_dependencies_are_reported() {
        assert!(check("server", &["node", "wire", "tokio", "bytes"]).is_empty());
        assert_eq!(check("zab", &["wire"]), ["zab must not depend on wire"]);
        assert_eq!(check("server", &["harness"]), ["server must not depend on harness"]);
        assert_eq!(check("node", &["base", "tokio"]).len(), 1);
        assert_eq!(check("novelty", &[]).len(), 1);
    }

    #[test]
    fn the_table_has_no_cycle() {
        let mut placed: Vec<&str> = Vec::new();
        while placed.len() < ALLOWED_DEPENDENCIES.len() {
            let next = ALLOWED_DEPENDENCIES.iter().find(|(name, uses)| {
                !placed.contains(name) && uses.iter().all(|used| placed.contains(used))
            });
            placed.push(next.expect("a cycle").0);
        }
    }
}
