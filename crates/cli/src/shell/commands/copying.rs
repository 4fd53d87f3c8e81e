//! Commands that copy or compare subtrees: `cp`, `mv`, `diff`, `export` and `import`.

use command::CommandResult;
use command::options::{OptionSpec, ParsedArgs, flag, value};

use super::Command;
use crate::shell::Shell;
use crate::subtrees::context::CounterOptions;
use crate::subtrees::copy::{Cp, Mv, Target};
use crate::subtrees::diff::Diff;
use crate::subtrees::export::Export;
use crate::subtrees::import::Import;

pub(super) const COMMANDS: &[Command] = &[
    Command::new("cp", "[-f] [--counters|--no-counters] source target", 2, copy)
        .creating(2)
        .with_options(WRITE_OPTIONS)
        .extension(),
    Command::new("diff", "[-server host:port] [--counters] left right", 2, diff)
        .with_options(&[
            value("server", "The servers that have the right subtree").with_long("server"),
            flag("counters", "Also compare the sequence counters").with_long("counters"),
        ])
        .extension(),
    Command::new("export", "[--counters|--no-counters] path [file]", 1, export)
        .max_words(2)
        .with_options(&[ALL_COUNTERS, NO_COUNTERS])
        .extension(),
    Command::new("import", "[-f] [--counters|--no-counters] file path", 2, import)
        .creating(2)
        .with_options(WRITE_OPTIONS)
        .extension(),
    Command::new("mv", "[-f] [--counters|--no-counters] source target", 2, rename)
        .creating(2)
        .with_options(WRITE_OPTIONS)
        .extension(),
];

const WRITE_OPTIONS: &[OptionSpec] =
    &[flag("f", "Overwrite znodes that exist"), ALL_COUNTERS, NO_COUNTERS];

const ALL_COUNTERS: OptionSpec =
    flag("counters", "Keep every sequence counter, also without sequential children")
        .with_long("counters");

const NO_COUNTERS: OptionSpec =
    flag("no-counters", "Keep no sequence counter").with_long("no-counters");

fn counters(args: &ParsedArgs) -> CounterOptions {
    CounterOptions {
        counters: args.has(ALL_COUNTERS.name),
        no_counters: args.has(NO_COUNTERS.name),
    }
}

fn target(args: &ParsedArgs) -> Target {
    Target { path: args.word(2).into(), overwrites: args.has("f"), counters: counters(args) }
}

fn copy(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    shell.run_subtree_command(&Cp { source: args.word(1).into(), target: target(args) })
}

fn rename(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let copy = Cp { source: args.word(1).into(), target: target(args) };
    shell.run_subtree_command(&Mv { copy })
}

fn diff(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    shell.run_subtree_command(&Diff {
        left: args.word(1).into(),
        right: args.word(2).into(),
        right_server: args.value("server").map(String::from),
        counters: args.has("counters"),
    })
}

fn export(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    shell.run_subtree_command(&Export {
        path: args.word(1).into(),
        file: args.words.get(2).cloned(),
        counters: counters(args),
    })
}

fn import(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    shell.check_input(args.word(1))?;
    shell.run_subtree_command(&Import { file: args.word(1).into(), target: target(args) })
}
