//! `THIRD-PARTY-LICENSES.txt`: the code that is linked into the binary, and its license texts.

use std::collections::BTreeSet;
use std::fmt::Write;
use std::fs;
use std::path::{Path, PathBuf};

use anyhow::{Context, Result, ensure};
use serde_json::Value;

use super::{VERSION, output_of};
use crate::cargo;
use crate::workspace::root;

/// Words in the names of license files, in upper case.
const FILE_NAMES: &[&str] = &["COPYING", "COPYRIGHT", "LICENCE", "LICENSE", "NOTICE"];

/// One crate. The license files of bundled C code, such as jemalloc and AWS-LC, are among its
/// files.
struct Component {
    /// The name and version.
    name: String,
    /// An SPDX expression.
    license: String,
    /// The name and text of each license file.
    files: Vec<(String, String)>,
}

/// The text of the file for one Rust target.
pub(super) fn render(triple: &str) -> Result<String> {
    let tree = "tree --locked -p rookeeper --edges normal,no-proc-macro --prefix none --target";
    let tree = output_of(cargo::command(tree).arg(triple))?;
    let linked: BTreeSet<(&str, &str)> = tree.lines().filter_map(name_and_version).collect();
    let metadata = "metadata --locked --format-version 1 --filter-platform";
    let metadata: Value = serde_json::from_str(&output_of(cargo::command(metadata).arg(triple))?)?;
    let packages = metadata["packages"].as_array().context("cargo listed no packages")?;

    let mut components = vec![with_standard_text("Rust standard library", "MIT OR Apache-2.0")?];
    for (name, version) in linked {
        let package = packages.iter().find(|it| it["name"] == name && it["version"] == version);
        let package = package.with_context(|| format!("cargo has no metadata for {name}"))?;
        // Our own crates have no source.
        if !package["source"].is_null() {
            components.push(component(&format!("{name} {version}"), package)?);
        }
    }
    format_components(&components)
}

/// Parses a line of `cargo tree`.
fn name_and_version(line: &str) -> Option<(&str, &str)> {
    let mut words = line.split(' ');
    Some((words.next()?, words.next()?.strip_prefix('v')?))
}

fn component(name: &str, package: &Value) -> Result<Component> {
    let license = package["license"].as_str().with_context(|| format!("{name} has no license"))?;
    let manifest = package["manifest_path"].as_str().map(Path::new);
    let folder = manifest.and_then(Path::parent).context("a package has no folder")?;
    let mut files = Vec::new();
    for path in license_files(folder)? {
        let text = String::from_utf8_lossy(&fs::read(&path)?).into_owned();
        files.push((path.strip_prefix(folder)?.display().to_string(), text));
    }
    if files.is_empty() {
        return with_standard_text(name, license);
    }
    Ok(Component { name: name.into(), license: license.into(), files })
}

/// A component that ships no license file gets the standard text of a license that it offers.
fn with_standard_text(name: &str, license: &str) -> Result<Component> {
    let offers = |id| license.split('/').flat_map(|it| it.split(" OR ")).any(|choice| choice == id);
    let file = if offers("Apache-2.0") {
        ("standard text of Apache-2.0".into(), fs::read_to_string(root().join("LICENSE"))?)
    } else {
        ensure!(offers("MIT"), "{name} is licensed under {license}, and has no license file");
        ("standard text of MIT".into(), include_str!("mit.txt").into())
    };
    Ok(Component { name: name.into(), license: license.into(), files: vec![file] })
}

/// The license files in `folder` and below, in order.
fn license_files(folder: &Path) -> Result<BTreeSet<PathBuf>> {
    let mut found = BTreeSet::new();
    for entry in fs::read_dir(folder)? {
        let entry = entry?;
        let name = entry.file_name().to_string_lossy().to_uppercase();
        if entry.file_type()?.is_dir() {
            found.extend(license_files(&entry.path())?);
        } else if FILE_NAMES.iter().any(|it| name.contains(it)) && !name.ends_with(".RS") {
            found.insert(entry.path());
        }
    }
    Ok(found)
}

/// Lists the components, and then each distinct text once.
fn format_components(components: &[Component]) -> Result<String> {
    let mut out = format!(
        "Third-party software in Rookeeper {VERSION}\n\n\
         Each component is listed with its license, and with the numbers of its license texts.\n\
         tikv-jemalloc-sys contains jemalloc, and aws-lc-sys contains AWS-LC.\n\n"
    );
    let mut texts: Vec<&str> = Vec::new();
    for component in components {
        writeln!(out, "{}: {}", component.name, component.license)?;
        for (file, text) in &component.files {
            let is_same = |other: &&str| other.split_whitespace().eq(text.split_whitespace());
            let index = texts.iter().position(is_same).unwrap_or_else(|| {
                texts.push(text);
                texts.len() - 1
            });
            writeln!(out, "    {file}: text {}", index + 1)?;
        }
    }
    for (index, text) in texts.iter().enumerate() {
        writeln!(out, "\n======== text {} ========\n\n{}", index + 1, text.trim_end())?;
    }
    Ok(out)
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn bundled_licenses_are_found_and_equal_texts_are_shared() {
        let folder = tempfile::tempdir().unwrap();
        fs::create_dir(folder.path().join("c")).unwrap();
        for (name, text) in [("LICENSE", "a b"), ("NOTICE", "a\nb\n"), ("c/COPYING", "other")] {
            fs::write(folder.path().join(name), text).unwrap();
        }
        let package = json!({"license": "MIT", "manifest_path": folder.path().join("Cargo.toml")});
        let text = format_components(&[component("x 1", &package).unwrap()]).unwrap();
        let list = "x 1: MIT\n    LICENSE: text 1\n    NOTICE: text 1\n    c/COPYING: text 2\n";
        assert!(text.contains(list) && text.ends_with("text 2 ========\n\nother\n"), "{text}");
    }

    #[test]
    fn a_license_file_may_have_a_prefix() {
        let folder = tempfile::tempdir().unwrap();
        let expected = ["Apache-LICENSE", "MIT-LICENSE", "UNLICENSE"];
        for name in expected.iter().chain(&["README.md", "check_license.rs"]) {
            fs::write(folder.path().join(name), "").unwrap();
        }
        let expected = expected.map(|name| folder.path().join(name));
        assert_eq!(license_files(folder.path()).unwrap(), BTreeSet::from(expected));
    }

    #[test]
    fn a_missing_file_needs_a_standard_text() {
        assert!(with_standard_text("x 1", "MIT OR Apache-2.0").is_ok());
        assert!(with_standard_text("x 1", "MIT AND Apache-2.0").is_err());
        assert!(with_standard_text("x 1", "ISC").is_err());
    }
}
