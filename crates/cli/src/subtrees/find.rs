//! `rookeeper find`: its tests, and the list of matches.

use std::ffi::OsString;
use std::process::ExitCode;

use command::{CommandResult, eprint_line};
use ops::space::{Cleanup, Filter, Found, Range, ZnodeType, find};
use rookeeper_client::Client;

use super::cleanup::DeleteOptions;
use super::wide_session::{with_wide_session, without_chroot};
use crate::common::local::MemberConfig;
use crate::common::local::undo_options;
use crate::common::output::PathPrinter;
use crate::common::session::{Options, parse_path};

/// The options that may have a single dash, as in find(1).
const SINGLE_DASH: [&str; 12] = [
    "-name",
    "-mtime",
    "-mmin",
    "-empty",
    "-childless",
    "-children",
    "-size",
    "-type",
    "-mindepth",
    "-maxdepth",
    "-subtrees",
    "-delete",
];

/// Gives the tests of find(1) the second dash that clap needs.
pub fn translate_find_arguments(
    arguments: impl Iterator<Item = OsString>,
) -> impl Iterator<Item = OsString> {
    let mut has_options = true;
    arguments.map(move |argument| {
        has_options &= argument != "--";
        match argument.to_str() {
            Some(test) if has_options && SINGLE_DASH.contains(&test) => format!("-{test}").into(),
            _ => argument,
        }
    })
}

#[derive(Clone, Copy, clap::ValueEnum)]
enum Type {
    /// Not ephemeral. A client cannot tell container and TTL znodes from persistent ones.
    Persistent,
    /// Owned by a session.
    Ephemeral,
    /// It has, or once had, a child.
    D,
    /// It has never had a child.
    F,
}

/// List znodes by name, age, size or type, or delete the old ones.
///
/// A znode must pass all tests. As in find(1), +N means more than N and -N less, and a test may
/// have a single dash. The age counts from the last change of the data or of the child list.
/// A znode whose age is in doubt counts as young.
#[derive(clap::Args)]
#[command(after_help = "Examples:
  rookeeper find / 'lock-*'
  rookeeper find / --children +10000
  rookeeper find /locks --maxdepth 1 --empty --mtime +7d --delete
  rookeeper find /mutexes --subtrees --mtime +7d --delete")]
pub struct Find {
    /// Path of the subtree.
    #[arg(value_parser = parse_path)]
    path: String,

    /// Without * or ?, it matches any part of a name.
    pattern: Option<String>,

    #[command(flatten)]
    options: Options,

    #[command(flatten, next_help_heading = "Tests")]
    tests: Tests,

    #[command(flatten, next_help_heading = "Deleting")]
    deleting: DeleteOptions,
}

#[derive(clap::Args)]
struct Tests {
    /// The whole name, with * and ? as wildcards.
    #[arg(long, value_name = "GLOB", value_parser = parse_glob)]
    name: Option<String>,

    /// The age, in s, m, h, d or w, such as +7d. Without a unit, in whole days. Can be repeated.
    #[arg(long, value_name = "AGE", allow_hyphen_values = true, value_parser = Range::parse_days)]
    mtime: Vec<Range>,

    /// The age in minutes.
    #[arg(long, value_name = "N", allow_hyphen_values = true, value_parser = Range::parse_minutes)]
    mmin: Vec<Range>,

    /// No data and no children.
    #[arg(long)]
    empty: bool,

    /// No children.
    #[arg(long)]
    childless: bool,

    /// The number of children, such as +1000.
    #[arg(long, value_name = "N", allow_hyphen_values = true, value_parser = Range::parse_count)]
    children: Vec<Range>,

    /// The length of the data in bytes, or rounded up to k or M, such as +100k.
    #[arg(long, allow_hyphen_values = true, value_parser = Range::parse_size)]
    size: Vec<Range>,

    /// The type.
    #[arg(long = "type", value_name = "TYPE", value_enum)]
    kind: Option<Type>,

    /// At least this many levels below PATH.
    #[arg(long, value_name = "LEVELS")]
    mindepth: Option<u32>,

    /// At most this many levels below PATH. Only --subtrees reads deeper levels.
    #[arg(long, value_name = "LEVELS")]
    maxdepth: Option<u32>,

    /// Take each child of PATH as a whole, or each topmost znode that passes the tests of name and
    /// depth. All znodes in it must have the age, be persistent, and have no data, which is all that
    /// --empty then means.
    #[arg(long, conflicts_with_all = ["childless", "children", "size", "kind"])]
    subtrees: bool,
}

/// Refuses the character classes of find(1), which would silently match nothing here.
fn parse_glob(text: &str) -> Result<String, &'static str> {
    if text.contains('[') {
        return Err("[...] is not supported; ? matches any character, also a bracket");
    }
    Ok(text.to_owned())
}

impl Find {
    pub(super) fn run(&self) -> CommandResult<ExitCode> {
        let filter = self.filter();
        let connection = &self.options.connection;
        if self.deleting.delete {
            // A usage error should not wait for a server. The plan checks again, with the chroot.
            Cleanup::check("/", &self.path, &filter)?;

            let undo_options = undo_options(connection);
            return with_wide_session(connection, async |client| {
                let progress = &mut |_, _| {};
                let plan =
                    async |top: &_| Cleanup::plan(client, top, &self.path, &filter, progress).await;
                let cleanup = without_chroot(client, connection, plan).await?;
                self.deleting.run(client, cleanup, &self.options, &undo_options).await?;
                Ok(ExitCode::SUCCESS)
            });
        }

        with_wide_session(connection, async |client| {
            let mut found = find(client, &self.path, &filter, &mut |_, _| {}).await?;
            let in_doubt = print_paths(client, &mut found, self.options.json).await?;
            if in_doubt > 0 {
                eprint_line(&format!(
                    "note: {in_doubt} more count as young, because their age is in doubt"
                ));
            }
            found.unreadable.check_readable()
        })?;
        Ok(ExitCode::SUCCESS)
    }

    fn filter(&self) -> Filter {
        let tests = &self.tests;
        let all = |ranges: &[Range], is_zero: bool| {
            let start = if is_zero { Range::ZERO } else { Range::default() };
            ranges.iter().copied().fold(start, Range::and)
        };

        Filter {
            pattern: self.pattern.clone(),
            name: tests.name.clone(),
            depth: Range {
                from: tests.mindepth.map(i64::from),
                below: tests.maxdepth.map(|it| i64::from(it) + 1),
            },
            age_ms: all(&tests.mtime, false).and(all(&tests.mmin, false)),
            data_bytes: all(&tests.size, tests.empty),
            children: all(&tests.children, tests.empty || tests.childless),
            kind: tests.kind.map(|kind| match kind {
                Type::Persistent => ZnodeType::Persistent,
                Type::Ephemeral => ZnodeType::Ephemeral,
                Type::D => ZnodeType::Directory,
                Type::F => ZnodeType::File,
            }),
            takes_subtrees: tests.subtrees,
            member: self.options.connection.member.as_ref().map(MemberConfig::for_walks),
            name_bytes_max: None,
        }
    }
}

/// Prints a line for each path, or one JSON array. Returns the result of [`Found::visit`].
pub(crate) async fn print_paths(
    client: &Client,
    found: &mut Found,
    as_json: bool,
) -> CommandResult<u64> {
    let mut printer = PathPrinter::new(as_json);
    let in_doubt = found.visit(client, |path| printer.push(path)).await?;
    printer.finish();
    Ok(in_doubt)
}

#[cfg(test)]
mod tests {
    use clap::Args;

    use super::Tests;

    #[test]
    fn a_name_with_a_character_class_is_refused() {
        let command = Tests::augment_args(clap::Command::new("find"));
        let parse = |glob| command.clone().try_get_matches_from(["find", "--name", glob]);

        for glob in ["[", "lock-[0-9]*"] {
            assert!(parse(glob).unwrap_err().to_string().contains("is not supported"));
        }
        assert!(parse("lock-?*").is_ok());
    }
}
