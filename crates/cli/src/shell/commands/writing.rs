//! The `create`, `set`, `delete` and `setAcl` commands.

use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use command::options::{OptionSpec, ParsedArgs, flag, value};
use command::{CommandError, CommandResult, eprint_if_terminal, eprint_line};
use ops::{PathContext, acl, check_path, keeper_error};
use rookeeper_client::{Acl, CreateError, ErrorCode, Perms};
use serde_json::json;

use super::{Command, old_syntax, parse_number};
use crate::common::dump;
use crate::common::output::CommandOutput;
use crate::shell::Shell;

/// The largest TTL that fits in the 40 bits that `ephemeralOwner` has for it.
const TTL_MS_MAX: u64 = 0xff_ffff_ffff;

pub(super) const COMMANDS: &[Command] = &[
    Command::new("create", "[-s] [-e] [-c] [-t ttl] path [data] [acl]", 1, create)
        .max_words(3)
        .creating(1)
        .with_options(&[
            flag("e", "Ephemeral: deleted when this session ends"),
            flag("s", "Sequential: the server appends a 10-digit counter to the name"),
            flag("c", "Container: deleted after its last child is deleted"),
            value("t", "TTL: deleted after this many milliseconds without changes or children"),
            BASE64_DATA,
            HEX_DATA,
            FILE_DATA,
        ]),
    Command::new("delete", "[-v version] path", 1, delete)
        .max_words(2)
        .with_options(&[value("v", "Delete only if the data has this version")]),
    Command::new("set", SET, 1, set).max_words(2).with_options(&[
        flag("s", "Print znode stats additionally"),
        value("v", "Set with an expected version"),
        BASE64_DATA,
        HEX_DATA,
        FILE_DATA,
    ]),
    Command::new("setAcl", "[-s] [-v version] [-R] path acl", 2, set_acl).with_options(&[
        flag("s", "Also print the stat"),
        value("v", "Set only if the ACL has this version"),
        flag("R", "Set it on the whole subtree"),
    ]),
];

const BASE64_DATA: OptionSpec = flag("b", "Supply data in base64 format");
const HEX_DATA: OptionSpec = flag("x", "Supply data in hexadecimal digits");
const FILE_DATA: OptionSpec = value("file", "Read the data from a file; - is standard input");

/// Returns the data to write: the contents of `-file`, or the decoded argument at `index`.
fn data(shell: &Shell, args: &ParsedArgs, index: usize) -> CommandResult<Option<Vec<u8>>> {
    let sources = [BASE64_DATA, HEX_DATA, FILE_DATA];
    if sources.iter().filter(|source| args.has(source.name)).count() > 1 {
        return Err(CommandError::new("only one of -b, -x and -file can be given"));
    }

    if let Some(file) = args.value(FILE_DATA.name) {
        return shell.read_file(file).map(Some);
    }

    let Some(word) = args.words.get(index) else { return Ok(None) };
    let decoded = if args.has(BASE64_DATA.name) {
        BASE64.decode(word).map_err(|error| format!("the data is not base64: {error}"))
    } else if args.has(HEX_DATA.name) {
        dump::bytes(word).ok_or_else(|| "the data is not hexadecimal".to_owned())
    } else {
        Ok(word.clone().into_bytes())
    };
    decoded.map(Some).map_err(CommandError::new)
}

const SET: &str = "path data [-s] [-v version] [-b]
 -b         Supply data in base64 format
 -s         Print znode stats additionally
 -v <arg>   Set with an expected version
";

/// Apache's shell skips the invalid parts of an ACL and applies the rest. Strict mode refuses it.
fn parse_acl(shell: &Shell, text: &str) -> CommandResult<Vec<Acl<'static>>> {
    if shell.is_strict() {
        return acl::parse_strictly(text).map_err(CommandError::new);
    }
    let acl = acl::parse(text, eprint_line);
    for problem in acl.iter().filter_map(acl::unusable_digest) {
        eprint_if_terminal(&format!("warning: {problem}"));
    }
    Ok(acl)
}

/// Fails a command that has applied only the valid parts of this ACL (C-253).
fn check_whole_acl(text: &str) -> CommandResult {
    match acl::is_well_formed(text) {
        true => Ok(()),
        false => Err(CommandError::new("only the valid parts of the ACL were set")),
    }
}

fn create(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let ttl = ttl(args)?;
    let path = args.word(1);
    let data = data(shell, args, 2)?;

    // With `-file` there is no data argument, so the ACL comes one position earlier.
    let acl_text = args.words.get(if args.has(FILE_DATA.name) { 2 } else { 3 });
    let acl = match acl_text {
        Some(text) => parse_acl(shell, text)?,
        None => vec![Acl::world(Perms::ALL)],
    };
    if acl.is_empty() {
        // Rejected locally, without a request.
        eprint_line(&keeper_error(ErrorCode::InvalidAcl, ""));
        return Err(CommandError::new("Acl is not valid : null"));
    }

    let mut create = client.create(path, data.as_deref().unwrap_or_default()).acl(&acl);
    if data.is_none() {
        create = create.without_data();
    }
    if args.has("e") {
        create = create.ephemeral();
    }
    if args.has("c") {
        create = create.container();
    }
    if let Some(ttl) = ttl {
        create = create.ttl(ttl);
    }
    if args.has("s") {
        create = create.sequential();
    } else {
        check_path(path)?;
    }

    match shell.wait(create.into_future())? {
        Ok(created) => {
            eprint_line(&format!("Created {}", created.path));
            shell.print_output(CommandOutput::json_only(json!({ "path": created.path })));
        }
        Err(error) => {
            match error.code() {
                Some(ErrorCode::EphemeralOnLocalSession) => {
                    eprint_line("Unable to create ephemeral node on a local session");
                }
                Some(code @ ErrorCode::InvalidAcl) => eprint_line(&keeper_error(code, path)),
                Some(ErrorCode::Unimplemented) if ttl.is_some() => {
                    eprint_line(
                        "TTL znodes require servers of 3.5.4 or later, started with -Dzookeeper.extendedTypesEnabled=true",
                    );
                }
                _ => {}
            }
            return Err::<(), CreateError>(error).for_path(path);
        }
    }
    acl_text.map_or(Ok(()), |text| check_whole_acl(text))
}

fn ttl(args: &ParsedArgs) -> CommandResult<Option<Duration>> {
    let fail = |text: &str| Err(CommandError::new(text));
    if args.has("c") && (args.has("e") || args.has("s")) {
        return fail(
            "-c cannot be combined with -s or -e. Containers cannot be ephemeral or sequential.",
        );
    }

    let Some(ttl) = args.value("t") else { return Ok(None) };
    let Ok(ttl) = ttl.parse::<i64>() else { return fail("-t argument must be a long value") };
    if args.has("e") {
        return fail("TTLs cannot be used with Ephemeral znodes");
    }
    if args.has("c") {
        return fail("TTLs cannot be used with Container znodes");
    }

    match u64::try_from(ttl) {
        Ok(ttl @ 1..=TTL_MS_MAX) => Ok(Some(Duration::from_millis(ttl))),
        _ => fail(&format!("ttl must be positive and cannot be larger than: {TTL_MS_MAX}")),
    }
}

fn version(args: &ParsedArgs) -> CommandResult<i32> {
    args.value("v").map_or(Ok(-1), parse_number)
}

fn set(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let version = version(args)?;
    let data = data(shell, args, 2)?.ok_or_else(|| CommandError::new(format!("set {SET}")))?;
    let path = check_path(args.word(1))?;
    let stat =
        shell.wait(client.set(path, &data).version(version).into_future())?.for_path(path)?;
    shell.print_output(
        CommandOutput::json_only(json!({ "path": path })).with_stat(&stat, args.has("s")),
    );
    Ok(())
}

fn delete(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    if args.words.len() > 2 {
        eprint_line(old_syntax::DELETE_NOTE);
    }
    let version = version(args)?;
    let path = check_path(args.word(1))?;
    shell.wait(client.delete(path).version(version).into_future())?.for_path(path)
}

fn set_acl(shell: &mut Shell, args: &ParsedArgs) -> CommandResult {
    let client = shell.client()?;
    let acl = parse_acl(shell, args.word(2))?;
    if acl.is_empty() {
        return Err(CommandError::new("Acl is not valid : null"));
    }

    let version = version(args)?;
    let path = check_path(args.word(1))?;
    if args.has("R") {
        let listing = super::subtree::load(shell, path)?;
        let paths = listing.paths()?;
        eprint_if_terminal(&format!("setting the ACL on {} znodes in subtree {path}", paths.len()));

        let mut progress = command::Progress::items("setting ACLs", paths.len() as u64);
        let mut failures = 0;
        for path in paths {
            let set = shell.wait(client.set_acl(path, &acl).version(version).into_future())?;
            if let Err(error) = set.for_path(path) {
                shell.print_notice(&error.text);
                failures += 1;
            }
            progress.advance(1);
        }

        if failures > 0 {
            return Err(CommandError::new(format!("the ACL of {failures} znodes was not set")));
        }
        return check_whole_acl(args.word(2));
    }

    let stat =
        shell.wait(client.set_acl(path, &acl).version(version).into_future())?.for_path(path)?;
    shell.print_output(
        CommandOutput::json_only(json!({ "path": path })).with_stat(&stat, args.has("s")),
    );
    check_whole_acl(args.word(2))
}
