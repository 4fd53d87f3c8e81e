//! Checks that the top-level modules of a crate do not import each other in a cycle.
//!
//! The graph has a node for each top-level module, and an edge for each path that starts with
//! `crate` or `super`, outside `#[cfg(test)]` items. A name that the crate root imports counts as
//! the module that it comes from.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::path::Path;

use anyhow::{Context, Result, anyhow, ensure};
use proc_macro2::{Delimiter, Group, TokenStream, TokenTree};

use super::text;

/// The top-level modules that must not be part of a cycle.
#[derive(Clone, Copy)]
pub(super) enum Scope {
    /// Only folders, so cycles among single files are allowed.
    Folders,
    /// Folders and single files.
    AllModules,
}

/// Checks the library of each crate. `crates` are folders, relative to the root.
pub(super) fn check(crates: &[&str], scope: Scope) -> Result<Vec<String>> {
    let mut found = Vec::new();
    for name in crates {
        let read = |file: &str| text(&Path::new(name).join("src").join(file)).ok();
        let cycles =
            cycles(&read, scope).with_context(|| format!("cannot check the imports of {name}"))?;
        found.extend(cycles.iter().map(|cycle| format!("{name} has an import cycle: {cycle}")));
    }
    Ok(found)
}

/// Checks that a family of commands uses no other family. Only the shell may.
pub(super) fn check_families() -> Result<Vec<String>> {
    imports_between_families(&|file| text(&Path::new("crates/cli/src").join(file)).ok())
}

fn imports_between_families(read: ReadFile<'_>) -> Result<Vec<String>> {
    let mut imports = Imports::default();
    imports.scan_file(read, &[])?;

    let mut found = Vec::new();
    for (family, uses) in imports.uses.iter().filter(|(family, _)| *family != "shell") {
        for (used, file) in uses.iter().filter(|(used, _)| *used != family && *used != "common") {
            found
                .push(format!("crates/cli/src/{file} uses {used}; move the shared part to common"));
        }
    }
    Ok(found)
}

/// Returns the text of a file under `src`, if it exists.
type ReadFile<'a> = &'a dyn Fn(&str) -> Option<String>;

/// The imports between the top-level modules of a crate.
#[derive(Default)]
struct Imports {
    folders: BTreeSet<String>,
    /// The module behind each name that the crate root imports.
    reexports: BTreeMap<String, String>,
    /// The names in the crate root that each module uses, each with one file that does.
    uses: BTreeMap<String, BTreeMap<String, String>>,
}

/// Describes the shortest cycle through each module in `scope`.
fn cycles(read: ReadFile<'_>, scope: Scope) -> Result<Vec<String>> {
    let mut imports = Imports::default();
    imports.scan_file(read, &[])?;

    let starts: Vec<&String> = match scope {
        Scope::Folders => imports.folders.iter().collect(),
        Scope::AllModules => imports.uses.keys().collect(),
    };

    let mut cycles = BTreeSet::new();
    for mut cycle in starts.into_iter().filter_map(|start| imports.shortest_cycle(start)) {
        // Start at the same step, whichever module led to the cycle.
        let first = (0..cycle.len()).min_by_key(|&step| &cycle[step]).unwrap_or(0);
        cycle.rotate_left(first);
        cycles.insert(cycle.join(", "));
    }
    Ok(cycles.into_iter().collect())
}

impl Imports {
    fn scan_file(&mut self, read: ReadFile<'_>, module: &[String]) -> Result<()> {
        let stem = if module.is_empty() { "lib".into() } else { module.join("/") };
        let names = [format!("{stem}.rs"), format!("{stem}/mod.rs")];
        let found = names.iter().find_map(|file| Some((file, read(file)?)));
        let (file, source) = found.with_context(|| format!("{stem}.rs is missing"))?;
        if file.contains('/') {
            self.folders.insert(module[0].clone());
        }
        let tokens = source.parse().map_err(|error| anyhow!("{file}: {error}"))?;
        self.scan(read, file, module, tokens)
    }

    fn scan(
        &mut self,
        read: ReadFile<'_>,
        file: &str,
        module: &[String],
        tokens: TokenStream,
    ) -> Result<()> {
        let tokens: Vec<TokenTree> = tokens.into_iter().collect();
        let mut rest = tokens.as_slice();
        while let Some((token, after)) = rest.split_first() {
            rest = after;
            match (token, after) {
                (TokenTree::Group(group), _) if is_cfg_test(group) => {
                    rest = after.splitn(2, ends_item).nth(1).unwrap_or_default();
                }
                (TokenTree::Group(group), _) => self.scan(read, file, module, group.stream())?,
                (TokenTree::Ident(word), [name, body, tail @ ..]) if word == "mod" => {
                    let child = [module, &[name.to_string()]].concat();
                    match body {
                        TokenTree::Group(body) => self.scan(read, file, &child, body.stream())?,
                        _ => self.scan_file(read, &child)?,
                    }
                    rest = tail;
                }
                (TokenTree::Ident(word), _) if word == "use" && module.is_empty() => {
                    for (path, name) in parse_paths(&mut rest, Vec::new()) {
                        self.add_reexport(path, name)?;
                    }
                }
                (TokenTree::Ident(word), _) if word == "crate" || word == "super" => {
                    for (path, _) in parse_paths(&mut rest, vec![word.to_string()]) {
                        self.add_use(file, module, &path)?;
                    }
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn add_reexport(&mut self, path: Vec<String>, name: String) -> Result<()> {
        ensure!(name != "*", "lib.rs has a glob import; list the names");
        let module = path.into_iter().find(|part| part != "crate" && part != "self");
        self.reexports.extend(module.map(|module| (name, module)));
        Ok(())
    }

    fn add_use(&mut self, file: &str, module: &[String], path: &[String]) -> Result<()> {
        let supers = path.iter().take_while(|part| *part == "super").count();
        let reaches_root = supers == 0 || supers == module.len();
        if let (true, Some(from), Some(name)) =
            (reaches_root, module.first(), path.get(supers.max(1)))
        {
            ensure!(name != "*", "{file} has a glob import of the crate root; list the names");
            self.uses.entry(from.clone()).or_default().insert(name.clone(), file.to_owned());
        }
        Ok(())
    }

    /// Searches breadth-first for a way from `start` back to it, and describes each step.
    fn shortest_cycle(&self, start: &String) -> Option<Vec<String>> {
        let mut seen = BTreeSet::new();
        let mut queue = VecDeque::from([(start, Vec::new())]);
        while let Some((from, steps)) = queue.pop_front() {
            for (name, file) in self.uses.get(from).into_iter().flatten() {
                let to = self.reexports.get(name).unwrap_or(name);
                if to == from || !seen.insert(to) {
                    continue;
                }
                let steps = [steps.clone(), vec![format!("{file} uses {to}")]].concat();
                if to == start {
                    return Some(steps);
                }
                queue.push_back((to, steps));
            }
        }
        None
    }
}

fn is_cfg_test(group: &Group) -> bool {
    group.delimiter() == Delimiter::Bracket && group.to_string().replace(' ', "") == "[cfg(test)]"
}

fn ends_item(token: &TokenTree) -> bool {
    match token {
        TokenTree::Group(group) => group.delimiter() == Delimiter::Brace,
        other => is_punct(other, ';'),
    }
}

fn is_punct(token: &TokenTree, wanted: char) -> bool {
    matches!(token, TokenTree::Punct(punct) if punct.as_char() == wanted)
}

/// Consumes the rest of a path or `use` tree that starts with `path`. Returns each full path, with
/// the name that it binds.
fn parse_paths(rest: &mut &[TokenTree], mut path: Vec<String>) -> Vec<(Vec<String>, String)> {
    let mut expects_part = path.is_empty();
    loop {
        match *rest {
            [a, b, tail @ ..] if is_punct(a, ':') && is_punct(b, ':') => {
                (*rest, expects_part) = (tail, true);
            }
            [TokenTree::Group(group), tail @ ..] if expects_part => {
                *rest = tail;
                let inner: Vec<TokenTree> = group.stream().into_iter().collect();
                let trees = inner.split(|token| is_punct(token, ',')).filter(|t| !t.is_empty());
                let parse = |mut tree| parse_paths(&mut tree, Vec::new());
                let join = |(tail, name)| ([path.clone(), tail].concat(), name);
                return trees.flat_map(parse).map(join).collect();
            }
            [part, tail @ ..] if expects_part => {
                path.push(part.to_string());
                (*rest, expects_part) = (tail, false);
            }
            [TokenTree::Ident(word), alias, ..] if word == "as" => {
                return vec![(path, alias.to_string())];
            }
            _ => return vec![(path.clone(), path.pop().unwrap_or_default())],
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a crate in which the folder `a` uses `b`, `c` uses `a`, and `d` uses `b`.
    fn check_in(scope: Scope, b: &str) -> Result<Vec<String>> {
        let files = BTreeMap::from([
            ("lib.rs", "mod a; mod b; mod c; mod d; pub use a::{inner::{X as Y}, Z};"),
            ("a/mod.rs", "pub(crate) mod inner;"),
            ("a/inner.rs", "use super::super::b::B; use super::{c, *}; use crate::a::Z;"),
            ("b.rs", b),
            ("c.rs", "use crate::a;"),
            ("d.rs", "use crate::b;"),
        ]);
        cycles(&|file| files.get(file).map(|&source| source.to_owned()), scope)
    }

    fn check(b: &str) -> Result<Vec<String>> {
        check_in(Scope::Folders, b)
    }

    #[test]
    fn cycles_among_files_are_found_if_all_modules_are_in_scope() {
        let found = |b| check_in(Scope::AllModules, b).unwrap();
        assert_eq!(found("use crate::d::D;"), ["b.rs uses d, d.rs uses b"]);
        assert_eq!(found("use crate::Y;"), ["a/inner.rs uses b, b.rs uses a"]);
        assert_eq!(found("use crate::b::B; #[cfg(test)] use crate::d;"), [""; 0]);
    }

    #[test]
    fn cycles_through_a_folder_are_found() {
        for source in [
            "use crate::a::Z;",
            "use crate::{\n d::D,\n a::{self, Z},\n};",
            "use crate::Y;",
            "use super::Z;",
            "fn f() { g(crate::a::h::<u8>()) }",
            "mod inline { use super::super::a; }",
            "#[cfg(test)] mod tests; use crate::a;",
        ] {
            assert_eq!(check(source).unwrap(), ["a/inner.rs uses b, b.rs uses a"], "{source}");
        }
        let indirect = "a/inner.rs uses b, b.rs uses c, c.rs uses a";
        assert_eq!(check("use crate::c::C;").unwrap(), [indirect]);
    }

    #[test]
    fn tests_comments_and_cycles_among_files_are_allowed() {
        for source in [
            "use crate::d::a;",
            "#[cfg(test)] mod tests { use crate::a; }",
            "#[cfg(test)] use crate::{a, c};",
            "/// [`crate::a`]\npub(crate) const A: &str = \"crate::a\"; // crate::a",
        ] {
            assert_eq!(check(source).unwrap(), [""; 0], "{source}");
        }
    }

    #[test]
    fn only_the_shell_may_use_another_family() {
        let read = |file: &str| match file {
            "lib.rs" => Some("mod data; mod files; mod shell;".to_owned()),
            _ => Some("use crate::{common::A, files::B};".to_owned()),
        };
        let found = imports_between_families(&read).unwrap();
        assert!(matches!(&found[..], [it] if it.contains("data.rs uses files")), "{found:?}");
    }

    #[test]
    fn imports_that_cannot_be_resolved_are_errors() {
        assert!(check("use crate::*;").is_err());
        assert!(check("mod missing;").is_err());
    }
}
