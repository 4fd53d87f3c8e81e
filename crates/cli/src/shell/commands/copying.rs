//! Commands that copy or compare subtrees: `cp`, `mv`, `diff`, `export` and `import`.

use std::path::Path;

use command::options::{OptionSpec, ParsedArgs, flag, value};
use command::{CommandError, CommandResult, eprint_if_terminal, eprint_line};
use formats::escape::escape_field;
use ops::check_path;
use ops::subtree::{
    Counters, Skipped, SubtreeReader, WriteOptions, Znodes, check_movable, check_source_deletable,
    check_target_outside, delete_copied, export, lacks_counters, read_subtree, stream_differences,
    ttl_notice, write_subtree,
};
use rookeeper_client::Client;
use serde_json::{Value, json};

use super::Command;
use crate::common::connection::explain_oversized_reply;
use crate::common::output::CommandOutput;
use crate::export_file;
use crate::shell::Shell;

pub(super) const COMMANDS: &[Command] = &[
    Command::new("cp", "[-f] [--counters|--no-counters] source target", 2, copy)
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
        .with_options(WRITE_OPTIONS)
        .extension(),
    Command::new("mv", "[-f] [--counters|--no-counters] source target", 2, rename)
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

fn counters(args: &ParsedArgs) -> CommandResult<Counters> {
    match (args.has(ALL_COUNTERS.name), args.has(NO_COUNTERS.name)) {
        (false, false) => Ok(Counters::Sequential),
        (true, false) => Ok(Counters::All),
        (false, true) => Ok(Counters::None),
        (true, true) => {
            Err(CommandError::usage("only one of --counters and --no-counters can be given"))
        }
    }
}

fn notify(notice: &str) {
    eprint_line(&format!("note: {}", escape_field(notice)));
}

fn copy(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let (copied, _) = copied(shell, args, false)?;
    shell.print_summary(json!({ "path": args.word(2), "copied": copied.len() }));
    Ok(())
}

/// Copies a subtree. Returns the paths and versions of the source's znodes, and the number of
/// znodes that were skipped.
fn copied(shell: &Shell, args: &ParsedArgs, is_move: bool) -> CommandResult<(Znodes, usize)> {
    let client = shell.client()?;
    let source = check_path(args.word(1))?;
    let target = check_path(args.word(2))?;
    check_target_outside(source, target)?;
    let (mut nodes, skipped) = shell.wait(read_subtree(&client, source, counters(args)?))??;
    if is_move {
        shell.wait(check_source_deletable(&client, source, &nodes))??;
    }

    let (count, root_differs) = write(shell, target, &mut nodes, args)?;
    eprint_line(&format!("copied {count} znodes to {target}"));
    report_skipped(shell, &skipped)?;
    Ok((nodes, skipped.count + usize::from(root_differs)))
}

fn report_ttls(shell: &Shell, client: &Client) -> CommandResult {
    if let Some(notice) = shell.wait(ttl_notice(client))? {
        notify(notice);
    }
    Ok(())
}

fn report_skipped(shell: &Shell, skipped: &Skipped) -> CommandResult {
    if let Some(notice) = skipped.counter_notice() {
        notify(&notice);
    }
    if skipped.count > 0 {
        eprint_line(&format!("skipped {} ephemeral or unreadable znodes", skipped.count));
    }
    check_complete(shell, skipped.unreadable)
}

/// In strict mode, a result that lacks znodes for want of permission is a failure.
fn check_complete(shell: &Shell, unreadable: usize) -> CommandResult {
    if unreadable > 0 && shell.is_strict() {
        let text = format!("the result is incomplete: no permission to read {unreadable} znodes");
        return Err(CommandError::new(text));
    }
    Ok(())
}

/// Writes znodes at `target`. Returns their number, and whether `/` was left different.
fn write(
    shell: &Shell,
    target: &str,
    znodes: &mut Znodes,
    args: &ParsedArgs,
) -> CommandResult<(usize, bool)> {
    let client = shell.client()?;
    let options = WriteOptions {
        overwrite: args.has("f"),
        counters: counters(args)?,
        notify: &notify,
        trace: &notify,
    };
    let written = shell.wait(write_subtree(&client, target, znodes, options))??;

    report_ttls(shell, &client)?;
    if written.root_differs {
        shell.soft_fail_stderr(
            "/ keeps its own data and ACL, which differ; cp -f and import -f replace them",
        )?;
    }
    Ok((written.count, written.root_differs))
}

fn rename(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let source = args.word(1);
    check_movable(check_path(source)?, check_path(args.word(2))?, args.has("f"))?;

    let (copied, skipped) = copied(shell, args, true)?;
    if skipped > 0 {
        return Err(CommandError::new(format!(
            "{source} was not deleted, because some znodes were not copied"
        )));
    }

    shell.wait(delete_copied(&client, source, &copied))??;
    eprint_if_terminal(&format!("deleted {} znodes in subtree {source}", copied.len()));
    shell.print_summary(json!({ "path": args.word(2), "moved": copied.len() }));
    Ok(())
}

fn diff(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let other_client = args.value("server").map(|it| shell.connect_secondary(it)).transpose()?;

    let mut differing = Vec::new();
    let compared = shell.wait(async {
        let left = SubtreeReader::open(&client, args.word(1), Counters::All).await?;
        let right_client = other_client.as_ref().unwrap_or(&client);
        let right = SubtreeReader::open(right_client, args.word(2), Counters::All).await?;
        let report =
            |path: &str, how, counters| differing.push(difference_row(path, how, counters));
        stream_differences([left, right], args.has("counters"), report).await
    });

    if let Some(other_client) = other_client {
        if let Some(explanation) = explain_oversized_reply(&other_client) {
            eprint_line(&explanation);
        }
        shell.wait(other_client.close())?;
    }

    let [skipped, right_skipped] = compared??;
    let unreadable = skipped.unreadable + right_skipped.unreadable;
    let skipped = skipped.count;
    let right_skipped = right_skipped.count;
    if skipped + right_skipped > 0 {
        let one = args.word(1);
        let other = args.word(2);
        eprint_line(&format!(
            "not compared: {skipped} ephemeral or unreadable znodes under {one} and {right_skipped} under {other}"
        ));
    }

    let output = CommandOutput::rows(differing);
    let differs = !output.lines.is_empty();
    shell.print_output(output);
    if differs { Err(CommandError::new("they differ")) } else { check_complete(shell, unreadable) }
}

fn difference_row(path: &str, how: &str, [one, other]: [u32; 2]) -> (String, Value) {
    let shown = if path.is_empty() { "." } else { path };
    let mut value = json!({ "path": path, "is": how });
    let row = match how {
        "left" => format!("< {shown}"),
        "right" => format!("> {shown}"),
        "counter" => {
            value["counters"] = json!([one, other]);
            format!("! {shown} (counter {one} and {other})")
        }
        _ => format!("! {shown}"),
    };
    (row, value)
}

fn export(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let counters = counters(args)?;
    let file = args.words.get(2).filter(|file| *file != "-");
    let mut export = export_file::begin(file.map(Path::new), counters);
    let mut count = 0_u64;

    let skipped = shell.wait(async {
        let mut reader = SubtreeReader::open(&client, args.word(1), counters).await?;
        while let Some((path, node)) = reader.next().await? {
            export.push(&path, &node)?;
            count += 1;
        }
        CommandResult::Ok(reader.finish())
    })??;
    let notice = export.finish()?;
    report_ttls(shell, &client)?;

    match file {
        None => export_file::print(&mut export).map_err(CommandError::new)?,
        Some(file) => {
            let saved = export_file::save(Path::new(file), &mut export);
            saved.map_err(|error| CommandError::new(format!("{file}: {error}")))?;
            eprint_line(&format!("exported {count} znodes to {file}"));
            shell.print_summary(json!({ "path": args.word(1), "exported": count }));
        }
    }

    if let Some(notice) = notice {
        notify(&notice);
    }
    report_skipped(shell, &skipped)
}

fn import(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let file = args.word(1);
    let target = check_path(args.word(2))?;
    let mut znodes = export::parse(shell.open_file(file)?)
        .map_err(|reason| CommandError::new(format!("{file}: {reason}; nothing was imported")))?;
    if counters(args)? == Counters::All && lacks_counters(&znodes) {
        notify("the file was exported without --counters, so it lacks some counters");
    }
    let (count, _) = write(shell, target, &mut znodes, args)?;
    eprint_line(&format!("imported {count} znodes under {target}"));
    shell.print_summary(json!({ "path": target, "imported": count }));
    Ok(())
}
